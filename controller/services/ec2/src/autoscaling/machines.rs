//! Between EC2, ECS and whoever starts machines: which there should be, and what their container instances feel of it.

use std::sync::Arc;

use drydock_kit::table::{Records, make};
use drydock_kit::{Apply, AwsError, Millis, Next, Query, Rpc, SCHEMA_FAIR_STORES, Scope, Timer, operations, table};
use drydock_model::ids;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs::DeregisterContainerInstanceRequest;
use drydock_state::Fail;
use drydock_state::row::{ClusterRow, InstanceInfo, InstanceRow};

use super::fleet::{Group, Phase, instance_of};
use super::launch::Agent;
use super::{instances, records};
use crate::managed;
use crate::managed::reads::describe_managed_fleet;
use crate::proto::machines;
use crate::proto::machines::{
    ListMachinesRequest, ListMachinesResponse, Machine, ReportMachinesRequest, ReportMachinesResponse,
};
use crate::recorded::{InstanceType, agents};

pub(crate) const OPERATIONS: &[Rpc] = crate::proto::machines_operations!(operations!);

/// Between two looks at a group. Its next step depends on ECS's tasks and scaling decisions, which don't change the group's record.
const CHECK_MS: Millis = 1_000;

/// Moves a group on, by a report without news.
pub(crate) const TIMER: Timer = table::timer("autoscaling/group/", |row, query| {
    let records = records(query.state, query.scope, query.now, 0);
    match records.get(&row.key.name).is_some_and(|record| is_due(&records, &Group::read(record.members))) {
        true => drydock_kit::call(&ReportMachinesRequest::default()),
        false => Next::At(query.now + CHECK_MS),
    }
});

/// Whether a report would change a group or its container instances.
fn is_due(records: &Records<'_>, group: &Group) -> bool {
    let mut settled = group.clone();
    settled.settle(records);
    settled.take_events(records);
    settled != *group || !behind(records, group).is_empty()
}

/// The container instances of a group that aren't as it has them, as they should be: of its capacity provider, and draining with
/// their machines.
fn behind(records: &Records<'_>, group: &Group) -> Vec<InstanceRow> {
    let provider = group.provider(records).map(|row| Arc::clone(&row.key.name));
    let changed = group.fleet.machines.iter().filter_map(|machine| {
        let row = instance_of(records, machine)?;
        let status = if machine.phase == Phase::Draining { InstanceStatus::Draining } else { row.status };
        (status != row.status || row.info.capacity_provider != provider).then(|| {
            let info = InstanceInfo { capacity_provider: provider.clone(), ..(*row.info).clone() };
            InstanceRow { status, info: Arc::new(info), ..(**row).clone() }
        })
    });
    changed.collect()
}

/// The facts of an EC2 instance that its agent tells ECS.
pub(crate) struct Host<'a> {
    pub(crate) id: &'a str,
    pub(crate) zone: &'a str,
    pub(crate) instance_type: &'a str,
    pub(crate) image: &'a str,
    pub(crate) subnet: Option<&'a str>,
}

impl Host<'_> {
    /// The instance as ListMachines has it.
    pub(crate) fn with_agent(&self, records: &Records<'_>, agent: &Agent) -> Machine {
        let InstanceType { vcpus, memory_mib, architecture, .. } = InstanceType::named(self.instance_type);
        let mut attributes = agent.attributes.clone();
        attributes.insert("ecs.cpu-architecture".to_owned(), architecture.to_owned());
        if self.image.starts_with("ami-") {
            attributes.insert("ecs.ami-id".to_owned(), self.image.to_owned());
        }
        if let Some(subnet) = self.subnet {
            attributes.insert("ecs.subnet-id".to_owned(), subnet.to_owned());
            attributes.insert("ecs.vpc-id".to_owned(), records.state.vpc_of(subnet));
        }
        Machine {
            instance_id: self.id.to_owned(),
            availability_zone: self.zone.to_owned(),
            instance_type: self.instance_type.to_owned(),
            cpu: vcpus * 1_024,
            memory_mib,
            cluster: agent.cluster_in(records).map(|row| row.name.to_string()).unwrap_or_default(),
            attributes,
            ..Machine::default()
        }
    }
}

