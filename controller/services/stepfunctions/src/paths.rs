//! Paths and payload templates. As on AWS, a path that names one place gives the value there, and any other path gives a list.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::sync::Arc;

use serde_json::{Map, Value};
use serde_json_path::JsonPath;

use crate::{Failure, VALUE_BYTES_MAX, intrinsics};

/// Bytes of a path. A longer path is refused.
const PATH_BYTES_MAX: usize = 512;
/// Brackets, parentheses and commas after a path's first wildcard or filter. The search takes exponential time in their number.
const PUNCTUATION_MAX: usize = 10;
/// Bytes that the paths and functions of one state may copy.
const WORK_BYTES_MAX: usize = 16 * VALUE_BYTES_MAX;

enum Segment<'a> {
    Field(&'a str),
    Index(i64),
}

pub(crate) struct Path<'a> {
    /// Empty for the input, `$` for the context, or the name of a variable.
    root: &'a str,
    segments: Vec<Segment<'a>>,
    /// The rest of the path, from its first part that can match several values.
    search: Option<JsonPath>,
}

/// A search in the syntax of RFC 9535, which has neither a dot before a bracket nor a hyphen in a bare name.
fn standardized(mut rest: &str) -> String {
    let mut search = "$".to_owned();
    let mut depth = 0;
    while let Some(letter) = rest.chars().next() {
        rest = &rest[letter.len_utf8()..];
        depth += i32::from(letter == '[') - i32::from(letter == ']');
        if letter != '.' || depth > 0 || rest.is_empty() {
            search.push(letter);
            continue;
        }
        if let Some(later) = rest.strip_prefix('.') {
            search.push_str("..");
            rest = later;
        }
        let (name, later) = rest.split_at(rest.find(['.', '[']).unwrap_or(rest.len()));
        match name {
            "" => {}
            "*" => search.push_str("[*]"),
            // AWS's functions, such as `length()`, must not pass for names.
            _ if name.contains('(') => search.push_str(name),
            _ => search.push_str(&format!("[{}]", Value::from(name))),
        }
        rest = later;
    }
    search
}

impl Segment<'_> {
    fn is(&self, field: &str) -> bool {
        matches!(self, Self::Field(name) if *name == field)
    }

    fn within<'v>(&self, place: &'v Value) -> Option<&'v Value> {
        match self {
            Self::Field(name) => place.get(*name),
            Self::Index(index) => {
                let items = place.as_array()?;
                let distance = usize::try_from(index.unsigned_abs()).ok()?;
                items.get(if *index < 0 { items.len().checked_sub(distance)? } else { distance })
            }
        }
    }
}

/// The segment at the start of a text, and the text after it.
fn segment(text: &str) -> Option<(Segment<'_>, &str)> {
    if let Some(rest) = text.strip_prefix('.').filter(|rest| !rest.starts_with('[')) {
        let (name, rest) = rest.split_at(rest.find(['.', '[']).unwrap_or(rest.len()));
        return (!name.is_empty() && name != "*").then_some((Segment::Field(name), rest));
    }
    let inner = text.strip_prefix('.').unwrap_or(text).strip_prefix('[')?;
    if let Some(quote) = inner.chars().next().filter(|letter| matches!(letter, '\'' | '"')) {
        let (name, rest) = inner[1..].split_once(quote)?;
        return Some((Segment::Field(name), rest.strip_prefix(']')?));
    }
    let (number, rest) = inner.split_once(']')?;
    Some((Segment::Index(number.parse().ok()?), rest))
}

