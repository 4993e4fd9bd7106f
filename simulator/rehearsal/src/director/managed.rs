//! Managed Instances in a rehearsal. The control plane's fleets decide and the launcher obeys; the director creates the providers, and
//! records their instances.

use std::collections::BTreeMap;

use drydock_kit::AwsError;
use drydock_proto::ecs::CreateCapacityProviderRequest;
use drydock_requests::entrance::{self, Audience};
use drydock_services::ALL;
use drydock_services::machines_api::DescribeManagedFleetRequest;
use drydock_simulator::launcher::Transition;
use drydock_simulator::rpcs;
use drydock_state::{Outcome, State};
use serde::Serialize;

use super::Director;
use crate::check::Fault;
use crate::fleet::HOUR_MS;
use crate::record::{Kind, ManagedInstance};
use crate::units::{Dollars, Span, SpanRange};
use crate::{CLUSTER, LAUNCHES_MAX};

impl Director<'_> {
    pub(super) fn create_providers(&mut self) -> Result<(), Fault> {
        let scenario = self.scenario;
        let mut boot_times = BTreeMap::new();
        for (at, provider) in scenario.managed_instances.iter().enumerate() {
            let request = CreateCapacityProviderRequest {
                name: Some(provider.name.clone()),
                cluster: Some(CLUSTER.to_owned()),
                managed_instances_provider: provider.request.clone(),
                ..Default::default()
            };
            let outcome = self.call_ecs("CreateCapacityProvider", &request);
            self.world.sound()?;
            outcome.map_err(|refusal| Fault::at(format!("managed_instances[{at}]"), refusal))?;
            let SpanRange(shortest, longest) = provider.boot_time(scenario.settings);
            boot_times.insert(provider.name.clone(), (shortest.0, longest.0));
        }
        if !boot_times.is_empty() {
            let kind = self.agent_kind();
            self.world.start_launcher(kind, boot_times);
        }
        Ok(())
    }

    /// Makes a write of ECS, with the checks that a client's request gets.
    pub(super) fn call_ecs(&mut self, operation: &str, request: &impl Serialize) -> Result<Outcome, String> {
        let refusal = |error: AwsError| format!("{operation} is refused: {error}");
        let document = serde_json::to_vec(request).map_err(|error| error.to_string())?;
        let request = entrance::read(&ALL, Audience::Aws, "ecs", operation, &document);
        let request = request.map_err(|rejection| refusal(rejection.into()))?;
        self.carry_out_request(request)
    }

    /// Brings the timeline, and the machines that events can find, up to date with the launcher.
    pub(super) fn follow_launcher(&mut self) {
        for (place, transition) in std::mem::take(&mut self.world.launcher.transitions) {
            let launch = &self.world.launcher.launches[place];
            let name = &launch.name;
            let (moment, text) = match transition {
                Transition::Launched => {
                    let instance_type = &launch.machine.instance_type;
                    let zone = &launch.machine.availability_zone;
                    (launch.launched_at, format!("instance {name} is launched: {instance_type} in {zone}"))
                }
                Transition::Booted(agent) => {
                    self.fleet.adopt(launch, agent);
                    continue;
                }
                Transition::Terminated(moment) => {
                    if let Some(machine) = self.fleet.machines.iter_mut().rfind(|machine| machine.name == *name) {
                        machine.gone = true;
                    }
                    (moment, format!("instance {name} is terminated by its provider"))
                }
            };
            self.observer.tell(Span(moment.saturating_sub(self.begun)), Kind::Instance, None, text);
        }
    }

    pub(super) fn check_launches(&self) -> Result<(), String> {
        if self.world.launcher.launches.len() > LAUNCHES_MAX {
            return Err(format!("more than {LAUNCHES_MAX} managed instances were launched by {}", self.at()));
        }
        Ok(())
    }

    /// Why waiting tasks get no instance, by provider.
    pub(super) fn problems_of_fleets(&self, state: &State) -> BTreeMap<String, String> {
        let mut problems = BTreeMap::new();
        for name in self.scenario.managed_instances.iter().map(|provider| &provider.name) {
            let fleet = rpcs::read(state, &DescribeManagedFleetRequest { capacity_provider: name.clone() });
            let problem = fleet.map_or_else(|refusal| refusal, |fleet| fleet.problem);
            if !problem.is_empty() {
                problems.insert(name.clone(), format!("provider {name}: {problem}"));
            }
        }
        problems
    }

    pub(super) fn tell_of_fleets(&mut self) {
        let at = self.at();
        let problems = self.problems_of_fleets(&self.seen);
        for (provider, problem) in &problems {
            if self.fleet_problems.get(provider) != Some(problem) {
                self.observer.tell(at, Kind::Instance, None, problem.as_str());
            }
        }
        self.fleet_problems = problems;
    }

    /// The managed instances that have existed between the beginning and `until`, with their cost in that time.
    pub(super) fn managed_instances(&self, until: Span) -> impl Iterator<Item = ManagedInstance> {
        self.world.launcher.launches.iter().filter_map(move |launch| {
            let launched = Span(launch.launched_at.saturating_sub(self.begun));
            let terminated = launch.terminated_at.map(|moment| Span(moment.saturating_sub(self.begun)));
            if launched > until || terminated == Some(Span(0)) {
                return None;
            }
            let terminated = terminated.filter(|terminated| *terminated <= until);
            let machine = &launch.machine;
            let price_an_hour = self
                .scenario
                .prices
                .get(&machine.instance_type)
                .copied()
                .unwrap_or(Dollars(launch.hourly_price * 1_000));
            let duration = terminated.unwrap_or(until).0 - launched.0;
            let cost = u128::from(price_an_hour.0) * u128::from(duration) / HOUR_MS;
            Some(ManagedInstance {
                name: launch.name.clone(),
                provider: machine.group.clone(),
                instance_type: machine.instance_type.clone(),
                zone: machine.availability_zone.clone(),
                launched,
                terminated,
                price_an_hour,
                cost: Dollars(u64::try_from(cost).unwrap_or(u64::MAX)),
            })
        })
    }
}
