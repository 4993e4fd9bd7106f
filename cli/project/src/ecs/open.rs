//! Fills the blanks of a task definition or service file, for a command that sends the requests itself.

use std::collections::BTreeMap;
use std::path::Path;

use drydock_client::load::request::from_edited;
use drydock_client::load::tree::{Node, Position, Value as Tree};
use drydock_client::load::{LoadError, Loaded, Shape};
use drydock_kit::resources::{items, text};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::document::{Document, Form};
use super::properties::{Converter, Parameters};

/// A file that has blanks.
pub struct OpenFile {
    /// It has the file's resource, and a parameter for each blank.
    pub template: Value,
    document: Document,
    expressions: BTreeMap<(u32, String), Value>,
}

impl OpenFile {
    /// `None` if there is nothing to fill. That includes a file with a mistake, which its reader will name.
    #[must_use]
    pub fn of(path: &Path, text: &str) -> Option<Self> {
        let mut document = Document::parse(path, text.to_owned(), &BTreeMap::new()).ok()?;
        let form = document.form()?;
        document.remove_read_only(form);
        let mut parameters = Parameters::default();
        let mut converter = Converter::new(&document, &mut parameters, form);
        let properties = converter.value(&document.root, &[])?;
        let Converter { pointer: id, expressions, .. } = converter;
        let type_name = if form == Form::Service { "AWS::ECS::Service" } else { "AWS::ECS::TaskDefinition" };
        let resources = json!({ id: { "Type": type_name, "Properties": properties } });
        let template = json!({ "Parameters": parameters.declared, "Resources": resources });
        (!expressions.is_empty()).then_some(Self { template, document, expressions })
    }

    /// The file's request. `value_of` gives the value of a parameter or a pseudo parameter.
    ///
    /// # Errors
    /// The file isn't such a request.
    pub fn load<T: DeserializeOwned>(
        &self,
        shape: Shape,
        value_of: &dyn Fn(&str) -> Value,
    ) -> Result<Loaded<T>, LoadError> {
        let Document { path, text, marked, .. } = &self.document;
        from_edited(&path.display().to_string(), text, marked, shape, &|root| self.fill(root, value_of))
    }

    fn fill(&self, node: &mut Node, value_of: &dyn Fn(&str) -> Value) {
        let blanks = &self.document.blanks;
        match &mut node.value {
            Tree::Text(text) => match self.expressions.get(&(node.at.line, text.clone())) {
                Some(expression) => *node = node_of(evaluate(expression, value_of), node.at),
                None => *text = blanks.restored(text),
            },
            Tree::List(items) => items.iter_mut().for_each(|item| self.fill(item, value_of)),
            Tree::Object(members) => {
                for member in members {
                    member.name = blanks.restored(&member.name);
                    self.fill(&mut member.node, value_of);
                }
            }
            _ => {}
        }
    }
}

fn node_of(value: Value, at: Position) -> Node {
    let value = match value {
        Value::Null => Tree::Null,
        Value::Array(items) => Tree::List(items.into_iter().map(|item| node_of(item, at)).collect()),
        scalar => scalar.as_i64().map_or_else(|| Tree::Text(text(&scalar)), |number| Tree::Integer(number.into())),
    };
    Node { at, value }
}

/// The conversion writes only these two functions.
fn evaluate(expression: &Value, value_of: &dyn Fn(&str) -> Value) -> Value {
    match (expression["Ref"].as_str(), expression.get("Fn::Join")) {
        (Some(name), _) => value_of(name),
        (_, Some(join)) => {
            items(&join[1]).iter().map(|part| text(&evaluate(part, value_of))).collect::<String>().into()
        }
        _ => expression.clone(),
    }
}
