//! The decisions of a role's policies.

use drydock_iam::read_role;
use drydock_policy::{Context, Decision};
use drydock_world::{World, ask, done, scope};
use serde_json::{Value, json};

const OBJECT: &str = "arn:aws:s3:::files/a/b.txt";

fn with_role() -> World {
    let (mut world, trust) =
        (crate::world(), json!({ "Statement": { "Effect": "Allow", "Principal": "*", "Action": "sts:AssumeRole" } }));
    done(&mut world, "iam:CreateRole", json!({ "RoleName": "app", "AssumeRolePolicyDocument": trust.to_string() }));
    world
}

fn decision(world: &World, resource: &str) -> String {
    let role = read_role(&world.state, &scope(), "app").unwrap();
    match role.decide_alone("s3:GetObject", Some(resource).filter(|resource| *resource != "*"), &Context::default()) {
        Decision::Allowed => "allowed".to_owned(),
        Decision::Denied(refusal) => refusal.to_string(),
        Decision::Undecided(doubt) => doubt,
    }
}

fn statement(effect: &str, action: &str, resource: &str) -> Value {
    json!({ "Effect": effect, "Action": action, "Resource": resource })
}

#[test]
fn a_deny_wins_and_uncertainty_never_allows() {
    let (all, condition) = (statement("Allow", "*", "*"), json!({ "Bool": { "aws:SecureTransport": "true" } }));
    let cases = [
        (json!(statement("Allow", "S3:get*", "arn:aws:s3:::files/*/?.t*t")), OBJECT, "allowed"),
        (json!(statement("Allow", "s3:*", "arn:aws:s3:::files")), OBJECT, "no identity-based policy"),
        (json!(statement("Allow", "s3:*", "arn:aws:s3:::FILES/*")), OBJECT, "no identity-based policy"),
        (json!(statement("Allow", "s3:GetObject?", "*")), OBJECT, "no identity-based policy"),
        (json!([all, statement("Deny", "s3:*", "*.txt")]), OBJECT, "explicit deny"),
        (json!([all, statement("Deny", "s3:*", "*.png")]), OBJECT, "allowed"),
        (json!([all, statement("Deny", "s3:*", "*.png")]), "*", "can't tell"),
        (json!([all, statement("Deny", "s3:*", "${aws:userid}")]), OBJECT, "can't tell"),
        (json!({ "Effect": "Allow", "NotAction": "iam:*", "NotResource": "*.png" }), OBJECT, "allowed"),
        (json!({ "Effect": "Allow", "NotAction": "iam:*", "NotResource": "*.png" }), "*", "can't tell"),
        (json!({ "Effect": "Allow", "Action": "*", "Resource": "*", "Condition": condition }), OBJECT, "can't decide"),
        (
            json!([all, { "Effect": "Deny", "Action": "*", "Resource": "*", "Condition": condition }]),
            OBJECT,
            "can't decide",
        ),
    ];
    for (statements, resource, expected) in cases {
        let (world, policy) =
            (&mut with_role(), json!({ "Version": "2012-10-17", "Statement": statements }).to_string());
        done(world, "iam:PutRolePolicy", json!({ "RoleName": "app", "PolicyName": "p", "PolicyDocument": policy }));
        assert!(decision(world, resource).contains(expected), "{policy}: {}", decision(world, resource));
    }
}

#[test]
fn attached_policies_count_with_their_default_version() {
    let world = &mut with_role();
    let attach = |world: &mut World, arn: Value| {
        done(world, "iam:AttachRolePolicy", json!({ "RoleName": "app", "PolicyArn": arn }));
        decision(world, OBJECT)
    };
    assert!(attach(world, json!("arn:aws:iam::aws:policy/Rare")).contains("statements of the policy Rare"));
    assert_eq!(attach(world, json!("arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess")), "allowed");
    let denying = |action| json!({ "Statement": statement("Deny", action, "*") }).to_string();
    let arn = done(world, "iam:CreatePolicy", json!({ "PolicyName": "own", "PolicyDocument": denying("s3:*") }))["Policy"]["Arn"].take();
    assert!(attach(world, arn.clone()).contains("explicit deny"));
    done(
        world,
        "iam:CreatePolicyVersion",
        json!({ "PolicyArn": arn, "PolicyDocument": denying("sqs:*"), "SetAsDefault": true }),
    );
    assert_eq!(decision(world, OBJECT), "allowed");
}

#[test]
fn a_boundary_is_enforced_and_keeps_its_policy_from_deletion() {
    let world = &mut with_role();
    let allowing = |action| json!({ "Statement": statement("Allow", action, "*") }).to_string();
    let allow = json!({ "RoleName": "app", "PolicyName": "all", "PolicyDocument": allowing("*") });
    done(world, "iam:PutRolePolicy", allow);
    let limit = json!({ "PolicyName": "limit", "PolicyDocument": allowing("sqs:*") });
    let arn = done(world, "iam:CreatePolicy", limit)["Policy"]["Arn"].take();
    done(world, "iam:PutRolePermissionsBoundary", json!({ "RoleName": "app", "PermissionsBoundary": arn }));
    assert_eq!(decision(world, OBJECT), "no permissions boundary allows the s3:GetObject action");
    assert_eq!(
        done(world, "iam:ListEntitiesForPolicy", json!({ "PolicyArn": arn }))["PolicyRoles"][0]["RoleName"],
        "app"
    );
    assert!(ask(world, "iam:DeletePolicy", &json!({ "PolicyArn": arn })).is_err());
    done(world, "iam:DeleteRolePermissionsBoundary", json!({ "RoleName": "app" }));
    done(world, "iam:DeletePolicy", json!({ "PolicyArn": arn }));
}
