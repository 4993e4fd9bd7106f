//! Custom resources. A step sends a request to a function or a topic, and waits until the provider puts its response to a URL.

use drydock_kit::resources::{ResourceType, Run, Step, Stop, entries, text};
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Members, template};
use drydock_kit::{Apply, ClockShift, Document, Millis, Next, Query, Timed};
use serde_json::{Value, json};

use crate::proto::state::CustomRequest;
use crate::{PACKAGE, invalid};

pub(crate) const GENERIC: &str = "AWS::CloudFormation::CustomResource";
pub(crate) const TYPES: &[ResourceType] = &[ResourceType::new(GENERIC, put, delete)];
/// The start of the paths of ResponseURLs. The region and the token follow.
pub const RESPONSE_PATH: &str = "/_drydock/custom-resources";
/// The internal operation that stores a response. Its fields are `Token` and `Response`.
pub const RESPOND: &str = "RespondForCustomResource";
/// Bytes of a response. A larger response is refused.
pub const RESPONSE_BYTES_MAX: usize = 4_096;
pub(crate) const OPEN: &str = "OpenCustomRequest";
pub(crate) const CLOSE: &str = "CloseCustomRequest";
/// Where tasks reach the AWS port.
const ORIGIN: &str = "http://169.254.170.2:4566";
const TIMEOUT_SECONDS_MAX: u64 = 3_600;
/// A request is kept for this long, which is enough for the two requests of one step.
const KEPT_MS: Millis = 3 * TIMEOUT_SECONDS_MAX * 1_000;

impl Document for CustomRequest {
    const KIND: &'static str = "cloudformation:custom-request";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.due(&mut self.expires_at);
    }
}

impl Timed for CustomRequest {
    fn next(&self, token: &str, query: &Query<'_>) -> Next {
        if query.now < self.expires_at {
            Next::At(self.expires_at)
        } else {
            Next::call(PACKAGE, CLOSE, json!({ "Token": token }))
        }
    }
}

#[allow(clippy::unnecessary_wraps, reason = "the signature of an operation")]
pub(crate) fn open(apply: &mut Apply<'_>, _: &Members) -> Answered {
    let token = apply.ids.hex32();
    apply.put_document(
        apply.scope,
        &token,
        &CustomRequest { expires_at: apply.now + KEPT_MS, response: String::new() },
    );
    Ok(set(json!({ "Token": token, "RequestId": apply.ids.uuid(), "OpenedAt": apply.now })))
}

#[allow(clippy::unnecessary_wraps, reason = "the signature of an operation")]
pub(crate) fn close(apply: &mut Apply<'_>, given: &Members) -> Answered {
    apply.remove_document::<CustomRequest>(apply.scope, template::text(given, "Token"));
    Ok(Members::new())
}

/// Only the first response counts.
pub(crate) fn respond(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (token, response) = (template::text(given, "Token"), template::text(given, "Response"));
    let mut request: CustomRequest = apply
        .state
        .document(apply.scope, token)
        .ok_or_else(|| invalid("No custom resource waits for this response."))?;
    if request.response.is_empty() {
        request.response = if response.is_empty() { "null" } else { response }.to_owned();
        apply.put_document(apply.scope, token, &request);
    }
    Ok(Members::new())
}

/// Providers get numbers and booleans as texts.
fn with_texts(value: &Value) -> Value {
    match value {
        Value::Object(fields) => fields.iter().map(|(name, field)| (name.clone(), with_texts(field))).collect(),
        Value::Array(items) => items.iter().map(with_texts).collect(),
        scalar => text(scalar).into(),
    }
}

