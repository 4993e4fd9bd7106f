//! The functions of Terraform from which images' names and container definitions are usually assembled. No IO.

use serde_json::Value;

use crate::init::UNKNOWN;

/// Bytes of a text that a function inserts repeatedly. With a longer text, the result is unknown.
const INSERTION_BYTES_MAX: usize = 16;

pub(super) fn unknown() -> Value {
    UNKNOWN.into()
}

pub(super) fn is_known(value: &Value) -> bool {
    value != UNKNOWN
}

/// A value as a part of a string.
pub(super) fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        _ => UNKNOWN.to_owned(),
    }
}

/// Roughly the bytes of a value's JSON.
pub(super) fn size(value: &Value) -> usize {
    2 + match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(size).sum(),
        Value::Object(fields) => fields.iter().map(|(name, field)| name.len() + size(field)).sum(),
        _ => 0,
    }
}

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    use Value::{Array, Object, String};
    Some(match (name, arguments) {
        ("toset" | "tolist" | "tomap" | "tostring" | "sensitive" | "nonsensitive", [value]) => value.clone(),
        ("jsonencode", [value]) => value.to_string().into(),
        ("jsondecode", [String(json)]) => decode_json(json)?,
        ("lower", [String(text)]) => text.to_lowercase().into(),
        ("trimspace", [String(text)]) => text.trim().into(),
        ("replace", [String(text), String(old), String(new)])
            if !old.starts_with('/') && new.len() <= INSERTION_BYTES_MAX =>
        {
            text.replace(old, new).into()
        }
        ("join", [String(separator), Array(items)]) if separator.len() <= INSERTION_BYTES_MAX => {
            items.iter().map(text).collect::<Vec<_>>().join(separator).into()
        }
        ("format", [String(pattern), values @ ..]) => format(pattern, values)?.into(),
        ("concat", lists) => lists.iter().filter_map(Value::as_array).flatten().cloned().collect(),
        ("merge", maps) => Object(maps.iter().filter_map(Value::as_object).flat_map(Clone::clone).collect()),
        ("keys", [Object(fields)]) => fields.keys().cloned().collect(),
        ("values", [Object(fields)]) => fields.values().cloned().collect(),
        ("lookup", [Object(fields), String(key), default @ ..]) => fields.get(key).or(default.first())?.clone(),
        ("coalesce" | "try", values) => values.iter().find(|value| !value.is_null() && *value != "")?.clone(),
        _ => return None,
    })
}

fn format(pattern: &str, values: &[Value]) -> Option<String> {
    let mut parts = pattern.split('%');
    let mut result = parts.next()?.to_owned();
    for (index, part) in parts.enumerate() {
        result.push_str(&text(values.get(index)?));
        result.push_str(part.strip_prefix(['s', 'd', 'v'])?);
    }
    Some(result)
}

/// Reads JSON that a template has produced, which may have unknown parts outside its strings.
pub(super) fn decode_json(json: &str) -> Option<Value> {
    let mut repaired = String::new();
    let mut is_in_string = false;
    let mut letters = json.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => repaired.extend([letter, letters.next()?]),
            '*' if !is_in_string && repaired.trim_end().ends_with(':') => repaired.push_str("\"*\""),
            '*' if !is_in_string => {}
            // Without the unknown items, commas may be left over.
            ',' if !is_in_string && repaired.trim_end().ends_with([',', '[', '{']) => {}
            ']' | '}' if !is_in_string => {
                repaired.truncate(repaired.trim_end().trim_end_matches(',').len());
                repaired.push(letter);
            }
            _ => repaired.push(letter),
        }
        is_in_string ^= letter == '"';
    }
    serde_json::from_str(&repaired).ok()
}
