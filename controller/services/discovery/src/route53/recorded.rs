//! The resources that observe or protect a zone, and that are only recorded: health checks, query logs and the keys of DNSSEC.

use drydock_kit::Origin::Aws;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::{number, text, texts};
use drydock_kit::table::{Answered, Decided, Does, Kind, Members, Records};
use drydock_kit::{AwsError, refused};
use serde_json::{Value, json};

use super::{CHANGE, ZONE, global};
use crate::last;

pub(super) const HEALTH_CHECK: Kind = Kind {
    name: "health check",
    key: &["HealthCheckId|Id|ResourceId"],
    id: Some(("Id", "{uuid}")),
    defaults: r#"{ "HealthCheckVersion": 1, "HealthCheckConfig": { "Inverted": false, "Disabled": false } }"#,
    completed: complete_health_check,
    unique: &["CallerReference"],
    missing: ("NoSuchHealthCheck", "A health check with id {key} does not exist."),
    exists: (
        "HealthCheckAlreadyExists",
        "A different health check has already been created with the specified caller reference.",
    ),
    promises: "nothing is checked, and every record counts as healthy",
    ..Kind::PLAIN
};

pub(super) const QUERY_LOG: Kind = Kind {
    name: "query logging configuration",
    key: &["Id"],
    id: Some(("Id", "{uuid}")),
    completed: complete_part,
    unique: &["HostedZoneId"],
    missing: ("NoSuchQueryLoggingConfig", "The query logging configuration does not exist."),
    exists: ("QueryLoggingConfigAlreadyExists", "A query logging configuration already exists for this hosted zone."),
    of: Some(ZONE),
    promises: "no queries are logged",
    ..Kind::PLAIN
};

pub(super) const SIGNING_KEY: Kind = Kind {
    name: "key-signing key",
    key: &["HostedZoneId", "Name"],
    canonical: |_, name| last(name),
    made: r#"{
        "KmsArn": "{KeyManagementServiceArn}", "Flag": 257, "KeyTag": 1, "CreatedDate": "{now}",
        "SigningAlgorithmMnemonic": "ECDSAP256SHA256", "SigningAlgorithmType": 13, "DigestAlgorithmMnemonic": "SHA-256",
        "DigestAlgorithmType": 2, "DigestValue": "{hex32}{hex32}", "DSRecord": "1 13 2 {hex32}{hex32}"
    }"#,
    completed: complete_part,
    missing: ("NoSuchKeySigningKey", "The key-signing key {key} does not exist."),
    exists: ("KeySigningKeyAlreadyExists", "The hosted zone already has a key-signing key with this name."),
    of: Some(ZONE),
    promises: "no response is signed, and the DS record is made up",
    ..Kind::PLAIN
};

pub(super) const NEW_HEALTH_CHECK: &str =
    r#"{ "HealthCheck": "{*}", "Location": "https://route53.amazonaws.com/2013-04-01/healthcheck/{Id}" }"#;
pub(super) const NEW_QUERY_LOG: &str = r#"{ "QueryLoggingConfig": "{*}", "Location": "https://route53.amazonaws.com/2013-04-01/queryloggingconfig/{Id}" }"#;
pub(super) const NEW_SIGNING_KEY: &str = r#"{
    "KeySigningKey": "{*}", "Location": "https://route53.amazonaws.com/2013-04-01/keysigningkey/{HostedZoneId}/{Name}",
    "ChangeInfo": { "Id": "/change/C{HEX16}", "Status": "INSYNC", "SubmittedAt": "{now}" }
}"#;
const CHANGED_HEALTH_CHECK: &str = r#"{ "HealthCheck": {
    "Id": "{Id}", "CallerReference": "{CallerReference}", "HealthCheckConfig": "{HealthCheckConfig}", "HealthCheckVersion": "{HealthCheckVersion}"
} }"#;

/// Only a public zone has query logs and keys.
fn complete_part(records: &Records<'_>, part: &mut Members) -> Result<(), AwsError> {
    let zone = global::find(records, ZONE, part)?;
    if zone.contains_key("VPC") {
        return Err(records.invalid(Aws, "This operation is not supported for a private hosted zone."));
    }
    part.insert("HostedZoneId".to_owned(), last(text(&zone, "Id")).into());
    Ok(())
}

