//! Leaves out what the simulated control plane refuses of a cluster on AWS, so that one unusual service doesn't spoil the rehearsal of
//! another. A trial without tasks finds the refusals, so no list of them has to be kept here. Pure.

use drydock_rehearsal::check::{Fault, check};
use drydock_rehearsal::scenario::{Begin, InstanceGroup, Scenario};
use drydock_rehearsal::units::Span;
use drydock_rehearsal::{Materials, rehearse};

use super::Live;
use crate::adapt::adapt;

/// The shortest rehearsal.
const TRIAL_LENGTH: Span = Span(1_000);

/// Splits `LIST[INDEX]REST`.
fn item_of<'a>(path: &'a str, list: &str) -> Option<(usize, &'a str)> {
    let (index, rest) = path.strip_prefix(list)?.strip_prefix('[')?.split_once(']')?;
    Some((index.parse().ok()?, rest))
}

impl Live {
    /// Each round removes an alarm, a service's auto scaling or a service, so the search ends.
    ///
    /// # Errors
    /// The rehearsal needs a service that can't be copied.
    pub(super) fn drop_refused(&self, scenario: &mut Scenario, materials: &Materials) -> Result<(), String> {
        for (name, reason) in &self.left_out {
            self.drop_service(scenario, name, reason)?;
        }
        while let Some(Fault { path, message }) = self.first_refusal(scenario, materials) {
            // The rehearsal itself reports any other fault.
            let Some((index, part)) = item_of(&path, "services") else { break };
            let Some(service) = scenario.services.get_mut(index) else { break };
            let Some(name) = service.name.clone() else { break };
            if let Some((alarm, _)) = item_of(part, ".alarms").filter(|(alarm, _)| *alarm < service.alarms.len()) {
                service.alarms.remove(alarm);
                scenario.unchecked.push(format!("an alarm of {name}: {message}"));
            } else if part.starts_with(".scaling") && service.scaling.take().is_some() {
                scenario.unchecked.push(format!("the auto scaling of {name}: {message}"));
            } else {
                self.drop_service(scenario, &name, message.trim_start_matches(&format!("service {name}: ")))?;
            }
        }
        Ok(())
    }

    fn drop_service(&self, scenario: &mut Scenario, name: &str, reason: &str) -> Result<(), String> {
        scenario.services.retain(|service| service.name.as_deref() != Some(name));
        let is_needed = self.subjects.services.iter().any(|subject| subject == name)
            || scenario.deploys_of(name).next().is_some()
            || scenario.events.iter().filter_map(|event| event.scale.as_ref()).any(|scale| scale.service == name);
        if is_needed || scenario.services.is_empty() {
            return Err(format!("the service {name} can't be rehearsed: {reason}"));
        }
        scenario.unchecked.push(format!("the service {name}, which is left out: {reason}"));
        Ok(())
    }

    fn first_refusal(&self, scenario: &Scenario, materials: &Materials) -> Option<Fault> {
        let mut trial = Scenario {
            until: TRIAL_LENGTH,
            begin: Some(Begin::Empty),
            controllers: Some(1),
            instances: scenario.instances.iter().map(|group| InstanceGroup { count: None, ..group.clone() }).collect(),
            managed_instances: scenario.managed_instances.clone(),
            capacity_providers: scenario.capacity_providers.clone(),
            target_groups: self.target_groups.clone(),
            services: scenario.services.clone(),
            ..Scenario::default()
        };
        let mut materials = materials.clone();
        for request in materials.services.values_mut() {
            request.desired_count = request.desired_count.map(|count| count.min(0));
        }
        adapt(&mut trial, &mut materials, Some(self));
        check(&trial, &materials).into_iter().next().or_else(|| rehearse(&trial, &materials, 1, &mut |_| {}).err())
    }
}
