//! Services whose operations a [`Table`] declares. A table gives back what was created, changes it and deletes it, which is all that a
//! recorded resource needs. An operation can also have a function of its own, as those of S3, ECR and Auto Scaling do.
//!
//! These requests have no types. Two rpcs carry the operation's name with its JSON document, and a write enters the log in that form.
//! The entrance (`drydock_requests::entrance`) checks the document against AWS's model first.

pub mod changes;
mod creators;
mod declaration;
mod inventory;
pub mod reads;
mod records;
pub mod rows;
mod subnet_groups;
pub mod template;

pub use changes::{Change, Decided};
pub use creators::creator;
pub use declaration::{
    Answered, Audience, By, Changed, Does, Endpoint, Extra, Kind, Operation, Pages, Prepare, Refusal, Table, Tagging,
    WHOLE,
};
use drydock_model::arn::partition;
use drydock_proto::Operation as _;
pub(crate) use inventory::describe;
pub use inventory::{Described, count};
pub use records::{Record, Records};
pub use rows::Row;
use serde_json::Value;
pub use subnet_groups::with_subnets;
pub use template::{Filling, Members};

use crate::Origin::{self, Gap};
use crate::proto::recorded::{self, Answer, ReadResourceRequest, WriteResourceRequest};
use crate::proto::state::{RecordedResource, ResourceCreator};
use crate::{
    Apply, AwsError, Document, DocumentKind, Next, Query, Registry, Rpc, SCHEMA_CALLS, Scope, Service, Timer,
    operations, proto, refused,
};
use crate::{Leader, Write};

/// The path of the rpc that carries every write of a table.
pub const WRITE: &str = WriteResourceRequest::PATH;
/// The region that stands for the resources that have none, such as those of IAM and CloudFront.
pub const GLOBAL_REGION: &str = "us-east-1";
const OPERATIONS: &[Rpc] = proto::recorded_operations!(operations!);

pub(crate) static SERVICE: Service = Service {
    operations: &[OPERATIONS],
    kinds: &[DocumentKind::of::<RecordedResource>(), DocumentKind::of::<ResourceCreator>()],
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_CALLS)
};

/// The timer of the resources whose names start with `prefix` (see [`Table::prefix`]). Its writes must be idempotent.
#[must_use]
pub const fn timer(prefix: &'static str, next: fn(&drydock_state::row::DocumentRow, &Query<'_>) -> Next) -> Timer {
    Timer {
        kind: RecordedResource::KIND,
        prefix,
        next,
        complete: |_, _, _| {},
        owner: |_| None,
        actor: |_, _| None,
        lineage: |_, _| None,
    }
}

/// The region in which a table keeps the resources that are requested from `scope`.
#[must_use]
pub fn home(table: &Table, scope: &Scope) -> Scope {
    let is_global = table.endpoint.is_global && partition(&scope.region) == "aws";
    Scope { region: if is_global { GLOBAL_REGION.to_owned() } else { scope.region.clone() }, ..scope.clone() }
}

/// Finds a write or a read.
fn find(
    registry: &Registry,
    package: &str,
    name: &str,
    is_write: bool,
) -> Result<(&'static Table, &'static Operation), AwsError> {
    let found = registry.table(package).and_then(|table| Some((table, table.operation(name)?)));
    let found = found.filter(|(_, operation)| operation.does.is_write() == is_write);
    found.ok_or_else(|| {
        refused(Gap, "UnknownOperationException", format!("The {package} service has no operation named {name}."))
    })
}

fn members(request: &str) -> Result<Members, AwsError> {
    let malformed = |error: serde_json::Error| refused(Gap, "SerializationException", error.to_string());
    serde_json::from_str(request).map_err(malformed)
}

/// Reads a request into the struct that its handler takes.
///
/// # Errors
/// The request lacks a field, or has one of another type. Serde's message is left out, because it can differ between releases and must
/// not become the result of an entry.
pub fn typed<T: serde::de::DeserializeOwned>(request: &Members) -> Result<T, AwsError> {
    T::deserialize(request)
        .map_err(|_| refused(Gap, "SerializationException", "A field of the request is missing or has the wrong type."))
}

fn answered(members: Members) -> Answer {
    Answer { json: Value::Object(members).to_string() }
}

fn write_resource(apply: &mut Apply<'_>, request: &WriteResourceRequest) -> Result<Answer, AwsError> {
    write_admitted(apply, &request.service, &request.operation, &request.request).map(answered)
}

/// Applies a write of any table within the current entry. `request` is JSON that a service has composed.
///
/// # Errors
/// AWS's exception.
pub fn write_by_name(apply: &mut Apply<'_>, package: &str, operation: &str, request: &str) -> Answered {
    crate::resources::audit::check(apply.state, package, operation, &request, &[]);
    write_admitted(apply, package, operation, request)
}

