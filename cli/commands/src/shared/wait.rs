//! Waiting for a deployment or for tasks, with what happens meanwhile shown. Goes on through the loss of controllers:
//! the question is asked anew, of whoever answers.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use clap::Args;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::live::Progress;
use drydock_client::output::reminder::Reminder;
use drydock_client::output::words::{clock, name_of, short_id, spelling, text};
use drydock_client::{flags, pages};
use drydock_explain::event::is_routine;
use drydock_explain::failure::{failure_line, of_task, task_failure_lines};
use drydock_explain::findings::{self, is_failure};
use drydock_explain::fit::{self, middle};
use drydock_explain::service::{given_up, goes_on, is_held_up, wait_lines, what_failed};
use drydock_explain::task::task_text;
use drydock_model::requests::task_sets::has_task_sets;
use drydock_proto::control::{self, TaskFailure, WaitKind};
use drydock_proto::ecs::{
    Deployment, DeploymentRolloutState, Service, ServiceDeployment, ServiceDeploymentStatus, ServiceEvent,
    StabilityStatus, Task, TaskSet,
};

use super::{deployments, explain, interrupt};

/// A name is shortened to no less.
const NAME_MIN: usize = 8;

/// How often the question is asked.
pub(crate) const POLL: Duration = Duration::from_millis(300);
/// How often a wait without a terminal asks whether something holds it up.
const HOLD_UP_LOOK: Duration = Duration::from_secs(3);
/// For at least this long controllers may be away before the wait gives up on them.
pub(crate) const OUTAGE_MIN: Duration = Duration::from_secs(1);

/// Of a service with more tasks it isn't told which start and stop.
const TASKS_NAMED_MAX: i32 = 10;

/// What tasks are waited for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum TaskGoal {
    /// lastStatus RUNNING.
    Running,
    /// lastStatus STOPPED.
    Stopped,
}

/// The end of a deployment that hasn't failed.
enum End {
    Done(Box<Service>),
    Replaced(String),
}

/// Where a deployment stands.
#[derive(Debug, PartialEq, Eq)]
enum Stage {
    Done,
    Failed(String),
    /// With the deployment that has taken its place.
    Replaced(String),
    /// With what it waits for.
    Going(String),
}

impl Stage {
    fn words(&self) -> &str {
        match self {
            Self::Going(what) => what,
            Self::Done => "done",
            Self::Failed(_) | Self::Replaced(_) => "failed",
        }
    }
}

/// Waits until the deployment that is PRIMARY in `service` has ended well.
///
/// # Errors
/// It failed, was replaced by another, or took longer than the wait allows: then with what is known of why. Or no controller answers
/// that long.
pub async fn service(context: &Context, service: &Service, wait: Wait) -> Result<Service, Failure> {
    match ended(context, service, wait).await {
        Ok(End::Done(service)) => Ok(*service),
        // What the next deployment waits for is no answer to why this one ended.
        Ok(End::Replaced(text)) => Err(Failure::Wait(text)),
        Err(Failure::Wait(text)) => Err(Failure::Wait(with_cause(context, service, text).await)),
        Err(failure) => Err(failure),
    }
}

/// The service once another deployment has taken the place of its primary one.
///
/// # Errors
/// Those of the calls, or it takes longer than that.
pub async fn replaced(context: &Context, service: Service, timeout: Duration) -> Result<Service, Failure> {
    let deadline = Instant::now() + timeout;
    let before = primary(&service).and_then(|deployment| deployment.id.clone());
    let name = service.service_name.unwrap_or_default();
    let _reminder = Reminder::start(format!("the rollback of {name} to begin"));
    loop {
        let (found, failures) = pages::services(&context.client, &context.cluster, std::slice::from_ref(&name)).await?;
        context.none_failed(&failures)?;
        match found.into_iter().next() {
            Some(now) if primary(&now).and_then(|deployment| deployment.id.clone()) != before => return Ok(now),
            _ if Instant::now() >= deadline => {
                return Err(Failure::Wait(format!(
                    "service {name}: its deployment isn't rolled back after {} s",
                    timeout.as_secs()
                )));
            }
            _ => tokio::time::sleep(POLL).await,
        }
    }
}

