//! Tasks as targets of load balancers: what their agents are told of it, and how they stand in their target groups.

pub mod arns;
pub mod associations;
pub mod frontends;
pub mod gateways;
pub mod groups;
pub mod health;
mod kinds;
pub mod shares;

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_model::status::{DesiredStatus, TaskStatus};
use drydock_proto::elasticloadbalancingv2::{LoadBalancer, TargetGroup};
use drydock_proto::{agent, ecs, edge};
use prost::Message as _;

use crate::balancing::groups::{check_of, deregistration_delay_s, target_group};
use crate::balancing::health::{GroupTarget, health};
use crate::command::{Call, Command};
use crate::key::{ClusterId, Millis, TaskKey};
use crate::query::{Arns, timestamp};
use crate::row::{InstanceRow, TargetRow, TaskRow};
use crate::tables::State;

/// The call that carries an [`edge::Drained`] in the log. Only the leader makes it.
pub(crate) const DRAINED: &str = "/drydock.edge.v1.EdgeControl/Drained";

/// Sorts before all others.
const FIRST: TaskKey = TaskKey { cluster: ClusterId(0), id: 0 };

/// The attribute in which an agent says by which name the edges of other machines reach its own.
const MACHINE: &str = "drydock.machine";

/// The machine on which the targets of an instance answer; empty where they answer on each, as simulated ones do.
pub fn machine_of(row: &InstanceRow) -> String {
    row.attribute(MACHINE).map(ToString::to_string).unwrap_or_default()
}

/// The address or the name to which other machines send the packets for an instance's tasks; empty if they are simulated.
pub fn address_of(row: &InstanceRow) -> String {
    row.attribute("drydock.machine-address").map_or_else(|| machine_of(row), ToString::to_string)
}

/// What leads to a task, as its revision says, each with the ARN of the target group: where two take turns, it is in one of them.
fn balancers<'a>(state: &'a State, row: &TaskRow) -> impl Iterator<Item = (&'a str, &'a ecs::LoadBalancer)> {
    let revision = row.service.and_then(|owner| state.revision(owner.service.revision(owner.revision)));
    let document = revision.map(|row| &row.document);
    let resolved = document.and_then(|document| document.resolved_configuration.as_ref());
    document.into_iter().flat_map(|document| &document.load_balancers).enumerate().map(move |(at, balancer)| {
        let own = resolved.and_then(|resolved| resolved.load_balancers.get(at)).map(|own| own.target_group_arn());
        (own.unwrap_or_else(|| balancer.target_group_arn()), balancer)
    })
}

impl State {
    /// Changes whenever agents must hear of the targets and the ingress of their tasks again.
    #[must_use]
    pub fn balancing_at(&self) -> u64 {
        self.index.balancing_at.0
    }
}

/// When a task that was told to stop has had the time that its target groups and its registry give to its clients; `None` if it has neither.
#[must_use]
pub fn drained_at(state: &State, row: &TaskRow) -> Option<Millis> {
    let cached = Some(state.registry_drain_s(row, state.schema())).filter(|seconds| *seconds > 0);
    let delay = targets(state, row).into_iter().map(|target| target.deregistration_delay_s).chain(cached).max()?;
    Some(row.times.stopping_at?.saturating_add(Millis::from(delay) * 1_000))
}

/// The ARNs of the target groups whose services can sleep.
pub fn on_demand(state: &State) -> impl Iterator<Item = &str> {
    state.scopes().flat_map(|scope| state.documents_from::<edge::OnDemand>(scope, "", "")).map(|(arn, _)| arn)
}

/// The tasks that wait for a deregistration delay that may end early, by ARN, each with its targets as [`target_name`] has them.
#[must_use]
pub fn leaving(state: &State) -> Vec<(String, Vec<String>)> {
    let keys: BTreeSet<TaskKey> = match state.settings().end_drains_early {
        true => state.index.targets.iter().map(|(_, key)| *key).collect(),
        false => {
            let of_group = |arn| {
                state
                    .index
                    .targets
                    .range((Arc::<str>::from(arn), FIRST)..)
                    .take_while(move |(group, _)| &**group == arn)
            };
            on_demand(state).flat_map(of_group).map(|(_, key)| *key).collect()
        }
    };
    let drains = |row: &&Arc<TaskRow>| {
        row.desired_status == DesiredStatus::Stopped
            && row.last_status <= TaskStatus::Deactivating
            && !row.has_drained()
    };
    let told = |row: &Arc<TaskRow>| {
        let shown: Vec<edge::Target> =
            row.targets.iter().map(|target| shown(state, row, target, None).target).collect();
        let names = row.targets.iter().zip(&shown).map(|(of, shown)| target_name(&of.group, &shown.id, shown.port));
        Some((shown.first()?.task_arn.clone(), names.collect()))
    };
    keys.into_iter().filter_map(|key| state.task(key)).filter(drains).filter_map(told).collect()
}

