//! AWS's rules for resources, patches and lists.

use serde_json::{Value, json};

use crate::Api;

impl Api {
    fn resource(&mut self, path: &str) -> Value {
        let resources = self.done("GetResources", json!({}));
        resources["items"].as_array().unwrap().iter().find(|resource| resource["path"] == path).unwrap()["id"].clone()
    }

    fn add(&mut self, parent: &str, part: &str) -> Result<Value, String> {
        let parent = self.resource(parent);
        self.ask("CreateResource", json!({ "parentId": parent, "pathPart": part }))
    }
}

fn patch(op: &str, path: &str, value: impl Into<Value>) -> Value {
    let value: Value = value.into();
    json!([{ "op": op, "path": path, "value": value }])
}

#[test]
fn a_variable_beside_a_greedy_variable_is_refused() {
    let mut api = Api::rest();
    api.add("/", "{rest+}").unwrap();
    api.add("/pets", "{id}").unwrap();
    assert!(api.add("/", "{id}").unwrap_err().contains("A sibling ({rest+})"));
}

#[test]
fn routes_must_differ_in_more_than_the_names_of_their_variables() {
    let mut api = Api::http();
    for key in ["GET /pets/{id}", "PUT /pets/{id}", "GET /pets/{rest+}"] {
        api.done("CreateRoute", json!({ "RouteKey": key }));
    }
    assert!(
        api.ask("CreateRoute", json!({ "RouteKey": "GET /pets/{name}" })).unwrap_err().starts_with("ConflictException")
    );
}

#[test]
fn a_resource_moves_with_its_children_but_never_below_them() {
    let mut api = Api::rest();
    let pets = api.resource("/pets");
    let toys = api.add("/pets", "toys").unwrap()["id"].take();
    let cycle = api.ask(
        "UpdateResource",
        json!({ "resourceId": pets, "patchOperations": patch("replace", "/parentId", toys.clone()) }),
    );
    assert!(cycle.unwrap_err().contains("cyclical"));
    api.done("UpdateResource", json!({ "resourceId": pets, "patchOperations": patch("replace", "/pathPart", "cats") }));
    assert_eq!(api.resource("/cats/toys"), toys);
    api.done("CreateDeployment", json!({ "stageName": "v1" }));
    assert_eq!(api.gateway().unwrap().stages[0].routes[0].path, "/cats");
}

#[test]
fn stages_are_listed_by_their_deployment() {
    let mut api = Api::rest();
    let deployment = api.done("CreateDeployment", json!({ "stageName": "v2" }));
    let stages = api.done("GetStages", json!({ "deploymentId": deployment["id"] }));
    assert_eq!([&stages["item"][0]["stageName"], &stages["item"][1]], [&json!("v2"), &Value::Null]);
}

#[test]
fn replacing_a_media_type_keeps_the_others() {
    let mut api = Api::rest();
    for path in ["/binaryMediaTypes/font~1otf", "/binaryMediaTypes/font~1ttf"] {
        api.done("UpdateRestApi", json!({ "patchOperations": patch("add", path, "") }));
    }
    let updated = api.done(
        "UpdateRestApi",
        json!({ "patchOperations": patch("replace", "/binaryMediaTypes/font~1otf", "font/woff") }),
    );
    assert_eq!(updated["binaryMediaTypes"], json!(["font/ttf", "font/woff"]));
    let refusal = api.ask("UpdateRestApi", json!({ "patchOperations": patch("add", "/binaryMediaTypes", "font/otf") }));
    assert!(refusal.unwrap_err().starts_with("BadRequestException"));
}

#[test]
fn a_gateway_response_follows_the_default_of_its_class() {
    let mut api = Api::rest();
    api.done(
        "UpdateGatewayResponse",
        json!({ "responseType": "DEFAULT_4XX", "patchOperations": patch("replace", "/statusCode", "418") }),
    );
    let statuses = ["THROTTLED", "INTEGRATION_TIMEOUT"]
        .map(|name| api.done("GetGatewayResponse", json!({ "responseType": name }))["statusCode"].take());
    assert_eq!(statuses, ["418", "504"]);
}
