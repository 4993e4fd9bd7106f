//! Finds a project's services, and replaces their tasks.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::{Duration, Instant, SystemTime};

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::family_of;
use drydock_client::{balancers, locate, pages, projects};
use drydock_commands::target_group;
use drydock_explain::address::target_groups;
use drydock_local::up::console::Console;
use drydock_model::local::{self, Count};
use drydock_model::task_definition::has_health_check;
use drydock_proto::control::{
    LocalOverride, LocalProject, LocalRule, LocateRequest, Location, ScaleLocalServiceRequest,
};
use drydock_proto::ecs::{
    self, DeploymentRolloutState, DescribeTaskDefinitionRequest, HealthStatus, ListTasksRequest, StopTaskRequest, Task,
    TaskDefinition, UpdateServiceRequest,
};
use drydock_proto::elasticloadbalancingv2::{TargetDescription, TargetHealthStateEnum};
use futures_util::future::try_join_all;
use tokio::sync::Notify;

use super::health_lines;
use super::replacement::Replacement;
use super::rollback::Rollback;

/// The time between two looks at tasks that are starting.
pub(super) const LOOK_PAUSE: Duration = Duration::from_millis(200);
/// After this time, a rollout is left to the scheduler.
const ROLLOUT_MAX: Duration = Duration::from_secs(300);
/// A task without any health check counts as ready when it has run for this long, as it does for the scheduler of a project's cluster.
const UNCHECKED_READY: Duration = Duration::from_secs(2);

/// A service as it was when it was read.
pub(super) struct Service {
    /// Has the service's region and cluster.
    pub(super) context: Context,
    description: ecs::Service,
    pub(super) definition: TaskDefinition,
    pub(super) count: Count,
    /// The name of its project.
    pub(super) project: Option<String>,
}

impl Service {
    /// `None` if the service is gone, or has nothing to run.
    pub(super) async fn read(context: Context, name: &str) -> Result<Option<Self>, Failure> {
        let (mut descriptions, _) = pages::services(&context.client, &context.cluster, &[name.to_owned()]).await?;
        let Some(description) = descriptions.pop().filter(|service| service.status() == "ACTIVE") else {
            return Ok(None);
        };
        let of_task_set = description.task_sets.first().and_then(|set| set.task_definition.as_ref());
        let Some(arn) = description.task_definition.as_ref().or(of_task_set) else { return Ok(None) };
        let request = DescribeTaskDefinitionRequest { task_definition: Some(arn.clone()), ..Default::default() };
        let (response, projects) =
            tokio::try_join!(context.client.ask(Kind::Read, request), projects::list(&context.client))?;
        let Some(definition) = response.task_definition else { return Ok(None) };
        let desired = description.desired_count().unsigned_abs();
        let count = match description.scheduling_strategy() {
            ecs::SchedulingStrategy::Daemon => Count { steady: desired, extra: 0 },
            _ => Count::of(&projects, &definition, description.service_arn(), desired),
        };
        let project = local::owners(&projects, definition.family()).first().map(|project| project.name.clone());
        Ok(Some(Self { context, description, definition, count, project }))
    }

    pub(super) fn name(&self) -> &str {
        self.description.service_name()
    }

    pub(super) fn arn(&self) -> &str {
        self.description.service_arn()
    }

    pub(super) fn overrides(&self, rules: &[LocalRule]) -> BTreeMap<String, LocalOverride> {
        local::overrides(rules, &self.definition, Some(self.name()))
    }

    /// The names of the containers that any of the rules selects.
    pub(super) fn containers(&self, rules: &[LocalRule]) -> BTreeSet<String> {
        let containers = rules.iter().flat_map(|rule| local::selected(rule, &self.definition, Some(self.name())));
        containers.map(|container| container.name().to_owned()).collect()
    }

    /// Whether a pattern of `drydock.yaml` means this service.
    pub(super) fn is_named(&self, pattern: &str) -> bool {
        !self.containers(&[LocalRule { service: pattern.to_owned(), ..Default::default() }]).is_empty()
    }

