//! A dynoxide database that outlives no process. Only this file and `statements` know that library.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use drydock_kit::Origin::{self, Aws};
use drydock_kit::{AwsError, ExceptionName, refused};
use drydock_storage::dynamodb::definition::{Index, KeyElement, Layout};
use dynoxide::storage::{CreateTableMetadata, Storage, compute_hash_prefix};
use dynoxide::types::ItemCollectionMetrics;
use dynoxide::{AttributeValue, DynoxideError, ImportOptions, Item, actions};
use futures_util::FutureExt as _;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::pages::{self, Attempt};
use super::statements;

pub(super) type Result<T> = dynoxide::Result<T>;

/// AWS's quotas for the values of a partition key and a sort key.
const PARTITION_KEY_BYTES_MAX: usize = 2_048;
const SORT_KEY_BYTES_MAX: usize = 1_024;

/// A copy is never read after a crash, so nothing is synced. The cache has 8 MiB.
const FILE_SETUP: &str = "PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF; PRAGMA locking_mode = EXCLUSIVE; PRAGMA cache_size = -8192";
/// Copies leave this much of the disk free, because the log needs it more.
const FREE_BYTES_MIN: u64 = 256 * 1_024 * 1_024;

pub(super) struct Database {
    storage: Storage,
    /// The folder of a database on the disk.
    folder: Option<PathBuf>,
}

/// An item that a request has written or deleted. The key and the item are JSON.
pub(super) struct Effect {
    pub(super) table: String,
    pub(super) key: String,
    pub(super) item: Option<String>,
}

pub(super) fn fault(message: &str) -> DynoxideError {
    DynoxideError::InternalServerError(message.to_owned())
}

/// The library's functions are asynchronous only for its backend in browsers.
pub(super) fn finish<T>(call: impl Future<Output = Result<T>>) -> Result<T> {
    call.now_or_never().unwrap_or_else(|| Err(fault("the engine is waiting for something")))
}

/// The library validates while it parses, and marks AWS's messages with a prefix.
pub(super) fn parse<T: DeserializeOwned>(json: &str) -> Result<T> {
    serde_json::from_str(json).map_err(|error| parse_failure(&error))
}

fn parse_failure(error: &serde_json::Error) -> DynoxideError {
    let text = error.to_string();
    let text = text.trim_end_matches(&format!(" at line {} column {}", error.line(), error.column()));
    match text.split_once(':') {
        Some(("VALIDATION_REQUEST", message)) => DynoxideError::EnvelopedValidation(message.to_owned()),
        Some(("VALIDATION" | "VALIDATION_AS_READ", message)) => DynoxideError::ValidationException(message.to_owned()),
        Some(("SERIALIZATION" | "SERIALIZATION_AS_READ", message)) => {
            DynoxideError::SerializationException(message.to_owned())
        }
        _ if text.starts_with("empty AttributeValue") => DynoxideError::ValidationException(
            "Supplied AttributeValue is empty, must contain exactly one of the supported datatypes".to_owned(),
        ),
        _ => DynoxideError::ValidationException(text.to_owned()),
    }
}

fn render<T: Serialize>(value: &T) -> Result<String> {
    serde_json::to_string(value).map_err(|error| fault(&error.to_string()))
}

pub(super) fn aws_error(error: DynoxideError) -> AwsError {
    let message = error.to_string();
    if error.status_code() >= 500 {
        return AwsError::new(
            Origin::Machine,
            ExceptionName::Server,
            format!("DynamoDB's engine has failed: {message}"),
        );
    }
    let qualified = error.error_type();
    let refusal = refused(Aws, qualified.rsplit_once('#').map_or(qualified, |(_, name)| name), &message);
    // AWS capitalizes the field with the message in these two responses.
    match error {
        DynoxideError::ConditionalCheckFailedException(_, Some(item))
        | DynoxideError::StatementConditionalCheckFailed(_, item) => {
            refusal.with("Item", json!(item)).with("Message", message)
        }
        DynoxideError::TransactionCanceledException(_, reasons) => {
            refusal.with("CancellationReasons", json!(reasons)).with("Message", message)
        }
        _ => refusal,
    }
}

