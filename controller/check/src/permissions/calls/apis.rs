//! The calls of API Gateway's integrations and authorizers to functions.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::arn::partition;
use serde::Deserialize;
use serde_json::json;

use crate::Consequence::Downtime;
use crate::permissions::call::{Actor, Call, Purpose, regional_arn};
use crate::{Account, FindingResource, Unreadable};

/// A route for ANY method counts as working if the function admits one of these.
const ANY_METHOD: [&str; 7] = ["*", "ANY", "GET", "POST", "PUT", "PATCH", "DELETE"];

const INVOKE: Purpose = Purpose::new(
    Downtime,
    "serve a route",
    "Requests get `500 Internal Server Error`, and the API's log says `Invalid permissions on Lambda function`.",
);

const AUTHORIZE: Purpose = Purpose::new(
    Downtime,
    "authorize requests",
    "Requests get status 500, and the API's log says `Invalid permissions on Lambda function`.",
);

/// An API of either kind. The aliases in this file are the names in HTTP APIs.
#[derive(Deserialize)]
struct Api {
    #[serde(alias = "ApiId")]
    id: String,
    #[serde(default, alias = "Name")]
    name: String,
    /// The role of an HTTP API that was created with a `Target`.
    #[serde(rename = "CredentialsArn")]
    role: Option<String>,
}

#[derive(Deserialize)]
struct Stage {
    #[serde(rename = "stageName", alias = "StageName")]
    name: String,
}

