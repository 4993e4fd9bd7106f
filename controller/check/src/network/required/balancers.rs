//! The connections of clients and VPC links to listeners, and of load balancers to their targets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::cidr::Cidr;
use drydock_proto::ecs;
use drydock_proto::elasticloadbalancingv2::TargetGroup;
use drydock_state::balancing::arns::listener_of;
use drydock_state::balancing::associations::groups_of;
use drydock_state::balancing::groups::{group_named, target_group};
use serde::Deserialize;
use serde_json::json;

use super::Requirement;
use crate::Consequence::{BrokenFeature, Downtime, NeverSteady};
use crate::network::fault::{Fault, Faults};
use crate::network::inventory::{Balancer, Listener, protocols_of};
use crate::network::model::{Destination, Model, Source};
use crate::network::packets::{Protocol, Span, Traffic};
use crate::network::party::{Interface, Party};
use crate::network::placement::Placement;
use crate::network::rules::{BALANCER_ADDRESS, DIFFERENT_VPCS, MISSING_INGRESS};
use crate::{FindingResource, Unreadable, Verdict, describe};

const CROSS_ZONE: &str = "load_balancing.cross_zone.enabled";
const PRESERVE_CLIENT: &str = "preserve_client_ip.enabled";
const UNHEALTHY: &str =
    "Health checks fail with \"Request timed out\", and tasks stop with \"Task failed ELB health checks\".";

/// A listener with a VPC link may be meant only for that link. Any other listener needs at least one client.
pub(crate) fn clients(balancer: &Balancer, listener: &Listener) -> Vec<Requirement> {
    let resource = &balancer.party.resource;
    let nodes = || balancer.party.interfaces().into_iter().map(Destination::Interface);
    let mut requirements = Vec::new();
    for &traffic in &listener.traffic {
        for link in &listener.links {
            let purpose = format!("sends requests to {} through a VPC link", describe(resource));
            let requirement =
                Requirement::new(&link.api, &purpose, Downtime, "The API responds with 503 Service Unavailable.");
            let link_on_map = Some([link.api.clone(), resource.clone()]);
            requirements.push(Requirement {
                traffic,
                link: link_on_map,
                ..requirement.between(link.party.interfaces(), nodes())
            });
        }
        let source = match (balancer.has_private_link, balancer.is_public()) {
            _ if !listener.links.is_empty() => continue,
            (true, _) | (_, false) if !balancer.filters_private_links => continue,
            (true, _) if balancer.listeners.len() == 1 => Source::PrivateLink,
            (false, true) => Source::Internet(None),
            _ => Source::Anybody,
        };
        let requirement = Requirement::new(
            resource,
            &format!("has a listener on {traffic}"),
            Downtime,
            "Connections to the load balancer time out.",
        );
        requirements.push(Requirement {
            sources: vec![source],
            destinations: nodes().collect(),
            traffic,
            ..requirement
        });
    }
    requirements
}

/// A service's port in a target group.
pub(crate) struct Target<'m> {
    pub(crate) balancer: &'m Balancer,
    group: TargetGroup,
    ports: Span,
    /// The protocols of the requests.
    protocols: Vec<Protocol>,
}

impl Target<'_> {
    fn health_check(&self) -> Traffic {
        self.group
            .health_check_port()
            .parse()
            .map_or(Traffic { protocol: Protocol::Tcp, ports: self.ports }, Traffic::tcp)
    }

    fn requests(&self) -> impl Iterator<Item = Traffic> {
        self.protocols.iter().map(|protocol| Traffic { protocol: *protocol, ports: self.ports })
    }

    /// The traffic that the tasks' groups drop on Drydock, where load balancers send from the first address of the VPC.
    pub(crate) fn dropped_here(
        &self,
        model: Model<'_, '_>,
        placement: &Placement<'_>,
    ) -> Vec<(Interface, Traffic, Fault)> {
        let Some(receiver) = placement.tasks.iter().flat_map(Party::interfaces).next() else { return Vec::new() };
        let state = model.account.query.state;
        let range = state.subnet_range(placement.workload.cluster.scope, &receiver.subnet.as_str().into());
        let address = range.map_or_else(|| state.names().vpc(), Cidr::vpc).router();
        let party = Arc::new(Party { address: Some(address), ..Party::clone(&self.balancer.party) });
        let sender = Interface { party, subnet: receiver.subnet.clone() };
        let source = Source::Interface(sender.clone());
        let destination = Destination::Interface(receiver);
        let mut all_traffic: Vec<Traffic> = self.requests().chain([self.health_check()]).collect();
        all_traffic.dedup();
        let dropped = |traffic| {
            let fault =
                model.faults(&source, &destination, traffic).into_iter().find(|fault| fault.is(&MISSING_INGRESS))?;
            Some((sender.clone(), traffic, fault))
        };
        all_traffic.into_iter().filter_map(dropped).collect()
    }
}

