//! EventBridge's rules and their targets.

use drydock_world::text;
use serde_json::{Value, json};

use crate::cloud::{CLUSTER, Cloud, NONE, QUEUE, ROLE, TOPIC, with};

#[track_caller]
pub(crate) fn rule(cloud: &mut Cloud, name: &str, pattern: Value, target: Value) {
    cloud.done("events:PutRule", json!({ "Name": name, "EventPattern": pattern.to_string() }));
    cloud.done("events:PutTargets", json!({ "Rule": name, "Targets": [with(target, json!({ "Id": "1" }))] }));
}

pub(crate) fn task_target(more: Value) -> Value {
    with(json!({ "Arn": CLUSTER, "RoleArn": ROLE, "EcsParameters": { "TaskDefinitionArn": "old" } }), more)
}

pub(crate) fn send(cloud: &mut Cloud, detail: Value) {
    cloud.done(
        "events:PutEvents",
        json!({ "Entries": [{ "Source": "shop", "DetailType": "order", "Detail": detail.to_string() }] }),
    );
    cloud.settle();
}

pub(crate) fn orders() -> Value {
    json!({ "source": ["shop"] })
}

#[test]
fn matching_events_reach_queues_and_topics_while_the_rule_is_enabled() {
    let mut cloud = Cloud::new();
    rule(&mut cloud, "large", json!({ "detail": { "total": [{ "numeric": [">", 100] }] } }), json!({ "Arn": TOPIC }));
    for (operation, total) in [("EnableRule", 5), ("DisableRule", 500), ("EnableRule", 101)] {
        cloud.done(&format!("events:{operation}"), json!({ "Name": "large" }));
        send(&mut cloud, json!({ "total": total }));
    }
    let [event] = cloud.inbox().try_into().unwrap();
    let expected = json!({
        "version": "0", "id": event["id"], "source": "shop", "detail-type": "order", "account": "123456789012", "region": "eu-west-1",
        "time": "2027-01-01T00:00:00Z", "resources": [], "detail": { "total": 101 },
    });
    assert_eq!(event, expected);
    rule(&mut cloud, "large", orders(), json!({ "Arn": QUEUE, "Input": "7" }));
    send(&mut cloud, json!({}));
    cloud.done("events:PutTargets", json!({ "Rule": "large", "Targets": [{ "Id": "1", "Arn": QUEUE, "Input": "8" }] }));
    send(&mut cloud, json!({}));
    cloud.done("events:RemoveTargets", json!({ "Rule": "large", "Ids": ["1"] }));
    send(&mut cloud, json!({}));
    assert_eq!(cloud.inbox(), [7, 8]);
}

#[test]
fn a_transformed_event_overrides_a_task_and_stays_text() {
    let mut cloud = Cloud::new();
    let template = r#"{"containerOverrides": [{"name": "app", "command": [<key>, "--key=<key>", "<none>", <aws.events.rule-name>]}]}"#;
    let transformer =
        json!({ "InputPathsMap": { "key": "$.detail.keys[0]", "none": "$.detail.none" }, "InputTemplate": template });
    rule(&mut cloud, "import", orders(), task_target(json!({ "InputTransformer": transformer })));
    let key = "a\", \"<none>\\\n";
    send(&mut cloud, json!({ "keys": [key] }));
    let task = cloud.newest_task();
    assert_eq!(
        task["overrides"]["containerOverrides"][0]["command"],
        json!([key, format!("--key={key}"), "", "import"])
    );
    assert_eq!((cloud.world.tasks.len(), &task["startedBy"]), (1, &json!("events-rule/import")));
}

#[test]
fn a_rule_that_triggers_itself_through_ecs_is_bounded_and_reported() {
    let mut cloud = Cloud::new();
    rule(
        &mut cloud,
        "failures",
        json!({ "source": ["drydock"] }),
        json!({ "Arn": QUEUE, "InputPath": "$.detail.errorMessage" }),
    );
    rule(&mut cloud, "loop", json!({ "source": ["aws.ecs"] }), task_target(json!({})));
    cloud.done("ecs:RunTask", json!({ "taskDefinition": "old" }));
    cloud.pass(5);
    assert!((11..=15).contains(&cloud.world.tasks.len()), "{} tasks", cloud.world.tasks.len());
    assert_eq!(cloud.inbox()[0], "The rule was skipped, because it keeps triggering itself.");
}

