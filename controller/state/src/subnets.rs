//! In which zone a subnet is, and which addresses it has (rules 2.4, 2.5). Somebody has described or made the subnet
//! ([`State::names`]), or it is one of the default VPC, with a zone of its own from the first task on that was
//! started in it, and a range from the first on that got an address.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_model::cidr::Cidr;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs::NetworkConfiguration;

use crate::hosts::moved;
use crate::key::{ClusterId, ScopeId, SubnetKey};
use crate::row::{InstanceRow, SubnetRow};
use crate::tables::State;

/// Subnets of one region and account that are remembered. Those beyond have the zone that a new one would get, each time.
pub const SUBNETS_MAX: usize = 10_000;

/// Bits of the range that a subnet of the default VPC gets: 4,091 addresses for tasks, as in AWS.
pub(crate) const DEFAULT_SUBNET_PREFIX: u8 = 20;

/// The zones of a region where no instance says which there are.
const LETTERS: [char; 3] = ['a', 'b', 'c'];

/// The zones of a region in which nothing is yet.
pub fn letters(region: &str) -> impl Iterator<Item = Arc<str>> {
    LETTERS.iter().map(move |letter| Arc::from(format!("{region}{letter}")))
}

/// Subnets that a network configuration names, each with its zone, in the order of the request.
pub type Located = Vec<(Arc<str>, Arc<str>)>;

impl State {
    /// The subnets of a region and account that tasks were started in and that nobody had described, by id.
    pub fn subnets(&self, scope: ScopeId) -> impl Iterator<Item = &Arc<SubnetRow>> {
        let from = SubnetKey { scope, id: Arc::from("") };
        self.subnets.range(from..).take_while(move |row| row.key.scope == scope)
    }

    /// The zone of a subnet, where it has one already.
    fn known_zone(&self, key: &SubnetKey) -> Option<Arc<str>> {
        let described = self.names().subnets.get(&key.id).map(|subnet| &subnet.availability_zone);
        let known = described.or_else(|| self.subnets.get(key).map(|row| &row.availability_zone));
        known.cloned().or_else(|| self.default_zone(key))
    }

    /// The subnets of a network configuration with their zones: those that they have, or those that they would be given
    /// now. `None` where the network isn't awsvpc's, or the cluster isn't there.
    #[must_use]
    pub fn located(&self, cluster: ClusterId, network: Option<&NetworkConfiguration>) -> Option<Located> {
        let scope = self.scope(self.cluster(cluster)?.scope)?;
        let vpc = network?.awsvpc_configuration.as_ref()?;
        Some(self.locate(scope, &vpc.subnets))
    }

    /// Subnets with their zones, in the same way: whoever names them first settles where they are.
    pub fn locate(&self, scope: &Scope, ids: &[String]) -> Located {
        let number = self.scope_id(scope);
        let known = |id: &Arc<str>| match number {
            Some(scope) => self.known_zone(&SubnetKey { scope, id: Arc::clone(id) }),
            // Nothing is in this region yet.
            None => self.known_subnets(scope).into_iter().find(|one| one.id == *id).map(|one| one.availability_zone),
        };
        let mut census = None;
        let mut located = Located::new();
        for id in ids {
            let id: Arc<str> = Arc::from(id.as_str());
            let zone = match known(&id) {
                Some(zone) => zone,
                None => match located.iter().find(|(before, _)| *before == id) {
                    Some((_, zone)) => Arc::clone(zone),
                    None => emptiest(census.get_or_insert_with(|| self.subnets_by_zone(scope))),
                },
            };
            located.push((id, zone));
        }
        located
    }

    /// The zones of the container instances, of all clusters, and of the hosts that serve the region's Fargate; without any, the
    /// region's a, b and c.
    pub(crate) fn zones(&self, scope: ScopeId) -> BTreeSet<Arc<str>> {
        self.scope(scope).map_or_else(|| letters("").collect(), |scope| self.zones_in(scope))
    }

    /// The same of a region in which nothing may be yet.
    pub(crate) fn zones_in(&self, scope: &Scope) -> BTreeSet<Arc<str>> {
        let own = self.scope_id(scope).into_iter().flat_map(|id| self.clusters(id, None)).map(|cluster| cluster.id);
        let mut zones = BTreeSet::new();
        for cluster in own.chain(self.hosting_for(scope)) {
            let instances = self.instances(cluster).filter(|row| row.status != InstanceStatus::Inactive);
            let named: BTreeSet<&Arc<str>> = instances.filter_map(|row| row.availability_zone()).collect();
            zones.extend(named.into_iter().map(|zone| moved(zone, self.region_of(cluster), &scope.region)));
        }
        if zones.is_empty() { letters(&scope.region).collect() } else { zones }
    }

    /// How many subnets each zone has.
    fn subnets_by_zone(&self, scope: &Scope) -> BTreeMap<Arc<str>, usize> {
        let mut zones: BTreeMap<Arc<str>, usize> = self.zones_in(scope).into_iter().map(|zone| (zone, 0)).collect();
        let rows = self.scope_id(scope).into_iter().flat_map(|id| self.subnets(id)).map(|row| &row.availability_zone);
        for zone in rows.chain(self.names().subnets.values().map(|subnet| &subnet.availability_zone)) {
            if let Some(count) = zones.get_mut(zone) {
                *count += 1;
            }
        }
        zones
    }

    /// Remembers the zones of subnets that weren't known.
    pub(crate) fn remember(&mut self, cluster: ClusterId, located: &Located) {
        if let Some(scope) = self.cluster(cluster).map(|row| row.scope) {
            self.remember_in(scope, located);
        }
    }

