//! A distribution of CloudFront: the behaviour that a request meets, what its origin gets, and what the cache may keep.

mod cache;
mod forwarding;
mod lifetimes;
mod responses;
mod viewer;

use std::borrow::Cow;
use std::hash::{DefaultHasher, Hasher as _};

use bytes::Bytes;
use drydock_policy::wildcard::{Case, Pattern};
use drydock_proto::edge::{self, CacheBehavior, ErrorPage, ViewerProtocol};
use http::header::{CONTENT_LENGTH, TRANSFER_ENCODING};
use http::{Method, Response, StatusCode};
use percent_encoding::percent_decode;
use prost::Message as _;

pub use self::cache::{Cache, Cached, Found, Unstored};
pub use self::responses::{Source, refusal};
pub use self::viewer::LocalName;
use self::viewer::Viewer;
use crate::Request;
use crate::condition::normalised;

/// A distribution with its compiled path patterns.
#[derive(Debug)]
pub struct Distribution {
    row: edge::Distribution,
    patterns: Vec<Pattern>,
    /// Part of each cache key, so that a response never outlives the configuration that let the cache keep it.
    digest: u64,
}

/// A request that a behaviour has accepted.
#[derive(Debug)]
pub struct Visit<'a> {
    distribution: &'a Distribution,
    /// The first behaviour whose pattern matches the path.
    pub behavior: &'a CacheBehavior,
    viewer: Viewer<'a>,
    request: Request<'a>,
    /// The default root object or an error page has replaced the viewer's path, if either applies.
    path: Cow<'a, [u8]>,
    query: &'a [u8],
    is_for_error_page: bool,
}

impl Distribution {
    pub(crate) fn new(row: &edge::Distribution) -> Self {
        let pattern = |behavior: &CacheBehavior| {
            Pattern::new(&format!("/{}", behavior.path_pattern.trim_start_matches('/')), Case::Counts)
        };
        let mut hasher = DefaultHasher::new();
        hasher.write(&edge::Distribution { invalidations: None, ..row.clone() }.encode_to_vec());
        Self { row: row.clone(), patterns: row.behaviors.iter().map(pattern).collect(), digest: hasher.finish() }
    }

    /// Finds the behaviour for a request. `is_encrypted` says whether the request has arrived with TLS.
    ///
    /// # Errors
    /// The distribution's own response: a refusal, or the redirect to HTTPS.
    pub fn visit<'a>(&'a self, request: Request<'a>, is_encrypted: bool) -> Result<Visit<'a>, Box<Response<Bytes>>> {
        let forbidden = |reason: &str| Box::new(refusal(StatusCode::FORBIDDEN, reason));
        if !self.row.is_enabled {
            return Err(forbidden("The distribution is disabled."));
        }
        let viewer = Viewer::of(&self.row, &request, is_encrypted)
            .ok_or_else(|| forbidden("The host isn't one of the distribution's names."))?;
        let (path, query) = request.path_and_query();
        if climbs_above_root(path) {
            return Err(Box::new(refusal(StatusCode::BAD_REQUEST, "The path leads above the root.")));
        }
        let path = match (path, self.row.default_root_object.as_str()) {
            (b"/", root) if !root.is_empty() => Cow::Owned(format!("/{root}").into_bytes()),
            _ => Cow::Borrowed(path),
        };
        let behavior = self.behavior(&path).ok_or_else(|| forbidden("The distribution has no behaviour."))?;
        let query = query.unwrap_or_default();
        let visit = Visit { distribution: self, behavior, viewer, request, path, query, is_for_error_page: false };
        visit.objection().map_or(Ok(visit), |response| Err(Box::new(response)))
    }

    /// An origin may decode more of a path than patterns see, which must not lead around a behaviour that refuses its requests.
    fn behavior(&self, path: &[u8]) -> Option<&CacheBehavior> {
        let of_decoded =
            path.contains(&b'%').then(|| self.first_match(&percent_decode(path).decode_utf8_lossy())).flatten();
        of_decoded
            .filter(|behavior| !self.serves(behavior))
            .or_else(|| self.first_match(&String::from_utf8_lossy(path)))
    }