fn published_ports(placement: &Placement<'_>, entry: &ecs::LoadBalancer) -> Span {
    let containers = placement.workload.definition.container_definitions.iter();
    let mut mappings = containers
        .filter(|container| container.name == entry.container_name)
        .flat_map(|container| &container.port_mappings);
    // The port may lie in a range, which has no host port.
    let in_range = ecs::PortMapping { container_port: entry.container_port, ..Default::default() };
    placement
        .published(mappings.find(|mapping| mapping.container_port == entry.container_port).unwrap_or(&in_range))
        .ports
}

/// A group for both TCP and UDP gets only what its listeners receive.
fn forwarded_protocols(model: Model<'_, '_>, balancer: &Balancer, group: &TargetGroup) -> Vec<Protocol> {
    let mut protocols = protocols_of(group.protocol()).to_vec();
    if protocols.len() > 1 {
        let query = &model.account.query;
        let forwards =
            |arn: &str| groups_of(query.state, query.scope, arn).iter().any(|one| one == group.target_group_arn());
        let listeners = balancer.listeners.iter().filter(|listener| forwards(&listener.arn));
        let received: Vec<Protocol> = listeners.flat_map(|one| &one.traffic).map(|traffic| traffic.protocol).collect();
        protocols.retain(|protocol| received.is_empty() || received.contains(protocol));
    }
    protocols
}

/// Includes the target groups that the next blue/green deployment will use.
pub(crate) fn targets<'m>(model: Model<'m, '_>, placement: &Placement<'_>) -> Result<Vec<Target<'m>>, Unreadable> {
    let inventory = model.inventory()?;
    let state = model.account.query.state;
    let scope = model.account.query.scope;
    let balancer_of = |group: &TargetGroup| inventory.balancers.get(group.load_balancer_arns.first()?);
    let mut targets = Vec::new();
    for entry in placement.revision().into_iter().flat_map(|revision| &revision.document.load_balancers) {
        let Some(primary) = target_group(state, scope, entry.target_group_arn()) else { continue };
        let alternate = match &entry.advanced_configuration {
            Some(advanced) => advanced.alternate_target_group_arn.clone(),
            None => inventory
                .blue_green
                .alternates
                .get(primary.target_group_name())
                .and_then(|name| group_named(state, scope, name)),
        };
        let groups: Vec<TargetGroup> =
            [primary].into_iter().chain(alternate.and_then(|arn| target_group(state, scope, &arn))).collect();
        let Some(shared) = groups.iter().find_map(balancer_of) else { continue };
        let ports = published_ports(placement, entry);
        for group in groups {
            let balancer = balancer_of(&group).unwrap_or(shared);
            targets.push(Target { protocols: forwarded_protocols(model, balancer, &group), balancer, group, ports });
        }
    }
    Ok(targets)
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Attribute {
    key: String,
    value: Option<String>,
}

/// The attributes of a `TargetGroup` or a `LoadBalancer` that are true or false.
fn switches(model: Model<'_, '_>, noun: &str, arn: &str) -> Result<BTreeMap<String, bool>, Unreadable> {
    let operation = format!("elasticloadbalancingv2:Describe{noun}Attributes");
    let attributes: Vec<Attribute> =
        model.account.list(&operation, json!({ format!("{noun}Arn"): arn }), "Attributes")?;
    Ok(attributes.into_iter().filter_map(|attribute| Some((attribute.key, attribute.value?.parse().ok()?))).collect())
}

