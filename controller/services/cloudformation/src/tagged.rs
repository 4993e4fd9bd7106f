//! Declares stacks and stack sets to the Resource Groups Tagging API.

use drydock_kit::resources::{items, text};
use drydock_kit::taggable::{Notation, Retagging, Taggable, Writes, tagged_in_json};
use drydock_kit::{Query, Tagged};
use serde_json::{Value, json};

use crate::PACKAGE;
use crate::proto::state::{Stack, StackSet};
use crate::store::DELETED;

/// As on AWS, a change of tags is an update, which also reaches the resources.
pub(crate) const TAGGABLE: &[Taggable] = &[
    Taggable {
        writes: Writes::Replace("UpdateStack"),
        request: stack_update,
        ..Taggable::new(PACKAGE, Notation::usual("StackName")).under("stack/").listed_by(stacks)
    },
    Taggable {
        writes: Writes::Replace("UpdateStackSet"),
        request: set_update,
        ..Taggable::new(PACKAGE, Notation::usual("StackSetName")).under("stackset/").listed_by(sets)
    },
];

fn stacks(&Query { state, scope, .. }: &Query<'_>) -> Vec<Tagged> {
    let stacks = state.documents::<Stack>(scope, "").into_iter().filter(|stack| stack.status != DELETED);
    stacks
        .map(|stack| {
            tagged_in_json(stack.id.clone(), "cloudformation:stack", items(&stack.summary(state, scope)["Tags"]))
        })
        .collect()
}

fn sets(query: &Query<'_>) -> Vec<Tagged> {
    let sets = query.state.documents::<StackSet>(query.scope, "").into_iter().map(|set| crate::json(&set.fields));
    sets.map(|set| tagged_in_json(text(&set["StackSetARN"]), "cloudformation:stackset", items(&set["Tags"]))).collect()
}

fn stack_update(retagging: &Retagging<'_>) -> Value {
    let Query { state, scope, .. } = *retagging.query;
    let mut request = retagging.request(retagging.arn);
    if let Some(stack) = Stack::find(state, scope, retagging.arn) {
        keep_template(
            &mut request,
            &stack.summary(state, scope)["Parameters"],
            &crate::json(&stack.options)["Capabilities"],
        );
    }
    request
}

fn set_update(retagging: &Retagging<'_>) -> Value {
    let mut request = retagging.request(retagging.path);
    if let Some(set) = StackSet::find(retagging.query.state, retagging.query.scope, retagging.path) {
        let fields = crate::json(&set.fields);
        keep_template(&mut request, &fields["Parameters"], &fields["Capabilities"]);
    }
    request
}

/// A parameter that an update omits would go back to its default.
fn keep_template(request: &mut Value, parameters: &Value, capabilities: &Value) {
    let keep = |parameter: &Value| json!({ "ParameterKey": parameter["ParameterKey"], "UsePreviousValue": true });
    request["UsePreviousTemplate"] = true.into();
    request["Parameters"] = items(parameters).iter().map(keep).collect();
    request["Capabilities"] = items(capabilities).into();
}
