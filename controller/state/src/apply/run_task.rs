//! RunTask, StartTask, StopTask. The placement of RunTask was decided by the leader; here it is checked that it fits.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_model::arn::Resource;
use drydock_model::capacity::{FARGATE_SPOT, items};
use drydock_model::error::Origin::{self, Aws};
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::requests::tasks as requests;
use drydock_model::requests::{check_network_mode, overrides, settled_network};
use drydock_model::resources::{Available, Needs, needs};
use drydock_model::status::{ClusterStatus, InstanceStatus, StopCode};
use drydock_model::{ebs, fargate, placement, tags};
use drydock_proto::ecs;
use prost::Message as _;

use super::lifecycle::{NewTask, Why};
use super::lookup::INACTIVE_DEFINITION;
use super::stored_only::check_volumes_are_available;
use super::{Answer, Apply};
use crate::capacity::{Capacity, WAITING_MAX};
use crate::command::{Placement, RunTask, SCHEMA_ACCOUNTS, SCHEMA_CALLS, SCHEMA_CORRECTED};
use crate::digest::digest_of;
use crate::file_systems::OUT_OF_REACH;
use crate::key::{ClusterId, TaskKey, TokenKey, TokenKind};
use crate::machines::is_in_host_mode;
use crate::outcome::{Halt, Outcome};
use crate::quotas::NO_VCPUS;
use crate::row::{ClusterRow, DefinitionRow, InstanceRow, TaskLaunch, TaskRow, TokenResult, TokenRow, list};

/// Domain of the digests of requests.
const REQUEST: u8 = 128;

/// What RunTask and StartTask have in common.
struct Launch {
    cluster: Arc<ClusterRow>,
    definition: Arc<DefinitionRow>,
    launch: Arc<TaskLaunch>,
    group: Arc<str>,
    started_by: Option<Arc<str>>,
    tags: Arc<[ecs::Tag]>,
}

pub(super) fn failure(arn: String, reason: &str) -> ecs::Failure {
    ecs::Failure { arn: Some(arn), reason: Some(reason.to_owned()), detail: None }
}

/// A Fargate task's size, overrides counted, must be one that Fargate has.
fn check_fargate_size(definition: &ecs::TaskDefinition, needs: &Needs) -> Result<(), AwsError> {
    let windows =
        definition.runtime_platform.is_some_and(|platform| fargate::is_windows(platform.operating_system_family()));
    match fargate::is_size(needs.cpu, needs.memory_mib, windows) {
        true => Ok(()),
        false => Err(AwsError::invalid_parameter(Aws, "No Fargate configuration exists for given values.")),
    }
}

