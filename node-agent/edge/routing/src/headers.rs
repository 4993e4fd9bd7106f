//! What of a request's headers reaches the target, and what of the answer's the client.

use bytes::Bytes;
use http::header::{
    CONNECTION, CONTENT_LENGTH, EXPECT, HOST, PROXY_AUTHENTICATE, PROXY_AUTHORIZATION, TE, TRANSFER_ENCODING, UPGRADE,
};
use http::{HeaderMap, HeaderName, HeaderValue};

use crate::Millis;
use crate::balancer::{Balancer, ForwardedFor};
use crate::limits::{FORWARDED_ADDRESSES_MAX, HEADER_BYTES_MAX, HEADERS_BYTES_MAX};
use crate::refusal::Refusal;
use crate::request::split_port;

pub(crate) const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
const FORWARDED_PORT: HeaderName = HeaderName::from_static("x-forwarded-port");
/// By which a request is found again in all logs.
pub const TRACE_ID: HeaderName = HeaderName::from_static("x-amzn-trace-id");

/// A client as headers name it: made once for each connection.
#[derive(Debug, Clone)]
pub struct Client {
    /// Its address.
    address: HeaderValue,
    /// Its address and port.
    whole: HeaderValue,
}

impl Client {
    /// By its socket's address.
    #[must_use]
    pub fn new(peer: std::net::SocketAddr) -> Self {
        let value = |text: String| HeaderValue::try_from(text).unwrap_or_else(|_| HeaderValue::from_static("-"));
        Self { address: value(peer.ip().to_canonical().to_string()), whole: value(peer.to_string()) }
    }
}

/// A listener's port as headers name it: made once for each listener.
#[derive(Debug, Clone)]
pub struct Port {
    /// One that needn't be named: 80 or 443.
    is_usual: bool,
    value: HeaderValue,
}

impl From<u16> for Port {
    fn from(port: u16) -> Self {
        Self { is_usual: port == 80 || port == 443, value: HeaderValue::from(port) }
    }
}

const TLS_VERSION: HeaderName = HeaderName::from_static("x-amzn-tls-version");
const TLS_CIPHER: HeaderName = HeaderName::from_static("x-amzn-tls-cipher-suite");

/// What a client's connection is encrypted by, as AWS names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Encryption {
    /// `TLSv1.3`.
    pub version: &'static str,
    /// `TLS_AES_128_GCM_SHA256`.
    pub cipher: &'static str,
}

/// Where a request passes.
#[derive(Debug, Clone, Copy)]
pub struct Passage<'a> {
    /// Whose listener it is.
    pub balancer: &'a Balancer,
    /// The listener's port.
    pub port: &'a Port,
    /// `http` or `https`.
    pub scheme: &'static str,
    /// Who sent it.
    pub client: &'a Client,
    /// What the client's connection is encrypted by.
    pub encryption: Option<Encryption>,
    /// Milliseconds since 1970.
    pub now: Millis,
    /// Random, for a new trace id.
    pub drawn: [u64; 2],
}

/// Refuses headers as an Application Load Balancer does.
///
/// # Errors
/// One of them is too large, or all together; or they name an unknown transfer coding.
pub fn check(headers: &HeaderMap) -> Result<(), Refusal> {
    let is_known = |coding: &[u8]| coding.eq_ignore_ascii_case(b"chunked") || coding.eq_ignore_ascii_case(b"identity");
    if !crate::desync::codings(headers).all(is_known) {
        return Err(Refusal::and_close(501));
    }
    let mut all = 0;
    for (name, value) in headers {
        // With `: ` and the end of the line.
        let bytes = name.as_str().len() + value.len() + 4;
        if bytes > HEADER_BYTES_MAX {
            return Err(Refusal::and_close(400));
        }
        all += bytes;
    }
    if all > HEADERS_BYTES_MAX { Err(Refusal::and_close(400)) } else { Ok(()) }
}

/// Makes the headers of a request what its target gets. `authority` is the host that the client named, where it isn't in Host.
///
/// # Errors
/// X-Forwarded-For has too many addresses.
pub fn to_target(headers: &mut HeaderMap, authority: Option<&str>, passage: &Passage<'_>) -> Result<(), Refusal> {
    // The most that is added: Host, X-Forwarded-For, -Proto and -Port, and the trace id.
    headers.reserve(5);
    drop_hop_by_hop(headers);
    if passage.balancer.drops_invalid_headers {
        drop_invalid(headers);
    }
    host(headers, authority, passage);
    forwarded_for(headers, passage)?;
    headers.insert(FORWARDED_PROTO, HeaderValue::from_static(passage.scheme));
    headers.insert(FORWARDED_PORT, passage.port.value.clone());
    if let Some(Encryption { version, cipher }) = passage.encryption.filter(|_| passage.balancer.says_encryption) {
        headers.insert(TLS_VERSION, HeaderValue::from_static(version));
        headers.insert(TLS_CIPHER, HeaderValue::from_static(cipher));
    }
    trace(headers, passage);
    Ok(())
}

