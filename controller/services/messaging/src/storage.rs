//! What the queues and topics of a region share: the limits of the storage, the steady clock, sequence numbers, and the tokens that
//! recognise a repeated request.

use drydock_kit::proto::state::RecordedResource;
use drydock_kit::{Apply, ClockShift, Document, Keys, Millis, Query, SCHEMA_STRICTER, Scope, State};

use crate::proto::state::{MessageStore, MessageSweeper, MessageToken};

/// Messages in a cluster, and also tokens. Beyond that, sends are refused.
pub(crate) const MESSAGES_MAX: u64 = 1_000_000;
/// Bytes of all payloads, with the same effect.
pub(crate) const BYTES_MAX: u64 = 256 * 1_024 * 1_024;
/// Why a send is refused at these limits.
pub(crate) const FULL: &str = "The cluster's queues are full: they can hold 1,000,000 messages and 256 MiB, and remember \
                               1,000,000 deduplication ids for five minutes.";
/// How long a token is remembered.
const TOKEN_MS: Millis = 5 * 60_000;
/// The first clock origin. It is large, so that setting the clock back never reaches zero.
const ORIGIN: Millis = 1 << 60;
/// More messages than a region takes in a millisecond. A time multiplied by this number is still [`sortable`].
const SEQUENCES_PER_MS: u64 = 256;

impl Document for MessageStore {
    const KIND: &'static str = "sqs:store";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.due(&mut self.clock_origin);
    }
}

impl Document for MessageToken {
    const KIND: &'static str = "sqs:token";
    const KEYS: Option<Keys<Self>> = Some(|token| vec![sortable(token.expires_at)]);
}

/// A time or a sequence number as the start of a key.
pub(crate) fn sortable(number: u64) -> String {
    format!("{number:013x}")
}

/// The number at the start of a key.
pub(crate) fn number_in(key: &str) -> u64 {
    key.get(..13).and_then(|digits| u64::from_str_radix(digits, 16).ok()).unwrap_or_default()
}

/// A sequence number as clients see it. All have the same length, so they can also be compared as text.
pub(crate) fn sequence_number(sequence: u64) -> String {
    format!("1{sequence:019}")
}

fn read(state: &State, scope: &Scope) -> MessageStore {
    state.document(scope, "").unwrap_or(MessageStore { clock_origin: ORIGIN, ..Default::default() })
}

/// Changes the region's totals, and returns the new totals.
pub(crate) fn update(apply: &mut Apply<'_>, scope: &Scope, change: impl FnOnce(&mut MessageStore)) -> MessageStore {
    let mut store = read(apply.state, scope);
    change(&mut store);
    apply.put_document(scope, "", &store);
    store
}

/// The sequence number that the region gives out next.
pub(crate) fn next_sequence(apply: &Apply<'_>) -> u64 {
    read(apply.state, apply.scope).sequence + 1
}

/// Skips the sequence numbers that a lost cluster can have given out by `now`.
pub(crate) fn skip_lost_sequences(apply: &mut Apply<'_>, now: Millis) {
    let has_any = |prefix| apply.state.documents_from::<RecordedResource>(apply.scope, prefix, "").next().is_some();
    // Earlier schemas only record queues and topics.
    if apply.schema >= SCHEMA_STRICTER && (has_any("sqs/") || has_any("sns/")) {
        update(apply, apply.scope, |store| store.sequence = store.sequence.max(now * SEQUENCES_PER_MS));
    }
}

/// The steady time that corresponds to a time of the state.
pub(crate) fn steady(state: &State, scope: &Scope, now: Millis) -> Millis {
    (now.max(state.now()) + ORIGIN).saturating_sub(read(state, scope).clock_origin)
}

/// The messages, bytes and tokens of all regions.
pub(crate) fn totals(state: &State) -> MessageStore {
    let mut totals = MessageStore::default();
    for store in state.scopes().map(|scope| read(state, scope)) {
        totals.messages += store.messages;
        totals.bytes += store.bytes;
        totals.tokens += store.tokens;
    }
    totals
}

/// Whether the cluster can store this many more messages and bytes.
pub(crate) fn has_room(state: &State, messages: u64, bytes: u64) -> bool {
    let stored = totals(state);
    stored.messages + messages <= MESSAGES_MAX
        && stored.bytes + bytes <= BYTES_MAX
        && stored.tokens + messages <= MESSAGES_MAX
}

/// A token that hasn't expired at the steady time `now`.
pub(crate) fn token(state: &State, scope: &Scope, name: &str, now: Millis) -> Option<MessageToken> {
    state.document::<MessageToken>(scope, name).filter(|token| token.expires_at > now)
}

/// How long ago a token was stored, unless it has expired.
pub(crate) fn age_of_token(query: &Query<'_>, name: &str) -> Option<Millis> {
    let now = steady(query.state, query.scope, query.now);
    token(query.state, query.scope, name, now).map(|token| (now + TOKEN_MS).saturating_sub(token.expires_at))
}

pub(crate) fn remember(apply: &mut Apply<'_>, scope: &Scope, name: &str, token: MessageToken) {
    let is_new = apply.state.document::<MessageToken>(scope, name).is_none();
    if is_new && update(apply, scope, |store| store.tokens += 1).tokens == 1 {
        apply.put_document(scope, "", &MessageSweeper::default());
    }
    let expires_at = steady(apply.state, scope, apply.now) + TOKEN_MS;
    apply.put_document(scope, name, &MessageToken { expires_at, ..token });
}
