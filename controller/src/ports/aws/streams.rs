//! The requests whose bodies may be too large to hold, and go to and from the disk part by part: those of S3 and of the registry. Says
//! which these are, and has what both need of HTTP.

use axum::extract::Request;
use axum::http::HeaderMap;
use axum::middleware::Next;
use axum::response::Response;
use percent_encoding::percent_decode_str;

use super::destination::Destination;
use super::{Port, registry, s3};
pub(super) use drydock_service_io::storage::ranges::{content_range, range};

/// Before any route, and after what is handed on.
pub(super) async fn first(port: &Port, request: Request, next: Next) -> Response {
    let is_registry_s =
        request.uri().path().strip_prefix("/v2").is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    // As if there were another cloud, since that names the service.
    match Destination::of(request.uri(), request.headers(), |_| true) {
        _ if request.extensions().get::<s3::FromPage>().is_some() => Box::pin(s3::answer(port, request)).await,
        Destination::Elsewhere(service) if service == "s3" => Box::pin(s3::answer(port, request)).await,
        Destination::Here | Destination::Unsaid if is_registry_s => Box::pin(registry::answer(port, request)).await,
        Destination::Unsaid if !port.fallbacks.serves("s3") && s3::is_form(request.method(), request.headers()) => {
            Box::pin(s3::answer(port, request)).await
        }
        _ => next.run(request).await,
    }
}

/// A header that is text.
pub(super) fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// A parameter of a query, decoded.
pub(super) fn parameter(query: &str, name: &str) -> Option<String> {
    let value = query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))?;
    Some(percent_decode_str(value).decode_utf8_lossy().into_owned())
}