/// The items of a header that is a list separated by commas, in all of its lines.
pub fn list(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &[u8]> {
    let items = headers.get_all(name).into_iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    items.map(<[u8]>::trim_ascii).filter(|item| !item.is_empty())
}

/// Removes what holds for one connection alone.
pub fn drop_hop_by_hop(headers: &mut HeaderMap) {
    // Most requests have none of them: to look at each name once costs less than to look for each of these.
    while let Some(name) = headers.keys().find(|name| is_hop_by_hop(name)).cloned() {
        if name == CONNECTION {
            drop_named_by_connection(headers);
        }
        headers.remove(name);
    }
}

/// The headers that Connection names are hop-by-hop too. Usually it says only `close` or `keep-alive`.
fn drop_named_by_connection(headers: &mut HeaderMap) {
    let is_usual = |item: &[u8]| {
        ["close", "keep-alive", "upgrade"].iter().any(|usual| usual.as_bytes().eq_ignore_ascii_case(item))
    };
    let items = list(headers, CONNECTION).filter(|item| !is_usual(item));
    let named: Vec<HeaderName> = items.filter_map(|item| HeaderName::from_bytes(item).ok()).collect();
    for name in named.into_iter().filter(|name| ![HOST, CONTENT_LENGTH].contains(name)) {
        headers.remove(name);
    }
}

fn is_hop_by_hop(name: &HeaderName) -> bool {
    const STANDARD: [HeaderName; 7] =
        [CONNECTION, TRANSFER_ENCODING, UPGRADE, TE, EXPECT, PROXY_AUTHORIZATION, PROXY_AUTHENTICATE];
    STANDARD.contains(name) || matches!(name.as_str(), "keep-alive" | "proxy-connection" | "http2-settings")
}

fn drop_invalid(headers: &mut HeaderMap) {
    let is_valid = |name: &&HeaderName| name.as_str().bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let invalid: Vec<HeaderName> = headers.keys().filter(|name| !is_valid(name)).cloned().collect();
    for name in invalid {
        headers.remove(name);
    }
}

fn host(headers: &mut HeaderMap, authority: Option<&str>, passage: &Passage<'_>) {
    let mut lines = headers.get_all(HOST).iter().map(HeaderValue::as_bytes);
    // Of several the first counts, for rules as for the target.
    let (first, is_alone) = (lines.next(), lines.next().is_none());
    let Port { is_usual, value: port } = passage.port;
    let wanted = match authority.map(str::as_bytes).or(first).filter(|host| !host.is_empty()) {
        // HTTP/1.0 needs none.
        None => Some(passage.balancer.dns_name.clone().into_bytes()),
        Some(named) => {
            let is_there = authority.is_none() && is_alone;
            let plain = || named.to_ascii_lowercase();
            match split_port(named) {
                _ if passage.balancer.preserves_host => (!is_there).then_some(named.to_owned()),
                (host, Some(b"80" | b"443")) if *is_usual => Some(host.to_ascii_lowercase()),
                (host, None) if !is_usual => Some([&*host.to_ascii_lowercase(), port.as_bytes()].join(&b':')),
                _ if !is_there || named.iter().any(u8::is_ascii_uppercase) => Some(plain()),
                _ => None,
            }
        }
    };
    if let Some(host) = wanted.and_then(|host| HeaderValue::try_from(host).ok()) {
        headers.insert(HOST, host);
    }
}

fn forwarded_for(headers: &mut HeaderMap, passage: &Passage<'_>) -> Result<(), Refusal> {
    let own = if passage.balancer.forwards_client_port { &passage.client.whole } else { &passage.client.address };
    if !headers.contains_key(&FORWARDED_FOR) {
        if passage.balancer.forwarded_for == ForwardedFor::Append {
            headers.insert(FORWARDED_FOR, own.clone());
        }
        return Ok(());
    }
    let lines: Vec<&[u8]> = headers.get_all(&FORWARDED_FOR).iter().map(HeaderValue::as_bytes).collect();
    let addresses: usize = lines.iter().map(|line| line.split(|byte| *byte == b',').count()).sum();
    if addresses > FORWARDED_ADDRESSES_MAX {
        return Err(Refusal::new(463));
    }
    match passage.balancer.forwarded_for {
        ForwardedFor::Preserve => {}
        ForwardedFor::Remove => drop(headers.remove(&FORWARDED_FOR)),
        ForwardedFor::Append => {
            let mut all = lines.join(&b", "[..]);
            all.extend(b", ");
            all.extend(own.as_bytes());
            // What were values before are one again.
            if let Ok(all) = HeaderValue::from_maybe_shared(all) {
                headers.insert(FORWARDED_FOR, all);
            }
        }
    }
    Ok(())
}

/// Bytes of `1-67891233-abcdef012345678912345678`.
const ID_BYTES: usize = 35;

/// Written by hand, as each request has one, and `format!` would be a tenth of what is done for it here.
fn new_id(passage: &Passage<'_>) -> [u8; ID_BYTES] {
    let [first, second] = passage.drawn;
    let mut id = *b"1-00000000-000000000000000000000000";
    write_hex(&mut id[2..10], passage.now / 1_000);
    write_hex(&mut id[11..19], first);
    write_hex(&mut id[19..], second);
    id
}

fn write_hex(to: &mut [u8], mut number: u64) {
    for digit in to.iter_mut().rev() {
        *digit = b"0123456789abcdef"[usize::from(number.to_le_bytes()[0] & 15)];
        number >>= 4;
    }
}

/// A new id, or a part of our own before that of whoever sent the request.
fn trace(headers: &mut HeaderMap, passage: &Passage<'_>) {
    let id = new_id(passage);
    let given = headers.get(&TRACE_ID).map(HeaderValue::as_bytes).unwrap_or_default();
    let mut fields = given.split(|byte| *byte == b';').map(<[u8]>::trim_ascii).filter(|field| !field.is_empty());
    let mut wanted = Vec::with_capacity(5 + ID_BYTES + given.len());
    if fields.clone().any(|field| field.starts_with(b"Root=")) {
        wanted.extend(b"Self=");
        wanted.extend(id);
        for field in fields.by_ref().filter(|field| !field.starts_with(b"Self=")) {
            wanted.push(b';');
            wanted.extend(field);
        }
    } else {
        wanted.extend(b"Root=");
        wanted.extend(id);
    }
    if let Ok(value) = HeaderValue::from_maybe_shared(Bytes::from(wanted)) {
        headers.insert(TRACE_ID, value);
    }
}
