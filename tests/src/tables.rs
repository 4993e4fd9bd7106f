//! The operations of tables over gRPC, with all rights in open and closed clusters.

use anyhow::{Context as _, Result};
use drydock_client::login::Login;
use drydock_kit::proto::recorded::{Answer, ReadResourceRequest, WriteResourceRequest};
use drydock_proto::Operation as _;
use prost::Message as _;
use serde_json::Value;

use crate::closed::Caller;
use crate::cluster::Cluster;

impl Cluster {
    /// Calls an operation such as `sqs:CreateQueue` at the first controller.
    ///
    /// # Errors
    /// The rpc's status.
    pub async fn call_table(&self, name: &str, fields: Value) -> Result<Value> {
        let (service, operation) = name.split_once(':').context("PACKAGE:OPERATION")?;
        let is_read = ["Describe", "Get", "List"].iter().any(|verb| operation.starts_with(verb));
        let path = if is_read { ReadResourceRequest::PATH } else { WriteResourceRequest::PATH };
        // Both rpcs take the same fields.
        let request =
            WriteResourceRequest { service: service.into(), operation: operation.into(), request: fields.to_string() };
        let controller = &self.controllers[0];
        let caller = Caller::new(&controller.api_address, Login::read(&controller.data_dir)?)?;
        let response = caller.call(path, request.encode_to_vec()).await?;
        Ok(serde_json::from_str(&Answer::decode(&*response)?.json)?)
    }
}
