//! The responses that an edge keeps for all its distributions. An invalidation removes nothing. Instead, a response is compared with the
//! later invalidations when it is next requested, so the cost of an invalidation doesn't depend on the size of the cache.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use http::header::{AGE, CONTENT_LENGTH, ETAG, IF_MODIFIED_SINCE, IF_NONE_MATCH, LAST_MODIFIED, SET_COOKIE};
use http::{HeaderMap, HeaderValue, Method, Response, StatusCode};
use lru::LruCache;
use percent_encoding::percent_decode;

use super::Visit;
use super::lifetimes::Directives;
use crate::{Millis, headers};

/// Bytes that an entry takes beside its key, its body and its headers, and that a header takes beside its text.
const ENTRY_BYTES: usize = 512;
const HEADER_BYTES: usize = 128;

/// The most recently used responses.
#[derive(Debug)]
pub struct Cache {
    entries: LruCache<Vec<u8>, Arc<Cached>>,
    bytes: usize,
}

/// A response in the cache.
#[derive(Debug)]
pub struct Cached {
    status: StatusCode,
    headers: HeaderMap,
    body: Bytes,
    /// The decoded path and query.
    target: Vec<u8>,
    stored_at: Millis,
    expires_at: Millis,
    may_be_stale: bool,
    /// The number of the distribution's invalidations that are known not to concern the response.
    checked: AtomicU64,
    bytes: usize,
}

/// A response that may be cached once its whole body has arrived.
#[derive(Debug)]
pub struct Unstored {
    key: Vec<u8>,
    response: Cached,
}

/// What the cache has for a request.
#[derive(Debug)]
pub enum Found {
    /// The viewer gets it.
    Fresh(Arc<Cached>),
    /// The viewer gets it only if the origin fails.
    Stale(Arc<Cached>),
    /// The origin must be asked.
    Nothing,
}

impl Default for Cache {
    fn default() -> Self {
        Self { entries: LruCache::unbounded(), bytes: 0 }
    }
}

impl Cache {
    /// Bytes of all responses. Beyond it, those that were used least recently are dropped.
    pub const BYTES_MAX: usize = 64 * 1_024 * 1_024;
    /// Bytes of one body. A larger response isn't cached.
    pub const BODY_BYTES_MAX: usize = 8 * 1_024 * 1_024;

    /// Looks a request up by its [`Visit::cache_key`].
    pub fn find(&mut self, visit: &Visit<'_>, key: &[u8], now: Millis) -> Found {
        match self.entries.get(key).filter(|cached| !cached.is_invalidated(visit)) {
            Some(cached) if now < cached.expires_at => Found::Fresh(Arc::clone(cached)),
            Some(cached) if cached.may_be_stale => Found::Stale(Arc::clone(cached)),
            _ => Found::Nothing,
        }
    }

    /// Keeps a response with its body.
    pub fn store(&mut self, Unstored { key, mut response }: Unstored, mut body: Vec<u8>) {
        if body.len() > Self::BODY_BYTES_MAX {
            return;
        }
        body.shrink_to_fit();
        response.headers.insert(CONTENT_LENGTH, body.len().into());
        response.bytes += body.len();
        response.body = body.into();
        self.bytes += response.bytes;
        self.bytes -= self.entries.put(key, Arc::new(response)).map_or(0, |replaced| replaced.bytes);
        while self.bytes > Self::BYTES_MAX
            && let Some((_, oldest)) = self.entries.pop_lru()
        {
            self.bytes -= oldest.bytes;
        }
    }
}

