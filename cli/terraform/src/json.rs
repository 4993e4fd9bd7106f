//! Reads Terraform's JSON syntax with positions, and with every repetition of a key, so that no block can hide from the rules.

use drydock_yaml::tree::{Member, Node as Json, Position, Value as Content};
use serde_json::{Map, Value};

use crate::edits::quoted;
use crate::syntax::{Expr, Form, Node, Span, SyntaxError, parse_template};

/// A member or an item that holds only blocks, and the spans of those. Terraform refuses it once it is empty.
pub(crate) type Group = (Span, Vec<Span>);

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
    serde_json::from_str::<Map<String, Value>>(text).map_err(|fault| error(fault.line(), fault.to_string()))?;
    let root = drydock_yaml::json::parse_with_repeats(text).map_err(|complaint| error(1, complaint.message))?;
    let mut reader = JsonReader { text, base, groups: Vec::new() };
    Ok((reader.body("", &root), reader.groups))
}

struct JsonReader<'a> {
    text: &'a str,
    base: usize,
    groups: Vec<Group>,
}

impl JsonReader<'_> {
    /// From the start of one value or name to the end of another.
    const fn span(&self, first: Position, last: Position) -> Span {
        self.base + first.start..self.base + last.end
    }

    fn body(&mut self, parent: &str, body: &Json) -> Vec<Node> {
        let mut nodes = Vec::new();
        let Content::Object(members) = &body.value else { return nodes };
        for Member { name, at, node: value } in members.iter().filter(|member| member.name != "//") {
            let node = Node { name: name.clone(), span: self.span(*at, value.at), ..Node::default() };
            match labels_of(parent, name) {
                Some(labels) => self.blocks(node, labels, value, &mut nodes),
                None => {
                    let value_span = self.span(value.at, value.at);
                    nodes.push(Node { value: Some(self.expression(value)), value_span, ..node });
                }
            }
        }
        nodes
    }

    /// Blocks can be repeated as an array at every level.
    fn blocks(&mut self, mut block: Node, labels: usize, value: &Json, nodes: &mut Vec<Node>) {
        let first = nodes.len();
        match &value.value {
            Content::List(items) => {
                for item in items {
                    self.blocks(Node { span: self.span(item.at, item.at), ..block.clone() }, labels, item, nodes);
                }
            }
            Content::Object(members) if labels > 0 => {
                for Member { name: label, at, node: inner } in members {
                    let mut labelled = Node { span: self.span(*at, inner.at), ..block.clone() };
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
        let field = |member: &Member| (self.string(&member.name, member.at), self.expression(&member.node));
        let form = match &json.value {
            Content::Text(text) => return self.string(text, json.at),
            Content::List(items) => Form::List(items.iter().map(|item| self.expression(item)).collect()),
            Content::Object(members) => Form::Object(members.iter().map(field).collect()),
            scalar => Form::Literal(scalar.to_json()),
        };
        Expr { span: self.span(json.at, json.at), form }
    }

    fn string(&self, text: &str, at: Position) -> Expr {
        let span = self.span(at, at);
        let template = (text.contains("${") || text.contains("%{")).then(|| {
            let offsets = raw_offsets(&self.text[at.bytes()], text);
            parse_template(text, &|offset| offsets.get(offset).map_or(span.end - 1, |raw| span.start + raw))
        });
        template.flatten().unwrap_or_else(|| Expr { span, form: Form::Literal(text.into()) })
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
    for element in &crate::hcl::parse_template(text).ok()? {
        match element.as_literal() {
            Some(literal) => result.push_str(quoted(literal).strip_prefix('"')?.strip_suffix('"')?),
            None => result.push_str(text.get(element.span()?)?),
        }
    }
    Some(result + "\"")
}
