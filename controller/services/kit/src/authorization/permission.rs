//! The permissions that a request needs, by the declaration of its API. Requests are given as AWS's JSON.

use std::collections::BTreeMap;

use drydock_policy::Context;
use serde_json::Value;

use super::{ApiRequest, PassedRole};
use crate::{Registry, Scope, State};

/// An action on resources. A request must be allowed on every one of them.
#[derive(Debug, Clone)]
pub struct Permission {
    /// Such as `sqs:SendMessage`. The audit trail and the roles of users go by this name.
    pub action: String,
    /// The action's name in policies, where that is less specific, as `apigateway:POST` is.
    pub policy_action: Option<String>,
    /// ARNs. The list is `*` alone if the request names no resource.
    pub resources: Vec<String>,
    /// The ARN of the ECS cluster in which the action takes place.
    pub cluster: Option<String>,
    /// The condition keys that are certain even if parts of the request aren't known, by their names in lower case.
    pub certain_keys: BTreeMap<String, String>,
    /// The condition keys that follow from the fields of a whole request.
    pub keys: Context,
    /// The request continues a multipart upload, and doesn't repeat the upload's headers.
    pub is_continuation: bool,
    /// Further ARNs that the only resource may have on AWS. An Allow on any of them is enough.
    pub alternatives: Vec<String>,
}

impl Permission {
    /// An action on one resource, or on `*`.
    #[must_use]
    pub fn on(action: &str, resource: &str) -> Self {
        Self::new(action.to_owned(), vec![resource.to_owned()])
    }

    fn new(action: String, resources: Vec<String>) -> Self {
        Self {
            action,
            policy_action: None,
            resources: if resources.is_empty() { vec!["*".to_owned()] } else { resources },
            cluster: None,
            certain_keys: BTreeMap::new(),
            keys: Context::default(),
            is_continuation: false,
            alternatives: Vec::new(),
        }
    }

    /// The action of an operation, as far as it is known without the request.
    #[must_use]
    pub fn action_of(registry: &Registry, package: &str, operation: &str) -> String {
        match registry.authorization(package) {
            Some(api) => [api.prefix, ":", (api.action)(operation)].concat(),
            None => [package, ":", operation].concat(),
        }
    }

    /// The operation's own permission.
    #[must_use]
    pub fn of(state: &State, scope: &Scope, package: &str, operation: &str, fields: &Value) -> Self {
        let action = Self::action_of(Registry::of(state), package, operation);
        let request = ApiRequest::new(state, scope, package, operation, fields);
        let mut permission = match request.and_then(|request| Some((request, request.api.row(operation)?))) {
            Some((request, row)) => {
                let mut permission = Self::new(action, request.resources(row.sources));
                (request.api.complete)(&request, &mut permission);
                permission
            }
            // These are Drydock's own operations, and those of AWS that a template names but Drydock lacks.
            None => Self::new(action, Vec::new()),
        };
        permission.keys.set("aws:RequestedRegion", &scope.region);
        permission
    }

    /// The permissions that replace the operation's own. The list is empty for most requests.
    #[must_use]
    pub fn of_parts(state: &State, scope: &Scope, package: &str, operation: &str, fields: &Value) -> Vec<Self> {
        let request = ApiRequest::new(state, scope, package, operation, fields);
        request.map_or_else(Vec::new, |request| (request.api.parts)(&request))
    }

    /// The permissions that a write needs beside its own: to pass roles, and to use the resources that a service will use for it.
    #[must_use]
    pub fn dependent(state: &State, scope: &Scope, package: &str, operation: &str, fields: &Value) -> Vec<Self> {
        let Some(request) = ApiRequest::new(state, scope, package, operation, fields) else { return Vec::new() };
        let to_pass = |PassedRole { role, service }| Self {
            certain_keys: BTreeMap::from([("iam:passedtoservice".to_owned(), format!("{service}.amazonaws.com"))]),
            ..Self::on("iam:PassRole", &request.role_arn(&role))
        };
        let roles = (request.api.passed_roles)(&request).into_iter().filter(|passed| !passed.role.is_empty());
        roles.map(to_pass).chain((request.api.dependent)(&request)).collect()
    }

    /// All condition keys of a live request.
    #[must_use]
    pub fn live_keys(&self) -> Context {
        let mut keys = Context::from_record(&self.certain_keys);
        keys.extend(&self.keys);
        keys
    }

    /// The action as policies name it.
    #[must_use]
    pub fn action_in_policies(&self) -> &str {
        self.policy_action.as_deref().unwrap_or(&self.action)
    }
}