#[test]
fn a_task_without_room_is_retried_and_then_becomes_a_dead_letter() {
    let mut cloud = Cloud::new();
    let container = json!({ "name": "app", "image": "job", "memory": 8_000 });
    cloud.done("ecs:RegisterTaskDefinition", json!({ "family": "old", "containerDefinitions": [container] }));
    let target =
        task_target(json!({ "RetryPolicy": { "MaximumRetryAttempts": 4 }, "DeadLetterConfig": { "Arn": QUEUE } }));
    rule(&mut cloud, "import", orders(), target);
    (0..2).for_each(|_| send(&mut cloud, json!({})));
    cloud.restart();
    cloud.done("ecs:StopTask", json!({ "task": cloud.world.tasks[0].to_string() }));
    cloud.pass(1);
    assert_eq!((cloud.inbox(), cloud.world.tasks.len()), (NONE.into(), 2));
    send(&mut cloud, json!({}));
    cloud.pass(2);
    let [letter] = cloud.messages().try_into().unwrap();
    let found = ["RETRY_ATTEMPTS", "ERROR_MESSAGE"]
        .map(|name| text(&letter, &format!("/MessageAttributes/{name}/StringValue")));
    assert_eq!(found, ["4", "A task couldn't be placed: RESOURCE:MEMORY"]);
}

