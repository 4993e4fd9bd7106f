//! Services whose tasks the cluster's Auto Scaling groups can't take, even at their maximum size.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Premise;
use drydock_model::query::{Expression, Subjects};
use drydock_model::resources::{Needs, needs};
use drydock_proto::ecs::{Compatibility, LaunchType, PlacementConstraintType, TaskOverride};
use drydock_state::row::ServiceRow;

use super::first_deployment;
use super::fleets::{Fleet, Fleets, InstanceType};
use crate::offline::may_have_invented_size;
use crate::{
    Account, Consequence, Draft, Report, Rule, Starter, Unreadable, Verdict, Workload, describe, is_placeholder,
};

const ARCHITECTURES: [&str; 2] = ["x86_64", "arm64"];
const MORE_INSTANCES: &str = "Raise the group's MaxSize, or lower the desired count.";
const UNPLACED: &str = "The service never gets all its tasks, with the event \"was unable to place a task because no container \
                        instance met all of its requirements\".";

pub(super) const NO_FITTING_INSTANCE: Rule = Rule {
    name: "no-fitting-instance",
    meaning: "The instances of a cluster's Auto Scaling groups can't take all tasks of a service.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[
        "no container instance met all of its requirements",
        "No Container Instances were found in your cluster",
    ],
};

/// The attributes that are certain before an instance exists.
struct Machine<'a> {
    architecture: &'a str,
    type_name: Option<&'a str>,
}

impl Subjects for Machine<'_> {
    fn agent_connected(&self) -> Option<bool> {
        None
    }

    fn agent_version(&self) -> Option<&str> {
        None
    }

    fn attribute(&self, name: &str) -> Option<Option<Option<&str>>> {
        let value = match name {
            "ecs.cpu-architecture" => self.architecture,
            "ecs.instance-type" => self.type_name?,
            _ => return None,
        };
        Some(Some(Some(value)))
    }

    fn ec2_instance_id(&self) -> Option<Option<&str>> {
        None
    }

    fn registered_at(&self) -> Option<u64> {
        None
    }

    fn running_tasks_count(&self) -> Option<u64> {
        None
    }

    fn any_group(&self, _: &dyn Fn(&str) -> bool) -> Option<bool> {
        None
    }
}

/// What each task of a service asks of an instance.
struct Demand<'a> {
    needs: Needs,
    is_distinct: bool,
    constraints: Vec<(&'a str, Expression)>,
    /// `None` unless the tasks have subnets whose zones are all known.
    zones: Option<BTreeSet<&'a str>>,
}

/// The most tasks that one instance can take.
struct Room {
    tasks: u64,
    /// A sentence that says what limits them.
    reason: String,
    fix: &'static str,
    premise: Option<Premise>,
}

impl Room {
    fn new(tasks: u32, reason: String, fix: &'static str) -> Self {
        Self { tasks: tasks.into(), reason, fix, premise: None }
    }
}

pub(super) fn examine(account: &Account<'_>, fleets: &Fleets, report: &mut Report) -> Result<(), Unreadable> {
    let zones = super::services::chosen_zones(account);
    for workload in account.workloads()?.iter().filter(|workload| workload.launch_type == LaunchType::Ec2) {
        let Starter::Service(service, _) = workload.starter else { continue };
        // A daemon wants tasks only where they fit.
        if service.is_daemon() || service.desired_count == 0 {
            continue;
        }
        let candidates: Vec<&Fleet> = fleets.all.iter().filter(|fleet| may_host(fleet, workload)).collect();
        let has_fleet = |name: &String| candidates.iter().any(|fleet| fleet.settings.provider.as_ref() == Some(name));
        let are_all_known = match workload.providers.as_slice() {
            [] => !fleets.may_lack_instances_of(account, workload.cluster),
            providers => providers.iter().all(has_fleet),
        };
        // Whoever has a cluster can add instances to it, whereas a capacity provider has only its own group.
        let is_certain = !workload.providers.is_empty() || first_deployment::has_new_cluster(account, workload);
        let shortage = match candidates.as_slice() {
            _ if !are_all_known => None,
            [] => without_instances(workload),
            fleets => shortage(&Demand::of(account, workload, service, &zones), workload, service, fleets, &zones),
        };
        let Some(mut draft) = shortage else { continue };
        if !is_certain {
            draft.0.set_verdict(Verdict::Hint);
        }
        report.add(draft.affects(&workload.resource));
    }
    Ok(())
}

pub(super) fn may_host(fleet: &Fleet, workload: &Workload<'_>) -> bool {
    workload.launch_type == LaunchType::Ec2
        && *fleet.settings.cluster == *workload.cluster.name
        && workload.may_use(fleet.settings.provider.as_deref(), false)
}

/// Only a task definition for Fargate shows that nobody means to add instances later.
fn without_instances(workload: &Workload<'_>) -> Option<Draft> {
    let is_for_fargate = workload.definition.requires_compatibilities().eq([Compatibility::Fargate]);
    // On AWS, the cluster may get its default strategy before the service is created.
    let has_strategy = !workload.cluster.document.default_capacity_provider_strategy.is_empty();
    (is_for_fargate && !has_strategy).then(|| {
        NO_FITTING_INSTANCE
            .would_fail(workload.resource.clone(), "The tasks start on EC2, but the cluster has no instances.")
            .symptom("No task starts, with the event \"No Container Instances were found in your cluster\".")
            .evidence(format!("The {} is written for Fargate.", describe(&workload.definition_resource)))
            .fix("Set the launch type to FARGATE.")
    })
}

