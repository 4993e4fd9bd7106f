//! Judges a request by the [`drydock_kit::Rules`] of its operation.

use drydock_kit::advisories::STAND_IN;
use drydock_kit::authorization::Arn;
use drydock_kit::fidelity::STAND_IN_MARK;
use drydock_kit::{Actor, AwsError, Call, Origin, Query, Registry, Restriction, refused};
use serde_json::Value;

use crate::Request;

/// Who has composed a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sender {
    /// It can create what its request names.
    Client,
    /// A template can name a resource of the user's account that is created elsewhere.
    Stack,
}

impl Sender {
    /// The sender of a timer's call.
    #[must_use]
    pub fn of(actor: Option<&Actor>) -> Self {
        let is_stack =
            actor.and_then(|actor| Arn::parse(&actor.source)).is_some_and(|arn| arn.service == "cloudformation");
        if is_stack { Self::Stack } else { Self::Client }
    }
}

/// The records that must follow the request if it succeeds. Usually there are none.
///
/// # Errors
/// AWS's exception, if the request breaks a rule.
pub fn judge(query: &Query<'_>, request: &Request, sender: Sender) -> Result<Vec<Call>, AwsError> {
    let (package, operation) = request.name();
    let mut records = Vec::new();
    let rules = Registry::of(query.state).rules_of(package, operation);
    let Some(rules) = rules.filter(|_| !crate::references::names_unusable_cluster(query, request)) else {
        return Ok(records);
    };
    let fields = request.fields().map_err(|error| refused(Origin::Gap, "SerializationException", error.to_string()))?;
    let label = || format!("{package}:{operation}");
    for restriction in &rules.restrictions {
        let Err(error) = restriction.judge(query, &fields) else { continue };
        if !may_exist_outside(query, &error, sender) && is_independent_of_stand_ins(query, restriction, &fields, &error)
        {
            return Err(error);
        }
        records.extend(STAND_IN.record(query, &label(), &label(), Err(error)));
    }
    for advisory in &rules.advisories {
        if let Some(resource) = (advisory.resource)(query, &fields) {
            records.extend(advisory.record(query, &label(), &resource, (advisory.judge)(query, &fields)));
        }
    }
    Ok(records)
}

/// Whether the error is about a resource that nobody could have created here.
fn may_exist_outside(query: &Query<'_>, error: &AwsError, sender: Sender) -> bool {
    let Origin::Missing(id) = &error.origin else { return false };
    // The tool of a project, such as Terraform, is a client that sends a stack's requests.
    let is_stack = sender == Sender::Stack || query.state.has_deploying_project();
    is_stack || Arn::parse(id).is_some_and(|arn| !arn.region.is_empty() && !query.scope.contains(&arn))
}

/// Whether the request fails in the same way without its invented values.
fn is_independent_of_stand_ins(query: &Query<'_>, restriction: &Restriction, fields: &Value, error: &AwsError) -> bool {
    let Some(members) = fields.as_object().filter(|_| has_stand_in(fields)) else { return true };
    let known = members.iter().filter_map(|(name, value)| Some((name.clone(), without_stand_ins(value)?)));
    restriction.judge(query, &known.collect()).is_err_and(|again| again.message == error.message)
}

fn has_stand_in(value: &Value) -> bool {
    value.to_string().contains(STAND_IN_MARK)
}

/// `None` if a field says nothing certain. A policy keeps its other parts, because `*` is valid wherever it has a name.
fn without_stand_ins(field: &Value) -> Option<Value> {
    if !has_stand_in(field) {
        return Some(field.clone());
    }
    let mut policy = field.as_str()?.parse::<Value>().ok().filter(|document| document.get("Statement").is_some())?;
    widen(&mut policy);
    Some(policy.to_string().into())
}

fn widen(part: &mut Value) {
    match part {
        Value::String(text) if text.contains(STAND_IN_MARK) => *text = "*".to_owned(),
        Value::Array(items) => items.iter_mut().for_each(widen),
        Value::Object(members) => members.values_mut().for_each(widen),
        _ => {}
    }
}
