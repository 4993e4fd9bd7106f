//! Reads an object of the cluster's own S3, for requests that name an AppSpec, a template or a function's zip.

use drydock_requests::{Request, answer};
use drydock_services::ALL;
use drydock_storage::blobs::Blob;
use futures_util::TryStreamExt as _;
use serde_json::Value;

use crate::api::errors::ApiError;
use crate::blobs::BlobError;
use crate::core::Core;

/// A larger text is refused unread.
const TEXT_BYTES_MAX: u64 = 1_024 * 1_024;

impl Core {
    /// The text and the ETag of the object that a request for GetObject names. `refuse` gets the end of a sentence about the object.
    pub(crate) async fn read_text(
        &self,
        request: &Value,
        refuse: impl Fn(String) -> ApiError,
    ) -> Result<(String, String), ApiError> {
        let (bytes, etag) = self.read_object(request, TEXT_BYTES_MAX, &refuse).await?;
        Ok((String::from_utf8(bytes).map_err(|_| refuse("isn't in UTF-8.".to_owned()))?, etag))
    }

    /// Like [`Self::read_text`], for up to `max` bytes of any kind.
    pub(crate) async fn read_object(
        &self,
        request: &Value,
        max: u64,
        refuse: impl Fn(String) -> ApiError,
    ) -> Result<(Vec<u8>, String), ApiError> {
        let get = Request::by_name(&ALL, "s3", "GetObject", request)?;
        let version = self.read_strong().await?;
        let found = answer::read(&version.state, &self.scope, version.state.now(), &get, None);
        let found = found.map_err(|error| refuse(format!("can't be read: {error}")))?;
        let object: Value =
            found.to_json().ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default();
        let blobs: Vec<Blob> = serde_json::from_value(object["Blobs"].clone()).unwrap_or_default();
        let size = blobs.iter().map(|blob| blob.size).sum();
        if size > max {
            return Err(refuse(format!("is too large: the limit is {} MiB.", max >> 20)));
        }
        let unread = |error: BlobError| ApiError::Unavailable(error.to_string());
        let parts = self.read_blobs(&blobs, 0..size).await.map_err(unread)?;
        let parts: Vec<_> = parts.try_collect().await.map_err(unread)?;
        Ok((parts.concat(), object["ETag"].as_str().unwrap_or_default().trim_matches('"').to_owned()))
    }
}
