//! Imports of OpenAPI definitions, and the access control in them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_proto::edge::GatewayAuthorizerKind as Kind;
use drydock_proto::edge::gateway_route::Backend;
use drydock_world::{World, done, refused};
use serde_json::{Value, json};

use crate::Api;

const REST: &str = r#"
swagger: 2.0
info: { title: shop, version: 1 }
basePath: /base
securityDefinitions:
  key: { type: apiKey, name: x-api-key, in: header }
  users:
    type: apiKey
    name: X-Token
    x-amazon-apigateway-authorizer: { type: token, authorizerUri: 'arn:aws:lambda:eu-west-1:1:function:users' }
paths:
  /orders/{id}:
    parameters: [{ name: id, in: path, required: true }]
    get:
      security: [{ users: [] }, { key: [] }]
      x-amazon-apigateway-integration: { type: aws_proxy, uri: 'arn:aws:lambda:eu-west-1:1:function:f' }
    options:
      security: [{ NONE: [] }]
      responses: { 200: { headers: { Allow: {} } } }
      x-amazon-apigateway-integration:
        type: mock
        responses: { default: { statusCode: 200, responseParameters: { method.response.header.Allow: "'GET'" } } }
"#;
const HTTP: &str = r"
openapi: 3.0.1
tags: [{ name: team, x-amazon-apigateway-tag-value: shop }]
x-amazon-apigateway-cors: { allowOrigins: ['*'], maxAge: '60' }
security: [{ users: [read] }]
components:
  x-amazon-apigateway-integrations:
    f: { type: aws_proxy, uri: 'arn:aws:lambda:eu-west-1:1:function:f', payloadFormatVersion: 2.0 }
  securitySchemes:
    users:
      x-amazon-apigateway-authorizer:
        type: jwt
        identitySource: $request.header.Authorization
        jwtConfiguration: { issuer: 'https://localhost', audience: [shop] }
paths:
  $default:
    x-amazon-apigateway-any-method:
      x-amazon-apigateway-integration: { $ref: '#/components/x-amazon-apigateway-integrations/f' }
  /jobs:
    post:
      security: []
      x-amazon-apigateway-integration: { type: aws_proxy, integrationSubtype: SQS-SendMessage, requestParameters: { QueueUrl: q } }
";

impl Api {
    fn put(&mut self, mode: &str, body: &str) -> Result<Value, String> {
        self.ask("PutRestApi", json!({ "mode": mode, "body": STANDARD.encode(body) }))
    }

    fn deploy(&mut self) -> drydock_proto::edge::GatewayStage {
        self.done("CreateDeployment", json!({ "stageName": "v1" }));
        self.gateway().unwrap().stages.remove(0)
    }
}

#[test]
fn a_definition_is_merged_or_replaces_the_methods() {
    let mut api = Api::rest();
    api.put("merge", REST).unwrap();
    let authorizers = api.done("GetAuthorizers", json!({}));
    assert_eq!(api.put("merge", REST).unwrap()["name"], "shop");
    assert_eq!(api.done("GetAuthorizers", json!({})), authorizers);
    api.deploy();
    assert_eq!(api.served(), ["v1 GET /orders/{id}", "v1 GET /pets", "v1 OPTIONS /orders/{id}"]);
    let parameters = json!({ "basepath": "prepend" });
    api.done("PutRestApi", json!({ "mode": "overwrite", "parameters": parameters, "body": STANDARD.encode(REST) }));
    api.deploy();
    assert_eq!(api.served(), ["v1 GET /base/orders/{id}", "v1 OPTIONS /base/orders/{id}"]);
}

#[test]
fn an_earlier_edge_gets_no_backend_for_a_protected_route() {
    let mut api = Api::rest();
    api.put("overwrite", REST).unwrap();
    let stage = api.deploy();
    assert_eq!(stage.routes[0].backend, None);
    assert!(matches!(&stage.routes[1].backend, Some(Backend::Mock(mock)) if mock.headers["Allow"] == "GET"));
    assert!(stage.guarded_routes[0].needs_key);
    let authorizer = stage.guarded_routes[0].authorizer.clone().unwrap();
    assert_eq!((authorizer.kind(), authorizer.cache_seconds), (Kind::Token, 300));
    assert_eq!(authorizer.identity_sources, ["${request.header.X-Token}"]);
    let refusal = api.ask("DeleteAuthorizer", json!({ "authorizerId": authorizer.id })).unwrap_err();
    assert!(refusal.starts_with("ConflictException"), "{refusal}");
}

