//! SNS's steps on the leader. They complete a request, or refuse it in AWS's words where `apply` would refuse it too. The words of
//! `apply` are results of released log entries, so they can't change.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::Members;
use drydock_kit::table::template::{items, text, texts};
use drydock_kit::{AwsError, Leader, SCHEMA_KEPT_DATA, Scope, refused};
use serde_json::Value;

use super::filter::Filter;
use super::subscriptions::{self, Subscription};
use super::topics::{self, Topic};
use super::{TABLE, invalid};
use crate::{batch, is_name, non_empty, payload};

type Verdict = Result<(), AwsError>;

const ENTRIES: &str = "PublishBatchRequestEntries";
/// The parts of a topic's ARN. A subscription's ARN has one more.
pub(super) const ARN_PARTS: usize = 6;
/// Bytes of the name of a message's attribute.
const ATTRIBUTE_NAME_BYTES_MAX: usize = 256;

/// Checks that the value of a field has the form of an ARN in the request's region.
pub(super) fn check_arn(scope: &Scope, field: &str, arn: &str) -> Verdict {
    let parts: Vec<&str> = arn.split(':').collect();
    if parts.len() < ARN_PARTS {
        let reason = format!("An ARN must have at least {ARN_PARTS} elements, not {}", parts.len());
        return Err(invalid(Aws, format!("{field} Reason: {reason}")));
    }
    // The resource may well exist where the user deploys, whose region needn't be the cluster's.
    if parts.get(3) == Some(&scope.region.as_str()) {
        Ok(())
    } else {
        Err(invalid(Origin::Given(drydock_kit::Premise::Scope), field))
    }
}

pub(super) fn new_topic(_: &Leader<'_>, given: &mut Members) -> Verdict {
    if !topics::has_valid_name(given) {
        return Err(invalid(Aws, "Topic Name"));
    }
    // A standard topic has no such attribute, so the request equals a request without it.
    if text(given, "Attributes.FifoTopic").eq_ignore_ascii_case("false")
        && let Some(Value::Object(attributes)) = given.get_mut("Attributes")
    {
        attributes.remove("FifoTopic");
    }
    Ok(())
}

pub(super) fn new_permission(leader: &Leader<'_>, given: &mut Members) -> Verdict {
    removed_permission(leader, given)?;
    // Receive is an action of topics' policies, though it isn't an operation.
    let is_known = |action: &&str| *action == "Receive" || TABLE.operation(action).is_some();
    if texts(given.get("ActionName")).iter().all(is_known) {
        Ok(())
    } else {
        Err(invalid(Aws, "Policy statement action out of service scope!"))
    }
}

pub(super) fn removed_permission(leader: &Leader<'_>, given: &mut Members) -> Verdict {
    check_arn(leader.scope, "TopicArn", text(given, "TopicArn"))
}

pub(super) fn new_subscription(leader: &Leader<'_>, given: &mut Members) -> Verdict {
    check_arn(leader.scope, "TopicArn", text(given, "TopicArn"))?;
    let topic = Topic::open(leader.state, leader.scope, text(given, "TopicArn"))?;
    if text(given, "Protocol") == "sqs" && text(given, "Endpoint").ends_with(".fifo") && !topic.is_fifo() {
        return Err(invalid(Aws, invalid(Aws, subscriptions::FIFO_QUEUE_OF_STANDARD_TOPIC).message));
    }
    check_attributes(given).map_err(among_attributes)?;
    let subscriptions = Subscription::of_topic(leader.state, leader.scope, topic.arn());
    let subscriber = (text(given, "Protocol"), text(given, "Endpoint"));
    let existing = subscriptions.iter().find(|other| (other.protocol(), other.endpoint()) == subscriber);
    if let (Some(existing), Some(Value::Object(attributes))) = (existing, given.get_mut("Attributes")) {
        respell(attributes, existing);
    }
    Ok(())
}

/// The refusal of an attribute as Subscribe words it.
pub(super) fn among_attributes(mut error: AwsError) -> AwsError {
    error.message = error.message.replacen(": ", ": Attributes Reason: ", 1);
    error
}