fn key_value<'a>(layout: &Layout, item: &'a Item, key_type: &str) -> Option<&'a AttributeValue> {
    item.get(&layout.key_schema.iter().find(|element| element.key_type == key_type)?.attribute_name)
}

/// The partition key and the sort key as the library stores them. An absent sort key is empty.
fn row_key(layout: &Layout, item: &Item) -> [String; 2] {
    ["HASH", "RANGE"]
        .map(|kind| key_value(layout, item, kind).and_then(AttributeValue::to_key_string).unwrap_or_default())
}

fn fits(layout: &Layout, index: &Index, item: &Item) -> bool {
    index.key_schema.iter().all(|KeyElement { attribute_name, key_type }| {
        let bytes_max = if key_type == "HASH" { PARTITION_KEY_BYTES_MAX } else { SORT_KEY_BYTES_MAX };
        item.get(attribute_name).is_some_and(|value| {
            layout.type_of(attribute_name) == Some(value.type_name()) && (1..=bytes_max).contains(&value.size())
        })
    })
}

fn render_indexes(indexes: &[Index]) -> Result<Option<String>> {
    (!indexes.is_empty()).then(|| render(&indexes)).transpose()
}

impl Database {
    pub(super) fn in_memory() -> Result<Self> {
        Ok(Self { storage: Storage::memory()?, folder: None })
    }

    /// The file loses its name at once, so its space is freed however the process ends.
    pub(super) fn in_file(path: &Path) -> Result<Self> {
        let unusable = |error: std::io::Error| fault(&format!("the data folder can't hold a table's copy: {error}"));
        // SQLite ignores what a crash has left beside an empty file.
        std::fs::File::create(path).map_err(unusable)?;
        let storage = Storage::new(path.to_str().ok_or_else(|| fault("the data folder's path isn't UTF-8"))?)?;
        storage.conn().execute_batch(FILE_SETUP)?;
        std::fs::remove_file(path).map_err(unusable)?;
        Ok(Self { storage, folder: path.parent().map(Path::to_owned) })
    }

    pub(super) fn bytes(&self) -> Result<u64> {
        let mut size = self
            .storage
            .conn()
            .prepare_cached("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")?;
        Ok(size.query_row([], |row| row.get(0))?)
    }

    /// Fails if a database on the disk must not grow.
    pub(super) fn check_room(&self) -> Result<()> {
        let Some(folder) = &self.folder else { return Ok(()) };
        let disk = rustix::fs::statvfs(folder).map_err(|error| fault(&error.to_string()))?;
        if disk.f_bavail.saturating_mul(disk.f_frsize) < FREE_BYTES_MIN {
            return Err(fault("this request needs a copy of the table, and the controller's disk has no room for it"));
        }
        Ok(())
    }

    /// The library's own CreateTable would refuse tables that earlier releases have accepted.
    pub(super) fn create_table(&self, table: &str, layout: &Layout) -> Result<()> {
        self.storage.insert_table_metadata(&CreateTableMetadata {
            table_name: table,
            key_schema: &render(&layout.key_schema)?,
            attribute_definitions: &render(&layout.attribute_definitions)?,
            gsi_definitions: render_indexes(&layout.global_secondary_indexes)?.as_deref(),
            lsi_definitions: render_indexes(&layout.local_secondary_indexes)?.as_deref(),
            ..CreateTableMetadata::default()
        })?;
        self.storage.create_data_table(table)?;
        for index in &layout.global_secondary_indexes {
            self.storage.create_gsi_table(table, &index.index_name)?;
        }
        for index in &layout.local_secondary_indexes {
            self.storage.create_lsi_table(table, &index.index_name)?;
        }
        // The library's stream tells which items a request has changed.
        self.storage.enable_stream(table, "NEW_IMAGE", table)
    }

    /// Without this index, each page of a scan would sort the whole table.
    pub(super) fn prepare_for_scans(&self, table: &str) -> Result<()> {
        Ok(self
            .storage
            .conn()
            .execute_batch(&format!("CREATE INDEX {table}_scans ON {table} (hash_prefix, pk, sk)"))?)
    }

