//! The states and actions of alarms.

use drydock_world::text;
use serde_json::{Value, json};

use crate::cloud::{Cloud, NONE, QUEUE, TOPIC, with};

pub(crate) const PUT_ALARM: &str = "cloudwatch:PutMetricAlarm";

/// An alarm that fires if the metric `m` is above 50 for a minute.
pub(crate) fn alarm(name: &str, more: Value) -> Value {
    let request = json!({
        "AlarmName": name, "Namespace": "app", "MetricName": "m", "Statistic": "Average", "Period": 60, "EvaluationPeriods": 1,
        "Threshold": 50, "ComparisonOperator": "GreaterThanThreshold",
    });
    with(request, more)
}

pub(crate) fn state(cloud: &mut Cloud, name: &str) -> String {
    text(&cloud.done("cloudwatch:DescribeAlarms", json!({ "AlarmNames": [name] })), "/MetricAlarms/0/StateValue")
}

/// The cases are those of the CloudWatch User Guide. `X` breaches, `0` doesn't, and `-` is missing.
#[test]
fn missing_data_is_treated_as_on_aws() {
    let treatments = ["missing", "ignore", "breaching", "notBreaching"];
    for (needed, points, expected) in [
        (3, "0-X-X", "OOOO"),
        (3, "0----", "OOOO"),
        (3, "-----", "IIAO"),
        (3, "0XX-X", "AAAA"),
        (3, "--X--", "AIAO"),
        (3, "----X", "IIAO"),
        (2, "00X0X", "AAAA"),
        (2, "0-X--", "OOAO"),
        (2, "----0", "OOAO"),
        (2, "---X-", "AIAO"),
    ] {
        let mut cloud = Cloud::new();
        for (minute, point) in points.chars().enumerate() {
            for name in treatments.iter().filter(|_| minute == 4) {
                cloud.done(
                    PUT_ALARM,
                    alarm(
                        name,
                        json!({ "EvaluationPeriods": 3, "DatapointsToAlarm": needed, "TreatMissingData": name }),
                    ),
                );
            }
            if point == '-' { cloud.pass(1) } else { cloud.play(&[if point == 'X' { 51 } else { 50 }]) }
        }
        assert_eq!(
            treatments.map(|name| state(&mut cloud, name)[..1].to_owned()).concat(),
            expected,
            "{needed} of {points}"
        );
    }
}

#[test]
fn only_a_change_of_state_is_written_and_notifies() {
    let mut cloud = Cloud::new();
    cloud.done(PUT_ALARM, alarm("high", json!({ "AlarmActions": [TOPIC] })));
    let entries = cloud.world.log.len();
    cloud.play(&[10, 20, 91, 92, 93]);
    assert_eq!(cloud.world.log.len(), entries + 2);
    let [message] = cloud.inbox().try_into().unwrap();
    assert_eq!([&message["OldStateValue"], &message["NewStateValue"]], ["OK", "ALARM"]);
    assert_eq!([&message["Trigger"]["StatisticType"], &message["Region"]], ["Statistic", "EU (Ireland)"]);
    assert!(
        text(&message, "/NewStateReason").contains("[91.0 (01/01/27 00:02:00)] was greater than the threshold (50.0)"),
        "{message}"
    );
    let history =
        cloud.done("cloudwatch:DescribeAlarmHistory", json!({ "AlarmName": "high", "HistoryItemType": "StateUpdate" }));
    assert_eq!(history["AlarmHistoryItems"][0]["HistorySummary"], "Alarm updated from OK to ALARM");

    cloud.done(PUT_ALARM, alarm("high", json!({ "AlarmActions": [TOPIC], "Threshold": 60 })));
    assert_eq!(state(&mut cloud, "high"), "ALARM");
    cloud.done("cloudwatch:DisableAlarmActions", json!({ "AlarmNames": ["high"] }));
    cloud.play(&[10, 90]);
    assert_eq!(cloud.inbox(), NONE);
}

#[test]
fn a_state_that_was_set_by_hand_is_announced_and_passes() {
    let mut cloud = Cloud::new();
    crate::rules::rule(
        &mut cloud,
        "alarms",
        json!({ "source": ["aws.cloudwatch"] }),
        json!({ "Arn": QUEUE, "InputPath": "$.detail.state.value" }),
    );
    cloud.done(PUT_ALARM, alarm("high", json!({})));
    cloud.done(
        "cloudwatch:SetAlarmState",
        json!({ "AlarmName": "high", "StateValue": "ALARM", "StateReason": "a drill" }),
    );
    cloud.play(&[1, 1]);
    assert_eq!(cloud.inbox(), ["ALARM", "OK"]);
}

#[test]
fn a_restart_is_not_taken_for_missing_data() {
    let mut cloud = Cloud::new();
    cloud.done(PUT_ALARM, alarm("silent", json!({ "EvaluationPeriods": 3, "TreatMissingData": "breaching" })));
    cloud.play(&[1, 1, 1]);
    cloud.restart();
    cloud.pass(2);
    assert_eq!(state(&mut cloud, "silent"), "OK");
    cloud.pass(2);
    assert_eq!(state(&mut cloud, "silent"), "ALARM");
}

#[test]
fn invalid_alarms_are_refused() {
    let mut cloud = Cloud::new();
    let math = |text: &str| json!({ "MetricName": null, "Metrics": [{ "Id": "e", "Expression": text }] });
    for more in [
        json!({ "Period": 45 }),
        json!({ "DatapointsToAlarm": 2 }),
        json!({ "EvaluationPeriods": 1_441 }),
        json!({ "TreatMissingData": "zero" }),
        json!({ "ExtendedStatistic": "p99" }),
        math("e + 1"),
        math("unknown"),
        math(&"(".repeat(2_000)),
    ] {
        cloud.refused(PUT_ALARM, alarm("bad", more), "ValidationError");
    }
}
