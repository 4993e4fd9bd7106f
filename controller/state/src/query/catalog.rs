//! Recorded resources as people know them: their names, what an application will miss, and how a service can refer to them. Only
//! explanations read this; no write depends on it.

use std::collections::BTreeMap;

use drydock_proto::control::RecordedSummary;

use crate::tables::State;

/// Resources in a list. The others are only counted.
const LISTED_MAX: usize = 1_000;

/// Which recorded resources to describe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Selection {
    /// Resources that an application expects to do work.
    Notable,
    /// Resources that a service can refer to.
    Described,
    /// All resources.
    All,
}

/// How a service can refer to a resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reference {
    /// A host name in lower case, without a final dot.
    Host(String),
    /// An ARN.
    Arn(String),
    /// `service/CLUSTER/NAME`, as Application Auto Scaling has it.
    Scaled(String),
}

/// One resource.
#[derive(Debug, Clone, Default)]
pub struct Entry {
    /// What users are told about the resource.
    pub summary: RecordedSummary,
    references: Vec<Reference>,
    /// The port and the security groups of a database.
    pub listens: Option<(u16, Vec<String>)>,
}

impl Entry {
    /// A resource, with the consequence of its being only recorded.
    pub fn new(name: &str, consequence: impl Into<String>, references: Vec<Reference>) -> Self {
        let summary = RecordedSummary { name: name.to_owned(), consequence: consequence.into(), ..Default::default() };
        Self { summary, references, listens: None }
    }
}

/// Up to `limit` resources of an account, in all regions.
fn entries(state: &State, account: &str, selection: Selection, limit: usize) -> Vec<Entry> {
    let mut found = Vec::new();
    let Some(services) = state.other_services() else { return found };
    for scope in state.scopes().filter(|scope| scope.account == account) {
        found.extend(services.recorded(state, scope, selection, limit - found.len()));
    }
    found
}

/// The recorded resources of an account, in all regions: the notable ones, or `all`.
pub(crate) fn listed(state: &State, account: &str, all: bool) -> Vec<RecordedSummary> {
    let selection = if all { Selection::All } else { Selection::Notable };
    entries(state, account, selection, LISTED_MAX).into_iter().map(|entry| entry.summary).collect()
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
        for entry in entries(state, account, Selection::Described, usize::MAX) {
            for reference in &entry.references {
                catalog.by_reference.entry(reference.clone()).or_default().push(catalog.entries.len());
            }
            catalog.entries.push(entry);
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
