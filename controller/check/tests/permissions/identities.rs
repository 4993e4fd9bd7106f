//! Whose policies limit a request: those of an IAM user, or those of the role that has created a rule.

use drydock_access::{Change, Trust, command};
use drydock_check::Account;
use drydock_check::permissions::{claimed_denial, first_lack, is_free_of_creator};
use drydock_iam::owner_of_key;
use drydock_kit::Query;
use drydock_kit::authorization::Permission;
use drydock_state::Command;
use drydock_state::row::Settings;
use drydock_world::{World, done, scope, text};
use serde_json::{Value, json};

const ANN: &str = "arn:aws:iam::123456789012:user/team/Ann";
const EXPLICIT: &str = "with an explicit deny in an identity-based policy";

fn arn(service: &str, resource: &str) -> String {
    format!("arn:aws:{service}:{}:123456789012:{resource}", scope().region)
}

fn document(statement: &Value) -> String {
    json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string()
}

fn everywhere(effect: &str, action: &str) -> Value {
    json!({ "Effect": effect, "Action": action, "Resource": "*" })
}

fn managed(name: &str) -> String {
    format!("arn:aws:iam::aws:policy/{name}")
}

/// A cluster with the user Ann, who has no policies.
fn cluster() -> World {
    let mut world = World::with(drydock_services::ALL.0);
    done(&mut world, "iam:CreateUser", json!({ "UserName": "Ann", "Path": "/team/" }));
    world
}

fn configure(world: &mut World, like_aws: bool, is_closed: bool, mode: &str) {
    let seed = if is_closed { vec![1] } else { Vec::new() };
    let trust = Trust { seed, required: is_closed, task_roles: mode.into(), ..Trust::default() };
    world.apply(command(Change::Update(trust)));
    world.apply(Command::PutSettings(Settings { like_aws, ..*world.state.settings() }));
    let stored = Trust::of(&world.state);
    assert_eq!((stored.required, stored.task_roles.as_str()), (is_closed, mode));
}

fn put_policy(world: &mut World, statement: &Value) {
    let request = json!({ "UserName": "ann", "PolicyName": "own", "PolicyDocument": document(statement) });
    done(world, "iam:PutUserPolicy", request);
}

/// The end of the message with which Ann is refused.
fn denial(world: &World, action: &str, resource: &str) -> Option<String> {
    let account = Account::new(Query::new(&world.state, &world.scope));
    claimed_denial(&account, ANN, &Permission::on(action, resource)).map(|(_, refusal)| refusal.message_ending())
}

#[test]
fn a_key_belongs_to_its_user_until_it_is_deleted() {
    let mut world = cluster();
    let key = text(&done(&mut world, "iam:CreateAccessKey", json!({ "UserName": "ann" })), "/AccessKey/AccessKeyId");
    assert_eq!(owner_of_key(&world.state, &world.scope, &key).as_deref(), Some(ANN));
    for made_up in ["", "test", "AKIA0000000000000000", "a\u{1f}b"] {
        assert_eq!(owner_of_key(&world.state, &world.scope, made_up), None);
    }
    done(&mut world, "iam:DeleteAccessKey", json!({ "UserName": "ann", "AccessKeyId": key }));
    assert_eq!(owner_of_key(&world.state, &world.scope, &key), None);
}

#[test]
fn a_user_has_its_own_policies_and_those_of_its_groups() {
    let (world, shop) = (&mut cluster(), arn("ecs", "cluster/shop"));
    configure(world, true, false, "");
    let creating = |world: &World| denial(world, "ecs:CreateCluster", &shop);
    let implicit = Some("because no identity-based policy allows the ecs:CreateCluster action");
    assert_eq!(creating(world).as_deref(), implicit);
    done(world, "iam:CreateGroup", json!({ "GroupName": "Staff" }));
    done(world, "iam:AttachGroupPolicy", json!({ "GroupName": "staff", "PolicyArn": managed("AdministratorAccess") }));
    assert_eq!(creating(world).as_deref(), implicit);
    let membership = json!({ "GroupName": "STAFF", "UserName": "ann" });
    done(world, "iam:AddUserToGroup", membership.clone());
    assert_eq!(creating(world), None);
    put_policy(world, &everywhere("Allow", "ecs:*"));
    let deny = document(&everywhere("Deny", "ecs:Create*"));
    done(world, "iam:PutGroupPolicy", json!({ "GroupName": "staff", "PolicyName": "no", "PolicyDocument": deny }));
    assert_eq!(creating(world).as_deref(), Some(EXPLICIT));
    done(world, "iam:RemoveUserFromGroup", membership);
    assert_eq!(creating(world), None);
    assert!(denial(world, "iam:PassRole", "arn:aws:iam::123456789012:role/missing").is_some());
}

