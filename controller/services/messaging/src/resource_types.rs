//! CloudFormation's `AWS::SQS::*` and `AWS::SNS::*`.

use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, items, text};
use serde_json::{Value, json};

use crate::sqs::refusals::{SETTLING_MS, is_recently_deleted};

/// The properties that are attributes of the same name.
const QUEUE: [&str; 13] = [
    "ContentBasedDeduplication",
    "DeduplicationScope",
    "DelaySeconds",
    "FifoThroughputLimit",
    "KmsDataKeyReusePeriodSeconds",
    "KmsMasterKeyId",
    "MaximumMessageSize",
    "MessageRetentionPeriod",
    "ReceiveMessageWaitTimeSeconds",
    "RedriveAllowPolicy",
    "RedrivePolicy",
    "SqsManagedSseEnabled",
    "VisibilityTimeout",
];
const TOPIC: [&str; 7] = [
    "ContentBasedDeduplication",
    "DisplayName",
    "KmsMasterKeyId",
    "FifoThroughputScope",
    "MaximumMessageSize",
    "SignatureVersion",
    "TracingConfig",
];
const SUBSCRIPTION: [&str; 6] = [
    "DeliveryPolicy",
    "FilterPolicyScope",
    "FilterPolicy",
    "RawMessageDelivery",
    "RedrivePolicy",
    "SubscriptionRoleArn",
];

const EXCEPTIONS: Exceptions = Exceptions { missing: "NotFoundException QueueDoesNotExist", ..Exceptions::NONE };

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::SQS::Queue", put_queue, |run| {
        run.remove("sqs:DeleteQueue", json!({ "QueueUrl": run.id() }))
    })
    .defaults(queue_defaults)
    .named("QueueName", 75)
    .read(read_queue),
    ResourceType::new("AWS::SQS::QueuePolicy", |run| put_policy(run, "Queues"), |run| delete_policy(run, "Queues"))
        .modifier(),
    ResourceType::new("AWS::SNS::Topic", put_topic, |run| {
        run.remove("sns:DeleteTopic", json!({ "TopicArn": run.id() }))
    })
    .named("TopicName", 251)
    .read(|run| run.read("sns:GetTopicAttributes", &json!({ "TopicArn": run.id() }), "/Attributes")),
    ResourceType::new("AWS::SNS::TopicPolicy", |run| put_policy(run, "Topics"), |run| delete_policy(run, "Topics"))
        .modifier(),
    ResourceType::new(
        "AWS::SQS::QueueInlinePolicy",
        |run| put_inline_policy(run, "Queues", "Queue"),
        |run| set_policy(run, "Queues", run.get("Queue"), ""),
    )
    .modifier(),
    ResourceType::new(
        "AWS::SNS::TopicInlinePolicy",
        |run| put_inline_policy(run, "Topics", "TopicArn"),
        |run| set_policy(run, "Topics", run.get("TopicArn"), ""),
    )
    .modifier(),
    ResourceType::new("AWS::SNS::Subscription", put_subscription, |run| unsubscribe(run, &run.id().into()))
        .defaults(|_| json!({ "RawMessageDelivery": false }))
        .modifier(),
]);

/// The attributes that have changed, as text. A dropped attribute is empty, for which the service restores its default.
fn changed(run: &Run<'_>, all: &[&str]) -> Vec<(String, Value)> {
    all.iter().filter(|name| run.changed(name)).map(|name| ((*name).to_owned(), text(run.get(name)).into())).collect()
}

/// The name and the attributes of a new queue or topic. The property `fifo` says whether it keeps the order of messages.
fn name_and_attributes(run: &Run<'_>, fifo: &str, all: &[&str]) -> (String, Value) {
    let is_fifo = run.get(fifo) == true;
    let suffix = if is_fifo && !run.has(run.name_property) { ".fifo" } else { "" };
    (
        format!("{}{suffix}", run.name),
        changed(run, all).into_iter().chain(is_fifo.then(|| (fifo.to_owned(), "true".into()))).collect(),
    )
}

/// The attributes that can't be empty. A standard queue would refuse the first, and the second would get the first releases' lower limit.
fn queue_defaults(_: &Run<'_>) -> Value {
    json!({ "ContentBasedDeduplication": false, "MaximumMessageSize": crate::payload::BYTES_MAX })
}

