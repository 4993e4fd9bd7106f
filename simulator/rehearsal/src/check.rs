//! What in a scenario doesn't fit together, though each value by itself could be read.

mod managed;
pub(crate) mod request;

use std::collections::{BTreeMap, BTreeSet};

use drydock_engine::simulated::knobs::Knobs;
use drydock_model::requests::services as rules;
use drydock_model::status::ServiceDeploymentStatus;
use drydock_proto::ecs::{ContainerDefinition, CreateServiceRequest, LaunchType};
use serde::Serialize;

use super::estimate::{Estimate, MEMORY_MIB_MAX, estimate};
use super::fleet::{group_name, room};
use super::rate::Rate;
use super::scenario::{Event, Expectation, InstanceGroup, Scenario, Serves, Which};
use super::units::Span;
use super::{
    ALL_TASKS_MAX, ARCHITECTURE, INSTANCES_MAX, Materials, REQUESTS_MAX, TASKS_MAX, UNTIL_MAX_MS, request_of,
    request_path,
};

/// Something wrong.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Fault {
    /// Where: `events[2].scale.service`. Empty where it is about no single part of the scenario.
    pub path: String,
    /// What.
    pub message: String,
}

impl Fault {
    pub(crate) fn at(path: impl Into<String>, message: impl Into<String>) -> Self {
        Self { path: path.into(), message: message.into() }
    }
}

impl From<String> for Fault {
    fn from(message: String) -> Self {
        Self { path: String::new(), message }
    }
}

/// Everything that is wrong, in the scenario's order.
#[must_use]
pub fn check(scenario: &Scenario, materials: &Materials) -> Vec<Fault> {
    if scenario.instances.is_empty() && scenario.services.is_empty() {
        return vec![Fault::at(
            "",
            "there are neither instances nor services: define them, or load them from a live cluster (--from-cluster)",
        )];
    }
    let mut check = Check { scenario, faults: Vec::new(), services: BTreeSet::new(), end: scenario.until };
    check.whole();
    for (at, group) in scenario.instances.iter().enumerate() {
        check.group(&format!("instances[{at}]"), group);
    }
    check.providers(materials);
    check.daemons();
    check.subnets();
    check.images();
    check.services(materials);
    check.all_tasks(materials);
    check.memory(materials);
    check.loads();
    check.requests();
    check.hazards();
    for (at, event) in scenario.events.iter().enumerate() {
        check.event(&format!("events[{at}]"), event);
    }
    for (at, expected) in scenario.expect.iter().enumerate() {
        check.expectation(&format!("expect[{at}]"), expected);
    }
    check.faults
}

/// Whether a service asks for Fargate by itself.
fn on_fargate(request: &CreateServiceRequest) -> bool {
    let of_fargate = |name: Option<&str>| name.is_some_and(|name| matches!(name, "FARGATE" | "FARGATE_SPOT"));
    request.launch_type == Some(LaunchType::Fargate.into())
        || request.capacity_provider_strategy.iter().any(|item| of_fargate(item.capacity_provider.as_deref()))
}

/// What is wrong with the labels by which a container definition says what its container does here.
///
/// # Errors
/// The first that can't be read, in words.
pub fn labels(definition: &ContainerDefinition) -> Result<(), String> {
    Knobs::check_labels(definition).map_err(|bad| bad.to_string())
}

struct Check<'a> {
    scenario: &'a Scenario,
    faults: Vec<Fault>,
    services: BTreeSet<String>,
    end: Span,
}

impl<'a> Check<'a> {
    fn fault(&mut self, path: impl Into<String>, message: impl Into<String>) {
        self.faults.push(Fault::at(path, message));
    }

    fn whole(&mut self) {
        let scenario = self.scenario;
        if self.end.0 < 1_000 || self.end.0 > UNTIL_MAX_MS {
            self.fault("until", "a rehearsal lasts from 1s to 168h");
        }
        if !matches!(scenario.controllers, None | Some(1 | 3 | 5)) {
            self.fault("controllers", "must be 1, 3 or 5");
        }
        if scenario.instances.is_empty() && scenario.managed_instances.is_empty() {
            self.fault("instances", "at least one is required");
        }
        if scenario.services.is_empty() {
            self.fault("services", "at least one is required");
        }
        if self.scenario.groups().map(|group| u64::from(group.count.unwrap_or(1))).sum::<u64>()
            > u64::from(INSTANCES_MAX)
        {
            self.fault("instances", format!("there are more than {INSTANCES_MAX}, including those that join later"));
        }
    }

