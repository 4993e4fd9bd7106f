//! The recorded resources that a service depends on, as far as its configuration shows.

use drydock_model::security_group::{Protocol, Source};
use drydock_proto::control::{RecordedDependency, RecordedSummary};

use super::peers::{groups_of, opens};
use super::{Survey, WARNINGS_MAX};
use crate::query::catalog::{Entry, Reference};
use crate::row::{RevisionRow, ServiceRow};
use crate::service_connect::{configuration, discovery_name};
use drydock_model::mentions::{Mention, mentions};

impl Survey<'_> {
    /// Each recorded resource that a service depends on, with the first sign of that.
    #[must_use]
    pub fn recorded_dependencies(&self, service: &ServiceRow) -> Vec<RecordedDependency> {
        let (catalog, revisions) = (self.catalog(), self.revisions(service));
        let location = self.location(service);
        let connect = revisions.iter().find_map(|revision| service_connect(revision, &location.region));
        let mut dependencies: Vec<RecordedDependency> = connect.into_iter().collect();
        if catalog.entries.is_empty() || revisions.is_empty() {
            return dependencies;
        }
        let find = |reference: &Reference| catalog.find(&location.region, reference);
        let mut found: Vec<(&Entry, String)> = Vec::new();
        for revision in revisions {
            let definition = self.state.definition(&revision.definition);
            for mention in definition.into_iter().flat_map(|row| mentions(&row.document)) {
                let entry = find(&reference(&mention));
                found.extend(entry.map(|entry| (entry, mention.source())));
            }
            let databases = self.databases_open_to(revision);
            found.extend(databases.into_iter().map(|entry| (entry, "a rule of its security group".to_owned())));
        }
        let scaled = find(&Reference::Scaled(format!("service/{}/{}", location.cluster, location.service)));
        found.extend(scaled.map(|entry| (entry, String::new())));
        for (entry, source) in found {
            let is_new = dependencies.iter().all(|known| known.resource.as_ref() != Some(&entry.summary));
            if is_new && dependencies.len() < WARNINGS_MAX {
                dependencies.push(RecordedDependency { resource: Some(entry.summary.clone()), source });
            }
        }
        dependencies
    }

    /// The databases whose security group admits a group of the revision. A database's address is often in a secret, and then this
    /// is the only sign.
    fn databases_open_to(&self, revision: &RevisionRow) -> Vec<&Entry> {
        let Some(client_groups) = groups_of(self.state, revision) else { return Vec::new() };
        let is_open = |entry: &&Entry| {
            let Some((port, groups)) = &entry.listens else { return false };
            let known =
                groups.iter().filter_map(|group| self.state.security_groups().get(self.state.group_name(group)));
            let mut rules = known.flat_map(|group| &group.ingress);
            // A rule for all ports, such as that of a default group, says nothing about who uses the database.
            rules.any(|rule| {
                let is_own =
                    matches!(&rule.source, Source::Group(group) if client_groups.iter().any(|name| **name == **group));
                is_own && rule.ports.0 > 0 && opens(rule, Protocol::Tcp, *port)
            })
        };
        self.catalog().entries.iter().filter(is_open).collect()
    }
}

/// What a word may refer to.
pub(super) fn reference(mention: &Mention<'_>) -> Reference {
    match mention.word.starts_with("arn:") {
        true => Reference::Arn(mention.word.to_owned()),
        false => Reference::Host(mention.endpoint().0),
    }
}

/// The TLS of Service Connect is only recorded.
fn service_connect(revision: &RevisionRow, region: &str) -> Option<RecordedDependency> {
    let offer = configuration(revision)?.services.iter().find(|offer| offer.tls.is_some())?;
    let resource = RecordedSummary {
        region: region.to_owned(),
        kind: "TLS of Service Connect for".to_owned(),
        name: discovery_name(offer).to_owned(),
        consequence: "its traffic isn't encrypted".to_owned(),
    };
    Some(RecordedDependency { resource: Some(resource), source: "serviceConnectConfiguration".to_owned() })
}
