//! Encoding of task rows. What a service's task shares with its revision, service and deployment isn't written again.
//!
//! A task is encoded at each change and for each snapshot, so its fields are written directly, by their numbers in `snapshot.proto`.
//! `tests/task_encoding.rs` compares the bytes with those of the generated message.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use drydock_model::status::{ContainerStatus, DesiredStatus, HealthStatus, StopCause, StopCode, TaskStatus};
use drydock_proto::{ecs, state as wire};
use prost::Message as _;

use super::Bad;
use super::encoded::EncodedRow;
use super::fields::Fields;
use super::parts::{
    attachment, binding, boxed, code, from_attachment, from_binding, from_definition_key, from_id, from_interface,
    from_needs, from_task_key, interface, need, needs, text,
};
use super::target::{from_target, target};
use crate::key::{ClusterId, DefinitionKey, ServiceKey, split};
use crate::row::{ContainerRow, TaskLaunch, TaskOwner, TaskRow, TaskTimes, list};
use crate::texts::Texts;

impl EncodedRow for TaskRow {
    const TABLE: u8 = 9;
    const HAS_FIXED: bool = true;

    fn encode(&self, buffer: &mut Vec<u8>) {
        let fields = &mut Fields(buffer);
        write_identity(fields, self);
        write_launch(fields, self);
        write_placement(fields, self);
        write_status(fields, self);
    }

    fn encode_live(&self, buffer: &mut Vec<u8>) {
        let fields = &mut Fields(buffer);
        write_identity(fields, self);
        write_placement(fields, self);
        write_status(fields, self);
    }

    fn encode_fixed(&self) -> Option<Vec<u8>> {
        let mut buffer = Vec::new();
        write_launch(&mut Fields(&mut buffer), self);
        (!buffer.is_empty()).then_some(buffer)
    }

    fn shares_fixed(&self, earlier: &Self) -> bool {
        Arc::ptr_eq(&self.launch, &earlier.launch)
    }
}

fn write_identity(fields: &mut Fields<'_>, row: &TaskRow) {
    fields.nested(1, |key| {
        let (high, low) = split(row.key.id);
        key.integer(1, row.key.cluster.0);
        key.fixed64(2, high);
        key.fixed64(3, low);
    });
    fields.integer(2, row.version);
    fields.nested(3, |definition| {
        definition.integer(1, row.definition.scope.0);
        definition.string(2, &row.definition.family);
        definition.integer(3, row.definition.revision);
    });
}

fn write_launch(fields: &mut Fields<'_>, row: &TaskRow) {
    if row.service.is_none() {
        fields.message(4, &launch(&row.launch));
    }
}

fn write_placement(fields: &mut Fields<'_>, row: &TaskRow) {
    if let Some(owner) = row.service {
        fields.optional_integer(5, Some(owner.service.number));
        fields.integer(6, owner.deployment);
        fields.integer(7, owner.revision);
    } else {
        fields.string(8, &row.group);
        fields.optional_string(9, row.started_by.as_deref());
    }
    if let Some((high, low)) = row.instance.map(split) {
        fields.nested(10, |instance| {
            instance.fixed64(1, high);
            instance.fixed64(2, low);
        });
    }
    fields.optional_string(11, row.availability_zone.as_deref());
    for gpu in row.gpus() {
        fields.optional_string(12, Some(&**gpu));
    }
}

fn write_status(fields: &mut Fields<'_>, row: &TaskRow) {
    fields.integer(13, row.last_status.code());
    fields.integer(14, row.desired_status.code());
    fields.integer(15, row.health.code());
    fields.optional_integer(16, row.health_since);
    fields.optional_integer(17, row.stop_code.map(StopCode::code));
    fields.optional_string(18, row.stopped_reason.as_deref().map(String::as_str));
    fields.integer(19, row.report_sequence);
    fields.integer(20, row.times.created_at);
    fields.optional_integer(21, row.times.connectivity_at);
    fields.optional_integer(22, row.times.pull_started_at);
    fields.optional_integer(23, row.times.pull_stopped_at);
    fields.optional_integer(24, row.times.started_at);
    fields.optional_integer(25, row.times.stopping_at);
    fields.optional_integer(26, row.times.execution_stopped_at);
    fields.optional_integer(27, row.times.stopped_at);
    fields.integer(28, row.times.status_since);
    row.containers.iter().for_each(|container| fields.nested(29, |fields| write_container(fields, container)));
    row.attachments.iter().for_each(|row| fields.message(30, &attachment(row)));
    fields.optional_integer(31, row.deadline);
    row.tags.iter().for_each(|tag| fields.message(32, tag));
    fields.optional_integer(40, row.protected_until);
    fields.optional_string(41, row.capacity_provider.as_deref());
    fields.optional_integer(42, row.hosted_by.map(|cluster| cluster.0));
    fields.optional_fixed32(43, row.private_ipv4.map(Ipv4Addr::to_bits));
    fields.optional_integer(44, row.stop_cause.map(StopCause::code));
    row.targets.iter().for_each(|row| fields.message(45, &target(row)));
    fields.integer(46, row.is_unreserved);
}

