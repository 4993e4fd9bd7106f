//! The numbers of each service, whatever is expected of it: lowest and highest counts, times to steady state and to the breaker.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::reasons::ServiceEvent;
use drydock_state::row::MonitorStatus;
use drydock_state::{Key, State};

use super::counts::Counts;
use super::record::{Line, Record, ServiceSample, Summary, Unsteady};
use super::scenario::{Event, Scenario};
use super::units::Span;

/// What was seen so far, by service.
#[derive(Debug, Default)]
pub(crate) struct Tally(BTreeMap<String, Summary>);

impl Tally {
    pub(crate) fn count(&mut self, service: &str, sample: &ServiceSample) {
        let ServiceSample { running, healthy, .. } = *sample;
        let seen = self.0.entry(service.to_owned()).or_insert_with(|| Summary {
            service: service.to_owned(),
            running: (running, running),
            healthy: (healthy, healthy),
            ..Summary::default()
        });
        seen.running = (seen.running.0.min(running), seen.running.1.max(running));
        seen.healthy = (seen.healthy.0.min(healthy), seen.healthy.1.max(healthy));
    }

    pub(crate) fn count_all(&mut self, state: &State, counts: &Counts) {
        state.all_services().for_each(|row| self.count(&row.name, &counts.sample(row)));
    }

    /// Only those that an entry has touched: there may be very many.
    pub(crate) fn count_changed(&mut self, state: &State, changed: &BTreeSet<Key>, counts: &Counts) {
        let services =
            changed.iter().filter_map(|key| if let Key::Service(key) = key { state.service(*key) } else { None });
        services.for_each(|row| self.count(&row.name, &counts.sample(row)));
    }

    /// Hears of a service's event, in the state that has it. `begun_ms`: when the rehearsal began, by the cluster's clock.
    pub(crate) fn hear(&mut self, event: &Line, state: &State, begun_ms: u64) {
        let Some(seen) = event.service.as_ref().and_then(|name| self.0.get_mut(name)) else { return };
        let kind = ServiceEvent::of(&event.text);
        seen.rebalanced |= kind == ServiceEvent::Rebalancing;
        seen.unplaced |= kind == ServiceEvent::Unplaced;
        if seen.breaker_after.is_none() && kind == ServiceEvent::DeploymentFailed {
            let service = state.all_services().find(|row| *row.name == *seen.service);
            let mut deployments = service.into_iter().flat_map(|row| state.deployments(row.key).rev());
            let tripped = deployments.find(|row| row.breaker == MonitorStatus::Triggered);
            seen.breaker_after =
                tripped.map(|row| Span(event.at.0.saturating_sub(row.created_at.saturating_sub(begun_ms))));
        }
    }

    /// With what the record says of steady state.
    pub(crate) fn close(self, scenario: &Scenario, record: &Record) -> Vec<Summary> {
        let close = |mut seen: Summary| {
            let mut steady_since = Some(Span(0));
            for time in record.unsteady.iter().filter(|time| time.service == seen.service) {
                let from = cause(scenario, time, steady_since.unwrap_or_default());
                seen.times_unsteady += 1;
                seen.steady_after = seen.steady_after.max(time.until.map(|until| Span(until.0.saturating_sub(from.0))));
                steady_since = time.until;
            }
            Summary { ends_steady: steady_since.is_some(), ..seen }
        };
        self.0.into_values().map(close).collect()
    }
}

/// From when a time out of steady state counts. A service notices an agent that is away only when its tasks are given up: whoever
/// asks how long that takes means from the loss on.
fn cause(scenario: &Scenario, time: &Unsteady, steady_since: Span) -> Span {
    let before = |event: &&Event| event.at.is_some_and(|at| steady_since <= at && at <= time.from);
    let last = scenario.events.iter().filter(before).max_by_key(|event| event.at);
    let away = last.filter(|event| event.lose.as_ref().is_some_and(|which| which.agent_only));
    away.and_then(|event| event.at).unwrap_or(time.from)
}
