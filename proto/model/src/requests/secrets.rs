//! Requests of Secrets Manager: names, ARNs, bounds. The texts are AWS's where they are known. What a secret holds is bounded
//! by [`value`], which is the last that sees it in the clear on its way into the log.

use drydock_proto::secretsmanager as sm;

use crate::arn::{Scope, partition};
use crate::error::Origin::{self, Aws, Gap};
use crate::error::{AwsError, ExceptionName};
use crate::pagination::Page;
use crate::tags;

/// Bytes of a secret's value.
pub const VALUE_BYTES_MAX: usize = 65_536;
/// Staging labels of one version.
pub const STAGES_MAX: usize = 20;
/// Characters of a name.
const NAME_CHARS_MAX: usize = 512;
/// Characters of a description.
const DESCRIPTION_CHARS_MAX: usize = 2_048;
/// Characters of the type of a secret that another vendor rotates.
const TYPE_CHARS_MAX: usize = 256;
/// Characters of a version's id.
const VERSION_CHARS: std::ops::RangeInclusive<usize> = 32..=64;
/// Characters of a staging label.
const STAGE_CHARS_MAX: usize = 256;
/// Letters and digits that AWS puts behind a name in an ARN.
pub const SUFFIX_CHARS: usize = 6;
/// Days between DeleteSecret and the end: the default, the least, the most.
const WINDOW_DAYS: (i64, i64, i64) = (30, 7, 30);
/// The largest page of every list.
const PAGE_MAX: usize = 100;
/// Secrets that one BatchGetSecretValue reads. A longer list or a larger page is refused.
pub const BATCH_MAX: u8 = 20;

/// The staging label of the version that is in use.
pub const CURRENT: &str = "AWSCURRENT";
/// That of the one before it.
pub const PREVIOUS: &str = "AWSPREVIOUS";
/// That of the version which a rotation is preparing.
pub const PENDING: &str = "AWSPENDING";

fn invalid(origin: Origin, text: impl Into<String>) -> AwsError {
    AwsError::invalid_parameter(origin, text)
}

/// `ResourceNotFoundException` "Secrets Manager can't find the specified secret."
#[must_use]
pub fn not_found(id: &str) -> AwsError {
    AwsError::new(
        Origin::missing(id),
        ExceptionName::ResourceNotFound,
        "Secrets Manager can't find the specified secret.",
    )
}

/// `InvalidRequestException`.
#[must_use]
pub fn refused(origin: Origin, text: impl Into<String>) -> AwsError {
    AwsError::new(origin, ExceptionName::InvalidRequest, text)
}

/// The ARN of a secret.
#[must_use]
pub fn arn(scope: &Scope, name: &str, suffix: &str) -> String {
    let Scope { region, account } = scope;
    format!("arn:{}:secretsmanager:{region}:{account}:secret:{name}-{suffix}", partition(region))
}

/// The names that a SecretId may mean, the likelier one first: a name is meant as it is, an ARN may lack the six characters
/// behind the name.
///
/// # Errors
/// `ResourceNotFoundException`: it is of another region or account, where there is nothing. `InvalidParameterException`: it
/// is empty or too long.
pub fn names<'a>(id: &'a str, scope: &Scope) -> Result<Vec<&'a str>, AwsError> {
    if id.is_empty() || id.len() > NAME_CHARS_MAX * 4 {
        return Err(invalid(Aws, "Invalid secret id: give the name or the ARN of a secret."));
    }
    if !id.starts_with("arn:") {
        return Ok(vec![id]);
    }
    let parts: Vec<&str> = id.splitn(7, ':').collect();
    let [_, _, "secretsmanager", region, account, "secret", name] = parts.as_slice() else {
        return Err(invalid(Aws, "Invalid secret id: it isn't the ARN of a secret."));
    };
    if (*region, *account) != (scope.region.as_str(), scope.account.as_str()) {
        return Err(not_found(id));
    }
    let whole = name.rsplit_once('-').filter(|(_, suffix)| suffix.len() == SUFFIX_CHARS);
    Ok(whole.map(|(name, _)| name).into_iter().chain([*name]).collect())
}

fn is_spelled_as_name(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-/_+=.@!".contains(&byte))
}

fn invalid_name() -> AwsError {
    AwsError::validation(
        Aws,
        "Invalid name. Must be a valid name containing alphanumeric characters, or any of the following: -/_+=.@!",
    )
}

/// Checks the characters of a client's SecretId.
///
/// # Errors
/// `ValidationException` if it can be neither a name nor an ARN.
pub fn check_id(id: &str) -> Result<(), AwsError> {
    if id.starts_with("arn:") || is_spelled_as_name(id) { Ok(()) } else { Err(invalid_name()) }
}

