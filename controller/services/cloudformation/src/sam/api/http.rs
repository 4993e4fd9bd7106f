//! `AWS::Serverless::HttpApi`: an HTTP API with its stage.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::resources::entries;
use serde_json::{Value, json};

use super::authorizers::{self, IAM, iam_scheme, requirement};
use super::definition::{ANY_METHOD, DEFAULT_PATH, Definition};
use super::{Route, cors, domains, stage_id};
use crate::sam::expansion::{Expansion, Source};
use crate::sam::values::{
    check_fields, conditional, copied, if_set, is_no_value, is_set, list, literal, or_default, reference, require, slot,
};
use crate::template::Problem;

const DEFAULT_STAGE: &str = "$default";
const FOR_STAGE: &str = "AccessLogSettings{} DefaultRouteSettings{} RouteSettings{} StageVariables{}";
const OWN: &str = "Auth{} CorsConfiguration DefinitionBody{} DefinitionUri Description DisableExecuteApiEndpoint Domain{} \
    FailOnWarnings Name PropagateTags StageName Tags{}";
/// The tags of a definition, or the parameters of an operation. More are refused.
const NAMED_ENTRIES_MAX: usize = 1_000;

pub(in crate::sam) fn expand(expansion: &mut Expansion<'_>, api: &Source) -> Result<(), Problem> {
    api.check(&[FOR_STAGE, OWN])?;
    let given = &api.properties;
    let routes = expansion.routes.remove(&api.id).unwrap_or_default();
    let mut tags = given["Tags"].clone();
    *slot(&mut tags, &["httpapi:createdBy"])? = "SAM".into();
    let definition = define(expansion, api, &routes, &tags)?;
    let properties = json!({
        "Body": definition.body,
        "BodyS3Location": definition.location(expansion, api)?,
        "FailOnWarnings": if_set(&given["FailOnWarnings"]),
    });
    expansion.replace(api, &api.id, "ApiGatewayV2::Api", properties)?;

    let name = or_default(&given["StageName"], DEFAULT_STAGE);
    let stage_tags = is_editable(&definition).then_some(&tags);
    let own = json!({ "ApiId": reference(&api.id), "AutoDeploy": true, "StageName": name, "Tags": stage_tags });
    let mut stage = copied(given, FOR_STAGE, own);
    for route in &routes {
        add_route_settings(&mut stage, route).map_err(|problem| route.blame(problem))?;
    }
    let id = if name == DEFAULT_STAGE { format!("{}ApiGatewayDefaultStage", api.id) } else { stage_id(api, &name) };
    expansion.add(api, &id, "ApiGatewayV2::Stage", stage)?;
    expansion.publish(api, "Stage", &id);
    domains::add_for_http(expansion, api, &id, &tags)
}

fn is_editable(definition: &Definition) -> bool {
    definition.is_valid() && definition.is_version_3()
}

fn define(expansion: &mut Expansion<'_>, api: &Source, routes: &[Route], tags: &Value) -> Result<Definition, Problem> {
    let given = &api.properties;
    let mut definition = Definition::of(api, "openapi", "3.0.1")?;
    if !definition.body.is_null() {
        for route in routes {
            add_route(expansion, &mut definition, &given["Auth"], route).map_err(|problem| route.blame(problem))?;
        }
    }
    definition.add_path_conditions(expansion, api, routes)?;
    cors::configure(&mut definition, &expansion.resolved(&given["CorsConfiguration"])?)?;
    protect(expansion, &mut definition, api)?;
    if is_set(&given["Tags"]) || is_editable(&definition) {
        definition.require_for("Tags")?;
        for (name, value) in entries(tags) {
            named_entry(list(&mut definition.body, &["tags"])?, name)?["x-amazon-apigateway-tag-value"] = value.clone();
        }
    }
    definition.add_endpoint_switch(expansion, api)?;
    for (property, field) in [("Name", "title"), ("Description", "description")] {
        let Some(value) = if_set(&given[property]) else { continue };
        definition.require_for(property)?;
        let current = &definition.body["info"][field];
        let message = format!("Unable to set {property} because it is already defined within 'DefinitionBody'.");
        require(!is_set(current) || current["Ref"] == "AWS::StackName", Aws, &message)?;
        definition.set(&["info", field], value.clone())?;
    }
    // API Gateway warns about a path without a slash.
    if is_set(&given["FailOnWarnings"])
        && let Some(paths) = definition.body.get_mut("paths").and_then(Value::as_object_mut)
        && let Some(item) = paths.remove(DEFAULT_PATH)
    {
        paths.insert(format!("/{DEFAULT_PATH}"), item);
    }
    Ok(definition)
}

