//! Fleets as others see them: whoever starts machines, DescribeManagedFleet, EC2's DescribeInstances and the dashboard.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_kit::Origin;
use drydock_kit::table::Members;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::seconds;
use drydock_kit::{AwsError, Query, Scope, State};
use drydock_model::arn::short_name;
use drydock_proto::ecs::{ManagedInstancesMonitoringOptions, PropagateMiTags};
use drydock_state::query::component::{Component, Condition};
use serde_json::json;

use super::launches;
use super::view::{Provider, View};
use crate::proto::ec2::Tag;
use crate::proto::machines::{DescribeManagedFleetRequest, Machine, ManagedFleet, ManagedMachine};
use crate::proto::state::{FleetMachine, FleetPhase, ProviderFleet};

fn fleets<'a>(state: &'a State, scope: &'a Scope) -> impl Iterator<Item = (Provider<'a>, ProviderFleet)> {
    let documents = state.documents_from::<ProviderFleet>(scope, "", "");
    documents.filter_map(move |(name, fleet)| Some((Provider::named(state, scope, name)?, fleet)))
}

pub(crate) fn provider_of_machine(state: &State, scope: &Scope, id: &str) -> Option<Arc<str>> {
    let (rest, name) = state.keys_from::<ProviderFleet>(scope, id, "").next()?;
    rest.is_empty().then(|| name.into())
}

pub(crate) fn zone_of_machine(state: &State, scope: &Scope, id: &str) -> Option<String> {
    let fleet: ProviderFleet = state.document(scope, &provider_of_machine(state, scope, id)?)?;
    fleet.machines.into_iter().find(|machine| machine.id == id).map(|machine| machine.zone)
}

/// The machines that should run in a region.
pub(crate) fn machines(state: &State, scope: &Scope) -> Vec<Machine> {
    let mut machines = Vec::new();
    for (provider, fleet) in fleets(state, scope) {
        machines.extend(fleet.machines.iter().map(|machine| Machine {
            instance_id: machine.id.clone(),
            group: provider.row.key.name.to_string(),
            availability_zone: machine.zone.clone(),
            instance_type: machine.instance_type.clone(),
            cpu: machine.cpu,
            memory_mib: machine.memory_mib,
            cluster: provider.cluster.name.to_string(),
            attributes: machine.attributes().map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
            is_pending: machine.phase() == FleetPhase::Pending,
            is_managed: Some(true),
            gpus: Some(machine.gpus),
            is_stopped: None,
        }));
    }
    machines
}

pub(crate) fn describe_managed_fleet(
    query: &Query<'_>,
    request: &DescribeManagedFleetRequest,
) -> Result<ManagedFleet, AwsError> {
    let name = short_name(&request.capacity_provider);
    let Some(fleet) = query.state.document::<ProviderFleet>(query.scope, name) else {
        return Err(AwsError::client(
            Origin::missing(&name),
            format!("There is no Managed Instances capacity provider named '{name:.255}'."),
        ));
    };
    let machines = fleet.machines.iter().map(|machine| ManagedMachine {
        instance_id: machine.id.clone(),
        instance_type: machine.instance_type.clone(),
        availability_zone: machine.zone.clone(),
        phase: machine.phase().as_str_name().trim_start_matches("FLEET_PHASE_").to_owned(),
        hourly_micro_usd: machine.hourly_micro_usd,
    });
    Ok(ManagedFleet {
        machines: machines.collect(),
        cost_micro_usd: fleet.cost(query.now),
        problem: problem(query, name, &fleet),
    })
}

/// Empty if nothing is wrong.
fn problem(query: &Query<'_>, name: &str, fleet: &ProviderFleet) -> String {
    View::new(query, name, fleet).and_then(|view| launches::plan(&view).problem).unwrap_or_default()
}