/// CreateSecret, without a look at its value.
///
/// # Errors
/// Secrets Manager's exceptions; `InvalidRequestException` for a replica of another account's secret.
pub fn create_secret(request: &sm::CreateSecretRequest) -> Result<(), AwsError> {
    let name = request.name.as_deref().unwrap_or_default();
    if name.is_empty() || name.len() > NAME_CHARS_MAX || !is_spelled_as_name(name) {
        return Err(invalid_name());
    }
    if request.cross_account_primary_arn.as_deref().is_some_and(|arn| !arn.is_empty()) {
        return Err(refused(Gap, "Replication isn't supported: a secret of another account isn't here."));
    }
    super::secret_settings::check_replica_keys(&request.add_replica_regions)?;
    check_kind(request.r#type.as_deref())?;
    check_description(request.description.as_deref())?;
    check_token(request.client_request_token.as_deref())?;
    check_tags(&request.tags)
}

/// PutSecretValue, without a look at its value.
///
/// # Errors
/// `InvalidParameterException`.
pub fn put_secret_value(request: &sm::PutSecretValueRequest) -> Result<(), AwsError> {
    if request.version_stages.len() > STAGES_MAX {
        return Err(invalid(Aws, format!("A version can have at most {STAGES_MAX} staging labels.")));
    }
    request.version_stages.iter().try_for_each(|stage| check_stage(stage))?;
    check_token(request.client_request_token.as_deref())
}

/// UpdateSecret, without a look at its value.
///
/// # Errors
/// `InvalidParameterException`, `InvalidRequestException`.
pub fn update_secret(request: &sm::UpdateSecretRequest) -> Result<(), AwsError> {
    check_kind(request.r#type.as_deref())?;
    check_description(request.description.as_deref())?;
    check_token(request.client_request_token.as_deref())
}

/// BatchGetSecretValue.
///
/// # Errors
/// `InvalidParameterException`, `ValidationException`.
pub fn batch_get_secret_value(request: &sm::BatchGetSecretValueRequest) -> Result<(), AwsError> {
    if request.secret_id_list.is_empty() == request.filters.is_empty() {
        return Err(invalid(Aws, "Either 'SecretIdList' or 'Filters' must be provided, but not both."));
    }
    if request.max_results.is_some() && request.filters.is_empty() {
        return Err(invalid(Aws, "'Filters' must also be specified when 'MaxResults' is provided."));
    }
    let is_page_wrong = request.max_results.is_some_and(|size| !(1..=BATCH_MAX.into()).contains(&size));
    if is_page_wrong || request.secret_id_list.len() > BATCH_MAX.into() {
        return Err(AwsError::validation(Aws, format!("A batch has 1 to {BATCH_MAX} secrets.")));
    }
    Ok(())
}

fn check_kind(kind: Option<&str>) -> Result<(), AwsError> {
    if kind.is_some_and(|kind| kind.len() > TYPE_CHARS_MAX) {
        return Err(invalid(Aws, format!("A type can have at most {TYPE_CHARS_MAX} characters.")));
    }
    Ok(())
}

fn check_description(text: Option<&str>) -> Result<(), AwsError> {
    if text.is_some_and(|text| text.chars().count() > DESCRIPTION_CHARS_MAX) {
        return Err(invalid(Aws, format!("A description can have at most {DESCRIPTION_CHARS_MAX} characters.")));
    }
    Ok(())
}

fn check_token(token: Option<&str>) -> Result<(), AwsError> {
    match token {
        Some(token) if !VERSION_CHARS.contains(&token.len()) || !token.bytes().all(|b| b.is_ascii_graphic()) => {
            Err(invalid(Aws, "ClientRequestToken must be 32-64 characters long."))
        }
        _ => Ok(()),
    }
}

/// Checks a staging label.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_stage(stage: &str) -> Result<(), AwsError> {
    if stage.is_empty() || stage.chars().count() > STAGE_CHARS_MAX {
        return Err(invalid(Aws, format!("A staging label has 1 to {STAGE_CHARS_MAX} characters.")));
    }
    Ok(())
}

/// The value that a request has, with whether it is binary; `None` where it has none.
///
/// # Errors
/// `InvalidParameterException`: it has two, or one that is empty or too large. Never with the value.
pub fn value(text: Option<String>, binary: Option<Vec<u8>>) -> Result<Option<(Vec<u8>, bool)>, AwsError> {
    let found = match (text, binary) {
        (None, None) => return Ok(None),
        (Some(_), Some(_)) => {
            return Err(invalid(
                Aws,
                "You can't specify both a binary secret value and a string secret value in the same secret.",
            ));
        }
        (Some(text), None) => (text.into_bytes(), false),
        (None, Some(bytes)) => (bytes, true),
    };
    if found.0.is_empty() || found.0.len() > VALUE_BYTES_MAX {
        return Err(invalid(Aws, format!("A secret value has 1 to {VALUE_BYTES_MAX} bytes.")));
    }
    Ok(Some(found))
}

/// How many days a secret can still be restored; `None` where it goes at once.
///
/// # Errors
/// `InvalidParameterException`.
pub fn delete_secret(request: &sm::DeleteSecretRequest) -> Result<Option<u64>, AwsError> {
    let (default, least, most) = WINDOW_DAYS;
    match (request.force_delete_without_recovery(), request.recovery_window_in_days) {
        (true, Some(_)) => {
            Err(invalid(Aws, "You can't use ForceDeleteWithoutRecovery in conjunction with RecoveryWindowInDays."))
        }
        (true, None) => Ok(None),
        (false, Some(days)) if !(least..=most).contains(&days) => Err(invalid(
            Aws,
            format!("The RecoveryWindowInDays value must be between {least} and {most} days (inclusive)."),
        )),
        (false, days) => Ok(u64::try_from(days.unwrap_or(default)).ok()),
    }
}

/// Checks tags as ECS's are checked: the bounds are the same.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_tags(given: &[sm::Tag]) -> Result<(), AwsError> {
    let as_ecs = |tag: &sm::Tag| drydock_proto::ecs::Tag { key: tag.key.clone(), value: tag.value.clone() };
    tags::check(&given.iter().map(as_ecs).collect::<Vec<_>>())
}

