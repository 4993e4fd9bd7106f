//! The account's services and components as a graph, from which the maps and the pages of resources are taken.

use std::collections::{BTreeMap, BTreeSet};

use drydock_state::ServiceKey;
use drydock_state::query::catalog::Reference;
use drydock_state::query::component::{Category, Component, Condition};
use drydock_state::query::{Node, Survey, Topology};
use drydock_state::row::ServiceRow;

use super::metrics::Meter;
use super::{PageContext, Service, traffic};
use crate::address::Address;
use crate::limits::{APPLICATIONS_MAX, NEIGHBOURS_MAX, RESOURCES_MAX, TILES_MAX};
use crate::parts::{Place, running};
use crate::screens::map::{Application, Tile};
use crate::screens::resources::{Resource, Resources};
use crate::trouble::Status;

pub(super) struct Graph<'a> {
    sight: PageContext<'a>,
    topology: Topology,
    /// In both directions.
    neighbours: BTreeMap<Node, BTreeSet<Node>>,
    /// The badges of the services that the page has examined.
    pub(super) statuses: BTreeMap<ServiceKey, Status>,
}

/// Whether a variable of a service has a host name of the component.
fn names(sight: &PageContext<'_>, service: &ServiceRow, component: &Component) -> bool {
    let mut variables = sight.containers(service).flat_map(|container| &container.environment);
    variables.any(|pair| {
        component.references.iter().any(|one| matches!(one, Reference::Host(host) if pair.value().contains(host)))
    })
}

impl<'a> Graph<'a> {
    pub(super) fn of(sight: &PageContext<'a>, survey: &Survey<'_>) -> Self {
        let (mut topology, mut neighbours) = (survey.topology(sight.now), BTreeMap::<Node, BTreeSet<Node>>::new());
        for (from, to) in &topology.links {
            neighbours.entry(*from).or_default().insert(*to);
            neighbours.entry(*to).or_default().insert(*from);
        }
        let healthy = topology.components.iter().filter(|one| one.condition == Condition::Healthy);
        let live: BTreeSet<_> = healthy.filter_map(|one| one.listens.clone()).collect();
        for (at, one) in topology.components.iter_mut().enumerate() {
            let client = |node: &Node| if let Node::Service(key) = node { sight.state.service(*key) } else { None };
            let clients = neighbours.get(&Node::Component(at)).into_iter().flatten().filter_map(client);
            // If a running database has the same groups and port, a rule says nothing about the stopped database.
            let is_sure =
                |row: &ServiceRow| one.listens.as_ref().is_none_or(|own| !live.contains(own)) || names(sight, row, one);
            let needy = clients.filter(|row| one.condition == Condition::Idle && row.desired_count > 0 && is_sure(row));
            let needy = needy.map(|row| &*row.name).collect::<Vec<_>>().join(", ");
            if !needy.is_empty() {
                let problem = format!("The database is stopped, but these services need it: {needy}. {}", one.problem);
                (one.condition, one.problem) = (Condition::Failing, problem.trim_end().to_owned());
            } else if one.category == Category::LoadBalancer && Meter::of_component(sight, one).mostly_fails() {
                let problem = "At least half of the recent requests got a 5xx response.".to_owned();
                (one.condition, one.status, one.problem) = (Condition::Failing, "errors".to_owned(), problem);
            }
        }
        Self { sight: *sight, topology, neighbours, statuses: BTreeMap::new() }
    }

    fn components(&self, address: &Address) -> impl Iterator<Item = (Node, &Component)> {
        let all = self.topology.components.iter().enumerate().map(|(at, one)| (Node::Component(at), one));
        all.filter(|(_, one)| address.region.is_empty() || one.region == address.region)
    }