/// Sends a request, and returns the response. The response is `null` if the provider of a deleted resource is gone.
fn exchange(run: &Run<'_>, kind: &str, properties: &Value) -> Step<Value> {
    let provider = text(&properties["ServiceToken"]);
    let seconds = Some(text(&properties["ServiceTimeout"])).filter(|given| !given.is_empty());
    let seconds = seconds.map_or(Some(TIMEOUT_SECONDS_MAX), |given| given.parse().ok());
    let seconds = seconds.filter(|seconds| (1..=TIMEOUT_SECONDS_MAX).contains(seconds));
    let seconds = seconds.ok_or_else(|| Stop::failed("ServiceTimeout must be a number from 1 to 3600."))?;
    let opened = run.call(&format!("{PACKAGE}:{OPEN}"), json!({ "RequestType": kind }))?;
    let token = text(&opened["Token"]);
    let request = Value::from(set(json!({
        "RequestType": kind, "ServiceToken": provider, "StackId": run.stack_id, "RequestId": opened["RequestId"],
        "ResponseURL": format!("{ORIGIN}{RESPONSE_PATH}/{}/{token}", run.query.scope.region),
        "ResourceType": run.type_name, "LogicalResourceId": run.logical_id, "ResourceProperties": with_texts(properties),
        "PhysicalResourceId": (kind != "Create").then(|| run.id()),
        "OldResourceProperties": (kind == "Update").then(|| with_texts(run.before)),
    })));
    let sent = match provider.split(':').nth(2) {
        Some("lambda") => run.call(
            "lambda:Invoke",
            json!({ "FunctionName": provider, "InvocationType": "Event", "Payload": request }),
        )?,
        Some("sns") => run.call("sns:Publish", json!({ "TopicArn": provider, "Message": request.to_string() }))?,
        _ => return Err(Stop::failed("ServiceToken must be the ARN of a function or a topic.")),
    };
    let stored = run.query.state.document::<CustomRequest>(run.query.scope, &token).unwrap_or_default().response;
    match stored.parse::<Value>() {
        _ if sent.is_null() => Ok(Value::Null),
        Ok(response) if matches!(response["Status"].as_str(), Some("SUCCESS" | "FAILED")) => Ok(response),
        _ if !stored.is_empty() => Err(Stop::failed("The response must be JSON whose Status is SUCCESS or FAILED.")),
        _ if run.query.now < opened["OpenedAt"].as_u64().unwrap_or(0) + seconds * 1_000 => {
            Err(Stop::Wait(format!("Waiting for a response from {provider}.")))
        }
        _ => Err(Stop::failed(
            "CloudFormation did not receive a response from your Custom Resource. Please check your logs for the request.",
        )),
    }
}

fn check_status(response: &Value) -> Step {
    if response["Status"] != "FAILED" {
        return Ok(());
    }
    let reason = text(&response["Reason"]);
    Err(Stop::failed(format!("Received response status [FAILED] from custom resource. Message returned: {reason}")))
}

fn put(run: &Run<'_>) -> Step {
    drop(run.request("*", Value::Null));
    if run.updated("ServiceToken") && run.before["ServiceToken"] != run.properties["ServiceToken"] {
        return Err(Stop::failed("Modifying service token is not allowed."));
    }
    let response = exchange(run, if run.is_new() { "Create" } else { "Update" }, run.properties)?;
    let id = text(&response["PhysicalResourceId"]);
    if run.is_new() {
        // As on AWS, a creation that has failed gets a request to delete.
        run.created(id.clone(), "");
    }
    check_status(&response)?;
    if id.is_empty() {
        return Err(Stop::failed("Invalid PhysicalResourceId"));
    }
    if id != run.id() {
        match exchange(run, "Delete", run.before).and_then(|response| check_status(&response)) {
            Err(Stop::Failed(why)) => run.remark(format!("The replaced resource wasn't deleted. {}", why.message)),
            other => other?,
        }
        run.created(id, "");
    }
    run.report.borrow_mut().attributes =
        entries(&response["Data"]).map(|(name, value)| (name.clone(), value.clone())).collect();
    Ok(())
}

fn delete(run: &Run<'_>) -> Step {
    check_status(&exchange(run, "Delete", run.properties)?)
}
