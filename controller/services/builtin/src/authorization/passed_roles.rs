//! The roles that a request hands to ECS or to its tasks.

use drydock_kit::Query;
use drydock_kit::authorization::{ApiRequest, PassedRole};
use drydock_proto::Operation;
use drydock_proto::ecs::{self, DescribeTaskDefinitionRequest, TaskDefinition};
use prost::Message as _;
use serde_json::Value;

/// The roles that a task gets, from its overrides or else from its task definition.
const TASK_ROLES: [&str; 2] = ["taskRoleArn", "executionRoleArn"];
/// The structures and lists that can have roles.
const NESTED: &[&str] = &[
    "advancedConfiguration",
    "deploymentConfiguration",
    "lifecycleHooks",
    "loadBalancers",
    "managedEBSVolume",
    "managedInstancesProvider",
    "volumeConfigurations",
];

pub(super) fn of(request: &ApiRequest<'_>) -> Vec<PassedRole> {
    let mut fields: Vec<_> =
        request.role_fields(NESTED).into_iter().map(|(field, role)| (field, role.to_owned())).collect();
    fields.extend(implied(&request.query(), request.operation, request.fields));
    let passed =
        |(field, role)| PassedRole { role, service: if TASK_ROLES.contains(&field) { "ecs-tasks" } else { "ecs" } };
    fields.into_iter().map(passed).collect()
}

/// The task definition that a request names. ECS refuses one that doesn't exist in its own words.
pub(super) fn task_definition(query: &Query<'_>, request: &Value) -> Option<TaskDefinition> {
    let task_definition =
        request["taskDefinition"].as_str().or_else(|| request["taskDefinitionArn"].as_str()).map(str::to_owned);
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

/// The roles that a request to ECS gives to tasks without naming them.
fn implied(query: &Query<'_>, operation: &str, request: &Value) -> Vec<(&'static str, String)> {
    let names_definition = request["taskDefinitionArn"].as_str().is_some_and(|arn| !arn.is_empty());
    match operation {
        "RunTask" | "StartTask" | "CreateService" | "UpdateService" | "CreateTaskSet" => of_tasks(query, request),
        "CreateExpressGatewayService" | "UpdateExpressGatewayService" if names_definition => of_tasks(query, request),
        "UpdateExpressGatewayService" if request["primaryContainer"].is_object() => kept_by_update(query, request),
        "CreateDaemon" | "UpdateDaemon" => {
            let definition = request["daemonTaskDefinitionArn"].as_str().and_then(|arn| daemon_definition(query, arn));
            let definitions = definition.into_iter();
            definitions.flat_map(|found| with_fields([found.task_role_arn, found.execution_role_arn])).collect()
        }
        _ => Vec::new(),
    }
}

fn with_fields(roles: [Option<String>; 2]) -> impl Iterator<Item = (&'static str, String)> {
    TASK_ROLES.into_iter().zip(roles).filter_map(|(field, role)| Some((field, role?)))
}

/// The new container of an Express service runs with the roles that the update doesn't replace.
fn kept_by_update(query: &Query<'_>, request: &Value) -> Vec<(&'static str, String)> {
    let service_arn = request["serviceArn"].as_str().map(str::to_owned);
    let question = ecs::DescribeExpressGatewayServiceRequest { service_arn, ..Default::default() };
    let Some(service) = read(query, &question).and_then(|response| response.service) else { return Vec::new() };
    let configurations = service.active_configurations.into_iter();
    let roles = configurations.flat_map(|active| with_fields([active.task_role_arn, active.execution_role_arn]));
    roles.filter(|(field, _)| request[*field].as_str().is_none_or(str::is_empty)).collect()
}

/// The daemon task definition with a family, a revision or an ARN.
pub(super) fn daemon_definition(query: &Query<'_>, name: &str) -> Option<ecs::DaemonTaskDefinition> {
    let request = ecs::DescribeDaemonTaskDefinitionRequest { daemon_task_definition: Some(name.to_owned()) };
    read(query, &request)?.daemon_task_definition
}

/// `None` if the resource doesn't exist. ECS then refuses the caller's request in its own words.
fn read<R: Operation>(query: &Query<'_>, request: &R) -> Option<R::Answer> {
    let response = query.state.read(query.scope, query.now, R::PATH, &request.encode_to_vec())?.ok()?;
    R::Answer::decode(response.as_slice()).ok()
}
