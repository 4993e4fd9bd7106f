//! One request, from its head to that of its answer.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use drydock_routing::desync::{Class, Verdict};
use drydock_routing::group::Version;
use drydock_routing::headers::{self, Passage, TRACE_ID};
use drydock_routing::limits::{ANSWER_HEADERS_BYTES_MAX, URI_BYTES_MAX};
use drydock_routing::listener::{Chosen, Listener, Outcome};
use drydock_routing::{Chance, Refusal, Speaks};
use drydock_tls::{EarlyResponses, RequestBody};
use http::header::{CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, HOST, TE, TRANSFER_ENCODING, USER_AGENT};
use http::request::Parts;
use http::uri::{Authority, PathAndQuery, Scheme};
use http::{HeaderValue, Method, Request, Response, StatusCode, Uri};
use hyper::body::{Body as _, Incoming};

use super::body::{Answer, Downward, Upward, What};
use super::framing::{Flaw, Note};
use super::raw_path::RawPath;
use super::record::{self, Record};
use super::upgrade::{self, Wish};
use super::{Busy, Client, answer, sign_in};
use crate::clock;
use crate::edge::Edge;
use crate::failover::Failover;
use crate::limits::CONNECT_MAX;
use crate::link::{self, Failed, Failure, Lease, Link, Way};
use crate::patience::Patience;

/// Answers a request. Whatever goes wrong has an answer, too.
pub(crate) async fn answer(client: Arc<Client>, request: Request<Incoming>) -> Result<Response<Downward>, Infallible> {
    let (request, unanswered) = EarlyResponses::begin(request);
    let mut busy = Busy::begin(&client);
    let Note { flaw, raw_path } = client.notes.next();
    let flaw = if busy.has_room(request.headers()) { flaw } else { Some(Flaw::Refused(503, Class::Compliant)) };
    let mut answer = respond(&client, request, flaw, raw_path).await;
    let is_last = client.is_old() || matches!(flaw, Some(Flaw::Upgrading(_)));
    busy.is_answered = true;
    client.port.listener.load().set_headers(answer.headers_mut());
    if client.is_http2 {
        // There, a connection isn't closed by a header.
        answer.headers_mut().remove(CONNECTION);
    } else if is_last && answer.status() != StatusCode::SWITCHING_PROTOCOLS {
        answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    client.early_responses.finish(unanswered, &mut answer).await;
    answer.body_mut().busy = Some(busy);
    Ok(answer)
}

async fn respond(
    client: &Arc<Client>,
    mut request: Request<RequestBody>,
    flaw: Option<Flaw>,
    raw_path: Option<RawPath>,
) -> Response<Downward> {
    let listener = client.port.listener.load_full();
    if let Some(raw_path) = raw_path {
        request.extensions_mut().insert(raw_path);
    }
    let mut record = new_record(client, &listener, &request);
    let verdict = match judge(&listener, &request, seen(client, &request).raw_path, flaw, &mut record) {
        Ok(verdict) => verdict,
        Err(refusal) => return answer::refuse(&listener, refusal, record),
    };
    let closes = verdict == Verdict::PassAndClose;
    match &listener.distribution {
        Some(distribution) => super::distribution::respond(client, &listener, distribution, request, closes).await,
        None => pass_on(client, &listener, request, record, closes).await,
    }
}

/// The request's line in the access log, if there is a log. A distribution has none, but its origins do.
pub(super) fn new_record(client: &Client, listener: &Listener<Link>, request: &Request<RequestBody>) -> Option<Record> {
    let log = client.edge.log.as_ref().filter(|_| listener.distribution.is_none())?;
    Some(Record::new(log, describe(client, listener, &seen(client, request), request.version())))
}

/// Gives a request to a listener's gateway or to its rules. The listener is the client's own, or a distribution's origin.
pub(super) async fn pass_on(
    client: &Arc<Client>,
    listener: &Arc<Listener<Link>>,
    mut request: Request<RequestBody>,
    record: Option<Record>,
    closes: bool,
) -> Response<Downward> {
    let span = client.edge.spans.begin(listener, &mut request);
    let response = match &listener.gateway {
        Some(gateway) => Box::pin(super::gateway::respond(client, listener, gateway, request, record, closes)).await,
        None => balance(client, listener, request, record, closes).await,
    };
    if let Some(span) = span {
        client.edge.spans.end(*span, response.status());
    }
    response
}

/// A request as rules and routes see it.
pub(super) fn seen<'a, B>(client: &Client, request: &'a Request<B>) -> drydock_routing::Request<'a> {
    drydock_routing::Request {
        method: request.method(),
        uri: request.uri(),
        raw_path: request.extensions().get::<RawPath>().map(|raw| &*raw.0),
        headers: request.headers(),
        source: client.address.ip(),
        speaks: speaks(client, request),
    }
}