    pub(super) fn drop_table(&self, table: &str, layout: &Layout) -> Result<()> {
        for index in &layout.global_secondary_indexes {
            self.storage.drop_gsi_table(table, &index.index_name)?;
        }
        for index in &layout.local_secondary_indexes {
            self.storage.drop_lsi_table(table, &index.index_name)?;
        }
        self.storage.drop_data_table(table)?;
        self.storage.delete_table_metadata(table).map(drop)
    }

    fn import(&self, table: &str, items: Vec<Item>) -> Result<()> {
        finish(actions::import_items::execute(&self.storage, table, items, &ImportOptions::default())).map(drop)
    }

    /// Adds or replaces stored items, which are JSON.
    pub(super) fn load(&self, table: &str, layout: &Layout, items: &[String]) -> Result<()> {
        let parsed: Result<Vec<Item>> = items.iter().map(|json| parse(json)).collect();
        if items.is_empty() || parsed.and_then(|items| self.import(table, items)).is_ok() {
            return Ok(());
        }
        items.iter().try_for_each(|json| self.load_leniently(table, layout, json))
    }

    /// An item can be older than an index whose key it violates. As on AWS, only that index lacks the item.
    fn load_leniently(&self, table: &str, layout: &Layout, json: &str) -> Result<()> {
        let Ok(item) = parse::<Item>(json) else {
            tracing::warn!("An item of an earlier release has a value that DynamoDB doesn't allow, and is left out.");
            return Ok(());
        };
        self.remove(table, layout, json)?;
        let attributes = render(&layout.attribute_definitions)?;
        let mut indexes = layout.global_secondary_indexes.clone();
        indexes.retain(|index| fits(layout, index, &item));
        self.storage.update_table_metadata(table, &attributes, render_indexes(&indexes)?.as_deref())?;
        let imported = self.import(table, vec![item.clone()]);
        self.storage.update_table_metadata(
            table,
            &attributes,
            render_indexes(&layout.global_secondary_indexes)?.as_deref(),
        )?;
        // Earlier releases checked neither the keys of local indexes nor the length of a sort key.
        if imported.is_err()
            && let Some(hash) = key_value(layout, &item, "HASH").map(compute_hash_prefix)
        {
            let [partition, sort] = row_key(layout, &item);
            self.storage.put_item_with_hash(
                table,
                &partition,
                &sort,
                json,
                dynoxide::types::item_size(&item),
                &hash,
            )?;
        }
        Ok(())
    }

    /// Removes the item whose key is in this JSON.
    pub(super) fn remove(&self, table: &str, layout: &Layout, json: &str) -> Result<()> {
        // An item that can't be parsed was never loaded.
        let Ok(item) = parse::<Item>(json) else { return Ok(()) };
        let [partition, sort] = row_key(layout, &item);
        for index in &layout.global_secondary_indexes {
            self.storage.delete_gsi_item(table, &index.index_name, &partition, &sort)?;
        }
        for index in &layout.local_secondary_indexes {
            self.storage.delete_lsi_item(table, &index.index_name, &partition, &sort)?;
        }
        let mut deletion =
            self.storage.conn().prepare_cached(&format!("DELETE FROM {table} WHERE pk = ?1 AND sk = ?2"))?;
        deletion.execute([&partition, &sort])?;
        Ok(())
    }

    /// The changes since the last call, in their order.
    pub(super) fn take_effects(&self) -> Result<Vec<Effect>> {
        let connection = self.storage.conn();
        let mut selection =
            connection.prepare_cached("SELECT table_name, keys_json, new_image FROM _stream_records ORDER BY id")?;
        let rows =
            selection.query_map([], |row| Ok(Effect { table: row.get(0)?, key: row.get(1)?, item: row.get(2)? }))?;
        let effects = rows.collect::<std::result::Result<Vec<_>, _>>()?;
        if !effects.is_empty() {
            connection.prepare_cached("DELETE FROM _stream_records")?.execute([])?;
        }
        Ok(effects)
    }

    /// Runs a request, and returns the JSON of its response.
    pub(super) fn execute(&self, operation: &str, body: &str) -> Result<String> {
        self.dispatch(operation, body).map_err(|error| match (operation, error) {
            ("PutItem" | "UpdateItem" | "DeleteItem", DynoxideError::EnvelopedValidation(message)) => {
                DynoxideError::ValidationException(format!("1 validation error detected: {message}"))
            }
            ("ExecuteTransaction", error) if error.to_string().contains("EXISTS can only be used") => {
                let text =
                    "Drydock doesn't support EXISTS in ExecuteTransaction. Use a ConditionCheck in TransactWriteItems.";
                DynoxideError::ValidationException(text.to_owned())
            }
            (_, error) => error,
        })
    }

