//! Requests of Systems Manager's parameter store: names and references, bounds, filters. The texts are AWS's where they are
//! known. Values are bounded here and nowhere else looked at: whoever has one in the clear calls [`check_value`].

use drydock_proto::ssm;

use crate::arn::{Scope, partition};
use crate::error::Origin::{self, Aws, Gap};
use crate::error::{AwsError, ExceptionName};
use crate::pagination::Page;
use crate::{tags, wire};

/// Bytes of a value in the standard tier.
pub const STANDARD_BYTES_MAX: usize = 4_096;
/// Bytes of a value in the advanced tier.
pub const ADVANCED_BYTES_MAX: usize = 8_192;
/// Characters of a name.
const NAME_CHARS_MAX: usize = 1_011;
/// Parts of a name.
const LEVELS_MAX: usize = 15;
/// Characters of a description and of a pattern.
const TEXT_CHARS_MAX: usize = 1_024;
/// Characters of a parameter's policies.
const POLICIES_CHARS_MAX: usize = 4_096;
const POLICY_TYPES: [&str; 3] = ["Expiration", "ExpirationNotification", "NoChangeNotification"];
/// Names in one request.
const NAMES_MAX: usize = 10;
/// Memory of a compiled pattern.
const PATTERN_BYTES_MAX: usize = 256 * 1024;

/// The data type that says nothing of a value.
pub const TEXT: &str = "text";
/// That of a machine image: a parameter has it from the beginning or never.
pub const IMAGE: &str = "aws:ec2:image";
/// The others.
const DATA_TYPES: [&str; 10] = [
    "aws:region",
    "aws:account:id",
    "boolean",
    "integer",
    "float",
    "binary",
    "hostname",
    "email",
    "ipv4-address",
    "ipv6-address",
];
/// Those that only advanced parameters have.
const ADVANCED_DATA_TYPES: [&str; 3] = ["url", "json", "jsonc"];

/// A parameter as a request names it: its name or its ARN, with a version where the request wants one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reference {
    /// Names that it may mean, the likelier one first: the ARN of `x` is also that of `/x`.
    pub names: Vec<String>,
    /// `:3`
    pub version: Option<u64>,
    /// `:stable`
    pub label: Option<String>,
    /// As the request has it, with its colon.
    pub selector: Option<String>,
}

impl Reference {
    /// Reads a name, an ARN of this region and account, or either with a version or a label.
    ///
    /// # Errors
    /// `ValidationException`: it isn't one. `ParameterNotFound`: it is of another region or account, where there is nothing.
    pub fn parse(text: &str, scope: &Scope) -> Result<Self, AwsError> {
        let (names, rest) = match text.strip_prefix("arn:") {
            None => {
                let (name, rest) = split(text);
                (vec![name.to_owned()], rest)
            }
            Some(arn) => {
                let parts: Vec<&str> = arn.splitn(5, ':').collect();
                let [_, "ssm", region, account, resource] = parts.as_slice() else { return Err(invalid_name()) };
                let path = resource.strip_prefix("parameter/").ok_or_else(invalid_name)?;
                if (*region, *account) != (scope.region.as_str(), scope.account.as_str()) {
                    return Err(not_found(text));
                }
                let (name, rest) = split(path);
                let whole = format!("/{name}");
                (if name.contains('/') { vec![whole] } else { vec![name.to_owned(), whole] }, rest)
            }
        };
        for name in &names {
            check_name(name)?;
        }
        let version = rest.and_then(|selector| selector.parse::<u64>().ok());
        let label = rest.filter(|_| version.is_none()).map(str::to_owned);
        Ok(Self { names, version, label, selector: rest.map(|selector| format!(":{selector}")) })
    }
}

/// The other spelling of a name outside any hierarchy: `x` and `/x` are the same parameter.
#[must_use]
pub fn other_spelling(name: &str) -> Option<String> {
    match name.strip_prefix('/') {
        Some(rest) => (!rest.contains('/')).then(|| rest.to_owned()),
        None => (!name.contains('/')).then(|| format!("/{name}")),
    }
}

/// Refuses to read a name in a hierarchy that lacks its first slash.
///
/// # Errors
/// `ValidationException`.
pub fn check_qualified(name: &str) -> Result<(), AwsError> {
    if name.contains('/') && !name.starts_with('/') { Err(invalid_name()) } else { Ok(()) }
}

