//! Cloud Map's operations in its own sense: changes that take AWS a while. Here each is done at once and isn't stored, so its id says
//! all that can be asked of it.

use drydock_kit::Origin::{self, Gap};
use drydock_kit::refused;
use drydock_kit::table::template::{items, seconds, text, texts};
use drydock_kit::table::{Answered, Members, Records};
use serde_json::{Value, json};

use super::{INSTANCE, NAMESPACE, queries};
use crate::object;

/// The type and the targets of an operation: `create-ns-…` created that namespace, and `register-srv-…/ID` that instance.
fn read(id: &str) -> Option<(String, Value)> {
    let (verb, target) = id.split_once('-')?;
    let (noun, targets) = match (verb, target.split('-').next()?) {
        ("create" | "update" | "delete", "ns") => ("NAMESPACE", json!({ "NAMESPACE": target })),
        ("create" | "update" | "delete", "srv") => ("SERVICE", json!({ "SERVICE": target })),
        ("register" | "deregister", "srv") => {
            let (service, instance) = target.split_once('/')?;
            ("INSTANCE", json!({ "SERVICE": service, "INSTANCE": instance }))
        }
        _ => return None,
    };
    Some((format!("{}_{noun}", verb.to_uppercase()), targets))
}

/// GetOperation.
pub(super) fn get(records: &Records<'_>, given: &Members) -> Answered {
    let (id, now) = (text(given, "OperationId"), seconds(records.now));
    let (kind, targets) = read(id).ok_or_else(|| refused(Origin::missing(&id), "OperationNotFound", ""))?;
    Ok(object(json!({
        "Operation": { "Id": id, "Type": kind, "Status": "SUCCESS", "CreateDate": now, "UpdateDate": now, "Targets": targets }
    })))
}

/// ListOperations: the operations that created the existing namespaces, and the existing instances of users.
pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let namespaces = records.all(records.kind(NAMESPACE));
    let instances = records.all(records.kind(INSTANCE));
    let created = namespaces.iter().map(|one| format!("create-{}", text(&one.members, "Id")));
    let registered = instances.iter().map(|one| &one.members).filter(|row| row.contains_key("Attributes"));
    let registered = registered.map(|row| format!("register-{}/{}", text(row, "ServiceId"), text(row, "InstanceId")));
    let mut ids: Vec<String> = created.chain(registered).collect();
    for filter in items(given, "Filters") {
        let (name, values) = (text(filter, "Name"), texts(filter.get("Values")));
        if name == "UPDATE_DATE" {
            return Err(
                records.invalid(Gap, "The filter UPDATE_DATE isn't supported: the times of operations aren't stored.")
            );
        }
        ids.retain(|id| {
            let (kind, targets) = read(id).unwrap_or_default();
            let value = match name {
                "STATUS" => Some("SUCCESS"),
                "TYPE" => Some(kind.as_str()),
                target => targets[target.trim_end_matches("_ID")].as_str(),
            };
            value.is_some_and(|value| values.contains(&value))
        });
    }
    let show = |page: Vec<String>| page.iter().map(|id| json!({ "Id": id, "Status": "SUCCESS" })).collect();
    queries::paged(records, given, ("Operations", ids), String::clone, show)
}
