//! The rows of the tables of stored-only settings, and how a row is matched with the description of a resource.

use serde_json::{Value, json};

use crate::{Account, FindingResource, Unreadable};

/// A kind of resource that has stored-only settings.
pub(super) struct Kind {
    /// CloudFormation's name for the kind.
    pub(super) resource_type: &'static str,
    pub(super) source: Source,
    /// The field that has the resource's ARN or id. A stack's resource is located by this value.
    pub(super) id: &'static str,
    /// The field that has the resource's name.
    pub(super) name: &'static str,
    pub(super) settings: &'static [Setting],
}

/// Where the descriptions of all resources of a kind come from.
pub(super) enum Source {
    /// The list in one field of a read that needs no parameters.
    List { operation: &'static str, field: &'static str },
    /// A function that joins several reads, or reads the state.
    Function(fn(&Account<'_>) -> Result<Vec<Value>, Unreadable>),
}

/// A setting that has no effect here.
pub(super) struct Setting {
    path: &'static str,
    neutral_values: &'static [&'static str],
    consequence: &'static str,
}

impl Kind {
    pub(super) fn descriptions(&self, account: &Account<'_>) -> Result<Vec<Value>, Unreadable> {
        match self.source {
            Source::List { operation, field } => account.list(operation, json!({}), field),
            Source::Function(read) => read(account),
        }
    }

    pub(super) fn resource(&self, account: &Account<'_>, description: &Value) -> Result<FindingResource, Unreadable> {
        let Some(id) = description[self.id].as_str() else {
            return Err(Unreadable::Malformed(self.resource_type.to_owned(), format!("{} is missing", self.id)));
        };
        let name = description[self.name].as_str().unwrap_or(id);
        Ok(account.resource(self.resource_type, id, name))
    }
}

impl Setting {
    /// `path` joins the names of fields with dots, and passes through lists. `consequence` is a clause, such as
    /// "the logs aren't encrypted". The setting is in use unless its value is absent, empty, false or zero.
    pub(super) const fn at(path: &'static str, consequence: &'static str) -> Self {
        Self { path, neutral_values: &[], consequence }
    }

    /// The whole resource has no effect.
    pub(super) const fn resource(consequence: &'static str) -> Self {
        Self::at("", consequence)
    }

    /// Names further values that ask for nothing, such as `DISABLED` or AWS's default.
    pub(super) const fn unless(mut self, neutral_values: &'static [&'static str]) -> Self {
        self.neutral_values = neutral_values;
        self
    }

    pub(super) fn is_used_by(&self, description: &Value) -> bool {
        self.is_used_at(self.path, description)
    }

    pub(super) fn cause(&self) -> String {
        match self.path {
            "" => format!("The resource is only recorded: {}.", self.consequence),
            path => format!("The setting {path} is stored only: {}.", self.consequence),
        }
    }

    fn is_used_at(&self, path: &str, value: &Value) -> bool {
        match value {
            Value::Array(items) => items.iter().any(|item| self.is_used_at(path, item)),
            _ if !path.is_empty() => {
                let (field, rest) = path.split_once('.').unwrap_or((path, ""));
                self.is_used_at(rest, &value[field])
            }
            Value::Object(fields) => fields.values().any(|field| self.is_used_at("", field)),
            Value::String(text) => !text.is_empty() && !self.neutral_values.contains(&text.as_str()),
            Value::Number(number) => {
                number.as_u64() != Some(0) && !self.neutral_values.contains(&number.to_string().as_str())
            }
            Value::Bool(is_enabled) => *is_enabled,
            Value::Null => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENCRYPTION: Setting = Setting::at("Volumes.Encryption", "nothing is encrypted").unless(&["DISABLED"]);

    fn with_encryption(value: &Value) -> Value {
        json!({ "Name": "web", "Volumes": [{ "Name": "first" }, { "Encryption": value }] })
    }

    #[test]
    fn a_setting_is_found_in_any_item_of_a_list() {
        for value in [json!("ENABLED"), json!(true), json!(7), json!(["", "key"]), json!({ "On": false, "Key": "key" })]
        {
            assert!(ENCRYPTION.is_used_by(&with_encryption(&value)), "{value}");
        }
    }

    #[test]
    fn a_setting_that_asks_for_nothing_is_not_in_use() {
        for value in
            [json!("DISABLED"), json!(""), json!(false), json!(0), json!([]), json!({ "On": false }), Value::Null]
        {
            assert!(!ENCRYPTION.is_used_by(&with_encryption(&value)), "{value}");
        }
    }

    #[test]
    fn the_cause_names_the_setting() {
        assert_eq!(ENCRYPTION.cause(), "The setting Volumes.Encryption is stored only: nothing is encrypted.");
    }
}
