//! Where the routes of a subnet lead beyond its VPC. Only IPv4 counts: tasks have no other addresses.
//!
//! `drydock check` has its own model of routes, which also explains them. Its tests compare both on random networks.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use drydock_kit::{SCHEMA_FAIR_STORES, Scope, State};
use drydock_model::cidr::Cidr;
use drydock_policy::range::Ipv4Subnets;
use drydock_state::network::WaysOut;

use crate::nat_gateways::nat_gateways;
use crate::proto::ec2::{NatGateway, Route, RouteState, RouteTable, Subnet};
use crate::recorded::ranges_of_list;
use crate::route_tables::route_tables;
use crate::routes::recorded_target;

/// NAT gateways that one connection may pass. A longer chain counts as a loop.
const NATS_MAX: usize = 8;
/// Ranges that describe a subnet's ways out exactly, each of which is a rule in its tasks' packet filters. A subnet that would need more
/// gets [`Routing::destinations`] instead.
const RANGES_MAX: usize = 2_000;

type Addresses = RangeInclusive<u32>;

#[derive(Clone, Copy)]
enum Hop<'a> {
    Gateway,
    Nat(&'a NatGateway),
    /// A transit gateway, a VPN or an instance, which may well lead outside.
    Appliance,
    Nowhere,
}

struct Table<'a> {
    /// In the order in which EC2 lists them.
    routes: Vec<(Cidr, Hop<'a>)>,
    /// The hop that wins, from each address up to the next key. The first key is 0.
    winners: BTreeMap<u32, Hop<'a>>,
}

/// The route tables of a region.
struct Routing<'a> {
    tables: Vec<Table<'a>>,
    /// The index of a table, by the subnet that it is associated with, or by the VPC whose main table it is.
    users: BTreeMap<&'a str, usize>,
}

/// Those of the subnets that were made in a region, by id.
pub(super) fn ways_out(state: &State, scope: &Scope) -> BTreeMap<Arc<str>, WaysOut> {
    let mut subnets: Vec<Subnet> = state.documents(scope, "");
    subnets.retain(|subnet| subnet.cidr_block.is_some());
    if subnets.is_empty() {
        return BTreeMap::new();
    }
    let tables = route_tables(state, scope);
    let nats = nat_gateways(state, scope);
    let mut routing = Routing { tables: Vec::new(), users: BTreeMap::new() };
    for (index, table) in tables.iter().enumerate() {
        routing.tables.push(Table::read(state, scope, table, &nats));
        let users = table.associations.iter().map(|one| if one.main() { table.vpc_id() } else { one.subnet_id() });
        routing.users.extend(users.map(|user| (user, index)));
    }
    let of = |subnet: &Subnet| {
        let Some(table) = routing.table(subnet.subnet_id(), subnet.vpc_id()) else { return WaysOut::default() };
        // Entries tell the agents when the ways change, so members of earlier releases must find the same ways.
        let exact = (state.schema() >= SCHEMA_FAIR_STORES).then(|| routing.exact(table));
        exact
            .filter(|ways| ways.by_nat.len() + ways.by_gateway.len() <= RANGES_MAX)
            .unwrap_or_else(|| routing.destinations(table))
    };
    subnets.iter().map(|subnet| (subnet.subnet_id().into(), of(subnet))).collect()
}

/// `None` for a route that says nothing about the way outside.
fn hop<'a>(route: &Route, range: Cidr, nats: &'a [NatGateway]) -> Option<Hop<'a>> {
    if route.state() != RouteState::Active {
        Some(Hop::Nowhere)
    } else if route.vpc_peering_connection_id.is_some() {
        // A peering connection never leads to the internet, but it must not cut tasks off from a private network that they reach on AWS.
        let is_shared = Cidr::around([100, 64, 0, 0].into(), 10).contains(range.first());
        (!range.first().is_private() && !is_shared).then_some(Hop::Nowhere)
    } else if recorded_target(route).is_some() {
        Some(Hop::Appliance)
    } else if route.gateway_id().starts_with("igw-") {
        Some(Hop::Gateway)
    } else {
        nats.iter().find(|nat| nat.nat_gateway_id() == route.nat_gateway_id()).map(Hop::Nat)
    }
}

fn is_public(nat: &NatGateway) -> bool {
    nat.nat_gateway_addresses.iter().any(|address| address.public_ip.is_some())
}

