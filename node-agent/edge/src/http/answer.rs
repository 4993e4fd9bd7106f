//! Answers of the load balancer's own: refusals, redirects and fixed ones.

use bytes::Bytes;
use drydock_routing::listener::Listener;
use drydock_routing::rule::FixedResponse;
use drydock_routing::{Refusal, refusal};
use http::header::{CONNECTION, CONTENT_TYPE, LOCATION, SERVER};
use http::{HeaderValue, Response, StatusCode};

use super::body::{Downward, What};
use super::record::{Record, bytes};

/// What load balancers call themselves.
const SERVER_TEXT: &str = "awselb/2.0";
const SERVER_NAME: HeaderValue = HeaderValue::from_static(SERVER_TEXT);
const HTML: HeaderValue = HeaderValue::from_static("text/html");
const CLOSE: HeaderValue = HeaderValue::from_static("close");

/// One with a page.
pub(crate) fn refuse<L>(listener: &Listener<L>, refusal: Refusal, record: Option<Record>) -> Response<Downward> {
    let mut answer = own(listener, refusal.status, HTML, refusal::page(refusal.status).into(), record);
    if refusal.closes {
        answer.headers_mut().insert(CONNECTION, CLOSE);
    }
    answer
}

/// The whole answer, in HTTP/1.1, to a request whose head never came whole: the parser has no request to answer then.
pub(crate) fn too_late<L>(listener: &Listener<L>) -> String {
    let status = StatusCode::REQUEST_TIMEOUT;
    listener.balancer.figures.answered(status);
    let (title, page) = (refusal::title(status), refusal::page(status));
    let server = if listener.says_server { format!("Server: {SERVER_TEXT}\r\n") } else { String::new() };
    format!(
        "HTTP/1.1 {title}\r\n{server}Content-Type: text/html\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{page}",
        page.len()
    )
}

/// Sends the client elsewhere.
pub(crate) fn redirect<L>(
    listener: &Listener<L>,
    status: StatusCode,
    to: String,
    record: Option<Record>,
) -> Response<Downward> {
    let mut answer = own(listener, status, HTML, refusal::page(status).into(), record);
    // Bytes of the request that a header can't hold have been percent-encoded.
    if let Ok(to) = HeaderValue::try_from(to.into_bytes()) {
        answer.headers_mut().insert(LOCATION, to);
    }
    answer
}

/// Always the same.
pub(crate) fn fixed<L>(listener: &Listener<L>, fixed: &FixedResponse, record: Option<Record>) -> Response<Downward> {
    let content_type = HeaderValue::from_bytes(fixed.content_type.as_bytes()).unwrap_or(HTML);
    own(listener, fixed.status, content_type, fixed.body.clone().into(), record)
}

/// A response of a function or a gateway.
pub(crate) fn whole(response: Response<Bytes>, mut record: Option<Record>) -> Response<Downward> {
    if let Some(record) = &mut record {
        record.what().elb_status = response.status().as_u16();
        record.passes(response.body().len() as u64 + bytes(response.headers()));
    }
    response.map(|body| Downward { what: What::Own(Some(body).filter(|body| !body.is_empty())), record, busy: None })
}

fn own<L>(
    listener: &Listener<L>,
    status: StatusCode,
    content_type: HeaderValue,
    body: Bytes,
    mut record: Option<Record>,
) -> Response<Downward> {
    listener.balancer.figures.answered(status);
    let length = body.len() as u64;
    let what = What::Own(Some(body).filter(|body| !body.is_empty()));
    let mut answer = Response::new(Downward { what, record: None, busy: None });
    *answer.status_mut() = status;
    if listener.says_server {
        answer.headers_mut().insert(SERVER, SERVER_NAME);
    }
    if length > 0 {
        answer.headers_mut().insert(CONTENT_TYPE, content_type);
    }
    if let Some(record) = &mut record {
        record.what().elb_status = status.as_u16();
        record.passes(length + bytes(answer.headers()));
    }
    answer.body_mut().record = record;
    answer
}
