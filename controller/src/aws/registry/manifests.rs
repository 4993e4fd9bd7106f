//! The registry's manifests and tags.

use std::collections::BTreeSet;

use axum::body::{Body, to_bytes};
use axum::http::StatusCode;
use axum::response::Response;
use drydock_state::services::recorded::stored::MANIFEST_BYTES_MAX;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::super::streams::header;
use super::{DIGEST, Refusal, RegistryRequest, answered, login};
use crate::blobs::hex;
use crate::images::image_id;

fn unknown() -> Refusal {
    Refusal::new(StatusCode::NOT_FOUND, "MANIFEST_UNKNOWN", "Requested image not found")
}

pub(super) async fn get(asked: &RegistryRequest<'_>, reference: &str) -> Result<Response, Refusal> {
    let manifest = asked.repository.manifest(reference).await?.ok_or_else(unknown)?;
    let headers = [("content-type", manifest.media_type), (DIGEST, manifest.digest)];
    Ok(answered(StatusCode::OK, headers, manifest.text.into()))
}

pub(super) async fn put(asked: &RegistryRequest<'_>, reference: &str, body: Body) -> Result<Response, Refusal> {
    let bytes = to_bytes(body, MANIFEST_BYTES_MAX).await.map_err(|_| {
        let text = format!("A manifest must come whole, with at most {MANIFEST_BYTES_MAX} bytes.");
        Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, "MANIFEST_INVALID", text)
    })?;
    let text = std::str::from_utf8(&bytes);
    let text =
        text.map_err(|_| Refusal::new(StatusCode::BAD_REQUEST, "MANIFEST_INVALID", "The manifest isn't UTF-8."))?;
    let media_type = header(&asked.head.headers, "content-type").and_then(|said| said.split(';').next());
    let mut members = image_id(reference);
    (members["imageManifest"], members["imageManifestMediaType"]) = (json!(text), json!(media_type));
    // Before the image is there: agents know it for the cluster's own by this.
    login::address(&asked.port.core, &asked.head.headers).await?;
    match asked.repository.ask("PutImage", members).await {
        Err(error) if error.exception() != "ImageAlreadyExistsException" => Err(error.into()),
        _ => Ok(asked.created("manifests", &format!("sha256:{}", hex(&Sha256::digest(&bytes))))),
    }
}

pub(super) async fn delete(asked: &RegistryRequest<'_>, reference: &str) -> Result<Response, Refusal> {
    let answer = asked.repository.ask("BatchDeleteImage", json!({ "imageIds": [image_id(reference)] })).await?;
    let failure = &answer["failures"][0];
    match (failure["failureCode"].as_str(), failure["failureReason"].as_str()) {
        (None, _) => Ok(answered(StatusCode::ACCEPTED, [], Body::empty())),
        (Some("ImageNotFound"), _) => Err(unknown()),
        (_, reason) => Err(Refusal::new(StatusCode::FORBIDDEN, "DENIED", reason.unwrap_or_default())),
    }
}

pub(super) async fn tags(asked: &RegistryRequest<'_>) -> Result<Response, Refusal> {
    let (mut all, mut token) = (BTreeSet::new(), json!(""));
    while !token.is_null() {
        let page = asked.repository.ask("ListImages", json!({ "maxResults": 1_000, "nextToken": token })).await?;
        let ids = page["imageIds"].as_array().into_iter().flatten();
        all.extend(ids.filter_map(|id: &Value| id["imageTag"].as_str().map(str::to_owned)));
        token = page["nextToken"].clone();
    }
    let size = asked.parameter("n").and_then(|size| size.parse().ok()).unwrap_or(usize::MAX);
    let after = asked.parameter("last").unwrap_or_default();
    let mut rest = all.iter().filter(|tag| **tag > after);
    let tags: Vec<&String> = rest.by_ref().take(size).collect();
    let next = rest
        .next()
        .and(tags.last())
        .map(|last| format!("</v2/{}/tags/list?n={size}&last={last}>; rel=\"next\"", asked.path));
    let headers = [("content-type", "application/json".to_owned())].into_iter().chain(next.map(|next| ("link", next)));
    Ok(answered(StatusCode::OK, headers, json!({ "name": asked.path, "tags": tags }).to_string().into()))
}
