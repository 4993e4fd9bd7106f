//! How a task begins, is told to stop, and ends (rule 2.1): resources are taken once and given back once.

use std::sync::Arc;

use drydock_model::status::{ContainerStatus, DesiredStatus, HealthStatus, StopCause, StopCode, TaskStatus};
use drydock_proto::ecs;

use super::Apply;
use crate::command::SCHEMA_CORRECTED;
use crate::event::EventKind;
use crate::key::{ClusterId, InstanceKey, Key, Millis};
use crate::outcome::Halt;
use crate::row::{
    AttachmentRow, ContainerRow, DefinitionRow, InstanceRow, Interface, TaskLaunch, TaskOwner, TaskRow, TaskTimes, list,
};
use crate::subnets::subnet_at;

/// What a new task is made from.
pub(super) struct NewTask {
    pub(super) cluster: ClusterId,
    /// None where the task waits for an instance of its capacity provider.
    pub(super) instance: Option<u128>,
    pub(super) capacity_provider: Option<Arc<str>>,
    pub(super) definition: Arc<DefinitionRow>,
    pub(super) launch: Arc<TaskLaunch>,
    pub(super) owner: Option<TaskOwner>,
    pub(super) group: Arc<str>,
    pub(super) started_by: Option<Arc<str>>,
    pub(super) tags: Arc<[ecs::Tag]>,
}

/// Why and in what words a task stops.
pub(super) struct Why<'a> {
    pub(super) code: Option<StopCode>,
    pub(super) reason: &'a str,
    pub(super) cause: Option<StopCause>,
}