/// The map with this `name` in a list, which is added if it is missing.
fn named_entry<'a>(list: &'a mut Vec<Value>, name: &str) -> Result<&'a mut Value, Problem> {
    require(list.len() < NAMED_ENTRIES_MAX, Gap, "The definition has too many tags or parameters.")?;
    let index = list.iter().position(|entry| entry["name"] == name).unwrap_or(list.len());
    if index == list.len() {
        list.push(json!({ "name": name }));
    }
    Ok(&mut list[index])
}

fn add_route(
    expansion: &Expansion<'_>,
    definition: &mut Definition,
    auth: &Value,
    route: &Route,
) -> Result<(), Problem> {
    definition.add(route, false)?;
    definition.tune(route, "TimeoutInMillis", "timeoutInMillis")?;
    definition.tune(route, "PayloadFormatVersion", "payloadFormatVersion")?;
    for operation in definition.operations(route) {
        if let Some(own) = if_set(&route.given["Auth"]) {
            let name = if_set(&own["Authorizer"]).unwrap_or(&auth["DefaultAuthorizer"]).as_str().ok_or_else(|| {
                Problem::new(Aws, "'Auth' section requires either an explicit 'Authorizer' set or a 'DefaultAuthorizer' configured on the HttpApi.")
            })?;
            // Unlike in a REST API, an empty list doesn't override the authorizer's scopes.
            let overrides = name == authorizers::NONE || is_set(&own["AuthorizationScopes"]);
            let entry = requirement(auth, name, auth["EnableIamAuthorizer"] == true, overrides.then_some(route))?;
            expansion.spend(&entry)?;
            list(operation, &["security"])?.push(entry);
        }
        for name in route.path.split(['{', '}']).skip(1).step_by(2) {
            let parameter = named_entry(list(operation, &["parameters"])?, name)?;
            parameter["in"] = "path".into();
            parameter["required"] = true.into();
        }
    }
    Ok(())
}

fn protect(expansion: &mut Expansion<'_>, definition: &mut Definition, api: &Source) -> Result<(), Problem> {
    let Some(auth) = if_set(&api.properties["Auth"]) else { return Ok(()) };
    definition.require_for("Auth")?;
    check_fields(auth, "Auth", &["Authorizers{} DefaultAuthorizer EnableIamAuthorizer"])?;
    let has_iam = auth["EnableIamAuthorizer"] == true;
    if has_iam {
        definition.set(&["components", "securitySchemes", IAM], iam_scheme())?;
    }
    for (name, given) in entries(&auth["Authorizers"]) {
        definition
            .set(&["components", "securitySchemes", name], authorizers::for_http(expansion, api, name, given)?)?;
    }
    if !is_set(&auth["DefaultAuthorizer"]) || is_no_value(&auth["DefaultAuthorizer"]) {
        return Ok(());
    }
    let default = requirement(auth, literal(auth, "DefaultAuthorizer")?, has_iam, None)?;
    for (method, operation) in definition.all_operations() {
        if method != "options" && !is_set(&operation["security"]) {
            expansion.spend(&default)?;
            operation["security"] = json!([default]);
        }
    }
    Ok(())
}

fn add_route_settings(stage: &mut Value, route: &Route) -> Result<(), Problem> {
    let Some(settings) = route.given.get("RouteSettings") else { return Ok(()) };
    let key = match route.given["Method"].as_str().filter(|method| *method != ANY_METHOD) {
        Some(method) => format!("{} {}", method.to_uppercase(), route.path),
        None => route.path.clone(),
    };
    if route.owner.condition().is_some() {
        *slot(stage, &["RouteSettings", &key])? = conditional(route.owner.condition(), settings.clone());
        return Ok(());
    }
    for (name, value) in entries(settings) {
        slot(stage, &["RouteSettings", &key, name])?.clone_from(value);
    }
    Ok(())
}
