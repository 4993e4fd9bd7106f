//! The attributes of a queue: their rules and their meaning. Earlier releases stored attributes unchecked, so a stored value that is
//! invalid counts as the default.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::table::rows::text;
use drydock_kit::table::template::texts;
use drydock_kit::table::{Members, Records};
use drydock_kit::{AwsError, Millis, SCHEMA_KEPT_DATA, refused};
use drydock_model::arn::partition;
use serde_json::Value;

use super::invalid_value;
use super::store::Queue;
use crate::payload::BYTES_MAX;
use crate::proto::state::QueuedMessage;

/// An attribute that is a number.
pub(super) struct Setting {
    pub(super) name: &'static str,
    min: u64,
    pub(super) max: u64,
}

pub(super) const DELAY: Setting = Setting { name: "DelaySeconds", min: 0, max: 900 };
pub(super) const SIZE: Setting = Setting { name: "MaximumMessageSize", min: 1_024, max: BYTES_MAX };
pub(super) const WAIT: Setting = Setting { name: "ReceiveMessageWaitTimeSeconds", min: 0, max: 20 };
pub(super) const VISIBILITY: Setting = Setting { name: "VisibilityTimeout", min: 0, max: 43_200 };
const RETENTION: Setting = Setting { name: "MessageRetentionPeriod", min: 60, max: 1_209_600 };
const KEY_REUSE: Setting = Setting { name: "KmsDataKeyReusePeriodSeconds", min: 60, max: 86_400 };

/// The reuse period of a queue that has a KMS key, in seconds.
pub(super) const KEY_REUSE_DEFAULT: u64 = 300;
/// A longer value is refused. Every operation on a message reads its queue's attributes.
const VALUE_BYTES_MAX: usize = 20 * 1_024;
const RECEIVE_COUNT_MAX: u64 = 1_000;
const ALLOWED_SOURCES_MAX: usize = 10;

impl Setting {
    /// The default that the table declares. A new queue has the largest size, although the table must keep that of the first releases.
    fn fallback(&self) -> u64 {
        let declared = super::TABLE.kind(super::QUEUE).constant("Attributes").filter(|_| self.name != SIZE.name);
        declared.and_then(|attributes| self.parse(attributes[self.name].as_str()?)).unwrap_or(self.max)
    }

    fn parse(&self, text: &str) -> Option<u64> {
        text.parse().ok().filter(|number| (self.min..=self.max).contains(number))
    }
}

/// A RedrivePolicy.
pub(super) struct Redrive {
    pub(super) target_arn: String,
    pub(super) receive_count: u64,
}

impl Redrive {
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        let policy: Value = serde_json::from_str(text).map_err(|_| "Redrive policy is not a valid JSON map")?;
        let target = policy["deadLetterTargetArn"].as_str();
        let target = target.ok_or("Redrive policy does not contain mandatory attribute: deadLetterTargetArn")?;
        let count = &policy["maxReceiveCount"];
        let count = count.as_u64().or_else(|| count.as_str()?.parse().ok());
        let count = count.filter(|count| (1..=RECEIVE_COUNT_MAX).contains(count));
        let receive_count = count.ok_or("Valid values for maxReceiveCount are from 1 to 1000, both inclusive")?;
        Ok(Self { target_arn: target.to_owned(), receive_count })
    }
}

impl Queue<'_> {
    pub(super) fn attribute(&self, name: &str) -> &str {
        text(&self.attributes, name)
    }

    pub(super) fn arn(&self) -> &str {
        self.attribute("QueueArn")
    }

    pub(crate) fn is_fifo(&self) -> bool {
        self.name.ends_with(".fifo")
    }

    pub(super) fn setting(&self, setting: &Setting) -> u64 {
        setting.parse(self.attribute(setting.name)).unwrap_or_else(|| setting.fallback())
    }

    /// The steady time at which a message's retention period ends.
    pub(super) fn expiry(&self, message: &QueuedMessage) -> Millis {
        message.retained_since + self.setting(&RETENTION) * 1_000
    }
}

/// Whether a RedriveAllowPolicy allows a source queue, or `None` if the text isn't such a policy.
fn allows(policy: &str, source_arn: &str) -> Option<bool> {
    let policy: Value = serde_json::from_str(policy).ok()?;
    let sources = texts(policy.get("sourceQueueArns"));
    match (policy["redrivePermission"].as_str()?, sources.len()) {
        ("allowAll", 0) => Some(true),
        ("denyAll", 0) => Some(false),
        ("byQueue", 1..=ALLOWED_SOURCES_MAX) => Some(sources.contains(&source_arn)),
        _ => None,
    }
}

