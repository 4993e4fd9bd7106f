//! The latest failure of each filter, each Firehose stream and each group's embedded metrics, for `drydock status`. No client waits for
//! a delivery, so a failure would otherwise go unnoticed.

use drydock_kit::proto::state::RecordedResource;
use drydock_kit::{
    Apply, AwsError, Call, ClockShift, Document, Keys, Millis, PROBLEM_SHOWN_MS, Query, SCHEMA_FAIR_STORES, Scope,
    ServiceProblem, State,
};
use drydock_model::reasons::is_unknown_to_agent;
use prost::Message as _;

use crate::filters::{Reader, embedded};
use crate::proto::state::FlowFailure;

/// The kind of problem for data that hasn't arrived.
pub const DELIVERY: &str = "delivery";
/// The kind of problem for a subscription that feeds itself.
pub const LOOP: &str = "loop";
pub(crate) const RECORD: &str = "/drydock.state.v1.LogFlows/RecordFailure";
/// A resource that keeps failing causes one entry in this time.
const RENEWAL_MS: Millis = 60_000;
/// Characters of a message. The rest is cut off.
const MESSAGE_CHARS_MAX: usize = 2_000;
/// The failures of a region that `status` names.
const NAMED_MAX: usize = 10;

impl Document for FlowFailure {
    const KIND: &'static str = "logs:failure";
    const KEYS: Option<Keys<Self>> = Some(|failure| vec![format!("{:020}", failure.at)]);

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.past(&mut self.at);
    }
}

/// The write that records a failure of the resource with this name in the state. `None` if one was recorded recently, or if
/// the write would have no effect.
#[must_use]
pub fn report(query: &Query<'_>, resource: &str, kind: &str, message: &str) -> Option<Call> {
    let known = query.state.document::<FlowFailure>(query.scope, resource);
    let is_recent = known.is_some_and(|known| query.now < known.at + RENEWAL_MS);
    if is_recent || !is_recordable(query.state, query.scope, resource) {
        return None;
    }
    let message = format!("{message:.MESSAGE_CHARS_MAX$}").replace(char::is_control, " ");
    let failure = FlowFailure { resource: resource.to_owned(), kind: kind.to_owned(), message, at: 0 };
    Some(Call { operation: RECORD.to_owned(), request: failure.encode_to_vec() })
}

/// Like [`report`], for an agent that is too old to feed a reader. `None` also if its error has another cause.
#[must_use]
pub fn report_old_agent(query: &Query<'_>, reader: &Reader, instance: &str, error: &str) -> Option<Call> {
    if !is_unknown_to_agent(error) {
        return None;
    }
    let message = format!(
        "Log filters, such as those of {}, couldn't read from container instance {instance}, because its agent had an older \
         release. Its events wait until the agent is upgraded.",
        reader.group
    );
    report(query, &reader.first_filter(query.state)?, DELIVERY, &message)
}

fn is_recordable(state: &State, scope: &Scope, resource: &str) -> bool {
    match resource.strip_prefix(embedded::FAILURE_PREFIX) {
        Some(group) => state.schema() >= SCHEMA_FAIR_STORES && state.log_group(scope, group).is_some(),
        None => state.document::<RecordedResource>(scope, resource).is_some(),
    }
}

pub(crate) fn record(apply: &mut Apply<'_>, failure: &FlowFailure) -> Result<(), AwsError> {
    if is_recordable(apply.state, apply.scope, &failure.resource) {
        let stored = FlowFailure { at: apply.now, ..failure.clone() };
        apply.put_document(apply.scope, &failure.resource, &stored);
    }
    Ok(())
}

pub(crate) fn problems(query: &Query<'_>) -> Vec<ServiceProblem> {
    let since = format!("{:020}", query.now.saturating_sub(PROBLEM_SHOWN_MS));
    let recent = query.state.keys_from::<FlowFailure>(query.scope, "", &since).take(NAMED_MAX);
    let failures = recent.filter_map(|(_, name)| query.state.document::<FlowFailure>(query.scope, name));
    failures
        .map(|FlowFailure { kind, message, .. }| ServiceProblem { kind, message, is_fault: false, resource: None })
        .collect()
}