    pub(super) fn was_created_after(&self, time: SystemTime) -> bool {
        self.description.created_at.and_then(|at| SystemTime::try_from(at).ok()).is_some_and(|at| at >= time)
    }

    fn desired_count(&self) -> usize {
        self.count.steady as usize
    }

    pub(super) fn is_daemon(&self) -> bool {
        self.description.scheduling_strategy() == ecs::SchedulingStrategy::Daemon
    }

    /// Changes the number of its tasks, but not its desired count.
    pub(super) async fn scale(&self, is_stopped: Option<bool>, extra_tasks: Option<u32>) -> Result<(), Failure> {
        let outsider = || Failure::Usage(format!("{} belongs to no project: use `drydock service scale`", self.name()));
        let project = self.project.clone().ok_or_else(outsider)?;
        let request = ScaleLocalServiceRequest { project, service_arn: self.arn().to_owned(), is_stopped, extra_tasks };
        self.context.client.ask(Kind::Idempotent, request).await.map(drop)
    }

    /// The paths that its containers' and its target groups' health checks request.
    pub(super) async fn health_paths(&self) -> Result<Vec<String>, Failure> {
        let mut paths = health_lines::paths_in(&self.definition);
        for arn in target_groups(&self.description) {
            paths.extend(balancers::target_group(&self.context, &arn).await?.health_check_path);
        }
        Ok(paths)
    }

    pub(super) fn is_deploying(&self) -> bool {
        self.description.deployments.iter().any(|deployment| {
            deployment.status() == "PRIMARY"
                && matches!(
                    deployment.rollout_state(),
                    DeploymentRolloutState::InProgress | DeploymentRolloutState::Failed
                )
        })
    }

    /// The tasks that aren't stopping.
    pub(super) async fn tasks(&self) -> Result<Vec<Task>, Failure> {
        let context = &self.context;
        let request = ListTasksRequest {
            cluster: context.in_cluster(),
            service_name: Some(self.name().to_owned()),
            ..Default::default()
        };
        let arns = pages::task_arns(&context.client, request).await?;
        Ok(pages::tasks(&context.client, &context.cluster, &arns).await?.0)
    }

    /// Whether enough tasks of the current definition run and get their load balancers' requests.
    pub(super) async fn is_serving(&self) -> Result<bool, Failure> {
        Ok(self.serving_tasks(&BTreeSet::new()).await?.len() >= self.desired_count())
    }

    /// Whether enough new tasks can take the place of the old ones. Without a load balancer, a running task may not answer yet.
    async fn is_replaced(&self, old_tasks: &BTreeSet<String>) -> Result<bool, Failure> {
        let mut tasks = self.serving_tasks(old_tasks).await?;
        let mut essential =
            self.definition.container_definitions.iter().filter(|container| container.essential != Some(false));
        if target_groups(&self.description).is_empty() {
            if essential.any(has_health_check) {
                tasks.retain(|task| task.health_status() == HealthStatus::Healthy);
            } else {
                let age = |task: &Task| SystemTime::try_from(task.started_at?).ok()?.elapsed().ok();
                tasks.retain(|task| age(task).is_some_and(|age| age >= UNCHECKED_READY));
            }
        }
        Ok(tasks.len() >= self.desired_count())
    }

    async fn serving_tasks(&self, old_tasks: &BTreeSet<String>) -> Result<Vec<Task>, Failure> {
        let mut tasks = self.tasks().await?;
        tasks.retain(|task| {
            task.last_status() == "RUNNING"
                && task.task_definition_arn == self.definition.task_definition_arn
                && !old_tasks.contains(task.task_arn())
        });
        let groups = target_groups(&self.description);
        if !tasks.is_empty() && !groups.is_empty() {
            let mut healthy_targets = Vec::new();
            for group in &groups {
                let mut targets = target_group::health(&self.context, group).await?.target_health_descriptions;
                targets.retain(|target| {
                    target.target_health.as_ref().is_some_and(|health| health.state() == TargetHealthStateEnum::Healthy)
                });
                healthy_targets.extend(targets.into_iter().filter_map(|target| target.target));
            }
            tasks.retain(|task| healthy_targets.iter().any(|target| leads_to(target, task)));
        }
        Ok(tasks)
    }

