//! Checks the resource policies, rotation rules and replicas of secrets before they enter the log.

use drydock_policy::{Document, Element, Statement};
use drydock_proto::secretsmanager as sm;

use super::secrets::refused;
use crate::error::Origin::{Aws, Gap};
use crate::error::{AwsError, ExceptionName};

/// Characters of a resource policy, as on AWS.
const POLICY_CHARS_MAX: usize = 20_480;
/// Characters of an ARN, a key's id or a policy's name.
const ID_CHARS_MAX: usize = 2_048;
/// Bytes of all the settings of a rotation, as JSON.
const ROTATION_BYTES_MAX: usize = 16_384;
/// Days between two rotations, as on AWS.
const ROTATION_DAYS: std::ops::RangeInclusive<i64> = 1..=1_000;

/// PutResourcePolicy.
///
/// # Errors
/// `MalformedPolicyDocumentException`, `PublicPolicyException`, `InvalidParameterException`.
pub fn put_resource_policy(request: &sm::PutResourcePolicyRequest) -> Result<(), AwsError> {
    check_length("PolicyName", request.policy_name(), ID_CHARS_MAX)?;
    if is_public(request.resource_policy())? && request.block_public_policy() {
        let text = "The BlockPublicPolicy parameter is set to true, and the resource policy did not prevent broad access to the secret.";
        return Err(AwsError::new(Aws, ExceptionName::Own("PublicPolicyException"), text));
    }
    Ok(())
}

/// ValidateResourcePolicy, without a look at the secret.
///
/// # Errors
/// `MalformedPolicyDocumentException`, `InvalidParameterException`.
pub fn validate_resource_policy(policy: &str) -> Result<sm::ValidateResourcePolicyResponse, AwsError> {
    let broad_access = is_public(policy)?.then(|| sm::ValidationErrorsEntry {
        check_name: Some("BlockPublicPolicy".to_owned()),
        error_message: Some("The resource policy did not prevent broad access to the secret.".to_owned()),
    });
    Ok(sm::ValidateResourcePolicyResponse {
        policy_validation_passed: Some(broad_access.is_none()),
        validation_errors: Vec::from_iter(broad_access),
    })
}

/// Whether a resource policy opens the secret to everybody. It fails for a text that isn't a resource policy.
fn is_public(policy: &str) -> Result<bool, AwsError> {
    check_length("ResourcePolicy", policy, POLICY_CHARS_MAX)?;
    let malformed = || {
        AwsError::new(
            Aws,
            ExceptionName::Own("MalformedPolicyDocumentException"),
            "This resource policy contains a syntax error.",
        )
    };
    let document = Document::parse(policy).map_err(|_| malformed())?;
    let statements = document.statements().map_err(|_| malformed())?;
    let is_complete = |statement: &Statement| statement.has(Element::Principal) && statement.effect().is_some();
    if statements.is_empty() || !statements.iter().all(is_complete) {
        return Err(malformed());
    }
    Ok(statements.iter().any(Statement::is_open_to_everybody))
}

/// RotateSecret.
///
/// # Errors
/// `InvalidParameterException`; `InvalidRequestException` for a request that only asks for a new value, which it wouldn't get.
pub fn rotate_secret(request: &sm::RotateSecretRequest) -> Result<(), AwsError> {
    if request.rotation_rules.is_none() && request.rotation_lambda_arn.is_none() {
        return Err(refused(
            Gap,
            "Drydock stores the settings of a rotation, but rotates no secret. Use PutSecretValue.",
        ));
    }
    if crate::wire::json_len(request)? > ROTATION_BYTES_MAX {
        let text = format!("The settings of a rotation can have at most {ROTATION_BYTES_MAX} bytes.");
        return Err(AwsError::invalid_parameter(Gap, text));
    }
    let Some(rules) = &request.rotation_rules else { return Ok(()) };
    let problem = match (rules.automatically_after_days, rules.schedule_expression.as_deref()) {
        (Some(_), Some(_)) => "You cannot specify both AutomaticallyAfterDays and ScheduleExpression.",
        (Some(days), None) if !ROTATION_DAYS.contains(&days) => "AutomaticallyAfterDays must be between 1 and 1000.",
        (None, Some(schedule)) if !schedule.starts_with("rate(") && !schedule.starts_with("cron(") => {
            "ScheduleExpression must be a rate() or a cron() expression."
        }
        _ => return Ok(()),
    };
    Err(AwsError::invalid_parameter(Aws, problem))
}

/// Bounds the ids of the replicas' keys.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_replica_keys(replicas: &[sm::ReplicaRegionType]) -> Result<(), AwsError> {
    replicas.iter().try_for_each(|replica| check_length("KmsKeyId", replica.kms_key_id(), ID_CHARS_MAX))
}

fn check_length(field: &str, value: &str, max: usize) -> Result<(), AwsError> {
    if value.chars().count() > max {
        return Err(AwsError::invalid_parameter(Aws, format!("{field} can have at most {max} characters.")));
    }
    Ok(())
}
