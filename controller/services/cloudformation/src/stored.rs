//! The custom resources whose providers didn't run.

use drydock_kit::stored::{Kind, Setting, Source};
use drydock_kit::{Query, Reader};
use serde_json::{Value, json};

use crate::proto::state::Stack;
use crate::store::DELETED;

pub(crate) const KINDS: &[Kind] = &[Kind {
    resource_type: "AWS::CloudFormation::CustomResource",
    source: Source::Function(|reader| Ok(simulated_resources(reader))),
    id: "PhysicalResourceId",
    name: "LogicalResourceId",
    settings: &[Setting::resource("its provider's code didn't run on simulated agents")],
}];

fn simulated_resources(reader: &Reader<'_>) -> Vec<Value> {
    let Query { state, scope, .. } = *reader.query;
    let stacks = state.documents::<Stack>(scope, "").into_iter().filter(|stack| stack.status != DELETED);
    stacks
        .flat_map(|stack| stack.resources(state, scope))
        .filter(|resource| !resource.physical_id.is_empty() && resource.is_simulated())
        .map(|resource| json!({ "PhysicalResourceId": resource.physical_id, "LogicalResourceId": resource.logical_id }))
        .collect()
}
