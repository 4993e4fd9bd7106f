//! Predicts from earlier containers whether those of a deployment fit their memory limits, and whether they stop in time.

mod limits;
mod signals;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use drydock_engine::repository;
use drydock_model::arn::short_name;
use drydock_model::reasons::StopReason;
use drydock_proto::control::ObservedContainer;
use drydock_proto::ecs::{
    Container, ContainerCondition, ContainerDefinition, DeploymentRolloutState,
    RegisterTaskDefinitionRequest as Definition, TaskStopCode,
};

use super::memory::{Life, Memory};
use crate::Materials;
use crate::scenario::{Hazard, HazardKind, Scenario};

/// The length of a simulated container's id. Docker's ids are twice as long.
pub const SIMULATED_ID_CHARS: usize = 32;
/// The exit code after SIGKILL.
const KILLED: i32 = 137;

/// A deployment of a scenario.
#[derive(Debug, Clone, Copy)]
pub struct Candidate<'a> {
    /// The service.
    pub service: &'a str,
    /// See [`Hazard::deploy`].
    pub deploy: usize,
    /// The task definition that the service gets.
    pub definition: &'a Definition,
}

impl Candidate<'_> {
    /// A hazard of this deployment that is only a warning.
    #[must_use]
    pub fn warning(&self, kind: HazardKind, cause: String, fix: Option<String>) -> Hazard {
        Hazard { service: self.service.to_owned(), deploy: self.deploy, kind, fails: false, cause, fix }
    }

    /// Whether a container runs until its task is stopped, unlike a migration.
    fn keeps_running(&self, container: &ContainerDefinition) -> bool {
        let mut dependencies = self.definition.container_definitions.iter().flat_map(|other| &other.depends_on);
        !dependencies.any(|dependency| {
            dependency.container_name == container.name
                && matches!(dependency.condition(), ContainerCondition::Complete | ContainerCondition::Success)
        })
    }
}

/// What the evidence says about deployments.
#[derive(Debug, Default)]
pub struct Assessment {
    /// See [`Scenario::hazards`].
    pub hazards: Vec<Hazard>,
    /// See [`Scenario::unchecked`].
    pub unchecked: Vec<String>,
}

/// A real container that the cluster remembers.
#[derive(Debug, Clone, Copy)]
struct Precedent<'a> {
    definition: &'a Definition,
    container: &'a ContainerDefinition,
    fate: Fate,
    lifetime_ms: u64,
    working_set_bytes: Option<u64>,
    ignores_sigterm: Option<bool>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// It runs, but its deployment hasn't completed, so the application may not be up yet.
    Starting,
    Running,
    /// It exited after SIGTERM. ECS tells the time only for a task as a whole.
    Stopped {
        after_ms: Option<u64>,
    },
    /// It outlasted its stop timeout.
    Killed,
    OutOfMemory,
    /// It exited by itself, or never became healthy.
    Other,
}

/// What the remembered tasks and the agents' observations say about a deployment.
#[must_use]
pub fn assess(
    candidate: &Candidate<'_>,
    memory: &Memory,
    observed: &[ObservedContainer],
    scenario: &Scenario,
    materials: &Materials,
) -> Assessment {
    let observed: BTreeMap<_, _> =
        observed.iter().map(|container| ((container.task_id.as_str(), container.name.as_str()), container)).collect();
    let mut precedents = Vec::new();
    let mut has_simulated = false;
    for life in memory.lives(scenario, materials) {
        for container in &life.definition.container_definitions {
            let Some(status) = life.task.containers.iter().find(|status| status.name == container.name) else {
                continue;
            };
            match status.runtime_id().len() {
                0 => continue,
                SIMULATED_ID_CHARS => {
                    has_simulated = true;
                    continue;
                }
                _ => {}
            }
            let observation = observed.get(&(short_name(life.task.task_arn()), container.name()));
            precedents.push(Precedent {
                definition: life.definition,
                container,
                fate: fate(memory, &life, status),
                lifetime_ms: life.observed_for,
                working_set_bytes: observation.and_then(|observation| observation.working_set_bytes),
                ignores_sigterm: observation.and_then(|observation| observation.ignores_sigterm),
            });
        }
    }
    let mut assessment = Assessment::default();
    if has_simulated && precedents.is_empty() {
        assessment.unchecked.push("memory use and the reaction to SIGTERM (the containers are simulated)".to_owned());
    } else {
        list_untried(candidate, &precedents, &mut assessment);
        limits::assess(candidate, &precedents, &mut assessment);
        signals::assess(candidate, &precedents, &mut assessment);
    }
    assessment
}

