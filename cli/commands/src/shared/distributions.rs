//! Finds the distributions of CloudFront and their URLs, for `ps` and `dev`.

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::tables;
use drydock_model::published::frontend_urls;
use serde::Deserialize;
use serde_json::json;

use super::databases::parse;
use super::lookups;

/// A distribution.
#[derive(Debug, Deserialize)]
pub struct Distribution {
    /// Its id.
    pub name: String,
    arn: String,
    aliases: Vec<String>,
    pub(crate) region: String,
    pub(crate) status: String,
    /// Where it answers on this machine.
    #[serde(skip)]
    pub urls: Vec<String>,
}

/// The distributions of all regions.
///
/// # Errors
/// Those of the calls.
pub async fn all(context: &Context) -> Result<Vec<Distribution>, Failure> {
    let response =
        tables::call(&context.client, Kind::Read, "cloudfront", "ListDistributionStates", &json!({})).await?;
    let mut all: Vec<Distribution> = parse(&response["distributions"])?;
    if !all.is_empty() {
        let places = lookups::listener_places(context).await?;
        all.iter_mut().for_each(|one| one.urls = frontend_urls(&one.arn, &one.aliases, &places));
    }
    Ok(all)
}
