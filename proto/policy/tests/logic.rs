//! The steps of "How AWS enforcement code logic evaluates requests" and of "Cross-account policy evaluation logic" in IAM's user guide.

use drydock_policy::{Context, Effect, Policy, Principal, Request, RolePolicies};
use serde_json::json;

use crate::{QUEUE, ROLE, ROOT, policy, role, summary};

const SESSION: &str = "arn:aws:sts::123456789012:assumed-role/app/one";

/// The rows are `CALL POLICIES -> DECISION`. A policy is `LAYER=EFFECT`, or `resource=EFFECT:PRINCIPAL`. The effect `silent` allows only
/// another action, and `maybe` allows under a condition that isn't known.
fn assert_decisions(table: &str) {
    for row in table.lines().map(str::trim).filter(|row| !row.is_empty()) {
        let (given, expected) = row.split_once(" -> ").unwrap();
        let mut words = given.split_whitespace();
        let (action, resource) = call(words.next().unwrap());
        let mut role = role();
        role.session.name = Some("one".to_owned());
        let mut resource_policy = Policy::default();
        for word in words {
            let (layer, written) = word.split_once('=').unwrap();
            let policy = policy_of(written);
            match layer {
                "identity" => role.permissions.append(policy),
                "boundary" => role.boundary = Some(policy),
                "session" => role.session.policy = Some(policy),
                "scp" => role.organization.service_controls.push(policy),
                "rcp" => role.organization.resource_controls.append(policy),
                "resource" => resource_policy.append(policy),
                other => panic!("{other}"),
            }
        }
        let context = &Context::default();
        let request = Request { principal: Principal::Role(&role), action, resource: Some(resource), context };
        assert_eq!(summary(&request.decide(&resource_policy)), expected, "{row}");
    }
}

fn call(name: &str) -> (&'static str, &'static str) {
    match name {
        "send" => ("sqs:SendMessage", QUEUE),
        "foreign" => ("sqs:SendMessage", "arn:aws:sqs:eu-west-1:999999999999:jobs"),
        "object" => ("s3:GetObject", "arn:aws:s3:::files/a"),
        "managed" => ("iam:GetPolicy", "arn:aws:iam::aws:policy/ReadOnlyAccess"),
        "decrypt" => ("kms:Decrypt", "arn:aws:kms:eu-west-1:123456789012:key/k"),
        "assume" => ("sts:AssumeRole", "arn:aws:iam::123456789012:role/other"),
        other => panic!("{other}"),
    }
}

fn policy_of(written: &str) -> Policy {
    let (effect, name) = written.split_once(':').unwrap_or((written, ""));
    let unknown = json!({ "StringEquals": { "aws:SourceVpc": "vpc-1" } });
    let mut changes = match effect {
        "allow" => json!({}),
        "deny" => json!({ "Effect": "Deny" }),
        "silent" => json!({ "Action": "ec2:*" }),
        "maybe" => json!({ "Condition": unknown }),
        "maybe-deny" => json!({ "Effect": "Deny", "Condition": unknown }),
        "misspelled" => json!({ "Effect": "Alow" }),
        other => panic!("{other}"),
    };
    let (element, name) = name.strip_prefix('!').map_or(("Principal", name), |name| ("NotPrincipal", name));
    let principal = match name {
        "" => return policy(&changes),
        "role" => ROLE,
        "root" => ROOT,
        "session" => SESSION,
        "other-session" => "arn:aws:sts::123456789012:assumed-role/app/two",
        "foreign-session" => "arn:aws:sts::999999999999:assumed-role/app/one",
        "other" => "arn:aws:iam::123456789012:role/other",
        literal => literal,
    };
    changes[element] = json!({ "AWS": principal });
    policy(&changes)
}

#[test]
fn a_request_is_denied_by_default_and_a_deny_in_any_policy_wins() {
    assert_decisions(
        "send -> no Identity
        send identity=allow identity=deny -> deny Identity
        send identity=deny resource=allow:session -> deny Identity
        send identity=allow resource=deny:role -> deny Resource
        send identity=allow resource=deny:root -> deny Resource
        send identity=allow resource=deny:123456789012 -> deny Resource
        send identity=allow resource=deny:session -> deny Resource
        send identity=allow resource=deny:* resource=allow:role -> deny Resource
        send identity=allow resource=deny:other -> yes
        send identity=allow resource=deny:999999999999 -> yes
        send identity=allow resource=allow:session boundary=deny -> deny Boundary
        send identity=allow resource=allow:session session=deny -> deny Session
        send identity=allow resource=allow:session scp=allow scp=deny -> deny ServiceControl
        send identity=silent resource=deny:* -> deny Resource",
    );
}

