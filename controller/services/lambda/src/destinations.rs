//! The settings for asynchronous invocations, and the destinations and dead-letter queues that get an event when it ends.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::functions::FunctionReply;
use drydock_kit::table::write_by_name;
use drydock_kit::{Apply, AwsError, Document, Query, Refusal, SCHEMA_KEPT_DATA, Scope, State, time_text, timestamp};
use drydock_policy::Arn;
use serde_json::{Value, json};

use crate::configuration::check_range;
use crate::names::{LATEST, Name};
use crate::proto::lambda::{
    DeleteFunctionEventInvokeConfigRequest, DeleteFunctionEventInvokeConfigResponse, FunctionEventInvokeConfig,
    GetFunctionEventInvokeConfigRequest, ListFunctionEventInvokeConfigsRequest, ListFunctionEventInvokeConfigsResponse,
    PutFunctionEventInvokeConfigRequest, UpdateFunctionEventInvokeConfigRequest,
};
use crate::proto::state::LambdaEvent;
use crate::{events, invalid, not_found, versions};

/// The condition of an event whose function has succeeded.
pub(crate) const SUCCESS: &str = "Success";
/// Bytes of a destination's ARN. A longer ARN is refused.
pub(crate) const ARN_BYTES_MAX: usize = 350;
/// Bytes of a record for another function. Each record contains the previous one, so functions in a circle would let it grow forever.
const RECORD_BYTES_MAX: usize = 1_024 * 1_024;

/// Under NAME:QUALIFIER.
impl Document for FunctionEventInvokeConfig {
    const KIND: &'static str = "lambda:event-settings";
}

/// The settings of a function are those of `$LATEST`.
pub(crate) fn qualified(name: Name<'_>) -> Name<'_> {
    name.with(name.qualifier.unwrap_or(LATEST))
}

pub(crate) fn settings(state: &State, name: Name<'_>) -> FunctionEventInvokeConfig {
    find(state, name).unwrap_or_default()
}

fn find(state: &State, name: Name<'_>) -> Result<FunctionEventInvokeConfig, AwsError> {
    let name = qualified(name);
    let missing = || {
        not_found(
            Origin::missing(&name.arn()),
            format!("The function {} doesn't have an EventInvokeConfig", name.arn()),
        )
    };
    state.document(name.scope, &name.key()).ok_or_else(missing)
}

impl FunctionEventInvokeConfig {
    /// The ARNs for a success and for a failure. Each may be empty.
    pub(crate) fn destinations(&self) -> [String; 2] {
        let own = self.destination_config.clone().unwrap_or_default();
        [own.on_success.and_then(|one| one.destination), own.on_failure.and_then(|one| one.destination)]
            .map(Option::unwrap_or_default)
    }
}

/// The service and the resource of an ARN in this region and account.
fn local<'a>(scope: &Scope, arn: &'a str) -> Option<(&'a str, &'a str)> {
    let Arn { service, region, account, resource, .. } = Arn::parse(arn)?;
    (region == scope.region && account == scope.account).then_some((service, resource))
}

/// A bucket can be the destination of failures. A stream's mapping writes to it; for asynchronous invocations, the setting is only stored.
pub(crate) fn is_bucket(arn: &str) -> bool {
    arn.split(':').nth(2) == Some("s3")
}

