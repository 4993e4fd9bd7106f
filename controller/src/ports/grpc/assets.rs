//! Stores the assets of stacks as objects of S3. The bytes go straight to disk, so their size doesn't affect the controller's memory.

use std::sync::Arc;
use std::time::Duration;

use drydock_kit::authorization::Permission;
use drydock_kit::blobs::BLOB_BYTES_MAX;
use drydock_proto::control::assets_server::Assets;
use drydock_proto::control::{AssetLocation, PrepareAssetResponse, UploadAssetRequest, UploadAssetResponse};
use drydock_service_io::host::blobs::{BlobError, Kept};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use md5::Md5;
use serde_json::{Value, json};
use sha2::Digest as _;
use tonic::{Request, Response, Status, Streaming};

use crate::access::guard;
use crate::core::Core;
use crate::requests::context::named_scope;

/// The wait for a client's next bytes. After that, the upload is discarded.
const MESSAGE_WAIT_MAX: Duration = Duration::from_secs(60);

/// The service.
pub(crate) struct AssetsApi {
    pub(crate) core: Arc<Core>,
}

impl AssetsApi {
    /// The caller of one of S3's operations, in the controllers' own region, which has all buckets.
    fn authorize(&self, caller: &Caller, operation: &str, fields: &Value) -> Result<Caller, ApiError> {
        let mut caller = Caller { scope: self.core.scope.clone(), ..caller.clone() };
        let permission = Permission::of(&self.core.view.now().state, &caller.scope, "s3", operation, fields);
        self.core.authorize(&mut caller, &permission)?;
        Ok(caller)
    }

    /// Checks that the caller may write an asset. Returns the caller for S3, and the fields that name the object.
    fn admit(&self, caller: &Caller, location: &AssetLocation) -> Result<(Caller, Value), Status> {
        let object = json!({ "Bucket": location.bucket, "Key": location.key });
        let writer = self.authorize(caller, "PutObject", &object)?;
        if location.bucket.is_empty() || location.key.is_empty() {
            return Err(Status::invalid_argument("an asset needs a bucket and a key"));
        }
        Ok((writer, object))
    }

    async fn create_bucket(&self, caller: &Caller, bucket: &str, region: &str) -> Result<(), ApiError> {
        let mut fields = json!({ "Bucket": bucket, "Region": region });
        if region != "us-east-1" {
            fields["CreateBucketConfiguration"] = json!({ "LocationConstraint": region });
        }
        let creator = self.authorize(caller, "CreateBucket", &fields)?;
        match self.core.host().call(&creator, "s3", "CreateBucket", fields).await {
            // Another deployment was faster.
            Err(ApiError::Aws(error)) if error.name.as_str() == "BucketAlreadyOwnedByYou" => Ok(()),
            result => result.map(drop),
        }
    }

    /// Stores the bytes on a majority of the controllers. Returns their blob and their ETag.
    async fn receive(&self, mut messages: Streaming<UploadAssetRequest>, size: u64) -> Result<(Kept, String), Status> {
        let wrong_size = || Status::invalid_argument("the asset doesn't have the size that its first message names");
        let mut incoming = self.core.blobs.begin().await.map_err(not_stored)?;
        let mut checksum = Md5::new();
        let mut remaining = size;
        while let Some(message) = next_message(&mut messages).await? {
            remaining = remaining.checked_sub(message.data.len() as u64).ok_or_else(wrong_size)?;
            checksum.update(&message.data);
            incoming = incoming.with(message.data.into()).await.map_err(not_stored)?;
        }
        // A cancelled stream ends like a complete one.
        if remaining > 0 {
            return Err(wrong_size());
        }
        let kept = self.core.keep_blob(incoming, None).await.map_err(not_stored)?;
        Ok((kept, format!("\"{}\"", hex::encode(checksum.finalize()))))
    }
}

async fn next_message(messages: &mut Streaming<UploadAssetRequest>) -> Result<Option<UploadAssetRequest>, Status> {
    let message = tokio::time::timeout(MESSAGE_WAIT_MAX, messages.message()).await;
    message.map_err(|_| Status::deadline_exceeded("the client stopped sending the asset"))?
}

fn not_stored(error: impl std::fmt::Display) -> Status {
    Status::failed_precondition(error.to_string())
}

#[tonic::async_trait]
impl Assets for AssetsApi {
    async fn prepare_asset(&self, request: Request<AssetLocation>) -> Result<Response<PrepareAssetResponse>, Status> {
        let caller = guard::caller(&request)?;
        let scope = named_scope(request.metadata(), &self.core.scope)?.unwrap_or_else(|| self.core.scope.clone());
        let (writer, object) = self.admit(&caller, request.get_ref())?;
        let exists = match self.core.host().call(&writer, "s3", "HeadObject", object).await {
            Ok(_) => true,
            Err(ApiError::Aws(error)) if error.name.as_str() == "NoSuchKey" => false,
            Err(ApiError::Aws(error)) if error.name.as_str() == "NoSuchBucket" => {
                self.create_bucket(&caller, &request.get_ref().bucket, &scope.region).await?;
                false
            }
            Err(error) => return Err(error.into()),
        };
        Ok(Response::new(PrepareAssetResponse { exists }))
    }

    async fn upload_asset(
        &self,
        request: Request<Streaming<UploadAssetRequest>>,
    ) -> Result<Response<UploadAssetResponse>, Status> {
        let caller = guard::caller(&request)?;
        let mut messages = request.into_inner();
        let header = next_message(&mut messages).await?;
        let UploadAssetRequest { location, size, .. } =
            header.ok_or_else(|| Status::invalid_argument("the stream has no message"))?;
        let (writer, mut object) = self.admit(&caller, &location.unwrap_or_default())?;
        if size > BLOB_BYTES_MAX {
            return Err(not_stored(BlobError::TooLarge));
        }
        let (kept, etag) = Box::pin(self.receive(messages, size)).await?;
        object["Blobs"] = json!([kept.blob]);
        object["ETag"] = etag.into();
        self.core.host().call(&writer, "s3", "PutObject", object).await?;
        self.core.confirm_blob(kept).await.map_err(not_stored)?;
        Ok(Response::new(UploadAssetResponse {}))
    }
}
