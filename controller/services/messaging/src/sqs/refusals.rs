//! AWS's refusals that only the leader makes, so that they need no schema. A screen gives AWS's words to a request that `apply` refuses
//! anyway. A [`Restriction`] is for a request that a release accepted.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::policies::{Grammar, PolicyRule, text_at};
use drydock_kit::resources::{entries, items};
use drydock_kit::table::Members;
use drydock_kit::table::rows::text;
use drydock_kit::{Apply, AwsError, Leader, Millis, Query, Restriction, SCHEMA_KEPT_DATA, policy_restriction, refused};
use drydock_policy::Document;
use serde_json::Value;

use super::store::Queue;
use super::{invalid_value, send};
use crate::proto::state::MessageToken;
use crate::storage;

/// How long AWS needs to purge or delete a queue.
pub(crate) const SETTLING_MS: Millis = 60_000;
const ATTRIBUTES: &str = "All ApproximateNumberOfMessages ApproximateNumberOfMessagesDelayed ApproximateNumberOfMessagesNotVisible \
    ContentBasedDeduplication CreatedTimestamp DeduplicationScope DelaySeconds FifoQueue FifoThroughputLimit \
    KmsDataKeyReusePeriodSeconds KmsMasterKeyId LastModifiedTimestamp MaximumMessageSize MessageRetentionPeriod Policy QueueArn \
    ReceiveMessageWaitTimeSeconds RedriveAllowPolicy RedrivePolicy SqsManagedSseEnabled VisibilityTimeout";

type Verdict = Result<(), AwsError>;

pub(crate) static FIFO_BATCH: Restriction = Restriction::new(&["sqs:SendMessageBatch"], fifo_batch);
pub(crate) static EMPTY_ID: Restriction = Restriction::new(&["sqs:SendMessage"], empty_id);
pub(crate) static ATTRIBUTE: Restriction =
    Restriction::new(&["sqs:CreateQueue", "sqs:GetQueueAttributes", "sqs:SetQueueAttributes"], attributes);
pub(crate) static PURGE: Restriction = Restriction::new(&["sqs:PurgeQueue"], purge);

pub(crate) static POLICY: Restriction = policy_restriction!(PolicyRule {
    operations: &["sqs:CreateQueue", "sqs:SetQueueAttributes"],
    grammar: Grammar::ImpliedResource,
    policy: |request| text_at(request, &["/Attributes/Policy"]),
    refusal: |flaw| refused(Aws, "InvalidAttributeValue", format!("Invalid value for the parameter Policy. {flaw}")),
});

fn name_in(request: &Value) -> Option<&str> {
    request.get("QueueUrl").or(request.get("QueueName"))?.as_str()?.rsplit('/').next()
}

fn open<'a>(query: &Query<'a>, name: &str) -> Option<Queue<'a>> {
    Queue::named(query.state, query.scope, query.now, name)
}

fn unknown_attribute(name: &str) -> AwsError {
    refused(Gap, "InvalidAttributeName", format!("Unknown Attribute {name:.256}."))
}

/// An entry that lacks one of a FIFO queue's ids fails the whole batch.
fn fifo_batch(query: &Query<'_>, request: &Value) -> Verdict {
    let fifo = name_in(request).filter(|name| name.ends_with(".fifo")).and_then(|name| open(query, name));
    let Some(queue) = fifo else { return Ok(()) };
    for entry in items(&request["Entries"]) {
        if entry["MessageGroupId"].is_null() {
            return Err(super::invalid(Aws, "The request must contain the parameter MessageGroupId."));
        }
        if entry["MessageDeduplicationId"].is_null() && queue.attribute("ContentBasedDeduplication") != "true" {
            return Err(send::lacks_deduplication());
        }
    }
    Ok(())
}

fn empty_id(_: &Query<'_>, request: &Value) -> Verdict {
    let empty = ["MessageGroupId", "MessageDeduplicationId"].into_iter().find(|name| request[name] == "");
    empty.map_or(Ok(()), |name| Err(send::invalid_id(name, "")))
}

