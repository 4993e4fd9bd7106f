//! The settings of log groups, and the tags of the recorded resources of CloudWatch Logs.

use drydock_proto::logs::{ListTagsForResourceRequest, LogGroup};
use drydock_state::Command;
use drydock_state::command::LogChange;
use drydock_state::query::Query;
use drydock_world::{World, done, scope};
use serde_json::{from_value, json};

const KEY: &str = "arn:aws:kms:us-east-1:000000000000:key/1";

fn group(world: &World) -> LogGroup {
    Query::new(&world.state, &scope()).describe_log_groups(&Default::default()).unwrap().log_groups.remove(0)
}

#[test]
fn a_group_returns_its_settings_and_takes_them_along_when_it_is_deleted() {
    let world = &mut crate::world();
    let name = json!({ "logGroupName": "app" });
    world.apply(Command::Logs(LogChange::CreateGroup(
        from_value(json!({ "logGroupName": "app", "kmsKeyId": KEY, "logGroupClass": "INFREQUENT_ACCESS" })).unwrap(),
    )));
    done(
        world,
        "logs:PutDataProtectionPolicy",
        json!({ "logGroupIdentifier": "app", "policyDocument": r#"{"Statement":[]}"# }),
    );
    let described = json!(group(world));
    assert_eq!(described["kmsKeyId"], KEY);
    assert_eq!(described["logGroupClass"], "INFREQUENT_ACCESS");
    assert_eq!(described["dataProtectionStatus"], "ACTIVATED");
    done(world, "logs:DisassociateKmsKey", name.clone());
    assert_eq!(group(world).kms_key_id, None);
    world.apply(Command::Logs(LogChange::DeleteGroup(from_value(name.clone()).unwrap())));
    world.apply(Command::Logs(LogChange::CreateGroup(from_value(name).unwrap())));
    assert_eq!(group(world).data_protection_status, None);
}

#[test]
fn a_destination_is_tagged_like_a_group() {
    let world = &mut crate::world();
    let request = json!({ "destinationName": "central", "targetArn": "arn:stream", "roleArn": "arn:role", "tags": { "old": "1" } });
    let arn = done(world, "logs:PutDestination", request)["destination"]["arn"].clone();
    world.apply(Command::Logs(LogChange::Tag(
        from_value(json!({ "resourceArn": arn, "tags": { "new": "2" } })).unwrap(),
    )));
    world
        .apply(Command::Logs(LogChange::Untag(from_value(json!({ "resourceArn": arn, "tagKeys": ["old"] })).unwrap())));
    let request = ListTagsForResourceRequest { resource_arn: arn.as_str().map(str::to_owned) };
    let tags = Query::new(&world.state, &scope()).list_log_tags(&request).unwrap().tags;
    assert_eq!(json!(tags), json!({ "new": "2" }));
}
