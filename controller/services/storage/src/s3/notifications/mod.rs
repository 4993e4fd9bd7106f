//! The notifications of buckets. The entry that changes an object also delivers or stores its notifications, so no failover loses one.

mod configuration;
mod delivery;
mod event;
mod validation;

use std::collections::BTreeMap;

pub(crate) use configuration::ACTIVATABLE;
use configuration::Configuration;
pub(super) use configuration::{forget, put};
pub(crate) use delivery::problems;
use drydock_kit::table::{Change, Members, Records};
use drydock_kit::{Apply, AwsError, Lineage, announce};
use drydock_model::lineage::{self, mark};
use event::Occasion;
pub use event::Requester;
pub(super) use event::{Event, EventKind};
pub(crate) use validation::RESTRICTION;
pub(super) use validation::normalize;
pub use validation::validate_destinations;

use super::buckets::Bucket;
use crate::proto::state::{BucketNotification, BucketNotifier, NotificationChannel};

/// How often one chain of uploads and functions may pass through a rule. The next notification is skipped.
const ROUNDS_MAX: usize = 8;

/// A notification for one rule.
struct Notice {
    channel: NotificationChannel,
    /// The rule's mark in a [`Lineage`].
    mark: String,
    body: String,
}

/// The changes that send the notifications for the events of one request. Entries of released schemas find no active configuration.
///
/// # Errors
/// Too many notifications are waiting, so the request must not be acknowledged.
pub(super) fn emit(
    records: &Records<'_>,
    bucket: &Bucket,
    given: &Members,
    events: &[Event<'_>],
) -> Result<Vec<Change>, AwsError> {
    let scope = bucket.scope(records);
    let Some(notifier) = records.state.document::<BucketNotifier>(&scope, &bucket.name) else { return Ok(Vec::new()) };
    let configuration = Configuration::of(records, bucket);
    let occasion = Occasion::new(records, bucket, given);
    let events: Vec<Event<'_>> = events.iter().map(|event| occasion.refine(*event)).collect();
    let matches = || {
        let numbered = events.iter().enumerate();
        numbered.flat_map(|(at, event)| {
            configuration.rules().filter(move |rule| rule.matches(event)).map(move |rule| (at, event, rule))
        })
    };
    let mut counts = BTreeMap::<&str, u64>::new();
    for (_, _, rule) in matches() {
        *counts.entry(&rule.destination).or_default() += 1;
    }
    delivery::check_room(records.state, &scope, &bucket.name, &counts)?;

    let notices = matches().map(|(at, event, rule)| Notice {
        channel: NotificationChannel::new(&bucket.name, &rule.destination, &notifier.creator),
        mark: mark(&bucket.row(&format!("{} {}", rule.id, rule.destination))),
        body: occasion.message(event, at, &rule.id),
    });
    let notices: Vec<Notice> = notices.collect();
    let for_bus = events.iter().enumerate().filter(|_| configuration.has_bus());
    let announcements: Vec<_> = for_bus.map(|(at, event)| occasion.announcement(event, at)).collect();
    let trace_header = occasion.requester.trace_header;
    let send_all = move |apply: &mut Apply<'_>| {
        let lineage = Lineage::in_header(&trace_header).unwrap_or_else(|| apply.lineage().clone());
        for notice in notices {
            send(apply, notice, &trace_header, lineage.marks());
        }
        for announcement in &announcements {
            announce(apply, announcement, lineage.marks());
        }
    };
    Ok(vec![Change::Other(Box::new(move |apply| apply.in_scope(&scope, send_all)))])
}

fn send(apply: &mut Apply<'_>, notice: Notice, trace_header: &str, marks: &[String]) {
    let rounds = marks.iter().filter(|mark| **mark == notice.mark).count();
    // A full chain has lost its beginning, so a ring of several rules would never show enough rounds.
    let rounds_max = if marks.len() >= lineage::DEPTH_MAX { 1 } else { ROUNDS_MAX };
    if rounds >= rounds_max {
        notice.channel.note_failure(
            apply,
            "It keeps triggering itself. Give the notification a prefix or a suffix.",
            true,
        );
        return;
    }
    let lineage = marks.iter().cloned().chain([notice.mark]).collect();
    notice
        .channel
        .send(apply, &BucketNotification { body: notice.body, trace_header: trace_header.to_owned(), lineage });
}
