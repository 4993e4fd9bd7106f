//! Web pages of other origins. The port refuses all their requests, except reads of objects, and the requests about objects that a
//! bucket's CORS rules allow. These still need [a permission](super::pages).
//!
//! S3 itself carries out any request, and leaves CORS to the browser. That isn't enough here: an open cluster can't verify signatures,
//! so any page on this machine could forge one and post a form.

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method};
use axum::response::Response;
use drydock_aws_http::destination::Destination;
use drydock_aws_http::failure::Failure;
use drydock_aws_http::{header, services};
use drydock_kit::Query;
use drydock_model::browsers::{Refusal, Way};
use drydock_service_io::storage::buckets;
use drydock_service_io::storage::buckets::CorsRule;

use super::{S3, control, refused, route};
use crate::Port;

/// The operations that rules can allow. Settings are missing because they would widen the rules, and copies because they read other
/// buckets.
const FOR_PAGES: [&str; 21] = [
    "AbortMultipartUpload",
    "CompleteMultipartUpload",
    "CreateMultipartUpload",
    "DeleteObject",
    "DeleteObjectTagging",
    "DeleteObjects",
    "GetBucketLocation",
    "GetObject",
    "GetObjectAttributes",
    "GetObjectTagging",
    "HeadBucket",
    "HeadObject",
    "ListMultipartUploads",
    "ListObjectVersions",
    "ListObjects",
    "ListObjectsV2",
    "ListParts",
    route::POST_OBJECT,
    "PutObject",
    "PutObjectTagging",
    "UploadPart",
];
const REQUESTED_METHOD: &str = "access-control-request-method";

/// Marks a request that [`admit_page`] has admitted. Only S3 may answer it.
#[derive(Clone, Copy)]
pub struct FromPage;

fn rules(port: &dyn Port, bucket: &str) -> Vec<CorsRule> {
    CorsRule::of_bucket(&Query::new(&port.host().view().now().state, port.host().home()), bucket)
}

/// Decides whether S3 may answer a request for which the port's guard against other origins has this refusal.
///
/// # Errors
/// That refusal, or one that says more.
pub async fn admit_page(port: &dyn Port, head: &Parts, refusal: Refusal) -> Result<(), Refusal> {
    let names = port.public_names();
    let way = Way::of(head.uri.authority().map(|authority| authority.as_str()), |name| {
        head.headers.get(name).map(HeaderValue::as_bytes)
    });
    let has_own_host = names.check(&Way { origin: None, site: None, ..way }).is_ok();
    let path = route::path(head, names);
    let bucket = route::bucket(&path);
    let names_s3 = match Destination::of(&head.uri, &head.headers, |_| true) {
        Destination::Elsewhere(service) if service == S3 => true,
        Destination::Unsaid => false,
        _ => return Err(refusal),
    };
    if !has_own_host || !buckets::is_name(bucket) || port.hands_on(S3) || control::is_asked(head) {
        return Err(refusal);
    }
    let origin = header(&head.headers, "origin");
    if head.method == Method::OPTIONS && origin.is_some() {
        return Ok(());
    }
    let found = services::signed(S3).and_then(|service| route::operation(service.model(), head, &path));
    let Some(operation) = found.filter(|operation| FOR_PAGES.contains(operation)) else {
        return Err(refusal);
    };
    port.host().catch_up().await;
    if !names_s3 && super::region_of(port, bucket).is_none() {
        return Err(refusal);
    }
    // A verified signature needs no rule.
    let is_allowed = |origin: &str| {
        port.wants_signatures() || rules(port, bucket).iter().any(|rule| rule.allows(origin, head.method.as_str(), &[]))
    };
    // A page needs no rule to embed an object, and the browser hides the response from its scripts.
    if matches!(operation, "GetObject" | "HeadObject") || origin.is_some_and(is_allowed) {
        Ok(())
    } else {
        Err(refusal)
    }
}

/// The headers with which the first matching rule allows a request. `None` if no rule matches.
pub(super) fn headers(port: &dyn Port, head: &Parts, bucket: &str) -> Option<HeaderMap> {
    let state = &port.host().view().now().state;
    buckets::cors_headers(&Query::new(state, port.host().home()), bucket, head.method.as_str(), &head.headers)
}

/// Answers a preflight request. The caller adds the [`headers`], as to any other response.
pub(super) async fn preflight(port: &dyn Port, head: &Parts, path: &str) -> Result<Response, Failure> {
    if !head.headers.contains_key("origin") {
        return Err(refused("BadRequest", "Insufficient information. Origin request header needed."));
    }
    port.host().catch_up().await;
    let bucket = route::bucket(path);
    if headers(port, head, bucket).is_some() {
        return Ok(Response::new(Body::empty()));
    }
    let (reason, is_about_object) = if super::region_of(port, bucket).is_none() {
        ("Bucket not found", false)
    } else if rules(port, bucket).is_empty() {
        ("CORS is not enabled for this bucket.", false)
    } else {
        let reason = "This CORS request is not allowed. This is usually because the evalution of Origin, request method / \
                      Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.";
        (reason, route::has_key(path))
    };
    Err(refused("AccessForbidden", format!("CORSResponse: {reason}"))
        .with("Method", header(&head.headers, REQUESTED_METHOD).unwrap_or("OPTIONS"))
        .with("ResourceType", if is_about_object { "OBJECT" } else { "BUCKET" }))
}
