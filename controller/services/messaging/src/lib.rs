//! SQS and SNS. Messages are part of the replicated state, so an acknowledged message survives whatever any write survives. The two
//! services share a crate because a topic delivers to its queues within the entry of the Publish.

mod authorization;
mod batch;
pub mod parts;
mod payload;
mod resource_types;
mod sns;
mod sqs;
mod storage;
mod stored;
mod tagged;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::Origin::Aws;
use drydock_kit::table::{Members, Records};
use drydock_kit::{AwsError, Document as _, DocumentKind, SCHEMA_STRICTER, Service, Timer, apply_message};
use proto::state::{
    MessageGroup, MessageMoveTask, MessagePayload, MessageStore, MessageSweeper, MessageToken, QueueContents,
    QueuedMessage, RequestPart, SubscriptionConfirmation, SubscriptionLosses,
};
use serde_json::Value;
pub use sns::subscriptions::hide_pending_arns;
pub use sqs::{Availability, Receive};

/// SQS and SNS.
pub static SERVICE: Service = Service {
    tables: &[&sqs::TABLE, &sns::TABLE],
    internal: &[(parts::STORE, |apply, request| apply_message(apply, request, parts::store))],
    kinds: &[
        DocumentKind::of::<MessageStore>(),
        DocumentKind::of::<QueueContents>(),
        DocumentKind::of::<QueuedMessage>(),
        DocumentKind::of::<MessagePayload>(),
        DocumentKind::of::<MessageGroup>(),
        DocumentKind::of::<MessageToken>(),
        DocumentKind::of::<MessageSweeper>(),
        DocumentKind::of::<MessageMoveTask>(),
        DocumentKind::of::<RequestPart>(),
        DocumentKind::of::<SubscriptionConfirmation>(),
        DocumentKind::of::<SubscriptionLosses>(),
    ],
    timers: &[Timer::of::<MessageSweeper>(), Timer::of::<MessageMoveTask>(), Timer::of::<RequestPart>()],
    integration: Some(&sqs::metrics::Queues),
    described: &[sns::subscriptions::UNDELIVERED],
    restrictions: &[
        &sqs::refusals::ATTRIBUTE,
        &sqs::refusals::EMPTY_ID,
        &sqs::refusals::FIFO_BATCH,
        &sqs::refusals::POLICY,
        &sqs::refusals::PURGE,
        &sns::refusals::ARN,
        &sns::refusals::DEAD_LETTERS,
        // AWS reports a wrong message before a missing id.
        &sns::refusals::MESSAGE,
        &sns::refusals::FIFO_BATCH,
        &sns::refusals::POLICY,
        &sns::refusals::SUBSCRIPTION,
        &sns::refusals::TAGS,
    ],
    resource_types: &[resource_types::TYPES],
    stored: stored::KINDS,
    taggable: tagged::TAGGABLE,
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_STRICTER)
};

/// The document of this kind that has a queue's name changes whenever a write can have made a message available.
pub const QUEUE_KIND: &str = QueueContents::KIND;
/// The field that controllers add to CreateQueue and Subscribe: the URL of their AWS port.
pub const ORIGIN: &str = "DrydockOrigin";
/// The field of a Publish in which the leader names the queues and functions whose policies refuse the topic.
pub const DENIED_ENDPOINTS: &str = "DrydockDeniedEndpoints";
/// The field of a Publish in which a controller passes on the request's `X-Amzn-Trace-Id`.
pub const TRACE_HEADER: &str = "DrydockTraceHeader";
/// The field that marks a ConfirmSubscription or Unsubscribe that came by a link, without credentials.
pub const BY_LINK: &str = "DrydockByLink";
/// The path of these links. Newer links have a slash after it.
pub const LINK_PATH: &str = "/_drydock/sns";

/// Renders JSON in an order that no setting of a library changes.
fn ordered(mut document: Value) -> String {
    document.sort_all_objects();
    document.to_string()
}

/// Requests that come by gRPC haven't been compared with AWS's model.
fn check_attributes_are_a_map(records: &Records<'_>, given: &Members) -> Result<(), AwsError> {
    let is_map = given.get("Attributes").is_none_or(Value::is_object);
    if is_map { Ok(()) } else { Err(records.invalid(Aws, "Attributes must be a map.")) }
}

fn non_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

/// Whether a name has 1 to `max` letters, digits, hyphens and underscores.
fn is_name(name: &str, max: usize) -> bool {
    (1..=max).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

/// The resource's name in the ARN of a queue or a topic.
fn name_in(arn: &str) -> &str {
    arn.rsplit(':').next().unwrap_or_default()
}

/// Whether a text has the form of the ARN of a queue or a topic.
fn is_arn_of(service: &str, arn: &str) -> bool {
    matches!(arn.splitn(7, ':').collect::<Vec<_>>()[..], ["arn", _, found, _, _, name] if found == service && !name.is_empty())
}
