//! Topics: the rules of their names and attributes, and the attributes that are derived.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::rows::set;
use drydock_kit::table::template::text;
use drydock_kit::table::{self, Answered, Does, Members, Operation, Records};
use drydock_kit::{Apply, AwsError, Scope, State};
use serde_json::{Value, json};

use super::subscriptions::{self, Subscription};
use super::{TABLE, TOPIC, invalid, retries};
use crate::{is_arn_of, is_name, payload};

const NAME_CHARS_MAX: usize = 256;
const DEFAULT_MESSAGE_BYTES: u64 = 256 * 1_024;

/// A topic's record.
pub(super) struct Topic(Members);

impl Topic {
    pub(super) fn open(state: &State, scope: &Scope, arn: &str) -> Result<Self, AwsError> {
        if !is_arn_of("sns", arn) {
            return Err(invalid(Aws, "TopicArn"));
        }
        let records = Records::new(&TABLE, state, scope);
        let (_, _, record) = records
            .with_arn(arn)
            .map_err(|_| records.refused(Origin::missing(&arn), TABLE.kind(TOPIC).missing, &[]))?;
        Ok(Self(record.members))
    }

    pub(super) fn arn(&self) -> &str {
        text(&self.0, "TopicArn")
    }

    pub(super) fn attribute(&self, name: &str) -> &str {
        text(&self.0, &format!("Attributes.{name}"))
    }

    pub(super) fn is_fifo(&self) -> bool {
        self.attribute("FifoTopic").eq_ignore_ascii_case("true")
    }

    /// Bytes of a message, and of a batch.
    pub(super) fn bytes_max(&self) -> u64 {
        message_bytes(self.attribute("MaximumMessageSize")).unwrap_or(DEFAULT_MESSAGE_BYTES)
    }
}

fn message_bytes(value: &str) -> Option<u64> {
    value.parse().ok().filter(|bytes| (1_024..=payload::BYTES_MAX).contains(bytes))
}

/// Whether the name in a CreateTopic request fits the topic's type.
pub(super) fn has_valid_name(request: &Members) -> bool {
    let name = text(request, "Name");
    let is_fifo = text(request, "Attributes.FifoTopic").eq_ignore_ascii_case("true");
    let plain = if is_fifo { name.strip_suffix(".fifo") } else { Some(name) };
    name.len() <= NAME_CHARS_MAX && plain.is_some_and(|plain| is_name(plain, NAME_CHARS_MAX))
}

pub(super) fn check_new(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    crate::check_attributes_are_a_map(records, given)?;
    if !has_valid_name(given) {
        return Err(invalid(
            Aws,
            "Topic Name Reason: A name has 1 to 256 letters, digits, hyphens and underscores. It ends with .fifo if, and only \
             if, FifoTopic is true.",
        ));
    }
    let mut attributes = given.get("Attributes").and_then(Value::as_object).into_iter().flatten();
    attributes.try_for_each(|(name, value)| check_attribute(name, value.as_str().unwrap_or_default()))
}

pub(super) fn check_change(_: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    *given = table::rows::some(given, &["TopicArn", "Name", "AttributeName", "AttributeValue"]);
    match text(given, "AttributeName") {
        "FifoTopic" | "TopicArn" | "Owner" => Err(invalid(Gap, "AttributeName")),
        name => check_attribute(name, text(given, "AttributeValue")),
    }
}

/// The operations for data protection call the topic's ARN `ResourceArn`. An empty policy removes the protection.
pub(super) fn check_protection(_: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let policy = text(given, "DataProtectionPolicy");
    if !policy.is_empty() && !policy.parse::<Value>().is_ok_and(|policy| policy.is_object()) {
        return Err(invalid(Aws, "DataProtectionPolicy Reason: The policy must be a JSON object"));
    }
    let arn = given.remove("ResourceArn").ok_or_else(|| invalid(Aws, "ResourceArn"))?;
    given.insert("TopicArn".to_owned(), arn);
    Ok(())
}

fn check_attribute(name: &str, value: &str) -> Result<(), AwsError> {
    match name {
        _ if value.is_empty() => Ok(()),
        "DeliveryPolicy" => retries::check(value, retries::OF_TOPIC),
        "MaximumMessageSize" if message_bytes(value).is_none() => Err(invalid(Aws, name)),
        _ => Ok(()),
    }
}

pub(super) fn attributes(records: &Records<'_>, given: &Members) -> Answered {
    let topic = Topic(records.named(TABLE.kind(TOPIC), given)?.1.members);
    let all = Subscription::of_topic(records.state, records.scope, topic.arn());
    let pending = all.iter().filter(|subscription| subscription.is_pending()).count();
    let mut attributes = set(topic.0.get("Attributes").cloned().unwrap_or_default());
    attributes.extend(set(json!({
        "SubscriptionsConfirmed": (all.len() - pending).to_string(),
        "SubscriptionsPending": pending.to_string(),
        "EffectiveDeliveryPolicy": retries::effective(topic.attribute("DeliveryPolicy")).to_string(),
    })));
    if topic.is_fifo() {
        attributes.entry("ContentBasedDeduplication").or_insert_with(|| json!("false"));
    } else {
        attributes.remove("FifoTopic");
    }
    Ok(set(json!({ "Attributes": attributes })))
}

pub(super) fn delete(apply: &mut Apply<'_>, given: &Members) -> Answered {
    if let Ok((_, record)) = Records::new(&TABLE, apply.state, apply.scope).named(TABLE.kind(TOPIC), given) {
        let topic = Topic(record.members);
        for subscription in Subscription::of_topic(apply.state, apply.scope, topic.arn()) {
            subscriptions::end_deliveries(apply, subscription.arn());
        }
        super::publish::forget_duplicates(apply, &topic);
    }
    table::write(apply, &TABLE, &Operation::new("", Does::Forget, TOPIC, "{}"), given.clone())
}
