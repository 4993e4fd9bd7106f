//! The JSON documents and HTTP requests that subscribers get.

use drydock_kit::outbox::HttpDelivery;
use drydock_kit::table::Members;
use drydock_kit::table::rows::set;
use drydock_kit::{Apply, SCHEMA_FAIR_STORES, timestamp};
use serde_json::{Value, json};

use super::publish::Publication;
use super::retries;
use super::subscriptions::Subscription;
use super::topics::Topic;
use crate::proto::state::SubscriptionConfirmation;
use crate::{LINK_PATH, name_in, ordered, storage};

/// "unsigned" in Base64. AWS's validators fetch certificates only from AWS, so no signature of Drydock's could be verified.
const SIGNATURE: &str = "dW5zaWduZWQ=";
/// The origin of the links in a queue's messages. As on AWS, these links can't end the subscription.
const DEFAULT_ORIGIN: &str = "http://localhost:4566";
/// The certificate's file is named as on AWS, but doesn't exist.
const CERTIFICATE: &str = "SimpleNotificationService-00000000000000000000000000000000.pem";

/// A link that stands for a request. As on AWS, the query follows a slash.
fn link(apply: &Apply<'_>, origin: &str, query: &str) -> String {
    let slash = if apply.schema >= SCHEMA_FAIR_STORES { "/" } else { "" };
    format!("{origin}{LINK_PATH}{slash}?{query}")
}

/// Adds the fields that all documents have.
fn document(apply: &Apply<'_>, topic: &Topic, origin: &str, fields: Value) -> String {
    let second = timestamp(apply.now - apply.now % 1_000).to_string();
    let time = format!("{}.{:03}Z", second.trim_end_matches('Z'), apply.now % 1_000);
    let mut fields = set(fields);
    fields.extend(set(json!({ "TopicArn": topic.arn(), "Timestamp": time })));
    if !topic.is_fifo() {
        let (version, file) = match topic.attribute("SignatureVersion") {
            _ if apply.schema < SCHEMA_FAIR_STORES => ("1", "unsigned.pem"),
            "2" => ("2", CERTIFICATE),
            _ => ("1", CERTIFICATE),
        };
        let certificate = format!("{origin}{LINK_PATH}/{file}");
        fields
            .extend(set(json!({ "SignatureVersion": version, "Signature": SIGNATURE, "SigningCertURL": certificate })));
    }
    ordered(fields.into())
}

/// The body that a subscriber gets for a published message.
pub(super) fn notification(apply: &Apply<'_>, topic: &Topic, to: &Subscription, message: &Publication<'_>) -> String {
    let text = message.text_for(to.protocol());
    if to.is_raw() {
        return text.to_owned();
    }
    let origin = to.confirmation(apply.state, apply.scope).map_or_else(|| DEFAULT_ORIGIN.to_owned(), |one| one.origin);
    let attributes = message.payload.attributes.iter();
    let attributes: Members =
        attributes.map(|(name, one)| (name.clone(), json!({ "Type": one.data_type, "Value": one.text() }))).collect();
    let fields = json!({
        "Type": "Notification",
        "MessageId": message.id,
        "SequenceNumber": topic.is_fifo().then(|| storage::sequence_number(message.sequence)),
        "Subject": message.subject,
        "Message": text,
        "UnsubscribeURL": link(apply, &origin, &format!("Action=Unsubscribe&SubscriptionArn={}", to.arn())),
        "MessageAttributes": (!attributes.is_empty()).then_some(attributes),
    });
    document(apply, topic, &origin, fields)
}

/// A function's event for a notification.
pub(super) fn for_function(to: &Subscription, notification: &str) -> String {
    let mut fields = set(notification.parse().unwrap_or_default());
    for (name, other) in [("SigningCertURL", "SigningCertUrl"), ("UnsubscribeURL", "UnsubscribeUrl")] {
        let value = fields.remove(name).unwrap_or_default();
        fields.insert(other.to_owned(), value);
    }
    fields.entry("Subject").or_insert(Value::Null);
    fields.entry("MessageAttributes").or_insert_with(|| json!({}));
    let record =
        json!({ "EventSource": "aws:sns", "EventVersion": "1.0", "EventSubscriptionArn": to.arn(), "Sns": fields });
    ordered(json!({ "Records": [record] }))
}

fn request(topic: &Topic, to: &Subscription, kind: &str, id: &str, body: String) -> HttpDelivery {
    let (retry_delays_ms, content_type) =
        retries::resolve(topic.attribute("DeliveryPolicy"), to.attribute("DeliveryPolicy"));
    let headers = [
        ("content-type", &*content_type),
        ("user-agent", "Amazon Simple Notification Service Agent"),
        ("x-amz-sns-message-type", kind),
        ("x-amz-sns-message-id", id),
        ("x-amz-sns-topic-arn", topic.arn()),
    ];
    let headers = headers.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    HttpDelivery { url: to.endpoint().to_owned(), headers, body, retry_delays_ms, ..Default::default() }
}

pub(super) fn notification_request(topic: &Topic, to: &Subscription, id: &str, body: String) -> HttpDelivery {
    let mut request = request(topic, to, "Notification", id, body);
    request.headers.insert("x-amz-sns-subscription-arn".to_owned(), to.arn().to_owned());
    request.headers.extend(to.is_raw().then(|| ("x-amz-sns-rawdelivery".to_owned(), "true".to_owned())));
    let is_local = |arn: &String| arn.split(':').skip(3).take(2).eq(topic.arn().split(':').skip(3).take(2));
    request.dead_letter_queue =
        to.dead_letter_arn().filter(is_local).map(|arn| name_in(&arn).to_owned()).unwrap_or_default();
    request
}

pub(super) fn confirmation_request(
    apply: &mut Apply<'_>,
    topic: &Topic,
    to: &Subscription,
    SubscriptionConfirmation { token, origin }: &SubscriptionConfirmation,
) -> HttpDelivery {
    let (kind, id, arn) = ("SubscriptionConfirmation", apply.ids.uuid(), topic.arn());
    let text = format!(
        "You have chosen to subscribe to the topic {arn}.\nTo confirm the subscription, visit the SubscribeURL included in this \
         message."
    );
    let url = link(apply, origin, &format!("Action=ConfirmSubscription&TopicArn={arn}&Token={token}"));
    let fields = json!({ "Type": kind, "MessageId": id, "Token": token, "Message": text, "SubscribeURL": url });
    request(topic, to, kind, &id, document(apply, topic, origin, fields))
}
