//! The acknowledged records that an earlier release evicted, or that expired before a consumer got them. No client gets an error for such a loss, so
//! `drydock status` reports it.

use drydock_proto::control::FindingResource;

use super::{bytes_max, usage};
use crate::proto::state::RecordLoss;
use crate::{Apply, ClockShift, Document, Millis, PROBLEM_SHOWN_MS, Query, Scope, ServiceProblem, time_text};

/// The kind of the problem.
pub const LOSS: &str = "loss";
/// The name of its finding, by which a user accepts the losses of a resource.
pub const LOSS_FINDING: &str = "records-lost";
/// A loss is a fault for [`PROBLEM_SHOWN_MS`], and a warning until this much running time has passed.
const REMEMBERED_MS: Millis = 7 * 24 * 3_600_000;
/// The losses of a region. A further loss replaces the oldest.
const LOSSES_MAX: usize = 100;

impl Document for RecordLoss {
    const KIND: &'static str = "shards:loss";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.start_of_wait(&mut self.at, &mut self.downtime_ms);
    }
}

/// Counts records that have expired before `consumer` read them, or else that were evicted.
pub(super) fn note(apply: &mut Apply<'_>, scope: &Scope, stream: &str, consumer: Option<String>, records: usize) {
    if records == 0 {
        return;
    }
    let mut loss =
        RecordLoss { stream: stream.to_owned(), consumer, records: records as u64, at: apply.now, downtime_ms: 0 };
    if let Some(earlier) = apply.state.document::<RecordLoss>(scope, &loss.name()) {
        if earlier.age(apply.now) < REMEMBERED_MS {
            loss.records += earlier.records;
        }
    } else {
        let others = apply.state.documents::<RecordLoss>(scope, "");
        if let Some(oldest) = others.iter().min_by_key(|other| other.at).filter(|_| others.len() >= LOSSES_MAX) {
            apply.remove_document::<RecordLoss>(scope, &oldest.name());
        }
    }
    apply.put_document(scope, &loss.name(), &loss);
}

pub(super) fn problems(query: &Query<'_>) -> Vec<ServiceProblem> {
    // Entries of schema 7 note only the latest eviction, and don't count its records.
    let usage = usage(query.state, query.scope);
    let uncounted = usage.evicted_at.map(|at| RecordLoss { stream: usage.evicted_stream, at, ..RecordLoss::default() });
    let losses = query.state.documents::<RecordLoss>(query.scope, "").into_iter().chain(uncounted);
    losses.filter(|loss| loss.age(query.now) < REMEMBERED_MS).map(|loss| loss.problem(query)).collect()
}

/// The resource that a stream belongs to.
pub(super) fn resource(query: &Query<'_>, stream: &str) -> FindingResource {
    let name = stream.split('/').nth(1).unwrap_or(stream);
    let (resource_type, service, noun) = match stream.split(':').nth(2) {
        Some("dynamodb") => ("AWS::DynamoDB::Table", "dynamodb", "table"),
        Some("firehose") => ("AWS::KinesisFirehose::DeliveryStream", "firehose", "deliverystream"),
        _ => ("AWS::Kinesis::Stream", "kinesis", "stream"),
    };
    query.finding_resource(resource_type, service, &format!("{noun}/{name}"), name)
}

impl RecordLoss {
    fn name(&self) -> String {
        format!("{} {}", self.stream, self.consumer())
    }

    fn age(&self, now: Millis) -> Millis {
        now.saturating_sub(self.at.saturating_add_signed(self.downtime_ms))
    }

    fn problem(&self, query: &Query<'_>) -> ServiceProblem {
        let records = match self.records {
            0 => "records".to_owned(),
            1 => "1 record".to_owned(),
            count => format!("{count} records"),
        };
        let cause = match &self.consumer {
            Some(consumer) if *consumer == self.stream => "that expired undelivered".to_owned(),
            Some(consumer) => format!("that expired before delivery to {consumer}"),
            None => format!(
                "early, because all streams together hold at most {} MiB",
                bytes_max(query.state.schema()) >> 20
            ),
        };
        let resource = resource(query, &self.stream);
        let message = format!(
            "The stream {} has lost {records} {cause}. The latest loss was at {}. A loss is an error for an hour, unless you run \
             `drydock check dismiss {LOSS_FINDING}:{}`.",
            self.stream,
            time_text(self.at, "Z"),
            resource.name
        );
        let is_fault = self.age(query.now) < PROBLEM_SHOWN_MS;
        ServiceProblem { kind: LOSS.to_owned(), message, is_fault, resource: Some(resource) }
    }
}
