//! Tasks: RunTask, StartTask, StopTask, DescribeTasks, ListTasks.

use std::collections::BTreeSet;

use drydock_proto::ecs::{
    DescribeTasksRequest, ExecuteCommandRequest, ListTasksRequest, PropagateTags, RunTaskRequest, StartTaskRequest,
    StopTaskRequest, TaskOverride,
};

use super::identifiers::{self, Kind};
use super::{check_client_token, check_network, listed, page, required, well_formed};
use crate::error::AwsError;
use crate::error::Origin::{Aws, Gap};
use crate::pagination::Page;
use crate::rules::Rules;
use crate::task_definition::{EC2_CPU, EPHEMERAL_STORAGE_GIB};
use crate::{capacity, fargate, names, placement, refusals, tags, task_size, wire};

/// Tasks of one RunTask.
pub const COUNT_MAX: i32 = 10;
/// Instances of one StartTask.
pub const START_MAX: usize = 10;
/// Tasks that DescribeTasks takes.
pub const DESCRIBE_MAX: usize = 100;
/// Page of ListTasks where none is asked for.
pub const LIST_DEFAULT: usize = 100;
/// Characters of startedBy.
pub const STARTED_BY_CHARS_MAX: usize = 128;
/// Characters of group.
pub const GROUP_CHARS_MAX: usize = 255;
/// Characters of the overrides as JSON.
pub const OVERRIDES_CHARS_MAX: usize = 8_192;
/// Characters of RunTask's clientToken.
pub const CLIENT_TOKEN_CHARS_MAX: usize = 64;
/// Characters of StopTask's reason: our own bound, for it is stored with the task.
pub const REASON_CHARS_MAX: usize = 1_024;

/// RunTask. Returns how many tasks are asked for.
///
/// # Errors
/// `InvalidParameterException`, `PlatformUnknownException`, `UnsupportedFeatureException`.
pub fn run_task(request: &RunTaskRequest) -> Result<u32, AwsError> {
    well_formed(request)?;
    required("taskDefinition", &request.task_definition)?;
    let count = request.count.unwrap_or(1);
    if !(1..=COUNT_MAX).contains(&count) {
        return Err(AwsError::invalid_parameter(Aws, format!("count must be between 1 and {COUNT_MAX}.")));
    }
    if request.launch_type.is_some() && !request.capacity_provider_strategy.is_empty() {
        let text = "You may choose a capacity provider or a launch type but not both.";
        return Err(AwsError::invalid_parameter(Aws, text));
    }
    capacity::check_strategy(&request.capacity_provider_strategy)?;
    super::check_is_selectable(request.launch_type())?;
    check_started_by(Rules::Recorded, request.started_by.as_deref())?;
    check_group(request.group.as_deref())?;
    check_client_token(request.client_token.as_deref(), CLIENT_TOKEN_CHARS_MAX)?;
    check_network(request.network_configuration.as_ref())?;
    placement::check_constraints(&request.placement_constraints, 0)?;
    placement::check_strategies(&request.placement_strategy)?;
    tags::check(&request.tags)?;
    check_propagation(request.propagate_tags())?;
    request.overrides.as_ref().map_or(Ok(()), check_overrides)?;
    // Without a launch type it is the strategy's, or the cluster's: the state checks it then.
    fargate::check_platform_version(request.launch_type(), request.platform_version.as_deref())?;
    Ok(count.unsigned_abs())
}

/// StartTask.
///
/// # Errors
/// `InvalidParameterException`, `UnsupportedFeatureException`.
pub fn start_task(request: &StartTaskRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    required("taskDefinition", &request.task_definition)?;
    listed("Container Instances", &request.container_instances, 1, START_MAX)?;
    identifiers::check_all(Kind::ContainerInstance, request.cluster.as_deref(), &request.container_instances)?;
    check_started_by(Rules::Recorded, request.started_by.as_deref())?;
    check_group(request.group.as_deref())?;
    check_network(request.network_configuration.as_ref())?;
    tags::check(&request.tags)?;
    check_propagation(request.propagate_tags())?;
    request.overrides.as_ref().map_or(Ok(()), check_overrides)
}

/// StopTask.
///
/// # Errors
/// `InvalidParameterException`.
pub fn stop_task(request: &StopTaskRequest) -> Result<(), AwsError> {
    identifiers::check(Kind::ChangedTask, request.cluster.as_deref(), required("task", &request.task)?)?;
    names::at_most("reason", REASON_CHARS_MAX, request.reason.as_deref())
}

/// ExecuteCommand.
///
/// # Errors
/// `InvalidParameterException`.
pub fn execute_command(request: &ExecuteCommandRequest) -> Result<(), AwsError> {
    identifiers::check(Kind::ChangedTask, request.cluster.as_deref(), required("task", &request.task)?)?;
    required("command", &request.command)?;
    match request.interactive {
        Some(true) => Ok(()),
        _ => Err(AwsError::invalid_parameter(Aws, "Interactive is the only mode supported currently.")),
    }
}

