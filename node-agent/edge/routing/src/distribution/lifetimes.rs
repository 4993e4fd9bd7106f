//! How long the cache keeps a response, by the origin's headers and the behaviour's limits.

use http::header::{CACHE_CONTROL, EXPIRES, VARY};
use http::{HeaderMap, StatusCode};
use jiff::fmt::rfc2822::DateTimeParser;

use super::Visit;
use crate::request::split_once;
use crate::{Millis, headers};

/// Seconds for which an error is cached, unless the distribution says otherwise.
const ERROR_TTL_S: u64 = 10;

/// The directives of an origin's Cache-Control.
#[derive(Default)]
pub(super) struct Directives {
    /// It says `private`, `no-store` or `no-cache`.
    pub(super) forbids_sharing: bool,
    /// It says `no-cache="Set-Cookie"`.
    pub(super) forbids_cookies: bool,
    /// It says `stale-if-error=0`.
    pub(super) forbids_stale: bool,
    /// `s-maxage`, or else `max-age`.
    max_age_s: Option<u64>,
}

impl Directives {
    pub(super) fn of(response: &HeaderMap) -> Self {
        let mut directives = Self::default();
        for item in headers::list(response, CACHE_CONTROL).map(<[u8]>::to_ascii_lowercase) {
            let (name, value) = split_once(&item, b'=').unwrap_or((&item, b""));
            // A value that isn't a number makes the response stale at once.
            let seconds = || String::from_utf8_lossy(value).trim_matches('"').parse().unwrap_or(0);
            match name {
                b"no-cache" if value == b"\"set-cookie\"" => directives.forbids_cookies = true,
                b"private" | b"no-store" | b"no-cache" => directives.forbids_sharing = true,
                b"stale-if-error" => directives.forbids_stale = seconds() == 0,
                b"s-maxage" => directives.max_age_s = Some(seconds()),
                b"max-age" => directives.max_age_s = directives.max_age_s.or_else(|| Some(seconds())),
                _ => {}
            }
        }
        directives
    }
}

/// Seconds until the date in Expires. An invalid date lies in the past.
fn until_expiry(response: &HeaderMap, now: Millis) -> Option<u64> {
    let date = DateTimeParser::new().parse_timestamp(response.get(EXPIRES)?.as_bytes());
    let expiry_s = date.ok().and_then(|date| u64::try_from(date.as_second()).ok()).unwrap_or(0);
    Some(expiry_s.saturating_sub(now / 1_000))
}

impl Visit<'_> {
    /// Zero if the response isn't cached. A minimum above zero wins over `private` and `no-store`, as on AWS.
    pub(super) fn lifetime_s(&self, status: StatusCode, response: &HeaderMap, now: Millis) -> u64 {
        let (behavior, directives) = (self.behavior, Directives::of(response));
        let is_personal = directives.forbids_sharing || headers::list(response, VARY).any(|name| name == b"*");
        let of_error = |max_age_s: u64| {
            let least = self.distribution.error_page(status).map_or(ERROR_TTL_S, |page| page.min_ttl_s);
            max_age_s.min(behavior.max_ttl_s).max(least)
        };
        match status.as_u16() {
            200 | 203 | 300..=303 | 307 | 308 if is_personal => behavior.min_ttl_s,
            200 | 203 | 300..=303 | 307 | 308 => {
                let wanted = directives.max_age_s.or_else(|| until_expiry(response, now));
                wanted.unwrap_or(behavior.default_ttl_s).min(behavior.max_ttl_s).max(behavior.min_ttl_s)
            }
            _ if is_personal => 0,
            404 | 414 | 500..=504 => of_error(directives.max_age_s.unwrap_or(0)),
            400 | 403 | 405 | 412 | 415 => directives.max_age_s.map_or(0, of_error),
            _ => 0,
        }
    }
}