/// Adds what the service waits for, how the last task of the deployment failed, and what one can type.
pub(crate) async fn with_cause(context: &Context, service: &Service, text: String) -> String {
    let name = service.service_name.as_deref().unwrap_or_default();
    // It is said already that the wait failed: what can't be had is left out.
    let Ok((mut answer, log)) = explain::of_service(context, name).await else { return text };
    let ours = primary(service).and_then(|deployment| deployment.id.as_deref());
    answer.last_failure = answer.last_failure.filter(|failure| started_by(failure) == ours);
    answer.waits.retain(is_news);
    let mut lines = vec![text];
    if !answer.steady {
        lines.extend(wait_lines(&answer));
    }
    answer.findings.retain(is_failure);
    lines.extend(findings::lines(&answer.findings, findings::Detail::Brief));
    lines.extend(given_up(&answer));
    lines.extend(what_failed(&answer, &log));
    context.typed(&lines.join("\n"))
}

/// The deployment whose task it was.
fn started_by(failure: &TaskFailure) -> Option<&str> {
    failure.task.as_ref().and_then(|task| task.started_by.as_deref())
}

/// That a stage may take a day says nothing to whoever waits for its end.
fn is_news(wait: &control::Wait) -> bool {
    wait.kind() != WaitKind::Stage
}

async fn ended(context: &Context, service: &Service, wait: Wait) -> Result<End, Failure> {
    let (start, name) = (Instant::now(), service.service_name.clone().unwrap_or_default());
    let deadline = start + wait.timeout;
    let wanted = primary(service).and_then(|deployment| deployment.id.clone()).unwrap_or_default();
    let mut live = context.screen.progress(wait.progress);
    let mut seen: BTreeSet<String> = service.events.iter().filter_map(|event| event.id.clone()).collect();
    let mut current = service.current_service_deployment.clone();
    // One that had ended before the wait began: a change of the count makes no other.
    let mut over = None;
    let mut next_look = (wait.progress != Progress::None).then_some(start + HOLD_UP_LOOK);
    loop {
        let left = deadline.saturating_duration_since(Instant::now()).max(OUTAGE_MIN);
        let patient = Context { client: context.client.patient(left), ..context.clone() };
        let (found, failures) = pages::services(&patient.client, &context.cluster, std::slice::from_ref(&name)).await?;
        context.none_failed(&failures)?;
        let Some(now) = found.into_iter().next() else {
            return Err(Failure::Wait(format!("service {name} is gone")));
        };
        let news = news(&now, &mut seen, live.room().is_some());
        let stage = stage(&now, &wanted);
        let waits = stage.words();
        let told = now.deployments.iter().filter(|one| live.room().is_none() || !is_past(one, &wanted));
        let mut block = block(told, waits, start.elapsed(), live.room());
        // A wait that ends now tells by its error what it waits for.
        let is_late = Instant::now() >= deadline;
        let goes_on = matches!(stage, Stage::Going(_)) && !is_late;
        let is_failing = now.deployments.iter().any(|one| one.id() == wanted && one.failed_tasks() > 0);
        if (live.room().is_some() || is_failing)
            && goes_on
            && let Ok(mut answer) = explain::ask(&patient, &name).await
        {
            answer.waits.retain(is_news);
            if live.room().is_some() {
                block.extend(wait_lines(&answer));
            }
            let failure = answer.last_failure.as_ref().filter(|failure| started_by(failure) == Some(&*wanted));
            // A log has each failure once, not each second since.
            let now = answer.now.as_ref().filter(|_| live.room().is_some());
            block.extend(failure.and_then(|failure| failure_line(failure, now)));
        }
        if goes_on && live.room().is_none() && next_look.is_some_and(|at| at <= Instant::now()) {
            next_look = (!tell_hold_up(&patient, &name, &wanted, start).await).then(|| Instant::now() + HOLD_UP_LOOK);
        }
        let mut rolled_back = None;
        if let Some(arn) = now.current_service_deployment.clone() {
            let ours = *current.get_or_insert_with(|| arn.clone()) == arn;
            // Only shown: the wait goes on without it.
            let found = deployments::describe(&patient, arn).await;
            let deployments = found.map(|answer| answer.service_deployments).unwrap_or_default();
            let ended = || ours && deployments.iter().any(|found| found.finished_at.is_some());
            let is_over = *over.get_or_insert_with(ended) && ours;
            if !is_over && live.room().is_none() {
                block.extend(deployments.iter().flat_map(deployments::lines).skip(1));
            }
            rolled_back = deployments.first().filter(|found| ours && found.rollback.is_some()).map(rollback);
        }
        live.remind_of(format!("service {name}: {waits}"));
        live.show(&news, block);
        match stage {
            Stage::Done => return Ok(End::Done(Box::new(now))),
            Stage::Failed(_) | Stage::Replaced(_) if let Some(how) = rolled_back => {
                return Err(Failure::Wait(format!("service {name}: deployment {wanted} {how}")));
            }
            Stage::Failed(reason) => return Err(Failure::Wait(format!("service {name}: {reason}"))),
            Stage::Replaced(other) => {
                let definition = primary(service).map(|deployment| name_of(deployment.task_definition()));
                let of = definition.filter(|name| !name.is_empty()).map(|name| format!(" ({name})"));
                let of = of.unwrap_or_default();
                return Ok(End::Replaced(format!("service {name}: deployment {wanted}{of} was replaced by {other}")));
            }
            Stage::Going(what) if is_late => {
                let waited = wait.timeout.as_secs();
                return Err(Failure::Wait(format!("service {name}: timed out after {waited} s waiting for {what}")));
            }
            Stage::Going(_) => tokio::time::sleep(POLL).await,
        }
    }
}