/// The page of a list whose request is `filters`, without its token.
///
/// # Errors
/// `InvalidParameterException` for a MaxResults that is out of bounds; `InvalidNextTokenException`.
pub fn page<R: serde::Serialize>(
    operation: &str,
    filters: &R,
    (token, max_results): (Option<String>, Option<i32>),
) -> Result<Page, AwsError> {
    let list = serde_json::to_string(filters).map_err(|error| invalid(Aws, error.to_string()))?;
    let list = format!("{operation} {list}");
    Page::new(list.clone(), None, max_results, PAGE_MAX, PAGE_MAX)?;
    Page::new(list, token.as_deref(), max_results, PAGE_MAX, PAGE_MAX)
        .map_err(|_| AwsError::new(Aws, ExceptionName::InvalidNextTokenException, "The NextToken value is invalid."))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_proto::secretsmanager::{CreateSecretRequest, DeleteSecretRequest};

    use super::{VALUE_BYTES_MAX, create_secret, delete_secret, names, value};
    use crate::arn::Scope;

    #[test]
    fn secrets_are_named_in_many_ways() {
        let scope = Scope { region: "us-east-1".into(), account: "000000000000".into() };
        let table: &[(&str, &[&str])] = &[
            ("prod/db", &["prod/db"]),
            ("arn:aws:secretsmanager:us-east-1:000000000000:secret:prod/db-AbCdEf", &["prod/db", "prod/db-AbCdEf"]),
            ("arn:aws:secretsmanager:us-east-1:000000000000:secret:prod/db", &["prod/db"]),
        ];
        for (id, expected) in table {
            assert_eq!(names(id, &scope).unwrap(), *expected, "{id}");
        }
        for (id, exception) in [
            ("", "InvalidParameterException"),
            ("arn:aws:ssm:us-east-1:000000000000:parameter/x", "InvalidParameterException"),
            ("arn:aws:secretsmanager:eu-west-1:000000000000:secret:db-AbCdEf", "ResourceNotFoundException"),
        ] {
            assert_eq!(names(id, &scope).unwrap_err().name.as_str(), exception, "{id}");
        }
    }

    #[test]
    fn what_is_wrong_with_a_secret_is_said() {
        let create = |name: &str| CreateSecretRequest { name: Some(name.to_owned()), ..CreateSecretRequest::default() };
        assert_eq!(create_secret(&create("prod/db")), Ok(()));
        for (request, part) in [
            (create("a b"), "Invalid name."),
            (create(""), "Invalid name."),
            (CreateSecretRequest { client_request_token: Some("short".into()), ..create("x") }, "32-64 characters"),
            (CreateSecretRequest { r#type: Some("V".repeat(257)), ..create("x") }, "at most 256"),
            (
                CreateSecretRequest { cross_account_primary_arn: Some("arn".into()), ..create("x") },
                "Replication isn't supported",
            ),
        ] {
            let error = create_secret(&request).unwrap_err();
            assert!(error.message.contains(part), "{part}: {error}");
        }
    }

    #[test]
    fn values_are_text_or_bytes_and_bounded() {
        assert_eq!(value(None, None), Ok(None));
        assert_eq!(value(Some("a".into()), None), Ok(Some((b"a".to_vec(), false))));
        assert_eq!(value(None, Some(vec![7])), Ok(Some((vec![7], true))));
        for (text, binary) in [
            (Some("a".to_owned()), Some(vec![7])),
            (Some(String::new()), None),
            (Some("a".repeat(VALUE_BYTES_MAX + 1)), None),
        ] {
            value(text, binary).unwrap_err();
        }
    }

    #[test]
    fn a_recovery_window_has_7_to_30_days() {
        let delete = |window: Option<i64>, force: Option<bool>| {
            delete_secret(&DeleteSecretRequest {
                recovery_window_in_days: window,
                force_delete_without_recovery: force,
                ..DeleteSecretRequest::default()
            })
        };
        assert_eq!(delete(None, None), Ok(Some(30)));
        assert_eq!(delete(Some(7), Some(false)), Ok(Some(7)));
        assert_eq!(delete(None, Some(true)), Ok(None));
        for (window, force) in [(Some(6), None), (Some(31), None), (Some(7), Some(true))] {
            delete(window, force).unwrap_err();
        }
    }
}
