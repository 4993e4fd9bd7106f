//! The registry's manifests and tags.

use std::collections::BTreeSet;

use axum::body::{Body, to_bytes};
use axum::http::StatusCode;
use axum::response::Response;
use drydock_aws_http::header;
use drydock_service_io::storage::images::image_id;
use drydock_storage::blobs::MANIFEST_BYTES_MAX;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::{DIGEST, Refusal, RegistryRequest, address, answered};

const INDEX: &str = "application/vnd.oci.image.index.v1+json";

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
    address(asked.port, header(&asked.head.headers, "host")).await?;
    match asked.repository.ask("PutImage", members).await {
        Err(error) if error.exception() != "ImageAlreadyExistsException" => Err(error.into()),
        _ => {
            let mut response = asked.created("manifests", &format!("sha256:{}", hex::encode(Sha256::digest(&bytes))));
            // Without this header, clients keep a list of the subject's referrers under a tag.
            let whole: Value = serde_json::from_str(text).unwrap_or_default();
            if let Some(subject) = whole["subject"]["digest"].as_str().and_then(|digest| digest.parse().ok()) {
                response.headers_mut().insert("oci-subject", subject);
            }
            Ok(response)
        }
    }
}

/// The manifests that are attached to an image, as one index.
pub(super) async fn referrers(asked: &RegistryRequest<'_>, digest: &str) -> Result<Response, Refusal> {
    let wanted = asked.parameter("artifactType");
    let filter = json!({ "artifactTypes": wanted.as_slice() });
    // One page has room for all images of a repository.
    let request = json!({ "subjectId": { "imageDigest": digest }, "filter": filter, "maxResults": 1_000 });
    let mut manifests = asked.repository.ask("ListImageReferrers", request).await?["referrers"].take();
    for referrer in manifests.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
        referrer.remove("artifactStatus");
    }
    let index = json!({ "schemaVersion": 2, "mediaType": INDEX, "manifests": manifests });
    let applied = wanted.map(|_| ("oci-filters-applied", "artifactType".to_owned()));
    let headers = [("content-type", INDEX.to_owned())].into_iter().chain(applied);
    Ok(answered(StatusCode::OK, headers, index.to_string().into()))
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
