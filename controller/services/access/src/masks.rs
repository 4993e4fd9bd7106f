//! Hides the credentials that are part of resources' configuration, in the responses of reads.
//!
//! Operators get the values that AWS would return, because Terraform replaces a resource whose fields differ from its configuration.

use drydock_proto::control::User;
use drydock_proto::elasticloadbalancingv2::Rule;
use serde_json::Value;

use crate::roles::Role;

const MASK: &str = "****";
/// The reads in which AWS hides credentials from every caller.
const ALWAYS_MASKED: [(&str, &str); 3] =
    [("codepipeline", "GetPipeline"), ("sns", "ListSubscriptions"), ("sns", "ListSubscriptionsByTopic")];
/// A pipeline's token for GitHub, and the headers by which CloudFront proves itself to an origin.
const SECRET_FIELDS: [&str; 2] = ["OAuthToken", "HeaderValue"];

/// Whether the response to a read, by its package and name, is masked. `user` is `None` for all other kinds of callers.
#[must_use]
pub fn is_masked(operation: (&str, &str), user: Option<&User>) -> bool {
    ALWAYS_MASKED.contains(&operation) || user.is_some_and(|user| Role::parse(&user.role) < Some(Role::Operator))
}

/// Replaces the credentials anywhere in a response.
pub fn mask(response: &mut Value) {
    match response {
        Value::String(text) => {
            if let Some(url) = without_credentials(text) {
                *text = url;
            }
        }
        Value::Array(items) => items.iter_mut().for_each(mask),
        Value::Object(fields) => {
            // In the `auth` of a build's source, the resource of any other type is an ARN.
            let is_oauth = fields.get("type").is_some_and(|kind| kind == "OAUTH");
            let path = fields.get("PropertyPath").and_then(Value::as_str).unwrap_or_default();
            let is_secret_drift = path.contains("/HttpHeaderConfig/") && !path.ends_with("/HttpHeaderName");
            for (name, value) in fields {
                let is_secret = SECRET_FIELDS.contains(&name.as_str())
                    || (is_oauth && name == "resource")
                    || (is_secret_drift && name == "ActualValue");
                if is_secret {
                    *value = MASK.into();
                } else if name == "HttpHeaderConfig" {
                    let lists = value.as_object_mut().into_iter().flat_map(|config| config.values_mut());
                    lists.filter_map(Value::as_array_mut).for_each(|values| values.fill(MASK.into()));
                } else if let Some(mut actual) = actual_properties(name, value) {
                    mask(&mut actual);
                    *value = actual.to_string().into();
                } else {
                    mask(value);
                }
            }
        }
        _ => {}
    }
}

/// The drift of a stack's resource has its actual properties as JSON in a text.
fn actual_properties(name: &str, value: &Value) -> Option<Value> {
    let text = value
        .as_str()
        .filter(|text| ["ActualProperties", "ActualValue"].contains(&name) && text.starts_with(['{', '[']))?;
    text.parse().ok()
}

/// Replaces the values of a listener rule's header conditions. They are usually the secret by which CloudFront proves itself to an origin.
pub fn mask_rule(rule: &mut Rule) {
    for header in rule.conditions.iter_mut().filter_map(|condition| condition.http_header_config.as_mut()) {
        header.values.iter_mut().chain(&mut header.regex_values).for_each(|value| MASK.clone_into(value));
    }
}

/// `None` unless the text is a URL with credentials.
fn without_credentials(text: &str) -> Option<String> {
    let (scheme, rest) = text
        .split_once("://")
        .filter(|(scheme, _)| ["http", "https"].iter().any(|web| scheme.eq_ignore_ascii_case(web)))?;
    let authority = rest.split('/').next()?;
    let (credentials, address) = rest.split_at(authority.rfind('@')?);
    Some(match credentials.split_once(':') {
        Some((user, _)) => format!("{scheme}://{user}:{MASK}{address}"),
        // Git hosts take a token in place of the user's name.
        None => format!("{scheme}://{MASK}{address}"),
    })
}
