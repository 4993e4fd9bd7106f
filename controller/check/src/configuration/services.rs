//! Settings of a service that don't fit its load balancers, its subnets or its own size.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Premise;
use drydock_model::deployment::strategy;
use drydock_proto::ecs::{DeploymentStrategy, NetworkMode, PortMapping, TransportProtocol};
use drydock_proto::elasticloadbalancingv2::{LoadBalancer, ProtocolEnum, TargetGroup};
use drydock_reconcile::service::rolling::{lower_bound, upper_bound};
use drydock_state::balancing::groups::{load_balancer_of, target_group};
use drydock_state::balancing::health::{OTHER_ZONE, is_in_zone};
use drydock_state::row::{RevisionRow, ServiceRow};

use crate::{Account, Consequence, Report, Rule, Starter, Unreadable, Verdict, Workload, describe, is_placeholder};

/// AWS keeps the first four addresses of each subnet, and the last.
const RESERVED_ADDRESSES: u64 = 5;
/// The default of the console and the CDK. A longer time is worth a hint.
const USUAL_TTL_SECONDS: u32 = 60;

pub(super) const ZONE_NOT_ENABLED: Rule = Rule {
    name: "zone-not-enabled",
    meaning: "A service has a subnet in a zone that its load balancer lacks.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[OTHER_ZONE],
};

pub(super) const HEALTH_CHECK_PORT: Rule = Rule {
    name: "health-check-port",
    meaning: "A target group checks a port that the task doesn't map for TCP.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["Task failed ELB health checks"],
};

pub(super) const SUBNET_TOO_SMALL: Rule = Rule {
    name: "subnet-too-small",
    meaning: "Services want more tasks than their subnets have free addresses.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["InsufficientFreeAddressesInSubnet"],
};

pub(crate) const NO_ROOM: Rule = Rule {
    name: "deployment-has-no-room",
    meaning: "A deployment's percentages allow neither stopping an old task nor starting a new one.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["was unable to stop or start tasks during a deployment"],
};

pub(super) const DETACHED_ALTERNATE: Rule = Rule {
    name: "detached-alternate-group",
    meaning: "No listener rule names the alternate target group of a service that shifts traffic.",
    consequence: Consequence::Refused,
    aws_errors: &["invalid networking configuration"],
};

pub(super) const LONG_TTL: Rule = Rule {
    name: "long-dns-ttl",
    meaning: "Clients may cache a task's address long after a deployment has stopped the task.",
    consequence: Consequence::Downtime,
    aws_errors: &[],
};

/// The services that share a set of subnets, by their ARNs, with their desired counts.
type Tenants<'a> = BTreeMap<&'a str, (&'a Workload<'a>, u32)>;

pub(super) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let state = account.query.state;
    let scope = account.query.scope;
    let zones = chosen_zones(account);
    let mut tenants: BTreeMap<BTreeSet<&str>, Tenants<'_>> = BTreeMap::new();
    for workload in account.workloads()? {
        let Starter::Service(service, revision) = workload.starter else { continue };
        examine_percentages(workload, service, report);
        examine_ttl(account, workload, revision, report);
        examine_alternates(account, workload, service, report);
        for attachment in &revision.document.load_balancers {
            // The check of the network lists target groups that Drydock doesn't know.
            let Some(group) = target_group(state, scope, attachment.target_group_arn()) else { continue };
            examine_health_check_port(account, workload, &group, attachment.container_port(), report);
            if let Some(balancer) = load_balancer_of(state, scope, &group) {
                examine_zones(account, workload, &balancer, &zones, report);
            }
        }
        if let Some(network) = &workload.network {
            let subnets = network.subnets.iter().map(String::as_str).collect();
            tenants.entry(subnets).or_default().insert(&workload.resource.id, (workload, service.desired_count));
        }
    }
    if tenants.is_empty() {
        return Ok(());
    }
    let of_others = crate::network::taken_addresses(account)?;
    for (subnets, services) in &tenants {
        let taken = subnets.iter().filter_map(|id| of_others.get(id)).sum();
        examine_addresses(account, subnets, services, taken, report);
    }
    Ok(())
}

/// The zone of each subnet, except for unknown subnets, whose zones Drydock has made up.
pub(super) fn chosen_zones(account: &Account<'_>) -> BTreeMap<String, String> {
    let state = account.query.state;
    let subnets = state.known_subnets(account.query.scope).into_iter().filter(|subnet| !is_placeholder(&subnet.id));
    let chosen = subnets.filter(|subnet| subnet.is_default || state.names().subnets.contains_key(&subnet.id));
    chosen.map(|subnet| (subnet.id.to_string(), subnet.availability_zone.to_string())).collect()
}

