//! Templates: JSON in whose texts `{…}` stands for something else. A text that is nothing but `{Name}` becomes what the member is,
//! whatever its type, and is left out where there is none. Pure.

use drydock_model::arn::{Scope, partition};
use drydock_model::ids;
use serde_json::{Map, Number, Value};

use crate::Millis;

/// Members of a structure.
pub type Members = Map<String, Value>;

/// What `{…}` can stand for.
pub struct Filling<'a> {
    /// The request's region and account.
    pub scope: &'a Scope,
    /// The request's time.
    pub now: Millis,
    /// Of which ids are made: the same for all of one resource.
    pub bits: u128,
    /// Where a member is looked for, one after the other. `{*}` is the first as a whole.
    pub members: &'a [&'a Members],
}

impl Filling<'_> {
    /// The members of a template.
    pub fn members(&self, template: &str) -> Members {
        match serde_json::from_str(template).ok().and_then(|read| self.filled(&read)) {
            Some(Value::Object(members)) => members,
            // A test reads every template.
            _ => Members::new(),
        }
    }

    /// A value with everything filled in; `None` where nothing is left of it.
    pub fn filled(&self, template: &Value) -> Option<Value> {
        Some(match template {
            Value::String(text) => match text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) {
                Some(name) if !name.contains('{') => self.value(name)?,
                _ => Value::String(self.text(text)),
            },
            Value::Array(items) => items.iter().filter_map(|item| self.filled(item)).collect(),
            Value::Object(members) => {
                let filled = members.iter().filter_map(|(name, value)| Some((self.text(name), self.filled(value)?)));
                Value::Object(filled.collect())
            }
            other => other.clone(),
        })
    }

    /// A text with everything filled in.
    pub fn text(&self, template: &str) -> String {
        let (mut out, mut rest) = (String::new(), template);
        while let Some((before, after)) = rest.split_once('{') {
            let Some((name, after)) = after.split_once('}') else { break };
            out.push_str(before);
            match self.value(name) {
                Some(Value::String(text)) => out.push_str(&text),
                Some(other) => out.push_str(&other.to_string()),
                None => {}
            }
            rest = after;
        }
        out + rest
    }

    fn value(&self, name: &str) -> Option<Value> {
        let text = match name {
            "*" => return self.members.first().map(|members| Value::Object((*members).clone())),
            "now" => return seconds(self.now),
            "millis" => return Some(Value::from(self.now)),
            "seconds" => (self.now / 1_000).to_string(),
            "region" => self.scope.region.clone(),
            "account" => self.scope.account.clone(),
            "partition" => partition(&self.scope.region).to_owned(),
            "uuid" => ids::uuid(self.bits, 0),
            "hex32" => ids::hex32(self.bits, 0),
            "hex16" => ids::hex32(self.bits, 0).chars().take(16).collect(),
            "hex10" => ids::hex32(self.bits, 0).chars().take(10).collect(),
            "iso" => crate::timestamp(self.now - self.now % 1_000).to_string(),
            "HEX16" => ids::hex32(self.bits, 0).chars().take(16).collect::<String>().to_uppercase(),
            path => return self.members.iter().find_map(|members| at(members, path)).cloned(),
        };
        Some(Value::String(text))
    }
}

/// `Attributes.Policy` is a member of a member.
pub fn at<'a>(members: &'a Members, path: &str) -> Option<&'a Value> {
    match path.split_once('.') {
        Some((first, rest)) => at(members.get(first)?.as_object()?, rest),
        None => members.get(path),
    }
}

/// A member's text; empty where it has none.
pub fn text<'a>(members: &'a Members, path: &str) -> &'a str {
    at(members, path).and_then(Value::as_str).unwrap_or_default()
}

/// A member's whole number; 0 where it has none.
pub fn number(members: &Members, path: &str) -> u64 {
    at(members, path).and_then(Value::as_u64).unwrap_or_default()
}

/// The structures of a list.
pub fn items<'a>(members: &'a Members, list: &str) -> impl Iterator<Item = &'a Members> + use<'a> {
    members.get(list).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_object)
}

/// A text or a list of them.
pub fn texts(value: Option<&Value>) -> Vec<&str> {
    match value {
        Some(Value::Array(all)) => all.iter().filter_map(Value::as_str).collect(),
        Some(Value::String(one)) => vec![one],
        _ => Vec::new(),
    }
}

/// A time as documents have it. (Text is read because nothing here reckons with floats.)
pub fn seconds(millis: Millis) -> Option<Value> {
    let text = format!("{}.{:03}", millis / 1_000, millis % 1_000);
    text.parse::<Number>().ok().map(Value::Number)
}

/// Lays members over others. What both have as structures is joined.
pub fn join(into: &mut Members, more: Members) {
    for (name, value) in more {
        match (into.get_mut(&name), value) {
            (Some(Value::Object(known)), Value::Object(more)) => join(known, more),
            (_, value) => {
                into.insert(name, value);
            }
        }
    }
}
