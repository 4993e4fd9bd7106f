//! Services of which Drydock only remembers resources, so that whole stacks apply: what is created is given back exactly, changed and
//! deleted, and nothing else comes of it. Each service is a table ([`declaration`]) beside this file. A few kinds act, and are here
//! because they, too, have many members that are only given back.
//!
//! There are no types for their requests. Two rpcs carry the operation's name with the JSON document that every protocol is turned
//! into, and a write is in the log as it came. Members are held to AWS's model before that, by whoever knows the wire.

mod application_autoscaling;
pub(super) mod autoscaling;
pub(crate) mod catalog;
mod changes;
mod cloudfront;
mod cloudwatch;
mod codestar_connections;
mod declaration;
mod dynamodb;
pub(crate) mod ec2;
mod ecr;
mod efs;
mod elasticache;
mod events;
pub(super) mod iam;
mod kms;
mod logs;
mod rds;
mod reads;
mod records;
mod redshift;
mod route53;
mod rows;
mod s3;
mod scheduler;
mod servicediscovery;
mod sns;
mod sqs;
pub mod stored;
mod template;
mod wafv2;

use changes::Change;
use declaration::{Operation, Service};
use drydock_model::arn::{Scope, partition};
use drydock_model::error::{AwsError, ExceptionName};
use drydock_proto::recorded::{Answer, ReadResourceRequest, WriteResourceRequest};
use drydock_proto::state::RecordedResource;
pub use ec2::public_parameter;
pub(crate) use efs::root_of_access_point;
pub(crate) use logs::{metric_filter_count, remove_log_filters};
pub(super) use records::Records;
use serde_json::Value;
use template::Members;

use crate::apply::Apply;
use crate::query::Query;
use crate::tables::State;

drydock_proto::recorded_operations! { answers! }

/// All of them.
const SERVICES: [&Service; 23] = [
    &ec2::SERVICE,
    &autoscaling::SERVICE,
    &elasticache::SERVICE,
    &redshift::SERVICE,
    &application_autoscaling::SERVICE,
    &servicediscovery::SERVICE,
    &cloudwatch::SERVICE,
    &events::SERVICE,
    &sqs::SERVICE,
    &sns::SERVICE,
    &kms::SERVICE,
    &ecr::SERVICE,
    &rds::SERVICE,
    &dynamodb::SERVICE,
    &s3::SERVICE,
    &route53::SERVICE,
    &efs::SERVICE,
    &scheduler::SERVICE,
    &wafv2::SERVICE,
    &cloudfront::SERVICE,
    &codestar_connections::SERVICE,
    &iam::SERVICE,
    &logs::SERVICE,
];

/// Services whose other operations have generated types.
const PARTLY_TYPED: [&str; 2] = ["iam", "logs"];
/// Services whose resources are the same in all regions.
const GLOBAL: [&str; 2] = ["cloudfront", "iam"];

/// The region in which a service keeps the resources that are requested from `scope`.
fn home(service: &Service, scope: &Scope) -> Scope {
    let is_global = GLOBAL.contains(&service.name) && partition(&scope.region) == "aws";
    Scope { region: if is_global { "us-east-1".to_owned() } else { scope.region.clone() }, ..scope.clone() }
}

fn service(name: &str) -> Option<&'static Service> {
    SERVICES.into_iter().find(|service| service.name == name)
}

/// An operation, if it is a write or isn't, as is asked.
fn find(service_name: &str, name: &str, is_write: bool) -> Result<(&'static Service, &'static Operation), AwsError> {
    let is_it = |operation: &&Operation| operation.name == name && operation.does.is_write() == is_write;
    let all = |service: &'static Service| service.operations.iter().chain(stored::own_operations(service));
    let found = service(service_name).and_then(|service| Some((service, all(service).find(is_it)?)));
    found.ok_or_else(|| {
        let unknown = ExceptionName::Own("UnknownOperationException");
        AwsError::new(unknown, format!("Nothing is recorded by {service_name}'s {name}."))
    })
}

fn members(request: &str) -> Result<Members, AwsError> {
    let malformed =
        |error: serde_json::Error| AwsError::new(ExceptionName::Own("SerializationException"), error.to_string());
    serde_json::from_str(request).map_err(malformed)
}

fn answered(members: Members) -> Answer {
    Answer { json: Value::Object(members).to_string() }
}

fn write_resource(apply: &mut Apply<'_>, request: &WriteResourceRequest) -> Result<Answer, AwsError> {
    let (service, operation) = find(&request.service, &request.operation, true)?;
    let operation = operation.in_schema(apply.schema).ok_or_else(|| {
        let text = "This operation is available once all controllers have this release: upgrade the others.";
        AwsError::new(ExceptionName::Own("UnknownOperationException"), text)
    })?;
    let mut given = members(&request.request)?;
    let (bits, scope) = (apply.ids.bits(), &home(service, apply.scope));
    let records = Records { service, state: apply.state, scope, now: apply.now, bits };
    (operation.prepare)(&records, &mut given)?;
    let (changes, answer) = changes::decide(records, &operation, &given)?;
    make(apply, scope, changes);
    Ok(answered(answer))
}

