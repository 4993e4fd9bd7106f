//! The machines of a group, and what becomes of them next. [`Group::settle`] is a function of the state and the time, and what it has
//! settled it leaves alone: so a read can tell whether a write is due.

use std::sync::Arc;

use drydock_kit::table::template::{items, number, text, texts};
use drydock_kit::table::{Change, Members, Records};
use drydock_kit::{AwsError, ClockShift, Millis};
use drydock_model::ids;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs::{ManagedDraining, SchedulingStrategy};
use drydock_state::key::ScalingKey;
use drydock_state::row::{CapacityProviderRow, ClusterRow, InstanceRow};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::GROUP;
use super::launch::{self, Launch};
use super::refreshes::Refresh;

/// Machines of a group: each may be a process. A group that wants more stays short, and its activities say so.
pub(crate) const MACHINES_MAX: usize = 64;
/// How long a machine that is to go waits for its tasks to move. Then they end with it.
const DRAIN_MS: Millis = 15 * 60 * 1_000;
/// The member of a group's record that has its [`Fleet`].
const FLEET: &str = "Fleet";

/// Where a machine is in its life.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Phase {
    /// Nobody has started it yet.
    Pending,
    InService,
    /// It is to go, once its tasks have moved.
    Draining,
}

/// An EC2 instance of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Machine {
    pub(crate) id: String,
    pub(crate) zone: String,
    pub(crate) launch: Launch,
    pub(crate) phase: Phase,
    /// Since when it is in its phase.
    pub(super) since: Millis,
    pub(super) is_protected: bool,
}

impl Machine {
    fn weight(&self) -> u64 {
        self.launch.weight.unwrap_or(1)
    }
}

/// What a group has beside AWS's members.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Fleet {
    pub(crate) machines: Vec<Machine>,
    /// The newest first.
    pub(super) refreshes: Vec<Refresh>,
    /// The ids of the machines whose launch needs no further event. Records of earlier schemas must stay without the field.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) announced: Vec<String>,
}

/// An Auto Scaling group.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Group {
    /// AWS's.
    pub(super) members: Members,
    pub(crate) fleet: Fleet,
}

impl Group {
    pub(super) fn read(mut members: Members) -> Self {
        let fleet = members.remove(FLEET).and_then(|fleet| serde_json::from_value(fleet).ok()).unwrap_or_default();
        Self { members, fleet }
    }

    pub(crate) fn all(records: &Records<'_>) -> Vec<Self> {
        records.all(records.kind(GROUP)).into_iter().map(|record| Self::read(record.members)).collect()
    }

    /// The one that a request names.
    pub(super) fn named(records: &Records<'_>, given: &Members) -> Result<Self, AwsError> {
        Ok(Self::read(records.named(records.kind(GROUP), given)?.1.members))
    }

    /// The change that keeps it as it is now.
    pub(crate) fn put(&self, records: &Records<'_>) -> Result<Change, AwsError> {
        let mut members = self.members.clone();
        members.insert(FLEET.to_owned(), serde_json::to_value(&self.fleet).unwrap_or_default());
        records.put(records.kind(GROUP), members)
    }

    pub(crate) fn name(&self) -> &str {
        text(&self.members, "AutoScalingGroupName")
    }

    pub(crate) fn arn(&self) -> &str {
        text(&self.members, "AutoScalingGroupARN")
    }

    /// The fewest machines that it may have.
    pub(crate) fn least(&self) -> u64 {
        number(&self.members, "MinSize")
    }

    pub(super) fn desired(&self) -> u64 {
        number(&self.members, "DesiredCapacity")
    }

    /// Within its bounds.
    pub(super) fn desire(&mut self, capacity: u64) {
        let capacity = capacity.min(number(&self.members, "MaxSize")).max(self.least());
        self.members.insert("DesiredCapacity".to_owned(), json!(capacity));
    }

    /// The machines that aren't to go.
    pub(super) fn staying(&self) -> impl Iterator<Item = &Machine> {
        self.fleet.machines.iter().filter(|machine| machine.phase != Phase::Draining)
    }

    pub(super) fn capacity(&self) -> u64 {
        self.staying().map(Machine::weight).sum()
    }

    pub(super) fn is_suspended(&self, process: &str) -> bool {
        items(&self.members, "SuspendedProcesses").any(|one| text(one, "ProcessName") == process)
    }

    /// Whether a capacity provider names it so: ECS takes its ARN or its name.
    pub(crate) fn is_called(&self, name: &str) -> bool {
        name == self.name() || name == self.arn()
    }

    /// The group with this name or ARN.
    pub(crate) fn called(records: &Records<'_>, name: &str) -> Option<Self> {
        Self::all(records).into_iter().find(|group| group.is_called(name))
    }

    /// Whether its new machines are protected from scale-in.
    pub(super) fn protects_machines(&self) -> bool {
        self.members.get("NewInstancesProtectedFromScaleIn") == Some(&Value::Bool(true))
    }

