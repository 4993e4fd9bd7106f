//! Asks a distribution's origins. A request for a load balancer or a gateway continues inside the edge. A controller reads a bucket.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use drydock_proto::edge::origin::Target;
use drydock_proto::edge::{FetchObjectRequest, Origin, OriginServer};
use drydock_routing::distribution::{Visit, refusal};
use drydock_tls::RequestBody;
use futures_util::future::BoxFuture;
use http::header::{CONTENT_LENGTH, HOST};
use http::{HeaderName, HeaderValue, Request, Response, StatusCode};
use hyper::body::Body as _;
use tokio::time::{Instant, timeout};

use super::Payload;
use super::bodies::Object;
use crate::http::body::{Downward, What};
use crate::http::exchange::{new_record, pass_on};
use crate::http::{Client, answer};

/// How often an origin's timeout is compared with the progress of an upload.
const UPLOAD_LOOK: Duration = Duration::from_secs(1);

/// The status and the reason of the distribution's own response.
type Failure = (StatusCode, String);

/// The response of the behaviour's origin, or of the next origin of its group. The box keeps the future of a cached response small, and
/// its type shallow enough for the compiler.
pub(super) fn ask<'a>(
    client: &'a Arc<Client>,
    visit: &'a Visit<'_>,
    payload: Payload,
    id: &'a HeaderValue,
) -> BoxFuture<'a, Response<Downward>> {
    Box::pin(ask_in_turn(client, visit, payload, id))
}

async fn ask_in_turn(
    client: &Arc<Client>,
    visit: &Visit<'_>,
    mut payload: Payload,
    id: &HeaderValue,
) -> Response<Downward> {
    let mut result = Err((StatusCode::BAD_GATEWAY, "The behaviour has no origin.".to_owned()));
    for origin in &visit.behavior.origins {
        let has_body = !payload.body.is_end_stream();
        result =
            patiently(client, origin, has_body, ask_one(client, visit, origin, std::mem::take(&mut payload), id)).await;
        let status = result.as_ref().map_or_else(|(status, _)| *status, Response::status);
        if has_body || !visit.fails_over(status) {
            break;
        }
    }
    result.unwrap_or_else(|(status, reason)| answer::whole(refusal(status, &reason), None))
}

/// An origin's time starts when it has the whole request.
async fn patiently(
    client: &Client,
    origin: &Origin,
    has_body: bool,
    exchange: impl Future<Output = Result<Response<Downward>, Failure>>,
) -> Result<Response<Downward>, Failure> {
    let received = || if has_body { client.watch.received.load(Ordering::Relaxed) } else { 0 };
    let (mut exchange, mut progress) = (std::pin::pin!(exchange), (received(), Instant::now()));
    while progress.1.elapsed().as_secs() < origin.read_timeout_s.into() {
        if let Ok(result) = timeout(UPLOAD_LOOK, &mut exchange).await {
            return result;
        }
        if received() != progress.0 {
            progress = (received(), Instant::now());
        }
    }
    Err((
        StatusCode::GATEWAY_TIMEOUT,
        format!("The origin {} didn't respond within {} seconds.", origin.id, origin.read_timeout_s),
    ))
}

async fn ask_one(
    client: &Arc<Client>,
    visit: &Visit<'_>,
    origin: &Origin,
    Payload { body, extensions }: Payload,
    id: &HeaderValue,
) -> Result<Response<Downward>, Failure> {
    let target = visit.origin_target(origin).ok_or((StatusCode::BAD_REQUEST, "The path isn't valid.".to_owned()))?;
    let mut request = Request::new(body);
    *request.method_mut() = visit.method().clone();
    *request.uri_mut() = target.into();
    *request.headers_mut() = visit.origin_headers(origin, id);
    *request.extensions_mut() = extensions;
    match &origin.target {
        Some(Target::Server(server)) => ask_server(client, visit, origin, server, request).await,
        Some(Target::Bucket(_)) => ask_bucket(client, visit, origin, request).await,
        None => {
            let reason =
                format!("The origin {} isn't a load balancer, an API or a bucket of this cluster.", origin.domain_name);
            Err((StatusCode::BAD_GATEWAY, reason))
        }
    }
}

async fn ask_server(
    client: &Arc<Client>,
    visit: &Visit<'_>,
    origin: &Origin,
    server: &OriginServer,
    mut request: Request<RequestBody>,
) -> Result<Response<Downward>, Failure> {
    let arn = if visit.uses_https() { &server.for_https_viewers } else { &server.for_http_viewers };
    let listener = client.edge.routes.load().listeners.get(arn).cloned().ok_or_else(|| {
        let reason = format!(
            "The origin {} takes no connection from CloudFront at that port and with that protocol.",
            origin.id
        );
        (StatusCode::GATEWAY_TIMEOUT, reason)
    })?;
    let is_api = listener.gateway.as_ref().is_some_and(|gateway| gateway.row.mounts.is_empty());
    if is_api && request.headers().get(HOST).is_some_and(|host| *host != origin.domain_name) {
        let reason = format!(
            "The origin {} finds its API by the Host header, but the behaviour forwards the viewer's.",
            origin.id
        );
        return Err((StatusCode::FORBIDDEN, reason));
    }
    if let Some(name) = visit.local_name() {
        request.extensions_mut().insert(name);
    }
    let record = new_record(client, &listener, &request);
    let mut response = Box::pin(pass_on(client, &listener, request, record, false)).await;
    listener.set_headers(response.headers_mut());
    Ok(response)
}

async fn ask_bucket(
    client: &Client,
    visit: &Visit<'_>,
    origin: &Origin,
    request: Request<RequestBody>,
) -> Result<Response<Downward>, Failure> {
    let unavailable =
        || (StatusCode::SERVICE_UNAVAILABLE, format!("No controller reads the bucket of the origin {}.", origin.id));
    let headers =
        request.headers().iter().filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.to_owned())));
    let fetch = FetchObjectRequest {
        distribution_arn: visit.distribution_arn().to_owned(),
        origin_id: origin.id.clone(),
        method: request.method().to_string(),
        path: request.uri().path().to_owned(),
        headers: headers.collect(),
    };
    let mut controller = client.edge.controller.load_full().ok_or_else(unavailable)?.client();
    let started = async {
        let mut parts = controller.fetch_object(fetch).await?.into_inner();
        Ok::<_, tonic::Status>(parts.message().await?.map(|head| (head, parts)))
    };
    let started = started.await.inspect_err(|status| tracing::warn!(why = status.message(), "a bucket can't be read"));
    let (head, parts) = started.ok().flatten().ok_or_else(unavailable)?;
    let length = head.headers.get(CONTENT_LENGTH.as_str()).and_then(|length| length.parse().ok());
    let remaining = length.filter(|_| *visit.method() != http::Method::HEAD).unwrap_or(0);
    let mut response =
        Response::new(Downward { what: What::Object(Box::new(Object { parts, remaining })), record: None, busy: None });
    *response.status_mut() =
        u16::try_from(head.status).ok().and_then(|status| status.try_into().ok()).ok_or_else(unavailable)?;
    let header = |(name, value): (String, String)| {
        Some((HeaderName::try_from(name).ok()?, HeaderValue::from_bytes(value.as_bytes()).ok()?))
    };
    response.headers_mut().extend(head.headers.into_iter().filter_map(header));
    Ok(response)
}
