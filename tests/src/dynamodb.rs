//! A client of DynamoDB that keeps its connection, for tests and for load on Drydock and on moto.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::http::JsonClient;

/// A client of one table, whose keys are the text `pk` and the number `sk`.
#[derive(Debug)]
pub struct Table {
    client: JsonClient,
    name: String,
}

/// An item that has only its key.
#[must_use]
pub fn key(partition: &str, number: u64) -> Value {
    json!({ "pk": { "S": partition }, "sk": { "N": number.to_string() } })
}

impl Table {
    /// A client that connects with its first call.
    #[must_use]
    pub fn at(address: &str, name: &str) -> Self {
        Self { client: JsonClient::new(address, "dynamodb", "1.0", "DynamoDB_20120810"), name: name.to_owned() }
    }

    /// Creates the table.
    ///
    /// # Errors
    /// See [`Self::call`].
    pub async fn create(address: &str, name: &str) -> Result<Self> {
        let request = json!({
            "BillingMode": "PAY_PER_REQUEST",
            "KeySchema": [{ "AttributeName": "pk", "KeyType": "HASH" }, { "AttributeName": "sk", "KeyType": "RANGE" }],
            "AttributeDefinitions": [{ "AttributeName": "pk", "AttributeType": "S" }, { "AttributeName": "sk", "AttributeType": "N" }],
        });
        let mut table = Self::at(address, name);
        table.call("CreateTable", request).await?;
        Ok(table)
    }

    /// The response or the exception of an operation on the table.
    ///
    /// # Errors
    /// The connection fails.
    pub async fn ask(&mut self, operation: &str, mut request: Value) -> Result<Value> {
        request["TableName"] = json!(self.name);
        self.client.ask(operation, &request).await
    }

    /// Like [`Self::ask`], for an operation that must succeed.
    ///
    /// # Errors
    /// The connection fails, or the request is refused.
    pub async fn call(&mut self, operation: &str, request: Value) -> Result<Value> {
        let response = self.ask(operation, request).await?;
        ensure!(response.get("__type").is_none(), "{operation}: {response}");
        Ok(response)
    }

    /// Gives every item to `take`.
    ///
    /// # Errors
    /// A request has failed, or `take` has.
    pub async fn scan(&mut self, mut take: impl FnMut(&Value) -> Result<()>) -> Result<()> {
        let mut request = json!({});
        loop {
            request["TableName"] = json!(self.name);
            let page = self.client.read("Scan", &request).await?;
            ensure!(page.get("__type").is_none(), "Scan: {page}");
            page["Items"].as_array().into_iter().flatten().try_for_each(&mut take)?;
            let Some(last) = page.get("LastEvaluatedKey") else { return Ok(()) };
            request = json!({ "ExclusiveStartKey": last });
        }
    }
}
