//! The parts of CloudWatch Logs around its groups and streams, and Firehose. The state has their configuration, and the leader moves the
//! data with the pure steps of [`filters`] and [`firehose`].

mod authorization;
pub mod failures;
pub mod filters;
pub mod firehose;
mod logs;
mod policy_rules;
pub mod stored;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use std::collections::BTreeMap;
use std::io::Write as _;

use drydock_kit::table::Described;
use drydock_kit::taggable::{Notation, Taggable};
use drydock_kit::{
    Apply, DocumentKind, Integration, Query, SCHEMA_KEPT_DATA, Scope, Service, ServiceProblem, State, StreamConsumer,
    apply_message,
};
use drydock_proto::logs::LogGroup;
use flate2::Compression;
use flate2::write::GzEncoder;
use proto::state::{ActiveLogFilter, FirehoseProgress, FlowFailure};

/// The two services.
pub static SERVICE: Service = Service {
    tables: &[&logs::TABLE, &firehose::TABLE],
    internal: &[
        (failures::RECORD, |apply, request| apply_message(apply, request, failures::record)),
        (firehose::CHECKPOINT, |apply, request| apply_message(apply, request, firehose::checkpoint)),
    ],
    kinds: &[
        DocumentKind::of::<ActiveLogFilter>(),
        DocumentKind::of::<FlowFailure>(),
        DocumentKind::of::<FirehoseProgress>(),
    ],
    integration: Some(&Logs),
    described: &[
        Described { service: &logs::TABLE, kind: logs::METRIC_FILTER, is_notable: true, describe: filters::describe },
        Described {
            service: &logs::TABLE,
            kind: logs::SUBSCRIPTION_FILTER,
            is_notable: true,
            describe: filters::describe,
        },
        Described { service: &firehose::TABLE, kind: firehose::STREAM, is_notable: true, describe: firehose::describe },
    ],
    activatable: filters::ACTIVATABLE,
    restrictions: &[
        &policy_rules::RESOURCE,
        &policy_rules::DESTINATION,
        &policy_rules::DELIVERY,
        &filters::METRIC_RULES,
        &filters::SUBSCRIPTION_RULES,
        &firehose::HTTPS_ONLY,
    ],
    resource_types: &[logs::TYPES, firehose::TYPES],
    stored: stored::KINDS,
    taggable: &[
        Taggable { notation: Notation::LOGS, ..Taggable::table("logs", &logs::TABLE) },
        Taggable::table("firehose", &firehose::TABLE)
            .written_by("TagDeliveryStream", "UntagDeliveryStream")
            .named_in("DeliveryStreamName")
            .by_name(),
    ],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_KEPT_DATA)
};

#[allow(clippy::expect_used, reason = "the encoder writes to memory")]
fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).and_then(|()| encoder.finish()).expect("a vector takes every write")
}

struct Logs;

impl Integration for Logs {
    fn complete_log_group(&self, state: &State, scope: &Scope, group: &mut LogGroup) {
        logs::complete_group(state, scope, group);
    }

    fn log_resource_tags(&self, state: &State, scope: &Scope, arn: &str) -> Option<BTreeMap<String, String>> {
        logs::tags(state, scope, arn)
    }

    fn set_log_resource_tags(&self, apply: &mut Apply<'_>, arn: &str, tags: &BTreeMap<String, String>) {
        logs::set_tags(apply, arn, tags);
    }

    fn log_group_deleted(&self, apply: &mut Apply<'_>, group: &str) {
        logs::remove_with_group(apply, group);
    }

    fn stream_consumers(&self, state: &State, scope: &Scope, stream: &str) -> Vec<StreamConsumer> {
        firehose::consumers(state, scope, stream)
    }

    fn problems(&self, query: &Query<'_>) -> Vec<ServiceProblem> {
        failures::problems(query)
    }
}
