//! The calls of steps. A call is a document until the entry that makes the call replaces it with its result.

use std::collections::BTreeMap;

use drydock_kit::resources::{Failure, decode_response, entries};
use drydock_kit::{Actor, Apply, Millis, Next, Outcome, Query, Refusal, Registry, Scope, Timed};
use drydock_model::field::Field;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::proto::state::{Stack, StackCall, StackCallResult, StackPlan, StackResource};
use crate::{PACKAGE, json};

pub(super) fn digest(operation: &str, request: &Value) -> String {
    let mut request = request.clone();
    request.sort_all_objects();
    hex::encode(&Sha256::digest(format!("{operation} {request}"))[..12])
}

/// The results of a step's calls, by the digests of the calls.
pub(super) fn results(query: &Query<'_>, stack: &Stack, resource: &StackResource) -> BTreeMap<String, StackCallResult> {
    let prefix = stack.path(resource.key() + "/");
    query
        .state
        .documents_from(query.scope, &prefix, "")
        .map(|(name, result)| (name[prefix.len()..].to_owned(), result))
        .collect()
}

pub(super) fn look_up(
    query: &Query<'_>,
    results: &BTreeMap<String, StackCallResult>,
    operation: &str,
    request: &Value,
) -> Option<(Millis, Result<Value, Failure>)> {
    let result = results.get(&digest(operation, request))?.clone();
    Some((result.at, result.decode(query, operation)))
}

/// What a handler needs to know of a call's outcome.
pub(crate) fn result_of(query: &Query<'_>, outcome: Result<&Outcome, &Refusal>) -> StackCallResult {
    let mut result = StackCallResult { at: query.now, ..StackCallResult::default() };
    match outcome {
        Ok(Outcome::Answered(response)) => result.response.clone_from(response),
        Ok(Outcome::Definition(row)) => result.id = row.key.to_string(),
        Ok(Outcome::Secret(row, _)) => row.document.arn().clone_into(&mut result.id),
        Ok(Outcome::TaskSet(row)) => result.id = query.render_task_set(row).id.unwrap_or_default(),
        Ok(_) => {}
        Err(refusal) => (result.exception, result.message) = (refusal.exception.clone(), refusal.message.clone()),
    }
    result
}

impl StackCallResult {
    pub(crate) fn decode(self, query: &Query<'_>, operation: &str) -> Result<Value, Failure> {
        let Self { response, id, exception, message, .. } = self;
        match (exception.is_empty(), id.is_empty()) {
            (false, _) => Err(Failure { exception, message, origin: None, field: Field::default() }),
            (true, false) => Ok(id.into()),
            (true, true) => Ok(decode_response(query.state, operation, &response)),
        }
    }
}

/// A new call, and the fields of its request that the operation doesn't have.
pub(super) fn new(
    query: &Query<'_>,
    stack: &Stack,
    plan: &StackPlan,
    resource: &StackResource,
    operation: &str,
    request: &Value,
) -> Result<(StackCall, Vec<String>), String> {
    let (registry, (package, name)) = (Registry::of(query.state), operation.split_once(':').unwrap_or_default());
    // The entrance checks the call. The stack reads it by the model too, to tell the user which properties have no effect.
    let declared = registry.table(package).and_then(|table| table.operation(name)).filter(|_| package != PACKAGE);
    let wire = registry.model(package).filter(|_| declared.is_some());
    let held = wire.map(|model| model.held(name, request.to_string().as_bytes())).transpose();
    let mut held = held
        .map_err(|misfit| format!("The request for {operation} is invalid at {}: {misfit}", misfit.path))?
        .unwrap_or_else(|| request.clone());
    for (field, _) in declared.iter().flat_map(|operation| operation.extras) {
        if let Some(value) = request.get(field) {
            held[field] = value.clone();
        }
    }
    let dropped = entries(request)
        .filter(|(field, value)| !value.is_null() && held.get(field).is_none())
        .map(|(field, _)| field.clone());
    let call = StackCall {
        name: stack.path(format_args!("{}/{}", resource.key(), digest(operation, request))),
        region: if package == "s3" { &plan.home_region } else { &query.scope.region }.clone(),
        stack_id: stack.id.clone(),
        operation: operation.to_owned(),
        request: held.to_string(),
    };
    Ok((call, dropped.collect()))
}

impl StackCall {
    /// A call for S3 is stored in the controllers' own region.
    fn scope_of_stack(&self, own: &Scope) -> Scope {
        Scope { region: self.stack_id.split(':').nth(3).unwrap_or_default().to_owned(), account: own.account.clone() }
    }
}

impl Timed for StackCall {
    fn next(&self, _: &str, _: &Query<'_>) -> Next {
        let (service, operation) = self.operation.split_once(':').unwrap_or_default();
        Next::call(service, operation, json(&self.request))
    }

    fn actor(&self, query: &Query<'_>) -> Option<Actor> {
        if self.operation.split_once(':') == Some((PACKAGE, crate::types::custom::OPEN)) {
            return None;
        }
        let scope = self.scope_of_stack(query.scope);
        // A stack outlasts its calls, because it waits for their results.
        let stack = Stack::find(query.state, &scope, &self.stack_id)?;
        Some(crate::actor(&Query::new(query.state, &scope), &stack.id, None, &stack.creator))
    }

    fn complete(self, name: &str, apply: &mut Apply<'_>, outcome: Result<&Outcome, &Refusal>) {
        let result = result_of(&Query::at(apply.state, apply.scope, apply.now), outcome);
        apply.remove_document::<Self>(apply.scope, name);
        let scope = self.scope_of_stack(apply.scope);
        if let Some(stack) = Stack::find(apply.state, &scope, &self.stack_id) {
            apply.put_document(&scope, name, &result);
            apply.put_document(&scope, stack.key(), &Stack { calls: stack.calls.saturating_sub(1), ..stack.clone() });
        }
    }
}
