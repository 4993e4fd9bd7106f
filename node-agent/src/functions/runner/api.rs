//! Lambda's Runtime API. Each request becomes a [`Request`] for the runner, which sends the response.

use std::io;
use std::pin::Pin;

use axum::Router;
use axum::body::{Body, HttpBody as _};
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_model::lambda::{RESPONSE_BYTES_MAX, error_payload};
use tokio::sync::{mpsc, oneshot};
use tokio_util::task::AbortOnDropHandle;

use super::extensions::Extensions;

/// What a runtime asks for. A payload is absent if it was too large.
pub(super) enum Request {
    Next,
    Response { id: String, payload: Option<Vec<u8>> },
    Error { id: String, payload: Option<Vec<u8>> },
    InitError(Option<Vec<u8>>),
}

pub(super) type Responder = oneshot::Sender<Response>;
pub(super) type Requests = mpsc::Receiver<(Request, Responder)>;
type ToRunner = State<mpsc::Sender<(Request, Responder)>>;

/// Serves one runtime until the handle is dropped. The requests of an earlier runtime never reach the receiver.
pub(super) fn serve(
    listener: &std::net::TcpListener,
    extensions: &Extensions,
) -> io::Result<(Requests, AbortOnDropHandle<()>)> {
    let (to_runner, requests) = mpsc::channel(1);
    let error =
        async |to: ToRunner, Path(id), body| pass(to, Request::Error { id, payload: read(body).await.payload }).await;
    let init_error = async |to: ToRunner, body| pass(to, Request::InitError(read(body).await.payload)).await;
    let router = Router::new()
        .route("/2018-06-01/runtime/invocation/next", get(async |to: ToRunner| pass(to, Request::Next).await))
        .route("/2018-06-01/runtime/invocation/{id}/response", post(response))
        .route("/2018-06-01/runtime/invocation/{id}/error", post(error))
        .route("/2018-06-01/runtime/init/error", post(init_error))
        .route("/2020-01-01/extension/init/error", post(init_error))
        .with_state(to_runner)
        .merge(extensions.routes());
    let listener = tokio::net::TcpListener::from_std(listener.try_clone()?)?;
    let listener = axum::serve::ListenerExt::tap_io(listener, |stream| drop(stream.set_nodelay(true)));
    Ok((requests, AbortOnDropHandle::new(tokio::spawn(async move { drop(axum::serve(listener, router).await) }))))
}

async fn pass(State(to_runner): ToRunner, request: Request) -> Response {
    let (responder, response) = oneshot::channel();
    drop(to_runner.send((request, responder)).await);
    response
        .await
        .unwrap_or_else(|_| refusal(StatusCode::FORBIDDEN, "InvalidStateTransition", "The runtime can't do this now."))
}

async fn response(to_runner: ToRunner, Path(id): Path<String>, body: Body) -> Response {
    let posted = read(body).await;
    let request = match stream_error(&posted.trailers) {
        Some(error) => Request::Error { id, payload: Some(error) },
        None => Request::Response { id, payload: posted.payload },
    };
    pass(to_runner, request).await
}

/// The error of a handler that failed after its response had begun.
fn stream_error(trailers: &HeaderMap) -> Option<Vec<u8>> {
    let trailer = |name: &str| trailers.get(name).filter(|value| !value.is_empty());
    let error_type = String::from_utf8_lossy(trailer("lambda-runtime-function-error-type")?.as_bytes());
    let details = trailer("lambda-runtime-function-error-body").and_then(|body| STANDARD.decode(body).ok());
    Some(details.unwrap_or_else(|| error_payload(&error_type, "The function failed while it sent its response.")))
}

struct Posted {
    /// Absent if it was too large.
    payload: Option<Vec<u8>>,
    trailers: HeaderMap,
}

/// Reads a body that is too large to its end, because a runtime that is still sending doesn't read the response.
async fn read(mut body: Body) -> Posted {
    let mut payload = Vec::new();
    let mut trailers = HeaderMap::new();
    while let Some(frame) = std::future::poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
        let Ok(frame) = frame else {
            // The runtime has died while it was sending, and the runner reports its exit instead.
            return std::future::pending().await;
        };
        if let Some(part) = frame.data_ref() {
            payload.extend_from_slice(&part[..part.len().min(RESPONSE_BYTES_MAX + 1 - payload.len())]);
        } else if let Ok(fields) = frame.into_trailers() {
            trailers = fields;
        }
    }
    Posted { payload: (payload.len() <= RESPONSE_BYTES_MAX).then_some(payload), trailers }
}

pub(super) fn accepted() -> Response {
    (StatusCode::ACCEPTED, axum::Json(serde_json::json!({ "status": "OK" }))).into_response()
}

pub(super) fn refusal(status: StatusCode, error_type: &str, message: &str) -> Response {
    (status, [("content-type", "application/json")], error_payload(error_type, message)).into_response()
}
