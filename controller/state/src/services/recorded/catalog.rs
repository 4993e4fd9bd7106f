//! Recorded resources as people know them: what they are called, what an application will miss, and how a service can refer to
//! them. Only explanations read this; no write depends on it.

use std::collections::BTreeMap;

use drydock_model::arn::Scope;
use drydock_proto::control::RecordedSummary;
use drydock_proto::state::RecordedResource;
use serde_json::Value;

use super::declaration::{Kind, Service};
use super::records::Records;
use super::template::{Members, at, items, text};
use super::{
    SERVICES, application_autoscaling, cloudfront, events, kms, rds, route53, scheduler, servicediscovery, sns, sqs,
    wafv2,
};
use crate::tables::State;

/// Resources in a list. The others are only counted, by [`super::count`].
const LISTED_MAX: usize = 1_000;

/// How a service can refer to a resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reference {
    /// A host name in lower case, without a final dot.
    Host(String),
    Arn(String),
    /// The name of a queue.
    Queue(String),
    /// The name of a Cloud Map namespace.
    Namespace(String),
    /// `service/CLUSTER/NAME`, as Application Auto Scaling has it.
    Scaled(String),
}

/// One resource.
#[derive(Debug, Clone, Default)]
pub(crate) struct Entry {
    pub(crate) summary: RecordedSummary,
    references: Vec<Reference>,
    /// The port and the security groups of a database.
    pub(crate) listens: Option<(u16, Vec<String>)>,
}

impl Entry {
    fn new(name: &str, consequence: impl Into<String>, references: Vec<Reference>) -> Self {
        let summary = RecordedSummary { name: name.to_owned(), consequence: consequence.into(), ..Default::default() };
        Self { summary, references, listens: None }
    }

    fn in_place(mut self, records: &Records<'_>, kind: &Kind) -> Self {
        self.summary.region.clone_from(&records.scope.region);
        self.summary.kind = format!("{} {}", records.service.title, kind.name);
        self
    }
}

/// A kind of resources that applications rely on.
struct Described {
    service: &'static Service,
    kind: &'static str,
    /// An application expects it to do work, so it is worth a line even if no service is known to use it.
    is_notable: bool,
    describe: fn(&Records<'_>, &Members) -> Entry,
}

const DESCRIBED: [Described; 12] = [
    Described { service: &rds::SERVICE, kind: "database instance", is_notable: true, describe: database },
    Described { service: &servicediscovery::SERVICE, kind: "service", is_notable: true, describe: registry },
    Described { service: &servicediscovery::SERVICE, kind: "namespace", is_notable: false, describe: namespace },
    Described { service: &sqs::SERVICE, kind: "queue", is_notable: true, describe: queue },
    Described { service: &sns::SERVICE, kind: "topic", is_notable: true, describe: topic },
    Described { service: &kms::SERVICE, kind: "key", is_notable: false, describe: key },
    Described { service: &route53::SERVICE, kind: "record set", is_notable: false, describe: record_set },
    Described {
        service: &application_autoscaling::SERVICE,
        kind: "scalable target",
        is_notable: false,
        describe: scalable_target,
    },
    Described { service: &scheduler::SERVICE, kind: "schedule", is_notable: true, describe: trigger },
    Described { service: &events::SERVICE, kind: "rule", is_notable: true, describe: trigger },
    Described { service: &cloudfront::SERVICE, kind: "distribution", is_notable: true, describe: distribution },
    Described { service: &wafv2::SERVICE, kind: "web ACL association", is_notable: true, describe: firewall },
];

fn database(_: &Records<'_>, members: &Members) -> Entry {
    let host = text(members, "Endpoint.Address").to_lowercase();
    let consequence = format!("no database answers at {host}");
    let references = vec![Reference::Host(host), arn(members, "DBInstanceArn")];
    let port = at(members, "Endpoint.Port").and_then(Value::as_u64).and_then(|port| u16::try_from(port).ok());
    let groups = items(members, "VpcSecurityGroups").map(|group| text(group, "VpcSecurityGroupId").to_owned());
    let listens = port.map(|port| (port, groups.collect()));
    Entry { listens, ..Entry::new(text(members, "DBInstanceIdentifier"), consequence, references) }
}

fn registry(records: &Records<'_>, members: &Members) -> Entry {
    let name = text(members, "Name");
    let Ok((_, namespace)) = records.named(records.kind("namespace"), members) else {
        return Entry::new(name, "no task is registered in it", vec![arn(members, "Arn")]);
    };
    let host = format!("{name}.{}", text(&namespace.members, "Name")).to_lowercase();
    let consequence = "no task is registered in it, and the name won't resolve";
    Entry::new(&host, consequence, vec![Reference::Host(host.clone()), arn(members, "Arn")])
}

fn namespace(_: &Records<'_>, members: &Members) -> Entry {
    let name = text(members, "Name");
    Entry::new(name, "its names won't resolve", vec![Reference::Namespace(name.to_owned()), arn(members, "Arn")])
}

fn queue(_: &Records<'_>, members: &Members) -> Entry {
    let name = text(members, "QueueName");
    let references = vec![Reference::Queue(name.to_owned()), arn(members, "Attributes.QueueArn")];
    Entry::new(name, "messages can't be sent or received", references)
}

fn topic(_: &Records<'_>, members: &Members) -> Entry {
    Entry::new(text(members, "Name"), "messages can't be published", vec![arn(members, "TopicArn")])
}

fn key(_: &Records<'_>, members: &Members) -> Entry {
    Entry::new(text(members, "KeyId"), "it can't encrypt or decrypt", vec![arn(members, "Arn")])
}

/// A name in a public zone is usually the application's own address, which it prints but doesn't call.
fn record_set(records: &Records<'_>, members: &Members) -> Entry {
    let name = text(members, "Name").trim_end_matches('.');
    let zone = records.named(records.kind("hosted zone"), members).ok();
    let is_private = zone.is_some_and(|(_, zone)| at(&zone.members, "Config.PrivateZone") == Some(&Value::Bool(true)));
    let references = is_private.then(|| Reference::Host(name.to_owned()));
    Entry::new(name, "the name won't resolve", references.into_iter().collect())
}

fn scalable_target(_: &Records<'_>, members: &Members) -> Entry {
    let id = text(members, "ResourceId");
    Entry::new(id, "nothing is scaled automatically", vec![Reference::Scaled(id.to_owned())])
}

fn trigger(_: &Records<'_>, members: &Members) -> Entry {
    Entry::new(text(members, "Name"), "it will never run its targets", Vec::new())
}

fn distribution(_: &Records<'_>, members: &Members) -> Entry {
    let host = text(members, "DomainName");
    Entry::new(text(members, "Id"), format!("nothing answers at {host}"), vec![Reference::Host(host.to_owned())])
}

fn firewall(_: &Records<'_>, members: &Members) -> Entry {
    let name = text(members, "WebACLArn").rsplit('/').nth(1).unwrap_or_default();
    Entry::new(name, "no request is inspected or blocked", Vec::new())
}

fn arn(members: &Members, path: &str) -> Reference {
    Reference::Arn(text(members, path).to_owned())
}

fn scopes<'a>(state: &'a State, account: &'a str) -> impl Iterator<Item = &'a Scope> {
    state.scopes.values().map(|scope| &**scope).filter(move |scope| scope.account == account)
}

/// The resources of a kind in a region, unless that kind has an effect. Each is read when it is asked for.
fn entries<'a>(
    state: &'a State,
    scope: &'a Scope,
    service: &'static Service,
    kind: &'static Kind,
) -> impl Iterator<Item = Entry> + use<'a> {
    let records = Records { service, state, scope, now: state.now(), bits: 0 };
    let described = DESCRIBED.iter().find(|one| one.service.name == service.name && one.kind == kind.name);
    let (describe, prefix) = (described.map(|one| one.describe), service.prefix(kind));
    let rows = (!kind.acts).then(|| state.documents_from::<RecordedResource>(scope, &prefix, ""));
    rows.into_iter().flatten().map(move |(name, row)| {
        let entry = match describe {
            Some(describe) => describe(&records, &serde_json::from_str(&row.json).unwrap_or_default()),
            None => {
                let key = name.strip_prefix(&prefix).unwrap_or(name).replace('\0', "/");
                Entry::new(&key, kind.promises, Vec::new())
            }
        };
        entry.in_place(&records, kind)
    })
}