fn check_attributes(request: &Members) -> Verdict {
    for (name, value) in request.get("Attributes").and_then(Value::as_object).into_iter().flatten() {
        check_attribute(name, value.as_str().unwrap_or_default())?;
    }
    Filter::parse(text(request, "Attributes.FilterPolicy"), text(request, "Attributes.FilterPolicyScope")).map(drop)
}

/// Gives the attributes that mean the same as those of the existing subscription its spelling, because `apply` compares texts.
fn respell(attributes: &mut Members, existing: &Subscription) {
    let meaning = |name: &str, value: &str| match (name, value) {
        ("FilterPolicyScope", "") => subscriptions::DEFAULT_FILTER_SCOPE.to_owned(),
        ("RawMessageDelivery", _) => value.to_ascii_lowercase(),
        _ => value.to_owned(),
    };
    attributes.retain(|name, value| {
        let stored = existing.attribute(name);
        let is_same = value.as_str().is_some_and(|asked| meaning(name, asked) == meaning(name, stored));
        if is_same {
            *value = stored.into();
        }
        !(is_same && stored.is_empty())
    });
}

pub(super) fn changed_subscription(_: &Leader<'_>, given: &mut Members) -> Verdict {
    // An empty policy removes the attribute.
    match text(given, "AttributeValue") {
        value if value.trim() == "{}" => Ok(()),
        value => check_attribute(text(given, "AttributeName"), value),
    }
}

fn check_attribute(name: &str, value: &str) -> Verdict {
    if name == "FilterPolicyScope" {
        let advice = "Please use either MessageBody or MessageAttributes";
        return Filter::parse("", value).map(drop).map_err(|_| invalid_value(name, value, advice));
    }
    subscriptions::check_attribute(name, value).map_err(|error| match name {
        "RawMessageDelivery" => not_a_boolean(name, value),
        "RedrivePolicy" if value.parse::<Value>().is_err() => invalid(Aws, "RedrivePolicy: failed to parse JSON."),
        "RedrivePolicy" | "DeliveryPolicy" => error,
        _ => invalid(Gap, "AttributeName"),
    })
}

pub(super) fn not_a_boolean(name: &str, value: &str) -> AwsError {
    invalid_value(name, value, "Must be true or false.")
}

fn invalid_value(name: &str, value: &str, advice: &str) -> AwsError {
    invalid(Aws, format!("{name}: Invalid value [{value:.256}]. {advice}"))
}

pub(super) fn confirmation(leader: &Leader<'_>, given: &mut Members) -> Verdict {
    let arn = text(given, "TopicArn");
    check_arn(leader.scope, "TopicArn", arn)?;
    if !text(given, "Token").bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(refused(Aws, TABLE.invalid, "Invalid token"));
    }
    Topic::open(leader.state, leader.scope, arn).map(drop).map_err(|error| invalid(error.origin, "Token"))
}

pub(super) fn message(leader: &Leader<'_>, given: &mut Members) -> Verdict {
    let target = text(given, "TargetArn");
    let arn = non_empty(text(given, "TopicArn")).unwrap_or(target);
    if arn.is_empty() && !given.contains_key("TopicArn") {
        return match non_empty(text(given, "PhoneNumber")).filter(|number| !is_phone_number(number)) {
            Some(number) => Err(invalid(Aws, format!("PhoneNumber Reason: {number:.256} is not valid to publish to"))),
            None => Ok(()),
        };
    }
    check_arn(leader.scope, "TopicArn", arn)?;
    if arn == target && target.contains(":endpoint/") {
        return Err(invalid(Gap, "TargetArn Reason: No endpoint found for the target arn specified"));
    }
    check_message_attributes(given)?;
    if !text(given, "MessageDeduplicationId").is_empty() && !Topic::open(leader.state, leader.scope, arn)?.is_fifo() {
        let reason = "The request includes MessageDeduplicationId parameter that is not valid for this topic type";
        return Err(invalid(Aws, format!("MessageDeduplicationId Reason: {reason}")));
    }
    Ok(())
}