/// Says what is ill, or how a task of the deployment has failed since the wait began: a log has no progress that would show it.
async fn tell_hold_up(context: &Context, name: &str, deployment: &str, start: Instant) -> bool {
    let Ok(mut answer) = explain::ask(context, name).await else { return false };
    let is_recent = |failure: &TaskFailure| {
        let age = answer.now.zip(failure.at).map(|(now, at)| now.seconds.abs_diff(at.seconds));
        started_by(failure) == Some(deployment) && age.is_some_and(|age| age <= start.elapsed().as_secs() + 1)
    };
    if !is_held_up(&answer) && !answer.last_failure.as_ref().is_some_and(is_recent) {
        return false;
    }
    answer.waits.retain(|wait| !wait.managed.is_empty());
    let mut lines = wait_lines(&answer);
    if lines.is_empty() {
        lines.extend(answer.last_failure.as_ref().and_then(|failure| failure_line(failure, None)));
    }
    if let Ok(mut checked) = explain::with_findings(context, name).await {
        checked.findings.retain(is_failure);
        lines.extend(findings::lines(&checked.findings, findings::Detail::Brief));
    }
    context.screen.note(&format!("service {name} is held up:\n{}", lines.join("\n")));
    true
}

/// The events of a service that weren't seen yet, the oldest first. On a terminal, of many tasks the counts tell.
fn news(service: &Service, seen: &mut BTreeSet<String>, is_terminal: bool) -> Vec<String> {
    let is_few = service.desired_count() <= TASKS_NAMED_MAX;
    let new = service.events.iter().rev().filter(|event| event.id.clone().is_some_and(|id| seen.insert(id)));
    let told = new.filter(|event| !is_terminal || is_few || !is_routine(event.message()));
    told.map(|event| if is_terminal { event_for_people(event) } else { event_line(event) }).collect()
}

/// What became of a deployment that didn't stay.
fn rollback(deployment: &ServiceDeployment) -> String {
    let status = spelling::<ServiceDeploymentStatus>(deployment.status);
    format!("{status}: {}", deployment.status_reason.as_deref().unwrap_or_default())
}

/// Whether a deployment has failed before the one that is waited for: ECS tells of it for a while, and it has nothing left.
fn is_past(deployment: &Deployment, wanted: &str) -> bool {
    deployment.id.as_deref() != Some(wanted)
        && deployment.rollout_state == Some(DeploymentRolloutState::Failed.into())
        && deployment.running_count.unwrap_or_default() + deployment.pending_count.unwrap_or_default() == 0
}

fn primary(service: &Service) -> Option<&Deployment> {
    service.deployments.iter().find(|deployment| deployment.status.as_deref() == Some("PRIMARY"))
}

