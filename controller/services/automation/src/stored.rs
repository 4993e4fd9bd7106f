//! The stored-only settings of alarms, scaling policies and event buses.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source, describe_each};
use serde_json::json;

pub(crate) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::CloudWatch::Alarm",
        source: Source::List { operation: "cloudwatch:DescribeAlarms", field: "MetricAlarms" },
        id: "AlarmArn",
        name: "AlarmName",
        settings: &[
            Setting::at("ThresholdMetricId", "the alarm isn't evaluated"),
            Setting::at("EvaluationCriteria", "the alarm isn't evaluated"),
            Setting::at("WarmUpConfiguration", "the alarm is evaluated at once"),
        ],
    },
    Kind {
        resource_type: "AWS::CloudWatch::CompositeAlarm",
        source: Source::Function(composite_alarms),
        id: "AlarmArn",
        name: "AlarmName",
        settings: &[Setting::at("ActionsSuppressor", "actions are never suppressed")],
    },
    Kind {
        resource_type: "AWS::CloudWatch::AnomalyDetector",
        source: Source::Function(detectors),
        id: "AnomalyDetectorId",
        name: "MetricName",
        settings: &[Setting::resource("no model is trained")],
    },
    Kind {
        resource_type: "AWS::ApplicationAutoScaling::ScalingPolicy",
        source: Source::Function(scaling_policies),
        id: "PolicyARN",
        name: "PolicyName",
        settings: &[Setting::at("PredictiveScalingPolicyConfiguration", "the policy never scales")],
    },
    Kind {
        resource_type: "AWS::Events::EventBus",
        source: Source::Function(buses),
        id: "Arn",
        name: "Name",
        settings: &[
            Setting::at("Policy", "it applies only to tasks and automation"),
            Setting::at("KmsKeyIdentifier", "events aren't encrypted with that key"),
            Setting::at("LogConfig.Level", "the bus writes no logs").unless(&["OFF"]),
        ],
    },
    Kind {
        resource_type: "AWS::Events::Archive",
        source: Source::List { operation: "events:ListArchives", field: "Archives" },
        id: "ArchiveName",
        name: "ArchiveName",
        settings: &[Setting::resource("no event is archived")],
    },
];

fn composite_alarms(reader: &Reader<'_>) -> Descriptions {
    reader.list("cloudwatch:DescribeAlarms", json!({ "AlarmTypes": ["CompositeAlarm"] }), "CompositeAlarms")
}

fn detectors(reader: &Reader<'_>) -> Descriptions {
    let request = json!({ "AnomalyDetectorTypes": ["SINGLE_METRIC", "METRIC_MATH"] });
    reader.list("cloudwatch:DescribeAnomalyDetectors", request, "AnomalyDetectors")
}

fn scaling_policies(reader: &Reader<'_>) -> Descriptions {
    reader.list(
        "application-autoscaling:DescribeScalingPolicies",
        json!({ "ServiceNamespace": "ecs" }),
        "ScalingPolicies",
    )
}

fn buses(reader: &Reader<'_>) -> Descriptions {
    describe_each(reader, "events:ListEventBuses", "EventBuses", |bus| {
        reader.read("events:DescribeEventBus", &json!({ "Name": bus["Name"] }))
    })
}
