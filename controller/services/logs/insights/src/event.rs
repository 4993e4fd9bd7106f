//! The fields of a log event: AWS's own fields, and the fields of a message that is JSON.

use std::cell::LazyCell;

use serde_json::Value as Json;

use crate::value::{Row, Value};

/// A log event.
#[derive(Debug, Clone, Copy)]
pub struct Event<'a> {
    /// `@ptr`: an id that sorts as the events of a stream do.
    pub id: &'a str,
    /// `@log`: the account and the name of the group, with a colon between them.
    pub log: &'a str,
    /// `@logStream`.
    pub stream: &'a str,
    /// `@timestamp`, in milliseconds since 1970.
    pub timestamp: i64,
    /// `@ingestionTime`, in milliseconds since 1970.
    pub ingestion_time: i64,
    /// `@message`.
    pub message: &'a str,
}

impl Event<'_> {
    pub(crate) fn row(&self, fields: &[String]) -> Row {
        let document = LazyCell::new(|| serde_json::from_str::<Json>(self.message).ok());
        let text = |text: &str| Some(Value::Text(text.to_owned()));
        let value = |name: &String| match name.as_str() {
            "" => None,
            "@ptr" => text(self.id),
            "@log" => text(self.log),
            "@logStream" => text(self.stream),
            "@message" => text(self.message),
            "@timestamp" => Some(Value::Time(self.timestamp as f64)),
            "@ingestionTime" => Some(Value::Time(self.ingestion_time as f64)),
            // A query doubles the @ of a message's own field.
            path if path.starts_with("@@") => find(document.as_ref()?, &path[1..]),
            path => find(document.as_ref()?, path),
        };
        fields.iter().map(value).collect()
    }
}

/// A dot in a path separates two levels, or is part of a key.
fn find(document: &Json, path: &str) -> Option<Value> {
    let child = |key: &str| match document {
        Json::Array(items) => items.get(key.parse::<usize>().ok()?),
        other => other.get(key),
    };
    match child(path) {
        Some(Json::String(text)) => Some(Value::Text(text.clone())),
        Some(Json::Number(number)) => Some(Value::Text(number.to_string())),
        Some(Json::Bool(is_true)) => Some(Value::truth(*is_true)),
        _ => path.match_indices('.').find_map(|(dot, _)| find(child(&path[..dot])?, &path[dot + 1..])),
    }
}