fn list_machines(query: &Query<'_>, _: &ListMachinesRequest) -> Result<ListMachinesResponse, AwsError> {
    let records = records(query.state, query.scope, query.now, 0);
    let mut answer = ListMachinesResponse::default();
    let others = query.state.scopes().filter(|scope| scope.account == query.scope.account && ***scope != *query.scope);
    let has_machines = |scope: &&Arc<Scope>| {
        let mut clusters = query.state.scope_id(scope).into_iter().flat_map(|id| query.state.clusters(id, None));
        // The machines of a group that is gone have yet to be deregistered.
        clusters.any(|row| query.state.cluster_counts(row.id).registered_instances > 0)
            || !Group::all(&self::records(query.state, scope, query.now, 0)).is_empty()
            || !managed::reads::machines(query.state, scope).is_empty()
            || !agents::machines(query.state, scope).is_empty()
    };
    answer.other_regions = others.filter(has_machines).map(|scope| scope.region.clone()).collect();
    for group in Group::all(&records) {
        answer.wants_report |= is_due(&records, &group);
        for machine in &group.fleet.machines {
            let Some(agent) = &machine.launch.agent else { continue };
            let host = Host {
                id: &machine.id,
                zone: &machine.zone,
                instance_type: &machine.launch.instance_type,
                image: &machine.launch.image,
                subnet: instances::subnet_of(&records, &group, machine),
            };
            answer.machines.push(Machine {
                group: group.name().to_owned(),
                is_pending: machine.phase == Phase::Pending,
                ..host.with_agent(&records, agent)
            });
        }
    }
    answer.machines.extend(agents::machines(query.state, query.scope));
    answer.machines.extend(managed::reads::machines(query.state, query.scope));
    Ok(answer)
}

fn report_machines(apply: &mut Apply<'_>, request: &ReportMachinesRequest) -> Result<ReportMachinesResponse, Fail> {
    let (bits, mut changes, mut events) = (apply.ids.bits(), Vec::new(), Vec::new());
    for (at, known) in (0_u32..).zip(Group::all(&records(apply.state, apply.scope, apply.now, 0))) {
        let records = records(apply.state, apply.scope, apply.now, ids::hash(bits, at));
        let mut group = known.clone();
        group.start(&request.started, apply.now);
        group.settle(&records);
        events.extend(group.take_events(&records));
        if group != known {
            changes.push(group.put(&records)?);
        }
    }
    make(apply, apply.scope, changes);
    for event in &events {
        drydock_kit::announce(apply, event, &[]);
    }
    managed::writes::note_started(apply, &request.started);
    tell_ecs(apply, &request.ended)?;
    give_up_tasks(apply, &request.stopped)?;
    Ok(ReportMachinesResponse {})
}

/// Makes container instances follow their machines. It can halt, but never refuses.
fn tell_ecs(apply: &mut Apply<'_>, ended: &[String]) -> Result<(), Fail> {
    let records = records(apply.state, apply.scope, apply.now, 0);
    let changed: Vec<InstanceRow> = Group::all(&records).iter().flat_map(|group| behind(&records, group)).collect();
    for row in changed {
        apply.follow_machine(row)?;
    }
    deregister(apply, ended)
}

/// The region's container instances on these machines, each with its cluster.
fn instances_on(apply: &Apply<'_>, ids: &[String]) -> Vec<(Arc<ClusterRow>, Arc<InstanceRow>)> {
    let state = &*apply.state;
    let clusters = state.scope_id(apply.scope).into_iter().flat_map(|scope| state.clusters(scope, None));
    let all = clusters
        .filter(|_| !ids.is_empty())
        .flat_map(|cluster| state.instances(cluster.id).map(move |row| (cluster, row)));
    let is_named = |row: &InstanceRow| ids.iter().any(|id| row.info.ec2_instance_id.as_deref() == Some(id));
    let found = all.filter(|(_, row)| row.status != InstanceStatus::Inactive && is_named(row));
    found.map(|(cluster, row)| (Arc::clone(cluster), Arc::clone(row))).collect()
}

/// The agent of a stopped machine can't report the end of its tasks, so nobody waits for it. It can halt, but never refuses.
fn give_up_tasks(apply: &mut Apply<'_>, stopped: &[String]) -> Result<(), Fail> {
    if apply.schema < SCHEMA_FAIR_STORES {
        return Ok(());
    }
    for id in stopped {
        for (_, row) in instances_on(apply, std::slice::from_ref(id)) {
            if !row.agent_connected {
                apply.follow_machine(InstanceRow { lost_at: Some(apply.now), ..(*row).clone() })?;
            }
            for task in apply.state.live_tasks_on(row.key).map(|task| task.key).collect::<Vec<_>>() {
                apply.stop_daemon_task(task, &format!("Host EC2 (instance {id}) stopped."))?;
            }
        }
    }
    Ok(())
}

/// Deregisters the container instances of machines that have ended. It can halt, but never refuses.
pub(crate) fn deregister(apply: &mut Apply<'_>, ended: &[String]) -> Result<(), Fail> {
    for (cluster, row) in instances_on(apply, ended) {
        let request = DeregisterContainerInstanceRequest {
            cluster: Some(cluster.name.to_string()),
            container_instance: Some(row.key.to_string()),
            force: Some(true),
        };
        if let Err(Fail::Halt(halt)) = apply.deregister_instance(&request) {
            return Err(halt.into());
        }
    }
    Ok(())
}