/// DescribeTasks.
///
/// # Errors
/// `InvalidParameterException`.
pub fn describe_tasks(request: &DescribeTasksRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    listed("Tasks", &request.tasks, 1, DESCRIBE_MAX)?;
    identifiers::check_all(Kind::Task, request.cluster.as_deref(), &request.tasks)
}

/// ListTasks.
///
/// # Errors
/// `InvalidParameterException`, `UnsupportedFeatureException`.
pub fn list_tasks(request: &ListTasksRequest) -> Result<Page, AwsError> {
    names::at_most("startedBy", STARTED_BY_CHARS_MAX, request.started_by.as_deref())?;
    let others = [&request.container_instance, &request.family, &request.service_name, &request.daemon_name];
    if request.started_by.is_some() && (others.into_iter().any(Option::is_some) || request.launch_type.is_some()) {
        return Err(AwsError::invalid_parameter(Aws, "cannot specify startedBy with other arguments"));
    }
    if let Some(family) = request.family.as_deref().filter(|family| !family.is_empty()) {
        names::check(crate::error::ExceptionName::InvalidParameter, "family", family)?;
    }
    if request.service_name.is_some() && request.family.is_some() {
        return Err(AwsError::invalid_parameter(Aws, "cannot specify serviceName with other arguments"));
    }
    let mut filters = request.clone();
    let asked = (filters.next_token.take(), filters.max_results.take());
    page("ListTasks", &filters, asked, LIST_DEFAULT)
}

/// What a request says of who starts a task, by the rules of its log entry.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_started_by(rules: Rules, started_by: Option<&str>) -> Result<(), AwsError> {
    names::at_most("startedBy", STARTED_BY_CHARS_MAX, started_by)?;
    // AWS's page has no blank, and ECS takes it: a deployer that many use starts its tasks as "ECS Deploy".
    let is_allowed = |letter: u8| {
        letter.is_ascii_alphanumeric() || b"-_/".contains(&letter) || (letter == b' ' && rules != Rules::First)
    };
    match started_by {
        Some(text) if !text.bytes().all(is_allowed) => {
            Err(AwsError::invalid_parameter(Aws, "startedBy contains invalid characters."))
        }
        _ => Ok(()),
    }
}

/// `service:` is ECS's own.
fn check_group(group: Option<&str>) -> Result<(), AwsError> {
    names::at_most("group", GROUP_CHARS_MAX, group)?;
    if group.is_some_and(|group| group.starts_with("service:")) {
        return Err(AwsError::invalid_parameter(Aws, "Invalid namespace for group."));
    }
    Ok(())
}

/// A task that no service starts has no service's tags.
fn check_propagation(from: PropagateTags) -> Result<(), AwsError> {
    if from == PropagateTags::Service {
        let text = "Tags can't be propagated from a service to a task that no service starts.";
        return Err(AwsError::invalid_parameter(Aws, text));
    }
    Ok(())
}

fn check_overrides(overrides: &TaskOverride) -> Result<(), AwsError> {
    if wire::json_len(overrides)? > OVERRIDES_CHARS_MAX {
        return Err(AwsError::invalid_parameter(
            Aws,
            format!("Container Overrides length must be at most {OVERRIDES_CHARS_MAX}"),
        ));
    }
    refusals::check(refusals::OVERRIDES, overrides)?;
    check_overridden_size(overrides)?;
    let mut seen = BTreeSet::new();
    for container in &overrides.container_overrides {
        let name = required("containerOverrides.name", &container.name)?;
        if !seen.insert(name) {
            return Err(AwsError::invalid_parameter(Gap, format!("Duplicate override for container '{name}'.")));
        }
        let sizes = [container.memory, container.memory_reservation];
        if container.cpu.is_some_and(|cpu| cpu < 0) || sizes.into_iter().flatten().any(|mib| mib < 1) {
            return Err(AwsError::invalid_parameter(
                Aws,
                format!("Invalid size in the override for container '{name}'."),
            ));
        }
        if container.environment.iter().any(|variable| variable.name.as_deref().is_none_or(str::is_empty)) {
            return Err(AwsError::invalid_parameter(Aws, "Environment variable name cannot be null or blank."));
        }
    }
    Ok(())
}

fn check_overridden_size(overrides: &TaskOverride) -> Result<(), AwsError> {
    let cpu = overrides.cpu.as_deref().map(task_size::parse_cpu);
    if cpu.is_some_and(|cpu| cpu.is_none_or(|units| !EC2_CPU.contains(&units))) {
        return Err(task_size::invalid("cpu"));
    }
    let memory = overrides.memory.as_deref().map(task_size::parse_memory);
    if memory.is_some_and(|memory| memory.is_none_or(|mib| mib == 0)) {
        return Err(task_size::invalid("memory"));
    }
    let gib = overrides.ephemeral_storage.map(|storage| storage.size_in_gi_b.unwrap_or_default());
    if gib.is_some_and(|gib| !EPHEMERAL_STORAGE_GIB.contains(&gib)) {
        return Err(AwsError::invalid_parameter(Aws, "The ephemeralStorage sizeInGiB must be between 21 and 200."));
    }
    Ok(())
}
