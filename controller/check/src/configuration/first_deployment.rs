//! What a stack creates together with a service. CloudFormation waits for the service, so nobody can prepare those resources in between.

use drydock_cloudformation::proto::state::StackResource;
use drydock_cloudformation::{Outline, Template};
use drydock_state::row::ClusterRow;
use serde_json::Value;

use crate::{Account, Starter, Workload};

const CLUSTER: &str = "AWS::ECS::Cluster";
/// The beginnings of the types whose resources may put an image into a repository during a deployment.
const PUSHERS: [&str; 8] = [
    "AWS::CloudFormation::CustomResource",
    "AWS::CloudFormation::Stack",
    "AWS::CodeBuild::",
    "AWS::CodePipeline::",
    "AWS::EC2::Instance",
    "AWS::ECR::PullThroughCacheRule",
    "AWS::ImageBuilder::",
    "Custom::",
];
/// The CDK's own custom resources that push nothing.
const HOUSEKEEPERS: [&str; 4] = [
    "Custom::ECRAutoDeleteImages",
    "Custom::LogRetention",
    "Custom::S3AutoDeleteObjects",
    "Custom::VpcRestrictDefaultSG",
];

fn find<'s>(stack: &'s Outline, type_name: &str, id: &str) -> Option<&'s StackResource> {
    stack.resources.values().find(|resource| resource.r#type == type_name && resource.physical_id == id)
}

/// Like [`find`], for a resource that no earlier version of the stack has.
fn find_new<'s>(account: &Account<'_>, stack: &'s Outline, type_name: &str, id: &str) -> Option<&'s StackResource> {
    let existing = account.offline?.existing.get(&stack.name);
    find(stack, type_name, id).filter(|resource| existing.is_none_or(|all| !all.contains(&resource.logical_id)))
}

/// The checked template that waits until the workload's tasks run, and its service.
fn waiting_stack<'a>(account: &'a Account<'_>, workload: &Workload<'_>) -> Option<(&'a Outline, &'a StackResource)> {
    let Starter::Service(service, _) = workload.starter else { return None };
    if account.offline.is_none() || service.has_task_sets() {
        return None;
    }
    account.stacks().iter().find_map(|stack| Some((stack, find(stack, "AWS::ECS::Service", &workload.resource.id)?)))
}

/// Whether any stack creates the cluster.
pub(super) fn creates_cluster(account: &Account<'_>, cluster: &ClusterRow) -> bool {
    account.stacks().iter().any(|stack| find(stack, CLUSTER, &cluster.name).is_some())
}

/// Whether the service's own stack creates the cluster, so that no other stack can add instances in time.
pub(super) fn has_new_cluster(account: &Account<'_>, workload: &Workload<'_>) -> bool {
    waiting_stack(account, workload)
        .is_some_and(|(stack, _)| find_new(account, stack, CLUSTER, &workload.cluster.name).is_some())
}

/// Whether the service's own stack creates the repository, and has no way to fill it or to do without it at first.
pub(super) fn has_empty_repository(account: &Account<'_>, workload: &Workload<'_>, repository: &str) -> bool {
    let may_push = |type_name: &str| {
        PUSHERS.iter().any(|start| type_name.starts_with(start)) && !HOUSEKEEPERS.contains(&type_name)
    };
    let is_unavoidable = || {
        let (stack, service) = waiting_stack(account, workload)?;
        let repository = find_new(account, stack, "AWS::ECR::Repository", repository)?;
        let definition = find(stack, "AWS::ECS::TaskDefinition", &workload.definition_resource.id)?;
        let planned = stack.planned.iter().find(|planned| planned.logical_id == definition.logical_id)?;
        let template = Template::parse_without_macros(&stack.body).ok()?;
        let entry = |resource: &StackResource| template.root["Resources"].get(&resource.logical_id);
        Some(planned.needs.contains(&repository.logical_id) && !has_switch(entry(service)?, entry(definition)?))
    };
    is_unavoidable() == Some(true)
        && !account.stacks().iter().flat_map(|stack| &stack.planned).any(|planned| may_push(&planned.r#type))
}

/// Whether other parameters may give a first deployment without the service, without tasks, or with another image.
fn has_switch(service: &Value, definition: &Value) -> bool {
    let is_choice = |value: &Value| value.to_string().contains("\"Fn::If\"");
    let properties = &service["Properties"];
    service.get("Condition").is_some()
        || properties["DesiredCount"].is_object()
        || is_choice(&properties["TaskDefinition"])
        || is_choice(&definition["Properties"]["ContainerDefinitions"])
}
