//! A closed cluster takes no credentials from other machines without TLS. A signature, a session token, a password or a signed link
//! could be replayed by whoever reads it, and the response may be a secret.

use std::net::{IpAddr, SocketAddr};

use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::Response;
use drydock_aws_http::address::Address;
use drydock_aws_http::connections::is_private;
use drydock_aws_http::failure::{Failure, with_id};
use drydock_wire::scope;

use super::dashboard::DashboardRequest;
use super::{OWN_PATHS, request_id};
use crate::config::AwsPort;
use crate::core::Core;

const CREDENTIAL_HEADERS: [&str; 3] = ["authorization", "cookie", "x-amz-security-token"];
const HEALTH_PATHS: [&str; 2] = ["/_drydock/health", "/_localstack/health"];
/// Signed links, sessions of ECS Exec, and the registry, whose challenge would make Docker send its password.
const GUARDED_PATHS: [&str; 3] = [OWN_PATHS, "/v1/", "/v2/"];

/// An AWS port that other machines reach, and that needs TLS once its cluster is closed.
#[derive(Debug)]
pub(crate) struct HttpsOnly {
    /// The port's URL for the links in responses.
    pub(crate) url: String,
    /// Programs on the controller's machine connect from the address that they connect to.
    own_address: IpAddr,
}

impl HttpsOnly {
    /// `url` is the port's plain URL.
    pub(crate) fn of(port: &AwsPort, url: &str) -> Option<Self> {
        let own_address = port.listen.ip();
        let url = url.replacen("http:", "https:", 1);
        (!port.allow_http && !own_address.is_loopback()).then_some(Self { url, own_address })
    }
}

impl Core {
    /// Present while the AWS port needs TLS.
    pub(crate) fn https_only(&self) -> Option<&HttpsOnly> {
        self.https_only.as_ref().filter(|_| self.is_closed())
    }
}

/// Health checks, public objects and the dashboard's redirection to HTTPS need no credentials.
fn is_anonymous(request: &Request) -> bool {
    let (uri, headers) = (request.uri(), request.headers());
    let is_bare_read = matches!(*request.method(), Method::GET | Method::HEAD)
        && !CREDENTIAL_HEADERS.iter().any(|name| headers.contains_key(*name));
    let may_be_object = uri.query().is_none() && !GUARDED_PATHS.iter().any(|path| uri.path().starts_with(path));
    is_bare_read && (may_be_object || HEALTH_PATHS.contains(&uri.path()) || DashboardRequest::of(request).is_some())
}

/// Returns the request if it may pass.
pub(super) fn admit(core: &Core, request: Request) -> Result<Request, Box<Response>> {
    let Some(port) = core.https_only().filter(|_| !is_anonymous(&request)) else { return Ok(request) };
    let (head, body) = request.into_parts();
    let client = head.extensions.get::<SocketAddr>().map(|client| client.ip().to_canonical());
    if is_private(&head) || client.is_some_and(|client| client.is_loopback() || client == port.own_address) {
        return Ok(Request::from_parts(head, body));
    }
    Err(Box::new(refusal(core, port, &head)))
}

fn refusal(core: &Core, port: &HttpsOnly, head: &Parts) -> Response {
    let failure = Failure::from(drydock_access::denied(format!(
        "This cluster takes credentials from other machines only by HTTPS. Use {}, or start its controllers with --aws-allow-http.",
        port.url
    )));
    let (id, address) = (request_id(core), Address::of(&head.method, &head.uri, &head.headers));
    let mut response = match scope::signed_for(&head.uri, &head.headers).as_deref() {
        Some("s3") => failure.told_by_s3(&id),
        _ => failure.told(address.protocol, address.model(), &id),
    };
    *response.status_mut() = StatusCode::FORBIDDEN;
    with_id(response, &id)
}
