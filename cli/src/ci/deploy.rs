//! The run itself: registers, creates, deploys and waits, and notes what each check came to. Speaks to the run's own cluster.

use std::time::{Duration, Instant};

use drydock_client::client::{Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::live::Progress;
use drydock_client::output::reminder::Reminder;
use drydock_commands::shared::explain;
use drydock_commands::shared::wait::{self, Wait};
use drydock_commands::task_definition;
use drydock_explain::failure::{cause, failure_lines};
use drydock_local::up::console::Console;
use drydock_proto::control::TaskFailure;
use drydock_proto::ecs::{
    LoadBalancer, LoadBalancerList, RegisterTaskDefinitionRequest, Service, Task, UpdateServiceRequest,
};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::plan::{Plan, Planned};
use super::report::Report;
use super::target_group;

/// Seconds in which a task that has started must begin to answer as expected, unless the service's file says otherwise.
const GRACE_S: i32 = 30;
/// Between two looks at tasks that have answered and must keep running.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// How long a run waits.
#[derive(Debug, Clone, Copy)]
pub struct Times {
    /// For services to become healthy, at most.
    pub within: Duration,
    /// For tasks to crash, at least.
    pub healthy_after: Duration,
}

/// Places of a service's checks in the report.
struct Checks {
    created: usize,
    deployed: Option<usize>,
    answers: Vec<usize>,
}

/// A run under way.
pub struct Run<'a> {
    plan: &'a Plan,
    context: &'a Context,
    console: &'a Console,
    times: Times,
    /// In the order of the plan's services.
    checks: Vec<Checks>,
    /// The target groups of each service's answers, once there are any.
    groups: Vec<Vec<LoadBalancer>>,
    /// The ARN of the task definition that each service got last.
    revisions: Vec<String>,
}

/// Adds all checks of a plan to the report: those that aren't reached are told, too.
fn checks(plan: &Plan, report: &mut Report) -> Vec<Checks> {
    let changed = |service: &Planned| plan.definitions[service.definition].changed.is_some();
    let add = |service: &Planned, report: &mut Report| Checks {
        created: report.add(&service.name, "its tasks are healthy".to_owned()),
        deployed: None,
        answers: Vec::new(),
    };
    let mut all: Vec<Checks> = plan.services.iter().map(|service| add(service, report)).collect();
    for (service, checks) in plan.services.iter().zip(&mut all).filter(|(service, _)| changed(service)) {
        checks.deployed = Some(report.add(&service.name, "its new image takes the place of the old one".to_owned()));
    }
    for (service, checks) in plan.services.iter().zip(&mut all) {
        checks.answers =
            service.answers.iter().map(|(answer, _)| report.add(&service.name, answer.to_string())).collect();
    }
    all
}

/// Carries a plan out. What doesn't hold is in the report.
///
/// # Errors
/// A request was refused or not answered, and no single check is to blame.
pub async fn carry_out(
    context: &Context,
    console: &Console,
    plan: &Plan,
    times: Times,
    report: &mut Report,
) -> Result<(), Failure> {
    let checks = checks(plan, report);
    let groups = vec![Vec::new(); plan.services.len()];
    let mut run = Run { plan, context, console, times, checks, groups, revisions: Vec::new() };
    let goes_on = run.create(report).await? && run.deploy(report).await?;
    if goes_on { run.watch(report).await } else { run.blame(report).await }
}