    fn subnets(&mut self) {
        let zones = self.scenario.zones();
        for (id, zone) in &self.scenario.subnets {
            if !zones.contains(zone) {
                self.fault(format!("subnets.{id}"), format!("there is no zone {zone}"));
            }
        }
    }

    fn group(&mut self, path: &str, group: &InstanceGroup) {
        let (cpu, memory) = room(group);
        if cpu == 0 || memory == 0 {
            let what = match &group.instance_type {
                Some(name) => format!("the type {name} is unknown: specify cpu, memory_mib and price_an_hour"),
                None => "specify type, or cpu and memory_mib".to_owned(),
            };
            self.fault(path, what);
        }
        if group.count == Some(0) {
            self.fault(format!("{path}.count"), "at least one is required");
        }
        if let Some(name) = group.attributes.keys().find(|name| name.starts_with("ecs.") && *name != ARCHITECTURE) {
            self.fault(
                format!("{path}.attributes.{name}"),
                "attributes that begin with ecs. follow from zone and type, except for ecs.cpu-architecture",
            );
        }
        if group.spot && group.serves == Some(Serves::Fargate) {
            let instead = "Fargate hosts get no interruption notice: use interrupt_tasks for tasks on Fargate Spot";
            self.fault(format!("{path}.spot"), instead);
        }
        if group.zone.is_empty() {
            self.fault(format!("{path}.zone"), "a zone needs a name");
        }
    }

    fn images(&mut self) {
        for (at, image) in self.scenario.images.iter().enumerate() {
            if let (Some(healthy), Some(unhealthy)) = (&image.healthy_after, image.unhealthy_after)
                && unhealthy.0 < healthy.bounds().1
            {
                let never = "this time could come before healthy_after: omit healthy_after if the container never becomes healthy";
                self.fault(format!("images[{at}].unhealthy_after"), never);
            }
            if let Err(bad) = Knobs::check(&[image.stage()]) {
                self.fault(format!("images[{at}]"), bad.to_string());
            }
        }
    }

    fn services(&mut self, materials: &Materials) {
        for (at, service) in self.scenario.services.iter().enumerate() {
            let path = format!("services[{at}]");
            if service.file.is_some() && service.request.is_some() {
                self.fault(format!("{path}.request"), "specify either file or request");
            }
            let mut request = request_of(service, materials);
            request.task_definition = Some(service.task_definition.clone());
            rules::drop_empty(&mut request);
            if request.service_name.is_some()
                && let Err(error) = rules::create_service(&request)
            {
                self.fault(request_path(&path, service), format!("CreateService is refused: {error}"));
            }
            if on_fargate(&request)
                && !self.scenario.groups().any(|group| matches!(group.serves, Some(Serves::Fargate | Serves::Both)))
            {
                let lacks = "a service on Fargate needs hosts: add instances with `serves: FARGATE` or `serves: BOTH`";
                self.fault(request_path(&path, service), lacks);
            }
            match request.service_name {
                None => self.fault(&path, "a service needs a name, here or in its request"),
                Some(name) => {
                    if !self.services.insert(name.clone()) {
                        self.fault(&path, format!("another service is called {name}, too"));
                    }
                }
            }
            if request.desired_count.is_some_and(|count| u32::try_from(count).is_ok_and(|count| count > TASKS_MAX)) {
                self.fault(format!("{path}.desired_count"), format!("{TASKS_MAX} tasks at most"));
            }
        }
    }

