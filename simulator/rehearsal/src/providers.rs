//! Fills in what AWS requires of a Managed Instances provider and a scenario may leave out: roles, subnets and their zones.

use std::collections::BTreeSet;

use super::director::subnet_of;
use super::notes::named_subnets;
use super::scenario::Scenario;
use super::{Materials, scope};

/// Call this before the scenario is checked. Afterwards, `subnets` has the zone of each subnet of a provider.
pub fn complete_providers(scenario: &mut Scenario, materials: &mut Materials) {
    if scenario.managed_instances.is_empty() {
        return;
    }
    let scope = scope();
    let mut zones = scenario.zones();
    zones.extend(scenario.subnets.values().chain(materials.subnets.values()).cloned());
    if zones.is_empty() {
        zones.extend(['a', 'b', 'c'].map(|letter| format!("{}{letter}", scope.region)));
    }
    let mut all_subnets = named_subnets(scenario, materials);
    all_subnets.extend(scenario.subnets.keys().cloned());
    if all_subnets.is_empty() {
        all_subnets.extend(zones.iter().map(|zone| subnet_of(zone)));
    }
    for provider in &mut scenario.managed_instances {
        let request = provider.request.get_or_insert_default();
        request
            .infrastructure_role_arn
            .get_or_insert_with(|| format!("arn:aws:iam::{}:role/infrastructure", scope.account));
        let template = request.instance_launch_template.get_or_insert_default();
        let profile = &mut template.ec2_instance_profile_arn;
        profile.get_or_insert_with(|| format!("arn:aws:iam::{}:instance-profile/ecsInstanceRole", scope.account));
        let network = template.network_configuration.get_or_insert_default();
        if network.subnets.is_empty() {
            network.subnets.extend(all_subnets.iter().cloned());
        }
        for (subnet, zone) in network.subnets.iter().zip(zones.iter().cycle()) {
            let zone = materials.subnets.get(subnet).unwrap_or(zone);
            scenario.subnets.entry(subnet.clone()).or_insert_with(|| zone.clone());
        }
    }
    // The control plane would choose among the zones of registered instances, and there may be none yet.
    let usable_zones: BTreeSet<String> = scenario.zones();
    all_subnets.retain(|subnet| !scenario.subnets.contains_key(subnet));
    for (subnet, zone) in all_subnets.into_iter().zip(usable_zones.iter().cycle()) {
        materials.subnets.entry(subnet).or_insert_with(|| zone.clone());
    }
}
