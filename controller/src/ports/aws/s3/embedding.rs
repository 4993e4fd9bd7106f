//! Which objects a web page of another site may embed or link to: as an image, a style, a script, media, a frame or a document.
//!
//! Such a request has no `Origin`, and no CORS rule hides its response. The page learns an image's size, applies a style and runs a
//! script, so embedding counts as reading, whatever the destination. An open port serves unsigned and forged requests, so the page
//! needs a reason that it can't make up: the owner's consent, a secret in the URL, or its own place on this machine.

use axum::http::request::Parts;
use drydock_controller_hooks::storage::buckets;
use drydock_kit::Query;
use drydock_model::browsers::{is_loopback, origin_of};

use super::super::Port;
use super::super::services::Service;
use super::super::streams::header;
use super::presigned::{Standing, Url};
use super::{cors, members, route};

/// Whether a request of GetObject or HeadObject may pass. It must still pass S3's own checks.
pub(super) fn is_allowed(port: &Port, (service, operation): (&Service, &str), head: &Parts, path: &str) -> bool {
    let referer = header(&head.headers, "referer");
    let page = referer.and_then(origin_of);
    let is_presigned = match Url::of(head).map(|url| url.standing(port, path)) {
        Some(Standing::Unforgeable) => true,
        Some(Standing::Unverifiable) => page.is_some_and(is_loopback),
        Some(Standing::Flawed) | None => false,
    };
    // Only a rule for all origins matches a page that withholds its own.
    let has_rule = || {
        let rules = cors::rules(port, route::bucket(path));
        rules.iter().any(|rule| rule.allows(page.unwrap_or("null"), head.method.as_str(), &[]))
    };
    let is_public = || {
        let Ok(request) = members(port, service.model(), operation, head, path, &[]) else { return false };
        buckets::is_public_object(&Query::new(&port.core.view.now().state, &port.core.scope), &request, referer)
    };
    is_presigned || has_rule() || is_public()
}
