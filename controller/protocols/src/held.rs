//! Holds the document of a request to AWS's model, for services that have no generated types: wrong types are refused with the path of
//! the member, members that the operation doesn't have are passed over, and times become numbers of seconds.

use aws_smithy_types::date_time::{DateTime, Format};
use serde_json::{Map, Value};

use crate::model::{Model, Type};

/// What in a document isn't as the model has it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Misfit {
    /// `Targets[0].Id`; empty where it is the document itself.
    pub path: String,
    /// In serde's words, as it says the same of generated types; [`Self::MISSING`] where there is no such member.
    pub text: String,
}

impl Misfit {
    /// A member that must be there isn't.
    pub const MISSING: &'static str = "missing";
}

/// AWS's JSON writes these floats as texts, because JSON has no such numbers.
const NOT_FINITE: [&str; 3] = ["NaN", "Infinity", "-Infinity"];

impl Model<'_> {
    /// The members of a request.
    ///
    /// # Errors
    /// The body isn't JSON, or isn't that request.
    pub fn held(&self, operation: &str, document: &[u8]) -> Result<Value, Misfit> {
        let misfit = |error: serde_json::Error| Misfit { path: String::new(), text: error.to_string() };
        let document: Value = serde_json::from_slice(document).map_err(misfit)?;
        self.structure(self.request(operation).unwrap_or_default(), document, "")
    }

    /// Removes the values of a response that have another type than in the model, and returns their paths. Releases that didn't check
    /// every request have stored such values, and one of them must not break a whole list.
    pub fn remove_misfits(&self, operation: &str, response: &mut Value) -> Vec<String> {
        let mut removed = Vec::new();
        if let Some(name) = self.answer(operation) {
            self.keeps(&Type::Structure(name), response, operation, &mut removed);
        }
        removed
    }

    fn keeps(&self, of: &Type<'_>, value: &mut Value, at: &str, removed: &mut Vec<String>) -> bool {
        match (of, value) {
            (_, Value::Null) => {}
            (Type::Float, Value::String(text)) if NOT_FINITE.contains(&text.as_str()) => {}
            (Type::Structure(name), Value::Object(fields)) => fields.retain(|field, value| {
                let member = self.members(name).iter().find(|member| member.name == field);
                member.is_none_or(|member| self.keeps(&member.of, value, &format!("{at}.{field}"), removed))
            }),
            (Type::List { of, .. }, Value::Array(items)) => items.retain_mut(|item| self.keeps(of, item, at, removed)),
            (Type::Map { of, .. }, Value::Object(entries)) => {
                entries.retain(|_, entry| self.keeps(of, entry, at, removed))
            }
            (of, value) => {
                if self.value(of, value.clone(), at).is_err() {
                    removed.push(at.to_owned());
                    return false;
                }
            }
        }
        true
    }

    fn structure(&self, name: &str, value: Value, at: &str) -> Result<Value, Misfit> {
        let Value::Object(mut given) = value else { return Err(unlike(&value, "a structure", at)) };
        let mut found = Map::new();
        for member in self.members(name) {
            let path = if at.is_empty() { member.name.to_owned() } else { format!("{at}.{}", member.name) };
            let Some(value) = given.remove(member.name).filter(|value| !value.is_null()) else {
                if self.needs(name).contains(&member.name) {
                    return Err(Misfit { path, text: Misfit::MISSING.to_owned() });
                }
                continue;
            };
            let words = self.words(name, member.name);
            if let Value::String(word) = &value
                && !words.is_empty()
                && !words.contains(&word.as_str())
            {
                let text = format!("unknown value `{word}`, expected one of: {}", words.join(", "));
                return Err(Misfit { path, text });
            }
            found.insert(member.name.to_owned(), self.value(&member.of, value, &path)?);
        }
        Ok(Value::Object(found))
    }

    fn value(&self, of: &Type<'_>, value: Value, at: &str) -> Result<Value, Misfit> {
        Ok(match (of, value) {
            (Type::Structure(name), value) => self.structure(name, value, at)?,
            (Type::List { of, .. }, Value::Array(items)) => {
                let each = |(number, value)| self.value(of, value, &format!("{at}[{number}]"));
                Value::Array(items.into_iter().enumerate().map(each).collect::<Result<_, _>>()?)
            }
            (Type::Map { of, .. }, Value::Object(entries)) => {
                let each = |(name, value)| {
                    let path = format!("{at}.{name}");
                    Ok((name, self.value(of, value, &path)?))
                };
                // As in a structure, a null stands for a missing text.
                let present = entries.into_iter().filter(|(_, value)| !value.is_null() || **of != Type::Text);
                Value::Object(present.map(each).collect::<Result<_, _>>()?)
            }
            (Type::Time, Value::String(text)) => match seconds(&text) {
                Some(seconds) => seconds,
                None => return Err(unlike(&Value::String(text), "a time in ISO 8601", at)),
            },
            (Type::Text | Type::Bytes, value @ Value::String(_)) => value,
            (Type::Boolean, value @ Value::Bool(_)) => value,
            (Type::Integer, value @ Value::Number(_)) if value.is_i64() => value,
            (Type::Float | Type::Time, value @ Value::Number(_)) => value,
            (of, value) => return Err(unlike(&value, wanted(of), at)),
        })
    }
}

