//! Dots in the names of fields. AWS joins nested names with dots, so `{"a.b": 1}` and `{"a": {"b": 1}}` are the same field. Patterns
//! and documents are both brought into the nested form before they are compared.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::{Pattern, Term};

/// Names below this depth keep their dots, so that a name with thousands of dots can't exhaust the stack.
const DEPTH_MAX: usize = 64;

fn split(name: &str, depth: usize) -> Option<(&str, &str)> {
    name.split_once('.').filter(|_| depth < DEPTH_MAX)
}

/// The nested form of a pattern's terms. Terms for one object are merged, because they must match in the same element of an array.
pub(super) fn nested_pattern(written: Vec<Term>, depth: usize) -> Pattern {
    let mut terms = Vec::new();
    let mut branches = BTreeMap::<String, Vec<Term>>::new();
    for term in written {
        match term {
            Term::Field(name, conditions) => match split(&name, depth) {
                Some((head, rest)) => {
                    branches.entry(head.to_owned()).or_default().push(Term::Field(rest.to_owned(), conditions))
                }
                None => terms.push(Term::Field(name, conditions)),
            },
            Term::Nested(name, inner) => match split(&name, depth) {
                Some((head, rest)) => {
                    branches.entry(head.to_owned()).or_default().push(Term::Nested(rest.to_owned(), inner))
                }
                None => branches.entry(name).or_default().extend(inner.terms),
            },
            Term::Or(choices) => {
                terms.push(Term::Or(choices.into_iter().map(|choice| nested_pattern(choice.terms, depth)).collect()));
            }
        }
    }
    terms.extend(branches.into_iter().map(|(name, inner)| Term::Nested(name, nested_pattern(inner, depth + 1))));
    Pattern { terms, joins_dots: true }
}

/// The nested form of a document. Most documents have no dotted name, and aren't copied.
pub(super) fn nested_document(document: &Value) -> Cow<'_, Value> {
    if !has_dots(document) {
        return Cow::Borrowed(document);
    }
    let mut copy = document.clone();
    nest(&mut copy, 0);
    Cow::Owned(copy)
}

/// The fields below a name in a nested document. If the document had both a plain value `a` and a field `a.b`, they are under `a.`.
pub(super) fn branch<'a>(document: &'a Value, name: &str) -> &'a Value {
    match document.get(name) {
        Some(value) if !value.is_object() => document.get(format!("{name}.")).unwrap_or(value),
        value => value.unwrap_or(&Value::Null),
    }
}

fn has_dots(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.iter().any(|(name, field)| name.contains('.') || has_dots(field)),
        Value::Array(items) => items.iter().any(has_dots),
        _ => false,
    }
}

fn nest(value: &mut Value, depth: usize) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| nest(item, depth)),
        Value::Object(fields) => {
            let mut branches = BTreeMap::<String, Map<String, Value>>::new();
            for (name, field) in std::mem::take(fields) {
                match split(&name, depth) {
                    Some((head, rest)) => branches.entry(head.to_owned()).or_default().insert(rest.to_owned(), field),
                    None => fields.insert(name, field),
                };
            }
            for (name, inner) in branches {
                attach(fields, name, inner);
            }
            fields.values_mut().for_each(|field| nest(field, depth + 1));
        }
        _ => {}
    }
}

fn attach(fields: &mut Map<String, Value>, name: String, inner: Map<String, Value>) {
    match fields.get_mut(&name) {
        None => drop(fields.insert(name, Value::Object(inner))),
        Some(Value::Object(existing)) => {
            for (child, value) in inner {
                let merged = match existing.remove(&child) {
                    Some(other) => Value::Array(vec![other, value]),
                    None => value,
                };
                existing.insert(child, merged);
            }
        }
        Some(Value::Array(items)) if items.iter().any(Value::is_object) => items.push(Value::Object(inner)),
        Some(_) => drop(fields.insert(name + ".", Value::Object(inner))),
    }
}