    pub(super) async fn stop(&self, arns: &BTreeSet<String>) -> Result<(), Failure> {
        for task in self.tasks().await?.into_iter().filter(|task| arns.contains(task.task_arn())) {
            let reason = Some("Replaced by drydock dev".to_owned());
            let request = StopTaskRequest { cluster: self.context.in_cluster(), task: task.task_arn, reason };
            self.context.client.ask(Kind::Idempotent, request).await?;
        }
        Ok(())
    }
}

fn leads_to(target: &TargetDescription, task: &Task) -> bool {
    task.containers.iter().any(|container| match container.network_interfaces.first() {
        Some(interface) => interface.private_ipv4_address() == target.id(),
        None => container.network_bindings.iter().any(|binding| binding.host_port == target.port),
    })
}

/// A replacement of a service's tasks.
struct Rollout {
    service: Service,
    replacement: Replacement,
    old_tasks: BTreeSet<String>,
    start: Instant,
}

impl Rollout {
    /// Returns whether the rollout has ended.
    async fn advance(&self, console: &Console) -> Result<bool, Failure> {
        let name = self.service.name();
        // A deployment of the stack may have changed the service in the meantime.
        let Some(service) = Service::read(self.service.context.clone(), name).await? else { return Ok(true) };
        if !service.is_replaced(&self.old_tasks).await? {
            return Ok(self.replacement == Replacement::Deployment && Rollback::of(&service).await?.is_some());
        }
        // The scheduler would let both versions respond until the new containers' health checks have passed.
        service.stop(&self.old_tasks).await?;
        if service.count.extra > 0 {
            service.scale(None, Some(0)).await?;
        }
        if service.count.steady > 0 {
            console.line(&format!("{name} runs the new version after {:.1} s", self.start.elapsed().as_secs_f64()));
        }
        Ok(true)
    }
}

pub(super) struct Services {
    context: Context,
    pub(super) start: SystemTime,
    /// The services of the last deployment, once there has been one.
    locations: RefCell<Option<Vec<Location>>>,
    /// By the service's ARN.
    rollouts: RefCell<BTreeMap<String, Rc<Rollout>>>,
    new_rollout: Notify,
}

impl Services {
    pub(super) fn new(context: Context) -> Self {
        Self {
            context,
            start: SystemTime::now(),
            locations: RefCell::default(),
            rollouts: RefCell::default(),
            new_rollout: Notify::new(),
        }
    }

    pub(super) fn set_deployed(&self, arns: &[String]) {
        let location = |arn: &String| {
            let mut names = arn.rsplit('/').map(str::to_owned);
            Some(Location {
                region: arn.split(':').nth(3)?.to_owned(),
                service: names.next()?,
                cluster: names.next()?,
                ..Default::default()
            })
        };
        self.locations.replace(Some(arns.iter().filter_map(location).collect()));
    }

    pub(super) async fn list(&self, project: &LocalProject) -> Result<Vec<Service>, Failure> {
        let known = self.locations.borrow().clone().filter(|_| !project.is_deploying);
        if let Some(locations) = known {
            return self.read(&locations).await;
        }
        let mut services = self.read(&locate::ask(&self.context, LocateRequest::default()).await?.services).await?;
        services.retain(|service| {
            project.families.iter().any(|family| family == service.definition.family())
                || (project.is_deploying && service.was_created_after(self.start))
        });
        Ok(services)
    }

    async fn read(&self, locations: &[Location]) -> Result<Vec<Service>, Failure> {
        let reads = locations
            .iter()
            .map(async |location| Service::read(self.context.at(location, "")?, &location.service).await);
        Ok(try_join_all(reads).await?.into_iter().flatten().collect())
    }

