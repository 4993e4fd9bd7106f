//! Turns a page of log events into the calls that deliver them: AWS's gzipped JSON, for a function, Kinesis or Firehose.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::functions::{Invocation, PAYLOAD_BYTES_MAX};
use drydock_kit::table::{creator, typed};
use drydock_kit::{Actor, AwsError, Millis, Scope, State};
use drydock_model::requests::logs as requests;
use drydock_policy::Arn;
use drydock_proto::agent::LogEvent;
use md5::{Digest as _, Md5};
use serde::Deserialize;
use serde_json::{Value, json};

use super::checks::parse_pattern;
use super::{Reader, ReaderKind, SUBSCRIPTIONS, is_waiting, load};
use crate::proto::state::ActiveLogFilter;

/// Compressed bytes of a payload, so that it fits an asynchronous event as base64. Only a single event can exceed this.
const COMPRESSED_BYTES_MAX: usize = 180 * 1_024;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Definition {
    pub(super) log_group_name: String,
    pub(super) filter_name: String,
    pub(super) filter_pattern: String,
    pub(super) destination_arn: String,
    #[serde(default)]
    pub(super) role_arn: String,
    #[serde(default)]
    distribution: String,
}

/// The kinds of destinations that get events.
#[derive(Debug, PartialEq, Eq)]
pub enum Target {
    /// A Lambda function.
    Function,
    /// A Kinesis stream.
    Kinesis,
    /// The Firehose stream with this name.
    Firehose(String),
}

impl Target {
    pub(super) fn of(scope: &Scope, arn: &str) -> Option<Self> {
        let Arn { service, region, account, resource, .. } = Arn::parse(arn)?;
        match service {
            _ if region != scope.region || account != scope.account => None,
            "lambda" => Some(Self::Function),
            "kinesis" => Some(Self::Kinesis),
            "firehose" => Some(Self::Firehose(resource.strip_prefix("deliverystream/")?.to_owned())),
            _ => None,
        }
    }

    /// The package and the operation that take a payload.
    #[must_use]
    pub const fn operation(&self) -> (&'static str, &'static str) {
        match self {
            Self::Function => ("lambda", "Invoke"),
            Self::Kinesis => ("kinesis", "PutRecord"),
            Self::Firehose(_) => ("firehose", "PutRecord"),
        }
    }

    /// AWS's refusal of a filter whose destination is missing or denies access.
    #[must_use]
    pub fn failed_test(&self) -> AwsError {
        AwsError::invalid_parameter(
            Aws,
            match self {
                Self::Function => {
                    "Could not execute the lambda function. Make sure you have given CloudWatch Logs permission to execute your function."
                }
                Self::Kinesis => {
                    "Could not deliver test message to specified Kinesis stream. Check if the given kinesis stream is in ACTIVE state."
                }
                Self::Firehose(_) => {
                    "Could not deliver test message to specified Firehose stream. Check if the given Firehose stream is in ACTIVE state."
                }
            },
        )
    }
}

/// One call of [`Target::operation`].
pub struct Payload {
    /// The request, in AWS's JSON.
    pub request: Value,
    /// How many of the page's events it carries.
    pub events: usize,
}

/// A subscription filter whose pattern and destination work.
pub struct Subscription {
    definition: Definition,
    account: String,
    /// The filter's name in the state.
    pub key: String,
    /// The kind of its destination.
    pub target: Target,
    /// It gets the events that were ingested from this time on.
    pub since: Millis,
    /// For whom the deliveries are made. The source is the log group.
    pub actor: Actor,
}

impl Subscription {
    pub(super) fn new(scope: &Scope, definition: Definition) -> Result<Self, AwsError> {
        parse_pattern(&definition.filter_pattern)?;
        let unsupported = "Drydock delivers only to the functions, Kinesis streams and Firehose streams of the group's own region and account.";
        let target = Target::of(scope, &definition.destination_arn)
            .ok_or_else(|| AwsError::invalid_parameter(Gap, unsupported))?;
        let source = requests::arn(scope, &definition.log_group_name);
        Ok(Self {
            account: scope.account.clone(),
            key: format!("{SUBSCRIPTIONS}{}\0{}", definition.log_group_name, definition.filter_name),
            target,
            since: 0,
            actor: Actor { source, role: definition.role_arn.clone(), ..Actor::default() },
            definition,
        })
    }

