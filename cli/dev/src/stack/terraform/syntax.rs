//! Walks and edits a configuration file, in HCL or JSON. HCL keeps its line numbers, so Terraform's errors fit the user's file.

use std::ops::Range;

use hcl_edit::Span as _;
use hcl_edit::expr::{Expression, ObjectKey};
use hcl_edit::structure::{Body, Structure};
use serde_json::{Map, Value};

/// No rule looks deeper than this many names.
const DEPTH_MAX: usize = 6;

/// A block or an argument.
pub(super) struct Entry<'a> {
    /// The types and labels of the enclosing blocks, and then its own, as JSON nests them.
    pub(super) path: &'a [&'a str],
    pub(super) line: usize,
    /// An argument's value, if it is a plain string.
    pub(super) literal: Option<&'a str>,
    /// The names inside a block or an object, with those values that are plain strings.
    fields: Vec<(&'a str, Option<&'a str>)>,
}

impl Entry<'_> {
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.fields.iter().map(|(name, _)| *name)
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.names().any(|field| field == name)
    }

    pub(super) fn field(&self, name: &str) -> Option<&str> {
        self.fields.iter().find(|(field, _)| *field == name)?.1
    }
}

pub(super) enum Edit {
    Keep,
    Remove,
    /// Replaces an argument's value by this expression, in which `drydock_value` is the original value.
    Map(String),
}

#[derive(Debug)]
pub(super) struct SyntaxError {
    pub(super) line: usize,
    pub(super) message: String,
}

type Visitor<'a> = &'a mut dyn FnMut(&Entry<'_>) -> Edit;

/// `None` if the value is mapped already: downloaded modules are edited in place, on every run.
fn mapped(value: &str, expression: &str) -> Option<String> {
    let start = "[for drydock_value in [";
    let end = format!("] : {expression}][0]");
    let is_mapped = value.contains(start) && value.contains(&end);
    (!is_mapped).then(|| format!("{start}{value}{end}"))
}

/// A string literal of HCL.
pub(super) fn quoted(text: &str) -> String {
    Value::from(text).to_string().replace("${", "$${").replace("%{", "%%{")
}

pub(super) fn edit_hcl(text: &str, visit: Visitor<'_>) -> Result<String, SyntaxError> {
    let body = hcl_edit::parser::parse_body(text)
        .map_err(|error| SyntaxError { line: error.location().line(), message: error.message().to_owned() })?;
    let line_ends = text.match_indices('\n').map(|(offset, _)| offset).collect();
    let mut walk = HclWalk { text, line_ends, visit, replacements: Vec::new() };
    walk.body(&body, &[]).ok_or_else(|| SyntaxError { line: 1, message: "a setting can't be located".to_owned() })?;
    let mut edited = text.to_owned();
    for (span, replacement) in walk.replacements.into_iter().rev() {
        edited.replace_range(span, &replacement);
    }
    Ok(edited)
}

struct HclWalk<'a> {
    text: &'a str,
    line_ends: Vec<usize>,
    visit: Visitor<'a>,
    /// In the order of the text.
    replacements: Vec<(Range<usize>, String)>,
}

impl HclWalk<'_> {
    /// `None` if the parser gives no position for a part.
    fn body(&mut self, body: &Body, parent: &[&str]) -> Option<()> {
        for structure in body {
            let span = structure.span()?;
            let (name, literal) = hcl_field(structure);
            let mut path = [parent, &[name]].concat();
            let fields = match structure {
                Structure::Attribute(attribute) => object_fields(&attribute.value),
                Structure::Block(block) => {
                    path.extend(block.labels.iter().map(|label| label.as_str()));
                    block.body.iter().map(hcl_field).collect()
                }
            };
            let line = 1 + self.line_ends.partition_point(|end| *end < span.start);
            let original = self.text.get(span.clone())?;
            match ((self.visit)(&Entry { path: &path, line, literal, fields }), structure) {
                (Edit::Remove, _) => self.replacements.push((span, original.matches('\n').collect())),
                (Edit::Map(expression), Structure::Attribute(_)) => {
                    let value = original.split_once('=')?.1.trim();
                    self.replacements
                        .extend(mapped(value, &expression).map(|value| (span, format!("{name} = {value}"))));
                }
                (_, Structure::Block(block)) if path.len() < DEPTH_MAX => self.body(&block.body, &path)?,
                _ => {}
            }
        }
        Some(())
    }
}

fn hcl_field(structure: &Structure) -> (&str, Option<&str>) {
    match structure {
        Structure::Attribute(attribute) => (attribute.key.as_str(), attribute.value.as_str()),
        Structure::Block(block) => (block.ident.as_str(), None),
    }
}

fn object_fields(value: &Expression) -> Vec<(&str, Option<&str>)> {
    let fields = value.as_object().into_iter().flatten().filter_map(|(key, value)| {
        let name = match key {
            ObjectKey::Ident(name) => name.as_str(),
            ObjectKey::Expression(name) => name.as_str()?,
        };
        Some((name, value.expr().as_str()))
    });
    fields.collect()
}

/// The result is always written from the parsed value, so a repeated key can't hide a block from the visitor.
pub(super) fn edit_json(text: &str, visit: Visitor<'_>) -> Result<String, SyntaxError> {
    let mut root: Map<String, Value> =
        serde_json::from_str(text).map_err(|error| SyntaxError { line: error.line(), message: error.to_string() })?;
    json_object(&mut root, &[], text, 1, visit);
    Ok(format!("{:#}\n", Value::Object(root)))
}

/// `text` is the rest of the file from the object's key on, which is on `line`.
fn json_object(object: &mut Map<String, Value>, parent: &[&str], text: &str, line: usize, visit: Visitor<'_>) {
    object.retain(|name, value| {
        // The parser keeps no positions. The next mention of the key is nearly always the right one.
        let (before, rest) = text.split_at(text.find(&format!("\"{name}\"")).unwrap_or(0));
        let path = [parent, &[name.as_str()]].concat();
        name == "//" || json_value(value, &path, rest, line + before.matches('\n').count(), visit)
    });
}

/// Returns whether the value stays.
fn json_value(value: &mut Value, path: &[&str], text: &str, line: usize, visit: Visitor<'_>) -> bool {
    // Blocks can be repeated as an array at every level.
    if let Some(blocks) =
        value.as_array_mut().filter(|items| items.iter().any(|item| item.is_object() || item.is_array()))
    {
        blocks.retain_mut(|block| json_value(block, path, text, line, visit));
        return !blocks.is_empty();
    }
    let fields = value.as_object().into_iter().flatten().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    match (visit(&Entry { path, line, literal: value.as_str(), fields }), value) {
        (Edit::Remove, _) => return false,
        (_, Value::Object(object)) if path.len() < DEPTH_MAX => json_object(object, path, text, line, visit),
        (Edit::Map(expression), value) => {
            // A string is a template, whose interpolations must not be escaped.
            let original = value.as_str().map_or_else(|| value.to_string(), |template| format!("\"{template}\""));
            if let Some(replacement) = mapped(&original, &expression) {
                *value = format!("${{{replacement}}}").into();
            }
        }
        _ => {}
    }
    true
}
