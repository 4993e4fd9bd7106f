//! Subscriptions: their rules, and the confirmation of HTTP endpoints.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::proto::state::RecordedResource;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::text;
use drydock_kit::table::{self, Answered, Described, Does, Members, Operation, Records};
use drydock_kit::{Apply, AwsError, Document, Keys, SCHEMA_FAIR_STORES, Scope, State, outbox, refused};
use drydock_state::query::catalog::{Entry, Reference};
use serde_json::{Value, json};

use super::filter::Filter;
use super::topics::Topic;
use super::{SUBSCRIPTION, SUBSCRIPTION_ARN, TABLE, envelope, invalid, publish, retries};
use crate::proto::state::{SubscriptionConfirmation, SubscriptionLosses};
use crate::{BY_LINK, ORIGIN, is_arn_of, name_in, sqs};

/// Subscriptions of a topic. One entry delivers to all of them.
const SUBSCRIPTIONS_MAX: usize = 1_000;
const URL_BYTES_MAX: usize = 2_048;
/// Bytes in the attributes of all subscriptions of a topic, which each Publish reads. A change beyond that is refused.
const ATTRIBUTE_BYTES_MAX: usize = 512 * 1_024;
/// Where tasks reach the AWS port.
const ORIGIN_IN_TASKS: &str = "http://169.254.170.2:4566";
/// What follows the scheme in the URL of a load balancer.
const LOAD_BALANCER: &str = "://127.31.";
/// A confirmation's token consists of this many ids of 32 hexadecimal digits, which makes it as long as AWS's.
const TOKEN_IDS: usize = 9;
/// The same in entries before [`SCHEMA_FAIR_STORES`].
const FORMER_TOKEN_IDS: usize = 2;
const RETURN_ARN: &str = "ReturnSubscriptionArn";
pub(super) const DEFAULT_FILTER_SCOPE: &str = "MessageAttributes";
pub(super) const FIFO_QUEUE_OF_STANDARD_TOPIC: &str =
    "Endpoint Reason: FIFO SQS Queues can not be subscribed to standard SNS topics";

/// Names the subscriptions that get no messages.
pub(crate) const UNDELIVERED: Described = Described { service: &TABLE, kind: SUBSCRIPTION, is_notable: true, describe };

impl Document for SubscriptionConfirmation {
    const KIND: &'static str = "sns:confirmation";
    const KEYS: Option<Keys<Self>> = Some(|confirmation| vec![confirmation.token.clone()]);
}

impl Document for SubscriptionLosses {
    const KIND: &'static str = "sns:losses";
}

/// A subscription's record, or a Subscribe request, which has the same fields.
pub(super) struct Subscription(Members);

impl Subscription {
    fn open(state: &State, scope: &Scope, given: &Members) -> Result<Self, AwsError> {
        Ok(Self(Records::new(&TABLE, state, scope).named(TABLE.kind(SUBSCRIPTION), given)?.1.members))
    }

    pub(super) fn of_topic(state: &State, scope: &Scope, topic_arn: &str) -> Vec<Self> {
        let prefix = format!("{}{topic_arn}:", TABLE.prefix(TABLE.kind(SUBSCRIPTION)));
        let rows = state.documents_from::<RecordedResource>(scope, &prefix, "");
        rows.filter_map(|(_, row)| serde_json::from_str(&row.json).ok()).map(Self).collect()
    }

    pub(super) fn arn(&self) -> &str {
        text(&self.0, "SubscriptionArn")
    }

    pub(super) fn protocol(&self) -> &str {
        text(&self.0, "Protocol")
    }

    pub(super) fn endpoint(&self) -> &str {
        text(&self.0, "Endpoint")
    }

    pub(super) fn attribute(&self, name: &str) -> &str {
        text(&self.0, &format!("Attributes.{name}"))
    }

    pub(super) fn is_http(&self) -> bool {
        matches!(self.protocol(), "http" | "https")
    }

    pub(super) fn is_raw(&self) -> bool {
        self.attribute("RawMessageDelivery").eq_ignore_ascii_case("true") && self.protocol() != "lambda"
    }

    pub(super) fn is_pending(&self) -> bool {
        self.attribute("PendingConfirmation") == "true"
    }

    pub(super) fn confirmation(&self, state: &State, scope: &Scope) -> Option<SubscriptionConfirmation> {
        state.document(scope, self.arn())
    }