impl Apply<'_> {
    pub(super) fn run_task(&mut self, run: &RunTask) -> Answer {
        let request = &run.request;
        let count = requests::run_task(request)?;
        self.check_launch_type(request.launch_type())?;
        requests::check_started_by(self.rules(), request.started_by.as_deref())?;
        let cluster = self.active_cluster(request.cluster.as_deref())?;
        let token = request.client_token.as_deref().map(|token| token_of(cluster.id, TokenKind::RunTask, token));
        let digest = digest_of_run(request);
        if let Some(known) = token.as_ref().and_then(|key| self.state.token(key)).cloned() {
            return self.answer_again(&cluster, &known, digest);
        }
        let launch_type = request.launch_type.map(|_| request.launch_type());
        let capacity = self.state.capacity_for(&cluster, launch_type, &request.capacity_provider_strategy)?;
        let launch = self.launch(cluster, capacity.launch_type, request)?;
        // The cluster's default strategy may have changed since it was placed.
        let stands = run.placements.iter().all(|placement| is_of(&capacity, placement));
        if !stands || !is_decided(&run.placements, count) {
            return Ok(Outcome::Rebind(Vec::new()));
        }
        self.check_kept_volumes(&launch, count as usize)?;
        self.check_waiting(launch.cluster.id, &run.placements)?;
        let unfit = self.unfit(&launch, is_distinct(request), &run.placements);
        if !unfit.is_empty() {
            return Ok(Outcome::Rebind(unfit));
        }
        self.check_vcpus(&launch, &run.placements)?;
        let (mut tasks, mut failures) = (Vec::new(), Vec::new());
        for placement in &run.placements {
            match placement {
                Placement::On(id) => tasks.push(self.launch_on(&launch, Some(*id), None)?),
                Placement::Provided { provider, instance } => {
                    tasks.push(self.launch_on(&launch, *instance, Some(provider))?);
                }
                Placement::Failed(failure) => failures.push(failure.clone()),
            }
        }
        if let Some(key) = token {
            let keys: Arc<[TaskKey]> = tasks.iter().map(|row| row.key).collect();
            self.state.put_token(TokenRow {
                key,
                request_digest: digest,
                expires_at: self.now.saturating_add(self.state.settings().token_retention_ms),
                result: TokenResult::Tasks(keys, failures.as_slice().into()),
            });
        }
        Ok(Outcome::Tasks(tasks, failures))
    }

    /// The answer to a RunTask whose token is known: the tasks as they are now, or a conflict.
    fn answer_again(&self, cluster: &ClusterRow, known: &TokenRow, digest: u64) -> Answer {
        let TokenResult::Tasks(keys, failures) = &known.result else {
            return Err(self.contradiction("a token of RunTask that isn't one").into());
        };
        if known.request_digest == digest {
            let tasks = keys.iter().filter_map(|key| self.state.task(*key).cloned()).collect();
            return Ok(Outcome::Tasks(tasks, failures.to_vec()));
        }
        let text = "The RunTask request could not be processed due to conflicts. The provided clientToken is already in use with a \
                    different request.";
        let mut conflict = AwsError::new(Aws, ExceptionName::Conflict, text);
        let arn = |key: &TaskKey| self.arn(Resource::Task(cluster.name.to_string(), key.to_string()));
        conflict.resource_ids = keys.iter().map(arn).collect();
        Err(conflict.into())
    }

    fn launch(
        &self,
        cluster: Arc<ClusterRow>,
        launch_type: ecs::LaunchType,
        request: &ecs::RunTaskRequest,
    ) -> Result<Launch, AwsError> {
        let definition = self.usable_definition(request.task_definition.as_deref().unwrap_or_default());
        let definition = definition.map_err(inactive_to_a_task)?;
        let document = &definition.document;
        check_volumes_are_available(document, self.schema)?;
        ebs::check(&request.volume_configurations, document, launch_type, ebs::Starter::Request)?;
        check_network_mode(document, request.network_configuration.as_ref(), launch_type)?;
        placement::check_with_definition(
            &request.placement_constraints,
            &request.placement_strategy,
            document,
            launch_type,
        )?;
        self.check_network(request.network_configuration.as_ref(), launch_type)?;
        let changes = request.overrides.clone().unwrap_or_default();
        overrides::check_names(&changes, document)?;
        self.check_overridden_roles(&changes)?;
        let platform = fargate::platform(launch_type, request.platform_version.as_deref(), document)?;
        if changes.ephemeral_storage.is_some() && launch_type != ecs::LaunchType::Fargate {
            return Err(AwsError::invalid_parameter(
                Aws,
                "ephemeralStorage is only supported by the Fargate launch type.",
            ));
        }
        let needs = needs(document, &changes);
        if launch_type == ecs::LaunchType::Fargate {
            check_fargate_size(document, &needs)?;
        }
        if self.schema >= SCHEMA_CORRECTED {
            overrides::check_result(&changes, document, &needs, launch_type, platform)?;
        }
        if self.schema >= SCHEMA_ACCOUNTS {
            overrides::check_cpu(&changes, document)?;
        }
        let launch = TaskLaunch {
            launch_type,
            platform_version: platform.map(|platform| platform.version().into()),
            needs,
            overrides: request.overrides.clone(),
            network_configuration: settled_network(request.network_configuration.as_ref()),
            enable_execute_command: request.enable_execute_command(),
            enable_ecs_managed_tags: request.enable_ecs_managed_tags(),
            placement_constraints: request.placement_constraints.clone(),
            placement_strategy: request.placement_strategy.clone(),
            volume_configurations: request.volume_configurations.clone(),
        };
        let family = || format!("family:{}", definition.key.family);
        Ok(Launch {
            cluster,
            launch: Arc::new(launch),
            group: request.group.clone().unwrap_or_else(family).into(),
            started_by: request.started_by.as_deref().map(Into::into),
            tags: task_tags(request, &definition)?,
            definition,
        })
    }

    /// The bound instances that can't take their tasks, each once: others may have come in between. What an instance
    /// says of itself may have changed, too, but that is as if it had changed right after.
    fn unfit(&self, launch: &Launch, distinct: bool, placements: &[Placement]) -> Vec<u128> {
        let (cluster, needs) = (launch.cluster.id, &launch.launch.needs);
        let doubled = |id: u128, again: bool| {
            let held = self.state.fleet(cluster).map_or(0, |fleet| fleet.on_instance(&launch.group, id));
            distinct && (again || held > 0)
        };
        let mut left: BTreeMap<u128, Available> = BTreeMap::new();
        let mut unfit = Vec::new();
        for placement in placements {
            let (Placement::On(id) | Placement::Provided { instance: Some(id), .. }) = placement else { continue };
            let row = self.state.host(cluster, launch.launch.launch_type, *id);
            let row = row.filter(|row| row.takes_tasks() && row.serves(launch.launch.launch_type));
            let row = row.filter(|row| self.is_in_reach(cluster, row, &launch.launch));
            let row = row.filter(|row| self.file_system_out_of_reach(&launch.definition.key, row).is_none());
            let doubled = doubled(*id, left.contains_key(id));
            let fits = row.is_some_and(|row| {
                let reservation = self.state.reservation_on(row, launch.launch.launch_type, needs);
                left.entry(*id).or_insert_with(|| row.remaining.clone()).take(&reservation).is_ok()
            });
            if (!fits || doubled) && !unfit.contains(id) {
                unfit.push(*id);
            }
        }
        unfit
    }

    fn check_kept_volumes(&self, launch: &Launch, count: usize) -> Result<(), AwsError> {
        if !launch.launch.volume_configurations.iter().any(ebs::is_kept) {
            return Ok(());
        }
        self.state.ask(|service| service.refuses_kept_volumes(self.state, self.scope, count)).map_or(Ok(()), Err)
    }

    /// Refuses tasks that would wait for capacity beside too many others.
    fn check_waiting(&self, cluster: ClusterId, placements: &[Placement]) -> Result<(), AwsError> {
        let waits = |placement: &&Placement| matches!(placement, Placement::Provided { instance: None, .. });
        let new = u32::try_from(placements.iter().filter(waits).count()).unwrap_or(u32::MAX);
        if new > 0 && self.state.waiting_count(cluster).saturating_add(new) > WAITING_MAX {
            return Err(AwsError::client(
                Origin::Quota,
                format!(
                    "You've reached the limit on the number of tasks in the PROVISIONING state in a cluster: {WAITING_MAX}."
                ),
            ));
        }
        Ok(())
    }

    /// Refuses tasks of Fargate that together take more than the account has left, where it has a bound.
    fn check_vcpus(&self, launch: &Launch, placements: &[Placement]) -> Result<(), AwsError> {
        if launch.launch.launch_type != ecs::LaunchType::Fargate {
            return Ok(());
        }
        // On demand without a name, and Spot.
        let mut wanted: BTreeMap<Option<&str>, u64> = BTreeMap::new();
        for placement in placements {
            let provider = match placement {
                Placement::On(_) => None,
                Placement::Provided { provider, .. } => Some(&**provider).filter(|name| *name == FARGATE_SPOT),
                Placement::Failed(_) => continue,
            };
            *wanted.entry(provider).or_default() += u64::from(launch.launch.needs.cpu);
        }
        let left = |provider| self.state.fargate_cpu_left(launch.cluster.id, provider);
        if wanted.into_iter().any(|(provider, cpu)| left(provider).is_some_and(|left| left < cpu)) {
            return Err(AwsError::client(Origin::Quota, format!("{NO_VCPUS}.")));
        }
        Ok(())
    }

    fn launch_on(
        &mut self,
        launch: &Launch,
        instance: Option<u128>,
        provider: Option<&str>,
    ) -> Result<Arc<TaskRow>, Halt> {
        self.create_task(NewTask {
            cluster: launch.cluster.id,
            instance,
            capacity_provider: provider.map(Into::into),
            definition: Arc::clone(&launch.definition),
            launch: Arc::clone(&launch.launch),
            owner: None,
            group: Arc::clone(&launch.group),
            started_by: launch.started_by.clone(),
            tags: Arc::clone(&launch.tags),
        })
    }

    /// On the instances that the caller names, without placement: one that can't take the task is a failure.
    pub(super) fn start_task(&mut self, request: &ecs::StartTaskRequest) -> Answer {
        requests::start_task(request)?;
        requests::check_started_by(self.rules(), request.started_by.as_deref())?;
        let cluster = self.active_cluster(request.cluster.as_deref())?;
        let as_run = ecs::RunTaskRequest {
            enable_ecs_managed_tags: request.enable_ecs_managed_tags,
            enable_execute_command: request.enable_execute_command,
            group: request.group.clone(),
            network_configuration: settled_network(request.network_configuration.as_ref()),
            overrides: request.overrides.clone(),
            propagate_tags: request.propagate_tags,
            started_by: request.started_by.clone(),
            tags: request.tags.clone(),
            task_definition: request.task_definition.clone(),
            volume_configurations: request.volume_configurations.clone(),
            ..ecs::RunTaskRequest::default()
        };
        let launch = self.launch(cluster, ecs::LaunchType::Ec2, &as_run)?;
        self.check_kept_volumes(&launch, request.container_instances.len())?;
        let (mut tasks, mut failures) = (Vec::new(), Vec::new());
        for text in &request.container_instances {
            let row = self.find_instance(&launch.cluster, text);
            let in_reach = row.as_ref().is_none_or(|row| self.is_in_reach(launch.cluster.id, row, &launch.launch));
            let left = row.as_ref().map(|row| self.left_on(row, &launch));
            let distant = row.as_ref().and_then(|row| self.file_system_out_of_reach(&launch.definition.key, row));
            let verdict = match distant {
                Some(id) => Err((OUT_OF_REACH, Some(self.state.whereabouts(id)))),
                None => startable(row.as_deref(), &launch, in_reach, left.as_deref()),
            };
            match verdict {
                Ok(id) => tasks.push(self.launch_on(&launch, Some(id), None)?),
                Err((reason, detail)) => {
                    failures.push(ecs::Failure { detail, ..failure(self.instance_by_id(text), reason) });
                }
            }
        }
        Ok(Outcome::Tasks(tasks, failures))
    }

    /// What an instance has left for a task that is started there by name.
    fn left_on<'r>(&self, row: &'r InstanceRow, launch: &Launch) -> Cow<'r, Available> {
        if self.schema < SCHEMA_CALLS {
            return Cow::Borrowed(&row.remaining);
        }
        self.state.left_for(&launch.launch.needs, is_in_host_mode(Some(&launch.definition)), row, &row.remaining)
    }

    /// Sets the desired status alone: stopping is the agent's. A task that is STOPPED is given back as it is.
    pub(super) fn stop_task(&mut self, request: &ecs::StopTaskRequest) -> Answer {
        requests::stop_task(request)?;
        // An INACTIVE cluster has no task: that is what is said of it.
        let cluster = self.any_cluster(request.cluster.as_deref())?;
        let row = self.find_task(&cluster, request.task.as_deref().unwrap_or_default());
        let row = row.filter(|_| cluster.status == ClusterStatus::Active);
        let row = row.ok_or_else(|| {
            AwsError::invalid_parameter(Origin::missing(&request.task()), "The referenced task was not found.")
        })?;
        if row.is_told_to_stop() {
            return Ok(Outcome::Task(row));
        }
        let reason = request.reason.as_deref().filter(|reason| !reason.is_empty()).unwrap_or("Task stopped by user");
        let why = Why { code: Some(StopCode::UserInitiated), reason, cause: None };
        Ok(Outcome::Task(self.tell_to_stop(&row, &why)?))
    }

    pub(super) fn tag_task(&mut self, row: &TaskRow, tags: Vec<ecs::Tag>) {
        let mut row = row.clone();
        row.tags = tags.into();
        self.state.put_task(row);
    }
}

