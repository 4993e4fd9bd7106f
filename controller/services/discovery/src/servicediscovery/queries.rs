//! The reads of instances: by id, by page, with their health, and by DiscoverInstances.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::pages::{self, Token};
use drydock_kit::table::template::{number, text, texts};
use drydock_kit::table::{Answered, Members, Records};
use drydock_kit::{AwsError, refused};
use serde_json::{Value, json};

use super::instances::{self, Instance};
use super::registration::{has_custom_health, revision};
use super::{NAMESPACE, SERVICE};
use crate::object;

/// Items of a page, and instances that DiscoverInstances returns unless the request says otherwise.
const PAGE_MAX: usize = 100;
/// The most that a request may ask DiscoverInstances for.
const DISCOVERED_MAX: usize = 1_000;

fn find(records: &Records<'_>, service: &Members, id: &str) -> Option<Instance> {
    let service_id = text(service, "Id");
    instances::find(records, service_id, id, || instances::task(records.state, service_id, id))
}

/// The service and the instance that a write names.
pub(super) fn named(records: &Records<'_>, given: &Members) -> Result<(Members, Instance), AwsError> {
    let service = records.named(records.kind(SERVICE), given)?.1.members;
    let id = text(given, "InstanceId");
    match find(records, &service, id) {
        Some(instance) => Ok((service, instance)),
        // AWS's own spelling.
        None => Err(refused(
            Origin::missing(&id),
            "InstanceNotFound",
            format!("instanceId {id} doesn't exists for service {}", text(&service, "Arn")),
        )),
    }
}

fn summary(instance: &Instance) -> Value {
    json!({ "Id": instance.id, "Attributes": instance.attributes })
}

/// GetInstance.
pub(super) fn get(records: &Records<'_>, given: &Members) -> Answered {
    let service = records.named(records.kind(SERVICE), given)?.1.members;
    let id = text(given, "InstanceId");
    let instance = find(records, &service, id).ok_or_else(|| refused(Origin::missing(&id), "InstanceNotFound", id))?;
    Ok(object(json!({ "Instance": summary(&instance) })))
}

/// A response with one page of items, which `show` turns into the value of the field `name`.
pub(super) fn paged<T>(
    records: &Records<'_>,
    given: &Members,
    (name, items): (&str, Vec<T>),
    key: impl Fn(&T) -> String,
    show: impl FnOnce(Vec<T>) -> Value,
) -> Answered {
    let (token, size) = (given.get("NextToken").and_then(Value::as_str), size(records, given, PAGE_MAX)?);
    let (page, next) = pages::page(items, Token::Base64, token, size, key)
        .map_err(|_| records.invalid(Aws, "The value of NextToken is not valid."))?;
    let mut response = object(json!({ name: show(page) }));
    response.extend(next.map(|next| ("NextToken".to_owned(), json!(next))));
    Ok(response)
}

fn size(records: &Records<'_>, given: &Members, max: usize) -> Result<usize, AwsError> {
    if !given.contains_key("MaxResults") {
        return Ok(PAGE_MAX);
    }
    let asked = usize::try_from(number(given, "MaxResults")).ok().filter(|asked| (1..=max).contains(asked));
    asked.ok_or_else(|| records.invalid(Aws, format!("MaxResults must be from 1 to {max}.")))
}

/// ListInstances.
pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let service = records.named(records.kind(SERVICE), given)?.1.members;
    let all = instances::all(records, text(&service, "Id"));
    paged(records, given, ("Instances", all), |one| one.id.clone(), |page| page.iter().map(summary).collect())
}

fn health(service: &Members, instance: &Instance) -> &'static str {
    match (has_custom_health(service), instance.is_healthy) {
        (false, _) => "UNKNOWN",
        (true, true) => "HEALTHY",
        (true, false) => "UNHEALTHY",
    }
}

