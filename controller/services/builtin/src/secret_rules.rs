//! The rules of Secrets Manager that only the AWS port applies: stacks and services send no tokens, and a stack's hosted rotation function
//! is never created.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::authorization::Arn;
use drydock_kit::fidelity::STAND_IN_MARK;
use drydock_kit::{AwsError, Query, refused};
use serde_json::Value;

/// Judges a write.
///
/// # Errors
/// AWS's exception.
pub fn judge(query: &Query<'_>, operation: &str, request: &Value) -> Result<(), AwsError> {
    let Some(secret) = request["SecretId"].as_str().or_else(|| request["Name"].as_str()) else { return Ok(()) };
    let has = |field: &str| !request[field].is_null();
    let is_rotation = operation == "RotateSecret";
    // SDKs fill in the token, which becomes the id of the new version.
    if (is_rotation || has("SecretString") || has("SecretBinary")) && !has("ClientRequestToken") {
        let exception = if is_rotation { "InvalidParameterException" } else { "InvalidRequestException" };
        let text = "You must provide a ClientRequestToken value. We recommend a UUID-type value.";
        return Err(refused(Aws, exception, text));
    }
    let function = request["RotationLambdaARN"].as_str().filter(|arn| !arn.contains(STAND_IN_MARK));
    let Some(function) = function else { return Ok(()) };
    let (state, scope) = (query.state, query.scope);
    let is_local = Arn::parse(function).is_some_and(|arn| arn.region == scope.region && arn.account == scope.account);
    if is_local && !state.has_function(scope, function) && state.secret_by_id(scope, secret).is_ok() {
        let text = "Secrets Manager cannot invoke the specified Lambda function. Ensure that the function policy grants access to the \
                    principal secretsmanager.amazonaws.com.";
        return Err(refused(Origin::missing(function), "AccessDeniedException", text));
    }
    Ok(())
}
