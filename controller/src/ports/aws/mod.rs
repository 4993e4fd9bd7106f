//! The AWS wire: ECS, and the services beside it, over HTTP, for the AWS CLI, the SDKs and whatever is made of them,
//! each in the protocol that it speaks (`drydock_protocols`). A face of the same requests as gRPC: it decodes, hands on to the core,
//! and words answers and errors as AWS does. It decides nothing. One port serves all services and regions: which are meant is said
//! by each request ([`Address`]). Those for other services go to the [`fallback`] endpoint; browsers get the [`dashboard`].

mod dashboard;
pub(crate) mod fallback;
pub(crate) mod gate;
mod health;
mod links;
mod live_tail;
mod logins;
mod otlp;
pub(crate) mod plain_http;
mod registry_login;
pub(crate) mod session;
mod shard_subscriptions;
pub(crate) mod shared;
mod streams;
mod suites;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{FromRef, Request, State};
use axum::handler::Handler as _;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use drydock_aws_http::address::Address;
use drydock_aws_http::bodies::{body_up_to, decompressed, rendered};
use drydock_aws_http::connections::Bounds;
use drydock_aws_http::destination::Destination;
use drydock_aws_http::failure::{Failure, with_id};
use drydock_aws_http::{client, connections, queues, recorded, stalling};
use drydock_model::browsers::Refusal;
use drydock_model::traces;
use drydock_proto::control::ServiceProblem;
use drydock_protocols::{Answer, Model, Protocol, Sent, Unwritable};
use drydock_service_io::Client;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_storage_api::s3;
use drydock_tls::local_users::{self, Stranger};
use drydock_wire::scope;
use drydock_wire::signature::Payload;
use futures_util::FutureExt as _;
use tokio::net::TcpListener;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::fallback::Fallbacks;
use self::gate::Gate;
use crate::access::grant::Grant;
use crate::core::Core;
use crate::metrics::{self, Face, UNKNOWN};
use crate::ports::browsers;

/// Where Amazon's own agent asks for its session, at the endpoint that DiscoverPollEndpoint names.
const AGENT_PATH: &str = "/ws";
/// What paths begin with that no AWS service has.
const OWN_PATHS: &str = "/_drydock/";

/// What requests are answered with.
#[derive(Clone)]
struct Port {
    core: Arc<Core>,
    gate: Arc<Gate>,
    /// Who has the services that aren't here.
    fallbacks: Arc<Fallbacks>,
    /// Open pages of the dashboard.
    streams: dashboard::Streams,
    /// Cancelled when the controller stops.
    stop: CancellationToken,
}

impl FromRef<Port> for Arc<Core> {
    fn from_ref(port: &Port) -> Self {
        Self::clone(&port.core)
    }
}

/// Serves AWS's clients until `stop`, then gives requests under way a while.
pub(crate) async fn serve(
    core: Arc<Core>,
    listener: TcpListener,
    gate: Gate,
    fallbacks: Fallbacks,
    stop: CancellationToken,
) {
    let bounds = Bounds::of(drydock_tls::open_files::granted(crate::limits::FILES_WANTED));
    let held = Arc::clone(&core.held);
    let https = gate.https.clone();
    let streams = dashboard::Streams::new(stop.clone());
    let port = Port {
        core: Arc::clone(&core),
        gate: Arc::new(gate),
        fallbacks: Arc::new(fallbacks),
        streams,
        stop: stop.clone(),
    };
    // axum clones a handler's state for each request, which is cheaper behind one pointer.
    let state = Arc::new(port.clone());
    let (sharing, local) = (Arc::clone(&state), Arc::clone(&state));
    let divert = move |stream, client, router| {
        let port = Arc::clone(&sharing);
        async move { shared::protocols::divert(&port, stream, &client, &router).await }.boxed()
    };
    let is_open = move || !local.gate.wants_signatures(&local.core);
    let opening = connections::Opening {
        https,
        divert: core.shared_port.is_some().then(|| Arc::new(divert) as _),
        is_open: local_users::is_for_this_machine(&listener).then(|| Arc::new(is_open) as _),
    };
    let router = suites::routes()
        .route("/metrics", get(figures))
        .route(session::PATH, get(session::open))
        .route(otlp::PATH, axum::routing::post(otlp::export))
        .merge(links::routes(&core))
        .route(drydock_dashboard::LOGIN_PATH, axum::routing::post(dashboard::log_in))
        .fallback_service(any.with_state(Arc::clone(&state)))
        .with_state(port)
        .layer(from_fn_with_state(state, before_routes));
    let taken = |client| core.standstill.connected(&core.clock, client);
    connections::serve(router, listener, opening, bounds, held, stop, taken).await;
}

