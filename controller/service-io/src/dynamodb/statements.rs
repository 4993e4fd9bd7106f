//! The pages of PartiQL statements.
//!
//! The library would load the whole table for one page, so the table is read in parts of about 1 MB. As on AWS, a page ends after one
//! part, however few results it has. The library also scans for lookups such as `pk IN [1, 2]`, whose items AWS has on the first page, so
//! those go on until their *results* have 1 MB.

use std::collections::HashMap;

use drydock_storage::dynamodb::statement;
use dynoxide::AttributeValue;
use dynoxide::actions::execute_statement::{ExecuteStatementRequest, ExecuteStatementResponse, execute};
use dynoxide::storage::Storage;
use dynoxide::types::{CapacityDetail, ConsumedCapacity, GlobalSecondaryIndex, KeySchemaElement, KeyType, item_size};

use super::database::{Result, finish, parse};
use super::pages::{self, Attempt};

/// The size of AWS's pages.
const PAGE_BYTES: u32 = 1_048_576;
/// The bytes of one unit of capacity in a consistent read.
const READ_UNIT_BYTES: f64 = 4_096.0;

/// What one call of the library has read.
struct Part {
    response: ExecuteStatementResponse,
    /// The rows that it has evaluated, unless it is the last part.
    rows: usize,
}

/// Runs the request of ExecuteStatement.
pub(super) fn run(storage: &Storage, body: &str) -> Result<ExecuteStatementResponse> {
    let request: ExecuteStatementRequest = parse(body)?;
    // Like AWS, the library refuses every token of such a statement, so a further page couldn't be read.
    if request.parameters.iter().flatten().any(|value| matches!(value, AttributeValue::L(_) | AttributeValue::M(_))) {
        return finish(execute(storage, request));
    }
    let is_lookup = names_several_partitions(storage, &request.statement)?;
    let mut page = ExecuteStatementResponse { next_token: request.next_token, ..Default::default() };
    let (mut rows_left, mut bytes) = (request.limit, 0);
    loop {
        let Part { response, rows } = read_part(storage, body, page.next_token.as_deref(), rows_left)?;
        rows_left = rows_left.map(|left| left - rows);
        if let Some(items) = response.items {
            bytes += items.iter().map(item_size).sum::<usize>();
            page.items.get_or_insert_default().extend(items);
        }
        page.consumed_capacity = sum(page.consumed_capacity, response.consumed_capacity, add_capacity);
        page.next_token = response.next_token;
        if !is_lookup || page.next_token.is_none() || rows_left == Some(0) || bytes >= PAGE_BYTES as usize {
            return Ok(page);
        }
    }
}

/// Whether a statement may select from a list of partitions. The library itself reports a wrong statement, table or index.
fn names_several_partitions(storage: &Storage, text: &str) -> Result<bool> {
    let Some((table_name, index_name)) = statement::table_and_index(text) else { return Ok(false) };
    let Some(table) = storage.get_table_metadata(table_name)? else { return Ok(false) };
    let indexes: Vec<GlobalSecondaryIndex> = table.gsi_definitions.as_deref().map_or(Ok(Vec::new()), parse)?;
    let keys: Vec<KeySchemaElement> = match indexes.into_iter().find(|one| Some(&*one.index_name) == index_name) {
        Some(index) => index.key_schema,
        None => parse(&table.key_schema)?,
    };
    Ok(keys
        .iter()
        .any(|key| key.key_type == KeyType::HASH && statement::may_list_partitions(text, &key.attribute_name)))
}

/// Only the consumed capacity tells how much the library has read.
fn read_part(storage: &Storage, body: &str, token: Option<&str>, limit: Option<usize>) -> Result<Part> {
    pages::read(limit, |rows| {
        let mut request =
            ExecuteStatementRequest { limit: Some(rows), next_token: token.map(str::to_owned), ..parse(body)? };
        let unit_bytes = if request.consistent_read == Some(true) { READ_UNIT_BYTES } else { 2.0 * READ_UNIT_BYTES };
        let hides_capacity = matches!(request.return_consumed_capacity.as_deref(), None | Some("NONE"));
        if hides_capacity {
            request.return_consumed_capacity = Some("TOTAL".to_owned());
        }
        let mut response = finish(execute(storage, request))?;
        let units = response.consumed_capacity.as_ref().map_or(0.0, |used| used.capacity_units);
        response.consumed_capacity.take_if(|_| hides_capacity);
        let share = units * unit_bytes / f64::from(PAGE_BYTES);
        let wants_more_rows = response.next_token.is_some() && share < 1.0;
        #[allow(
            clippy::cast_possible_truncation,
            clippy::cast_precision_loss,
            clippy::cast_sign_loss,
            reason = "an estimate"
        )]
        let likely_rows = Some((rows as f64 / share).ceil() as usize);
        Ok(Attempt { wants_more_rows, likely_rows, page: Part { response, rows } })
    })
}

fn sum<T>(first: Option<T>, second: Option<T>, add: impl FnMut(T, T) -> T) -> Option<T> {
    first.into_iter().chain(second).reduce(add)
}

/// Only reads have several parts, so the units of writes are never added.
fn add_capacity(first: ConsumedCapacity, second: ConsumedCapacity) -> ConsumedCapacity {
    ConsumedCapacity {
        capacity_units: first.capacity_units + second.capacity_units,
        read_capacity_units: sum(first.read_capacity_units, second.read_capacity_units, std::ops::Add::add),
        table: sum(first.table, second.table, |first, second| add_detail(&first, &second)),
        global_secondary_indexes: sum(first.global_secondary_indexes, second.global_secondary_indexes, add_indexes),
        local_secondary_indexes: sum(first.local_secondary_indexes, second.local_secondary_indexes, add_indexes),
        ..first
    }
}

type ByIndex = HashMap<String, CapacityDetail>;

fn add_indexes(mut first: ByIndex, second: ByIndex) -> ByIndex {
    for (name, detail) in second {
        let total = first.entry(name).or_default();
        *total = add_detail(total, &detail);
    }
    first
}

fn add_detail(first: &CapacityDetail, second: &CapacityDetail) -> CapacityDetail {
    CapacityDetail {
        capacity_units: first.capacity_units + second.capacity_units,
        read_capacity_units: sum(first.read_capacity_units, second.read_capacity_units, std::ops::Add::add),
        write_capacity_units: first.write_capacity_units,
    }
}
