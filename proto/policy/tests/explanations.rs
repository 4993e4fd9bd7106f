//! The clauses that say why a call is denied or undecided.

use drydock_policy::{Context, Decision, Layer, Policy, Principal, Refusal, Request, RolePolicies};
use serde_json::json;

use crate::{QUEUE, ROOT, policy, role};

fn decide(principal: Principal<'_>, policy: &Policy, resource: Option<&str>) -> Decision {
    let mut context = Context::default();
    context.set_all("list", ["a", "b"]);
    context.set_absent("absent");
    context.recognise_placeholders(|text| text.contains("invented"));
    Request { principal, action: "sqs:SendMessage", resource, context: &context }.decide(policy)
}

#[test]
fn a_missing_allow_names_the_statement_that_comes_closest() {
    let unmet = json!({ "Principal": "*", "Condition": { "StringEquals": { "list": "c" } } });
    for (changes, expected) in [
        (json!({ "Principal": "*", "Action": "s3:*" }), None),
        (json!({ "Principal": { "AWS": ROOT, "Service": "a" } }), Some(format!("is only for a, {ROOT}"))),
        (json!({}), Some("is only for other principals".into())),
        (json!({ "NotPrincipal": "*" }), Some("is only for everybody except *".into())),
        (json!({ "Principal": "*", "Resource": ["arn:a", "arn:b"] }), Some("covers only arn:a, arn:b".into())),
        (json!({ "Principal": "*", "NotResource": "*" }), Some("excepts the resource".into())),
        (
            json!({ "Principal": "*", "Resource": "jobs" }),
            Some("has a name or a URL as its Resource, where it needs an ARN".into()),
        ),
        (json!({ "Principal": "*", "Resource": "x/invented" }), Some("covers only x/invented".into())),
        (
            json!({ "Principal": "*", "Condition": { "Bool": { "absent": true } } }),
            Some("has a condition on absent, and the call doesn't have that key".into()),
        ),
        (
            json!([unmet, { "Principal": "*", "Resource": "arn:a" }, {}, { "Action": "s3:*" }]),
            Some("has a condition on list that the value a, b doesn't meet".into()),
        ),
    ] {
        let Decision::Denied(refusal) = decide(Principal::Anonymous, &policy(&changes), Some(QUEUE)) else {
            panic!("{changes}")
        };
        assert_eq!(refusal.near_miss, expected.map(|reason| format!("statement 1 of the policy {reason}")));
    }
    let role = RolePolicies { permissions: policy(&json!({ "Resource": null })), ..role() };
    let Decision::Denied(refusal) = decide(Principal::Role(&role), &Policy::default(), Some(QUEUE)) else { panic!() };
    assert_eq!(refusal.near_miss.unwrap(), "statement 1 of the policy has no Resource");
}

#[test]
fn a_doubt_names_its_statement_and_its_part() {
    for (policy, expected) in [
        (
            policy(&json!({ "Principal": "*", "Action": "invented" })),
            "whether statement 1 of the policy covers the action",
        ),
        (
            policy(&json!({ "Sid": "Own", "Principal": { "AWS": ROOT } })),
            "statement Own of the policy covers the caller",
        ),
        (
            policy(&json!({ "Sid": "", "Principal": "*", "Resource": QUEUE })),
            "statement 1 of the policy covers the resource",
        ),
        (
            policy(&json!({ "Principal": "*", "Condition": { "Bool": { "other": true } } })),
            "Drydock can't decide the condition on other in statement 1 of the policy",
        ),
        (
            policy(&json!([{ "Principal": "*" }, { "Principal": "*", "Effect": "allow" }])),
            "statement 2 of the policy has no valid Effect",
        ),
        (Policy::unknown("the policy Rare"), "Drydock doesn't have the statements of the policy Rare"),
    ] {
        let decision = decide(Principal::Unknown, &policy, None);
        assert!(matches!(&decision, Decision::Undecided(doubt) if doubt.ends_with(expected)), "{decision:?}");
    }
}

#[test]
fn a_refusal_reads_like_awss_message() {
    let denying = policy(&json!({ "Sid": "Never", "Effect": "Deny", "Principal": "*" }));
    let Decision::Denied(refusal) = decide(Principal::Anonymous, &denying, Some(QUEUE)) else { panic!() };
    assert_eq!(refusal.statement.as_deref(), Some("statement Never of the policy"));
    assert_eq!(refusal.to_string(), "a resource-based policy has an explicit deny");
    assert_eq!(refusal.message_ending(), "with an explicit deny in a resource-based policy");
    let lack = Refusal { layer: Layer::Identity, statement: None, ..refusal };
    assert_eq!(lack.to_string(), "no identity-based policy allows the sqs:SendMessage action");
    assert_eq!(lack.message_ending(), "because no identity-based policy allows the sqs:SendMessage action");
}

#[test]
fn a_role_lists_the_resources_that_are_no_arns() {
    let resources = json!({ "Resource": ["*", QUEUE, "jobs", "${name}", "{{resolve:ssm:name}}"] });
    let role = RolePolicies { permissions: policy(&resources), ..role() };
    assert_eq!(role.malformed_resources().collect::<Vec<_>>(), [("statement 1 of the policy", "jobs")]);
}