#[test]
fn a_resource_policy_guards_all_routes_from_the_next_deployment_on() {
    let mut api = Api::rest();
    let statement = json!({ "Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "execute-api:/*" });
    let patch = json!({ "op": "replace", "path": "/policy", "value": json!({ "Statement": statement }).to_string() });
    let updated = api.done("UpdateRestApi", json!({ "patchOperations": [patch] }));
    assert!(updated["policy"].as_str().unwrap().starts_with(r#"{\"Statement\""#), "{updated}");
    assert_eq!(api.gateway().unwrap().stages[0].policy, "");
    let stage = api.deploy();
    assert!(stage.policy.contains(&format!("\"{}/*\"", api.gateway().unwrap().arn)), "{}", stage.policy);
    assert_eq!(stage.routes[0].backend, None);
}

#[test]
fn a_private_api_needs_a_policy_before_it_is_deployed() {
    let mut api = Api::rest();
    let endpoint = json!({ "op": "replace", "path": "/endpointConfiguration/types/EDGE", "value": "PRIVATE" });
    api.done("UpdateRestApi", json!({ "patchOperations": [endpoint] }));
    let refusal = api.ask("CreateDeployment", json!({})).unwrap_err();
    assert!(refusal.contains("doesn't have a resource policy"), "{refusal}");

    let statement = json!({ "Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "execute-api:/*" });
    let policy = json!({ "op": "replace", "path": "/policy", "value": json!({ "Statement": statement }).to_string() });
    api.done("UpdateRestApi", json!({ "patchOperations": [policy] }));
    assert_ne!(api.deploy().policy, "");
}

#[test]
fn a_refused_definition_changes_nothing() {
    let mut api = Api::rest();
    let before = api.done("GetResources", json!({}));
    for (right, wrong, sentence) in [
        ("{ users: [] }", "{ user: [] }", "user isn't defined"),
        ("lambda:eu-west-1:1:function:f", "sqs:eu-west-1:1:jobs", "GET /orders/{id}: The URI"),
        ("type: mock", "type: [mock]", "expected a string"),
        ("{ name: id, in: path, required: true }", "{ $ref: '#/paths/~1orders~1{id}/parameters/0' }", "circle"),
        ("swagger", "wagger", "Invalid OpenAPI input"),
    ] {
        let refusal = api.put("overwrite", &REST.replace(right, wrong)).unwrap_err();
        assert!(refusal.starts_with("BadRequestException") && refusal.contains(sentence), "{refusal}");
        assert_eq!(api.done("GetResources", json!({})), before);
    }
    drydock_world::script::check_replay(&api.world);
}

#[test]
fn an_http_api_takes_its_routes_its_cors_and_its_tags_from_a_definition() {
    let mut api = Api::http();
    api.done("CreateStage", json!({ "StageName": "v1", "AutoDeploy": true }));
    api.done("CreateRoute", json!({ "RouteKey": "POST /jobs" }));
    assert_eq!(api.done("ReimportApi", json!({ "Body": HTTP }))["Tags"], json!({ "team": "shop" }));
    assert_eq!(api.served(), ["v1 ANY ", "v1 POST /jobs"]);
    let gateway = api.gateway().unwrap();
    assert_eq!(gateway.cors.unwrap().max_age_seconds, 60);
    let [guarded] = &gateway.stages[0].guarded_routes[..] else { panic!("{:?}", gateway.stages) };
    assert_eq!(guarded.scopes, ["read"]);
    assert!(matches!(&guarded.backend, Some(Backend::Function(function)) if !function.is_first_format));
    assert!(gateway.stages[0].routes.iter().any(|route| route.unsupported.contains("other services")));
}

fn pointers(value: &Value, pointer: &str, all: &mut Vec<String>) {
    all.push(pointer.to_owned());
    for (name, field) in value.as_object().into_iter().flatten() {
        pointers(field, &format!("{pointer}/{}", name.replace('/', "~1")), all);
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        pointers(item, &format!("{pointer}/{index}"), all);
    }
}

#[test]
fn a_damaged_definition_is_imported_or_refused_as_a_bad_request() {
    let mut rest = Api::rest();
    let mut http = Api::http();
    for source in [REST, HTTP] {
        let definition: Value = serde_saphyr::from_str(source).unwrap();
        let mut places = Vec::new();
        pointers(&definition, "", &mut places);
        for place in places {
            for damage in [Value::Null, json!(-1), json!("é/{"), json!([[]]), json!({ "$ref": "#" })] {
                let mut damaged = definition.clone();
                *damaged.pointer_mut(&place).unwrap() = damage;
                let body = damaged.to_string();
                let outcome = if source == REST {
                    rest.put("overwrite", &body)
                } else {
                    http.ask("ReimportApi", json!({ "Body": body }))
                };
                assert!(
                    outcome.as_ref().err().is_none_or(|text| text.starts_with("BadRequest")),
                    "{body}: {outcome:?}"
                );
            }
        }
    }
}

#[test]
fn a_log_that_is_not_upgraded_keeps_the_earlier_refusals() {
    let world = &mut World::with(&[&drydock_apigateway::SERVICE]).at_schema(drydock_kit::SCHEMA_STRICTER);
    let id = done(world, "apigatewayv2:CreateApi", json!({ "Name": "a", "ProtocolType": "HTTP" }))["ApiId"].take();
    refused(world, "apigatewayv2:ImportApi", json!({ "Body": HTTP }), "UnknownOperationException");
    let route = json!({ "ApiId": id, "RouteKey": "$default", "AuthorizationType": "AWS_IAM" });
    refused(world, "apigatewayv2:CreateRoute", route, "BadRequestException: Drydock has no authorizers");
    let integration = json!({ "ApiId": id, "IntegrationType": "AWS_PROXY", "IntegrationSubtype": "SQS-SendMessage" });
    refused(world, "apigatewayv2:CreateIntegration", integration, "BadRequestException: Drydock has no integrations");
}

/// Generators round the bounds of `int64` and `uint64`, which takes them out of range.
#[test]
fn bounds_beyond_64_bits_are_imported() {
    let bounds = "definitions: { Count: { minimum: -9223372036854776000, maximum: 18446744073709552000 } }";
    Api::rest().put("overwrite", &format!("{REST}{bounds}")).unwrap();
}
