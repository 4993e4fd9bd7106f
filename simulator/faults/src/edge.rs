//! Edges, since the seventh edition of the nights: each goes by the last table that it got from a controller, whatever has become of that
//! one, and its clients' requests go where `drydock_routing` sends them.

use std::cell::RefCell;
use std::net::{IpAddr, Ipv4Addr};

use drydock_elb::routing;
use drydock_proto::edge::Table;
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum as Health;
use drydock_routing::listener::Outcome;
use drydock_routing::{Chance, Request, Routes, Site, Speaks};
use drydock_simulator::network::edge_node;
use drydock_simulator::{Bug, EPOCH_MS, Random, Time};
use http::{HeaderMap, Method, Uri};

use crate::balancers::{PORT, SHOP_PATH};
use crate::driver::{Event, World};

/// How many there are.
const EDGES: usize = 2;
/// Longest until clients come to an edge again, in milliseconds.
const PAUSE_MOST_MS: Time = 1_500;
/// Chance per mille that it has heard of a controller meanwhile.
const HEARS: u64 = 250;
/// Longest that a request takes, in milliseconds.
const REQUEST_MOST_MS: Time = 5_000;
/// What clients ask for.
const PATHS: [&str; 2] = ["/", SHOP_PATH];

/// One of them.
#[derive(Debug, Default)]
pub(crate) struct Edge {
    /// The entry of the log up to which its table holds.
    entry: u64,
    table: Table,
    routes: Routes<()>,
    /// The paths whose last request found no target.
    unserved: Vec<&'static str>,
}

/// A request that a target has.
#[derive(Debug)]
pub(crate) struct Sent {
    /// The ARN of the target's task.
    pub(crate) task: String,
    /// The entry up to which the edge's table held.
    pub(crate) entry: u64,
}

impl Edge {
    fn take(&mut self, entry: u64, mut table: Table, bug: Option<Bug>) {
        self.entry = entry;
        if bug == Some(Bug::LeavingServed) {
            let targets = table.target_groups.iter_mut().flat_map(|group| &mut group.targets);
            targets.filter(|one| one.state() == Health::Draining).for_each(|one| one.set_state(Health::Healthy));
        }
        if table != self.table {
            self.routes = Routes::compile(&table, &Site::default(), &self.routes, &mut || ());
            self.table = table;
        }
    }

    /// The task that gets a request for a path.
    fn choose(&self, path: &'static str, now: Time, random: Random) -> Option<String> {
        let (uri, headers) = (Uri::from_static(path), HeaderMap::new());
        let source = IpAddr::V4(Ipv4Addr::LOCALHOST);
        let speaks = Speaks::Http1;
        let request = Request { method: &Method::GET, uri: &uri, raw_path: None, headers: &headers, source, speaks };
        let random = RefCell::new(random);
        let chance = Chance { now: EPOCH_MS + now, zone: None, draw: &|| random.borrow_mut().draw() };
        let listener = self.routes.listeners.values().find(|listener| i32::from(listener.port) == PORT)?;
        let Outcome::Forward(chosen) = listener.decide(&request, &chance).outcome else { return None };
        let is_its = |arn: Option<&str>| arn == Some(&chosen.group.arn);
        let mut groups = self.table.target_groups.iter();
        let group = groups.find(|row| is_its(row.target_group.as_ref().map(|group| group.target_group_arn())))?;
        let is_it = |port: u32| port == u32::from(chosen.target.port);
        let target = group.targets.iter().find(|row| row.id == chosen.target.id && is_it(row.port))?;
        Some(target.task_arn.clone())
    }
}

/// Edges start, and clients come.
pub(crate) fn open_edges(world: &mut World) {
    for at in 0..EDGES {
        world.driver.edges.push(Edge::default());
        world.schedule(1_000, Event::Edge(at));
    }
}

/// Clients come to an edge.
pub(crate) fn edge(world: &mut World, at: usize) {
    let pause = 1 + world.random.below(PAUSE_MOST_MS);
    world.schedule(pause, Event::Edge(at));
    if world.random.chance(HEARS) {
        update_edge(world, at);
    }
    world.driver.edges[at].unserved.clear();
    for path in PATHS {
        let random = Random::new(world.random.draw());
        let time = 1 + world.random.below(REQUEST_MOST_MS);
        let edge = &mut world.driver.edges[at];
        let Some(task) = edge.choose(path, world.now, random) else {
            edge.unserved.push(path);
            continue;
        };
        world.driver.requests += 1;
        let sent = Sent { task, entry: edge.entry };
        if let Err(why) = world.driver.ledger.sent(&sent) {
            return world.violate(format!("edge {at}: {why}"));
        }
        world.schedule(time, Event::Answered(Box::new(sent)));
    }
}

/// Takes the table of any controller that it reaches, unless that one is behind. Those that know of no leader give none.
fn update_edge(world: &mut World, at: usize) {
    let (id, node) = (world.any_controller(), edge_node(at));
    if world.network.is_cut(node, id) || world.network.is_cut(id, node) || world.stands_still(id) {
        return;
    }
    let Some(one) = world.controllers.get(&id).filter(|one| one.is_up() && one.leader_hint.is_some()) else {
        return;
    };
    let ((state, entry), edge) = (one.state(), &mut world.driver.edges[at]);
    if entry > edge.entry {
        edge.take(entry, routing::table(state), world.driver.plan.bug);
    }
}

/// A request is over, or its target is.
pub(crate) fn request_ends(world: &mut World, sent: &Sent) {
    if let Err(why) = world.driver.ledger.answered(sent, world.now) {
        world.violate(why);
    }
}

/// What clients of the load balancers ask for in vain.
pub(crate) fn unserved_path(world: &World) -> Option<&'static str> {
    world.driver.edges.iter().flat_map(|edge| &edge.unserved).next().copied()
}