/// The checks that precede every route. They share one layer, because axum copies and boxes all inner layers for each layer.
async fn before_routes(State(port): State<Arc<Port>>, request: Request, next: Next) -> Response {
    let mut request = match plain_http::admit(&port.core, request) {
        Ok(request) => request,
        Err(refusal) => return *refusal,
    };
    if let Some(shared) = &port.core.shared_port
        && let Some(route) = shared::applications::Route::of(&request)
    {
        return Box::pin(shared::applications::respond(&port.core, shared, route, request)).await;
    }
    // Only the host name of such a link is checked. Another cloud's objects have no sandbox, so they are no exception.
    if !port.fallbacks.serves("s3") && s3::is_link(&request) {
        request.headers_mut().remove("sec-fetch-site");
    }
    // Health and figures are nobody else's either, and a page may open a WebSocket anywhere.
    let is_relayed = request.extensions().get::<client::Relayed>().is_some();
    let checked = browsers::check(&port.core.public_names, request.uri(), request.headers());
    if let Some(refusal) = checked.err().or(is_relayed.then_some(Refusal::Page)) {
        let (mut head, body) = request.into_parts();
        if let Err(refusal) = Box::pin(s3::admit_page(&*port, &head, refusal)).await {
            let relayed = || drydock_access::denied(Stranger::Relayed.to_string()).into();
            return refuse_page(&port.core, if is_relayed { relayed() } else { refusal.into() });
        }
        head.extensions.insert(s3::FromPage);
        request = Request::from_parts(head, body);
    }
    match port.core.standstill.check_client(&port.core.clock, request.extensions().get().copied()) {
        Ok(()) => fallback::first(&port, request, next).await,
        Err(refusal) => Box::pin(answer_stale(&port, request, next, refusal)).await,
    }
}

/// A connection from before a standstill is closed after one more answer, so that its client makes another. Whatever may write is
/// refused on it, with a status that all clients try again after.
async fn answer_stale(port: &Port, request: Request, next: Next, refusal: ApiError) -> Response {
    let mut response = if request.method().is_safe() {
        fallback::first(port, request, next).await
    } else {
        let (head, _) = request.into_parts();
        let (failure, id) = (Failure::from(refusal), request_id(&port.core));
        // A client can retry only if it can parse the refusal.
        let address = Address::of(&head.method, &head.uri, &head.headers);
        let is_s3 = scope::service(&head.headers) == Some("s3");
        with_id(if is_s3 { failure.told_by_s3(&id) } else { failure.told(address.protocol, address.model(), &id) }, &id)
    };
    response.headers_mut().entry(header::CONNECTION).or_insert(HeaderValue::from_static("close"));
    response
}

fn refuse_page(core: &Core, refusal: Failure) -> Response {
    let mut refused = refusal.into_response();
    // Who came with a browser shall read why: it shows no AWS JSON.
    refused.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    with_id(refused, &request_id(core))
}

/// This controller's figures. Any member or none may be asked: what is broken is just what one wants to see.
async fn figures(State(core): State<Arc<Core>>, head: Parts) -> Response {
    let user = || crate::access::guard::bearer(&head.headers).and_then(|(id, secret)| core.log_in(id, secret));
    let check = || {
        let is_admitted = !core.is_closed() || (connections::is_private(&head) && user().is_some());
        is_admitted.then_some(()).ok_or("Use HTTPS, and send a user's key as `Authorization: Bearer ID:SECRET`.\n")
    };
    match core.authenticate(check).await {
        Ok(Ok(())) => {}
        Ok(Err(text)) => {
            return (StatusCode::UNAUTHORIZED, [(header::WWW_AUTHENTICATE, "Bearer")], text).into_response();
        }
        Err(error) => return Failure::from(error).into_response(),
    }
    match metrics::text(&core) {
        Ok(text) => (StatusCode::OK, [("content-type", metrics::CONTENT_TYPE)], text).into_response(),
        Err(error) => Failure::internal(error.to_string()).into_response(),
    }
}