/// The secret that a parameter's name refers to, with the version's id or staging label if the name has one.
#[must_use]
pub fn secret_reference(name: &str) -> Option<(&str, Option<&str>)> {
    let path = name.split_once(":parameter").filter(|_| name.starts_with("arn:")).map_or(name, |(_, path)| path);
    let secret = path.strip_prefix("/aws/reference/secretsmanager/")?;
    Some(if secret.starts_with("arn:") { (secret, None) } else { split(secret) })
}

fn split(text: &str) -> (&str, Option<&str>) {
    text.split_once(':').map_or((text, None), |(name, rest)| (name, Some(rest)))
}

/// `ParameterNotFound`.
#[must_use]
pub fn not_found(name: &str) -> AwsError {
    AwsError::new(Origin::missing(&name), ExceptionName::ParameterNotFound, format!("Parameter {name} not found."))
}

/// `ParameterVersionNotFound`, also for labels.
#[must_use]
pub fn no_version(version: &str, name: &str) -> AwsError {
    let text = format!("Systems Manager could not find version {version} of {name}. Verify the version and try again.");
    AwsError::new(Origin::missing(&name), ExceptionName::ParameterVersionNotFound, text)
}

/// The ARN of a parameter.
#[must_use]
pub fn arn(scope: &Scope, name: &str) -> String {
    let slash = if name.starts_with('/') { "" } else { "/" };
    let Scope { region, account } = scope;
    format!("arn:{}:ssm:{region}:{account}:parameter{slash}{name}", partition(region))
}

fn invalid_name() -> AwsError {
    AwsError::validation(
        Aws,
        "Parameter name: can't be prefixed with \"ssm\" (case-insensitive). If formed as a path, it can consist of sub-paths \
         divided by slash symbol; each sub-path can be formed as a mix of letters, numbers and the following 3 symbols .-_",
    )
}

/// Checks the form of a name.
fn check_name(name: &str) -> Result<(), AwsError> {
    if name.is_empty() || name.len() > NAME_CHARS_MAX {
        let text = format!("Parameter name: must have 1 to {NAME_CHARS_MAX} characters.");
        return Err(AwsError::validation(Aws, text));
    }
    let fine = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_alphanumeric() || b".-_".contains(&b));
    let path = name.strip_prefix('/').unwrap_or(name);
    if path.split('/').all(fine) { Ok(()) } else { Err(invalid_name()) }
}

/// PutParameter, without a look at its value.
///
/// # Errors
/// `ValidationException` and others of AWS's.
pub fn put_parameter(request: &ssm::PutParameterRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    let name = request.name.as_deref().unwrap_or_default();
    check_name(name)?;
    let first = name.trim_start_matches('/').to_ascii_lowercase();
    if first.starts_with("aws") {
        let text = format!("No access to reserved parameter name: {name}.");
        return Err(AwsError::new(Aws, ExceptionName::AccessDenied, text));
    }
    if first.starts_with("ssm") {
        return Err(invalid_name());
    }
    if name.contains('/') && !name.starts_with('/') {
        return Err(AwsError::validation(Aws, "Parameter name must be a fully qualified name."));
    }
    if name.matches('/').count() > LEVELS_MAX {
        let text = format!("A hierarchy can have at most {LEVELS_MAX} levels.");
        return Err(AwsError::new(Aws, ExceptionName::HierarchyLevelLimitExceeded, text));
    }
    for (what, text) in [("description", &request.description), ("allowedPattern", &request.allowed_pattern)] {
        if text.as_ref().is_some_and(|text| text.chars().count() > TEXT_CHARS_MAX) {
            return Err(AwsError::validation(Aws, format!("{what} can have at most {TEXT_CHARS_MAX} characters.")));
        }
    }
    policies(request)?;
    let data_type = data_type(request);
    if ![TEXT, IMAGE].contains(&data_type) && !DATA_TYPES.contains(&data_type) && !is_advanced(data_type) {
        return Err(no_data_type(data_type));
    }
    if request.key_id.is_some() && request.r#type.is_some() && request.r#type() != ssm::ParameterType::SecureString {
        return Err(AwsError::validation(Aws, "KeyId is required for SecureString type parameter only."));
    }
    if request.overwrite() && !request.tags.is_empty() {
        return Err(AwsError::validation(
            Aws,
            "Invalid request: tags and overwrite can't be used together. To create a parameter with tags, please remove \
             overwrite flag. To update tags for an existing parameter, please use AddTagsToResource or \
             RemoveTagsFromResource.",
        ));
    }
    check_tags(&request.tags)
}

