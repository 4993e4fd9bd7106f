//! The run itself: registers, creates, deploys and waits, and notes what each check came to. Speaks to the run's own cluster.

use std::time::{Duration, Instant};

use drydock_proto::ecs::{
    LoadBalancer, LoadBalancerList, RegisterTaskDefinitionRequest, Service, UpdateServiceRequest,
};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::plan::{Plan, Planned};
use super::report::Report;
use super::target_group;
use crate::client::{Kind, client_token};
use crate::commands::service::Wait;
use crate::commands::{Context, task_definition, wait};
use crate::failure::Failure;
use crate::output::live::Progress;
use crate::up::console::Console;

/// Seconds in which a task that has started must begin to answer as expected, unless the service's file says otherwise.
const GRACE_S: i32 = 30;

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
    within: Duration,
    /// In the order of the plan's services.
    checks: Vec<Checks>,
    /// The target groups of each service's answers, once there are any.
    groups: Vec<Vec<LoadBalancer>>,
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
    within: Duration,
    report: &mut Report,
) -> Result<(), Failure> {
    let checks = checks(plan, report);
    let groups = vec![Vec::new(); plan.services.len()];
    let mut run = Run { plan, context, console, within, checks, groups };
    let goes_on = run.create(report).await? && run.deploy(report).await?;
    run.ask(report, goes_on).await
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

    async fn register(&self, request: RegisterTaskDefinitionRequest) -> Result<String, Failure> {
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
        let wait = Wait { wait: true, timeout: self.within, progress: Progress::Plain };
        let each = services
            .iter()
            .map(async |(check, service)| (*check, Box::pin(wait::service(self.context, service, wait)).await));
        let mut waits: FuturesUnordered<_> = each.collect();
        while let Some((check, ended)) = waits.next().await {
            let went_well = ended.is_ok();
            self.console.line(&report.ended(check, begun, ended.map(drop)));
            if !went_well {
                return false;
            }
        }
        true
    }

    /// Notes how tasks answer: as expected where all deployments went well, which waited for it.
    async fn ask(&self, report: &mut Report, went_well: bool) -> Result<(), Failure> {
        for (checks, groups) in self.checks.iter().zip(&self.groups) {
            for (check, group) in checks.answers.iter().zip(groups) {
                let begun = Instant::now();
                let wrong = target_group::wrong_answer(self.context, group).await?;
                if went_well || wrong.is_some() {
                    let ended = wrong.map_or(Ok(()), |wrong| Err(Failure::Wait(wrong)));
                    self.console.line(&report.ended(*check, begun, ended));
                }
            }
        }
        Ok(())
    }
}
