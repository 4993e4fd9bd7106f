//! Receipt handles, and the operations that take one: deleting a message and changing its visibility.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::Aws;
use drydock_kit::table::rows::text;
use drydock_kit::table::{Answered, Members};
use drydock_kit::{Apply, AwsError, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, refused};

use super::attributes::VISIBILITY;
use super::store::Queue;
use super::{invalid_value, missing_parameter, number_within};
use crate::proto::state::QueuedMessage;
use crate::{batch, payload};

const HANDLE: &str = "ReceiptHandle";
/// The start of AWS's handles, which is three whole bytes in Base64.
const HANDLE_START: &str = "AQEB";

/// The handle for one receive of a message. As on AWS, it is Base64, because libraries join it to other texts with hyphens.
pub(super) fn handle(schema: u32, queue: &Queue<'_>, name: &str, receive_count: u64) -> String {
    let receipt = receipt(queue, name, receive_count);
    if schema >= SCHEMA_FAIR_STORES { format!("{HANDLE_START}{}", STANDARD.encode(receipt)) } else { receipt }
}

/// The text inside a handle, which is the whole handle before [`SCHEMA_FAIR_STORES`]. Its checksum also covers the queue's ARN.
fn receipt(queue: &Queue<'_>, name: &str, receive_count: u64) -> String {
    format!("{name}-{receive_count}-{:.16}", payload::md5(format!("{} {name} {receive_count}", queue.arn())))
}

fn decode(handle: &str) -> Option<String> {
    String::from_utf8(STANDARD.decode(handle.strip_prefix(HANDLE_START)?).ok()?).ok()
}

/// The message of a request's handle, unless the message is gone, and whether the handle is from the latest receive.
fn find(apply: &Apply<'_>, queue: &Queue<'_>, given: &Members) -> Result<Option<(QueuedMessage, bool)>, AwsError> {
    let decoded = decode(text(given, HANDLE)).filter(|_| apply.schema >= SCHEMA_FAIR_STORES);
    let claimed = decoded.as_deref().unwrap_or_else(|| text(given, HANDLE));
    let mut parts = claimed.split('-');
    let parsed = parts.next().zip(parts.next().and_then(|count| count.parse().ok()));
    let parsed = parsed.filter(|(name, count)| receipt(queue, name, *count) == claimed);
    let (name, count) = parsed.ok_or_else(|| {
        let message = if apply.schema >= SCHEMA_KEPT_DATA {
            format!("The input receipt handle \"{:.256}\" is not a valid receipt handle.", text(given, HANDLE))
        } else {
            "The input receipt handle is invalid.".to_owned()
        };
        refused(Aws, "ReceiptHandleIsInvalid", message)
    })?;
    let message = apply.state.document::<QueuedMessage>(queue.scope, name).filter(|one| one.queue == queue.contents.id);
    Ok(message.map(|message| {
        let is_latest = message.receive_count == count;
        (message, is_latest)
    }))
}

fn delete_in(apply: &mut Apply<'_>, queue: &mut Queue<'_>, given: &Members) -> Answered {
    match find(apply, queue, given)? {
        Some((message, is_latest)) if queue.is_fifo() && !(is_latest && message.visible_at > queue.now) => {
            return Err(invalid_value(HANDLE, text(given, HANDLE), "The receipt handle has expired"));
        }
        Some((message, true)) => queue.delete(apply, &message),
        _ => {}
    }
    Ok(Members::new())
}

fn change_in(apply: &mut Apply<'_>, queue: &mut Queue<'_>, given: &Members) -> Answered {
    let seconds = number_within(given, VISIBILITY.name, 0, VISIBILITY.max)?;
    let seconds = seconds.ok_or_else(|| missing_parameter(VISIBILITY.name))?;
    // A standard queue takes a late heartbeat: any handle of the message works, even after its timeout.
    let takes_late = !queue.is_fifo() && apply.schema >= SCHEMA_KEPT_DATA;
    let Some((mut message, _)) = find(apply, queue, given)?.filter(|(_, is_latest)| *is_latest || takes_late) else {
        let reason = "Message does not exist or is not available for visibility timeout change";
        return Err(invalid_value(HANDLE, text(given, HANDLE), reason));
    };
    let Some(received_at) = message.received_at.filter(|_| takes_late || message.visible_at > queue.now) else {
        return Err(refused(Aws, "MessageNotInflight", "The specified message isn't in flight."));
    };
    if queue.now.saturating_sub(received_at) / 1_000 + seconds > VISIBILITY.max {
        let reason = "Total VisibilityTimeout for the message is beyond the limit [43200 seconds]";
        return Err(invalid_value(VISIBILITY.name, &seconds.to_string(), reason));
    }
    message.visible_at = queue.now + seconds * 1_000;
    queue.put(apply, &message);
    queue.announce(apply);
    Ok(Members::new())
}

pub(super) fn delete(apply: &mut Apply<'_>, given: &Members) -> Answered {
    delete_in(apply, &mut Queue::of(apply, given)?, given)
}

pub(super) fn change(apply: &mut Apply<'_>, given: &Members) -> Answered {
    change_in(apply, &mut Queue::of(apply, given)?, given)
}

pub(super) fn delete_batch(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (mut queue, entries) = (Queue::of(apply, given)?, batch::SQS.entries(given)?);
    Ok(batch::response(&entries, entries.iter().map(|entry| delete_in(apply, &mut queue, entry))))
}

pub(super) fn change_batch(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (mut queue, entries) = (Queue::of(apply, given)?, batch::SQS.entries(given)?);
    Ok(batch::response(&entries, entries.iter().map(|entry| change_in(apply, &mut queue, entry))))
}
