//! What a FIFO queue promises: a message stays until it is deleted, a group is delivered in order, and a group has one holder at a time.

use std::collections::BTreeSet;

use drydock_simulator::machine::Entry;
use drydock_simulator::tables;
use drydock_state::{Command, Envelope, Millis, State};
use serde_json::{Value, json};

use crate::queues::{self, QUEUE, VISIBILITY_S};

/// The queue as the responses to its clients describe it.
#[derive(Debug, Default)]
pub(super) struct Messages {
    /// The time that has passed in the state, without the jumps of SetClock.
    elapsed: Millis,
    sent: BTreeSet<String>,
    waiting: Vec<Message>,
    pub(super) deleted: u64,
}

#[derive(Debug, Default)]
struct Message {
    body: String,
    handle: Value,
    held_until: Millis,
}

impl Messages {
    /// Follows a new entry.
    ///
    /// # Errors
    /// The promise that the entry breaks.
    pub(super) fn look(&mut self, before: &State, entry: &Entry, envelope: &Envelope) -> Result<(), String> {
        let is_jump = matches!(envelope.command, Command::SetClock(_));
        self.elapsed += if is_jump { envelope.now_ms } else { entry.state.now() }.saturating_sub(before.now());
        let Some((operation, request)) = queues::request(&envelope.command) else { return Ok(()) };
        let Some(response) = tables::response(&entry.outcome) else { return Ok(()) };
        match &*operation {
            "SendMessage" if self.sent.insert(response["MessageId"].to_string()) => {
                let body = request["MessageBody"].as_str().unwrap_or_default().to_owned();
                self.waiting.push(Message { body, ..Message::default() });
            }
            "DeleteMessage" => {
                self.deleted +=
                    self.waiting.extract_if(.., |one| one.handle == request["ReceiptHandle"]).count() as u64;
            }
            "ReceiveMessage" => self.received(response["Messages"].as_array().map_or(&[], Vec::as_slice))?,
            _ => {}
        }
        let request = json!({ "QueueName": QUEUE, "AttributeNames": ["All"] });
        let found = tables::read(&entry.state, "sqs", "GetQueueAttributes", &request).unwrap_or_default();
        let count =
            |name| found["Attributes"][format!("ApproximateNumberOfMessages{name}")].as_str()?.parse::<usize>().ok();
        let (stored, expected) = (["", "NotVisible"].into_iter().filter_map(count).sum::<usize>(), self.waiting.len());
        if stored == expected {
            Ok(())
        } else {
            Err(format!("the queue has {stored} of {expected} undeleted messages"))
        }
    }

    fn received(&mut self, messages: &[Value]) -> Result<(), String> {
        let now = self.elapsed;
        let held = self.waiting.iter().filter(|one| one.held_until > now);
        let held: BTreeSet<_> = held.map(|one| one.body.chars().next()).collect();
        for message in messages {
            let body = message["Body"].as_str().unwrap_or_default();
            let group = body.chars().next();
            if held.contains(&group) {
                return Err(format!("message {body} is delivered while another receiver holds its group"));
            }
            let next = self.waiting.iter_mut().find(|one| one.body.chars().next() == group && one.held_until <= now);
            let next =
                next.filter(|next| next.body == body).ok_or_else(|| format!("message {body} is out of order"))?;
            (next.handle, next.held_until) = (message["ReceiptHandle"].clone(), now + VISIBILITY_S * 1_000);
        }
        Ok(())
    }
}
