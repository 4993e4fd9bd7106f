//! SQS: queues with their attributes. They take no messages.

use drydock_kit::table::{By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging};
use drydock_kit::{AwsError, Protocol};
use serde_json::{Value, json};

const QUEUE: &str = "queue";
/// Characters of a queue's name.
const NAME_CHARS_MAX: usize = 80;

pub(super) const TABLE: Table = Table {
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
        promises: "no message goes in or comes out",
        ..Kind::PLAIN
    }],
    operations: &[
        Operation::new("CreateQueue", Does::Ensure, QUEUE, URL),
        Operation::new("GetQueueUrl", Does::Get, QUEUE, URL),
        Operation::new("GetQueueAttributes", Does::Get, QUEUE, r#"{ "Attributes": "{Attributes}" }"#)
            .only("AttributeNames", "Attributes"),
        Operation::new("SetQueueAttributes", Does::Change, QUEUE, "{}"),
        Operation::new("DeleteQueue", Does::Delete, QUEUE, "{}"),
        Operation::new("ListQueues", Does::List, QUEUE, r#"{ "QueueUrls": ["{QueueUrl}"] }"#)
            .by(&[By::Begins("QueueNamePrefix", "QueueName")]),
        Operation::new("PurgeQueue", Does::Get, QUEUE, "{}"),
        Operation::new("ListQueueTags", Does::ListTags, QUEUE, r#"{ "Tags": "{tags}" }"#),
        Operation::new("TagQueue", Does::Tag, QUEUE, "{}"),
        Operation::new("UntagQueue", Does::Untag, QUEUE, "{}"),
    ],
    tagging: Tagging { arn: "", pair: None, keys: "TagKeys", missing: ("QueueDoesNotExist", "") },
    pages: Pages { size: "MaxResults", from: "NextToken", next: "NextToken" },
    invalid: "InvalidParameterValueException",
    limit: "OverLimit",
};

const URL: &str = r#"{ "QueueUrl": "{QueueUrl}" }"#;

/// A FIFO queue says so in its name, and has defaults of its own. Messages are encrypted by SQS's own key unless there is another.
fn checked(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let name = members.get("QueueName").and_then(Value::as_str).unwrap_or_default().to_owned();
    let (plain, is_fifo) = name.strip_suffix(".fifo").map_or((&*name, false), |plain| (plain, true));
    let is_one = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
    if plain.is_empty() || name.len() > NAME_CHARS_MAX || !plain.chars().all(is_one) {
        let text = "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length";
        return Err(records.invalid(text));
    }
    let Some(Value::Object(attributes)) = members.get_mut("Attributes") else { return Ok(()) };
    let has_key = attributes.contains_key("KmsMasterKeyId");
    let own = if has_key { "KmsDataKeyReusePeriodSeconds" } else { "SqsManagedSseEnabled" };
    attributes.entry(own).or_insert_with(|| json!(if has_key { "300" } else { "true" }));
    if attributes.get("FifoQueue").is_some_and(|fifo| fifo == "true") != is_fifo {
        return Err(records.invalid("The name of a FIFO queue can only end with .fifo, and no other queue's does."));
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
