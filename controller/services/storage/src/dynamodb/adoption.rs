//! Takes over a table that an earlier release has stored: its items move into the [`store`], and its stream begins.

use drydock_kit::Origin;
use drydock_kit::proto::state::RecordedResource;
use drydock_kit::table::rows::text;
use drydock_kit::table::{self, Answered, Members, Records, typed};
use drydock_kit::{Apply, AwsError, Next, Scope, State, Timer, refused};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::definition::{Definition, Layout, TABLES};
use super::{store, validation};
use crate::dynamodb_streams;

/// The internal operation, whose request is an [`Adoption`].
pub const OPERATION: &str = "AdoptTable";
/// The attribute for the data of an earlier release that DynamoDB can't represent. It is a list of JSON texts.
const SET_ASIDE: &str = "drydock:set-aside";

/// The request of [`OPERATION`].
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Adoption {
    /// The table whose items are taken over.
    pub table_name: String,
}

/// A table is adopted by the first request for its items. The readers of a stream can't wait for that request.
pub(crate) const TIMER: Timer = table::timer(TABLES, |row, query| {
    let Some(table) = Definition::find(query.state, query.scope, &row.key.name) else { return Next::Idle };
    if !dynamodb_streams::is_missing(query.state, query.scope, &table) {
        Next::Idle
    } else {
        Next::call("dynamodb", OPERATION, json!(Adoption { table_name: table.table_name }))
    }
});

fn prefix(table: &Definition) -> String {
    format!("dynamodb/item/{}\0", table.table_name)
}

/// Whether a table must be adopted before its items are used.
#[must_use]
pub fn is_needed(state: &State, scope: &Scope, table: &Definition) -> bool {
    let has_old_items = state.documents_from::<RecordedResource>(scope, &prefix(table), "").next().is_some();
    has_old_items || dynamodb_streams::is_missing(state, scope, table)
}

pub(super) fn adopt_table(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let Adoption { table_name } = typed(request)?;
    if let Some(table) = Definition::find(apply.state, apply.scope, &table_name) {
        adopt(apply, &table);
    }
    Ok(Members::new())
}

/// The items get no time of expiry, because TTL had no effect when they were written, and an upgrade must delete nothing.
pub(super) fn adopt(apply: &mut Apply<'_>, table: &Definition) {
    let names = apply.state.names_of::<RecordedResource>(apply.scope, &prefix(table), |_| true);
    for (position, name) in names.into_iter().enumerate() {
        let row = apply.state.document::<RecordedResource>(apply.scope, &name);
        if let Some(mut fields) = row.and_then(|row| serde_json::from_str::<Members>(&row.json).ok()) {
            let mut attributes = fields.remove("Item").unwrap_or(Value::Null);
            let invalid_keys = replace_invalid_keys(&table.layout, &mut attributes, position);
            let key = table.layout.key_of(&attributes).unwrap_or_else(|| text(&fields, "Key").to_owned());
            let displaced = store::item(apply.state, apply.scope, &table.table_id, &key);
            if let Some(attributes) = attributes.as_object_mut() {
                set_aside(attributes, invalid_keys, displaced.and_then(|item| serde_json::from_str(&item.json).ok()));
            }
            store::replace(apply, &table.table_id, &key, Some(&mut store::Encoded::new(attributes).into_document()));
        }
        apply.remove_document::<RecordedResource>(apply.scope, &name);
    }
    dynamodb_streams::open(apply, table);
}

fn attribute_as_text(name: &str, value: &Value) -> Value {
    json!({ "S": json!({ name: value }).to_string() })
}

/// Releases accepted any text as a numeric key, but no request can reach an item without a valid key. The substitute is far from the usual
/// keys, and is still exact in clients that read numbers as doubles. Returns the replaced attributes as texts.
fn replace_invalid_keys(layout: &Layout, item: &mut Value, position: usize) -> Vec<Value> {
    let mut texts = Vec::new();
    for element in &layout.key_schema {
        if let Some(value) = item.get_mut(&element.attribute_name)
            && layout.type_of(&element.attribute_name) == Some("N")
            && validation::check_value(value, 1).is_err()
        {
            texts.push(attribute_as_text(&element.attribute_name, value));
            *value = json!({ "N": format!("-9{position:015}") });
        }
    }
    texts
}

/// Releases accepted invalid values, and told the keys `1` and `1.0` apart. Such values, and the item that has lost its key to this item,
/// stay readable as text. They follow the `texts` that are already set aside.
fn set_aside(attributes: &mut Members, mut texts: Vec<Value>, displaced: Option<Members>) {
    if let Some(mut displaced) = displaced {
        if let Some(earlier) = displaced.get(SET_ASIDE).and_then(|list| list["L"].as_array()) {
            texts.extend_from_slice(earlier);
            displaced.remove(SET_ASIDE);
        }
        texts.push(json!({ "S": Value::Object(displaced).to_string() }));
    }
    attributes.retain(|name, value| {
        let is_valid = !name.is_empty() && validation::check_value(value, 1).is_ok();
        if !is_valid {
            texts.push(attribute_as_text(name, value));
        }
        is_valid
    });
    if !texts.is_empty() {
        attributes.insert(SET_ASIDE.to_owned(), json!({ "L": texts }));
    }
}

/// Checks a request for the released code. The request may have been decided just before the upgrade ended, and that code wouldn't see
/// the items in the store. Clients repeat a throttled request.
pub(super) fn check_released(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    validation::check(records, request)?;
    let table = Definition::find(records.state, records.scope, text(request, "TableName"));
    if table.is_some_and(|table| store::contents(records.state, records.scope, &table.table_id).version > 0) {
        return Err(refused(
            Origin::Machine,
            "ThrottlingException",
            "The table was upgraded during the request. Retry.",
        ));
    }
    Ok(())
}
