//! Cloud Map's namespaces and services, beyond what their table says: ids, the rules for DNS records, and attributes.

use drydock_kit::Origin::Aws;
use drydock_kit::table::template::{at, join, number, text, texts};
use drydock_kit::table::{self, Answered, By, Decided, Does, Members, Operation, Records, changes, reads};
use drydock_kit::{Apply, AwsError, Scope, State, refused};
use drydock_model::ids;
use drydock_state::command::SCHEMA_STRICTER;
use drydock_state::registries::Registry;
use drydock_state::service_connect::Namespace;
use serde_json::{Value, json};

use super::{ATTRIBUTES, CREATE_HTTP_NAMESPACE, NAMESPACE, ONE_SERVICE, SERVICE, TABLE, instances, missing};
use crate::{last, object};

/// Attributes of a service.
const ATTRIBUTES_MAX: usize = 30;
/// Bytes of an HTTP namespace's name.
const NAMESPACE_BYTES_MAX: usize = 1_024;

/// The types of a service's DNS records, each with its TTL in seconds.
pub(crate) fn dns_records(service: &Members) -> Vec<(String, u32)> {
    let all = at(service, "DnsConfig.DnsRecords").and_then(Value::as_array).into_iter().flatten();
    let read = |one: &Members| (text(one, "Type").to_owned(), u32::try_from(number(one, "TTL")).unwrap_or(u32::MAX));
    all.filter_map(Value::as_object).map(read).collect()
}

/// The namespace may stand in either of two places, and is shown in both.
pub(super) fn with_namespace(_: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let Some(namespace) = namespace_id(members) else { return Ok(()) };
    members.insert("NamespaceId".to_owned(), json!(namespace));
    let resolves = matches!(members.get("DnsConfig"), Some(Value::Object(_)));
    if let Some(Value::Object(config)) = members.get_mut("DnsConfig") {
        let mut whole = Members::from_iter([("RoutingPolicy".to_owned(), json!("MULTIVALUE"))]);
        join(&mut whole, std::mem::take(config));
        whole.insert("NamespaceId".to_owned(), json!(namespace));
        *config = whole;
    }
    members.entry("Type").or_insert_with(|| json!(if resolves { "DNS_HTTP" } else { "HTTP" }));
    Ok(())
}

pub(super) fn namespace_id(service: &Members) -> Option<String> {
    service.get("NamespaceId").or_else(|| at(service, "DnsConfig.NamespaceId")).and_then(Value::as_str).map(last)
}

/// CreateService. As on AWS, a service that is deleted and created again has the same id, so ECS services that name it keep working.
pub(super) fn create(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let namespace = namespace_id(given).ok_or_else(|| records.invalid(Aws, "The request must name a namespace."))?;
    let types = dns_records(given);
    let has_cname = types.iter().any(|(kind, _)| kind == "CNAME");
    if has_cname && (types.len() > 1 || text(given, "DnsConfig.RoutingPolicy") != "WEIGHTED") {
        return Err(
            records.invalid(Aws, "A CNAME record must be a service's only record, and needs the WEIGHTED policy.")
        );
    }
    let bits =
        format!("{namespace}/{}", text(given, "Name")).bytes().fold(0, |bits, byte| ids::hash(bits, byte.into()));
    changes::decide(
        Records { bits, ..*records },
        &Operation::new("CreateService", Does::Create, SERVICE, ONE_SERVICE),
        given,
    )
}

/// UpdateService may change a record's TTL, but not its type.
pub(super) fn check_update(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let (_, service) = records.named(records.kind(SERVICE), given)?;
    let Some(change) = given.get("Service").and_then(Value::as_object) else { return Ok(()) };
    let types = |service: &Members| {
        let mut types: Vec<String> = dns_records(service).into_iter().map(|(kind, _)| kind).collect();
        types.sort();
        types.join(", ")
    };
    let (existing, asked) = (types(&service.members), types(change));
    if change.contains_key("DnsConfig") && existing != asked {
        return Err(records.invalid(Aws, format!(
            "The record types in the request must be the same as those present in the existing service. Records in the existing \
             service are [{existing}], but the records in the request are [{asked}]. The record types of a service cannot be changed."
        )));
    }
    Ok(())
}

/// DeleteService needs a service without instances.
pub(super) fn check_delete(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let (_, service) = records.named(records.kind(SERVICE), given)?;
    if instances::all(records, text(&service.members, "Id")).is_empty() {
        return Ok(());
    }
    Err(refused(
        Aws,
        "ResourceInUse",
        "Service contains registered instances; delete the instances before deleting the service",
    ))
}

/// DeleteNamespace needs a namespace in which no service offers a port by Service Connect.
pub(super) fn check_unused(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let scope = records.state.scope_id(records.scope).filter(|_| records.state.schema() >= SCHEMA_STRICTER);
    let (Some(scope), Ok((_, found))) = (scope, records.named(records.kind(NAMESPACE), given)) else { return Ok(()) };
    if records.state.has_offers(scope, &read_namespace(&found.members)) {
        let text = "Namespace has associated services; delete the services before deleting the namespace";
        return Err(refused(Aws, "ResourceInUse", text));
    }
    Ok(())
}

fn read_namespace(row: &Members) -> Namespace {
    Namespace { name: text(row, "Name").to_owned(), arn: text(row, "Arn").to_owned() }
}

