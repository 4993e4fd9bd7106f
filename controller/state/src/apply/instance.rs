//! Container instances: registration, sessions, draining, deregistration (rule 2.4).

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_model::arn::{Resource, short_name};
use drydock_model::capacity::Serves;
use drydock_model::error::AwsError;
use drydock_model::error::Origin::{self, Aws, Gap};
use drydock_model::requests::container_instances as requests;
use drydock_model::resources::{Available, Needs};
use drydock_model::status::{InstanceStatus, StopCause, StopCode};
use drydock_model::tags;
use drydock_proto::ecs;

use super::lifecycle::Why;
use super::lookup::hex_id;
use super::run_task::failure;
use super::{Answer, Apply};
use crate::command::{RegisterInstance, SCHEMA_CALLS, SCHEMA_CORRECTED, SCHEMA_KEPT_DATA};
use crate::key::{ClusterId, InstanceKey, Key};
use crate::outcome::{Halt, Outcome};
use crate::row::{API_RUNTIME, InstanceInfo, InstanceRow};

/// Characters of an instance's token, of its versions and of its runtime's name.
const TEXT_CHARS_MAX: usize = 255;

fn check_registration(register: &RegisterInstance) -> Result<(), AwsError> {
    if register.runtime == API_RUNTIME {
        return Err(AwsError::invalid_parameter(Gap, "An agent's runtime must have another name."));
    }
    check_texts_and_capacity(register)
}

fn check_texts_and_capacity(register: &RegisterInstance) -> Result<(), AwsError> {
    let texts = [
        &register.token,
        &register.runtime,
        &register.agent_version,
        &register.docker_version,
        &register.ec2_instance_id,
        &register.capacity_provider,
    ];
    if register.token.is_empty() || texts.iter().any(|text| text.chars().count() > TEXT_CHARS_MAX) {
        let text = format!("An instance's token must not be empty, and no text of it longer than {TEXT_CHARS_MAX}.");
        return Err(AwsError::invalid_parameter(Gap, text));
    }
    if register.capacity.cpu == 0 || register.capacity.memory_mib == 0 {
        return Err(AwsError::invalid_parameter(Gap, "An instance must have CPU and memory."));
    }
    if register.attributes.iter().any(|attribute| attribute.name.as_deref().is_none_or(str::is_empty)) {
        return Err(AwsError::invalid_parameter(Gap, "An attribute must have a name."));
    }
    tags::check(&register.tags)
}

fn info(register: &RegisterInstance) -> InstanceInfo {
    let some = |text: &str| (!text.is_empty()).then(|| text.into());
    let attribute = |attribute: &ecs::Attribute| {
        let value = attribute.value.as_deref().map(Into::into);
        (attribute.name.as_deref().unwrap_or_default().into(), value)
    };
    InstanceInfo {
        token: register.token.as_str().into(),
        ec2_instance_id: some(&register.ec2_instance_id),
        attributes: register.attributes.iter().map(attribute).collect(),
        put: BTreeMap::new(),
        runtime: register.runtime.as_str().into(),
        agent_version: register.agent_version.as_str().into(),
        docker_version: some(&register.docker_version),
        serves: register.serves,
        capacity_provider: (!register.capacity_provider.is_empty()).then(|| register.capacity_provider.as_str().into()),
        agent_hash: None,
    }
}

/// What only a registration over ECS's API tells.
#[derive(Default)]
pub(super) struct Registered {
    /// The commit that the agent was built from.
    pub(super) agent_hash: Option<String>,
}

impl Registered {
    fn with(self, info: InstanceInfo) -> InstanceInfo {
        InstanceInfo { agent_hash: self.agent_hash.map(String::into_boxed_str), ..info }
    }
}

/// What requests put stays.
fn info_again(register: &RegisterInstance, known: &InstanceInfo) -> InstanceInfo {
    let mut info = info(register);
    info.attributes.extend(known.put.clone());
    info.put.clone_from(&known.put);
    info
}