fn store(
    apply: &mut Apply<'_>,
    name: Name<'_>,
    mut own: FunctionEventInvokeConfig,
) -> Result<FunctionEventInvokeConfig, AwsError> {
    name.version(apply.state)?;
    check_range("maximumRetryAttempts", own.maximum_retry_attempts(), &(0..=2))?;
    check_range("maximumEventAgeInSeconds", own.maximum_event_age_in_seconds.unwrap_or(60), &(60..=21_600))?;
    let [on_success, _] = own.destinations();
    for arn in own.destinations().iter().filter(|arn| !arn.is_empty()) {
        if *arn == name.arn() || *arn == qualified(name).arn() {
            return Err(invalid(Aws, "You can't specify the function as a destination for itself."));
        }
        let is_known = matches!(local(name.scope, arn), Some(("sqs" | "sns" | "lambda" | "events", _)))
            || (is_bucket(arn) && *arn != on_success && apply.schema >= SCHEMA_KEPT_DATA);
        if !is_known || arn.ends_with(".fifo") || arn.len() > ARN_BYTES_MAX {
            return Err(invalid(
                Gap,
                format!(
                    "The provided destination config {arn:.256} is invalid. Use a standard queue, a standard topic, a function or an \
                     event bus in the function's region."
                ),
            ));
        }
    }
    let destinations = own.destination_config.get_or_insert_default();
    destinations.on_success.get_or_insert_default();
    destinations.on_failure.get_or_insert_default();
    (own.function_arn, own.last_modified) = (Some(qualified(name).arn()), Some(timestamp(apply.now)));
    apply.put_document(name.scope, &qualified(name).key(), &own);
    Ok(own)
}

pub(crate) fn put_function_event_invoke_config(
    apply: &mut Apply<'_>,
    request: &PutFunctionEventInvokeConfigRequest,
) -> Result<FunctionEventInvokeConfig, AwsError> {
    let own = FunctionEventInvokeConfig {
        maximum_retry_attempts: request.maximum_retry_attempts,
        maximum_event_age_in_seconds: request.maximum_event_age_in_seconds,
        destination_config: request.destination_config.clone(),
        ..FunctionEventInvokeConfig::default()
    };
    store(apply, Name::parse(apply.scope, request.function_name(), request.qualifier.as_deref())?, own)
}

pub(crate) fn update_function_event_invoke_config(
    apply: &mut Apply<'_>,
    request: &UpdateFunctionEventInvokeConfigRequest,
) -> Result<FunctionEventInvokeConfig, AwsError> {
    let name = Name::parse(apply.scope, request.function_name(), request.qualifier.as_deref())?;
    let mut own = find(apply.state, name)?;
    own.maximum_retry_attempts = request.maximum_retry_attempts.or(own.maximum_retry_attempts);
    own.maximum_event_age_in_seconds = request.maximum_event_age_in_seconds.or(own.maximum_event_age_in_seconds);
    own.destination_config = request.destination_config.clone().or(own.destination_config);
    store(apply, name, own)
}

pub(crate) fn delete_function_event_invoke_config(
    apply: &mut Apply<'_>,
    request: &DeleteFunctionEventInvokeConfigRequest,
) -> Result<DeleteFunctionEventInvokeConfigResponse, AwsError> {
    let name = Name::parse(apply.scope, request.function_name(), request.qualifier.as_deref())?;
    find(apply.state, name)?;
    apply.remove_document::<FunctionEventInvokeConfig>(name.scope, &qualified(name).key());
    Ok(DeleteFunctionEventInvokeConfigResponse {})
}

pub(crate) fn get_function_event_invoke_config(
    query: &Query<'_>,
    request: &GetFunctionEventInvokeConfigRequest,
) -> Result<FunctionEventInvokeConfig, AwsError> {
    find(query.state, Name::parse(query.scope, request.function_name(), request.qualifier.as_deref())?)
}

pub(crate) fn list_function_event_invoke_configs(
    query: &Query<'_>,
    request: &ListFunctionEventInvokeConfigsRequest,
) -> Result<ListFunctionEventInvokeConfigsResponse, AwsError> {
    let name = Name::unqualified(query.scope, request.function_name())?;
    name.function(query.state)?;
    let all = query.state.documents::<FunctionEventInvokeConfig>(name.scope, &name.key());
    let (function_event_invoke_configs, next_marker) =
        versions::page(all, &name.key(), (request.marker.as_deref(), request.max_items), |own| {
            own.function_arn().to_owned()
        })?;
    Ok(ListFunctionEventInvokeConfigsResponse { function_event_invoke_configs, next_marker })
}

