//! Publish and PublishBatch. The entry of a Publish adds the message to all subscribed queues, functions and the outbox, or is refused if
//! there is no room for all copies.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::rows::{set, text};
use drydock_kit::table::template::texts;
use drydock_kit::table::{Answered, Members, write_by_name};
use drydock_kit::{Apply, AwsError, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, Scope, functions, outbox, refused};
use serde_json::{Value, json};

use super::filter::{self, Filter};
use super::subscriptions::Subscription;
use super::topics::Topic;
use super::{envelope, invalid};
use crate::payload::{self, Attributes};
use crate::proto::state::{MessagePayload, MessageToken, SubscriptionLosses};
use crate::sqs::send::Outgoing;
use crate::sqs::store::Queue;
use crate::{DENIED_ENDPOINTS, TRACE_HEADER, batch, non_empty, storage};

pub(super) const LACKS_GROUP: &str = "The MessageGroupId parameter is required for FIFO topics";
pub(super) const LACKS_DEDUPLICATION: &str =
    "The topic should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly";
const SUBJECT_CHARS_MAX: usize = 100;
/// Bytes that one request may copy for subscribers or compare with filter policies. A request that needs more would hold up the log,
/// and is refused.
const WORK_BYTES_MAX: u64 = 64 * 1_024 * 1_024;

/// A message whose parameters are valid.
pub(super) struct Publication<'a> {
    pub(super) id: String,
    pub(super) sequence: u64,
    pub(super) subject: Option<&'a str>,
    pub(super) payload: MessagePayload,
    /// The text for each protocol, if the MessageStructure is `json`.
    texts: Members,
    group: Option<&'a str>,
    /// Present in FIFO topics.
    deduplication_id: Option<String>,
}

impl<'a> Publication<'a> {
    fn read(topic: &Topic, given: &'a Members, schema: u32) -> Result<Self, AwsError> {
        let body = non_empty(text(given, "Message")).ok_or_else(|| invalid(Aws, "Empty message"))?.to_owned();
        let attributes = payload::read_attributes(given.get("MessageAttributes"))?;
        let is_known = |name: &&String| payload::is_attribute_name(name.trim_start_matches("AWS."), schema);
        if let Some(name) = attributes.keys().find(|name| !is_known(name)) {
            return Err(refused(
                Aws,
                "InvalidParameterValueException",
                format!("Invalid message attribute name '{name:.256}'."),
            ));
        }
        let payload = MessagePayload { body, attributes, trace_header: String::new() };
        if payload.size() > topic.bytes_max() {
            return Err(invalid(Aws, "Message too long"));
        }
        let subject = given.get("Subject").and_then(Value::as_str);
        if subject.is_some_and(|one| {
            !(1..=SUBJECT_CHARS_MAX).contains(&one.chars().count()) || one.contains(char::is_control)
        }) {
            return Err(invalid(Aws, "Subject"));
        }
        let id = |name| match non_empty(text(given, name)) {
            Some(id) if !payload::is_id(id) => Err(invalid(Aws, name)),
            id => Ok(id),
        };
        let group = id("MessageGroupId")?;
        let deduplication_id = match (topic.is_fifo(), id("MessageDeduplicationId")?) {
            (false, None) => None,
            (false, _) => {
                return Err(invalid(Aws, "MessageDeduplicationId Reason: The parameter is only valid for FIFO topics"));
            }
            _ if group.is_none() => return Err(invalid(Aws, LACKS_GROUP)),
            (_, Some(id)) => Some(id.to_owned()),
            _ if topic.attribute("ContentBasedDeduplication").eq_ignore_ascii_case("true") => {
                Some(payload.content_id())
            }
            _ => return Err(invalid(Aws, LACKS_DEDUPLICATION)),
        };
        let texts = if text(given, "MessageStructure") == "json" { structure(&payload.body)? } else { Members::new() };
        Ok(Self { id: String::new(), sequence: 0, subject, payload, texts, group, deduplication_id })
    }

