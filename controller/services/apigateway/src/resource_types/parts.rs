//! The types for authorizers, and for the parts of REST APIs that are only stored.

use drydock_kit::resources::{ResourceType, Run, Step, text};
use serde_json::{Value, json};

use super::{
    assignment, changes, create, delete, delete_http, list_changes, lower, lowered, operation, put_http, request,
};

pub(crate) const TYPES: &[ResourceType] = &[
    ResourceType::new("AWS::ApiGatewayV2::Authorizer", put_http_authorizer, |run| {
        delete_http(run, "Authorizer", "AuthorizerId")
    })
    .defaults(http_authorizer_defaults),
    ResourceType::new("AWS::ApiGateway::Authorizer", put_authorizer, |run| delete(run, "Authorizer", "authorizerId")),
    ResourceType::new("AWS::ApiGateway::Model", put_model, |run| delete(run, "Model", "modelName"))
        .named("Name", 64)
        .recorded(),
    ResourceType::new("AWS::ApiGateway::RequestValidator", put_validator, |run| {
        delete(run, "RequestValidator", "requestValidatorId")
    })
    .named("Name", 64)
    .recorded(),
    ResourceType::new("AWS::ApiGateway::GatewayResponse", put_gateway_response, |run| {
        run.remove("apigateway:DeleteGatewayResponse", request(run, "RestApiId ResponseType", Value::Null))
    })
    .recorded(),
    ResourceType::new("AWS::ApiGateway::DocumentationPart", put_documentation_part, |run| {
        delete(run, "DocumentationPart", "documentationPartId")
    })
    .recorded(),
    ResourceType::new("AWS::ApiGateway::DocumentationVersion", put_documentation_version, |run| {
        delete(run, "DocumentationVersion", "documentationVersion")
    })
    .recorded(),
];

/// Patches a part of a REST API. `id` is the field for its physical id.
pub(super) fn patch(run: &Run<'_>, noun: &str, id: &str, patches: &[Value]) -> Step {
    if patches.is_empty() {
        return Ok(());
    }
    let fixed = json!({ id: run.id(), "patchOperations": patches });
    run.call(&format!("apigateway:Update{noun}"), request(run, "RestApiId", fixed)).map(drop)
}

/// Like [`changes`], for the parts whose fields can't be removed.
pub(super) fn replacements(run: &Run<'_>, properties: &str) -> Vec<Value> {
    let updated = properties.split(' ').filter(|property| run.updated(property));
    updated.map(|property| operation("replace", &lower(property), run.get(property))).collect()
}

fn http_authorizer_defaults(_: &Run<'_>) -> Value {
    json!({
        "AuthorizerResultTtlInSeconds": 0, "EnableSimpleResponses": false, "AuthorizerCredentialsArn": "",
        "AuthorizerPayloadFormatVersion": "", "AuthorizerUri": "", "IdentityValidationExpression": "",
    })
}

fn put_http_authorizer(run: &Run<'_>) -> Step {
    put_http(run, "Authorizer", "AuthorizerId", "*", json!({ "IdentitySource": run.or("IdentitySource", json!([])) }))
}

fn put_authorizer(run: &Run<'_>) -> Step {
    let scalars = "Name Type AuthType AuthorizerUri AuthorizerCredentials AuthorizerResultTtlInSeconds IdentitySource \
                   IdentityValidationExpression";
    create(run, "Authorizer", request(run, &format!("RestApiId ProviderARNs {scalars}"), Value::Null), "AuthorizerId")?;
    patch(run, "Authorizer", "authorizerId", &[changes(run, scalars), list_changes(run, "ProviderARNs", text)].concat())
}

fn put_model(run: &Run<'_>) -> Step {
    if run.is_new() {
        // A generated name has hyphens, which the name of a model can't have.
        let fixed = json!({ "Name": run.name.replace('-', ""), "ContentType": "application/json", "Schema": "{}" });
        let mut model =
            run.call("apigateway:CreateModel", request(run, "RestApiId Name ContentType Description Schema$", fixed))?;
        run.created(model["name"].take(), "");
    }
    let mut patches = replacements(run, "Description");
    if run.updated("Schema") {
        patches.push(assignment("schema", &run.or("Schema", "{}")));
    }
    patch(run, "Model", "modelName", &patches)
}

fn put_validator(run: &Run<'_>) -> Step {
    let flags = "ValidateRequestBody ValidateRequestParameters";
    let fields = request(run, &format!("RestApiId {flags}"), json!({ "Name": run.name }));
    create(run, "RequestValidator", fields, "RequestValidatorId")?;
    patch(run, "RequestValidator", "requestValidatorId", &replacements(run, flags))
}

fn put_gateway_response(run: &Run<'_>) -> Step {
    run.call("apigateway:PutGatewayResponse", request(run, "RestApiId ResponseType *", Value::Null))?;
    run.created(format!("{}:{}", text(run.get("RestApiId")), text(run.get("ResponseType"))), "Id");
    Ok(())
}

fn put_documentation_part(run: &Run<'_>) -> Step {
    let fields = request(run, "RestApiId Properties", json!({ "Location": lowered(run.get("Location")) }));
    create(run, "DocumentationPart", fields, "DocumentationPartId")?;
    patch(run, "DocumentationPart", "documentationPartId", &replacements(run, "Properties"))
}

fn put_documentation_version(run: &Run<'_>) -> Step {
    if run.is_new() {
        run.call("apigateway:CreateDocumentationVersion", request(run, "*", Value::Null))?;
        run.created(run.get("DocumentationVersion").clone(), "");
    }
    patch(run, "DocumentationVersion", "documentationVersion", &changes(run, "Description"))
}