    fn query(&self, body: &str) -> Result<String> {
        let request: actions::query::QueryRequest = parse(body)?;
        // For `ALL_ATTRIBUTES`, the library's query fetches the items itself.
        let names_attributes = request.projection_expression.is_some() || request.attributes_to_get.is_some();
        let index = request.index_name.clone().filter(|_| names_attributes);
        let attempt = |rows| {
            let mut request: actions::query::QueryRequest = parse(body)?;
            request.limit = Some(rows);
            let page = finish(actions::query::execute(&self.storage, request));
            page.map(|page| Attempt { wants_more_rows: page.scanned_count == rows, likely_rows: None, page })
        };
        self.with_whole_items(&request.table_name, index.as_deref(), || render(&pages::read(request.limit, attempt)?))
    }

    fn scan(&self, body: &str) -> Result<String> {
        let request: actions::scan::ScanRequest = parse(body)?;
        let names_attributes = request.projection_expression.is_some() || request.attributes_to_get.is_some();
        let selects_all = request.select.as_deref() == Some("ALL_ATTRIBUTES");
        let index = request.index_name.clone().filter(|_| names_attributes || selects_all);
        let attempt = |rows| {
            let mut request: actions::scan::ScanRequest = parse(body)?;
            request.limit = Some(rows);
            let page = finish(actions::scan::execute(&self.storage, request));
            page.map(|page| Attempt { wants_more_rows: page.scanned_count == rows, likely_rows: None, page })
        };
        self.with_whole_items(&request.table_name, index.as_deref(), || render(&pages::read(request.limit, attempt)?))
    }

    /// Only in this operation does the library add the key to a projection. Its GetItem therefore projects those items again.
    fn transact_get(&self, request: actions::transact_get_items::TransactGetItemsRequest) -> Result<String> {
        let as_single_read = |get: &actions::transact_get_items::TransactGet| {
            get.projection_expression.is_some().then(|| actions::get_item::GetItemRequest {
                table_name: get.table_name.clone(),
                key: get.key.clone(),
                projection_expression: get.projection_expression.clone(),
                expression_attribute_names: get.expression_attribute_names.clone(),
                ..Default::default()
            })
        };
        let reads: Vec<_> = request.transact_items.iter().map(|item| as_single_read(&item.get)).collect();
        let mut response = finish(actions::transact_get_items::execute(&self.storage, request))?;
        for (found, read) in response.responses.iter_mut().zip(reads) {
            if let Some(read) = read.filter(|_| found.item.is_some()) {
                found.item = finish(actions::get_item::execute(&self.storage, read))?.item;
            }
        }
        render(&response)
    }

    /// Only in this operation does the library ignore `ReturnItemCollectionMetrics`.
    fn transact_write(&self, request: actions::transact_write_items::TransactWriteItemsRequest) -> Result<String> {
        let wants_collections = request.return_item_collection_metrics.as_deref() == Some("SIZE");
        let mut collections = BTreeMap::<String, Vec<ItemCollectionMetrics>>::new();
        for action in request.transact_items.iter().filter(|_| wants_collections) {
            let put = action.put.iter().map(|put| (&put.table_name, &put.item));
            let update = action.update.iter().map(|update| (&update.table_name, &update.key));
            let delete = action.delete.iter().map(|delete| (&delete.table_name, &delete.key));
            for (table, item) in put.chain(update).chain(delete) {
                let Some(collection) = self.collection_of(table, item)? else { continue };
                let known = collections.entry(table.clone()).or_default();
                if known.iter().all(|known| known.item_collection_key != collection.item_collection_key) {
                    known.push(collection);
                }
            }
        }
        let mut response = finish(actions::transact_write_items::execute(&self.storage, request))?;
        response.item_collection_metrics = (!collections.is_empty()).then(|| collections.into_iter().collect());
        render(&response)
    }