/// Follows the rules of a listener, which is the client's own or the one that a gateway leads to.
pub(super) async fn balance(
    client: &Arc<Client>,
    listener: &Arc<Listener<Link>>,
    mut request: Request<RequestBody>,
    mut record: Option<Record>,
    closes: bool,
) -> Response<Downward> {
    let seen = seen(client, &request);
    if listener.is_callback(&seen) {
        return Box::pin(sign_in::complete(client, listener, request)).await.respond(listener, record);
    }
    let chance = || Chance { now: clock::now(), zone: client.edge.zone.as_deref(), draw: &clock::draw };
    let awake;
    let mut decided = listener.decide(&seen, &chance());
    if let Some(group) = decided.outcome.sleeping_group() {
        Box::pin(client.edge.waiting_room.hold(&group.arn, listener.balancer.idle)).await;
        awake = Arc::clone(client.edge.routes.load().listeners.get(&listener.arn).unwrap_or(listener));
        decided = awake.decide(&seen, &chance());
    }
    listener.balancer.figures.rule_evaluations.add(decided.evaluated);
    if let Some(record) = &mut record {
        record.what().priority = Some(decided.priority);
        record.what().actions = match &decided.outcome {
            Outcome::Redirect(..) => "redirect",
            Outcome::Fixed(_) => "fixed-response",
            Outcome::Forward(_) | Outcome::Invoke(_) | Outcome::Refused(_, Some(_)) => "forward",
            Outcome::Refused(_, None) => "",
        };
    }
    let has_raw_path = seen.raw_path.is_some();
    let mut renewal = None;
    if let Some(gate) = decided.gate {
        match Box::pin(sign_in::admit(client, gate, &mut request)).await {
            Ok(cookies) => renewal = Some((gate, cookies)),
            Err(stop) => return stop.respond(listener, record),
        }
    }
    if let Some(Err(refusal)) = decided.transforms.map(|transforms| transforms.apply(&mut request, has_raw_path)) {
        return answer::refuse(listener, refusal, record);
    }
    let mut response = match decided.outcome {
        Outcome::Redirect(status, to) => {
            listener.balancer.figures.redirects.count();
            if let Some(record) = &mut record {
                record.what().redirect.clone_from(&to);
            }
            answer::redirect(listener, status, to, record)
        }
        Outcome::Fixed(fixed) => {
            listener.balancer.figures.fixed_responses.count();
            answer::fixed(listener, fixed, record)
        }
        Outcome::Refused(refusal, group) => {
            if refusal.status.as_u16() == 507 {
                listener.balancer.figures.redirects_too_long.count();
            }
            if let (Some(record), Some(group)) = (&mut record, group) {
                record.what().group.clone_from(&group.arn);
            }
            answer::refuse(listener, refusal, record)
        }
        Outcome::Invoke(group) => {
            Box::pin(super::functions::respond(client, listener, group, request, record, closes)).await
        }
        Outcome::Forward(chosen) => forward(client, listener, chosen, request, record, closes).await,
    };
    if let Some((gate, cookies)) = renewal {
        gate.renew(cookies, response.headers_mut());
    }
    response
}

