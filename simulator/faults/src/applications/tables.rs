//! A table with items that expire. Deleting the table must free all of its items.

use drydock_kit::Call;
use drydock_simulator::scope;
use drydock_storage::dynamodb::definition::Definition;
use drydock_storage::dynamodb::store::{Encoded, TableItem};
use serde_json::json;

use super::script::{Round, Verdict, View, Write, completed};

/// The write that a real leader's engine would make of a PutItem.
fn put_item(view: &View<'_>, name: &str, lifetime_s: u64) -> Result<Call, String> {
    let table = Definition::find(view.state, &scope(), name).ok_or("a table is lost")?;
    let until = view.state.now() / 1_000 + lifetime_s;
    let item = json!({ "id": { "N": lifetime_s.to_string() }, "until": { "N": until.to_string() } });
    let key = table.layout.key_of(&item).ok_or("an item has no key")?;
    let effects = json!({ "id": table.table_id, "read": {}, "writes": [[key, Encoded::new(item)]] });
    completed("dynamodb", "CommitItems", &json!({ "tables": { name: effects }, "response": {} }))
}

pub(super) fn table(round: &mut Round) {
    let name = round.name.clone();
    let definition = json!({
        "TableName": name, "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
        "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "N" }],
        "StreamSpecification": { "StreamEnabled": true, "StreamViewType": "KEYS_ONLY" },
    });
    round.add(Write::new("dynamodb:CreateTable", definition).tolerating("ResourceInUse"));
    let expiry = json!({ "TableName": name, "TimeToLiveSpecification": { "Enabled": true, "AttributeName": "until" } });
    round.add(Write::new("dynamodb:UpdateTimeToLive", expiry).tolerating("already enabled"));
    for lifetime_s in [5, 3_600] {
        let name = name.clone();
        round.add(Write::encoded("dynamodb:CommitItems", move |view| put_item(view, &name, lifetime_s)));
    }
    round.pause(20_000);
    round.add(Write::new("dynamodb:DeleteTable", json!({ "TableName": name })).tolerating("ResourceNotFound"));
    round.check(|view| match view.state.count_documents::<TableItem>(&scope(), "") {
        0 => Ok(Verdict::Done),
        count => Ok(Verdict::Wait(format!("a deleted table still has {count} items"))),
    });
}
