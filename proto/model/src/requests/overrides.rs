//! Overrides of RunTask and StartTask against the task definition that they change (rules 2.1, 2.2): what comes
//! out is held to what a registration is held to.

use drydock_proto::ecs::{ContainerDefinition, ContainerOverride, LaunchType, TaskDefinition, TaskOverride};

use crate::error::AwsError;
use crate::error::Origin::Aws;
use crate::resources::Needs;
use crate::task_definition::{check_environment_files, check_resource_requirements};
use crate::{fargate, task_size};

/// Checks that each container is one of the task definition.
///
/// # Errors
/// `InvalidParameterException` for a container that the task definition lacks.
pub fn check_names(overrides: &TaskOverride, definition: &TaskDefinition) -> Result<(), AwsError> {
    match overrides.container_overrides.iter().find(|given| container_of(given, definition).is_none()) {
        Some(given) => Err(AwsError::invalid_parameter(
            Aws,
            format!(
                "Override for container named {} is not a container in the TaskDefinition.",
                given.name.as_deref().unwrap_or_default()
            ),
        )),
        None => Ok(()),
    }
}

/// Checks what the overrides make of the task definition. `needs` is what such a task takes.
///
/// # Errors
/// `InvalidParameterException` for a container with more memory than the task, for environment files and resource requirements
/// that no registration takes, and for GPUs on Fargate; `PlatformTaskDefinitionIncompatibilityException` for a size that the
/// platform version doesn't have.
pub fn check_result(
    overrides: &TaskOverride,
    definition: &TaskDefinition,
    needs: &Needs,
    launch_type: LaunchType,
    platform: Option<fargate::Platform>,
) -> Result<(), AwsError> {
    let memory =
        [&overrides.memory, &definition.memory].into_iter().flatten().find_map(|text| task_size::parse_memory(text));
    let limit = memory.and_then(|mib| i32::try_from(mib).ok());
    for given in &overrides.container_overrides {
        let Some(container) = container_of(given, definition) else { continue };
        let memory = given.memory.or(container.memory);
        let most = memory.max(given.memory_reservation.or(container.memory_reservation));
        if limit.is_some_and(|limit| most.is_some_and(|most| most > limit)) {
            let name = given.name.as_deref().unwrap_or_default();
            return Err(AwsError::invalid_parameter(
                Aws,
                format!("'memory' setting for container '{name}' is greater than for task."),
            ));
        }
        let changed = ContainerDefinition {
            name: container.name.clone(),
            environment_files: given.environment_files.clone(),
            resource_requirements: given.resource_requirements.clone(),
            ..ContainerDefinition::default()
        };
        let checked = check_environment_files(&changed).and_then(|()| check_resource_requirements(&changed));
        checked.map_err(|error| AwsError::invalid_parameter(error.origin, error.message))?;
        if launch_type == LaunchType::Fargate && !given.resource_requirements.is_empty() {
            return Err(AwsError::invalid_parameter(Aws, fargate::NO_GPUS));
        }
    }
    fargate::check_overridden(platform, needs.cpu, overrides.ephemeral_storage.is_some())
}

/// Checks that the containers together still have no more CPU units than their task.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_cpu(overrides: &TaskOverride, definition: &TaskDefinition) -> Result<(), AwsError> {
    let task = [&overrides.cpu, &definition.cpu].into_iter().flatten().find_map(|text| task_size::parse_cpu(text));
    let containers = definition.container_definitions.iter().map(|container| {
        let given = overrides.container_overrides.iter().find(|given| given.name == container.name);
        i64::from(given.and_then(|given| given.cpu).or(container.cpu).unwrap_or_default())
    });
    if task.is_some_and(|task| containers.sum::<i64>() > i64::from(task)) {
        return Err(AwsError::invalid_parameter(Aws, "Sum of container 'cpu' greater than task 'cpu'."));
    }
    Ok(())
}

fn container_of<'a>(given: &ContainerOverride, definition: &'a TaskDefinition) -> Option<&'a ContainerDefinition> {
    definition.container_definitions.iter().find(|container| container.name == given.name)
}
