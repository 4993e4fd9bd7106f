//! Which services and components use each other, as far as their configuration shows.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::arn::Scope;
use drydock_model::security_group::{Protocol, Source};

use super::Survey;
use super::dependencies::reference;
use super::peers::{groups_of, opens};
use crate::key::{Millis, ServiceKey};
use crate::query::Query;
use crate::query::catalog::Reference;
use crate::query::component::{Category, Component};
use crate::row::ServiceRow;
use drydock_model::mentions::{Mention, mentions};

/// A rule that admits a security group with more services than this says nothing about who calls.
const GROUP_MEMBERS_MAX: usize = 8;

/// One end of a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Node {
    /// An ACTIVE service.
    Service(ServiceKey),
    /// A position in [`Topology::components`].
    Component(usize),
}

/// The components of an account, and the links between them and its services.
#[derive(Debug, Default)]
pub struct Topology {
    /// By category and region.
    pub components: Vec<Component>,
    /// From the caller to the callee.
    pub links: BTreeSet<(Node, Node)>,
}

/// The ARN of the queue that a URL names, or that a variable such as `QUEUE_NAME` does.
fn queue_in(mention: &Mention<'_>, Scope { region, account }: &Scope) -> Option<Reference> {
    let (region, name) = match mention.word.rsplit_once('/') {
        Some((url, name)) if url.ends_with(account) => {
            (url.split_once("//sqs.").and_then(|(_, host)| host.split('.').next()).unwrap_or(region), name)
        }
        None if mention.variable.contains("QUEUE") => (&**region, mention.word),
        _ => return None,
    };
    Some(Reference::Arn(format!("arn:aws:sqs:{region}:{account}:{name}")))
}

impl Survey<'_> {
    /// The components of one category, in all regions.
    #[must_use]
    pub fn components(&self, category: Category, now: Millis) -> Vec<Component> {
        let mut all = Vec::new();
        for scope in self.state.scopes().filter(|scope| scope.account == self.home.account) {
            let (query, services) = (Query::at(self.state, scope, now), self.state.integrations());
            let found = services.into_iter().flat_map(|service| service.components(&query, category));
            all.extend(found.map(|one| Component { category, region: scope.region.clone(), ..one }));
        }
        all
    }

    /// Finds links in target groups, task definitions, Service Connect and security groups.
    #[must_use]
    pub fn topology(&self, now: Millis) -> Topology {
        let components: Vec<_> =
            Category::ALL.into_iter().flat_map(|category| self.components(category, now)).collect();
        let numbered = || components.iter().enumerate().map(|(at, one)| (Node::Component(at), one));
        let mut named = BTreeMap::<Reference, Vec<Node>>::new();
        for (node, component) in numbered() {
            for reference in component.references.iter().cloned().chain([Reference::Arn(component.arn.clone())]) {
                named.entry(reference).or_default().push(node);
            }
        }
        let mut links = self.mentioned(&named);
        for service in self.services() {
            for balancer in self.revisions(service).into_iter().flat_map(|revision| &revision.document.load_balancers) {
                let alternate = balancer.advanced_configuration.as_ref().map(|more| more.alternate_target_group_arn());
                for arn in alternate.into_iter().chain([balancer.target_group_arn()]) {
                    named.entry(Reference::Arn(arn.to_owned())).or_default().push(Node::Service(service.key));
                }
            }
        }
        for (node, component) in numbered() {
            let receivers = component.sends_to.iter().filter_map(|arn| named.get(&Reference::Arn(arn.clone())));
            links.extend(receivers.flatten().map(|receiver| (node, *receiver)));
        }
        links.retain(|(from, to)| from != to);
        // Addresses are often in secrets. Then a security group is the only sign of a caller.
        let called: BTreeSet<Node> =
            links.iter().filter(|(from, _)| matches!(from, Node::Service(_))).map(|(_, to)| *to).collect();
        links.extend(self.admitted(&components).into_iter().filter(|(_, to)| !called.contains(to)));
        Topology { components, links }
    }

    fn mentioned(&self, named: &BTreeMap<Reference, Vec<Node>>) -> BTreeSet<(Node, Node)> {
        let (state, mut callees, mut links, mut aliases) =
            (self.state, self.callees(), BTreeSet::new(), BTreeMap::new());
        for service in self.services() {
            for endpoint in state.endpoints(service) {
                aliases.extend(
                    endpoint.names.into_iter().map(|name| ((endpoint.namespace_id.clone(), name), service.key)),
                );
            }
        }
        for revision in self.services().flat_map(|service| self.revisions(service)) {
            let Some((definition, scope)) =
                state.definition(&revision.definition).zip(state.scope(revision.definition.scope))
            else {
                continue;
            };
            let namespace = state.connect_namespace(revision);
            for mention in mentions(&definition.document) {
                let (host, port) = mention.endpoint();
                // A short alias can also be an ordinary word of a command.
                let namespace = namespace.as_ref().filter(|_| port.is_some() || !mention.variable.is_empty());
                let alias = namespace.and_then(|namespace| aliases.get(&(namespace.id().to_owned(), host.clone())));
                let services =
                    self.called(&mut callees, &scope.region, host).into_iter().map(|row| row.key).chain(alias.copied());
                let components = queue_in(&mention, scope)
                    .into_iter()
                    .chain([reference(&mention)])
                    .filter_map(|one| named.get(&one));
                let callees = services.map(Node::Service).chain(components.flatten().copied());
                links.extend(callees.map(|callee| (Node::Service(revision.key.service), callee)));
            }
        }
        links
    }

    /// The links for which a server's security group opens the server's port to another group.
    fn admitted(&self, components: &[Component]) -> Vec<(Node, Node)> {
        let of_service = |service: &ServiceRow| {
            let revision = *self.revisions(service).first()?;
            Some((Node::Service(service.key), groups_of(self.state, revision)?, self.mapped_ports(revision)))
        };
        let mut servers: Vec<_> = self.services().filter_map(|service| of_service(service)).collect();
        let mut members = BTreeMap::<String, Vec<Node>>::new();
        for (node, groups, _) in &servers {
            groups.iter().for_each(|group| members.entry(group.clone()).or_default().push(*node));
        }
        members.retain(|_, nodes| nodes.len() <= GROUP_MEMBERS_MAX);
        for (at, component) in components.iter().enumerate() {
            servers.extend(
                component
                    .listens
                    .clone()
                    .map(|(port, groups)| (Node::Component(at), groups, vec![(Protocol::Tcp, port)])),
            );
        }
        let mut links = Vec::new();
        for (server, groups, ports) in &servers {
            let known =
                groups.iter().filter_map(|group| self.state.security_groups().get(self.state.group_name(group)));
            for rule in known.flat_map(|group| &group.ingress).filter(|rule| rule.ports.0 > 0) {
                let Source::Group(group) = &rule.source else { continue };
                let callers = members.get(&**group).filter(|nodes| !nodes.contains(server));
                if ports.iter().any(|(protocol, port)| opens(rule, *protocol, *port)) {
                    links.extend(callers.into_iter().flatten().map(|caller| (*caller, *server)));
                }
            }
        }
        links
    }
}
