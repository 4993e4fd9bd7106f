//! The policies and transformers of log groups, and the policies of the account.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::policies::require_statement;
use drydock_kit::table::rows::text;
use drydock_kit::table::{Answered, By, Does, Kind, Members, Operation, Records, reads};
use drydock_kit::{AwsError, refused};
use drydock_model::requests::logs as requests;
use serde_json::{Value, json};

use super::{INVALID, MISSING};

/// Resource policies for the whole account, as on AWS. One more is refused.
const ACCOUNT_WIDE_POLICIES_MAX: usize = 10;

/// A group has at most one resource of such a kind, which is stored under the group's ARN.
const OF_GROUP: Kind = Kind {
    key: &["logGroupIdentifier"],
    canonical: group_arn,
    missing: (MISSING, "The specified resource does not exist."),
    ..Kind::PLAIN
};

pub(super) const DATA_PROTECTION: Kind = Kind {
    name: "data protection policy",
    changed: r#"{ "lastUpdatedTime": "{millis}" }"#,
    completed: |_, policy| require_statement(text(policy, "policyDocument"), INVALID),
    promises: "nothing is masked or audited",
    ..OF_GROUP
};

pub(super) const INDEX_POLICY: Kind = Kind {
    name: "index policy",
    changed: r#"{ "lastUpdateTime": "{millis}", "source": "LOG_GROUP" }"#,
    completed: |records, policy| {
        // Terraform takes the group's name from this ARN.
        let arn = group_arn(records, text(policy, "logGroupIdentifier"));
        policy.insert("logGroupIdentifier".to_owned(), arn.into());
        require_json(records, policy)
    },
    promises: "queries read every event",
    ..OF_GROUP
};

pub(super) const TRANSFORMER: Kind = Kind {
    name: "transformer",
    made: r#"{ "creationTime": "{millis}" }"#,
    changed: r#"{ "lastModifiedTime": "{millis}" }"#,
    promises: "queries see the original events",
    ..OF_GROUP
};

pub(super) const RESOURCE_POLICY: Kind = Kind {
    name: "resource policy",
    key: &["resourceArn|policyName"],
    canonical: |_, name| name.trim_end_matches(":*").to_owned(),
    changed: r#"{ "lastUpdatedTime": "{millis}" }"#,
    missing: (MISSING, "Policy with name [{key}] does not exist."),
    promises: "the policy applies only to [tasks and automation](../operations/access.md#resource-policies), and `drydock check` evaluates it",
    ..Kind::PLAIN
};

pub(super) const ACCOUNT_POLICY: Kind = Kind {
    name: "account policy",
    key: &["policyType", "policyName"],
    defaults: r#"{ "scope": "ALL" }"#,
    changed: r#"{ "lastUpdatedTime": "{millis}", "accountId": "{account}" }"#,
    completed: |records, policy| require_json(records, policy),
    promises: "no log group follows the policy",
    ..Kind::PLAIN
};

fn group_arn(records: &Records<'_>, identifier: &str) -> String {
    if identifier.starts_with("arn:") {
        identifier.trim_end_matches(":*").to_owned()
    } else {
        requests::arn(records.scope, identifier)
    }
}

/// The name in the state of a group's policy or transformer.
pub(super) fn name_for_group(records: &Records<'_>, kind: &Kind, group: &str) -> String {
    records.prefix(kind) + &group_arn(records, group)
}

fn require_json(records: &Records<'_>, policy: &Members) -> Result<(), AwsError> {
    let document = serde_json::from_str::<Value>(text(policy, "policyDocument"));
    document.map(drop).map_err(|_| records.invalid(Aws, "policyDocument must be JSON."))
}

/// Checks that the log group with this ARN exists.
pub(super) fn find_group(records: &Records<'_>, arn: &str) -> Result<(), AwsError> {
    let name = requests::by_arn(arn, records.scope)?;
    records.state.log_group(records.scope, name).map(drop).ok_or_else(|| requests::no_group(name))
}

pub(super) fn require_group(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    find_group(records, &group_arn(records, text(request, "logGroupIdentifier")))
}

/// GetDataProtectionPolicy, which also succeeds for a group without a policy.
pub(super) fn data_protection(records: &Records<'_>, request: &Members) -> Answered {
    let policy = records.get(&records.name(&DATA_PROTECTION, request)?);
    Ok(policy.map(|policy| policy.members).unwrap_or_default())
}

pub(super) fn refuse_dry_run(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    if request.remove("dryRun") == Some(json!(true)) {
        return Err(records.invalid(Gap, "Drydock only records account policies, so it can't predict their effect."));
    }
    Ok(())
}

pub(super) fn default_scope(_: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    let scope = if request.contains_key("resourceArn") { "RESOURCE" } else { "ACCOUNT" };
    request.entry("policyScope").or_insert_with(|| scope.into());
    Ok(())
}

/// The current revision of a resource policy, or 0 if there is none. It must be the revision that the request expects.
pub(super) fn revision(records: &Records<'_>, request: &mut Members) -> Result<u64, AwsError> {
    let policy = records.get(&records.name(&RESOURCE_POLICY, request)?);
    let current: Option<u64> = policy.and_then(|policy| text(&policy.members, "revisionId").parse().ok());
    match (current, request.remove("expectedRevisionId")) {
        (Some(current), Some(expected)) if expected.as_str() != Some(current.to_string().as_str()) => {
            Err(records.invalid(Aws, format!("expectedRevisionId must be the policy's revision, {current}.")))
        }
        _ => Ok(current.unwrap_or(0)),
    }
}

pub(super) fn prepare_resource_policy(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    require_statement(text(request, "policyDocument"), INVALID)?;
    let next_revision = revision(records, request)? + 1;
    if request.contains_key("resourceArn") {
        find_group(records, text(request, "resourceArn"))?;
        request.insert("revisionId".to_owned(), next_revision.to_string().into());
    } else {
        let mut others = records.all(&RESOURCE_POLICY);
        others.retain(|policy| {
            !policy.members.contains_key("resourceArn") && policy.members.get("policyName") != request.get("policyName")
        });
        if others.len() >= ACCOUNT_WIDE_POLICIES_MAX {
            return Err(refused(Aws, "LimitExceededException", "Resource limit exceeded."));
        }
    }
    default_scope(records, request)
}

/// DescribeResourcePolicies. AWS returns each document with a version, and without lists of one text.
pub(super) fn describe(records: &Records<'_>, request: &Members) -> Answered {
    const LIST: Operation = Operation::new("", Does::List, RESOURCE_POLICY.name, r#"{ "resourcePolicies": ["{*}"] }"#)
        .by(&[By::Is("policyScope", "policyScope"), By::Is("resourceArn", "resourceArn")]);
    let mut response = reads::answer(records, &LIST, request)?;
    for policy in response.get_mut("resourcePolicies").and_then(Value::as_array_mut).into_iter().flatten() {
        let Some(Ok(mut document)) = policy["policyDocument"].as_str().map(serde_json::from_str::<Members>) else {
            continue;
        };
        document.entry("Version").or_insert_with(|| "2008-10-17".into());
        document.values_mut().for_each(unwrap_single_texts);
        policy["policyDocument"] = Value::Object(document).to_string().into();
    }
    Ok(response)
}

fn unwrap_single_texts(value: &mut Value) {
    match value {
        Value::Array(items) if matches!(items[..], [Value::String(_)]) => *value = items.remove(0),
        Value::Array(items) => items.iter_mut().for_each(unwrap_single_texts),
        Value::Object(fields) => fields.values_mut().for_each(unwrap_single_texts),
        _ => {}
    }
}
