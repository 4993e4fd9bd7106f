//! The tables and items that a request about items names. Authorization and the engine use the same reading, so a request can reach only
//! the tables for which it was authorized.

use drydock_kit::Scope;
use drydock_kit::resources::items;
use drydock_model::arn::partition;
use serde_json::Value;

use super::definition::table_name;
use super::statement;

/// The parts of a transaction, with their actions in IAM.
const TRANSACTED: [(&str, &str); 5] = [
    ("ConditionCheck", "ConditionCheckItem"),
    ("Delete", "DeleteItem"),
    ("Get", "GetItem"),
    ("Put", "PutItem"),
    ("Update", "UpdateItem"),
];
const STATEMENT_LISTS: [&str; 2] = ["Statements", "TransactStatements"];

/// One use of a table.
pub struct Access<'a> {
    /// IAM's action, without the service.
    pub action: &'a str,
    /// The table's name or ARN, as the request gives it.
    pub table: &'a str,
    /// The name of the index that the request reads.
    pub index: Option<&'a str>,
    /// The keys, or whole items with their keys. `None` if the request may use any item.
    pub keys: Option<Vec<&'a Value>>,
    /// The part of the request with the expressions and the options of this use.
    pub part: &'a Value,
}

impl Access<'_> {
    /// The ARN of the table or its index.
    #[must_use]
    pub fn resource(&self, Scope { region, account }: &Scope) -> String {
        let table = format!("arn:{}:dynamodb:{region}:{account}:table/{}", partition(region), table_name(self.table));
        match self.index {
            Some(index) => format!("{table}/index/{index}"),
            None => table,
        }
    }

    /// Whether this replaces or deletes its items without looking at them.
    #[must_use]
    pub fn only_overwrites(&self) -> bool {
        matches!(self.action, "PutItem" | "DeleteItem" | "BatchWriteItem")
            && self.keys.is_some()
            && ["ConditionExpression", "Expected"].iter().all(|field| self.part[field].is_null())
            && self.part["ReturnValues"].as_str().is_none_or(|wanted| wanted == "NONE")
    }

    /// Whether this is a statement that only reads.
    #[must_use]
    pub fn is_select(&self) -> bool {
        self.action == statement::SELECT
    }
}

/// Whether an operation of DynamoDB reads or writes items.
#[must_use]
pub fn is_about_items(operation: &str) -> bool {
    super::TABLE.operation(operation).is_some_and(|operation| operation.kind == super::ITEM)
}

fn key_in(part: &Value) -> Option<&Value> {
    part.get("Key").or_else(|| part.get("Item"))
}

fn single<'a>(action: &'a str, part: &'a Value) -> Option<Access<'a>> {
    let keys = key_in(part).map(|key| vec![key]);
    Some(Access { action, table: part["TableName"].as_str()?, index: part["IndexName"].as_str(), keys, part })
}

/// All uses of tables in a request that has passed the entrance.
#[must_use]
pub fn of<'a>(operation: &'a str, request: &'a Value) -> Vec<Access<'a>> {
    let mut accesses = Vec::from_iter(single(operation, request));
    for (table, batch) in request["RequestItems"].as_object().into_iter().flatten() {
        let writes = batch.as_array().into_iter().flatten();
        let writes = writes.flat_map(|write| [&write["PutRequest"], &write["DeleteRequest"]]);
        let keys = writes.filter_map(key_in).chain(items(&batch["Keys"])).collect();
        accesses.push(Access { action: operation, table, index: None, keys: Some(keys), part: batch });
    }
    for part in items(&request["TransactItems"]) {
        accesses.extend(TRANSACTED.into_iter().filter_map(|(field, action)| single(action, &part[field])));
    }
    for part in STATEMENT_LISTS.into_iter().flat_map(|list| items(&request[list])).chain([request]) {
        if let Some(target) = part["Statement"].as_str().and_then(statement::target) {
            accesses.push(Access { action: target.action, table: target.table, index: target.index, keys: None, part });
        }
    }
    accesses
}

/// Replaces each [`Access::table`] in a request, or in one of its parts.
pub fn rename_tables(request: &mut Value, rename: &dyn Fn(&str) -> String) {
    for (field, value) in request.as_object_mut().into_iter().flatten() {
        match (field.as_str(), value) {
            ("TableName", Value::String(table)) => *table = rename(table),
            ("RequestItems", Value::Object(batches)) => {
                *batches = std::mem::take(batches).into_iter().map(|(table, batch)| (rename(&table), batch)).collect();
            }
            ("Statement", Value::String(text)) => {
                if let Some((span, name)) = statement::target(text).map(|target| (target.span, rename(target.table))) {
                    text.replace_range(span, &format!("\"{name}\""));
                }
            }
            (list, Value::Array(parts)) if list == "TransactItems" || STATEMENT_LISTS.contains(&list) => {
                parts.iter_mut().for_each(|part| rename_tables(part, rename));
            }
            (name, part) if TRANSACTED.iter().any(|(known, _)| *known == name) => rename_tables(part, rename),
            _ => {}
        }
    }
}
