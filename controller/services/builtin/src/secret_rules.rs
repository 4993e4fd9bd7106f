//! The requests to Secrets Manager that AWS refuses, and that a release has accepted. Only the AWS port judges them: stacks and services
//! send no tokens, and a stack's hosted rotation function is never created.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::authorization::Arn;
use drydock_kit::{AwsError, Query, Restriction, refused};
use serde_json::Value;

const OF_SECRET: Restriction = Restriction {
    resource_type: "AWS::SecretsManager::Secret",
    stands: |query, id| query.state.secret_by_id(query.scope, id).is_ok(),
    ..Restriction::OF_SHELL
};
pub(crate) static TOKEN: Restriction = Restriction { name: "secretsmanager-token", ..OF_SECRET };
pub(crate) static ROTATION_FUNCTION: Restriction =
    Restriction { name: "secretsmanager-rotation-function", ..OF_SECRET };

/// A rule that a request breaks.
pub struct Breach<'a> {
    /// The rule.
    pub restriction: &'static Restriction,
    /// The name or ARN of the request's secret.
    pub secret: &'a str,
    /// AWS's exception.
    pub error: AwsError,
}

/// The first rule that a write breaks, if there is one.
#[must_use]
pub fn judge<'a>(query: &Query<'_>, operation: &str, request: &'a Value) -> Option<Breach<'a>> {
    let secret = request["SecretId"].as_str().or_else(|| request["Name"].as_str())?;
    let has = |field: &str| !request[field].is_null();
    let is_rotation = operation == "RotateSecret";
    // SDKs fill in the token, which becomes the id of the new version.
    if (is_rotation || has("SecretString") || has("SecretBinary")) && !has("ClientRequestToken") {
        let exception = if is_rotation { "InvalidParameterException" } else { "InvalidRequestException" };
        let text = "You must provide a ClientRequestToken value. We recommend a UUID-type value.";
        return Some(Breach { restriction: &TOKEN, secret, error: refused(Aws, exception, text) });
    }
    let function = request["RotationLambdaARN"].as_str()?;
    let (state, scope) = (query.state, query.scope);
    let is_local = Arn::parse(function).is_some_and(|arn| arn.region == scope.region && arn.account == scope.account);
    (is_local && !state.has_function(scope, function) && state.secret_by_id(scope, secret).is_ok()).then(|| {
        let text = "Secrets Manager cannot invoke the specified Lambda function. Ensure that the function policy grants access to the \
                    principal secretsmanager.amazonaws.com.";
        let error = refused(Origin::missing(function), "AccessDeniedException", text);
        Breach { restriction: &ROTATION_FUNCTION, secret, error }
    })
}
