//! Items that a damaged disk has lost. Such an item keeps its key until it is replaced or deleted, so that no read takes it for absent.

use drydock_kit::proto::state::RecordedResource;
use drydock_kit::{AwsError, ExceptionName, Origin, Query, Scope, ServiceProblem, State};
use drydock_state::damage::DAMAGE;
use serde_json::{Value, json};

use super::definition::{Definition, KeyElement, Layout, TABLES};
use super::store::{self, TableItem};

/// The lost items of a region that `status` names.
const NAMED_MAX: usize = 20;
const REMEDY: &str = "Replace it with PutItem or remove it with DeleteItem, without a condition or ReturnValues.";

impl TableItem {
    /// Whether this only stands for a lost item. Its size is then an estimate.
    #[must_use]
    pub const fn is_lost(&self) -> bool {
        self.json.is_empty()
    }
}

impl Layout {
    /// The attributes of a key, from the text that [`Self::key_of`] has made of them.
    #[must_use]
    pub fn attributes_of(&self, key: &str) -> Value {
        let attribute = |(element, mut text): (&KeyElement, String)| {
            let kind = self.type_of(&element.attribute_name).unwrap_or("S");
            if kind == "N"
                && let Some(decimal) = decimal(&text)
            {
                text = decimal;
            }
            while kind == "B" && !text.len().is_multiple_of(4) {
                text.push('=');
            }
            (element.attribute_name.clone(), json!({ kind: text }))
        };
        // Only an item of an earlier release can have another text, if it has no valid key.
        let parts: Vec<String> = serde_json::from_str(key).unwrap_or_default();
        self.key_schema.iter().zip(parts).map(attribute).collect()
    }
}

/// The usual spelling of a number in a key, where the exponent is that of the first digit: `12e1` is 12. `None` for zero, which has no
/// exponent.
fn decimal(number: &str) -> Option<String> {
    let (mantissa, magnitude) = number.split_once('e')?;
    let (sign, digits) = mantissa.strip_prefix('-').map_or(("", mantissa), |digits| ("-", digits));
    let magnitude: isize = magnitude.parse().ok()?;
    if magnitude < 0 {
        return Some(format!("{sign}0.{}{digits}", "0".repeat(magnitude.unsigned_abs() - 1)));
    }
    let width = magnitude.unsigned_abs() + 1;
    Some(match digits.split_at_checked(width) {
        Some((whole, fraction)) if !fraction.is_empty() => format!("{sign}{whole}.{fraction}"),
        _ => format!("{sign}{digits:0<width$}"),
    })
}

/// The keys of a table's lost items.
pub fn keys<'a>(state: &'a State, scope: &Scope, table_id: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let names = state.lost_names::<TableItem>(scope, &store::item_name(table_id, ""));
    names.filter_map(|name| Some(store::split_name(name)?.1))
}

/// The error of a request whose result may depend on a lost item.
#[must_use]
pub fn error(table: &Definition, key: &str) -> AwsError {
    let message = format!("A damaged disk has lost {}, which this request may need. {REMEDY}", item_of(table, key));
    AwsError::new(Origin::Machine, ExceptionName::Server, message)
}

fn item_of(table: &Definition, key: &str) -> String {
    format!("the item {} of the table {}", table.layout.attributes_of(key), table.table_name)
}

/// The table and the key of an item's document. `None` if the table was deleted.
fn locate<'a>(state: &State, scope: &Scope, name: &'a str) -> Option<(Definition, &'a str)> {
    let (table_id, key) = store::split_name(name)?;
    let rows = state.names_and_sizes::<RecordedResource>(scope, TABLES);
    let mut tables = rows.filter_map(|(name, _)| Definition::find(state, scope, name.strip_prefix(TABLES)?));
    Some((tables.find(|table| table.table_id == table_id)?, key))
}

pub(super) fn describe(state: &State, scope: &Scope, name: &str) -> Option<String> {
    locate(state, scope, name).map(|(table, key)| item_of(&table, key))
}

pub(crate) fn problems(query: &Query<'_>) -> Vec<ServiceProblem> {
    let region = &query.scope.region;
    let problem = |name| {
        let (table, key) = locate(query.state, query.scope, name)?;
        let message = format!(
            "A damaged disk has lost {} in {region}. Requests that may need it fail, including scans of the table. {REMEDY}",
            item_of(&table, key)
        );
        let name = &table.table_name;
        let resource = query.finding_resource("AWS::DynamoDB::Table", "dynamodb", &format!("table/{name}"), name);
        Some(ServiceProblem { kind: DAMAGE.to_owned(), message, is_fault: true, resource: Some(resource) })
    };
    let mut names = query.state.lost_names::<TableItem>(query.scope, "");
    let mut problems: Vec<ServiceProblem> = names.by_ref().take(NAMED_MAX).filter_map(problem).collect();
    if let more @ 1.. = names.count() {
        let message = format!("A damaged disk has lost {more} more items in {region}.");
        problems.push(ServiceProblem { kind: DAMAGE.to_owned(), message, is_fault: true, resource: None });
    }
    problems
}
