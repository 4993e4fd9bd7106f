//! An API's `Domain`: the domain name, its mappings, and its records in Route 53.

use drydock_kit::Origin::{Aws, Gap};
use serde_json::{Value, json};

use crate::sam::expansion::{Expansion, Source};
use crate::sam::values::{
    alphanumeric, attribute, check_fields, copied, hashed_id, if_set, is_function, is_off, is_on, list, one_or_many,
    or_default, reference, require,
};
use crate::template::Problem;

/// The hosted zone of all CloudFront distributions.
const CLOUDFRONT_ZONE: &str = "Z2FDTNDATAQYW2";

pub(super) fn add_for_rest(expansion: &mut Expansion<'_>, api: &Source, stage_id: &str) -> Result<(), Problem> {
    let given = &api.properties["Domain"];
    if given.is_null() {
        return Ok(());
    }
    let endpoint = endpoint_type(given)?;
    let certificate_field = match endpoint.as_str() {
        Some("REGIONAL") => "RegionalCertificateArn",
        Some("EDGE") => "CertificateArn",
        Some("PRIVATE") => return Err(Problem::new(Gap, "Drydock doesn't support private custom domains.")),
        _ => {
            return Err(Problem::new(
                Aws,
                "EndpointConfiguration for Custom Domains must be one of ['EDGE', 'REGIONAL', 'PRIVATE'].",
            ));
        }
    };
    let own = json!({
        certificate_field: given["CertificateArn"],
        "MutualTlsAuthentication": trust_store(given)?,
        "EndpointConfiguration": copied(given, "IpAddressType", json!({ "Types": [endpoint] })),
    });
    let passed = "DomainName EndpointAccessMode OwnershipVerificationCertificateArn Policy SecurityPolicy";
    let id = hashed_id("ApiGatewayDomainName", &given["DomainName"]);
    expansion.add(api, &id, "ApiGateway::DomainName", copied(given, passed, own))?;
    for path in base_paths(given)? {
        let letters = path.map(alphanumeric);
        let base_path = if is_off(&given["NormalizeBasePath"]) { path } else { letters.as_deref() };
        let mapping = json!({ "DomainName": reference(&id), "RestApiId": reference(&api.id), "Stage": reference(stage_id), "BasePath": base_path });
        let mapping_id = format!("{}{}BasePathMapping", api.id, letters.unwrap_or_default());
        expansion.add(api, &mapping_id, "ApiGateway::BasePathMapping", mapping)?;
    }
    expansion.publish(api, "DomainName", &id);
    add_records(expansion, api, given, &id)
}

pub(super) fn add_for_http(
    expansion: &mut Expansion<'_>,
    api: &Source,
    stage_id: &str,
    tags: &Value,
) -> Result<(), Problem> {
    let given = expansion.resolved(&api.properties["Domain"])?;
    if given.is_null() {
        return Ok(());
    }
    require(
        endpoint_type(&given)? == "REGIONAL",
        Aws,
        "EndpointConfiguration for Custom Domains must be one of ['REGIONAL'].",
    )?;
    let passed = "CertificateArn OwnershipVerificationCertificateArn SecurityPolicy";
    let own = json!({
        "DomainNameConfigurations": [copied(&given, passed, json!({ "EndpointType": "REGIONAL" }))],
        "MutualTlsAuthentication": trust_store(&given)?,
        "Tags": tags,
    });
    let id = hashed_id("ApiGatewayDomainNameV2", &given["DomainName"]);
    expansion.add(api, &id, "ApiGatewayV2::DomainName", copied(&given, "DomainName", own))?;
    for path in base_paths(&given)? {
        let key = path.map(|path| path.trim_matches('/'));
        let mapping = json!({ "DomainName": reference(&id), "ApiId": reference(&api.id), "Stage": reference(stage_id), "ApiMappingKey": key });
        let letters = path.unwrap_or_default().replace(['/', '-', '_'], "");
        require(letters == alphanumeric(&letters), Aws, "Invalid Basepath name provided.")?;
        expansion.add(api, &format!("{}{letters}ApiMapping", api.id), "ApiGatewayV2::ApiMapping", mapping)?;
    }
    expansion.publish(api, "DomainName", &id);
    add_records(expansion, api, &given, &id)
}

fn trust_store(domain: &Value) -> Result<Option<Value>, Problem> {
    let Some(given) = if_set(&domain["MutualTlsAuthentication"]) else { return Ok(None) };
    check_fields(given, "MutualTlsAuthentication", &["TruststoreUri TruststoreVersion"])?;
    Ok(Some(copied(given, "TruststoreUri", json!({ "TruststoreVersion": if_set(&given["TruststoreVersion"]) }))))
}

fn endpoint_type(given: &Value) -> Result<Value, Problem> {
    let is_complete = !given["DomainName"].is_null() && !given["CertificateArn"].is_null();
    require(is_complete, Aws, "Custom Domains only works if both DomainName and CertificateArn are provided.")?;
    Ok(or_default(&given["EndpointConfiguration"], "REGIONAL"))
}

/// `None` stands for the root of the domain, which AWS also maps if the base path is a function.
fn base_paths(given: &Value) -> Result<Vec<Option<&str>>, Problem> {
    let Some(paths) = if_set(&given["BasePath"]).filter(|paths| !is_function(paths)) else { return Ok(vec![None]) };
    one_or_many(paths)
        .iter()
        .map(|path| path.as_str().map(Some).ok_or_else(|| Problem::new(Aws, "Basepath must be a string.")))
        .collect()
}

/// All APIs with the same hosted zone share one group of records, unless they ask for their own.
fn add_records(expansion: &mut Expansion<'_>, api: &Source, domain: &Value, domain_id: &str) -> Result<(), Problem> {
    let given = &domain["Route53"];
    if given.is_null() {
        return Ok(());
    }
    let message = "HostedZoneId or HostedZoneName is required to enable Route53 support on Custom Domains.";
    let zone = given.get("HostedZoneId").or(given.get("HostedZoneName")).ok_or_else(|| Problem::new(Aws, message))?;
    let id = match is_on(&given["SeparateRecordSetGroup"]) {
        true => hashed_id("RecordSetGroup", &json!([zone, domain["DomainName"]])),
        false => hashed_id("RecordSetGroup", zone),
    };
    let target = if domain["EndpointConfiguration"] == "EDGE" {
        let name = or_default(&given["DistributionDomainName"], attribute(domain_id, "DistributionDomainName"));
        json!({ "HostedZoneId": CLOUDFRONT_ZONE, "DNSName": name })
    } else {
        json!({ "HostedZoneId": attribute(domain_id, "RegionalHostedZoneId"), "DNSName": attribute(domain_id, "RegionalDomainName") })
    };
    let target = copied(given, "EvaluateTargetHealth", target);
    if !expansion.origins.contains_key(&id) {
        expansion.add(
            api,
            &id,
            "Route53::RecordSetGroup",
            copied(given, "HostedZoneId HostedZoneName", Value::Null),
        )?;
    }
    let records = list(expansion.resources.entry(id).or_insert(Value::Null), &["Properties", "RecordSets"])?;
    let types: &[&str] = if given["IpV6"] == true { &["A", "AAAA"] } else { &["A"] };
    for kind in types {
        records.push(copied(
            given,
            "Region SetIdentifier",
            json!({ "Name": domain["DomainName"], "Type": kind, "AliasTarget": target }),
        ));
    }
    Ok(())
}
