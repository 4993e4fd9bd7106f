//! The items of tables as documents. Every change of an item passes here, so counters, expiry and streams never disagree with the items.

use drydock_kit::{Apply, ClockShift, Document, Keys, Scope, State};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::definition::{Definition, size_of};
use super::events::{self, Cause};
use super::{lost, upkeep};
pub use crate::proto::state::TableItem;
use crate::proto::state::{TableContents, TableUsage};

/// What an item counts for beside its name and its JSON.
const ITEM_OVERHEAD_BYTES: usize = 200;

impl Document for TableItem {
    const KIND: &'static str = "dynamodb:item";
    /// Orders the expiring items of each table by time.
    const KEYS: Option<Keys<Self>> = Some(|item| item.expiry_key.iter().cloned().collect());
    const IS_BULKY: bool = true;

    fn is_affected_by(_: &ClockShift) -> bool {
        false
    }

    fn stand_in(_: &str, size: usize) -> Option<Self> {
        Some(Self { size: size as u64, ..Self::default() })
    }

    fn describe(state: &State, scope: &Scope, name: &str) -> Option<String> {
        lost::describe(state, scope, name)
    }
}

impl Document for TableContents {
    const KIND: &'static str = "dynamodb:contents";
}

impl Document for TableUsage {
    const KIND: &'static str = "dynamodb:usage";
}

pub(super) fn item_name(table_id: &str, key: &str) -> String {
    format!("{table_id}/{key}")
}

/// The table's id and the key in the name of an item's document.
#[must_use]
pub fn split_name(name: &str) -> Option<(&str, &str)> {
    name.split_once('/')
}

/// One item.
#[must_use]
pub fn item(state: &State, scope: &Scope, table_id: &str, key: &str) -> Option<TableItem> {
    state.document(scope, &item_name(table_id, key))
}

/// A table's items with their keys, from a key on. None is decoded before it is asked for.
pub fn items<'a>(
    state: &'a State,
    scope: &Scope,
    table_id: &str,
    first_key: &str,
) -> impl Iterator<Item = (&'a str, TableItem)> + use<'a> {
    let documents = state.documents_from::<TableItem>(scope, &item_name(table_id, ""), first_key);
    documents.filter_map(|(name, item)| Some((split_name(name)?.1, item)))
}

/// The keys of a table's items that start with `prefix`, each with about the size of its item. No item is read.
pub fn keys_and_sizes<'a>(
    state: &'a State,
    scope: &Scope,
    table_id: &str,
    prefix: &str,
) -> impl Iterator<Item = (&'a str, usize)> + use<'a> {
    let documents = state.names_and_sizes::<TableItem>(scope, &item_name(table_id, prefix));
    documents.filter_map(|(name, size)| Some((split_name(name)?.1, size)))
}

/// A table's counters, which are zero before its first item.
#[must_use]
pub fn contents(state: &State, scope: &Scope, table_id: &str) -> TableContents {
    state.document(scope, table_id).unwrap_or_default()
}

pub(super) fn usage(state: &State, scope: &Scope) -> TableUsage {
    state.document(scope, "").unwrap_or_default()
}

pub(super) fn footprint(key: &str, json: &str) -> u64 {
    (key.len() + json.len() + ITEM_OVERHEAD_BYTES) as u64
}

pub(super) fn stored_footprint(key: &str, item: &TableItem) -> u64 {
    footprint(key, &item.json) + if item.is_lost() { item.size } else { 0 }
}

/// About the sum of the footprints of a table's items. It is lower, because AWS's size of an item leaves out the syntax of JSON.
#[must_use]
pub fn table_bytes(state: &State, scope: &Scope, table_id: &str) -> u64 {
    let contents = contents(state, scope, table_id);
    contents.size + contents.items * ITEM_OVERHEAD_BYTES as u64
}

/// An item as the log carries it. The leader encodes it, so that `apply` only copies bytes.
#[derive(Serialize, Deserialize)]
pub struct Encoded {
    /// The attributes, ordered by name.
    #[serde(rename = "attributes")]
    pub json: String,
    size: u64,
}

impl Encoded {
    /// Encodes an item's attributes.
    #[must_use]
    pub fn new(mut attributes: Value) -> Self {
        attributes.sort_all_objects();
        Self { json: attributes.to_string(), size: size_of(&attributes) as u64 }
    }

    pub(super) fn into_document(self) -> TableItem {
        TableItem { json: self.json, size: self.size, version: 0, expiry_key: None }
    }
}

/// Stores or removes an item, and publishes the change. As on AWS, a write that changes nothing has no record in the stream.
pub(super) fn write(apply: &mut Apply<'_>, table: &Definition, key: &str, mut new: Option<TableItem>, cause: Cause) {
    if let Some(item) = &mut new {
        upkeep::schedule_expiry(apply, table, item);
    }
    let old = replace(apply, &table.table_id, key, new.as_mut());
    if old.as_ref().map(|item| &item.json) != new.as_ref().map(|item| &item.json) {
        events::publish(apply, table, key, [old.as_ref(), new.as_ref()], cause);
    }
}

/// Stores or removes an item without publishing the change, and returns the previous item.
pub(super) fn replace(
    apply: &mut Apply<'_>,
    table_id: &str,
    key: &str,
    new: Option<&mut TableItem>,
) -> Option<TableItem> {
    let scope = apply.scope;
    let old = item(apply.state, scope, table_id, key);
    let mut contents = contents(apply.state, scope, table_id);
    let mut usage = usage(apply.state, scope);
    contents.version += 1;
    if let Some(old) = &old {
        contents.items = contents.items.saturating_sub(1);
        contents.size = contents.size.saturating_sub(old.size);
        usage.bytes = usage.bytes.saturating_sub(stored_footprint(key, old));
    }
    if let Some(new) = new {
        new.version = contents.version;
        contents.items += 1;
        contents.size = contents.size.saturating_add(new.size);
        usage.bytes += footprint(key, &new.json);
        apply.put_document(scope, &item_name(table_id, key), &*new);
    } else {
        apply.remove_document::<TableItem>(scope, &item_name(table_id, key));
    }
    apply.put_document(scope, table_id, &contents);
    apply.put_document(scope, "", &usage);
    old
}
