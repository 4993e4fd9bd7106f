//! One request, as an access log tells it. Made only where there is a log; written when the last byte of the answer has left, or when the
//! client went away before. The line of a WebSocket is written when it closes.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use drydock_routing::headers::Encryption;
use drydock_routing::{Listener, Millis, Request, date};
use http::{HeaderMap, HeaderName, Version};

use crate::access_log::AccessLog;
use crate::patience::Watch;

/// What is known of a request.
#[derive(Debug)]
pub(crate) struct Record(Box<Known>);

#[derive(Debug)]
struct Known {
    log: AccessLog,
    counted: Counted,
    /// Bytes that the client gets.
    passed: u64,
    began: Instant,
    began_at: Millis,
    /// When it went to its target, when the head of the answer came, and when that head was passed on.
    sent: Option<Instant>,
    answered: Option<Instant>,
    passed_on: Option<Instant>,
    what: What,
}

/// The counters that have the bytes after a request's head, with their values when these bytes began.
#[derive(Debug)]
enum Counted {
    /// The request wasn't forwarded.
    Nothing,
    /// Its body.
    Body { watch: Arc<Watch>, uploaded: u64 },
    /// Everything on the client's connection, from the answer 101 on.
    Connection { watch: Arc<Watch>, received: u64, sent: u64 },
}

/// What is found out on the way.
#[derive(Debug, Default)]
pub(crate) struct What {
    pub(crate) kind: &'static str,
    pub(crate) balancer: String,
    pub(crate) client: String,
    pub(crate) request: Vec<u8>,
    /// Bytes of the request's first line and headers.
    pub(crate) head_bytes: u64,
    pub(crate) user_agent: Vec<u8>,
    pub(crate) trace_id: Vec<u8>,
    pub(crate) group: String,
    pub(crate) target: String,
    pub(crate) elb_status: u16,
    pub(crate) target_status: u16,
    pub(crate) priority: Option<u32>,
    pub(crate) actions: &'static str,
    pub(crate) redirect: String,
    pub(crate) class: (&'static str, &'static str),
    pub(crate) encryption: Option<Encryption>,
    /// The server that a client with TLS asked for.
    pub(crate) server_name: String,
}

impl Record {
    pub(crate) fn new(log: &AccessLog, what: What) -> Self {
        Self(Box::new(Known {
            log: log.clone(),
            counted: Counted::Nothing,
            passed: 0,
            began: Instant::now(),
            began_at: crate::clock::now(),
            sent: None,
            answered: None,
            passed_on: None,
            what,
        }))
    }

    pub(crate) fn what(&mut self) -> &mut What {
        &mut self.0.what
    }

    /// It goes to its target now. `watch` counts its body.
    pub(crate) fn sends(&mut self, watch: &Arc<Watch>) {
        self.0.sent = Some(Instant::now());
        self.0.counted = Counted::Body { watch: Arc::clone(watch), uploaded: watch.uploaded.load(Ordering::Relaxed) };
    }

    /// The head of the answer, which came at that time, goes to the client now.
    pub(crate) fn answered(&mut self, at: Instant) {
        (self.0.answered, self.0.passed_on) = (Some(at), Some(Instant::now()));
    }

    /// The connection that `watch` counts becomes a WebSocket.
    pub(crate) fn upgrades(&mut self, watch: &Arc<Watch>) {
        let (received, sent) = (watch.received.load(Ordering::Relaxed), watch.sent.load(Ordering::Relaxed));
        self.0.counted = Counted::Connection { watch: Arc::clone(watch), received, sent };
        self.0.what.kind = if self.0.what.encryption.is_some() { "wss" } else { "ws" };
    }

    /// So many bytes go to the client.
    pub(crate) fn passes(&mut self, bytes: u64) {
        self.0.passed += bytes;
    }
}

/// `GET http://example.com:80/path HTTP/1.1`.
pub(crate) fn line<L>(listener: &Listener<L>, request: &Request<'_>, version: Version) -> Vec<u8> {
    let (path, query) = request.path_and_query();
    let mut line = format!("{} {}://", request.method, listener.scheme()).into_bytes();
    line.extend(request.host_or(&listener.balancer.dns_name));
    line.extend(format!(":{}", listener.port).as_bytes());
    line.extend(if path.is_empty() { b"/" } else { path });
    if let Some(query) = query {
        line.push(b'?');
        line.extend(query);
    }
    line.extend(format!(" {version:?}").as_bytes());
    line
}