fn requirements(
    model: Model<'_, '_>,
    placement: &Placement<'_>,
    target: &Target<'_>,
) -> Result<Vec<Requirement>, Unreadable> {
    let balancer = target.balancer;
    let service = &placement.workload.resource;
    let name = describe(&balancer.party.resource);
    let settings = switches(model, "TargetGroup", target.group.target_group_arn())?;
    let crosses_zones = match settings.get(CROSS_ZONE) {
        Some(setting) => *setting,
        None => {
            !balancer.is_network
                || switches(model, "LoadBalancer", &balancer.party.resource.id)?.get(CROSS_ZONE) == Some(&true)
        }
    };
    let preserves_clients = settings.get(PRESERVE_CLIENT) == Some(&true) && !balancer.has_private_link;
    let is_public = balancer.is_public() && balancer.listeners.iter().all(|listener| listener.links.is_empty());
    let mut requirements = Vec::new();
    for receiver in placement.interfaces() {
        let shares_zone = |node: &Interface| {
            model.subnet(node).zip(model.subnet(&receiver)).is_none_or(|(near, far)| near.zone == far.zone)
        };
        let nodes: Vec<Interface> =
            balancer.party.interfaces().into_iter().filter(|node| crosses_zones || shares_zone(node)).collect();
        let require = |traffic: Traffic, kind: &str, consequence, symptom: &str| Requirement {
            traffic,
            link: Some([balancer.party.resource.clone(), service.clone()]),
            doubt: placement.doubt.filter(|_| placement.tasks.is_none()),
            ..Requirement::new(service, &format!("gets {kind} from {name} on {traffic}"), consequence, symptom)
                .between(nodes.clone(), [Destination::Interface(receiver.clone())])
        };
        requirements.push(require(target.health_check(), "health checks", NeverSteady, UNHEALTHY));
        for traffic in target.requests().filter(|traffic| preserves_clients || *traffic != target.health_check()) {
            let mut requirement =
                require(traffic, "requests", Downtime, "The targets are healthy, but requests to them time out.");
            if preserves_clients {
                requirement.sources =
                    nodes.iter().map(|node| Source::Forwarded { balancer: node.clone(), is_public }).collect();
            }
            requirements.push(requirement);
        }
    }
    Ok(requirements)
}

/// Why a target group can't register the tasks.
fn foreign_group(model: Model<'_, '_>, placement: &Placement<'_>, target: &Target<'_>) -> Option<Fault> {
    let group = &target.group;
    let tasks_vpc =
        placement.vpc(model).filter(|vpc| *vpc != group.vpc_id() && !model.account.is_network_unknown(vpc))?;
    let group_vpc =
        model.layout.vpcs.get(group.vpc_id()).filter(|vpc| !model.account.is_network_unknown(&vpc.resource.id))?;
    let is_group_odd = model.layout.vpc_of(&target.balancer.party)?.resource.id == tasks_vpc;
    let group_resource = model.account.resource(
        "AWS::ElasticLoadBalancingV2::TargetGroup",
        group.target_group_arn(),
        group.target_group_name(),
    );
    let evidence = format!(
        "The VPC of {} is {}, and that of the tasks is {tasks_vpc}.",
        describe(&group_resource),
        group_vpc.resource.id
    );
    let resource = if is_group_odd { &group_resource } else { &placement.workload.resource };
    let fault = Fault::new(&DIFFERENT_VPCS, resource, "The tasks and their target group are in different VPCs.");
    Some(fault.evidence(evidence).fix("Use the load balancer's VPC for both."))
}

/// Whether no health check can arrive, because of the tasks' VPC or of their own security groups. Agents hear when those change, but
/// not when the rest of the path does, so a verdict about the rest could never be taken back.
fn is_cut_off(model: Model<'_, '_>, placement: &Placement<'_>, target: &Target<'_>) -> Result<bool, Unreadable> {
    if foreign_group(model, placement, target).is_some_and(|fault| fault.always_blocks()) {
        return Ok(true);
    }
    let requirements = requirements(model, placement, target)?;
    let checks = requirements.iter().filter(|requirement| requirement.consequence == NeverSteady);
    let outcomes: Vec<Vec<Fault>> = checks.flat_map(|check| check.outcomes(model)).collect();
    let is_dropped = |fault: &Fault| fault.is(&MISSING_INGRESS) && fault.always_blocks();
    Ok(!outcomes.is_empty() && outcomes.iter().all(|faults| faults.iter().any(is_dropped)))
}

