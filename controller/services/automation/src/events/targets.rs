//! The targets of rules and schedules: their checks, and the request that invokes each kind.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::Aws;
use drydock_kit::Scope;
use drydock_kit::table::Members;
use drydock_kit::table::rows::{set, some};
use drydock_policy::Arn;
use serde_json::{Value, json};

use super::input;
use super::invocation::Cause;
use crate::resource::{Fields as _, Flaw, first_problem};

/// The kinds of targets that Drydock invokes.
pub(crate) enum Kind<'a> {
    Task,
    Queue(&'a str),
    Topic,
    LogGroup(&'a str),
    Bus(&'a str),
    Function,
    StateMachine,
    Stream,
    DeliveryStream(&'a str),
    Pipeline(&'a str),
    /// Scheduler's universal target: a service's package and an operation.
    Any(&'a str, String),
}

impl<'a> Kind<'a> {
    /// The IAM action of a target that can get an event within the event's entry.
    pub(super) const fn immediate_action(&self) -> Option<&'static str> {
        match self {
            Self::Queue(_) => Some("sqs:SendMessage"),
            Self::Topic => Some("sns:Publish"),
            Self::Bus(_) => Some("events:PutEvents"),
            Self::Function => Some("lambda:InvokeFunction"),
            Self::Stream => Some("kinesis:PutRecord"),
            Self::DeliveryStream(_) => Some("firehose:PutRecord"),
            Self::Pipeline(_) | Self::Task | Self::LogGroup(_) | Self::StateMachine | Self::Any(..) => None,
        }
    }

    /// Whether the entries of released schemas invoke such a target.
    pub(super) const fn is_released(&self) -> bool {
        !matches!(self, Self::Stream | Self::DeliveryStream(_) | Self::Pipeline(_))
    }

    /// Returns `None` for a target of another kind, region or account.
    pub(crate) fn of(arn: &'a str, scope: &Scope) -> Option<Self> {
        let arn = Arn::parse(arn)?;
        if let Some((service, action)) = arn.resource.strip_prefix("aws-sdk:").and_then(|rest| rest.split_once(':')) {
            let package = match service {
                "applicationautoscaling" => "application-autoscaling",
                "cloudwatchlogs" => "logs",
                "eventbridge" | "cloudwatchevents" => "events",
                "sfn" => "stepfunctions",
                other => other,
            };
            return action.split_at_checked(1).map(|(first, rest)| Self::Any(package, first.to_uppercase() + rest));
        }
        match arn.service {
            _ if Scope::of(&arn) != *scope => None,
            "ecs" => Some(Self::Task),
            "sqs" => Some(Self::Queue(arn.resource)),
            "sns" => Some(Self::Topic),
            "lambda" => Some(Self::Function),
            "states" => Some(Self::StateMachine),
            "kinesis" => Some(Self::Stream),
            "firehose" => arn.resource.strip_prefix("deliverystream/").map(Self::DeliveryStream),
            "codepipeline" => Some(Self::Pipeline(arn.resource)),
            "logs" => arn.resource.strip_prefix("log-group:").map(|name| Self::LogGroup(name.trim_end_matches(":*"))),
            "events" => arn.resource.strip_prefix("event-bus/").map(Self::Bus),
            _ => None,
        }
    }
}

/// The checks that rules and schedules share.
pub(crate) fn check(target: &Value) -> Result<(), Flaw> {
    let arn = Arn::parse(target.text("Arn"))
        .ok_or_else(|| Flaw::new(Aws, "Parameter Arn is not valid. Reason: Provided Arn is not in correct format."))?;
    let (ecs, retries) = (&target["EcsParameters"], &target["RetryPolicy"]);
    let is_outside = |fields: &Value, name, min, max| {
        fields.has(name) && !fields.count(name).is_some_and(|count| (min..=max).contains(&count))
    };
    let is_public = ecs["NetworkConfiguration"]["awsvpcConfiguration"]["AssignPublicIp"] == "ENABLED";
    let is_fifo = arn.service == "sqs" && arn.resource.ends_with(".fifo");
    first_problem(&[
        (arn.service == "ecs" && ecs.is_null(), Aws, "Parameter(s) EcsParameters must be specified for the target."),
        (
            is_public && ecs["LaunchType"] == "EC2",
            Aws,
            "Parameter AssignPublicIp for the target is not supported when launch type is EC2",
        ),
        (is_outside(ecs, "TaskCount", 1, 10), Aws, "Parameter TaskCount must be from 1 to 10."),
        (
            is_fifo && !target["SqsParameters"].has("MessageGroupId"),
            Aws,
            "Parameter(s) SqsParameters must be specified for a FIFO queue.",
        ),
        (
            is_outside(retries, "MaximumRetryAttempts", 0, 185),
            Aws,
            "Parameter MaximumRetryAttempts must be from 0 to 185.",
        ),
        (
            is_outside(retries, "MaximumEventAgeInSeconds", 60, 86_400),
            Aws,
            "Parameter MaximumEventAgeInSeconds must be from 60 to 86400.",
        ),
    ])
}

pub(super) fn check_of_rule(target: &Value) -> Result<(), Flaw> {
    first_problem(&[
        (
            !super::is_name(target.text("Id"), 64),
            Aws,
            "Parameter Id must have 1 to 64 letters, digits, dots, hyphens or underscores.",
        ),
        (target.text("Arn").contains(":aws-sdk:"), Aws, "Only schedules can have universal targets."),
    ])?;
    check(target).and_then(|()| input::check(target))
}

/// Scheduler spells all fields in PascalCase, unlike some services.
pub(super) fn in_spelling_of(service: &str, request: Value) -> Value {
    match service {
        "ecs" | "ecr" | "logs" | "codedeploy" | "stepfunctions" => in_ecs_spelling(request),
        "rds" => set(request).into_iter().map(|(name, field)| (name.replace("Db", "DB"), field)).collect(),
        _ => request,
    }
}

/// Gives the names of all fields the lower-case first letter that ECS uses.
fn in_ecs_spelling(value: Value) -> Value {
    let respelled = |name: &str| match name {
        "EnableEcsManagedTags" => "enableECSManagedTags".to_owned(),
        _ => name.split_at_checked(1).map_or_else(|| name.to_owned(), |(first, rest)| first.to_lowercase() + rest),
    };
    match value {
        Value::Object(fields) => {
            fields.into_iter().map(|(name, field)| (respelled(&name), in_ecs_spelling(field))).collect()
        }
        Value::Array(items) => items.into_iter().map(in_ecs_spelling).collect(),
        other => other,
    }
}

/// Replaces the strings that are paths with the event's values.
pub(super) fn with_paths(value: &Value, event: &Value) -> Value {
    match value {
        Value::Object(fields) => fields.iter().map(|(name, field)| (name, with_paths(field, event))).collect(),
        Value::Array(items) => items.iter().map(|item| with_paths(item, event)).collect(),
        Value::String(path) if path.starts_with("$.") => input::at_path(event, path).unwrap_or_default().into_owned(),
        other => other.clone(),
    }
}

/// The `startedBy` of the tasks that a rule or a schedule starts.
pub(super) fn started_by(cause: Cause<'_>) -> String {
    let kind = if cause.is_schedule() { "chronos-schedule" } else { "events-rule" };
    format!("{:.36}", format!("{kind}/{}", super::last(cause.arn).replace('.', "-")))
}

/// The request of RunTask for an invocation.
pub(super) fn run_task(target: &Value, cause: Cause<'_>, input: &str, event: &Value) -> Result<Value, String> {
    let input = serde_json::from_str(input).map_err(|error| format!("The input of the task isn't JSON: {error}."))?;
    let mut request = task_request(target.text("Arn"), &target["EcsParameters"], input, Some(event));
    request.insert("startedBy".to_owned(), started_by(cause).into());
    Ok(request.into())
}

/// The fields of RunTask for a target's `EcsParameters`. The input is the task's overrides, as far as it has their fields. Without an
/// event, paths such as `$.detail.subnet` stay in the request.
#[must_use]
pub fn task_request(cluster: &str, parameters: &Value, input: Value, event: Option<&Value>) -> Members {
    let filled = |value: &Value| in_ecs_spelling(event.map_or_else(|| value.clone(), |event| with_paths(value, event)));
    let names = ["containerOverrides", "cpu", "memory", "taskRoleArn", "executionRoleArn", "ephemeralStorage"];
    let overrides = some(&set(in_ecs_spelling(input)), &names);
    let mut request = set(filled(parameters));
    // Scheduler has each tag as a map, either from the key to the value or with the fields `key` and `value`.
    let tags = parameters.list("Tags").iter().flat_map(|tag| match tag.has("key") || tag.has("Key") {
        true => vec![filled(tag)],
        false => set(tag.clone()).into_iter().map(|(key, value)| json!({ "key": key, "value": value })).collect(),
    });
    let own = json!({
        "cluster": cluster, "taskDefinition": request.remove("taskDefinitionArn"), "count": request.remove("taskCount").unwrap_or(json!(1)),
        "overrides": (!overrides.is_empty()).then_some(overrides), "tags": tags.collect::<Value>(),
    });
    request.extend(set(own));
    request.retain(|_, value| value != "" && value.as_array().is_none_or(|items| !items.is_empty()));
    request
}

/// The request of PutLogEvents. A transformed input has the fields `timestamp` and `message`.
pub(super) fn put_log_events(target: &Value, cause: Cause<'_>, group: &str, input: &str) -> Value {
    let parsed: Value =
        target.get("InputTransformer").and_then(|_| serde_json::from_str(input).ok()).unwrap_or_default();
    let event = json!({ "timestamp": cause.at, "message": parsed["message"].as_str().unwrap_or(input) });
    json!({ "logGroupName": group, "logStreamName": super::last(cause.arn), "logEvents": [event] })
}

/// The request of Kinesis's PutRecord. A schedule names the partition key, and a rule names a path to it or uses the event's id.
pub(super) fn put_into_stream(target: &Value, cause: Cause<'_>, input: &str, event: &Value) -> Value {
    let parameters = &target["KinesisParameters"];
    let in_event = input::at_path(event, parameters.text("PartitionKeyPath"));
    let key = parameters.get("PartitionKey").or(in_event.as_deref()).or(event.get("id"));
    let key = key.map_or_else(|| cause.at.to_string(), drydock_kit::resources::text);
    json!({ "StreamARN": target["Arn"], "PartitionKey": key, "Data": STANDARD.encode(input) })
}

/// The request of Firehose's PutRecord.
pub(super) fn put_into_delivery_stream(name: &str, input: &str) -> Value {
    json!({ "DeliveryStreamName": name, "Record": { "Data": STANDARD.encode(input) } })
}

/// The request of StartPipelineExecution. The input may set the execution's variables and revisions.
pub(super) fn start_pipeline(name: &str, input: &str) -> Value {
    let mut request =
        serde_json::from_str(input).map(|fields| some(&fields, &["variables", "sourceRevisions"])).unwrap_or_default();
    request.insert("name".to_owned(), name.into());
    request.into()
}