/// Every other request: a page of the dashboard, or one operation.
async fn any(State(port): State<Arc<Port>>, request: Request) -> Response {
    if let Some(asked) = dashboard::DashboardRequest::of(&request) {
        return Box::pin(dashboard::answer(&port, asked, request)).await;
    }
    // A request that names no service may be for a public object.
    let is_unsaid = !request.headers().contains_key("x-amz-target") && is_anybody_s(&request);
    if is_unsaid && port.fallbacks.serves("s3") {
        return Box::pin(fallback::answer(&port, "", request)).await;
    }
    let (head, body) = request.into_parts();
    if is_unsaid && Box::pin(s3::names_bucket(&*port, &head)).await {
        return Box::pin(s3::answer(&*port, Request::from_parts(head, body))).await;
    }
    let (id, begun) = (request_id(&port.core), Instant::now());
    let mut address = Address::of(&head.method, &head.uri, &head.headers);
    let is_in_query = head.method == Method::GET && address.is_asked_in_query(&head.uri, &head.headers);
    let answered = match (&head.method, head.uri.path()) {
        (method, path) if is_in_query || address.is_asked(method, path) => {
            answer(&port, &mut address, &head, body, &id).await
        }
        (&Method::GET, AGENT_PATH) => Err(Failure::no_foreign_agent()),
        (method, path) => Err(Failure::no_such_path(method.as_str(), path)),
    };
    let exception = answered.as_ref().err().map(Failure::exception);
    port.core.metrics.requests.answered(Face::Aws, address.counted().unwrap_or(UNKNOWN), exception, begun.elapsed());
    let mut response = answered.unwrap_or_else(|failure| address.refusal(failure, &id));
    if address.is_recorded(&port.core.view.now().state) {
        response.headers_mut().insert(recorded::HEADER, HeaderValue::from_static("true"));
    }
    with_id(response, &id)
}

/// Whether nothing says that it is for Drydock, though nothing names another service either.
fn is_anybody_s(request: &Request) -> bool {
    let path = request.uri().path();
    let is_own = path == AGENT_PATH || path.starts_with(OWN_PATHS);
    !is_own && Destination::of(request.uri(), request.headers(), |_| true) == Destination::Unsaid
}

async fn answer(port: &Port, address: &mut Address, head: &Parts, body: Body, id: &str) -> Result<Response, Failure> {
    let Port { core, gate, .. } = port;
    let protocol = address.protocol;
    // Held until the answer is rendered, which counts from then on.
    let mut share = core.held.share();
    let bytes = body_up_to(body, address.body_bytes_max(), &mut share).await?;
    let plain = decompressed(head, &bytes, &mut share)?;
    let parameters = address.parameters(&head.uri, plain.as_deref().unwrap_or(&bytes));
    let (service, operation) = address.open(&parameters)?;
    let Parts { uri, headers, .. } = head;
    let mut caller = gate.caller(core, head, Payload::Whole(&bytes), service.signing).await?;
    if service.signing == queues::SQS && head.method == Method::GET && uri.path() != "/" {
        queues::check_action(&operation.name, service.name_of(&operation.name).is_some())?;
    }
    // The buckets that AWS publishes are ECS's.
    if service.is_ecs() {
        gate.admit(&operation.name, &caller)?;
    }
    let headers: Vec<(&str, &str)> =
        headers.iter().filter_map(|(name, value)| Some((name.as_str(), value.to_str().ok()?))).collect();
    let query = uri.query().unwrap_or_default();
    let sent = Sent { path: uri.path(), query, headers: &headers, body: &parameters };
    let request = service.request(protocol, operation, &sent).map_err(|failure| service.words(failure))?;
    core.authorize_request(&mut caller, &request).map_err(|error| Failure::denied(error, protocol, service.signing))?;
    if let drydock_requests::Request::Logs(drydock_requests::logs::Request::StartLiveTail(request)) = &request {
        core.catch_up().await;
        return Ok(live_tail::respond(port, request, &caller, id)?);
    }
    if request.name() == shard_subscriptions::OPERATION {
        core.catch_up().await;
        return Ok(shard_subscriptions::respond(port, &request, &caller, protocol, service.model())?);
    }
    if core.services.of(&request).has_own_budget(&request) {
        drop((plain, bytes, share));
    }
    gate::use_settings_of_role(&mut caller, &request);
    let document = call(port, request, head, &caller, id).await;
    let document = document.map_err(|failure| service.words(failure))?;
    let completed = registry_login::completed(port, service.signing, (&operation.name, document), head, &caller);
    let document = Box::pin(completed).await?;
    let host = drydock_aws_http::header(&head.headers, "host");
    let translated = shared::responses::translate(core, (service.signing, &operation.name), host, document).await;
    let document = translated.map_err(|error| Failure::internal(error.to_string()))?;
    let answer = encoded(core, protocol, service.model(), &operation.name, document, id);
    let answer = answer.map_err(|error| service.words(Failure::internal(error.to_string())))?;
    let checksum = (service.signing == "dynamodb").then(|| crc32fast::hash(&answer.body));
    let mut response = rendered(&core.held, answer, protocol);
    if let Some(checksum) = checksum {
        response.headers_mut().insert("x-amz-crc32", HeaderValue::from(checksum));
    }
    Ok(response)
}

