//! Finds the fields of a request that AWS's model lacks.

use serde_json::Value;

use crate::model::{Model, Type};

impl Model<'_> {
    /// The fields that [`Self::held`] would drop, as paths such as `Targets.Name`. Values of a wrong type are passed over.
    #[must_use]
    pub fn unknown_fields(&self, operation: &str, request: &Value) -> Vec<String> {
        // An operation without a request has no structure, and therefore no members.
        self.unknown_in(&Type::Structure(self.request(operation).unwrap_or_default()), request)
    }

    fn unknown_in(&self, of: &Type<'_>, value: &Value) -> Vec<String> {
        match (of, value) {
            (Type::Structure(structure), Value::Object(fields)) => {
                let paths = |(name, field): (&String, &Value)| match self
                    .members(structure)
                    .iter()
                    .find(|member| member.name == name)
                {
                    Some(member) => {
                        self.unknown_in(&member.of, field).iter().map(|path| format!("{name}.{path}")).collect()
                    }
                    None => vec![name.clone()],
                };
                fields.iter().filter(|(_, field)| !field.is_null()).flat_map(paths).collect()
            }
            (Type::List { of, .. }, Value::Array(items)) => {
                items.iter().flat_map(|item| self.unknown_in(of, item)).collect()
            }
            (Type::Map { of, .. }, Value::Object(entries)) => {
                entries.values().flat_map(|entry| self.unknown_in(of, entry)).collect()
            }
            _ => Vec::new(),
        }
    }
}
