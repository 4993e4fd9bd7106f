//! Carries out TagResources and UntagResources, one resource at a time.

use std::collections::BTreeMap;

use drydock_kit::Query;
use drydock_kit::authorization::Permission;
use drydock_kit::taggable::Change;
use drydock_model::error::AwsError;
use drydock_proto::json::WireEnum as _;
use drydock_requests::Request;
use drydock_requests::entrance::{self, Audience};
use drydock_services::ALL;
use drydock_tagging::changes;
use drydock_tagging::proto::resourcegroupstaggingapi::{
    ErrorCode, FailureInfo, TagResourcesInput, TagResourcesOutput, UntagResourcesInput, UntagResourcesOutput,
};
use prost::Message as _;

use crate::host::answers::{Answer, unexpected};
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Client, Hooks, Host};

pub(super) struct Tagging;

#[tonic::async_trait]
impl Hooks for Tagging {
    fn packages(&self) -> &'static [&'static str] {
        &["resourcegroupstaggingapi"]
    }

    async fn serve_write(&self, host: &dyn Host, request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        let caller = client.caller;
        let encoded = if let Some(input) = request.message::<TagResourcesInput>() {
            let failures = change_all(host, caller, &input.resource_arn_list, Change::Add(&input.tags)).await?;
            TagResourcesOutput { failed_resources_map: failures }.encode_to_vec()
        } else if let Some(input) = request.message::<UntagResourcesInput>() {
            let failures = change_all(host, caller, &input.resource_arn_list, Change::Remove(&input.tag_keys)).await?;
            UntagResourcesOutput { failed_resources_map: failures }.encode_to_vec()
        } else {
            return Err(unexpected(request.operation()));
        };
        Ok(host.answer(request.decode_response(&encoded).map_err(|_| unexpected(request.operation()))?))
    }
}

/// Returns the refusals, by ARN. Any other error fails the whole request, which is safe to repeat.
async fn change_all(
    host: &dyn Host,
    caller: &Caller,
    arns: &[String],
    change: Change<'_>,
) -> Result<BTreeMap<String, FailureInfo>, ApiError> {
    changes::check(change, arns)?;
    let mut failures = BTreeMap::new();
    for arn in arns {
        let refusal = match change_one(host, caller, arn, change).await {
            Ok(()) => continue,
            Err(ApiError::Aws(refusal)) => refusal,
            Err(error) => return Err(error),
        };
        let error_code = ErrorCode::number(refusal.name.as_str()).or(Some(ErrorCode::InvalidParameterException.into()));
        failures.insert(
            arn.clone(),
            FailureInfo { status_code: Some(400), error_code, error_message: Some(refusal.message) },
        );
    }
    Ok(failures)
}

/// As on AWS, the caller also needs the permission of the resource's own service.
async fn change_one(host: &dyn Host, caller: &Caller, arn: &str, change: Change<'_>) -> Result<(), ApiError> {
    // A write that replaces all tags must start from the latest tags.
    let version = host.read_strong().await?;
    let call = changes::call(&Query::new(&version.state, &caller.scope), arn, change)?;
    let scope = if call.is_at_home { host.home() } else { &caller.scope };
    let mut caller = Caller { scope: scope.clone(), ..caller.clone() };
    // The Tagging API's own action has no resource, but the audit trail should say what has changed.
    arn.clone_into(&mut caller.origin.resource);
    host.authorize(&caller, &Permission::of(&version.state, scope, call.package, call.operation, &call.fields))?;
    if call.changes_nothing {
        return Ok(());
    }
    let document = call.fields.to_string();
    let request = entrance::read(&ALL, Audience::Aws, call.package, call.operation, document.as_bytes())
        .map_err(AwsError::from)?;
    host.write(request, &caller).await.map(drop)
}
