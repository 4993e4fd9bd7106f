//! Reads the text of a template, in JSON or in YAML with short forms, and finds the line of a value.

use std::collections::BTreeMap;

use drydock_yaml::tree::{Member, Node, Position, Value as Tree};
use serde_json::{Number, Value};
use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle, Tag};

/// Values that are nested deeper are refused.
const DEPTH_MAX: usize = 64;

/// A list or a structure whose end hasn't been read yet.
struct Open {
    node: Node,
    /// The key that awaits its value.
    key: Option<(String, Position)>,
    function: Option<String>,
}

#[derive(Default)]
struct Builder {
    open: Vec<Open>,
    documents: Vec<Node>,
}

/// The template as JSON with long forms, and warnings about it.
pub(crate) fn parse(text: &str) -> Result<(Value, Vec<String>), String> {
    let text = text.trim_start_matches('\u{feff}');
    let parsed = match is_json(text).then(|| serde_json::from_str(text)) {
        Some(Ok(value)) => (value, Vec::new()),
        Some(Err(error)) => {
            // AWS calls a text without the closing brace YAML, and gives the position after the wrong character.
            let language = if text.trim_end().ends_with('}') { "JSON" } else { "YAML" };
            return Err(format!("{language} not well-formed. (line {}, column {})", error.line(), error.column() + 1));
        }
        None => {
            let documents = Builder::read(text)?;
            let warnings = documents.iter().flat_map(Node::repeats).map(|(Member { name, at, .. }, _)| {
                format!("The key {name} appears twice, and its last value counts (line {}).", at.line)
            });
            (documents.first().map_or_default(|root| root.value.to_json()), warnings.collect())
        }
    };
    if is_deeper(&parsed.0, DEPTH_MAX) { Err(too_deep()) } else { Ok(parsed) }
}

/// White space at the end of a template that was put together from snippets or other files. Its lines aren't those of any file, so none
/// are reported.
pub const COMBINED: &str = "\t \t\n";

/// Reads a file in JSON or YAML that a template refers to.
///
/// # Errors
/// The text isn't well-formed.
pub fn to_json(text: &str) -> Result<Value, String> {
    parse(text).map(|(value, _)| value)
}

fn is_json(text: &str) -> bool {
    text.trim_start().starts_with('{')
}

/// A well-formed template with the places of its values. No path leads into a short form, which doesn't spell out its function's name.
#[must_use]
pub fn to_tree(text: &str) -> Option<Node> {
    let text = text.trim_start_matches('\u{feff}');
    if is_json(text) {
        drydock_yaml::json::parse_with_repeats(text).ok()
    } else {
        Builder::read(text).ok()?.into_iter().next()
    }
}

/// The line of the value at a path, or of its nearest ancestor.
///
/// `apply` stores it in the reasons of failures, so the replay of a log must find a line in exactly the same templates. Those are the
/// ones that can be read as YAML without their tabs and surrogates.
pub(crate) fn line_of(text: &str, path: &[String]) -> Option<usize> {
    let text = Some(text.trim_start_matches('\u{feff}')).filter(|text| !text.ends_with(COMBINED))?;
    let documents = Builder::read(&text.replace('\t', " ").replace("\\ud", "\\u1").replace("\\uD", "\\u1")).ok()?;
    documents.first()?.along(path).last().map(|(at, _)| at.line as usize)
}

/// The text with another value in place of the scalar at a path.
pub(super) fn with_value(text: &str, path: &[String], value: &Value) -> Option<String> {
    let at = to_tree(text)?.along(path).nth(path.len().checked_sub(1)?)?.1.at;
    let text = text.trim_start_matches('\u{feff}');
    Some(format!("{}{value}{}", text.get(..at.start)?, text.get(at.end..)?))
}