#[test]
fn a_user_is_refused_only_with_like_aws_and_only_if_the_denial_is_certain() {
    let shop = arn("ecs", "cluster/shop");
    for (like_aws, mode, is_refused) in [
        (true, "", true),
        (true, "enforce", true),
        (true, "report", false),
        (true, "off", false),
        (false, "enforce", false),
    ] {
        let world = &mut cluster();
        configure(world, like_aws, false, mode);
        assert_eq!(denial(world, "ecs:CreateCluster", &shop).is_some(), is_refused, "{like_aws} {mode}");
        assert_eq!(denial(world, "sts:GetCallerIdentity", "*"), None);
        let mut from_office = everywhere("Allow", "*");
        from_office["Condition"] = json!({ "IpAddress": { "aws:SourceIp": "192.0.2.0/24" } });
        put_policy(world, &from_office);
        assert_eq!(denial(world, "ecs:CreateCluster", &shop), None);
    }
    let world = &mut cluster();
    done(world, "iam:AttachUserPolicy", json!({ "UserName": "ann", "PolicyArn": managed("PolicyThatDrydockLacks") }));
    configure(world, true, false, "");
    assert_eq!(denial(world, "ecs:CreateCluster", &shop), None);
}

#[test]
fn a_user_has_the_condition_keys_of_a_user() {
    let world = &mut cluster();
    configure(world, true, false, "");
    let statement = json!({
        "Effect": "Allow", "Action": "ecs:*", "Resource": arn("ecs", "cluster/${aws:username}"),
        "Condition": { "StringEquals": { "aws:PrincipalType": "User", "aws:PrincipalArn": ANN } },
    });
    put_policy(world, &statement);
    assert_eq!(denial(world, "ecs:CreateCluster", &arn("ecs", "cluster/Ann")), None);
    assert!(denial(world, "ecs:CreateCluster", &arn("ecs", "cluster/Bob")).is_some());
}

#[test]
fn a_boundary_limits_a_user_unless_the_resource_names_the_user() {
    let world = &mut cluster();
    put_policy(world, &everywhere("Allow", "*"));
    let boundary = json!({ "PolicyName": "ecs", "PolicyDocument": document(&everywhere("Allow", "ecs:*")) });
    let boundary = text(&done(world, "iam:CreatePolicy", boundary), "/Policy/Arn");
    done(world, "iam:PutUserPermissionsBoundary", json!({ "UserName": "ann", "PermissionsBoundary": boundary }));
    done(world, "s3:CreateBucket", json!({ "Bucket": "files" }));
    configure(world, true, false, "");
    let reading = |world: &World| denial(world, "s3:GetObject", "arn:aws:s3:::files/a");
    assert_eq!(reading(world).as_deref(), Some("because no permissions boundary allows the s3:GetObject action"));
    let grant =
        json!({ "Effect": "Allow", "Principal": { "AWS": ANN }, "Action": "s3:*", "Resource": "arn:aws:s3:::files/*" });
    done(world, "s3:PutBucketPolicy", json!({ "Bucket": "files", "Policy": document(&grant) }));
    assert_eq!(reading(world), None);
}

#[test]
fn a_task_gains_nothing_by_naming_a_user_as_its_role() {
    let world = &mut cluster();
    put_policy(world, &everywhere("Allow", "*"));
    configure(world, true, true, "");
    let permission = Permission::on("ecs:CreateCluster", &arn("ecs", "cluster/shop"));
    let account = Account::new(Query::new(&world.state, &world.scope));
    assert!(first_lack(&account, ANN, &permission, &permission.live_keys()).unwrap().1.is_refused);
}

#[test]
fn a_capacity_provider_needs_the_permission_to_tag_its_group() {
    let group = arn("autoscaling", "autoScalingGroup:*:autoScalingGroupName/pool");
    for (like_aws, named) in [(true, "pool"), (true, group.as_str()), (false, "pool")] {
        let world = &mut cluster();
        configure(world, like_aws, false, "enforce");
        let request = json!({ "name": "pool", "autoScalingGroupProvider": { "autoScalingGroupArn": named } });
        let needed = Permission::dependent(&world.state, &world.scope, "ecs", "CreateCapacityProvider", &request);
        let needed: Vec<_> = needed.into_iter().map(|permission| (permission.action, permission.resources)).collect();
        let expected = ("autoscaling:CreateOrUpdateTags".to_owned(), vec![group.clone()]);
        assert_eq!(needed, [expected]);
    }
}

#[test]
fn only_like_aws_alone_frees_a_rule_from_the_role_of_its_creator() {
    let sending = Permission::on("sqs:SendMessage", &arn("sqs", "jobs"));
    let sources = [arn("events", "rule/nightly"), arn("logs", "log-group:web"), "arn:aws:s3:::files".to_owned()];
    for (like_aws, is_closed) in [(true, false), (true, true), (false, false), (false, true)] {
        for mode in ["", "off", "report", "enforce"] {
            let world = &mut cluster();
            done(world, "sqs:CreateQueue", json!({ "QueueName": "jobs" }));
            configure(world, like_aws, is_closed, mode);
            let account = Account::new(Query::new(&world.state, &world.scope));
            let is_free = |source: &str| is_free_of_creator(&account, source, &sending);
            for source in &sources {
                let expected = (like_aws, is_closed, mode) == (true, false, "");
                assert_eq!(is_free(source), expected, "{source} {like_aws} {is_closed} {mode}");
            }
            assert!(!is_free(&arn("cloudformation", "stack/web/1")));
        }
    }
}