/// Only what AWS is known to refuse: letters, and separators that don't stand between two parts.
pub(super) fn is_phone_number(text: &str) -> bool {
    !text.contains(char::is_alphabetic) && text.split(['.', '-', '/']).all(|part| !part.is_empty())
}

pub(super) fn message_batch(leader: &Leader<'_>, given: &mut Members) -> Verdict {
    check_arn(leader.scope, "TopicArn", text(given, "TopicArn"))?;
    let Err(mut error) = batch::SNS.entries(given) else { return Ok(()) };
    let ids = || items(given, ENTRIES).map(|entry| text(entry, "Id"));
    let wording = match error.name.as_str() {
        "TooManyEntriesInBatchRequestException" => {
            Some("The batch request contains more entries than permissible.".to_owned())
        }
        "BatchEntryIdsNotDistinctException" => {
            Some("Two or more batch entries in the request have the same Id.".to_owned())
        }
        "InvalidBatchEntryIdException" => {
            let misspelled =
                ids().find(|id| !is_name(id, usize::MAX)).map(|id| ("contains an impermissible character", id));
            let flaw = misspelled.or_else(|| ids().max_by_key(|id| id.len()).map(|id| ("is too long", id)));
            flaw.map(|(flaw, id)| format!("The Id of a batch entry in the batch request {flaw}: {id:.256}"))
        }
        _ => None,
    };
    if let Some(wording) = wording {
        error.message = wording;
    }
    Err(error)
}

/// Checks the attributes of a Publish request, or of an entry in a batch.
pub(super) fn check_message_attributes(message: &Members) -> Verdict {
    let mut attributes = message.get("MessageAttributes").and_then(Value::as_object).into_iter().flatten();
    let mistake = attributes.find_map(|(name, value)| mistake_in_name(name).or_else(|| mistake_in_value(name, value)));
    mistake.map_or(Ok(()), |text| Err(invalid_attribute(text)))
}

pub(super) fn invalid_attribute(text: String) -> AwsError {
    refused(Aws, "InvalidParameterValueException", text)
}

/// `None` if the name is valid, or if AWS's words for its mistake aren't known.
fn mistake_in_name(name: &str) -> Option<String> {
    let is_valid = |name: &str| payload::is_attribute_name(name, SCHEMA_KEPT_DATA);
    let text = match name.trim_start_matches("AWS.") {
        name if is_valid(name) => return None,
        name if name.len() > ATTRIBUTE_NAME_BYTES_MAX => {
            "Length of message attribute name must be less than 256 bytes."
        }
        name if name.starts_with('.') => "Invalid message attribute name starting with character '.' was found.",
        name if name.ends_with('.') => "Invalid message attribute name ending with character '.' was found.",
        name if name.contains("..") => "Message attribute name can not have successive '.' character.",
        name => {
            let letter = name.chars().find(|letter| *letter != '.' && !is_valid(&letter.to_string()))?;
            return Some(format!(
                "Invalid non-alphanumeric character '#x{:X}' was found in the message attribute name. Can only include alphanumeric \
                 characters, hyphens, underscores, or dots.",
                u32::from(letter)
            ));
        }
    };
    Some(text.to_owned())
}

fn mistake_in_value(name: &str, attribute: &Value) -> Option<String> {
    let has = |kind: &str| attribute[format!("{kind}Value")].as_str().is_some_and(|value| !value.is_empty());
    let data_type = attribute["DataType"].as_str().unwrap_or_default();
    let (own, other) = match data_type.split('.').next() {
        Some("String" | "Number") => ("String", "Binary"),
        Some("Binary") => ("Binary", "String"),
        _ => return Some(unknown_type(name)),
    };
    let problem = if has(other) {
        format!("with type '{data_type:.256}' must use field '{own}'")
    } else if !has(own) {
        format!("must contain non-empty message attribute value for message attribute type '{data_type:.256}'")
    } else {
        return None;
    };
    Some(format!("The message attribute '{name:.256}' {problem}."))
}

pub(super) fn unknown_type(name: &str) -> String {
    format!(
        "The message attribute '{name:.256}' has an invalid message attribute type, the set of supported type prefixes is Binary, \
         Number, and String."
    )
}
