//! Holds the calls of stacks, schedules, rules and state machines to their roles, as [`super::task_roles`] does for tasks.

use drydock_access::Denial;
use drydock_access::denials::{self, Automation};
use drydock_check::Account;
use drydock_check::permissions::is_free_of_creator;
use drydock_kit::authorization::Permission;
use drydock_kit::{Actor, Millis, Query, Scope, ServiceProblem, State};

use super::authorization::Objection;
use super::task_roles;
use crate::core::Core;
use crate::limits::PROBLEMS_OF_A_KIND_MAX;

/// For how long a call is reported. That covers a daily schedule, and the report about deleted automation ends by itself.
const REPORTED_MS: Millis = 25 * 3_600_000;

/// Why a call is refused. `None` if it is allowed, or if the lack is only reported.
pub(super) fn objection(core: &Core, actor: &Actor, permission: &Permission) -> Option<Objection> {
    let automation = Automation::of(actor)?;
    let state = &core.view.now().state;
    let account = Account::new(Query::new(state, &core.scope));
    if actor.role.is_empty() && is_free_of_creator(&account, &actor.source, permission) {
        return None;
    }
    let objection = task_roles::objection_to_role(
        core,
        automation.role,
        automation.subject(),
        permission,
        &permission.live_keys(),
    )?;
    (!automation.is_exempt(state)).then_some(objection)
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
        let account = Account::new(Query::new(state, scope));
        missing.retain(|lack| {
            !is_free_of_creator(&account, automation.source, &Permission::on(&lack.action, &lack.resource))
        });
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