impl Run<'_> {
    /// Creates all services as their files have them; whether all got healthy.
    async fn create(&mut self, report: &mut Report) -> Result<bool, Failure> {
        let mut arns = Vec::new();
        for definition in &self.plan.definitions {
            arns.push(self.register(definition.request.clone()).await?);
        }
        let (begun, mut created) = (Instant::now(), Vec::new());
        for (at, service) in self.plan.services.iter().enumerate() {
            let mut request = service.request.clone();
            request.cluster = self.context.in_cluster();
            request.client_token = Some(client_token()?);
            request.task_definition = Some(arns[service.definition].clone());
            self.revisions.push(arns[service.definition].clone());
            // The old image may not know yet what the new one shall answer.
            if self.checks[at].deployed.is_none() && !service.answers.is_empty() {
                request.load_balancers = self.make_groups(at).await?;
                request.health_check_grace_period_seconds.get_or_insert(GRACE_S);
            }
            let answer = self.context.client.ask(Kind::Idempotent, request).await?;
            created.push((self.checks[at].created, answer.service.unwrap_or_default()));
        }
        Ok(self.are_healthy(&created, begun, report).await)
    }

    /// Deploys the new images, where there are any; whether all got healthy.
    async fn deploy(&mut self, report: &mut Report) -> Result<bool, Failure> {
        let (begun, mut updated) = (Instant::now(), Vec::new());
        for (of, definition) in self.plan.definitions.iter().enumerate() {
            let Some(changed) = &definition.changed else { continue };
            let arn = self.register(changed.clone()).await?;
            for (at, service) in self.plan.services.iter().enumerate().filter(|(_, service)| service.definition == of) {
                let mut request = UpdateServiceRequest {
                    cluster: self.context.in_cluster(),
                    service: Some(service.name.clone()),
                    task_definition: Some(arn.clone()),
                    ..Default::default()
                };
                self.revisions[at].clone_from(&arn);
                if !service.answers.is_empty() {
                    request.load_balancers = Some(LoadBalancerList { items: self.make_groups(at).await? });
                    let grace = service.request.health_check_grace_period_seconds;
                    request.health_check_grace_period_seconds = grace.or(Some(GRACE_S));
                }
                let answer = self.context.client.ask(Kind::Idempotent, request).await?;
                updated.extend(self.checks[at].deployed.zip(answer.service));
            }
        }
        Ok(self.are_healthy(&updated, begun, report).await)
    }

    async fn register(&self, mut request: RegisterTaskDefinitionRequest) -> Result<String, Failure> {
        for (expected, container) in self.plan.services.iter().flat_map(|service| &service.answers) {
            target_group::pin_simulated_status(&mut request, container, expected);
        }
        let answer = task_definition::register(self.context, request).await?;
        self.console.line(&task_definition::registered(&answer));
        Ok(answer.task_definition.and_then(|definition| definition.task_definition_arn).unwrap_or_default())
    }

    async fn make_groups(&mut self, at: usize) -> Result<Vec<LoadBalancer>, Failure> {
        let service = &self.plan.services[at];
        for (number, answer) in service.answers.iter().enumerate() {
            let name = format!("ci-{at}-{number}");
            let group = target_group::make(self.context, &name, answer, service.has_addresses(self.plan)).await?;
            self.groups[at].push(group);
        }
        Ok(self.groups[at].clone())
    }

    /// Waits for all deployments at once, until all have ended well or one hasn't.
    async fn are_healthy(&self, services: &[(usize, Service)], begun: Instant, report: &mut Report) -> bool {
        let wait = Wait { wait: true, timeout: self.times.within, progress: Progress::Plain };
        let each = services
            .iter()
            .map(async |(check, service)| (*check, Box::pin(wait::service(self.context, service, wait)).await));
        let mut waits: FuturesUnordered<_> = each.collect();
        while let Some((check, ended)) = waits.next().await {
            if let Err(failure) = ended {
                // Where the time is up, a task that failed on the way needn't be why.
                let is_late = begun.elapsed() >= self.times.within;
                let failure = if is_late { failure } else { self.led_by_cause(check, failure).await };
                self.console.line(&report.ended(check, begun, Err(failure)));
                return false;
            }
            self.console.line(&report.ended(check, begun, Ok(())));
        }
        true
    }

    /// Puts why a task failed before the breaker's sentence: pages of test results show only the first line.
    async fn led_by_cause(&self, check: usize, failure: Failure) -> Failure {
        let at = self.checks.iter().position(|checks| checks.created == check || checks.deployed == Some(check));
        let (Some(at), Failure::Wait(text)) = (at, &failure) else { return failure };
        match self.last_failure(at).await.ok().flatten().as_ref().and_then(cause) {
            Some(cause) => Failure::Wait(format!("a task failed: {cause}\n{text}")),
            None => failure,
        }
    }

    /// All tasks have answered. To ECS they are healthy from their first answer on, so a crash right after it fails no deployment:
    /// that is looked for here.
    async fn watch(&self, report: &mut Report) -> Result<(), Failure> {
        let begun = Instant::now();
        let _reminder = Reminder::start("the tasks to stay healthy");
        let mut open: Vec<usize> = (0..self.groups.len()).filter(|at| !self.groups[*at].is_empty()).collect();
        while !open.is_empty() {
            let is_over = begun.elapsed() >= self.times.healthy_after;
            for at in std::mem::take(&mut open) {
                let crash = match self.last_failure(at).await? {
                    Some(failure) => Some(self.crash_text(&failure).await),
                    None if is_over => None,
                    None => {
                        open.push(at);
                        continue;
                    }
                };
                for (check, group) in self.checks[at].answers.iter().zip(&self.groups[at]) {
                    let wrong = crash.clone().or(target_group::wrong_answer(self.context, group).await?);
                    let ended = wrong.map_or(Ok(()), |wrong| Err(Failure::Wait(wrong)));
                    self.console.line(&report.ended(*check, begun, ended));
                }
            }
            if !open.is_empty() {
                tokio::time::sleep(LOOK_EVERY).await;
            }
        }
        Ok(())
    }

    async fn crash_text(&self, failure: &TaskFailure) -> String {
        let lines = failure_lines(failure, &explain::last_words(self.context, failure).await, None);
        format!("a task didn't keep running: {}\n{}", cause(failure).unwrap_or_default(), lines.join("\n"))
    }

    /// A deployment has failed: notes the wrong answers that tasks give, or were stopped for.
    async fn blame(&self, report: &mut Report) -> Result<(), Failure> {
        for (at, groups) in self.groups.iter().enumerate().filter(|(_, groups)| !groups.is_empty()) {
            let (begun, failure) = (Instant::now(), self.last_failure(at).await?.unwrap_or_default());
            let reason = failure.task.as_ref().map_or("", |task| task.stopped_reason());
            for (check, group) in self.checks[at].answers.iter().zip(groups) {
                let stopped = reason.contains(group.target_group_arn()).then(|| failure.target_health.clone());
                if let Some(wrong) = target_group::wrong_answer(self.context, group).await?.or(stopped) {
                    let wrong = target_group::explained(wrong, group);
                    self.console.line(&report.ended(*check, begun, Err(Failure::Wait(wrong))));
                }
            }
        }
        Ok(())
    }

    /// The last task of a service that failed, if it is of the revision that is tested.
    async fn last_failure(&self, at: usize) -> Result<Option<TaskFailure>, Failure> {
        let failure = explain::ask(self.context, &self.plan.services[at].name).await?.last_failure;
        let is_tested = |task: &Task| task.task_definition_arn() == self.revisions[at];
        Ok(failure.filter(|failure| failure.task.as_ref().is_some_and(is_tested)))
    }
}
