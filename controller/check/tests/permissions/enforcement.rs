//! Live requests, decided by the policies of their roles and of their resources.

use drydock_access::{Change, Trust, command};
use drydock_check::Account;
use drydock_check::permissions::{admits_source, claimed_denial, first_lack};
use drydock_kit::authorization::Permission;
use drydock_kit::{Query, Scope};
use drydock_policy::Context;
use drydock_state::Command;
use drydock_state::row::Settings;
use drydock_world::{World, done, scope, text};
use serde_json::{Value, json};

const ROLE: &str = "arn:aws:iam::123456789012:role/app";
const ROOT: &str = "arn:aws:iam::123456789012:root";

fn arn(service: &str, resource: &str) -> String {
    format!("arn:aws:{service}:{}:123456789012:{resource}", scope().region)
}

fn document(statements: &[Value]) -> String {
    json!({ "Version": "2012-10-17", "Statement": statements }).to_string()
}

fn statement(effect: &str, principal: &str, condition: &Value) -> Value {
    let mut statement = json!({ "Effect": effect, "Action": "*", "Resource": "*", "Condition": condition });
    if !principal.is_empty() {
        statement["Principal"] = json!({ "AWS": principal });
    }
    statement
}

/// A closed cluster with a role that has these statements.
fn cluster(mode: &str, own: &[Value]) -> World {
    let mut world = World::with(drydock_services::ALL.0);
    let trust = Trust { seed: vec![1], required: true, task_roles: mode.into(), ..Trust::default() };
    world.apply(command(Change::Update(trust)));
    let trust = json!({ "Effect": "Allow", "Principal": "*", "Action": "sts:AssumeRole" });
    done(&mut world, "iam:CreateRole", json!({ "RoleName": "app", "AssumeRolePolicyDocument": document(&[trust]) }));
    if !own.is_empty() {
        let request = json!({ "RoleName": "app", "PolicyName": "own", "PolicyDocument": document(own) });
        done(&mut world, "iam:PutRolePolicy", request);
    }
    world
}

/// `allowed`, `reported` or `refused`. A record of the request must give the same result.
fn outcome(world: &World, operation: &str, request: &Value) -> &'static str {
    let (package, name) = operation.split_once(':').unwrap();
    let permission = Permission::of(&world.state, &world.scope, package, name, request);
    let home = scope();
    let account = Account::new(Query::new(&world.state, &home));
    let lack = |keys: &Context| first_lack(&account, ROLE, &permission, keys).map(|(_, lack)| lack);
    let keys = permission.live_keys();
    assert_eq!(lack(&keys), lack(&Context::from_record(&keys.to_record(2_048))));
    lack(&keys).map_or("allowed", |lack| if lack.is_refused { "refused" } else { "reported" })
}

/// Creates a resource of a service with a policy, and returns a request that uses the resource.
fn guarded(world: &mut World, service: &str, statements: &[Value]) -> (&'static str, Value) {
    let policy = document(statements);
    match service {
        "s3" => {
            done(world, "s3:CreateBucket", json!({ "Bucket": "files" }));
            done(world, "s3:PutBucketPolicy", json!({ "Bucket": "files", "Policy": policy }));
            ("s3:GetObject", json!({ "Bucket": "files", "Key": "a/b" }))
        }
        "kms" => {
            let key = text(&done(world, "kms:CreateKey", json!({ "Policy": policy })), "/KeyMetadata/KeyId");
            ("kms:Encrypt", json!({ "KeyId": key }))
        }
        "dynamodb" => {
            let table = json!({
                "TableName": "orders", "BillingMode": "PAY_PER_REQUEST", "ResourcePolicy": policy,
                "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
                "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "S" }],
            });
            done(world, "dynamodb:CreateTable", table);
            ("dynamodb:Query", json!({ "TableName": "orders" }))
        }
        "sqs" => {
            done(world, "sqs:CreateQueue", json!({ "QueueName": "jobs", "Attributes": { "Policy": policy } }));
            ("sqs:SendMessage", json!({ "QueueUrl": "jobs" }))
        }
        "sns" => {
            done(world, "sns:CreateTopic", json!({ "Name": "news", "Attributes": { "Policy": policy } }));
            ("sns:Publish", json!({ "TopicArn": arn("sns", "news") }))
        }
        "ecr" => {
            done(world, "ecr:CreateRepository", json!({ "repositoryName": "web" }));
            done(world, "ecr:SetRepositoryPolicy", json!({ "repositoryName": "web", "policyText": policy }));
            ("ecr:BatchGetImage", json!({ "repositoryName": "web" }))
        }
        "kinesis" => {
            done(world, "kinesis:CreateStream", json!({ "StreamName": "clicks", "ShardCount": 1 }));
            let stream = arn("kinesis", "stream/clicks");
            done(world, "kinesis:PutResourcePolicy", json!({ "ResourceARN": stream, "Policy": policy }));
            ("kinesis:PutRecord", json!({ "StreamName": "clicks" }))
        }
        "events" => {
            done(world, "events:CreateEventBus", json!({ "Name": "shop" }));
            done(world, "events:PutPermission", json!({ "EventBusName": "shop", "Policy": policy }));
            ("events:PutEvents", json!({ "Entries": [{ "EventBusName": "shop" }] }))
        }
        _ => {
            done(world, "secretsmanager:CreateSecret", json!({ "Name": "key" }));
            done(world, "secretsmanager:PutResourcePolicy", json!({ "SecretId": "key", "ResourcePolicy": policy }));
            ("secretsmanager:GetSecretValue", json!({ "SecretId": "key" }))
        }
    }
}

