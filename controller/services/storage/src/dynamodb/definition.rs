//! The settings of a table that its items depend on, and the keys and sizes of items.

use drydock_kit::proto::state::RecordedResource;
use drydock_kit::table::Members;
use drydock_kit::{Millis, Scope, State};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::validation;

/// The start of the tables' names in the state.
pub(super) const TABLES: &str = "dynamodb/table/";
/// DynamoDB ignores a time of expiry that is more than five years in the past.
const EXPIRY_AGE_MAX_MS: Millis = 5 * 365 * 24 * 3_600_000;

/// A stored table.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Definition {
    /// The name.
    pub table_name: String,
    /// Tells the table from earlier tables of the same name.
    pub table_id: String,
    /// The keys and indexes.
    #[serde(flatten)]
    pub layout: Layout,
    pub(crate) latest_stream_arn: Option<String>,
    #[serde(default)]
    pub(crate) stream_specification: Value,
    #[serde(default)]
    time_to_live_specification: Value,
    #[serde(default)]
    kinesis_data_stream_destinations: Vec<Value>,
}

/// The keys and indexes of a table, with AWS's names.
#[allow(missing_docs, reason = "AWS's fields")]
#[derive(Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Layout {
    pub key_schema: Vec<KeyElement>,
    pub attribute_definitions: Vec<Value>,
    pub global_secondary_indexes: Vec<Index>,
    pub local_secondary_indexes: Vec<Index>,
}

/// One attribute of a key.
#[allow(missing_docs, reason = "AWS's fields")]
#[derive(Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct KeyElement {
    pub attribute_name: String,
    pub key_type: String,
}

/// A secondary index.
#[allow(missing_docs, reason = "AWS's fields")]
#[derive(Clone, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Index {
    pub index_name: String,
    pub key_schema: Vec<KeyElement>,
    pub projection: Members,
}

/// The name of a table that a request gives by its name or ARN.
#[must_use]
pub fn table_name(reference: &str) -> &str {
    reference.rsplit_once('/').map_or(reference, |(_, name)| name)
}

impl Layout {
    /// The declared type of a key's attribute: `S`, `N` or `B`.
    #[must_use]
    pub fn type_of(&self, attribute: &str) -> Option<&str> {
        self.attribute_definitions.iter().find(|known| known["AttributeName"] == attribute)?["AttributeType"].as_str()
    }

    pub(super) fn indexes(&self) -> impl Iterator<Item = &Index> {
        self.global_secondary_indexes.iter().chain(&self.local_secondary_indexes)
    }

    /// The attributes in the keys of the table and its indexes.
    pub(super) fn key_attributes(&self) -> impl Iterator<Item = &str> {
        let elements = self.key_schema.iter().chain(self.indexes().flat_map(|index| &index.key_schema));
        elements.map(|element| element.attribute_name.as_str())
    }

    /// An item's primary key as a text that is the same for all spellings of its values. The state stores these texts. `None` if the
    /// item has no valid key.
    #[must_use]
    pub fn key_of(&self, item: &Value) -> Option<String> {
        let part = |element: &KeyElement| key_part(&item[&element.attribute_name]);
        let parts: Vec<String> = self.key_schema.iter().map(part).collect::<Option<_>>()?;
        Some(Value::from(parts).to_string())
    }

    /// The start of the keys of all items that have this value as their partition key. `None` if no item can have it.
    #[must_use]
    pub fn partition_prefix(value: &Value) -> Option<String> {
        Some(format!("[{}", Value::from(key_part(value)?)))
    }
}

fn key_part(value: &Value) -> Option<String> {
    let (kind, content) = value.as_object()?.iter().next()?;
    let text = content.as_str()?;
    match kind.as_str() {
        "N" => validation::number(text).ok(),
        "B" => Some(text.trim_end_matches('=').to_owned()),
        _ => Some(text.to_owned()),
    }
}

impl Definition {
    /// A table by its name or ARN.
    #[must_use]
    pub fn find(state: &State, scope: &Scope, reference: &str) -> Option<Self> {
        let row: RecordedResource = state.document(scope, &[TABLES, table_name(reference)].concat())?;
        serde_json::from_str(&row.json).ok()
    }

    /// The Kinesis stream that gets the table's changes.
    pub(super) fn destination(&self) -> Option<&Value> {
        self.kinesis_data_stream_destinations.iter().find(|destination| destination["DestinationStatus"] == "ACTIVE")
    }

    /// The attribute with the items' times of expiry, if TTL is enabled.
    pub(super) fn expiry_attribute(&self) -> Option<&str> {
        let specification = &self.time_to_live_specification;
        specification["AttributeName"].as_str().filter(|_| specification["Enabled"] == true)
    }

    pub(super) fn expiry_of(&self, item: &Value, now: Millis) -> Option<Millis> {
        let number = item[self.expiry_attribute()?]["N"].as_str().filter(|number| !number.contains(['e', 'E']))?;
        let seconds: u64 = number.split('.').next()?.parse().ok()?;
        // An item expires when its time is in the past.
        let time = seconds.checked_add(1)?.checked_mul(1_000)?;
        (time >= now.saturating_sub(EXPIRY_AGE_MAX_MS)).then_some(time)
    }
}

/// The size of an item, as DynamoDB counts it.
pub(super) fn size_of(item: &Value) -> usize {
    item.as_object().into_iter().flatten().map(|(name, value)| name.len() + size_of_value(value)).sum()
}

fn size_of_value(value: &Value) -> usize {
    let Some((kind, content)) = value.as_object().and_then(|types| types.iter().next()) else { return 0 };
    let scalar = |text: &str| match kind.as_str() {
        "N" | "NS" => text.replace(['-', '.'], "").trim_matches('0').len().div_ceil(2) + 1,
        "B" | "BS" => text.trim_end_matches('=').len() * 3 / 4,
        _ => text.len(),
    };
    match content {
        Value::String(text) => scalar(text),
        Value::Array(elements) if kind == "L" => 3 + elements.len() + elements.iter().map(size_of_value).sum::<usize>(),
        Value::Array(elements) => elements.iter().filter_map(Value::as_str).map(scalar).sum(),
        Value::Object(entries) => 3 + entries.len() + size_of(content),
        _ => 1,
    }
}
