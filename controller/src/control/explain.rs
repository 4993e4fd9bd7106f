//! Explanations as the control API tells them: the deciders' data in messages, ids as ECS prints them. A pure function
//! of a version of the state and a moment. Each kind of wait and each decider has its line here: one that is new and
//! isn't told doesn't compile.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_access::denials;
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::error::Origin;
use drydock_model::ids::deployment_id;
use drydock_model::{ebs, requests};
use drydock_proto::Operation as _;
use drydock_proto::control::{self, TaskWaitKind, WaitKind};
use drydock_proto::ecs::{self, LaunchType};
use drydock_reconcile::place::Unplaced;
use drydock_reconcile::{Cause, Decider, Dependency, Ending, Leaver, Shortage, TaskFailure, TaskWait, Wait};
use drydock_service_io::cloudwatch::CloudWatch;
use drydock_service_io::host::view::Version;
use drydock_services::machines_api::{DescribeManagedFleetRequest, ManagedFleet};
use drydock_state::query::{Arns, Query, Survey, health, rollout_state, timestamp};
use drydock_state::row::{ClusterRow, DeploymentRow, ServiceRow, TaskRow};
use drydock_state::{InstanceKey, Millis, State};
use prost::Message as _;

use crate::access::task_roles;
use crate::control::findings::Examination;

/// Why an instance takes no task behind a load balancer. ECS has no word for it, and its event speaks of a constraint.
const OLD_AGENT: &str = "AGENT_VERSION";

/// Explains what is in one version of the state.
pub(crate) struct Explainer<'a> {
    pub(crate) state: &'a State,
    index: u64,
    pub(crate) scope: &'a Scope,
    pub(crate) now: Millis,
    pub(crate) cloudwatch: Option<&'a CloudWatch>,
    /// Without it, explanations have no findings.
    pub(crate) examination: Option<&'a Examination>,
}

impl<'a> Explainer<'a> {
    /// For the moment `now`, which is no earlier than the state's own time.
    pub(crate) fn new(version: &'a Version, scope: &'a Scope, now: Millis, cloudwatch: &'a CloudWatch) -> Self {
        Self {
            state: &version.state,
            index: version.index,
            scope,
            now,
            cloudwatch: Some(cloudwatch),
            examination: None,
        }
    }

    /// The same with the findings of a check.
    pub(crate) const fn with(self, examination: Option<&'a Examination>) -> Self {
        Self { examination, ..self }
    }

    /// The same version and moment, for another region.
    pub(crate) const fn within<'b>(&'b self, scope: &'b Scope) -> Explainer<'b> {
        Explainer { scope, ..*self }
    }