/// The region's machines as EC2 instances, each with its tags.
pub(crate) fn instances(state: &State, scope: &Scope) -> Vec<(Members, Vec<Tag>)> {
    let mut instances = Vec::new();
    for (provider, fleet) in fleets(state, scope) {
        let propagates = provider.settings.propagate_tags() == PropagateMiTags::CapacityProvider;
        let propagated = provider.row.tags.shared().filter(|_| propagates).map(|tag| (tag.key(), tag.value()));
        let pairs = propagated.chain([("aws:ec2:managed-launch", "ecs-managed-instances")]);
        let tags: Vec<Tag> =
            pairs.map(|(key, value)| Tag { key: Some(key.into()), value: Some(value.into()) }).collect();
        instances.extend(fleet.machines.iter().map(|machine| (instance(&provider, machine), tags.clone())));
    }
    instances
}

fn instance(provider: &Provider<'_>, machine: &FleetMachine) -> Members {
    let template = provider.template;
    let (code, state) = if machine.phase() == FleetPhase::Pending { (0, "pending") } else { (16, "running") };
    let groups = template.network_configuration.iter().flat_map(|network| &network.security_groups);
    let groups: Vec<_> = groups.map(|id| json!({ "GroupId": id })).collect();
    let is_monitored = template.monitoring() == ManagedInstancesMonitoringOptions::Detailed;
    set(json!({
        "InstanceId": machine.id,
        "ReservationId": machine.id.replacen('i', "r", 1),
        "InstanceType": machine.instance_type,
        "Architecture": machine.architecture,
        "InstanceLifecycle": machine.is_spot.then_some("spot"),
        "LaunchTime": seconds(machine.launched_at),
        "State": { "Code": code, "Name": state },
        "Placement": { "AvailabilityZone": machine.zone },
        "SubnetId": machine.subnet,
        "VpcId": machine.vpc,
        "SecurityGroups": groups,
        "IamInstanceProfile": { "Arn": template.ec2_instance_profile_arn() },
        "Monitoring": { "State": if is_monitored { "enabled" } else { "disabled" } },
        "Operator": { "Managed": true, "Principal": "ecs.amazonaws.com" },
    }))
}

pub(crate) fn components(query: &Query<'_>) -> Vec<Component> {
    fleets(query.state, query.scope).map(|(provider, fleet)| component(query, &provider, &fleet)).collect()
}

fn component(query: &Query<'_>, provider: &Provider<'_>, fleet: &ProviderFleet) -> Component {
    let name = &provider.row.key.name;
    let problem = problem(query, name, fleet);
    let (condition, status) = if !problem.is_empty() {
        (Condition::Failing, "Tasks waiting")
    } else if fleet.machines.is_empty() {
        (Condition::Idle, "Idle")
    } else if fleet.machines.iter().all(|machine| machine.phase() == FleetPhase::Active) {
        (Condition::Healthy, "Active")
    } else {
        (Condition::Changing, "Scaling")
    };
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for machine in &fleet.machines {
        *counts.entry(&machine.instance_type).or_default() += 1;
    }
    let types: Vec<String> = counts.iter().map(|(name, count)| format!("{count} × {name}")).collect();
    let started = fleet.machines.iter().filter(|machine| machine.started_at.is_some());
    let hourly = started.map(|machine| machine.hourly_micro_usd).sum();
    Component {
        kind: "Managed fleet",
        name: name.to_string(),
        arn: query.arns(provider.cluster).capacity_provider(name),
        condition,
        status: status.to_owned(),
        summary: match fleet.machines.len() {
            1 => "1 instance".to_owned(),
            count => format!("{count} instances"),
        },
        problem,
        facts: vec![
            ("Cluster", provider.cluster.name.to_string()),
            ("Instances", types.join(", ")),
            ("Estimated cost", format!("{} an hour, {} so far", dollars(hourly), dollars(fleet.cost(query.now)))),
        ],
        ..Component::default()
    }
}

fn dollars(micro_usd: u64) -> String {
    format!("${}.{:04}", micro_usd / 1_000_000, micro_usd % 1_000_000 / 100)
}
