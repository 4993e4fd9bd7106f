//! The IAM actions and resources of SQS and SNS.

use drydock_kit::authorization::Source::Custom;
use drydock_kit::authorization::{ApiRequest, Arn, Authorization, Permission, Row, last_segment, on};

use crate::sqs::moves;

pub(crate) const APIS: &[Authorization] = &[
    Authorization { action: without_batch, ..Authorization::new("sqs", SQS) },
    Authorization { action: without_batch, complete: add_subscriber, ..Authorization::new("sns", SNS) },
];

const SQS: &[Row] =
    &[on("ListQueues", &[]), on("CancelMessageMoveTask", &[Custom(source_of_move)]), on("*", &[Custom(queues)])];

const SNS: &[Row] = &[
    on("ListSubscriptions ListTopics", &[]),
    on("*SubscriptionAttributes Unsubscribe", &[Custom(topic_of_subscription)]),
    on("*", &[Custom(topics)]),
];

fn without_batch(operation: &str) -> &str {
    operation.trim_end_matches("Batch")
}

fn queues(request: &ApiRequest<'_>) -> Vec<String> {
    let urls = request.texts("QueueUrl QueueName SourceArn DestinationArn");
    urls.map(|url| request.arn("", last_segment(url.trim_end_matches('/')))).collect()
}

fn source_of_move(request: &ApiRequest<'_>) -> Vec<String> {
    let tasks = request.texts("TaskHandle").filter_map(|handle| moves::find(request.state, request.scope, handle));
    tasks.map(|(_, task)| task.source_arn).collect()
}

/// The table finds a topic by the last field of its ARN.
fn topics(request: &ApiRequest<'_>) -> Vec<String> {
    let names = request.texts("TopicArn TargetArn ResourceArn Name").filter_map(|arn| arn.rsplit(':').next());
    names.map(|name| request.arn("", name)).collect()
}

fn topic_of_subscription(request: &ApiRequest<'_>) -> Vec<String> {
    let topics = request.texts("SubscriptionArn").filter_map(|arn| Arn::parse(arn)?.resource.split(':').next());
    topics.map(|topic| request.arn("", topic)).collect()
}

fn add_subscriber(request: &ApiRequest<'_>, permission: &mut Permission) {
    if request.operation == "Subscribe" {
        request.copy_keys(&[("sns:Endpoint", "Endpoint"), ("sns:Protocol", "Protocol")], &mut permission.keys);
    }
}
