//! The types for custom domains and their mappings.

use drydock_kit::gateways;
use drydock_kit::resources::{ResourceType, Run, Step, text};
use drydock_kit::table::Records;
use serde_json::{Value, json};

use super::{changes, delete, delete_http, endpoint_changes, lower, lowered, put_http, request, retag_http, update};
use crate::domains::NO_BASE_PATH;
use crate::{publishing, rest};

pub(crate) const TYPES: &[ResourceType] = &[
    ResourceType::new("AWS::ApiGatewayV2::DomainName", put_http_domain, |run| {
        delete_http(run, "DomainName", "DomainName")
    })
    .defaults(|run| run.defaults_of("apigatewayv2:CreateDomainName", "", Value::Null)),
    ResourceType::new("AWS::ApiGatewayV2::ApiMapping", put_http_mapping, |run| {
        run.remove("apigatewayv2:DeleteApiMapping", run.request("DomainName", json!({ "ApiMappingId": run.id() })))
    })
    .defaults(|run| run.defaults_of("apigatewayv2:CreateApiMapping", "", Value::Null)),
    ResourceType::new("AWS::ApiGateway::DomainName", put_domain, |run| delete(run, "DomainName", "domainName"))
        .defaults(|run| run.defaults_of("apigateway:CreateDomainName", "", Value::Null)),
    ResourceType::new("AWS::ApiGateway::BasePathMapping", put_mapping, |run| {
        run.remove("apigateway:DeleteBasePathMapping", mapping_key(run))
    }),
];

fn remark_url(run: &Run<'_>) {
    let records = Records::new(&rest::TABLE, run.query.state, run.query.scope);
    if let Some(gateway) = publishing::gateway(&records, &run.id()) {
        run.remark(format!("The domain's URL is {}.", gateways::url(&gateway)));
    }
}

fn put_http_domain(run: &Run<'_>) -> Step {
    put_http(run, "DomainName", "DomainName", "*", json!({}))?;
    let domain = run.read("apigatewayv2:GetDomainName", &json!({ "DomainName": run.id() }), "")?;
    let configuration = &domain["DomainNameConfigurations"][0];
    run.set("DomainNameArn", domain["DomainNameArn"].clone());
    run.set("RegionalDomainName", configuration["ApiGatewayDomainName"].clone());
    run.set("RegionalHostedZoneId", configuration["HostedZoneId"].clone());
    remark_url(run);
    retag_http(run, &format!("domainnames/{}", run.id()))
}

fn put_http_mapping(run: &Run<'_>) -> Step {
    put_http(run, "ApiMapping", "ApiMappingId", "*", json!({}))
}

fn put_domain(run: &Run<'_>) -> Step {
    let scalars = "CertificateArn RegionalCertificateArn OwnershipVerificationCertificateArn SecurityPolicy EndpointAccessMode \
                   RoutingMode";
    if run.is_new() {
        let fixed = json!({
            "EndpointConfiguration": lowered(run.get("EndpointConfiguration")),
            "MutualTlsAuthentication": lowered(run.get("MutualTlsAuthentication")),
        });
        run.call("apigateway:CreateDomainName", request(run, &format!("DomainName {scalars}"), fixed))?;
        run.created(run.get("DomainName").clone(), "");
    }
    let key = json!({ "domainName": run.id() });
    let patches = [changes(run, scalars), changes(run, "MutualTlsAuthentication"), endpoint_changes(run)].concat();
    update(run, "DomainName", key.clone(), patches, &format!("domainnames/{}", run.id()))?;
    let domain = run.read("apigateway:GetDomainName", &key, "")?;
    for attribute in [
        "DomainNameArn",
        "DistributionDomainName",
        "DistributionHostedZoneId",
        "RegionalDomainName",
        "RegionalHostedZoneId",
    ] {
        run.set(attribute, text(&domain[lower(attribute)]));
    }
    remark_url(run);
    Ok(())
}

fn mapping_key(run: &Run<'_>) -> Value {
    let base_path = run.get("BasePath").as_str().filter(|path| !path.is_empty()).unwrap_or(NO_BASE_PATH);
    json!({ "domainName": run.get("DomainName"), "basePath": base_path })
}

fn put_mapping(run: &Run<'_>) -> Step {
    let mut key = mapping_key(run);
    if !run.is_new() {
        key["patchOperations"] = changes(run, "RestApiId Stage").into();
        return run.call("apigateway:UpdateBasePathMapping", key).map(drop);
    }
    let id = format!("{}|{}", text(&key["domainName"]), text(&key["basePath"]));
    run.call("apigateway:CreateBasePathMapping", request(run, "RestApiId Stage", key))?;
    run.created(id, "");
    Ok(())
}
