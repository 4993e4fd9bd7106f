//! AWS query's requests: forms, whose parameters' names are paths, `Filter.1.Value.2=a`. EC2's dialect numbers the items of a list
//! under the member itself; it also refuses parameters that it doesn't know, which others pass over.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;
use serde_json::{Map, Number, Value};

use crate::Malformed;
use crate::limits::{FORM_DEPTH_MAX, FORM_PARTS_MAX};
use crate::model::{Model, Type};

/// Parameters that are no members of a request: what it is of, and signatures of old.
const OF_ALL: [&str; 8] =
    ["Action", "Version", "AWSAccessKeyId", "Expires", "Signature", "SignatureMethod", "SignatureVersion", "Timestamp"];

/// What a name leads to: a value, or more names.
#[derive(Debug, Default)]
struct Node {
    text: Option<String>,
    parts: BTreeMap<String, Self>,
}

fn malformed(message: impl Into<String>) -> Malformed {
    Malformed { exception: "MalformedQueryString", message: message.into() }
}

fn wrong(value: &str, name: &str, wanted: &str) -> Malformed {
    let value: String = value.chars().take(128).collect();
    let message = format!("Value ({value}) for parameter {name} is invalid. It must be {wanted}.");
    Malformed { exception: "InvalidParameterValue", message }
}

/// Names and values, decoded.
fn parameters(form: &[u8]) -> impl Iterator<Item = Result<(String, String), Malformed>> {
    let text = std::str::from_utf8(form).map_err(|_| malformed("The form isn't UTF-8."));
    let decoded = |text: &str| {
        let text = text.replace('+', " ");
        let decoded = percent_decode_str(&text).decode_utf8().map(String::from);
        decoded.map_err(|_| malformed("A parameter isn't UTF-8."))
    };
    let pairs = text.map(|text| text.split('&').filter(|pair| !pair.is_empty()));
    let (pairs, refused) = match pairs {
        Ok(pairs) => (Some(pairs), None),
        Err(refused) => (None, Some(Err(refused))),
    };
    refused.into_iter().chain(pairs.into_iter().flatten().map(move |pair| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        Ok((decoded(name)?, decoded(value)?))
    }))
}

/// The operation, and the version of the API.
pub(crate) fn action(form: &[u8]) -> Option<(String, String)> {
    let value = |name: &str| {
        let mut found = parameters(form).flatten().filter(|(given, _)| given == name);
        found.next().map(|(_, value)| value)
    };
    Some((value("Action")?, value("Version").unwrap_or_default()))
}

/// The document of a request.
pub(crate) fn read(model: &Model<'_>, operation: &str, form: &[u8], is_ec2: bool) -> Result<Value, Malformed> {
    let mut root = tree(form)?;
    root.parts.retain(|name, _| !OF_ALL.contains(&name.as_str()));
    let form = Form { model, is_ec2 };
    form.structure(model.request(operation).unwrap_or_default(), root, "")
}

fn tree(form: &[u8]) -> Result<Node, Malformed> {
    let (mut root, mut count) = (Node::default(), 0);
    for parameter in parameters(form) {
        let (name, value) = parameter?;
        let mut node = &mut root;
        for (depth, part) in name.split('.').enumerate() {
            if depth == FORM_DEPTH_MAX {
                return Err(malformed(format!("A parameter's name has more than {FORM_DEPTH_MAX} parts.")));
            }
            node = node.parts.entry(part.to_owned()).or_insert_with(|| {
                count += 1;
                Node::default()
            });
        }
        if count > FORM_PARTS_MAX {
            return Err(malformed(format!("The form has more than {FORM_PARTS_MAX} parameters.")));
        }
        if node.text.replace(value).is_some() {
            return Err(malformed(format!("The parameter {name} appears twice.")));
        }
    }
    Ok(root)
}

struct Form<'a> {
    model: &'a Model<'a>,
    is_ec2: bool,
}

impl Form<'_> {
    fn structure(&self, name: &str, mut node: Node, at: &str) -> Result<Value, Malformed> {
        let mut found = Map::new();
        for member in self.model.members(name) {
            if let Some(node) = node.parts.remove(member.form) {
                let at = path(at, member.form);
                found.insert(member.name.to_owned(), self.value(&member.of, node, &at)?);
            }
        }
        match node.parts.keys().next() {
            Some(unknown) if self.is_ec2 => {
                let message = format!("The parameter {} is not recognized", path(at, unknown));
                Err(Malformed { exception: "UnknownParameter", message })
            }
            _ => Ok(Value::Object(found)),
        }
    }

    fn value(&self, of: &Type<'_>, node: Node, at: &str) -> Result<Value, Malformed> {
        if let Some(text) = node.text.as_deref().filter(|text| !text.is_empty() && of.has_parts()) {
            return Err(wrong(text, at, "a list or a structure, whose parts have names of their own"));
        }
        match of {
            Type::Structure(name) => self.structure(name, node, at),
            Type::List { item, of } => {
                let items = self.numbered(node, item.filter(|_| !self.is_ec2), at)?;
                let read = |(number, node)| self.value(of, node, &path(at, &format!("{number}")));
                items.into_iter().map(read).collect::<Result<_, _>>().map(Value::Array)
            }
            Type::Map { is_flat, key, value, of } => {
                let mut found = Map::new();
                for (number, mut node) in self.numbered(node, (!is_flat).then_some("entry"), at)? {
                    let at = path(at, &format!("{number}"));
                    let key = node.parts.remove(*key).and_then(|node| node.text);
                    let key = key.ok_or_else(|| wrong("", &at, "an entry with a key"))?;
                    let value = node.parts.remove(*value).unwrap_or_default();
                    found.insert(key, self.value(of, value, &at)?);
                }
                Ok(Value::Object(found))
            }
            scalar => match node.text {
                Some(text) if node.parts.is_empty() => scalar_of(scalar, text, at),
                _ => Err(wrong("", at, "a value, without parts")),
            },
        }
    }

    /// The items of a list in the order of their numbers.
    fn numbered(&self, mut node: Node, under: Option<&str>, at: &str) -> Result<BTreeMap<u32, Node>, Malformed> {
        if let Some(name) = under {
            node = node.parts.remove(name).unwrap_or_default();
        }
        let numbered = node.parts.into_iter().map(|(number, node)| {
            let is_one = number.bytes().all(|digit| digit.is_ascii_digit());
            let read = number.parse().ok().filter(|_| is_one);
            Ok((read.ok_or_else(|| wrong(&number, at, "the number of an item"))?, node))
        });
        numbered.collect()
    }
}

fn path(at: &str, name: &str) -> String {
    if at.is_empty() { name.to_owned() } else { format!("{at}.{name}") }
}

/// A value that came as a text.
pub(crate) fn scalar_of(of: &Type<'_>, text: String, at: &str) -> Result<Value, Malformed> {
    match of {
        Type::Integer => text.parse::<i64>().map(Value::from).map_err(|_| wrong(&text, at, "an integer")),
        Type::Float => {
            let number = text.parse::<f64>().ok().and_then(Number::from_f64);
            number.map(Value::Number).ok_or_else(|| wrong(&text, at, "a number"))
        }
        Type::Boolean if text.eq_ignore_ascii_case("true") => Ok(Value::Bool(true)),
        Type::Boolean if text.eq_ignore_ascii_case("false") => Ok(Value::Bool(false)),
        Type::Boolean => Err(wrong(&text, at, "true or false")),
        // Times are ISO 8601 and bytes base64, as documents have them.
        _ => Ok(Value::String(text)),
    }
}
