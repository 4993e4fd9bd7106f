//! A client of one Kinesis stream that keeps its connection.

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::http::JsonClient;

/// A stream with one shard.
#[derive(Debug)]
pub struct Stream {
    client: JsonClient,
    name: String,
}

/// A record's partition key and its data.
pub type Record = (String, Vec<u8>);

impl Stream {
    /// A client that connects with its first call.
    #[must_use]
    pub fn at(address: &str, name: &str) -> Self {
        Self { client: JsonClient::new(address, "kinesis", "1.1", "Kinesis_20131202"), name: name.to_owned() }
    }

    /// Creates the stream.
    ///
    /// # Errors
    /// See [`Self::call`].
    pub async fn create(address: &str, name: &str) -> Result<Self> {
        let mut stream = Self::at(address, name);
        stream.call("CreateStream", json!({ "ShardCount": 1 })).await?;
        Ok(stream)
    }

    /// An operation on the stream.
    ///
    /// # Errors
    /// The connection fails, or the request is refused.
    pub async fn call(&mut self, operation: &str, mut request: Value) -> Result<Value> {
        request["StreamName"] = json!(self.name);
        let response = self.client.ask(operation, &request).await?;
        ensure!(response.get("__type").is_none(), "{operation}: {response}");
        Ok(response)
    }

    /// Puts records in one request.
    ///
    /// # Errors
    /// The request or one of its records has failed.
    pub async fn put(&mut self, records: &[Record]) -> Result<()> {
        let entry = |(key, data): &Record| json!({ "PartitionKey": key, "Data": STANDARD.encode(data) });
        let response =
            self.call("PutRecords", json!({ "Records": records.iter().map(entry).collect::<Value>() })).await?;
        ensure!(response["FailedRecordCount"] == 0, "PutRecords: {response}");
        Ok(())
    }

    /// Gives every record to `take`, the oldest first.
    ///
    /// # Errors
    /// A request has failed, or `take` has.
    pub async fn read(&mut self, mut take: impl FnMut(Record) -> Result<()>) -> Result<()> {
        let start =
            json!({ "StreamName": self.name, "ShardId": "shardId-000000000000", "ShardIteratorType": "TRIM_HORIZON" });
        let mut first = self.client.read("GetShardIterator", &start).await?;
        ensure!(first.get("__type").is_none(), "GetShardIterator: {first}");
        let mut iterator = first["ShardIterator"].take();
        loop {
            let mut page = self.client.read("GetRecords", &json!({ "ShardIterator": iterator })).await?;
            let records = page["Records"].as_array().with_context(|| format!("GetRecords: {page}"))?;
            if records.is_empty() {
                return Ok(());
            }
            for record in records {
                let text = |name: &str| record[name].as_str().with_context(|| format!("a record without {name}"));
                take((text("PartitionKey")?.to_owned(), STANDARD.decode(text("Data")?)?))?;
            }
            iterator = page["NextShardIterator"].take();
        }
    }
}
