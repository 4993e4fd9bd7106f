//! What the front doors of the services beside ECS refuse before they look at a request: members that are shorter or longer than
//! their models have them. (ECS's has no such bounds.) A member has the same in all operations of its service. Pure functions.

use drydock_kit::{Bounds, Violations};
use serde_json::Value;

/// Of Systems Manager.
pub(super) const SSM: &[Bounds] = &[
    ("allowedPattern", 0, 1_024),
    ("description", 0, 1_024),
    ("keyId", 1, 256),
    ("name", 1, 2_048),
    ("names", 1, 10),
    ("path", 1, 2_048),
    ("policies", 1, 4_096),
];
/// Of Secrets Manager.
pub(super) const SECRETS_MANAGER: &[Bounds] = &[
    ("clientRequestToken", 32, 64),
    ("crossAccountPrimaryARN", 20, 2_048),
    ("description", 0, 2_048),
    ("filters", 0, 10),
    ("moveToVersionId", 32, 64),
    ("name", 1, 512),
    ("nextToken", 1, 4_096),
    ("policyName", 1, 64),
    ("removeFromVersionId", 32, 64),
    ("rotationToken", 36, 256),
    ("secretId", 1, 2_048),
    ("secretIdList", 1, 20),
    // One that is too long would be in the text.
    ("secretString", 1, usize::MAX),
    ("versionId", 32, 64),
    ("versionStage", 1, 256),
    ("versionStages", 1, 20),
];
/// Of CloudWatch Logs.
pub(super) const LOGS: &[Bounds] = &[
    ("filterPattern", 0, 1_024),
    ("logEvents", 1, 10_000),
    ("logGroupIdentifier", 1, 2_048),
    ("logGroupIdentifiers", 1, 50),
    ("logGroupName", 1, usize::MAX),
    ("logGroupNamePattern", 0, 512),
    ("logGroupNamePrefix", 1, 512),
    ("logStreamName", 1, usize::MAX),
    ("logStreamNamePrefix", 1, 512),
    ("logStreamNames", 1, 100),
    ("nextToken", 1, usize::MAX),
    ("resourceArn", 1, 1_011),
    ("sequenceToken", 1, usize::MAX),
    ("tagKeys", 0, 50),
];

/// AWS's text where a member is too short or too long; `None` where all fit.
pub(super) fn wrong(body: &[u8], bounds: &[Bounds]) -> Option<String> {
    if bounds.is_empty() {
        return None;
    }
    let Ok(Value::Object(members)) = serde_json::from_slice(body) else { return None };
    let mut violations = Violations::default();
    for (name, value) in &members {
        let mut letters = name.chars();
        let name: String = letters.next().map(|first| first.to_ascii_lowercase()).into_iter().chain(letters).collect();
        let Some((_, least, most)) = bounds.iter().find(|(known, ..)| *known == name) else { continue };
        match value {
            Value::String(text) => violations.length(&name, text, *least..=*most),
            Value::Array(list) => violations.items(&name, &shown(list), list.len(), *least..=*most),
            _ => {}
        }
    }
    violations.message()
}

/// A list as Java shows it; of structures only how many there are, for they may be secret, and long.
fn shown(list: &[Value]) -> String {
    let texts: Option<Vec<&str>> = list.iter().map(Value::as_str).collect();
    texts.map_or_else(|| format!("{} structures", list.len()), |texts| format!("[{}]", texts.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::{LOGS, SECRETS_MANAGER, SSM, wrong};

    #[test]
    fn members_have_the_lengths_of_their_service_s_model() {
        let at = "failed to satisfy constraint: Member must have length";
        let long = format!(r#"{{"logGroupNamePrefix":"{}"}}"#, "x".repeat(513));
        for (bounds, body, expected) in [
            (SSM, r#"{"Name":"a","Names":["a"],"Unheard":""}"#, String::new()),
            (
                SSM,
                r#"{"Name":""}"#,
                format!("1 validation error detected: Value '' at 'name' {at} greater than or equal to 1"),
            ),
            (
                SSM,
                r#"{"Names":[]}"#,
                format!("1 validation error detected: Value '[]' at 'names' {at} greater than or equal to 1"),
            ),
            (
                SECRETS_MANAGER,
                r#"{"ClientRequestToken":"x","SecretId":""}"#,
                format!(
                    "2 validation errors detected: Value 'x' at 'clientRequestToken' {at} greater than or equal to 32; \
                     Value '' at 'secretId' {at} greater than or equal to 1"
                ),
            ),
            (LOGS, "[", String::new()),
        ] {
            assert_eq!(wrong(body.as_bytes(), bounds).unwrap_or_default(), expected, "{body}");
        }
        assert!(wrong(long.as_bytes(), LOGS).is_some_and(|text| text.ends_with("less than or equal to 512")));
    }
}
