//! Services whose tasks can't be placed, don't start, crash, or get no requests.

use drydock_explain::failure::failed_checks;
use drydock_explain::placement::placement_lines;
use drydock_explain::service::given_up;
use drydock_explain::short::{millis, name_of, sentence, short_id, tasks};
use drydock_explain::trouble::{FAILURE_COUNTS_S, Trouble};
use drydock_model::reasons::StopReason;
use drydock_model::status::HealthStatus;
use drydock_proto::control::{ExplainServiceResponse, FindingResource, TaskFailure, Verdict, WaitKind};
use drydock_proto::ecs::ResourceManagementType;
use drydock_state::row::{ServiceRow, TaskRow};

use super::rules::{AGENT_DISCONNECTED, DEPLOYMENT_STUCK, HEALTH_CHECK_STATUS, SERVICES_NOT_EXAMINED, TASK_NOT_PLACED};
use super::stopped::{Causes, Diagnosis};
use super::{Facts, List, platform, services_in};
use crate::Account;

/// Services of a region that are explained, which takes a dry run of their decider. The others are listed as not checked.
const EXPLAINED_MAX: usize = 500;
/// The time that a replacement gets to start, before its lifetime is compared with that of a crashed task.
const RESTART_MS: u64 = 10_000;

pub(super) fn examine(facts: &Facts<'_>, list: &mut List<'_, '_>) {
    let account = list.account;
    let mut suspects = services_in(account, facts.survey);
    suspects.retain(|(row, _)| is_suspect(account, facts, row));
    suspects.sort_by_key(|(row, _)| std::cmp::Reverse(row.progress.start_failures));
    for (_, resource) in suspects.iter().skip(EXPLAINED_MAX) {
        let cause = format!(
            "More than {EXPLAINED_MAX} services are changing or failing, and the tasks of the others weren't examined."
        );
        list.add(SERVICES_NOT_EXAMINED.not_checked(platform::owner(account), cause).affects(resource));
    }
    for (row, resource) in suspects.iter().take(EXPLAINED_MAX) {
        let Some(mut answer) = (facts.explain)(row) else { continue };
        // A lack of room must not hide why the placed tasks fail.
        if let Some(trouble @ Trouble::Unplaced(..)) = Trouble::of(&answer) {
            report(list, row, resource, &answer, trouble, Verdict::FailingHere);
            answer.waits.retain(|wait| wait.placement.is_none());
        }
        if answer.last_failure.as_ref().is_some_and(|failure| has_recovered(account, row, &answer, failure)) {
            if let Some(trouble @ Trouble::Failure(_)) = Trouble::of(&answer) {
                report(list, row, resource, &answer, trouble, Verdict::Hint);
            }
            answer.last_failure = None;
        }
        if let Some(trouble) = Trouble::of(&answer) {
            let is_starting = is_in_grace_period(&answer, trouble) && !has_replaced_ill_task(account, row);
            let verdict = if is_starting { Verdict::Hint } else { Verdict::FailingHere };
            report(list, row, resource, &answer, trouble, verdict);
        }
    }
}

fn is_suspect(account: &Account<'_>, facts: &Facts<'_>, row: &ServiceRow) -> bool {
    let state = account.query.state;
    let earliest = account.query.now.saturating_sub(FAILURE_COUNTS_S.unsigned_abs() * 1_000);
    let is_ill = |task: &TaskRow| task.health == HealthStatus::Unhealthy || failed_checks(task.stopped_reason());
    !row.progress.steady
        || state.stopped_tasks_of(row.key).any(|task| task.times.status_since >= earliest)
        || state.live_tasks_of(row.key).any(|task| is_ill(task))
        || !facts.survey.unwell_targets(row).is_empty()
}

/// A service in a crash loop is steady between its crashes. It has recovered once its tasks live twice as long as the last one.
fn has_recovered(
    account: &Account<'_>,
    row: &ServiceRow,
    answer: &ExplainServiceResponse,
    failure: &TaskFailure,
) -> bool {
    if account.query.state.scheduled_count(row) == 0 {
        return true;
    }
    let is_still_ill = failure.task.as_ref().is_some_and(|task| task.desired_status() == "RUNNING");
    if !answer.steady || is_still_ill || given_up(answer).is_some() {
        return false;
    }
    let crashed = failure.task.as_ref().filter(|task| {
        matches!(StopReason::of(task.stopped_reason()), StopReason::EssentialExit | StopReason::UnhealthyContainer)
    });
    let Some((created_at, failed_at)) = crashed.and_then(|task| task.created_at.zip(failure.at)) else { return true };
    let is_earlier_crash = |task: &TaskRow| {
        task.times.created_at < millis(&created_at)
            && task.service.is_some_and(|owner| owner.revision == row.target_revision)
            && crashed.is_some_and(|crashed| crashed.stopped_reason() == task.stopped_reason())
    };
    let is_repeated = account.query.state.stopped_tasks_of(row.key).any(|task| is_earlier_crash(task));
    let lifetime = millis(&failed_at).saturating_sub(millis(&created_at));
    !is_repeated || account.query.now > millis(&failed_at) + 2 * lifetime + RESTART_MS
}

fn has_replaced_ill_task(account: &Account<'_>, row: &ServiceRow) -> bool {
    let state = account.query.state;
    let mut tasks = state.stopped_tasks_of(row.key).chain(state.live_tasks_of(row.key));
    tasks.any(|task| {
        task.service.is_some_and(|owner| owner.revision == row.target_revision) && failed_checks(task.stopped_reason())
    })
}