    fn survey(&self) -> Survey<'a> {
        Survey::new(self.state, self.scope)
    }

    fn query(&self) -> Query<'a> {
        Query::new(self.state, self.scope)
    }

    fn cluster(&self, name: &str) -> Result<&'a Arc<ClusterRow>, AwsError> {
        self.query().cluster(Some(name).filter(|name| !name.is_empty()))
    }

    /// ExplainService.
    ///
    /// # Errors
    /// `ClusterNotFoundException`, `ServiceNotFoundException`.
    pub(crate) fn service(
        &self,
        request: &control::ExplainServiceRequest,
    ) -> Result<control::ExplainServiceResponse, AwsError> {
        let cluster = self.cluster(&request.cluster)?;
        let row = self.query().service(cluster, &request.service)?;
        let found = drydock_reconcile::explain_service(self.state, row.key, self.now);
        let found = found.ok_or_else(|| AwsError::service_not_found(&request.service))?;
        let mut service = self.query().render_service(row);
        service.events = Vec::new();
        let waits = Waits { state: self.state, scope: self.scope, now: self.now, cluster };
        let arns = Arns::new(self.scope, &cluster.name);
        let survey = self.survey();
        Ok(control::ExplainServiceResponse {
            applied_index: self.index,
            now: Some(timestamp(self.now)),
            // The explanation is about the tasks that the scheduler wants, whose number a project may override.
            service: Some(drydock_proto::ecs::Service {
                desired_count: self.state.scheduled_count(row).try_into().ok(),
                ..service
            }),
            steady: found.steady,
            starts: found.starts,
            stops: found.stops,
            deployment: self.deployment(cluster, row),
            waits: found.waits.iter().map(|wait| waits.of_service(row, wait)).collect(),
            dependencies: found.dependencies.iter().map(|of| dependency(of, arns)).collect(),
            last_failure: found.failure.as_ref().and_then(|failure| self.failure(failure)),
            unwell_targets: survey.unwell_targets(row),
            auto_scaling: self.auto_scaling(&arns.service(&row.name)),
            findings: self.examination.map(|check| check.about(&[arns.service(&row.name)])).unwrap_or_default(),
            checked: self.examination.is_some(),
        })
    }

    fn missing_rules(&self, task: &TaskRow) -> Vec<control::MissingRule> {
        let revision = task.service.map(|owner| owner.service.revision(owner.revision));
        self.examination.zip(revision).map(|(check, revision)| check.blocked_balancers(revision)).unwrap_or_default()
    }

    fn auto_scaling(&self, service_arn: &str) -> Option<control::AutoScalingExplanation> {
        let metrics = self.cloudwatch?.read();
        drydock_automation::explain(
            &Query { metrics: Some(&*metrics), ..Query::at(self.state, self.scope, self.now) },
            service_arn,
        )
    }

    /// The deployment that is under way, or the one that the service is at.
    fn deployment(&self, cluster: &ClusterRow, service: &ServiceRow) -> Option<control::DeploymentExplanation> {
        let current = self.state.deployment(service.current_key()).filter(|row| !row.is_final());
        let row: &DeploymentRow = current.or_else(|| self.state.deployment(service.primary_key()))?;
        let revision = self.state.revision(service.key.revision(row.target_revision));
        let arns = Arns::new(self.scope, &cluster.name);
        Some(control::DeploymentExplanation {
            id: row.started_by.to_string(),
            task_definition: revision.map(|revision| revision.definition.to_string()).unwrap_or_default(),
            rollout_state: rollout_state(row.rollout_state).into(),
            rollout_state_reason: row.rollout_state_reason.to_string(),
            stage_deadline: row.stage_deadline.map(timestamp),
            deadline: row.deadline.map(timestamp),
            service_deployment: Some(self.query().render_service_deployment(arns, service, row)),
        })
    }

    fn failure(&self, of: &TaskFailure) -> Option<control::TaskFailure> {
        let row = self.state.task(of.task)?;
        let task = self.query().render_task(row);
        let target = row.targets.iter().find(|target| target.is_unhealthy());
        let target_health = target.map(|target| target.health.description().to_owned()).unwrap_or_default();
        let container = of.container.and_then(|at| task.containers.get(at)?.name.clone()).unwrap_or_default();
        let missing_rules = target.map(|_| self.missing_rules(row)).unwrap_or_default();
        let at = Some(timestamp(of.at));
        Some(control::TaskFailure { task: Some(task), container, at, target_health, missing_rules })
    }

    /// ExplainTask.
    ///
    /// # Errors
    /// `ClusterNotFoundException`, `InvalidParameterException`.
    pub(crate) fn task(&self, request: &control::ExplainTaskRequest) -> Result<control::ExplainTaskResponse, AwsError> {
        let cluster = self.cluster(&request.cluster)?;
        let row = self.query().task(cluster, &request.task)?;
        let found = drydock_reconcile::explain_task(self.state, row.key, self.now);
        let found = found.ok_or_else(|| {
            AwsError::invalid_parameter(Origin::missing(&request.task), "The referenced task was not found.")
        })?;
        let instance = row.instance_key().and_then(|key| self.state.instance(key));
        let waits = Waits { state: self.state, scope: self.scope, now: self.now, cluster };
        let arns = Arns::new(self.scope, &cluster.name);
        Ok(control::ExplainTaskResponse {
            applied_index: self.index,
            now: Some(timestamp(self.now)),
            task: Some(self.query().render_task(row)),
            instance_status: instance.map(|row| row.status.to_string()).unwrap_or_default(),
            agent_connected: instance.is_some_and(|row| row.agent_connected),
            waits: found.waits.iter().map(|wait| waits.of_task(wait)).collect(),
            ending: found.ending.as_ref().map(ending),
            missing_permissions: task_roles::missing(
                self.state,
                self.scope,
                &row.definition,
                denials::task_role(self.state, row),
            ),
            dependencies: found.dependencies.iter().map(|of| dependency(of, arns)).collect(),
            findings: self
                .examination
                .map(|check| check.about_task(Query::at(self.state, self.scope, self.now), row))
                .unwrap_or_default(),
            checked: self.examination.is_some(),
        })
    }

    /// ExplainRunTask. `seed` chooses among equals.
    ///
    /// # Errors
    /// Those of RunTask; what the state alone can refuse is said in general.
    pub(crate) fn run_task(
        &self,
        request: control::ExplainRunTaskRequest,
        seed: u128,
    ) -> Result<control::ExplainRunTaskResponse, AwsError> {
        let mut request = request.run_task.unwrap_or_default();
        // A token that was used before would hide what a run would come to now.
        request.client_token = None;
        requests::tasks::run_task(&request)?;
        let cluster = self.query().cluster(request.cluster.as_deref())?;
        let found = drydock_reconcile::explain_run_task(self.state, self.scope, &request, seed);
        let found = found.ok_or_else(|| {
            AwsError::client(Origin::missing(&request.task_definition()), "TaskDefinition not found.")
        })?;
        self.check_volumes(cluster, &request)?;
        let waits = Waits { state: self.state, scope: self.scope, now: self.now, cluster };
        Ok(control::ExplainRunTaskResponse {
            applied_index: self.index,
            container_instance_arns: found.placed.iter().map(|key| waits.instance(*key)).collect(),
            unplaced: found.unplaced,
            placement: found.why.as_ref().map(|why| waits.placement(why, &found.lacks)),
        })
    }

    /// Placement doesn't look at EBS volumes, but RunTask refuses wrong ones.
    fn check_volumes(&self, cluster: &ClusterRow, request: &ecs::RunTaskRequest) -> Result<(), AwsError> {
        let task_definition = request.task_definition.clone();
        let lookup = ecs::DescribeTaskDefinitionRequest { task_definition, ..Default::default() };
        let definition = self.query().describe_task_definition(&lookup)?.task_definition;
        let definition = definition.ok_or_else(|| AwsError::no_definition(lookup.task_definition()))?;
        let launch_type = request.launch_type.map(|_| request.launch_type());
        let capacity = self.state.capacity_for(cluster, launch_type, &request.capacity_provider_strategy)?;
        ebs::check(&request.volume_configurations, &definition, capacity.launch_type, ebs::Starter::Request)
    }
}

