//! CloudFormation's `AWS::Kinesis::*`.

use drydock_kit::resources::{Exceptions, ResourceType, Run, Step};
use serde_json::{Value, json};

use crate::settings::RETENTION_HOURS_MIN;

/// Unlike the API, a template has a default for the shards of a provisioned stream.
const DEFAULT_SHARDS: u64 = 1;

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
        let is_provisioned = run.get("StreamModeDetails")["StreamMode"] != "ON_DEMAND";
        let defaults = json!({ "StreamName": run.name, "ShardCount": is_provisioned.then_some(DEFAULT_SHARDS) });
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
    update_shards(run)
}

fn update_shards(run: &Run<'_>) -> Step {
    let is_on_demand = |properties: &Value| properties["StreamModeDetails"]["StreamMode"] == "ON_DEMAND";
    let has_default = !run.has("ShardCount") && !is_on_demand(run.properties);
    let is_due = if has_default {
        run.updated("ShardCount") || is_on_demand(run.before)
    } else {
        run.updated("ShardCount") && run.has("ShardCount")
    };
    if !is_due {
        return Ok(());
    }
    let scale = |count: Value| {
        call(run, "UpdateShardCount", json!({ "TargetShardCount": count, "ScalingType": "UNIFORM_SCALING" }))
    };
    let wanted = run.or("ShardCount", DEFAULT_SHARDS);
    // A call can only halve or double the count, so the way to the default and back takes one call for each run of the handler.
    if has_default || run.before["ShardCount"].is_null() {
        let stream = json!({ "StreamName": run.name });
        let open = run.read("kinesis:DescribeStreamSummary", &stream, "/StreamDescriptionSummary/OpenShardCount")?;
        if let Some((open, wanted)) = open.as_u64().zip(wanted.as_u64()) {
            scale(wanted.clamp(open.div_ceil(2), open * 2).into())?;
        }
    }
    scale(wanted)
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
