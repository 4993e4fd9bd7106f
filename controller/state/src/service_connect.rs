//! Service Connect: the endpoints that services offer in a namespace, and the names that a starting task gets. Both follow from the
//! services' revisions, so no row records them.

mod logs;
mod shift;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::arn::short_name;
use drydock_model::error::{AwsError, ExceptionName, Origin};
use drydock_model::status::{ServiceStatus, TaskStatus};
use drydock_proto::resolver::Endpoint;
use drydock_proto::{agent, ecs};

pub(crate) use self::logs::log_stream;
use crate::key::{ScopeId, ServiceKey};
use crate::row::{RevisionRow, ServiceRow, TaskRow};
use crate::tables::State;

/// AWS's default timeouts, in seconds.
const HTTP_IDLE_S: u32 = 300;
const TCP_IDLE_S: u32 = 3_600;
const REQUEST_S: u32 = 15;
/// The longest time for which a task keeps running after it has left its endpoints, in seconds. AWS's proxy waits as long.
const DRAIN_MAX_S: u32 = 20;

/// A namespace of Cloud Map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Namespace {
    /// Its name.
    pub name: String,
    /// Its ARN, which ends with its id.
    pub arn: String,
}

impl Namespace {
    /// Its id.
    #[must_use]
    pub fn id(&self) -> &str {
        short_name(&self.arn)
    }
}

/// A revision's configuration, if Service Connect is enabled.
#[must_use]
pub fn configuration(revision: &RevisionRow) -> Option<&ecs::ServiceConnectConfiguration> {
    revision.document.service_connect_configuration.as_ref().filter(|connect| connect.enabled())
}

/// The name under which a port is offered. It is unique in a namespace.
#[must_use]
pub fn discovery_name(offer: &ecs::ServiceConnectService) -> &str {
    offer.discovery_name.as_deref().filter(|name| !name.is_empty()).unwrap_or(offer.port_name())
}

/// The port mapping that an offer names, with its container.
#[must_use]
pub fn port_of<'a>(
    offer: &ecs::ServiceConnectService,
    definition: &'a ecs::TaskDefinition,
) -> Option<(&'a ecs::ContainerDefinition, &'a ecs::PortMapping)> {
    let containers = definition.container_definitions.iter();
    let mut ports = containers.flat_map(|container| container.port_mappings.iter().map(move |port| (container, port)));
    ports.find(|(_, port)| port.name == offer.port_name)
}

/// Whether a text may be written into a container's /etc/hosts.
pub(crate) fn is_host_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    !name.is_empty() && !name.starts_with('-') && name.bytes().all(is_plain)
}

/// The key of a namespace's name or ARN in the index of registries. No id of a Cloud Map service has a space.
pub(crate) fn index_key(namespace: &str) -> String {
    format!("namespace {namespace}")
}

/// The idle timeout and the request timeout of an offer, in seconds. 0 is no limit.
fn timeouts(offer: &ecs::ServiceConnectService, port: &ecs::PortMapping) -> (u32, u32) {
    let given = offer.timeout.unwrap_or_default();
    let seconds = |given: Option<i32>, default| given.and_then(|given| u32::try_from(given).ok()).unwrap_or(default);
    match port.app_protocol() {
        ecs::ApplicationProtocol::Unspecified => (seconds(given.idle_timeout_seconds, TCP_IDLE_S), 0),
        _ => (seconds(given.idle_timeout_seconds, HTTP_IDLE_S), seconds(given.per_request_timeout_seconds, REQUEST_S)),
    }
}

impl State {
    /// The namespace of a revision that uses Service Connect.
    #[must_use]
    pub fn connect_namespace(&self, revision: &RevisionRow) -> Option<Namespace> {
        let (name, scope) = (configuration(revision)?.namespace(), self.scope(revision.definition.scope)?);
        self.ask(|service| service.namespace(self, scope, name))
    }

    /// The endpoints that a service offers, in any namespace.
    #[must_use]
    pub fn endpoints(&self, service: &ServiceRow) -> Vec<Endpoint> {
        let of_revision = |revision| Some(self.endpoints_of(revision, &self.connect_namespace(revision)?));
        let mut found = BTreeMap::new();
        for endpoint in self.revisions_in_use(service).filter_map(of_revision).flatten() {
            found.entry((endpoint.namespace_id.clone(), endpoint.discovery_name.clone())).or_insert(endpoint);
        }
        let with_shift = |endpoint: Endpoint| Endpoint { shift: self.traffic_shift(service, &endpoint), ..endpoint };
        found.into_values().map(with_shift).collect()
    }

    /// The services whose rows or deployments differ from an earlier version, unless no service has a registry or uses Service Connect.
    pub fn changed_offers<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = ServiceKey> {
        let has_any = !(self.index.registries.is_empty() && earlier.index.registries.is_empty());
        let changes = has_any.then(|| {
            let deploying_services = self.deployments.changed_since(&earlier.deployments).map(|key| key.service);
            self.services.changed_since(&earlier.services).copied().chain(deploying_services)
        });
        changes.into_iter().flatten()
    }

    /// The services of which any revision has a registry or uses Service Connect.
    pub fn discoverable_services(&self) -> impl Iterator<Item = ServiceKey> {
        self.index.registries.values().flatten().map(|revision| revision.service)
    }

    /// Whether a service offers a port in a namespace. On AWS, that offer would be a service of Cloud Map.
    #[must_use]
    pub fn has_offers(&self, scope: ScopeId, namespace: &Namespace) -> bool {
        let members = self.members_of(scope, namespace);
        members.iter().filter_map(|(_, revision)| configuration(revision)).any(|connect| !connect.services.is_empty())
    }

