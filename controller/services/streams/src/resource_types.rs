//! CloudFormation's `AWS::Kinesis::*`.

use drydock_kit::resources::{Exceptions, ResourceType, Run, Step};
use serde_json::{Value, json};

use crate::settings::RETENTION_HOURS_MIN;

const EXCEPTIONS: Exceptions =
    Exceptions { missing: "ResourceNotFoundException", in_use: "ResourceInUseException", ..Exceptions::NONE };

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::Kinesis::Stream", put_stream, |run| {
        run.remove("kinesis:DeleteStream", json!({ "StreamName": run.id(), "EnforceConsumerDeletion": true }))
    })
    .defaults(stream_defaults)
    .named("Name", 128),
    ResourceType::new("AWS::Kinesis::StreamConsumer", put_consumer, |run| {
        run.remove("kinesis:DeregisterStreamConsumer", json!({ "ConsumerARN": run.id() }))
    }),
    ResourceType::new("AWS::Kinesis::ResourcePolicy", put_policy, |run| {
        run.remove("kinesis:DeleteResourcePolicy", json!({ "ResourceARN": run.id() }))
    })
    .modifier()
    .recorded(),
]);

fn stream_arn(run: &Run<'_>) -> String {
    run.arn("kinesis", &format!("stream/{}", run.name))
}

fn call(run: &Run<'_>, operation: &str, mut request: Value) -> Step {
    request["StreamARN"] = stream_arn(run).into();
    run.call(&format!("kinesis:{operation}"), request).map(drop)
}

fn stream_defaults(_: &Run<'_>) -> Value {
    json!({
        "MaxRecordSizeInKiB": crate::streams::RECORD_KIB_DEFAULT, "RecordDistributionStrategy": "USER_PARTITION_KEY",
        "RetentionPeriodHours": RETENTION_HOURS_MIN, "StreamModeDetails": { "StreamMode": "PROVISIONED" },
        "WarmThroughputMiBps": 0,
    })
}

fn put_stream(run: &Run<'_>) -> Step {
    if run.is_new() {
        // Unlike the API, a template gets one provisioned shard by default.
        let is_provisioned = run.get("StreamModeDetails")["StreamMode"] != "ON_DEMAND";
        let defaults = json!({ "StreamName": run.name, "ShardCount": is_provisioned.then_some(1) });
        let fields = "ShardCount StreamModeDetails MaxRecordSizeInKiB WarmThroughputMiBps RecordDistributionStrategy";
        run.call("kinesis:CreateStream", run.request(fields, defaults))?;
        run.created(run.name, "");
        run.set("Arn", stream_arn(run));
    }
    update_capacity(run)?;
    put_retention(run)?;
    if run.changed("StreamEncryption") {
        match run.get("StreamEncryption") {
            Value::Null => call(run, "StopStreamEncryption", run.before["StreamEncryption"].clone())?,
            encryption => call(run, "StartStreamEncryption", encryption.clone())?,
        }
    }
    if !run.removed("DesiredShardLevelMetrics").is_empty() {
        call(run, "DisableEnhancedMonitoring", json!({ "ShardLevelMetrics": ["ALL"] }))?;
    }
    let metrics = run.get("DesiredShardLevelMetrics");
    if run.changed("DesiredShardLevelMetrics") && metrics.get(0).is_some() {
        call(run, "EnableEnhancedMonitoring", json!({ "ShardLevelMetrics": metrics }))?;
    }
    retag(run, &stream_arn(run))
}

fn update_capacity(run: &Run<'_>) -> Step {
    let mut settings = [
        ("UpdateStreamMode", "StreamModeDetails"),
        ("UpdateMaxRecordSize", "MaxRecordSizeInKiB"),
        ("UpdateStreamWarmThroughput", "WarmThroughputMiBps"),
        ("UpdateStreamRecordDistributionStrategy", "RecordDistributionStrategy"),
    ];
    // A stream can leave the on-demand mode only after it has left this strategy.
    if run.before["RecordDistributionStrategy"] == "AUTO" {
        settings.reverse();
    }
    for (operation, property) in settings {
        if run.updated(property) {
            call(run, operation, json!({ property: run.get(property) }))?;
        }
    }
    if run.updated("ShardCount") && run.has("ShardCount") {
        call(
            run,
            "UpdateShardCount",
            json!({ "TargetShardCount": run.get("ShardCount"), "ScalingType": "UNIFORM_SCALING" }),
        )?;
    }
    Ok(())
}

/// The stream itself says which way the period must move, because a failed update may have left either value.
fn put_retention(run: &Run<'_>) -> Step {
    if !run.changed("RetentionPeriodHours") {
        return Ok(());
    }
    let hours = run.get("RetentionPeriodHours");
    let current = crate::streams::with_name(run.query.state, run.query.scope, run.name)?.retention_hours;
    let operation = match hours.as_u64() {
        Some(hours) if hours == current => return Ok(()),
        Some(hours) if hours < current => "DecreaseStreamRetentionPeriod",
        _ => "IncreaseStreamRetentionPeriod",
    };
    call(run, operation, json!({ "RetentionPeriodHours": hours }))
}

fn retag(run: &Run<'_>, arn: &str) -> Step {
    run.retag(
        &json!({ "ResourceARN": arn }),
        ["kinesis:TagResource", "Tags"],
        ["kinesis:UntagResource", "TagKeys"],
        None,
    )
}

fn put_consumer(run: &Run<'_>) -> Step {
    let request = run.request("StreamARN ConsumerName", Value::Null);
    if run.is_new() {
        let mut consumer = run.call("kinesis:RegisterStreamConsumer", request)?["Consumer"].take();
        run.created(consumer["ConsumerARN"].take(), "ConsumerARN Id");
        run.set("ConsumerCreationTimestamp", consumer["ConsumerCreationTimestamp"].to_string());
        run.set("ConsumerStatus", "ACTIVE");
        run.set("ConsumerName", consumer["ConsumerName"].take());
        run.set("StreamARN", run.get("StreamARN").clone());
    }
    retag(run, &run.id())
}

fn put_policy(run: &Run<'_>) -> Step {
    run.call("kinesis:PutResourcePolicy", run.request("ResourceArn>ResourceARN ResourcePolicy>Policy$", Value::Null))?;
    run.created(run.get("ResourceArn").clone(), "");
    Ok(())
}
