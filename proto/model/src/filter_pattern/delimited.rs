//! Patterns of space-delimited fields: `[ip, user, ..., status = 4*, bytes > 1000]`.

use serde_json::{Map, Value};

use super::InvalidPattern;
use super::json::{Condition, Reader};

/// The fields that a message is split into. The last of them has the rest of a longer message.
const FIELDS_MAX: usize = 4_096;

#[derive(Debug)]
pub(super) struct Delimited {
    /// The names of the fields. An unnamed field has an empty name.
    names: Vec<String>,
    /// The number of names before `...`, which stands for any number of fields.
    ellipsis: Option<usize>,
    conditions: Vec<Condition>,
}

impl Delimited {
    pub(super) fn parse(pattern: &str) -> Result<Self, InvalidPattern> {
        let inner = pattern.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        let inner = inner.ok_or_else(|| InvalidPattern::new("a bracket isn't closed"))?;
        let mut reader = Reader::of_fields(if inner.trim().is_empty() { "..." } else { inner });
        let mut parsed = Self { names: Vec::new(), ellipsis: None, conditions: Vec::new() };
        loop {
            if !reader.eat("...") {
                let (name, condition) = reader.field()?;
                parsed.names.push(name);
                parsed.conditions.extend(condition);
            } else if parsed.ellipsis.replace(parsed.names.len()).is_some() {
                return Err(InvalidPattern::new("a pattern can have only one ellipsis"));
            }
            if !reader.eat(",") {
                return reader.end().map(|()| parsed);
            }
        }
    }

    /// The fields of a matching message, as an object. An unnamed field has its number, from 1.
    pub(super) fn fields(&self, message: &str) -> Option<Value> {
        let values = split(message, if self.ellipsis.is_some() { FIELDS_MAX } else { self.names.len() });
        let skipped = values.len().checked_sub(self.names.len())?;
        let mut fields = Map::new();
        for (at, value) in values.into_iter().enumerate() {
            let name = match self.ellipsis {
                Some(ellipsis) if at >= ellipsis + skipped => self.names.get(at - skipped),
                Some(ellipsis) if at >= ellipsis => None,
                _ => self.names.get(at),
            };
            let key = name.filter(|name| !name.is_empty()).map_or_else(|| (at + 1).to_string(), Clone::clone);
            fields.insert(key, value.into());
        }
        let fields = Value::Object(fields);
        self.conditions.iter().all(|condition| condition.holds(&fields)).then_some(fields)
    }
}

/// At most `count` fields, the last of which takes the rest of the message. Text in quotes or brackets is one field.
fn split(message: &str, count: usize) -> Vec<&str> {
    let mut fields = Vec::new();
    let mut rest = message.trim();
    while !rest.is_empty() {
        let enclosed =
            [('"', '"'), ('[', ']')].into_iter().find_map(|(open, close)| rest.strip_prefix(open)?.split_once(close));
        let (field, after) = enclosed.or_else(|| rest.split_once(char::is_whitespace)).unwrap_or((rest, ""));
        if fields.len() + 1 >= count && !after.is_empty() {
            fields.push(rest);
            break;
        }
        fields.push(field);
        rest = after.trim_start();
    }
    fields
}
