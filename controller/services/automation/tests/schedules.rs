//! EventBridge Scheduler, and the expressions that it shares with rules and scheduled actions.

use drydock_kit::SCHEMA_KEPT_DATA;
use drydock_world::{ask, text};
use serde_json::{Value, json};

use crate::cloud::{Cloud, NONE, QUEUE, ROLE, jumbles, time, with};
use crate::rules::task_target;

pub(crate) const CREATE: &str = "scheduler:CreateSchedule";

/// A schedule that sends its due times to the queue.
pub(crate) fn schedule(expression: &str, more: Value) -> Value {
    let target = json!({ "Arn": QUEUE, "RoleArn": ROLE, "Input": "\"<aws.scheduler.scheduled-time>\"" });
    with(
        json!({ "Name": "job", "ScheduleExpression": expression, "FlexibleTimeWindow": { "Mode": "OFF" }, "Target": target }),
        more,
    )
}

#[test]
fn expressions_fire_at_their_times() {
    for (expression, zone, expected) in [
        ("cron(0/40 8-9 ? * MON-FRI *)", "UTC", "01-01T08:00 01-01T08:40 01-01T09:00 01-01T09:40 01-04T08:00"),
        ("cron(0 23-1 ? * 1 *)", "UTC", "01-03T00:00 01-03T01:00 01-03T23:00 01-10T00:00"),
        ("cron(0 5 ? JANUARY MON,THUR *)", "UTC", "01-04T05:00 01-07T05:00 01-11T05:00"),
        ("cron(0 5 ? * SAT-MON *)", "UTC", "01-02T05:00 01-03T05:00 01-04T05:00 01-09T05:00"),
        ("cron(0 5 ? * MON-SUN *)", "UTC", "01-01T05:00 01-02T05:00 01-03T05:00 01-04T05:00"),
        ("cron(0 5 ? * 7-2 *)", "UTC", "01-02T05:00 01-03T05:00 01-04T05:00 01-09T05:00"),
        ("cron(0 0 L * ? *)", "UTC", "01-31T00:00 02-28T00:00"),
        ("cron(0 0 3W * ? *)", "UTC", "01-04T00:00 02-03T00:00"),
        ("cron(15 10 ? * 6L 2027)", "UTC", "01-29T10:15 02-26T10:15"),
        ("cron(0 9 ? JAN,JUL 3#2 *)", "Asia/Kolkata", "01-12T03:30 07-13T03:30"),
        ("cron(30 2 13-15 3 ? *)", "America/New_York", "03-13T07:30 03-15T06:30"),
        ("cron(30 1 7-8 11 ? *)", "America/New_York", "11-07T05:30 11-08T06:30"),
        ("rate(36 hours)", "UTC", "01-01T00:00 01-02T12:00"),
        ("at(2027-06-01T12:00:00)", "Europe/Berlin", "06-01T10:00"),
    ] {
        let mut cloud = Cloud::new();
        cloud.done(CREATE, schedule(expression, json!({ "ScheduleExpressionTimezone": zone })));
        for due in expected.split(' ').map(|due| format!("2027-{due}:00Z")) {
            assert_eq!(text(&cloud.done("events:ListAutomation", json!({})), "/resources/0/next"), due, "{expression}");
            cloud.world.now = time(&due) + 500;
            assert_eq!(cloud.inbox(), [due], "{expression}");
        }
    }
}

#[test]
fn after_an_outage_only_the_newest_time_fires_and_none_after_the_end() {
    let mut cloud = Cloud::new();
    cloud.done(CREATE, schedule("cron(* * * * ? *)", json!({ "EndDate": time("2027-03-01T00:01Z") / 1_000 })));
    cloud.world.now = time("2027-03-01T00:00:30Z");
    cloud.pass(5);
    assert_eq!(cloud.inbox(), ["2027-03-01T00:00:00Z", "2027-03-01T00:01:00Z"]);
}

#[test]
fn a_flexible_window_delays_and_a_disabled_schedule_does_not_catch_up() {
    let mut cloud = Cloud::new();
    let hourly = |state| {
        schedule(
            "cron(1 * * * ? *)",
            json!({ "State": state, "FlexibleTimeWindow": { "Mode": "FLEXIBLE", "MaximumWindowInMinutes": 30 } }),
        )
    };
    cloud.done(CREATE, hourly("DISABLED"));
    cloud.pass(60);
    cloud.done("scheduler:UpdateSchedule", hourly("ENABLED"));
    cloud.pass(1);
    assert_eq!(cloud.inbox(), NONE);
    cloud.pass(30);
    assert_eq!(cloud.inbox(), ["2027-01-01T01:01:00Z"]);
}

