//! AWS's rules for the names and the password of a new database. A database that runs has always had to follow them, but releases have
//! recorded databases that don't.

use drydock_kit::table::Members;
use drydock_kit::table::template::text;
use drydock_kit::{AwsError, Restriction};
use serde_json::Value;

use super::{OF_CLUSTER, OF_INSTANCE, Owner, credentials};
use crate::engines::Engine;
use crate::resource::check_identifier;

pub(crate) const RESTRICTIONS: &[&Restriction] = &[
    &Restriction::new(&["rds:CreateDBInstance"], |_, request| {
        request.as_object().map_or(Ok(()), |fields| judge(&OF_INSTANCE, fields))
    }),
    &Restriction::new(&["rds:CreateDBCluster"], |_, request| {
        request.as_object().map_or(Ok(()), |fields| judge(&OF_CLUSTER, fields))
    }),
];

fn judge(owner: &Owner, fields: &Members) -> Result<(), AwsError> {
    check_identifier(owner.resource.id, text(fields, owner.resource.id), 63)?;
    // Oracle and SQL Server have other rules, and a cluster's instance has no credentials of its own.
    let engine = Engine::named(&text(fields, "Engine").to_lowercase()).filter(|_| !owner.is_member(fields));
    let Some(engine) = engine else { return Ok(()) };
    if let Some(password) = fields.get("MasterUserPassword").and_then(Value::as_str) {
        credentials::checked(password)?;
    }
    match fields.get("MasterUsername").and_then(Value::as_str) {
        Some(user) => owner.check_names(engine, user, text(fields, owner.database)),
        None => Ok(()),
    }
}
