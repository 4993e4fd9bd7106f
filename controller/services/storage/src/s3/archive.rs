//! The storage classes whose objects must be restored before AWS lets anybody read them. A restore finishes at once here.

use drydock_kit::table::rows::{set, text};
use drydock_kit::table::template::at;
use drydock_kit::table::{Decided, Members, Records};
use drydock_kit::{AwsError, Millis, refused};
use serde_json::{Value, json};

use super::expiry::midnight_after;
use super::objects::Object;
use super::unsupported;
use super::versions::{IfDeleted, Named};

fn is_archived(object: &Object) -> bool {
    matches!(object.properties.storage_class(), "GLACIER" | "DEEP_ARCHIVE")
}

/// When the restored copy expires, if there is one.
pub(super) fn restored_until(object: &Object, now: Millis) -> Option<Millis> {
    object.restored_until.filter(|until| now < *until)
}

pub(super) fn check_readable(object: &Object, now: Millis) -> Result<(), AwsError> {
    if is_archived(object) && restored_until(object, now).is_none() {
        let error = refused("InvalidObjectState", "The operation is not valid for the object's storage class");
        return Err(error.with("StorageClass", object.properties.storage_class()));
    }
    Ok(())
}

/// `IsAccepted` tells the AWS port to respond with 202, as S3 does unless it only changes the expiry.
pub(super) fn restore(records: &Records<'_>, request: &Members) -> Result<Decided, AwsError> {
    let mut named = Named::of(records, request, IfDeleted::NotAllowed("POST"))?;
    if at(request, "RestoreRequest.Type").is_some() {
        return Err(unsupported("A restore with a query"));
    }
    if !is_archived(&named.object) {
        let error = refused("InvalidObjectState", "Restore is not allowed for the object's current storage class");
        return Err(error.with("Key", text(request, "Key")));
    }
    let days = at(request, "RestoreRequest.Days").and_then(Value::as_u64).filter(|days| *days > 0);
    let days = days.ok_or_else(|| records.invalid("A restore needs a positive number of Days."))?;
    let is_new = restored_until(&named.object, records.now).is_none();
    named.object.restored_until = Some(midnight_after(records.now, days));
    Ok((vec![named.update()], set(json!({ "IsAccepted": is_new }))))
}
