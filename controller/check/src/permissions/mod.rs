//! May this principal make this call? `calls` lists the calls that AWS makes on a user's behalf, `judge` decides them with IAM's
//! evaluator, and `findings` joins the objections that have one cause. `enforcement` decides live requests with the same policies.

mod call;
mod calls;
mod enforcement;
mod findings;
mod judge;
mod recorded;
mod resources;

use std::collections::BTreeMap;

use drydock_policy::{Decision, Policy, Principal, Request};
pub use enforcement::{Attempt, Lack, admits_source, claimed_denial, first_lack, is_free_of_creator};
pub(crate) use findings::RULES;
pub(crate) use resources::Policies;

use crate::{Account, Report, Unreadable, Workload};

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let (mut calls, mut completeness) = calls::beside_tasks(account);
    completeness = completeness.and(calls::of_stored_settings(account, &mut calls));
    match account.workloads() {
        Ok(workloads) => {
            calls.extend(workloads.iter().flat_map(|workload| calls::of_workload(account, workload)));
            let to_keys: Vec<_> = calls.iter().filter_map(|call| calls::of_stream(account, call)).collect();
            calls.extend(to_keys);
            calls.extend(recorded::calls(account, workloads, &calls));
        }
        Err(error) => completeness = Err(error),
    }
    findings::report(account, calls.iter().flat_map(|call| judge::objections(account, call)), report);
    findings::report_malformed_policies(account, report);
    completeness
}

/// AWS's `stoppedReason`, if a missing permission is certain to keep the workload's tasks from starting.
#[must_use]
pub fn start_failure(account: &Account<'_>, workload: &Workload<'_>) -> Option<String> {
    calls::of_workload(account, workload).iter().find_map(|call| {
        let reason = call.purpose.stopped_reason.filter(|_| call.stops_task)?;
        let denial = judge::certain_denial(account, call)?;
        Some(reason.replace("{resource}", call.resource.as_deref()?).replace("{denial}", &denial))
    })
}

/// Whether the workload's tasks certainly can't open the channels of ECS Exec.
#[must_use]
pub fn is_exec_denied(account: &Account<'_>, workload: &Workload<'_>) -> bool {
    let channels = calls::exec_channels(account, workload);
    !channels.is_empty() && channels.iter().all(|call| judge::certain_denial(account, call).is_some())
}

/// Whether a queue, a topic or a function certainly refuses the notifications of a bucket.
#[must_use]
pub fn refuses_bucket(account: &Account<'_>, bucket: &str, target: &str) -> bool {
    judge::certain_denial(account, &calls::of_bucket(account, bucket, target)).is_some()
}

/// AWS's message for each delivery that is certainly denied, by the ARNs of its source and its target. An API is named by its id.
/// If a source reaches a target by several routes, all of them must be denied.
#[must_use]
pub fn denied_deliveries(account: &Account<'_>) -> BTreeMap<(String, String), String> {
    // A delivery that can't be read isn't certainly denied, and `examine` reports the error.
    let (calls, _) = calls::beside_tasks(account);
    let mut pairs: BTreeMap<_, BTreeMap<&str, Option<String>>> = BTreeMap::new();
    for call in &calls {
        let Some(delivery) = &call.actor.delivery else { continue };
        let routes = pairs.entry((delivery.source.clone(), delivery.target.clone())).or_default();
        let denial = routes.entry(&delivery.route).or_default();
        if denial.is_none() {
            *denial = judge::certain_denial(account, call);
        }
    }
    pairs.into_iter().filter_map(|(pair, routes)| Some((pair, routes.into_values().reduce(Option::and)??))).collect()
}

/// Whether a VPC endpoint's policy lets a call pass. Without a role, the caller is unknown. A `*` inside the resource stands for a
/// generated id.
#[must_use]
pub fn endpoint_policy(
    account: &Account<'_>,
    policy: &str,
    role: Option<&str>,
    action: &str,
    resource: &str,
) -> Decision {
    let role = role.and_then(|role| account.policies.role(account, role));
    let principal = role.as_deref().map_or(Principal::Unknown, Principal::Role);
    let mut context = call::common_keys(account);
    account.policies.guard(account, resource).add_keys(account, &mut context);
    Request { principal, action, resource: Some(resource), context: &context }
        .decide_at_endpoint(&Policy::parse("the endpoint's policy", policy))
}

/// Like [`endpoint_policy`], for a URL that one of AWS's own accounts has signed for a resource of its own.
pub(crate) fn endpoint_policy_for_aws(account: &Account<'_>, policy: &str, action: &str, resource: &str) -> Decision {
    const ACCOUNT_DIGITS: usize = 12;
    const OF_AWS: &str = "aws";
    let scope = account.query.scope;
    let mut numbers = policy.split(|letter: char| !letter.is_ascii_digit());
    // The ids of those accounts aren't published, so any other account in the policy may be one of them.
    if numbers.any(|number| number.len() == ACCOUNT_DIGITS && number != scope.account) {
        return endpoint_policy(account, policy, None, action, resource);
    }
    let parsed = Policy::parse("the endpoint's policy", policy);
    let decide = |organization: Option<&str>| {
        let mut context = call::common_keys(account);
        for key in ["aws:PrincipalAccount", "aws:ResourceAccount", "s3:ResourceAccount"] {
            context.set(key, OF_AWS);
        }
        for key in ["aws:PrincipalOrgID", "aws:ResourceOrgID", "aws:PrincipalOrgPaths", "aws:ResourceOrgPaths"] {
            context.set_all(key, organization);
        }
        Request { principal: Principal::Unknown, action, resource: Some(resource), context: &context }
            .decide_at_endpoint(&parsed)
    };
    match (decide(Some(OF_AWS)), decide(None)) {
        (Decision::Allowed, Decision::Allowed) => Decision::Allowed,
        (denial @ Decision::Denied(_), Decision::Denied(_)) => denial,
        (Decision::Undecided(doubt), _) | (_, Decision::Undecided(doubt)) => Decision::Undecided(doubt),
        _ => Decision::Undecided("AWS's own account may belong to an organization".to_owned()),
    }
}