/// A change of a namespace's SOA record keeps the id of its hosted zone.
pub(super) fn keep_zone(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let (_, namespace) = records.named(records.kind(NAMESPACE), given)?;
    let properties = given.get_mut("Namespace").and_then(|change| change.pointer_mut("/Properties/DnsProperties"));
    let zone = at(&namespace.members, "Properties.DnsProperties.HostedZoneId");
    if let (Some(Value::Object(properties)), Some(zone)) = (properties, zone) {
        properties.insert("HostedZoneId".to_owned(), zone.clone());
    }
    Ok(())
}

/// GetService, with the number of instances.
pub(super) fn get(records: &Records<'_>, given: &Members) -> Answered {
    let mut service = Value::Object(missing::read(records, SERVICE, given)?);
    count_instances(records, &mut service);
    Ok(object(json!({ "Service": service })))
}

pub(super) const BY_OWNER: By = By::Filter("RESOURCE_OWNER", "ResourceOwner");

/// Puts the account's id in place of `SELF` for [`BY_OWNER`]. No other account shares anything.
pub(super) fn name_owner(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    for filter in given.get_mut("Filters").and_then(Value::as_array_mut).into_iter().flatten() {
        if filter["Name"] == "RESOURCE_OWNER" && texts(filter.get("Values")).contains(&"SELF") {
            filter["Values"] = json!([records.scope.account]);
        }
    }
    Ok(())
}

/// ListServices, with the number of instances of each.
pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    const PLAIN: Operation = Operation::new("ListServices", Does::List, SERVICE, r#"{ "Services": ["{*}"] }"#)
        .by(&[By::Filter("NAMESPACE_ID", "NamespaceId"), BY_OWNER]);
    let mut response = reads::answer(records, &PLAIN, given)?;
    let services = response.get_mut("Services").and_then(Value::as_array_mut).into_iter().flatten();
    services.for_each(|service| count_instances(records, service));
    Ok(response)
}

fn count_instances(records: &Records<'_>, service: &mut Value) {
    service["InstanceCount"] = json!(instances::all(records, service["Id"].as_str().unwrap_or_default()).len());
}

/// The service that a request names, and its attributes.
fn attributes(records: &Records<'_>, given: &Members) -> Result<(Members, Members), AwsError> {
    let (_, service) = records.named(records.kind(SERVICE), given)?;
    let stored = records.get(&records.name(records.kind(ATTRIBUTES), given)?);
    let attributes = stored.and_then(|mut stored| stored.members.remove("Attributes"));
    Ok((service.members, attributes.map(object).unwrap_or_default()))
}

/// GetServiceAttributes.
pub(super) fn get_attributes(records: &Records<'_>, given: &Members) -> Answered {
    missing::read(records, SERVICE, given)?;
    let (service, attributes) = attributes(records, given)?;
    let (arn, owner) = (text(&service, "Arn"), text(&service, "ResourceOwner"));
    Ok(object(json!({ "ServiceAttributes": { "ServiceArn": arn, "ResourceOwner": owner, "Attributes": attributes } })))
}

/// UpdateServiceAttributes gives pairs to add, and DeleteServiceAttributes gives keys to remove.
pub(super) fn change_attributes(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (service, mut attributes) = attributes(records, given)?;
    match given.get("Attributes") {
        Some(Value::Object(more)) => attributes.extend(more.clone()),
        keys => texts(keys).into_iter().for_each(|key| drop(attributes.remove(key))),
    }
    if attributes.len() > ATTRIBUTES_MAX {
        let text = format!("A service can have at most {ATTRIBUTES_MAX} attributes.");
        return Err(refused(Aws, "ServiceAttributesLimitExceededException", text));
    }
    let stored = object(json!({ "ServiceId": text(&service, "Id"), "Attributes": attributes }));
    Ok((vec![records.put(records.kind(ATTRIBUTES), stored)?], Members::new()))
}

/// A service by its ARN, as ECS needs it.
pub(crate) fn registry(state: &State, scope: &Scope, arn: &str) -> Option<Registry> {
    let records = Records::new(&TABLE, state, scope);
    let (_, _, service) = records.with_arn(arn).ok().filter(|(kind, ..)| kind.name == SERVICE)?;
    let namespace = records.named(records.kind(NAMESPACE), &service.members).map(|(_, found)| found.members);
    let host = format!("{}.{}", text(&service.members, "Name"), text(&namespace.unwrap_or_default(), "Name"));
    Some(Registry { host: host.to_lowercase(), records: dns_records(&service.members) })
}

/// The namespace with this name or ARN.
pub(crate) fn namespace(state: &State, scope: &Scope, name: &str) -> Option<Namespace> {
    let records = Records::new(&TABLE, state, scope);
    let all = records.all(records.kind(NAMESPACE));
    let found = all.iter().find(|one| ["Name", "Arn"].iter().any(|member| text(&one.members, member) == name))?;
    Some(read_namespace(&found.members))
}

/// Creates the HTTP namespace that a cluster names as its default.
pub(crate) fn create_namespace(apply: &mut Apply<'_>, name: &str) -> Result<(), AwsError> {
    if name.len() > NAMESPACE_BYTES_MAX || !name.bytes().all(|byte| byte.is_ascii_graphic()) {
        let text = format!(
            "A namespace's name can have up to {NAMESPACE_BYTES_MAX} printable ASCII characters, without spaces."
        );
        return Err(AwsError::invalid_parameter(Aws, text));
    }
    let (scope, bits) = (apply.scope, apply.ids.bits());
    let records = Records { service: &TABLE, state: apply.state, scope, now: apply.now, bits };
    let (changes, _) = changes::decide(records, &CREATE_HTTP_NAMESPACE, &object(json!({ "Name": name })))?;
    table::make(apply, scope, changes);
    Ok(())
}
