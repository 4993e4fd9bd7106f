//! What AWS refuses in a request about items, and the engine would accept. Pure.
//!
//! A request whose fields have the wrong types passes these checks, because the engine refuses it in AWS's words.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Origin::Aws;
use drydock_kit::resources::items;
use drydock_kit::{AwsError, refused};
use drydock_storage::dynamodb::definition::Layout;
use serde::Deserialize;
use serde_json::Value;

/// AWS's quota for the operators and functions in an update.
const OPERATORS_MAX: usize = 300;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Write {
    update_expression: Option<String>,
    transact_items: Option<Vec<TransactItem>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct TransactItem {
    update: Option<Write>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Read {
    index_name: Option<String>,
    projection_expression: Option<String>,
    attributes_to_get: Option<Vec<String>>,
    expression_attribute_names: Option<BTreeMap<String, String>>,
}

/// An expression has no literals, so each sign is an operator, and each parenthesis after a name belongs to a function.
fn operator_count(update: &str) -> usize {
    let before_parentheses = update.rsplit('(').skip(1);
    let functions = before_parentheses.filter(|text| text.trim_end().ends_with(char::is_alphabetic));
    update.matches(['+', '-']).count() + functions.count()
}

/// Checks a single update, or those of a transaction.
pub(super) fn operators(request: &Value) -> Result<(), AwsError> {
    let Ok(write) = Write::deserialize(request) else { return Ok(()) };
    let updates = write.transact_items.iter().flatten().filter_map(|item| item.update.as_ref()).chain([&write]);
    let mut expressions = updates.filter_map(|update| update.update_expression.as_deref());
    if expressions.all(|expression| operator_count(expression) <= OPERATORS_MAX) {
        return Ok(());
    }
    // AWS stops counting at the first operator beyond the quota.
    let problem = format!("The expression contains too many operators; operator count: {}", OPERATORS_MAX + 1);
    Err(refused(Aws, "ValidationException", format!("Invalid UpdateExpression: {problem}")))
}

/// The attribute at the start of a path. `None` if its name is malformed or undefined, which the engine refuses in AWS's words.
fn attribute_of<'a>(path: &'a str, read: &'a Read) -> Option<&'a str> {
    let name = path.split(['.', '[']).next()?.trim();
    if name.starts_with('#') {
        return read.expression_attribute_names.as_ref()?.get(name).map(String::as_str);
    }
    let is_plain = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    is_plain.then_some(name)
}

/// Unlike a local index, a global index can't fetch attributes from its table.
pub(super) fn projection(layout: &Layout, request: &Value) -> Result<(), AwsError> {
    let Ok(read) = Read::deserialize(request) else { return Ok(()) };
    let Some(index_name) = &read.index_name else { return Ok(()) };
    let index = layout.global_secondary_indexes.iter().find(|index| index.index_name == *index_name);
    let Some(index) = index else { return Ok(()) };
    if !matches!(index.projection.get("ProjectionType").and_then(Value::as_str), Some("KEYS_ONLY" | "INCLUDE")) {
        return Ok(());
    }
    let keys = layout.key_schema.iter().chain(&index.key_schema).map(|element| element.attribute_name.as_str());
    let others = index.projection.get("NonKeyAttributes").into_iter().flat_map(items).filter_map(Value::as_str);
    let mut known: BTreeSet<&str> = keys.chain(others).collect();
    let paths = read.projection_expression.iter().flat_map(|expression| expression.split(','));
    let legacy_names = read.attributes_to_get.iter().flatten().map(String::as_str);
    let names = paths.filter_map(|path| attribute_of(path, &read)).chain(legacy_names);
    let missing: Vec<&str> = names.filter(|&name| known.insert(name)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let problem = format!("Global secondary index {} does not project [{}]", index.index_name, missing.join(", "));
    Err(refused(Aws, "ValidationException", format!("One or more parameter values were invalid: {problem}")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{Layout, operators, projection};

    #[test]
    fn an_update_has_at_most_300_operators_and_functions() {
        let sums: Vec<String> = (0..300).map(|number| format!("a{number}=b+:c")).collect();
        let update = |last: &str| json!({ "UpdateExpression": format!("SET {}, z = {last}", sums.join(",")) });

        operators(&update("(b)")).unwrap();
        operators(&update("b - :c")).unwrap_err();
        operators(&json!({ "TransactItems": [{ "Update": update("if_not_exists (b, :c)") }] })).unwrap_err();
    }

    #[test]
    fn a_global_index_refuses_attributes_outside_its_projection() {
        let key = |name: &str| json!([{ "AttributeName": name, "KeyType": "HASH" }]);
        let included = json!({ "ProjectionType": "INCLUDE", "NonKeyAttributes": ["tags"] });
        let indexes = json!([
            { "IndexName": "partial", "KeySchema": key("due"), "Projection": included },
            { "IndexName": "whole", "KeySchema": key("due"), "Projection": { "ProjectionType": "ALL" } },
        ]);
        let table = json!({ "KeySchema": key("id"), "GlobalSecondaryIndexes": indexes });
        let layout: Layout = serde_json::from_value(table).unwrap();
        let read = |index: &str, paths: &str| {
            let names = json!({ "#p": "price" });
            let request =
                json!({ "IndexName": index, "ProjectionExpression": paths, "ExpressionAttributeNames": names });
            projection(&layout, &request)
        };

        read("partial", "id, due, tags[0].label").unwrap();
        read("whole", "#p").unwrap();
        let message = read("partial", "id, #p.net, #p.gross, shop").unwrap_err().message;
        assert!(message.ends_with("index partial does not project [price, shop]"), "{message}");
    }
}
