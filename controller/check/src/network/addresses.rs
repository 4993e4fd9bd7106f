//! The resources other than tasks that keep an address in a subnet.

use std::collections::BTreeMap;

use super::Model;
use crate::{Account, Unreadable};

/// The least number of addresses that they take, by the id of their subnet. Databases and instances are left out, because AWS chooses
/// their subnets.
pub(crate) fn taken_addresses<'m>(account: &'m Account<'_>) -> Result<BTreeMap<&'m str, u64>, Unreadable> {
    let model = Model::of(account)?;
    let vpcs = model.layout.vpcs.values();
    let endpoints = vpcs.clone().flat_map(|vpc| &vpc.endpoints).filter(|endpoint| !endpoint.is_gateway);
    let balancers = model.inventory()?.balancers.values().map(|balancer| &balancer.party);
    let in_each_subnet = endpoints.map(|endpoint| &endpoint.party).chain(balancers);
    let gateways = vpcs.flat_map(|vpc| vpc.nats.values()).map(|nat| &nat.interface);
    let mount_targets = model.layout.file_systems.values().flat_map(|file_system| &file_system.mount_targets);
    let places = in_each_subnet
        .flat_map(|party| party.subnets.iter().map(|subnet| (subnet, &party.resource)))
        .chain(gateways.chain(mount_targets).map(|interface| (&interface.subnet, &interface.party.resource)));
    let mut taken = BTreeMap::new();
    for (subnet, _) in places.filter(|(_, resource)| !account.is_network_unknown(&resource.id)) {
        *taken.entry(subnet.as_str()).or_default() += 1;
    }
    Ok(taken)
}