#[test]
fn an_organization_limits_and_never_grants() {
    assert_decisions(
        "send identity=allow rcp=deny:* -> deny ResourceControl
        send identity=allow rcp=deny:other -> yes
        send rcp=allow:* -> no Identity
        send identity=allow scp=allow scp=allow -> yes
        send identity=allow scp=allow scp=silent -> no ServiceControl
        send resource=allow:session scp=silent -> no ServiceControl
        send scp=allow -> no Identity",
    );
}

#[test]
fn a_resources_policy_grants_as_much_as_its_principal_is_close_to_the_session() {
    assert_decisions(
        "send resource=allow:role -> yes
        send resource=allow:role boundary=silent -> no Boundary
        send resource=allow:role session=silent -> no Session
        send resource=allow:role boundary=allow session=allow -> yes
        send resource=allow:session boundary=silent session=silent -> yes
        send resource=allow:* boundary=silent session=silent -> yes
        send resource=allow:other-session -> no Identity
        send resource=allow:foreign-session -> no Identity
        send resource=allow:other -> no Identity
        send resource=allow:root -> no Identity
        send resource=allow:root identity=allow -> yes
        send resource=allow -> no Identity
        object resource=allow:role -> yes",
    );
}

#[test]
fn identity_policies_grant_within_the_boundary_and_the_session() {
    assert_decisions(
        "send identity=allow -> yes
        send identity=silent identity=allow resource=silent:* -> yes
        send identity=silent -> no Identity
        object identity=allow -> yes
        managed identity=allow -> yes
        send identity=allow boundary=allow -> yes
        send identity=allow boundary=silent -> no Boundary
        send boundary=allow -> no Identity
        send identity=allow session=allow -> yes
        send identity=allow boundary=allow session=silent -> no Session
        send session=allow -> no Identity",
    );
}

#[test]
fn keys_roles_and_other_accounts_must_consent() {
    assert_decisions(
        "decrypt identity=allow -> no Resource
        decrypt identity=allow resource=allow:other -> no Resource
        decrypt identity=allow resource=allow:root -> yes
        decrypt resource=allow:root -> no Identity
        decrypt resource=allow:role -> yes
        assume identity=allow -> no Resource
        assume identity=allow resource=allow:root -> yes
        assume resource=allow:role -> yes
        foreign identity=allow -> no Resource
        foreign identity=allow resource=allow:root -> yes
        foreign resource=allow:role -> no Identity
        foreign identity=allow resource=allow:session boundary=silent -> no Boundary",
    );
}

#[test]
fn not_principal_excepts_only_a_named_role_without_a_boundary() {
    assert_decisions(
        "send identity=allow resource=deny:!role -> yes
        send identity=allow resource=deny:!other -> deny Resource
        send identity=allow resource=deny:!root -> deny Resource
        send identity=allow boundary=allow resource=deny:!role -> deny Resource
        send identity=allow boundary=allow resource=deny:other -> yes
        send boundary=allow resource=allow:!role -> no Identity
        send resource=allow:!other -> yes",
    );
}

#[test]
fn an_unknown_fact_matters_only_if_the_result_depends_on_it() {
    assert_decisions(
        "send identity=maybe -> maybe
        send identity=maybe resource=allow:role -> yes
        send identity=allow resource=maybe:role -> yes
        send identity=allow resource=maybe-deny:* -> maybe
        send identity=silent resource=maybe-deny:* -> no Identity
        send identity=maybe boundary=silent -> no Boundary
        send identity=maybe-deny resource=deny:* -> deny Resource
        send identity=allow identity=misspelled -> maybe
        send identity=misspelled -> no Identity",
    );
    let role = role();
    let context = &Context::default();
    let request = Request { principal: Principal::Role(&role), action: "sqs:Send", resource: Some(QUEUE), context };
    assert_eq!(summary(&request.decide(&policy_of("allow:session"))), "maybe");
}

#[test]
fn a_role_alone_needs_no_consent() {
    for name in ["decrypt", "foreign", "assume"] {
        let (action, resource) = call(name);
        let decide = |role: RolePolicies| summary(&role.decide_alone(action, Some(resource), &Context::default()));
        assert_eq!(decide(RolePolicies { permissions: policy_of("allow"), ..role() }), "yes");
        assert_eq!(decide(role()), "no Identity");
    }
}

