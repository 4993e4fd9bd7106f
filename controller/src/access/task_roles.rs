//! Holds the requests of tasks to their roles, and remembers the missing permissions for `explain`.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_access::permissions::Permission;
use drydock_access::{Change, Denial, Trust, agents, denials, members};
use drydock_check::Account;
use drydock_controller_hooks::host::caller::{Caller, Rights};
use drydock_iam::{Context, Decision, Policy, Principal, Request, RolePolicies};
use drydock_kit::Query;
use drydock_model::arn::{Scope, short_name};
use drydock_proto::control::MissingPermission;
use drydock_state::command::SCHEMA_STRICTER;
use drydock_state::{DefinitionKey, State, TaskKey};
use serde_json::Value;

use crate::core::Core;
use crate::limits::{AUDIT_TEXT_CHARS_MAX, MISSING_PERMISSIONS_SHOWN_MAX};

/// A permission that is still being missed is recorded again after this time.
const DENIAL_RENEWAL_MS: u64 = 3_600_000;

/// The policies that a caller is held to, or the reason why it has none.
struct Enforced(Result<RolePolicies, &'static str>);

impl Enforced {
    fn of(state: &State, scope: &Scope, role: &str) -> Self {
        let absence = if role.is_empty() { "the task has no task role" } else { "the role doesn't exist in IAM" };
        Self(RolePolicies::of(state, scope, role).ok_or(absence))
    }

    fn objection(&self, action: &str, resource: &str, keys: &BTreeMap<String, String>) -> Option<String> {
        match &self.0 {
            Ok(policies) => policies.objection(action, resource, keys),
            Err(absence) => Some((*absence).to_owned()),
        }
    }
}

/// The caller for a task's credentials. `None` if there is no such task, or if roles have no effect.
pub(crate) fn caller(core: &Core, scope: Scope, task_arn: &str) -> Option<Caller> {
    let state = &core.view.now().state;
    let task = agents::task_of(state, task_arn)
        .filter(|_| core.is_closed() || Trust::of(state).task_role_mode(state) != "off")?;
    let role = Some(short_name(denials::task_role(state, task))).filter(|role| !role.is_empty()).unwrap_or("none");
    Some(Caller { rights: Rights::Task(task.key), ..Caller::of_role(scope, role, &format!("{:032x}", task.key.id)) })
}

/// The secret access key of a task, until the task stops or its instance is deregistered.
pub(crate) fn secret(core: &Core, task_arn: &str) -> Option<String> {
    let state = &core.view.now().state;
    let task = agents::task_of(state, task_arn).filter(|task| !task.is_stopped())?;
    let instance = state.instance(task.instance_key()?).filter(|row| members::is_active(row))?;
    Some(drydock_tls::derive(core.agent_secret(&instance.info.token).ok()?.as_bytes(), task_arn))
}

/// Why a task's request is refused. `None` if its role allows the request, or if the lack is only reported.
pub(super) fn objection(core: &Core, task: TaskKey, permission: &Permission) -> Option<String> {
    let state = &core.view.now().state;
    let Some(task) = state.task(task) else { return Some("the task no longer exists".to_owned()) };
    let role = denials::task_role(state, task);
    objection_to_role(core, role, denials::subject(state, &task.definition, role), permission)
}

/// Like [`objection`], for any user of a role. A missing permission is recorded under `subject`.
pub(super) fn objection_to_role(core: &Core, role: &str, subject: String, permission: &Permission) -> Option<String> {
    let state = &core.view.now().state;
    let action = &permission.action_in_policies();
    let is_enforced = denials::is_enforced(state, action);
    if action == "sts:GetCallerIdentity" || (!is_enforced && Trust::of(state).task_role_mode(state) == "off") {
        return None;
    }
    let policies = Enforced::of(state, &core.scope, role);
    let mut context = permission.context();
    let (resource, why) = permission
        .resources
        .iter()
        .find_map(|resource| Some((resource, policies.objection(action, resource, &context)?)))?;
    let is_known = denials::find(state, &subject, action).is_some_and(|known| {
        known.at + DENIAL_RENEWAL_MS > core.clock.now_ms()
            && policies.objection(action, &known.resource, &known.context).is_some()
    });
    let lack = Denial { subject, action: action.clone(), resource: resource.clone(), at: 0, context: context.clone() };
    let is_refused = is_refused(state, &core.scope, role, &lack);
    // Such a request must not end an upgrade.
    if !is_known && core.next_schema() >= SCHEMA_STRICTER {
        let resource = resource.chars().filter(|letter| !letter.is_control()).take(AUDIT_TEXT_CHARS_MAX).collect();
        context.retain(|_, value| value.len() <= AUDIT_TEXT_CHARS_MAX);
        tokio::spawn(remember(core.arc(), Denial { resource, context, ..lack }));
    }
    is_refused.then_some(why)
}

fn is_refused(state: &State, scope: &Scope, role: &str, lack: &Denial) -> bool {
    drydock_check::permissions::is_refused(&Account::new(Query::new(state, scope)), role, lack)
}

/// Whether the policy of a queue, a topic or a function lets the rule, the bucket or the log group with this ARN deliver to it.
pub(super) fn admits_source(policy: &Value, scope: &Scope, source: &str, action: &str, resource: &str) -> bool {
    let mut context = Context::default();
    context.set("aws:SourceArn", source);
    context.set("aws:SourceAccount", scope.account.as_str());
    let name = match source.split(':').nth(2) {
        Some("s3") => "s3.amazonaws.com",
        Some("logs") => "logs.amazonaws.com",
        _ => "events.amazonaws.com",
    };
    let principal = Principal::Service { name, region: &scope.region };
    // A delivery inside the cluster has no transport that such statements could test.
    let policy = Policy::parse("the resource's policy", &policy.to_string()).without_guardrails();
    Request { principal, action, resource: Some(resource), context: &context }.decide(&policy) == Decision::Allowed
}

/// A failure is dropped, because the task's next request tries again.
async fn remember(core: Arc<Core>, denial: Denial) {
    if let Ok(_turn) = core.access.denial_writes.try_acquire() {
        drop(core.change_access(&Caller::root(core.scope.clone()), Change::Deny(denial)).await);
    }
}

/// The permissions that tasks with this definition and role have needed, and that the role still lacks.
pub(crate) fn missing(state: &State, scope: &Scope, definition: &DefinitionKey, role: &str) -> Vec<MissingPermission> {
    still_missing(state, scope, role, denials::list(state, &denials::subject(state, definition, role)))
}

pub(super) fn still_missing(state: &State, scope: &Scope, role: &str, recorded: Vec<Denial>) -> Vec<MissingPermission> {
    if recorded.is_empty() {
        return Vec::new();
    }
    let (policies, is_off) = (Enforced::of(state, scope, role), Trust::of(state).task_role_mode(state) == "off");
    let still_missing = recorded.into_iter().filter_map(|lack| {
        let reason = policies.objection(&lack.action, &lack.resource, &lack.context)?;
        let enforced = is_refused(state, scope, role, &lack);
        let Denial { action, resource, .. } = lack;
        (enforced || !is_off).then(|| MissingPermission {
            action,
            resource,
            role_arn: role.to_owned(),
            reason,
            enforced,
        })
    });
    still_missing.take(MISSING_PERMISSIONS_SHOWN_MAX).collect()
}

#[cfg(test)]
mod tests {
    use drydock_model::arn::Scope;
    use serde_json::json;

    use super::admits_source;

    #[test]
    fn a_log_group_is_admitted_only_as_its_own_service() {
        let scope = Scope { region: "us-east-1".into(), account: "123456789012".into() };
        let group = "arn:aws:logs:us-east-1:123456789012:log-group:web:*";
        let function = "arn:aws:lambda:us-east-1:123456789012:function:ship";
        let action = "lambda:InvokeFunction";
        for (service, is_admitted) in [("logs.amazonaws.com", true), ("events.amazonaws.com", false)] {
            let statement = json!({ "Effect": "Allow", "Principal": { "Service": service }, "Action": action, "Resource": function });
            let policy = json!({ "Version": "2012-10-17", "Statement": [statement] });
            assert_eq!(admits_source(&policy, &scope, group, action, function), is_admitted, "{service}");
        }
    }
}
