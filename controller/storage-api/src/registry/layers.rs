//! The registry's layers: given, mounted from another repository, or taken in one request or in several. An upload is one controller's
//! affair until it is whole, and ends with its process.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::body::Body;
use axum::http::{Method, StatusCode};
use axum::response::Response;
use drydock_aws_http::header;
use drydock_data_folder::blobs::{Incoming, digits};
use drydock_service_io::host::blobs::BlobError;
use drydock_service_io::storage::images::Repository;
use drydock_service_io::storage::ranges::{content_range, range};
use drydock_storage::blobs::{BLOB_BYTES_MAX, Blob, FORGET_LAYER, KEEP_LAYER};
use futures_util::{StreamExt as _, TryStreamExt as _};
use serde_json::json;
use tokio::sync::OwnedMutexGuard;
use tokio::time::Instant;

use super::{DIGEST, Refusal, RegistryRequest, answered};
use crate::limits::{LAYER_UPLOAD_IDLE_MAX, LAYER_UPLOADS_MAX};
use crate::request_id;

/// An upload with the time of its last request; `None` once it has ended. A request holds the lock while it runs, so that the next one
/// waits and then learns how many bytes arrived.
type Slot = Option<(Instant, Incoming)>;

/// The uploads that are under way, by their locations.
#[derive(Debug, Default)]
pub struct Uploads(Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<Slot>>>>);

impl Uploads {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Arc<tokio::sync::Mutex<Slot>>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives up those whose clients did.
    pub fn forget_idle(&self) {
        let is_alive = |slot: &Slot| slot.as_ref().is_some_and(|(since, _)| since.elapsed() < LAYER_UPLOAD_IDLE_MAX);
        self.lock().retain(|_, slot| slot.try_lock().ok().is_none_or(|slot| is_alive(&slot)));
    }

    /// Adds one. If there are too many, one that has ended or else the one that has been idle the longest makes room.
    fn add(&self, location: String, incoming: Incoming) {
        let mut all = self.lock();
        let idle = all.iter().filter_map(|(at, slot)| Some((slot.try_lock().ok()?.as_ref().map(|one| one.0), at)));
        let oldest = idle.min().map(|(_, at)| at.clone());
        if let Some(oldest) = oldest.filter(|_| all.len() >= LAYER_UPLOADS_MAX) {
            all.remove(&oldest);
        }
        all.insert(location, Arc::new(tokio::sync::Mutex::new(Some((Instant::now(), incoming)))));
    }
}