    /// Only a table with a local index has item collections. Their size isn't measured, and is given as less than a gigabyte.
    fn collection_of(&self, table: &str, item: &Item) -> Result<Option<ItemCollectionMetrics>> {
        let metadata = self.storage.get_table_metadata(table)?.filter(|metadata| metadata.lsi_definitions.is_some());
        let Some(metadata) = metadata else { return Ok(None) };
        let key_schema: Vec<KeyElement> = parse(&metadata.key_schema)?;
        let names =
            key_schema.into_iter().filter(|element| element.key_type == "HASH").map(|element| element.attribute_name);
        let item_collection_key =
            names.filter_map(|name| item.get(&name).cloned().map(|value| (name, value))).collect();
        Ok(Some(ItemCollectionMetrics { item_collection_key, size_estimate_range_gb: vec![0.0, 1.0] }))
    }

    fn is_partial_local_index(&self, table: &str, name: &str) -> Result<bool> {
        let definitions = self.storage.get_table_metadata(table)?.and_then(|metadata| metadata.lsi_definitions);
        let Some(definitions) = definitions else { return Ok(false) };
        let indexes: Vec<Index> = parse(&definitions)?;
        let index = indexes.iter().find(|index| index.index_name == name);
        let projection_type = index.and_then(|index| index.projection.get("ProjectionType"));
        Ok(projection_type.is_some_and(|kind| kind.as_str() != Some("ALL")))
    }

    /// AWS fetches the attributes that a local index lacks from the table, but the library leaves them out. During the read, a view with
    /// whole items therefore hides the index: SQLite prefers a temporary view to a table of the same name.
    fn with_whole_items(
        &self,
        table: &str,
        index: Option<&str>,
        read: impl FnOnce() -> Result<String>,
    ) -> Result<String> {
        let Some(index) = index else { return read() };
        if !self.is_partial_local_index(table, index)? {
            return read();
        }
        let view = format!("{table}::lsi::{index}").replace('"', "\"\"");
        self.storage.conn().execute_batch(&format!(
            "CREATE TEMP VIEW \"{view}\" (pk, sk, base_pk, base_sk, item_json) AS \
             SELECT entry.pk, entry.sk, entry.base_pk, entry.base_sk, item.item_json FROM main.\"{view}\" AS entry \
             CROSS JOIN {table} AS item ON item.pk = entry.base_pk AND item.sk = entry.base_sk"
        ))?;
        let response = read();
        self.storage.conn().execute_batch(&format!("DROP VIEW temp.\"{view}\""))?;
        response
    }

