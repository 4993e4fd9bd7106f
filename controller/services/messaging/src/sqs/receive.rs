//! ReceiveMessage, which also moves messages to their dead-letter queue. A controller asks for the [`Availability`] first and does the
//! waiting, so that a receive enters the log only when there is a message for it.

use drydock_kit::table::rows::set;
use drydock_kit::table::template::texts;
use drydock_kit::table::{Answered, Members};
use drydock_kit::{Apply, AwsError, Millis, Scope, State};
use serde_json::{Value, json};

use super::attributes::{Redrive, VISIBILITY, WAIT};
use super::store::Queue;
use super::{invalid_value, number_within, receipts, send};
use crate::proto::state::{MessagePayload, MessageToken, QueuedMessage};
use crate::{non_empty, payload, storage};

const MESSAGES_MAX: u64 = 10;
/// Messages that one receive looks at, including those that expire or go to the dead-letter queue. The next receive continues.
const STEPS_MAX: usize = 100;

/// A ReceiveMessage whose parameters are valid.
pub struct Receive<'a> {
    queue: Queue<'a>,
    visibility_ms: Millis,
    /// The name of the token for a FIFO queue's ReceiveRequestAttemptId.
    attempt: Option<String>,
    /// The most messages that the client wants.
    pub max: usize,
    /// How long the client wants to wait for a message.
    pub wait_ms: Millis,
}

/// When a receive would find a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Availability {
    /// At once.
    Now,
    /// After this many milliseconds, unless the queue changes.
    After(Millis),
    /// Not until the queue changes.
    Never,
}

impl<'a> Receive<'a> {
    /// Reads a request at the state's time `now`.
    ///
    /// # Errors
    /// The queue doesn't exist, or a parameter is invalid.
    pub fn new(state: &State, scope: &'a Scope, now: Millis, given: &Members) -> Result<Self, AwsError> {
        if let Some(wait) =
            given.get("WaitTimeSeconds").filter(|wait| wait.as_u64().is_none_or(|seconds| seconds > WAIT.max))
        {
            let reason = format!("Must be >= 0 and <= {}, if provided", WAIT.max);
            return Err(invalid_value("WaitTimeSeconds", &wait.to_string(), &reason));
        }
        Self::in_entry(state, scope, now, given)
    }

    /// Like [`Self::new`], with the messages of released entries.
    fn in_entry(state: &State, scope: &'a Scope, now: Millis, given: &Members) -> Result<Self, AwsError> {
        let queue = Queue::open(state, scope, now, given)?;
        let max = number_within(given, "MaxNumberOfMessages", 1, MESSAGES_MAX)?;
        let wait = number_within(given, "WaitTimeSeconds", 0, WAIT.max)?;
        let visibility = number_within(given, VISIBILITY.name, 0, VISIBILITY.max)?;
        let attempt = send::read_id(given, "ReceiveRequestAttemptId")?.filter(|_| queue.is_fifo());
        Ok(Self {
            visibility_ms: visibility.unwrap_or_else(|| queue.setting(&VISIBILITY)) * 1_000,
            attempt: attempt.map(|id| format!("{} receive {id}", queue.contents.id)),
            max: max.and_then(|max| usize::try_from(max).ok()).unwrap_or(1),
            wait_ms: wait.unwrap_or_else(|| queue.setting(&WAIT)) * 1_000,
            queue,
        })
    }

    /// Whether the request has a ReceiveRequestAttemptId, and so may repeat a receive whose response was lost.
    #[must_use]
    pub const fn has_attempt_id(&self) -> bool {
        self.attempt.is_some()
    }

    /// The name of the queue.
    #[must_use]
    pub fn queue_name(&self) -> &str {
        &self.queue.name
    }

    /// When there is a message beyond the first `claimed`, which other receives are about to take. A repeated attempt gets
    /// its earlier messages at once.
    #[must_use]
    pub fn availability(&self, state: &State, claimed: usize) -> Availability {
        match self.queue.schedule(state).nth(claimed) {
            _ if self.earlier(state).is_some() => Availability::Now,
            Some((at, _)) if at <= self.queue.now => Availability::Now,
            Some((at, _)) => Availability::After(at - self.queue.now),
            None => Availability::Never,
        }
    }

    /// The messages of an earlier attempt, if they are all in flight and unchanged.
    fn earlier(&self, state: &State) -> Option<Vec<QueuedMessage>> {
        let Queue { scope, now, .. } = self.queue;
        let messages = storage::token(state, scope, self.attempt.as_ref()?, now)?.received;
        let is_held =
            |one: &QueuedMessage| one.visible_at > now && state.document(scope, &one.name()).as_ref() == Some(one);
        messages.iter().all(is_held).then_some(messages)
    }

    fn hide(&self, apply: &mut Apply<'_>, message: &mut QueuedMessage) {
        message.visible_at = self.queue.now + self.visibility_ms;
        self.queue.put(apply, message);
    }