fn attributes(_: &Query<'_>, request: &Value) -> Verdict {
    let mut asked = items(&request["AttributeNames"]).iter().filter_map(Value::as_str);
    if let Some(name) = asked.find(|name| !ATTRIBUTES.split(' ').any(|known| known == *name)) {
        return Err(unknown_attribute(name));
    }
    let value = |name: &str| request["Attributes"][name].as_str().filter(|value| !value.is_empty());
    let is_true = |name: &str| value(name).is_some_and(|value| value.eq_ignore_ascii_case("true"));
    // A new FIFO queue with the wrong name has an error of its own.
    let is_fifo = name_in(request).is_some_and(|name| name.ends_with(".fifo"))
        || (request["QueueUrl"].is_null() && is_true("FifoQueue"));
    if let Some(name) =
        ["FifoQueue", "ContentBasedDeduplication"].into_iter().find(|name| !is_fifo && value(name).is_some())
    {
        return Err(unknown_attribute(name));
    }
    if value("KmsMasterKeyId").is_some() && is_true("SqsManagedSseEnabled") {
        let message = "You can use one type of server-side encryption (SSE) at one time. You can either enable KMS SSE or SQS SSE.";
        return Err(refused(Aws, "InvalidAttributeName", message));
    }
    Ok(())
}

fn purge_token(queue: &Queue<'_>) -> String {
    format!("purged {} {}", queue.name, queue.attribute("CreatedTimestamp"))
}

fn is_settling(query: &Query<'_>, token: &str) -> bool {
    storage::age_of_token(query, token).is_some_and(|age| age < query.state.settings().shortened(SETTLING_MS))
}

pub(super) fn note_purge(apply: &mut Apply<'_>, queue: &Queue<'_>) {
    if apply.schema >= SCHEMA_KEPT_DATA {
        storage::remember(apply, apply.scope, &purge_token(queue), MessageToken::default());
    }
}

fn purge(query: &Query<'_>, request: &Value) -> Verdict {
    let busy =
        name_in(request).and_then(|name| open(query, name)).filter(|queue| is_settling(query, &purge_token(queue)));
    busy.map_or(Ok(()), |queue| {
        Err(refused(
            Aws,
            "PurgeQueueInProgress",
            format!("Only one PurgeQueue operation on {} is allowed every 60 seconds.", queue.name),
        ))
    })
}

/// Terraform and CloudFormation wait until a name is free again, so this is one of AWS's delays, and no mistake.
pub(super) fn note_deletion(apply: &mut Apply<'_>, name: &str) {
    if drydock_kit::fidelity::has_aws_delays(apply.state) {
        storage::remember(apply, apply.scope, &format!("deleted {name}"), MessageToken::default());
    }
}

pub(crate) fn is_recently_deleted(query: &Query<'_>, name: &str) -> bool {
    is_settling(query, &format!("deleted {name}"))
}

pub(super) fn screen_creation(leader: &Leader<'_>, given: &mut Members) -> Verdict {
    let name = text(given, "QueueName");
    if is_recently_deleted(leader, name) {
        let message =
            "You must wait 60 seconds after deleting a queue before you can create another with the same name.";
        return Err(refused(Aws, "QueueDeletedRecently", message));
    }
    let existing = open(leader, name);
    for (attribute, value) in given.get("Attributes").into_iter().flat_map(entries) {
        if matches!(attribute.as_str(), "DeduplicationScope" | "FifoThroughputLimit") && !name.ends_with(".fifo") {
            return Err(refused(
                Aws,
                "InvalidAttributeName",
                format!("You can specify the {attribute} only when FifoQueue is set to true."),
            ));
        }
        let stored = existing.as_ref().map(|queue| queue.attribute(attribute)).and_then(crate::non_empty);
        let wanted = value.as_str().and_then(crate::non_empty);
        if stored.zip(wanted).is_some_and(|(stored, wanted)| !stored.eq_ignore_ascii_case(wanted)) {
            let message =
                format!("A queue already exists with the same name and a different value for attribute {attribute}");
            return Err(refused(Aws, "QueueNameExists", message));
        }
    }
    Ok(())
}

pub(super) fn screen_change(_: &Leader<'_>, given: &mut Members) -> Verdict {
    let wanted = given.get("Attributes").and_then(|attributes| attributes["FifoQueue"].as_str());
    if text(given, "QueueUrl").ends_with(".fifo") && wanted.is_some_and(|value| value.eq_ignore_ascii_case("false")) {
        let message = "Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not supported.";
        return Err(refused(Aws, "InvalidAttributeValue", message));
    }
    Ok(())
}

pub(super) fn screen_permission(leader: &Leader<'_>, given: &mut Members) -> Verdict {
    let label = text(given, "Label");
    let policy =
        open(leader, text(given, "QueueUrl")).and_then(|queue| Document::parse(queue.attribute("Policy")).ok());
    let exists = policy
        .is_some_and(|policy| policy.statements().into_iter().flatten().any(|statement| statement.id() == Some(label)));
    if exists { Err(invalid_value("Label", label, "Already exists")) } else { Ok(()) }
}
