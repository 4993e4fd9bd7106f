//! A client of SQS that keeps its connection, for load on Drydock and on moto.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::http::{Connection, json_request};
use crate::wire::closes;

/// A client of one queue at one address.
#[derive(Debug)]
pub struct Queue {
    /// The `host:port` to which the next connection is made.
    pub address: String,
    url: Value,
    connection: Option<Connection>,
}

impl Queue {
    /// Creates the queue unless it exists.
    ///
    /// # Errors
    /// See [`Self::call`].
    pub async fn create(address: &str, name: &str, attributes: &Value) -> Result<Self> {
        let mut queue = Self { address: address.to_owned(), url: Value::Null, connection: None };
        let request = json!({ "QueueName": name, "Attributes": attributes });
        queue.url = queue.call("CreateQueue", request).await?["QueueUrl"].take();
        Ok(queue)
    }

    /// Calls an operation on the queue. After a failure, the next call makes a new connection.
    ///
    /// # Errors
    /// The connection fails, or the request is refused.
    pub async fn call(&mut self, operation: &str, mut request: Value) -> Result<Value> {
        request["QueueUrl"] = self.url.clone();
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => Connection::dial(&self.address).await?,
        };
        let answer = connection
            .call(&json_request("sqs", "1.0", &format!("AmazonSQS.{operation}"), &request.to_string()))
            .await?;
        ensure!(answer.status == 200, "{operation}: {} {}", answer.status, String::from_utf8_lossy(&answer.body));
        self.connection = (!closes(&answer)).then_some(connection);
        Ok(serde_json::from_slice(&answer.body).unwrap_or_default())
    }
}
