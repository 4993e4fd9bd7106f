//! The space that the tables of a region share. The table that fills it is refused, and smaller tables go on in the reserve.

use drydock_kit::Origin::Gap;
use drydock_kit::proto::state::RecordedResource;
use drydock_kit::shares::{self, Budget};
use drydock_kit::{AwsError, Query, SCHEMA_FAIR_STORES, Scope, ServiceProblem, State, refused};

use super::commit::Commit;
use super::definition::{Definition, TABLES};
use super::store;

/// A table counts as full when it has no room for this many bytes, which is the JSON of a large binary item.
const LARGE_ITEM_BYTES: u64 = 600 * 1_024;

/// The footprint of all items in a region. Writes that need no more space are always accepted. Replicas of earlier releases keep the
/// items in memory.
const fn budget(schema: u32) -> Budget {
    Budget { limit: if schema >= SCHEMA_FAIR_STORES { 3 << 30 } else { 256 << 20 } }
}

impl Commit {
    /// Checks that an entry of this schema finds room for the items.
    ///
    /// # Errors
    /// The commit needs more space than it frees, and one of the tables that grow is full.
    pub fn check_room(&self, state: &State, scope: &Scope, schema: u32) -> Result<(), AwsError> {
        let before = store::usage(state, scope).bytes;
        let mut total = before;
        let mut growing = Vec::new();
        for (name, table) in &self.tables {
            let mut added = 0;
            let mut freed = 0;
            for (key, attributes) in &table.writes {
                added += attributes.as_ref().map_or(0, |item| store::footprint(key, &item.json));
                freed +=
                    store::item(state, scope, &table.id, key).map_or(0, |item| store::stored_footprint(key, &item));
            }
            total = (total + added).saturating_sub(freed);
            if added > freed {
                growing.push((name, store::table_bytes(state, scope, &table.id) + added - freed));
            }
        }
        let full = growing.into_iter().find(|(_, own)| total > before && !budget(schema).admits(schema, *own, total));
        let Some((name, _)) = full else { return Ok(()) };
        let limit =
            format!("Drydock keeps at most {} MiB of items in the tables of a region", budget(schema).limit >> 20);
        let text = if schema >= SCHEMA_FAIR_STORES {
            format!("{limit}, and a reserve for tables that are smaller than {name}. Delete items or tables.")
        } else {
            format!("{limit}. Delete items or tables.")
        };
        Err(refused(Gap, "ValidationException", text))
    }
}

/// The tables that fill the region.
pub(crate) fn problems(query: &Query<'_>) -> Vec<ServiceProblem> {
    let Query { state, scope, .. } = *query;
    let total = store::usage(state, scope).bytes;
    let budget = budget(state.schema());
    if !budget.is_crowded(total) {
        return Vec::new();
    }
    let problem = |(name, bytes): (String, u64)| {
        let is_fault = !budget.admits(state.schema(), bytes + LARGE_ITEM_BYTES, total + LARGE_ITEM_BYTES);
        let consequence = if is_fault { "refuses new items" } else { "will soon refuse new items" };
        let message = format!(
            "The table {name} in {} holds about {} MiB, and {consequence}, because the region's tables hold {} MiB and their \
             limit is {} MiB. Delete items or tables.",
            scope.region,
            bytes >> 20,
            total >> 20,
            budget.limit >> 20
        );
        let resource = query.finding_resource("AWS::DynamoDB::Table", "dynamodb", &format!("table/{name}"), &name);
        ServiceProblem { is_fault, resource: Some(resource), ..shares::warning(message) }
    };
    let rows = state.documents_from::<RecordedResource>(scope, TABLES, "");
    let tables = rows.filter_map(|(name, _)| Definition::find(state, scope, name.strip_prefix(TABLES)?));
    let sizes = tables.map(|table| (table.table_name, store::table_bytes(state, scope, &table.table_id)));
    shares::largest(sizes).into_iter().map(problem).collect()
}
