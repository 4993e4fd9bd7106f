//! Calls the operations that tables declare, whose requests and responses are JSON.

use drydock_kit::proto::recorded::{ReadResourceRequest, WriteResourceRequest};
use serde_json::Value;

use crate::client::{Client, Kind};
use crate::failure::Failure;

/// Calls a read or a write, as `kind` says.
///
/// # Errors
/// Those of the call.
pub async fn call(
    client: &Client,
    kind: Kind,
    service: &str,
    operation: &str,
    request: &Value,
) -> Result<Value, Failure> {
    let (service, operation, request) = (service.to_owned(), operation.to_owned(), request.to_string());
    let response = match kind {
        Kind::Read => client.ask(kind, ReadResourceRequest { service, operation, request }).await?,
        _ => client.ask(kind, WriteResourceRequest { service, operation, request }).await?,
    };
    Ok(serde_json::from_str(&response.json).unwrap_or_default())
}

/// The items in the field `list` of all pages of a read.
///
/// # Errors
/// Those of the calls.
pub async fn all(
    client: &Client,
    service: &str,
    operation: &str,
    mut request: Value,
    list: &str,
) -> Result<Vec<Value>, Failure> {
    let mut items = Vec::new();
    loop {
        let page = call(client, Kind::Read, service, operation, &request).await?;
        items.extend(page[list].as_array().into_iter().flatten().cloned());
        let Some(token) = page.get("NextToken") else { return Ok(items) };
        request["NextToken"] = token.clone();
    }
}
