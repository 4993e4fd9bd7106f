//! `AWS::Serverless::Api`: a REST API with its deployment and its stage.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, text};
use serde_json::{Value, json};

use super::definition::Definition;
use super::{Route, cors, domains, requests, rest_auth, stage_id, usage_plans};
use crate::sam::expansion::{Expansion, Source};
use crate::sam::values::{
    ID_DIGITS, check_fields, children, compact, copied, digest, if_set, is_on, is_set, or_default, reference, require,
    tag_list,
};
use crate::template::Problem;

const FOR_API: &str = "ApiKeySourceType BinaryMediaTypes[] Description EndpointAccessMode FailOnWarnings MinimumCompressionSize \
    Mode Name Policy SecurityPolicy";
const FOR_STAGE: &str = "AccessLogSetting{} CacheClusterEnabled CacheClusterSize CanarySetting{} MethodSettings[] StageName! TracingEnabled Variables{}";
const OWN: &str = "AlwaysDeploy Auth{} Cors DefinitionBody{} DefinitionUri DisableExecuteApiEndpoint Domain{} \
    EndpointConfiguration GatewayResponses{} MergeDefinitions Models{} OpenApiVersion PropagateTags Tags{}";

pub(in crate::sam) fn expand(expansion: &mut Expansion<'_>, source: &Source) -> Result<(), Problem> {
    source.check(&[FOR_API, FOR_STAGE, OWN])?;
    let mut api = source.clone();
    for name in ["Auth", "BinaryMediaTypes", "Domain"] {
        api.properties[name] = expansion.resolved(&source.properties[name])?;
    }
    let given = &api.properties;
    require(given["StageName"] != "", Aws, "StageName cannot be empty.")?;
    let routes = expansion.routes.remove(&api.id).unwrap_or_default();
    let definition = define(expansion, &api, &routes)?;
    let location = definition.location(expansion, &api)?;
    let mut properties = copied(given, FOR_API, json!({ "Body": definition.body, "BodyS3Location": location }));
    add_endpoint_type(expansion, &given["EndpointConfiguration"], &mut properties);
    expansion.replace(&api, &api.id, "ApiGateway::RestApi", properties)?;

    // A deployment is a snapshot, so each change needs a new one. AWS's digest covers the same values, but in the order of a hash
    // table of Python 2.
    let names: Vec<&Value> = routes.iter().map(|route| &route.function_name).collect();
    let nonce = is_on(&given["AlwaysDeploy"]).then_some(expansion.surroundings.nonce);
    let digest = digest(&json!([definition.body, location, given["OpenApiVersion"], given["Domain"], names, nonce]));
    let deployment_id = format!("{}Deployment{}", api.id, &digest[..ID_DIGITS]);
    let deployment = json!({
        "Description": format!("RestApi deployment id: {digest}"),
        "RestApiId": reference(&api.id),
        "StageName": (!is_set(&given["OpenApiVersion"])).then_some("Stage"),
    });
    expansion.add(&api, &deployment_id, "ApiGateway::Deployment", deployment)?;
    expansion.publish(&api, "Deployment", &deployment_id);

    let stage_id = stage_id(&api, &given["StageName"]);
    let stage = json!({ "RestApiId": reference(&api.id), "DeploymentId": reference(&deployment_id), "Tags": given.get("Tags").map(tag_list) });
    expansion.add(&api, &stage_id, "ApiGateway::Stage", copied(given, FOR_STAGE, stage))?;
    expansion.publish(&api, "Stage", &stage_id);
    domains::add_for_rest(expansion, &api, &stage_id)?;
    usage_plans::add(expansion, &api, &stage_id)
}

