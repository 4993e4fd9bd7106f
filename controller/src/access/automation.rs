//! Holds the calls of stacks, schedules, rules and state machines to their roles, as [`super::task_roles`] does for tasks.

use drydock_access::Denial;
use drydock_access::denials::{self, Automation};
use drydock_access::permissions::Permission;
use drydock_kit::{Actor, Millis, Scope, ServiceProblem, State};
use drydock_requests::{Request, answer};
use drydock_services::ALL;
use serde_json::{Value, json};

use super::task_roles;
use crate::core::Core;
use crate::limits::PROBLEMS_OF_A_KIND_MAX;

/// For how long a call is reported. That covers a daily schedule, and the report about deleted automation ends by itself.
const REPORTED_MS: Millis = 25 * 3_600_000;

/// Why a call is refused. `None` if it is allowed, or if the lack is only reported.
pub(super) fn objection(core: &Core, actor: &Actor, permission: &Permission) -> Option<String> {
    let automation = Automation::of(actor)?;
    if actor.role.is_empty() && is_invited(&core.view.now().state, &actor.source, permission) {
        return None;
    }
    let reason = task_roles::objection_to_role(core, automation.role, automation.subject(), permission)?;
    (!automation.is_exempt(&core.view.now().state)).then_some(reason)
}

/// As on AWS, a bucket, a log group or a rule without a role may deliver to a resource whose own policy allows that.
fn is_invited(state: &State, source: &str, permission: &Permission) -> bool {
    let Some(service @ ("events" | "logs" | "s3")) = source.split(':').nth(2) else { return false };
    let source_in_policies = if service == "logs" { format!("{source}:*") } else { source.to_owned() };
    permission.resources.iter().all(|resource| {
        // A bucket's ARN has no region, but its destinations are in the bucket's region.
        let located = if service == "s3" { resource.as_str() } else { source };
        let ["arn", _, _, region, account, ..] = located.split(':').collect::<Vec<_>>()[..] else { return false };
        let scope = Scope { region: region.to_owned(), account: account.to_owned() };
        let policy = policy_of(state, &scope, &permission.action, resource);
        policy.is_some_and(|policy| {
            task_roles::admits_source(&policy, &scope, &source_in_policies, &permission.action, resource)
        })
    })
}

/// `None` if the resource doesn't exist, or has no policy.
fn policy_of(state: &State, scope: &Scope, action: &str, arn: &str) -> Option<Value> {
    let (package, _) = action.split_once(':')?;
    let (operation, fields, place) = match package {
        "sqs" => (
            "GetQueueAttributes",
            json!({ "QueueUrl": arn.rsplit(':').next(), "AttributeNames": ["Policy"] }),
            "/Attributes/Policy",
        ),
        "sns" => ("GetTopicAttributes", json!({ "TopicArn": arn }), "/Attributes/Policy"),
        "lambda" => ("GetPolicy", json!({ "FunctionName": arn }), "/Policy"),
        _ => return None,
    };
    let request = Request::by_name(&ALL, package, operation, &fields).ok()?;
    let response = answer::read(state, scope, state.now(), &request, None).ok()?;
    let document: Value = serde_json::from_slice(&response.to_json().ok()?).ok()?;
    document.pointer(place)?.as_str()?.parse().ok()
}

/// One warning for each piece of automation whose role still lacks a permission that it has needed recently.
pub(crate) fn problems(state: &State, scope: &Scope, now: Millis) -> Vec<ServiceProblem> {
    let mut recorded = denials::list(state, Automation::SUBJECTS);
    recorded.retain(|denial| denial.at + REPORTED_MS > now);
    let by_subject = recorded.chunk_by(|one, other| one.subject == other.subject);
    by_subject.filter_map(|denials| problem(state, scope, denials)).take(PROBLEMS_OF_A_KIND_MAX).collect()
}

fn problem(state: &State, scope: &Scope, recorded: &[Denial]) -> Option<ServiceProblem> {
    let automation = Automation::parse(&recorded.first()?.subject)?;
    let mut missing = task_roles::still_missing(state, scope, automation.role, recorded.to_vec());
    // A creator's role is known by its name, and a passed role by its ARN.
    if !automation.role.starts_with("arn:") {
        missing.retain(|lack| !is_invited(state, automation.source, &Permission::on(&lack.action, &lack.resource)));
    }
    let (first, others) = missing.split_first()?;
    let mut message = format!(
        "{} has called {} on {}, which its role {} may not do, because {}.",
        automation.source, first.action, first.resource, automation.role, first.reason
    );
    if !others.is_empty() {
        let actions: Vec<&str> = others.iter().map(|other| other.action.as_str()).collect();
        message += &format!(" The role also lacks {}.", actions.join(", "));
    }
    message += if !first.enforced {
        " Drydock only reports this."
    } else if automation.is_exempt(state) {
        " An earlier release stored it, so it keeps running until `drydock trust configure --earlier-automation include`."
    } else {
        " Drydock refuses such calls."
    };
    Some(ServiceProblem {
        kind: "permission".to_owned(),
        message: message.replace(char::is_control, " "),
        is_fault: false,
        resource: None,
    })
}