#[test]
fn a_caller_without_a_role_needs_the_resources_policy() {
    let logs = Principal::Service { name: "logs.amazonaws.com", region: "eu-west-1" };
    let balancer = Principal::Service { name: "logdelivery.elasticloadbalancing.amazonaws.com", region: "eu-west-1" };
    let mut context = Context::default();
    context.recognise_placeholders(|text| text.contains("invented"));
    for (principal, written, expected) in [
        (logs, json!({ "Service": "logs.amazonaws.com" }), "yes"),
        (logs, json!({ "Service": ["logs.eu-west-1.amazonaws.com"] }), "yes"),
        (logs, json!({ "Service": "logs.amazonaws.com.cn" }), "yes"),
        (logs, json!({ "Service": "logs.us-east-1.amazonaws.com" }), "no Resource"),
        (logs, json!({ "Service": "invented" }), "maybe"),
        (logs, json!({ "AWS": "*" }), "yes"),
        (logs, json!({ "AWS": ROOT }), "no Resource"),
        (logs, json!({ "AWS": "156460612806" }), "no Resource"),
        (balancer, json!({ "AWS": "arn:aws:iam::156460612806:root" }), "yes"),
        (balancer, json!({ "AWS": "127311923021" }), "no Resource"),
        (balancer, json!({ "AWS": "invented" }), "maybe"),
        (Principal::Anonymous, json!("*"), "yes"),
        (Principal::Anonymous, json!({ "AWS": [ROOT, "*"] }), "yes"),
        (Principal::Anonymous, json!({ "AWS": ROOT, "Service": "logs.amazonaws.com" }), "no Resource"),
        (Principal::Unknown, json!({ "AWS": ROOT }), "maybe"),
    ] {
        let request = Request { principal, action: "sqs:SendMessage", resource: Some(QUEUE), context: &context };
        let policy = policy(&json!({ "Principal": written }));
        assert_eq!(summary(&request.decide(&policy)), expected, "{written}");
        assert_eq!(summary(&request.decide_at_endpoint(&policy)), expected.replace("Resource", "Endpoint"));
    }
}

#[test]
fn a_statement_without_a_resource_counts_as_its_service_says() {
    let policy = policy(&json!({ "Principal": "*", "Resource": null }));
    for (action, expected) in [("ecr:BatchGetImage", "yes"), ("kms:Decrypt", "no Resource"), ("sqs:Send", "maybe")] {
        let context = &Context::default();
        let request = Request { principal: Principal::Anonymous, action, resource: Some(QUEUE), context };
        assert_eq!(summary(&request.decide(&policy)), expected, "{action}");
    }
}

#[test]
fn one_policy_denies_in_doubt_and_allows_only_with_certainty() {
    let context = &Context::default();
    let request = Request { principal: Principal::Anonymous, action: "sqs:Send", resource: Some(QUEUE), context };
    let joined = |names: &str| {
        let mut policy = Policy::default();
        names.split(' ').for_each(|name| policy.append(policy_of(name)));
        policy
    };
    for (names, expected) in [
        ("silent allow", Some((Effect::Allow, 2))),
        ("allow:* silent maybe-deny deny", Some((Effect::Deny, 3))),
        ("maybe", None),
        ("allow:root deny:root", None),
    ] {
        assert_eq!(request.effect_of(&joined(names)), expected, "{names}");
    }
    assert_eq!(request.effect_of(&joined("allow:root").without_principals()), Some((Effect::Allow, 1)));
    for (names, expected) in [
        ("maybe-deny:* allow:*", Some((Effect::Allow, 1))),
        ("maybe-deny:!root allow:*", Some((Effect::Deny, 1))),
        ("maybe-deny:!* maybe-deny:root maybe:* deny:*", Some((Effect::Deny, 4))),
    ] {
        assert_eq!(request.effect_of(&joined(names).without_guardrails()), expected, "{names}");
    }
    assert!(joined("maybe-deny:*").without_guardrails().is_empty() && !joined("allow").is_empty());
}

#[test]
fn a_role_distrusts_a_service_only_with_certainty() {
    let trusting = |service: &str, key: &str, value: &str| {
        let condition = json!({ "StringEquals": { key: value } });
        let trust = policy(&json!({ "Principal": { "Service": service }, "Resource": null, "Condition": condition }));
        !RolePolicies { trust, ..role() }.distrusts("eu-west-1", "ecs-tasks.amazonaws.com")
    };
    assert!(trusting("ecs-tasks.amazonaws.com", "aws:SourceAccount", "123456789012"));
    assert!(trusting("ecs-tasks.amazonaws.com", "aws:SourceArn", "unknown"));
    assert!(!trusting("ecs-tasks.amazonaws.com", "aws:SourceAccount", "999999999999"));
    assert!(!trusting("ecs.amazonaws.com", "aws:SourceAccount", "123456789012"));
}