    pub(super) fn filter(&self) -> Result<Option<Filter>, AwsError> {
        Filter::parse(self.attribute("FilterPolicy"), self.attribute("FilterPolicyScope"))
    }

    pub(super) fn dead_letter_arn(&self) -> Option<String> {
        dead_letter_arn(self.attribute("RedrivePolicy"))
    }

    fn check_endpoint(&self, topic: &Topic) -> Result<(), AwsError> {
        let (protocol, endpoint) = (self.protocol(), self.endpoint());
        let problem = match protocol {
            "sqs" if !is_arn_of("sqs", endpoint) => "SQS endpoint ARN",
            "sqs" if endpoint.ends_with(".fifo") && !topic.is_fifo() => FIFO_QUEUE_OF_STANDARD_TOPIC,
            "sqs" => return Ok(()),
            _ if topic.is_fifo() => "Protocol Reason: A FIFO topic delivers only to SQS queues",
            "http" | "https" => match endpoint.strip_prefix(protocol).and_then(|rest| rest.strip_prefix("://")) {
                None => "Endpoint must match the specified protocol",
                Some(rest) if rest.is_empty() || rest.starts_with('/') || rest.len() > URL_BYTES_MAX => "Endpoint",
                Some(rest) if !rest.bytes().all(|byte| byte.is_ascii_graphic()) => "Endpoint",
                Some(_) => return Ok(()),
            },
            "email" | "email-json" | "sms" | "application" | "lambda" | "firehose" => return Ok(()),
            _ => &format!("Amazon SNS does not support this protocol string: {protocol:.256}"),
        };
        Err(invalid(Aws, problem))
    }
}

pub(super) fn dead_letter_arn(policy: &str) -> Option<String> {
    let policy: Value = serde_json::from_str(policy).ok()?;
    policy["deadLetterTargetArn"].as_str().filter(|arn| is_arn_of("sqs", arn)).map(str::to_owned)
}

fn check_size<'a>(subscriptions: impl Iterator<Item = &'a Subscription>, added: usize) -> Result<(), AwsError> {
    let attributes = subscriptions.filter_map(|one| one.0.get("Attributes")?.as_object()).flat_map(Members::values);
    if attributes.filter_map(Value::as_str).map(str::len).sum::<usize>() + added > ATTRIBUTE_BYTES_MAX {
        let text =
            format!("The attributes of a topic's subscriptions can have at most {ATTRIBUTE_BYTES_MAX} bytes here.");
        return Err(refused(Gap, "FilterPolicyLimitExceededException", text));
    }
    Ok(())
}

pub(super) fn check_attribute(name: &str, value: &str) -> Result<(), AwsError> {
    match name {
        "RawMessageDelivery" if !["true", "false", ""].contains(&&*value.to_ascii_lowercase()) => {
            Err(invalid(Aws, "RawMessageDelivery: Must be true or false."))
        }
        "RedrivePolicy" if !value.is_empty() && dead_letter_arn(value).is_none() => {
            Err(invalid(Aws, "RedrivePolicy: deadLetterTargetArn is an invalid arn"))
        }
        "DeliveryPolicy" if !value.is_empty() => retries::check(value, retries::OF_SUBSCRIPTION),
        "RawMessageDelivery"
        | "RedrivePolicy"
        | "DeliveryPolicy"
        | "FilterPolicy"
        | "FilterPolicyScope"
        | "SubscriptionRoleArn"
        | "ReplayPolicy" => Ok(()),
        _ => Err(invalid(Gap, format!("AttributeName Reason: Unknown attribute {name:.256}"))),
    }
}

pub(super) fn check_change(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    // A value that is left out removes the attribute, and so does an empty policy.
    let value = json!(Some(text(given, "AttributeValue")).filter(|value| value.trim() != "{}").unwrap_or_default());
    *given = table::rows::some(given, &["SubscriptionArn", "AttributeName"]);
    given.insert("AttributeValue".to_owned(), value);
    let subscription = Subscription::open(records.state, records.scope, given)?;
    let (name, value) = (text(given, "AttributeName"), text(given, "AttributeValue"));
    if let added @ 1.. = value.len().saturating_sub(subscription.attribute(name).len()) {
        check_size(
            Subscription::of_topic(records.state, records.scope, text(&subscription.0, "TopicArn")).iter(),
            added,
        )?;
    }
    check_attribute(name, value)?;
    match name {
        "FilterPolicy" => Filter::parse(value, subscription.attribute("FilterPolicyScope")).map(drop),
        "FilterPolicyScope" => Filter::parse(subscription.attribute("FilterPolicy"), value).map(drop),
        _ => Ok(()),
    }
}

