//! Route 53: hosted zones and their record sets.

mod global;
pub(crate) mod recorded;
pub(crate) mod restrictions;
pub(crate) mod tagged;
mod zones;

use std::collections::BTreeMap;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::template::{at, texts};
use drydock_kit::table::{
    Answered, Change, Decided, Does, Endpoint, Kind, Members, Operation, Pages, Record, Records, Table, Tagging,
};
use drydock_kit::{AwsError, Leader, Protocol, SCHEMA_KEPT_DATA};
use drydock_model::error::ExceptionName;
use recorded::{HEALTH_CHECK, QUERY_LOG, SIGNING_KEY};
use serde_json::{Value, json};
use zones::DELEGATION_SET;

use crate::last;

pub(crate) const ZONE: &str = "hosted zone";
pub(crate) const RECORD: &str = "record set";
/// Record sets of a page, by default and at most.
const PAGE_DEFAULT: usize = 100;
const PAGE_MAX: usize = 300;
/// Record sets of a zone.
const RECORDS_MAX: usize = 10_000;

/// The fields of a record set that each choose a routing policy.
const POLICIES: [&str; 7] =
    ["Weight", "Region", "Failover", "GeoLocation", "MultiValueAnswer", "GeoProximityLocation", "CidrRoutingConfig"];

/// A write that is carried out in the region that stores its resource.
macro_rules! in_any_region {
    ($does:expr, $kind:expr, $response:expr) => {
        Does::Decide(|records, given| global::write(records, given, $does, $kind, $response))
    };
}