/// Whether a request has more than an empty list of policies.
#[must_use]
pub fn has_policies(request: &ssm::PutParameterRequest) -> bool {
    !["", "[]", "{}"].contains(&request.policies())
}

/// The policies that a request sets.
///
/// # Errors
/// `ValidationException`, `InvalidPolicyTypeException`.
pub fn policies(request: &ssm::PutParameterRequest) -> Result<Vec<ssm::ParameterInlinePolicy>, AwsError> {
    if !has_policies(request) {
        return Ok(Vec::new());
    }
    let documents = serde_json::from_str::<Vec<serde_json::Map<String, serde_json::Value>>>(request.policies()).ok();
    let Some(documents) = documents.filter(|_| request.policies().len() <= POLICIES_CHARS_MAX) else {
        let text = format!("Policies must be a JSON list of objects, with at most {POLICIES_CHARS_MAX} characters.");
        return Err(AwsError::validation(Aws, text));
    };
    let mut policies = Vec::new();
    // `[{}]` is AWS's way to remove all policies.
    for mut document in documents.into_iter().filter(|fields| !fields.is_empty()).map(serde_json::Value::Object) {
        let Some(policy_type) = POLICY_TYPES.into_iter().find(|name| document["Type"] == *name) else {
            let text = format!("The type of a policy must be one of {}.", POLICY_TYPES.join(", "));
            return Err(AwsError::new(Gap, ExceptionName::Own("InvalidPolicyTypeException"), text));
        };
        document.sort_all_objects();
        policies.push(ssm::ParameterInlinePolicy {
            policy_text: Some(document.to_string()),
            policy_type: Some(policy_type.to_owned()),
            policy_status: Some("Pending".to_owned()),
        });
    }
    Ok(policies)
}

/// Whether resources of this type are recorded by another service, instead of being parameters.
#[must_use]
pub const fn is_recorded(kind: ssm::ResourceTypeForTagging) -> bool {
    matches!(kind, ssm::ResourceTypeForTagging::Document | ssm::ResourceTypeForTagging::Association)
}

/// The data type that a request gives: plain text where it says nothing.
#[must_use]
pub fn data_type(request: &ssm::PutParameterRequest) -> &str {
    request.data_type.as_deref().filter(|data_type| !data_type.is_empty()).unwrap_or(TEXT)
}

/// Whether only advanced parameters have a data type.
#[must_use]
pub fn is_advanced(data_type: &str) -> bool {
    ADVANCED_DATA_TYPES.contains(&data_type)
}

/// A data type that isn't known.
#[must_use]
pub fn no_data_type(data_type: &str) -> AwsError {
    AwsError::validation(
        Gap,
        format!("The following data type is not supported: {data_type} (Data type names are all lowercase.)."),
    )
}

/// Checks a value in the clear: its size, and its form where the request gives a pattern.
///
/// # Errors
/// `ValidationException`, `InvalidAllowedPatternException`, `ParameterPatternMismatchException`; never with the value.
pub fn check_value(request: &ssm::PutParameterRequest) -> Result<(), AwsError> {
    let value = request.value.as_deref().unwrap_or_default();
    if value.is_empty() {
        return Err(AwsError::validation(
            Aws,
            "1 validation error detected: Value '' at 'value' failed to satisfy constraint: Member must have length greater \
             than or equal to 1",
        ));
    }
    if value.len() > ADVANCED_BYTES_MAX {
        return Err(too_large(ssm::ParameterTier::Advanced));
    }
    if value.split_once("{{").is_some_and(|(_, rest)| rest.contains("}}")) {
        return Err(AwsError::validation(
            Aws,
            "Parameter value failed to satisfy constraint: Parameter value can't nest another parameter. Do not use \"{{}}\" in \
             the value.",
        ));
    }
    let Some(pattern) = request.allowed_pattern.as_deref().filter(|pattern| !pattern.is_empty()) else { return Ok(()) };
    let regex = regex::RegexBuilder::new(&format!("^(?:{pattern})$")).size_limit(PATTERN_BYTES_MAX).build();
    let regex = regex.map_err(|_| {
        let text = format!("The request does not meet the regular expression requirement: {pattern}");
        AwsError::new(Gap, ExceptionName::InvalidAllowedPattern, text)
    })?;
    if regex.is_match(value) {
        return Ok(());
    }
    let text = format!("Parameter value, cannot be validated against allowedPattern: {pattern}");
    Err(AwsError::new(Aws, ExceptionName::ParameterPatternMismatch, text))
}