fn write_container(fields: &mut Fields<'_>, row: &ContainerRow) {
    fields.integer(1, row.last_status.code());
    // Protobuf extends the sign of an `int32` to 64 bits.
    fields.optional_integer(2, row.exit_code.map(|code| i64::from(code).cast_unsigned()));
    fields.optional_string(3, row.reason.as_deref());
    fields.optional_string(4, row.runtime_id.as_deref());
    fields.optional_string(5, row.image_digest.as_deref());
    fields.integer(6, row.health.code());
    row.network_bindings.iter().for_each(|row| fields.message(7, &binding(row)));
    row.network_interfaces.iter().for_each(|row| fields.message(8, &interface(row)));
    fields.integer(9, row.restart_count);
}

/// What decoded tasks share, so that a state costs no more memory after an import than before the export.
#[derive(Debug, Default)]
pub struct Launches {
    launches: BTreeMap<Vec<u8>, Arc<TaskLaunch>>,
    texts: Texts,
    /// What the last task of a service had from its service and definition: mostly the next one has the same.
    last: Option<(TaskOwner, wire::DefinitionKey, DefinitionKey, Shared)>,
}

impl Launches {
    fn launch(&mut self, message: wire::TaskLaunch) -> Result<Arc<TaskLaunch>, Bad> {
        let bytes = message.encode_to_vec();
        if let Some(known) = self.launches.get(&bytes) {
            return Ok(Arc::clone(known));
        }
        let made = Arc::new(from_launch(message)?);
        self.launches.insert(bytes, Arc::clone(&made));
        Ok(made)
    }

    fn of_service(
        &mut self,
        state: &impl EarlierRows,
        owner: TaskOwner,
        named: wire::DefinitionKey,
    ) -> Result<(DefinitionKey, Shared), Bad> {
        let last = self.last.take().filter(|(of, name, ..)| (of, name) == (&owner, &named));
        let (.., definition, shared) = match last {
            Some(last) => self.last.insert(last),
            None => {
                let (definition, shared) = (
                    definition_of(state, named.clone())?,
                    need(state.shared_by(owner), "service, deployment, task set or revision of a task")?,
                );
                self.last.insert((owner, named, definition, shared))
            }
        };
        Ok((definition.clone(), shared.clone()))
    }

