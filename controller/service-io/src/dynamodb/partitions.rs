//! Queries that need only a few items of a large table. They get those items as a request for keys does, and so don't wait for a copy of
//! the whole table.

use std::collections::BTreeSet;

use drydock_kit::{Scope, State};
use drydock_storage::dynamodb::definition::{Definition, KeyElement, Layout};
use drydock_storage::dynamodb::store;
use serde_json::Value;

/// Each query loads all its items again, so a query of more items or bytes uses the copy.
const ITEMS_MAX: usize = 200;
const BYTES_MAX: usize = 1_024 * 1_024;

/// The starts of the keys of all items that a Query can return. `None` if it can return items of any partition.
pub(super) fn prefixes(layout: &Layout, query: &Value) -> Option<Vec<String>> {
    let is_local = |name: &str| {
        layout
            .local_secondary_indexes
            .iter()
            .any(|index| index.index_name == name && shares_partitions(layout, &index.key_schema))
    };
    // Without `--like-aws`, a table can list its sort key first. Its keys then don't begin with the partition.
    if layout.key_schema.first()?.key_type != "HASH" || !query["IndexName"].as_str().is_none_or(is_local) {
        return None;
    }
    Some(values_in(query).filter_map(Layout::partition_prefix).collect())
}

/// The keys with these starts, if they are few.
pub(super) fn few_keys(
    state: &State,
    scope: &Scope,
    table: &Definition,
    prefixes: &[String],
) -> Option<BTreeSet<String>> {
    let mut keys = BTreeSet::new();
    let mut bytes = 0;
    for prefix in prefixes {
        for (key, size) in store::keys_and_sizes(state, scope, &table.table_id, prefix) {
            keys.insert(key.to_owned());
            bytes += size;
            if keys.len() > ITEMS_MAX || bytes > BYTES_MAX {
                return None;
            }
        }
    }
    Some(keys)
}

fn shares_partitions(layout: &Layout, index_keys: &[KeyElement]) -> bool {
    index_keys.iter().find(|element| element.key_type == "HASH") == layout.key_schema.first()
}

/// One of these values names the partition. The engine parses the condition, and ignores the items of the other values.
fn values_in(query: &Value) -> impl Iterator<Item = &Value> {
    let fields = |name: &str| query[name].as_object().into_iter().flat_map(|fields| fields.values());
    let compared = fields("KeyConditions").filter_map(|condition| condition["AttributeValueList"].as_array()).flatten();
    fields("ExpressionAttributeValues").chain(compared)
}