/// Whether a request goes on, by what it is and by how its head was sent.
fn judge(
    listener: &Listener<Link>,
    request: &Request<RequestBody>,
    raw_path: Option<&[u8]>,
    flaw: Option<Flaw>,
    record: &mut Option<Record>,
) -> Result<Verdict, Refusal> {
    let (class, status) = match flaw {
        Some(Flaw::Refused(status, class)) => (class, Some(status)),
        _ => {
            check(request)?;
            match (Class::of(request.method(), raw_path, request.headers()), flaw) {
                (
                    Class::Compliant | Class::Acceptable(_),
                    Some(Flaw::Doubtful(class) | Flaw::Upgrading(Some(class))),
                )
                | (class, _) => (class, None),
            }
        }
    };
    if class != Class::Compliant {
        listener.balancer.figures.desync_requests.count();
    }
    if let Some(what) = record.as_mut().map(Record::what) {
        what.class = class.words();
        if status.is_some() {
            // It was refused unread: the request here may be a stand-in.
            what.request = b"- - -".to_vec();
        }
    }
    match (status, listener.balancer.desync.judge(class)) {
        (Some(status), _) => Err(Refusal::and_close(status)),
        (None, Verdict::Refuse) => Err(Refusal::and_close(400)),
        (None, verdict) => Ok(verdict),
    }
}

fn check(request: &Request<RequestBody>) -> Result<(), Refusal> {
    let names_nobody = request.uri().authority().is_none() && !request.headers().contains_key(HOST);
    if names_nobody && request.version() == http::Version::HTTP_11 {
        return Err(Refusal::and_close(400));
    }
    if request.uri().path_and_query().is_some_and(|path| path.as_str().len() > URI_BYTES_MAX) {
        return Err(Refusal::and_close(414));
    }
    headers::check(request.headers())
}

fn speaks<B>(client: &Client, request: &Request<B>) -> Speaks {
    if !client.is_http2 {
        return Speaks::Http1;
    }
    let content_type = request.headers().get(CONTENT_TYPE).map_or(&b""[..], HeaderValue::as_bytes);
    if content_type.starts_with(b"application/grpc") { Speaks::Grpc } else { Speaks::Http2 }
}

fn describe(
    client: &Client,
    listener: &Listener<Link>,
    request: &drydock_routing::Request<'_>,
    version: http::Version,
) -> record::What {
    let line = record::line(listener, request, version);
    record::What {
        kind: match &client.encrypted {
            _ if request.speaks == Speaks::Grpc => "grpcs",
            _ if client.is_http2 => "h2",
            Some(_) => "https",
            None => "http",
        },
        balancer: listener.balancer.name.clone(),
        client: client.address.to_string(),
        user_agent: record::value(request.headers, &USER_AGENT),
        head_bytes: line.len() as u64 + record::bytes(request.headers),
        request: line,
        class: ("-", "-"),
        encryption: client.encrypted.as_ref().map(|encrypted| encrypted.by),
        server_name: client.encrypted.as_ref().map(|encrypted| encrypted.name.clone()).unwrap_or_default(),
        ..record::What::default()
    }
}