fn seconds(text: &str) -> Option<Value> {
    let time = DateTime::from_str(text, Format::DateTimeWithOffset).ok()?;
    serde_json::Number::from_f64(time.as_secs_f64()).map(Value::Number)
}

const fn wanted(of: &Type<'_>) -> &'static str {
    match of {
        Type::Text | Type::Bytes => "a string",
        Type::Boolean => "a boolean",
        Type::Integer => "i64",
        Type::Float => "f64",
        Type::Time => "a time as a number of seconds",
        Type::Structure(_) => "a structure",
        Type::List { .. } => "a list",
        Type::Map { .. } => "a map",
    }
}

fn unlike(value: &Value, wanted: &str, at: &str) -> Misfit {
    let found = match value {
        Value::Null => "null".to_owned(),
        Value::Bool(value) => format!("boolean `{value}`"),
        Value::Number(number) if number.is_f64() => format!("floating point `{number}`"),
        Value::Number(number) => format!("integer `{number}`"),
        Value::String(_) => "string".to_owned() + " \"…\"",
        Value::Array(_) => "sequence".to_owned(),
        Value::Object(_) => "map".to_owned(),
    };
    Misfit { path: at.to_owned(), text: format!("invalid type: {found}, expected {wanted}") }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use serde_json::{Value, json};

    use crate::Model;

    const TABLE: &str = "\
service -
operation Put Request -
needs Request Name
words Request Kind A B
Request Name=s Kind=s At=t Count=i Share=f Items=[member]Item Map={key,value}i
Item Name=s";

    fn held(document: &Value) -> Result<Value, (String, String)> {
        let held = Model::read(TABLE).unwrap().held("Put", document.to_string().as_bytes());
        held.map_err(|misfit| (misfit.path, misfit.text))
    }

    #[test]
    fn a_response_may_have_floats_that_are_not_finite() {
        let model = Model::read("service -\noperation Get - Response\nResponse Values=[member]f").unwrap();
        let mut response = json!({ "Values": [1.5, "NaN", "many", "-Infinity"] });
        assert_eq!(model.remove_misfits("Get", &mut response), ["Get.Values"]);
        assert_eq!(response, json!({ "Values": [1.5, "NaN", "-Infinity"] }));
    }

    #[test]
    fn a_request_is_held_to_the_model() {
        let given = json!({
            "Name": "a", "Kind": "B", "At": "1970-01-01T00:00:01.5Z", "Count": -1, "Share": 1, "Unheard": [1],
            "Items": [{ "Name": null }], "Map": { "x": 1 },
        });
        let expected = json!({
            "Name": "a", "Kind": "B", "At": 1.5, "Count": -1, "Share": 1, "Items": [{}], "Map": { "x": 1 },
        });
        assert_eq!(held(&given).unwrap(), expected);
        for (given, path, part) in [
            (json!({}), "Name", "missing"),
            (json!({ "Name": 5 }), "Name", "integer `5`, expected a string"),
            (json!({ "Name": "a", "Kind": "C" }), "Kind", "unknown value `C`, expected one of: A, B"),
            (json!({ "Name": "a", "Count": 1.5 }), "Count", "floating point `1.5`, expected i64"),
            (json!({ "Name": "a", "Items": [{}, []] }), "Items[1]", "sequence, expected a structure"),
            (json!({ "Name": "a", "Map": { "x": "1" } }), "Map.x", "expected i64"),
            (json!({ "Name": "a", "At": "soon" }), "At", "expected a time"),
            (json!([]), "", "expected a structure"),
        ] {
            let (at, text) = held(&given).unwrap_err();
            assert!(at == path && text.contains(part), "{given}: {at}: {text}");
        }
        assert!(Model::read(TABLE).unwrap().held("Put", b"{").is_err());
    }
}