fn write(apply: &mut Apply<'_>, does: Does, given: Members) -> Answered {
    table::write(apply, &TABLE, &Operation::new("", does, SUBSCRIPTION, SUBSCRIPTION_ARN), given)
}

fn set_status(apply: &mut Apply<'_>, arn: &str, is_pending: bool, is_authenticated: bool) -> Answered {
    let attributes = json!({
        "PendingConfirmation": is_pending.to_string(), "ConfirmationWasAuthenticated": is_authenticated.to_string(),
    });
    write(apply, Does::Change, set(json!({ "SubscriptionArn": arn, "Attributes": attributes })))
}

pub(super) fn subscribe(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let topic = Topic::open(apply.state, apply.scope, text(given, "TopicArn"))?;
    let asked = Subscription(table::rows::some(given, &["TopicArn", "Protocol", "Endpoint", "Attributes"]));
    asked.check_endpoint(&topic)?;
    for (name, value) in given.get("Attributes").and_then(Value::as_object).into_iter().flatten() {
        check_attribute(name, value.as_str().ok_or_else(|| invalid(Aws, "Attributes"))?)?;
    }
    asked.filter()?;
    let all = Subscription::of_topic(apply.state, apply.scope, topic.arn());
    let others =
        all.iter().filter(|other| (other.protocol(), other.endpoint()) != (asked.protocol(), asked.endpoint()));
    check_size(others.clone().chain([&asked]), 0)?;
    let other_count = others.count();
    if other_count >= SUBSCRIPTIONS_MAX {
        let text = format!("A topic can have at most {SUBSCRIPTIONS_MAX} subscriptions here.");
        return Err(refused(Gap, "SubscriptionLimitExceededException", text));
    }
    if asked.is_http() && !outbox::has_room(apply.state, 1, 0) {
        return Err(publish::outbox_is_full());
    }
    let response = write(apply, Does::Ensure, asked.0)?;
    let subscription = Subscription::open(apply.state, apply.scope, &response)?;
    let known = subscription.confirmation(apply.state, apply.scope);
    if subscription.is_http() && (subscription.is_pending() || known.is_none()) {
        set_status(apply, subscription.arn(), true, false)?;
        let ids = if apply.schema >= SCHEMA_FAIR_STORES { TOKEN_IDS } else { FORMER_TOKEN_IDS };
        let token = known.map_or_else(|| (0..ids).map(|_| apply.ids.hex32()).collect(), |known| known.token);
        let is_task = subscription.endpoint().contains(LOAD_BALANCER);
        let origin = if is_task { ORIGIN_IN_TASKS } else { text(given, ORIGIN).trim_end_matches('/') };
        let confirmation = SubscriptionConfirmation { token, origin: format!("{origin:.URL_BYTES_MAX$}") };
        apply.put_document(apply.scope, subscription.arn(), &confirmation);
        let request = envelope::confirmation_request(apply, &topic, &subscription, &confirmation);
        outbox::add(apply, subscription.arn(), request);
    }
    if apply.schema < SCHEMA_FAIR_STORES {
        return Ok(response);
    }
    if other_count == all.len() {
        complete_new(apply, &subscription)?;
    }
    let hides_arn = given.get(RETURN_ARN).and_then(Value::as_bool) != Some(true)
        && Subscription::open(apply.state, apply.scope, &response)?.is_pending();
    Ok(if hides_arn { set(json!({ "SubscriptionArn": "pending confirmation" })) } else { response })
}

/// Notes who has subscribed. No mail is sent, so an address never confirms its subscription.
fn complete_new(apply: &mut Apply<'_>, subscription: &Subscription) -> Result<(), AwsError> {
    if matches!(subscription.protocol(), "email" | "email-json") {
        set_status(apply, subscription.arn(), true, false)?;
    }
    let attributes = json!({ "SubscriptionPrincipal": apply.creator() });
    write(apply, Does::Change, set(json!({ "SubscriptionArn": subscription.arn(), "Attributes": attributes })))
        .map(drop)
}

/// Replaces the ARNs of pending subscriptions in the response of a list, as AWS does. Only clients get this form, because checks also
/// read the attributes of pending subscriptions.
pub fn hide_pending_arns(response: &mut Members) {
    let listed = response.get_mut("Subscriptions").and_then(Value::as_array_mut).into_iter().flatten();
    for subscription in listed.filter(|one| one["Attributes"]["PendingConfirmation"] == "true") {
        subscription["SubscriptionArn"] = "PendingConfirmation".into();
    }
}

