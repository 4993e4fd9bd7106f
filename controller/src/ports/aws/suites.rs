//! What test suites ask of a local endpoint beside operations: a reset, under Drydock's own path and those that suites for
//! LocalStack and for moto's server call; health, also where LocalStack has it.

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use drydock_aws_http::bodies::body_of;
use drydock_aws_http::failure::{Failure, with_id};
use drydock_aws_http::services;
use drydock_kit::authorization::Permission;
use drydock_wire::signature::Payload;
use serde_json::json;

use super::{Port, request_id};

/// The routes.
pub(super) fn routes() -> Router<Port> {
    Router::new()
        .route("/_drydock/health", get(health))
        .route("/_localstack/health", get(health))
        .route("/_drydock/reset", post(reset))
        .route("/_localstack/state/reset", post(reset))
        .route("/moto-api/reset", post(reset))
}

/// Whether this controller can answer: it is a member, some controller leads, and it can check credentials.
async fn health(State(port): State<Port>) -> Response {
    let core = &port.core;
    let leads =
        core.takes_part().is_ok() && core.leaderships.now().leader.is_some() && core.has_lease() && !core.is_stalled();
    let (status, word) =
        if leads { (StatusCode::OK, "available") } else { (StatusCode::SERVICE_UNAVAILABLE, "unavailable") };
    let load = json!({
        "connections": core.held.connections(),
        "bytesHeld": core.held.bytes(),
        "writes": core.admission.under_way(),
    });
    let services: serde_json::Map<_, _> = services::names().map(|name| (name.to_owned(), json!(word))).collect();
    let body = json!({
        "services": services,
        "version": crate::control::status::VERSION,
        "load": load,
        "controller": core.me.to_string(),
        "fallback": port.fallbacks.reach(),
    });
    (status, axum::Json(body)).into_response()
}

/// As signed as any other request has to be here.
async fn reset(State(port): State<Port>, head: Parts, body: Body) -> Response {
    let id = request_id(&port.core);
    let done = reset_all(&port, &head, body).await;
    let answer = done.map(|()| axum::Json(json!({ "status": "ok" })).into_response());
    with_id(answer.unwrap_or_else(IntoResponse::into_response), &id)
}

async fn reset_all(port: &Port, head: &Parts, body: Body) -> Result<(), Failure> {
    port.gate.allows_reset()?;
    let mut share = port.core.held.share();
    let bytes = body_of(body, &mut share).await?;
    let mut caller = port.gate.caller(&port.core, head, Payload::Whole(&bytes), services::ecs().signing).await?;
    port.core.authorize(&mut caller, &Permission::on("drydock:Reset", "*"))?;
    port.core.record(&caller, None);
    Ok(port.core.reset().await?)
}
