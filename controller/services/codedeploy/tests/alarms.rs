//! The alarms and triggers of a deployment group.

use drydock_world::{done, text};
use serde_json::{Value, json};

use crate::deployments::Stage;

#[test]
fn an_alarm_rolls_a_canary_back_and_a_trigger_reports_each_step() {
    let topic = "arn:aws:sns:eu-west-1:123456789012:news";
    let events = ["DeploymentStart", "DeploymentStop", "DeploymentRollback"];
    let mut stage = Stage::new(json!({
        "deploymentConfigName": "CodeDeployDefault.ECSCanary10Percent5Minutes",
        "alarmConfiguration": { "enabled": true, "alarms": [{ "name": "errors" }] },
        "autoRollbackConfiguration": { "enabled": true, "events": ["DEPLOYMENT_STOP_ON_ALARM"] },
        "triggerConfigurations": [{ "triggerName": "team", "triggerTargetArn": topic, "triggerEvents": events }],
    }));
    let alarm = json!({
        "AlarmName": "errors", "Namespace": "app", "MetricName": "errors", "Statistic": "Sum", "Period": 60, "EvaluationPeriods": 1,
        "Threshold": 1, "ComparisonOperator": "GreaterThanThreshold",
    });
    for (operation, request) in [
        ("cloudwatch:PutMetricAlarm", alarm),
        ("sqs:CreateQueue", json!({ "QueueName": "news" })),
        ("sns:CreateTopic", json!({ "Name": "news" })),
        ("sns:Subscribe", json!({ "TopicArn": topic, "Protocol": "sqs", "Endpoint": topic.replace("sns", "sqs") })),
    ] {
        done(&mut stage.world, operation, request);
    }
    let id = stage.deploy(json!({})).unwrap();
    stage.go();
    stage.steady();
    assert_eq!(stage.shares(), (10, 100));

    done(
        &mut stage.world,
        "cloudwatch:SetAlarmState",
        json!({ "AlarmName": "errors", "StateValue": "ALARM", "StateReason": "a drill" }),
    );
    stage.go();
    let info = stage.info(&id);
    assert_eq!([&info["status"], &info["errorInformation"]["code"]], ["Stopped", "ALARM_ACTIVE"]);
    assert_eq!((stage.shares(), stage.sets().len()), ((0, 0), 1));
    let received =
        done(&mut stage.world, "sqs:ReceiveMessage", json!({ "QueueUrl": "news", "MaxNumberOfMessages": 10 }));
    let inner = |outer: &Value, path| text(outer, path).parse::<Value>().unwrap();
    let messages = received["Messages"].as_array().unwrap().iter();
    let mut statuses: Vec<_> =
        messages.map(|message| text(&inner(&inner(message, "/Body"), "/Message"), "/status")).collect();
    statuses.sort();
    assert_eq!(statuses, ["ABORTED", "CREATED", "SUCCEEDED"]);
}