pub(super) fn confirm(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let topic = Topic::open(apply.state, apply.scope, text(given, "TopicArn"))?;
    let found = apply.state.documents_by::<SubscriptionConfirmation>(apply.scope, text(given, "Token"));
    let arn = found.iter().map(|(arn, _)| (*arn).to_owned()).find(|arn| arn.starts_with(&format!("{}:", topic.arn())));
    let arn = arn.ok_or_else(|| invalid(Aws, "Token"))?;
    let subscription = Subscription::open(apply.state, apply.scope, &set(json!({ "SubscriptionArn": arn })))?;
    let is_authenticated = subscription.attribute("ConfirmationWasAuthenticated") == "true"
        || text(given, "AuthenticateOnUnsubscribe").eq_ignore_ascii_case("true");
    set_status(apply, &arn, false, is_authenticated)
}

pub(super) fn unsubscribe(apply: &mut Apply<'_>, given: &Members) -> Answered {
    if let Ok(subscription) = Subscription::open(apply.state, apply.scope, given) {
        if given.contains_key(BY_LINK) && subscription.attribute("ConfirmationWasAuthenticated") == "true" {
            return Err(refused(
                Aws,
                "AuthorizationErrorException",
                "Only a signed Unsubscribe can end this subscription.",
            ));
        }
        end_deliveries(apply, subscription.arn());
    }
    write(apply, Does::Forget, given.clone()).map(|_| Members::new())
}

/// Removes what belongs to a subscription beside its record.
pub(super) fn end_deliveries(apply: &mut Apply<'_>, arn: &str) {
    apply.remove_document::<SubscriptionConfirmation>(apply.scope, arn);
    apply.remove_document::<SubscriptionLosses>(apply.scope, arn);
    outbox::cancel(apply, arn);
}

pub(super) fn attributes(records: &Records<'_>, given: &Members) -> Answered {
    let mut subscription = Subscription::open(records.state, records.scope, given)?;
    let mut attributes = set(subscription.0.remove("Attributes").unwrap_or_default());
    if let Some(losses) = records.state.document::<SubscriptionLosses>(records.scope, subscription.arn()) {
        attributes.insert("DrydockDiscardedMessages".to_owned(), json!(losses.messages.to_string()));
    }
    if let Some(Value::String(is_raw)) = attributes.get_mut("RawMessageDelivery") {
        is_raw.make_ascii_lowercase();
    }
    if text(&attributes, "FilterPolicy").is_empty() {
        attributes.retain(|name, _| !name.starts_with("FilterPolicy"));
    } else {
        attributes.entry("FilterPolicyScope").or_insert_with(|| json!(DEFAULT_FILTER_SCOPE));
    }
    Ok(set(json!({ "Attributes": attributes })))
}

fn has_queue(state: &State, arn: &str) -> bool {
    let named = set(json!({ "QueueName": name_in(arn) }));
    let mut scopes = state.scopes().filter(|scope| arn.contains(&format!(":{}:{}:", scope.region, scope.account)));
    scopes.any(|scope| Records::new(&sqs::TABLE, state, scope).named(&sqs::TABLE.kinds[0], &named).is_ok())
}

fn describe(records: &Records<'_>, members: &Members) -> Entry {
    let (subscription, topic_arn) = (Subscription(members.clone()), text(members, "TopicArn"));
    let consequence = match subscription.protocol() {
        "http" | "https" if subscription.confirmation(records.state, records.scope).is_none() => {
            "the endpoint gets no messages until you run `drydock controller finish-upgrade` and call Subscribe again"
        }
        _ if subscription.filter().is_err() => "its filter policy is invalid, so no message matches",
        "sqs" if !has_queue(records.state, subscription.endpoint()) => "its queue doesn't exist in Drydock",
        "lambda" if !records.state.has_function(records.scope, subscription.endpoint()) => {
            "its function doesn't exist in the topic's region"
        }
        "sqs" | "lambda" | "firehose" | "http" | "https" => "",
        _ => "messages are delivered only to queues, functions, Firehose streams and HTTP endpoints",
    };
    let name = format!("{}/{}", name_in(topic_arn), subscription.protocol());
    Entry::new(&name, consequence, vec![Reference::Arn(topic_arn.to_owned())])
}
