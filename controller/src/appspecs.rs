//! Reads the AppSpec of a CreateDeployment whose revision is an object of the cluster's own S3.

use drydock_codedeploy::proto::codedeploy::{
    AppSpecContent, BundleType, CreateDeploymentInput, RevisionLocationType, S3Location,
};
use drydock_model::error::{AwsError, ExceptionName};
use drydock_requests::{Request, answer};
use drydock_services::ALL;
use drydock_storage::blobs::Blob;
use futures_util::TryStreamExt as _;
use serde_json::{Value, json};

use crate::api::errors::ApiError;
use crate::blobs::BlobError;
use crate::core::Core;

/// A larger object is refused unread. The state has a lower limit for the text.
const OBJECT_BYTES_MAX: u64 = 1_024 * 1_024;

fn invalid(text: String) -> ApiError {
    AwsError::new(ExceptionName::Own("InvalidRevisionException"), text).into()
}

impl Core {
    /// The request with the text of its revision in `appSpecContent`; `None` if it has no revision in S3.
    pub(crate) async fn with_appspec(&self, request: &Request) -> Result<Option<Request>, ApiError> {
        let Some(mut asked) = request.message::<CreateDeploymentInput>().map(|_| request.clone()) else {
            return Ok(None);
        };
        let revision = asked.message_mut::<CreateDeploymentInput>().and_then(|asked| asked.revision.as_mut());
        let Some(revision) = revision.filter(|one| one.revision_type() == RevisionLocationType::S3) else {
            return Ok(None);
        };
        let content = Some(self.read_appspec(&revision.s3_location.clone().unwrap_or_default()).await?);
        revision.app_spec_content = Some(AppSpecContent { content, sha256: None });
        Ok(Some(asked))
    }

    async fn read_appspec(&self, location: &S3Location) -> Result<String, ApiError> {
        let name = format!("s3://{}/{}", location.bucket(), location.key());
        if !matches!(location.bundle_type(), BundleType::Yaml | BundleType::Json) {
            return Err(invalid("The bundleType of a revision for ECS must be YAML or JSON.".to_owned()));
        }
        let mut members = json!({ "Bucket": location.bucket(), "Key": location.key() });
        if let Some(version) = &location.version {
            members["VersionId"] = json!(version);
        }
        let get = Request::by_name(&ALL, "s3", "GetObject", &members)?;
        let version = self.read_strong().await?;
        let found = answer::read(&version.state, &self.scope, version.state.now(), &get, None);
        let found = found.map_err(|error| invalid(format!("The revision {name} can't be read: {error}")))?;
        let object: Value =
            found.to_json().ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default();
        let etag = object["ETag"].as_str().unwrap_or_default().trim_matches('"');
        if location.e_tag.as_ref().is_some_and(|asked| asked.trim_matches('"') != etag) {
            return Err(invalid(format!("The revision {name} has another ETag.")));
        }
        let blobs: Vec<Blob> = serde_json::from_value(object["Blobs"].clone()).unwrap_or_default();
        let size = blobs.iter().map(|blob| blob.size).sum();
        if size > OBJECT_BYTES_MAX {
            return Err(invalid(format!("The revision {name} is too large for an AppSpec.")));
        }
        let unread = |error: BlobError| ApiError::Unavailable(error.to_string());
        let parts = self.read_blobs(&blobs, 0..size).await.map_err(unread)?;
        let parts: Vec<_> = parts.try_collect().await.map_err(unread)?;
        String::from_utf8(parts.concat()).map_err(|_| invalid(format!("The revision {name} isn't in UTF-8.")))
    }
}