pub(crate) const TABLE: Table = Table {
    name: "route53",
    title: "Route 53",
    endpoint: Endpoint::new(&[Protocol::RestXml], "route53", ""),
    kinds: &[
        Kind {
            name: ZONE,
            key: &["HostedZoneId|Id|ResourceId"],
            canonical: |_, name| last(name),
            id: Some(("Id", "/hostedzone/Z0{HEX16}")),
            made: r#"{ "CallerReference": "{CallerReference}", "ResourceRecordSetCount": 2 }"#,
            defaults: r#"{ "Config": { "PrivateZone": false } }"#,
            completed: as_zone,
            unique: &["CallerReference"],
            missing: ("NoSuchHostedZone", "No hosted zone found with ID: {key}"),
            exists: (
                "HostedZoneAlreadyExists",
                "A hosted zone has already been created with the specified caller reference.",
            ),
            acts: true,
            promises: "tasks [resolve its names](../services/discovery.md#route-53)",
            ..Kind::PLAIN
        },
        Kind {
            name: RECORD,
            key: &["HostedZoneId", "Name", "Type", "SetIdentifier"],
            defaults: r#"{ "SetIdentifier": "" }"#,
            of: Some(ZONE),
            holds: Some((
                "HostedZoneNotEmpty",
                "The specified hosted zone contains non-required resource record sets and so cannot be deleted.",
            )),
            acts: true,
            promises: "tasks resolve it. Health checks, latencies and locations are only stored",
            ..Kind::PLAIN
        },
        HEALTH_CHECK,
        QUERY_LOG,
        DELEGATION_SET,
        SIGNING_KEY,
    ],
    operations: &[
        Operation::new("CreateHostedZone", Does::Create, ZONE, CREATED).on_leader(zones::check_creation),
        Operation::new("GetHostedZone", Does::Answer(zones::get), ZONE, ""),
        Operation::new("GetHostedZoneCount", Does::Answer(zones::count), ZONE, ""),
        Operation::new("ListHostedZones", Does::Answer(zones::list), ZONE, ""),
        Operation::new("ListHostedZonesByName", Does::Answer(zones::list_by_name), ZONE, ""),
        Operation::new("ListHostedZonesByVPC", Does::Answer(zones::list_by_vpc), ZONE, ""),
        Operation::new(
            "UpdateHostedZoneComment",
            in_any_region!(Does::Change, ZONE, r#"{ "HostedZone": "{*}" }"#),
            ZONE,
            "",
        ),
        Operation::new("DeleteHostedZone", in_any_region!(Does::Delete, ZONE, CHANGE), ZONE, "")
            .on_leader(zones::check_deletion),
        Operation::new(
            "ChangeResourceRecordSets",
            in_any_region!(Does::Decide(change_records), RECORD, "{}"),
            RECORD,
            "",
        )
        .on_leader(check_routing_policies),
        Operation::new("ListResourceRecordSets", Does::Answer(list_records), ZONE, ""),
        Operation::new("GetChange", Does::Answer(change), ZONE, ""),
        Operation::new("ListTagsForResource", Does::Answer(list_tags), ZONE, ""),
        Operation::new("ChangeTagsForResource", Does::Decide(change_tags), ZONE, ""),
        Operation::new("AssociateVPCWithHostedZone", Does::Decide(zones::associate), ZONE, "")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("DisassociateVPCFromHostedZone", Does::Decide(zones::disassociate), ZONE, "")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("CreateVPCAssociationAuthorization", Does::Decide(zones::authorize), ZONE, "")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("DeleteVPCAssociationAuthorization", Does::Decide(zones::revoke), ZONE, "")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("ListVPCAssociationAuthorizations", Does::Answer(zones::list_authorized), ZONE, ""),
        Operation::new("CreateReusableDelegationSet", Does::Create, DELEGATION_SET.name, NEW_DELEGATION_SET)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "GetReusableDelegationSet",
            Does::Answer(|records, given| {
                global::read(records, given, Does::Get, DELEGATION_SET.name, r#"{ "DelegationSet": "{*}" }"#)
            }),
            DELEGATION_SET.name,
            "",
        ),
        Operation::new(
            "ListReusableDelegationSets",
            Does::Answer(|records, given| {
                Ok(global::page(global::all(records, DELEGATION_SET.name), given, "DelegationSets", "NextMarker"))
            }),
            DELEGATION_SET.name,
            "",
        ),
        Operation::new(
            "DeleteReusableDelegationSet",
            Does::Decide(zones::delete_delegation_set),
            DELEGATION_SET.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new("CreateHealthCheck", Does::Ensure, HEALTH_CHECK.name, recorded::NEW_HEALTH_CHECK)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "GetHealthCheck",
            Does::Answer(|records, given| {
                global::read(records, given, Does::Get, HEALTH_CHECK.name, r#"{ "HealthCheck": "{*}" }"#)
            }),
            HEALTH_CHECK.name,
            "",
        ),
        Operation::new(
            "ListHealthChecks",
            Does::Answer(|records, given| {
                Ok(global::page(global::all(records, HEALTH_CHECK.name), given, "HealthChecks", "NextMarker"))
            }),
            HEALTH_CHECK.name,
            "",
        ),
        Operation::new("UpdateHealthCheck", Does::Decide(recorded::update_health_check), HEALTH_CHECK.name, "")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "DeleteHealthCheck",
            in_any_region!(Does::Delete, HEALTH_CHECK.name, "{}"),
            HEALTH_CHECK.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "CreateQueryLoggingConfig",
            in_any_region!(Does::Create, QUERY_LOG.name, recorded::NEW_QUERY_LOG),
            QUERY_LOG.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "GetQueryLoggingConfig",
            Does::Answer(|records, given| {
                global::read(records, given, Does::Get, QUERY_LOG.name, r#"{ "QueryLoggingConfig": "{*}" }"#)
            }),
            QUERY_LOG.name,
            "",
        ),
        Operation::new("ListQueryLoggingConfigs", Does::Answer(recorded::list_query_logs), QUERY_LOG.name, ""),
        Operation::new(
            "DeleteQueryLoggingConfig",
            in_any_region!(Does::Delete, QUERY_LOG.name, "{}"),
            QUERY_LOG.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "CreateKeySigningKey",
            in_any_region!(Does::Create, SIGNING_KEY.name, recorded::NEW_SIGNING_KEY),
            SIGNING_KEY.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "ActivateKeySigningKey",
            Does::Decide(|records, given| recorded::set_key_status(records, given, "ACTIVE")),
            SIGNING_KEY.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "DeactivateKeySigningKey",
            Does::Decide(|records, given| recorded::set_key_status(records, given, "INACTIVE")),
            SIGNING_KEY.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "DeleteKeySigningKey",
            in_any_region!(Does::Delete, SIGNING_KEY.name, CHANGE),
            SIGNING_KEY.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "EnableHostedZoneDNSSEC",
            Does::Decide(|records, given| recorded::set_signing(records, given, true)),
            SIGNING_KEY.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "DisableHostedZoneDNSSEC",
            Does::Decide(|records, given| recorded::set_signing(records, given, false)),
            SIGNING_KEY.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetDNSSEC", Does::Answer(recorded::get_dnssec), SIGNING_KEY.name, ""),
    ],
    tagging: Tagging {
        arn: "",
        pair: Some(("Key", "Value")),
        keys: "RemoveTagKeys",
        missing: ("NoSuchHostedZone", "No hosted zone found with ID: {arn}"),
    },
    pages: Pages { size: "", from: "Marker", next: "NextMarker" },
    invalid: "InvalidInput",
    limit: "TooManyHostedZones",
};

const CREATED: &str = r#"{
    "HostedZone": "{*}", "VPC": "{VPC}", "DelegationSet": "{DelegationSet}",
    "Location": "https://route53.amazonaws.com/2013-04-01{Id}",
    "ChangeInfo": { "Id": "/change/C{HEX16}", "Status": "INSYNC", "SubmittedAt": "{now}" }
}"#;
const NEW_DELEGATION_SET: &str =
    r#"{ "DelegationSet": "{*}", "Location": "https://route53.amazonaws.com/2013-04-01{Id}" }"#;
const ONE_ZONE: &str = r#"{ "HostedZone": "{*}", "DelegationSet": "{DelegationSet}", "VPCs": "{VPCs}" }"#;
const CHANGE: &str = r#"{ "ChangeInfo": { "Id": "/change/C{HEX16}", "Status": "INSYNC", "SubmittedAt": "{now}" } }"#;
const TAGS: &str = r#"{
    "ResourceTagSet": { "ResourceType": "{ResourceType}", "ResourceId": "{ResourceId}", "Tags": "{tags}" }
}"#;

/// Names are whole, in small letters, and have `*` as its number.
pub(crate) fn whole(name: &str) -> String {
    let name = name.to_lowercase().replace('*', "\\052");
    if name.ends_with('.') { name } else { name + "." }
}

fn text<'a>(members: &'a Members, name: &str) -> &'a str {
    members.get(name).and_then(Value::as_str).unwrap_or_default()
}

