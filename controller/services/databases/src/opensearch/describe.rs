//! Search domains as clients see them. A domain is never `Processing`, because the edges hold its requests while its engine starts.

use drydock_kit::Reader;
use drydock_kit::stored::Descriptions;
use drydock_kit::table::rows::{set, some};
use drydock_kit::table::template::{text, texts};
use drydock_kit::table::{Answered, Members, Records};
use serde_json::{Value, json};

use super::{DOMAIN, HOST};

/// The fields that both a domain's status and its configuration have.
const OPTIONS: &[&str] = &[
    "AIMLOptions",
    "AccessPolicies",
    "AdvancedOptions",
    "AdvancedSecurityOptions",
    "AutoTuneOptions",
    "ClusterConfig",
    "CognitoOptions",
    "DeploymentStrategyOptions",
    "DomainEndpointOptions",
    "EBSOptions",
    "EncryptionAtRestOptions",
    "EngineVersion",
    "IPAddressType",
    "IdentityCenterOptions",
    "LogPublishingOptions",
    "NodeToNodeEncryptionOptions",
    "OffPeakWindowOptions",
    "SnapshotOptions",
    "SoftwareUpdateOptions",
    "VPCOptions",
];

/// Turns a row into a `DomainStatus`.
pub(super) fn show(_: &Records<'_>, row: &mut Members) {
    let mut status = some(row, &[OPTIONS, &["ARN", "DomainId", DOMAIN.id]].concat());
    let (host, is_in_vpc) = (text(row, HOST), row.contains_key("VPCOptions"));
    status.extend(set(json!({
        "Created": true, "Deleted": false, "Processing": false, "UpgradeProcessing": false, DOMAIN.status: "Active",
        "Endpoint": (!is_in_vpc).then_some(host), "Endpoints": is_in_vpc.then(|| json!({ "vpc": host })),
        "AutoTuneOptions": { "State": text(row, "AutoTuneOptions.DesiredState") },
    })));
    *row = status;
}

fn shown(records: &Records<'_>, mut row: Members) -> Members {
    show(records, &mut row);
    row
}

pub(super) fn one(records: &Records<'_>, request: &Members) -> Answered {
    Ok(set(json!({ DOMAIN.noun: shown(records, DOMAIN.get(records.state, records.scope, request)?) })))
}

/// As on AWS, a name that no domain has is left out.
pub(super) fn several(records: &Records<'_>, request: &Members) -> Answered {
    let find = |name| DOMAIN.get(records.state, records.scope, &DOMAIN.reference(name)).ok();
    let rows = texts(request.get("DomainNames")).into_iter().filter_map(find);
    Ok(set(json!({ "DomainStatusList": rows.map(|row| shown(records, row)).collect::<Vec<_>>() })))
}

pub(super) fn config(records: &Records<'_>, request: &Members) -> Answered {
    Ok(config_of(&DOMAIN.get(records.state, records.scope, request)?))
}

/// The response of DescribeDomainConfig and of UpdateDomainConfig.
pub(super) fn config_of(row: &Members) -> Members {
    let with_status = |(name, options): (String, Value)| {
        let state = if name == "AutoTuneOptions" { text(row, "AutoTuneOptions.DesiredState") } else { "Active" };
        let status =
            json!({ "CreationDate": row.get("CreationDate"), "UpdateDate": row.get("UpdateDate"), "State": state });
        (name, json!({ "Options": options, "Status": status }))
    };
    set(json!({ "DomainConfig": some(row, OPTIONS).into_iter().map(with_status).collect::<Members>() }))
}

pub(super) fn names(records: &Records<'_>, request: &Members) -> Answered {
    let entry = |row: Members| {
        let product = text(&row, "EngineVersion").split('_').next().unwrap_or_default();
        let is_wanted = ["", product].contains(&text(request, "EngineType"));
        is_wanted.then(|| json!({ "DomainName": text(&row, DOMAIN.id), "EngineType": product }))
    };
    Ok(set(json!({ "DomainNames": DOMAIN.all(records.state, records.scope).filter_map(entry).collect::<Value>() })))
}

/// The statuses of a region's domains.
pub(crate) fn all(reader: &Reader<'_>) -> Descriptions {
    let records = DOMAIN.records(reader.query.state, reader.query.scope);
    Ok(DOMAIN.all(records.state, records.scope).map(|row| shown(&records, row).into()).collect())
}
