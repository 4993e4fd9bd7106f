//! Lists and counts the resources that are only recorded, for explanations. Changes nothing.

use drydock_state::query::catalog::{Entry, Selection};

use super::{Kind, Members, Records, Table};
use crate::proto::state::RecordedResource;
use crate::{Registry, Scope, State};

/// A kind of resources that applications rely on.
pub struct Described {
    /// The table that has the kind.
    pub service: &'static Table,
    /// The kind's name.
    pub kind: &'static str,
    /// An application expects the resource to do work, so it is worth a line even if no service is known to use it.
    pub is_notable: bool,
    /// Describes one resource. Of a kind that acts, only resources with a consequence are listed. An entry without a name gets
    /// that of its row.
    pub describe: fn(&Records<'_>, &Members) -> Entry,
}

/// The kinds that have no effect.
fn recorded_kinds(registry: &Registry) -> impl Iterator<Item = (&'static Table, &'static Kind)> {
    registry.tables().flat_map(|table| table.kinds.iter().filter(|kind| !kind.acts).map(move |kind| (table, kind)))
}

/// The kinds of which only some resources have an effect.
fn acting_in_part(registry: &Registry) -> impl Iterator<Item = &'static Described> {
    registry.services().flat_map(|service| service.described).filter(|one| one.service.kind(one.kind).acts)
}

/// The number of resources that are only recorded, in all regions.
#[must_use]
pub fn count(state: &State) -> usize {
    let in_all_regions = |prefix: String| -> usize {
        state.scopes().map(|scope| state.count_documents::<RecordedResource>(scope, &prefix)).sum()
    };
    let registry = Registry::of(state);
    let without_effect = |one: &Described, scope| {
        let records = Records::new(one.service, state, scope);
        let all = records.all(records.kind(one.kind));
        all.iter().filter(|record| !(one.describe)(&records, &record.members).summary.consequence.is_empty()).count()
    };
    let in_part = acting_in_part(registry).flat_map(|one| state.scopes().map(move |scope| without_effect(one, scope)));
    recorded_kinds(registry).map(|(table, kind)| in_all_regions(table.prefix(kind))).chain(in_part).sum()
}

pub(crate) fn describe(
    registry: &Registry,
    state: &State,
    scope: &Scope,
    selection: Selection,
    limit: usize,
) -> Vec<Entry> {
    let described = || registry.services().flat_map(|service| service.described);
    let kinds: Vec<(&Table, &Kind)> = match selection {
        Selection::All => {
            let in_part = acting_in_part(registry).map(|one| (one.service, one.service.kind(one.kind)));
            recorded_kinds(registry).chain(in_part).collect()
        }
        _ => described()
            .filter(|one| one.is_notable || selection == Selection::Described)
            .map(|one| (one.service, one.service.kind(one.kind)))
            .collect(),
    };
    let entries = kinds.into_iter().flat_map(|(service, kind)| {
        let (records, prefix) = (Records::new(service, state, scope), service.prefix(kind));
        let described = described().find(|one| one.service.name == service.name && one.kind == kind.name);
        state.documents_from::<RecordedResource>(scope, &prefix, "").filter_map(move |(name, row)| {
            let mut entry = match described {
                Some(one) => (one.describe)(&records, &serde_json::from_str(&row.json).unwrap_or_default()),
                None => Entry::new("", kind.promises, Vec::new()),
            };
            if entry.summary.name.is_empty() {
                entry.summary.name = name[prefix.len()..].replace('\0', "/");
            }
            entry.summary.region.clone_from(&scope.region);
            entry.summary.kind = format!("{} {}", service.title, kind.name);
            (!kind.acts || !entry.summary.consequence.is_empty()).then_some(entry)
        })
    });
    entries.take(limit).collect()
}
