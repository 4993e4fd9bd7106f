//! The outbox: HTTP requests that services want delivered at least once. A service adds a delivery within its own entry. The leader
//! makes the requests that are due and writes each result to the log, so a new leader continues where the old leader stopped.

use std::collections::BTreeMap;

use serde_json::json;

use crate::proto::state::OutboxUsage;
pub use crate::proto::state::{DeliveryAttempt, HttpDelivery};
use crate::shares::{self, Budget};
use crate::{
    Apply, AwsError, ClockShift, Document, DocumentKind, Integration, Keys, Millis, Query, SCHEMA_STRICTER, Scope,
    Service, ServiceProblem, State, apply_message, table,
};

/// Deliveries that can wait in a cluster. Services refuse the requests that would add more.
pub const DELIVERIES_MAX: u64 = 10_000;
/// Bytes of their bodies, with the same effect.
pub const BYTES_MAX: u64 = 64 * 1_024 * 1_024;
/// Deliveries of one owner, with the same effect, so that an endpoint that is down leaves room for other endpoints.
pub const OWNER_DELIVERIES_MAX: usize = 2_000;
/// The log's name for the write that carries a [`DeliveryAttempt`].
pub const RECORD_ATTEMPT: &str = "/drydock.outbox/RecordAttempt";

pub(crate) static SERVICE: Service = Service {
    internal: &[(RECORD_ATTEMPT, |apply, request| {
        apply_message(apply, request, |apply, attempt| {
            record_attempt(apply, attempt);
            Ok::<_, AwsError>(())
        })
    })],
    kinds: &[DocumentKind::of::<HttpDelivery>(), DocumentKind::of::<OutboxUsage>()],
    integration: Some(&Backlogs),
    ..Service::new(&[], &[], |_| SCHEMA_STRICTER)
};

impl Document for HttpDelivery {
    const KIND: &'static str = "outbox:delivery";
    const KEYS: Option<Keys<Self>> = Some(|delivery| vec![format!("{:020}", delivery.due_at)]);

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.due(&mut self.due_at);
    }
}

impl Document for OutboxUsage {
    const KIND: &'static str = "outbox:usage";
}

fn usage(state: &State, scope: &Scope) -> OutboxUsage {
    state.document(scope, "").unwrap_or_default()
}

/// Whether the outbox can take this many more deliveries and bytes.
#[must_use]
pub fn has_room(state: &State, deliveries: u64, bytes: u64) -> bool {
    let all = total(state);
    all.deliveries + deliveries <= DELIVERIES_MAX && all.bytes + bytes <= BYTES_MAX
}

/// Like [`has_room`], but owners with few waiting deliveries may use the reserve of a [`Budget`].
#[must_use]
pub fn has_room_for(apply: &Apply<'_>, owners: &[&str], bytes: u64) -> bool {
    let added = OutboxUsage { deliveries: owners.len() as u64, bytes };
    if has_room(apply.state, added.deliveries, bytes) {
        return true;
    }
    let all = total(apply.state);
    let admits = |own: OutboxUsage| {
        Budget { limit: DELIVERIES_MAX }.admits(apply.schema, own.deliveries, all.deliveries + added.deliveries)
            && Budget { limit: BYTES_MAX }.admits(apply.schema, own.bytes, all.bytes + added.bytes)
    };
    let mut own = added;
    let waiting_for = |owner| apply.state.documents_from::<HttpDelivery>(apply.scope, &format!("{owner}/"), "");
    // The walk ends with the reserve, however large the backlog is.
    admits(own)
        && owners.iter().flat_map(waiting_for).all(|(_, delivery)| {
            own.deliveries += 1;
            own.bytes += delivery.body.len() as u64;
            admits(own)
        })
}

fn total(state: &State) -> OutboxUsage {
    let sum = |part: fn(OutboxUsage) -> u64| state.scopes().map(|scope| part(usage(state, scope))).sum();
    OutboxUsage { deliveries: sum(|used| used.deliveries), bytes: sum(|used| used.bytes) }
}

/// Names the owners that fill the outbox in `status`.
struct Backlogs;