fn allow(principal: &str) -> Value {
    statement("Allow", principal, &json!({}))
}

#[test]
fn the_policy_of_every_kind_of_resource_denies_and_allows() {
    let deny = |principal| statement("Deny", principal, &json!({}));
    for service in ["s3", "kms", "dynamodb", "sqs", "sns", "ecr", "kinesis", "events", "secretsmanager"] {
        for (own, of_resource, expected) in [
            (vec![allow("")], vec![allow(ROOT)], "allowed"),
            (vec![allow("")], vec![allow(ROOT), deny(ROLE)], "refused"),
            (vec![], vec![allow(ROLE)], "allowed"),
            (vec![], vec![allow(ROOT)], "refused"),
            (vec![deny("")], vec![allow(ROLE)], "refused"),
        ] {
            let world = &mut cluster("enforce", &own);
            let (operation, request) = guarded(world, service, &of_resource);
            assert_eq!(outcome(world, operation, &request), expected, "{service} {own:?} {of_resource:?}");
        }
    }
}

#[test]
fn a_resource_in_another_region_has_its_own_policy() {
    let world = &mut cluster("enforce", &[allow("")]);
    world.scope = Scope { region: "ap-south-1".into(), ..scope() };
    let (operation, request) = guarded(world, "sqs", &[statement("Deny", ROLE, &json!({}))]);
    assert_eq!(outcome(world, operation, &request), "refused");
}

#[test]
fn an_existing_closed_cluster_refuses_only_a_certain_denial_of_an_action_that_it_enforces() {
    let elsewhere = json!({ "StringNotEquals": { "aws:SourceVpce": "vpce-1" } });
    let unencrypted = json!({ "Bool": { "aws:SecureTransport": false } });
    for (service, condition, expected) in [
        ("s3", json!({}), ["refused", "refused"]),
        ("s3", elsewhere, ["reported", "refused"]),
        ("s3", unencrypted, ["allowed", "allowed"]),
        ("sqs", json!({}), ["reported", "refused"]),
    ] {
        let outcomes = ["report", "enforce"].map(|mode| {
            let world = &mut cluster(mode, &[allow("")]);
            let (operation, request) = guarded(world, service, &[statement("Deny", "*", &condition)]);
            outcome(world, operation, &request)
        });
        assert_eq!(outcomes, expected, "{service} {condition}");
    }
}

#[test]
fn the_fields_of_a_request_to_s3_are_condition_keys() {
    let world =
        &mut cluster("enforce", &[statement("Allow", "", &json!({ "StringLikeIfExists": { "s3:prefix": "ann/*" } }))]);
    for (prefix, expected) in [("ann/photos", "allowed"), ("bob/", "refused")] {
        assert_eq!(outcome(world, "s3:ListObjectsV2", &json!({ "Bucket": "files", "Prefix": prefix })), expected);
    }
    let world = &mut cluster("enforce", &[allow("")]);
    let unencrypted = json!({ "StringNotEquals": { "s3:x-amz-server-side-encryption": "aws:kms" } });
    guarded(world, "s3", &[statement("Deny", "*", &unencrypted)]);
    for (operation, encryption, expected) in [
        ("s3:PutObject", Some("aws:kms"), "allowed"),
        ("s3:PutObject", None, "refused"),
        ("s3:CreateMultipartUpload", Some("AES256"), "refused"),
        ("s3:UploadPart", None, "allowed"),
    ] {
        let request = json!({ "Bucket": "files", "Key": "a", "ServerSideEncryption": encryption });
        assert_eq!(outcome(world, operation, &request), expected, "{operation} {encryption:?}");
    }
}