/// ExplainService of a state that no controller holds, as of `now` in milliseconds since 1970: a rehearsal's.
///
/// # Errors
/// As the request's.
pub fn of_service(
    state: &State,
    scope: &Scope,
    now: Millis,
    request: &control::ExplainServiceRequest,
) -> Result<control::ExplainServiceResponse, AwsError> {
    Explainer { state, index: state.applied_index(), scope, now, cloudwatch: None, examination: None }.service(request)
}

fn zones_of(zones: &BTreeMap<Arc<str>, u32>) -> Vec<control::Zone> {
    zones.iter().map(|(name, tasks)| control::Zone { name: name.to_string(), tasks: *tasks }).collect()
}

/// Renders waits of one cluster's things.
struct Waits<'a> {
    state: &'a State,
    scope: &'a Scope,
    now: Millis,
    cluster: &'a ClusterRow,
}

impl Waits<'_> {
    fn of_service(&self, service: &ServiceRow, wait: &Wait) -> control::Wait {
        let mut told = control::Wait { until: wait.until().map(timestamp), ..control::Wait::default() };
        told.set_cause(cause(wait.cause()));
        let (kind, tasks) = match wait {
            Wait::Placement { tasks, why, lacks, until: _ } => {
                told.placement = Some(self.placement(why, lacks));
                (WaitKind::Placement, Some(*tasks))
            }
            Wait::BackOff { failures, until: _ } => {
                told.failures = Some(*failures);
                (WaitKind::BackOff, None)
            }
            Wait::Capacity { tasks, until: _ } => {
                told.managed = self.awaited_providers(service);
                (WaitKind::Capacity, Some(*tasks))
            }
            Wait::Starting { tasks, until: _ } => (WaitKind::Starting, Some(*tasks)),
            Wait::Healthy { tasks, until: _ } => (WaitKind::Healthy, Some(*tasks)),
            Wait::HealthCheck { tasks } => (WaitKind::HealthCheck, Some(*tasks)),
            Wait::Grace { tasks, until: _ } => (WaitKind::Grace, Some(*tasks)),
            Wait::Replacing { tasks, why } => {
                told.set_leaver(leaver(*why));
                (WaitKind::Replacing, Some(*tasks))
            }
            Wait::Draining { tasks, until: _ } => (WaitKind::Draining, Some(*tasks)),
            Wait::Stopping { tasks, until: _ } => (WaitKind::Stopping, Some(*tasks)),
            Wait::Disconnected { tasks, instances, until: _, paused } => {
                told.instances = Some(*instances);
                told.paused = Some(*paused);
                (WaitKind::Disconnected, Some(*tasks))
            }
            Wait::Bounds { tasks, lower, upper, deadlock } => {
                told.bounds = Some(control::Bounds { lower: *lower, upper: *upper, deadlock: *deadlock });
                (WaitKind::Bounds, Some(*tasks))
            }
            Wait::Protection { tasks, until: _ } => (WaitKind::Protection, Some(*tasks)),
            Wait::Failed { deployment } => {
                told.deployment = Some(deployment_id(*deployment));
                (WaitKind::Failed, None)
            }
            Wait::Hook { hook_id, function, stage, until: _, continues } => {
                told.function.clone_from(function);
                told.hook_id = Some(hook_id.clone());
                told.stage = Some(stage.clone());
                told.continues = Some(*continues);
                (WaitKind::Hook, None)
            }
            Wait::Bake { stage, until: _ } => {
                told.stage = Some(stage.clone());
                (WaitKind::Bake, None)
            }
            Wait::Rebalancing { tasks, zones } => {
                told.zones = zones_of(zones);
                (WaitKind::Rebalancing, Some(*tasks))
            }
            Wait::Uneven { zones, until: _ } => {
                told.zones = zones_of(zones);
                (WaitKind::Uneven, None)
            }
            Wait::Images { tasks, until: _ } => (WaitKind::Images, Some(*tasks)),
            Wait::LaunchRate { tasks, until: _ } => (WaitKind::LaunchRate, Some(*tasks)),
            Wait::Stage { stage, until: _ } => {
                told.stage = Some(stage.clone());
                (WaitKind::Stage, None)
            }
            Wait::Rollback { to, until: _ } => {
                told.deployment = Some(deployment_id(*to));
                (WaitKind::Rollback, None)
            }
        };
        told.set_kind(kind);
        told.tasks = tasks;
        told
    }

    fn of_task(&self, wait: &TaskWait) -> control::TaskWait {
        let mut told = control::TaskWait::default();
        let (kind, until) = match wait {
            TaskWait::Placement { why, lacks, until } => {
                told.placement = Some(self.placement(why, lacks));
                (TaskWaitKind::Placement, *until)
            }
            TaskWait::Agent { until } => (TaskWaitKind::Agent, *until),
            TaskWait::Start { until } => (TaskWaitKind::Start, *until),
            TaskWait::Healthy { until } => (TaskWaitKind::Healthy, Some(*until)),
            TaskWait::HealthCheck => (TaskWaitKind::HealthCheck, None),
            TaskWait::Grace { until } => (TaskWaitKind::Grace, Some(*until)),
            TaskWait::Replacement { why } => {
                told.set_leaver(leaver(*why));
                (TaskWaitKind::Replacement, None)
            }
            TaskWait::Disconnected { until } => (TaskWaitKind::Disconnected, *until),
            TaskWait::Stop { until } => (TaskWaitKind::Stop, *until),
            TaskWait::Retention { until } => (TaskWaitKind::Retention, *until),
        };
        told.set_kind(kind);
        told.until = until.map(timestamp);
        told
    }

    /// The ARN of an instance, which may be another cluster's: a host of Fargate.
    fn instance(&self, key: InstanceKey) -> String {
        let cluster = self.state.cluster(key.cluster).map_or(self.cluster, |row| row);
        Arns::new(self.scope, &cluster.name).instance(key)
    }

    fn placement(&self, why: &Unplaced, lacks: &[Shortage]) -> control::Placement {
        let reason = |refusal| if why.is_of_old_agent(refusal) { OLD_AGENT } else { refusal.reason() }.to_owned();
        let filtered = why
            .removed
            .iter()
            .map(|(refusal, instances)| control::Filtered { reason: reason(*refusal), instances: *instances });
        let launch_type = if why.pool.is_fargate() { LaunchType::Fargate } else { LaunchType::Ec2 };
        let cluster = self.state.hosting(self.cluster.id, launch_type);
        let closest = why.closest.map(|(id, refusal)| control::Closest {
            container_instance_arn: self.instance(InstanceKey { cluster, id }),
            reason: reason(refusal),
            lacks: lacks.iter().map(shortage).collect(),
        });
        let error = why.fault.as_ref().map(|fault| fault.text().to_owned()).unwrap_or_default();
        control::Placement {
            instances: why.removed.values().sum(),
            filtered: filtered.collect(),
            closest,
            error,
            fargate: why.pool.is_fargate(),
            capacity_provider: why.pool.provider().unwrap_or_default().to_owned(),
            managed: why.pool.provider().and_then(|provider| self.managed(provider)),
        }
    }

    fn awaited_providers(&self, service: &ServiceRow) -> Vec<control::ManagedCapacity> {
        let waiting = self.state.live_tasks_of(service.key).filter(|task| task.instance_key().is_none());
        let providers: BTreeSet<&str> = waiting.filter_map(|task| task.capacity_provider.as_deref()).collect();
        providers.into_iter().filter_map(|provider| self.managed(provider)).collect()
    }

    /// What a provider is doing, if it has Managed Instances.
    fn managed(&self, provider: &str) -> Option<control::ManagedCapacity> {
        self.state.managed_provider(self.cluster.id, provider)?;
        let request = DescribeManagedFleetRequest { capacity_provider: provider.to_owned() }.encode_to_vec();
        let response = self.state.read(self.scope, self.now, DescribeManagedFleetRequest::PATH, &request)?.ok()?;
        let fleet = ManagedFleet::decode(response.as_slice()).ok()?;
        let count = |phase: &str| fleet.machines.iter().map(|machine| u32::from(machine.phase == phase)).sum::<u32>();
        Some(control::ManagedCapacity {
            capacity_provider: provider.to_owned(),
            launching: count("PENDING"),
            awaiting_daemons: count("REGISTERING"),
            problem: fleet.problem,
        })
    }
}

