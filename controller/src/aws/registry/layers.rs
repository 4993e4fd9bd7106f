//! The registry's layers: given, mounted from another repository, or taken in one request or in several. An upload is one controller's
//! affair until it is whole, and ends with its process.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use axum::body::Body;
use axum::http::{Method, StatusCode};
use axum::response::Response;
use drydock_state::services::recorded::stored::{BLOB_BYTES_MAX, Blob, FORGET_LAYER, KEEP_LAYER};
use futures_util::TryStreamExt as _;
use serde_json::json;
use tokio::time::Instant;

use super::super::request_id;
use super::super::streams::{content_range, header, range};
use super::{DIGEST, Refusal, RegistryRequest, answered};
use crate::blobs::BlobError;
use crate::blobs::folder::{Incoming, digits};
use crate::images::Repository;
use crate::limits::{LAYER_UPLOAD_IDLE_MAX, LAYER_UPLOADS_MAX};

/// The uploads that wait for their next request, by their locations, each with the time of its last.
#[derive(Debug, Default)]
pub(crate) struct Uploads(Mutex<BTreeMap<String, (Instant, Incoming)>>);

impl Uploads {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, (Instant, Incoming)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives up those whose clients did.
    pub(crate) fn forget_idle(&self) {
        self.lock().retain(|_, (since, _)| since.elapsed() < LAYER_UPLOAD_IDLE_MAX);
    }

    /// Lets one wait, and tells the client how far it is.
    fn wait(&self, status: StatusCode, location: String, incoming: Incoming) -> Response {
        let headers = [
            ("range", format!("0-{}", incoming.size().saturating_sub(1))),
            ("docker-upload-uuid", location.rsplit('/').next().unwrap_or_default().to_owned()),
            ("location", location.clone()),
        ];
        let mut all = self.lock();
        let oldest = all.iter().min_by_key(|(_, (since, _))| *since).map(|(location, _)| location.clone());
        if let Some(oldest) = oldest.filter(|_| all.len() >= LAYER_UPLOADS_MAX) {
            all.remove(&oldest);
        }
        all.insert(location, (Instant::now(), incoming));
        answered(status, headers, Body::empty())
    }
}

async fn find(asked: &RegistryRequest<'_>, digest: &str) -> Result<Blob, Refusal> {
    let unknown = || Refusal::new(StatusCode::NOT_FOUND, "BLOB_UNKNOWN", "The repository has no such layer.");
    asked.repository.layer(digest).await?.ok_or_else(unknown)
}

pub(super) async fn get(asked: &RegistryRequest<'_>, digest: &str) -> Result<Response, Refusal> {
    let blob = find(asked, digest).await?;
    let mut headers = vec![("content-type", "application/octet-stream".to_owned()), (DIGEST, digest.to_owned())];
    let (status, wanted) = match header(&asked.head.headers, "range").and_then(|wanted| range(wanted, blob.size)) {
        Some(wanted) if wanted.is_empty() => {
            return Err(Refusal::new(StatusCode::RANGE_NOT_SATISFIABLE, "SIZE_INVALID", "The layer ends before that."));
        }
        Some(wanted) => {
            headers.push(("content-range", content_range(&wanted, blob.size)));
            (StatusCode::PARTIAL_CONTENT, wanted)
        }
        None => (StatusCode::OK, 0..blob.size),
    };
    headers
        .extend([("content-length", (wanted.end - wanted.start).to_string()), ("accept-ranges", "bytes".to_owned())]);
    // Also for HEAD: who is told that a layer is here doesn't push it, so one that was lost must be missed.
    match asked.port.core.read_blobs(&[blob], wanted).await {
        Err(error @ BlobError::Nowhere(_)) if asked.head.method == Method::HEAD => {
            Err(Refusal::new(StatusCode::NOT_FOUND, "BLOB_UNKNOWN", error.to_string()))
        }
        parts => Ok(answered(status, headers, Body::from_stream(parts?))),
    }
}

pub(super) async fn delete(asked: &RegistryRequest<'_>, digest: &str) -> Result<Response, Refusal> {
    find(asked, digest).await?;
    asked.repository.ask(FORGET_LAYER, json!({ "digest": digest })).await?;
    Ok(answered(StatusCode::ACCEPTED, [], Body::empty()))
}

