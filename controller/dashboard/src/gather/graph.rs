//! The account's services and components as a graph, from which the maps and the pages of resources are taken.

use std::collections::{BTreeMap, BTreeSet};

use drydock_explain::findings::{concerns, is_failure, resources};
use drydock_proto::control::{Finding, Verdict};
use drydock_state::ServiceKey;
use drydock_state::query::component::{Category, Component, Condition};
use drydock_state::query::{Node, Survey, Topology};

use super::metrics::Meter;
use super::{Concerns, PageContext, Service, functions, traffic};
use crate::address::Address;
use crate::limits::{APPLICATIONS_MAX, NEIGHBOURS_MAX, RESOURCES_MAX, TILES_MAX};
use crate::parts::{Place, running};
use crate::screens::map::{Application, Tile};
use crate::screens::resources::{Links, Neighbours, Resource, Resources};
use crate::trouble::Status;

/// The findings about connections that security groups don't allow.
const MISSING_RULES: [&str; 2] = ["missing-ingress-rule", "missing-egress-rule"];

/// Without a link, these would only repeat or crowd what a map shows.
const MAPPED_IF_LINKED: [Category; 4] =
    [Category::Schedule, Category::Stack, Category::Gateway, Category::Infrastructure];

pub(super) struct Graph<'a> {
    sight: PageContext<'a>,
    topology: Topology,
    /// In both directions.
    neighbours: BTreeMap<Node, BTreeSet<Node>>,
    /// The links that a failure names.
    broken: BTreeSet<(Node, Node)>,
    pub(super) concerns: Concerns,
    /// The badges of the services that the page has examined.
    pub(super) statuses: BTreeMap<ServiceKey, Status>,
}

impl<'a> Graph<'a> {
    pub(super) fn of(sight: &PageContext<'a>, survey: &Survey<'_>) -> Self {
        let services = sight.services(&survey.clusters());
        let mut topology = survey.topology(sight.now);
        topology.links.extend(functions::links(sight, &topology.components, &services));
        let components = topology.components.iter().enumerate();
        let mut nodes: BTreeMap<String, Node> =
            components.map(|(at, component)| (component.arn.clone(), Node::Component(at))).collect();
        for (cluster, row) in services {
            nodes.insert(sight.within(cluster.id).query().arns(cluster).service(&row.name), Node::Service(row.key));
        }
        let mut graph = Self {
            sight: *sight,
            topology,
            neighbours: BTreeMap::new(),
            broken: BTreeSet::new(),
            statuses: BTreeMap::new(),
            concerns: Concerns::default(),
        };
        for finding in sight.explains.findings() {
            graph.mark(finding, &nodes);
        }
        graph.topology.links.extend(&graph.broken);
        for (from, to) in &graph.topology.links {
            graph.neighbours.entry(*from).or_default().insert(*to);
            graph.neighbours.entry(*to).or_default().insert(*from);
        }
        graph
    }

