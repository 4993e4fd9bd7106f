//! The roles that a request hands to a service. The caller needs `iam:PassRole` for each of them.

use serde_json::Value;

use super::{ApiRequest, ArnForm};

/// A role, and the service that will use it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PassedRole {
    /// The role's name or ARN, as the request has it.
    pub role: String,
    /// The first label of the service's principal, such as `ecs-tasks`.
    pub service: &'static str,
}

impl<'a> ApiRequest<'a> {
    /// The roles in [`Self::role_fields`], which the API's own service will use.
    #[must_use]
    pub fn roles_within(&self, nested: &[&str]) -> Vec<PassedRole> {
        let fields = self.role_fields(nested).into_iter();
        fields.map(|(_, role)| PassedRole { role: role.to_owned(), service: self.api.prefix }).collect()
    }

    /// The names and values of the fields that have roles. Only the `nested` structures and lists are searched, because others may be
    /// maps with users' own keys.
    #[must_use]
    pub fn role_fields(&self, nested: &[&str]) -> Vec<(&'a str, &'a str)> {
        let mut found = Vec::new();
        collect(self.fields, nested, &mut found);
        found
    }

    /// A name alone finds its role under any path, so a permission must be for that role's own ARN.
    #[must_use]
    pub fn role_arn(&self, role: &str) -> String {
        match self.state.ask(|service| service.role_arn(self.state, self.scope, role)) {
            Some(arn) => arn,
            None if role.starts_with("arn:") => role.to_owned(),
            None => self.arn_in("iam", ArnForm::WithoutRegion, "role/", role),
        }
    }
}

fn names_role(field: &str) -> bool {
    matches!(field, "role" | "Role" | "roleArn" | "serviceRole" | "serviceRoleOverride")
        || field.ends_with("RoleArn")
        || field.ends_with("RoleARN")
}

fn collect<'a>(value: &'a Value, nested: &[&str], found: &mut Vec<(&'a str, &'a str)>) {
    for item in value.as_array().into_iter().flatten() {
        collect(item, nested, found);
    }
    for (field, value) in value.as_object().into_iter().flatten() {
        match value {
            Value::String(role) if names_role(field) => found.push((field, role)),
            _ if nested.contains(&field.as_str()) => collect(value, nested, found),
            _ => {}
        }
    }
}