fn complete_health_check(records: &Records<'_>, check: &mut Members) -> Result<(), AwsError> {
    let Some(Value::Object(config)) = check.get_mut("HealthCheckConfig") else {
        return Err(records.invalid(Aws, "HealthCheckConfig is required."));
    };
    let kind = text(config, "Type").to_owned();
    let needed = match kind.as_str() {
        "CLOUDWATCH_METRIC" => Some("AlarmIdentifier"),
        "RECOVERY_CONTROL" => Some("RoutingControlArn"),
        "HTTP_STR_MATCH" | "HTTPS_STR_MATCH" => Some("SearchString"),
        "TCP" => Some("Port"),
        _ => None,
    };
    if let Some(field) = needed.filter(|field| !config.contains_key(*field)) {
        return Err(records.invalid(Aws, format!("A health check of the type {kind} needs {field}.")));
    }
    if kind == "TCP" || kind.starts_with("HTTP") {
        if !config.contains_key("IPAddress") && !config.contains_key("FullyQualifiedDomainName") {
            return Err(records.invalid(Aws, "IPAddress or FullyQualifiedDomainName is required."));
        }
        for (field, value) in set(endpoint_check_defaults(&kind)) {
            config.entry(field).or_insert(value);
        }
    }
    Ok(())
}

/// The defaults of a health check whose type is TCP, HTTP or HTTPS.
pub(crate) fn endpoint_check_defaults(kind: &str) -> Value {
    let is_encrypted = kind.starts_with("HTTPS");
    let port = if is_encrypted { 443 } else { 80 };
    json!({ "Port": port, "RequestInterval": 30, "FailureThreshold": 3, "MeasureLatency": false, "EnableSNI": is_encrypted })
}

pub(super) fn update_health_check(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let mut settings = given.clone();
    let expected_version = settings.remove("HealthCheckVersion");
    let resets = settings.remove("ResetElements");
    let key = set(json!({ "HealthCheckId": settings.remove("HealthCheckId") }));
    global::edit(records, &key, HEALTH_CHECK.name, CHANGED_HEALTH_CHECK, |check| {
        let version = number(check, "HealthCheckVersion");
        if expected_version.is_some_and(|expected| expected != version) {
            return Err(refused(
                Aws,
                "HealthCheckVersionMismatch",
                format!("The health check has the version {version}."),
            ));
        }
        check.insert("HealthCheckVersion".to_owned(), json!(version + 1));
        if let Some(Value::Object(config)) = check.get_mut("HealthCheckConfig") {
            config.extend(settings);
            for field in texts(resets.as_ref()) {
                config.remove(field);
            }
        }
        complete_health_check(records, check)
    })
}

/// The query logs or the keys of the zone that a request names.
fn parts(records: &Records<'_>, given: &Members, kind: &Kind) -> Result<Vec<Members>, AwsError> {
    let mut parts = global::all(records, kind.name);
    if given.contains_key("HostedZoneId") {
        let zone = last(text(&global::find(records, ZONE, given)?, "Id"));
        parts.retain(|part| text(part, "HostedZoneId") == zone);
    }
    Ok(parts)
}

pub(super) fn list_query_logs(records: &Records<'_>, given: &Members) -> Answered {
    Ok(global::page(parts(records, given, &QUERY_LOG)?, given, "QueryLoggingConfigs", "NextToken"))
}

pub(super) fn get_dnssec(records: &Records<'_>, given: &Members) -> Answered {
    let zone = global::find(records, ZONE, given)?;
    let status = if zone.get("IsSigned") == Some(&json!(true)) { "SIGNING" } else { "NOT_SIGNING" };
    Ok(set(json!({ "Status": { "ServeSignature": status }, "KeySigningKeys": parts(records, given, &SIGNING_KEY)? })))
}

pub(super) fn set_signing(records: &Records<'_>, given: &Members, is_signed: bool) -> Result<Decided, AwsError> {
    if is_signed && parts(records, given, &SIGNING_KEY)?.iter().all(|key| text(key, "Status") != "ACTIVE") {
        return Err(refused(
            Aws,
            "KeySigningKeyWithActiveStatusNotFound",
            "The hosted zone has no active key-signing key.",
        ));
    }
    global::edit(records, given, ZONE, CHANGE, |zone| {
        zone.insert("IsSigned".to_owned(), is_signed.into());
        Ok(())
    })
}

pub(super) fn set_key_status(records: &Records<'_>, given: &Members, status: &str) -> Result<Decided, AwsError> {
    let mut request = given.clone();
    request.insert("Status".to_owned(), status.into());
    global::write(records, &request, Does::Change, SIGNING_KEY.name, CHANGE)
}
