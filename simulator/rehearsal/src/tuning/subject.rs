//! The service that is tuned, and what a scenario knows about it.

use drydock_proto::ecs::{RegisterTaskDefinitionRequest, SchedulingStrategy};

use super::pace::start_allowance;
use crate::Materials;
use crate::check::Fault;
use crate::scenario::{Deploy, Deployed, Load, Requests, Scenario};
use crate::units::Span;

/// A service with its first deployment in a scenario.
#[derive(Debug)]
pub struct Subject<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) materials: &'a Materials,
    /// The index of the deployment's event.
    pub(super) event: usize,
    /// The deployment. The settings that it changes are fixed.
    pub deploy: &'a Deploy,
    /// The service before the deployment.
    pub before: Deployed,
    /// The service with the fixed settings.
    pub after: Deployed,
    /// The task definition that is deployed.
    pub definition: &'a RegisterTaskDefinitionRequest,
    /// The time until the slowest container is ready, with a margin. `None` if that time is unknown.
    pub start_allowance: Option<Span>,
    /// The service's requests, if the scenario describes them.
    pub requests: Option<&'a Requests>,
    /// The service's load, which is the only evidence of how many tasks it needs.
    pub load: Option<&'a Load>,
}

impl<'a> Subject<'a> {
    /// Finds the service.
    ///
    /// # Errors
    /// The scenario doesn't have it or doesn't deploy it, or it has no tasks.
    pub fn new(scenario: &'a Scenario, materials: &'a Materials, service: &str) -> Result<Self, Fault> {
        let before = Deployed::initially(scenario, materials, service)
            .ok_or_else(|| format!("there is no service {service}"))?;
        let first = scenario.deployments_of(service).first().copied();
        let (event, deploy) = first.ok_or_else(|| format!("{service} isn't deployed"))?;
        let mut after = before.clone();
        after.apply(scenario, deploy);
        let definition = materials.definitions.get(&after.task_definition);
        let definition = definition.ok_or_else(|| format!("{} isn't read", after.task_definition))?;
        let subject = Self {
            scenario,
            materials,
            event,
            deploy,
            before,
            after,
            definition,
            start_allowance: start_allowance(scenario, materials, definition),
            requests: scenario.requests.iter().find(|requests| requests.service == service),
            load: scenario.load.iter().find(|load| load.service == service),
        };
        let count = subject.before.request.desired_count().min(subject.after.request.desired_count());
        if count == 0 && !subject.is_daemon() {
            return Err(format!("{service} has a desired count of 0, so there is no deployment to tune").into());
        }
        Ok(subject)
    }

    /// The duration of the longest requests, if that is known.
    #[must_use]
    pub fn longest_request(&self) -> Option<Span> {
        self.requests.and_then(|requests| requests.longest.max(requests.takes))
    }

    /// Whether the service gets requests. A worker doesn't, and may be without tasks for a moment.
    #[must_use]
    pub fn has_users(&self) -> bool {
        self.requests.is_some() || self.load.is_some() || !self.after.target_groups.is_empty()
    }

    pub(super) fn is_daemon(&self) -> bool {
        self.before.request.scheduling_strategy() == SchedulingStrategy::Daemon
    }
}