/// Tells the client how many bytes an upload has.
fn progress(status: StatusCode, location: &str, size: u64) -> Response {
    let headers = [
        ("range", format!("0-{}", size.saturating_sub(1))),
        ("docker-upload-uuid", location.rsplit('/').next().unwrap_or_default().to_owned()),
        ("location", location.to_owned()),
    ];
    answered(status, headers, Body::empty())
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
    match asked.port.host().stream_blobs(&[blob], wanted).await {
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
    let (port, digest) = (asked.port, asked.parameter("mount")?);
    let other = Repository::at(port.host(), &asked.repository.caller, &asked.parameter("from")?).await.ok()?;
    let blob = other.layer(&digest).await.ok()??;
    port.host().stream_blobs(std::slice::from_ref(&blob), 0..blob.size).await.is_ok().then_some(blob)
}

pub(super) async fn begin(asked: &RegistryRequest<'_>, body: Body) -> Result<Response, Refusal> {
    if let Some(blob) = mounted(asked).await {
        return keep(asked, blob).await;
    }
    let port = asked.port;
    let incoming = port.begin_blob().await?;
    if asked.parameter("digest").is_some() {
        let digest = expected_digest(asked)?;
        check_length(asked, 0)?;
        return finish(
            asked,
            incoming.with_all(body.into_data_stream().map_err(|error| broken(&error))).await?,
            digest,
        )
        .await;
    }
    let location = format!("/v2/{}/blobs/uploads/{}", asked.path, request_id(port));
    port.uploads().add(location.clone(), incoming);
    Ok(progress(StatusCode::ACCEPTED, &location, 0))
}

/// Any later request of an upload.
pub(super) async fn go_on(asked: &RegistryRequest<'_>, id: &str, body: Body) -> Result<Response, Refusal> {
    let location = format!("/v2/{}/blobs/uploads/{id}", asked.path);
    let slot = asked.port.uploads().lock().get(&location).cloned().ok_or_else(unknown_upload)?;
    let mut slot = slot.lock_owned().await;
    let (since, incoming) = slot.as_mut().ok_or_else(unknown_upload)?;
    *since = Instant::now();
    let size = incoming.size();
    let begins = header(&asked.head.headers, "content-range").map(|range| range.split('-').next()?.parse::<u64>().ok());
    match asked.head.method.as_str() {
        "GET" => Ok(progress(StatusCode::NO_CONTENT, &location, size)),
        "DELETE" => {
            *slot = None;
            Ok(answered(StatusCode::NO_CONTENT, [], Body::empty()))
        }
        _ if begins.is_some_and(|begins| begins != Some(size)) => {
            Ok(progress(StatusCode::RANGE_NOT_SATISFIABLE, &location, size))
        }
        method => {
            let digest = (method == "PUT").then(|| expected_digest(asked)).transpose()?;
            check_length(asked, size)?;
            // In a task of its own, because this future is dropped when the client's connection breaks.
            let mut slot = tokio::spawn(append(slot, body)).await.map_err(|error| broken(&error))??;
            let Some(digest) = digest else {
                let size = slot.as_ref().map_or(0, |(_, incoming)| incoming.size());
                return Ok(progress(StatusCode::ACCEPTED, &location, size));
            };
            let (_, incoming) = slot.take().ok_or_else(unknown_upload)?;
            finish(asked, incoming, digest).await
        }
    }
}

/// Adds a body to an upload. If the body breaks off, the upload keeps all that arrived; only an error of the disk ends it.
async fn append(mut slot: OwnedMutexGuard<Slot>, body: Body) -> Result<OwnedMutexGuard<Slot>, Refusal> {
    let (_, incoming) = slot.take().ok_or_else(unknown_upload)?;
    let mut ended = Ok(());
    let parts = body
        .into_data_stream()
        .scan((), |_, part| ready(part.map_err(|error| ended = Err(broken(&error))).ok().map(Ok::<_, Refusal>)));
    let incoming = incoming.with_all(parts).await?;
    *slot = Some((Instant::now(), incoming));
    ended.map(|()| slot)
}

fn unknown_upload() -> Refusal {
    Refusal::new(StatusCode::NOT_FOUND, "BLOB_UPLOAD_UNKNOWN", "This controller has no such upload.")
}

fn broken(error: &impl ToString) -> Refusal {
    Refusal::new(StatusCode::BAD_REQUEST, "BLOB_UPLOAD_INVALID", error.to_string())
}

/// Refuses a body that would make a layer too large, which has `size` bytes so far.
fn check_length(asked: &RegistryRequest<'_>, size: u64) -> Result<(), Refusal> {
    let length = header(&asked.head.headers, "content-length").and_then(|length| length.parse::<u64>().ok());
    if length.is_some_and(|length| length.saturating_add(size) > BLOB_BYTES_MAX) {
        return Err(BlobError::TooLarge.into());
    }
    Ok(())
}

fn expected_digest(asked: &RegistryRequest<'_>) -> Result<String, Refusal> {
    asked.parameter("digest").filter(|digest| digits(digest).is_some()).ok_or_else(|| {
        Refusal::new(StatusCode::BAD_REQUEST, "DIGEST_INVALID", "The parameter digest must be sha256: and 64 digits.")
    })
}

async fn finish(asked: &RegistryRequest<'_>, incoming: Incoming, digest: String) -> Result<Response, Refusal> {
    let kept = asked.port.keep_blob(incoming, Some(digest)).await?;
    let created = keep(asked, kept.blob.clone()).await?;
    asked.port.host().confirm_blob(kept).await?;
    Ok(created)
}
