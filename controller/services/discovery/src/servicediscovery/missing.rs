//! AWS's words for missing resources. A write is told the id of the namespace or the ARN of the service, and most reads get no message.
//!
//! The leader refuses such writes before the log. The table's own messages can't change, because stacks have stored them.

use drydock_kit::table::template::text;
use drydock_kit::table::{Kind, Members, Record, Records};
use drydock_kit::{AwsError, Leader};

use super::{NAMESPACE, SERVICE, TABLE};

const SERVICE_ARN: &str = "arn:{partition}:servicediscovery:{region}:{account}:service/{key}";

/// The resource that a request names. `message` is a template, in which `{key}` is the resource's id.
fn find(records: &Records<'_>, kind: &str, given: &Members, message: &'static str) -> Result<Record, AwsError> {
    let kind = records.kind(kind);
    let name = records.name(kind, given)?;
    let reworded = || records.missing(&Kind { missing: (kind.missing.0, message), ..*kind }, &name, given);
    records.get(&name).ok_or_else(reworded)
}

/// The resource that a read names.
pub(super) fn read(records: &Records<'_>, kind: &str, given: &Members) -> Result<Members, AwsError> {
    Ok(find(records, kind, given, "")?.members)
}

fn of_leader<'a>(leader: &'a Leader<'_>) -> Records<'a> {
    Records::new(&TABLE, leader.state, leader.scope)
}

pub(super) fn require_namespace(leader: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    find(&of_leader(leader), NAMESPACE, given, "{key}").map(drop)
}

pub(super) fn require_service(leader: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    find(&of_leader(leader), SERVICE, given, SERVICE_ARN).map(drop)
}

/// The writes of a service's attributes get no message either.
pub(super) fn require_service_silently(leader: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    read(&of_leader(leader), SERVICE, given).map(drop)
}

pub(super) fn find_tagged(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let found = records.with_arn(text(given, TABLE.tagging.arn));
    found.map(drop).map_err(|error| AwsError { message: String::new(), ..error })
}

pub(super) fn require_tagged(leader: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    find_tagged(&of_leader(leader), given)
}
