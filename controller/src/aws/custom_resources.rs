//! The ResponseURL of CloudFormation's custom resources. As on AWS it needs no signature, because only the provider knows it.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use drydock_cloudformation::{PACKAGE, RESPOND, RESPONSE_BYTES_MAX, RESPONSE_PATH};
use drydock_model::arn::{Scope, is_region_name};
use drydock_requests::Request;
use drydock_services::ALL;
use serde_json::json;

use super::body_up_to;
use super::failure::Failure;
use crate::caller::Caller;
use crate::core::Core;

pub(super) fn route() -> String {
    format!("{RESPONSE_PATH}/{{region}}/{{token}}")
}

pub(super) async fn respond(
    State(core): State<Arc<Core>>,
    Path((region, token)): Path<(String, String)>,
    body: Body,
) -> Response {
    let stored = async {
        let response = body_up_to(body, RESPONSE_BYTES_MAX, &core, &mut core.held.share()).await?;
        let region = if is_region_name(&region) { region } else { core.scope.region.clone() };
        let caller = Caller::root(Scope { region, account: core.scope.account.clone() });
        let request = json!({ "Token": format!("{token:.64}"), "Response": String::from_utf8_lossy(&response) });
        // An unknown token is refused before it enters the log.
        core.dry_run(&Request::by_name(&ALL, PACKAGE, RESPOND, &request)?, &caller).await?;
        Ok::<_, Failure>(core.ask_table(&caller, PACKAGE, RESPOND, request).await?)
    };
    stored.await.map_or_else(Failure::into_response, |_| StatusCode::OK.into_response())
}