    /// Starts to replace a service's tasks, unless all of them are current.
    pub(super) async fn redeploy(&self, service: Service, current_tasks: &BTreeSet<String>) -> Result<(), Failure> {
        let old_tasks: BTreeSet<String> = service.tasks().await?.into_iter().filter_map(|task| task.task_arn).collect();
        if old_tasks.len() >= service.desired_count() && old_tasks.is_subset(current_tasks) {
            return Ok(());
        }
        let replacement = Replacement::of(&service.description, &service.definition, service.count.steady);
        match replacement {
            Replacement::Deployment => {
                // A new deployment also ends the back-off of a service whose tasks kept crashing.
                let request = UpdateServiceRequest {
                    cluster: service.context.in_cluster(),
                    service: Some(service.name().to_owned()),
                    force_new_deployment: Some(true),
                    ..Default::default()
                };
                service.context.client.ask(Kind::Idempotent, request).await?;
            }
            Replacement::Surge => service.scale(None, old_tasks.len().try_into().ok()).await?,
            Replacement::Stop => service.stop(&old_tasks).await?,
        }
        let arn = service.description.service_arn().to_owned();
        self.rollouts
            .borrow_mut()
            .insert(arn, Rc::new(Rollout { service, replacement, old_tasks, start: Instant::now() }));
        self.new_rollout.notify_one();
        Ok(())
    }

    /// Takes back the extra tasks that nobody would remove any more.
    pub(super) async fn abandon_rollouts(&self) -> Result<(), Failure> {
        for rollout in self.rollouts.take().into_values().filter(|rollout| rollout.replacement == Replacement::Surge) {
            rollout.service.scale(None, Some(0)).await?;
        }
        Ok(())
    }

    /// Stops the project's tasks of `drydock run` and of trials, which would keep their ECS cluster from being deleted.
    pub(super) async fn stop_standalone_tasks(&self, project: &LocalProject) -> Result<(), Failure> {
        let mut clusters = BTreeSet::new();
        for Service { context, description, .. } in self.list(project).await? {
            if !clusters.insert(description.cluster_arn) {
                continue;
            }
            let request = ListTasksRequest { cluster: context.in_cluster(), ..Default::default() };
            let arns = pages::task_arns(&context.client, request).await?;
            for task in pages::tasks(&context.client, &context.cluster, &arns).await?.0 {
                let family = local::original_family(family_of(task.task_definition_arn()));
                let is_standalone = task.group().starts_with(local::RUN_GROUP_PREFIX) || local::is_trial(task.group());
                if is_standalone && project.families.iter().any(|own| own == family) {
                    let reason = Some("Its project is being destroyed".to_owned());
                    let request = StopTaskRequest { cluster: context.in_cluster(), task: task.task_arn, reason };
                    context.client.ask(Kind::Idempotent, request).await?;
                }
            }
        }
        Ok(())
    }

    pub(super) fn has_rollouts(&self) -> bool {
        !self.rollouts.borrow().is_empty()
    }

    pub(super) fn is_rolling_out(&self, service: &Service) -> bool {
        self.rollouts.borrow().contains_key(service.description.service_arn())
    }

    /// Never returns.
    pub(super) async fn follow_rollouts(&self, console: &Console) {
        loop {
            if !self.has_rollouts() {
                self.new_rollout.notified().await;
            }
            tokio::time::sleep(LOOK_PAUSE).await;
            let rollouts: Vec<_> = self.rollouts.borrow().values().cloned().collect();
            for rollout in rollouts {
                // After a failed call, the next look tries again.
                if !matches!(rollout.advance(console).await, Ok(true)) {
                    if rollout.start.elapsed() < ROLLOUT_MAX {
                        continue;
                    }
                    let name = rollout.service.name();
                    console.line(&format!(
                        "the new version of {name} still isn't ready: see `drydock service explain {name}`"
                    ));
                }
                self.rollouts.borrow_mut().retain(|_, other| !Rc::ptr_eq(other, &rollout));
            }
        }
    }
}