/// The ARNs of the target groups whose health checks reach none of the tasks' ports.
pub(crate) fn cut_off_groups(model: Model<'_, '_>, placement: &Placement<'_>) -> Result<BTreeSet<String>, Unreadable> {
    let mut verdicts = BTreeMap::new();
    if placement.tasks.is_some() {
        for target in targets(model, placement)? {
            let verdict = verdicts.entry(target.group.target_group_arn().to_owned()).or_insert(true);
            *verdict &= is_cut_off(model, placement, &target)?;
        }
    }
    Ok(verdicts.into_iter().filter_map(|(arn, verdict)| verdict.then_some(arn)).collect())
}

fn examine_target(
    model: Model<'_, '_>,
    placement: &Placement<'_>,
    target: &Target<'_>,
    faults: &mut Faults,
) -> Result<(), Unreadable> {
    let service = &placement.workload.resource;
    let balancer = &target.balancer.party.resource;
    if let Some(fault) = foreign_group(model, placement, target) {
        faults.add(fault.leading_to(NeverSteady), |draft| {
            draft.symptom("ECS can't register the tasks as targets.").affects(service).breaks(balancer, service)
        });
        return Ok(());
    }
    let mut is_admitted = true;
    for requirement in requirements(model, placement, target)? {
        for fault in requirement.faults(model) {
            is_admitted &= !fault.is(&MISSING_INGRESS);
            requirement.report(fault, faults);
        }
    }
    if !is_admitted || model.account.is_offline() {
        return Ok(());
    }
    for (sender, traffic, dropped) in target.dropped_here(model, placement) {
        let Some(address) = sender.party.address else { continue };
        let cause = format!("On Drydock, load balancers send from {address}, which the security group doesn't admit.");
        let fault = Fault::new(&BALANCER_ADDRESS, &dropped.resource, cause).at_most(Verdict::Hint).fix_by_adding(
            format!("Admit {address}/32 or a security group of the load balancer on"),
            traffic.to_string(),
        );
        faults.add(fault, |draft| draft.affects(service).breaks(balancer, service));
    }
    Ok(())
}

pub(super) fn examine(
    model: Model<'_, '_>,
    placements: &[Placement<'_>],
    faults: &mut Faults,
) -> Result<(), Unreadable> {
    // By the ARN of their target group.
    let mut services = BTreeMap::<String, Vec<FindingResource>>::new();
    for placement in placements {
        for target in targets(model, placement)? {
            examine_target(model, placement, &target, faults)?;
            services
                .entry(target.group.target_group_arn().to_owned())
                .or_default()
                .push(placement.workload.resource.clone());
        }
    }
    // A blue/green deployment succeeds even if nobody can reach its test listener.
    let mut test_listeners = model.inventory()?.blue_green.test_listeners.clone();
    let entries =
        placements.iter().filter_map(Placement::revision).flat_map(|revision| &revision.document.load_balancers);
    for advanced in entries.filter_map(|entry| entry.advanced_configuration.as_ref()) {
        let production = listener_of(advanced.production_listener_rule());
        test_listeners
            .extend(advanced.test_listener_rule.as_deref().map(listener_of).filter(|test| *test != production));
    }
    let query = &model.account.query;
    for balancer in model.inventory()?.balancers.values() {
        for listener in &balancer.listeners {
            let groups = groups_of(query.state, query.scope, &listener.arn);
            let is_optional = test_listeners.contains(&listener.arn);
            for mut requirement in clients(balancer, listener) {
                requirement.victims.extend(groups.iter().filter_map(|arn| services.get(arn)).flatten().cloned());
                if is_optional {
                    requirement.consequence = BrokenFeature;
                }
                for fault in requirement.faults(model) {
                    requirement.report(if is_optional { fault.perhaps_intended() } else { fault }, faults);
                }
            }
        }
    }
    Ok(())
}