/// The name servers of a zone that everybody can ask.
fn servers(zone: &str) -> Vec<String> {
    let number = zone.bytes().fold(0_u32, |sum, byte| (sum * 31 + u32::from(byte)) % 512);
    let all = [("com", 0), ("net", 512), ("org", 1_024), ("co.uk", 1_536)];
    all.map(|(end, from)| format!("ns-{}.awsdns-{:02}.{end}", number + from, number % 64)).to_vec()
}

/// What a request has in other places, and what follows from it.
fn as_zone(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let name = whole(text(members, "Name"));
    members.insert("Name".to_owned(), json!(name));
    let given = members.remove("HostedZoneConfig");
    let comment = members.remove("Comment").or_else(|| given?.get("Comment").cloned());
    let vpc = members.get("VPC").cloned();
    if let Some(Value::Object(config)) = members.get_mut("Config") {
        config.extend(comment.map(|comment| ("Comment".to_owned(), comment)));
        config.insert("PrivateZone".to_owned(), json!(vpc.is_some()));
    }
    match vpc {
        Some(_) if members.contains_key("VPCs") => None,
        Some(vpc) => members.insert("VPCs".to_owned(), json!([vpc])),
        None => {
            let reusable = global::find(records, DELEGATION_SET.name, members);
            let set = reusable.map_or_else(|_| json!({ "NameServers": servers(text(members, "Id")) }), Value::Object);
            members.insert("DelegationSet".to_owned(), set)
        }
    };
    Ok(())
}