fn dependency(of: &Dependency, arns: Arns<'_>) -> control::Dependency {
    let mut told = control::Dependency {
        tasks: of.tasks,
        task_arn: arns.task(of.task),
        container: of.container.clone(),
        depends_on: of.depends_on.clone(),
        since: of.since.map(timestamp),
        reason: of.reason.clone().unwrap_or_default(),
        start_timeout: of.start_timeout,
        ..control::Dependency::default()
    };
    told.set_condition(of.condition);
    told.set_health_status(health(of.health));
    told
}

fn shortage(of: &Shortage) -> control::Shortage {
    control::Shortage { name: of.name.to_owned(), needed: of.needed, left: of.left, values: of.values.clone() }
}

const fn cause(cause: Cause) -> control::WaitCause {
    match cause {
        Cause::Time => control::WaitCause::Time,
        Cause::Agent => control::WaitCause::Agent,
        Cause::Room => control::WaitCause::Room,
        Cause::Request => control::WaitCause::Request,
        Cause::Others => control::WaitCause::Others,
    }
}

const fn leaver(why: Leaver) -> control::Leaver {
    match why {
        Leaver::Outdated => control::Leaver::Outdated,
        Leaver::Draining => control::Leaver::Draining,
        Leaver::Unhealthy => control::Leaver::Unhealthy,
        Leaver::Last => control::Leaver::Last,
    }
}

