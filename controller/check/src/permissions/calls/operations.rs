//! The permissions for a request that a rule, a schedule or a workflow spells out. They come from the same mapping as those of
//! live requests.

use drydock_kit::authorization::Permission;
use drydock_kit::resources::camel;
use drydock_policy::Arn;
use drydock_proto::ecs::{PropagateTags, RunTaskRequest};
use serde_json::{Value, json};

use super::unknown_action;
use crate::permissions::call::{Actor, Call, Purpose, regional_arn};
use crate::workload::find_definition;
use crate::{Account, is_placeholder};

/// If the input decides one of these fields, the mapping would take its default for the resource.
const DYNAMIC_PLACES: [&str; 5] = ["Entries.$", "IndexName.$", "EventBusName.$", "Qualifier.$", "Cluster.$"];

/// The calls for an operation such as `sqs:sendMessage`, whose fields are in PascalCase.
pub(super) fn request(
    account: &Account<'_>,
    actor: &Actor,
    purpose: &'static Purpose,
    operation: &str,
    fields: &Value,
) -> Vec<Call> {
    let (service, name) = operation.split_once(':').unwrap_or(("", operation));
    let (package, request) = match service {
        "sfn" | "states" => ("stepfunctions", camel(fields)),
        "cloudwatchlogs" => ("logs", camel(fields)),
        "ecs" | "ecr" | "codebuild" => (service, camel(fields)),
        "eventbridge" => ("events", fields.clone()),
        "autoscaling" | "cloudformation" | "cloudwatch" | "dynamodb" | "ec2" | "events" | "iam" | "lambda" | "rds"
        | "s3" | "scheduler" | "secretsmanager" | "sns" | "sqs" | "ssm" => (service, fields.clone()),
        _ => return vec![unknown_action(actor, purpose, operation)],
    };
    let mut name = name.to_owned();
    if let Some(initial) = name.get_mut(..1) {
        initial.make_ascii_uppercase();
    }
    let mut calls = of_permissions(account, actor, purpose, (package, &name), &request);
    let scope = account.query.scope;
    let is_elsewhere = |url: &str| url.contains("://") && !url.contains(&scope.account);
    let is_unknown = entries(fields).any(|(field, _)| DYNAMIC_PLACES.contains(&field))
        || service == "s3" && ["Bucket.$", "Key.$"].iter().any(|field| fields.get(*field).is_some())
        || name.ends_with("EventBus") && fields.get("Name").is_none()
        || fields["QueueUrl"].as_str().is_some_and(is_elsewhere);
    // The mapping has a `*` for an id that it can't find, and for a name that it takes to be left out. Here the input may give that name,
    // or its field may have the spelling of the SDK for Java, as in `DbInstanceIdentifier`. Stacks and revisions have their names.
    let is_guessed = |arn: &str| arn.contains('*') && !arn.contains(":stack/") && !arn.contains("task-definition/");
    for call in calls.iter_mut().filter(|call| is_unknown || call.resource.as_deref().is_some_and(is_guessed)) {
        call.resource = None;
    }
    calls
}

/// The fields of a request and of its `Entries`.
fn entries(request: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let objects = request["Entries"].as_array().into_iter().flatten().chain([request]);
    objects.filter_map(Value::as_object).flatten().map(|(field, value)| (field.as_str(), value))
}

fn of_permissions(
    account: &Account<'_>,
    actor: &Actor,
    purpose: &'static Purpose,
    (package, operation): (&str, &str),
    request: &Value,
) -> Vec<Call> {
    let query = &account.query;
    let mut permissions = Permission::of_parts(query.state, query.scope, package, operation, request);
    if permissions.is_empty() {
        if package == "dynamodb" && (operation.contains("Transact") || operation.contains("Statement")) {
            // The actions follow from parts of the request that only an execution knows.
            return vec![unknown_action(actor, purpose, &format!("dynamodb:{operation}"))];
        }
        permissions.push(Permission::of(query.state, query.scope, package, operation, request));
    }
    permissions.extend(Permission::dependent(query.state, query.scope, package, operation, request));
    let mut calls = Vec::new();
    for permission in permissions {
        for resource in &permission.resources {
            let action = permission.action_in_policies();
            let call = match resource.as_str() {
                "*" => actor.calls_unknown(purpose, action),
                arn => actor.calls(purpose, action, as_written(arn, request)),
            };
            calls.push(permission.certain_keys.iter().fold(call, |call, (key, value)| call.with_key(key, value)));
        }
    }
    calls
}

/// The mapping moves every resource into the caller's region and account, because Drydock acts only there.
fn as_written<'a>(mapped: &'a str, request: &'a Value) -> &'a str {
    let place = |arn: &'a str| Arn::parse(arn).map(|arn| (arn.service, arn.resource));
    let mut texts = entries(request).filter_map(|(_, value)| value.as_str());
    texts.find(|text| place(text).is_some() && place(text) == place(mapped)).unwrap_or(mapped)
}

/// The calls for RunTask. Fields that depend on the input are absent from the request.
pub(super) fn run_task(
    account: &Account<'_>,
    actor: &Actor,
    purpose: &'static Purpose,
    request: &RunTaskRequest,
) -> Vec<Call> {
    let mut fields = json!({ "cluster": request.cluster, "taskDefinition": request.task_definition, "overrides": request.overrides });
    fields["volumeConfigurations"] = json!(request.volume_configurations);
    let is_definition_known = find_definition(account, request.task_definition()).is_some();
    let has_revision = request.task_definition().rsplit('/').next().is_some_and(|name| name.contains(':'));
    if !is_definition_known && !has_revision {
        fields["taskDefinition"].take();
    }
    let mut calls = of_permissions(account, actor, purpose, ("ecs", "RunTask"), &fields);
    for call in &mut calls {
        match request.cluster.as_deref() {
            // AWS's own templates test this key for iam:PassRole, although IAM's reference doesn't list it there.
            _ if call.actions == ["iam:PassRole"] => {}
            Some(cluster) if cluster.starts_with("arn:") || is_placeholder(cluster) => {
                call.actor.context.set("ecs:cluster", cluster)
            }
            Some(_) => {}
            None => call.actor.context.forget("ecs:cluster"),
        }
    }
    if !is_definition_known {
        let passing =
            actor.calls_unknown(purpose, "iam:PassRole").with_key("iam:PassedToService", "ecs-tasks.amazonaws.com");
        calls.push(passing.possible("Drydock doesn't know the roles of the task definition"));
    }
    if !request.tags.is_empty() || request.propagate_tags() == PropagateTags::TaskDefinition {
        let tagging = on_started_task(account, actor, purpose, "ecs:TagResource", request)
            .with_key("ecs:CreateAction", "RunTask");
        calls.push(tagging.required_if(!request.tags.is_empty()));
    }
    calls
}

pub(super) fn on_started_task(
    account: &Account<'_>,
    actor: &Actor,
    purpose: &'static Purpose,
    actions: &str,
    request: &RunTaskRequest,
) -> Call {
    let Some(cluster) = request.cluster.as_deref().and_then(|cluster| cluster.rsplit('/').next()) else {
        return actor.calls_unknown(purpose, actions);
    };
    actor
        .calls(purpose, actions, &regional_arn(account, "ecs", &format!("task/{cluster}/*")))
        .with_key("ecs:cluster", &regional_arn(account, "ecs", &format!("cluster/{cluster}")))
}