/// Sends a request to its target and passes the answer on.
pub(super) async fn forward<'r>(
    client: &'r Arc<Client>,
    listener: &Listener<Link>,
    mut chosen: Chosen<'r, Link>,
    mut request: Request<RequestBody>,
    mut record: Option<Record>,
    closes: bool,
) -> Response<Downward> {
    let group = chosen.group;
    count(listener, &chosen, client, &request);
    let wish = if client.is_http2 { None } else { Wish::of(&mut request) };
    let mut patience = if client.is_http2 {
        Patience::own(Duration::from_millis(listener.balancer.idle))
    } else {
        Patience::of_connection(Arc::clone(&client.watch))
    };
    let (version, is_encrypted) = (group.version, group.wants_tls);
    let way = Way { version, is_encrypted, resends: client.edge.resends, connect_max: CONNECT_MAX };
    let (mut head, body) = request.into_parts();
    if let Err(refusal) = make_ready(&mut head, client, listener, way, wish.as_ref()) {
        return answer::refuse(listener, refusal, record);
    }
    let has_unusual_body = way.version == Version::Http1 && announce_unusual_body(&mut head, &body);
    if let Some(record) = &mut record {
        let what = record.what();
        what.group.clone_from(&group.arn);
        what.trace_id = record::value(&head.headers, &TRACE_ID);
        record.sends(&patience.watch);
    }
    let request = Request::from_parts(head, Upward::new(Some(body), &patience.watch));
    let sent = deliver(&client.edge, &mut chosen, way, request, &mut patience).await;
    let target = chosen.target;
    if let Some(record) = &mut record {
        record.what().target.clone_from(&target.live.address);
    }
    let (mut answer, mut lease, began) = match sent {
        Ok(sent) => sent,
        Err(why) => return answer::refuse(listener, refusal_of(why, &patience), record),
    };
    let answered = Instant::now();
    let micros = u64::try_from(answered.duration_since(began).as_micros()).unwrap_or(u64::MAX);
    group.kept.figures.answered(answer.status(), micros);
    target.live.answered(answer.status().is_server_error());
    headers::drop_hop_by_hop(answer.headers_mut());
    if record::bytes(answer.headers()) > ANSWER_HEADERS_BYTES_MAX as u64 {
        return answer::refuse(listener, Refusal::new(502), record);
    }
    let upgraded = match (answer.status(), wish) {
        (StatusCode::SWITCHING_PROTOCOLS, wish) => match wish.zip(lease.wire.take()) {
            // Nobody had asked for it.
            None => return answer::refuse(listener, Refusal::and_close(502), record),
            upgraded => upgraded,
        },
        _ => None,
    };
    listener.set_cookies(&chosen, answer.headers_mut(), clock::now());
    if let Some(record) = &mut record {
        record.answered(answered);
        record.passes(record::bytes(answer.headers()));
        let status = answer.status().as_u16();
        (record.what().elb_status, record.what().target_status) = (status, status);
    }
    if let Some((wish, wire)) = upgraded {
        upgrade::begin(client, wish, &mut answer, *wire, target.live.begin(), record.take());
    }
    if closes {
        answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    // A target that ignores an unusual body would read it as the next request.
    lease.is_last = closes || has_unusual_body;
    *answer.version_mut() = http::Version::HTTP_11;
    answer.map(|inner| {
        let answer = Answer { inner, lease: Some(lease), patience, is_whole: false };
        Downward { what: What::Target(Box::new(answer)), record, busy: None }
    })
}

/// Sends a request to the chosen target, or to another target if no connection can be made. Also returns when that attempt began.
async fn deliver<'r>(
    edge: &'r Edge,
    chosen: &mut Chosen<'r, Link>,
    way: Way,
    mut request: Request<Upward>,
    patience: &mut Patience,
) -> Result<(Response<Incoming>, Lease, Instant), Failed> {
    let mut failover = Failover::new(edge);
    loop {
        let (live, began, way) = (&chosen.target.live, Instant::now(), Way { connect_max: failover.timeout(), ..way });
        let Failure { why, unsent } = match link::send(live.begin(), way, request, patience).await {
            Ok((answer, lease)) => return Ok((answer, lease, began)),
            Err(failure) => failure,
        };
        live.answered(true);
        request = *unsent.filter(|_| failover.choose_again(chosen, why)).ok_or(why)?;
    }
}

fn count(listener: &Listener<Link>, chosen: &Chosen<'_, Link>, client: &Client, request: &Request<RequestBody>) {
    let figures = &chosen.group.kept.figures;
    listener.balancer.figures.requests.count();
    figures.requests.count();
    if !chosen.is_known {
        figures.non_sticky.count();
    }
    if chosen.fails_open {
        figures.unhealthy_routing.count();
    }
    if client.is_http2 && speaks(client, request) == Speaks::Grpc {
        listener.balancer.figures.grpc_requests.count();
    }
}

