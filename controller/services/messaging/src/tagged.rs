//! Declares queues and topics to the Resource Groups Tagging API.

use drydock_kit::table::Records;
use drydock_kit::taggable::{Retagging, Taggable, tagged};
use drydock_kit::{Query, Tagged};
use serde_json::Value;

use crate::{sns, sqs};

pub(crate) const TAGGABLE: &[Taggable] = &[
    Taggable { request: queue_request, ..Taggable::table("sqs", &sqs::TABLE) }
        .written_by("TagQueue", "UntagQueue")
        .named_in("QueueUrl")
        .listed_by(queues),
    Taggable::table("sns", &sns::TABLE),
];

fn queue_request(retagging: &Retagging<'_>) -> Value {
    let scope = retagging.query.scope;
    retagging.request(format!("https://sqs.{}.amazonaws.com/{}/{}", scope.region, scope.account, retagging.path))
}

/// A queue has its ARN only among its attributes.
fn queues(query: &Query<'_>) -> Vec<Tagged> {
    let records = Records::new(&sqs::TABLE, query.state, query.scope);
    let queues = records.all(records.kind("queue")).into_iter();
    queues
        .map(|queue| tagged(records.filling(&[&queue.members]).text("{Attributes.QueueArn}"), "sqs:queue", queue.tags))
        .collect()
}
