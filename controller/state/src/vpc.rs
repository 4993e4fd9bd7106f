//! The default VPC: its zones, subnets and security group. What nobody has described or made is there from the start, as in a new account of AWS: a subnet in each zone, and a group. Their ids and ranges follow
//! from the VPC's own id, so that nothing has to be written down for what nobody uses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_model::cidr::Cidr;
use drydock_model::security_group::DEFAULT_GROUP;
use siphasher::sip::SipHasher13;

use crate::command::SCHEMA_ACCOUNTS;
use crate::key::{ScopeId, SubnetKey};
use crate::subnets::DEFAULT_SUBNET_PREFIX;
use crate::tables::State;

/// A subnet, whoever made it known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownSubnet {
    /// Its id.
    pub id: Arc<str>,
    /// Its zone.
    pub availability_zone: Arc<str>,
    /// Its range. One that somebody described without has none until the first task that is started in it.
    pub cidr: Option<Cidr>,
    /// Whether it is the VPC's own of that zone.
    pub is_default: bool,
}

fn derive(vpc: u64, what: &str) -> u64 {
    SipHasher13::new_with_keys(vpc, 0).hash(what.as_bytes())
}

impl State {
    /// The id of the default VPC, which is the same in each region.
    #[must_use]
    pub fn vpc_id(&self) -> String {
        format!("vpc-{:017x}", self.counters.vpc)
    }

    /// The id of the group that tasks are in which name none.
    #[must_use]
    pub fn default_group(&self) -> String {
        format!("sg-{:017x}", self.of_vpc(DEFAULT_GROUP))
    }

    /// A number for something of the VPC's own, the same on each replica.
    pub fn of_vpc(&self, what: &str) -> u64 {
        derive(self.counters.vpc, what)
    }

    /// The third number of the addresses in 127.31.0.0/16 at which load balancers and gateways begin.
    #[must_use]
    pub fn loopback_network(&self) -> u8 {
        Self::loopback_network_of(self.counters.vpc)
    }

    /// The same for the cluster whose default VPC has this hexadecimal number in its id.
    #[must_use]
    pub fn loopback_network_of(vpc: u64) -> u8 {
        derive(vpc, "load balancers").to_le_bytes()[0]
    }

    /// The id of the VPC's own subnet of a zone.
    pub(crate) fn default_subnet(&self, zone: &str) -> Arc<str> {
        format!("subnet-{:017x}", self.of_vpc(zone)).into()
    }

    /// The zones that have a subnet of the VPC's own. None where only described names are taken.
    fn default_zones(&self, scope: ScopeId) -> BTreeSet<Arc<str>> {
        if self.has_default_subnets() { self.zones(scope) } else { BTreeSet::new() }
    }

    pub(crate) fn has_default_subnets(&self) -> bool {
        self.schema() >= SCHEMA_ACCOUNTS && self.counters.vpc != 0 && !self.names.strict
    }

    /// The zone whose own subnet this is.
    pub(crate) fn default_zone(&self, key: &SubnetKey) -> Option<Arc<str>> {
        self.default_zones(key.scope).into_iter().find(|zone| self.default_subnet(zone) == key.id)
    }

    /// The ranges of the VPC's own subnets of a region, by zone.
    pub(crate) fn default_ranges(&self, scope: ScopeId) -> BTreeMap<Arc<str>, Cidr> {
        self.ranges_of(self.default_zones(scope), Some(scope))
    }

