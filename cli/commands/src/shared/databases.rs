//! Finds databases and caches.

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::tables;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Database {
    pub(crate) name: String,
    pub(crate) kind: String,
    pub(crate) arn: String,
    pub(crate) region: String,
    pub(crate) engine: String,
    pub(crate) status: String,
    pub(crate) endpoint: String,
    pub(crate) host: String,
    pub(crate) task: String,
    pub(crate) problem: String,
    pub(crate) warnings: Vec<String>,
    pub(crate) unhealthy: bool,
    pub(crate) needs_password: bool,
    pub(crate) user: String,
    #[serde(rename = "database")]
    pub(crate) initial_database: String,
    pub(crate) password_secret: String,
    pub(crate) uses_tls: bool,
}

/// The databases and caches of `--region`, or else of all regions.
pub(crate) async fn servers(context: &Context) -> Result<Vec<Database>, Failure> {
    let (_, mut all) = fetch(context).await?;
    all.retain(|database| {
        !database.is_snapshot() && context.client.region().is_none_or(|region| region == database.region)
    });
    Ok(all)
}

pub(crate) fn parse<T: DeserializeOwned>(response: &Value) -> Result<T, Failure> {
    T::deserialize(response).map_err(|error| Failure::Other(format!("the controller's response is malformed: {error}")))
}

pub(crate) async fn fetch(context: &Context) -> Result<(Value, Vec<Database>), Failure> {
    let response = tables::call(&context.client, Kind::Read, "rds", "ListDatabases", &json!({})).await?;
    let mut listing: Listing = parse(&response)?;
    listing.databases.extend(listing.unreplicated_snapshots);
    Ok((response, listing.databases))
}

/// The response of ListDatabases.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Listing {
    databases: Vec<Database>,
    /// Absent before release 0.4.0.
    #[serde(default)]
    unreplicated_snapshots: Vec<Database>,
}

impl Database {
    pub(crate) fn is_snapshot(&self) -> bool {
        self.kind.ends_with("Snapshot")
    }
}
