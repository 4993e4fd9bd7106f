//! Reads and writes objects of the cluster's own S3, such as an AppSpec, a template or a function's zip.

use std::fmt;

use bytes::Bytes;
use drydock_kit::AwsError;
use drydock_kit::blobs::Blob;
use drydock_requests::{Request, answer};
use drydock_services::ALL;
use drydock_storage::buckets::is_version_id;
use md5::{Digest as _, Md5};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::Host;
use crate::host::answers::unexpected;
use crate::host::blobs::BlobError;
use crate::host::caller::Caller;
use crate::host::calls::TypedCall;
use crate::host::errors::ApiError;

/// A larger text is refused unread.
const TEXT_BYTES_MAX: u64 = 1_024 * 1_024;

/// The request of S3's operation.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct GetObject<'a> {
    pub(crate) bucket: &'a str,
    pub(crate) key: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) version_id: Option<&'a str>,
}

/// The fields that stand for an object's body in the state.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct StoredBody {
    blobs: Vec<Blob>,
    e_tag: String,
}

/// The fields of PutObject, without the body.
#[derive(Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct NewObject<'a> {
    pub(crate) bucket: &'a str,
    pub(crate) key: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) content_type: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) content_encoding: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) if_none_match: Option<&'a str>,
}

#[derive(Serialize)]
struct PutObject<'a> {
    #[serde(flatten)]
    object: NewObject<'a>,
    #[serde(flatten)]
    body: StoredBody,
}

impl TypedCall for PutObject<'_> {
    const PACKAGE: &'static str = "s3";
    const OPERATION: &'static str = "PutObject";
    type Response = IgnoredAny;
}

/// The request of S3's operation.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct HeadBucket<'a> {
    pub(crate) bucket: &'a str,
}

impl TypedCall for HeadBucket<'_> {
    const PACKAGE: &'static str = "s3";
    const OPERATION: &'static str = "HeadBucket";
    type Response = IgnoredAny;
}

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
    json!(GetObject { bucket, key, version_id: version.filter(|id| is_version_id(id)) })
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
    let body = found.to_json().and_then(|json| serde_json::from_slice::<StoredBody>(&json));
    let StoredBody { blobs, e_tag } = body.map_err(|_| unexpected("GetObject"))?;
    let size: u64 = blobs.iter().map(|blob| blob.size).sum();
    if size > max {
        return Err(refuse(Unread::TooLarge { max }));
    }
    let unread = |error: BlobError| ApiError::Unavailable(error.to_string());
    let bytes = host.load_blobs(&blobs).await.map_err(unread)?;
    Ok((bytes, e_tag.trim_matches('"').to_owned()))
}

/// Calls PutObject with this body. The caller's permission isn't checked.
pub(crate) async fn write_object(
    host: &dyn Host,
    caller: &Caller,
    object: NewObject<'_>,
    body: Bytes,
) -> Result<(), ApiError> {
    let unstored = |error: BlobError| ApiError::Unavailable(error.to_string());
    let e_tag = format!("\"{}\"", hex::encode(Md5::digest(&body)));
    let kept = host.store_blob(body).await.map_err(unstored)?;
    let request = PutObject { object, body: StoredBody { blobs: vec![kept.blob.clone()], e_tag } };
    // The controllers' own region has the buckets of all regions.
    let caller = Caller::named(host.home().clone(), caller.principal.clone());
    host.call_typed(&caller, &request).await?;
    host.confirm_blob(kept).await.map_err(unstored)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_written_object_enters_the_log_with_sorted_fields_and_without_unset_ones() {
        let object = NewObject { bucket: "b", key: "k", if_none_match: Some("*"), ..NewObject::default() };
        let body = StoredBody { blobs: vec![Blob { digest: "d".to_owned(), size: 1 }], e_tag: "e".to_owned() };
        assert_eq!(
            json!(PutObject { object, body }).to_string(),
            r#"{"Blobs":[{"digest":"d","size":1}],"Bucket":"b","ETag":"e","IfNoneMatch":"*","Key":"k"}"#
        );
    }
}