#[test]
fn an_encryption_context_meets_the_conditions_of_policies_and_the_constraints_of_grants() {
    let tenant = json!({ "tenant": "ann" });
    let contexts = [tenant.clone(), json!({ "tenant": "ann", "more": "x" }), json!({ "tenant": "bob" }), json!({})];
    let outcomes = |world: &World, request: &Value| {
        contexts.each_ref().map(|context| {
            outcome(world, "kms:Encrypt", &json!({ "KeyId": request["KeyId"], "EncryptionContext": context }))
        })
    };
    let condition = json!({ "StringEquals": { "kms:EncryptionContext:tenant": "ann" } });
    let world = &mut cluster("enforce", &[statement("Allow", "", &condition)]);
    let (_, request) = guarded(world, "kms", &[allow(ROOT)]);
    assert_eq!(outcomes(world, &request), ["allowed", "allowed", "refused", "refused"]);

    for (constraint, with_more) in [("EncryptionContextSubset", "allowed"), ("EncryptionContextEquals", "refused")] {
        let world = &mut cluster("enforce", &[]);
        let (_, request) = guarded(world, "kms", &[allow(ROOT)]);
        let grant = json!({
            "KeyId": request["KeyId"], "GranteePrincipal": ROLE, "Operations": ["Encrypt", "DescribeKey"],
            "Constraints": { constraint: tenant },
        });
        done(world, "kms:CreateGrant", grant);
        assert_eq!(outcomes(world, &request), ["allowed", with_more, "refused", "refused"], "{constraint}");
        assert_eq!(outcome(world, "kms:DescribeKey", &request), "allowed");
    }
}

#[test]
fn a_key_must_trust_its_account_unless_aws_manages_it() {
    let world = &mut cluster("enforce", &[allow("")]);
    let (operation, request) = guarded(world, "kms", &[allow("arn:aws:iam::123456789012:role/other")]);
    assert_eq!(outcome(world, operation, &request), "refused");
    assert_eq!(outcome(world, operation, &json!({ "KeyId": "alias/aws/ssm" })), "allowed");
    assert_eq!(outcome(world, "kms:CreateKey", &json!({})), "allowed");
}

#[test]
fn a_source_is_admitted_only_as_its_own_service() {
    let group = arn("logs", "log-group:web");
    for (service, is_admitted) in [("logs.amazonaws.com", true), ("events.amazonaws.com", false)] {
        let world = &mut cluster("enforce", &[]);
        let mut invitation = statement("Allow", "", &json!({ "ArnEquals": { "aws:SourceArn": format!("{group}:*") } }));
        invitation["Principal"] = json!({ "Service": service });
        guarded(world, "sqs", &[invitation]);
        let account = Account::new(Query::new(&world.state, &world.scope));
        assert_eq!(admits_source(&account, &group, "sqs:SendMessage", &arn("sqs", "jobs")), is_admitted, "{service}");
    }
}

fn on_resource(effect: &str, resource: &str) -> Value {
    json!({ "Effect": effect, "Action": "*", "Resource": resource })
}

#[test]
fn a_policy_can_name_one_zone_or_one_service_of_cloud_map() {
    let zone = "arn:aws:route53:::hostedzone/own".to_owned();
    for (operation, resource) in
        [("route53:GetHostedZone", zone), ("servicediscovery:GetService", arn("servicediscovery", "service/own"))]
    {
        let outcomes = |statements: &[Value]| {
            let world = cluster("enforce", statements);
            ["own", "other"].map(|id| outcome(&world, operation, &json!({ "Id": id })))
        };
        assert_eq!(outcomes(&[on_resource("Allow", &resource)]), ["allowed", "refused"]);
        assert_eq!(outcomes(&[on_resource("Allow", "*"), on_resource("Deny", &resource)]), ["refused", "allowed"]);
    }
}

#[test]
fn a_deny_on_one_resource_does_not_stop_an_action_that_takes_none() {
    for (operation, denied, expected) in [
        ("s3:ListBuckets", "arn:aws:s3:::secret", "allowed"),
        ("s3:ListBuckets", "arn:aws:s3:::*", "refused"),
        ("sqs:ListQueues", "arn:aws:sqs:*:*:jobs", "allowed"),
        ("sqs:ListQueues", "arn:aws:sqs:*:123456789012:*", "refused"),
        ("ec2:DescribeSubnets", "arn:aws:ec2:*:*:vpc/vpc-1", "allowed"),
        ("logs:GetQueryResults", "arn:aws:logs:*:*:log-group:secret:*", "refused"),
    ] {
        let world = cluster("enforce", &[on_resource("Allow", "*"), on_resource("Deny", denied)]);
        assert_eq!(outcome(&world, operation, &json!({})), expected, "{operation} {denied}");
    }
}

