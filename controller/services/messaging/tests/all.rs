//! Tests of SQS and SNS, and the steps that they share.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod fifo;
mod queues;
mod redrive;
mod topic_requests;
mod topics;

use drydock_world::{World, ask, done, text};
use serde_json::{Value, json};

const NONE: [&str; 0] = [];
const INVALID: &str = "InvalidParameterValueException";

fn world() -> World {
    World::with(&[&drydock_messaging::SERVICE])
}

fn arn(queue: &str) -> String {
    format!("arn:aws:sqs:eu-west-1:123456789012:{queue}")
}

fn create(world: &mut World, queue: &str, mut attributes: Value) -> String {
    if queue.ends_with(".fifo") {
        attributes["FifoQueue"] = json!("true");
        attributes["ContentBasedDeduplication"] = json!("true");
    }
    text(&done(world, "sqs:CreateQueue", json!({ "QueueName": queue, "Attributes": attributes })), "/QueueUrl")
}

/// Sends each word as a message. The word's first letter is its group.
fn send(world: &mut World, queue: &str, words: &str) {
    for body in words.split(' ') {
        done(world, "sqs:SendMessage", json!({ "QueueUrl": queue, "MessageBody": body, "MessageGroupId": body[..1] }));
    }
}

fn receive(world: &mut World, queue: &str, max: u64) -> Vec<Value> {
    let request = json!({ "QueueUrl": queue, "MaxNumberOfMessages": max, "AttributeNames": ["All"], "MessageAttributeNames": ["All"] });
    done(world, "sqs:ReceiveMessage", request)["Messages"].as_array().cloned().unwrap_or_default()
}

fn bodies(world: &mut World, queue: &str) -> Vec<String> {
    receive(world, queue, 10).iter().map(|message| text(message, "/Body")).collect()
}

fn delete(world: &mut World, queue: &str, message: &Value) -> Result<Value, String> {
    ask(world, "sqs:DeleteMessage", &json!({ "QueueUrl": queue, "ReceiptHandle": message["ReceiptHandle"] }))
}

fn hide(world: &mut World, queue: &str, message: &Value, seconds: u64) -> Result<Value, String> {
    let request = json!({ "QueueUrl": queue, "ReceiptHandle": message["ReceiptHandle"], "VisibilityTimeout": seconds });
    ask(world, "sqs:ChangeMessageVisibility", &request)
}

/// The numbers of visible messages, messages in flight and delayed messages.
fn counts(world: &mut World, queue: &str) -> [usize; 3] {
    let found = done(world, "sqs:GetQueueAttributes", json!({ "QueueUrl": queue, "AttributeNames": ["All"] }));
    ["", "NotVisible", "Delayed"]
        .map(|name| text(&found, &format!("/Attributes/ApproximateNumberOfMessages{name}")).parse().unwrap())
}

/// The kinds of all documents in the state.
fn stored(world: &World) -> Vec<String> {
    world.state.all_documents().changed_since(&Default::default()).map(|key| key.kind.to_string()).collect()
}
