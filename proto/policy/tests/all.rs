//! Tests of the policy language.

#![allow(clippy::unwrap_used, reason = "tests")]

mod conditions;
mod documents;
mod explanations;
mod grammar;
mod logic;
mod notations;

use drydock_policy::{Decision, Policy, RolePolicies};
use serde_json::{Value, json};

const QUEUE: &str = "arn:aws:sqs:eu-west-1:123456789012:jobs";
const ROLE: &str = "arn:aws:iam::123456789012:role/app";
const ROOT: &str = "arn:aws:iam::123456789012:root";

/// A statement that allows everything, except as `changes` say. A `null` removes an element.
fn statement(changes: &Value) -> Value {
    let mut statement = json!({ "Effect": "Allow", "Action": "*", "Resource": "*" });
    let elements = statement.as_object_mut().unwrap();
    elements.extend(changes.as_object().unwrap().clone());
    elements.retain(|_, value| !value.is_null());
    statement
}

/// A document with one such statement, or with several for a list of changes.
fn document(changes: &Value) -> String {
    let statements = changes.as_array().map_or_else(|| statement(changes), |all| all.iter().map(statement).collect());
    json!({ "Version": "2012-10-17", "Statement": statements }).to_string()
}

fn policy(changes: &Value) -> Policy {
    Policy::parse("the policy", &document(changes))
}

fn role() -> RolePolicies {
    RolePolicies {
        arn: ROLE.to_owned(),
        name: "app".to_owned(),
        account: "123456789012".to_owned(),
        tags: [("team".to_owned(), "shop".to_owned())].into(),
        ..RolePolicies::default()
    }
}

fn summary(decision: &Decision) -> String {
    match decision {
        Decision::Allowed => "yes".to_owned(),
        Decision::Undecided(_) => "maybe".to_owned(),
        Decision::Denied(refusal) if refusal.statement.is_some() => format!("deny {:?}", refusal.layer),
        Decision::Denied(refusal) => format!("no {:?}", refusal.layer),
    }
}