impl Integration for Backlogs {
    fn problems(&self, query: &Query<'_>) -> Vec<ServiceProblem> {
        let all = total(query.state);
        let is_crowded = Budget { limit: DELIVERIES_MAX }.is_crowded(all.deliveries)
            || Budget { limit: BYTES_MAX }.is_crowded(all.bytes);
        if !is_crowded {
            return Vec::new();
        }
        let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
        for (_, name) in schedule(query.state, query.scope) {
            *counts.entry(owner(name)).or_default() += 1;
        }
        let problem = |(owner, count)| {
            shares::warning(format!(
                "{count} messages wait for the endpoint of {owner}, and the storage for HTTP deliveries is nearly full. At its \
             limit, further messages for this endpoint are refused. Repair the endpoint, or unsubscribe it."
            ))
        };
        shares::largest(counts).into_iter().map(problem).collect()
    }
}

/// Whether an owner has used up its share of the outbox.
#[must_use]
pub fn is_backed_up(state: &State, scope: &Scope, owner: &str) -> bool {
    state.count_documents::<HttpDelivery>(scope, &format!("{owner}/")) >= OWNER_DELIVERIES_MAX
}

/// Adds a delivery that is due at once. `owner` is the ARN of the subscription or target. Ask [`has_room`] first.
pub fn add(apply: &mut Apply<'_>, owner: &str, delivery: HttpDelivery) {
    let mut used = usage(apply.state, apply.scope);
    used.deliveries += 1;
    used.bytes += delivery.body.len() as u64;
    apply.put_document(apply.scope, "", &used);
    let name = format!("{owner}/{}", apply.ids.hex32());
    apply.put_document(apply.scope, &name, &HttpDelivery { due_at: apply.now, ..delivery });
}

/// Removes the deliveries of an owner.
pub fn cancel(apply: &mut Apply<'_>, owner: &str) {
    let deliveries = apply.state.documents_from::<HttpDelivery>(apply.scope, &format!("{owner}/"), "");
    let sizes: Vec<_> = deliveries.map(|(name, delivery)| (name.to_owned(), delivery.body.len())).collect();
    for (name, bytes) in sizes {
        remove(apply, &name, bytes);
    }
}

/// The due time and the name of each delivery of a region, earliest first.
pub fn schedule<'a>(state: &'a State, scope: &Scope) -> impl Iterator<Item = (Millis, &'a str)> + use<'a> {
    state.keys_from::<HttpDelivery>(scope, "", "").map(|(due_at, name)| (due_at.parse().unwrap_or_default(), name))
}

/// The owner in a delivery's name.
#[must_use]
pub fn owner(name: &str) -> &str {
    name.rsplit_once('/').map_or(name, |(owner, _)| owner)
}

fn remove(apply: &mut Apply<'_>, name: &str, bytes: usize) {
    let mut used = usage(apply.state, apply.scope);
    used.deliveries -= 1;
    used.bytes -= bytes as u64;
    apply.put_document(apply.scope, "", &used);
    apply.remove_document::<HttpDelivery>(apply.scope, name);
}

fn record_attempt(apply: &mut Apply<'_>, attempt: &DeliveryAttempt) {
    let delivery = apply.state.document::<HttpDelivery>(apply.scope, &attempt.name);
    let Some(mut delivery) = delivery.filter(|delivery| delivery.failures == attempt.failures) else { return };
    if matches!(attempt.status, 0 | 429 | 500..)
        && let Some(delay) = delivery.retry_delays_ms.get(delivery.failures as usize)
    {
        delivery.due_at = apply.now + delay;
        delivery.failures += 1;
        return apply.put_document(apply.scope, &attempt.name, &delivery);
    }
    remove(apply, &attempt.name, delivery.body.len());
    if !(200..300).contains(&attempt.status) && !delivery.dead_letter_queue.is_empty() {
        let request = json!({ "QueueUrl": delivery.dead_letter_queue, "MessageBody": delivery.body });
        // As on AWS, a message is discarded if its dead-letter queue refuses it.
        drop(table::write_by_name(apply, "sqs", "SendMessage", &request.to_string()));
    }
}
