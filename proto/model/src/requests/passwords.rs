//! Generates the passwords of GetRandomPassword and of CloudFormation's `GenerateSecretString`.

use drydock_proto::secretsmanager::GetRandomPasswordRequest;

use crate::error::AwsError;
use crate::error::Origin::Aws;

/// Characters of a password, as on AWS.
const LENGTH_DEFAULT: i64 = 32;
const LENGTH_MAX: usize = 4_096;

/// A password that meets a request.
///
/// # Errors
/// `InvalidParameterException` if no password does; those of `random`.
pub fn generate(
    request: &GetRandomPasswordRequest,
    random: &dyn Fn() -> Result<u64, AwsError>,
) -> Result<String, AwsError> {
    let classes = character_classes(request);
    let mut alphabet = classes.concat();
    alphabet.extend(request.include_space().then_some(' '));
    let required = if request.require_each_included_type == Some(false) { Vec::new() } else { classes };
    let length = usize::try_from(request.password_length.unwrap_or(LENGTH_DEFAULT)).ok();
    let length = length.filter(|length| !alphabet.is_empty() && (required.len().max(1)..=LENGTH_MAX).contains(length));
    let length = length
        .ok_or_else(|| AwsError::invalid_parameter(Aws, "No password can have this length and these characters."))?;
    let below = |bound: usize| random().map(|number| usize::try_from(number % bound as u64).unwrap_or_default());
    let mut password = Vec::new();
    for class in required.iter().chain(std::iter::repeat(&alphabet)).take(length) {
        password.insert(below(password.len() + 1)?, class[below(class.len())?]);
    }
    Ok(password.into_iter().collect())
}

/// The allowed characters of each class that has any.
fn character_classes(request: &GetRandomPasswordRequest) -> Vec<Vec<char>> {
    let class = |is_excluded: bool, is_member: fn(&char) -> bool| -> Vec<char> {
        let members = ('!'..='~').filter(is_member);
        members.filter(|character| !is_excluded && !request.exclude_characters().contains(*character)).collect()
    };
    let classes = [
        class(request.exclude_lowercase(), char::is_ascii_lowercase),
        class(request.exclude_uppercase(), char::is_ascii_uppercase),
        class(request.exclude_numbers(), char::is_ascii_digit),
        class(request.exclude_punctuation(), char::is_ascii_punctuation),
    ];
    classes.into_iter().filter(|class| !class.is_empty()).collect()
}