#[test]
fn a_one_time_schedule_runs_its_task_and_deletes_itself() {
    let mut cloud = Cloud::new();
    cloud.done(
        CREATE,
        schedule(
            "at(2027-01-01T00:02:00)",
            json!({ "ActionAfterCompletion": "DELETE", "Target": task_target(json!({})) }),
        ),
    );
    cloud.restart();
    cloud.pass(5);
    assert_eq!((cloud.world.tasks.len(), &cloud.newest_task()["startedBy"]), (1, &json!("chronos-schedule/job")));
    cloud.refused("scheduler:GetSchedule", json!({ "Name": "job" }), "ResourceNotFoundException");
}

#[test]
fn a_universal_target_stops_a_service() {
    let mut cloud = Cloud::new();
    cloud.start_service(json!({}));
    let target = json!({ "Arn": "arn:aws:scheduler:::aws-sdk:ecs:updateService", "RoleArn": ROLE, "Input": r#"{"Service": "web", "DesiredCount": 0}"# });
    cloud.done(CREATE, schedule("rate(1 day)", json!({ "Target": target })));
    cloud.settle();
    assert_eq!(cloud.desired(), 0);
}

#[test]
fn entries_of_released_schemas_retry_an_exception_that_only_mentions_capacity() {
    let mut cloud = Cloud::at_schema(SCHEMA_KEPT_DATA);
    cloud.done("sqs:CreateQueue", json!({ "QueueName": "inbox" }));
    let provider = json!({ "name": "group", "autoScalingGroupProvider": { "autoScalingGroupArn": "group" } });
    cloud.done("ecs:CreateCapacityProvider", provider);
    cloud.done("ecs:CreateCluster", json!({ "clusterName": "spare", "capacityProviders": ["group"] }));
    let target = json!({
        "Arn": "arn:aws:scheduler:::aws-sdk:ecs:deleteCluster", "RoleArn": ROLE, "Input": r#"{"Cluster": "spare"}"#,
        "RetryPolicy": { "MaximumRetryAttempts": 2 }, "DeadLetterConfig": { "Arn": QUEUE },
    });
    cloud.done(CREATE, schedule("rate(1 day)", json!({ "Target": target })));
    cloud.pass(2);
    let [letter] = cloud.messages().try_into().unwrap();
    let found =
        ["ERROR_CODE", "RETRY_ATTEMPTS"].map(|name| text(&letter, &format!("/MessageAttributes/{name}/StringValue")));
    assert_eq!(found, ["ClusterContainsCapacityProviderException", "2"]);
}

#[test]
fn any_text_in_a_cron_field_is_refused_or_has_a_due_time() {
    let mut cloud = Cloud::new();
    cloud.refused(CREATE, schedule("cron(0 0 30 2 ? *)", json!({})), "ValidationException: The schedule expression");
    cloud.done(CREATE, schedule("rate(1 day)", json!({})));
    let forms = ["_ 0 * * ? *", "0 _ * * ? *", "0 0 _ * ? *", "0 0 * _ ? *", "0 0 ? * _ *", "0 0 * * ? _"];
    for (text, form) in jumbles("0|1|7|31|255|2030|65535|-|/|,|*|?|L|W|#|SUN|DEC|é", 3_000).zip(forms.iter().cycle()) {
        let expression = format!("cron({})", form.replace('_', &text));
        match ask(&mut cloud.world, "scheduler:UpdateSchedule", &schedule(&expression, json!({}))) {
            Ok(_) => assert!(
                cloud.done("events:ListAutomation", json!({}))["resources"][0]["next"].is_string(),
                "{expression}"
            ),
            Err(error) => assert!(error.starts_with("ValidationException"), "{expression}: {error}"),
        }
    }
}

#[test]
fn a_due_time_fires_again_only_if_the_clock_is_set_back_by_more_than_a_day() {
    for (hours, expected) in [(23, "2027-01-01T01:00:00Z"), (26, "2026-12-30T23:00:00Z")] {
        let mut cloud = Cloud::new();
        cloud.done(CREATE, schedule("cron(0 * * * ? *)", json!({})));
        cloud.world.now -= hours * 3_600_000;
        cloud.world.apply(drydock_state::Command::SetClock(cloud.world.now));
        assert_eq!(text(&cloud.done("events:ListAutomation", json!({})), "/resources/0/next"), expected);
    }
}
