//! Clients that send, receive and delete the messages of a FIFO queue, and the bugs that can be planted in their requests.

use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_proto::Operation as _;
use drydock_simulator::tables::response;
use drydock_simulator::{Bug, tables};
use drydock_state::Command;
use prost::Message as _;
use serde_json::{Value, json};

use crate::driver::World;

pub(crate) const QUEUE: &str = "night.fifo";
pub(crate) const VISIBILITY_S: u64 = 10;
const GROUPS: u64 = 4;

fn call(operation: &str, mut request: Value) -> Command {
    request[if operation == "CreateQueue" { "QueueName" } else { "QueueUrl" }] = json!(QUEUE);
    tables::write("sqs", operation, &request)
}

/// The operation and the request of a write to the FIFO queue.
pub(crate) fn request(command: &Command) -> Option<(String, Value)> {
    let Command::Call(call) = command else { return None };
    let write = WriteResourceRequest::decode(&*call.request).ok();
    let write = write.filter(|write| call.operation == WriteResourceRequest::PATH && write.service == "sqs")?;
    let fields: Value = serde_json::from_str(&write.request).ok()?;
    (fields["QueueUrl"] == QUEUE || fields["QueueName"] == QUEUE).then_some((write.operation, fields))
}

/// The command that a controller with a planted bug proposes in place of a client's command.
pub(crate) fn planted(bug: Bug, command: &Command) -> Option<Command> {
    let (operation, mut request) = request(command)?;
    match (bug, &*operation) {
        (Bug::MessagesLost, "DeleteMessage") => return Some(call("PurgeQueue", request)),
        (Bug::GroupsIgnored, "SendMessage") => request["MessageGroupId"] = request["MessageBody"].clone(),
        (Bug::MessagesNotHidden, "ReceiveMessage") => request["VisibilityTimeout"] = json!(0),
        _ => return None,
    }
    Some(call(&operation, request))
}

/// A client of the queue makes its next call. A message's body starts with its group.
pub(crate) fn use_queue(world: &mut World, at: usize, pause: u64) {
    if world.driver.is_ending || world.state().is_none_or(|state| state.epoch() == 0) {
        return world.think_after(pause, at);
    }
    let last = world.clients[at].outcome.as_ref().and_then(response);
    let command = match last.as_ref().map(|last| &last["Messages"][0]["ReceiptHandle"]) {
        None => {
            call("CreateQueue", json!({ "Attributes": { "FifoQueue": "true", "ContentBasedDeduplication": "true" } }))
        }
        Some(Value::String(handle)) if world.random.chance(900) => {
            call("DeleteMessage", json!({ "ReceiptHandle": handle }))
        }
        _ if world.random.chance(200) => {
            let group = world.random.below(GROUPS).to_string();
            let body = format!("{group}-{:x}", world.random.draw());
            call("SendMessage", json!({ "MessageGroupId": group, "MessageBody": body }))
        }
        _ => {
            let max = if world.random.chance(100) { 3 } else { 1 };
            call("ReceiveMessage", json!({ "MaxNumberOfMessages": max, "VisibilityTimeout": VISIBILITY_S }))
        }
    };
    world.ask(at, Some(command));
}