/// Lists the commands and health checks with which no container of the same repository has come up. A rehearsal assumes that they work.
fn list_untried(candidate: &Candidate<'_>, precedents: &[Precedent<'_>], assessment: &mut Assessment) {
    let service = candidate.service;
    for container in &candidate.definition.container_definitions {
        let is_proof = |precedent: &&Precedent<'_>| {
            let came_up = matches!(precedent.fate, Fate::Running | Fate::Stopped { .. } | Fate::Killed);
            repository(precedent.container.image()) == repository(container.image())
                && (came_up || !candidate.keeps_running(container))
        };
        let proven: Vec<&ContainerDefinition> =
            precedents.iter().filter(is_proof).map(|precedent| precedent.container).collect();
        let has_run = proven.iter().any(|earlier| has_same_command(earlier, container));
        let has_passed = container.health_check.as_ref().is_none_or(|check| {
            proven
                .iter()
                .filter_map(|earlier| earlier.health_check.as_ref())
                .any(|earlier| earlier.command == check.command)
        });
        let name = container.name();
        for (part, is_proven) in [("command", has_run), ("health check", has_passed)] {
            if !is_proven {
                assessment.unchecked.push(format!(
                    "whether the {part} of container {name} in {service} works (no task has come up with it)"
                ));
            }
        }
    }
}

fn fate(memory: &Memory, life: &Life<'_>, status: &Container) -> Fate {
    let task = life.task;
    if StopReason::of(status.reason()) == StopReason::OutOfMemory {
        return Fate::OutOfMemory;
    }
    if status.last_status() == "RUNNING" {
        let mut deployments = memory.services.iter().flat_map(|service| &service.deployments);
        let has_completed = deployments.any(|deployment| {
            deployment.id == task.started_by && deployment.rollout_state() == DeploymentRolloutState::Completed
        });
        return if has_completed || life.was_ready() { Fate::Running } else { Fate::Starting };
    }
    let was_stopped = matches!(task.stop_code(), TaskStopCode::ServiceSchedulerInitiated | TaskStopCode::UserInitiated);
    // An application that never came up hasn't installed its signal handler.
    match status.exit_code.filter(|_| was_stopped && life.has_started() && !life.was_unhealthy()) {
        Some(KILLED) => Fate::Killed,
        Some(_) => Fate::Stopped { after_ms: life.exit().filter(|_| status.name == life.main.name) },
        None => Fate::Other,
    }
}

fn has_same_command(left: &ContainerDefinition, right: &ContainerDefinition) -> bool {
    left.entry_point == right.entry_point && left.command == right.command
}

fn variables(container: &ContainerDefinition) -> BTreeMap<&str, &str> {
    container.environment.iter().map(|variable| (variable.name(), variable.value())).collect()
}

/// The precedents that resemble a container most, in their order. One image often runs as several programs, so a container of
/// another family or name counts only with the same command and variables.
fn most_similar<'a>(
    candidate: &Candidate<'_>,
    container: &ContainerDefinition,
    precedents: impl Iterator<Item = &'a Precedent<'a>>,
) -> Vec<&'a Precedent<'a>> {
    let related =
        precedents.filter(|precedent| repository(precedent.container.image()) == repository(container.image()));
    let mut ranked = Vec::new();
    for precedent in related {
        let earlier = precedent.container;
        let same_role = precedent.definition.family == candidate.definition.family && earlier.name == container.name;
        let same_command = has_same_command(earlier, container);
        let same_variables = variables(earlier) == variables(container);
        if same_role || (same_command && same_variables) {
            ranked.push(([same_command, same_role, earlier.image == container.image, same_variables], precedent));
        }
    }
    let best = ranked.iter().map(|(rank, _)| *rank).max();
    ranked.into_iter().filter(|(rank, _)| Some(*rank) == best).map(|(_, precedent)| precedent).collect()
}
