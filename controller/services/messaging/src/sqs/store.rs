//! The messages of a queue, and the secondary keys by which each operation takes logarithmic time. A message is visible once its
//! `visible_at` has passed, so the end of a delay or of a visibility timeout writes nothing.

use drydock_kit::table::rows::{set, text};
use drydock_kit::table::{Members, Records};
use drydock_kit::{Apply, AwsError, Document, Keys, Millis, SCHEMA_KEPT_DATA, Scope, State};
use serde_json::{Value, json};

use super::{QUEUE, TABLE};
use crate::name_in;
use crate::proto::state::{MessageGroup, MessagePayload, MessageSweeper, QueueContents, QueuedMessage};
use crate::storage::{self, number_in, sortable};

/// Ends the visibility key of a message that has been received.
const RECEIVED: &str = "r";

impl Document for QueueContents {
    const KIND: &'static str = "sqs:contents";
    const KEYS: Option<Keys<Self>> = Some(super::shares::keys);
}

impl Document for QueuedMessage {
    const KIND: &'static str = "sqs:message";
    /// By visibility, by age and by group. Equal keys are ordered by the name, which is the order of arrival.
    const KEYS: Option<Keys<Self>> = Some(|message| {
        let (queue, mark) = (&message.queue, if message.received_at.is_some() { RECEIVED } else { "" });
        let mut keys = vec![
            format!("{queue}v{}{mark}", sortable(message.visible_at)),
            format!("{queue}a{}", sortable(message.retained_since)),
        ];
        keys.extend(message.is_fifo.then(|| message.group_key()));
        keys
    });
}

impl Document for MessageGroup {
    const KIND: &'static str = "sqs:group";
    const KEYS: Option<Keys<Self>> =
        Some(|group| vec![format!("{}{}{}", group.queue, sortable(group.ready_at), sortable(group.first_sequence))]);
}

impl QueuedMessage {
    pub(super) fn name(&self) -> String {
        format!("{}{}", self.queue, sortable(self.sequence))
    }

    /// The key of the group's messages, which is also the name of the group's document. No group id has a space.
    fn group_key(&self) -> String {
        format!("{}g{} ", self.queue, self.group)
    }

    /// Removes the documents of a message whose queue was purged or deleted.
    pub(super) fn discard(&self, apply: &mut Apply<'_>) {
        apply.remove_document::<Self>(apply.scope, &self.name());
        apply.remove_document::<MessagePayload>(apply.scope, &self.payload);
        apply.remove_document::<MessageGroup>(apply.scope, &self.group_key());
    }
}

/// A queue as one request sees it. A queue must not be open twice while it is changed.
pub(crate) struct Queue<'a> {
    pub(super) scope: &'a Scope,
    pub(super) name: String,
    pub(super) attributes: Members,
    pub(super) contents: QueueContents,
    /// The request's steady time.
    pub(super) now: Millis,
}

impl<'a> Queue<'a> {
    /// The queue that a request names.
    pub(super) fn open(state: &State, scope: &'a Scope, now: Millis, given: &Members) -> Result<Self, AwsError> {
        let (_, mut record) = Records::new(&TABLE, state, scope).named(TABLE.kind(QUEUE), given)?;
        let attributes = set(record.members.remove("Attributes").unwrap_or(Value::Null));
        let name = text(&record.members, "QueueName").to_owned();
        let contents = state.document(scope, &name).unwrap_or_default();
        Ok(Self { scope, name, attributes, contents, now: storage::steady(state, scope, now) })
    }

    /// The queue that a write names.
    pub(super) fn of(apply: &Apply<'a>, given: &Members) -> Result<Self, AwsError> {
        Self::open(apply.state, apply.scope, apply.now, given)
    }

    pub(super) fn named(state: &State, scope: &'a Scope, now: Millis, name: &str) -> Option<Self> {
        Self::open(state, scope, now, &set(json!({ "QueueName": name }))).ok()
    }

    /// The queue of this region with an ARN.
    pub(crate) fn with_arn(state: &State, scope: &'a Scope, now: Millis, arn: &str) -> Option<Self> {
        Self::named(state, scope, now, name_in(arn)).filter(|queue| queue.arn() == arn)
    }

