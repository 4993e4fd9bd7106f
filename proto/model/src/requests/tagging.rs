//! TagResource, UntagResource, ListTagsForResource.

use drydock_policy::Arn;
use drydock_proto::ecs::{ListTagsForResourceRequest, TagResourceRequest, UntagResourceRequest};

use super::listed;
use crate::arn::{self, EcsArn, Scope};
use crate::error::AwsError;
use crate::error::Origin::Aws;
use crate::tags;

/// The resource of a tagging operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Taggable {
    /// A resource in one of ECS's tables.
    Row(EcsArn),
    /// The ARN of a gateway, a daemon or a daemon task definition, which services beside ECS store.
    Document(String),
}

/// The refusal of an ARN of nothing that has tags here.
#[must_use]
pub fn not_taggable() -> AwsError {
    AwsError::invalid_parameter(Aws, "The ARN provided is invalid.")
}

/// Refuses an ARN of another region or account.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_scope(scope: &Scope, arn: &EcsArn) -> Result<(), AwsError> {
    if arn.scope.region == scope.region {
        return if arn.scope.account == scope.account { Ok(()) } else { Err(not_taggable()) };
    }
    arn::check_scope(scope, &arn.to_string())
}

/// The refusal of a cluster that was deleted.
#[must_use]
pub fn inactive_cluster() -> AwsError {
    AwsError::invalid_parameter(Aws, "The specified cluster is inactive. Specify an active cluster and try again.")
}

/// TagResource. Returns the resource.
///
/// # Errors
/// `InvalidParameterException`.
pub fn tag_resource(request: &TagResourceRequest) -> Result<Taggable, AwsError> {
    if request.tags.is_empty() {
        return Err(AwsError::invalid_parameter(Aws, "tags cannot be empty."));
    }
    tags::check(&request.tags)?;
    resource(&request.resource_arn)
}

/// UntagResource. Returns the resource.
///
/// # Errors
/// `InvalidParameterException`.
pub fn untag_resource(request: &UntagResourceRequest) -> Result<Taggable, AwsError> {
    listed("tagKeys", &request.tag_keys, 1, tags::TAGS_MAX)?;
    request.tag_keys.iter().try_for_each(|key| tags::check_key(key))?;
    resource(&request.resource_arn)
}

/// ListTagsForResource. Returns the resource.
///
/// # Errors
/// `InvalidParameterException`.
pub fn list_tags_for_resource(request: &ListTagsForResourceRequest) -> Result<Taggable, AwsError> {
    resource(&request.resource_arn)
}

fn resource(arn: &Option<String>) -> Result<Taggable, AwsError> {
    let arn = arn.as_deref().unwrap_or_default();
    if let Some(Arn { service: "ecs", resource: path, .. }) = Arn::parse(arn)
        && ["gateway/", "daemon/", "daemon-task-definition/"].iter().any(|kind| path.starts_with(kind))
    {
        return Ok(Taggable::Document(arn.to_owned()));
    }
    arn.parse().map(Taggable::Row).map_err(|_| match is_short(arn) {
        true => AwsError::invalid_parameter(Aws, "Long arn format must be used for tagging operations"),
        false => not_taggable(),
    })
}

/// Whether it is an ARN as accounts had them before the cluster's name was in it: `service/web`.
fn is_short(arn: &str) -> bool {
    let path = Arn::parse(arn).map_or("", |arn| arn.resource);
    let named = path.split_once('/').filter(|(_, name)| !name.is_empty() && !name.contains('/'));
    named.is_some_and(|(kind, _)| ["service", "task", "container-instance"].contains(&kind))
}