/// Sends an event that has ended to its destination and, after a failure, to the dead-letter queue.
///
/// # Errors
/// A sentence that says why the event was lost.
pub(crate) fn deliver(
    apply: &mut Apply<'_>,
    name: Name<'_>,
    event: &LambdaEvent,
    condition: &str,
    reply: &Result<FunctionReply, &Refusal>,
) -> Result<(), String> {
    let parsed = |bytes: &[u8]| serde_json::from_slice(bytes).unwrap_or(Value::Null);
    let (is_success, [on_success, on_failure]) = (condition == SUCCESS, settings(apply.state, name).destinations());
    let (destination, mut results) = (if is_success { on_success } else { on_failure }, Vec::new());
    if !destination.is_empty() {
        let mut record = json!({
            "version": "1.0", "timestamp": time_text(apply.now, "Z"), "requestPayload": parsed(event.payload.as_bytes()),
            "requestContext": {
                "requestId": event.request_id, "functionArn": qualified(name).arn(), "condition": condition,
                "approximateInvokeCount": event.failures + u32::from(is_success),
            },
        });
        if let Ok(reply) = reply {
            record["responseContext"] = json!({ "statusCode": 200, "executedVersion": reply.version });
            record["responsePayload"] = parsed(&reply.payload);
            if reply.is_error {
                record["responseContext"]["functionError"] = "Unhandled".into();
            }
        }
        record.sort_all_objects();
        let kind = format!("Lambda Function Invocation Result - {}", if is_success { SUCCESS } else { "Failure" });
        results.push(send(apply, &destination, &record.to_string(), &json!({}), [&kind, &event.function_arn]));
    }
    let dead_letters = name.version(apply.state).ok().and_then(|version| version.configuration?.dead_letter_config);
    if let Some(queue) = dead_letters.filter(|_| !is_success) {
        let message = match reply {
            Ok(reply) => parsed(&reply.payload)["errorMessage"].as_str().map(str::to_owned),
            Err(refusal) => Some(refusal.message.clone()),
        };
        let message = message.filter(|text| !text.is_empty()).unwrap_or_else(|| condition.to_owned());
        let attributes = json!({
            "RequestID": { "DataType": "String", "StringValue": event.request_id },
            "ErrorCode": { "DataType": "Number", "StringValue": if reply.is_ok() { "200" } else { "429" } },
            "ErrorMessage": { "DataType": "String", "StringValue": format!("{message:.1024}").replace(char::is_control, " ") },
        });
        results.push(send(apply, queue.target_arn(), &event.payload, &attributes, ["", ""]));
    }
    if results.is_empty() && !is_success {
        return Err(format!("The event ended with {condition}, and has no destination or dead-letter queue."));
    }
    results.into_iter().collect()
}

/// The last argument has the detail type and the resource of an event for a bus.
pub(crate) fn send(
    apply: &mut Apply<'_>,
    arn: &str,
    body: &str,
    attributes: &Value,
    [kind, own]: [&str; 2],
) -> Result<(), String> {
    let refused = |error: AwsError| format!("{arn} refused the event: {}", error.message);
    let (service, operation, request) = match local(apply.scope, arn) {
        Some(("lambda", _)) if body.len() > RECORD_BYTES_MAX => {
            return Err(format!("The event is too large for {arn}."));
        }
        Some(("lambda", _)) => return events::send(apply, arn, body).map_err(refused),
        Some(("sqs", queue)) => {
            ("sqs", "SendMessage", json!({ "QueueUrl": queue, "MessageBody": body, "MessageAttributes": attributes }))
        }
        Some(("sns", _)) => {
            ("sns", "Publish", json!({ "TopicArn": arn, "Message": body, "MessageAttributes": attributes }))
        }
        Some(("events", _)) => {
            let entry = json!({ "EventBusName": arn, "Source": "lambda", "DetailType": kind, "Resources": [arn, own], "Detail": body });
            ("events", "PutEvents", json!({ "Entries": [entry] }))
        }
        _ if is_bucket(arn) && apply.schema >= SCHEMA_KEPT_DATA => {
            return Err(format!("Drydock doesn't write events to {arn}."));
        }
        _ => return Err(format!("{arn} isn't in the function's region and account.")),
    };
    write_by_name(apply, service, operation, &request.to_string()).map(drop).map_err(refused)
}