    /// The same without a cluster.
    pub fn remember_in(&mut self, scope: ScopeId, located: &Located) {
        for (id, zone) in located {
            let key = SubnetKey { scope, id: Arc::clone(id) };
            if self.known_zone(&key).is_none() && self.subnets(scope).count() < SUBNETS_MAX {
                self.subnets.put(Arc::new(SubnetRow { key, availability_zone: Arc::clone(zone), cidr: None }));
            }
        }
    }

    /// Writes the VPC's own subnet of an instance's zone down where no other instance is in that zone: it stays, though the zone
    /// has no instance any more, for somebody may have noted its id.
    pub(crate) fn keep_subnet_of(&mut self, leaving: &InstanceRow) {
        let Some(scope) = self.cluster(leaving.key.cluster).map(|row| row.scope) else { return };
        let Some(zone) = leaving.availability_zone() else { return };
        let is_there = |row: &&Arc<InstanceRow>| row.key != leaving.key && row.status != InstanceStatus::Inactive;
        let others = self.clusters(scope, None).flat_map(|cluster| self.instances(cluster.id)).filter(is_there);
        let mut zones = others.filter_map(|row| row.availability_zone());
        let is_last = !zones.any(|other| other == zone);
        drop(zones);
        if !is_last {
            return;
        }
        let key = SubnetKey { scope, id: self.default_subnet(zone) };
        let known = self.subnets.get(&key).is_some_and(|row| row.cidr.is_some());
        if let Some(cidr) = self.default_ranges(scope).get(zone).copied().filter(|_| !known) {
            self.subnets.put(Arc::new(SubnetRow { key, availability_zone: Arc::clone(zone), cidr: Some(cidr) }));
        }
    }

    /// The range of a subnet, where it has one: what somebody described, or what it was given.
    #[must_use]
    pub fn subnet_range(&self, scope: ScopeId, id: &Arc<str>) -> Option<Cidr> {
        let described = self.names().subnets.get(id).and_then(|subnet| subnet.cidr);
        described.or_else(|| self.subnets.get(&SubnetKey { scope, id: Arc::clone(id) })?.cidr)
    }

    /// The same; one without a range gets it now. `seed` chooses among those that are free.
    pub(crate) fn settle_range(&mut self, scope: ScopeId, id: &Arc<str>, zone: &Arc<str>, seed: u128) -> Cidr {
        if let Some(cidr) = self.subnet_range(scope, id) {
            return cidr;
        }
        let own = self.default_ranges(scope);
        let is_own = self.default_subnet(zone) == *id;
        let cidr = own.get(zone).copied().filter(|_| is_own).unwrap_or_else(|| self.new_range(&own, seed));
        let key = SubnetKey { scope, id: Arc::clone(id) };
        if self.subnets.get(&key).is_some() || self.subnets(scope).count() < SUBNETS_MAX {
            self.subnets.put(Arc::new(SubnetRow { key, availability_zone: Arc::clone(zone), cidr: Some(cidr) }));
        }
        cidr
    }

    /// A part of the default VPC that no subnet has, nor one of the VPC's own if there are others. Where there is none any more it
    /// shares one: no address is given twice all the same.
    fn new_range(&self, own: &BTreeMap<Arc<str>, Cidr>, seed: u128) -> Cidr {
        let parts: Vec<Cidr> = self.names.vpc().parts(DEFAULT_SUBNET_PREFIX).collect();
        let mut free = parts.clone();
        for taken in self.subnets.iter().filter_map(|row| row.cidr).chain(self.claimed_ranges()) {
            free.retain(|part| !part.overlaps(taken));
            if free.is_empty() {
                break;
            }
        }
        let unclaimed: Vec<Cidr> = free.iter().filter(|part| !own.values().any(|own| own == *part)).copied().collect();
        let choice = [&unclaimed, &free].into_iter().find(|choice| !choice.is_empty()).unwrap_or(&parts);
        let count = u128::try_from(choice.len()).unwrap_or(1).max(1);
        let at = usize::try_from(seed % count).unwrap_or_default();
        choice.get(at).copied().unwrap_or(Cidr::DEFAULT_VPC)
    }

    /// An address of a subnet that no live task has; `None` where the subnet is full.
    pub fn free_address(&self, subnet: Cidr, seed: u128) -> Option<Ipv4Addr> {
        self.index.addresses.free(subnet, seed)
    }

    /// Whether a subnet has an address, and nothing else has it.
    pub fn is_free_address(&self, subnet: Cidr, address: Ipv4Addr) -> bool {
        let at = address.to_bits().checked_sub(subnet.usable().0.to_bits());
        at.and_then(|at| self.free_address(subnet, at.into())) == Some(address)
    }
}

/// The zone with the fewest subnets, the first by name among equals; it has one more then.
fn emptiest(zones: &mut BTreeMap<Arc<str>, usize>) -> Arc<str> {
    let least = zones.iter_mut().min_by_key(|(_, count)| **count);
    least.map_or_else(
        || Arc::from(""),
        |(zone, count)| {
            *count += 1;
            Arc::clone(zone)
        },
    )
}

/// The subnet in which a task on an instance is: the first of those in the instance's zone. An instance that doesn't say
/// where it is can be reached from each.
#[must_use]
pub fn subnet_at<'a>(located: &'a Located, zone: Option<&Arc<str>>) -> Option<&'a Arc<str>> {
    located.iter().find(|(_, of)| zone.is_none_or(|zone| zone == of)).map(|(id, _)| id)
}