#[derive(Deserialize)]
struct Integration {
    #[serde(rename = "IntegrationId")]
    id: Option<String>,
    #[serde(alias = "IntegrationUri")]
    uri: Option<String>,
    #[serde(alias = "CredentialsArn")]
    credentials: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Route {
    route_key: String,
    target: Option<String>,
    #[serde(flatten)]
    protection: Protection,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Resource {
    id: String,
    path: String,
    #[serde(default)]
    resource_methods: BTreeMap<String, serde::de::IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Method {
    method_integration: Option<Integration>,
    #[serde(flatten)]
    protection: Protection,
}

#[derive(Deserialize)]
struct Protection {
    #[serde(rename = "authorizationType", alias = "AuthorizationType")]
    kind: Option<String>,
    #[serde(rename = "authorizerId", alias = "AuthorizerId")]
    authorizer_id: Option<String>,
}

impl Protection {
    fn lambda_authorizer(self) -> Option<String> {
        self.authorizer_id.filter(|_| self.kind.as_deref() == Some("CUSTOM"))
    }
}

#[derive(Deserialize)]
struct Authorizer {
    #[serde(rename = "authorizerUri", alias = "AuthorizerUri")]
    uri: Option<String>,
    #[serde(rename = "authorizerCredentials", alias = "AuthorizerCredentialsArn")]
    role: Option<String>,
}

fn function_in(uri: &str) -> &str {
    uri.split_once("/functions/").map_or(uri, |(_, rest)| rest.trim_end_matches("/invocations"))
}

struct Gateway {
    api: Api,
    resource: FindingResource,
    stages: Vec<Stage>,
}

pub(super) fn of_http_apis(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for api in account.list::<Api>("apigatewayv2:GetApis", json!({}), "Items")? {
        let request = json!({ "ApiId": api.id });
        let stages = account.list("apigatewayv2:GetStages", request.clone(), "Items")?;
        let gateway = Gateway { resource: api.resource(account, "AWS::ApiGatewayV2::Api", "apis"), api, stages };
        let integrations: Vec<Integration> = account.list("apigatewayv2:GetIntegrations", request.clone(), "Items")?;
        let by_id: BTreeMap<_, _> =
            integrations.iter().map(|integration| (integration.id.as_deref(), integration)).collect();
        let mut authorizer_ids = BTreeSet::new();
        for route in account.list::<Route>("apigatewayv2:GetRoutes", request, "Items")? {
            let id = route.target.as_deref().and_then(|target| target.strip_prefix("integrations/"));
            let Some(integration) = by_id.get(&id) else { continue };
            // The key `$default` stands in the place of the method and the path.
            let (method, path) = route.route_key.split_once(' ').unwrap_or((&route.route_key, ""));
            calls.extend(gateway.calls(account, integration, method, path));
            authorizer_ids.extend(route.protection.lambda_authorizer());
        }
        for id in authorizer_ids {
            let authorizer =
                account.read("apigatewayv2:GetAuthorizer", &json!({ "ApiId": gateway.api.id, "AuthorizerId": id }))?;
            calls.extend(gateway.authorizer_calls(account, &id, &authorizer));
        }
    }
    Ok(())
}

pub(super) fn of_rest_apis(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for api in account.list::<Api>("apigateway:GetRestApis", json!({}), "items")? {
        let request = json!({ "restApiId": api.id });
        let stages = account.list("apigateway:GetStages", request.clone(), "item")?;
        let gateway = Gateway { resource: api.resource(account, "AWS::ApiGateway::RestApi", "restapis"), api, stages };
        let mut authorizer_ids = BTreeSet::new();
        for resource in account.list::<Resource>("apigateway:GetResources", request, "items")? {
            for name in resource.resource_methods.keys() {
                let request = json!({ "restApiId": gateway.api.id, "resourceId": resource.id, "httpMethod": name });
                let method: Method = account.read("apigateway:GetMethod", &request)?;
                if let Some(integration) = &method.method_integration {
                    calls.extend(gateway.calls(account, integration, name, &resource.path));
                }
                authorizer_ids.extend(method.protection.lambda_authorizer());
            }
        }
        for id in authorizer_ids {
            let authorizer = account
                .read("apigateway:GetAuthorizer", &json!({ "restApiId": gateway.api.id, "authorizerId": id }))?;
            calls.extend(gateway.authorizer_calls(account, &id, &authorizer));
        }
    }
    Ok(())
}

impl Api {
    fn resource(&self, account: &Account<'_>, resource_type: &str, collection: &str) -> FindingResource {
        let region = &account.query.scope.region;
        let arn = format!("arn:{}:apigateway:{region}::/{collection}/{}", partition(region), self.id);
        account.resource(resource_type, &arn, &self.name)
    }
}

impl Gateway {
    fn authorizer_calls(&self, account: &Account<'_>, id: &str, authorizer: &Authorizer) -> Vec<Call> {
        let Some(function) = authorizer.uri.as_deref().map(function_in) else { return Vec::new() };
        let source = format!("{}/authorizers/{id}", self.api.id);
        let delivering = |actor: Actor| actor.delivering(&self.api.id, function, &source);
        let mut actor = delivering(Actor::service(account, &self.resource, "apigateway.amazonaws.com"));
        let mut calls = Vec::new();
        if let Some(role) = authorizer.role.as_ref().filter(|role| !role.is_empty()) {
            calls.push(actor.assumes(&AUTHORIZE, role));
            actor = delivering(Actor::role(account, &self.resource, role));
        } else {
            actor.source_arns.push(regional_arn(account, "execute-api", &source));
        }
        let mut call = actor.calls(&AUTHORIZE, "lambda:InvokeFunction", function);
        call.resource.take_if(|function| function.contains("${stageVariables."));
        calls.push(call);
        calls
    }

    fn calls(&self, account: &Account<'_>, integration: &Integration, method: &str, path: &str) -> Vec<Call> {
        let Some(uri) = integration.uri.as_deref().filter(|uri| uri.contains(":lambda:")) else { return Vec::new() };
        let function = function_in(uri);
        let role = integration.credentials.as_ref().or(self.api.role.as_ref()).filter(|role| !role.is_empty());
        let methods = if method == "ANY" { &ANY_METHOD[..] } else { std::slice::from_ref(&method) };
        let segments: Vec<&str> =
            path.split('/').map(|segment| if segment.starts_with('{') { "*" } else { segment }).collect();
        // Permissions name a variable either by a wildcard or as the route does.
        let paths = [segments.join("/"), path.to_owned()];

        let mut calls = Vec::new();
        for stage in &self.stages {
            let route = format!("{} {method} {path}", stage.name);
            let delivering = |actor: Actor| actor.delivering(&self.api.id, function, &route);
            let mut actor = delivering(Actor::service(account, &self.resource, "apigateway.amazonaws.com"));
            if let Some(role) = role {
                calls.push(actor.assumes(&INVOKE, role));
                actor = delivering(Actor::role(account, &self.resource, role));
            } else {
                let stage_arn = regional_arn(account, "execute-api", &format!("{}/{}", self.api.id, stage.name));
                for method in methods {
                    actor.source_arns.extend(paths.iter().map(|path| format!("{stage_arn}/{method}{path}")));
                }
            }
            let mut call = actor.calls(&INVOKE, "lambda:InvokeFunction", function);
            call.resource.take_if(|function| function.contains("${stageVariables."));
            calls.push(call);
        }
        calls
    }
}
