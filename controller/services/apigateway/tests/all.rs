//! Tests of the gateways that APIs are compiled to.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod definitions;
mod rules;

use drydock_proto::edge::Gateway;
use drydock_proto::edge::gateway_route::Backend;
use drydock_world::{World, ask, done, scope, text};
use serde_json::{Value, json};

const FUNCTION: &str = "arn:aws:lambda:eu-west-1:123456789012:function:f";

/// One API. Each request gets the fields of `own`.
struct Api {
    world: World,
    package: &'static str,
    own: Value,
}

impl Api {
    fn http() -> Self {
        let mut world = World::with(&[&drydock_apigateway::SERVICE]);
        let api = done(&mut world, "apigatewayv2:CreateApi", json!({ "Name": "a", "ProtocolType": "HTTP" }));
        Self { world, package: "apigatewayv2", own: json!({ "ApiId": api["ApiId"] }) }
    }

    /// An API with the method `GET /pets`, which needs a key, in the stage `v1`.
    fn rest() -> Self {
        let mut world = World::with(&[&drydock_apigateway::SERVICE]);
        let created = done(&mut world, "apigateway:CreateRestApi", json!({ "name": "a" }));
        let mut api = Self { world, package: "apigateway", own: json!({ "restApiId": created["id"] }) };
        let pets =
            api.done("CreateResource", json!({ "parentId": created["rootResourceId"], "pathPart": "pets" }))["id"]
                .take();
        api.done(
            "PutMethod",
            json!({ "resourceId": pets, "httpMethod": "GET", "authorizationType": "NONE", "apiKeyRequired": true }),
        );
        assert!(api.ask("CreateDeployment", json!({})).unwrap_err().contains("No integration defined"));
        let uri = format!(
            "arn:aws:apigateway:eu-west-1:lambda:path/2015-03-31/functions/{FUNCTION}:${{stageVariables.alias}}/invocations"
        );
        api.done("PutIntegration", json!({ "resourceId": pets, "httpMethod": "GET", "type": "AWS_PROXY", "uri": uri }));
        api.done("CreateDeployment", json!({ "stageName": "v1", "variables": { "alias": "live" } }));
        api
    }

    fn ask(&mut self, operation: &str, mut request: Value) -> Result<Value, String> {
        request.as_object_mut().unwrap().extend(self.own.as_object().unwrap().clone());
        ask(&mut self.world, &format!("{}:{operation}", self.package), &request)
    }

    #[track_caller]
    fn done(&mut self, operation: &str, request: Value) -> Value {
        self.ask(operation, request).unwrap()
    }

    fn gateway(&self) -> Option<Gateway> {
        self.world.state.documents(&scope(), "").pop()
    }

    /// `STAGE METHOD PATH` of each route that the edges serve.
    fn served(&self) -> Vec<String> {
        let mut all = Vec::new();
        for stage in self.gateway().unwrap().stages {
            all.extend(stage.routes.iter().map(|route| format!("{} {} {}", stage.name, route.method, route.path)));
        }
        all.sort();
        all
    }
}

#[test]
fn a_stage_serves_its_deployment_unless_it_deploys_automatically() {
    let mut api = Api::http();
    let integration =
        api.done("CreateIntegration", json!({ "IntegrationType": "AWS_PROXY", "IntegrationUri": FUNCTION }));
    let route = |key: &str| json!({ "RouteKey": key, "Target": format!("integrations/{}", text(&integration, "/IntegrationId")) });
    api.done("CreateStage", json!({ "StageName": "auto", "AutoDeploy": true }));
    api.done("CreateStage", json!({ "StageName": "fixed" }));
    api.done("CreateRoute", route("GET /a"));
    api.done("CreateDeployment", json!({ "StageName": "fixed" }));
    api.done("CreateRoute", route("PUT /b/{id}"));
    assert_eq!(api.served(), ["auto GET /a", "auto PUT /b/{id}", "fixed GET /a"]);
    assert!(api.ask("CreateRoute", route("GET /a")).unwrap_err().starts_with("ConflictException"));
    assert!(
        api.ask("DeleteIntegration", json!({ "IntegrationId": integration["IntegrationId"] }))
            .unwrap_err()
            .starts_with("ConflictException")
    );
    api.done("DeleteApi", json!({}));
    assert_eq!(api.gateway(), None);
}