/// A value above a tier's bound.
#[must_use]
pub fn too_large(tier: ssm::ParameterTier) -> AwsError {
    AwsError::validation(
        Aws,
        match tier {
            ssm::ParameterTier::Standard => format!(
                "Standard tier parameters support a maximum parameter value of {STANDARD_BYTES_MAX} characters. To create a larger \
                 parameter value, upgrade the parameter to use the advanced-parameter tier."
            ),
            _ => format!(
                "Advanced tier parameters support a maximum parameter value of {ADVANCED_BYTES_MAX} characters."
            ),
        },
    )
}

/// DeleteParameters, GetParameters: 1 to [`NAMES_MAX`] names.
///
/// # Errors
/// `ValidationException`.
pub fn names(names: &[String]) -> Result<(), AwsError> {
    if (1..=NAMES_MAX).contains(&names.len()) {
        return Ok(());
    }
    Err(AwsError::validation(
        Aws,
        format!(
            "1 validation error detected: Value at 'names' failed to satisfy constraint: Member must have length between 1 and \
             {NAMES_MAX}"
        ),
    ))
}

/// The name of the parameter whose tags a request is about.
///
/// # Errors
/// `InvalidResourceType`: only parameters are here.
pub fn tagged(kind: ssm::ResourceTypeForTagging, id: Option<&String>) -> Result<&str, AwsError> {
    if kind != ssm::ResourceTypeForTagging::Parameter {
        let text = "The resource type is not valid: only Parameter is supported here.";
        return Err(AwsError::new(Gap, ExceptionName::InvalidResourceType, text));
    }
    id.map(String::as_str).filter(|id| !id.is_empty()).ok_or_else(|| no_resource(""))
}

/// `InvalidResourceId`.
#[must_use]
pub fn no_resource(id: &str) -> AwsError {
    AwsError::new(
        if id.is_empty() { Aws } else { Origin::missing(id) },
        ExceptionName::InvalidResourceId,
        "The resource ID is not valid. Verify that you entered the correct ID.",
    )
}

/// Checks tags as ECS's are checked: the bounds are the same.
///
/// # Errors
/// `ValidationException`, `TooManyTagsError`.
pub fn check_tags(given: &[ssm::Tag]) -> Result<(), AwsError> {
    if given.len() > tags::TAGS_MAX {
        return Err(AwsError::new(
            Aws,
            ExceptionName::TooManyTags,
            format!("A parameter can have {} tags.", tags::TAGS_MAX),
        ));
    }
    let as_ecs = |tag: &ssm::Tag| drydock_proto::ecs::Tag { key: tag.key.clone(), value: tag.value.clone() };
    let given: Vec<_> = given.iter().map(as_ecs).collect();
    tags::check(&given).map_err(|error| AwsError::validation(error.origin, error.message))
}

/// The page of a list whose request is `filters`, without its token.
///
/// # Errors
/// `ValidationException` for a MaxResults outside 1 to `max`; `InvalidNextToken`.
pub fn page<R: serde::Serialize>(
    operation: &str,
    filters: &R,
    (token, max_results): (Option<String>, Option<i32>),
    max: usize,
) -> Result<Page, AwsError> {
    let list = serde_json::to_string(filters).map_err(|error| AwsError::validation(Aws, error.to_string()))?;
    let list = format!("{operation} {list}");
    Page::new(list.clone(), None, max_results, max, max)
        .map_err(|error| AwsError::validation(error.origin, error.message))?;
    Page::new(list, token.as_deref(), max_results, max, max)
        .map_err(|_| AwsError::new(Aws, ExceptionName::InvalidNextToken, "The specified token is not valid."))
}