#[test]
fn a_condition_can_name_a_service_of_cloud_map() {
    for (operation, field, key) in
        [("RegisterInstance", "ServiceId", "ServiceArn"), ("DiscoverInstances", "ServiceName", "ServiceName")]
    {
        let condition = json!({ "StringLike": { format!("servicediscovery:{key}"): "*own" } });
        let world = cluster("enforce", &[statement("Allow", "", &condition)]);
        let ask = |name| outcome(&world, &format!("servicediscovery:{operation}"), &json!({ field: name }));
        assert_eq!(["own", "other"].map(ask), ["allowed", "refused"]);
    }
}

/// The end of the message with which an open cluster refuses a session's CreateCluster.
fn denial_of_session(like_aws: bool, mode: &str, own: &[Value], attached: Option<&str>) -> Option<String> {
    let mut world = World::with(drydock_services::ALL.0);
    world.apply(command(Change::Update(Trust { task_roles: mode.into(), ..Trust::default() })));
    let trust = json!({ "Effect": "Allow", "Principal": "*", "Action": "sts:AssumeRole" });
    done(&mut world, "iam:CreateRole", json!({ "RoleName": "app", "AssumeRolePolicyDocument": document(&[trust]) }));
    if !own.is_empty() {
        let request = json!({ "RoleName": "app", "PolicyName": "own", "PolicyDocument": document(own) });
        done(&mut world, "iam:PutRolePolicy", request);
    }
    if let Some(name) = attached {
        let request = json!({ "RoleName": "app", "PolicyArn": format!("arn:aws:iam::aws:policy/{name}") });
        done(&mut world, "iam:AttachRolePolicy", request);
    }
    world.apply(Command::PutSettings(Settings { like_aws, ..*world.state.settings() }));
    let request = json!({ "clusterName": "shop" });
    let permission = Permission::of(&world.state, &world.scope, "ecs", "CreateCluster", &request);
    let account = Account::new(Query::new(&world.state, &world.scope));
    let (resource, refusal) = claimed_denial(&account, ROLE, &permission)?;
    assert_eq!(resource, arn("ecs", "cluster/shop"));
    Some(refusal.message_ending())
}

#[test]
fn a_session_is_refused_only_where_aws_is_certain_to_refuse_it() {
    let (allow, deny) = (statement("Allow", "", &json!({})), statement("Deny", "", &json!({})));
    let denying = [allow.clone(), deny];
    let explicit = Some("with an explicit deny in an identity-based policy");
    let implicit = Some("because no identity-based policy allows the ecs:CreateCluster action");
    let second_factor = statement("Deny", "", &json!({ "BoolIfExists": { "aws:MultiFactorAuthPresent": "false" } }));
    let office = statement("Allow", "", &json!({ "IpAddress": { "aws:SourceIp": "192.0.2.0/24" } }));
    for mode in ["", "enforce"] {
        assert_eq!(denial_of_session(true, mode, &denying, None).as_deref(), explicit);
        assert_eq!(denial_of_session(true, mode, &[], None).as_deref(), implicit);
        assert_eq!(denial_of_session(true, mode, &[], Some("AdministratorAccess")), None);
        assert_eq!(denial_of_session(true, mode, &[], Some("PolicyThatDrydockLacks")), None);
        assert_eq!(denial_of_session(true, mode, &[allow.clone(), second_factor.clone()], None), None);
        assert_eq!(denial_of_session(true, mode, std::slice::from_ref(&office), None), None);
        assert_eq!(denial_of_session(false, mode, &denying, None), None);
    }
    assert_eq!(denial_of_session(true, "report", &denying, None), None);
}

#[test]
fn a_new_revision_has_no_number_yet() {
    let mut world = World::with(drydock_services::ALL.0);
    let request = json!({ "family": "web", "containerDefinitions": [{ "name": "app", "image": "app", "memory": 64 }] });
    done(&mut world, "ecs:RegisterTaskDefinition", request.clone());
    let permission = Permission::of(&world.state, &world.scope, "ecs", "RegisterTaskDefinition", &request);
    assert_eq!(permission.resources, [arn("ecs", "task-definition/web:*")]);
}
