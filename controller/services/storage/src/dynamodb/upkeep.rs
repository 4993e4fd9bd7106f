//! Work on a table's items that is too much for one entry: deleting expired items, deriving the times of expiry after TTL was set, and
//! removing the items of a deleted table. The timer has a document of its own, because a call for a document that every write changes
//! would always be stale.

use drydock_kit::table::{Answered, Members, typed};
use drydock_kit::{Apply, ClockShift, Document, Millis, Next, Query, Timed};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::definition::Definition;
use super::events::Cause;
use super::store::{self, TableItem};
use crate::proto::state::{TableContents, TableUpkeep};

pub(super) const OPERATION: &str = "MaintainTable";
/// The memory of the items that one entry works on. The rest follows in further entries.
const STEP_BYTES: u64 = 256 * 1_024;

/// The request of [`OPERATION`].
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Maintenance {
    table_id: String,
}

impl Document for TableUpkeep {
    const KIND: &'static str = "dynamodb:upkeep";

    /// The items' times are the application's, and stay as they are. The next step finds out what is due.
    fn shift_times(&mut self, shift: &ClockShift) {
        shift.past(&mut self.due_at);
    }
}

impl Timed for TableUpkeep {
    fn next(&self, name: &str, query: &Query<'_>) -> Next {
        if query.now < self.due_at {
            return Next::At(self.due_at);
        }
        Next::call("dynamodb", OPERATION, json!(Maintenance { table_id: name.to_owned() }))
    }
}

/// Has all items of a table looked at, because its TTL has changed or it was deleted.
pub(super) fn review(apply: &mut Apply<'_>, table: &Definition) {
    if apply.state.document::<TableContents>(apply.scope, &table.table_id).is_some() {
        let upkeep = TableUpkeep {
            table_name: table.table_name.clone(),
            review_from: Some(String::new()),
            ..Default::default()
        };
        apply.put_document(apply.scope, &table.table_id, &upkeep);
    }
}

/// Sets and returns the time at which an item expires.
fn derive_expiry(table: &Definition, item: &mut TableItem, now: Millis) -> Option<Millis> {
    let time = table.expiry_attribute().and_then(|_| table.expiry_of(&serde_json::from_str(&item.json).ok()?, now));
    item.expiry_key = time.map(|time| format!("{}{time:020}", table.table_id));
    time
}

/// Gives an item that is about to be stored its time of expiry, and makes sure that the table's timer is due by then.
pub(super) fn schedule_expiry(apply: &mut Apply<'_>, table: &Definition, item: &mut TableItem) {
    let Some(due_at) = derive_expiry(table, item, apply.now) else { return };
    let known = apply.state.document::<TableUpkeep>(apply.scope, &table.table_id);
    if known.is_none_or(|upkeep| due_at < upkeep.due_at) {
        let upkeep = TableUpkeep { table_name: table.table_name.clone(), due_at, ..Default::default() };
        apply.put_document(apply.scope, &table.table_id, &upkeep);
    }
}

pub(super) fn step(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let scope = apply.scope;
    let request: Maintenance = typed(request)?;
    let table_id = request.table_id.as_str();
    let Some(mut upkeep) = apply.state.document::<TableUpkeep>(scope, table_id) else { return Ok(Members::new()) };
    let table = Definition::find(apply.state, scope, &upkeep.table_name).filter(|table| table.table_id == table_id);
    let due_at = match (table, upkeep.review_from.take()) {
        (None, _) => purge(apply, table_id),
        (Some(table), Some(first_key)) => {
            let (items, next_key) = some_items(apply, table_id, &first_key);
            for (key, mut item) in items.into_iter().filter(|(_, item)| !item.is_lost()) {
                derive_expiry(&table, &mut item, apply.now);
                apply.put_document(scope, &store::item_name(table_id, &key), &item);
            }
            upkeep.review_from = next_key;
            Some(0)
        }
        (Some(table), None) => expire(apply, &table),
    };
    match due_at {
        Some(due_at) => apply.put_document(scope, table_id, &TableUpkeep { due_at, steps: upkeep.steps + 1, ..upkeep }),
        None => apply.remove_document::<TableUpkeep>(scope, table_id),
    }
    Ok(Members::new())
}

/// The items for one step, and the key at which the next step begins.
fn some_items(apply: &Apply<'_>, table_id: &str, first_key: &str) -> (Vec<(String, TableItem)>, Option<String>) {
    let mut items = Vec::new();
    let mut bytes = 0;
    for (key, item) in store::items(apply.state, apply.scope, table_id, first_key) {
        if bytes >= STEP_BYTES {
            return (items, Some(key.to_owned()));
        }
        bytes += store::stored_footprint(key, &item);
        items.push((key.to_owned(), item));
    }
    (items, None)
}

/// Removes items of a deleted table. Returns when the next step is due.
fn purge(apply: &mut Apply<'_>, table_id: &str) -> Option<Millis> {
    let (items, next_key) = some_items(apply, table_id, "");
    for (key, _) in items {
        store::replace(apply, table_id, &key, None);
    }
    if next_key.is_none() {
        apply.remove_document::<TableContents>(apply.scope, table_id);
    }
    next_key.map(|_| 0)
}

/// Deletes expired items. Returns when the next item expires.
fn expire(apply: &mut Apply<'_>, table: &Definition) -> Option<Millis> {
    let mut bytes = 0;
    loop {
        let (time, name) = apply.state.keys_from::<TableItem>(apply.scope, &table.table_id, "").next()?;
        let time: Millis = time.parse().ok()?;
        if time > apply.now || bytes >= STEP_BYTES {
            return Some(time);
        }
        let key = store::split_name(name)?.1.to_owned();
        bytes += store::footprint(&key, &store::item(apply.state, apply.scope, &table.table_id, &key)?.json);
        store::write(apply, table, &key, None, Cause::Expiry);
    }
}