impl<'a> Path<'a> {
    pub(crate) fn parse(text: &'a str) -> Result<Self, String> {
        let invalid = || format!("The value '{text:.256}' is not a valid JSONPath.");
        let rest = text.strip_prefix('$').filter(|_| text.len() <= PATH_BYTES_MAX).ok_or_else(invalid)?;
        let (root, mut rest) = rest.split_at(rest.find(['.', '[']).unwrap_or(rest.len()));
        if root != "$" && !root.chars().all(|letter| letter.is_alphanumeric() || letter == '_') {
            return Err(invalid());
        }
        let mut segments = Vec::new();
        while let Some((found, later)) = segment(rest) {
            segments.push(found);
            rest = later;
        }
        if rest.matches(['[', '(', ',']).count() > PUNCTUATION_MAX
            || rest.matches("..").count() > 1
            || rest.contains('$')
        {
            return Err(format!("The path '{text:.256}' is too complex for Drydock. Split it between several states."));
        }
        let parse = || JsonPath::parse(&format!("${rest}")).or_else(|_| JsonPath::parse(&standardized(rest)));
        let search = (!rest.is_empty()).then(parse).transpose().map_err(|_| invalid())?;
        Ok(Self { root, segments, search })
    }

    /// The variable at which the path starts.
    pub(crate) fn variable(&self) -> Option<&'a str> {
        Some(self.root).filter(|root| !matches!(*root, "" | "$"))
    }

    /// Whether the path names one place in the input.
    pub(crate) const fn is_reference(&self) -> bool {
        self.root.is_empty() && self.search.is_none()
    }

    /// Puts a value at this place, and creates the objects on the way. `None` if something else is in the way.
    pub(crate) fn set(&self, whole: &mut Value, value: Value) -> Option<()> {
        let place = self.segments.iter().try_fold(whole, |place, segment| match segment {
            Segment::Field(name) => Some(place.as_object_mut()?.entry(*name).or_insert_with(|| Map::new().into())),
            Segment::Index(index) => place.get_mut(usize::try_from(*index).ok()?),
        })?;
        *place = value;
        Some(())
    }
}

/// Everything that the paths of a state can read beside their input.
pub(crate) struct Environment {
    /// Without the execution's input, which would have to be copied for each move.
    pub(crate) context: Value,
    pub(crate) execution_input: Arc<Value>,
    /// With that input, for the rare paths that select more than one of its fields.
    pub(crate) whole_context: OnceCell<Value>,
    pub(crate) variables: Arc<Value>,
    /// The source of random numbers, which changes with each number.
    pub(crate) seed: Cell<u128>,
    pub(crate) copied_bytes: Cell<usize>,
}

impl Environment {
    pub(crate) fn random(&self) -> u128 {
        self.seed.set(drydock_model::ids::hash(self.seed.get(), 1));
        self.seed.get()
    }

    pub(crate) fn charge(&self, bytes: usize) -> Result<(), Failure> {
        self.copied_bytes.set(self.copied_bytes.get().saturating_add(bytes));
        if self.copied_bytes.get() > WORK_BYTES_MAX { Err(Failure::too_large()) } else { Ok(()) }
    }

    /// Adds a field to the context.
    pub(crate) fn provide(&mut self, name: &str, value: Value) {
        self.context[name] = value;
        self.whole_context.take();
    }

    fn whole_context(&self) -> &Value {
        self.whole_context.get_or_init(|| {
            let mut context = self.context.clone();
            context["Execution"]["Input"] = Value::clone(&self.execution_input);
            context
        })
    }

    fn copy(&self, value: &Value) -> Result<Value, Failure> {
        self.charge(value.to_string().len()).map(|()| value.clone())
    }