/// `None` if the zone of any subnet is unknown.
pub(super) fn zones_of<'z>(zones: &'z BTreeMap<String, String>, subnets: &[String]) -> Option<BTreeSet<&'z str>> {
    subnets.iter().map(|subnet| zones.get(subnet).map(String::as_str)).collect()
}

/// Only a hint, because AWS's guide doesn't say whether a service's first deployment fails too.
fn examine_alternates(account: &Account<'_>, workload: &Workload<'_>, service: &ServiceRow, report: &mut Report) {
    let configuration = service.document.deployment_configuration.as_ref();
    if configuration.is_none_or(|given| strategy(given) == DeploymentStrategy::Rolling) {
        return;
    }
    for advanced in service.document.load_balancers.iter().filter_map(|entry| entry.advanced_configuration.as_ref()) {
        let group = target_group(account.query.state, account.query.scope, advanced.alternate_target_group_arn());
        let Some(group) = group.filter(|group| group.load_balancer_arns.is_empty()) else { continue };
        let cause = format!("No listener rule names the alternate target group {}.", group.target_group_name());
        let draft = DETACHED_ALTERNATE
            .hint(workload.resource.clone(), cause)
            .at("loadBalancers")
            .symptom("The next deployment is rolled back because of \"invalid networking configuration\".")
            .fix("Add the group to the production listener rule, with a weight of 0.");
        report.add(draft);
    }
}

fn examine_zones(
    account: &Account<'_>,
    workload: &Workload<'_>,
    balancer: &LoadBalancer,
    zones: &BTreeMap<String, String>,
    report: &mut Report,
) {
    if !balancer.availability_zones.iter().all(|zone| zones.contains_key(zone.subnet_id())) {
        return;
    }
    let resource_type = "AWS::ElasticLoadBalancingV2::LoadBalancer";
    let resource = account.resource(resource_type, balancer.load_balancer_arn(), balancer.load_balancer_name());
    for subnet in workload.network.iter().flat_map(|network| &network.subnets) {
        let Some(zone) = zones.get(subnet).filter(|zone| !is_in_zone(balancer, zone)) else { continue };
        let draft = ZONE_NOT_ENABLED
            .would_fail(resource.clone(), format!("The load balancer has no subnet in {zone}, where its targets run."))
            .rests_on(Premise::Zones)
            .symptom(format!("Tasks in that zone are replaced with the reason \"{OTHER_ZONE}\"."))
            .evidence(format!("Subnet {subnet} of {} is in {zone}.", describe(&workload.resource)))
            .fix(format!("Give the load balancer a subnet in {zone}, or remove that zone from the service."));
        report.add(draft.affects(&workload.resource).breaks(&resource, &workload.resource));
    }
}

fn examine_health_check_port(
    account: &Account<'_>,
    workload: &Workload<'_>,
    group: &TargetGroup,
    traffic_port: i32,
    report: &mut Report,
) {
    let fixed_port = group.health_check_port().parse::<i32>().ok();
    if fixed_port.is_none() && !matches!(group.protocol(), ProtocolEnum::Udp | ProtocolEnum::TcpUdp) {
        return;
    }
    let port = fixed_port.unwrap_or(traffic_port);
    let is_bridged = !matches!(workload.definition.network_mode(), NetworkMode::Awsvpc | NetworkMode::Host);
    let containers = workload.definition.container_definitions.iter();
    // Every health check uses TCP, even that of a group for UDP.
    let mappings = containers.flat_map(|container| &container.port_mappings);
    let mappings: Vec<&PortMapping> = mappings.filter(|mapping| mapping.protocol() != TransportProtocol::Udp).collect();
    let outer_port = |mapping: &PortMapping| {
        if is_bridged && fixed_port.is_some() { mapping.host_port() } else { mapping.container_port() }
    };
    if mappings.iter().any(|mapping| outer_port(mapping) == port || mapping.container_port_range.is_some()) {
        return;
    }
    // Otherwise a container may listen without a mapping, or another process of the instance may answer.
    let is_hidden =
        is_bridged && (fixed_port.is_none() || mappings.iter().any(|mapping| mapping.container_port() == port));
    let verdict = if is_hidden { Verdict::WouldFailOnAws } else { Verdict::Hint };
    let resource_type = "AWS::ElasticLoadBalancingV2::TargetGroup";
    let resource = account.resource(resource_type, group.target_group_arn(), group.target_group_name());
    let field = if is_bridged && fixed_port.is_some() { "hostPort" } else { "containerPort" };
    let fix = match fixed_port {
        Some(_) => "Set the health check's port to traffic-port.",
        None => "Give the health check a port on which the task answers over TCP.",
    };
    let draft = HEALTH_CHECK_PORT
        .found(verdict, resource, format!("The health check goes to port {port}, which the tasks don't map."))
        .rests_on(Premise::Port(port.unsigned_abs()))
        .symptom("If nothing listens there, tasks are replaced with \"Task failed ELB health checks\".")
        .evidence(format!(
            "No port mapping for TCP of {} has the {field} {port}.",
            describe(&workload.definition_resource)
        ))
        .fix(fix);
    report.add(draft.affects(&workload.resource));
}

