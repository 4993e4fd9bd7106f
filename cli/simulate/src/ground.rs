//! Keeps the shortcuts of `drydock dev` out of a rehearsal, and lets a trial's task stand for its revision. Pure.

use std::collections::BTreeMap;

use drydock_model::local;
use drydock_proto::control::{LocalOverride, LocalProject};
use drydock_proto::ecs::{RegisterTaskDefinitionRequest, TaskDefinition};
use drydock_rehearsal::pace::Memory;

use super::trial::Trial;

/// What sets a cluster's tasks apart from those of the rehearsed revisions, and the tasks that were started to make up for that.
#[derive(Debug, Default)]
pub(super) struct Ground {
    pub(super) projects: Vec<LocalProject>,
    pub(super) trials: Vec<Trial>,
}

impl Ground {
    /// What projects would change in the containers of a definition, by their names.
    pub(super) fn overrides(
        &self,
        definition: &RegisterTaskDefinitionRequest,
        service: Option<&str>,
    ) -> BTreeMap<String, LocalOverride> {
        let definition = TaskDefinition {
            family: definition.family.clone(),
            container_definitions: definition.container_definitions.clone(),
            ..TaskDefinition::default()
        };
        local::overrides_in(&self.projects, &definition, service)
    }

    pub(super) fn trial(&self, service: &str, deploy: usize) -> Option<&Trial> {
        self.trials.iter().find(|trial| trial.service == service && trial.deploy == deploy)
    }

    /// Nothing is learnt from a task whose definition the memory lacks.
    pub(super) fn correct(&self, memory: &mut Memory) {
        memory.is_for_development = !self.projects.is_empty();
        for task in &memory.tasks {
            let Some(definition) = memory.definitions.get(task.task_definition_arn()) else { continue };
            // A development server starts, stops and grows in its own way. An earlier trial tried something else.
            let changes = self.overrides(definition, local::service_of_group(task.group()));
            if local::is_trial(task.group()) || changes.values().any(|change| !change.command.is_empty()) {
                memory.definitions.remove(task.task_definition_arn());
            }
        }
        for trial in &self.trials {
            memory.definitions.insert(trial.registered_arn.clone(), trial.definition.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use drydock_proto::control::LocalRule;
    use drydock_proto::ecs::{ContainerDefinition, Task};

    use super::*;

    #[test]
    fn a_trial_belongs_to_one_deployment_of_one_service() {
        let trials = vec![Trial { service: "web".into(), deploy: 2, ..Trial::default() }];
        let ground = Ground { projects: Vec::new(), trials };
        let found =
            [("web", 2), ("web", 1), ("api", 2)].map(|(service, deploy)| ground.trial(service, deploy).is_some());
        assert_eq!(found, [true, false, false]);
    }

    #[test]
    fn only_tasks_with_their_own_command_teach_a_rehearsal() {
        let mut memory = Memory::default();
        for (family, group) in
            [("web", "service:web"), ("worker", "service:worker"), ("worker--drydock-trial", "trial:worker")]
        {
            memory.tasks.push(Task {
                task_definition_arn: Some(family.into()),
                group: Some(group.into()),
                ..Task::default()
            });
            let container_definitions = vec![ContainerDefinition::default()];
            let definition = RegisterTaskDefinitionRequest {
                family: Some(family.into()),
                container_definitions,
                ..Default::default()
            };
            memory.definitions.insert(family.into(), definition);
        }
        let change = LocalOverride { command: vec!["watch".into()], ..LocalOverride::default() };
        let rule = LocalRule { service: "web".into(), change: Some(change), ..LocalRule::default() };
        let project = LocalProject {
            families: vec!["web".into(), "worker".into()],
            rules: vec![rule],
            ..LocalProject::default()
        };
        let trial = Trial { registered_arn: "today's".into(), ..Trial::default() };
        Ground { projects: vec![project], trials: vec![trial] }.correct(&mut memory);
        assert_eq!(memory.definitions.keys().collect::<Vec<_>>(), ["today's", "worker"]);
        assert!(memory.is_for_development);
    }
}