#[test]
fn requests_that_would_not_be_obeyed_are_refused() {
    let mut api = Api::http();
    for (operation, request, sentence) in [
        ("CreateRoute", json!({ "RouteKey": "GET /a", "AuthorizationType": "JWT" }), "requires a valid authorizer"),
        ("CreateRoute", json!({ "RouteKey": "/a" }), "not formatted properly"),
        ("CreateRoute", json!({ "RouteKey": "GET /{a+}/b" }), "greedy"),
        (
            "CreateIntegration",
            json!({ "IntegrationType": "HTTP_PROXY", "IntegrationUri": "nowhere" }),
            "Invalid HTTP endpoint",
        ),
        ("CreateStage", json!({ "StageName": "a/b" }), "Stage name"),
    ] {
        let refusal = api.ask(operation, request).unwrap_err();
        assert!(refusal.starts_with("BadRequestException") && refusal.contains(sentence), "{refusal}");
    }
    assert_eq!(api.served(), [""; 0]);
}

#[test]
fn patches_change_the_variables_throttles_and_cache_of_a_stage() {
    let mut api = Api::rest();
    let changes = [
        ("/variables/alias", "next"),
        ("/cacheClusterEnabled", "true"),
        ("/*/*/throttling/burstLimit", "7"),
        ("/~1pets/GET/caching/enabled", "true"),
    ];
    let patches = changes.map(|(path, value)| json!({ "op": "replace", "path": path, "value": value }));
    api.done("UpdateStage", json!({ "stageName": "v1", "patchOperations": patches }));
    let route = api.gateway().unwrap().stages.remove(0).routes.remove(0);
    assert_eq!((route.throttle.unwrap().burst, route.cache_seconds, route.needs_key), (7, 300, true));
    assert!(matches!(route.backend, Some(Backend::Function(function)) if function.arn == format!("{FUNCTION}:next")));
}

#[test]
fn a_stage_accepts_the_keys_of_its_usage_plans_until_they_are_deleted() {
    let mut api = Api::rest();
    let stages = json!([{ "apiId": api.own["restApiId"], "stage": "v1" }]);
    let quotas = |api: &Api| api.gateway().unwrap().stages[0].keys.iter().map(|key| key.quota).collect::<Vec<_>>();
    api.own = json!({});
    let plan = api
        .done("CreateUsagePlan", json!({ "name": "p", "apiStages": stages, "quota": { "limit": 5, "period": "DAY" } }))
        ["id"]
        .take();
    let keys = [true, true, false].map(|enabled| api.done("CreateApiKey", json!({ "enabled": enabled }))["id"].take());
    for key in &keys {
        api.done("CreateUsagePlanKey", json!({ "usagePlanId": plan, "keyId": key, "keyType": "API_KEY" }));
    }
    assert_eq!(quotas(&api), [5, 5]);
    api.done("DeleteApiKey", json!({ "apiKey": keys[0] }));
    assert_eq!(quotas(&api), [5]);
    api.done("DeleteUsagePlan", json!({ "usagePlanId": plan }));
    assert_eq!(quotas(&api), [0; 0]);
}

#[test]
fn the_status_in_the_template_of_a_mock_selects_its_response() {
    let mut api = Api::rest();
    let root = api.done("GetRestApi", json!({}))["rootResourceId"].take();
    (api.own["resourceId"], api.own["httpMethod"]) = (root, "PUT".into());
    api.done("PutMethod", json!({ "authorizationType": "NONE" }));
    api.done(
        "PutIntegration",
        json!({ "type": "MOCK", "requestTemplates": { "application/json": "{ statusCode: 418 }" } }),
    );
    for response in [json!({ "statusCode": "200" }), json!({ "statusCode": "418", "selectionPattern": "418" })] {
        api.done("PutMethodResponse", json!({ "statusCode": response["statusCode"] }));
        api.done("PutIntegrationResponse", response);
    }
    api.own = json!({ "restApiId": api.own["restApiId"] });
    api.done("CreateDeployment", json!({ "stageName": "v1" }));
    let routes = api.gateway().unwrap().stages.remove(0).routes;
    assert!(
        routes.iter().any(|route| matches!(&route.backend, Some(Backend::Mock(mock)) if mock.status == 418)),
        "{routes:?}"
    );
}
