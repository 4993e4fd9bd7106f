//! The requests to SNS that AWS refuses, and that a release has accepted.

use std::collections::BTreeMap;

use drydock_kit::Origin::Aws;
use drydock_kit::policies::{Grammar, PolicyRule, text_at};
use drydock_kit::resources::{items, text};
use drydock_kit::table::{Members, Records, template};
use drydock_kit::{AwsError, Query, Restriction, policy_restriction, refused};
use serde_json::Value;

use super::topics::Topic;
use super::{TABLE, TOPIC, filter, invalid, publish, screen};
use crate::batch;

pub(crate) static ARN: Restriction = Restriction::new(
    &[
        "sns:DeleteTopic",
        "sns:GetSubscriptionAttributes",
        "sns:GetTopicAttributes",
        "sns:ListSubscriptionsByTopic",
        "sns:SetSubscriptionAttributes",
        "sns:SetTopicAttributes",
        "sns:Unsubscribe",
    ],
    arn,
);
pub(crate) static MESSAGE: Restriction = Restriction::new(&["sns:Publish", "sns:PublishBatch"], messages);
pub(crate) static SUBSCRIPTION: Restriction =
    Restriction::new(&["sns:Subscribe", "sns:SetSubscriptionAttributes"], subscription);
pub(crate) static FIFO_BATCH: Restriction = Restriction::new(&["sns:PublishBatch"], fifo_batch);
pub(crate) static TAGS: Restriction = Restriction::new(&["sns:CreateTopic", "sns:TagResource"], tags);
pub(crate) static DEAD_LETTERS: Restriction =
    Restriction::new(&["sns:Subscribe", "sns:SetSubscriptionAttributes"], dead_letters);

pub(crate) static POLICY: Restriction = policy_restriction!(PolicyRule {
    operations: &["sns:CreateTopic", "sns:SetTopicAttributes"],
    grammar: Grammar::ImpliedResource,
    policy: |request| {
        let pointer = if request["AttributeName"] == "Policy" { "/AttributeValue" } else { "/Attributes/Policy" };
        text_at(request, &[pointer])
    },
    refusal: |flaw| invalid(Aws, format!("Policy Error: {flaw}")),
});

fn arn(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    if let Some(arn) = request["TopicArn"].as_str() {
        return screen::check_arn(query.scope, "TopicArn", arn);
    }
    let Some(arn) = request["SubscriptionArn"].as_str() else { return Ok(()) };
    if arn.split(':').count() == screen::ARN_PARTS {
        return Err(invalid(Aws, "SubscriptionId"));
    }
    screen::check_arn(query.scope, "SubscriptionArn", arn)
}

/// The entries of a batch. There are none if the batch as a whole is wrong, because AWS reports that first.
fn entries(request: &Value) -> Vec<&Members> {
    request.as_object().and_then(|request| batch::SNS.entries(request).ok()).unwrap_or_default()
}

/// An attribute's type needs a label after its dot. An entry with a wrong attribute or structure fails the whole batch.
fn messages(_: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let entries = entries(request);
    for entry in &entries {
        screen::check_message_attributes(entry)?;
        if template::text(entry, "MessageStructure") == "json" {
            publish::structure(template::text(entry, "Message"))?;
        }
    }
    let messages = entries.into_iter().chain(request.as_object());
    let mut attributes = messages.filter_map(|message| message.get("MessageAttributes")?.as_object()).flatten();
    let lacks_label =
        |attribute: &Value| matches!(attribute["DataType"].as_str(), Some("String." | "Number." | "Binary."));
    let wrong = attributes.find(|(_, attribute)| lacks_label(attribute));
    wrong.map_or(Ok(()), |(name, _)| Err(screen::invalid_attribute(screen::unknown_type(name))))
}

/// The value that Subscribe or SetSubscriptionAttributes gives to an attribute.
fn attribute<'a>(request: &'a Value, name: &str) -> Option<&'a str> {
    let value =
        if request["AttributeName"] == name { &request["AttributeValue"] } else { &request["Attributes"][name] };
    value.as_str()
}

fn subscription(_: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let endpoint = text(&request["Endpoint"]);
    if request["Protocol"] == "sms" && !screen::is_phone_number(&endpoint) {
        return Err(refused(Aws, TABLE.invalid, format!("Invalid SMS endpoint: {endpoint}")));
    }
    let policy = attribute(request, "FilterPolicy").and_then(|policy| policy.parse::<Value>().ok());
    let error = if attribute(request, "RawMessageDelivery") == Some("") {
        screen::not_a_boolean("RawMessageDelivery", "")
    } else if policy.is_some_and(|policy| filter::weighted_combinations(&policy, 1) > filter::COMBINATIONS_MAX) {
        invalid(Aws, filter::TOO_COMPLEX)
    } else {
        return Ok(());
    };
    Err(if request["AttributeName"].is_null() { screen::among_attributes(error) } else { error })
}

/// An entry that lacks one of a FIFO topic's ids fails the whole batch.
fn fifo_batch(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let Some(topic) = Topic::open(query.state, query.scope, &text(&request["TopicArn"])).ok().filter(Topic::is_fifo)
    else {
        return Ok(());
    };
    let has_own_ids = topic.attribute("ContentBasedDeduplication").eq_ignore_ascii_case("true");
    for entry in entries(request) {
        if !entry.contains_key("MessageGroupId") {
            return Err(invalid(Aws, publish::LACKS_GROUP));
        }
        if !entry.contains_key("MessageDeduplicationId") && !has_own_ids {
            return Err(invalid(Aws, publish::LACKS_DEDUPLICATION));
        }
    }
    Ok(())
}

fn tags(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let listed = items(&request["Tags"]);
    let tags: BTreeMap<String, String> = listed.iter().map(|tag| (text(&tag["Key"]), text(&tag["Value"]))).collect();
    if tags.len() < listed.len() {
        return Err(invalid(Aws, "Duplicated keys are not allowed."));
    }
    let records = Records::new(&TABLE, query.state, query.scope);
    let existing = request.as_object().and_then(|request| records.named(TABLE.kind(TOPIC), request).ok());
    if existing.is_some_and(|(_, topic)| tags.iter().any(|(key, value)| topic.tags.get(key) != Some(value))) {
        return Err(invalid(Aws, "Tags Reason: Topic already exists with different tags"));
    }
    Ok(())
}

fn dead_letters(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let Some(queue) = attribute(request, "RedrivePolicy").and_then(super::subscriptions::dead_letter_arn) else {
        return Ok(());
    };
    let records = Records::new(&TABLE, query.state, query.scope);
    let stored = request.as_object().and_then(|request| records.named(TABLE.kind(super::SUBSCRIPTION), request).ok());
    let endpoint =
        stored.as_ref().map_or(request.get("Endpoint"), |(_, subscription)| subscription.members.get("Endpoint"));
    if endpoint.is_some_and(|arn| text(arn).ends_with(".fifo")) && !queue.ends_with(".fifo") {
        return Err(invalid(
            Aws,
            "RedrivePolicy: must use a FIFO queue as DLQ for a FIFO Subscription to a FIFO Topic.",
        ));
    }
    Ok(())
}
