//! Reads the text of a template, in JSON or in YAML with short forms, and finds the line of a value.

use std::collections::BTreeMap;
use std::ops::Range;

use drydock_kit::table::Members;
use serde_json::{Number, Value, json};
use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle, Tag};

/// Values that are nested deeper are refused.
const DEPTH_MAX: usize = 64;

/// A list or a structure whose end hasn't been read yet.
struct Open {
    value: Value,
    /// The key that awaits its value.
    key: Option<String>,
    function: Option<String>,
    /// The path to this value is a start of the wanted path.
    is_on_path: bool,
}

#[derive(Default)]
struct Builder<'a> {
    open: Vec<Open>,
    root: Option<Value>,
    warnings: Vec<String>,
    wanted: &'a [String],
    /// The line of the longest start of the wanted path.
    line: Option<usize>,
    /// The next value is on the wanted path.
    is_next_on_path: bool,
    /// The bytes of the scalar at the wanted path.
    bytes: Option<Range<usize>>,
    resource_lines: BTreeMap<String, usize>,
}

/// The template as JSON with long forms, and warnings about it.
pub(crate) fn parse(text: &str) -> Result<(Value, Vec<String>), String> {
    let text = text.trim_start_matches('\u{feff}');
    let yaml = || Builder::default().read(text).map(|builder| (builder.root.unwrap_or_default(), builder.warnings));
    let parsed = match text.trim_start().starts_with('{').then(|| serde_json::from_str(text)) {
        Some(Ok(value)) => (value, Vec::new()),
        Some(Err(error)) => {
            // AWS calls a text without the closing brace YAML, and gives the position after the wrong character.
            let language = if text.trim_end().ends_with('}') { "JSON" } else { "YAML" };
            return Err(format!("{language} not well-formed. (line {}, column {})", error.line(), error.column() + 1));
        }
        None => yaml()?,
    };
    if is_deeper(&parsed.0, DEPTH_MAX) { Err(too_deep()) } else { Ok(parsed) }
}

/// White space at the end of a template into which snippets were inserted. Its lines aren't those of any file, so none are reported.
pub(super) const COMBINED: &str = "\t \t\n";

/// Reads a file in JSON or YAML that a template refers to.
///
/// # Errors
/// The text isn't well-formed.
pub fn to_json(text: &str) -> Result<Value, String> {
    parse(text).map(|(value, _)| value)
}

/// The line of the value at a path, or of its nearest ancestor.
pub(crate) fn line_of(text: &str, path: &[String]) -> Option<usize> {
    if text.ends_with(COMBINED) {
        return None;
    }
    let builder = Builder { wanted: path, is_next_on_path: true, ..Builder::default() };
    builder.read(&as_yaml(text)).ok()?.line
}

/// The text with another value in place of the scalar that a map has at a path.
pub(super) fn with_value(text: &str, path: &[String], value: &Value) -> Option<String> {
    let builder = Builder { wanted: path, is_next_on_path: true, ..Builder::default() };
    let bytes = builder.read(&as_yaml(text)).ok()?.bytes?;
    let text = text.trim_start_matches('\u{feff}');
    Some(format!("{}{value}{}", text.get(..bytes.start)?, text.get(bytes.end..)?))
}

/// The line of each resource, by its logical id.
pub(crate) fn resource_lines(text: &str) -> BTreeMap<String, usize> {
    if text.ends_with(COMBINED) {
        return BTreeMap::new();
    }
    Builder::default().read(&as_yaml(text)).map(|builder| builder.resource_lines).unwrap_or_default()
}

/// A text with the same lines and keys. JSON allows tabs and pairs of surrogates where YAML doesn't.
fn as_yaml(text: &str) -> String {
    text.trim_start_matches('\u{feff}').replace('\t', " ").replace("\\ud", "\\u1").replace("\\uD", "\\u1")
}

fn too_deep() -> String {
    format!("Values can be nested at most {DEPTH_MAX} levels deep.")
}

pub(super) fn is_deeper(value: &Value, levels: usize) -> bool {
    let is_too_deep = |inner| levels == 0 || is_deeper(inner, levels - 1);
    match value {
        Value::Array(all) => all.iter().any(is_too_deep),
        Value::Object(fields) => fields.values().any(is_too_deep),
        _ => false,
    }
}

/// A plain scalar of YAML 1.1. A number stays text unless its usual spelling is the same, so `080` and `1.10` keep their digits.
fn plain(text: &str) -> Value {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => true.into(),
        "false" | "False" | "FALSE" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => false.into(),
        _ => text
            .parse::<Number>()
            .ok()
            .filter(|number| number.to_string() == text)
            .map_or_else(|| text.into(), Value::Number),
    }
}

