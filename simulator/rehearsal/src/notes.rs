//! What a scenario says to no effect, and what it leaves out: told at the beginning of the timeline. Pure.

use std::collections::BTreeSet;

use drydock_proto::ecs::{LoadBalancer, NetworkConfiguration};

use super::fleet::price;
use super::pace::{AFTER_CHECK_MS, interval};
use super::scenario::{Image, ManagedProvider, Scenario, Serves};
use super::units::{SpanRange, Times};
use super::{Materials, request_of};

/// All that is to be told, in the scenario's order.
pub(crate) fn notes(scenario: &Scenario, materials: &Materials) -> Vec<String> {
    let mut notes = materials.notes.clone();
    let subnets = named_subnets(scenario, materials);
    for id in scenario.subnets.keys().filter(|id| !subnets.contains(*id)) {
        notes.push(format!("subnets.{id} has no effect: no service refers to it"));
    }
    let named = named_target_groups(scenario, materials);
    for arn in scenario.target_groups.keys().filter(|arn| !named.contains(*arn)) {
        notes.push(format!("target_groups.{arn} has no effect: no service refers to it"));
    }
    let groups = || scenario.groups().filter(|group| group.serves != Some(Serves::Fargate));
    let types: BTreeSet<&String> = groups().filter_map(|group| group.instance_type.as_ref()).collect();
    for provider in scenario.managed_instances.iter().filter(|provider| provider.boot.is_none()) {
        let time = provider.boot_time(scenario.settings).in_words();
        notes.push(format!("the instances of {} are assumed to boot in {time} (boot)", provider.name));
    }
    // A provider may launch any type.
    for name in scenario.prices.keys().filter(|name| !types.contains(name) && scenario.managed_instances.is_empty()) {
        notes.push(format!("prices.{name} has no effect: no instance has this type"));
    }
    let unknown = groups().filter(|group| price(group, &scenario.prices).is_none());
    let unknown: BTreeSet<&String> = unknown.filter_map(|group| group.instance_type.as_ref()).collect();
    for name in unknown {
        notes.push(format!("the instance type {name} has no price: it counts as $0.00 (prices)"));
    }
    for (at, image) in scenario.images.iter().enumerate().filter(|(_, image)| !materials.have(image)) {
        notes.push(format!("images[{at}] has no effect: no container has the image {}", image.image));
    }
    for (at, _) in scenario.images.iter().enumerate().filter(|(_, image)| is_between_checks(image, materials)) {
        notes.push(format!(
            "images[{at}].healthy_after is between two health checks, unlike on Docker: ready_after waits for the next"
        ));
    }
    notes
}

/// Whether it says that a container gets healthy at a time at which its check doesn't run.
fn is_between_checks(image: &Image, materials: &Materials) -> bool {
    let Some(SpanRange(earliest, _)) = image.healthy_after.as_ref().map(Times::bounds) else { return false };
    let stage = image.stage();
    materials.definitions.values().any(|definition| {
        let its = definition.container_definitions.iter().filter(|one| stage.is_for(definition.family(), one));
        its.filter_map(interval).any(|every| earliest.0 % every.max(1) > AFTER_CHECK_MS)
    })
}

fn named_target_groups(scenario: &Scenario, materials: &Materials) -> BTreeSet<String> {
    let services = scenario.services.iter().flat_map(|service| request_of(service, materials).load_balancers);
    let deploys = scenario.events.iter().filter_map(|event| event.deploy.as_ref()?.request.as_ref());
    let later = deploys.filter_map(|request| request.load_balancers.clone()).flat_map(|list| list.items);
    let both = |one: LoadBalancer| {
        [one.target_group_arn, one.advanced_configuration.and_then(|advanced| advanced.alternate_target_group_arn)]
    };
    services.chain(later).flat_map(both).flatten().collect()
}

/// Those that providers and services name, also from a later deployment on.
pub(super) fn named_subnets(scenario: &Scenario, materials: &Materials) -> BTreeSet<String> {
    let services = scenario.services.iter().map(|service| request_of(service, materials).network_configuration);
    let deploys = scenario.events.iter().filter_map(|event| event.deploy.as_ref()?.request.as_ref());
    let networks = services.chain(deploys.map(|request| request.network_configuration.clone())).flatten();
    let of = |network: NetworkConfiguration| network.awsvpc_configuration.unwrap_or_default().subnets;
    let of_providers = scenario.managed_instances.iter().flat_map(ManagedProvider::subnets).cloned();
    networks.flat_map(of).chain(of_providers).collect()
}
