//! The roles that a request hands to a service. The caller needs `iam:PassRole` for each of them.

use drydock_kit::{Query, Scope, State};
use drydock_model::arn::partition;
use drydock_proto::ecs::{DescribeTaskDefinitionRequest, TaskDefinition};
use serde_json::Value;

/// The roles that a task gets, from its overrides or else from its task definition.
const TASK_ROLES: [&str; 2] = ["taskRoleArn", "executionRoleArn"];
/// The structures and lists that are searched for roles. Others may be maps with users' own keys.
const NESTED: [&str; 9] = [
    "Target",
    "Targets",
    "LifecycleHookSpecificationList",
    "advancedConfiguration",
    "deploymentConfiguration",
    "lifecycleHooks",
    "loadBalancers",
    "pipeline",
    "buildBatchConfig",
];

/// A role, and the service that will use it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PassedRole {
    pub(crate) arn: String,
    /// Such as `ecs-tasks.amazonaws.com`.
    pub(crate) service: String,
}

pub(crate) fn of(state: &State, scope: &Scope, signing: &str, operation: &str, request: &Value) -> Vec<PassedRole> {
    let mut fields = Vec::new();
    match (signing, operation) {
        ("iam", "AddRoleToInstanceProfile") => {
            fields.extend(request["RoleName"].as_str().map(|role| ("RoleName", role.to_owned())))
        }
        // The other requests of these services are about roles, and pass none.
        ("iam" | "sts", _) => {}
        _ => collect(request, &mut fields),
    }
    if signing == "ecs"
        && matches!(operation, "RunTask" | "StartTask" | "CreateService" | "UpdateService" | "CreateTaskSet")
    {
        fields.extend(of_tasks(&Query::new(state, scope), request));
    }
    let passed = |(field, role): (&str, String)| {
        let service = match signing {
            "ecs" if TASK_ROLES.contains(&field) => "ecs-tasks",
            "iam" => "ec2",
            other => other,
        };
        // A name alone finds its role under any path, so the permission must be for that role's own ARN.
        let arn = match state.ask(|service| service.role_arn(state, scope, &role)) {
            Some(arn) => arn,
            None if role.starts_with("arn:") => role,
            None => format!("arn:{}:iam::{}:role/{role}", partition(&scope.region), scope.account),
        };
        PassedRole { arn, service: format!("{service}.amazonaws.com") }
    };
    fields.into_iter().filter(|(_, role)| !role.is_empty()).map(passed).collect()
}

fn names_role(field: &str) -> bool {
    matches!(field, "role" | "Role" | "roleArn" | "serviceRole" | "serviceRoleOverride")
        || field.ends_with("RoleArn")
        || field.ends_with("RoleARN")
}

fn collect<'a>(value: &'a Value, found: &mut Vec<(&'a str, String)>) {
    for item in value.as_array().into_iter().flatten() {
        collect(item, found);
    }
    for (field, value) in value.as_object().into_iter().flatten() {
        match value {
            Value::String(role) if names_role(field) => found.push((field, role.clone())),
            _ if NESTED.contains(&field.as_str()) => collect(value, found),
            _ => {}
        }
    }
}

/// The task definition that a request names. ECS refuses one that doesn't exist in its own words.
pub(crate) fn task_definition(query: &Query<'_>, request: &Value) -> Option<TaskDefinition> {
    let task_definition = request["taskDefinition"].as_str().map(str::to_owned);
    query
        .describe_task_definition(&DescribeTaskDefinitionRequest { task_definition, ..Default::default() })
        .ok()?
        .task_definition
}

fn of_tasks(query: &Query<'_>, request: &Value) -> Vec<(&'static str, String)> {
    let definition = task_definition(query, request);
    let defined_roles = definition.map_or([None, None], |found| [found.task_role_arn, found.execution_role_arn]);
    let mut roles = Vec::new();
    for (field, defined) in TASK_ROLES.into_iter().zip(defined_roles) {
        let overridden = request["overrides"][field].as_str().filter(|role| !role.is_empty());
        roles.extend(overridden.map(str::to_owned).or(defined).map(|role| (field, role)));
    }
    roles
}