impl Apply<'_> {
    /// Registers and connects. A known token is the same instance again, with what it says of itself now; after
    /// deregistration it is a new one.
    pub(super) fn register_instance(&mut self, register: &RegisterInstance) -> Answer {
        check_registration(register)?;
        self.state.check_machine(self.scope, register)?;
        self.register(register, Registered::default())
    }

    /// As [`Self::register_instance`], also for one that registers over ECS's API.
    pub(super) fn register(&mut self, register: &RegisterInstance, more: Registered) -> Answer {
        check_texts_and_capacity(register)?;
        if register.serves == Serves::Fargate && !register.capacity_provider.is_empty() {
            let text = "Only a container instance can be of a capacity provider: this host serves Fargate alone.";
            return Err(AwsError::invalid_parameter(Gap, text).into());
        }
        if !register.capacity_provider.is_empty()
            && self.provider_by_name(&register.capacity_provider)?.managed().is_some()
        {
            let text = "An agent can't join a provider of Managed Instances, which launches its own instances.";
            return Err(AwsError::invalid_parameter(Gap, text).into());
        }
        let cluster = self.cluster_to_join(&register.cluster)?;
        let known = self.state.instance_by_token(cluster.id, &register.token).cloned();
        let of_group =
            self.state.ask(|service| service.provider_of_machine(self.state, self.scope, &register.ec2_instance_id));
        let whole = |info: InstanceInfo| {
            Arc::new(more.with(InstanceInfo { capacity_provider: info.capacity_provider.clone().or(of_group), ..info }))
        };
        let row = match known {
            Some(row) => InstanceRow {
                info: whole(self.with_known_data(&row, info_again(register, &row.info))),
                registered: register.capacity.clone(),
                remaining: self.remaining_after(&row, &register.capacity)?,
                tags: if register.tags.is_empty() { row.tags.clone() } else { register.tags.as_slice().into() },
                ..(*row).clone()
            },
            None => InstanceRow {
                key: self.check_instances(cluster.id, register.serves).map(|()| self.new_instance_key(cluster.id))?,
                version: 0,
                status: InstanceStatus::Active,
                info: self.with_managed_mark(cluster.id, whole(info(register))),
                registered: register.capacity.clone(),
                remaining: register.capacity.clone(),
                agent_connected: false,
                connected_at: self.now,
                disconnected_at: None,
                lost_at: None,
                registered_at: self.now,
                changed_at: self.index,
                reap_at: None,
                tags: register.tags.as_slice().into(),
            },
        };
        self.mark(Key::Cluster(cluster.id));
        Ok(Outcome::Instance(self.connect(row)?))
    }

    /// Hosts that serve Fargate alone are no container instances, and have no quota.
    fn check_instances(&self, cluster: ClusterId, serves: Serves) -> Result<(), AwsError> {
        let most = self.state.settings().instances_a_cluster;
        if !serves.ec2() || u64::from(self.state.cluster_counts(cluster).registered_instances) < most {
            return Ok(());
        }
        Err(AwsError::client(
            Origin::Quota,
            format!("You've reached the limit on the number of container instances in a cluster: {most}."),
        ))
    }

    /// What the tasks of an instance leave of a new capacity.
    fn remaining_after(&self, row: &InstanceRow, capacity: &Available) -> Result<Available, AwsError> {
        let too_small = || AwsError::client(Gap, "The container instance has less than its tasks hold.");
        let mut remaining = capacity.clone();
        for task in self.state.live_tasks_on(row.key) {
            let needs = Needs { gpus: 0, ..task.reservation().into_owned() };
            remaining.take(&needs).map_err(|_| too_small())?;
            if !task.gpus().iter().all(|gpu| remaining.gpus.contains(gpu)) {
                return Err(too_small());
            }
            remaining.gpus = remaining.gpus.iter().filter(|gpu| !task.gpus().contains(gpu)).cloned().collect();
        }
        Ok(remaining)
    }

    fn connect(&mut self, mut row: InstanceRow) -> Result<Arc<InstanceRow>, Halt> {
        row.agent_connected = true;
        row.connected_at = self.now;
        row.disconnected_at = None;
        row.lost_at = None;
        self.put_changed_instance(row)
    }

    /// Puts an instance that has changed visibly.
    pub(super) fn put_changed_instance(&mut self, mut row: InstanceRow) -> Result<Arc<InstanceRow>, Halt> {
        row.version += 1;
        let row = self.state.put_instance(row);
        self.mark(Key::Instance(row.key));
        self.emit_instance(Arc::clone(&row))?;
        Ok(row)
    }

    /// Puts an instance that its Auto Scaling group has changed.
    pub fn follow_machine(&mut self, row: InstanceRow) -> Result<(), Halt> {
        self.mark_services_on(row.key);
        self.mark(Key::Cluster(row.key.cluster));
        self.put_changed_instance(row).map(drop)
    }

    fn registered(&self, key: InstanceKey) -> Result<Arc<InstanceRow>, AwsError> {
        let row = self.state.instance(key).filter(|row| row.status != InstanceStatus::Inactive);
        row.cloned().ok_or_else(|| requests::not_found(&key.to_string()))
    }

    /// A session began. One that replaces another changes nothing but its time.
    pub(super) fn instance_connected(&mut self, key: InstanceKey) -> Answer {
        let row = self.registered(key)?;
        if row.agent_connected {
            let mut row = (*row).clone();
            row.connected_at = self.now;
            return Ok(Outcome::Instance(self.state.put_instance(row)));
        }
        Ok(Outcome::Instance(self.connect((*row).clone())?))
    }

    /// A session ended, or its deadline passed: nothing new is placed there, and the time begins to run after which its
    /// tasks are lost.
    pub(super) fn instance_disconnected(&mut self, key: InstanceKey) -> Answer {
        let row = self.registered(key)?;
        if !row.agent_connected {
            return Ok(Outcome::Instance(row));
        }
        let mut row = (*row).clone();
        row.agent_connected = false;
        row.disconnected_at = Some(self.now);
        row.lost_at = Some(self.now.saturating_add(self.state.settings().instance_lost_after_ms));
        Ok(Outcome::Instance(self.put_changed_instance(row)?))
    }

    /// By force its tasks are orphans: they are declared STOPPED here, whatever goes on on the machine.
    pub fn deregister_instance(&mut self, request: &ecs::DeregisterContainerInstanceRequest) -> Answer {
        requests::deregister_container_instance(request)?;
        let cluster = self.active_cluster(request.cluster.as_deref())?;
        let named = request.container_instance();
        let row = self.find_instance(&cluster, named).or_else(|| self.find_fargate_host(cluster.id, named));
        let row = row.ok_or_else(|| requests::none_to_deregister(named))?;
        if row.status == InstanceStatus::Inactive && self.schema >= crate::command::SCHEMA_FAIR_STORES {
            return Ok(Outcome::Instance(row));
        }
        let row = self.registered(row.key).map_err(|_| requests::none_to_deregister(named))?;
        let tasks: Vec<_> = self.state.live_tasks_on(row.key).cloned().collect();
        if !tasks.is_empty() && !request.force() {
            return Err(AwsError::invalid_parameter(Aws, "Found running tasks on the instance.").into());
        }
        let arn = self.arn(Resource::ContainerInstance(cluster.name.to_string(), row.key.to_string()));
        let reason = format!("Container instance {arn} was deregistered");
        let cause = (self.schema >= SCHEMA_CORRECTED).then_some(StopCause::InstanceDeregistered);
        for task in tasks {
            self.end_task(&task, &Why { code: Some(StopCode::InfrastructureHealth), reason: &reason, cause }, None)?;
        }
        let row = (*self.registered(row.key)?).clone();
        self.mark(Key::Cluster(cluster.id));
        Ok(Outcome::Instance(self.dismiss(row)?))
    }

    /// A host that serves only Fargate can be deregistered by its id. Otherwise the tasks whose data it has would wait for it forever.
    fn find_fargate_host(&self, cluster: ClusterId, id: &str) -> Option<Arc<InstanceRow>> {
        let key = InstanceKey { cluster, id: hex_id(id)? };
        self.state.instance(key).filter(|_| self.schema >= SCHEMA_KEPT_DATA).cloned()
    }

    /// An instance that runs nothing is no longer one: its agent hears of it and leaves.
    fn dismiss(&mut self, mut row: InstanceRow) -> Result<Arc<InstanceRow>, Halt> {
        if self.schema >= SCHEMA_CALLS {
            self.state.keep_subnet_of(&row);
        }
        self.hand_over_data(&mut row);
        row.status = InstanceStatus::Inactive;
        row.agent_connected = false;
        row.disconnected_at = row.disconnected_at.or(Some(self.now));
        row.lost_at = None;
        row.changed_at = self.index;
        row.reap_at = Some(self.now.saturating_add(self.state.settings().inactive_retention_ms));
        self.put_changed_instance(row)
    }

    /// The hosts of a deleted cluster that serve Fargate alone go with it: no request lists them. One that runs tasks of
    /// other clusters is DRAINING until these are gone.
    pub(super) fn dismiss_hosts(&mut self, cluster: ClusterId) -> Result<(), Halt> {
        let there = self.state.instances(cluster).filter(|row| row.status != InstanceStatus::Inactive);
        let hosts: Vec<Arc<InstanceRow>> = there.cloned().collect();
        for host in hosts {
            let mut row = (*host).clone();
            if self.state.live_tasks_on(row.key).next().is_none() {
                self.dismiss(row)?;
            } else {
                row.status = InstanceStatus::Draining;
                self.mark_services_on(row.key);
                self.put_changed_instance(row)?;
            }
        }
        Ok(())
    }

    /// A host that serves Fargate alone is DRAINING for one reason: its cluster was deleted. It goes with its last task.
    pub(super) fn dismiss_emptied(&mut self, host: &InstanceRow) -> Result<(), Halt> {
        let is_leaving = host.status == InstanceStatus::Draining && !host.is_container_instance();
        if self.schema >= SCHEMA_CORRECTED && is_leaving && self.state.live_tasks_on(host.key).next().is_none() {
            self.dismiss(host.clone())?;
        }
        Ok(())
    }

    pub(super) fn update_instances_state(&mut self, request: &ecs::UpdateContainerInstancesStateRequest) -> Answer {
        requests::update_container_instances_state(request)?;
        let cluster = self.active_cluster(request.cluster.as_deref())?;
        let draining = request.status() == ecs::ContainerInstanceStatus::Draining;
        let status = if draining { InstanceStatus::Draining } else { InstanceStatus::Active };
        let (mut rows, mut failures) = (Vec::new(), Vec::new());
        for text in &request.container_instances {
            let row = self.find_instance(&cluster, text);
            match row {
                None => failures.push(failure(self.instance_by_id(text), "MISSING")),
                Some(row) if row.status == InstanceStatus::Inactive => {
                    failures.push(failure(self.instance_by_id(text), "INACTIVE"));
                }
                Some(row) if row.status == status => rows.push(row),
                Some(row) => {
                    let mut row = (*row).clone();
                    row.status = status;
                    self.mark_services_on(row.key);
                    rows.push(self.put_changed_instance(row)?);
                }
            }
        }
        Ok(Outcome::Instances(rows, failures))
    }

    /// The ARN by which writes name an instance in their failures: ECS leaves its cluster out there.
    pub(super) fn instance_by_id(&self, text: &str) -> String {
        let id = short_name(text);
        self.arn(Resource::ContainerInstance(String::new(), id.to_owned())).replace("//", "/")
    }

    /// Draining moves the tasks of services away: they must look.
    pub(super) fn mark_services_on(&mut self, key: InstanceKey) {
        let services: Vec<_> = self.state.live_tasks_on(key).filter_map(|row| row.service).collect();
        for owner in services {
            self.mark(Key::Service(owner.service));
        }
    }

    pub(super) fn tag_instance(&mut self, row: &InstanceRow, tags: Vec<ecs::Tag>) {
        let mut row = row.clone();
        row.tags = tags.into();
        self.state.put_instance(row);
    }
}

/// Whether an agent's registration says nothing new about its instance. Tags aren't compared: they are given with the first
/// registration, and TagResource changes them.
#[must_use]
pub fn is_as_told(row: &InstanceRow, register: &RegisterInstance) -> bool {
    row.registered == register.capacity && *row.info == info_again(register, &row.info)
}