    /// What the services ask for at most, each by itself: at the beginning, by its load, or by an event.
    fn all_tasks(&mut self, materials: &Materials) {
        let mut most: BTreeMap<String, u32> = BTreeMap::new();
        let begin = self.scenario.services.iter().filter_map(|service| {
            let request = request_of(service, materials);
            Some((request.service_name?, request.desired_count.and_then(|count| u32::try_from(count).ok())?))
        });
        let load = self.scenario.load.iter().map(|load| (load.service.clone(), load.most.unwrap_or(0)));
        let scale = self.scenario.events.iter().filter_map(|event| event.scale.as_ref());
        for (service, count) in begin.chain(load).chain(scale.map(|scale| (scale.service.clone(), scale.desired_count)))
        {
            let known = most.entry(service).or_default();
            *known = count.max(*known);
        }
        let all: u64 = most.into_values().map(u64::from).sum();
        if all > u64::from(ALL_TASKS_MAX) {
            self.fault("services", format!("they ask for {all} tasks together: {ALL_TASKS_MAX} at most"));
        }
    }

    /// What it takes in all: deployments start every task anew, and those that were are remembered for an hour.
    fn memory(&mut self, materials: &Materials) {
        let Estimate { tasks, memory_mib, place, .. } = estimate(self.scenario, materials);
        if memory_mib > MEMORY_MIB_MAX {
            let all = format!("{tasks} tasks are started in all, most of them here");
            self.fault(
                place,
                format!("{all}: that takes about {memory_mib} MiB, but the limit is {MEMORY_MIB_MAX} MiB"),
            );
        }
    }

    fn requests(&mut self) {
        let scenario = self.scenario;
        for (at, requests) in scenario.requests.iter().enumerate() {
            let path = format!("requests[{at}]");
            self.service(&path, &requests.service);
            if scenario.requests.iter().take(at).any(|other| other.service == requests.service) {
                self.fault(&path, format!("{} has requests already", requests.service));
            }
            if requests.a_second.is_none() && !scenario.load.iter().any(|load| load.service == requests.service) {
                self.fault(
                    &path,
                    format!("{} has no load that sets the request rate: specify a_second", requests.service),
                );
            }
            if requests.a_second.is_some_and(|count| count > Rate::whole(REQUESTS_MAX)) {
                self.fault(format!("{path}.a_second"), format!("{REQUESTS_MAX} at most"));
            }
        }
        for (at, _) in
            scenario.images.iter().enumerate().filter(|(_, image)| image.errors.is_some_and(|errors| errors > 100))
        {
            self.fault(format!("images[{at}].errors"), "a percentage can't exceed 100");
        }
    }

    fn hazards(&mut self) {
        for (index, hazard) in self.scenario.hazards.iter().enumerate() {
            if !(1..=self.scenario.deploys_of(&hazard.service).count()).contains(&hazard.deploy) {
                let message = format!("{} has no such deploy event: correct or remove the hazard", hazard.service);
                self.fault(format!("hazards[{index}].deploy"), message);
            }
        }
    }

    fn loads(&mut self) {
        for (at, service) in self.scenario.services.iter().enumerate() {
            if service.scaling.as_ref().is_some_and(|scaling| scaling.max > TASKS_MAX) {
                self.fault(format!("services[{at}].scaling.max"), format!("{TASKS_MAX} tasks at most"));
            }
        }
        for (at, load) in self.scenario.load.iter().enumerate() {
            let path = format!("load[{at}]");
            self.service(&path, &load.service);
            if load.a_task_takes.thousandths == 0 {
                self.fault(format!("{path}.a_task_takes"), "must be greater than 0");
            }
            if !(load.least..=TASKS_MAX).contains(&load.most.unwrap_or(0)) {
                self.fault(format!("{path}.most"), format!("least ≤ most ≤ {TASKS_MAX}"));
            }
            if load.every.is_some_and(|every| every.0 < 1_000) {
                self.fault(format!("{path}.every"), "must be at least 1s");
            }
            if load.most.is_none() && load.points.iter().any(|point| point.load > Rate::whole(REQUESTS_MAX)) {
                self.fault(format!("{path}.points"), format!("a load can't exceed {REQUESTS_MAX} requests per second"));
            }
            if load.points.is_empty() {
                self.fault(format!("{path}.points"), "at least one is required");
            }
            if load.points.iter().zip(load.points.iter().skip(1)).any(|(a, b)| a.at >= b.at) {
                self.fault(format!("{path}.points"), "each point must be later than the previous one");
            }
        }
    }