    fn dispatch(&self, operation: &str, body: &str) -> Result<String> {
        let storage = &self.storage;
        match operation {
            "PutItem" => render(&finish(actions::put_item::execute(storage, parse(body)?))?),
            "GetItem" => render(&finish(actions::get_item::execute(storage, parse(body)?))?),
            "UpdateItem" => render(&finish(actions::update_item::execute(storage, parse(body)?))?),
            "DeleteItem" => render(&finish(actions::delete_item::execute(storage, parse(body)?))?),
            "Query" => self.query(body),
            "Scan" => self.scan(body),
            "BatchGetItem" => render(&finish(actions::batch_get_item::execute(storage, parse(body)?))?),
            "BatchWriteItem" => render(&finish(actions::batch_write_item::execute(storage, parse(body)?))?),
            "TransactGetItems" => self.transact_get(parse(body)?),
            "TransactWriteItems" => self.transact_write(parse(body)?),
            "ExecuteStatement" => render(&statements::run(&self.storage, body)?),
            "BatchExecuteStatement" => {
                render(&finish(actions::batch_execute_statement::execute(storage, parse(body)?))?)
            }
            "ExecuteTransaction" => render(&finish(actions::execute_transaction::execute(storage, parse(body)?))?),
            _ => Err(fault("the engine has no such operation")),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{Database, Layout};

    /// A database with one item, in a table that has a local index.
    fn orders() -> (Database, Value) {
        let key = |sort: &str| json!([{ "AttributeName": "shop", "KeyType": "HASH" }, { "AttributeName": sort, "KeyType": "RANGE" }]);
        let attributes = ["shop", "id", "due"].map(|name| json!({ "AttributeName": name, "AttributeType": "S" }));
        let index =
            json!({ "IndexName": "by-due", "KeySchema": key("due"), "Projection": { "ProjectionType": "KEYS_ONLY" } });
        let table =
            json!({ "KeySchema": key("id"), "AttributeDefinitions": attributes, "LocalSecondaryIndexes": [index] });
        let layout: Layout = serde_json::from_value(table).unwrap();
        let item = json!({ "shop": { "S": "a" }, "id": { "S": "b" }, "due": { "S": "c" }, "price": { "N": "5" } });
        let database = Database::in_memory().unwrap();
        database.create_table("orders", &layout).unwrap();
        database.load("orders", &layout, &[item.to_string()]).unwrap();
        (database, item)
    }

    #[test]
    fn a_transaction_reports_its_item_collections_as_a_batch_does() {
        let (database, item) = orders();
        let key = json!({ "shop": { "S": "a" }, "id": { "S": "other" } });
        let collections = |operation: &str, mut request: Value| {
            request["ReturnItemCollectionMetrics"] = json!("SIZE");
            let mut response: Value = database.execute(operation, &request.to_string()).unwrap().parse().unwrap();
            response["ItemCollectionMetrics"].take()
        };
        let batch = json!([{ "PutRequest": { "Item": item } }, { "DeleteRequest": { "Key": key } }]);
        let expected = collections("BatchWriteItem", json!({ "RequestItems": { "orders": batch } }));
        assert_eq!(expected["orders"][0]["ItemCollectionKey"], json!({ "shop": { "S": "a" } }));
        let actions = json!([{ "Put": { "TableName": "orders", "Item": item } }, { "Delete": { "TableName": "orders", "Key": key } }]);
        assert_eq!(collections("TransactWriteItems", json!({ "TransactItems": actions })), expected);
    }

    #[test]
    fn every_read_returns_only_its_projection() {
        let (database, _) = orders();
        let key = json!({ "shop": { "S": "a" }, "id": { "S": "b" } });
        for (paths, expected) in [
            ("#p", json!({ "price": { "N": "5" } })),
            ("#p, id, absent", json!({ "price": { "N": "5" }, "id": { "S": "b" } })),
        ] {
            let with = |mut fields: Value| {
                fields["ProjectionExpression"] = json!(paths);
                fields["ExpressionAttributeNames"] = json!({ "#p": "price" });
                fields
            };
            let get = with(json!({ "TableName": "orders", "Key": key }));
            let query = json!({
                "TableName": "orders", "KeyConditionExpression": "shop = :shop", "ExpressionAttributeValues": { ":shop": { "S": "a" } },
            });
            for (operation, request, pointer) in [
                ("GetItem", get.clone(), "/Item"),
                ("TransactGetItems", json!({ "TransactItems": [{ "Get": get }] }), "/Responses/0/Item"),
                (
                    "BatchGetItem",
                    json!({ "RequestItems": { "orders": with(json!({ "Keys": [key] })) } }),
                    "/Responses/orders/0",
                ),
                ("Query", with(query), "/Items/0"),
                ("Scan", with(json!({ "TableName": "orders" })), "/Items/0"),
            ] {
                let response: Value = database.execute(operation, &request.to_string()).unwrap().parse().unwrap();
                assert_eq!(response.pointer(pointer), Some(&expected), "{operation} {paths}");
            }
        }
    }

    #[test]
    fn a_local_index_fetches_requested_attributes_from_its_table() {
        let (database, item) = orders();
        let read = |operation: &str, mut request: Value| {
            request["TableName"] = json!("orders");
            request["IndexName"] = json!("by-due");
            let body = database.execute(operation, &request.to_string()).unwrap();
            let mut response: Value = serde_json::from_str(&body).unwrap();
            response["Items"].take()
        };

        let query = json!({
            "KeyConditionExpression": "shop = :shop",
            "ExpressionAttributeValues": { ":shop": { "S": "a" } },
            "ProjectionExpression": "price",
        });
        assert_eq!(read("Query", query), json!([{ "price": { "N": "5" } }]));
        assert_eq!(read("Scan", json!({ "Select": "ALL_ATTRIBUTES" })), json!([item]));
        assert_eq!(read("Scan", json!({})), json!([{ "shop": { "S": "a" }, "id": { "S": "b" }, "due": { "S": "c" } }]));
    }
}