/// A revision that is INACTIVE is refused to a task by another exception than to a service.
fn inactive_to_a_task(error: AwsError) -> AwsError {
    if error.message == INACTIVE_DEFINITION { AwsError::invalid_parameter(error.origin, error.message) } else { error }
}

/// Whether a placement is one that the capacity leads to.
fn is_of(capacity: &Capacity, placement: &Placement) -> bool {
    match placement {
        Placement::On(_) => capacity.strategy.is_empty(),
        Placement::Provided { provider, .. } => {
            items(&capacity.strategy).iter().any(|item| item.provider == &**provider)
        }
        Placement::Failed(_) => true,
    }
}

/// The instance's id where StartTask may start the task there, else ECS's reason and what it comes to (rule
/// 2.4). Constraints of the task definition aren't looked at: whoever names an instance has chosen it.
fn startable(
    row: Option<&InstanceRow>,
    launch: &Launch,
    in_reach: bool,
    left: Option<&Available>,
) -> Result<u128, (&'static str, Option<String>)> {
    let (row, left) = row.zip(left).ok_or(("MISSING", None))?;
    if row.status != InstanceStatus::Active {
        return Err(("INACTIVE", Some(format!("the container instance is {}", row.status))));
    }
    if row.is_managed() {
        return Err(("ATTRIBUTE", Some("only its capacity provider places tasks on a managed instance".to_owned())));
    }
    if !row.agent_connected {
        return Err(("AGENT", None));
    }
    if !in_reach {
        return Err(("LOCATION", None));
    }
    let needs = &launch.launch.needs;
    left.fits(needs).map_err(|lacking| (lacking.reason(), left.shortage(needs)))?;
    match row.missing_in_words(&launch.definition.document.requires_attributes) {
        Some(missing) => Err(("ATTRIBUTE", Some(missing))),
        None => Ok(row.key.id),
    }
}

