//! Reads and writes objects of the cluster's own S3, such as an AppSpec, a template or a function's zip.

use std::fmt;

use bytes::Bytes;
use drydock_kit::blobs::Blob;
use drydock_kit::{AwsError, hex};
use drydock_requests::{Request, answer};
use drydock_services::ALL;
use drydock_storage::buckets::is_version_id;
use md5::{Digest as _, Md5};
use serde_json::{Value, json};

use crate::Host;
use crate::host::blobs::BlobError;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;

/// A larger text is refused unread.
const TEXT_BYTES_MAX: u64 = 1_024 * 1_024;

/// Why an object wasn't read. Its text is the end of a sentence about the object.
pub(crate) enum Unread {
    Refused(AwsError),
    TooLarge { max: u64 },
}

impl fmt::Display for Unread {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(error) => write!(out, "can't be read: {error}"),
            Self::TooLarge { max } => write!(out, "is too large: the limit is {} MiB.", max >> 20),
        }
    }
}

/// The request for an object that a template names. An id from AWS means the current version, because releases ignored these ids.
pub(crate) fn object_request(bucket: &str, key: &str, version: Option<&str>) -> Value {
    match version.filter(|id| is_version_id(id)) {
        Some(id) => json!({ "Bucket": bucket, "Key": key, "VersionId": id }),
        None => json!({ "Bucket": bucket, "Key": key }),
    }
}

/// The text and the ETag of the object that a request for GetObject names. `refuse` gets the end of a sentence about the object.
pub(crate) async fn read_text(
    host: &dyn Host,
    request: &Value,
    refuse: impl Fn(String) -> ApiError,
) -> Result<(String, String), ApiError> {
    let (bytes, etag) = read_object(host, request, TEXT_BYTES_MAX, |problem| refuse(problem.to_string())).await?;
    Ok((String::from_utf8(bytes).map_err(|_| refuse("isn't in UTF-8.".to_owned()))?, etag))
}

/// Like [`read_text`], for up to `max` bytes of any kind.
pub(crate) async fn read_object(
    host: &dyn Host,
    request: &Value,
    max: u64,
    refuse: impl Fn(Unread) -> ApiError,
) -> Result<(Vec<u8>, String), ApiError> {
    let get = Request::by_name(&ALL, "s3", "GetObject", request)?;
    let version = host.read_strong().await?;
    let found = answer::read(&version.state, host.home(), version.state.now(), &get, None);
    let found = found.map_err(|error| refuse(Unread::Refused(error)))?;
    let object: Value = found.to_json().ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default();
    let blobs: Vec<Blob> = serde_json::from_value(object["Blobs"].clone()).unwrap_or_default();
    let size: u64 = blobs.iter().map(|blob| blob.size).sum();
    if size > max {
        return Err(refuse(Unread::TooLarge { max }));
    }
    let unread = |error: BlobError| ApiError::Unavailable(error.to_string());
    let bytes = host.load_blobs(&blobs).await.map_err(unread)?;
    Ok((bytes, object["ETag"].as_str().unwrap_or_default().trim_matches('"').to_owned()))
}

/// Calls PutObject with this body. The caller's permission isn't checked.
pub(crate) async fn write_object(
    host: &dyn Host,
    caller: &Caller,
    mut request: Value,
    body: Bytes,
) -> Result<(), ApiError> {
    let unstored = |error: BlobError| ApiError::Unavailable(error.to_string());
    request["ETag"] = format!("\"{}\"", hex(&Md5::digest(&body))).into();
    let kept = host.store_blob(body).await.map_err(unstored)?;
    request["Blobs"] = json!([kept.blob]);
    // The controllers' own region has the buckets of all regions.
    let caller = Caller::named(host.home().clone(), caller.principal.clone());
    host.call(&caller, "s3", "PutObject", request).await?;
    host.confirm_blob(kept).await.map_err(unstored)
}