fn ending(of: &Ending) -> control::Ending {
    let mut told = control::Ending { at: of.at.map(timestamp), ..control::Ending::default() };
    let Some(decider) = of.decider else { return told };
    if let Decider::ScaledIn { deployment } | Decider::Deployment { deployment } = decider {
        told.deployment_id = Some(drydock_model::ids::deployment_id(deployment));
    }
    told.set_decider(match decider {
        Decider::User => control::Decider::User,
        Decider::ServiceDeleted => control::Decider::ServiceDeleted,
        Decider::ScaledIn { deployment: _ } => control::Decider::ScaledIn,
        Decider::Deployment { deployment: _ } => control::Decider::Deployment,
        Decider::Drained => control::Decider::Drained,
        Decider::HealthChecks => control::Decider::HealthChecks,
        Decider::Service => control::Decider::Service,
        Decider::EssentialContainer => control::Decider::EssentialContainer,
        Decider::StartFailure => control::Decider::StartFailure,
        Decider::StartDeadline => control::Decider::StartDeadline,
        Decider::StopDeadline => control::Decider::StopDeadline,
        Decider::InstanceLost => control::Decider::InstanceLost,
        Decider::InstanceDeregistered => control::Decider::InstanceDeregistered,
        Decider::Infrastructure => control::Decider::Infrastructure,
        Decider::SpotInterruption => control::Decider::SpotInterruption,
        Decider::TerminationNotice => control::Decider::TerminationNotice,
    });
    told
}
