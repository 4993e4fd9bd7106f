//! Reads the AppSpec of a CreateDeployment whose revision is an object of the cluster's own S3.

use drydock_codedeploy::proto::codedeploy::{
    AppSpecContent, BundleType, CreateDeploymentInput, RevisionLocationType, S3Location,
};
use drydock_model::error::Origin::Aws;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_requests::Request;
use serde_json::json;

use crate::Host;
use crate::host::errors::ApiError;
use crate::storage::objects::{GetObject, read_text};

fn invalid(text: String) -> ApiError {
    AwsError::new(Aws, ExceptionName::Own("InvalidRevisionException"), text).into()
}

/// The request with the text of its revision in `appSpecContent`; `None` if it has no revision in S3.
pub(super) async fn with_appspec(host: &dyn Host, request: &Request) -> Result<Option<Request>, ApiError> {
    let Some(mut asked) = request.message::<CreateDeploymentInput>().map(|_| request.clone()) else {
        return Ok(None);
    };
    let revision = asked.message_mut::<CreateDeploymentInput>().and_then(|asked| asked.revision.as_mut());
    let Some(revision) = revision.filter(|one| one.revision_type() == RevisionLocationType::S3) else {
        return Ok(None);
    };
    let content = Some(read_appspec(host, &revision.s3_location.clone().unwrap_or_default()).await?);
    revision.app_spec_content = Some(AppSpecContent { content, sha256: None });
    Ok(Some(asked))
}

async fn read_appspec(host: &dyn Host, location: &S3Location) -> Result<String, ApiError> {
    let name = format!("s3://{}/{}", location.bucket(), location.key());
    if !matches!(location.bundle_type(), BundleType::Yaml | BundleType::Json) {
        return Err(invalid("The bundleType of a revision for ECS must be YAML or JSON.".to_owned()));
    }
    let object = GetObject { bucket: location.bucket(), key: location.key(), version_id: location.version.as_deref() };
    let unreadable = |problem: String| invalid(format!("The revision {name} {problem}"));
    let (text, etag) = read_text(host, &json!(object), unreadable).await?;
    if location.e_tag.as_ref().is_some_and(|asked| asked.trim_matches('"') != etag) {
        return Err(invalid(format!("The revision {name} has another ETag.")));
    }
    Ok(text)
}