fn refused(origin: Origin, problems: &[String]) -> AwsError {
    let text = format!("[{}]", problems.join(", "));
    AwsError::new(origin, ExceptionName::Own("InvalidChangeBatch"), text)
}

fn tagged_kind(records: &Records<'_>, given: &Members) -> &'static str {
    let is_health_check = text(given, "ResourceType") == "healthcheck" && records.state.schema() >= SCHEMA_KEPT_DATA;
    if is_health_check { HEALTH_CHECK.name } else { ZONE }
}

fn list_tags(records: &Records<'_>, given: &Members) -> Answered {
    global::read(records, given, Does::ListTags, tagged_kind(records, given), TAGS)
}

fn change_tags(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    global::write(records, given, Does::Tag, tagged_kind(records, given), "{}")
}

/// A record set has an identifier if and only if it has one routing policy.
fn check_routing_policies(_: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    let changes = at(given, "ChangeBatch.Changes").and_then(Value::as_array).into_iter().flatten();
    for set in changes.filter(|change| change["Action"] != "DELETE").map(|change| &change["ResourceRecordSet"]) {
        let policies =
            POLICIES.iter().filter(|field| !matches!(set[**field], Value::Null | Value::Bool(false))).count();
        let has_identifier = set["SetIdentifier"].as_str().is_some_and(|identifier| !identifier.is_empty());
        let problem = match (policies, has_identifier) {
            (0, false) | (1, true) => continue,
            (1, false) => "Missing field 'SetIdentifier'".to_owned(),
            _ => format!("Expected exactly one of [{}], but found {policies}", POLICIES.join(", ")),
        };
        return Err(drydock_kit::refused(
            Aws,
            "InvalidInput",
            format!("Invalid request: {problem} in the change of {}", set["Name"]),
        ));
    }
    Ok(())
}

/// ChangeResourceRecordSets: all changes in their order, or none.
fn change_records(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (kind, zone_kind) = (records.kind(RECORD), records.kind(ZONE));
    let (_, zone) = records.named(zone_kind, given)?;
    let (zone_id, zone_name) = (last(text(&zone.members, "Id")), text(&zone.members, "Name"));
    let changes = given.get("ChangeBatch").and_then(|batch| batch.get("Changes")?.as_array());
    let (mut decided, mut problems) = (BTreeMap::new(), Vec::new());
    for change in changes.into_iter().flatten() {
        let Some(Value::Object(mut set)) = change.get("ResourceRecordSet").cloned() else { continue };
        let (name, kind_of_record) = (whole(text(&set, "Name")), text(&set, "Type").to_owned());
        set.insert("Name".to_owned(), json!(name));
        set.insert("HostedZoneId".to_owned(), json!(zone_id));
        let key = records.name(kind, &set)?;
        let is_there = match decided.get(&key) {
            Some(change) => Option::is_some(change),
            None => records.get(&key).is_some(),
        };
        let action = change.get("Action").and_then(Value::as_str).unwrap_or_default();
        let called = format!("[name='{name}', type='{kind_of_record}']");
        if name != *zone_name && !name.ends_with(&format!(".{zone_name}")) {
            problems.push(format!("RRSet with DNS name {name} is not permitted in zone {zone_name}"));
        } else if action == "CREATE" && is_there {
            problems.push(format!("Tried to create resource record set {called} but it already exists"));
        } else if action == "DELETE" && !is_there {
            problems.push(format!("Tried to delete resource record set {called} but it was not found"));
        }
        decided.insert(key, (action != "DELETE").then_some(set));
    }
    if !problems.is_empty() {
        return Err(refused(Aws, &problems));
    }
    if records.count(kind) + decided.len() > RECORDS_MAX {
        return Err(refused(Gap, &[format!("There can't be more than {RECORDS_MAX} record sets here.")]));
    }
    let changes = decided.into_iter().map(|(key, set)| match set {
        Some(members) => Change::Put(key, Record { members, ..Record::default() }.row(kind)),
        None => Change::Remove(key),
    });
    Ok((changes.collect(), records.filling(&[]).members(CHANGE)))
}

/// The order of Route 53: by the labels of names, the last one first.
fn place(set: &Members) -> (Vec<String>, String, String) {
    let labels = text(set, "Name").split('.').rev().map(str::to_owned).collect();
    (labels, text(set, "Type").to_owned(), text(set, "SetIdentifier").to_owned())
}

/// ListResourceRecordSets: with the two that each zone has from its beginning on.
fn list_records(records: &Records<'_>, given: &Members) -> Answered {
    let records = &global::home(records, ZONE, given);
    let (zone_name, zone) = records.named(records.kind(ZONE), given)?;
    let name = text(&zone.members, "Name").to_owned();
    let delegated: Vec<String> =
        texts(at(&zone.members, "DelegationSet.NameServers")).into_iter().map(str::to_owned).collect();
    let servers = if delegated.is_empty() { servers(text(&zone.members, "Id")) } else { delegated };
    let values = |all: &[String]| -> Value { all.iter().map(|value| json!({ "Value": value })).collect() };
    let authority = format!("{}. awsdns-hostmaster.amazon.com. 1 7200 900 1209600 86400", servers[0]);
    let servers: Vec<String> = servers.iter().map(|server| format!("{server}.")).collect();
    let own = [("NS", 172_800, values(&servers)), ("SOA", 900, values(&[authority]))];
    let own =
        own.map(|(kind, ttl, values)| json!({ "Name": name, "Type": kind, "TTL": ttl, "ResourceRecords": values }));
    let mut sets: Vec<Members> = own.into_iter().filter_map(|set| serde_json::from_value(set).ok()).collect();
    for record in records.all(records.kind(RECORD)) {
        let mut set = record.members;
        if records.name(records.kind(ZONE), &set).ok().as_ref() == Some(&zone_name) {
            // One that was changed takes the place of the zone's own.
            sets.retain(|own| place(own) != place(&set));
            set.remove("HostedZoneId");
            sets.push(set);
        }
    }
    sets.sort_by_cached_key(place);
    if given.contains_key("StartRecordName") {
        let start = [
            ("Name", json!(whole(text(given, "StartRecordName")))),
            ("Type", json!(text(given, "StartRecordType"))),
            ("SetIdentifier", json!(text(given, "StartRecordIdentifier"))),
        ];
        let start = place(&start.into_iter().map(|(name, value)| (name.to_owned(), value)).collect());
        sets.retain(|set| place(set) >= start);
    }
    let size = text(given, "MaxItems").parse().unwrap_or(PAGE_DEFAULT).clamp(1, PAGE_MAX);
    let next = sets.get(size).cloned();
    sets.truncate(size);
    let mut answer = json!({ "ResourceRecordSets": sets, "IsTruncated": next.is_some(), "MaxItems": size.to_string() });
    if let Some(next) = next {
        answer["NextRecordName"] = json!(text(&next, "Name"));
        answer["NextRecordType"] = json!(text(&next, "Type"));
        if let Some(identifier) = next.get("SetIdentifier") {
            answer["NextRecordIdentifier"] = identifier.clone();
        }
    }
    serde_json::from_value(answer).map_err(|error| records.invalid(Gap, error.to_string()))
}

/// GetChange. A change takes effect at once and isn't stored, so its id is recognized by the form that [`CHANGE`] gives it.
fn change(records: &Records<'_>, given: &Members) -> Answered {
    let id = last(text(given, "Id"));
    let digits = id.strip_prefix('C').filter(|digits| digits.len() == 16);
    if digits.is_none_or(|digits| u64::from_str_radix(digits, 16).is_err()) {
        return Err(drydock_kit::refused(
            Origin::missing(&id),
            "NoSuchChange",
            format!("Could not find resource with ID: {id:.64}"),
        ));
    }
    let id = format!("/change/{id}");
    let template = r#"{ "ChangeInfo": { "Id": "{id}", "Status": "INSYNC", "SubmittedAt": "{now}" } }"#;
    Ok(records.filling(&[&Members::from_iter([("id".to_owned(), json!(id))])]).members(template))
}