fn examine_percentages(workload: &Workload<'_>, service: &ServiceRow, report: &mut Report) {
    let Some(configuration) = &service.document.deployment_configuration else { return };
    let is_rolling = strategy(configuration) == DeploymentStrategy::Rolling && !service.has_task_sets();
    let count = service.desired_count;
    if !is_rolling || service.is_daemon() || count == 0 {
        return;
    }
    let minimum = service.minimum_healthy_percent();
    let maximum = service.maximum_percent();
    if lower_bound(count, minimum) < count || upper_bound(count, maximum) > count {
        return;
    }
    let needed_maximum = 100 + 100_u32.div_ceil(count);
    let draft = NO_ROOM
        .would_fail(workload.resource.clone(), "A deployment can neither stop an old task nor start a new one.")
        .at("deploymentConfiguration/maximumPercent")
        .symptom("The next deployment hangs with the event \"was unable to stop or start tasks during a deployment\".")
        .evidence(format!(
            "With a desired count of {count}, minimumHealthyPercent {minimum} and maximumPercent {maximum} both round to {count}."
        ))
        .fix(format!("Raise maximumPercent to {needed_maximum}."));
    report.add(draft.affects(&workload.resource));
}

/// `taken` counts the addresses of other resources than tasks.
fn examine_addresses(
    account: &Account<'_>,
    subnets: &BTreeSet<&str>,
    services: &Tenants<'_>,
    taken: u64,
    report: &mut Report,
) {
    let names = account.query.state.names();
    let size_of = |id: &&str| {
        let range = names.subnets.get(*id).filter(|_| !is_placeholder(id))?.cidr?;
        Some((1_u64 << (32 - range.prefix())).saturating_sub(RESERVED_ADDRESSES))
    };
    let Some(addresses) = subnets.iter().map(size_of).sum::<Option<u64>>() else { return };
    let tasks: u64 = services.values().map(|(_, count)| u64::from(*count)).sum();
    let free = addresses.saturating_sub(taken);
    let Some(first_subnet) = subnets.first().filter(|_| tasks > free) else { return };
    let ids: Vec<&str> = subnets.iter().copied().collect();
    let mut draft = SUBNET_TOO_SMALL
        .would_fail(account.resource("AWS::EC2::Subnet", first_subnet, ""), "There are more tasks than addresses.")
        .symptom("Tasks stop with InsufficientFreeAddressesInSubnet.")
        .evidence(format!("Services want {tasks} tasks in {}, with {addresses} usable addresses.", ids.join(" and ")))
        .fix("Use larger subnets, or give the services another subnet.");
    if taken > 0 {
        draft = draft.evidence(format!(
            "Endpoints, load balancers, NAT gateways and mount targets take at least {taken} of them."
        ));
    }
    for (workload, _) in services.values() {
        draft = draft.affects(&workload.resource);
    }
    report.add(draft);
}

fn examine_ttl(account: &Account<'_>, workload: &Workload<'_>, revision: &RevisionRow, report: &mut Report) {
    let state = account.query.state;
    for arn in revision.document.service_registries.iter().map(|registry| registry.registry_arn()) {
        let Some(registry) = state.ask(|service| service.registry(state, account.query.scope, arn)) else { continue };
        let longest_ttl = registry.records.iter().map(|(_, ttl)| *ttl).max();
        let Some(ttl) = longest_ttl.filter(|ttl| *ttl > USUAL_TTL_SECONDS) else { continue };
        let resource = account.resource("AWS::ServiceDiscovery::Service", arn, &registry.host);
        let draft = LONG_TTL
            .hint(resource, format!("Clients may cache the addresses of {} for {ttl} seconds.", registry.host))
            .symptom("After each deployment, requests go to stopped tasks until the records expire.")
            .evidence("Drydock keeps a task until its record has expired, but ECS doesn't.")
            .fix("Lower the TTL to about 10 seconds, or use Service Connect.");
        report.add(draft.affects(&workload.resource));
    }
}