    /// A reader's subscription, if it is active and works.
    #[must_use]
    pub fn find(state: &State, reader: &Reader) -> Option<Self> {
        let scope = &reader.scope;
        let ReaderKind::Subscription(name) = &reader.kind else { return None };
        let key = format!("{SUBSCRIPTIONS}{}\0{name}", reader.group);
        let mut subscription = Self::new(scope, typed(&load(state, scope, &key)?).ok()?).ok()?;
        subscription.since = state.document::<ActiveLogFilter>(scope, &key)?.since;
        subscription.actor.creator = creator(state, scope, &key);
        Some(subscription)
    }

    /// The subscription that a request of PutSubscriptionFilter asks for, if it would be active and work.
    #[must_use]
    pub fn requested(state: &State, scope: &Scope, request: &Value) -> Option<Self> {
        let subscription = Self::new(scope, Definition::deserialize(request).ok()?).ok()?;
        (!is_waiting(state, scope, &subscription.key)).then_some(subscription)
    }

    /// The filter's pattern.
    #[must_use]
    pub fn pattern(&self) -> &str {
        &self.definition.filter_pattern
    }

    /// The destination's ARN.
    #[must_use]
    pub fn destination(&self) -> &str {
        &self.definition.destination_arn
    }

    /// The start of a sentence about the filter.
    #[must_use]
    pub fn subject(&self) -> String {
        format!("The subscription filter {} of {}", self.definition.filter_name, self.actor.source)
    }

    /// The request with which AWS tests a stream when a filter is put. Consumers must skip it. Functions get none.
    #[must_use]
    pub fn control_message(&self, now: Millis) -> Option<Value> {
        let noun = match self.target {
            Target::Function => return None,
            Target::Kinesis => "Kinesis stream",
            Target::Firehose(_) => "Firehose",
        };
        let text = format!("CWL CONTROL MESSAGE: Checking health of destination {noun}.");
        let events = json!([{ "id": "", "timestamp": now, "message": text }]);
        Some(self.request(&compress("CONTROL_MESSAGE", ["CloudwatchLogs", "", ""], &[], &events), ""))
    }

    /// The calls for a page's events, in their order. Each has the events of one log stream.
    #[must_use]
    pub fn payloads(&self, events: &[LogEvent]) -> Vec<Payload> {
        let mut payloads = Vec::new();
        for of_stream in events.chunk_by(|one, other| one.stream == other.stream) {
            self.pack(of_stream, &mut payloads);
        }
        payloads
    }

    fn pack(&self, events: &[LogEvent], payloads: &mut Vec<Payload>) {
        let Some(first) = events.first() else { return };
        let render =
            |event: &LogEvent| json!({ "id": event.event_id, "timestamp": event.timestamp, "message": event.message });
        let origin = [self.account.as_str(), &self.definition.log_group_name, &first.stream];
        let data =
            compress("DATA_MESSAGE", origin, &[&self.definition.filter_name], &events.iter().map(render).collect());
        if data.len() > COMPRESSED_BYTES_MAX && events.len() > 1 {
            let (earlier, later) = events.split_at(events.len() / 2);
            self.pack(earlier, payloads);
            return self.pack(later, payloads);
        }
        let partition = if self.definition.distribution == "Random" { &first.event_id } else { &first.stream };
        payloads.push(Payload { request: self.request(&data, partition), events: events.len() });
    }

    fn request(&self, data: &[u8], partition: &str) -> Value {
        let data = STANDARD.encode(data);
        match &self.target {
            Target::Function => {
                let payload = json!({ "awslogs": { "data": data } }).to_string();
                // One huge line doesn't fit a stored event, so the leader waits for the function instead.
                let is_event = payload.len() <= PAYLOAD_BYTES_MAX;
                Invocation { function: self.destination().to_owned(), payload, is_event, ..Invocation::default() }
                    .request()
            }
            Target::Kinesis => {
                let key = hex::encode(Md5::digest(format!("{}:{partition}", self.actor.source)));
                json!({ "StreamARN": self.destination(), "PartitionKey": key, "Data": data })
            }
            Target::Firehose(name) => json!({ "DeliveryStreamName": name, "Record": { "Data": data } }),
        }
    }
}

/// The fields are in AWS's order, because consumers split concatenated payloads at `{"messageType"`.
fn compress(message_type: &str, origin: [&str; 3], filters: &[&str], events: &Value) -> Vec<u8> {
    let [owner, group, stream] = origin.map(Value::from);
    let head = format!(r#""messageType":"{message_type}","owner":{owner},"logGroup":{group},"logStream":{stream}"#);
    crate::gzip(format!(r#"{{{head},"subscriptionFilters":{},"logEvents":{events}}}"#, json!(filters)).as_bytes())
}
