//! The policies of event buses. They usually let other accounts send events, and a cluster has only one account.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::policies::{Grammar, PolicyRule, text_at};
use drydock_kit::table::rows::set;
use drydock_kit::table::{Change, Decided, Kind, Members, Records, typed};
use drydock_kit::{AwsError, Restriction, policy_restriction, refused};
use drydock_model::arn::partition;
use drydock_policy::written_statements;
use serde::Deserialize;
use serde_json::{Value, json};

use super::BUS;
use super::rules::describe_bus;
use crate::resource::{Fields as _, render};

/// A field for stacks: one whole statement to add. Several resources can share a bus, so none may replace its policy.
pub(crate) const STATEMENT: &str = "DrydockStatement";
/// A larger policy is refused.
const POLICY_BYTES_MAX: usize = 10_240;

pub(super) const KIND: Kind = Kind {
    name: "bus policy",
    key: &["Name"],
    of: Some(BUS),
    promises: "the policy applies only to [tasks and automation](../operations/access.md#resource-policies)",
    ..Kind::PLAIN
};

pub(crate) static BUS_POLICY: Restriction = policy_restriction!(PolicyRule {
    operations: &["events:PutPermission"],
    grammar: Grammar::ImpliedResource,
    policy: |request| {
        let of_stack = || request.get(STATEMENT).map(|statement| document(std::slice::from_ref(statement)));
        text_at(request, &["/Policy"]).or_else(of_stack)
    },
    refusal: |flaw| refused(Aws, "ValidationException", flaw.to_string()),
});

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Grant {
    statement_id: String,
    action: String,
    principal: String,
    condition: Option<Condition>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Condition {
    r#type: String,
    key: String,
    value: String,
}

/// Adds the policy to the description of a bus.
pub(super) fn with_policy(records: &Records<'_>, mut bus: Members) -> Members {
    if let Ok((_, policy)) = records.named(&KIND, &bus) {
        bus.extend(policy.members);
    }
    bus
}

fn bus_of(records: &Records<'_>, given: &Members) -> Result<Members, AwsError> {
    describe_bus(records, &set(json!({ "Name": given.field("EventBusName") })))
}

fn statements(policy: &str) -> Vec<Value> {
    policy.parse::<Value>().map_or_else(|_| Vec::new(), |document| written_statements(&document).to_vec())
}

fn store(records: &Records<'_>, bus: &Members, policy: &str) -> Result<Decided, AwsError> {
    if policy.len() > POLICY_BYTES_MAX {
        return Err(refused(
            Origin::Quota,
            "PolicyLengthExceededException",
            "Policy size would be larger than the maximum allowed.",
        ));
    }
    let change = records.put(&KIND, set(json!({ "Name": bus.text("Name"), "Policy": policy })))?;
    Ok((vec![change], Members::new()))
}

fn document(statements: &[Value]) -> String {
    render(json!({ "Version": "2012-10-17", "Statement": statements }))
}

fn granting(records: &Records<'_>, bus: &Members, given: &Members) -> Result<Value, AwsError> {
    let grant: Grant = typed(given)
        .map_err(|_| records.invalid(Aws, "Either Policy, or StatementId, Action and Principal must be specified."))?;
    let principal = match grant.principal.as_str() {
        "*" => json!("*"),
        account => json!({ "AWS": format!("arn:{}:iam::{account}:root", partition(&records.scope.region)) }),
    };
    let condition = grant.condition.map(|condition| json!({ condition.r#type: { condition.key: condition.value } }));
    let statement = json!({
        "Sid": grant.statement_id, "Effect": "Allow", "Principal": principal, "Action": grant.action,
        "Resource": bus.text("Arn"), "Condition": condition,
    });
    Ok(set(statement).into())
}

pub(super) fn put(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let bus = bus_of(records, given)?;
    if let Some(policy) = given.field("Policy").as_str() {
        if statements(policy).is_empty() {
            return Err(records.invalid(Aws, "The policy must be a JSON document with at least one statement."));
        }
        return store(records, &bus, policy);
    }
    let statement = given.get(STATEMENT).cloned().map_or_else(|| granting(records, &bus, given), Ok)?;
    let mut kept = statements(bus.text("Policy"));
    kept.retain(|other| other["Sid"] != statement["Sid"]);
    kept.push(statement);
    store(records, &bus, &document(&kept))
}

pub(super) fn remove(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let bus = bus_of(records, given)?;
    let removes_all = given.field("RemoveAllPermissions") == true;
    let is_removed = |statement: &Value| removes_all || statement["Sid"] == given.text("StatementId");
    let (removed, kept): (Vec<_>, Vec<_>) = statements(bus.text("Policy")).into_iter().partition(is_removed);
    if removed.is_empty() && !removes_all {
        return Err(refused(
            Origin::missing(&given.text("StatementId")),
            "ResourceNotFoundException",
            "Statement with the provided id does not exist.",
        ));
    }
    if kept.is_empty() {
        return Ok((vec![Change::Remove(records.name(&KIND, &bus)?)], Members::new()));
    }
    store(records, &bus, &document(&kept))
}
