//! CORS: a mock response to `OPTIONS` on each path of a REST API, and one setting of an HTTP API.

use std::collections::BTreeSet;

use drydock_kit::Origin::Aws;
use drydock_kit::resources::entries;
use serde_json::{Value, json};

use super::definition::{ANY_METHOD, Definition, INTEGRATION};
use crate::sam::expansion::Expansion;
use crate::sam::values::{branches, check_fields, if_set, is_function, is_set, or_default, require, slot};
use crate::template::Problem;

const WITH_CREDENTIALS: &str = "Unable to add Cors configuration because 'AllowCredentials' can not be true when 'AllowOrigin' is \"'*'\" or not set";

pub(super) fn add_preflights(
    expansion: &Expansion<'_>,
    definition: &mut Definition,
    given: &Value,
) -> Result<(), Problem> {
    if !is_set(given) {
        return Ok(());
    }
    definition.require_for("Cors")?;
    let mut cors =
        if given.is_string() || is_function(given) { json!({ "AllowOrigin": given }) } else { given.clone() };
    check_fields(&cors, "Cors", &["AllowCredentials AllowHeaders AllowMethods AllowOrigin MaxAge"])?;
    cors["AllowOrigin"] = or_default(&cors["AllowOrigin"], "'*'");
    require(cors["AllowCredentials"] != true || cors["AllowOrigin"] != "'*'", Aws, WITH_CREDENTIALS)?;
    // API Gateway treats `/a` and `/a/` as one resource.
    let mut seen = BTreeSet::new();
    for path in definition.paths().iter().filter(|path| seen.insert(path.trim_end_matches('/').to_owned())) {
        for item in definition.path_items(path).into_iter().filter(|item| item.get("options").is_none()) {
            let operation = preflight(&cors, item);
            expansion.spend(&operation)?;
            *slot(item, &["options"])? = operation;
        }
    }
    Ok(())
}

fn methods_of(item: &Value) -> String {
    if item.get(ANY_METHOD).is_some() {
        return "'DELETE,GET,HEAD,OPTIONS,PATCH,POST,PUT'".to_owned();
    }
    let methods: BTreeSet<String> =
        entries(item).map(|(method, _)| method.to_uppercase()).chain(["OPTIONS".to_owned()]).collect();
    format!("'{}'", Vec::from_iter(methods).join(","))
}

fn preflight(cors: &Value, item: &Value) -> Value {
    let values = json!({
        "Allow-Origin": cors["AllowOrigin"],
        "Allow-Headers": if_set(&cors["AllowHeaders"]),
        "Allow-Methods": or_default(&cors["AllowMethods"], methods_of(item)),
        "Allow-Credentials": (cors["AllowCredentials"] == true).then_some("'true'"),
        "Max-Age": cors["MaxAge"],
    });
    let mut parameters = json!({});
    let mut headers = json!({});
    for (name, value) in entries(&values).filter(|(_, value)| !value.is_null()) {
        parameters[format!("method.response.header.Access-Control-{name}")] = value.clone();
        headers[format!("Access-Control-{name}")] =
            json!({ "type": if name == "Max-Age" { "integer" } else { "string" } });
    }
    let response = json!({ "statusCode": "200", "responseParameters": parameters, "responseTemplates": { "application/json": "{}\n" } });
    json!({
        "summary": "CORS support",
        "consumes": ["application/json"],
        "produces": ["application/json"],
        "responses": { "200": { "description": "Default response for CORS method", "headers": headers } },
        INTEGRATION: {
            "type": "mock",
            "requestTemplates": { "application/json": "{\n  \"statusCode\" : 200\n}\n" },
            "responses": { "default": response },
        },
    })
}

/// Writes the `CorsConfiguration` of an HTTP API.
pub(super) fn configure(definition: &mut Definition, given: &Value) -> Result<(), Problem> {
    if !is_set(given) {
        return Ok(());
    }
    definition.require_for("CorsConfiguration")?;
    let mut cors = if *given == true || given == "true" { json!({ "AllowOrigins": ["*"] }) } else { given.clone() };
    require(cors["AllowCredentials"] != true || cors["AllowOrigins"] != json!(["*"]), Aws, WITH_CREDENTIALS)?;
    rename_fields(&mut cors)?;
    for (name, value) in entries(&cors).filter(|(name, value)| is_set(value) || *name == "maxAge") {
        definition.set(&["x-amazon-apigateway-cors", name], value.clone())?;
    }
    Ok(())
}

fn rename_fields(cors: &mut Value) -> Result<(), Problem> {
    if cors["Fn::If"].is_array() {
        return branches(cors).into_iter().filter(|branch| branch.is_object()).try_for_each(rename_fields);
    }
    if !is_function(cors) {
        check_fields(
            cors,
            "CorsConfiguration",
            &["AllowCredentials AllowHeaders AllowMethods AllowOrigins ExposeHeaders MaxAge"],
        )?;
        *cors = entries(cors).map(|(name, value)| (name[..1].to_lowercase() + &name[1..], value.clone())).collect();
    }
    Ok(())
}
