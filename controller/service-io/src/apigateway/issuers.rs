//! Fetches the public keys of an OpenID Connect issuer for the edges, which cache them.

use std::time::Duration;

use axum::body::{Body, to_bytes};
use drydock_kit::gateways::is_loopback_url;
use http::{Method, StatusCode};
use serde::Deserialize;

use crate::http::{Purpose, send};

/// Bytes of a discovery document or a key set. A larger document is an error.
const DOCUMENT_BYTES_MAX: usize = 150_000;
/// The time for both documents together. A slower issuer is an error.
const FETCH_MAX: Duration = Duration::from_secs(5);

#[derive(Deserialize)]
struct Discovery {
    jwks_uri: String,
}

/// The issuer's JSON Web Key Set, or a sentence about the failure.
pub async fn key_set(issuer: &str) -> Result<Vec<u8>, String> {
    let outcome = tokio::time::timeout(FETCH_MAX, discover(issuer)).await;
    outcome.map_err(|_| format!("{issuer} didn't respond within {FETCH_MAX:?}"))?
}

async fn discover(issuer: &str) -> Result<Vec<u8>, String> {
    let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
    let document = get(&url).await?;
    let Discovery { jwks_uri } = serde_json::from_slice(&document).map_err(|_| format!("{url} has no jwks_uri"))?;
    // Keys that cross a network in the clear could be replaced, and a remote issuer has no business with this machine's ports.
    let is_allowed =
        if is_loopback_url(&jwks_uri) { is_loopback_url(issuer) } else { jwks_uri.starts_with("https://") };
    if !is_allowed {
        return Err(format!("the jwks_uri in {url} must be a public HTTPS address"));
    }
    get(&jwks_uri).await
}

async fn get(url: &str) -> Result<Vec<u8>, String> {
    let headers = [("accept", "application/json"), ("user-agent", "drydock")];
    let sent = send(Purpose::PublicKeys, Method::GET, url, &headers, String::new()).await;
    let (response, _connection) = sent.map_err(|problem| format!("{url:.256} {problem}"))?;
    if response.status() != StatusCode::OK {
        return Err(format!("{url:.256} has responded with {}", response.status()));
    }
    let body = to_bytes(Body::new(response.into_body()), DOCUMENT_BYTES_MAX).await;
    body.map(Vec::from).map_err(|error| format!("{url:.256} can't be read: {error}"))
}
