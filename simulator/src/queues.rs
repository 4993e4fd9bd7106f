//! Clients that send, receive and delete the messages of a FIFO queue, and the bugs that can be planted in their requests.

use drydock_kit::proto::recorded::{Answer, WriteResourceRequest};
use drydock_proto::Operation as _;
use drydock_state::{Command, Outcome};
use prost::Message as _;
use serde_json::{Value, json};

use crate::bugs::Bug;
use crate::tables;
use crate::world::{Event, World};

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

/// The response to a write that has succeeded.
pub(crate) fn response(outcome: &Outcome) -> Option<Value> {
    let Outcome::Answered(response) = outcome else { return None };
    serde_json::from_str(&Answer::decode(&**response).ok()?.json).ok()
}

/// The command that a controller with a planted bug proposes in place of a client's command.
pub(crate) fn planted(bug: Option<Bug>, command: &Command) -> Option<Command> {
    let (bug, (operation, mut request)) = (bug?, request(command)?);
    match (bug, &*operation) {
        (Bug::MessagesLost, "DeleteMessage") => return Some(call("PurgeQueue", request)),
        (Bug::GroupsIgnored, "SendMessage") => request["MessageGroupId"] = request["MessageBody"].clone(),
        (Bug::MessagesNotHidden, "ReceiveMessage") => request["VisibilityTimeout"] = json!(0),
        _ => return None,
    }
    Some(call(&operation, request))
}

impl World {
    /// A client of the queue makes its next call. A message's body starts with its group.
    pub(crate) fn use_queue(&mut self, at: usize, pause: u64) {
        if self.clients[at].rests || self.state().is_none_or(|state| state.epoch() == 0) {
            return self.at(pause, Event::Think(at));
        }
        let last = self.clients[at].outcome.as_ref().and_then(response);
        let command = match last.as_ref().map(|last| &last["Messages"][0]["ReceiptHandle"]) {
            None => call(
                "CreateQueue",
                json!({ "Attributes": { "FifoQueue": "true", "ContentBasedDeduplication": "true" } }),
            ),
            Some(Value::String(handle)) if self.random.chance(900) => {
                call("DeleteMessage", json!({ "ReceiptHandle": handle }))
            }
            _ if self.random.chance(200) => {
                let group = self.random.below(GROUPS).to_string();
                let body = format!("{group}-{:x}", self.random.draw());
                call("SendMessage", json!({ "MessageGroupId": group, "MessageBody": body }))
            }
            _ => {
                let max = if self.random.chance(100) { 3 } else { 1 };
                call("ReceiveMessage", json!({ "MaxNumberOfMessages": max, "VisibilityTimeout": VISIBILITY_S }))
            }
        };
        self.ask(at, Some(command));
    }
}