impl Visit<'_> {
    /// Copies the head of an origin's response for the cache. `None` if the response isn't cached.
    #[must_use]
    pub fn unstored(&self, key: Vec<u8>, status: StatusCode, response: &HeaderMap, now: Millis) -> Option<Unstored> {
        let lifetime_s = self.lifetime_s(status, response, now);
        if lifetime_s == 0 || *self.method() == Method::HEAD {
            return None;
        }
        let directives = Directives::of(response);
        // AWS caches every cookie. Here, a cookie that isn't in the key can't carry one user's session to another.
        let is_shared = |cookie: &HeaderValue| self.has_in_key(cookie) && !directives.forbids_cookies;
        let kept = response.iter().filter(|(name, value)| **name != SET_COOKIE || is_shared(value));
        // A value that isn't copied would keep the connection's whole buffer alive.
        let mut headers: HeaderMap = kept
            .filter_map(|(name, value)| Some((name.clone(), HeaderValue::from_bytes(value.as_bytes()).ok()?)))
            .collect();
        headers::drop_hop_by_hop(&mut headers);
        let of_headers: usize =
            headers.iter().map(|(name, value)| HEADER_BYTES + name.as_str().len() + value.len()).sum();
        let target: Vec<u8> = percent_decode(&self.cached_target()).collect();
        let response = Cached {
            status,
            headers,
            body: Bytes::new(),
            bytes: ENTRY_BYTES + key.len() + target.len() + of_headers,
            target,
            stored_at: now,
            expires_at: now.saturating_add(lifetime_s.saturating_mul(1_000)),
            may_be_stale: status.is_success() && !directives.forbids_sharing && !directives.forbids_stale,
            // The visit has the table from before the origin was asked, so an invalidation in the meantime still counts.
            checked: self.distribution.row.invalidations.as_ref().map_or(0, |all| all.count).into(),
        };
        Some(Unstored { key, response })
    }
}

impl Cached {
    fn is_invalidated(&self, visit: &Visit<'_>) -> bool {
        let row = &visit.distribution.row;
        let Some(all) = &row.invalidations else { return false };
        let unchecked = all.count.saturating_sub(self.checked.load(Ordering::Relaxed));
        let Some(first) = usize::try_from(unchecked).ok().and_then(|count| all.batches.len().checked_sub(count)) else {
            return true;
        };
        let covers = |path: &String| {
            let path: Vec<u8> = percent_decode(path.as_bytes()).collect();
            match path.strip_suffix(b"*") {
                Some(prefix) => self.target.starts_with(prefix),
                None => {
                    self.target == path
                        || (path == b"/" && self.target.get(1..) == Some(row.default_root_object.as_bytes()))
                }
            }
        };
        let is_invalidated = all.batches[first..].iter().flat_map(|batch| &batch.paths).any(covers);
        if !is_invalidated && unchecked > 0 {
            self.checked.fetch_max(all.count, Ordering::Relaxed);
        }
        is_invalidated
    }

    /// Whether the viewer already has this version.
    fn is_known_to(&self, viewer: &HeaderMap) -> bool {
        fn strong(tag: &[u8]) -> &[u8] {
            tag.strip_prefix(b"W/").unwrap_or(tag)
        }
        if !viewer.contains_key(IF_NONE_MATCH) {
            return viewer.get(IF_MODIFIED_SINCE).is_some_and(|date| self.headers.get(LAST_MODIFIED) == Some(date));
        }
        let own = self.headers.get(ETAG).map(|tag| strong(tag.as_bytes()));
        headers::list(viewer, IF_NONE_MATCH).any(|tag| tag == b"*" || Some(strong(tag)) == own)
    }

    /// The response that a viewer gets.
    #[must_use]
    pub fn response(&self, visit: &Visit<'_>, now: Millis) -> Response<Bytes> {
        let mut response = Response::new(self.body.clone());
        *response.status_mut() = self.status;
        *response.headers_mut() = self.headers.clone();
        response.headers_mut().insert(AGE, (now.saturating_sub(self.stored_at) / 1_000).into());
        if self.status == StatusCode::OK && !visit.is_for_error_page && self.is_known_to(visit.request.headers) {
            *response.status_mut() = StatusCode::NOT_MODIFIED;
            response.headers_mut().remove(CONTENT_LENGTH);
            response.body_mut().clear();
        } else if *visit.method() == Method::HEAD {
            response.body_mut().clear();
        }
        response
    }
}