/// A server may fail its health checks while it starts. That is no excuse once an earlier task has used up its grace period.
fn is_in_grace_period(answer: &ExplainServiceResponse, trouble: Trouble<'_>) -> bool {
    let stopped_task = answer.last_failure.as_ref().and_then(|failure| failure.task.as_ref());
    let has_failed_before = stopped_task.is_some_and(|task| failed_checks(task.stopped_reason()));
    let is_health_check = match trouble {
        Trouble::Targets(targets) => targets.state == "unhealthy",
        Trouble::Failure(_) => stopped_task.is_some_and(|task| task.desired_status() == "RUNNING"),
        Trouble::Stuck(wait) => wait.kind() == WaitKind::Grace,
        Trouble::Unplaced(..) | Trouble::Dependency(_) => false,
    };
    is_health_check && !has_failed_before && answer.waits.iter().any(|wait| wait.kind() == WaitKind::Grace)
}

fn report(
    list: &mut List<'_, '_>,
    row: &ServiceRow,
    resource: &FindingResource,
    answer: &ExplainServiceResponse,
    trouble: Trouble<'_>,
    verdict: Verdict,
) {
    let Some(diagnosis) = diagnose(list.account, row, trouble) else { return };
    let Some(clause) = trouble.describe(answer) else { return };
    let cause = sentence(&format!("Service {} {clause}", row.name));
    let is_express = row.document.resource_management_type() == ResourceManagementType::Ecs;
    let fix = if is_express && diagnosis.rule.name == HEALTH_CHECK_STATUS.name {
        "Set the Express service's healthCheckPath to a path that succeeds.".to_owned()
    } else {
        diagnosis.fix
    };
    let mut draft = diagnosis.rule.found(verdict, resource.clone(), cause).symptom(diagnosis.symptom).fix(fix);
    match trouble {
        Trouble::Unplaced(count, placement) => {
            let mut lines = placement_lines(placement);
            if placement.error.is_empty() && placement.closest.is_some() {
                // The last line says what the closest instance lacks. The first filter is often just the zone.
                lines.rotate_right(1);
                draft.0.cause = format!("Service {} can't place {}. {}", row.name, tasks(count), lines[0]);
            }
            draft.0.evidence.extend(lines.into_iter().skip(1));
        }
        Trouble::Failure(TaskFailure { task: Some(task), .. }) => {
            let definition = name_of(task.task_definition_arn());
            draft =
                draft.evidence(format!("The last task that failed was {} of {definition}.", short_id(task.task_arn())));
        }
        _ => {}
    }
    list.join(draft, &[&resource.id], |finding| diagnosis.causes.include(finding, &resource.id));
}

fn diagnose(account: &Account<'_>, row: &ServiceRow, trouble: Trouble<'_>) -> Option<Diagnosis> {
    let state = account.query.state;
    Some(match trouble {
        Trouble::Unplaced(_, placement) => {
            let symptom = "The service's events say that it \"was unable to place a task\".";
            let fix = match (placement.error.is_empty(), placement.fargate) {
                (false, _) => "Correct the setting that the message names.",
                (true, true) => {
                    "Give Drydock more room for Fargate, for example with the options --instance-cpu and --instance-memory of `up`."
                }
                (true, false) => "Add instances that fit the task, or lower the task's reservations and constraints.",
            };
            let is_local = placement.fargate && placement.error.is_empty();
            let symptom = if is_local { "Nothing fails, because Fargate provides the capacity." } else { symptom };
            let is_disconnected = placement.filtered.iter().all(|filter| filter.reason == "AGENT");
            let causes = if is_disconnected { Causes::Named(&[AGENT_DISCONNECTED.name]) } else { Causes::NONE };
            Diagnosis::new(&TASK_NOT_PLACED, causes.refined_by(&placement.error), symptom, fix)
        }
        Trouble::Dependency(dependency) => Diagnosis::of_health_check(&dependency.depends_on, &dependency.reason),
        Trouble::Failure(failure) => {
            let task = failure.task.as_ref()?;
            let task_row = account.query.task(state.cluster(row.key.cluster)?, task.task_arn()).ok();
            let definition = task_row.and_then(|task| state.definition(&task.definition));
            Diagnosis::of_failure(failure, task, definition.map(|definition| &*definition.document))
        }
        Trouble::Targets(targets) => Diagnosis::of_target(&targets.description),
        Trouble::Stuck(wait) => match wait.kind() {
            // The cluster's finding names the service.
            WaitKind::Disconnected => return None,
            WaitKind::Grace | WaitKind::Replacing => Diagnosis::of_target(""),
            WaitKind::Bounds => {
                let symptom =
                    "The service's events say that it \"was unable to stop or start tasks during a deployment\".";
                let fix = "Raise maximumPercent, or lower minimumHealthyPercent.";
                Diagnosis::new(&DEPLOYMENT_STUCK, Causes::Named(&["deployment-has-no-room"]), symptom, fix)
            }
            _ => {
                let fix = "Correct the failure that the service's events name, and deploy again.";
                Diagnosis::new(&DEPLOYMENT_STUCK, Causes::NONE, "The service doesn't reach a steady state.", fix)
            }
        },
    })
}
