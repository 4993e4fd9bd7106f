//! How long a rehearsal will take and how much memory, from what its scenario asks for. Rough: what it can't know is how often tasks
//! fail and are started anew. Pure.

use std::collections::BTreeMap;

use drydock_proto::ecs::SchedulingStrategy;

use super::scenario::Scenario;
use super::units::Span;
use super::{Materials, request_of};

/// MiB that a rehearsal may take.
pub const MEMORY_MIB_MAX: u64 = 2_048;

/// What it takes by itself, in KiB.
const ANY_KIB: u64 = 30 * 1_024;
/// What a task takes, also for the hour in which it is remembered, and an instance.
const TASK_KIB: u64 = 16;
const INSTANCE_KIB: u64 = 70;
/// How long it takes to start a task, and to let a minute pass on an instance, in microseconds of one processor.
const TASK_US: u64 = 1_000;
const INSTANCE_MINUTE_US: u64 = 300;

/// What a rehearsal comes to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Estimate {
    /// Tasks that are started in all.
    pub tasks: u64,
    /// Instances, those that join later included.
    pub instances: u64,
    /// How long it takes.
    pub time: Span,
    /// MiB of memory.
    pub memory_mib: u64,
    /// Where the scenario asks for most of the tasks.
    pub(super) place: String,
}

/// Looks at all that a scenario starts: its services, what they are scaled to, and once more all tasks of one that is deployed.
#[must_use]
pub fn estimate(scenario: &Scenario, materials: &Materials) -> Estimate {
    let instances = scenario.groups().map(|group| u64::from(group.count.unwrap_or(1))).sum();
    let mut most: BTreeMap<String, u64> = BTreeMap::new();
    let mut parts: Vec<(String, u64)> = Vec::new();
    for (at, service) in scenario.services.iter().enumerate() {
        let request = request_of(service, materials);
        let is_daemon = request.scheduling_strategy == Some(SchedulingStrategy::Daemon.into());
        let desired = request.desired_count.and_then(|count| u64::try_from(count).ok()).unwrap_or_default();
        let count = if is_daemon {
            instances
        } else {
            desired.max(service.scaling.as_ref().map_or(0, |scaling| scaling.max.into()))
        };
        parts.push((format!("services[{at}]"), count));
        most.insert(request.service_name.unwrap_or_default(), count);
    }
    let mut grow = |service: &str, to: u64| {
        let known = most.entry(service.to_owned()).or_default();
        let more = to.saturating_sub(*known);
        *known += more;
        more
    };
    for (at, load) in scenario.load.iter().enumerate() {
        parts.push((format!("load[{at}]"), grow(&load.service, load.most.unwrap_or(0).into())));
    }
    let scales = scenario.events.iter().enumerate().filter_map(|(at, event)| Some((at, event.scale.as_ref()?)));
    for (at, scale) in scales {
        parts.push((format!("events[{at}]"), grow(&scale.service, scale.desired_count.into())));
    }
    let deploys = scenario.events.iter().enumerate().filter_map(|(at, event)| Some((at, event.deploy.as_ref()?)));
    parts.extend(
        deploys.map(|(at, deploy)| (format!("events[{at}]"), most.get(&deploy.service).copied().unwrap_or_default())),
    );
    let tasks = parts.iter().map(|(_, tasks)| tasks).sum();
    let us = tasks * TASK_US + instances * (scenario.until.0 / 60_000 + 1) * INSTANCE_MINUTE_US;
    Estimate {
        tasks,
        instances,
        time: Span(us / 1_000_000 * 1_000),
        memory_mib: (ANY_KIB + tasks * TASK_KIB + instances * INSTANCE_KIB) / 1_024,
        place: parts.into_iter().rev().max_by_key(|(_, tasks)| *tasks).map(|(place, _)| place).unwrap_or_default(),
    }
}
