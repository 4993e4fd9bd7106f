//! Takes spans by OTLP over HTTP, at the path of X-Ray's own endpoint for that protocol, and with the same permission.

use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use drydock_aws_http::bodies::{body_of, decompressed};
use drydock_aws_http::failure::Failure;
use drydock_kit::authorization::Permission;
use drydock_protocols::Protocol;
use drydock_service_io::host::caller::Rights;
use drydock_service_io::traces::intake::{self, Encoding};
use drydock_wire::signature::Payload;

use super::Port;

pub(super) const PATH: &str = "/v1/traces";
const SERVICE: &str = "xray";
const PROTOBUF: &str = "application/x-protobuf";
const JSON: &str = "application/json";

pub(super) async fn export(State(port): State<Port>, request: Request) -> Response {
    Box::pin(accept(&port, request)).await.unwrap_or_else(Failure::into_response)
}

async fn accept(port: &Port, request: Request) -> Result<Response, Failure> {
    let core = &port.core;
    let (head, body) = request.into_parts();
    let media_type = drydock_aws_http::header(&head.headers, "content-type").and_then(|text| text.split(';').next());
    let (encoding, success) = match media_type.map(str::trim) {
        Some(PROTOBUF) => (Encoding::Protobuf, ([(header::CONTENT_TYPE, PROTOBUF)], "")),
        Some(JSON) => (Encoding::Json, ([(header::CONTENT_TYPE, JSON)], "{}")),
        _ => {
            let text = format!("Send OTLP as {PROTOBUF} or {JSON}. Drydock doesn't take it by gRPC.\n");
            return Ok((StatusCode::UNSUPPORTED_MEDIA_TYPE, text).into_response());
        }
    };
    let mut share = core.held.share();
    let bytes = body_of(body, &mut share).await?;
    let mut caller = port.gate.caller(core, &head, Payload::Whole(&bytes), SERVICE).await?;
    // `dev` points exporters here by itself. Without a signature, a task's export is no call that it would make to AWS.
    let is_local_export = matches!(caller.rights, Rights::Task(_))
        && !head.headers.contains_key(header::AUTHORIZATION)
        && core.view.now().state.has_local_projects();
    if !is_local_export {
        core.authorize(&mut caller, &Permission::on("xray:PutTraceSegments", "*"))
            .map_err(|error| Failure::denied(error, Protocol::RestJson, SERVICE))?;
    }
    let plain = decompressed(&head, &bytes, &mut share)?;
    Ok(match intake::spans(plain.as_deref().unwrap_or(&bytes), encoding) {
        Ok(spans) => {
            core.services.traces.add(spans);
            success.into_response()
        }
        Err(why) => (StatusCode::BAD_REQUEST, format!("The request isn't valid OTLP: {why}.\n")).into_response(),
    })
}