impl Apply<'_> {
    fn instance_of(&self, key: InstanceKey) -> Result<InstanceRow, Halt> {
        let row =
            self.state.instance(key).ok_or_else(|| self.contradiction("a task on an instance that isn't there"))?;
        Ok((**row).clone())
    }

    /// Emits "ECS Container Instance State Change"; a host that serves Fargate alone is none.
    pub(super) fn emit_instance(&mut self, instance: Arc<InstanceRow>) -> Result<(), Halt> {
        if !instance.is_container_instance() {
            return Ok(());
        }
        let counts = self.state.instance_counts(instance.key);
        let cluster = instance.key.cluster;
        self.emit(cluster, EventKind::Instance { instance, running: counts.running, pending: counts.pending })
    }

    /// Emits "ECS Task State Change".
    fn emit_task(&mut self, task: Arc<TaskRow>) -> Result<(), Halt> {
        let definition = self.state.definition(&task.definition).cloned();
        let definition = definition.ok_or_else(|| self.contradiction("a task of no task definition"))?;
        self.emit(task.key.cluster, EventKind::Task { task, definition })
    }

    /// Puts a task that has changed visibly: its version grows, its owner is told. Its instance isn't marked: whom that
    /// concerns finds it by the task, and mustn't take it for one that has changed itself.
    pub(super) fn put_changed_task(&mut self, mut row: TaskRow) -> Result<Arc<TaskRow>, Halt> {
        row.version += 1;
        let row = self.state.put_task(row);
        self.mark_task(&row);
        self.emit_task(Arc::clone(&row))?;
        Ok(row)
    }

    fn mark_task(&mut self, row: &TaskRow) {
        self.mark(Key::Task(row.key));
        if let Some(owner) = row.service {
            self.mark(Key::Service(owner.service));
        }
    }

    /// Makes a task: bound to an instance that was found to have room, or waiting for one.
    pub(super) fn create_task(&mut self, new: NewTask) -> Result<Arc<TaskRow>, Halt> {
        let (instance, row) = (new.instance, self.unbound_task(new));
        match instance {
            Some(instance) => self.bind(row, instance),
            None => self.put_changed_task(row),
        }
    }

    /// The row of a new task, which isn't stored yet.
    pub(super) fn unbound_task(&mut self, new: NewTask) -> TaskRow {
        let now = self.now;
        let key = self.new_task_key(new.cluster);
        let attachments = list(self.network_interface(&new));
        if let Some(located) = self.state.located(new.cluster, new.launch.network_configuration.as_ref()) {
            self.state.remember(new.cluster, &located);
        }
        TaskRow {
            key,
            version: 0,
            definition: new.definition.key.clone(),
            launch: new.launch,
            service: new.owner,
            group: new.group,
            started_by: new.started_by,
            capacity_provider: new.capacity_provider,
            instance: None,
            hosted_by: None,
            availability_zone: None,
            gpus: None,
            last_status: TaskStatus::Provisioning,
            desired_status: DesiredStatus::Running,
            health: HealthStatus::Unknown,
            health_since: None,
            stop_code: None,
            stop_cause: None,
            stopped_reason: None,
            report_sequence: 0,
            times: TaskTimes { created_at: now, status_since: now, ..TaskTimes::default() },
            containers: Arc::default(),
            attachments,
            targets: Arc::default(),
            private_ipv4: None,
            tags: new.tags,
            deadline: Some(now.saturating_add(self.state.settings().task_provision_limit_ms)),
            protected_until: None,
            is_unreserved: false,
        }
    }

    /// The network interface of a task in awsvpc mode (rule 2.5). In which subnet it is, the task's instance
    /// decides.
    fn network_interface(&mut self, new: &NewTask) -> Option<AttachmentRow> {
        let awsvpc = new.definition.document.network_mode() == ecs::NetworkMode::Awsvpc;
        awsvpc.then(|| AttachmentRow::precreated(&self.ids.uuid()))
    }

    /// Whether an instance serves the zone of one of the subnets that a task may be in.
    pub(super) fn is_in_reach(&self, cluster: ClusterId, instance: &InstanceRow, launch: &TaskLaunch) -> bool {
        let located = self.state.located(cluster, launch.network_configuration.as_ref());
        located.is_none_or(|located| subnet_at(&located, self.state.zone_for(cluster, instance).as_ref()).is_some())
            || !self.state.zones_served(cluster, instance, launch).is_empty()
    }

    /// Puts a task on an instance that was found to have room for it.
    pub(super) fn bind(&mut self, mut row: TaskRow, instance: u128) -> Result<Arc<TaskRow>, Halt> {
        let cluster = self.state.hosting(row.key.cluster, row.launch.launch_type);
        let key = InstanceKey { cluster, id: instance };
        let host = self.state.instance(key);
        row.is_unreserved = host.is_some_and(|host| self.state.takes_any_size(host, row.launch.launch_type));
        // The task's id is random, and the same on each replica.
        let [zone_choice, ..] = row.key.id.to_be_bytes();
        self.bind_to(row, key, zone_choice)
    }

    /// Like [`Self::bind`], for an instance of any cluster. A task that already has an address keeps that address if it is free.
    /// `zone_choice` chooses among the zones that the host serves, where 0 prefers the host's own.
    pub(super) fn bind_to(
        &mut self,
        mut row: TaskRow,
        host: InstanceKey,
        zone_choice: u8,
    ) -> Result<Arc<TaskRow>, Halt> {
        row.hosted_by = Some(host.cluster).filter(|cluster| *cluster != row.key.cluster);
        let mut instance = self.instance_of(host)?;
        let taken = instance.remaining.take(&row.reservation());
        let gpus = taken.map_err(|lacking| self.contradiction(format!("no room for a checked task: {lacking}")))?;
        instance.version += 1;
        instance.changed_at = self.index;
        self.settle_file_systems(&row.definition, &mut instance);
        row.instance = Some(instance.key.id);
        let zones = self.state.zones_served(row.key.cluster, &instance, &row.launch);
        let zone = zones.get(usize::from(zone_choice) % zones.len().max(1)).cloned();
        let example = self.state.example_of_zone(host).unwrap_or(&instance);
        row.availability_zone = zone.or_else(|| self.state.zone_for(row.key.cluster, example));
        row.gpus = (!gpus.is_empty()).then(|| Arc::new(gpus.into_vec()));
        let full = self.give_address(&mut row);
        if full.is_some() && self.schema >= SCHEMA_CORRECTED {
            row.attachments = row.attachments.iter().map(AttachmentRow::failed).collect();
        }
        row.times.connectivity_at = Some(self.now);
        let definition = self.state.definition(&row.definition);
        if definition.is_some_and(|row| row.document.network_mode() != ecs::NetworkMode::Awsvpc) {
            row.last_status = TaskStatus::Pending;
            row.times.status_since = self.now;
        }
        let limit =
            self.state.settings().task_start_limit_ms + self.asked_for(&row, |container| container.start_timeout);
        row.deadline = Some(self.now.saturating_add(limit));
        let instance = self.state.put_instance(instance);
        let row = self.put_changed_task(row)?;
        self.emit_instance(instance)?;
        if let Some(reason) = full {
            self.end_task(&row, &Why { code: Some(StopCode::TaskFailedToStart), reason: &reason, cause: None }, None)?;
        }
        Ok(row)
    }

    /// Gives a task in awsvpc mode its address: of the subnet that it is in there. Returns why it has none.
    fn give_address(&mut self, row: &mut TaskRow) -> Option<String> {
        let wanted = row.private_ipv4.take();
        if row.attachments.is_empty() {
            return None;
        }
        let network = row.launch.network_configuration.as_ref();
        let located = self.state.located(row.key.cluster, network)?;
        let subnet = subnet_at(&located, row.availability_zone.as_ref())?;
        let scope = self.state.cluster(row.key.cluster)?.scope;
        let zone = located.iter().find(|(id, _)| id == subnet).map(|(_, zone)| zone)?;
        row.attachments = row.attachments.iter().map(|attachment| attachment.placed_in(subnet)).collect();
        // The task's id is random, and the same on each replica.
        let range = self.state.settle_range(scope, subnet, zone, row.key.id >> 64);
        let offset = wanted.and_then(|address| address.to_bits().checked_sub(range.usable().0.to_bits()));
        let Some(private_ipv4) = self.state.free_address(range, offset.map_or(row.key.id, u128::from)) else {
            let public = network.and_then(|all| all.awsvpc_configuration.as_ref()).map(|vpc| vpc.assign_public_ip());
            let public = if public == Some(ecs::AssignPublicIp::Enabled) { "enabled" } else { "disabled" };
            return Some(format!(
                "Unexpected EC2 error while attempting to Create Network Interface with public IP assignment {public} in \
                 subnet '{subnet}': InsufficientFreeAddressesInSubnet"
            ));
        };
        if self.state.counters.vpc == 0 {
            self.state.counters.vpc = u64::try_from(row.key.id & u128::from(u64::MAX)).unwrap_or_default().max(1);
        }
        let region = self.state.scope(scope).map(|scope| scope.region.clone()).unwrap_or_default();
        let interface = Interface { private_ipv4, number: row.key.id, region: &region };
        row.private_ipv4 = Some(private_ipv4);
        row.attachments = row.attachments.iter().map(|attachment| attachment.placed(subnet, &interface)).collect();
        None
    }

    /// Tells a task to stop: its desired status changes, the rest is its agent's. One that no agent has taken up ends at
    /// once where its instance is away. A task that is told already isn't told again.
    pub(super) fn tell_to_stop(&mut self, task: &TaskRow, why: &Why<'_>) -> Result<Arc<TaskRow>, Halt> {
        let never_taken_up = task.report_sequence == 0 && task.last_status < TaskStatus::Activating;
        let away = task.instance_key().and_then(|key| self.state.instance(key)).is_none_or(|row| !row.agent_connected);
        if never_taken_up && away {
            return self.end_task(task, why, None);
        }
        let mut row = task.clone();
        self.begin_stop(&mut row, why, self.now);
        self.touch_manifest(&row)?;
        self.note_registration(task, &row);
        self.put_changed_task(row)
    }

    /// Sets all that goes with a desired status of STOPPED; the first reason stays.
    pub(super) fn begin_stop(&mut self, row: &mut TaskRow, why: &Why<'_>, at: Millis) {
        row.desired_status = DesiredStatus::Stopped;
        row.stop_cause = row.stop_cause.or(why.cause.filter(|_| row.stop_code.is_none()));
        row.stop_code = row.stop_code.or(why.code);
        if row.stopped_reason.is_none() && !why.reason.is_empty() {
            row.stopped_reason = Some(Arc::new(why.reason.to_owned()));
        }
        row.times.stopping_at = row.times.stopping_at.or(Some(at));
        let asked = self.asked_for(row, |container| container.stop_timeout) + self.drain_ms(row);
        let limit = self.state.settings().task_stop_limit_ms + asked;
        row.deadline = Some(self.now.saturating_add(limit));
        row.protected_until = None;
    }

    /// What the containers of a task may take by a timeout of theirs, in milliseconds: one after another, at worst.
    fn asked_for(&self, row: &TaskRow, timeout: fn(&ecs::ContainerDefinition) -> Option<i32>) -> Millis {
        let definition = self.state.definition(&row.definition).filter(|_| self.schema >= SCHEMA_CORRECTED);
        let containers = definition.into_iter().flat_map(|row| &row.document.container_definitions);
        let seconds = containers.filter_map(timeout).filter_map(|seconds| Millis::try_from(seconds).ok());
        seconds.sum::<Millis>().saturating_mul(1_000)
    }

    /// The manifest of the task's instance has changed.
    pub(super) fn touch_manifest(&mut self, task: &TaskRow) -> Result<(), Halt> {
        if let Some(key) = task.instance_key() {
            let mut instance = self.instance_of(key)?;
            instance.changed_at = self.index;
            self.state.put_instance(instance);
        }
        Ok(())
    }

    /// Ends a task: STOPPED, its resources given back. Must not be called for one that is STOPPED.
    pub(super) fn end_task(&mut self, task: &TaskRow, why: &Why<'_>, at: Option<Millis>) -> Result<Arc<TaskRow>, Halt> {
        let mut row = task.clone();
        let at = at.unwrap_or(self.now);
        self.begin_stop(&mut row, why, at);
        row.last_status = TaskStatus::Stopped;
        row.times.status_since = self.now;
        row.times.execution_stopped_at = row.times.execution_stopped_at.or(Some(at));
        row.times.stopped_at = Some(at);
        row.deadline = Some(self.now.saturating_add(self.state.settings().stopped_task_retention_ms));
        row.private_ipv4 = None;
        self.note_registration(task, &row);
        if row.containers.iter().any(|container| container.last_status != ContainerStatus::Stopped) {
            let stopped = |row: &ContainerRow| ContainerRow { last_status: ContainerStatus::Stopped, ..row.clone() };
            row.containers = row.containers.iter().map(stopped).collect();
        }
        if row.attachments.iter().any(|attachment| attachment.is_there()) {
            row.attachments = row.attachments.iter().map(AttachmentRow::deleted).collect();
        }
        let instance = self.release(&row)?;
        let row = self.put_changed_task(row)?;
        if let Some(instance) = instance {
            self.emit_instance(Arc::clone(&instance))?;
            self.dismiss_emptied(&instance)?;
        }
        Ok(row)
    }

    fn release(&mut self, task: &TaskRow) -> Result<Option<Arc<InstanceRow>>, Halt> {
        let Some(key) = task.instance_key() else { return Ok(None) };
        let mut instance = self.instance_of(key)?;
        instance
            .remaining
            .give_back(&instance.registered, &task.reservation(), task.gpus())
            .map_err(|error| self.contradiction(format!("task {}: {error}", task.key)))?;
        instance.version += 1;
        instance.changed_at = self.index;
        Ok(Some(self.state.put_instance(instance)))
    }
}
