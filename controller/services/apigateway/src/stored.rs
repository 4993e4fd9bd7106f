//! The stored-only settings of API Gateway, and the routes that edges keep closed.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source};
use drydock_proto::edge::{Gateway, GatewayAuthorizerKind};
use drydock_state::balancing::gateways;
use serde_json::{Value, json};

const NO_LOGS: &str = "the API writes no logs";
const NO_METRICS: &str = "the API has no metrics";
const NO_TLS: &str = "the domain is served by plain HTTP, on a port of its own";
const UNSUPPORTED: Setting =
    Setting::at("Integration", "Drydock can't serve some routes, which respond with 501 and the reason");
const SIGNED: Setting = Setting::at("AWS_IAM", "signatures aren't verified, so those routes refuse all requests");

pub(crate) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::ApiGateway::RestApi",
        source: Source::Function(rest_apis),
        id: "id",
        name: "name",
        settings: &[
            UNSUPPORTED,
            SIGNED,
            Setting::at("minimumCompressionSize", "responses aren't compressed"),
            Setting::at("securityPolicy", "the API is served by plain HTTP"),
            Setting::at(
                "endpointConfiguration.types",
                "no request comes from a VPC endpoint, so a policy that demands one closes the API",
            )
            .unless(&["EDGE", "REGIONAL"]),
            Setting::at("requestValidators", "requests aren't validated"),
            Setting::at("gatewayResponses", "errors keep AWS's default responses"),
            Setting::at("stages.accessLogSettings", NO_LOGS),
            Setting::at("stages.canarySettings", "the canary gets no requests"),
            Setting::at("stages.methodSettings.loggingLevel", NO_LOGS).unless(&["OFF"]),
            Setting::at("stages.methodSettings.metricsEnabled", NO_METRICS),
            Setting::at("stages.methodSettings.cacheDataEncrypted", "the cache isn't encrypted"),
        ],
    },
    Kind {
        resource_type: "AWS::ApiGatewayV2::Api",
        source: Source::Function(http_apis),
        id: "ApiId",
        name: "Name",
        settings: &[
            UNSUPPORTED,
            SIGNED,
            Setting::at("Stages.AccessLogSettings", NO_LOGS),
            Setting::at("Stages.DefaultRouteSettings.DetailedMetricsEnabled", NO_METRICS),
            Setting::at("Integrations.TlsConfig", "the backend's certificate isn't verified"),
        ],
    },
    Kind {
        resource_type: "AWS::ApiGateway::UsagePlan",
        source: Source::List { operation: "apigateway:GetUsagePlans", field: "items" },
        id: "id",
        name: "name",
        settings: &[Setting::at("apiStages.throttle", "the plan doesn't throttle single methods")],
    },
    Kind {
        resource_type: "AWS::ApiGateway::DomainName",
        source: Source::List { operation: "apigateway:GetDomainNames", field: "items" },
        id: "domainName",
        name: "domainName",
        settings: &[Setting::at("certificateArn", NO_TLS), Setting::at("regionalCertificateArn", NO_TLS)],
    },
    Kind {
        resource_type: "AWS::ApiGatewayV2::DomainName",
        source: Source::List { operation: "apigatewayv2:GetDomainNames", field: "Items" },
        id: "DomainName",
        name: "DomainName",
        settings: &[Setting::at("DomainNameConfigurations.CertificateArn", NO_TLS)],
    },
];

/// Adds the fields that [`UNSUPPORTED`] and [`SIGNED`] look at.
fn mark_closed_routes(reader: &Reader<'_>, api: &mut Value, id_field: &str) {
    let scope = reader.query.scope;
    let partition = drydock_model::arn::partition(&scope.region);
    let id = drydock_kit::resources::text(&api[id_field]);
    let arn = format!("arn:{partition}:execute-api:{}:{}:{id}", scope.region, scope.account);
    let Some(gateway) = reader.query.state.document::<Gateway>(scope, &arn) else { return };
    let mut authorizers = gateways::routes(&gateway).filter_map(|route| route.authorizer.as_ref());
    api["AWS_IAM"] = authorizers.any(|authorizer| authorizer.kind() == GatewayAuthorizerKind::Iam).into();
    api["Integration"] = gateways::routes(&gateway).any(|route| !route.unsupported.is_empty()).into();
}

fn rest_apis(reader: &Reader<'_>) -> Descriptions {
    let mut apis: Vec<Value> = reader.list("apigateway:GetRestApis", json!({}), "items")?;
    for api in &mut apis {
        let key = json!({ "restApiId": api["id"] });
        let mut stages: Vec<Value> = reader.list("apigateway:GetStages", key.clone(), "item")?;
        for stage in &mut stages {
            // The path of a setting passes through lists, but not through maps.
            if let Value::Object(by_method) = stage["methodSettings"].take() {
                stage["methodSettings"] = by_method.into_values().collect();
            }
        }
        api["stages"] = stages.into();
        api["requestValidators"] =
            reader.list::<Value>("apigateway:GetRequestValidators", key.clone(), "items")?.into();
        let responses = reader.list::<Value>("apigateway:GetGatewayResponses", key, "items")?;
        api["gatewayResponses"] =
            responses.into_iter().filter(|response| response["defaultResponse"] == false).collect();
        mark_closed_routes(reader, api, "id");
    }
    Ok(apis)
}

fn http_apis(reader: &Reader<'_>) -> Descriptions {
    let mut apis: Vec<Value> = reader.list("apigatewayv2:GetApis", json!({}), "Items")?;
    for api in &mut apis {
        let key = json!({ "ApiId": api["ApiId"] });
        api["Stages"] = reader.list::<Value>("apigatewayv2:GetStages", key.clone(), "Items")?.into();
        api["Integrations"] = reader.list::<Value>("apigatewayv2:GetIntegrations", key, "Items")?.into();
        mark_closed_routes(reader, api, "ApiId");
    }
    Ok(apis)
}