    fn service(&mut self, path: &str, name: &str) {
        if !self.services.contains(name) {
            self.fault(format!("{path}.service"), format!("there is no service {name}"));
        }
    }

    fn moment(&mut self, path: &str, at: Option<Span>) {
        if at.is_some_and(|at| at > self.end) {
            self.fault(path, format!("the rehearsal ends at {}", self.end));
        }
    }

    fn event(&mut self, path: &str, event: &Event) {
        self.moment(&format!("{path}.at"), event.at);
        if event.at.is_none() {
            self.fault(path, "say when: at");
        }
        let which = [
            ("lose", &event.lose),
            ("restore", &event.restore),
            ("terminate", &event.terminate),
            ("drain", &event.drain),
            ("activate", &event.activate),
        ];
        let others = [
            event.deploy.is_some(),
            event.deploy_daemon.is_some(),
            event.scale.is_some(),
            event.reclaim_spot.is_some(),
            event.interrupt_tasks.is_some(),
            event.add.is_some(),
            event.continue_deployment.is_some(),
            event.crash_leader.is_some(),
        ];
        let said =
            which.iter().filter(|(_, which)| which.is_some()).count() + others.iter().filter(|said| **said).count();
        if said != 1 {
            self.fault(path, format!("an event needs exactly one action, such as deploy, scale or lose; found {said}"));
        }
        for (name, which) in which.into_iter().filter_map(|(name, which)| Some((name, which.as_ref()?))) {
            self.which(&format!("{path}.{name}"), which);
            if which.agent_only && name != "lose" {
                self.fault(format!("{path}.{name}.agent_only"), "this field is valid only for lose");
            }
        }
        if let Some(deploy) = &event.deploy {
            self.service(&format!("{path}.deploy"), &deploy.service);
            if deploy.task_definition.is_none() && deploy.request.is_none() && deploy.target_groups.is_empty() {
                self.fault(format!("{path}.deploy"), "specify task_definition, request or both");
            }
            let mut request = deploy.request.clone().unwrap_or_default();
            request.service = Some(deploy.service.clone());
            if let Err(error) = rules::update_service(&request) {
                self.fault(format!("{path}.deploy.request"), format!("UpdateService is refused: {error}"));
            }
        }
        if let Some(scale) = &event.scale {
            self.service(&format!("{path}.scale"), &scale.service);
            if scale.desired_count > TASKS_MAX {
                self.fault(format!("{path}.scale.desired_count"), format!("{TASKS_MAX} tasks at most"));
            }
        }
        if let Some(reclaim) = &event.reclaim_spot {
            let which = Which { zone: reclaim.zone.clone(), group: reclaim.group.clone(), ..Which::default() };
            self.named(&format!("{path}.reclaim_spot"), &which);
            if !self.scenario.groups().any(|group| group.spot) {
                self.fault(format!("{path}.reclaim_spot"), "no instances have spot: true");
            }
        }
        if let Some(interrupt) = &event.interrupt_tasks {
            self.service(&format!("{path}.interrupt_tasks"), &interrupt.service);
        }
        if let Some(go_on) = &event.continue_deployment {
            self.service(&format!("{path}.continue_deployment"), &go_on.service);
        }
        if let Some(group) = &event.add {
            self.group(&format!("{path}.add"), group);
        }
    }

    fn which(&mut self, path: &str, which: &Which) {
        if which.instance.is_none() && which.group.is_none() && which.zone.is_none() {
            self.fault(path, "specify instance, group or zone");
        }
        self.named(path, which);
    }

    /// Whether there are such names at all.
    fn named(&mut self, path: &str, which: &Which) {
        let scenario = self.scenario;
        let is_group = |name: &str| {
            scenario.has_managed_provider(name) || scenario.groups().any(|group| group_name(group) == name)
        };
        if let Some(zone) = which.zone.as_ref().filter(|zone| !scenario.zones().contains(*zone)) {
            self.fault(format!("{path}.zone"), format!("there is no zone {zone}"));
        }
        if let Some(name) = which.group.as_ref().filter(|name| !is_group(name)) {
            self.fault(format!("{path}.group"), format!("there is no group {name}"));
        }
        let of_group = |name: &str| {
            name.rsplit_once('-').is_some_and(|(group, number)| number.parse::<u32>().is_ok() && is_group(group))
        };
        if let Some(name) = which.instance.as_ref().filter(|name| !of_group(name)) {
            self.fault(
                format!("{path}.instance"),
                format!("there is no instance {name}: names are GROUP-1, GROUP-2 …"),
            );
        }
    }

