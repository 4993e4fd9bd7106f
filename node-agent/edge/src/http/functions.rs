//! Requests for Lambda functions. The edge reads the whole body, and a controller invokes the function.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use drydock_model::lambda::EVENT_BYTES_MAX;
use drydock_proto::edge::{InvokeFunctionRequest, InvokeFunctionResponse};
use drydock_routing::gateway::{Problem, balancer_event, request_id, response_of};
use drydock_routing::headers::TRACE_ID;
use drydock_routing::{Group, Listener, Refusal};
use drydock_tls::RequestBody;
use http::header::CONNECTION;
use http::{HeaderValue, Request, Response};
use hyper::body::Body;

use super::body::Downward;
use super::exchange::{add_forwarding_headers, seen};
use super::heads::Share;
use super::record::Record;
use super::{Client, answer};
use crate::clock;
use crate::limits::BALANCER_FUNCTION_BYTES_MAX;
use crate::link::Link;

/// Reads a body of up to `max` bytes. `grow` gets the length so far, and says whether there is room for it.
pub(super) async fn read_body(
    body: impl Body<Data = Bytes>,
    max: usize,
    mut grow: impl FnMut(usize) -> bool,
) -> Result<Vec<u8>, Problem> {
    let (mut body, mut whole) = (std::pin::pin!(body), Vec::new());
    while let Some(frame) = std::future::poll_fn(|context| body.as_mut().poll_frame(context)).await {
        whole.extend_from_slice(&frame.map_err(|_| Problem::Failed)?.into_data().unwrap_or_default());
        if whole.len() > max {
            return Err(Problem::TooLarge);
        }
        if !grow(whole.len()) {
            return Err(Problem::Unavailable);
        }
    }
    Ok(whole)
}

/// A request with its whole body and with the headers that a function gets. The share counts the body's memory.
pub(super) async fn read_request(
    client: &Client,
    listener: &Listener<Link>,
    request: Request<RequestBody>,
    max: usize,
) -> Result<(Request<Vec<u8>>, Share), Problem> {
    let ((mut head, body), mut share) = (request.into_parts(), Share::new(Arc::clone(&client.edge.event_bytes)));
    add_forwarding_headers(&mut head, client, listener).map_err(|_| Problem::TooLarge)?;
    let body = read_body(body, max, |bytes| share.resize(bytes)).await?;
    Ok((Request::from_parts(head, body), share))
}

/// Returns the function's payload.
pub(super) async fn invoke(
    client: &Client,
    request: &Request<Vec<u8>>,
    call: InvokeFunctionRequest,
) -> Result<Vec<u8>, Problem> {
    let response = run(client, request.headers(), call).await?;
    if response.has_failed { Err(Problem::Failed) } else { Ok(response.payload) }
}

/// Returns the function's response, also if the function has failed.
pub(super) async fn run(
    client: &Client,
    headers: &http::HeaderMap,
    mut call: InvokeFunctionRequest,
) -> Result<InvokeFunctionResponse, Problem> {
    if call.payload.len() > EVENT_BYTES_MAX {
        return Err(Problem::TooLarge);
    }
    call.trace_header = headers.get(TRACE_ID).and_then(|value| value.to_str().ok()).unwrap_or_default().to_owned();
    let invoker = client.edge.controller.load_full().ok_or(Problem::Unavailable)?;
    let function = call.function_arn.clone();
    match invoker.invoke(call).await {
        Ok(response) if response.is_throttled => Err(Problem::Unavailable),
        Ok(response) if response.has_failed => {
            tracing::debug!(function, error = %String::from_utf8_lossy(&response.payload), "a function has failed");
            Ok(response)
        }
        Ok(response) => Ok(response),
        Err(status) => {
            tracing::warn!(function, why = status.message(), "no controller invokes a function");
            Err(Problem::Unavailable)
        }
    }
}

/// Passes a request to the function of a target group.
pub(super) async fn respond(
    client: &Client,
    listener: &Listener<Link>,
    group: &Group<Link>,
    request: Request<RequestBody>,
    mut record: Option<Record>,
    closes: bool,
) -> Response<Downward> {
    listener.balancer.figures.requests.count();
    group.kept.figures.requests.count();
    record.iter_mut().for_each(|record| record.what().group.clone_from(&group.arn));
    let exchange = async {
        let (function_arn, format) = group.function.clone().ok_or(Problem::Unavailable)?;
        let (request, _share) = read_request(client, listener, request, BALANCER_FUNCTION_BYTES_MAX).await?;
        let call = InvokeFunctionRequest {
            payload: balancer_event(&seen(client, &request), request.body(), &group.arn, format),
            source_arn: group.arn.clone(),
            function_arn,
            request_id: request_id([clock::draw(), clock::draw()]),
            trace_header: String::new(),
        };
        let payload =
            Some(invoke(client, &request, call).await?).filter(|bytes| bytes.len() <= BALANCER_FUNCTION_BYTES_MAX);
        payload.and_then(|payload| response_of(payload, format)).ok_or(Problem::Failed)
    };
    let began = Instant::now();
    let status = match tokio::time::timeout(Duration::from_millis(listener.balancer.idle), exchange).await {
        Ok(Ok(mut response)) => {
            group.kept.figures.answered(response.status(), began.elapsed().as_micros().try_into().unwrap_or(u64::MAX));
            response.headers_mut().extend(closes.then_some((CONNECTION, HeaderValue::from_static("close"))));
            return answer::whole(response, record);
        }
        Ok(Err(Problem::TooLarge)) => 413,
        Ok(Err(_)) => 502,
        Err(_) => 504,
    };
    answer::refuse(listener, Refusal::and_close(status), record)
}
