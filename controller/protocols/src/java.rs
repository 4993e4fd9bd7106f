//! Documents as AWS's SDK for Java spells them, which is how state machines see them: names in `PascalCase`, times in ISO 8601, and
//! bytes as the text that they hold.

use aws_smithy_types::base64;
use aws_smithy_types::date_time::{DateTime, Format};
use serde_json::Value;

use crate::model::{Model, Type};

impl Model<'_> {
    /// The name that a field has in that SDK: `DbInstances` for `DBInstances`, and `TaskArn` for `taskArn`.
    #[must_use]
    pub fn java_name(name: &str) -> String {
        if name == "NULL" {
            return "Nul".to_owned();
        }
        let capitals = name.bytes().take_while(u8::is_ascii_uppercase).count();
        let last_capital_starts_word = name[capitals..].starts_with(|letter: char| letter.is_ascii_lowercase());
        let (acronym, rest) = name.split_at(capitals.saturating_sub(usize::from(last_capital_starts_word)));
        let mut result = acronym.to_ascii_lowercase() + rest;
        if let Some(first) = result.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        result
    }

    /// A number of seconds as a time in ISO 8601, rounded to milliseconds.
    #[must_use]
    pub fn java_time(seconds: &Value) -> Option<Value> {
        let millis = DateTime::from_secs_f64(seconds.as_f64().filter(|seconds| seconds.abs() < 1e12)? + 0.0005);
        DateTime::from_millis(millis.to_millis().ok()?).fmt(Format::DateTime).ok().map(Value::from)
    }

    /// The code and the HTTP status of an exception for which that SDK has a class.
    #[must_use]
    pub fn java_exception(&self, exception: &str) -> Option<(&str, u16)> {
        self.code(exception)
    }

    /// A request in the model's spelling. JSON in place of a text becomes that text. `None` if the model lacks the request.
    #[must_use]
    pub fn request_from_java(&self, operation: &str, request: &Value) -> Option<Value> {
        Some(self.read_java(&Type::Structure(self.request(operation)?), request))
    }

    /// A response in that SDK's spelling, with only the model's fields. `None` if the model lacks the response.
    #[must_use]
    pub fn response_to_java(&self, operation: &str, response: &Value) -> Option<Value> {
        Some(self.write_java(&Type::Structure(self.answer(operation)?), response))
    }

    fn read_java(&self, of: &Type<'_>, value: &Value) -> Value {
        match (of, value) {
            (Type::Structure(name), Value::Object(fields)) => {
                let present = self.members(name).iter().filter_map(|member| {
                    let java_name = Self::java_name(member.name);
                    let (_, field) = fields
                        .iter()
                        .find(|(name, _)| **name == java_name || name.eq_ignore_ascii_case(member.name))?;
                    Some((member.name, self.read_java(&member.of, field)))
                });
                present.collect()
            }
            (Type::List { of, .. }, Value::Array(items)) => items.iter().map(|item| self.read_java(of, item)).collect(),
            (Type::Map { of, .. }, Value::Object(entries)) => {
                entries.iter().map(|(key, entry)| (key.clone(), self.read_java(of, entry))).collect()
            }
            (Type::Bytes, Value::String(text)) => base64::encode(text).into(),
            (_, Value::Null | Value::String(_)) => value.clone(),
            (Type::Bytes, _) => base64::encode(value.to_string()).into(),
            (Type::Text, _) => value.to_string().into(),
            _ => value.clone(),
        }
    }

    fn write_java(&self, of: &Type<'_>, value: &Value) -> Value {
        match (of, value) {
            (Type::Structure(name), Value::Object(fields)) => {
                let present = self.members(name).iter().filter_map(|member| {
                    let field = fields.get(member.name).filter(|field| !field.is_null())?;
                    Some((Self::java_name(member.name), self.write_java(&member.of, field)))
                });
                present.collect()
            }
            (Type::List { of, .. }, Value::Array(items)) => {
                items.iter().map(|item| self.write_java(of, item)).collect()
            }
            (Type::Map { of, .. }, Value::Object(entries)) => {
                entries.iter().map(|(key, entry)| (key.clone(), self.write_java(of, entry))).collect()
            }
            (Type::Bytes, Value::String(text)) => match base64::decode(text) {
                Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned().into(),
                Err(_) => value.clone(),
            },
            (Type::Time, _) => Self::java_time(value).unwrap_or_else(|| value.clone()),
            _ => value.clone(),
        }
    }
}