/// One text for a target.
#[must_use]
pub fn target_name(group: &str, id: &str, port: impl std::fmt::Display) -> String {
    format!("{group} {id} {port}")
}

/// The command that lets tasks stop which have nothing under way.
#[must_use]
pub fn drained(task_arns: Vec<String>) -> Command {
    Command::Call(Call { operation: DRAINED.to_owned(), request: edge::Drained { task_arns }.encode_to_vec() })
}

/// The target groups that a task is in, by ARN.
pub(crate) fn groups_of(state: &State, row: &TaskRow) -> Vec<Arc<str>> {
    balancers(state, row).map(|(group, _)| group.into()).collect()
}

/// What a task's agent is told of its targets.
pub(crate) fn targets(state: &State, row: &TaskRow) -> Vec<agent::Target> {
    let Some(scope) = state.cluster(row.key.cluster).and_then(|cluster| state.scope(cluster.scope)) else {
        return Vec::new();
    };
    let target = |(arn, balancer): (&str, &ecs::LoadBalancer)| {
        let group = target_group(state, scope, arn);
        agent::Target {
            target_group_arn: arn.to_owned(),
            container: balancer.container_name().to_owned(),
            container_port: u32::try_from(balancer.container_port()).unwrap_or_default(),
            check: group.as_ref().and_then(check_of),
            is_awaited: state.document::<edge::OnDemand>(scope, arn).is_some(),
            // Where no load balancer leads to it any more, nothing is under way.
            deregistration_delay_s: group
                .filter(|group| !group.load_balancer_arns.is_empty() && !row.has_drained())
                .map_or(0, |group| deregistration_delay_s(state, scope, &group)),
        }
    };
    balancers(state, row).map(target).collect()
}

/// The rows of the tasks that are registered in a target group.
pub(crate) fn members_of(state: &State, arn: Arc<str>) -> impl Iterator<Item = &Arc<TaskRow>> {
    let keys = state.index.targets.range((Arc::clone(&arn), FIRST)..).take_while(move |(group, _)| *group == arn);
    keys.filter_map(|(_, key)| state.task(*key)).filter(|row| row.last_status <= TaskStatus::Deactivating)
}

/// The tasks in a target group.
pub fn tasks_in(state: &State, group: &TargetGroup, load_balancer: Option<&LoadBalancer>) -> Vec<GroupTarget> {
    let arn: Arc<str> = group.target_group_arn().into();
    let rows = members_of(state, Arc::clone(&arn));
    let targets = rows.flat_map(|row| row.targets.iter().map(move |target| (row, target)));
    targets
        .filter(|(_, target)| target.group == arn)
        .map(|(row, target)| shown(state, row, target, load_balancer))
        .collect()
}

fn shown(state: &State, row: &TaskRow, target: &TargetRow, load_balancer: Option<&LoadBalancer>) -> GroupTarget {
    let drains = row.desired_status == DesiredStatus::Stopped;
    let zone = row.availability_zone.as_deref().unwrap_or_default();
    let health = health(drains, Some(&target.health), zone, load_balancer);
    let since = if drains { row.times.stopping_at.unwrap_or(target.since) } else { target.since };
    let (id, port) = place(state, row, target);
    let cluster = state.cluster(row.key.cluster);
    let scope = cluster.and_then(|cluster| state.scope(cluster.scope));
    let told = edge::Target {
        id,
        port: port.into(),
        availability_zone: zone.to_owned(),
        address: target.address.to_string(),
        state: health.state().into(),
        since: Some(timestamp(since)),
        is_task: true,
        task_arn: scope
            .zip(cluster)
            .map(|(scope, cluster)| Arns::new(scope, &cluster.name).task(row.key))
            .unwrap_or_default(),
        machine: row.instance_key().and_then(|key| state.instance(key)).map(|row| machine_of(row)).unwrap_or_default(),
    };
    GroupTarget { target: told, health }
}

/// As which target a task's port is registered: the task's own address, or its instance with the port that leads to it there.
pub(crate) fn place(state: &State, row: &TaskRow, target: &TargetRow) -> (String, u16) {
    if let Some(address) = row.private_ipv4 {
        return (address.to_string(), target.port);
    }
    let containers = state.definition(&row.definition).map(|row| row.document.container_definitions.as_slice());
    let at = containers.unwrap_or_default().iter().position(|container| container.name() == &*target.container);
    let bindings = at.and_then(|at| row.containers.get(at)).map(|container| &*container.network_bindings);
    let binding = bindings.unwrap_or_default().iter().find(|binding| binding.container_port == target.port);
    let instance = row.instance_key().and_then(|key| state.instance(key));
    let id = instance.and_then(|row| row.info.ec2_instance_id.as_deref()).map(str::to_owned);
    // A machine that is none of EC2's is named as if it were.
    let own = || format!("i-{:017x}", row.instance.unwrap_or_default() & 0xF_FFFF_FFFF_FFFF_FFFF);
    (id.unwrap_or_else(own), binding.map_or(target.port, |binding| binding.host_port))
}