fn well_formed<R: serde::Serialize>(request: &R) -> Result<(), AwsError> {
    wire::json_len(request).map(drop).map_err(|error| AwsError::validation(error.origin, error.message))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_proto::ssm::{ParameterType, PutParameterRequest, Tag};

    use super::{Reference, arn, check_value, put_parameter};
    use crate::arn::Scope;

    fn scope() -> Scope {
        Scope { region: "us-east-1".into(), account: "000000000000".into() }
    }

    #[test]
    fn parameters_are_named_in_many_ways() {
        let table: &[(&str, &[&str], Option<u64>)] = &[
            ("db", &["db"], None),
            ("/prod/db", &["/prod/db"], None),
            ("/prod/db:3", &["/prod/db"], Some(3)),
            ("arn:aws:ssm:us-east-1:000000000000:parameter/db", &["db", "/db"], None),
            ("arn:aws:ssm:us-east-1:000000000000:parameter/prod/db:12", &["/prod/db"], Some(12)),
        ];
        for (text, names, version) in table {
            let found = Reference::parse(text, &scope()).unwrap();
            assert_eq!(
                (found.names, found.version),
                (names.iter().map(ToString::to_string).collect(), *version),
                "{text}"
            );
        }
        for (text, exception) in [
            ("", "ValidationException"),
            ("a b", "ValidationException"),
            ("//x", "ValidationException"),
            ("arn:aws:s3:::bucket", "ValidationException"),
            ("arn:aws:ssm:eu-west-1:000000000000:parameter/db", "ParameterNotFound"),
        ] {
            let error = Reference::parse(text, &scope()).unwrap_err();
            assert_eq!(error.name.as_str(), exception, "{text}");
        }
        for name in ["db", "/prod/db"] {
            assert!(Reference::parse(&arn(&scope(), name), &scope()).unwrap().names.contains(&name.to_owned()));
        }
    }

    #[test]
    fn what_is_wrong_with_a_parameter_is_said() {
        let put = |name: &str| PutParameterRequest {
            name: Some(name.to_owned()),
            value: Some("v-1".to_owned()),
            r#type: Some(ParameterType::String.into()),
            ..PutParameterRequest::default()
        };
        assert_eq!(put_parameter(&put("/prod/db")), Ok(()));
        for data_type in ["", "text", "aws:ec2:image", "integer", "jsonc"] {
            assert_eq!(put_parameter(&PutParameterRequest { data_type: Some(data_type.into()), ..put("x") }), Ok(()));
        }
        let table = [
            (put("/aws/x"), "reserved parameter name"),
            (put("ssm-x"), "can't be prefixed with \"ssm\""),
            (put("prod/db"), "fully qualified"),
            (put(&"/a".repeat(16)), "at most 15 levels"),
            (put(&"a".repeat(1_012)), "1 to 1011 characters"),
            (PutParameterRequest { key_id: Some("k".into()), ..put("x") }, "SecureString type parameter only"),
            (
                PutParameterRequest { data_type: Some("Integer".into()), ..put("x") },
                "data type is not supported: Integer",
            ),
            (PutParameterRequest { policies: Some("[7]".into()), ..put("x") }, "Policies must be"),
            (
                PutParameterRequest { overwrite: Some(true), tags: vec![Tag::default()], ..put("x") },
                "tags and overwrite can't be used together",
            ),
            (PutParameterRequest { tags: vec![Tag::default()], ..put("x") }, "Invalid tag key"),
        ];
        for (request, part) in table {
            let error = put_parameter(&request).unwrap_err();
            assert!(error.message.contains(part), "{part}: {error}");
        }
    }

    #[test]
    fn values_are_bounded_and_never_shown() {
        let value = |value: &str, pattern: &str| PutParameterRequest {
            value: Some(value.to_owned()),
            allowed_pattern: Some(pattern.to_owned()),
            ..PutParameterRequest::default()
        };
        assert_eq!(check_value(&value("12", r"\d+")), Ok(()));
        let long = "s3cret".repeat(2_000);
        for (request, exception) in [
            (value("", ""), "ValidationException"),
            (value(&long, ""), "ValidationException"),
            (value("s3cret", r"\d+"), "ParameterPatternMismatchException"),
            (value("s3cret", "("), "InvalidAllowedPatternException"),
            (value("s3cret {{ssm:x}}", ""), "ValidationException"),
        ] {
            let error = check_value(&request).unwrap_err();
            assert_eq!(error.name.as_str(), exception);
            assert!(!error.message.contains("s3cret"), "{error}");
        }
    }
}
