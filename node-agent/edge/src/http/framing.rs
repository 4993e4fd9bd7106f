//! Follows the bytes of a client's connection of HTTP/1 from one request to the next, and judges each head as it was sent. hyper
//! mends some heads without a trace and answers others in words of its own; a load balancer has AWS's for both. Where a request ends
//! is still hyper's decision: a mistake here can refuse a request, and can't smuggle one.

use std::mem::MaybeUninit;

use drydock_routing::desync::Class;
use drydock_routing::limits::{HEADERS_BYTES_MAX, URI_BYTES_MAX};
use httparse::{Header, Status};

use super::raw_path::{Masked, RawPath};
use crate::limits::HEADER_LINES_MAX;

/// A head that is longer is above one of AWS's limits, whatever its method is.
pub(crate) const HEAD_BYTES_MAX: usize = URI_BYTES_MAX + HEADERS_BYTES_MAX + 1_024;

/// Bytes of empty lines before a head; more get 400.
const BLANK_BYTES_MAX: u8 = 64;

/// What is wrong with a head.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flaw {
    /// It can be read; the load balancer's mode says what becomes of it.
    Doubtful(Class),
    /// The same, if anything; and it asks for another protocol. What follows isn't judged, so it is the last if it doesn't get that.
    Upgrading(Option<Class>),
    /// It gets this status in every mode, and is the last.
    Refused(u16, Class),
}

/// What only the bytes of a head show. It is empty for most requests.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Note {
    pub(crate) flaw: Option<Flaw>,
    pub(crate) raw_path: Option<RawPath>,
}

impl From<Flaw> for Note {
    fn from(flaw: Flaw) -> Self {
        Self { flaw: Some(flaw), raw_path: None }
    }
}

/// What comes next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Framing {
    /// A head, after so many bytes of empty lines.
    Head(u8),
    /// So many bytes of a body.
    Body(u64),
    /// The digits of a chunk's size, then the rest of that line.
    ChunkSize(u64),
    ChunkExtension(u64),
    /// So many bytes of a chunk and its line end.
    Chunk(u64),
    /// Lines up to an empty one; whether this one has begun.
    Trailers(bool),
    /// Another protocol may follow.
    Unknown,
}

impl Framing {
    /// How many of these bytes may go on: all but a head that isn't whole yet, or is refused. `judged` hears of each other head, and of
    /// a refused one. A [path that hyper can't parse](super::raw_path) is masked in place.
    pub(crate) fn pass(&mut self, bytes: &mut [u8], mut judged: impl FnMut(Note)) -> usize {
        let mut passed = 0;
        while let Some(&first) = bytes.get(passed) {
            let rest = bytes.len() - passed;
            let counted = |left: u64| usize::try_from(left).map_or(rest, |left| left.min(rest));
            let (taken, next) = match (*self, first) {
                (Self::Head(blank @ ..BLANK_BYTES_MAX), b'\r' | b'\n') => (1, Self::Head(blank + 1)),
                (Self::Head(_), b'\r' | b'\n') => {
                    judged(Flaw::Refused(400, Class::Compliant).into());
                    break;
                }
                (Self::Head(_), _) => match head(&mut bytes[passed..]) {
                    Ok(Some(Head { length, next, doubt, raw_path })) => {
                        let may_change = next == Self::Unknown;
                        let flaw = if may_change { Some(Flaw::Upgrading(doubt)) } else { doubt.map(Flaw::Doubtful) };
                        judged(Note { flaw, raw_path });
                        (length, next)
                    }
                    Ok(None) => break,
                    Err(flaw) => {
                        judged(flaw.into());
                        break;
                    }
                },
                (Self::Body(left), _) => (counted(left), Self::body(left - counted(left) as u64)),
                (Self::ChunkSize(size), _) => match char::from(first).to_digit(16) {
                    Some(digit) => (1, Self::ChunkSize(size.saturating_mul(16).saturating_add(digit.into()))),
                    None => (0, Self::ChunkExtension(size)),
                },
                (Self::ChunkExtension(0), b'\n') | (Self::Trailers(true), b'\n') => (1, Self::Trailers(false)),
                (Self::ChunkExtension(size), b'\n') => (1, Self::Chunk(size.saturating_add(2))),
                (Self::Chunk(left), _) => match left - counted(left) as u64 {
                    0 => (counted(left), Self::ChunkSize(0)),
                    more => (counted(left), Self::Chunk(more)),
                },
                (Self::Trailers(false), b'\n') => (1, Self::Head(0)),
                (same @ Self::ChunkExtension(_), _) | (same @ Self::Trailers(_), b'\r') => (1, same),
                (Self::Trailers(_), _) => (1, Self::Trailers(true)),
                (Self::Unknown, _) => (rest, Self::Unknown),
            };
            (*self, passed) = (next, passed + taken);
        }
        passed
    }

    const fn body(left: u64) -> Self {
        if left == 0 { Self::Head(0) } else { Self::Body(left) }
    }
}

/// A whole head.
struct Head {
    length: usize,
    next: Framing,
    doubt: Option<Class>,
    raw_path: Option<RawPath>,
}

