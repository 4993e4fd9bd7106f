//! Requests that AWS refuses, but that a release has accepted. The setting `like_aws` refuses them. Otherwise they succeed, and leave a
//! record from which `drydock check` makes a finding.
//!
//! No rule runs in `apply`, so a new or corrected rule needs no schema. There is one record for each rule and resource, so a busy client
//! causes few writes.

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
    restrictions: &[&OUTSIDE_MODEL],
    kinds: &[DocumentKind::of::<ToleratedRequest>()],
    ..Service::new(&[], &[], |_| SCHEMA_KEPT_DATA)
};

/// A gRPC client has sent a request that doesn't fit AWS's model. The record's resource is the operation.
pub static OUTSIDE_MODEL: Restriction =
    Restriction { name: "outside-model", resource_type: "AWS::API::Operation", ..Restriction::OF_SHELL };

/// One of AWS's rules.
pub struct Restriction {
    /// Records have this name, so it can never change.
    pub name: &'static str,
    /// The operations whose requests are judged, each with its package: `s3:CreateBucket`.
    pub operations: &'static [&'static str],
    /// CloudFormation's type of the resource.
    pub resource_type: &'static str,
    /// The name or ARN of a request's resource. `None` if the request neither breaks the rule nor corrects the resource.
    pub resource: fn(&Query<'_>, &Value) -> Option<String>,
    /// AWS's error for a request, in the state before the request. The message is stored, so it must not quote a secret.
    pub judge: fn(&Query<'_>, &Value) -> Result<(), AwsError>,
    /// What the mistake is part of.
    pub concerns: Concern,
    /// Whether the resource still exists, and may still have the mistake.
    pub stands: fn(&Query<'_>, &str) -> bool,
}

/// Decides how a mistake is reported, and for how long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Concern {
    /// The mistake stays in the resource until a later request passes the rule.
    Setting,
    /// A correct request says nothing about the client's other requests, so the mistake is reported for [`PROBLEM_SHOWN_MS`].
    Request,
    /// The rule is inferred: neither a recording nor AWS's documentation has it. A wrong refusal would break a program that works on
    /// AWS, so the request succeeds even under `like_aws`, and a hint is reported for [`PROBLEM_SHOWN_MS`].
    Doubt,
}

impl Restriction {
    /// The start of a rule that a port judges itself, because the facts aren't in the request's fields.
    pub const OF_SHELL: Self = Self {
        name: "",
        operations: &[],
        resource_type: "",
        resource: |_, _| None,
        judge: |_, _| Ok(()),
        concerns: Concern::Request,
        stands: |_, _| true,
    };

    /// The write that must follow the request if it succeeds. `None` if the records already agree with AWS's `verdict`.
    ///
    /// # Errors
    /// The verdict, under the setting `like_aws`.
    pub fn tolerate(
        &self,
        query: &Query<'_>,
        operation: &str,
        resource: &str,
        verdict: Result<(), AwsError>,
    ) -> Result<Option<Call>, AwsError> {
        let mut record = ToleratedRequest {
            restriction: self.name.to_owned(),
            operation: operation.to_owned(),
            resource: printable(resource),
            ..ToleratedRequest::default()
        };
        let known: Option<ToleratedRequest> = query.state.document(query.scope, &record.name());
        let is_news = match verdict {
            Ok(()) => known.is_some() && self.concerns == Concern::Setting,
            Err(error) if query.state.settings().like_aws && self.concerns != Concern::Doubt => return Err(error),
            Err(error) => {
                record.exception = error.name.as_str().to_owned();
                record.message = printable(&error.message);
                known.is_none_or(|known| match self.concerns {
                    Concern::Setting => known.message != record.message,
                    Concern::Request | Concern::Doubt => known.at + RENEWAL_MS <= query.now,
                })
            }
        };
        // A record must not end an upgrade.
        let can_record = query.state.next_schema(0) >= SCHEMA_KEPT_DATA;
        Ok((is_news && can_record).then(|| Call { operation: RECORD.to_owned(), request: record.encode_to_vec() }))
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

/// The region's records whose mistakes are still there.
#[must_use]
pub fn standing(query: &Query<'_>) -> Vec<ToleratedRequest> {
    let registry = Registry::of(query.state);
    let mut records: Vec<ToleratedRequest> = query.state.documents(query.scope, "");
    records.retain(|record| {
        registry.restriction(&record.restriction).is_some_and(|restriction| {
            let is_current = restriction.concerns == Concern::Setting || query.now < record.at + PROBLEM_SHOWN_MS;
            is_current && (restriction.stands)(query, &record.resource)
        })
    });
    records
}