    pub(super) fn text_for(&self, protocol: &str) -> &str {
        [protocol, "default"].iter().find_map(|key| self.texts.get(*key)?.as_str()).unwrap_or(&self.payload.body)
    }
}

pub(super) fn structure(message: &str) -> Result<Members, AwsError> {
    match serde_json::from_str::<Members>(message) {
        Ok(texts) if texts.get("default").is_some_and(Value::is_string) => Ok(texts),
        Ok(_) => Err(invalid(Aws, "Message Structure - No default entry in JSON message body")),
        Err(_) => Err(invalid(Aws, "Message Structure - JSON message body failed to parse")),
    }
}

pub(super) fn one(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let arn = non_empty(text(given, "TopicArn")).or(non_empty(text(given, "TargetArn")));
    let arn = arn.ok_or_else(|| invalid(Gap, "TopicArn or TargetArn Reason: Drydock publishes only to topics"))?;
    let mut fan_out = FanOut::new(apply, arn, given)?;
    let message = Publication::read(&fan_out.topic, given, apply.schema)?;
    fan_out.publish(apply, message)
}

pub(super) fn batch(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (mut fan_out, entries) = (FanOut::new(apply, text(given, "TopicArn"), given)?, batch::SNS.entries(given)?);
    let messages: Vec<_> = entries.iter().map(|entry| Publication::read(&fan_out.topic, entry, apply.schema)).collect();
    if messages.iter().flatten().map(|message| message.payload.size()).sum::<u64>() > fan_out.topic.bytes_max() {
        let text = "The length of all the messages put together is more than the limit.";
        return Err(refused(Aws, "BatchRequestTooLongException", text));
    }
    Ok(batch::response(&entries, messages.into_iter().map(|message| fan_out.publish(apply, message?))))
}

pub(super) fn outbox_is_full() -> AwsError {
    refused(Origin::Machine, "ThrottledException", "Too many messages are waiting for HTTP endpoints. Retry later.")
}

/// Makes a topic that is created again under the same name accept the same deduplication ids. The token that marks the deletion
/// outlives the tokens of all earlier messages.
pub(super) fn forget_duplicates(apply: &mut Apply<'_>, topic: &Topic) {
    if topic.is_fifo() {
        let sequence = storage::update(apply, apply.scope, |store| store.sequence += 1).sequence;
        storage::remember(apply, apply.scope, topic.arn(), MessageToken { sequence, ..Default::default() });
    }
}

/// A topic with the subscriptions that can get messages.
struct FanOut {
    topic: Topic,
    subscriptions: Vec<(Subscription, Option<Filter>)>,
    /// See [`DENIED_ENDPOINTS`].
    denied: BTreeSet<String>,
    /// The request's trace, which the copies in queues continue.
    trace_header: String,
    /// The part of [`WORK_BYTES_MAX`] that the request has used.
    work: u64,
}

impl FanOut {
    fn new(apply: &Apply<'_>, arn: &str, request: &Members) -> Result<Self, AwsError> {
        let topic = Topic::open(apply.state, apply.scope, arn)?;
        let active = Subscription::of_topic(apply.state, apply.scope, arn).into_iter().filter(|one| {
            matches!(one.protocol(), "sqs" | "lambda")
                || (one.protocol() == "firehose" && apply.schema >= SCHEMA_KEPT_DATA)
                || (!one.is_pending() && one.confirmation(apply.state, apply.scope).is_some())
        });
        let with_filter = |subscription: Subscription| {
            let filter = subscription
                .filter()
                .ok()?
                .map(|filter| filter.in_schema(subscription.attribute("FilterPolicy"), apply.schema));
            Some((subscription, filter))
        };
        let subscriptions = active.filter_map(with_filter).collect();
        let denied = request.get(DENIED_ENDPOINTS).filter(|_| apply.state.settings().like_aws);
        let denied = texts(denied).into_iter().map(str::to_owned).collect();
        let trace_header = if apply.schema >= SCHEMA_FAIR_STORES { text(request, TRACE_HEADER) } else { "" }.to_owned();
        Ok(Self { topic, subscriptions, denied, trace_header, work: 0 })
    }