/// The head that these bytes begin with; `None` while it isn't whole.
fn head(bytes: &mut [u8]) -> Result<Option<Head>, Flaw> {
    // To the parser, what follows a space in the path is a bad version.
    let refusal = match parse(bytes) {
        Err(refusal @ Flaw::Refused(_, Class::Severe("BadUri" | "BadVersion"))) => refusal,
        parsed => return parsed,
    };
    let Some(line_end) = bytes.iter().take(HEAD_BYTES_MAX).position(|byte| *byte == b'\n') else {
        return if bytes.len() < HEAD_BYTES_MAX { Ok(None) } else { Err(refusal) };
    };
    let masked = Masked::apply(&mut bytes[..line_end]).ok_or(refusal)?;
    let Some(head) = parse(bytes)? else {
        // These bytes are parsed again when the rest has come.
        masked.undo(bytes);
        return Ok(None);
    };
    Ok(Some(Head { raw_path: Some(masked.into_raw_path()), ..head }))
}

/// The same, as hyper would read it.
fn parse(bytes: &[u8]) -> Result<Option<Head>, Flaw> {
    let within = &bytes[..bytes.len().min(HEAD_BYTES_MAX)];
    let first_line = || within.split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii_end();
    let too_large = || Flaw::Refused(if first_line().len() > URI_BYTES_MAX { 414 } else { 400 }, Class::Compliant);
    let severe = |status, reason| Err(Flaw::Refused(status, Class::Severe(reason)));
    let mut headers = [MaybeUninit::uninit(); HEADER_LINES_MAX];
    let mut request = httparse::Request::new(&mut []);
    let length = match request.parse_with_uninit_headers(within, &mut headers) {
        Ok(Status::Complete(_)) if request.path.is_some_and(|path| path.len() > 2 * URI_BYTES_MAX) => {
            return Err(too_large());
        }
        Ok(Status::Complete(length)) => length,
        Ok(Status::Partial) if within.len() < HEAD_BYTES_MAX => return Ok(None),
        Ok(Status::Partial) | Err(httparse::Error::TooManyHeaders) => return Err(too_large()),
        Err(httparse::Error::Version) if !within.contains(&b'\n') && within.len() < HEAD_BYTES_MAX => return Ok(None),
        Err(httparse::Error::Version) => {
            let version = first_line().splitn(3, |byte| *byte == b' ').last().unwrap_or_default();
            let is_other = matches!(version, [b'H', b'T', b'T', b'P', b'/', b'0'..=b'9', b'.', b'0'..=b'9']);
            return severe(if is_other { 505 } else { 400 }, "BadVersion");
        }
        Err(httparse::Error::Token) => {
            return severe(400, if request.method.is_some() { "BadUri" } else { "BadMethod" });
        }
        Err(_) => return severe(400, "BadHeader"),
    };
    let (next, doubt) = after(request.headers)?;
    // Usual paths aren't worth a copy.
    let path = request.path.unwrap_or_default().as_bytes();
    let is_usual =
        path.starts_with(b"/") && path.iter().all(|byte| byte.is_ascii_alphanumeric() || b"/?&=%._-".contains(byte));
    if !is_usual && http::Uri::try_from(path).is_err() {
        return severe(400, "BadUri");
    }
    if request.version == Some(0) && next == Framing::ChunkSize(0) {
        return severe(400, "BadTransferEncoding");
    }
    let may_change = values(request.headers, "upgrade").next().is_some_and(|protocol| protocol != b"h2c");
    Ok(Some(Head { length, next: if may_change { Framing::Unknown } else { next }, doubt, raw_path: None }))
}

fn values<'a>(headers: &'a [Header<'a>], name: &'a str) -> impl Iterator<Item = &'a [u8]> {
    headers.iter().filter(move |header| header.name.eq_ignore_ascii_case(name)).map(|header| header.value)
}

/// What follows these headers, and what is doubtful about that.
fn after(headers: &[Header<'_>]) -> Result<(Framing, Option<Class>), Flaw> {
    let severe = |reason| Flaw::Refused(400, Class::Severe(reason));
    let (mut length, mut doubt) = (None, None);
    for value in values(headers, "content-length") {
        let digits = str::from_utf8(value).ok().filter(|text| text.bytes().all(|byte| byte.is_ascii_digit()));
        let number = digits.and_then(|digits| digits.parse::<u64>().ok()).ok_or(severe("BadContentLength"))?;
        match length.replace(number) {
            Some(other) if other != number => return Err(severe("MultipleContentLength")),
            Some(_) => doubt = Some(Class::Ambiguous("DuplicateContentLength")),
            None => {}
        }
    }
    let Some(codings) = values(headers, "transfer-encoding").last() else {
        return Ok((Framing::body(length.unwrap_or(0)), doubt));
    };
    let last = codings.rsplit(|byte| *byte == b',').next().unwrap_or_default().trim_ascii();
    if last.eq_ignore_ascii_case(b"chunked") {
        return Ok((Framing::ChunkSize(0), length.map(|_| Class::Ambiguous("BothTeClPresent"))));
    }
    let is_unknown = !last.is_empty() && !last.eq_ignore_ascii_case(b"identity");
    Err(Flaw::Refused(if is_unknown { 501 } else { 400 }, Class::Severe("BadTransferEncoding")))
}
