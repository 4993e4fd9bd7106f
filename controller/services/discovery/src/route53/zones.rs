//! The lists of hosted zones, the VPCs of private zones, and reusable delegation sets.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::table::rows::{items, set};
use drydock_kit::table::template::text;
use drydock_kit::table::{Answered, Decided, Does, Kind, Members, Records, typed};
use drydock_kit::{AwsError, Leader, refused, reworded};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{CHANGE, ONE_ZONE, RECORD, TABLE, ZONE, global, servers, whole};
use crate::last;

/// VPCs of a zone, as on AWS. The same bound applies to its authorizations.
const VPCS_MAX: usize = 300;
/// The record sets of a new zone: NS and SOA.
const DEFAULT_RECORDS: u64 = 2;
const AUTHORIZED: &str = "AuthorizedVPCs";

pub(super) const DELEGATION_SET: Kind = Kind {
    name: "delegation set",
    key: &["DelegationSetId|Id"],
    canonical: |_, name| last(name),
    id: Some(("Id", "/delegationset/N0{HEX16}")),
    completed: |records, fields| {
        let zone = fields.contains_key("HostedZoneId").then(|| global::find(records, ZONE, fields)).transpose()?;
        let names = servers(text(zone.as_ref().unwrap_or(fields), "Id"));
        fields.insert("NameServers".to_owned(), json!(names));
        Ok(())
    },
    unique: &["CallerReference"],
    missing: ("NoSuchDelegationSet", "No delegation set found with ID: {key}"),
    exists: (
        "DelegationSetAlreadyCreated",
        "A delegation set with the same caller reference has already been created.",
    ),
    promises: "its name servers don't exist",
    ..Kind::PLAIN
};

#[derive(Deserialize)]
struct Association {
    #[serde(rename = "VPC")]
    vpc: Vpc,
}

#[derive(Deserialize)]
struct Vpc {
    #[serde(rename = "VPCId")]
    id: String,
    #[serde(rename = "VPCRegion")]
    region: String,
}

impl Vpc {
    fn is(&self, stored: &Value) -> bool {
        stored["VPCId"] == self.id && stored["VPCRegion"] == self.region
    }

    fn is_in(&self, zone: &Members, list: &str) -> bool {
        items(zone, list).iter().any(|stored| self.is(stored))
    }

    fn others(&self, zone: &Members, list: &str) -> Vec<Value> {
        items(zone, list).iter().filter(|stored| !self.is(stored)).cloned().collect()
    }

    fn add_to(&self, records: &Records<'_>, zone: &mut Members, list: &str) -> Result<(), AwsError> {
        if !zone.contains_key("VPC") {
            let message =
                format!("Attempting to associate public zone: {} with vpc: {}", last(text(zone, "Id")), self.id);
            let message =
                reworded(records.state.schema(), "A VPC can't be associated with a public hosted zone.", &message);
            return Err(refused(Aws, "PublicZoneVPCAssociation", message));
        }
        let mut vpcs = self.others(zone, list);
        if vpcs.len() >= VPCS_MAX {
            return Err(refused(
                Origin::Quota,
                "LimitsExceeded",
                format!("A hosted zone can have at most {VPCS_MAX} VPCs."),
            ));
        }
        vpcs.push(json!({ "VPCId": self.id, "VPCRegion": self.region }));
        zone.insert(list.to_owned(), vpcs.into());
        Ok(())
    }
}

/// Gives a zone its present number of record sets. It has an NS and an SOA record, whether or not they were ever changed.
fn counted(records: &Records<'_>, mut zone: Members) -> Members {
    let home = global::home(records, ZONE, &zone);
    let id = last(text(&zone, "Id"));
    let count = |start: &str| home.names_under(home.kind(RECORD), start).len();
    let implicit =
        ["NS", "SOA"].iter().filter(|kind| count(&format!("{id}\0{}\0{kind}", text(&zone, "Name"))) == 0).count();
    zone.insert("ResourceRecordSetCount".to_owned(), json!(count(&id) + implicit));
    zone
}

fn all_counted(records: &Records<'_>) -> Vec<Members> {
    global::all(records, ZONE).into_iter().map(|zone| counted(records, zone)).collect()
}

pub(super) fn get(records: &Records<'_>, given: &Members) -> Answered {
    let zone = counted(records, global::find(records, ZONE, given)?);
    Ok(records.filling(&[&zone]).members(ONE_ZONE))
}

pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let mut zones = all_counted(records);
    let delegation_set = last(text(given, "DelegationSetId"));
    zones.retain(|zone| delegation_set.is_empty() || last(text(zone, "DelegationSet.Id")) == delegation_set);
    zones.retain(|zone| text(given, "HostedZoneType") != "PrivateHostedZone" || zone.contains_key("VPC"));
    Ok(global::page(zones, given, "HostedZones", "NextMarker"))
}

pub(super) fn count(records: &Records<'_>, _: &Members) -> Answered {
    Ok(set(json!({ "HostedZoneCount": global::all(records, ZONE).len() })))
}