    fn service(&self, key: ServiceKey) -> Option<Service<'a>> {
        self.sight.state.cluster(key.cluster).zip(self.sight.state.service(key))
    }

    fn name(&self, node: Node) -> &str {
        match node {
            Node::Service(key) => self.service(key).map_or("", |(_, row)| &row.name),
            Node::Component(at) => &self.topology.components[at].name,
        }
    }

    pub(super) fn status(&self, node: Node) -> Status {
        let unexamined = |key| {
            self.service(key).map(|(_, row)| Status::without_trouble(row.progress.steady, row.desired_count == 0))
        };
        match node {
            Node::Service(key) => self.statuses.get(&key).cloned().or_else(|| unexamined(key)).unwrap_or_default(),
            Node::Component(at) => Status::of_component(&self.topology.components[at]),
        }
    }

    fn tile(&self, node: Node) -> Tile {
        let (sight, tile) =
            (&self.sight, Tile { name: self.name(node).to_owned(), status: self.status(node), ..Tile::default() });
        match node {
            Node::Service(key) => {
                let Some(service @ (cluster, row)) = self.service(key) else { return tile };
                let page =
                    Place { region: &sight.other_region(cluster), cluster: &cluster.name }.service_page(&row.name);
                let summary = running(sight.state.service_counts(key).running, row.desired_count);
                Tile { page, kind: "Service", summary, traffic: Meter::of_requests(sight, service).traffic(), ..tile }
            }
            Node::Component(at) => {
                let one = &self.topology.components[at];
                Tile {
                    page: Address::of_component(one),
                    kind: one.kind,
                    summary: one.summary.clone(),
                    traffic: Meter::of_component(sight, one).traffic(),
                    ..tile
                }
            }
        }
    }

    fn around(&self, node: Node) -> impl Iterator<Item = Node> {
        self.neighbours.get(&node).into_iter().flatten().copied()
    }

    /// Services, their neighbours, and the components behind those components, such as dead-letter queues.
    fn reach(&self, services: &[Service<'_>]) -> BTreeSet<Node> {
        let is_component = |node: &Node| matches!(node, Node::Component(_));
        let own = services.iter().map(|(_, row)| Node::Service(row.key));
        let mut nodes: BTreeSet<Node> = own.flat_map(|node| self.around(node).chain([node])).collect();
        let mut pending: Vec<Node> = nodes.iter().copied().filter(is_component).collect();
        while let Some(node) = pending.pop() {
            pending.extend(self.around(node).filter(|other| is_component(other) && nodes.insert(*other)));
        }
        nodes
    }

    /// The failing components of the address's regions. With a cluster, only the components of its services count.
    pub(super) fn failing(&self, address: &Address, services: &[Service<'_>]) -> Vec<Component> {
        let own = (!address.cluster.is_empty()).then(|| self.reach(services));
        let all = self.components(address).filter(|(node, _)| own.as_ref().is_none_or(|own| own.contains(node)));
        all.filter(|(_, one)| one.condition == Condition::Failing).map(|(_, one)| one.clone()).collect()
    }

    /// The maps of the most urgent clusters, and the number of all maps. `services` are ordered by cluster.
    pub(super) fn applications(&self, address: &Address, services: &[Service<'_>]) -> (Vec<Application>, usize) {
        let clusters = services.chunk_by(|one, other| one.0.id == other.0.id);
        let mut all: Vec<_> =
            clusters.map(|own| (&*own[0].0.name, self.sight.state.region_of(own[0].0.id), self.reach(own))).collect();
        let mapped: BTreeSet<&Node> = all.iter().flat_map(|(.., nodes)| nodes).collect();
        let others = self.components(address).filter(|(node, one)| {
            address.cluster.is_empty()
                && !matches!(one.category, Category::Schedule | Category::Stack)
                && one.name.contains(&address.text)
                && !mapped.contains(node)
        });
        let others: BTreeSet<Node> = others.map(|(node, _)| node).collect();
        all.extend((!others.is_empty()).then_some((
            if address.text.is_empty() { "Other resources" } else { "Matching resources" },
            "",
            others,
        )));
        all.sort_by_cached_key(|(.., nodes)| nodes.iter().all(|node| self.status(*node).0 > Condition::Warning));
        let shown = all.iter().take(APPLICATIONS_MAX).map(|(name, region, nodes)| Application {
            name: (*name).to_owned(),
            region: (*region).to_owned(),
            tiles: self.tiles(nodes),
            all_tiles: nodes.len(),
        });
        (shown.collect(), all.len())
    }

    fn tiles(&self, nodes: &BTreeSet<Node>) -> Vec<Tile> {
        let mut urgent: Vec<Node> = nodes.iter().copied().collect();
        urgent.sort_by_cached_key(|node| {
            (self.status(*node).0.min(Condition::Healthy), !self.neighbours.contains_key(node))
        });
        // If not everything fits, each node brings its neighbours along, so that the map keeps its links.
        let (unhealthy, mut seen) =
            (urgent.iter().copied().take_while(|node| self.status(*node).0 <= Condition::Warning), BTreeSet::new());
        let candidates = unhealthy.chain(urgent.iter().flat_map(|node| [*node].into_iter().chain(self.around(*node))));
        let mut shown: Vec<Node> =
            candidates.filter(|node| nodes.contains(node) && seen.insert(*node)).take(TILES_MAX).collect();
        shown.sort_by_key(|node| match node {
            Node::Component(at) => (false, self.topology.components[*at].category, self.name(*node)),
            Node::Service(_) => (true, Category::default(), self.name(*node)),
        });
        let callees =
            |from: Node| (0..shown.len()).filter(|to| self.topology.links.contains(&(from, shown[*to]))).collect();
        shown.iter().map(|node| Tile { callees: callees(*node), ..self.tile(*node) }).collect()
    }

    pub(super) fn resources(&self, address: &Address, category: Category) -> Resources {
        let mut found: Vec<_> = self
            .components(address)
            .filter(|(_, one)| one.category == category && one.name.contains(&address.text))
            .collect();
        found.sort_by_key(|(_, one)| (one.name != address.text, one.condition.min(Condition::Changing)));
        let shown = found.iter().take(RESOURCES_MAX).map(|(node, one)| {
            let sight = &self.sight.in_region(&one.region);
            let query = drydock_state::query::Query::at(sight.state, sight.scope, sight.now);
            let rules = if category == Category::LoadBalancer { traffic::rules(sight, &one.arn) } else { Vec::new() };
            Resource {
                neighbours: self
                    .around(*node)
                    .take(NEIGHBOURS_MAX)
                    .map(|node| self.tile(node))
                    .map(|tile| (tile.name, tile.page))
                    .collect(),
                charts: Meter::of_component(&self.sight, one).charts(),
                flows: sight.state.ask(|service| service.flows(&query, &one.arn)).unwrap_or_default(),
                all_routes: rules.len(),
                routes: traffic::with_targets(sight, rules),
                all_neighbours: self.around(*node).count(),
                component: (*one).clone(),
            }
        });
        Resources { category, shown: shown.collect(), matching: found.len() }
    }
}
