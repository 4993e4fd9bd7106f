//! StartLiveTail, whose response is a stream in AWS's encoding of events.

use std::sync::Arc;

use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use drydock_aws_http::event_stream::{self, Encoded};
use drydock_model::error::AwsError;
use drydock_proto::logs::StartLiveTailRequest;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::logs::live_tail::LiveTail;
use futures_util::{StreamExt as _, stream};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_stream::wrappers::ReceiverStream;

use super::Port;
use crate::access::grant::Grant;
use crate::core::Core;
use crate::limits::{LIVE_TAIL_DURATION_MAX, LIVE_TAIL_PAUSE};

const BROKEN: &str = "SessionStreamingException";

pub(super) fn respond(
    port: &Port,
    request: &StartLiveTailRequest,
    caller: &Caller,
    id: &str,
) -> Result<Response, AwsError> {
    let tail = LiveTail::start(&*port.core, &caller.scope, request)?;
    let mut start = json!(request);
    start["requestId"] = id.into();
    start["sessionId"] = super::request_id(&port.core).into();
    let opening = [encode("event", "initial-response", &json!({})), encode("event", "sessionStart", &start)];
    let grant = Grant::of(&port.core, caller);
    let core = Arc::clone(&port.core);
    let stop = port.stop.clone();
    let (client, updates) = mpsc::channel(1);
    tokio::spawn(async move {
        let (exception, message) = tokio::select! {
            Err(error) = follow(&core, tail, &client) => (BROKEN, error.to_string()),
            () = client.closed() => return,
            () = stop.cancelled() => (BROKEN, "The controller is stopping.".to_owned()),
            () = grant.ended(&core) => (BROKEN, "The caller has lost access.".to_owned()),
            () = sleep(LIVE_TAIL_DURATION_MAX) => ("SessionTimeoutException", "The session has timed out.".to_owned()),
        };
        drop(client.send(encode("exception", exception, &json!({ "message": message }))).await);
    });
    let body = Body::from_stream(stream::iter(opening).chain(ReceiverStream::new(updates)));
    Ok(([(CONTENT_TYPE, event_stream::CONTENT)], body).into_response())
}

/// Sends updates, including empty ones, until the client leaves.
async fn follow(core: &Core, mut tail: LiveTail, client: &mpsc::Sender<Encoded>) -> Result<(), ApiError> {
    while let Ok(room) = client.reserve().await {
        sleep(LIVE_TAIL_PAUSE).await;
        let update = tail.update(core).await?;
        let payload = json!({ "sessionMetadata": { "sampled": update.is_sampled }, "sessionResults": update.events });
        room.send(encode("event", "sessionUpdate", &payload));
    }
    Ok(())
}

/// One message, whose `kind` is `event` or `exception`.
fn encode(kind: &str, name: &str, payload: &Value) -> Encoded {
    event_stream::message(kind, name, "application/json", payload.to_string().as_bytes())
}