/// The name only says where the list starts. Zones are ordered by their labels, the last label first.
pub(super) fn list_by_name(records: &Records<'_>, given: &Members) -> Answered {
    if given.contains_key("HostedZoneId") && !given.contains_key("DNSName") {
        return Err(records.invalid(Aws, "HostedZoneId can only be given together with DNSName."));
    }
    let position = |name: &str, id: &str| (whole(name).rsplit('.').collect::<Vec<_>>().join(".") + ".", last(id));
    let position_of = |zone: &Members| position(text(zone, "Name"), text(zone, "Id"));
    let start = position(text(given, "DNSName"), text(given, "HostedZoneId"));
    let mut zones = all_counted(records);
    zones.retain(|zone| position_of(zone) >= start);
    zones.sort_by_cached_key(position_of);
    let size = global::page_size(given);
    let rest = zones.split_off(size.min(zones.len()));
    let next = rest.first();
    Ok(set(json!({
        "HostedZones": zones, "DNSName": given.get("DNSName"), "HostedZoneId": given.get("HostedZoneId"),
        "IsTruncated": next.is_some(), "MaxItems": size.to_string(),
        "NextDNSName": next.map(|zone| text(zone, "Name")), "NextHostedZoneId": next.map(|zone| last(text(zone, "Id"))),
    })))
}

pub(super) fn list_by_vpc(records: &Records<'_>, given: &Members) -> Answered {
    let vpc: Vpc = typed(given)?;
    let summary = |zone: Members| {
        let id = last(text(&zone, "Id"));
        set(
            json!({ "Id": id, "HostedZoneId": id, "Name": zone.get("Name"), "Owner": { "OwningAccount": records.scope.account } }),
        )
    };
    let summaries = global::all(records, ZONE).into_iter().filter(|zone| vpc.is_in(zone, "VPCs")).map(summary);
    Ok(global::page(summaries.collect(), given, "HostedZoneSummaries", "NextToken"))
}

pub(super) fn associate(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let Association { vpc } = typed(given)?;
    global::edit(records, given, ZONE, CHANGE, |zone| {
        if global::all(records, ZONE)
            .iter()
            .any(|other| other.get("Name") == zone.get("Name") && vpc.is_in(other, "VPCs"))
        {
            let message =
                format!("The VPC {} has already been associated with a hosted zone of the same domain name.", vpc.id);
            return Err(refused(Aws, "ConflictingDomainExists", message));
        }
        vpc.add_to(records, zone, "VPCs")
    })
}

pub(super) fn disassociate(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let Association { vpc } = typed(given)?;
    global::edit(records, given, ZONE, CHANGE, |zone| {
        if !vpc.is_in(zone, "VPCs") {
            let message =
                format!("No VPC association for {}:{} to hosted zone {}", vpc.id, vpc.region, last(text(zone, "Id")));
            let message = reworded(records.state.schema(), "The VPC isn't associated with the hosted zone.", &message);
            return Err(refused(Origin::missing(&vpc.id), "VPCAssociationNotFound", message));
        }
        let others = vpc.others(zone, "VPCs");
        let Some(first) = others.first() else {
            let earlier = "The last VPC of a private hosted zone can't be disassociated.";
            let message =
                reworded(records.state.schema(), earlier, "Cannot remove last VPC association for private zone");
            return Err(refused(Aws, "LastVPCAssociation", message));
        };
        zone.insert("VPC".to_owned(), first.clone());
        zone.insert("VPCs".to_owned(), others.into());
        Ok(())
    })
}

pub(super) fn authorize(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let Association { vpc } = typed(given)?;
    global::edit(records, given, ZONE, r#"{ "HostedZoneId": "{HostedZoneId}", "VPC": "{VPC}" }"#, |zone| {
        vpc.add_to(records, zone, AUTHORIZED)
    })
}

pub(super) fn revoke(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let Association { vpc } = typed(given)?;
    global::edit(records, given, ZONE, "{}", |zone| {
        if !vpc.is_in(zone, AUTHORIZED) {
            return Err(refused(
                Origin::missing(&vpc.id),
                "VPCAssociationAuthorizationNotFound",
                "The VPC isn't authorized for the hosted zone.",
            ));
        }
        let others = vpc.others(zone, AUTHORIZED);
        zone.insert(AUTHORIZED.to_owned(), others.into());
        Ok(())
    })
}

pub(super) fn list_authorized(records: &Records<'_>, given: &Members) -> Answered {
    let zone = global::find(records, ZONE, given)?;
    Ok(set(json!({ "HostedZoneId": last(text(&zone, "Id")), "VPCs": items(&zone, AUTHORIZED) })))
}

pub(super) fn check_creation(leader: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    let records = Records::new(&TABLE, leader.state, leader.scope);
    // The table itself compares only the zones that were created from this region.
    if global::all(&records, ZONE).iter().any(|zone| zone.get("CallerReference") == given.get("CallerReference")) {
        return Err(records.refused(Aws, records.kind(ZONE).exists, &[]));
    }
    if !text(given, "DelegationSetId").is_empty() {
        global::find(&records, DELEGATION_SET.name, given)?;
    }
    Ok(())
}

/// Refuses the deletion of a zone with records in AWS's words. The table's own message can't change, because stacks have stored it.
pub(super) fn check_deletion(leader: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    let records = Records::new(&TABLE, leader.state, leader.scope);
    let zone = counted(&records, global::find(&records, ZONE, given)?);
    if zone["ResourceRecordSetCount"] == DEFAULT_RECORDS {
        return Ok(());
    }
    let message = "The specified hosted zone contains resource record sets other than the default SOA and NS records and so cannot be \
                   deleted. Delete all non-default records and try again.";
    Err(refused(Aws, "HostedZoneNotEmpty", message))
}

pub(super) fn delete_delegation_set(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let stored = global::find(records, DELEGATION_SET.name, given)?;
    if global::all(records, ZONE).iter().any(|zone| text(zone, "DelegationSet.Id") == text(&stored, "Id")) {
        return Err(refused(Aws, "DelegationSetInUse", "The delegation set is used by a hosted zone."));
    }
    global::write(records, given, Does::Delete, DELEGATION_SET.name, "{}")
}