async fn keep(asked: &RegistryRequest<'_>, blob: Blob) -> Result<Response, Refusal> {
    asked.repository.ask(KEEP_LAYER, json!({ "blob": blob })).await?;
    Ok(asked.created("blobs", &blob.digest))
}

/// The layer that a request asks to have from another repository. Where that can't be, it is uploaded.
async fn mounted(asked: &RegistryRequest<'_>) -> Option<Blob> {
    let (core, digest) = (&asked.port.core, asked.parameter("mount")?);
    let other = Repository::at(core, &asked.repository.caller, &asked.parameter("from")?).await.ok()?;
    let blob = other.layer(&digest).await.ok()??;
    core.read_blobs(std::slice::from_ref(&blob), 0..blob.size).await.is_ok().then_some(blob)
}

pub(super) async fn begin(asked: &RegistryRequest<'_>, body: Body) -> Result<Response, Refusal> {
    if let Some(blob) = mounted(asked).await {
        return keep(asked, blob).await;
    }
    let core = &asked.port.core;
    let incoming = core.blobs.begin().await?;
    if asked.parameter("digest").is_some() {
        return finish(asked, incoming, body).await;
    }
    let location = format!("/v2/{}/blobs/uploads/{}", asked.path, request_id(core));
    Ok(core.uploads.wait(StatusCode::ACCEPTED, location, incoming))
}

/// Any later request of an upload.
pub(super) async fn go_on(asked: &RegistryRequest<'_>, id: &str, body: Body) -> Result<Response, Refusal> {
    let (uploads, location) = (&asked.port.core.uploads, format!("/v2/{}/blobs/uploads/{id}", asked.path));
    let unknown = || Refusal::new(StatusCode::NOT_FOUND, "BLOB_UPLOAD_UNKNOWN", "This controller has no such upload.");
    let (_, incoming) = uploads.lock().remove(&location).ok_or_else(unknown)?;
    let begins = header(&asked.head.headers, "content-range").map(|range| range.split('-').next()?.parse::<u64>().ok());
    match asked.head.method.as_str() {
        "GET" => Ok(uploads.wait(StatusCode::NO_CONTENT, location, incoming)),
        "DELETE" => Ok(answered(StatusCode::NO_CONTENT, [], Body::empty())),
        _ if begins.is_some_and(|begins| begins != Some(incoming.size())) => {
            Ok(uploads.wait(StatusCode::RANGE_NOT_SATISFIABLE, location, incoming))
        }
        "PATCH" => Ok(uploads.wait(StatusCode::ACCEPTED, location, with_body(asked, incoming, body).await?)),
        _ => finish(asked, incoming, body).await,
    }
}

async fn with_body(asked: &RegistryRequest<'_>, incoming: Incoming, body: Body) -> Result<Incoming, Refusal> {
    let length = header(&asked.head.headers, "content-length").and_then(|length| length.parse::<u64>().ok());
    if length.is_some_and(|length| length.saturating_add(incoming.size()) > BLOB_BYTES_MAX) {
        return Err(BlobError::TooLarge.into());
    }
    let broken = |error: axum::Error| Refusal::new(StatusCode::BAD_REQUEST, "BLOB_UPLOAD_INVALID", error.to_string());
    incoming.with_all(body.into_data_stream().map_err(broken)).await
}

async fn finish(asked: &RegistryRequest<'_>, incoming: Incoming, body: Body) -> Result<Response, Refusal> {
    let digest = asked.parameter("digest").filter(|digest| digits(digest).is_some()).ok_or_else(|| {
        Refusal::new(StatusCode::BAD_REQUEST, "DIGEST_INVALID", "The parameter digest must be sha256: and 64 digits.")
    })?;
    let incoming = with_body(asked, incoming, body).await?;
    let kept = asked.port.core.keep_blob(incoming, Some(digest)).await?;
    let created = keep(asked, kept.blob.clone()).await?;
    asked.port.core.confirm_blob(kept).await?;
    Ok(created)
}