/// Gives a request the headers that a target or a function gets.
pub(super) fn add_forwarding_headers(
    head: &mut Parts,
    client: &Client,
    listener: &Listener<Link>,
) -> Result<(), Refusal> {
    let passage = Passage {
        balancer: &listener.balancer,
        port: &listener.named_port,
        scheme: listener.scheme(),
        client: &client.named,
        encryption: client.encrypted.as_ref().map(|encrypted| encrypted.by),
        now: clock::now(),
        drawn: [clock::draw(), clock::draw()],
    };
    headers::to_target(&mut head.headers, head.uri.authority().map(Authority::as_str), &passage)
}

/// Makes the head of a request what the target gets.
fn make_ready(
    head: &mut Parts,
    client: &Client,
    listener: &Listener<Link>,
    way: Way,
    wish: Option<&Wish>,
) -> Result<(), Refusal> {
    // TE is hop-by-hop, but gRPC requires it, and some servers reset a stream without it. HTTP/2 allows only `trailers`.
    let takes_trailers = way.version != Version::Http1 && head.headers.contains_key(TE);
    add_forwarding_headers(head, client, listener)?;
    if let Some(wish) = wish {
        wish.pass(&mut head.headers);
    }
    if client.is_http2 {
        join_cookies(head);
    }
    set_version(head, way, takes_trailers)
}

/// Gives a head with a Host header the form of the target's version of HTTP.
pub(crate) fn set_version(head: &mut Parts, way: Way, takes_trailers: bool) -> Result<(), Refusal> {
    if way.version == Version::Http1 {
        head.version = http::Version::HTTP_11;
        if head.uri.authority().is_some() {
            let path = head.uri.path_and_query().cloned().unwrap_or_else(|| PathAndQuery::from_static("/"));
            head.uri = Uri::from(path);
        }
        return Ok(());
    }
    head.version = http::Version::HTTP_2;
    if takes_trailers {
        head.headers.insert(TE, HeaderValue::from_static("trailers"));
    }
    let mut uri = std::mem::take(&mut head.uri).into_parts();
    let host = head.headers.remove(HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
    // Some servers refuse a scheme that isn't that of their connection.
    (uri.scheme, uri.authority) = (Some(if way.is_encrypted { Scheme::HTTPS } else { Scheme::HTTP }), host);
    head.uri = Uri::from_parts(uri).map_err(|_| Refusal::new(400))?;
    Ok(())
}

/// With these methods, hyper sends a body of unknown length only if the head asks for chunks. Says whether it does now.
pub(crate) fn announce_unusual_body(head: &mut Parts, body: &RequestBody) -> bool {
    let is_unusual = !body.is_end_stream()
        && matches!(head.method, Method::GET | Method::HEAD | Method::CONNECT)
        && !head.headers.contains_key(CONTENT_LENGTH);
    if is_unusual {
        head.headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
    }
    is_unusual
}

/// HTTP/2 may send each cookie on its own; HTTP/1 has one header for all.
pub(crate) fn join_cookies(head: &mut Parts) {
    let all: Vec<&[u8]> = head.headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
    if all.len() > 1
        && let Ok(joined) = HeaderValue::from_bytes(&all.join(&b"; "[..]))
    {
        head.headers.insert(COOKIE, joined);
    }
}

fn refusal_of(failed: Failed, patience: &Patience) -> Refusal {
    let watch = &patience.watch;
    match failed {
        _ if watch.client_broke.load(Ordering::Relaxed) => Refusal::and_close(400),
        Failed::Silent if watch.awaits_client.load(Ordering::Relaxed) => Refusal::and_close(408),
        Failed::Silent => Refusal::and_close(504),
        Failed::Unconnected => Refusal::new(504),
        Failed::Unreachable | Failed::Broken => Refusal::new(502),
    }
}