    fn publish(&mut self, apply: &mut Apply<'_>, mut message: Publication<'_>) -> Answered {
        let response = |id: &str, sequence: Option<u64>| {
            Ok(set(json!({ "MessageId": id, "SequenceNumber": sequence.map(storage::sequence_number) })))
        };
        let within = message.group.filter(|_| self.topic.attribute("FifoThroughputScope") == "MessageGroup");
        let token_name = message.deduplication_id.as_ref();
        let token_name = token_name.map(|id| format!("{} {} {id}", self.topic.arn(), within.unwrap_or_default()));
        let now = storage::steady(apply.state, apply.scope, apply.now);
        let token = |name: &str| storage::token(apply.state, apply.scope, name, now);
        if let Some(first) = token_name.as_deref().and_then(token)
            && token(self.topic.arn()).is_none_or(|deletion| deletion.sequence < first.sequence)
        {
            return response(&first.message_id, Some(first.sequence));
        }
        (message.id, message.sequence) = (apply.ids.uuid(), storage::next_sequence(apply));
        let copies = self.copies(apply, &message)?;
        if let Some(name) = &token_name {
            let sequence = storage::update(apply, apply.scope, |store| store.sequence = message.sequence).sequence;
            storage::remember(
                apply,
                apply.scope,
                name,
                MessageToken { message_id: message.id.clone(), sequence, ..Default::default() },
            );
        }
        for (at, payload) in copies {
            let (to, _) = &self.subscriptions[at];
            if to.is_http() {
                outbox::add(
                    apply,
                    to.arn(),
                    envelope::notification_request(&self.topic, to, &message.id, payload.body),
                );
            } else if self.denied.contains(to.endpoint()) || !hand_over(apply, to, &payload.body) {
                enqueue(apply, to, &message, payload, &self.denied);
            }
        }
        response(&message.id, token_name.map(|_| message.sequence))
    }

    /// The payload for each subscription whose filter matches, with the subscription's index. Fails unless there is room for all.
    fn copies(
        &mut self,
        apply: &Apply<'_>,
        message: &Publication<'_>,
    ) -> Result<Vec<(usize, MessagePayload)>, AwsError> {
        let mut spend = |bytes: u64| {
            self.work += bytes;
            let reason = "Message too long for this many subscriptions and filter conditions";
            if self.work > WORK_BYTES_MAX { Err(invalid(Gap, reason)) } else { Ok(()) }
        };
        let (mut copies, mut documents) = (Vec::new(), BTreeMap::new());
        let (body_bytes, attributes) = (message.payload.body.len() as u64, &message.payload.attributes);
        let attribute_bytes = message.payload.size() - body_bytes;
        for (at, (to, filter)) in self.subscriptions.iter().enumerate() {
            if let Some(Filter { pattern, is_of_body }) = filter {
                spend(pattern.size().comparisons as u64 * if *is_of_body { body_bytes } else { attribute_bytes })?;
                let document = documents.entry((is_of_body, to.protocol())).or_insert_with(|| match is_of_body {
                    true => serde_json::from_str(message.text_for(to.protocol())).unwrap_or_default(),
                    false => filter::document(attributes),
                });
                if !(document.is_object() && pattern.matches(document)) {
                    continue;
                }
            }
            if to.is_http() && outbox::is_backed_up(apply.state, apply.scope, to.arn()) {
                return Err(outbox_is_full());
            }
            let body = envelope::notification(apply, &self.topic, to, message);
            let attributes = if to.is_raw() { attributes.clone() } else { Attributes::new() };
            let payload = MessagePayload { body, attributes, trace_header: self.trace_header.clone() };
            spend(payload.size())?;
            copies.push((at, payload));
        }
        let total = |is_http: bool| {
            let chosen = copies.iter().filter(|(at, _)| self.subscriptions[*at].0.is_http() == is_http);
            let sizes = chosen.map(|(_, payload)| payload.size() + payload.trace_header.len() as u64);
            sizes.fold((0, 0), |(count, bytes), size| (count + 1, bytes + size))
        };
        let ((messages, queued_bytes), (requests, request_bytes)) = (total(false), total(true));
        if !storage::has_room(apply.state, messages + u64::from(self.topic.is_fifo()), queued_bytes) {
            return Err(refused(Origin::Machine, "ThrottledException", storage::FULL));
        }
        let endpoints = copies.iter().map(|(at, _)| self.subscriptions[*at].0.endpoint());
        if let Some(reason) = crate::sqs::shares::lack_of_room_among(apply, endpoints) {
            return Err(refused(Origin::Machine, "ThrottledException", reason));
        }
        let receivers = copies.iter().map(|(at, _)| &self.subscriptions[*at].0);
        let owners: Vec<&str> = receivers.filter(|to| to.is_http()).map(Subscription::arn).collect();
        if requests > 0 && !outbox::has_room_for(apply, &owners, request_bytes) {
            return Err(outbox_is_full());
        }
        Ok(copies)
    }
}

