//! The zones and record sets that only AWS refuses.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{items, text};
use drydock_kit::table::Records;
use drydock_kit::{AwsError, Query, Restriction, refused};
use serde_json::Value;

use super::{RECORD, TABLE, ZONE, global, whole};
use crate::last;

pub(crate) static VPC_ID: Restriction = Restriction::new(&["route53:CreateHostedZone"], |_, request| {
    if is_malformed(&request["VPC"]) { Err(refused(Aws, "InvalidVPCId", "The VPC ID is invalid.")) } else { Ok(()) }
})
.only_if(|_, request| request.get("VPC").is_some());

pub(crate) static RECORD_SETS: Restriction =
    Restriction::new(&["route53:ChangeResourceRecordSets"], |query, request| {
        first_mistake(query, request).map_or(Ok(()), |(_, error)| Err(error))
    });

/// A zone has its NS and SOA records from the start, but the state has rows only for those that were changed.
pub(crate) static APEX_RECORDS: Restriction =
    Restriction::new(&["route53:ChangeResourceRecordSets"], |query, request| {
        let Some((name, kind)) = created_at_apex(query, request) else { return Ok(()) };
        let problem =
            format!("Tried to create resource record set [name='{name}', type='{kind}'] but it already exists");
        Err(super::refused(Aws, &[problem]))
    });

pub(crate) static START_TYPE: Restriction = Restriction::new(
    &["route53:ListResourceRecordSets"],
    // AWS gives no message.
    |_, _| Err(refused(Aws, "InvalidInput", "")),
)
.only_if(|query, request| {
    let lacks_name = request.get("StartRecordType").is_some() && request.get("StartRecordName").is_none();
    lacks_name && zone_of(query, request).is_some()
});

fn zone_of(query: &Query<'_>, request: &Value) -> Option<Value> {
    global::find(&Records::new(&TABLE, query.state, query.scope), ZONE, request.as_object()?).ok().map(Value::Object)
}

/// The zone's name and the record's type, if a batch creates the NS or SOA record of the apex without deleting it first.
fn created_at_apex(query: &Query<'_>, request: &Value) -> Option<(String, &'static str)> {
    let apex = text(&zone_of(query, request)?["Name"]);
    let is_created = |kind: &&str| {
        let is_of_record = |change: &&Value| {
            let set = &change["ResourceRecordSet"];
            set["Type"] == *kind && whole(&text(&set["Name"])) == apex
        };
        items(&request["ChangeBatch"]["Changes"])
            .iter()
            .find(is_of_record)
            .is_some_and(|first| first["Action"] == "CREATE")
    };
    let kind = ["NS", "SOA"].into_iter().find(is_created)?;
    Some((apex, kind))
}

/// A well-formed id may name a VPC that exists only on AWS.
fn is_malformed(vpc: &Value) -> bool {
    !text(&vpc["VPCId"]).starts_with("vpc-")
}

/// The zone's record sets with one name.
fn stored_sets(query: &Query<'_>, zone: &Value, name: &str) -> Vec<Value> {
    let Some(fields) = zone.as_object() else { return Vec::new() };
    let home = global::home(&Records::new(&TABLE, query.state, query.scope), ZONE, fields);
    let keys = home.names_under(home.kind(RECORD), &format!("{}\0{name}", last(&text(&zone["Id"]))));
    keys.iter().filter_map(|key| home.get(key)).map(|record| Value::Object(record.members)).collect()
}

/// The first name, as the request spells it, whose record sets are wrong once the whole batch is applied.
fn first_mistake(query: &Query<'_>, request: &Value) -> Option<(String, AwsError)> {
    let zone = zone_of(query, request)?;
    let changes = items(&request["ChangeBatch"]["Changes"]);
    let identity = |set: &Value| (text(&set["Type"]), text(&set["SetIdentifier"]));
    let mut sets_by_name: BTreeMap<String, BTreeMap<(String, String), Value>> = BTreeMap::new();
    let mut written = BTreeSet::new();
    for change in changes {
        let set = &change["ResourceRecordSet"];
        let spelling = text(&set["Name"]);
        let sets = sets_by_name.entry(whole(&spelling)).or_insert_with_key(|name| {
            stored_sets(query, &zone, name).into_iter().map(|set| (identity(&set), set)).collect()
        });
        if change["Action"] == "DELETE" {
            sets.remove(&identity(set));
        } else {
            sets.insert(identity(set), set.clone());
            written.insert(spelling);
        }
    }
    written.into_iter().find_map(|spelling| {
        let name = whole(&spelling);
        let sets = Vec::from_iter(sets_by_name.remove(&name)?.into_values());
        Some((spelling, super::refused(Aws, &[mistake(&zone, &name, &sets)?])))
    })
}

/// AWS's objection to the record sets with one name.
fn mistake(zone: &Value, name: &str, sets: &[Value]) -> Option<String> {
    let zone_name = text(&zone["Name"]);
    let cnames = sets.iter().filter(|set| set["Type"] == "CNAME").count();
    if cnames > 0 && name == zone_name {
        return Some(format!("RRSet of type CNAME with DNS name {name} is not permitted at apex in zone {zone_name}"));
    }
    if cnames > 0 && cnames < sets.len() {
        return Some(format!(
            "RRSet of type CNAME with DNS name {name} is not permitted as it conflicts with other records with the same DNS name \
             in zone {zone_name}"
        ));
    }
    let records = sets.iter().filter(|set| set["Type"] == "TXT").flat_map(|set| items(&set["ResourceRecords"]));
    let unquoted = records.map(|record| text(&record["Value"])).find(|value| !value.contains('"'))?;
    Some(format!(
        "Invalid Resource Record: 'FATAL problem: InvalidCharacterString (Value should be enclosed in quotation marks) encountered \
         with '{unquoted}''"
    ))
}