    /// Findings are ranked, so the first finding about a node gives its badge.
    fn mark(&mut self, finding: &Finding, nodes: &BTreeMap<String, Node>) {
        let links =
            finding.links.iter().filter_map(|link| Some((*nodes.get(&link.source)?, *nodes.get(&link.target)?)));
        // Services often share all their variables. A connection that is neither allowed nor attempted isn't a call.
        if finding.verdict() == Verdict::Hint && MISSING_RULES.contains(&finding.name.as_str()) {
            for link in links.clone().filter(|(from, _)| matches!(from, Node::Service(_))) {
                self.topology.links.remove(&link);
            }
        }
        let Some(status) = Status::of_finding(finding) else { return };
        for node in resources(finding).filter_map(|resource| nodes.get(&resource.id)) {
            match *node {
                Node::Service(key) => {
                    self.statuses.entry(key).or_insert_with(|| status.clone());
                    let Concerns { failing, warned } = &mut self.concerns;
                    let concerned = if finding.verdict() == Verdict::FailingHere { failing } else { warned };
                    concerned.insert(key);
                }
                Node::Component(at) => {
                    let component = &mut self.topology.components[at];
                    if status.0 < component.condition {
                        Status(component.condition, component.status) = status.clone();
                        component.problem.clone_from(&finding.cause);
                    }
                }
            }
        }
        self.broken.extend(links.filter(|(from, to)| from != to));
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
            self.service(key).map(|(_, row)| {
                Status::without_trouble(row.progress.steady, self.sight.state.scheduled_count(row) == 0)
            })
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
                let summary = running(sight.state.service_counts(key).running, sight.state.scheduled_count(row));
                Tile { page, kind: "Service", summary, traffic: Meter::of_requests(sight, service).traffic(), ..tile }
            }
            Node::Component(at) => {
                let one = &self.topology.components[at];
                let listeners = match one.category {
                    Category::LoadBalancer => traffic::listeners(&sight.in_region(&one.region), &one.arn),
                    _ => Vec::new(),
                };
                Tile {
                    page: Address::of_component(one),
                    entrance: listeners.into_iter().min_by_key(|route| route.listener.port()),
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

    pub(super) fn links(&self, node: Node) -> Links {
        let neighbours = |nodes: Vec<Node>| Neighbours {
            shown: nodes.iter().take(NEIGHBOURS_MAX).map(|node| self.tile(*node)).collect(),
            all: nodes.len(),
        };
        let links = &self.topology.links;
        Links {
            callers: neighbours(self.around(node).filter(|other| links.contains(&(*other, node))).collect()),
            callees: neighbours(self.around(node).filter(|other| links.contains(&(node, *other))).collect()),
        }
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

    /// The failures of the components around a service, except for those that concern the service itself.
    pub(super) fn failures_around(&self, service: Service<'_>) -> Vec<Finding> {
        let arn = self.sight.query().arns(service.0).service(&service.1.name);
        let component_arn =
            |node| if let Node::Component(at) = node { Some(&self.topology.components[at].arn) } else { None };
        let around: BTreeSet<_> = self.reach(&[service]).into_iter().filter_map(component_arn).collect();
        let failures =
            self.sight.explains.findings().iter().filter(|finding| is_failure(finding) && !concerns(finding, &arn));
        failures
            .filter(|finding| finding.resource.iter().any(|resource| around.contains(&resource.id)))
            .cloned()
            .collect()
    }

    /// The maps of the most urgent clusters, and the number of all maps. `services` are ordered by cluster.
    pub(super) fn applications(&self, address: &Address, services: &[Service<'_>]) -> (Vec<Application>, usize) {
        let clusters = services.chunk_by(|one, other| one.0.id == other.0.id);
        let mut all: Vec<_> =
            clusters.map(|own| (&*own[0].0.name, self.sight.state.region_of(own[0].0.id), self.reach(own))).collect();
        let mapped: BTreeSet<&Node> = all.iter().flat_map(|(.., nodes)| nodes).collect();
        let others = self.components(address).filter(|(node, one)| {
            address.cluster.is_empty()
                && (!MAPPED_IF_LINKED.contains(&one.category) || self.neighbours.contains_key(node))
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
        let ends = |links: &BTreeSet<(Node, Node)>, from: Node| {
            (0..shown.len()).filter(|to| links.contains(&(from, shown[*to]))).collect()
        };
        shown
            .iter()
            .map(|node| Tile {
                callees: ends(&self.topology.links, *node),
                unreachable: ends(&self.broken, *node),
                ..self.tile(*node)
            })
            .collect()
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
                links: self.links(*node),
                charts: Meter::of_component(&self.sight, one).charts(address.minutes),
                flows: sight.state.ask(|service| service.flows(&query, &one.arn)).unwrap_or_default(),
                all_routes: rules.len(),
                routes: traffic::with_targets(sight, rules),
                component: (*one).clone(),
            }
        });
        Resources { category, shown: shown.collect(), matching: found.len() }
    }
}
