//! The IAM actions and resources of CloudFormation.

use drydock_kit::authorization::Source::{self, Custom};
use drydock_kit::authorization::{ApiRequest, Authorization, Row, last_segment, on};
use serde_json::json;

use crate::proto::state::StackChangeSet;

pub(crate) const APIS: &[Authorization] = &[Authorization::new("cloudformation", ROWS)];

const STACKS: Source = Custom(|request| stacks(request, request.texts("StackName StackDefinitions.StackName")));

const ROWS: &[Row] = &[
    on(
        "CreateStackSet DescribeStackDriftDetectionStatus ListExports ListImports ListStackRefactors ListStackSets ListStacks \
         ValidateTemplate",
        &[],
    ),
    on("DescribeStackRefactor ExecuteStackRefactor ListStackRefactorActions", &[Custom(stacks_of_refactor)]),
    on("DeleteChangeSet DescribeChangeSet ExecuteChangeSet DescribeEvents GetTemplate", &[Custom(stack_of_change_set)]),
    on("*", &[STACKS, Custom(stack_sets)]),
];

/// A stack's id is left open, because a request may name the stack before it exists.
fn stacks<'a>(request: &ApiRequest<'_>, names_or_ids: impl Iterator<Item = &'a str>) -> Vec<String> {
    let names = names_or_ids.map(|stack| stack.split('/').nth(1).unwrap_or(stack));
    names.map(|name| request.arn("stack/", &format!("{name}/*"))).collect()
}

fn stack_sets(request: &ApiRequest<'_>) -> Vec<String> {
    let names = request.texts("StackSetName").filter_map(|name| last_segment(name).split(':').next());
    names.map(|name| request.arn("stackset/", &format!("{name}:*"))).collect()
}

/// A change set's ARN selects its own stack, whichever stack the request names.
fn stack_of_change_set(request: &ApiRequest<'_>) -> Vec<String> {
    let Some(arn) = request.text("ChangeSetName").filter(|name| name.starts_with("arn:")) else {
        return request.resources(&[STACKS]);
    };
    let sets = request.state.documents_by::<StackChangeSet>(request.scope, arn);
    stacks(request, sets.iter().map(|(_, set)| set.stack_id.as_str()))
}

fn stacks_of_refactor(request: &ApiRequest<'_>) -> Vec<String> {
    let Some(id) = request.text("StackRefactorId") else { return Vec::new() };
    let ids = request.look_up("DescribeStackRefactor", &json!({ "StackRefactorId": id }), "StackIds");
    stacks(request, ids.iter().map(String::as_str))
}