    /// The revisions in a namespace that have tasks or are about to get some, each with its service.
    pub(crate) fn members_of(&self, scope: ScopeId, namespace: &Namespace) -> Vec<(&Arc<ServiceRow>, &RevisionRow)> {
        let names = [&namespace.name, &namespace.arn];
        let indexed = names.into_iter().filter_map(|name| self.index.registries.get(index_key(name).as_str()));
        let services: BTreeSet<ServiceKey> = indexed.flatten().map(|revision| revision.service).collect();
        let is_member = |revision: &RevisionRow| {
            let is_named =
                |connect: &ecs::ServiceConnectConfiguration| names.iter().any(|name| *name == connect.namespace());
            revision.definition.scope == scope && configuration(revision).is_some_and(is_named)
        };
        let services = services.into_iter().filter_map(|key| self.service(key));
        let all = services.flat_map(|service| self.revisions_in_use(service).map(move |revision| (service, revision)));
        all.filter(|(_, revision)| is_member(revision)).collect()
    }

    /// What an agent needs for a task with Service Connect. Names are fixed at the start, so a running task only needs its access log.
    pub(crate) fn service_connect_of(&self, task: &TaskRow) -> Option<agent::ServiceConnect> {
        let revision = self.revision(task.revision_key()?)?;
        let is_starting = task.last_status < TaskStatus::Running;
        let access_log = self.access_log(task, revision);
        if !is_starting && access_log.is_none() {
            return None;
        }
        let (namespace, definition) = (self.connect_namespace(revision)?, &self.definition(&task.definition)?.document);
        let members = is_starting.then(|| self.members_of(revision.definition.scope, &namespace)).into_iter().flatten();
        let endpoints = members.flat_map(|(_, revision)| self.endpoints_of(revision, &namespace));
        let names: BTreeSet<String> = endpoints.flat_map(|endpoint| endpoint.names).collect();
        let ingress = |offer: &ecs::ServiceConnectService| {
            let (outer, inner) = (offer.ingress_port_override?, port_of(offer, definition)?.1.container_port?);
            let is_needed = outer != inner && definition.network_mode() == ecs::NetworkMode::Awsvpc;
            is_needed.then_some((u32::try_from(outer).ok()?, u32::try_from(inner).ok()?))
        };
        Some(agent::ServiceConnect {
            namespace_id: namespace.id().to_owned(),
            names: names.into_iter().collect(),
            ingress_ports: configuration(revision)?.services.iter().filter_map(ingress).collect(),
            access_log,
        })
    }

    /// The seconds for which a task keeps running after it has left its endpoints: as long as a request to it may take.
    pub(crate) fn connect_drain_s(&self, task: &TaskRow) -> Option<u32> {
        let offers = &configuration(self.revision(task.revision_key()?)?)?.services;
        let definition = &self.definition(&task.definition)?.document;
        let requests = offers.iter().filter_map(|offer| Some(timeouts(offer, port_of(offer, definition)?.1).1));
        requests.map(|seconds| if seconds == 0 { DRAIN_MAX_S } else { seconds.min(DRAIN_MAX_S) }).max()
    }

    /// The target revision of an active service, and then the revisions that still have tasks, newest first.
    fn revisions_in_use(&self, service: &ServiceRow) -> impl Iterator<Item = &RevisionRow> + use<'_> {
        let target = (service.status == ServiceStatus::Active).then_some(service.target_revision);
        let with_tasks = self.deployments(service.key).rev().filter(|row| {
            let counts = self.deployment_counts(row.key);
            counts.running + counts.pending > 0
        });
        let others = with_tasks.map(|row| row.target_revision).filter(move |number| Some(*number) != target);
        let key = service.key;
        target.into_iter().chain(others).filter_map(move |number| Some(&**self.revision(key.revision(number))?))
    }

    /// Clients can only reach the offers that have an alias.
    fn endpoints_of(&self, revision: &RevisionRow, namespace: &Namespace) -> Vec<Endpoint> {
        let endpoint = |offer: &ecs::ServiceConnectService| {
            let (alias, name) = (offer.client_aliases.first()?, discovery_name(offer));
            let (_, port) = port_of(offer, &self.definition(&revision.definition)?.document)?;
            let names = match alias.dns_name() {
                "" => vec![format!("{name}.{}", namespace.name), name.to_owned()],
                given => vec![given.to_owned()],
            };
            let (idle_timeout_s, request_timeout_s) = timeouts(offer, port);
            Some(Endpoint {
                namespace_id: namespace.id().to_owned(),
                namespace_name: namespace.name.clone(),
                discovery_name: name.to_owned(),
                names: names.iter().filter(|name| is_host_name(name)).map(|name| name.to_ascii_lowercase()).collect(),
                port: u32::try_from(alias.port?).ok()?,
                app_protocol: port.app_protocol().into(),
                idle_timeout_s,
                request_timeout_s,
                shift: None,
            })
        };
        configuration(revision).into_iter().flat_map(|connect| &connect.services).filter_map(endpoint).collect()
    }
}

/// The refusal of a namespace that doesn't exist.
pub(crate) fn no_namespace(name: &str) -> AwsError {
    let text = format!("Failed to retrieve namespace for {name}");
    AwsError::new(Origin::missing(name), ExceptionName::NamespaceNotFound, text)
}
