//! What ECS's front door has of its own: words for values that an enum doesn't have, which other services all refuse in the same
//! way, and members that Drydock's own clients may leave out.

use drydock_model::error::AwsError;
use drydock_model::error::Origin::{Aws, Gap};
use drydock_model::reasons::Misreading;
use drydock_model::task_definition::effective_protocol;
use serde_json::Value;

use crate::{JsonError, Request};

/// A launch type that there isn't, to lists and to all else.
const LAUNCH_TYPES: [&str; 2] = ["EC2,FARGATE,EXTERNAL,FMI,MANAGED_INSTANCES", "EC2,FARGATE,EXTERNAL"];
/// The statuses of ListServiceDeployments in ECS's order.
const DEPLOYMENT_STATUSES: &str = "IN_PROGRESS, CREATED, ROLLBACK_IN_PROGRESS, STOPPED, STOP_REQUESTED, ROLLBACK_REQUESTED, \
                                   ROLLBACK_SUCCESSFUL, PENDING, ROLLBACK_FAILED, SUCCESSFUL";

/// The refusal of a value that an enum doesn't have, where ECS has words of its own for it.
pub(super) fn refusal(operation: &str, error: &JsonError, body: &[u8]) -> Option<AwsError> {
    if !matches!(Misreading::of(&error.inner().to_string()), Some(Misreading::UnknownValue { .. })) {
        return None;
    }
    let path = error.path().to_string();
    let given = || serde_json::from_slice::<Value>(body).unwrap_or_default();
    let one_of = |what: &str, set: &str| AwsError::invalid_parameter(Aws, format!("{what} should be one of [{set}]"));
    match (operation, path.as_str()) {
        ("ListTaskDefinitions", "status") => Some(one_of("Status", "ACTIVE,INACTIVE,DELETE_IN_PROGRESS")),
        ("ListTaskDefinitionFamilies", "status") => Some(one_of("Status", "ACTIVE,INACTIVE,ALL")),
        (_, "launchType") => {
            let [lists, others] = LAUNCH_TYPES;
            Some(one_of("launch type", if operation.starts_with("List") { lists } else { others }))
        }
        ("ListServiceDeployments", "status") => Some(no_deployment_status(&given())),
        ("ListAttributes", "targetType") => Some(AwsError::invalid_parameter(
            Aws,
            format!("Unexpected targetType '{}'.", given()["targetType"].as_str()?),
        )),
        (_, path) if path.contains(".devices[") => no_permission(&given(), path),
        _ => None,
    }
}

/// Returns the request with other spellings of values replaced, or `None` if the error isn't about a spelling that ECS accepts.
pub(super) fn correct_spellings(operation: &str, error: &JsonError, body: &[u8]) -> Option<String> {
    let request: Value = serde_json::from_slice(body).ok()?;
    match (operation, error.path().to_string().rsplit_once('.')?) {
        ("RegisterTaskDefinition", (_, "protocol")) => correct_protocols(request),
        ("CreateCapacityProvider" | "UpdateCapacityProvider", (_, "monitoring")) => correct_monitoring(request),
        _ => None,
    }
}

/// ECS takes this value in lower case too.
fn correct_monitoring(mut request: Value) -> Option<String> {
    let monitoring = request.pointer_mut("/managedInstancesProvider/instanceLaunchTemplate/monitoring")?;
    *monitoring = monitoring.as_str().filter(|text| ["basic", "detailed"].contains(text))?.to_uppercase().into();
    Some(request.to_string())
}

/// ECS takes an unknown protocol of a port mapping for TCP.
fn correct_protocols(mut request: Value) -> Option<String> {
    let containers = request.get_mut("containerDefinitions")?.as_array_mut()?;
    let mappings = containers.iter_mut().filter_map(|container| container.get_mut("portMappings")?.as_array_mut());
    let mut is_corrected = false;
    for mapping in mappings.flatten() {
        if let Some(Value::String(protocol)) = mapping.get_mut("protocol") {
            let known_protocol = effective_protocol(protocol);
            is_corrected |= protocol != known_protocol;
            known_protocol.clone_into(protocol);
        }
    }
    is_corrected.then(|| request.to_string())
}

fn no_deployment_status(given: &Value) -> AwsError {
    let all: Vec<&str> = given["status"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    AwsError::invalid_parameter(
        Gap,
        format!(
            "1 validation error detected: Value '[{}]' at 'statusFilter' failed to satisfy constraint: Member must satisfy \
             constraint: [Member must satisfy enum value set: [{DEPLOYMENT_STATUSES}]]",
            all.join(", ")
        ),
    )
}

/// `path` is that of a device's permissions: `containerDefinitions[0].linuxParameters.devices[0].permissions`.
fn no_permission(given: &Value, path: &str) -> Option<AwsError> {
    let device = path.strip_suffix(".permissions")?;
    let pointer: String = device.split(['.', '[']).map(|part| format!("/{}", part.trim_end_matches(']'))).collect();
    let device = given.pointer(&pointer)?;
    let mut permissions = device["permissions"].as_array()?.iter().filter_map(Value::as_str);
    let wrong = permissions.find(|permission| !["read", "write", "mknod"].contains(permission))?;
    let text = format!("Invalid permission: {wrong} for device {}", device["hostPath"].as_str().unwrap_or_default());
    Some(AwsError::client(Aws, text))
}

/// Holds a request to what ECS asks of it beyond what Drydock's own clients are.
///
/// # Errors
/// `InvalidParameterException`.
pub(super) fn check(request: &Request) -> Result<(), AwsError> {
    match request {
        Request::DescribeTaskSets(request) if request.service.is_some() && request.task_sets.is_empty() => {
            Err(AwsError::invalid_parameter(Aws, "TaskSets cannot be empty."))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use crate::Request;

    use super::refusal;

    #[test]
    fn ecs_has_words_of_its_own_for_some_values() {
        let device = r#"{"containerDefinitions": [{"linuxParameters": {"devices": [{"hostPath": "/dev/null", "permissions": ["read", "execute"]}]}}]}"#;
        let table = [
            (
                "ListTaskDefinitions",
                r#"{"status": "x"}"#,
                "Status should be one of [ACTIVE,INACTIVE,DELETE_IN_PROGRESS]",
            ),
            ("ListTaskDefinitionFamilies", r#"{"status": "x"}"#, "Status should be one of [ACTIVE,INACTIVE,ALL]"),
            ("CreateService", r#"{"launchType": "x"}"#, "launch type should be one of [EC2,FARGATE,EXTERNAL]"),
            (
                "ListTasks",
                r#"{"launchType": "x"}"#,
                "launch type should be one of [EC2,FARGATE,EXTERNAL,FMI,MANAGED_INSTANCES]",
            ),
            ("RegisterTaskDefinition", device, "Invalid permission: execute for device /dev/null"),
            ("ListTasks", r#"{"desiredStatus": "x"}"#, ""),
            ("ListTasks", r#"{"launchType": 5}"#, ""),
        ];
        for (operation, body, expected) in table {
            let error = Request::from_json(operation, body.as_bytes()).unwrap().unwrap_err();
            let found = refusal(operation, &error, body.as_bytes()).map(|error| error.message).unwrap_or_default();
            assert_eq!(found, expected, "{operation}");
        }
    }
}