    fn take(&mut self, apply: &mut Apply<'_>) -> Vec<QueuedMessage> {
        let redrive = Redrive::parse(self.queue.attribute("RedrivePolicy")).ok();
        let (mut taken, mut bytes) = (Vec::new(), 0);
        for _ in 0..STEPS_MAX {
            let Some(mut message) = self.queue.next(apply.state, &taken) else { break };
            if self.queue.expiry(&message) <= self.queue.now {
                self.queue.delete(apply, &message);
                continue;
            }
            if redrive.as_ref().is_some_and(|redrive| self.dead_letter(apply, redrive, &message)) {
                continue;
            }
            // A response must fit one message between controllers.
            bytes += message.bytes;
            if bytes > payload::BYTES_MAX && !taken.is_empty() {
                break;
            }
            if message.receive_count == 0 {
                message.first_received_at = apply.now;
            }
            message.receive_count += 1;
            message.received_at = Some(self.queue.now);
            self.hide(apply, &mut message);
            taken.push(message);
            if taken.len() == self.max {
                break;
            }
        }
        taken
    }

    /// Moves a message that was received too often. Without a usable dead-letter queue, the message stays in its own queue.
    fn dead_letter(&mut self, apply: &mut Apply<'_>, redrive: &Redrive, message: &QueuedMessage) -> bool {
        // Each queue delivers a message at least once, so two queues that name each other don't pass it back and forth.
        if message.receive_count < redrive.receive_count || message.received_at.is_none() {
            return false;
        }
        let source = &mut self.queue;
        let target = Queue::with_arn(apply.state, source.scope, apply.now, &redrive.target_arn);
        let target = target.filter(|target| target.name != source.name && target.is_fifo() == source.is_fifo());
        let Some(mut target) = target else { return false };
        source.take_out(apply, message);
        let mut moved =
            QueuedMessage { source_arn: source.arn().to_owned(), visible_at: source.now, ..message.clone() };
        if moved.is_fifo {
            (moved.sent_at, moved.retained_since) = (apply.now, source.now);
            moved.deduplication_id.clone_from(&message.id);
        }
        target.append(apply, moved);
        true
    }
}

pub(super) fn receive(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let mut receive = Receive::in_entry(apply.state, apply.scope, apply.now, given)?;
    let received = match receive.earlier(apply.state) {
        Some(mut messages) => {
            messages.iter_mut().for_each(|message| receive.hide(apply, message));
            receive.queue.announce(apply);
            messages
        }
        None => receive.take(apply),
    };
    if received.is_empty() {
        return Ok(Members::new());
    }
    let messages = received.iter().map(|message| render(apply.state, &receive.queue, message, given)).collect();
    // A full cluster must still deliver, so only the token is left out.
    if let Some(name) = receive.attempt.filter(|_| storage::has_room(apply.state, 0, 0)) {
        storage::remember(apply, apply.scope, &name, MessageToken { received, ..Default::default() });
    }
    Ok(Members::from_iter([("Messages".to_owned(), messages)]))
}

fn render(state: &State, queue: &Queue<'_>, message: &QueuedMessage, given: &Members) -> Value {
    let mut payload: MessagePayload = state.document(queue.scope, &message.payload).unwrap_or_default();
    let asked = texts(given.get("MessageAttributeNames"));
    payload.attributes.retain(|name, _| {
        let has_prefix = |asked: &str| asked.strip_suffix(".*").is_some_and(|prefix| name.starts_with(prefix));
        asked.iter().any(|asked| ["All", "*", name].contains(asked) || has_prefix(asked))
    });
    let attributes: Members = payload.attributes.iter().map(|(name, one)| (name.clone(), one.render())).collect();
    let mut system = set(json!({
        "SenderId": queue.scope.account,
        "SentTimestamp": message.sent_at.to_string(),
        "ApproximateReceiveCount": message.receive_count.to_string(),
        "ApproximateFirstReceiveTimestamp": message.first_received_at.to_string(),
        "SequenceNumber": message.is_fifo.then(|| storage::sequence_number(message.sequence)),
        "MessageGroupId": non_empty(&message.group),
        "MessageDeduplicationId": non_empty(&message.deduplication_id),
        "AWSTraceHeader": non_empty(&payload.trace_header),
        "DeadLetterQueueSourceArn": non_empty(&message.source_arn),
    }));
    let asked = [texts(given.get("AttributeNames")), texts(given.get("MessageSystemAttributeNames"))].concat();
    system.retain(|name, _| asked.contains(&"All") || asked.contains(&name.as_str()));
    Value::Object(set(json!({
        "MessageId": message.id,
        "ReceiptHandle": receipts::handle(state.schema(), queue, &message.name(), message.receive_count),
        "MD5OfBody": payload::md5(&payload.body),
        "Body": payload.body,
        "Attributes": (!system.is_empty()).then_some(system),
        "MD5OfMessageAttributes": payload::md5_of_attributes(&payload.attributes),
        "MessageAttributes": (!attributes.is_empty()).then_some(attributes),
    })))
}