    fn expectation(&mut self, path: &str, expected: &Expectation) {
        let said = [
            expected.deployment.is_some(),
            expected.running_never_below.is_some(),
            expected.running_never_above.is_some(),
            expected.healthy_never_below_minimum.is_some(),
            expected.steady.is_some(),
            expected.unsteady_at_most.is_some(),
            expected.no_task_on.is_some(),
            expected.requests_failed_at_most.is_some(),
            expected.cost_below.is_some(),
            expected.event.is_some(),
            expected.no_event.is_some(),
        ];
        let said = said.iter().filter(|said| **said).count();
        if said != 1 {
            self.fault(
                path,
                format!("an expectation needs exactly one condition, such as deployment or steady; found {said}"),
            );
        }
        if let Some(of) = &expected.deployment {
            let path = format!("{path}.deployment");
            self.service(&path, &of.service);
            self.moment(&format!("{path}.by"), of.by);
            if of.rollout_state.is_none() && of.status.is_none() {
                self.fault(&path, "specify rollout_state, status or both");
            }
            let known: Vec<&str> = ServiceDeploymentStatus::ALL.iter().map(|status| status.as_str()).collect();
            if let Some(status) = of.status.as_ref().filter(|status| !known.contains(&status.as_str())) {
                self.fault(format!("{path}.status"), format!("{status} isn't one of {}", known.join(", ")));
            }
        }
        let counts = [
            ("running_never_below", &expected.running_never_below),
            ("running_never_above", &expected.running_never_above),
        ];
        for (name, of) in counts.into_iter().filter_map(|(name, of)| Some((name, of.as_ref()?))) {
            self.of_service(&format!("{path}.{name}"), &of.service, of.from, of.until);
        }
        if let Some(of) = &expected.healthy_never_below_minimum {
            self.of_service(&format!("{path}.healthy_never_below_minimum"), &of.service, of.from, of.until);
        }
        if let Some(of) = &expected.steady {
            self.service(&format!("{path}.steady"), &of.service);
            self.moment(&format!("{path}.steady.at"), of.at);
        }
        if let Some(of) = &expected.unsteady_at_most {
            self.service(&format!("{path}.unsteady_at_most"), &of.service);
        }
        if let Some(of) = &expected.requests_failed_at_most {
            let path = format!("{path}.requests_failed_at_most");
            self.service(&path, &of.service);
            if !self.scenario.requests.iter().any(|requests| requests.service == of.service) {
                self.fault(path, format!("no requests are sent to {}: specify requests", of.service));
            }
        }
        if let Some(of) = &expected.no_task_on {
            let path = format!("{path}.no_task_on");
            let (instance, group, zone) = (of.instance.clone(), of.group.clone(), of.zone.clone());
            self.which(&path, &Which { instance, group, zone, ..Which::default() });
            self.times(&path, of.from, of.until);
        }
        for (name, of) in [("event", &expected.event), ("no_event", &expected.no_event)] {
            let Some(of) = of else { continue };
            if let Some(service) = &of.service {
                self.service(&format!("{path}.{name}"), service);
            }
            self.moment(&format!("{path}.{name}.after"), of.after);
            self.moment(&format!("{path}.{name}.by"), of.by);
            if of.after.zip(of.by).is_some_and(|(after, by)| after > by) {
                self.fault(format!("{path}.{name}.by"), "must not precede `after`");
            }
        }
    }

    fn of_service(&mut self, path: &str, service: &str, from: Option<Span>, until: Option<Span>) {
        self.service(path, service);
        self.times(path, from, until);
    }

    fn times(&mut self, path: &str, from: Option<Span>, until: Option<Span>) {
        self.moment(&format!("{path}.from"), from);
        self.moment(&format!("{path}.until"), until);
        if from.zip(until).is_some_and(|(from, until)| from > until) {
            self.fault(format!("{path}.until"), "must not precede `from`");
        }
    }
}
