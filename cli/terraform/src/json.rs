//! Reads Terraform's JSON syntax with positions, and with every repetition of a key, so that no block can hide from the rules.

use serde_json::{Map, Value};

use crate::edits::quoted;
use crate::syntax::{Expr, Form, Node, Span, SyntaxError, parse_template};

/// A member or an item that holds only blocks, and the spans of those. Terraform refuses it once it is empty.
pub(crate) type Group = (Span, Vec<Span>);

struct Json {
    span: Span,
    content: Content,
}

enum Content {
    Scalar(Value),
    Array(Vec<Json>),
    /// Each key has its span.
    Object(Vec<(String, Span, Json)>),
}

/// Only Terraform's own blocks can be told from arguments without a provider's schema. Returns the number of their labels.
fn labels_of(parent: &str, name: &str) -> Option<usize> {
    match (parent, name) {
        ("", "resource" | "data" | "ephemeral" | "action") => Some(2),
        ("", "module" | "provider" | "variable" | "output" | "check")
        | ("terraform", "provider_meta")
        | ("resource" | "data" | "ephemeral" | "provider" | "content", "dynamic") => Some(1),
        ("", _)
        | ("terraform", "required_providers")
        | ("resource" | "data" | "ephemeral", "lifecycle" | "_")
        | ("dynamic", "content")
        | ("variable", "validation")
        | ("lifecycle" | "output", "precondition" | "postcondition" | "action_trigger") => Some(0),
        _ => None,
    }
}

/// `base` is the offset of the file in its module.
pub(crate) fn parse(file: &str, text: &str, base: usize) -> Result<(Vec<Node>, Vec<Group>), SyntaxError> {
    let error = |line, message| SyntaxError { file: file.to_owned(), line, message };
    // This also limits the depth.
    serde_json::from_str::<Map<String, Value>>(text).map_err(|fault| error(fault.line(), fault.to_string()))?;
    let mut reader = JsonReader { text, base, offset: 0, groups: Vec::new() };
    let root = reader.value().ok_or_else(|| error(1, "a setting can't be located".to_owned()))?;
    Ok((reader.body("", &root), reader.groups))
}

struct JsonReader<'a> {
    text: &'a str,
    base: usize,
    offset: usize,
    groups: Vec<Group>,
}

impl JsonReader<'_> {
    /// Skips separators too, because the text is known to be valid.
    fn peek(&mut self) -> Option<u8> {
        let rest = self.text.as_bytes().get(self.offset..)?;
        self.offset += rest.iter().position(|byte| !b" \t\r\n,:".contains(byte))?;
        self.text.as_bytes().get(self.offset).copied()
    }

    fn value(&mut self) -> Option<Json> {
        let first = self.peek()?;
        let start = self.base + self.offset;
        let content = if first == b'[' || first == b'{' {
            self.offset += 1;
            let (mut items, mut members) = (Vec::new(), Vec::new());
            while !b"]}".contains(&self.peek()?) {
                match self.value()? {
                    Json { span, content: Content::Scalar(Value::String(key)) } if first == b'{' => {
                        members.push((key, span, self.value()?));
                    }
                    item => items.push(item),
                }
            }
            self.offset += 1;
            if first == b'{' { Content::Object(members) } else { Content::Array(items) }
        } else {
            let mut values = serde_json::Deserializer::from_str(self.text.get(self.offset..)?).into_iter();
            let value = values.next()?.ok()?;
            self.offset += values.byte_offset();
            Content::Scalar(value)
        };
        Some(Json { span: start..self.base + self.offset, content })
    }

    fn body(&mut self, parent: &str, body: &Json) -> Vec<Node> {
        let mut nodes = Vec::new();
        let Content::Object(members) = &body.content else { return nodes };
        for (name, key, value) in members.iter().filter(|(name, ..)| name != "//") {
            let node = Node { name: name.clone(), span: key.start..value.span.end, ..Node::default() };
            match labels_of(parent, name) {
                Some(labels) => self.blocks(node, labels, value, &mut nodes),
                None => {
                    nodes.push(Node { value: Some(self.expression(value)), value_span: value.span.clone(), ..node })
                }
            }
        }
        nodes
    }

    /// Blocks can be repeated as an array at every level.
    fn blocks(&mut self, mut block: Node, labels: usize, value: &Json, nodes: &mut Vec<Node>) {
        let first = nodes.len();
        match &value.content {
            Content::Array(items) => {
                for item in items {
                    self.blocks(Node { span: item.span.clone(), ..block.clone() }, labels, item, nodes);
                }
            }
            Content::Object(members) if labels > 0 => {
                for (label, key, inner) in members {
                    let mut labelled = Node { span: key.start..inner.span.end, ..block.clone() };
                    labelled.labels.push(label.clone());
                    self.blocks(labelled, labels - 1, inner, nodes);
                }
            }
            _ => {
                block.children = self.body(&block.name, value);
                return nodes.push(block);
            }
        }
        self.groups.push((block.span, nodes[first..].iter().map(|node| node.span.clone()).collect()));
    }

    fn expression(&self, json: &Json) -> Expr {
        let form = match &json.content {
            Content::Scalar(Value::String(text)) => return self.string(text, &json.span),
            Content::Scalar(value) => Form::Literal(value.clone()),
            Content::Array(items) => Form::List(items.iter().map(|item| self.expression(item)).collect()),
            Content::Object(members) => Form::Object(
                members.iter().map(|(key, span, value)| (self.string(key, span), self.expression(value))).collect(),
            ),
        };
        Expr { span: json.span.clone(), form }
    }

    fn string(&self, text: &str, span: &Span) -> Expr {
        let template = (text.contains("${") || text.contains("%{")).then(|| {
            let offsets = raw_offsets(&self.text[span.start - self.base..span.end - self.base], text);
            parse_template(text, &|offset| offsets.get(offset).map_or(span.end - 1, |raw| span.start + raw))
        });
        template.flatten().unwrap_or_else(|| Expr { span: span.clone(), form: Form::Literal(text.into()) })
    }
}

