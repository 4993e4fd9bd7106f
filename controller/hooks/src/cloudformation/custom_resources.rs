//! The ResponseURL of CloudFormation's custom resources. As on AWS it needs no signature, because only the provider knows it.

use axum::routing::MethodFilter;
use drydock_cloudformation::{PACKAGE, RESPOND, RESPONSE_BYTES_MAX, RESPONSE_PATH};
use drydock_model::arn::{Scope, is_region_name};
use drydock_requests::Request;
use drydock_services::ALL;
use http::Uri;
use serde_json::json;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Host, Link};

pub(super) fn link() -> Link {
    let route = format!("{RESPONSE_PATH}/{{region}}/{{token}}");
    Link { package: PACKAGE, method: MethodFilter::PUT, route, body_bytes_max: RESPONSE_BYTES_MAX }
}

pub(super) async fn respond(host: &dyn Host, uri: &Uri, body: &[u8]) -> Result<(), ApiError> {
    let mut segments = uri.path().rsplit('/');
    let token = segments.next().unwrap_or_default();
    let region = segments.next().filter(|region| is_region_name(region)).unwrap_or(&host.home().region);
    let caller = Caller::root(Scope { region: region.to_owned(), account: host.home().account.clone() });
    let request = json!({ "Token": format!("{token:.64}"), "Response": String::from_utf8_lossy(body) });
    // An unknown token is refused before it enters the log.
    host.dry_run(&Request::by_name(&ALL, PACKAGE, RESPOND, &request)?, &caller).await?;
    host.call(&caller, PACKAGE, RESPOND, request).await.map(drop)
}
