//! The responses that viewers get: a distribution's own, and its changes to those of origins.

use bytes::Bytes;
use drydock_policy::wildcard;
use drydock_proto::edge::{GatewayCors, ResponseHeaders};
use http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, CONTENT_TYPE, Entry, LOCATION,
    ORIGIN, SERVER, SET_COOKIE, VARY, VIA,
};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode};

use super::Visit;
use crate::html;
use crate::rule::escaped;

pub(super) const REQUEST_ID: HeaderName = HeaderName::from_static("x-amz-cf-id");
pub(super) const VIA_VALUE: HeaderValue = HeaderValue::from_static("1.1 drydock.cloudfront.net (CloudFront)");
const X_CACHE: HeaderName = HeaderName::from_static("x-cache");
/// Names the features without which the request was served.
const SKIPPED: HeaderName = HeaderName::from_static("x-drydock-skipped");

/// Where a response comes from, as X-Cache says it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// The cache had it.
    Cache,
    /// An origin has sent it.
    Origin,
    /// It is the page for an error.
    ErrorPage,
}

fn own(status: StatusCode, source: &'static str, page: String) -> Response<Bytes> {
    let mut response = Response::new(page.into());
    *response.status_mut() = status;
    for (name, value) in [(SERVER, "CloudFront"), (CONTENT_TYPE, "text/html"), (X_CACHE, source)] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

/// CloudFront's page for a request that it can't satisfy.
#[must_use]
pub fn refusal(status: StatusCode, reason: &str) -> Response<Bytes> {
    let (number, reason) = (status.as_u16(), html::escaped(reason));
    let page = format!(
        "<!DOCTYPE html>\n<title>ERROR: The request could not be satisfied</title>\n<h1>{number} ERROR</h1>\n\
         <h2>The request could not be satisfied.</h2>\n<p>{reason}</p>\n"
    );
    own(status, "Error from cloudfront", page)
}

fn set(headers: &mut HeaderMap, name: HeaderName, text: &str) {
    if let Some(value) = HeaderValue::from_bytes(text.as_bytes()).ok().filter(|value| !value.is_empty()) {
        headers.insert(name, value);
    }
}

impl Visit<'_> {
    pub(super) fn redirect_to_https(&self) -> Response<Bytes> {
        let is_read = matches!(*self.request.method, Method::GET | Method::HEAD);
        let status = if is_read { StatusCode::MOVED_PERMANENTLY } else { StatusCode::TEMPORARY_REDIRECT };
        let (path, query) = self.request.path_and_query();
        let query = query.map(|query| format!("?{}", escaped(query))).unwrap_or_default();
        let location = format!(
            "https://{}{}{query}",
            escaped(self.request.host_or(&self.distribution.row.dns_name)),
            escaped(path)
        );
        let mut response = own(status, "Redirect from cloudfront", crate::refusal::page(status));
        set(response.headers_mut(), LOCATION, &location);
        response
    }

    /// Turns the headers of an origin's or the cache's response into those that the viewer gets.
    pub fn finish(&self, status: StatusCode, headers: &mut HeaderMap, source: Source, request_id: HeaderValue) {
        if let Entry::Occupied(mut cookies) = headers.entry(SET_COOKIE) {
            if self.forwards_cookies() {
                for cookie in cookies.iter_mut() {
                    let local = cookie.to_str().ok().and_then(|cookie| self.viewer.local_cookie(cookie));
                    if let Some(local) = local.and_then(|local| HeaderValue::from_bytes(local.as_bytes()).ok()) {
                        *cookie = local;
                    }
                }
            } else {
                cookies.remove();
            }
        }
        if let Some(url) =
            headers.get(LOCATION).and_then(|url| self.viewer.local_url(&self.distribution.row, url.to_str().ok()?))
        {
            set(headers, LOCATION, &url);
        }
        if let Some(policy) = &self.behavior.response_headers {
            self.apply(policy, headers);
        }
        let source = match source {
            Source::Cache if status.as_u16() < 400 => "Hit from cloudfront",
            Source::Origin if status.as_u16() < 400 => "Miss from cloudfront",
            _ => "Error from cloudfront",
        };
        headers.insert(X_CACHE, HeaderValue::from_static(source));
        headers.append(VIA, VIA_VALUE);
        headers.insert(REQUEST_ID, request_id);
        if !self.behavior.unsupported.is_empty() {
            set(headers, SKIPPED, &self.behavior.unsupported.join(", "));
        }
    }

    fn apply(&self, policy: &ResponseHeaders, headers: &mut HeaderMap) {
        for name in &policy.removed {
            headers.remove(name);
        }
        for added in &policy.added {
            if let Some(name) =
                HeaderName::try_from(&added.name).ok().filter(|name| added.overrides || !headers.contains_key(name))
            {
                set(headers, name, &added.value);
            }
        }
        let has_own_cors = headers.keys().any(|name| name.as_str().starts_with("access-control-"));
        if let Some(cors) = policy.cors.as_ref().filter(|_| policy.cors_overrides || !has_own_cors) {
            self.add_cors(cors, headers);
        }
    }

    fn add_cors(&self, cors: &GatewayCors, headers: &mut HeaderMap) {
        let Some(origin) = self.request.headers.get(ORIGIN).and_then(|origin| origin.to_str().ok()) else { return };
        let public = self.viewer.public_url(origin).unwrap_or_else(|| origin.to_owned());
        let host = public.split_once("://").map_or("", |(_, host)| host);
        // A policy may name an origin without its scheme.
        let allows =
            |known: &String| wildcard::matches_ignoring_case(known, if known.contains("://") { &public } else { host });
        if !cors.origins.iter().any(allows) {
            return;
        }
        if cors.origins.iter().any(|known| known == "*") && !cors.allows_credentials {
            set(headers, ACCESS_CONTROL_ALLOW_ORIGIN, "*");
        } else {
            set(headers, ACCESS_CONTROL_ALLOW_ORIGIN, origin);
            headers.append(VARY, HeaderValue::from_static("Origin"));
        }
        if cors.allows_credentials {
            set(headers, ACCESS_CONTROL_ALLOW_CREDENTIALS, "true");
        }
        set(headers, ACCESS_CONTROL_EXPOSE_HEADERS, &cors.exposed_headers.join(","));
        if *self.request.method == Method::OPTIONS {
            set(headers, ACCESS_CONTROL_ALLOW_METHODS, &cors.methods.join(","));
            set(headers, ACCESS_CONTROL_ALLOW_HEADERS, &cors.headers.join(","));
            if cors.max_age_seconds > 0 {
                set(headers, ACCESS_CONTROL_MAX_AGE, &cors.max_age_seconds.to_string());
            }
        }
    }
}
