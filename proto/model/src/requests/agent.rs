//! What an agent calls: DiscoverPollEndpoint and the Submit… operations. Here for clients that act as an agent of
//! Amazon's; Drydock's own agents have a protocol of their own.

use drydock_proto::ecs::{
    DiscoverPollEndpointRequest, SubmitAttachmentStateChangesRequest, SubmitContainerStateChangeRequest,
    SubmitTaskStateChangeRequest,
};

use super::identifiers::{self, Kind};
use super::{required, well_formed};
use crate::error::Origin::{Aws, Gap};
use crate::error::{AwsError, ExceptionName};
use crate::status::{ContainerStatus, TaskStatus};

/// Attachments that one request may name.
pub const ATTACHMENTS_MAX: usize = 100;
/// Containers that one request may name: as many as a task definition has, and those that Amazon's agent adds.
pub const CONTAINERS_MAX: usize = 20;
/// Characters of a reason; the rest is cut off, as ECS does.
pub const REASON_CHARS_MAX: usize = 1_024;
/// Statuses of an attachment, in its order (rule 2.5).
pub const ATTACHMENT_STATUSES: [&str; 8] =
    ["PRECREATED", "CREATED", "ATTACHING", "ATTACHED", "DETACHING", "DETACHED", "DELETED", "FAILED"];

/// Stands for the status of a report that has none. No status goes back, so reporting the first status changes nothing.
pub const UNCHANGED_STATUS: TaskStatus = TaskStatus::Provisioning;

/// The refusal of a report about a container that its task lacks.
#[must_use]
pub fn no_container(name: &str, task: &str) -> AwsError {
    let text = format!("Unable to find container {name} for task {}", crate::arn::short_name(task));
    AwsError::invalid_parameter(Aws, text)
}

/// DiscoverPollEndpoint.
///
/// # Errors
/// `InvalidParameterException`.
pub fn discover_poll_endpoint(request: &DiscoverPollEndpointRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    let id = request.container_instance();
    if id.is_empty() || id.starts_with("arn:") {
        return Ok(());
    }
    let checked = identifiers::check(Kind::ContainerInstance, None, id);
    checked.map_err(|error| AwsError { name: ExceptionName::Client, ..error })
}

/// SubmitTaskStateChange: the status that the task has got to.
///
/// # Errors
/// `InvalidParameterException`.
pub fn submit_task_state_change(request: &SubmitTaskStateChangeRequest) -> Result<TaskStatus, AwsError> {
    well_formed(request)?;
    required("task", &request.task)?;
    if request.containers.len() > CONTAINERS_MAX {
        return Err(AwsError::invalid_parameter(
            Gap,
            format!("containers cannot have more than {CONTAINERS_MAX} elements."),
        ));
    }
    for container in &request.containers {
        required("containerName", &container.container_name)?;
        container_status(container.status())?;
    }
    for agent in &request.managed_agents {
        required("containerName", &agent.container_name)?;
        container_status(required("status", &agent.status)?)?;
    }
    attachments(request.attachments.iter().map(|change| (change.attachment_arn(), change.status())))?;
    let text = request.status();
    if text.is_empty() {
        return Ok(UNCHANGED_STATUS);
    }
    text.to_ascii_uppercase().parse().map_err(|_| no_status(text))
}

/// SubmitContainerStateChange: the status that the container has got to.
///
/// # Errors
/// `InvalidParameterException`.
pub fn submit_container_state_change(request: &SubmitContainerStateChangeRequest) -> Result<ContainerStatus, AwsError> {
    well_formed(request)?;
    required("task", &request.task)?;
    required("containerName", &request.container_name)?;
    container_status(required("status", &request.status)?)
}

/// SubmitAttachmentStateChanges.
///
/// # Errors
/// `InvalidParameterException`.
pub fn submit_attachment_state_changes(request: &SubmitAttachmentStateChangesRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    if request.attachments.is_empty() {
        return Err(AwsError::invalid_parameter(Aws, "attachments cannot be empty."));
    }
    attachments(request.attachments.iter().map(|change| (change.attachment_arn(), change.status())))
}

fn attachments<'a>(changes: impl ExactSizeIterator<Item = (&'a str, &'a str)>) -> Result<(), AwsError> {
    if changes.len() > ATTACHMENTS_MAX {
        let text = format!("attachments cannot have more than {ATTACHMENTS_MAX} elements.");
        return Err(AwsError::invalid_parameter(Gap, text));
    }
    for (arn, status) in changes {
        if arn.is_empty() {
            return Err(AwsError::invalid_parameter(Aws, "attachmentArn cannot be empty."));
        }
        if !ATTACHMENT_STATUSES.contains(&status) {
            return Err(AwsError::invalid_parameter(Aws, "attachmentStatus should be one of [ATTACHED]"));
        }
    }
    Ok(())
}

/// A container's status as an agent spells it. Agents also know steps between PENDING and RUNNING, which ECS shows as
/// PENDING.
///
/// # Errors
/// `InvalidParameterException`.
pub fn container_status(text: &str) -> Result<ContainerStatus, AwsError> {
    match text.to_ascii_uppercase().as_str() {
        "" | "MANIFEST_PULLED" | "PULLED" | "CREATED" => Ok(ContainerStatus::Pending),
        "RESOURCES_PROVISIONED" => Ok(ContainerStatus::Running),
        known => known.parse().map_err(|_| no_status(text)),
    }
}

fn no_status(text: &str) -> AwsError {
    AwsError::invalid_parameter(Aws, format!("The status {text} is not a valid status."))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_proto::ecs::{
        AttachmentStateChange, ContainerStateChange, ManagedAgentStateChange, SubmitTaskStateChangeRequest,
    };

    use super::{container_status, submit_task_state_change};
    use crate::status::{ContainerStatus, TaskStatus};

    #[test]
    fn statuses_are_read_as_agents_spell_them_and_others_refused() {
        assert_eq!(container_status("running").unwrap(), ContainerStatus::Running);
        assert_eq!(container_status("PULLED").unwrap(), ContainerStatus::Pending);
        assert!(container_status("FLYING").is_err());
        let request = SubmitTaskStateChangeRequest {
            task: Some("t".to_owned()),
            status: Some("RUNNING".to_owned()),
            ..SubmitTaskStateChangeRequest::default()
        };
        assert_eq!(submit_task_state_change(&request), Ok(TaskStatus::Running));
        type Spoil = fn(&mut SubmitTaskStateChangeRequest);
        let table: [(&str, Spoil); 5] = [
            ("The status FLYING is not a valid status.", |request| request.status = Some("FLYING".to_owned())),
            ("Task can not be blank.", |request| request.task = None),
            ("Container Name can not be blank.", |request| request.containers = vec![ContainerStateChange::default()]),
            ("attachmentArn cannot be empty.", |request| request.attachments = vec![AttachmentStateChange::default()]),
            ("Container Name can not be blank.", |request| {
                request.managed_agents = vec![ManagedAgentStateChange::default()]
            }),
        ];
        for (text, spoil) in table {
            let mut spoiled = request.clone();
            spoil(&mut spoiled);
            let refused = submit_task_state_change(&spoiled).unwrap_err();
            assert!(refused.message.contains(text), "{text:?} not in {refused}");
        }
    }
}