/// The long name of a short form.
fn function(tag: Option<&Tag>) -> Option<String> {
    let name = tag.filter(|tag| tag.handle() == "!")?.suffix();
    Some(if matches!(name, "Ref" | "Condition") { name.to_owned() } else { format!("Fn::{name}") })
}

impl Builder<'_> {
    fn read(mut self, text: &str) -> Result<Self, String> {
        for event in Parser::new_from_str(text) {
            let (event, span) = event.map_err(|error| {
                format!(
                    "YAML not well-formed. (line {}, column {}): {}",
                    error.marker().line(),
                    error.marker().col() + 1,
                    error.info()
                )
            })?;
            let is_value = event.scalar().is_some() && self.open.last().is_some_and(|open| open.key.is_some());
            if is_value && self.is_next_on_path && self.open.len() == self.wanted.len() {
                self.bytes = span.byte_range();
            }
            self.take(event, span.start.line()).map_err(|why| format!("{why} (line {})", span.start.line()))?;
        }
        Ok(self)
    }

    fn take(&mut self, event: Event<'_>, line: usize) -> Result<(), String> {
        if event.is_node() {
            self.follow_path(event.scalar().map(|(text, _)| text), line);
        }
        if let ([root, Open { key: None, .. }], Some((name, _))) = (&self.open[..], event.scalar())
            && root.key.as_deref() == Some("Resources")
        {
            self.resource_lines.insert(name.to_owned(), line);
        }
        match (event, self.open.last_mut()) {
            (Event::Alias { .. } | Event::UnresolvedAlias { .. }, _) => {
                return Err("YAML aliases are not allowed in CloudFormation templates.".to_owned());
            }
            (Event::Scalar { value: name, .. }, Some(Open { value: Value::Object(fields), key: key @ None, .. })) => {
                if fields.contains_key(&*name) {
                    self.warnings
                        .push(format!("The key {name} appears twice, and its last value counts (line {line})."));
                }
                *key = Some(name.into_owned());
            }
            (
                Event::SequenceStart { .. } | Event::MappingStart { .. },
                Some(Open { value: Value::Object(_), key: None, .. }),
            ) => {
                return Err("A key must be text. Put quotes around a value that starts with {{.".to_owned());
            }
            (Event::Scalar { value: text, style, tag, .. }, _) => {
                let is_plain = matches!(style, ScalarStyle::Plain { .. });
                let value = if is_plain && tag.is_none() { plain(&text) } else { Value::from(&*text) };
                // The parser writes a missing value as a tilde.
                let is_missing = is_plain && value == "~";
                self.add(if is_missing { "".into() } else { value }, function(tag.as_deref()));
            }
            (Event::SequenceStart { tag, .. }, _) => self.begin(json!([]), tag.as_deref())?,
            (Event::MappingStart { tag, .. }, _) => self.begin(Members::new().into(), tag.as_deref())?,
            (Event::SequenceEnd { .. } | Event::MappingEnd { .. }, _) => {
                if let Some(Open { value, function, .. }) = self.open.pop() {
                    self.add(value, function);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Notes the line of a key or of a list's item that continues the wanted path.
    fn follow_path(&mut self, scalar: Option<&str>, line: usize) {
        let Some(open) = self.open.last() else { return };
        let wanted = self.wanted.get(self.open.len() - 1).filter(|_| open.is_on_path);
        self.is_next_on_path = match (&open.value, &open.key) {
            (Value::Array(all), _) => wanted.is_some_and(|step| *step == all.len().to_string()),
            (_, None) => wanted.is_some_and(|step| Some(step.as_str()) == scalar),
            (_, Some(_)) => return,
        };
        if self.is_next_on_path {
            self.line = Some(line);
        }
    }

    fn begin(&mut self, value: Value, tag: Option<&Tag>) -> Result<(), String> {
        let function = function(tag);
        self.open.push(Open { value, key: None, is_on_path: self.is_next_on_path && function.is_none(), function });
        if self.open.len() > DEPTH_MAX { Err(too_deep()) } else { Ok(()) }
    }

    fn add(&mut self, value: Value, function: Option<String>) {
        let value = match function {
            Some(name) => Members::from_iter([(name, value)]).into(),
            None => value,
        };
        match self.open.last_mut() {
            Some(Open { value: Value::Array(all), .. }) => all.push(value),
            Some(Open { value: Value::Object(fields), key, .. }) => {
                drop(fields.insert(key.take().unwrap_or_default(), value))
            }
            _ => drop(self.root.get_or_insert(value)),
        }
    }
}
