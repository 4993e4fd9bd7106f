//! The ResponseURL of CloudFormation's custom resources. As on AWS it needs no signature, because only the provider knows it.

use axum::routing::MethodFilter;
use drydock_cloudformation::{CustomResponse, PACKAGE, RESPOND, RESPONSE_BYTES_MAX, RESPONSE_PATH};
use drydock_model::arn::{Scope, is_region_name};
use http::Uri;
use serde::de::IgnoredAny;

use crate::host::caller::Caller;
use crate::host::calls::TypedCall;
use crate::host::errors::ApiError;
use crate::{Host, Link};

impl TypedCall for CustomResponse {
    const PACKAGE: &'static str = PACKAGE;
    const OPERATION: &'static str = RESPOND;
    type Response = IgnoredAny;
}

pub(super) fn link() -> Link {
    let route = format!("{RESPONSE_PATH}/{{region}}/{{token}}");
    Link { package: PACKAGE, method: MethodFilter::PUT, route, body_bytes_max: RESPONSE_BYTES_MAX }
}

pub(super) async fn respond(host: &dyn Host, uri: &Uri, body: &[u8]) -> Result<(), ApiError> {
    let mut segments = uri.path().rsplit('/');
    let token = segments.next().unwrap_or_default();
    let region = segments.next().filter(|region| is_region_name(region)).unwrap_or(&host.home().region);
    let caller = Caller::root(Scope { region: region.to_owned(), account: host.home().account.clone() });
    let request =
        CustomResponse { token: format!("{token:.64}"), response: String::from_utf8_lossy(body).into_owned() };
    // An unknown token is refused before it enters the log.
    host.dry_run(&request.to_request()?, &caller).await?;
    host.call_typed(&caller, &request).await.map(drop)
}
