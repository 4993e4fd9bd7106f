//! Requests that two servers might read differently: where one ends and the next begins. AWS sorts them into classes, and a mode says
//! which are refused. What shows only in a head's own bytes is found by the edge, which reads them.

use http::{HeaderMap, Method, header};

/// What is done about them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// They are counted and passed on, with one framing.
    Monitor,
    /// Severe ones are refused. Ambiguous ones are passed on, and then both connections are closed.
    Defensive,
    /// Only what follows the standard is passed on.
    Strictest,
}

/// How doubtful a request is, with AWS's name for the reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    /// It follows the standard.
    Compliant,
    /// It doesn't quite, but there's only one way to read it.
    Acceptable(&'static str),
    /// Servers read it differently.
    Ambiguous(&'static str),
    /// It is made to be read differently.
    Severe(&'static str),
}

/// What happens to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// It is passed on.
    Pass,
    /// It is passed on, and then both connections are closed.
    PassAndClose,
    /// It gets 400.
    Refuse,
}

impl Class {
    /// Sorts a request. `raw_path` is [that of the request](crate::Request::raw_path).
    #[must_use]
    pub fn of(method: &Method, raw_path: Option<&[u8]>, headers: &HeaderMap) -> Self {
        if codings(headers).filter(|coding| coding.eq_ignore_ascii_case(b"chunked")).count() > 1 {
            return Self::Severe("MultipleTransferEncodingChunked");
        }
        let has_framing = |name| headers.contains_key(name);
        let is_disguised = headers.keys().any(is_disguise);
        if is_disguised && [header::CONTENT_LENGTH, header::TRANSFER_ENCODING].into_iter().any(has_framing) {
            return Self::Severe("SuspiciousTeClPresent");
        }
        let raw_path = raw_path.unwrap_or_default();
        if raw_path.iter().any(u8::is_ascii_control) {
            return Self::Ambiguous("AmbiguousUri");
        }
        let is_bodiless = matches!(*method, Method::GET | Method::HEAD);
        if is_bodiless && headers.contains_key(header::TRANSFER_ENCODING) {
            return Self::Ambiguous("UndefinedTransferEncodingSemantics");
        }
        if is_bodiless && let Some(length) = headers.get(header::CONTENT_LENGTH) {
            return match length.as_bytes() {
                b"0" => Self::Acceptable("GetHeadZeroContentLength"),
                _ => Self::Ambiguous("UndefinedContentLengthSemantics"),
            };
        }
        if is_disguised {
            return Self::Ambiguous("SuspiciousHeader");
        }
        if raw_path.contains(&b' ') {
            return Self::Acceptable("SpaceInUri");
        }
        Self::Compliant
    }

    /// AWS's words for it, as access logs have them.
    #[must_use]
    pub const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Compliant => ("-", "-"),
            Self::Acceptable(reason) => ("Acceptable", reason),
            Self::Ambiguous(reason) => ("Ambiguous", reason),
            Self::Severe(reason) => ("Severe", reason),
        }
    }
}

/// What Transfer-Encoding lists, in all its lines.
pub(crate) fn codings(headers: &HeaderMap) -> impl Iterator<Item = &[u8]> {
    crate::headers::list(headers, header::TRANSFER_ENCODING)
}

/// A name that some servers take for one of the two that say how long a body is.
fn is_disguise(name: &header::HeaderName) -> bool {
    let name = name.as_str();
    name.contains('_') && matches!(name.replace('_', "-").as_str(), "content-length" | "transfer-encoding")
}

impl Mode {
    /// What happens to a request of this class.
    #[must_use]
    pub const fn judge(self, class: Class) -> Verdict {
        match (self, class) {
            (_, Class::Compliant) | (Self::Monitor, _) | (Self::Defensive, Class::Acceptable(_)) => Verdict::Pass,
            (Self::Defensive, Class::Ambiguous(_)) => Verdict::PassAndClose,
            (Self::Strictest, _) | (Self::Defensive, Class::Severe(_)) => Verdict::Refuse,
        }
    }
}
