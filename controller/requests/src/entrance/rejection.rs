//! AWS's words for a request that doesn't fit its model.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::{AwsError, ExceptionName, Misfit, refused};
use drydock_model::reasons::Misreading;

use super::serialization::wrong_type;
use crate::JsonError;

/// Why the entrance refuses a request.
#[derive(Debug)]
pub struct Rejection {
    /// As AWS words it.
    pub error: AwsError,
    /// The path of the wrong field if AWS's text doesn't name it, or an empty text.
    pub member: Box<str>,
}

impl From<AwsError> for Rejection {
    fn from(error: AwsError) -> Self {
        Self { error, member: Box::default() }
    }
}

/// For callers that have no header in which to name the field.
impl From<Rejection> for AwsError {
    fn from(Rejection { error, member }: Rejection) -> Self {
        if member.is_empty() {
            error
        } else {
            let path = member.replace(['.', '['], "/").replace(']', "");
            Self::new(error.origin, error.name, format!("{member:.200}: {}", error.message)).at(path)
        }
    }
}

impl Rejection {
    /// For a request with a generated type. `invalid` is the service's exception for a wrong value.
    #[must_use]
    pub fn malformed(error: &JsonError, invalid: ExceptionName) -> Self {
        Self::unlike(error.inner().to_string(), error.path().to_string(), invalid)
    }

    /// For a request that has no generated type.
    #[must_use]
    pub fn misfit(misfit: Misfit, invalid: ExceptionName) -> Self {
        if misfit.text != Misfit::MISSING {
            return Self::unlike(misfit.text, misfit.path, invalid);
        }
        let text = format!(
            "1 validation error detected: Value null at '{}' failed to satisfy constraint: Member must not be null",
            member(&misfit.path)
        );
        AwsError::new(Aws, invalid, text).into()
    }

    /// `text` is what serde says of the member at `path`.
    fn unlike(text: String, path: String, invalid: ExceptionName) -> Self {
        if let Some(Misreading::UnknownValue { given: value, known: set }) = Misreading::of(&text) {
            if set == "memberOf" {
                // The constraints of task definitions, for which ECS has words of its own.
                return AwsError::client(Gap, format!("constraint.type '{value}' is not supported.")).into();
            }
            let text = format!(
                "1 validation error detected: Value '{value}' at '{}' failed to satisfy constraint: Member must satisfy enum \
                 value set: [{set}]",
                member(&path)
            );
            return AwsError::new(Gap, invalid, text).into();
        }
        let text = wrong_type(&text, &path).unwrap_or(text);
        let path = if path == "." { String::new() } else { path };
        Self { member: path.into(), error: refused(Gap, "SerializationException", text) }
    }
}

/// AWS counts members of lists from 1: `containerDefinitions.2.member.name`. They begin with small letters there, also those that don't in
/// requests.
fn member(path: &str) -> String {
    let mut out = String::new();
    for part in path.split(['.', '[']).filter(|part| !part.is_empty()) {
        out.push_str(if out.is_empty() { "" } else { "." });
        match part.strip_suffix(']').and_then(|number| number.parse::<u64>().ok()) {
            Some(number) => out.push_str(&format!("{}.member", number + 1)),
            None => {
                let mut letters = part.chars();
                out.extend(letters.next().map(|first| first.to_ascii_lowercase()));
                out.push_str(letters.as_str());
            }
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::member;

    #[test]
    fn members_are_named_as_aws_names_them() {
        assert_eq!(member("launchType"), "launchType");
        assert_eq!(member("HealthCheckProtocol"), "healthCheckProtocol");
        assert_eq!(
            member("containerDefinitions[1].portMappings[0].protocol"),
            "containerDefinitions.2.member.portMappings.1.member.protocol"
        );
    }
}