fn stage(service: &Service, wanted: &str) -> Stage {
    if service.status.as_deref() != Some("ACTIVE") {
        return Stage::Failed(format!("it is {}", service.status.as_deref().unwrap_or("gone")));
    }
    let reason = |deployment: &Deployment| {
        let given = deployment.rollout_state_reason.clone().filter(|reason| !reason.is_empty());
        given.unwrap_or_else(|| "no reason is given; `drydock service events` may have it".to_owned())
    };
    if has_task_sets(service.deployment_controller.as_ref()) {
        return of_task_sets(service);
    }
    let Some(primary) = primary(service) else { return Stage::Going("a deployment".to_owned()) };
    let ours = service.deployments.iter().find(|deployment| deployment.id.as_deref() == Some(wanted));
    let failed = |deployment: &&Deployment| deployment.rollout_state == Some(DeploymentRolloutState::Failed.into());
    if let Some(failed) = ours.filter(failed) {
        return Stage::Failed(format!("deployment {wanted} FAILED: {}", reason(failed)));
    }
    if !wanted.is_empty() && primary.id.as_deref() != Some(wanted) {
        let definition = name_of(primary.task_definition()).to_owned();
        let other = primary.id.clone().unwrap_or_default();
        let other = if definition.is_empty() { other } else { format!("{other} of {definition}") };
        return Stage::Replaced(format!("{other} ({})", reason(primary)));
    }
    let (desired, running) = (primary.desired_count.unwrap_or_default(), primary.running_count.unwrap_or_default());
    let all_desired = service.desired_count.unwrap_or_default();
    let completed = primary.rollout_state == Some(DeploymentRolloutState::Completed.into());
    // One that has failed is told on for a while.
    let others = service.deployments.iter().filter(|other| other.id != primary.id && !failed(other)).count();
    if completed && others == 0 && service.running_count.unwrap_or_default() == all_desired {
        return Stage::Done;
    }
    Stage::Going(missing(service, primary, desired.max(all_desired), running))
}

/// A service that somebody else deploys is there with all its task sets.
fn of_task_sets(service: &Service) -> Stage {
    let steady = |set: &&TaskSet| set.stability_status == Some(StabilityStatus::SteadyState.into());
    let waiting = service.task_sets.iter().filter(|set| !steady(set)).count();
    match waiting {
        0 => Stage::Done,
        waiting => Stage::Going(format!("{waiting} of {} task sets to be in STEADY_STATE", service.task_sets.len())),
    }
}

fn missing(service: &Service, primary: &Deployment, desired: i32, running: i32) -> String {
    let old: i32 = service
        .deployments
        .iter()
        .filter(|deployment| deployment.id != primary.id)
        .map(|deployment| deployment.running_count.unwrap_or_default() + deployment.pending_count.unwrap_or_default())
        .sum();
    let extra = service.running_count.unwrap_or_default() - service.desired_count.unwrap_or_default();
    if running < desired {
        let failed = primary.failed_tasks.unwrap_or_default();
        let failed = if failed > 0 { format!(" ({failed} failed)") } else { String::new() };
        format!("{} of {desired} tasks to be RUNNING{failed}", desired - running)
    } else if old > 0 && primary.rollout_state == Some(DeploymentRolloutState::InProgress.into()) {
        format!("its tasks to count as healthy, and {old} older tasks to stop")
    } else if old > 0 {
        format!("{old} older tasks to stop")
    } else if extra == 1 {
        "1 task to stop".to_owned()
    } else if extra > 0 {
        format!("{extra} tasks to stop")
    } else {
        "its tasks to count as healthy".to_owned()
    }
}

/// How the deployments stand, in lines of `room` characters where that is given: then with the time that has passed, too.
#[must_use]
pub fn block<'a>(
    deployments: impl IntoIterator<Item = &'a Deployment>,
    waits: &str,
    passed: Duration,
    room: Option<usize>,
) -> Vec<String> {
    let mut lines = Vec::new();
    for deployment in deployments {
        let status = deployment.status.as_deref().unwrap_or_default();
        let state = spelling::<DeploymentRolloutState>(deployment.rollout_state);
        let name = name_of(deployment.task_definition.as_deref().unwrap_or_default());
        let counts = format!(
            "{} desired, {} running, {} pending, {} failed",
            deployment.desired_count.unwrap_or_default(),
            deployment.running_count.unwrap_or_default(),
            deployment.pending_count.unwrap_or_default(),
            deployment.failed_tasks.unwrap_or_default(),
        );
        lines.push(match room {
            // The counts are what changes: of a long name less is seen.
            Some(room) => {
                let line = format!("{status:<7} {state:<11} {counts}  ");
                let left = room.saturating_sub(line.chars().count()).max(NAME_MIN);
                line + &middle(name, left)
            }
            None => format!("{status:<8} {name:<24} {state:<12} {counts}"),
        });
    }
    lines.push(if waits == "done" || waits == "failed" {
        format!("{waits} after {} s", passed.as_secs())
    } else if room.is_some() {
        format!("{} s: waits for {waits}", passed.as_secs())
    } else {
        format!("waits for {waits}")
    });
    lines
}