/// The line of each resource, by its logical id.
pub(crate) fn resource_lines(text: &str) -> BTreeMap<String, usize> {
    let root = if text.ends_with(COMBINED) { None } else { to_tree(text) };
    let Some((_, Node { value: Tree::Object(resources), .. })) = root.as_ref().and_then(|root| root.part("Resources"))
    else {
        return BTreeMap::new();
    };
    resources.iter().map(|resource| (resource.name.clone(), resource.at.line as usize)).collect()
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
fn plain(text: &str) -> Tree {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Tree::Null,
        "true" | "True" | "TRUE" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => Tree::Bool(true),
        "false" | "False" | "FALSE" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => Tree::Bool(false),
        _ => text
            .parse::<Number>()
            .ok()
            .filter(|number| number.to_string() == text)
            .and_then(|number| number.as_i128().map(Tree::Integer).or_else(|| number.as_f64().map(Tree::Float)))
            .unwrap_or_else(|| Tree::Text(text.to_owned())),
    }
}

/// The long name of a short form.
fn function(tag: Option<&Tag>) -> Option<String> {
    let name = tag.filter(|tag| tag.handle() == "!")?.suffix();
    Some(if matches!(name, "Ref" | "Condition") { name.to_owned() } else { format!("Fn::{name}") })
}

impl Builder {
    fn read(text: &str) -> Result<Vec<Node>, String> {
        let mut builder = Self::default();
        for event in Parser::new_from_str(text) {
            let (event, span) = event.map_err(|error| {
                format!(
                    "YAML not well-formed. (line {}, column {}): {}",
                    error.marker().line(),
                    error.marker().col() + 1,
                    error.info()
                )
            })?;
            let (bytes, at) =
                (span.byte_range().unwrap_or_default(), Position::new(span.start.line(), span.start.col() + 1));
            let at = Position { start: bytes.start, end: bytes.end, ..at };
            builder.take(event, at).map_err(|why| format!("{why} (line {})", at.line))?;
        }
        Ok(builder.documents)
    }

    fn take(&mut self, event: Event<'_>, at: Position) -> Result<(), String> {
        let lacks_key = |open: &&mut Open| open.key.is_none() && matches!(open.node.value, Tree::Object(_));
        match (event, self.open.last_mut().filter(lacks_key)) {
            (Event::Alias { .. } | Event::UnresolvedAlias { .. }, _) => {
                return Err("YAML aliases are not allowed in CloudFormation templates.".to_owned());
            }
            (Event::Scalar { value: name, .. }, Some(open)) => open.key = Some((name.into_owned(), at)),
            (Event::SequenceStart { .. } | Event::MappingStart { .. }, Some(_)) => {
                return Err("A key must be text. Put quotes around a value that starts with {{.".to_owned());
            }
            (Event::Scalar { value: text, style, tag, .. }, _) => {
                let value = match style {
                    ScalarStyle::Plain { .. } if tag.is_none() => plain(&text),
                    // The parser writes a missing value as a tilde.
                    ScalarStyle::Plain { .. } if text == "~" => Tree::Text(String::new()),
                    _ => Tree::Text(text.into_owned()),
                };
                self.add(Node { at, value }, function(tag.as_deref()));
            }
            (Event::SequenceStart { tag, .. }, _) => self.begin(at, Tree::List(Vec::new()), tag.as_deref())?,
            (Event::MappingStart { tag, .. }, _) => self.begin(at, Tree::Object(Vec::new()), tag.as_deref())?,
            (Event::SequenceEnd { .. } | Event::MappingEnd { .. }, _) => {
                if let Some(Open { node, function, .. }) = self.open.pop() {
                    self.add(Node { at: Position { end: at.end, ..node.at }, ..node }, function);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn begin(&mut self, at: Position, value: Tree, tag: Option<&Tag>) -> Result<(), String> {
        self.open.push(Open { node: Node { at, value }, key: None, function: function(tag) });
        (self.open.len() <= DEPTH_MAX).ok_or_else(too_deep)
    }

    fn add(&mut self, node: Node, function: Option<String>) {
        let node = match function {
            Some(name) => {
                Node { at: node.at, value: Tree::Object(vec![Member { name, at: Position::default(), node }]) }
            }
            None => node,
        };
        match self.open.last_mut().map(|open| (&mut open.node.value, open.key.take())) {
            Some((Tree::List(items), _)) => items.push(node),
            Some((Tree::Object(members), Some((name, at)))) => members.push(Member { name, at, node }),
            _ => self.documents.push(node),
        }
    }
}
