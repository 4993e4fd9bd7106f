//! The transcripts pin the responses of nearly all operations. [`super::player`] describes their lines.

use std::collections::BTreeSet;

use drydock_services::ALL;

pub(super) use super::player::TRANSCRIPTS;
use super::player::read;

/// The operations that succeed in no transcript, each with the reason.
const UNCOVERED: &[(&str, &str)] = &[
    ("apigateway:ImportApiKeys", "it is always refused"),
    ("cloudformation:CloseCustomRequest", "only a timer calls it"),
    ("cloudwatch:GetMetricData", "metrics are outside the state"),
    ("cloudwatch:GetMetricStatistics", "metrics are outside the state"),
    ("cloudwatch:ListMetrics", "metrics are outside the state"),
    ("cloudwatch:PutMetricData", "metrics are outside the state"),
    ("codedeploy:CreateDeployment", "a controller must read the AppSpec"),
    ("dynamodb:BatchExecuteStatement", "the engine is outside the state"),
    ("dynamodb:BatchGetItem", "the engine is outside the state"),
    ("dynamodb:BatchWriteItem", "the engine is outside the state"),
    ("dynamodb:ExecuteStatement", "the engine is outside the state"),
    ("dynamodb:ExecuteTransaction", "the engine is outside the state"),
    ("dynamodb:Query", "the engine is outside the state"),
    ("dynamodb:Scan", "the engine is outside the state"),
    ("dynamodb:TransactGetItems", "the engine is outside the state"),
    ("dynamodb:TransactWriteItems", "the engine is outside the state"),
    ("dynamodb:UpdateItem", "the engine is outside the state"),
    ("events:Activate", "it needs data of release 0.2.0"),
    ("events:AnnounceEvent", "it runs inside other entries"),
    ("iam:DeleteLoginProfile", "it is always refused"),
    ("rds:AdoptVolume", "it needs a host with Docker, which the tests of databases play"),
    ("resourcegroupstaggingapi:TagResources", "a controller must divide it"),
    ("resourcegroupstaggingapi:UntagResources", "a controller must divide it"),
    ("sqs:DiscardPart", "only a timer calls it"),
    ("ssm:LabelParameterVersion", "a controller must seal the parameter"),
    ("ssm:UnlabelParameterVersion", "a controller must seal the parameter"),
    ("xray:BatchGetTraces", "traces are outside the state"),
    ("xray:GetSamplingTargets", "traces are outside the state"),
    ("xray:GetServiceGraph", "traces are outside the state"),
    ("xray:GetTraceSummaries", "traces are outside the state"),
    ("xray:PutTelemetryRecords", "traces are outside the state"),
    ("xray:PutTraceSegments", "traces are outside the state"),
];

#[test]
#[allow(clippy::disallowed_methods, reason = "the variable only decides how a difference is reported")]
fn responses_are_those_of_the_transcripts() {
    for (path, transcript) in &*TRANSCRIPTS {
        // The comparison of whole files prints each file three times, which buries the line that differs.
        if std::env::var("UPDATE_EXPECT").is_err() {
            for (number, (actual, expected)) in (1..).zip(transcript.text.lines().zip(read(path).lines())) {
                assert_eq!(actual, expected, "{}:{number}; UPDATE_EXPECT=1 accepts the left side", path.display());
            }
        }
        expect_test::expect_file![path].assert_eq(&transcript.text);
    }
}

#[test]
fn nearly_every_operation_succeeds_in_a_transcript() {
    // The two rpcs of this package only carry the operations of tables.
    let rpcs = ALL.rpcs().filter(|rpc| rpc.package != "recorded");
    let mut operations: BTreeSet<String> = rpcs.map(|rpc| format!("{}:{}", rpc.package, rpc.name)).collect();
    for table in ALL.tables() {
        operations.extend(table.operations.iter().map(|operation| format!("{}:{}", table.name, operation.name)));
    }
    let succeeded = TRANSCRIPTS.values().flat_map(|transcript| transcript.succeeded.clone()).collect();
    let missing: Vec<&str> = operations.difference(&succeeded).map(String::as_str).collect();
    let excused: Vec<&str> = UNCOVERED.iter().map(|(name, _)| *name).collect();
    assert_eq!(missing, excused, "of {} operations; add a new operation to its transcript", operations.len());
    assert!(missing.len() * 20 <= operations.len(), "at least 95 % of the operations must succeed");
}
