//! Requests that succeed here although AWS may refuse them. Each leaves a record, from which `drydock check` makes a finding.
//!
//! There is one record for each rule and resource, so a busy client causes few writes.

use prost::Message as _;
use serde_json::Value;

pub use crate::proto::state::ToleratedRequest;
use crate::{
    Apply, AwsError, Call, ClockShift, Document, DocumentKind, Keys, Millis, PROBLEM_SHOWN_MS, Query, Registry,
    SCHEMA_KEPT_DATA, Service, apply_message,
};

/// Records in a region. When there are more, the oldest is dropped.
pub const RECORDS_MAX: usize = 1_000;
/// Characters of a record's resource and of its message. The rest is cut off.
const TEXT_CHARS_MAX: usize = 1_024;
/// A request that keeps breaking a rule renews its record this often.
const RENEWAL_MS: Millis = 60_000;
/// The log's name for the write that carries a [`ToleratedRequest`].
pub const RECORD: &str = "/drydock.restrictions/Record";

pub(crate) static SERVICE: Service = Service {
    internal: &[(RECORD, |apply, request| {
        apply_message(apply, request, |apply, record| {
            store(apply, record);
            Ok::<_, AwsError>(())
        })
    })],
    advisories: &[&STAND_IN],
    kinds: &[DocumentKind::of::<ToleratedRequest>()],
    ..Service::new(&[], &[], |_| SCHEMA_KEPT_DATA)
};

/// A [`crate::Restriction`] objects to a value that Drydock has invented, or misses a resource of another account or region. The record's
/// resource is the operation.
pub static STAND_IN: Advisory =
    Advisory { name: "stand-in", resource_type: "AWS::API::Operation", basis: Basis::StandIn, ..Advisory::INFERRED };

/// A rule that refuses nothing.
pub struct Advisory {
    /// Records have this name, so it can never change.
    pub name: &'static str,
    /// The operations whose requests are judged, each with its package. Without any, the caller of [`Self::record`] judges.
    pub operations: &'static [&'static str],
    /// CloudFormation's type of the resource.
    pub resource_type: &'static str,
    /// The name or ARN of a request's resource. `None` if the request neither breaks the rule nor corrects the resource.
    pub resource: fn(&Query<'_>, &Value) -> Option<String>,
    /// AWS's error for a request, in the state before the request. The message is stored, so it must not quote a secret.
    pub judge: fn(&Query<'_>, &Value) -> Result<(), AwsError>,
    /// Why the request succeeds.
    pub basis: Basis,
    /// Whether the resource still exists, and may still have the mistake.
    pub stands: fn(&Query<'_>, &str) -> bool,
}

/// Why Drydock doesn't refuse a request. Unless a variant says otherwise, the request is reported for [`PROBLEM_SHOWN_MS`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Basis {
    /// Neither a recording nor AWS's documentation has the rule. A wrong refusal would break a program that works on AWS.
    Inferred,
    /// The request names something that was never created here, and may exist on AWS. It is reported while the resource stands.
    UnknownName,
    /// The real request has another value, or reaches a resource that can't be here.
    StandIn,
    /// Only a machine of AWS could send a correct request.
    Lenient,
}

impl Advisory {
    /// The usual values of the fields.
    pub const INFERRED: Self = Self {
        name: "",
        operations: &[],
        resource_type: "",
        resource: |_, _| None,
        judge: |_, _| Ok(()),
        basis: Basis::Inferred,
        stands: |_, _| true,
    };

    /// The write that must follow the request if it succeeds. `None` if the records already agree with the `verdict`.
    #[must_use]
    pub fn record(
        &self,
        query: &Query<'_>,
        operation: &str,
        resource: &str,
        verdict: Result<(), AwsError>,
    ) -> Option<Call> {
        let mut record = ToleratedRequest {
            restriction: self.name.to_owned(),
            operation: operation.to_owned(),
            resource: printable(resource),
            ..ToleratedRequest::default()
        };
        let known: Option<ToleratedRequest> = query.state.document(query.scope, &record.name());
        let is_lasting = self.basis == Basis::UnknownName;
        let is_news = match verdict {
            Ok(()) => known.is_some() && is_lasting,
            Err(error) => {
                record.exception = error.name.as_str().to_owned();
                record.message = printable(&error.message);
                known.is_none_or(|known| {
                    if is_lasting { known.message != record.message } else { known.at + RENEWAL_MS <= query.now }
                })
            }
        };
        is_news.then(|| Call { operation: RECORD.to_owned(), request: record.encode_to_vec() })
    }
}

fn printable(text: &str) -> String {
    text.chars().map(|letter| if letter.is_control() { ' ' } else { letter }).take(TEXT_CHARS_MAX).collect()
}

impl ToleratedRequest {
    fn name(&self) -> String {
        format!("{} {}", self.restriction, self.resource)
    }
}

impl Document for ToleratedRequest {
    const KIND: &'static str = "restrictions:request";
    const KEYS: Option<Keys<Self>> = Some(|record| vec![format!("{:020}", record.at)]);

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.past(&mut self.at);
    }
}

fn store(apply: &mut Apply<'_>, record: &ToleratedRequest) {
    if record.exception.is_empty() {
        apply.remove_document::<ToleratedRequest>(apply.scope, &record.name());
        return;
    }
    let stored = ToleratedRequest { at: apply.now, ..record.clone() };
    apply.put_document(apply.scope, &record.name(), &stored);
    let excess = apply.state.count_documents::<ToleratedRequest>(apply.scope, "").saturating_sub(RECORDS_MAX);
    let by_age = apply.state.keys_from::<ToleratedRequest>(apply.scope, "", "");
    let oldest: Vec<String> = by_age.take(excess).map(|(_, name)| name.to_owned()).collect();
    for name in oldest {
        apply.remove_document::<ToleratedRequest>(apply.scope, &name);
    }
}

/// The region's records that still matter.
#[must_use]
pub fn standing(query: &Query<'_>) -> Vec<ToleratedRequest> {
    let registry = Registry::of(query.state);
    let mut records: Vec<ToleratedRequest> = query.state.documents(query.scope, "");
    records.retain(|record| {
        registry.advisory(&record.restriction).is_some_and(|advisory| {
            let is_current = advisory.basis == Basis::UnknownName || query.now < record.at + PROBLEM_SHOWN_MS;
            is_current && (advisory.stands)(query, &record.resource)
        })
    });
    records
}