/// Like [`write_by_name`], for a request in the form of the log, which may have fields that AWS's model lacks.
///
/// # Errors
/// AWS's exception.
pub fn write_admitted(apply: &mut Apply<'_>, package: &str, operation: &str, request: &str) -> Answered {
    let (service, operation) = find(Registry::of(apply.state), package, operation, true)?;
    let operation = operation.in_schema(apply.schema).ok_or_else(|| {
        let text = "This operation is available once all controllers have this release: upgrade the others.";
        refused(Origin::Machine, "UnknownOperationException", text)
    })?;
    let mut response = write(apply, service, &operation, members(request)?)?;
    // Stacks and workflows store responses, so earlier entries keep their empty collections.
    if apply.schema >= crate::SCHEMA_KEPT_DATA {
        operation.omits.iter().for_each(|path| omit_empty(&mut response, path));
    }
    Ok(response)
}

/// Removes a field if it is an empty list or map. A path such as `Items.Tags` leads through structures and lists.
pub fn omit_empty(fields: &mut Members, path: &str) {
    let Some((name, rest)) = path.split_once('.') else {
        let is_empty = match fields.get(path) {
            Some(Value::Array(items)) => items.is_empty(),
            Some(Value::Object(entries)) => entries.is_empty(),
            _ => false,
        };
        if is_empty {
            fields.retain(|name, _| name != path);
        }
        return;
    };
    match fields.get_mut(name) {
        Some(Value::Object(inner)) => omit_empty(inner, rest),
        Some(Value::Array(items)) => {
            items.iter_mut().filter_map(Value::as_object_mut).for_each(|item| omit_empty(item, rest))
        }
        _ => {}
    }
}

/// Applies a write as `operation` declares it.
///
/// # Errors
/// AWS's exception.
pub fn write(apply: &mut Apply<'_>, service: &'static Table, operation: &Operation, mut given: Members) -> Answered {
    let (bits, scope) = (apply.ids.bits(), &home(service, apply.scope));
    let records = Records { service, state: apply.state, scope, now: apply.now, bits };
    (operation.prepare)(&records, &mut given)?;
    if let Does::Apply(write) = operation.does {
        return write(apply, &given);
    }
    let (changes, mut answer) = changes::decide(records, operation, &given)?;
    let follow_up = |change: &Change| match change {
        Change::Put(name, _) | Change::Remove(name) => Some((
            operation.then?,
            Changed { name: name.clone(), before: records.get(name).map(|known| known.members) },
        )),
        Change::Other(_) => None,
    };
    let follow_ups: Vec<_> = changes.iter().filter_map(follow_up).collect();
    creators::follow(apply, scope, service, operation, &changes);
    make(apply, scope, changes);
    for (then, changed) in follow_ups {
        then(apply, &changed, &mut answer);
    }
    Ok(answer)
}

/// Carries out what is decided.
pub fn make(apply: &mut Apply<'_>, scope: &Scope, changes: Vec<Change>) {
    for change in changes {
        match change {
            Change::Put(name, row) => apply.put_document(scope, &name, &row),
            Change::Remove(name) => apply.remove_document::<RecordedResource>(scope, &name),
            Change::Other(change) => change(apply),
        }
    }
}

fn read_resource(query: &Query<'_>, request: &ReadResourceRequest) -> Result<Answer, AwsError> {
    read_admitted(query, &request.service, &request.operation, &request.request).map(answered)
}

/// Answers a read of any table. `request` is JSON.
///
/// # Errors
/// AWS's exception.
pub fn read_by_name(query: &Query<'_>, package: &str, operation: &str, request: &str) -> Answered {
    crate::resources::audit::check(query.state, package, operation, &request, &[]);
    read_admitted(query, package, operation, request)
}

fn read_admitted(query: &Query<'_>, package: &str, operation: &str, request: &str) -> Answered {
    let (service, operation) = find(Registry::of(query.state), package, operation, false)?;
    let scope = &home(service, query.scope);
    let records = Records { service, state: query.state, scope, now: query.now, bits: 0 };
    let mut given = members(request)?;
    reads::check_size(&records, &given)?;
    (operation.prepare)(&records, &mut given)?;
    let mut response = reads::answer(&records, operation, &given)?;
    operation.omits.iter().for_each(|path| omit_empty(&mut response, path));
    Ok(response)
}

/// A write as it enters the log: without what isn't kept, such as passwords.
pub(crate) fn prepare(
    registry: &Registry,
    leader: &Leader<'_>,
    request: &WriteResourceRequest,
) -> Result<WriteResourceRequest, AwsError> {
    let (_, operation) = find(registry, &request.service, &request.operation, true)?;
    let mut given = members(&request.request)?;
    for name in operation.lowers {
        if let Some(Value::String(text)) = given.get_mut(*name) {
            text.make_ascii_lowercase();
        }
    }
    registry
        .run_steps(leader, Write::Table { package: &request.service, operation: operation.name, fields: &mut given })?;
    if let Some(step) = operation.on_leader {
        step(leader, &mut given)?;
    }
    given.retain(|name, _| !operation.forgets.contains(&name.as_str()));
    Ok(WriteResourceRequest { request: Value::Object(given).to_string(), ..request.clone() })
}
