//! Decides a request by a role's policies. A statement with a policy variable, or with a condition that can't be decided
//! ([`crate::conditions`]), denies but never allows.

use drydock_kit::{Scope, State};
use drydock_model::wildcard::matches;
use serde_json::{Value, json};

use crate::conditions::{self, Context};
use crate::documents::{statements, texts};
use crate::proto::iam::{AttachedPolicy, GetRolePolicyResponse, Policy, PolicyVersion, Role};
use crate::role_policies::of;
use crate::{everywhere, managed};

/// The policies of one role.
#[derive(Debug, Default)]
pub struct RolePolicies {
    /// Set if there is no such role.
    absence: Option<&'static str>,
    documents: Vec<Value>,
    /// Attached policies of AWS's whose statements Drydock doesn't have.
    unknown: Vec<String>,
}

impl RolePolicies {
    /// The policies of the role with this name or ARN, which is empty for a task without a role.
    #[must_use]
    pub fn of(state: &State, scope: &Scope, role: &str) -> Self {
        let (scope, name) = (everywhere(scope), role.rsplit('/').next().unwrap_or_default());
        if !state.document::<Role>(&scope, name).is_some_and(|found| role == name || found.arn() == role) {
            let absence = if role.is_empty() { "the task has no task role" } else { "the role doesn't exist in IAM" };
            return Self { absence: Some(absence), ..Self::default() };
        }
        let parse = |text: &str| serde_json::from_str(text).unwrap_or_default();
        let inline = state.documents::<GetRolePolicyResponse>(&scope, &of(name, ""));
        let mut policies =
            Self { documents: inline.iter().map(|one| parse(one.policy_document())).collect(), ..Self::default() };
        for attached in state.documents::<AttachedPolicy>(&scope, &of(name, "")) {
            let arn = attached.policy_arn();
            let own = state.document::<Policy>(&scope, arn);
            let version = own.and_then(|own| {
                state.document::<PolicyVersion>(&scope, &format!("{arn} {}", own.default_version_id()))
            });
            match version.map(|version| parse(version.document())).or_else(|| managed::document(arn)) {
                Some(document) => policies.documents.push(document),
                None => policies.unknown.push(attached.policy_name().to_owned()),
            }
        }
        policies
    }

    /// The statements of a resource's own policy that are about a service, such as `events.amazonaws.com`.
    #[must_use]
    pub fn for_service(policy: &Value, service: &str) -> Self {
        let is_about_service = |statement: &&Value| {
            let principal = &statement["Principal"];
            // A Deny for everybody usually demands TLS or a certain network, and AWS's own services meet both.
            let is_for_all = (principal == "*" || principal["AWS"] == "*")
                && (statement["Effect"] == "Allow" || statement.get("Condition").is_none());
            is_for_all || texts(principal.get("Service")).contains(&service)
        };
        let own: Vec<&Value> = statements(policy).into_iter().flatten().filter(is_about_service).collect();
        Self { documents: vec![json!({ "Statement": own })], ..Self::default() }
    }

    /// Why the role may not use an action on a resource, as a clause that follows "because". `None` if the role may.
    ///
    /// The resource `*` is unknown: only a statement for all resources allows it, and any statement for the action denies it.
    #[must_use]
    pub fn objection(&self, action: &str, resource: &str, context: &Context) -> Option<String> {
        if let Some(absence) = self.absence {
            return Some(absence.to_owned());
        }
        let (mut is_allowed, mut has_conditional, lower) = (false, false, action.to_ascii_lowercase());
        for statement in self.documents.iter().flat_map(|document| statements(document).unwrap_or_default()) {
            if !selects(statement, ["Action", "NotAction"], |pattern| matches(&pattern.to_ascii_lowercase(), &lower)) {
                continue;
            }
            let is_about = selects(statement, ["Resource", "NotResource"], |pattern| matches(pattern, resource));
            let has_variable = |field| texts(statement.get(field)).iter().any(|pattern| pattern.contains("${"));
            let is_conditional = match conditions::holds(&statement["Condition"], context) {
                Some(false) => continue,
                verdict => verdict.is_none(),
            };
            let is_uncertain =
                has_variable("NotResource") || (resource == "*" && statement.get("NotResource").is_some());
            let may_apply = is_about || is_uncertain || has_variable("Resource");
            match statement["Effect"].as_str() {
                Some("Allow") if is_about && !is_conditional && !is_uncertain => is_allowed = true,
                Some("Allow") => has_conditional |= may_apply,
                _ if may_apply || resource == "*" => {
                    let note = if is_conditional { " (Drydock treats the statement's condition as true)" } else { "" };
                    return Some(format!("an identity-based policy has an explicit deny{note}"));
                }
                _ => {}
            }
        }
        let note = match &self.unknown[..] {
            _ if is_allowed => return None,
            _ if has_conditional => {
                " (Drydock ignores an Allow with a condition that it can't decide, or with a variable)".to_owned()
            }
            [] => String::new(),
            names => format!(" (Drydock doesn't have the statements of {})", names.join(", ")),
        };
        Some(format!("no identity-based policy allows the {action} action{note}"))
    }
}

fn selects(statement: &Value, [field, negated]: [&str; 2], fits: impl Fn(&str) -> bool) -> bool {
    match statement.get(negated) {
        Some(patterns) => !texts(Some(patterns)).into_iter().any(fits),
        None => texts(statement.get(field)).into_iter().any(fits),
    }
}