/// Waits until all tasks have come to `goal`.
///
/// # Errors
/// One of them stopped instead of running, is gone, or the wait took too long.
pub async fn tasks(
    context: &Context,
    arns: &[String],
    goal: TaskGoal,
    timeout: Duration,
    progress: Progress,
) -> Result<Vec<Task>, Failure> {
    let deadline = Instant::now() + timeout;
    let mut live = context.screen.progress(progress);
    loop {
        let left = deadline.saturating_duration_since(Instant::now()).max(OUTAGE_MIN);
        let (found, failures) = pages::tasks(&context.client.patient(left), &context.cluster, arns).await?;
        context.none_failed(&failures)?;
        live.show(&[], found.iter().map(task_line).collect());
        let is = |task: &&Task, status: &str| task.last_status.as_deref() == Some(status);
        if goal == TaskGoal::Running
            && let Some(stopped) = found.iter().find(|task| is(task, "STOPPED"))
        {
            // Its reason follows in full.
            live.clear();
            return Err(how_it_failed(context, stopped, "stopped before it was RUNNING", 0).await);
        }
        let wanted = if goal == TaskGoal::Running { "RUNNING" } else { "STOPPED" };
        let pending_count = found.iter().filter(|task| !is(task, wanted)).count();
        live.remind_of(format!("{pending_count} of {} tasks to be {wanted}", found.len()));
        if pending_count == 0 {
            live.clear();
            return Ok(found);
        }
        if Instant::now() >= deadline {
            let late: Vec<&Task> = found.iter().filter(|task| !is(task, wanted)).collect();
            let text = format!("{} of {} tasks aren't {wanted} after {} s", late.len(), found.len(), timeout.as_secs());
            return Err(Failure::Wait(with_first(context, text, &late).await));
        }
        tokio::time::sleep(POLL).await;
    }
}

fn task_line(task: &Task) -> String {
    let reason = task.stopped_reason.as_deref().unwrap_or_default();
    let id = short_id(task.task_arn.as_deref().unwrap_or_default());
    format!("{id}  {}  {reason}", task.last_status.as_deref().unwrap_or("-")).trim_end().to_owned()
}

/// Adds how the first of these stands, and what it waits for.
async fn with_first(context: &Context, text: String, late: &[&Task]) -> String {
    let Some(first) = late.first().and_then(|task| task.task_arn.as_deref()) else { return text };
    // It is said already that the wait failed: what can't be had is left out.
    match explain::ask_task(context, first.to_owned()).await {
        Ok(answer) => format!("{text}\n{}", task_text(&answer).trim_end()),
        Err(_) => text,
    }
}

/// Whether tasks that have stopped ended well: every container that has an exit code ended with 0, and at least one has.
///
/// # Errors
/// One didn't: with how the first of them failed.
pub async fn all_succeeded(context: &Context, tasks: &[Task], goal: TaskGoal) -> Result<(), Failure> {
    if goal == TaskGoal::Running {
        return Ok(());
    }
    let well = |task: &&Task| {
        let mut codes = task.containers.iter().filter_map(|container| container.exit_code).peekable();
        codes.peek().is_some() && codes.all(|code| code == 0)
    };
    let bad: Vec<&Task> = tasks.iter().filter(|task| !well(task)).collect();
    match bad[..] {
        [] => Ok(()),
        [first, ..] => Err(how_it_failed(context, first, "failed", bad.len() - 1).await),
    }
}

/// How a task failed that was waited for, beside which so many others did.
pub(crate) async fn how_it_failed(context: &Context, task: &Task, what: &str, others: usize) -> Failure {
    let failure = of_task(task);
    let log = explain::last_words(context, &failure).await;
    let id = short_id(task.task_arn.as_deref().unwrap_or_default());
    let others = if others > 0 { format!(", and {others} more") } else { String::new() };
    let mut lines = vec![format!("task {id} {what}{others}")];
    lines.extend(task_failure_lines(&failure, &log));
    Failure::Wait(context.typed(&lines.join("\n")))
}

/// Whether and how to wait for a deployment.
#[derive(Debug, Clone, Copy, Args)]
pub struct Wait {
    /// Waits until the deployment is COMPLETED. Exits with code 4 if the deployment fails or the wait times out.
    #[arg(long)]
    pub wait: bool,
    /// The maximum time to wait.
    #[arg(long, default_value = "10m", value_parser = flags::duration, requires = "wait")]
    pub timeout: Duration,
    /// How to show progress.
    #[arg(long, value_enum, default_value_t, requires = "wait")]
    pub progress: Progress,
}

