//! What the simulated containers of a task do, as far as the replicated state doesn't show it.

use drydock_engine::simulated::knobs::{LABEL_PREFIX, StageRow, ready_after_ms};
use drydock_engine::{is_essential, stop_timeout_ms};
use drydock_proto::agent::TargetCheck;
use drydock_proto::ecs::ContainerDefinition;
use drydock_proto::elasticloadbalancingv2::TargetGroup;
use drydock_state::State;
use drydock_state::balancing::groups::{check_of, target_group};
use drydock_state::query::Arns;
use drydock_state::row::TaskRow;

use super::scenario::{Image, Scenario};
use super::units::Span;
use super::{CLUSTER, Materials, scope};

/// The knobs that delay a task's start. The last is for a container whose exit others await.
const START_KNOBS: [&str; 5] = ["pull-ms", "start-ms", "ready-after-ms", "healthy-after-ms", "run-for-ms"];

/// The images of a rehearsal.
pub(crate) struct Behaviours<'a> {
    /// The learnt entries and then the scenario's, as the simulated runtime has them.
    stages: Vec<StageRow>,
    /// The scenario's entries, which are the last of `stages`.
    written: &'a [Image],
}

impl<'a> Behaviours<'a> {
    pub(crate) fn of(scenario: &'a Scenario, materials: &Materials) -> Self {
        let stages = materials.images.iter().chain(&scenario.images).map(Image::stage).collect();
        Self { stages, written: &scenario.images }
    }

    /// How long after its start a container of a task begins to respond.
    pub(crate) fn ready_after(&self, task: &TaskRow, container: &ContainerDefinition) -> Span {
        let arn = Arns::new(&scope(), CLUSTER).task(task.key);
        Span(ready_after_ms(&self.stages, &task.definition.family, container, &arn).unwrap_or(0))
    }

    /// The percentage of its requests that a task answers with an error.
    pub(crate) fn error_percent(&self, state: &State, task: &TaskRow) -> u8 {
        let percent = |container| self.entries(task, container).find_map(|image| image.errors);
        containers(state, task).iter().filter_map(percent).max().unwrap_or(0).min(100)
    }

    /// The longest stop time that a label or the scenario gives a container. A learnt time includes the agent's clean-up, so it doesn't
    /// show that the container is killed.
    pub(crate) fn written_stop_time(&self, task: &TaskRow, container: &ContainerDefinition) -> Option<Span> {
        let learnt = self.stages.len() - self.written.len();
        longest_time(&self.stages[learnt..], task, container, "stop-ms")
    }

    /// The longest time from SIGTERM until a container exits or is killed.
    pub(crate) fn stop_time(&self, task: &TaskRow, container: &ContainerDefinition) -> Span {
        let time = longest_time(&self.stages, task, container, "stop-ms");
        time.unwrap_or(Span(0)).min(Span(stop_timeout_ms(container)))
    }

    /// Whether any part of a task's start was observed or written down.
    pub(crate) fn knows_start(&self, state: &State, task: &TaskRow) -> bool {
        containers(state, task).iter().any(|container| {
            START_KNOBS.iter().any(|knob| longest_time(&self.stages, task, container, knob) > Some(Span(0)))
        })
    }

    /// The scenario's entries for a container, in the order of their precedence.
    fn entries(&self, task: &TaskRow, container: &ContainerDefinition) -> impl Iterator<Item = &Image> {
        let entries = self.written.iter().rev().zip(self.stages.iter().rev());
        entries.filter(|(_, stage)| stage.is_for(&task.definition.family, container)).map(|(image, _)| image)
    }
}

/// The longest of the times that a container can draw for a knob.
fn longest_time(stages: &[StageRow], task: &TaskRow, container: &ContainerDefinition, knob: &str) -> Option<Span> {
    let mut matching = stages.iter().rev().filter(|stage| stage.is_for(&task.definition.family, container));
    let label = container.docker_labels.get(&format!("{LABEL_PREFIX}{knob}"));
    let times = label.or_else(|| matching.find_map(|stage| stage.set.get(knob)))?;
    times.split([',', '-']).filter_map(|ms| ms.trim().parse::<u64>().ok()).max().map(Span)
}

/// The definitions of a task's containers.
pub(crate) fn containers<'s>(state: &'s State, task: &TaskRow) -> &'s [ContainerDefinition] {
    state.definition(&task.definition).map_or(&[], |row| row.document.container_definitions.as_slice())
}

/// The containers that answer a task's requests: its targets, or else its essential containers.
pub(crate) fn servers<'s>(state: &'s State, task: &'s TaskRow) -> impl Iterator<Item = &'s ContainerDefinition> {
    containers(state, task).iter().filter(|container| {
        task.targets.iter().any(|target| *target.container == *container.name())
            || task.targets.is_empty() && is_essential(container)
    })
}

/// The target groups in which a task is registered.
pub(crate) fn target_groups(state: &State, task: &TaskRow) -> impl Iterator<Item = TargetGroup> {
    task.targets.iter().filter_map(|target| target_group(state, &scope(), &target.group))
}

/// The health checks of these groups.
pub(crate) fn target_checks(state: &State, task: &TaskRow) -> impl Iterator<Item = TargetCheck> {
    target_groups(state, task).filter_map(|group| check_of(&group))
}