fn put_queue(run: &Run<'_>) -> Step {
    let (name, attributes) = name_and_attributes(run, "FifoQueue", &QUEUE);
    if run.is_new() {
        run.refuse_existing(|| run.read("sqs:GetQueueUrl", &json!({ "QueueName": name }), ""))?;
        run.wait_until(!is_recently_deleted(&run.query, &name), 2 * SETTLING_MS, "the deletion of the earlier queue")?;
        run.created(
            run.call("sqs:CreateQueue", json!({ "QueueName": name, "Attributes": attributes }))?["QueueUrl"].take(),
            "QueueUrl",
        );
        run.set("Arn", run.arn("sqs", &name));
        run.set("QueueName", name);
    } else if !changed(run, &QUEUE).is_empty() {
        let mut attributes: Value = changed(run, &QUEUE).into_iter().collect();
        // The default of a dropped property must not contradict the queue's own key.
        if run.has("KmsMasterKeyId") && !run.has("SqsManagedSseEnabled") {
            attributes["SqsManagedSseEnabled"] = "false".into();
        }
        // A queue keeps the settings that its key has implied.
        if run.changed("KmsMasterKeyId") && !run.has("KmsMasterKeyId") {
            for name in ["KmsDataKeyReusePeriodSeconds", "SqsManagedSseEnabled"] {
                attributes[name] = text(run.get(name)).into();
            }
        }

        run.call("sqs:SetQueueAttributes", json!({ "QueueUrl": run.id(), "Attributes": attributes }))?;
    }
    run.retag(&json!({ "QueueUrl": run.id() }), ["sqs:TagQueue", "Tags"], ["sqs:UntagQueue", "TagKeys"], None)
}

fn read_queue(run: &Run<'_>) -> Step<Value> {
    run.read("sqs:GetQueueAttributes", &json!({ "QueueUrl": run.id(), "AttributeNames": ["All"] }), "/Attributes")
}

/// Sets or clears the policy of a queue or a topic. `list` is the property that names it.
fn set_policy(run: &Run<'_>, list: &str, id: &Value, policy: &str) -> Step {
    let (operation, request) = match list {
        "Queues" => ("sqs:SetQueueAttributes", json!({ "QueueUrl": id, "Attributes": { "Policy": policy } })),
        _ => ("sns:SetTopicAttributes", json!({ "TopicArn": id, "AttributeName": "Policy", "AttributeValue": policy })),
    };
    if policy.is_empty() { run.remove(operation, request) } else { run.call(operation, request).map(drop) }
}

fn put_policy(run: &Run<'_>, list: &str) -> Step {
    items(run.get(list)).iter().try_for_each(|id| set_policy(run, list, id, &text(run.get("PolicyDocument"))))?;
    run.created(run.name, "Id");
    run.removed(list).into_iter().try_for_each(|id| set_policy(run, list, id, ""))
}

fn put_inline_policy(run: &Run<'_>, list: &str, owner: &str) -> Step {
    set_policy(run, list, run.get(owner), &text(run.get("PolicyDocument")))?;
    run.created(run.get(owner).clone(), "");
    Ok(())
}

fn delete_policy(run: &Run<'_>, list: &str) -> Step {
    items(run.get(list)).iter().try_for_each(|id| set_policy(run, list, id, ""))
}

fn put_topic(run: &Run<'_>) -> Step {
    if run.is_new() {
        let (name, attributes) = name_and_attributes(run, "FifoTopic", &TOPIC);
        run.refuse_existing(|| run.read("sns:GetTopicAttributes", &json!({ "TopicArn": run.arn("sns", &name) }), ""))?;
        run.created(
            run.call("sns:CreateTopic", json!({ "Name": name, "Attributes": attributes }))?["TopicArn"].take(),
            "TopicArn",
        );
        run.set("TopicName", name);
    }
    for (name, value) in changed(run, &TOPIC).into_iter().filter(|_| !run.is_new()) {
        run.call(
            "sns:SetTopicAttributes",
            json!({ "TopicArn": run.id(), "AttributeName": name, "AttributeValue": value }),
        )?;
    }
    if run.changed("DataProtectionPolicy") {
        let request = json!({ "ResourceArn": run.id(), "DataProtectionPolicy": text(run.get("DataProtectionPolicy")) });
        run.call("sns:PutDataProtectionPolicy", request)?;
    }
    for old in run.removed("Subscription") {
        unsubscribe(run, &run.attribute(&old.to_string()))?;
    }
    for new in run.added("Subscription") {
        let request = json!({ "TopicArn": run.id(), "Protocol": new["Protocol"], "Endpoint": new["Endpoint"], "ReturnSubscriptionArn": true });
        run.set(&new.to_string(), run.call("sns:Subscribe", request)?["SubscriptionArn"].take());
    }
    run.retag_as_usual("sns", &json!({ "ResourceArn": run.id() }))
}

fn unsubscribe(run: &Run<'_>, arn: &Value) -> Step {
    if arn.is_null() { Ok(()) } else { run.remove("sns:Unsubscribe", json!({ "SubscriptionArn": arn })) }
}

fn put_subscription(run: &Run<'_>) -> Step {
    let attributes = changed(run, &SUBSCRIPTION);
    if run.is_new() {
        let fixed = json!({ "Attributes": attributes.into_iter().collect::<Value>(), "ReturnSubscriptionArn": true });
        run.created(
            run.call("sns:Subscribe", run.request("Endpoint Protocol TopicArn", fixed))?["SubscriptionArn"].take(),
            "Arn",
        );
        return Ok(());
    }
    attributes.into_iter().try_for_each(|(name, value)| {
        run.call(
            "sns:SetSubscriptionAttributes",
            json!({ "SubscriptionArn": run.id(), "AttributeName": name, "AttributeValue": value }),
        )
        .map(drop)
    })
}