    /// For each zone the next part of the VPC that nobody else has there, so that it stays the same as long as its neighbours do.
    fn ranges_of(&self, zones: BTreeSet<Arc<str>>, scope: Option<ScopeId>) -> BTreeMap<Arc<str>, Cidr> {
        if zones.is_empty() {
            return BTreeMap::new();
        }
        let parts: Vec<Cidr> = self.names.vpc().parts(DEFAULT_SUBNET_PREFIX).collect();
        let given = scope.into_iter().flat_map(|scope| self.subnets(scope)).filter_map(|row| row.cidr);
        let taken: Vec<Cidr> = given.chain(self.claimed_ranges()).collect();
        let is_free = |part: &&Cidr| !taken.iter().any(|taken| taken.overlaps(**part));
        let ranges = zones.into_iter().map(|zone| {
            // By the zone's letter, as people know it from AWS: a has the first.
            let letter = zone.bytes().last().map_or(0, |letter| usize::from(letter.saturating_sub(b'a')));
            let preferred = letter % parts.len().max(1);
            let own = scope.and_then(|scope| self.subnet_range(scope, &self.default_subnet(&zone)));
            let next = || parts.iter().cycle().skip(preferred).take(parts.len()).find(is_free).copied();
            let range = own.or_else(next).or_else(|| parts.get(preferred).copied());
            (zone, range.unwrap_or(Cidr::DEFAULT_VPC))
        });
        ranges.collect()
    }

    /// The Availability Zones of a region: those of container instances and of subnets.
    #[must_use]
    pub fn known_zones(&self, scope: &Scope) -> BTreeSet<Arc<str>> {
        self.zones_in(scope)
            .into_iter()
            .chain(self.known_subnets(scope).into_iter().map(|subnet| subnet.availability_zone))
            .collect()
    }

    /// The subnets of a region: those that somebody described or made, and unless only these are taken, those that tasks were started in and
    /// the VPC's own. By id.
    #[must_use]
    pub fn known_subnets(&self, scope: &Scope) -> Vec<KnownSubnet> {
        let mut found = BTreeMap::new();
        let mut add = |id: &Arc<str>, zone: &Arc<str>, cidr, is_default| {
            let (id, availability_zone) = (Arc::clone(id), Arc::clone(zone));
            found.insert(Arc::clone(&id), KnownSubnet { id, availability_zone, cidr, is_default });
        };
        let scope_id = self.scope_id(scope);
        let zones = if self.has_default_subnets() { self.zones_in(scope) } else { BTreeSet::new() };
        for (zone, range) in self.ranges_of(zones, scope_id) {
            add(&self.default_subnet(&zone), &zone, Some(range), true);
        }
        let rows = scope_id.filter(|_| !self.names.strict).into_iter().flat_map(|id| self.subnets(id));
        for row in rows {
            let is_default = row.key.id == self.default_subnet(&row.availability_zone);
            add(&row.key.id, &row.availability_zone, row.cidr, is_default);
        }
        // They hold for all regions, but most zones say of which they are: `us-…`.
        let is_here = |zone: &str| zone.starts_with(&scope.region) || zone.as_bytes().get(2) != Some(&b'-');
        for (id, subnet) in self.names.subnets.iter().filter(|(_, subnet)| is_here(&subnet.availability_zone)) {
            let range = scope_id.and_then(|scope| self.subnet_range(scope, id)).or(subnet.cidr);
            add(id, &subnet.availability_zone, range, false);
        }
        for (id, subnet) in self.index.network.made.subnets.iter().filter(|(_, one)| Some(one.scope) == scope_id) {
            add(id, &subnet.availability_zone, Some(subnet.cidr), false);
        }
        found.into_values().collect()
    }

    /// Ranges that are nobody's to be given: those of described subnets, and of those that were made in the default VPC.
    pub(crate) fn claimed_ranges(&self) -> impl Iterator<Item = Cidr> {
        let vpc = self.vpc_id();
        let made = self.index.network.made.subnets.values().filter(move |one| *one.vpc == *vpc);
        self.names.subnets.values().filter_map(|subnet| subnet.cidr).chain(made.map(|one| one.cidr))
    }

    /// The security groups that somebody described or gave rules, and unless only these are taken [`DEFAULT_GROUP`].
    #[must_use]
    pub fn described_groups(&self) -> BTreeSet<Arc<str>> {
        let names = &self.names;
        if names.strict {
            return names.security_groups.clone();
        }
        let described = names.security_groups.iter().chain(names.ingress.keys()).cloned();
        described.chain([Arc::from(DEFAULT_GROUP)]).collect()
    }

    /// Addresses of a subnet that a task could have.
    #[must_use]
    pub fn free_addresses(&self, subnet: Cidr) -> u32 {
        self.index.addresses.count_free(subnet)
    }
}
