//! The rules that the leader applies to requests, and the records of the requests that AWS may refuse.

use std::collections::BTreeSet;

use drydock_discovery::SERVICE as DISCOVERY;
use drydock_kit::Origin::Aws;
use drydock_kit::advisories::{RECORDS_MAX, standing};
use drydock_kit::{Advisory, AwsError, PROBLEM_SHOWN_MS, Query, SCHEMA_STRICTER, Service};
use drydock_services::ALL;
use drydock_world::{Request, World, done, refused};
use serde_json::{Value, json};

static NO_LISTS: Advisory = Advisory {
    name: "no-lists",
    operations: &["route53:ListHostedZones"],
    resource: |_, request| request["Marker"].as_str().map(str::to_owned),
    judge: |_, _| Err(AwsError::client(Aws, "No lists.")),
    ..Advisory::INFERRED
};
static STRICT: Service = Service { advisories: &[&NO_LISTS], ..Service::new(&[], &[], |_| SCHEMA_STRICTER) };

fn reported(world: &World) -> Vec<String> {
    standing(&Query::at(&world.state, &world.scope, world.now)).into_iter().map(|record| record.resource).collect()
}

fn zone(vpc: &str) -> Value {
    json!({ "Name": "shop.test", "CallerReference": "once", "VPC": { "VPCId": vpc, "VPCRegion": "eu-west-1" } })
}

#[test]
fn every_advisory_has_its_own_name_and_every_rule_has_operations_that_exist() {
    let mut names = BTreeSet::new();
    for advisory in ALL.advisories() {
        assert!(!advisory.name.is_empty() && names.insert(advisory.name), "{}", advisory.name);
        assert!(advisory.resource_type.starts_with("AWS::"), "{}", advisory.name);
    }
    let advised = ALL.advisories().flat_map(|advisory| advisory.operations);
    for operation in ALL.restrictions().flat_map(|restriction| restriction.operations).chain(advised) {
        let (package, name) = operation.split_once(':').unwrap();
        assert!(Request::by_name(&ALL, package, name, &json!({})).is_ok(), "{operation}");
    }
}

#[test]
fn a_wrong_value_is_refused_but_an_invented_one_is_only_recorded() {
    let world = &mut crate::world();
    refused(world, "route53:CreateHostedZone", zone("main"), "InvalidVPCId: The VPC ID is invalid.");
    assert!(reported(world).is_empty());
    done(world, "route53:CreateHostedZone", zone(&drydock_cloudformation::placeholder::of("Network")));
    assert_eq!(reported(world), ["route53:CreateHostedZone"]);
}

#[test]
fn an_invented_value_excuses_no_other_mistake_of_a_policy() {
    let world = &mut crate::world();
    let invented = drydock_cloudformation::placeholder::of("Bucket");
    let request = |effect: &str| {
        let statement =
            json!({ "Effect": effect, "Action": "s3:GetObject", "Resource": format!("arn:aws:s3:::{invented}") });
        let policy = json!({ "Version": "2012-10-17", "Statement": [statement] });
        json!({ "PolicyName": invented, "PolicyDocument": policy.to_string() })
    };
    refused(world, "iam:CreatePolicy", request("Alow"), "MalformedPolicyDocumentException");
    done(world, "iam:CreatePolicy", request("Allow"));
}

#[test]
fn a_missing_resource_is_refused_only_where_this_cluster_could_have_it() {
    let world = &mut crate::world();
    let request = |account: &str| {
        let group = format!("arn:aws:logs:eu-west-1:{account}:log-group:runs:*");
        json!({
            "name": "orders", "roleArn": "arn:aws:iam::123456789012:role/flow",
            "definition": r#"{"StartAt": "A", "States": {"A": {"Type": "Succeed"}}}"#,
            "loggingConfiguration": { "level": "ALL", "destinations": [{ "cloudWatchLogsLogGroup": { "logGroupArn": group } }] },
        })
    };
    refused(world, "stepfunctions:CreateStateMachine", request("123456789012"), "InvalidLoggingConfiguration");
    done(world, "stepfunctions:CreateStateMachine", request("111122223333"));
    assert_eq!(reported(world), ["stepfunctions:CreateStateMachine"]);
}

#[test]
fn repeated_requests_cause_one_write_and_their_records_are_bounded_and_expire() {
    let world = &mut World::with(&[&DISCOVERY, &STRICT]);
    for _ in 0..3 {
        done(world, "route53:ListHostedZones", json!({ "Marker": "oldest" }));
    }
    assert_eq!(world.log.len(), 1);
    world.now += 1;
    for number in 0..RECORDS_MAX {
        done(world, "route53:ListHostedZones", json!({ "Marker": number.to_string() }));
    }
    assert_eq!(reported(world).len(), RECORDS_MAX);
    assert!(!reported(world).contains(&"oldest".to_owned()));
    world.now += PROBLEM_SHOWN_MS;
    assert!(reported(world).is_empty());
}