fn shortage(
    demand: &Demand<'_>,
    workload: &Workload<'_>,
    service: &ServiceRow,
    fleets: &[&Fleet],
    zones: &BTreeMap<String, String>,
) -> Option<Draft> {
    let rooms: Vec<(&Fleet, Room)> =
        fleets.iter().map(|&fleet| Some((fleet, demand.room_in(fleet, zones)?))).collect::<Option<_>>()?;
    let tasks =
        rooms.iter().map(|(fleet, room)| room.tasks.saturating_mul(fleet.max_size)).fold(0, u64::saturating_add);
    let cause = match tasks {
        _ if tasks >= service.desired_count.into() => return None,
        0 => "No instance of the cluster can take the service's tasks.".to_owned(),
        _ => format!("The cluster's instances can take at most {tasks} of the {} tasks.", service.desired_count),
    };
    let fix = if tasks == 0 { rooms.first()?.1.fix } else { MORE_INSTANCES };
    let mut draft = NO_FITTING_INSTANCE.would_fail(workload.resource.clone(), cause).symptom(UNPLACED).fix(fix);
    for (fleet, room) in rooms {
        let size = format!("The MaxSize of {} is {}.", describe(&fleet.resource), fleet.max_size);
        draft = room.premise.into_iter().fold(draft.evidence(room.reason), Draft::rests_on);
        draft = if tasks > 0 { draft.evidence(size) } else { draft };
    }
    Some(draft)
}

fn zones_of<'z>(subnets: &[String], zones: &'z BTreeMap<String, String>) -> Option<BTreeSet<&'z str>> {
    super::services::zones_of(zones, subnets).filter(|zones| !zones.is_empty())
}

impl<'a> Demand<'a> {
    fn of(
        account: &Account<'_>,
        workload: &'a Workload<'_>,
        service: &'a ServiceRow,
        zones: &'a BTreeMap<String, String>,
    ) -> Self {
        let needs = needs(&workload.definition, &TaskOverride::default());
        let is_size_unknown = account.is_offline() && may_have_invented_size(&workload.definition);
        let of_service = &service.document.placement_constraints;
        let of_definition = workload.definition.placement_constraints.iter().map(|constraint| constraint.expression());
        let texts = of_service.iter().map(|constraint| constraint.expression()).chain(of_definition);
        Self {
            needs: if is_size_unknown { needs.without_size() } else { needs },
            is_distinct: of_service
                .iter()
                .any(|constraint| constraint.r#type() == PlacementConstraintType::DistinctInstance),
            constraints: texts
                .filter(|text| !is_placeholder(text))
                .filter_map(|text| Some((text, Expression::parse(text).ok()?)))
                .collect(),
            zones: workload.network.as_ref().and_then(|network| zones_of(&network.subnets, zones)),
        }
    }

    /// `None` if nothing is known to limit the tasks.
    fn room_in(&self, fleet: &Fleet, zones: &BTreeMap<String, String>) -> Option<Room> {
        if let Some((wanted, offered)) = self.zones.as_ref().zip(zones_of(&fleet.settings.subnets, zones))
            && wanted.is_disjoint(&offered)
        {
            let reason = format!("The tasks have no subnet in a zone of {}.", describe(&fleet.resource));
            let room = Room::new(0, reason, "Give the tasks and the instances subnets in the same zones.");
            return Some(Room { premise: Some(Premise::Zones), ..room });
        }
        let rooms: Option<Vec<Room>> = match &fleet.types {
            Some(types) => types.iter().map(|known| self.room_on(&known.architecture, Some(known))).collect(),
            None => ARCHITECTURES.iter().map(|architecture| self.room_on(architecture, None)).collect(),
        };
        rooms?.into_iter().max_by_key(|room| room.tasks)
    }

    fn room_on(&self, architecture: &str, known: Option<&InstanceType>) -> Option<Room> {
        const SIZE_FIX: &str = "Make the task smaller, or use a larger instance type.";
        let machine = Machine { architecture, type_name: known.map(|known| known.name.as_str()) };
        if let Some((text, _)) =
            self.constraints.iter().find(|(_, constraint)| constraint.holds(&machine) == Some(false))
        {
            let instance = known.map_or_else(
                || "An instance's architecture is x86_64 or arm64".to_owned(),
                |known| format!("An instance has the type {} and the architecture {architecture}", known.name),
            );
            let reason = format!("{instance}, so it doesn't meet the constraint `{text}`.");
            return Some(Room::new(0, reason, "Correct the placement constraint. Its values are case-sensitive."));
        }
        let has_fixed_port = !self.needs.tcp.is_empty() || !self.needs.udp.is_empty();
        let limits = [(self.is_distinct, "The constraint distinctInstance"), (has_fixed_port, "A fixed host port")];
        let only_one = |limit: &str| Room::new(1, format!("{limit} allows one task on each instance."), MORE_INSTANCES);
        let mut rooms: Vec<Room> =
            limits.into_iter().filter(|(applies, _)| *applies).map(|(_, limit)| only_one(limit)).collect();
        if let Some(InstanceType { name, cpu_units, memory_mib, .. }) = known {
            let Needs { cpu, memory_mib: memory, .. } = self.needs;
            // The kernel keeps some memory, so an instance always registers less than it has.
            rooms.extend(memory_mib.saturating_sub(1).checked_div(memory).map(|tasks| {
                Room::new(
                    tasks,
                    format!("A task needs {memory} MiB, and {name} offers less than its {memory_mib} MiB."),
                    SIZE_FIX,
                )
            }));
            rooms.extend(cpu_units.checked_div(cpu).map(|tasks| {
                Room::new(tasks, format!("A task needs {cpu} CPU units, and {name} has {cpu_units}."), SIZE_FIX)
            }));
        }
        rooms.into_iter().min_by_key(|room| room.tasks)
    }
}
