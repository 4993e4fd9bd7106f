//! What an `Api` event says about its requests: the timeout, the model of the body, and the parameters.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, items, text};
use serde_json::{Value, json};

use super::Route;
use super::definition::{Definition, INTEGRATION};
use crate::sam::expansion::Source;
use crate::sam::values::{check_fields, compact, is_on, is_set, list, literal, or_default, require};
use crate::template::Problem;

pub(super) fn describe(definition: &mut Definition, api: &Source, route: &Route) -> Result<(), Problem> {
    definition.tune(route, "TimeoutInMillis", "timeoutInMillis")?;
    if is_set(&route.given["RequestModel"]["Model"]) {
        add_model(definition, api, route)?;
        add_validator(definition, route)?;
    }
    items(&route.given["RequestParameters"])
        .iter()
        .try_for_each(|parameter| add_parameter(definition, route, parameter))
}

fn add_model(definition: &mut Definition, api: &Source, route: &Route) -> Result<(), Problem> {
    let given = &route.given["RequestModel"];
    let name = literal(given, "Model")?;
    let message = format!("Unable to set RequestModel [{name}] because it wasn't defined in the API's Models.");
    require(is_set(&api.properties["Models"][name]), Aws, &message)?;
    let name = name.to_lowercase();
    let is_version_3 = definition.is_version_3();
    for operation in definition.operations(route) {
        if is_version_3 {
            let content =
                json!({ "application/json": { "schema": { "$ref": format!("#/components/schemas/{name}") } } });
            operation["requestBody"] = compact(json!({ "content": content, "required": given["Required"] }));
        } else {
            let schema = json!({ "$ref": format!("#/definitions/{name}") });
            let body = compact(json!({ "in": "body", "name": name, "schema": schema, "required": given["Required"] }));
            list(operation, &["parameters"])?.push(body);
        }
    }
    Ok(())
}

fn add_validator(definition: &mut Definition, route: &Route) -> Result<(), Problem> {
    let body = &route.given["RequestModel"]["ValidateBody"];
    let parameters = &route.given["RequestModel"]["ValidateParameters"];
    if body.is_null() && parameters.is_null() {
        return Ok(());
    }
    let are_flags = [body, parameters].iter().all(|flag| flag.is_boolean() || flag.is_null());
    require(
        are_flags,
        Aws,
        "ValidateBody and ValidateParameters must be a boolean type, strings or intrinsics are not supported.",
    )?;
    let name = match (is_on(body), is_on(parameters)) {
        (true, true) => "body-and-params",
        (true, false) => "body-only",
        (false, true) => "params-only",
        (false, false) => "no-validation",
    };
    for operation in definition.operations(route) {
        operation["x-amazon-apigateway-request-validator"] = name.into();
    }
    let validator = json!({ "validateRequestBody": is_on(body), "validateRequestParameters": is_on(parameters) });
    definition.set(&["x-amazon-apigateway-request-validators", name], validator)
}

/// `given` is a name, or a map from a name to settings.
fn add_parameter(definition: &mut Definition, route: &Route, given: &Value) -> Result<(), Problem> {
    let key = entries(given).next().map_or_else(|| text(given), |(key, _)| key.clone());
    let settings = &given[&key];
    check_fields(settings, "RequestParameter", &["Required Caching"])?;
    let (place, name) = match key.strip_prefix("method.request.").and_then(|rest| rest.split_once('.')) {
        Some(("querystring", name)) => ("query", name),
        Some((place @ ("path" | "header"), name)) => (place, name),
        _ => {
            return Err(Problem::new(
                Aws,
                "RequestParameters must have the form 'method.request.[querystring|path|header].NAME'.",
            ));
        }
    };
    for operation in definition.operations(route) {
        let parameter = json!({ "in": place, "name": name, "required": or_default(&settings["Required"], false), "type": "string" });
        list(operation, &["parameters"])?.push(parameter);
        if is_on(&settings["Caching"]) {
            list(operation, &[INTEGRATION, "cacheKeyParameters"])?.push(key.as_str().into());
        }
    }
    Ok(())
}