/// Gives a copy to a subscribed function or Firehose stream. Returns whether such a subscriber has taken it.
fn hand_over(apply: &mut Apply<'_>, to: &Subscription, body: &str) -> bool {
    match to.protocol() {
        "lambda" => functions::send_event(apply, to.endpoint(), &envelope::for_function(to, body)).is_ok(),
        "firehose" => {
            let place = format!(":{}:{}:deliverystream/", apply.scope.region, apply.scope.account);
            let Some((_, name)) = to.endpoint().split_once(&place) else { return false };
            let request =
                json!({ "DeliveryStreamName": name, "Record": { "Data": STANDARD.encode(format!("{body}\n")) } });
            write_by_name(apply, "firehose", "PutRecord", &request.to_string()).is_ok()
        }
        _ => false,
    }
}

/// Sends a copy to a subscribed queue. As on AWS, a copy that a queue or a function refuses goes to the subscription's dead-letter
/// queue, or is counted and discarded if there is none.
fn enqueue(
    apply: &mut Apply<'_>,
    to: &Subscription,
    message: &Publication<'_>,
    payload: MessagePayload,
    denied: &BTreeSet<String>,
) {
    let mut outgoing =
        Outgoing { payload, group: message.group, deduplication_id: None, delay_seconds: None, is_admitted: true };
    for arn in [to.endpoint().to_owned()].into_iter().chain(to.dead_letter_arn()).filter(|arn| !denied.contains(arn)) {
        let region = arn.split(':').nth(3).unwrap_or_default().to_owned();
        let scope = Scope { region, account: apply.scope.account.clone() };
        if let Some(mut queue) = Queue::with_arn(apply.state, &scope, apply.now, &arn) {
            outgoing.deduplication_id = message.deduplication_id.as_deref().filter(|_| queue.is_fifo());
            // A FIFO topic's groups are for FIFO queues. Only a standard topic passes its groups to standard queues.
            let drops_group =
                message.deduplication_id.is_some() && !queue.is_fifo() && apply.schema >= SCHEMA_FAIR_STORES;
            outgoing.group = message.group.filter(|_| !drops_group);
            if queue.send(apply, &outgoing).is_ok() {
                return;
            }
        }
    }
    let losses: SubscriptionLosses = apply.state.document(apply.scope, to.arn()).unwrap_or_default();
    apply.put_document(apply.scope, to.arn(), &SubscriptionLosses { messages: losses.messages + 1 });
}