/// The same for a terminal, for whoever knows the service: with ids as short as in tables, and no more than a few of them.
#[must_use]
pub fn event_for_people(event: &ServiceEvent) -> String {
    let time = clock(event.created_at.as_ref());
    let time = time.split('.').next().unwrap_or_default();
    format!("{time}  {}", fit::event(fit::without_service(event.message())))
}

/// An event of a service on one line.
#[must_use]
pub fn event_line(event: &ServiceEvent) -> String {
    format!("{}  {}", clock(event.created_at.as_ref()), text(event.message.as_deref()))
}

/// The service once its deployment has ended.
///
/// # Errors
/// Those of the wait, or somebody interrupts it.
pub(crate) async fn waited(context: &Context, service: &Service, wait: Wait) -> Result<Service, Failure> {
    let ended = Box::pin(self::service(context, service, wait));
    interrupt::unless(context, ended, || goes_on(service)).await
}

#[cfg(test)]
mod tests {
    use drydock_proto::ecs::{DeploymentController, DeploymentControllerType};

    use super::*;

    fn deployment(id: &str, status: &str, state: DeploymentRolloutState, desired: i32, running: i32) -> Deployment {
        Deployment {
            id: Some(id.into()),
            status: Some(status.into()),
            rollout_state: Some(state.into()),
            rollout_state_reason: Some("why".into()),
            desired_count: Some(desired),
            running_count: Some(running),
            ..Default::default()
        }
    }

    fn service(deployments: Vec<Deployment>) -> Service {
        let running = deployments.iter().filter_map(|deployment| deployment.running_count).sum();
        Service {
            status: Some("ACTIVE".into()),
            desired_count: Some(3),
            running_count: Some(running),
            deployments,
            ..Default::default()
        }
    }

    #[test]
    fn what_failed_before_and_is_gone_is_not_told() {
        let is_past = |id, state, running| is_past(&deployment(id, "ACTIVE", state, 3, running), "new");
        assert!(is_past("old", DeploymentRolloutState::Failed, 0));
        assert!(
            !is_past("old", DeploymentRolloutState::Failed, 1) && !is_past("old", DeploymentRolloutState::Completed, 0)
        );
        assert!(!is_past("new", DeploymentRolloutState::Failed, 0));
    }

    #[test]
    fn a_wait_knows_where_a_deployment_stands() {
        use DeploymentRolloutState::{Completed, Failed, InProgress};
        let going = |what: &str| Stage::Going(what.to_owned());
        let table = [
            (vec![deployment("new", "PRIMARY", Completed, 3, 3)], Stage::Done),
            (vec![deployment("new", "PRIMARY", InProgress, 3, 1)], going("2 of 3 tasks to be RUNNING")),
            (vec![deployment("new", "PRIMARY", InProgress, 3, 3)], going("its tasks to count as healthy")),
            (
                vec![deployment("new", "PRIMARY", InProgress, 3, 3), deployment("old", "ACTIVE", Completed, 3, 2)],
                going("its tasks to count as healthy, and 2 older tasks to stop"),
            ),
            (vec![deployment("new", "PRIMARY", Failed, 3, 0)], Stage::Failed("deployment new FAILED: why".into())),
            (
                vec![deployment("old", "PRIMARY", InProgress, 3, 3), deployment("new", "ACTIVE", Failed, 3, 0)],
                Stage::Failed("deployment new FAILED: why".into()),
            ),
            (vec![deployment("other", "PRIMARY", InProgress, 3, 0)], Stage::Replaced("other (why)".into())),
            (vec![], going("a deployment")),
        ];
        for (deployments, expected) in table {
            assert_eq!(stage(&service(deployments), "new"), expected);
        }
        let external = Service {
            deployment_controller: Some(DeploymentController {
                r#type: Some(DeploymentControllerType::External.into()),
            }),
            task_sets: vec![
                TaskSet { stability_status: Some(StabilityStatus::SteadyState.into()), ..Default::default() },
                TaskSet { stability_status: Some(StabilityStatus::Stabilizing.into()), ..Default::default() },
            ],
            ..service(vec![])
        };
        assert_eq!(stage(&external, ""), going("1 of 2 task sets to be in STEADY_STATE"));
        assert_eq!(stage(&Service { task_sets: vec![], ..external }, ""), Stage::Done);
        let draining = Service { status: Some("DRAINING".into()), ..service(vec![]) };
        assert_eq!(stage(&draining, "new"), Stage::Failed("it is DRAINING".into()));
    }
}