/// Checks the attributes of CreateQueue and SetQueueAttributes. An empty value removes an attribute.
pub(super) fn check(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    crate::check_attributes_are_a_map(records, given)?;
    let queue = given.get("QueueUrl").or(given.get("QueueName")).and_then(Value::as_str);
    let queue = queue.and_then(|url| url.rsplit('/').next()).unwrap_or_default();
    let is_fifo = queue.ends_with(".fifo");
    for (name, value) in given.get("Attributes").and_then(Value::as_object).into_iter().flatten() {
        let invalid = || refused(Aws, "InvalidAttributeValue", format!("Invalid value for the parameter {name:.256}."));
        let unknown = || refused(Gap, "InvalidAttributeName", format!("Unknown Attribute {name:.256}."));
        let value = value.as_str().filter(|value| value.len() <= VALUE_BYTES_MAX).ok_or_else(invalid)?;
        let is_boolean = ["true", "false"].iter().any(|word| value.eq_ignore_ascii_case(word));
        let is_valid = match name.as_str() {
            "KmsMasterKeyId" => true,
            "Policy" => serde_json::from_str::<Members>(value).is_ok(),
            "FifoQueue" | "SqsManagedSseEnabled" => is_boolean,
            "ContentBasedDeduplication" if is_fifo || value == "false" => is_boolean,
            "DeduplicationScope" if is_fifo => matches!(value, "queue" | "messageGroup"),
            "FifoThroughputLimit" if is_fifo => matches!(value, "perQueue" | "perMessageGroupId"),
            "RedriveAllowPolicy" => allows(value, "").is_some(),
            "RedrivePolicy" if value.is_empty() => true,
            "RedrivePolicy" => {
                check_redrive(records, queue, value).map_err(|reason| invalid_value(name, value, reason))?;
                true
            }
            _ => {
                let mut settings = [DELAY, SIZE, WAIT, VISIBILITY, RETENTION, KEY_REUSE].into_iter();
                settings.find(|setting| setting.name == name).ok_or_else(unknown)?.parse(value).is_some()
            }
        };
        if !is_valid && !value.is_empty() {
            return Err(invalid());
        }
    }
    // AWS takes Python's `True`.
    for name in ["FifoQueue", "SqsManagedSseEnabled", "ContentBasedDeduplication"] {
        if let Some(Value::String(value)) = given.get_mut("Attributes").and_then(|all| all.get_mut(name)) {
            value.make_ascii_lowercase();
        }
    }
    if records.state.schema() >= SCHEMA_KEPT_DATA
        && given.contains_key("QueueUrl")
        && let Some(Value::Object(changes)) = given.get_mut("Attributes")
    {
        follow_key(changes);
    }
    Ok(())
}

/// A KMS key replaces SQS's own encryption, and the default reuse period ends with the key.
fn follow_key(changes: &mut Members) {
    match changes.get("KmsMasterKeyId").and_then(Value::as_str) {
        Some("") if KEY_REUSE.parse(text(changes, KEY_REUSE.name)) == Some(KEY_REUSE_DEFAULT) => {
            changes.insert(KEY_REUSE.name.to_owned(), "".into());
        }
        Some("") | None => {}
        Some(_) => {
            changes.entry("SqsManagedSseEnabled").or_insert_with(|| "false".into());
        }
    }
}

fn check_redrive(records: &Records<'_>, source: &str, policy: &str) -> Result<(), &'static str> {
    let (scope, redrive) = (records.scope, Redrive::parse(policy)?);
    let target = Queue::with_arn(records.state, scope, records.now, &redrive.target_arn);
    let target = target.ok_or("Dead letter target does not exist")?;
    let source_arn = format!("arn:{}:sqs:{}:{}:{source}", partition(&scope.region), scope.region, scope.account);
    if target.name == source && records.state.schema() < SCHEMA_KEPT_DATA {
        Err("A queue can't be its own dead-letter queue")
    } else if target.is_fifo() != source.ends_with(".fifo") {
        Err("Dead-letter queue must be same type of queue as the source")
    } else if allows(target.attribute("RedriveAllowPolicy"), &source_arn) == Some(false) {
        Err("The RedriveAllowPolicy of the dead-letter queue doesn't allow this queue")
    } else {
        Ok(())
    }
}