/// Carries out what is decided.
pub(super) fn make(apply: &mut Apply<'_>, scope: &Scope, changes: Vec<Change>) {
    for change in changes {
        match change {
            Change::Put(name, row) => apply.put_document(scope, &name, &row),
            Change::Remove(name) => apply.remove_document::<RecordedResource>(scope, &name),
            Change::Ec2Tags(id, tags) => super::ec2::tags::keep_tags(apply, &id, &tags),
        }
    }
}

fn read_resource(query: &Query<'_>, request: &ReadResourceRequest) -> Result<Answer, AwsError> {
    let (service, operation) = find(&request.service, &request.operation, false)?;
    let scope = &home(service, query.scope);
    let records = Records { service, state: query.state, scope, now: query.now, bits: 0 };
    let mut given = members(&request.request)?;
    reads::check_size(&records, &given)?;
    (operation.prepare)(&records, &mut given)?;
    reads::answer(&records, operation, &given).map(answered)
}

/// A write as it enters the log: without what isn't kept, such as passwords.
pub(super) fn read_ahead(request: &WriteResourceRequest) -> Result<WriteResourceRequest, AwsError> {
    let (_, operation) = find(&request.service, &request.operation, true)?;
    let mut given = members(&request.request)?;
    given.retain(|name, _| !operation.forgets.contains(&name.as_str()));
    Ok(WriteResourceRequest { request: Value::Object(given).to_string(), ..request.clone() })
}

/// Whether an operation is about resources that are only remembered.
#[must_use]
pub fn only_remembers(service_name: &str, name: &str) -> bool {
    let Some(service) = service(service_name) else { return false };
    let operation = service.operations.iter().find(|operation| operation.name == name);
    operation.map_or_else(|| has_no_effect(service_name), |operation| !service.kind(operation.kind).acts)
}

/// Whether all resources of a service are only remembered.
#[must_use]
pub fn has_no_effect(service_name: &str) -> bool {
    !PARTLY_TYPED.contains(&service_name)
        && service(service_name).is_some_and(|service| service.kinds.iter().all(|kind| !kind.acts))
}

/// The operations of a service: AWS's names, each with whether it changes something. None where nothing of the service is recorded.
pub fn operations(service_name: &str) -> impl Iterator<Item = (&'static str, bool)> {
    let all = service(service_name).into_iter().flat_map(|service| service.operations);
    all.map(|operation| (operation.name, operation.does.is_write()))
}

/// The types of the DNS records that a service of Cloud Map has; `None` where there is no such service.
pub(crate) fn records_of_registry(state: &State, scope: &Scope, arn: &str) -> Option<Vec<String>> {
    let service = &servicediscovery::SERVICE;
    let records = Records { service, state, scope, now: state.now(), bits: 0 };
    let (_, _, found) = records.with_arn(arn).ok().filter(|(kind, ..)| kind.name == servicediscovery::SERVICE_KIND)?;
    let all = found.members.get("DnsConfig").and_then(|config| config.get("DnsRecords")?.as_array());
    let kinds = all.into_iter().flatten().filter_map(|record| record.get("Type")?.as_str().map(str::to_owned));
    Some(kinds.collect())
}

/// Whether Cloud Map has a namespace of this name or ARN.
pub(crate) fn is_namespace(state: &State, scope: &Scope, name: &str) -> bool {
    let records = Records { service: &servicediscovery::SERVICE, state, scope, now: state.now(), bits: 0 };
    let all = records.all(records.kind("namespace"));
    all.iter().any(|one| ["Name", "Arn"].iter().any(|member| template::text(&one.members, member) == name))
}

/// A service, for documentation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Declared {
    /// As its folder in `proto/drydock` is called.
    pub name: &'static str,
    /// As people call it.
    pub title: &'static str,
    /// Its kinds of resources, each with whether it acts, and what to expect of it.
    pub kinds: Vec<(&'static str, bool, &'static str)>,
    /// All that must be JSON in its table.
    pub templates: Vec<&'static str>,
}

/// All services.
pub fn declared() -> impl Iterator<Item = Declared> {
    SERVICES.into_iter().map(|service| {
        let of_kinds = service.kinds.iter().flat_map(|kind| [kind.made, kind.defaults, kind.changed]);
        let of_operations = service.operations.iter().flat_map(|operation| [operation.answer, operation.sets]);
        Declared {
            name: service.name,
            title: service.title,
            kinds: service.kinds.iter().map(|kind| (kind.name, kind.acts, kind.promises)).collect(),
            templates: of_kinds.chain(of_operations).collect(),
        }
    })
}

/// How many resources are only remembered, in all regions.
#[must_use]
pub fn count(state: &State) -> usize {
    let kinds = SERVICES.into_iter().flat_map(|service| service.kinds.iter().map(move |kind| (service, kind)));
    let prefixes = kinds.filter(|(_, kind)| !kind.acts).map(|(service, kind)| service.prefix(kind));
    let in_all_regions = |prefix: String| -> usize {
        state.scopes.values().map(|scope| state.count_documents::<RecordedResource>(scope, &prefix)).sum()
    };
    prefixes.map(in_all_regions).sum()
}