    /// Walks one index of the queue's documents of a kind.
    fn keys<'s, D: Document>(
        &self,
        state: &'s State,
        index: &str,
        first: &str,
    ) -> impl Iterator<Item = (&'s str, &'s str)> + use<'s, D> {
        let id = &self.contents.id;
        (!id.is_empty()).then(|| state.keys_from::<D>(self.scope, &format!("{id}{index}"), first)).into_iter().flatten()
    }

    /// The messages of a standard queue or the groups of a FIFO queue, each with the time from which it can be received, earliest first.
    pub(super) fn schedule<'s>(&self, state: &'s State) -> impl Iterator<Item = (Millis, &'s str)> + use<'s> {
        let groups = self.is_fifo().then(|| self.keys::<MessageGroup>(state, "", ""));
        let messages = (!self.is_fifo()).then(|| self.keys::<QueuedMessage>(state, "v", ""));
        let keys = groups.into_iter().flatten().chain(messages.into_iter().flatten());
        keys.map(|(key, name)| (number_in(key), name))
    }

    /// The message that a receive gets after those that it has taken.
    pub(super) fn next(&self, state: &State, taken: &[QueuedMessage]) -> Option<QueuedMessage> {
        let mut ready = self.schedule(state).take_while(|(at, _)| *at <= self.now).map(|(_, name)| name);
        if !self.is_fifo() {
            if let Some(message) = self.overdue(state) {
                return Some(message);
            }
            return state.document(self.scope, ready.find(|name| taken.iter().all(|other| other.name() != *name))?);
        }
        let successor = taken
            .last()
            .and_then(|last| self.group(state, &last.group_key()).find(|next| next.sequence > last.sequence));
        successor.filter(|message| message.visible_at <= self.now).or_else(|| {
            self.group(state, ready.find(|key| taken.iter().all(|other| other.group_key() != *key))?).next()
        })
    }

    /// The oldest message, if its visibility timeout has ended. It doesn't wait behind the messages that arrived in the meantime. A
    /// message that was received with a timeout of zero does wait, or else a client could never see the others.
    fn overdue(&self, state: &State) -> Option<QueuedMessage> {
        if state.schema() < SCHEMA_KEPT_DATA {
            return None;
        }
        let oldest = self.oldest(state)?;
        let was_hidden = oldest.received_at.is_some_and(|received_at| received_at + 1_000 <= oldest.visible_at);
        (was_hidden && oldest.visible_at <= self.now).then_some(oldest)
    }

    fn group<'s>(&self, state: &'s State, key: &str) -> impl Iterator<Item = QueuedMessage> + use<'s, 'a> {
        let scope = self.scope;
        state.keys_from::<QueuedMessage>(scope, key, "").filter_map(move |(_, name)| state.document(scope, name))
    }

    pub(super) fn oldest(&self, state: &State) -> Option<QueuedMessage> {
        state.document(self.scope, self.keys::<QueuedMessage>(state, "a", "").next()?.1)
    }

    /// Counts the messages in flight and the delayed messages.
    pub(super) fn hidden(&self, state: &State) -> (u64, u64) {
        self.keys::<QueuedMessage>(state, "v", &sortable(self.now + 1)).fold(
            (0, 0),
            |(in_flight, delayed), (key, _)| {
                if key.ends_with(RECEIVED) { (in_flight + 1, delayed) } else { (in_flight, delayed + 1) }
            },
        )
    }

    /// Adds a message whose payload is stored. Returns its sequence number.
    pub(super) fn append(&mut self, apply: &mut Apply<'_>, message: QueuedMessage) -> u64 {
        if self.contents.id.is_empty() {
            self.contents.id = format!("{:.16}", apply.ids.hex32());
            let sweeper = MessageSweeper { queue_name: self.name.clone(), sweeps: 0 };
            apply.put_document(self.scope, &self.contents.id, &sweeper);
        }
        let totals = storage::update(apply, self.scope, |store| {
            store.sequence += 1;
            store.messages += 1;
            store.bytes += message.bytes;
        });
        self.contents.messages += 1;
        self.contents.arrivals += 1;
        self.contents.bytes += message.bytes;
        self.announce(apply);
        let (queue, sequence) = (self.contents.id.clone(), totals.sequence);
        self.put(apply, &QueuedMessage { queue, sequence, is_fifo: self.is_fifo(), received_at: None, ..message });
        sequence
    }

    /// Stores a changed message.
    pub(super) fn put(&self, apply: &mut Apply<'_>, message: &QueuedMessage) {
        apply.put_document(self.scope, &message.name(), message);
        self.update_group(apply, message);
    }

    /// Removes a message, but leaves its payload for another queue.
    pub(super) fn take_out(&mut self, apply: &mut Apply<'_>, message: &QueuedMessage) {
        apply.remove_document::<QueuedMessage>(self.scope, &message.name());
        self.update_group(apply, message);
        self.release(apply, 1, message.bytes);
        self.announce(apply);
    }

    pub(super) fn delete(&mut self, apply: &mut Apply<'_>, message: &QueuedMessage) {
        self.take_out(apply, message);
        apply.remove_document::<MessagePayload>(self.scope, &message.payload);
    }

    /// Empties the queue in constant time. The sweeper removes the documents afterwards.
    pub(super) fn purge(mut self, apply: &mut Apply<'_>) {
        if !self.contents.id.is_empty() {
            self.release(apply, self.contents.messages, self.contents.bytes);
            apply.remove_document::<QueueContents>(self.scope, &self.name);
            apply.put_document(self.scope, &self.contents.id, &MessageSweeper::default());
        }
    }

    /// Stores the counts, which wakes the queue's long polls.
    pub(super) fn announce(&mut self, apply: &mut Apply<'_>) {
        self.contents.changes += 1;
        apply.put_document(self.scope, &self.name, &self.contents);
    }

    fn release(&mut self, apply: &mut Apply<'_>, messages: u64, bytes: u64) {
        self.contents.messages -= messages;
        self.contents.bytes -= bytes;
        storage::update(apply, self.scope, |store| {
            store.messages -= messages;
            store.bytes -= bytes;
        });
    }

    /// A group is ready when its first message is visible. In released schemas it also waits for its other messages in flight, of which
    /// there are at most nine.
    fn update_group(&self, apply: &mut Apply<'_>, message: &QueuedMessage) {
        if !message.is_fifo {
            return;
        }
        let key = message.group_key();
        let group = {
            let mut messages = self.group(apply.state, &key);
            messages.next().map(|first| {
                let received =
                    messages.take_while(|other| apply.schema < SCHEMA_KEPT_DATA && other.received_at.is_some());
                let ready_at = received.map(|other| other.visible_at).fold(first.visible_at, Millis::max);
                MessageGroup { queue: first.queue, ready_at, first_sequence: first.sequence }
            })
        };
        match group {
            Some(group) => apply.put_document(self.scope, &key, &group),
            None => apply.remove_document::<MessageGroup>(self.scope, &key),
        }
    }
}