    /// The capacity provider that it is of.
    pub(crate) fn provider<'a>(&self, records: &Records<'a>) -> Option<&'a Arc<CapacityProviderRow>> {
        let mut all = records.state.capacity_providers(records.state.scope_id(records.scope)?, None);
        all.find(|row| self.is_called(row.group().auto_scaling_group_arn()))
    }

    /// Somebody has started these.
    pub(crate) fn start(&mut self, ids: &[String], now: Millis) {
        for machine in self.fleet.machines.iter_mut().filter(|one| one.phase == Phase::Pending && ids.contains(&one.id))
        {
            (machine.phase, machine.since) = (Phase::InService, now);
        }
    }

    /// Lets a machine go: at once, or when its tasks have moved.
    pub(super) fn retire(&mut self, id: &str, drains: bool, now: Millis) {
        if !drains {
            self.fleet.machines.retain(|machine| machine.id != id);
        }
        for machine in self.fleet.machines.iter_mut().filter(|one| one.id == id && one.phase != Phase::Draining) {
            (machine.phase, machine.since) = (Phase::Draining, now);
        }
    }

    /// Whether ECS moves the tasks of its machines before they go.
    pub(super) fn is_drained(&self, records: &Records<'_>) -> bool {
        self.provider(records).is_some_and(|row| row.group().managed_draining() == ManagedDraining::Enabled)
    }

    /// The group after the cluster's clock was set: a machine that drains has as long left as before.
    pub(crate) fn shifted(mut self, shift: &ClockShift) -> Self {
        for machine in &mut self.fleet.machines {
            let apply = if machine.phase == Phase::Draining { ClockShift::due } else { ClockShift::past };
            apply(shift, &mut machine.since);
        }
        self.fleet.refreshes.iter_mut().for_each(|refresh| refresh.shift_times(shift));
        self
    }

    /// Does all that is due.
    pub(crate) fn settle(&mut self, records: &Records<'_>) {
        self.follow_managed_scaling(records);
        self.refresh(records);
        if !self.is_suspended("Terminate") {
            self.scale_in(records);
        }
        let wait = records.state.settings().shortened(DRAIN_MS);
        let waits = |machine: &Machine| records.now < machine.since.saturating_add(wait) && has_tasks(records, machine);
        self.fleet.machines.retain(|machine| machine.phase != Phase::Draining || waits(machine));
        if !self.is_suspended("Launch") {
            self.scale_out(records);
        }
    }

    /// ECS's decision counts where it wants more than there are, or has chosen instances to go. Otherwise it only repeats how many
    /// have joined so far.
    fn follow_managed_scaling(&mut self, records: &Records<'_>) {
        let Some(provider) = self.provider(records) else { return };
        for cluster in records.state.clusters(provider.key.scope, None) {
            let key = ScalingKey { cluster: cluster.id, provider: Arc::clone(&provider.key.name) };
            let Some(scaling) = records.state.scaling(&key) else { continue };
            let is_chosen =
                |one: &&Machine| instance_of(records, one).is_some_and(|row| scaling.leaving.contains(&row.key.id));
            let chosen: Vec<(String, u64)> =
                self.staying().filter(is_chosen).map(|one| (one.id.clone(), one.weight())).collect();
            for (id, weight) in chosen {
                self.retire(&id, true, records.now);
                self.desire(self.desired().saturating_sub(weight));
            }
            let (wanted, there) = (u64::from(scaling.figures.desired), self.staying().count() as u64);
            if scaling.figures.desired > scaling.figures.running && wanted > there {
                self.desire(self.desired().max(self.capacity() + wanted - there));
            }
        }
    }

    /// From the fullest zone, and there those of older templates first.
    fn scale_in(&mut self, records: &Records<'_>) {
        let drains = self.is_drained(records);
        loop {
            let surplus = self.capacity().saturating_sub(self.desired());
            let may_go = self.staying().filter(|machine| !machine.is_protected && machine.weight() <= surplus);
            let order = |one: &&Machine| (self.count_in(&one.zone), std::cmp::Reverse(one.launch.version), one.since);
            let Some(id) = may_go.max_by_key(order).map(|machine| machine.id.clone()) else { return };
            self.retire(&id, drains, records.now);
        }
    }

    fn count_in(&self, zone: &str) -> usize {
        self.staying().filter(|machine| machine.zone == zone).count()
    }

    /// Into the emptiest zone.
    fn scale_out(&mut self, records: &Records<'_>) {
        while self.capacity() < self.desired() && self.fleet.machines.len() < MACHINES_MAX {
            let Ok(launch) = launch::next(records, &self.members, self.desired() - self.capacity()) else { return };
            let zones = texts(self.members.get("AvailabilityZones"));
            let Some(zone) = zones.into_iter().min_by_key(|zone| self.count_in(zone)) else { return };
            let number = u32::try_from(self.fleet.machines.len()).unwrap_or_default();
            let machine = Machine {
                id: format!("i-0{:016x}", ids::hash(records.bits, number) >> 64),
                zone: zone.to_owned(),
                phase: if launch.agent.is_some() { Phase::Pending } else { Phase::InService },
                launch,
                since: records.now,
                is_protected: self.protects_machines(),
            };
            self.fleet.machines.push(machine);
        }
    }
}

/// The cluster that a machine's agent joins, where it is there.
pub(crate) fn cluster_of<'a>(records: &Records<'a>, machine: &Machine) -> Option<&'a Arc<ClusterRow>> {
    machine.launch.agent.as_ref()?.cluster_in(records)
}

/// A machine's container instance, once it has joined.
pub(crate) fn instance_of<'a>(records: &Records<'a>, machine: &Machine) -> Option<&'a Arc<InstanceRow>> {
    let mut all = records.state.instances(cluster_of(records, machine)?.id);
    all.find(|row| row.status != InstanceStatus::Inactive && row.info.ec2_instance_id.as_deref() == Some(&machine.id))
}

/// Those of daemons keep no machine.
fn has_tasks(records: &Records<'_>, machine: &Machine) -> bool {
    let state = records.state;
    let mut tasks = instance_of(records, machine).into_iter().flat_map(|row| state.live_tasks_on(row.key));
    tasks.any(|task| {
        let service = task.service.and_then(|owner| state.service(owner.service));
        service.is_none_or(|row| row.scheduling_strategy() != SchedulingStrategy::Daemon)
    })
}
