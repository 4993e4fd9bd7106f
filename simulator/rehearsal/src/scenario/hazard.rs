//! The problems of a deployment that simulated containers can't show by themselves, such as a missing secret.

use drydock_engine::is_essential;
use drydock_engine::simulated::knobs::LABEL_PREFIX;
use drydock_proto::ecs::RegisterTaskDefinitionRequest;
use serde::{Deserialize, Serialize};

use super::{Deploy, Scenario};
use crate::Materials;

/// A problem that the evidence from a live cluster predicts for a deployment.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Hazard {
    /// The service.
    pub service: String,
    /// The position of the deployment among the service's `deploy` events, from 1.
    pub deploy: usize,
    /// What goes wrong.
    pub kind: HazardKind,
    /// Whether the rehearsal fails. Otherwise the hazard is only a warning, and the simulated tasks run normally.
    #[serde(default)]
    pub fails: bool,
    /// A clause without a full stop, such as "the log group web doesn't exist".
    pub cause: String,
    /// A clause that names the change.
    pub fix: Option<String>,
}

/// What goes wrong in a [`Hazard`], from the earliest stage of a task to the latest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum HazardKind {
    /// The cluster refuses the task definition or the update.
    Refused,
    /// The new tasks can't start.
    CannotStart,
    /// The new tasks need more memory than they may use.
    OutOfMemory,
    /// An essential container of the new tasks exits.
    Crashes,
    /// A container of the new tasks fails its health check.
    Unhealthy,
    /// The load balancer can't reach the new tasks, or they fail its health check.
    Unreachable,
    /// A container doesn't exit after SIGTERM, and is killed.
    SigtermIgnored,
    /// The tasks run on Drydock, but something would fail on AWS.
    FailsOnAws,
    /// Something that the user should look at, such as a failed trial that lacked the service's surroundings.
    Suspicious,
}

impl Hazard {
    /// The knob of simulated containers that makes them fail in this way, with its value.
    fn knob(&self) -> Option<(&'static str, &str)> {
        match self.kind {
            _ if !self.fails => None,
            HazardKind::CannotStart => Some(("start-error", &self.cause)),
            HazardKind::OutOfMemory => Some(("kill-after-ms", "0")),
            HazardKind::Crashes => Some(("run-for-ms", "0")),
            HazardKind::Unhealthy => Some(("unhealthy-after-ms", "0")),
            HazardKind::Unreachable => Some(("check-status", "504")),
            HazardKind::Refused | HazardKind::SigtermIgnored | HazardKind::FailsOnAws | HazardKind::Suspicious => None,
        }
    }
}

impl Scenario {
    /// The `deploy` events of a service, in the order of the file.
    pub fn deploys_of<'a>(&'a self, service: &'a str) -> impl Iterator<Item = &'a Deploy> {
        self.events.iter().filter_map(|event| event.deploy.as_ref()).filter(move |deploy| deploy.service == service)
    }

    /// The name of the task definition that a service has after so many of its `deploy` events.
    #[must_use]
    pub fn definition_after<'a>(&'a self, service: &'a str, deploys: usize) -> Option<&'a String> {
        let deployed = self.deploys_of(service).take(deploys).filter_map(|deploy| deploy.task_definition.as_ref());
        deployed.last().or_else(|| {
            let initial = self.services.iter().find(|initial| initial.name.as_deref() == Some(service))?;
            Some(&initial.task_definition)
        })
    }

    /// The task definition of one of this scenario's events, changed so that its tasks fail as the event's hazards predict. `None` if
    /// no hazard stops them. Labels belong to one revision, so a rollback to the same image still works.
    pub(crate) fn failing_definition(
        &self,
        deploy: &Deploy,
        materials: &Materials,
    ) -> Option<RegisterTaskDefinitionRequest> {
        let position = 1 + self.deploys_of(&deploy.service).position(|other| std::ptr::eq(other, deploy))?;
        let is_relevant = |hazard: &&Hazard| hazard.service == deploy.service && hazard.deploy == position;
        let (knob, value) = self.hazards.iter().filter(is_relevant).find_map(Hazard::knob)?;
        let mut definition = materials.definitions.get(self.definition_after(&deploy.service, position)?)?.clone();
        for container in definition.container_definitions.iter_mut().filter(|container| is_essential(container)) {
            container.docker_labels.insert(format!("{LABEL_PREFIX}{knob}"), value.to_owned());
        }
        Some(definition)
    }
}
