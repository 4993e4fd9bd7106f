//! Requests that AWS may refuse, although neither a recording nor its documentation says so. Earlier releases refused them. They now
//! succeed with a hint, because a wrong refusal would break a program that works on AWS.
//!
//! The doubts here need no state. An earlier controller would refuse such a request in `apply`, so its entry needs the newest schema.

use drydock_proto::ecs::{self, AvailabilityZoneRebalancing, Compatibility, DeploymentLifecycleHookTargetType};

use crate::requests::task_sets;

/// A request about which there can be a doubt.
pub trait Doubtful {
    /// The rule that AWS may have against the request.
    fn doubt(&self) -> Option<&'static str>;
}

/// The doubt about rebalancing for a service whose tasks come from task sets.
pub const REBALANCED_TASK_SETS: &str =
    "Availability Zone rebalancing needs the ECS deployment controller, and has no effect here without it.";

impl Doubtful for ecs::CreateServiceRequest {
    fn doubt(&self) -> Option<&'static str> {
        let controller = self.deployment_controller.as_ref();
        let has_task_sets = task_sets::is_external(controller) || task_sets::is_code_deploy(controller);
        if has_task_sets && self.availability_zone_rebalancing() == AvailabilityZoneRebalancing::Enabled {
            return Some(REBALANCED_TASK_SETS);
        }
        self.deployment_configuration.as_ref()?.doubt()
    }
}

impl Doubtful for ecs::UpdateServiceRequest {
    fn doubt(&self) -> Option<&'static str> {
        self.deployment_configuration.as_ref()?.doubt()
    }
}

impl Doubtful for ecs::DeploymentConfiguration {
    fn doubt(&self) -> Option<&'static str> {
        let hooks = &self.lifecycle_hooks.as_ref()?.items;
        let mut pauses = hooks.iter().filter(|hook| hook.target_type() == DeploymentLifecycleHookTargetType::Pause);
        pauses
            .any(|hook| hook.hook_target_arn.is_some() || hook.role_arn.is_some() || hook.hook_details.is_some())
            .then_some("A PAUSE hook has no use for hookTargetArn, roleArn or hookDetails.")
    }
}

impl Doubtful for ecs::UpdateTaskProtectionRequest {
    fn doubt(&self) -> Option<&'static str> {
        (!self.protection_enabled() && self.expires_in_minutes.is_some())
            .then_some("expiresInMinutes has no use unless protectionEnabled is true.")
    }
}

impl Doubtful for ecs::RegisterTaskDefinitionRequest {
    fn doubt(&self) -> Option<&'static str> {
        let mut ports = self.container_definitions.iter().flat_map(|container| &container.port_mappings);
        let is_external = self.requires_compatibilities().any(|required| required == Compatibility::External);
        (is_external && ports.any(|port| !port.name().is_empty()))
            .then_some("The EXTERNAL launch type doesn't support Service Connect, for which ports have names.")
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_proto::ecs;
    use serde::de::DeserializeOwned;

    use super::Doubtful;

    fn doubts<R: Doubtful + DeserializeOwned, const N: usize>(requests: [&str; N]) -> [bool; N] {
        requests.map(|request| serde_json::from_str::<R>(request).unwrap().doubt().is_some())
    }

    #[test]
    fn rebalancing_is_doubted_only_with_task_sets() {
        let requests = [
            r#"{"availabilityZoneRebalancing": "ENABLED", "deploymentController": {"type": "CODE_DEPLOY"}}"#,
            r#"{"availabilityZoneRebalancing": "ENABLED", "deploymentController": {"type": "EXTERNAL"}}"#,
            r#"{"availabilityZoneRebalancing": "DISABLED", "deploymentController": {"type": "EXTERNAL"}}"#,
            r#"{"availabilityZoneRebalancing": "ENABLED"}"#,
        ];
        assert_eq!(doubts::<ecs::CreateServiceRequest, 4>(requests), [true, true, false, false]);
    }

    #[test]
    fn a_pause_hook_is_doubted_for_each_field_of_a_function() {
        let hooks = [
            r#"{"targetType": "PAUSE", "roleArn": "a"}"#,
            r#"{"targetType": "PAUSE", "hookTargetArn": "a"}"#,
            r#"{"targetType": "PAUSE", "hookDetails": {}}"#,
            r#"{"targetType": "PAUSE"}"#,
            r#"{"roleArn": "a", "hookTargetArn": "a"}"#,
        ];
        let requests = hooks.map(|hook| format!(r#"{{"deploymentConfiguration": {{"lifecycleHooks": [{hook}]}}}}"#));
        let (requests, expected) = (requests.each_ref().map(String::as_str), [true, true, true, false, false]);
        assert_eq!(doubts::<ecs::CreateServiceRequest, 5>(requests), expected);
        assert_eq!(doubts::<ecs::UpdateServiceRequest, 5>(requests), expected);
    }

    #[test]
    fn a_duration_is_doubted_only_without_protection() {
        let requests = [
            r#"{"protectionEnabled": false, "expiresInMinutes": 5}"#,
            r#"{"protectionEnabled": true, "expiresInMinutes": 5}"#,
            r#"{"protectionEnabled": false}"#,
        ];
        assert_eq!(doubts::<ecs::UpdateTaskProtectionRequest, 3>(requests), [true, false, false]);
    }

    #[test]
    fn a_named_port_is_doubted_only_if_external_is_required() {
        let requests = [
            r#"{"requiresCompatibilities": ["EXTERNAL"], "containerDefinitions": [{"portMappings": [{"name": "web"}]}]}"#,
            r#"{"requiresCompatibilities": ["EXTERNAL"], "containerDefinitions": [{"portMappings": [{"name": ""}]}]}"#,
            r#"{"requiresCompatibilities": ["EC2"], "containerDefinitions": [{"portMappings": [{"name": "web"}]}]}"#,
        ];
        assert_eq!(doubts::<ecs::RegisterTaskDefinitionRequest, 3>(requests), [true, false, false]);
    }
}