#[test]
fn a_dead_letter_is_the_input_of_its_target() {
    let mut cloud = Cloud::new();
    let target = json!({
        "Arn": format!("{QUEUE}-missing"), "InputPath": "$.detail", "DeadLetterConfig": { "Arn": QUEUE },
    });
    rule(&mut cloud, "import", orders(), target);
    send(&mut cloud, json!({ "id": 7 }));
    cloud.pass(1);
    let [letter] = cloud.messages().try_into().unwrap();
    assert_eq!(text(&letter, "/Body"), r#"{"id":7}"#);
}

#[test]
fn a_tagged_rule_skips_a_run_while_its_previous_task_is_there() {
    let mut cloud = Cloud::new();
    let tags = json!([{ "Key": "drydock:skip-if-running", "Value": "true" }]);
    cloud.done("events:PutRule", json!({ "Name": "often", "ScheduleExpression": "rate(1 minute)", "Tags": tags }));
    cloud.done("events:PutTargets", json!({ "Rule": "often", "Targets": [task_target(json!({ "Id": "1" }))] }));
    cloud.pass(3);
    assert_eq!(cloud.world.tasks.len(), 1);
    cloud.done("ecs:StopTask", json!({ "task": cloud.world.tasks[0].to_string() }));
    cloud.pass(1);
    assert_eq!(cloud.world.tasks.len(), 2);
}

#[test]
fn buses_that_forward_to_each_other_deliver_an_event_once() {
    let mut cloud = Cloud::new();
    let other = text(&cloud.done("events:CreateEventBus", json!({ "Name": "other" })), "/EventBusArn");
    rule(&mut cloud, "there", orders(), json!({ "Arn": other }));
    cloud.done(
        "events:PutRule",
        json!({ "Name": "back", "EventBusName": "other", "EventPattern": orders().to_string() }),
    );
    let targets = json!([{ "Id": "1", "Arn": other.replace("other", "default") }, { "Id": "2", "Arn": QUEUE }]);
    cloud.done("events:PutTargets", json!({ "Rule": "back", "EventBusName": other, "Targets": targets }));
    send(&mut cloud, json!({}));
    assert_eq!(cloud.inbox().len(), 1);
}

#[test]
fn an_invalid_pattern_is_explained_with_its_place() {
    let mut cloud = Cloud::new();
    for (field, reason, columns) in [
        (r#""shop""#, r#""b" must be an object or an array"#, &[2][..]),
        (r#"[{"wildcard":"a**"}]"#, "Consecutive wildcard characters at pos 2", &[19]),
        (r#"[{"numeric":[">",1,">",2]}]"#, "Bad numeric range operator: >", &[23]),
        (r#"[{"anything-but":{"prefix":["a",1]}}]"#, "prefix/suffix match pattern must be a string", &[34, 34]),
        (r#"[{"cidr":"x/8"}]"#, "Nonstandard IP address: x", &[]),
    ] {
        // The second mistake would come first in the order of the names.
        let pattern = format!("{{\"b\":\n{field}, \"a\": []}}");
        let place = |column| format!("\n at [Source: (String)\"{pattern}\"; line: 2, column: {column}]");
        let places: String = columns.iter().map(place).collect();
        let expected = format!("InvalidEventPatternException: Event pattern is not valid. Reason: {reason}{places}");
        cloud.refused("events:TestEventPattern", json!({ "EventPattern": pattern, "Event": "{}" }), &expected);
    }
}

#[test]
fn invalid_rules_targets_and_events_are_refused() {
    let mut cloud = Cloud::new();
    rule(&mut cloud, "a", orders(), json!({ "Arn": QUEUE }));
    cloud.refused(
        "events:PutRule",
        json!({ "Name": "a", "EventPattern": r#"{"source": "shop"}"# }),
        "InvalidEventPatternException",
    );
    for expression in
        ["rate(1 minutes)", "rate(5 minute)", "cron(0 12 * * * *)", "cron(0 12 * * ?)", "cron(61 * * * ? *)"]
    {
        cloud.refused(
            "events:PutRule",
            json!({ "Name": "a", "ScheduleExpression": expression }),
            "ValidationException",
        );
    }
    for more in [
        json!({ "Arn": CLUSTER }),
        json!({ "Input": "{" }),
        json!({ "InputTransformer": { "InputTemplate": "{" } }),
        json!({ "InputTransformer": { "InputTemplate": "<unknown>" } }),
    ] {
        cloud.refused(
            "events:PutTargets",
            json!({ "Rule": "a", "Targets": [with(json!({ "Id": "1", "Arn": QUEUE }), more)] }),
            "ValidationException",
        );
    }
    let entries = [("aws.ecs", "{}"), ("shop", "["), ("shop", "{}")]
        .map(|(source, detail)| json!({ "Source": source, "DetailType": "x", "Detail": detail }));
    let response = cloud.done("events:PutEvents", json!({ "Entries": entries }));
    assert_eq!(
        [0, 1].map(|at| &response["Entries"][at]["ErrorCode"]),
        ["NotAuthorizedForSourceException", "MalformedDetail"]
    );
    assert_eq!((&response["FailedEntryCount"], cloud.inbox().len()), (&json!(2), 1));
}

#[test]
fn the_invocations_of_one_write_are_bounded() {
    let mut cloud = Cloud::new();
    let other = text(&cloud.done("events:CreateEventBus", json!({ "Name": "other" })), "/EventBusArn");
    let targets: Value = (0..5).map(|id| json!({ "Id": id.to_string(), "Arn": other })).collect();
    for (name, bus) in (0..40).map(|name| name.to_string()).zip(["default", "other"].iter().cycle()) {
        cloud
            .done("events:PutRule", json!({ "Name": name, "EventBusName": bus, "EventPattern": orders().to_string() }));
        cloud.done("events:PutTargets", json!({ "Rule": name, "EventBusName": bus, "Targets": targets }));
    }
    send(&mut cloud, json!({}));
    let listed = cloud.done("events:ListAutomation", json!({}))["resources"].take();
    let failed: u64 = listed.as_array().unwrap().iter().filter_map(|rule| rule["invocations"]["failed"].as_u64()).sum();
    assert!(failed < 5_000 && listed.to_string().contains("too many invocations"), "{failed}");
}
