//! What the users of a service see. Requests come evenly and go where a load balancer would send them; they are counted, not played
//! one by one. No floats: shares are parts of a million, and requests are counted in thousandths.

mod in_flight;
mod stream;
mod targets;

use std::collections::{BTreeMap, BTreeSet};

use drydock_state::{Key, State, TaskKey};

use self::stream::Stream;
use super::behaviour::Behaviours;
use super::facts::Losses;
use super::observer::Dark;
use super::rate::Rate;
use super::record::{Requested, ServiceSample};
use super::scenario::Scenario;
use super::units::Span;
use super::{Materials, request_of};

/// All requests.
const WHOLE: u64 = 1_000_000;
/// The traffic of a service behind a load balancer, if the scenario gives it none. It shows outages, but feeds no metric.
const ASSUMED_RATE: Rate = Rate::whole(10);

/// The users of all services that have requests or a load balancer.
pub(crate) struct Users<'a> {
    streams: BTreeMap<String, Stream<'a>>,
    /// The services that the scenario gives traffic, in its order.
    reported: Vec<&'a str>,
    behaviours: Behaviours<'a>,
    /// The machines without power at the last look.
    dark: Option<Dark>,
}

/// The load on a service at one moment. Errors and utilization are parts of a million.
pub(crate) struct Pressure {
    pub(crate) a_second: Rate,
    pub(crate) task_errors: u64,
    pub(crate) other_errors: u64,
    pub(crate) latency_ms: u64,
    /// Of each task that gets requests.
    pub(crate) utilization: BTreeMap<TaskKey, u64>,
}

/// What became of all requests.
pub(crate) struct Traffic {
    pub(crate) requests: Vec<Requested>,
    /// By service, including the services whose traffic is assumed.
    pub(crate) losses: BTreeMap<String, Losses>,
}

pub(crate) fn part(of: u64, share: u64) -> u64 {
    u64::try_from(u128::from(of) * u128::from(share) / u128::from(WHOLE)).unwrap_or(u64::MAX)
}

impl<'a> Users<'a> {
    pub(crate) fn of(scenario: &'a Scenario, materials: &Materials) -> Self {
        let mut streams = BTreeMap::new();
        let mut reported = Vec::new();
        // A load that no count follows is a rate of requests.
        let loaded = scenario.load.iter().filter(|load| load.most.is_none()).map(|load| &load.service);
        for service in scenario.requests.iter().map(|requests| &requests.service).chain(loaded) {
            let requests = scenario.requests.iter().find(|requests| requests.service == *service);
            let load = scenario.load.iter().find(|load| load.service == *service);
            if streams.insert(service.clone(), Stream::new(requests, load)).is_none() {
                reported.push(service.as_str());
            }
        }
        let services = scenario.services.iter().map(|service| request_of(service, materials));
        for service in services.filter(|service| !service.load_balancers.is_empty()) {
            streams.entry(service.service_name().to_owned()).or_insert_with(|| Stream::new(None, None));
        }
        Self { streams, reported, behaviours: Behaviours::of(scenario, materials), dark: None }
    }

    /// Notes the rows that an entry has changed, so that the next look reads only those tasks.
    pub(crate) fn note_changes(&mut self, state: &State, changed: &BTreeSet<Key>) {
        if self.streams.is_empty() {
            return;
        }
        for key in changed {
            let Key::Task(key) = key else { continue };
            let service = state.task(*key).and_then(|task| state.service(task.service?.service));
            if let Some(stream) = service.and_then(|service| self.streams.get_mut(&*service.name)) {
                stream.changed.insert(*key);
            }
        }
    }

    /// Takes in a state that holds from a moment on.
    pub(crate) fn look(&mut self, at: Span, state: &State, dark: &Dark) {
        if self.streams.is_empty() {
            return;
        }
        // No entry reports the tasks of the beginning, or a loss of power.
        let reads_all_tasks = self.dark.as_ref() != Some(dark);
        if reads_all_tasks {
            self.dark = Some(dark.clone());
        }
        for service in state.all_services() {
            let Some(stream) = self.streams.get_mut(&*service.name) else { continue };
            if reads_all_tasks {
                stream.changed.extend(state.live_tasks_of(service.key).map(|task| task.key));
            }
            stream.look(at, state, service, dark, &self.behaviours);
        }
    }

    /// Adds the requests to a service to its sample.
    pub(crate) fn fill(&self, service: &str, sample: &mut ServiceSample) {
        if let Some(stream) = self.measured(service) {
            stream.fill(sample);
        }
    }

    /// What a service's tasks and load balancer measure now, if the service has users.
    pub(crate) fn pressure(&self, service: &str) -> Option<Pressure> {
        self.measured(service).map(Stream::pressure)
    }

    fn measured(&self, service: &str) -> Option<&Stream<'a>> {
        self.streams.get(service).filter(|stream| !stream.losses.is_traffic_assumed)
    }

    /// What was seen by the end.
    pub(crate) fn close(self, end: Span) -> Traffic {
        let mut requests = BTreeMap::new();
        let mut losses = BTreeMap::new();
        for (service, stream) in self.streams {
            let (requested, lost) = stream.close(&service, end);
            requests.insert(service.clone(), requested);
            losses.insert(service, lost);
        }
        Traffic { requests: self.reported.into_iter().filter_map(|service| requests.remove(service)).collect(), losses }
    }
}