/// For each byte of a decoded string, the offset of its character in the quoted string.
fn raw_offsets(raw: &str, decoded: &str) -> Vec<usize> {
    let mut offsets = Vec::with_capacity(decoded.len());
    let mut offset = 1;
    for character in decoded.chars() {
        offsets.extend(std::iter::repeat_n(offset, character.len_utf8()));
        offset += match raw.as_bytes().get(offset..offset + 2) {
            Some(b"\\u") => 6 * character.len_utf16(),
            Some([b'\\', _]) => 2,
            _ => character.len_utf8(),
        };
    }
    offsets
}

/// Blanks the commas that the removal of members and items has left over.
pub(crate) fn without_spare_commas(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    let (mut is_in_string, mut is_escaped, mut previous) = (false, false, '[');
    for (offset, character) in text.char_indices() {
        if is_in_string {
            is_in_string = is_escaped || character != '"';
            is_escaped = !is_escaped && character == '\\';
        } else if character == ','
            && ("[{,".contains(previous) || text[offset + 1..].trim_start().starts_with([',', ']', '}']))
        {
            continue;
        } else if !character.is_whitespace() {
            is_in_string = character == '"';
            previous = character;
        }
        result.push(character);
    }
    result
}

/// The expression of HCL that means the same as a value in the JSON syntax.
pub(crate) fn as_hcl(value: &Value) -> String {
    match value {
        Value::String(text) => template_as_hcl(text).unwrap_or_else(|| quoted(text)),
        Value::Array(items) => format!("[{}]", items.iter().map(as_hcl).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) => {
            let fields =
                fields.iter().map(|(key, value)| format!("{} = {}", as_hcl(&key.as_str().into()), as_hcl(value)));
            format!("{{{}}}", fields.collect::<Vec<_>>().join(", "))
        }
        _ => value.to_string(),
    }
}

fn template_as_hcl(text: &str) -> Option<String> {
    use hcl_edit::Span as _;
    let mut result = String::from('"');
    for element in &drydock_project::hcl::parse_template(text).ok()? {
        match element.as_literal() {
            Some(literal) => result.push_str(quoted(literal).strip_prefix('"')?.strip_suffix('"')?),
            None => result.push_str(text.get(element.span()?)?),
        }
    }
    Some(result + "\"")
}
