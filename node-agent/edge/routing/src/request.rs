//! A request as rules see it, and what a decision needs that isn't in it.

use std::net::IpAddr;

use http::{HeaderMap, HeaderValue, Method, Uri, header};

use crate::Millis;

/// How the client speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Speaks {
    /// HTTP/1.0 or 1.1.
    Http1,
    /// HTTP/2.
    Http2,
    /// gRPC, which is HTTP/2 with a content type of its own.
    Grpc,
}

/// What rules look at.
#[derive(Debug, Clone, Copy)]
pub struct Request<'a> {
    /// The method.
    pub method: &'a Method,
    /// The path and query; where it has an authority, that is the host.
    pub uri: &'a Uri,
    /// The path and query as the client sent them, if they contain bytes that `uri` can't hold, such as a space.
    pub raw_path: Option<&'a [u8]>,
    /// All headers.
    pub headers: &'a HeaderMap,
    /// Who is at the other end of the connection.
    pub source: IpAddr,
    /// How it came.
    pub speaks: Speaks,
}

impl<'a> Request<'a> {
    /// The host that the client named, without the port. It is empty if the client named none.
    #[must_use]
    pub fn host(&self) -> &'a [u8] {
        let authority = match self.uri.authority() {
            Some(authority) => authority.as_str().as_bytes(),
            None => self.headers.get(header::HOST).map(HeaderValue::as_bytes).unwrap_or_default(),
        };
        split_port(authority).0
    }

    /// The same, or the load balancer's DNS name if the client named no host, which HTTP/1.0 allows.
    #[must_use]
    pub fn host_or(&self, dns_name: &'a str) -> &'a [u8] {
        Some(self.host()).filter(|host| !host.is_empty()).unwrap_or(dns_name.as_bytes())
    }

    /// The path, and the query without its question mark.
    #[must_use]
    pub fn path_and_query(&self) -> (&'a [u8], Option<&'a [u8]>) {
        match self.raw_path {
            Some(raw) => split_once(raw, b'?').map_or((raw, None), |(path, query)| (path, Some(query))),
            None => (self.uri.path().as_bytes(), self.uri.query().map(str::as_bytes)),
        }
    }
}

/// The bytes before and after the first separator.
pub(crate) fn split_once(bytes: &[u8], separator: u8) -> Option<(&[u8], &[u8])> {
    let at = bytes.iter().position(|byte| *byte == separator)?;
    Some((&bytes[..at], &bytes[at + 1..]))
}

/// `example.com:80` or `[::1]:80` in its two parts.
pub(crate) fn split_port(authority: &[u8]) -> (&[u8], Option<&[u8]>) {
    let Some(at) = authority.iter().rposition(|byte| *byte == b':') else { return (authority, None) };
    let (host, port) = (&authority[..at], &authority[at + 1..]);
    // An IPv6 address without brackets has colons, but no port.
    let is_bare_ipv6 = host.contains(&b':') && !host.ends_with(b"]");
    if is_bare_ipv6 || !port.iter().all(u8::is_ascii_digit) { (authority, None) } else { (host, Some(port)) }
}

/// What else decides.
#[derive(Clone, Copy)]
pub struct Chance<'a> {
    /// Milliseconds since 1970.
    pub now: Millis,
    /// The zone of this edge. Without one it stands for the nodes of all zones.
    pub zone: Option<&'a str>,
    /// A new random number with each call.
    pub draw: &'a dyn Fn() -> u64,
}
