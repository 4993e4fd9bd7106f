//! SQS. This file declares the table of queues and operations. The messages are documents of their own (see [`store`]).

mod attributes;
pub(crate) mod metrics;
pub(crate) mod moves;
mod overview;
mod queues;
mod receipts;
mod receive;
pub(crate) mod refusals;
pub(crate) mod send;
pub(crate) mod shares;
pub(crate) mod store;
pub(crate) mod sweeper;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::table::{By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging};
use drydock_kit::{AwsError, Protocol, refused};
pub use receive::{Availability, Receive};
use serde_json::{Value, json};

use crate::parts;

const QUEUE: &str = "queue";
/// Characters of a queue's name.
const NAME_CHARS_MAX: usize = 80;

pub(crate) static TABLE: Table = Table {
    name: "sqs",
    title: "SQS",
    endpoint: Endpoint::new(&[Protocol::Json10, Protocol::Query], "sqs", "AmazonSQS."),
    kinds: &[Kind {
        name: QUEUE,
        key: &["QueueUrl|QueueName"],
        // Whichever host it names: some clients put another there.
        canonical: |_, name| name.rsplit('/').next().unwrap_or_default().to_owned(),
        made: r#"{
            "QueueUrl": "https://sqs.{region}.amazonaws.com/{account}/{QueueName}",
            "Attributes": {
                "QueueArn": "arn:{partition}:sqs:{region}:{account}:{QueueName}",
                "CreatedTimestamp": "{seconds}",
                "ApproximateNumberOfMessages": "0",
                "ApproximateNumberOfMessagesDelayed": "0",
                "ApproximateNumberOfMessagesNotVisible": "0"
            }
        }"#,
        defaults: r#"{
            "Attributes": {
                "DelaySeconds": "0",
                "MaximumMessageSize": "262144",
                "MessageRetentionPeriod": "345600",
                "ReceiveMessageWaitTimeSeconds": "0",
                "VisibilityTimeout": "30"
            }
        }"#,
        changed: r#"{ "Attributes": { "LastModifiedTimestamp": "{seconds}" } }"#,
        maps: &["Attributes"],
        completed: checked,
        missing: ("QueueDoesNotExist", "The specified queue does not exist."),
        exists: (
            "QueueNameExists",
            "A queue already exists with the same name and a different value for at least one attribute",
        ),
        acts: true,
        promises: "see [queues and topics](../services/messaging.md); encryption is only stored",
        ..Kind::PLAIN
    }],
    operations: &[
        Operation::new("CreateQueue", Does::Apply(queues::create), QUEUE, URL)
            .formerly(Some(Does::Ensure))
            .on_leader(refusals::screen_creation)
            .prepared(attributes::check),
        Operation::new("GetQueueUrl", Does::Get, QUEUE, URL),
        Operation::new("GetQueueAttributes", Does::Answer(queues::attributes), QUEUE, "{}")
            .only("AttributeNames", "Attributes")
            .omitting(&["Attributes"]),
        Operation::new("SetQueueAttributes", Does::Change, QUEUE, "{}")
            .on_leader(refusals::screen_change)
            .prepared(attributes::check),
        Operation::new("DeleteQueue", Does::Apply(queues::delete), QUEUE, "{}").formerly(Some(Does::Delete)),
        Operation::new("ListQueues", Does::List, QUEUE, r#"{ "QueueUrls": ["{QueueUrl}"] }"#)
            .by(&[By::Begins("QueueNamePrefix", "QueueName")])
            .omitting(&["QueueUrls"]),
        Operation::added("PurgeQueue", Does::Apply(queues::purge), QUEUE, "{}"),
        Operation::added("SendMessage", Does::Apply(send::one), QUEUE, "{}"),
        Operation::added("SendMessageBatch", Does::Apply(send::batch), QUEUE, "{}").omitting(RESULTS),
        Operation::added("ReceiveMessage", Does::Apply(receive::receive), QUEUE, "{}"),
        Operation::added("DeleteMessage", Does::Apply(receipts::delete), QUEUE, "{}"),
        Operation::added("DeleteMessageBatch", Does::Apply(receipts::delete_batch), QUEUE, "{}").omitting(RESULTS),
        Operation::added("ChangeMessageVisibility", Does::Apply(receipts::change), QUEUE, "{}"),
        Operation::added("ChangeMessageVisibilityBatch", Does::Apply(receipts::change_batch), QUEUE, "{}")
            .omitting(RESULTS),
        Operation::added("StartMessageMoveTask", Does::Apply(moves::start), QUEUE, "{}"),
        Operation::added("CancelMessageMoveTask", Does::Apply(moves::cancel), QUEUE, "{}")
            .on_leader(moves::screen_handle),
        Operation::added("AddPermission", Does::Apply(queues::add_permission), QUEUE, "{}")
            .on_leader(refusals::screen_permission),
        Operation::added("RemovePermission", Does::Apply(queues::remove_permission), QUEUE, "{}"),
        Operation::new("ListMessageMoveTasks", Does::Answer(moves::list), QUEUE, "{}"),
        Operation::new("ListDeadLetterSourceQueues", Does::Answer(queues::list_sources), QUEUE, "{}"),
        Operation::added(moves::STEP, Does::Apply(moves::step), QUEUE, "{}").internal(),
        Operation::added(sweeper::SWEEP, Does::Apply(sweeper::sweep), QUEUE, "{}").internal(),
        Operation::added(parts::ASSEMBLE, Does::Apply(parts::assemble), QUEUE, "{}").internal(),
        Operation::added(parts::DISCARD, Does::Apply(parts::discard), QUEUE, "{}").internal(),
        Operation::new("ListQueueTags", Does::ListTags, QUEUE, r#"{ "Tags": "{tags}" }"#).omitting(&["Tags"]),
        Operation::new("TagQueue", Does::Tag, QUEUE, "{}"),
        Operation::new("UntagQueue", Does::Untag, QUEUE, "{}"),
    ],
    tagging: Tagging { arn: "", pair: None, keys: "TagKeys", missing: ("QueueDoesNotExist", "") },
    pages: Pages { size: "MaxResults", from: "NextToken", next: "NextToken" },
    invalid: "InvalidParameterValueException",
    limit: "OverLimit",
};

const RESULTS: &[&str] = &["Failed"];
const URL: &str = r#"{ "QueueUrl": "{QueueUrl}" }"#;

fn invalid(origin: Origin, text: impl Into<String>) -> AwsError {
    refused(origin, TABLE.invalid, text)
}

fn invalid_value(name: &str, value: &str, reason: &str) -> AwsError {
    invalid(Aws, format!("Value {value:.256} for parameter {name} is invalid. Reason: {reason}."))
}

fn missing_parameter(name: &str) -> AwsError {
    refused(Aws, "MissingRequiredParameterException", format!("The request must contain the parameter {name}."))
}

/// An optional parameter that is a number from `min` to `max`.
fn number_within(given: &Members, name: &str, min: u64, max: u64) -> Result<Option<u64>, AwsError> {
    let Some(value) = given.get(name) else { return Ok(None) };
    match value.as_u64().filter(|number| (min..=max).contains(number)) {
        None => Err(invalid_value(name, &value.to_string(), &format!("Must be between {min} and {max}, if provided"))),
        number => Ok(number),
    }
}

/// A FIFO queue says so in its name, and has defaults of its own. Messages are encrypted by SQS's own key unless there is another.
fn checked(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let name = members.get("QueueName").and_then(Value::as_str).unwrap_or_default().to_owned();
    let (plain, is_fifo) = name.strip_suffix(".fifo").map_or((&*name, false), |plain| (plain, true));
    let is_one = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
    if plain.is_empty() || name.len() > NAME_CHARS_MAX || !plain.chars().all(is_one) {
        let text = "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length";
        return Err(records.invalid(Aws, text));
    }
    let Some(Value::Object(attributes)) = members.get_mut("Attributes") else { return Ok(()) };
    let has_key = attributes.contains_key("KmsMasterKeyId");
    let own = if has_key { "KmsDataKeyReusePeriodSeconds" } else { "SqsManagedSseEnabled" };
    attributes
        .entry(own)
        .or_insert_with(|| json!(if has_key { attributes::KEY_REUSE_DEFAULT.to_string() } else { true.to_string() }));
    if attributes.get("FifoQueue").is_some_and(|fifo| fifo == "true") != is_fifo {
        return Err(
            records.invalid(Aws, "The name of a FIFO queue can only end with .fifo, and no other queue's does.")
        );
    }
    if is_fifo {
        for (name, value) in [
            ("ContentBasedDeduplication", "false"),
            ("DeduplicationScope", "queue"),
            ("FifoThroughputLimit", "perQueue"),
        ] {
            attributes.entry(name).or_insert_with(|| json!(value));
        }
    }
    Ok(())
}