/// The recorded resources of an account, in all regions: the notable ones, or `all`.
pub(crate) fn listed(state: &State, account: &str, all: bool) -> Vec<RecordedSummary> {
    let kinds: Vec<(&'static Service, &'static Kind)> = if all {
        SERVICES.into_iter().flat_map(|service| service.kinds.iter().map(move |kind| (service, kind))).collect()
    } else {
        DESCRIBED.iter().filter(|one| one.is_notable).map(|one| (one.service, one.service.kind(one.kind))).collect()
    };
    let in_region = |scope| kinds.iter().flat_map(move |(service, kind)| entries(state, scope, service, kind));
    scopes(state, account).flat_map(in_region).take(LISTED_MAX).map(|entry| entry.summary).collect()
}

/// The resources of an account that services can depend on.
#[derive(Debug, Default)]
pub(crate) struct Catalog {
    pub(crate) entries: Vec<Entry>,
    /// Positions in `entries`.
    by_reference: BTreeMap<Reference, Vec<usize>>,
}

impl Catalog {
    pub(crate) fn of(state: &State, account: &str) -> Self {
        let mut catalog = Self::default();
        for scope in scopes(state, account) {
            for one in &DESCRIBED {
                for entry in entries(state, scope, one.service, one.service.kind(one.kind)) {
                    for reference in &entry.references {
                        catalog.by_reference.entry(reference.clone()).or_default().push(catalog.entries.len());
                    }
                    catalog.entries.push(entry);
                }
            }
        }
        catalog
    }

    /// What a service in `region` refers to. Host names and ARNs may be those of another region; other names can't.
    pub(crate) fn find(&self, region: &str, reference: &Reference) -> Option<&Entry> {
        let mut found = self.by_reference.get(reference)?.iter().filter_map(|at| self.entries.get(*at));
        let is_global = matches!(reference, Reference::Host(_) | Reference::Arn(_));
        found.clone().find(|entry| entry.summary.region == region).or_else(|| found.next().filter(|_| is_global))
    }
}