/// Bytes of headers on the wire, with the empty line after them.
pub(crate) fn bytes(headers: &HeaderMap) -> u64 {
    headers.iter().map(|(name, value)| (name.as_str().len() + value.len() + 4) as u64).sum::<u64>() + 2
}

/// The first value of a header, or nothing.
pub(crate) fn value(headers: &HeaderMap, name: &HeaderName) -> Vec<u8> {
    headers.get(name).map(|value| value.as_bytes().to_vec()).unwrap_or_default()
}

impl Drop for Record {
    fn drop(&mut self) {
        let line = self.0.text(Instant::now());
        self.0.log.write(&self.0.what.balancer, line);
    }
}

/// A value, or AWS's sign for none.
fn or_none(text: &str) -> &str {
    if text.is_empty() { "-" } else { text }
}

/// Quotes, control characters and bytes that aren't UTF-8 are written like `\x22`, so that a line stays one.
fn quoted(text: impl AsRef<[u8]>) -> String {
    let escape = |out: &mut String, bytes: &[u8]| {
        for byte in bytes {
            let _ = write!(out, "\\x{byte:02x}");
        }
    };
    let mut out = String::from(if text.as_ref().is_empty() { "\"-" } else { "\"" });
    for chunk in text.as_ref().utf8_chunks() {
        for letter in chunk.valid().chars() {
            if letter == '"' || letter == '\\' || letter.is_control() {
                escape(&mut out, letter.encode_utf8(&mut [0; 4]).as_bytes());
            } else {
                out.push(letter);
            }
        }
        escape(&mut out, chunk.invalid());
    }
    out + "\""
}

impl Known {
    /// The bytes that came from the client after the head, and all bytes that went to the client.
    fn traffic(&self) -> (u64, u64) {
        let since = |counter: &AtomicU64, before: &u64| counter.load(Ordering::Relaxed).saturating_sub(*before);
        match &self.counted {
            Counted::Nothing => (0, self.passed),
            Counted::Body { watch, uploaded } => (since(&watch.uploaded, uploaded), self.passed),
            Counted::Connection { watch, received, sent } => {
                (since(&watch.received, received), since(&watch.sent, sent))
            }
        }
    }

    fn text(&self, ended: Instant) -> String {
        let what = &self.what;
        let seconds = |from: Option<Instant>, to: Option<Instant>| match (from, to) {
            (Some(from), Some(to)) => format!("{:.3}", to.duration_since(from).as_secs_f64()),
            _ => "-1".to_owned(),
        };
        let number = |status: u16| if status == 0 { "-".to_owned() } else { status.to_string() };
        let (uploaded, passed) = self.traffic();
        let priority = what.priority.map_or_else(|| "-".to_owned(), |priority| priority.to_string());
        let target_status = number(what.target_status);
        let now = self.began_at + u64::try_from(ended.duration_since(self.began).as_millis()).unwrap_or_default();
        let fields = [
            what.kind.to_owned(),
            date::iso(now),
            or_none(&what.balancer).to_owned(),
            or_none(&what.client).to_owned(),
            or_none(&what.target).to_owned(),
            seconds(Some(self.began), self.sent),
            seconds(self.sent, self.answered),
            seconds(self.answered, self.passed_on),
            // The client went away before there was an answer.
            if what.elb_status == 0 { "460".to_owned() } else { number(what.elb_status) },
            target_status.clone(),
            (what.head_bytes + uploaded).to_string(),
            passed.to_string(),
            quoted(&what.request),
            quoted(&what.user_agent),
            what.encryption.map_or("-", |by| by.cipher).to_owned(),
            what.encryption.map_or("-", |by| by.version).to_owned(),
            or_none(&what.group).to_owned(),
            quoted(&what.trace_id),
            quoted(&what.server_name),
            quoted(""),
            priority,
            date::iso(self.began_at),
            quoted(what.actions),
            quoted(&what.redirect),
            quoted(""),
            quoted(&what.target),
            quoted(if what.target_status == 0 { "" } else { &target_status }),
            quoted(what.class.0),
            quoted(what.class.1),
            "-".to_owned(),
            quoted(""),
            quoted(""),
            quoted(""),
            client_ip(&what.client),
        ];
        fields.join(" ")
    }
}

fn client_ip(client: &str) -> String {
    client.parse::<SocketAddr>().map_or_else(|_| "-".to_owned(), |client| client.ip().to_string())
}
