//! Moves the bytes of the layers that clients upload and download through ECR's own operations.

use axum::routing::MethodFilter;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use drydock_kit::Origin::{Aws, Machine};
use drydock_kit::blobs::Blob;
use drydock_kit::table::Members;
use drydock_kit::{Millis, Scope, State, refused};
use drydock_requests::{Request, Response};
use drydock_services::ALL;
use drydock_state::row::Sealed;
use drydock_storage::blobs::{downloaded_layer, uploaded_parts};
use http::Uri;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::host::answers::{Answer, unexpected};
use crate::host::blobs::BlobError;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::table_response;
use crate::{Host, Link};

/// The rest of a download's URL is the layer's blob and the time of expiry, sealed for this path. As on AWS, it needs no signature.
const PATH: &str = "/_drydock/ecr/layers/";
const VALID_MS: Millis = 3_600_000;

#[derive(Default)]
pub(super) struct Layers {
    /// Whole layers are loaded one at a time, which bounds their memory.
    loading: Mutex<()>,
}

fn fields(request: &Request) -> Result<Members, ApiError> {
    match request.fields() {
        Ok(Value::Object(fields)) => Ok(fields),
        _ => Err(unexpected(request.name().1)),
    }
}

fn unavailable(error: &BlobError) -> ApiError {
    ApiError::Unavailable(error.to_string())
}

/// Carries out a write with the blob that stands for its bytes.
async fn write(
    host: &dyn Host,
    caller: &Caller,
    operation: &str,
    mut fields: Members,
    blob: &Blob,
) -> Result<Answer, ApiError> {
    fields.insert("blob".to_owned(), json!(blob));
    let request = Request::by_name(&ALL, "ecr", operation, &Value::Object(fields))?;
    host.write(request, caller).await
}

async fn store(
    host: &dyn Host,
    caller: &Caller,
    operation: &str,
    fields: Members,
    bytes: Vec<u8>,
) -> Result<Answer, ApiError> {
    let kept = host.store_blob(bytes.into()).await.map_err(|error| unavailable(&error))?;
    let answer = write(host, caller, operation, fields, &kept.blob).await?;
    host.confirm_blob(kept).await.map_err(|error| unavailable(&error))?;
    Ok(answer)
}

pub(super) async fn upload_part(host: &dyn Host, request: &Request, caller: &Caller) -> Result<Answer, ApiError> {
    let mut fields = fields(request)?;
    let bytes = fields.remove("layerPartBlob").and_then(|encoded| STANDARD.decode(encoded.as_str()?).ok());
    let bytes = bytes.ok_or_else(|| refused(Aws, "SerializationException", "layerPartBlob isn't in Base64."))?;
    store(host, caller, "UploadLayerPart", fields, bytes).await
}

impl Layers {
    pub(super) async fn complete_upload(
        &self,
        host: &dyn Host,
        request: &Request,
        caller: &Caller,
    ) -> Result<Answer, ApiError> {
        const OPERATION: &str = "CompleteLayerUpload";
        let mut fields = fields(request)?;
        let parts = uploaded_parts(&host.read_strong().await?.state, &caller.scope, &mut fields)?;
        if let [only] = parts.as_slice() {
            return write(host, caller, OPERATION, fields, only).await;
        }
        let _turn = self.loading.lock().await;
        let bytes = host.load_blobs(&parts).await.map_err(|error| unavailable(&error))?;
        store(host, caller, OPERATION, fields, bytes).await
    }

    /// The bytes behind a download's URL.
    pub(super) async fn load(&self, host: &dyn Host, uri: &Uri) -> Result<Vec<u8>, ApiError> {
        let blob =
            granted(host, uri).ok_or_else(|| refused(Aws, "AccessDenied", "The URL is invalid or has expired."))?;
        let _turn = self.loading.lock().await;
        host.load_blobs(&[blob]).await.map_err(|error| unavailable(&error))
    }
}

pub(super) fn link() -> Link {
    Link { package: "ecr", method: MethodFilter::GET, route: format!("{PATH}{{token}}"), body_bytes_max: 0 }
}

/// The response of GetDownloadUrlForLayer.
pub(super) fn with_url(host: &dyn Host, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
    let blob = downloaded_layer(state, scope, &fields(request)?)?;
    let url = url(host, &blob).ok_or_else(|| {
        refused(Machine, "ServerException", "A download needs a controller with an AWS port and a key for secrets.")
    })?;
    table_response(request, &json!({ "downloadUrl": url, "layerDigest": blob.digest }))
}

fn url(host: &dyn Host, blob: &Blob) -> Option<String> {
    let grant = serde_json::to_vec(&(blob, host.clock().now_ms() + VALID_MS)).ok()?;
    let token = host.vault().seal(PATH, host.seed(), &grant).ok()?;
    Some(format!("{}{PATH}{}", host.aws_url()?.trim_end_matches('/'), URL_SAFE_NO_PAD.encode(token.as_bytes())))
}

fn granted(host: &dyn Host, uri: &Uri) -> Option<Blob> {
    let token = URL_SAFE_NO_PAD.decode(uri.path().strip_prefix(PATH)?).ok()?;
    let grant = host.vault().open(PATH, &Sealed::new(token)).ok()?;
    let (blob, expires_at): (Blob, Millis) = serde_json::from_slice(&grant).ok()?;
    (host.clock().now_ms() < expires_at).then_some(blob)
}