    /// `None` if the input has nothing at this path.
    pub(crate) fn find<'v>(&'v self, text: &str, input: &'v Value) -> Result<Option<Cow<'v, Value>>, Failure> {
        let path = Path::parse(text).map_err(Failure::runtime)?;
        let (root, segments) = match (path.root, &path.segments[..]) {
            ("", all) => (Some(input), all),
            ("$", [first, second, rest @ ..]) if first.is("Execution") && second.is("Input") => {
                (Some(&*self.execution_input), rest)
            }
            ("$", all) if all.iter().all(|segment| segment.is("Execution")) => (Some(self.whole_context()), all),
            ("$", all) => (Some(&self.context), all),
            (name, all) => (self.variables.get(name), all),
        };
        let found = root.and_then(|root| segments.iter().try_fold(root, |place, segment| segment.within(place)));
        match (found, path.search) {
            (Some(found), Some(search)) => {
                let all = search.query(found).into_iter().map(|value| self.copy(value));
                Ok(Some(Cow::Owned(all.collect::<Result<_, _>>()?)))
            }
            _ => Ok(found.map(Cow::Borrowed)),
        }
    }

    /// Like [`Self::find`], but a search below a missing field gives an empty list.
    pub(crate) fn lookup(&self, text: &str, input: &Value) -> Result<Option<Value>, Failure> {
        match self.find(text, input)? {
            Some(value) => self.copy(&value).map(Some),
            None => Ok(Path::parse(text).map_err(Failure::runtime)?.search.map(|_| Value::Array(Vec::new()))),
        }
    }

    /// The value of the path or the intrinsic function in a field.
    pub(crate) fn evaluate(&self, field: &str, text: &str, input: &Value) -> Result<Value, Failure> {
        if !text.starts_with('$') {
            return intrinsics::evaluate(self, text, input);
        }
        self.lookup(text, input)?.ok_or_else(|| {
            let source = if text.starts_with("$$") { self.whole_context() } else { input };
            Failure::runtime(format!(
                "The JSONPath '{text}' specified for the field '{field}' could not be found in the input '{source}'"
            ))
        })
    }

    /// The value of a path in one of the state's own fields, such as InputPath.
    pub(crate) fn follow(&self, text: &str, input: &Value) -> Result<Value, Failure> {
        if let Some(value) = self.lookup(text, input)? {
            return Ok(value);
        }
        let path = Path::parse(text).map_err(Failure::runtime)?;
        let mut reached = format!("${}", path.root);
        let mut reason = "No results for path:";
        for segment in &path.segments {
            if !matches!(self.find(&reached, input), Ok(Some(_))) {
                reason = "Missing property in path";
                break;
            }
            reached.push_str(&match segment {
                Segment::Field(name) => format!("['{name}']"),
                Segment::Index(index) => format!("[{index}]"),
            });
        }
        Err(Failure::runtime(format!("Invalid path '{text}' : {reason} {reached}")))
    }

    /// Fills a payload template.
    pub(crate) fn fill(&self, template: &Value, input: &Value) -> Result<Value, Failure> {
        let field = |(name, value): (&String, &Value)| match name.strip_suffix(".$").zip(value.as_str()) {
            Some((key, text)) => Ok((key.to_owned(), self.evaluate(name, text, input)?)),
            None => Ok((name.clone(), self.fill(value, input)?)),
        };
        match template {
            Value::Object(fields) => fields.iter().map(field).collect::<Result<Map<_, _>, _>>().map(Value::Object),
            Value::Array(items) => items.iter().map(|item| self.fill(item, input)).collect(),
            other => Ok(other.clone()),
        }
    }

    /// Applies InputPath or OutputPath.
    pub(crate) fn select(&self, path: Option<&Value>, input: Value) -> Result<Value, Failure> {
        match path {
            None => Ok(input),
            Some(Value::String(text)) => self.follow(text, &input),
            Some(_) => Ok(Map::new().into()),
        }
    }
}

/// Applies ResultPath.
pub(crate) fn merge(path: Option<&Value>, mut input: Value, result: Value) -> Result<Value, Failure> {
    let Some(path) = path else { return Ok(result) };
    if let Some(text) = path.as_str() {
        Path::parse(text).map_err(Failure::runtime)?.set(&mut input, result).ok_or_else(|| {
            Failure::new("States.ResultPathMatchFailure", format!("Unable to apply ReferencePath {text} to the input."))
        })?;
    }
    Ok(input)
}