fn define(expansion: &mut Expansion<'_>, api: &Source, routes: &[Route]) -> Result<Definition, Problem> {
    let given = &api.properties;
    let version = text(&given["OpenApiVersion"]);
    let mut definition = match version.split_once('.') {
        Some(("3", _)) => Definition::of(api, "openapi", &version)?,
        Some(("2", _)) => Definition::of(api, "swagger", "2.0")?,
        _ if version.is_empty() => Definition::of(api, "swagger", "2.0")?,
        _ => return Err(Problem::new(Aws, "The OpenApiVersion value must be of the format '3.0.0'.")),
    };
    // Events leave the user's own definition alone, unless they are asked not to.
    let takes_routes = definition.is_generated || is_on(&given["MergeDefinitions"]);
    if takes_routes {
        if definition.body.is_object() && definition.body["paths"].is_null() {
            definition.set(&["paths"], json!({}))?;
        }
        definition.require_for("MergeDefinitions")?;
        for route in routes {
            definition.add(route, true).map_err(|problem| route.blame(problem))?;
            requests::describe(&mut definition, api, route).map_err(|problem| route.blame(problem))?;
        }
    }
    for route in routes {
        if takes_routes || (definition.is_valid() && is_on(&route.given["Auth"]["OverrideApiAuth"])) {
            rest_auth::protect_route(expansion, &mut definition, api, route).map_err(|problem| route.blame(problem))?;
        }
    }
    definition.add_path_conditions(expansion, api, routes)?;
    cors::add_preflights(expansion, &mut definition, &given["Cors"])?;
    rest_auth::protect_api(expansion, &mut definition, api)?;
    add_gateway_responses(&mut definition, &given["GatewayResponses"])?;
    if let Some(types) = if_set(&given["BinaryMediaTypes"]).filter(|_| !definition.body.is_null()) {
        definition.require_for("BinaryMediaTypes")?;
        definition
            .set(&["x-amazon-apigateway-binary-media-types"], crate::json(&types.to_string().replace("~1", "/")))?;
    }
    for (name, schema) in entries(&given["Models"]) {
        definition.require_for("Models")?;
        require(is_set(&schema["type"]), Aws, "'Models' schema is missing 'type'.")?;
        definition.set(&["definitions", &name.to_lowercase()], schema.clone())?;
    }
    definition.add_endpoint_switch(expansion, api)?;
    if definition.is_version_3() && !version.starts_with('2') {
        convert_to_version_3(&mut definition)?;
    }
    Ok(definition)
}

fn add_endpoint_type(expansion: &Expansion<'_>, given: &Value, properties: &mut Value) {
    // Only the commercial partition has edge-optimized APIs, which are the default.
    if !is_set(given) && expansion.surroundings.partition == "aws" {
        return;
    }
    let kind = or_default(given.get("Type").unwrap_or(given), "REGIONAL");
    let endpoints = given.get("VPCEndpointIds").or(given.get("VpcEndpointIds"));
    properties["EndpointConfiguration"] =
        copied(given, "IpAddressType", json!({ "Types": [kind], "VpcEndpointIds": endpoints }));
    properties["Parameters"] = json!({ "endpointConfigurationTypes": kind });
}

fn add_gateway_responses(definition: &mut Definition, responses: &Value) -> Result<(), Problem> {
    for (name, given) in entries(responses) {
        definition.require_for("GatewayResponses")?;
        check_fields(given, "GatewayResponse", &["ResponseParameters{} ResponseTemplates StatusCode"])?;
        check_fields(&given["ResponseParameters"], "ResponseParameters", &["Headers{} Paths{} QueryStrings{}"])?;
        let mut parameters = json!({});
        for (property, place) in [("Headers", "header"), ("Paths", "path"), ("QueryStrings", "querystring")] {
            for (key, value) in entries(&given["ResponseParameters"][property]) {
                parameters[format!("gatewayresponse.{place}.{key}")] = value.clone();
            }
        }
        let status = if_set(&given["StatusCode"]).map(text);
        require(status.iter().all(|code| code.parse::<u16>().is_ok()), Aws, "Property 'StatusCode' must be numeric")?;
        let templates = or_default(&given["ResponseTemplates"], json!({}));
        let response =
            compact(json!({ "responseParameters": parameters, "responseTemplates": templates, "statusCode": status }));
        definition.set(&["x-amazon-apigateway-gateway-responses", name], response)?;
    }
    Ok(())
}

/// Moves what was written for Swagger 2.0 to its place in OpenAPI 3.
fn convert_to_version_3(definition: &mut Definition) -> Result<(), Problem> {
    for (old, new) in [("securityDefinitions", "securitySchemes"), ("definitions", "schemas")] {
        if let Some(section) = definition.body.as_object_mut().and_then(|body| body.remove(old)).filter(is_set) {
            definition.set(&["components", new], section)?;
        }
    }
    let items = definition.body.get_mut("paths").map(children).unwrap_or_default();
    for preflight in items.into_iter().filter_map(|item| item.get_mut("options")) {
        if let Some(fields) = preflight.as_object_mut() {
            fields.remove("produces");
            fields.remove("consumes");
        }
        let headers = preflight.pointer_mut("/responses/200/headers").map(children).unwrap_or_default();
        for header in headers.into_iter().filter(|header| header.get("schema").is_none()) {
            *header = json!({ "schema": header.take() });
        }
    }
    Ok(())
}