    /// Patterns see the normalised path, but the origin gets the path as it was sent.
    fn first_match(&self, path: &str) -> Option<&CacheBehavior> {
        let mut path = Cow::Borrowed(path);
        while path.contains("//") {
            path = path.replace("//", "/").into();
        }
        let path = normalised(&path);
        let index = self.patterns.iter().position(|pattern| pattern.matches(path.as_bytes()));
        index.map_or(self.row.behaviors.last(), |index| self.row.behaviors.get(index))
    }

    /// An unsupported feature may protect the origin, so live traffic never goes around it.
    fn serves(&self, behavior: &CacheBehavior) -> bool {
        behavior.unsupported.is_empty() || self.row.skips_unsupported
    }

    fn error_page(&self, status: StatusCode) -> Option<&ErrorPage> {
        self.row.error_pages.iter().find(|page| page.status == u32::from(status.as_u16()))
    }
}

/// Such a path would leave the origin's path.
fn climbs_above_root(path: &[u8]) -> bool {
    let decoded: Cow<'_, [u8]> = percent_decode(path).into();
    let step = |depth: usize, segment: &[u8]| match segment {
        b".." => depth.checked_sub(1),
        b"" | b"." => Some(depth),
        _ => Some(depth + 1),
    };
    decoded.split(|byte| *byte == b'/').try_fold(0, step).is_none()
}

impl<'a> Visit<'a> {
    fn objection(&self) -> Option<Response<Bytes>> {
        let (behavior, request) = (self.behavior, &self.request);
        let forbidden = |reason: &str| Some(refusal(StatusCode::FORBIDDEN, reason));
        match behavior.viewer_protocol() {
            ViewerProtocol::HttpsOnly if !self.viewer.uses_https => return forbidden("The behaviour requires HTTPS."),
            ViewerProtocol::RedirectToHttps if !self.viewer.uses_https => return Some(self.redirect_to_https()),
            _ => {}
        }
        if !behavior.methods.iter().any(|method| method == request.method.as_str()) {
            return forbidden(
                "This distribution is not configured to allow the HTTP request method that was used for this request.",
            );
        }
        let has_body = request.headers.get(CONTENT_LENGTH).is_some_and(|length| length != "0")
            || request.headers.contains_key(TRANSFER_ENCODING);
        if has_body && *request.method == Method::GET {
            return forbidden("A GET request can't have a body.");
        }
        if self.distribution.serves(behavior) {
            if behavior.needs_signature && !self.distribution.row.admits_unsigned_requests && !self.names_key_pair() {
                return forbidden("Missing Key-Pair-Id query parameter or cookie value");
            }
            return None;
        }
        let status = if behavior.needs_signature { StatusCode::FORBIDDEN } else { StatusCode::SERVICE_UNAVAILABLE };
        let features = behavior.unsupported.join(" and ");
        Some(refusal(status, &format!("The request is denied, because Drydock would have to skip {features}.")))
    }

    /// The ARN of the distribution.
    #[must_use]
    pub fn distribution_arn(&self) -> &str {
        &self.distribution.row.arn
    }

    /// Whether the viewer counts as one with HTTPS.
    #[must_use]
    pub fn uses_https(&self) -> bool {
        self.viewer.uses_https
    }

    /// The method of the origin's request.
    #[must_use]
    pub fn method(&self) -> &Method {
        if self.is_for_error_page && *self.request.method != Method::HEAD { &Method::GET } else { self.request.method }
    }

    /// Whether the next origin of a group gets the request after this response of the first.
    #[must_use]
    pub fn fails_over(&self, status: StatusCode) -> bool {
        matches!(*self.method(), Method::GET | Method::HEAD | Method::OPTIONS)
            && self.behavior.failover_statuses.contains(&status.as_u16().into())
    }

    /// The request for the page that replaces a response with this status, and the status that the viewer then gets.
    #[must_use]
    pub fn error_page(&self, status: StatusCode) -> Option<(Visit<'a>, StatusCode)> {
        let page = self.distribution.error_page(status).filter(|page| !page.path.is_empty())?;
        let visit = Visit {
            distribution: self.distribution,
            behavior: self.distribution.behavior(page.path.as_bytes())?,
            viewer: self.viewer.clone(),
            request: self.request,
            path: Cow::Borrowed(page.path.as_bytes()),
            query: &[],
            is_for_error_page: true,
        };
        let status = StatusCode::from_u16(page.response_status.try_into().ok()?).ok()?;
        self.distribution.serves(visit.behavior).then_some((visit, status))
    }
}