/// GetInstancesHealthStatus. Without a custom health check, AWS finds none of the instances.
pub(super) fn health_status(records: &Records<'_>, given: &Members) -> Answered {
    let service = records.named(records.kind(SERVICE), given)?.1.members;
    let mut all = instances::all(records, text(&service, "Id"));
    let asked = texts(given.get("Instances"));
    all.retain(|one| has_custom_health(&service) && (asked.is_empty() || asked.contains(&one.id.as_str())));
    let missing: Vec<&str> = asked.into_iter().filter(|id| all.iter().all(|one| one.id != *id)).collect();
    if !missing.is_empty() {
        let (arn, missing) = (text(&service, "Arn"), missing.join(", "));
        // AWS's own spelling.
        let text = format!("Instance(s) not found for service '{arn}' when trying to retreive: {missing}");
        return Err(refused(Origin::missing(&missing), "InstanceNotFound", text));
    }
    let show = |page: Vec<Instance>| page.iter().map(|one| (one.id.clone(), json!(health(&service, one)))).collect();
    paged(records, given, ("Status", all), |one| one.id.clone(), show)
}

/// The service that a request names by `NamespaceName` and `ServiceName`.
pub(crate) fn discovered(records: &Records<'_>, given: &Members) -> Result<Members, AwsError> {
    let (name, service_name) = (text(given, "NamespaceName"), text(given, "ServiceName"));
    let mut namespaces = records.all(records.kind(NAMESPACE));
    namespaces.retain(|one| text(&one.members, "Properties.HttpProperties.HttpName") == name);
    if namespaces.is_empty() {
        return Err(refused(Origin::missing(&name), "NamespaceNotFound", ""));
    }
    let is_named = |service: &Members| {
        text(service, "Name") == service_name
            && namespaces.iter().any(|namespace| text(&namespace.members, "Id") == text(service, "NamespaceId"))
    };
    let found = records.all(records.kind(SERVICE)).into_iter().map(|service| service.members).find(is_named);
    found.ok_or_else(|| {
        refused(
            Origin::missing(&service_name),
            "ServiceNotFound",
            format!("Can't find the service with name: {service_name}"),
        )
    })
}

/// DiscoverInstances.
pub(super) fn discover(records: &Records<'_>, given: &Members) -> Answered {
    let (service, size) = (discovered(records, given)?, size(records, given, DISCOVERED_MAX)?);
    let matches = |instance: &Instance, parameters: &str| {
        let mut asked = given.get(parameters).and_then(Value::as_object).into_iter().flatten();
        asked.all(|(name, value)| instance.attributes.get(name).map(String::as_str) == value.as_str())
    };
    let mut found = instances::all(records, text(&service, "Id"));
    found.retain(|one| matches(one, "QueryParameters"));
    match text(given, "HealthStatus") {
        _ if !has_custom_health(&service) => {}
        "ALL" => {}
        "HEALTHY" => found.retain(|one| one.is_healthy),
        "UNHEALTHY" => found.retain(|one| !one.is_healthy),
        _ => prefer(&mut found, |one| one.is_healthy),
    }
    prefer(&mut found, |one| matches(one, "OptionalParameters"));
    // Clients that take the first instance spread over all of them.
    let first = usize::try_from(records.now).unwrap_or_default() % found.len().max(1);
    found.rotate_left(first);
    let show = |one: &Instance| {
        json!({
            "InstanceId": one.id, "NamespaceName": text(given, "NamespaceName"), "ServiceName": text(&service, "Name"),
            "HealthStatus": health(&service, one), "Attributes": one.attributes,
        })
    };
    let shown: Vec<Value> = found.iter().take(size).map(show).collect();
    Ok(object(json!({ "Instances": shown, "InstancesRevision": revision(records, text(&service, "Id")) })))
}

/// Keeps the instances that satisfy a condition, or all of them if none does.
fn prefer(instances: &mut Vec<Instance>, is_preferred: impl Fn(&Instance) -> bool) {
    if instances.iter().any(&is_preferred) {
        instances.retain(is_preferred);
    }
}

/// DiscoverInstancesRevision.
pub(super) fn discover_revision(records: &Records<'_>, given: &Members) -> Answered {
    Ok(object(json!({ "InstancesRevision": revision(records, text(&discovered(records, given)?, "Id")) })))
}
