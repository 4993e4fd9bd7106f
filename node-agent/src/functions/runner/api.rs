//! Lambda's Runtime API. Each request becomes a [`Request`] for the runner, which sends the response.

use std::io;

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use drydock_model::lambda::{RESPONSE_BYTES_MAX, error_payload};
use futures_util::TryStreamExt as _;
use tokio::sync::{mpsc, oneshot};
use tokio_util::task::AbortOnDropHandle;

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
pub(super) fn serve(listener: &std::net::TcpListener) -> io::Result<(Requests, AbortOnDropHandle<()>)> {
    let (to_runner, requests) = mpsc::channel(1);
    let response =
        async |to: ToRunner, Path(id), body| pass(to, Request::Response { id, payload: payload(body).await }).await;
    let error =
        async |to: ToRunner, Path(id), body| pass(to, Request::Error { id, payload: payload(body).await }).await;
    let router = Router::new()
        .route("/2018-06-01/runtime/invocation/next", get(async |to: ToRunner| pass(to, Request::Next).await))
        .route("/2018-06-01/runtime/invocation/{id}/response", post(response))
        .route("/2018-06-01/runtime/invocation/{id}/error", post(error))
        .route(
            "/2018-06-01/runtime/init/error",
            post(async |to: ToRunner, body| pass(to, Request::InitError(payload(body).await)).await),
        )
        .with_state(to_runner);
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

/// Reads a body that is too large to its end, because a runtime that is still sending doesn't read the response.
async fn payload(body: Body) -> Option<Vec<u8>> {
    let add = async |mut whole: Vec<u8>, part: bytes::Bytes| {
        whole.extend_from_slice(&part[..part.len().min(RESPONSE_BYTES_MAX + 1 - whole.len())]);
        Ok(whole)
    };
    let Ok(whole) = body.into_data_stream().try_fold(Vec::new(), add).await else {
        // The runtime has died while it was sending, and the runner reports its exit instead.
        return std::future::pending().await;
    };
    (whole.len() <= RESPONSE_BYTES_MAX).then_some(whole)
}

pub(super) fn accepted() -> Response {
    (StatusCode::ACCEPTED, axum::Json(serde_json::json!({ "status": "OK" }))).into_response()
}

pub(super) fn refusal(status: StatusCode, error_type: &str, message: &str) -> Response {
    (status, [("content-type", "application/json")], error_payload(error_type, message)).into_response()
}