/// Whether the leader has decided: an instance for each task, or reasons why some have none.
fn is_decided(placements: &[Placement], count: u32) -> bool {
    let placed = placements.iter().filter(|placement| !matches!(placement, Placement::Failed(_))).count();
    let count = usize::try_from(count).unwrap_or(usize::MAX);
    placed == count && placements.len() == count || placed < count && placements.len() > placed
}

fn is_distinct(request: &ecs::RunTaskRequest) -> bool {
    request
        .placement_constraints
        .iter()
        .any(|constraint| constraint.r#type() == ecs::PlacementConstraintType::DistinctInstance)
}

/// The request's tags over those of the task definition, where these are propagated.
fn task_tags(request: &ecs::RunTaskRequest, definition: &DefinitionRow) -> Result<Arc<[ecs::Tag]>, AwsError> {
    if request.propagate_tags() == ecs::PropagateTags::TaskDefinition {
        return Ok(tags::propagated(&definition.tags, &request.tags)?.into());
    }
    Ok(list(request.tags.iter().cloned()))
}

/// The key of a client token.
pub(super) fn token_of(cluster: ClusterId, kind: TokenKind, token: &str) -> TokenKey {
    TokenKey { cluster, kind, token: token.into() }
}

fn digest_of_run(request: &ecs::RunTaskRequest) -> u64 {
    let mut request = request.clone();
    request.client_token = None;
    digest_of(REQUEST, &request.encode_to_vec())
}
