//! Stops a subscription that feeds itself. A log line carries no lineage, so a loop is recognised by its shape: the destination leads
//! back to the group, and the deliveries don't come to rest. Skipping the events for a while ends the loop.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use drydock_kit::{Millis, Scope, State};
use drydock_lambda::proto::lambda::{GetFunctionConfigurationRequest, ListEventSourceMappingsRequest};
use drydock_logs::failures;
use drydock_logs::filters::{Reader, Subscription};
use drydock_logs::firehose::Plan;
use drydock_logs::proto::state::FirehoseProgress;
use drydock_model::requests::logs as requests;
use drydock_proto::Operation;
use drydock_requests::{Request, answer};
use drydock_services::ALL;

use super::calls;
use crate::Host;

/// Deliveries in a row after which a subscription on a circle counts as a loop.
const STREAK_MAX: u32 = 16;
/// A pause of this length ends a streak. A loop's events are skipped for as long.
const REST_MS: Millis = 30_000;
/// Resources that the search for a circle visits. A larger circle isn't found.
const VISITED_MAX: usize = 64;

#[derive(Default)]
struct Streak {
    deliveries: u32,
    last_at: Millis,
    is_loop: bool,
}

/// The streaks of the subscriptions that have delivered recently.
#[derive(Default)]
pub(super) struct Guard(Mutex<BTreeMap<Reader, Streak>>);

impl Guard {
    /// Counts a delivery, unless it must be skipped.
    pub(super) async fn admits(&self, host: &dyn Host, reader: &Reader, subscription: &Subscription) -> bool {
        let is_admitted = self
            .count(reader, host.clock().now_ms(), || leads_back(&host.view().now().state, &reader.scope, subscription));
        if !is_admitted {
            let message = format!(
                "{} keeps triggering itself through {}, so Drydock has skipped events. Narrow its pattern, or let the function log to \
                 another group.",
                subscription.subject(),
                subscription.destination()
            );
            calls::report(host, &reader.scope, &subscription.key, failures::LOOP, &message).await;
        }
        is_admitted
    }

    fn count(&self, reader: &Reader, now: Millis, is_on_circle: impl FnOnce() -> bool) -> bool {
        let mut streaks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        streaks.retain(|_, streak| now.abs_diff(streak.last_at) < REST_MS);
        let streak = streaks.entry(reader.clone()).or_default();
        if !streak.is_loop {
            streak.is_loop = streak.deliveries == STREAK_MAX && is_on_circle();
            streak.deliveries = streak.deliveries % STREAK_MAX + 1;
            streak.last_at = now;
        }
        !streak.is_loop
    }
}

fn leads_back(state: &State, scope: &Scope, subscription: &Subscription) -> bool {
    let mut pending = vec![subscription.destination().to_owned()];
    let mut visited = BTreeSet::new();
    while let Some(arn) = pending.pop().filter(|_| visited.len() < VISITED_MAX) {
        if arn == subscription.actor.source {
            return true;
        }
        if visited.insert(arn.clone()) {
            pending.extend(successors(state, scope, &arn).into_iter().flatten());
        }
    }
    false
}

/// The ARNs of the resources that get data because this resource does. `None` if there are none, or if the resource is gone.
fn successors(state: &State, scope: &Scope, arn: &str) -> Option<Vec<String>> {
    match arn.split(':').nth(2)? {
        "logs" => {
            let (_, group) = requests::of_arn(arn)?;
            let readers = Reader::subscriptions(state, scope, group);
            Some(
                readers
                    .iter()
                    .filter_map(|reader| Some(Subscription::find(state, reader)?.destination().to_owned()))
                    .collect(),
            )
        }
        "lambda" => {
            let request = GetFunctionConfigurationRequest { function_name: Some(arn.to_owned()), qualifier: None };
            let function = read_lambda(state, scope, &request)?;
            let default_group = format!("/aws/lambda/{}", function.function_name?);
            let group = function.logging_config.and_then(|logging| logging.log_group);
            Some(vec![requests::arn(scope, &group.unwrap_or(default_group))])
        }
        "firehose" => Some(vec![transformer_of(state, scope, arn.rsplit('/').next()?)?]),
        "kinesis" => {
            let request =
                ListEventSourceMappingsRequest { event_source_arn: Some(arn.to_owned()), ..Default::default() };
            let mappings = read_lambda(state, scope, &request)?.event_source_mappings;
            let mapped = mappings.into_iter().filter_map(|mapping| mapping.function_arn);
            let consumers =
                state.documents::<FirehoseProgress>(scope, "").into_iter().filter(|stream| stream.source == arn);
            let transformers = consumers.filter_map(|stream| transformer_of(state, scope, &stream.name));
            Some(mapped.chain(transformers).collect())
        }
        _ => None,
    }
}

fn transformer_of(state: &State, scope: &Scope, stream: &str) -> Option<String> {
    Some(Plan::find(state, scope, stream)?.ok()?.transformer?.function)
}

fn read_lambda<R: Operation<Answer: 'static>>(state: &State, scope: &Scope, request: &R) -> Option<R::Answer> {
    let request = Request::decode(&ALL, R::PATH, &request.encode_to_vec())?.ok()?;
    let mut response = answer::read(state, scope, state.now(), &request, None).ok()?;
    response.message_mut::<R::Answer>().map(std::mem::take)
}

#[cfg(test)]
mod tests {
    use drydock_logs::filters::ReaderKind;

    use super::*;

    fn admitted(is_on_circle: bool, pause: Millis) -> usize {
        let scope = Scope { region: "us-east-1".to_owned(), account: "1".to_owned() };
        let reader = Reader { scope, group: "app".to_owned(), kind: ReaderKind::Subscription("all".to_owned()) };
        let guard = Guard::default();
        (0..50).filter(|round| guard.count(&reader, round * pause, || is_on_circle)).count()
    }

    #[test]
    fn only_a_restless_subscription_on_a_circle_is_stopped_and_only_for_a_while() {
        assert_eq!(admitted(false, 1_000), 50);
        assert_eq!(admitted(true, REST_MS), 50);
        assert_eq!(admitted(true, 100), 16);
        assert_eq!(admitted(true, 1_000), 20);
    }
}
