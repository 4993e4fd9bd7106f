//! Finds Lambda functions for `ps` and `logs`.

use std::collections::BTreeSet;

use drydock_client::client::{Client, Kind};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::spelling;
use drydock_client::{control, pages};
use drydock_model::arn::partition;
use drydock_model::regions::REGIONS;
use drydock_services::lambda_api::{
    GetFunctionConfigurationRequest, ListFunctionUrlConfigsRequest, ListFunctionsRequest, State,
};
use futures_util::future::try_join_all;

use super::places;

/// The group of a function's tasks is this text and the function's name.
pub(crate) const GROUP_PREFIX: &str = "function:";

pub(crate) struct Function {
    pub(crate) name: String,
    pub(crate) region: String,
    client: Client,
}

/// The functions of `--region`, or else of all regions.
pub(crate) async fn all(context: &Context) -> Result<Vec<Function>, Failure> {
    let control_plane = control::status(context).await?;
    let mut regions = BTreeSet::from_iter(places::regions(context, &control_plane));
    // The controllers name only the regions that have clusters, and a function needs no cluster.
    if context.client.region().is_none() {
        let names = REGIONS.iter().map(|region| region.name.to_owned());
        regions.extend(names.filter(|name| partition(name) == partition(&control_plane.region)));
    }
    let lists = try_join_all(regions.iter().map(|region| in_region(context, region))).await?;
    Ok(lists.into_iter().flatten().collect())
}

async fn in_region(context: &Context, region: &str) -> Result<Vec<Function>, Failure> {
    let client = context.client.in_region(Some(region))?;
    let listing = pages::all(async |marker| {
        let page = client.ask(Kind::Read, ListFunctionsRequest { marker, ..Default::default() }).await?;
        Ok((page.functions, page.next_marker))
    });
    let configurations = listing.await?;
    let names = configurations.into_iter().filter_map(|configuration| configuration.function_name);
    Ok(names.map(|name| Function { name, region: region.to_owned(), client: client.clone() }).collect())
}

impl Function {
    /// As on AWS, the list of functions lacks their states.
    pub(crate) async fn state(&self) -> Result<String, Failure> {
        let request = GetFunctionConfigurationRequest { function_name: Some(self.name.clone()), ..Default::default() };
        Ok(spelling::<State>(self.client.ask(Kind::Read, request).await?.state).to_lowercase())
    }

    pub(crate) async fn urls(&self) -> Result<Vec<String>, Failure> {
        let request = ListFunctionUrlConfigsRequest { function_name: Some(self.name.clone()), ..Default::default() };
        let configurations = self.client.ask(Kind::Read, request).await?.function_url_configs;
        Ok(configurations.into_iter().filter_map(|configuration| configuration.function_url).collect())
    }
}