impl<'a> Table<'a> {
    fn read(state: &State, scope: &Scope, listed: &RouteTable, nats: &'a [NatGateway]) -> Self {
        let mut ranked = Vec::new();
        for route in &listed.routes {
            let ranges = match &route.destination_prefix_list_id {
                Some(list) => ranges_of_list(state, scope, list),
                None => route.destination_cidr_block().parse().into_iter().collect(),
            };
            for range in ranges {
                // The longest prefix wins, and then a route that names its range itself.
                let priority = (range.prefix(), route.destination_prefix_list_id.is_none());
                ranked.extend(hop(route, range, nats).map(|hop| (priority, (range, hop))));
            }
        }
        let routes = ranked.iter().map(|(_, route)| *route).collect();
        let mut table = Self { routes, winners: BTreeMap::from([(0, Hop::Nowhere)]) };
        ranked.sort_by_key(|(priority, _)| *priority);
        // Each range lies inside one part of the earlier, wider ranges, and splits that part.
        for (_, (range, hop)) in ranked {
            if let Some(after) = range.last().to_bits().checked_add(1) {
                table.winners.insert(after, table.winner(after));
            }
            table.winners.insert(range.first().to_bits(), hop);
        }
        table
    }

    fn winner(&self, address: u32) -> Hop<'a> {
        self.winners.range(..=address).next_back().map_or(Hop::Nowhere, |(_, hop)| *hop)
    }

    /// Divides addresses by their hops, in ascending order.
    fn divide(&self, addresses: Addresses) -> Vec<(Addresses, Hop<'a>)> {
        let (mut first, last) = addresses.into_inner();
        let mut parts = Vec::new();
        for (&next, _) in self.winners.range(first..=last) {
            if next > first {
                parts.push((first..=next - 1, self.winner(first)));
                first = next;
            }
        }
        parts.push((first..=last, self.winner(first)));
        parts
    }

    fn ranges_to(&self, is_wanted: impl Fn(Hop<'a>) -> bool) -> Vec<Cidr> {
        self.routes.iter().filter(|(_, hop)| is_wanted(*hop)).map(|(range, _)| *range).collect()
    }
}

impl<'a> Routing<'a> {
    fn table(&self, subnet: &str, vpc: &str) -> Option<&Table<'a>> {
        self.users.get(subnet).or_else(|| self.users.get(vpc)).map(|index| &self.tables[*index])
    }

    /// Follows each address by its most specific route, also in the subnets of NAT gateways.
    fn exact(&self, table: &Table<'a>) -> WaysOut {
        let mut direct = table.divide(0..=u32::MAX);
        direct.retain(|(_, hop)| matches!(hop, Hop::Gateway));
        WaysOut {
            by_nat: as_ranges(self.leaving(table, 0..=u32::MAX, false, NATS_MAX)),
            by_gateway: as_ranges(direct.into_iter().map(|(addresses, _)| addresses).collect()),
        }
    }

    /// Those of the addresses that a sender reaches from a subnet with this table, in ascending order.
    fn leaving(
        &self,
        table: &Table<'a>,
        addresses: Addresses,
        has_public_address: bool,
        nats_left: usize,
    ) -> Vec<Addresses> {
        let mut reached = Vec::new();
        for (part, hop) in table.divide(addresses) {
            match hop {
                Hop::Appliance => reached.push(part),
                Hop::Gateway if has_public_address => reached.push(part),
                Hop::Nat(nat) if nats_left > 0 => {
                    if let Some(next) = self.table(nat.subnet_id(), nat.vpc_id()) {
                        reached.extend(self.leaving(next, part, is_public(nat), nats_left - 1));
                    }
                }
                Hop::Gateway | Hop::Nat(_) | Hop::Nowhere => {}
            }
        }
        reached
    }

    /// The whole destination of each route that leads outside, even where a more specific route doesn't.
    fn destinations(&self, table: &Table<'a>) -> WaysOut {
        let by_gateway = |table: &Table<'a>| table.ranges_to(|hop| matches!(hop, Hop::Gateway));
        let by_nat = table.ranges_to(|hop| match hop {
            Hop::Nat(nat) => {
                is_public(nat)
                    && self.table(nat.subnet_id(), nat.vpc_id()).is_some_and(|next| !by_gateway(next).is_empty())
            }
            Hop::Appliance => true,
            Hop::Gateway | Hop::Nowhere => false,
        });
        WaysOut { by_nat, by_gateway: by_gateway(table) }
    }
}

/// The fewest ranges that hold these ascending parts.
fn as_ranges(mut parts: Vec<Addresses>) -> Vec<Cidr> {
    parts.dedup_by(|next, previous| {
        let is_adjacent = previous.end() + 1 == *next.start();
        if is_adjacent {
            *previous = *previous.start()..=*next.end();
        }
        is_adjacent
    });
    let ranges = parts.iter().flat_map(|part| Ipv4Subnets::new((*part.start()).into(), (*part.end()).into(), 0));
    ranges.map(|range| Cidr::around(range.addr(), range.prefix_len())).collect()
}
