//! The resource policies of REST APIs, which edges evaluate.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::policies::{Grammar, PolicyRule, text_at};
use drydock_kit::resources::items;
use drydock_kit::table::Members;
use drydock_kit::table::rows::text;
use drydock_kit::{AwsError, Restriction, policy_restriction};
use drydock_policy::{Document, Element, Statement};
use serde_json::Value;

use crate::{invalid, refuse_any};

/// Bytes of a policy without its white space. A larger policy is refused. AWS's quota of 8,192 can be raised.
const POLICY_BYTES_MAX: usize = 32 * 1_024;

pub(crate) static GRAMMAR: Restriction = policy_restriction!(PolicyRule {
    operations: &["apigateway:CreateRestApi", "apigateway:UpdateRestApi"],
    grammar: Grammar::ImpliedResource,
    policy: given,
    refusal: |flaw| invalid(Aws, format!("Invalid policy document. {flaw}")),
});

/// The policy of a new API, or the last one that an update sets.
fn given(request: &Value) -> Option<String> {
    let patch = items(&request["patchOperations"]).iter().rfind(|patch| patch["path"] == "/policy");
    let policy = text_at(patch.unwrap_or(request), &["/value", "/policy"])?;
    Some(unescaped(&policy).unwrap_or(policy))
}

fn unescaped(policy: &str) -> Option<String> {
    serde_json::from_str(&format!("\"{policy}\"")).ok()
}

/// Reads a policy as clients send it, or as [`normalize`] has stored it.
fn read(policy: &str) -> Option<Value> {
    serde_json::from_str(unescaped(policy).as_deref().unwrap_or(policy)).ok()
}

fn has_statements(document: &Value) -> bool {
    let is_complete = |statement: &Statement| statement.effect().is_some() && statement.has_one(Element::Principal);
    Document::from_json(document).is_ok_and(|read| read.statements().is_ok_and(|all| all.iter().all(is_complete)))
}

/// Checks an API's policy, and escapes its quotes. AWS returns policies in that form, and Terraform can read no other.
pub(crate) fn normalize(api: &mut Members) -> Result<(), AwsError> {
    if text(api, "policy").is_empty() {
        api.remove("policy");
        return Ok(());
    }
    let Some(mut document) = read(text(api, "policy")).filter(has_statements) else {
        return Err(invalid(
            Aws,
            "Invalid policy document. Please check the policy syntax and ensure that Principals are valid.",
        ));
    };
    document.sort_all_objects();
    let policy = document.to_string();
    refuse_any(&[(policy.len() > POLICY_BYTES_MAX, Gap, "A resource policy can have at most 32 KiB.")])?;
    api.insert("policy".to_owned(), policy.replace('\\', "\\\\").replace('"', "\\\"").into());
    Ok(())
}

/// The policy for the edges, in which the API's ARN replaces the short form `execute-api:/`.
pub(crate) fn compile(api: &Members, arn: &str) -> String {
    let stored = text(api, "policy");
    // An unreadable policy is passed on as it is, and closes the API.
    let policy = read(stored).map_or_else(|| stored.to_owned(), |document| document.to_string());
    policy.replace("\"execute-api:/", &format!("\"{arn}/"))
}
