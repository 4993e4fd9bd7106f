//! The settings of log groups, and the tags of the recorded resources of CloudWatch Logs.

use drydock_proto::logs::{ListTagsForResourceRequest, LogGroup};
use drydock_state::Command;
use drydock_state::command::LogChange;
use drydock_state::query::Query;
use drydock_world::{World, done, refused, scope};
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

#[test]
fn filters_need_their_log_group_and_go_with_it() {
    let w = &mut crate::world();
    let group = |name: &str| json!({ "logGroupName": name });
    let filter = |of: &str, name: &str| {
        let metrics = [json!({ "metricName": name, "metricNamespace": "Shop", "metricValue": "1" })];
        json!({ "logGroupName": of, "filterName": name, "filterPattern": "ERROR", "metricTransformations": metrics })
    };
    refused(w, "logs:PutMetricFilter", filter("web", "errors"), "ResourceNotFoundException");
    for name in ["web", "web-2"] {
        w.apply(Command::Logs(LogChange::CreateGroup(from_value(group(name)).unwrap())));
        done(w, "logs:PutMetricFilter", filter(name, "errors"));
    }
    let subscription = |name: &str| {
        let function = "arn:aws:lambda:eu-west-1:123456789012:function:forward";
        json!({ "logGroupName": "web", "filterName": name, "filterPattern": "ERROR", "destinationArn": function })
    };
    for name in ["a", "b", "a"] {
        done(w, "logs:PutSubscriptionFilter", subscription(name));
    }
    refused(w, "logs:PutSubscriptionFilter", subscription("c"), "LimitExceededException");
    w.apply(Command::Logs(LogChange::DeleteGroup(from_value(group("web")).unwrap())));
    let left = done(w, "logs:DescribeMetricFilters", json!({ "metricName": "errors" }))["metricFilters"].take();
    assert_eq!((left.as_array().unwrap().len(), &left[0]["logGroupName"]), (1, &json!("web-2")), "{left}");
    let groups = Query::new(&w.state, &scope()).describe_log_groups(&Default::default()).unwrap().log_groups;
    assert_eq!(groups[0].metric_filter_count, Some(1));
    w.apply(Command::Logs(LogChange::CreateGroup(from_value(group("web")).unwrap())));
    assert_eq!(done(w, "logs:DescribeSubscriptionFilters", group("web"))["subscriptionFilters"], json!([]));
}
