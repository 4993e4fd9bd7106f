//! The `Auth` of a REST API and of its events. Events go first, and the API's defaults then apply where they have left no mark.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, items};
use serde_json::{Value, json};

use super::authorizers::{self, IAM, NONE, iam_scheme, requirement};
use super::definition::{Definition, INTEGRATION};
use super::{Route, resource_policy};
use crate::sam::expansion::{Expansion, Source};
use crate::sam::values::{check_fields, if_set, is_off, is_on, is_set, list, literal, require, slot};
use crate::template::Problem;

const FIELDS: &str = "AddApiKeyRequiredToCorsPreflight AddDefaultAuthorizerToCorsPreflight ApiKeyRequired Authorizers{} \
    DefaultAuthorizer InvokeRole ResourcePolicy{} UsagePlan{}";
const SCHEMES: &str = "securityDefinitions";
const API_KEY: &str = "api_key";
/// Exempts a route from the API's `ApiKeyRequired`.
const NO_API_KEY: &str = "api_key_false";

pub(super) fn protect_route(
    expansion: &Expansion<'_>,
    definition: &mut Definition,
    api: &Source,
    route: &Route,
) -> Result<(), Problem> {
    let auth = &api.properties["Auth"];
    let own = &route.given["Auth"];
    let has_setting = ["Authorizer", "ApiKeyRequired", "ResourcePolicy"].iter().any(|name| is_set(&own[name]));
    require(
        has_setting || !is_on(&own["OverrideApiAuth"]),
        Aws,
        "Must define one of: Authorizer, ApiKeyRequired or ResourcePolicy when using the OverrideApiAuth property.",
    )?;
    let mut security = Vec::new();
    if is_set(&own["Authorizer"]) {
        security.push(requirement(auth, literal(own, "Authorizer")?, true, Some(route))?);
    } else {
        require(!is_set(&own["AuthorizationScopes"]), Aws, "AuthorizationScopes works only when Authorizer is set")?;
    }
    if own["Authorizer"] == IAM {
        definition.set(&[SCHEMES, IAM], iam_scheme())?;
    }
    if is_on(&own["ApiKeyRequired"]) {
        define_api_key(definition)?;
        security.push(json!({ API_KEY: [] }));
    } else if is_off(&own["ApiKeyRequired"]) {
        let message =
            "Unable to set ApiKeyRequired [False] because the related API does not specify any ApiKeyRequired.";
        require(is_set(&auth["ApiKeyRequired"]), Aws, message)?;
        security.push(json!({ NO_API_KEY: [] }));
    }
    let is_generated = definition.is_generated || is_on(&api.properties["MergeDefinitions"]);
    let credentials = invoke_role(expansion, auth, own)
        .filter(|_| is_generated && route.operation[INTEGRATION]["type"] == "aws_proxy");
    for operation in definition.operations(route) {
        expansion.spend(&json!([security, credentials]))?;
        if !security.is_empty() {
            list(operation, &["security"])?.extend_from_slice(&security);
        }
        if let Some(role) = &credentials {
            slot(operation, &[INTEGRATION, "credentials"])?.clone_from(role);
        }
    }
    // AWS uses this word in place of a stage name that is a function.
    let stage = api.properties["StageName"].as_str().unwrap_or("Stage");
    resource_policy::add(
        expansion,
        definition,
        &own["ResourcePolicy"],
        std::slice::from_ref(&route.path),
        &stage.into(),
    )
}

/// The credentials with which a route that IAM protects invokes its function.
fn invoke_role(expansion: &Expansion<'_>, auth: &Value, own: &Value) -> Option<Value> {
    let authorizer = if is_set(own) { &own["Authorizer"] } else { &auth["DefaultAuthorizer"] };
    match own.get("InvokeRole").or(auth.get("InvokeRole")) {
        _ if authorizer != IAM => None,
        Some(role) if !is_set(role) || role == NONE => None,
        Some(role) if role != "CALLER_CREDENTIALS" => Some(role.clone()),
        _ => Some(format!("arn:{}:iam::*:user/*", expansion.surroundings.partition).into()),
    }
}

pub(super) fn protect_api(
    expansion: &mut Expansion<'_>,
    definition: &mut Definition,
    api: &Source,
) -> Result<(), Problem> {
    let Some(auth) = if_set(&api.properties["Auth"]) else { return Ok(()) };
    definition.require_for("Auth")?;
    check_fields(auth, "Auth", &[FIELDS])?;
    let is_iam = auth["DefaultAuthorizer"] == IAM;
    if is_iam {
        definition.set(&[SCHEMES, IAM], iam_scheme())?;
    }
    for (name, given) in entries(&auth["Authorizers"]) {
        definition.set(&[SCHEMES, name], authorizers::for_rest(expansion, api, name, given)?)?;
    }
    // AWS ignores a default, such as NONE, while there are no authorizers.
    if is_iam || (is_set(&auth["DefaultAuthorizer"]) && is_set(&auth["Authorizers"])) {
        add_default_authorizer(expansion, definition, auth)?;
    }
    // As on AWS, a parameter with the text "false" counts as true.
    if is_set(&auth["ApiKeyRequired"]) {
        require_api_key(definition, auth)?;
    }
    let paths = definition.paths();
    resource_policy::add(expansion, definition, &auth["ResourcePolicy"], &paths, &api.properties["StageName"])
}

fn add_default_authorizer(expansion: &Expansion<'_>, definition: &mut Definition, auth: &Value) -> Result<(), Problem> {
    let default = requirement(auth, literal(auth, "DefaultAuthorizer")?, true, None)?;
    let is_authorizer =
        |entry: &Value| entries(entry).any(|(name, _)| name == IAM || auth["Authorizers"].get(name).is_some());
    for (method, operation) in definition.all_operations() {
        if method == "options" && is_off(&auth["AddDefaultAuthorizerToCorsPreflight"]) {
            continue;
        }
        let security = list(operation, &["security"])?;
        if security.iter().any(|entry| entry.get(NONE).is_some()) {
            let is_other = |entry: &Value| entry.get(NONE).is_none() && !is_authorizer(entry);
            // On its own, the mark stays, so that the operation doesn't inherit the definition's `security`.
            if security.iter().any(is_other) {
                security.retain(is_other);
            }
        } else if security.iter().any(is_authorizer) {
            security.sort_by_key(is_authorizer);
        } else {
            expansion.spend(&default)?;
            security.push(default.clone());
        }
    }
    Ok(())
}

fn define_api_key(definition: &mut Definition) -> Result<(), Problem> {
    let scheme = slot(&mut definition.body, &[SCHEMES, API_KEY])?;
    if scheme.is_null() {
        *scheme = json!({ "type": "apiKey", "name": "x-api-key", "in": "header" });
    }
    Ok(())
}

fn require_api_key(definition: &mut Definition, auth: &Value) -> Result<(), Problem> {
    define_api_key(definition)?;
    for (method, operation) in definition.all_operations() {
        let is_exempt = (method == "options" && is_off(&auth["AddApiKeyRequiredToCorsPreflight"]))
            || items(&operation["security"]).iter().any(|entry| entry.get(NO_API_KEY).is_some());
        if is_exempt && operation.get("security").is_none() {
            continue;
        }
        let security = list(operation, &["security"])?;
        security.retain(|entry| entry.get(API_KEY).is_none() && entry.get(NO_API_KEY).is_none());
        if !is_exempt {
            security.push(json!({ API_KEY: [] }));
        }
    }
    Ok(())
}