    /// The row of a task; `state` holds the rows of all other tables already.
    pub fn task(&mut self, state: &impl EarlierRows, row: wire::TaskRow) -> Result<TaskRow, Bad> {
        let key = from_task_key(&need(row.key, "key of a task")?);
        let named = need(row.definition, "definition of a task")?;
        let owner = row.service.map(|number| TaskOwner {
            service: ServiceKey { cluster: key.cluster, number },
            deployment: row.deployment,
            revision: row.revision,
        });
        let (definition, (launch, group, started_by)) = match owner {
            Some(owner) => self.of_service(state, owner, named)?,
            None => {
                let definition = definition_of(state, named)?;
                let launch = self.launch(*need(row.launch, "launch of a task")?)?;
                let started_by = row.started_by.map(|text| self.texts.share(&text));
                (definition, (launch, self.texts.share(&row.group), started_by))
            }
        };
        Ok(TaskRow {
            key,
            version: row.version,
            definition,
            launch,
            service: owner,
            group,
            started_by,
            capacity_provider: row.capacity_provider.map(|name| self.texts.share(&name)),
            instance: row.instance.as_ref().map(from_id),
            hosted_by: row.hosted_by.map(ClusterId),
            availability_zone: row.availability_zone.map(|zone| self.texts.share(&zone)),
            gpus: (!row.gpus.is_empty()).then(|| Arc::new(row.gpus.into_iter().map(Into::into).collect())),
            last_status: code("task status", row.last_status, TaskStatus::from_code)?,
            desired_status: code("desired status", row.desired_status, DesiredStatus::from_code)?,
            health: code("health status", row.health, HealthStatus::from_code)?,
            health_since: row.health_since,
            stop_code: row.stop_code.map(|number| code("stop code", number, StopCode::from_code)).transpose()?,
            stop_cause: row.stop_cause.map(|number| code("stop cause", number, StopCause::from_code)).transpose()?,
            stopped_reason: row.stopped_reason.map(Arc::new),
            report_sequence: row.report_sequence,
            times: TaskTimes {
                created_at: row.created_at,
                connectivity_at: row.connectivity_at,
                pull_started_at: row.pull_started_at,
                pull_stopped_at: row.pull_stopped_at,
                started_at: row.started_at,
                stopping_at: row.stopping_at,
                execution_stopped_at: row.execution_stopped_at,
                stopped_at: row.stopped_at,
                status_since: row.status_since,
            },
            containers: row
                .containers
                .into_iter()
                .map(|row| from_container(row, &mut self.texts))
                .collect::<Result<_, _>>()?,
            attachments: list(row.attachments.into_iter().map(from_attachment)),
            targets: list(row.targets.into_iter().map(from_target).collect::<Result<Vec<_>, _>>()?),
            tags: list(row.tags),
            deadline: row.deadline,
            protected_until: row.protected_until,
            is_unreserved: row.is_unreserved,
            private_ipv4: row.private_ipv4.map(Ipv4Addr::from_bits),
        })
    }
}

/// What a service's tasks have in common: their launch, their group, and who has started them.
pub type Shared = (Arc<TaskLaunch>, Arc<str>, Option<Arc<str>>);

/// The rows that a snapshot has before its tasks.
pub trait EarlierRows {
    /// The stored copy of a definition's key.
    fn definition_key(&self, key: &DefinitionKey) -> Option<DefinitionKey>;

    /// `None` if the service, the deployment or task set, or the revision is missing.
    fn shared_by(&self, owner: TaskOwner) -> Option<Shared>;
}

fn definition_of(state: &impl EarlierRows, named: wire::DefinitionKey) -> Result<DefinitionKey, Bad> {
    need(state.definition_key(&from_definition_key(named)), "task definition of a task")
}

pub(super) fn launch(launch: &TaskLaunch) -> wire::TaskLaunch {
    wire::TaskLaunch {
        launch_type: launch.launch_type as i32,
        platform_version: text(launch.platform_version.as_deref()),
        needs: Some(needs(&launch.needs)),
        overrides: launch.overrides.clone(),
        network_configuration: launch.network_configuration.clone(),
        enable_execute_command: launch.enable_execute_command,
        enable_ecs_managed_tags: launch.enable_ecs_managed_tags,
        placement_constraints: launch.placement_constraints.clone(),
        placement_strategy: launch.placement_strategy.clone(),
        volume_configurations: launch.volume_configurations.clone(),
    }
}

pub(super) fn from_launch(launch: wire::TaskLaunch) -> Result<TaskLaunch, Bad> {
    Ok(TaskLaunch {
        launch_type: ecs::LaunchType::try_from(launch.launch_type)
            .map_err(|_| Bad::unknown("launch type", launch.launch_type))?,
        platform_version: boxed(launch.platform_version),
        needs: from_needs(&need(launch.needs, "needs of a launch")?)?,
        overrides: launch.overrides,
        network_configuration: launch.network_configuration,
        enable_execute_command: launch.enable_execute_command,
        enable_ecs_managed_tags: launch.enable_ecs_managed_tags,
        placement_constraints: launch.placement_constraints,
        placement_strategy: launch.placement_strategy,
        volume_configurations: launch.volume_configurations,
    })
}

fn from_container(row: wire::Container, texts: &mut Texts) -> Result<ContainerRow, Bad> {
    Ok(ContainerRow {
        last_status: code("container status", row.last_status, ContainerStatus::from_code)?,
        exit_code: row.exit_code,
        reason: boxed(row.reason),
        runtime_id: boxed(row.runtime_id),
        image_digest: row.image_digest.map(|digest| texts.share(&digest)),
        health: code("health status", row.health, HealthStatus::from_code)?,
        network_bindings: row.network_bindings.into_iter().map(from_binding).collect::<Result<_, _>>()?,
        network_interfaces: row.network_interfaces.into_iter().map(from_interface).collect(),
        restart_count: row.restart_count,
    })
}
