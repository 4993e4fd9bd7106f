//! The policy of an upload through a form: when it expires, and which fields and sizes it allows. Pure.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use aws_smithy_types::date_time::{DateTime, Format};
use drydock_kit::Origin::Aws;
use drydock_kit::blobs::BLOB_BYTES_MAX;
use drydock_kit::resources::text;
use drydock_kit::{AwsError, Millis, refused};
use serde_json::{Value, json};

use super::form_data::Fields;

/// The fields that need no condition.
const EXEMPT: [&str; 4] = ["awsaccesskeyid", "policy", "signature", "x-amz-signature"];

fn invalid(reason: &str) -> AwsError {
    refused(Aws, "InvalidPolicyDocument", format!("Invalid Policy: {reason}"))
}

fn denied(reason: &str) -> AwsError {
    refused(Aws, "AccessDenied", format!("Invalid according to Policy: {reason}"))
}

/// A condition as its operator and its two operands.
fn spelled_out(condition: &Value) -> Result<[Value; 3], AwsError> {
    match condition {
        Value::Object(fields) => match fields.iter().next().filter(|_| fields.len() == 1) {
            Some((name, value)) => Ok([json!("eq"), json!(format!("${name}")), value.clone()]),
            None => {
                Err(invalid("Invalid Simple-Condition: Simple-Conditions must have exactly one property specified."))
            }
        },
        Value::Array(items) => {
            items.clone().try_into().map_err(|_| invalid("Invalid Condition: wrong number of arguments."))
        }
        _ => Err(invalid("Invalid condition test: must be a List or Object.")),
    }
}

/// Checks the fields, which include `bucket`, and returns the sizes that the file may have.
pub(super) fn check(document: &[u8], fields: &Fields, now: Millis) -> Result<RangeInclusive<u64>, AwsError> {
    let policy: Value = serde_json::from_slice(document).map_err(|_| invalid("Invalid JSON."))?;
    let expiration = policy["expiration"].as_str().ok_or_else(|| invalid("Policy missing expiration."))?;
    let end = DateTime::from_str(expiration, Format::DateTime)
        .map_err(|_| invalid(&format!("Invalid 'expiration' value: '{expiration}'")))?;
    if i128::from(end.secs()) < i128::from(now / 1_000) {
        return Err(denied("Policy expired."));
    }
    let mut sizes = 0..=BLOB_BYTES_MAX;
    let mut covered = BTreeSet::from(EXEMPT.map(str::to_owned));
    for condition in policy["conditions"].as_array().ok_or_else(|| invalid("Policy missing conditions."))? {
        let [operator, left, right] = spelled_out(condition)?;
        let failed = || denied(&format!("Policy Condition failed: [{operator}, {left}, {right}]"));
        let operation = text(&operator).to_ascii_lowercase();
        if operation == "content-length-range" {
            let [Ok(min), Ok(max)] = [&left, &right].map(|bound| text(bound).parse::<u64>()) else {
                return Err(failed());
            };
            sizes = min.max(*sizes.start())..=max.min(*sizes.end());
            continue;
        }
        let name = text(&left).strip_prefix('$').ok_or_else(failed)?.to_ascii_lowercase();
        let value = fields.get(&name).ok_or_else(failed)?;
        let wanted = text(&right);
        let holds = match operation.as_str() {
            "eq" => *value == wanted,
            // A browser would use the last of several types.
            "starts-with" if name == "content-type" => value.split(',').all(|item| item.trim().starts_with(&wanted)),
            "starts-with" => value.starts_with(&wanted),
            _ => return Err(invalid(&format!("Invalid Condition: unknown operation '{operation}'."))),
        };
        if !holds {
            return Err(failed());
        }
        covered.insert(name);
    }
    match fields.keys().find(|name| !covered.contains(*name) && !name.starts_with("x-ignore-")) {
        Some(name) => Err(denied(&format!("Extra input fields: {name}"))),
        None => Ok(sizes),
    }
}

#[cfg(test)]
mod tests {
    use super::check;

    #[test]
    fn every_field_needs_a_condition_that_holds() {
        let fields =
            [("key", "in/a"), ("x-ignore-me", "1")].map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        for (conditions, now, expected) in [
            (r#"["starts-with","$KEY","in/"],["content-length-range","1",9]"#, 0, "1..=9"),
            (r#"{"key":"in/a"}"#, 61_000, "Policy expired"),
            (r#"{"key":"in/A"}"#, 0, "Condition failed"),
            (r#"{"key":"in/a"},{"acl":"private"}"#, 0, "Condition failed"),
            ("", 0, "Extra input fields: key"),
            (r#"["eq"]"#, 0, "InvalidPolicyDocument"),
        ] {
            let policy = format!(r#"{{"expiration":"1970-01-01T00:01:00Z","conditions":[{conditions}]}}"#);
            let result = format!("{:?}", check(policy.as_bytes(), &fields, now));
            assert!(result.contains(expected), "{conditions}: {result}");
        }
    }
}