/// Encodes a response. A stored value that doesn't fit AWS's model is left out and reported, so that it doesn't break a whole list.
fn encoded(
    core: &Core,
    protocol: Protocol,
    model: &Model<'_>,
    operation: &str,
    document: Vec<u8>,
    id: &str,
) -> Result<Answer, Unwritable> {
    if matches!(protocol, Protocol::Json10 | Protocol::Json11) {
        return protocol.answer(model, operation, document, id);
    }
    protocol.answer(model, operation, document.clone(), id).or_else(|error| {
        let mut fields = serde_json::from_slice(&document).map_err(|_| error)?;
        for path in model.remove_misfits(operation, &mut fields) {
            let message =
                format!("A stored value has the wrong type, so responses leave out {path}. Create its resource again.");
            core.metrics.incidents.note(ServiceProblem {
                kind: "undecodable".to_owned(),
                message,
                is_fault: false,
                resource: None,
            });
        }
        protocol.answer(model, operation, fields.to_string().into_bytes(), id)
    })
}

/// The JSON document of the answer.
async fn call(
    port: &Port,
    request: drydock_requests::Request,
    head: &Parts,
    caller: &Caller,
    id: &str,
) -> Result<Vec<u8>, Failure> {
    let request = gate::as_of(caller, request)?;
    let core = &port.core;
    port.gate.admit_to_fargate(&request, caller, &core.view.now().state)?;
    let answered = match request.is_write() {
        true => {
            // The standstill may have begun while its body was on the way.
            core.standstill.check_client(&core.clock, head.extensions.get().copied())?;
            let client = Client {
                caller,
                address: drydock_aws_http::header(&head.headers, "host"),
                request_id: Some(id),
                trace_header: drydock_aws_http::header(&head.headers, "x-amzn-trace-id")
                    .filter(|header| traces::is_header(header)),
                // Most writes never wait for it, and then only the outer future is allocated.
                hangup: Box::pin(async { Box::pin(end_of_poll(port, head, caller)).await }),
            };
            core.write_for_client(request, client).await
        }
        false => core.read_for_aws(request, caller).await,
    };
    let mut response = answered?.response;
    health::leave_out_words(&mut response);
    session::follow_client(core, &mut response, head);
    response.to_json().map_err(|error| Failure::internal(error.to_string()))
}

/// Completes when a long poll must return early.
async fn end_of_poll(port: &Port, head: &Parts, caller: &Caller) {
    let grant = Grant::of(&port.core, caller);
    tokio::select! {
        () = port.stop.cancelled() => {}
        () = stalling::Socket::hangup(head.extensions.get()) => {}
        () = grant.ended(&port.core) => {}
    }
}

fn request_id(core: &Core) -> String {
    drydock_model::ids::hyphenated(core.seeds.next())
}
