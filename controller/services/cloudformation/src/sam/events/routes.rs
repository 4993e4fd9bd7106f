//! The events `Api` and `HttpApi`. Each gets its permission here, and leaves a [`Route`] for the API's definition.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::resources::{entries, text};
use serde_json::{Value, json};

use super::{Event, local_arn};
use crate::sam::TYPE_PREFIX;
use crate::sam::api::definition::{ANY_METHOD, DEFAULT_PATH, INTEGRATION, method_pattern, path_pattern};
use crate::sam::api::{GATEWAY, IMPLICIT_STAGE, Route, implicit_id};
use crate::sam::expansion::Expansion;
use crate::sam::values::{
    compact, conditional, hashed_id, is_alphanumeric, is_on, is_set, literal, or_default, reference, require,
};
use crate::template::Problem;

const ANY_PARTITION: &str = "${AWS::Partition}";
const AUTH_FIELDS: [&str; 6] =
    ["ApiKeyRequired", "AuthorizationScopes", "Authorizer", "InvokeRole", "OverrideApiAuth", "ResourcePolicy"];

pub(super) fn rest(expansion: &mut Expansion<'_>, event: &Event<'_>) -> Result<(), Problem> {
    let special = match event.is_for_function() {
        true => "RequestModel{} RequestParameters[] ResponseTransferMode TimeoutInMillis",
        false => "UnescapeMappingTemplate",
    };
    event.check(&["Auth{} Method! Path! RestApiId Stage", special])?;
    check_auth(event)?;
    let api_id = api_id(expansion, event, "RestApiId")?;
    let mut route = route(expansion, event, literal(event.given, "Path")?, literal(event.given, "Method")?)?;
    if event.is_for_function() {
        let partition = &expansion.surroundings.partition;
        route.operation = proxy(event, partition);
        let arn = source_arn(partition, &or_default(&event.given["RestApiId"], reference(&api_id)), &route);
        let stage = match expansion.original["Resources"].get(&api_id).filter(|_| api_id != implicit_id("Api")) {
            Some(api) => api["Properties"]["StageName"].as_str().unwrap_or("Stage"),
            None => IMPLICIT_STAGE,
        };
        let prefix = event.permission_id();
        let id = if is_alphanumeric(stage) { prefix + stage } else { hashed_id(&prefix, &stage.into()) };
        event.permit(expansion, &id, GATEWAY, json!({ "SourceArn": arn }))?;
    } else {
        route.operation = start_execution(event, &event.add_starter(expansion, "apigateway")?);
    }
    expansion.routes.entry(api_id).or_default().push(route);
    Ok(())
}

pub(super) fn http(expansion: &mut Expansion<'_>, event: &Event<'_>) -> Result<(), Problem> {
    event.check(&["ApiId Auth{} Method Path PayloadFormatVersion RouteSettings{} Stage TimeoutInMillis"])?;
    check_auth(event)?;
    let given = event.given;
    let api_id = api_id(expansion, event, "ApiId")?;
    let mut route = match is_set(&given["Path"]) || is_set(&given["Method"]) {
        true => route(expansion, event, literal(given, "Path")?, literal(given, "Method")?)?,
        false => route(expansion, event, DEFAULT_PATH, ANY_METHOD)?,
    };
    route.operation = proxy(event, ANY_PARTITION);
    route.operation[INTEGRATION]["payloadFormatVersion"] = "2.0".into();
    if route.is_default() {
        route.operation["isDefaultRoute"] = true.into();
    }
    let arn = source_arn(ANY_PARTITION, &or_default(&given["ApiId"], reference(&api_id)), &route);
    let is_alias = event.target.name == event.target.arn;
    let routes = expansion.routes.entry(api_id).or_default();
    let is_covered = !is_alias && routes.iter().any(|other| other.is_default() && other.owner.id == event.source.id);
    routes.push(route);
    if is_covered {
        Ok(())
    } else {
        event.permit(expansion, &event.permission_id(), GATEWAY, json!({ "SourceArn": arn }))
    }
}

/// AWS's translator ignores other fields, but a route that only seems to be protected would mislead.
fn check_auth(event: &Event<'_>) -> Result<(), Problem> {
    let unknown = entries(&event.given["Auth"]).find(|(name, _)| !AUTH_FIELDS.contains(&name.as_str()));
    let Some((name, _)) = unknown else { return Ok(()) };
    Err(Problem::new(
        Gap,
        format!("Drydock refuses Auth.{name}, which wouldn't protect the route. Use {}.", AUTH_FIELDS.join(", ")),
    ))
}

fn api_id(expansion: &Expansion<'_>, event: &Event<'_>, property: &str) -> Result<String, Problem> {
    let implicit = implicit_id(&event.kind);
    let Some(given) = event.given.get(property) else { return Ok(implicit.to_owned()) };
    let id = text(given.get("Ref").unwrap_or(given));
    let wanted = format!("{TYPE_PREFIX}{}", event.kind);
    // The event of an API that isn't serverless gets only its permission.
    let actual = expansion.original["Resources"][&id]["Type"].as_str();
    let is_valid = id == implicit || actual.is_some_and(|actual| actual == wanted || !actual.starts_with(TYPE_PREFIX));
    require(
        is_valid,
        Aws,
        &format!("{property} must be a valid reference to an '{wanted}' resource in same template."),
    )?;
    Ok(id)
}

fn route(expansion: &Expansion<'_>, event: &Event<'_>, path: &str, method: &str) -> Result<Route, Problem> {
    let owner = event.source.share();
    let function_name = expansion.resolved(&event.source.properties["FunctionName"])?;
    expansion.spend(&json!([owner.attributes, owner.properties, function_name]))?;
    Ok(Route {
        owner,
        function_name,
        event: event.name.to_owned(),
        given: event.given.clone(),
        path: path.to_owned(),
        method: if method.eq_ignore_ascii_case("any") { ANY_METHOD.to_owned() } else { method.to_lowercase() },
        operation: Value::Null,
    })
}

fn source_arn(partition: &str, api: &Value, route: &Route) -> Value {
    let method = method_pattern(&route.method);
    let path = route.path.strip_suffix('/').filter(|rest| !rest.is_empty()).unwrap_or(&route.path);
    let request = match path {
        DEFAULT_PATH => method,
        "/$default" if route.method == ANY_METHOD => DEFAULT_PATH.to_owned(),
        _ => format!("{method}{}", path_pattern(path)),
    };
    let variables = json!({ "__ApiId__": api, "__Stage__": "*" });
    local_arn(partition, "execute-api", &format!("${{__ApiId__}}/${{__Stage__}}/{request}"), &variables)
}

/// The OpenAPI operation that passes requests to the function.
fn proxy(event: &Event<'_>, partition: &str) -> Value {
    let arn = event.target.arn["Ref"].as_str().map_or_else(|| format!("{}.Arn", event.source.id), str::to_owned);
    let is_streamed = event.given["ResponseTransferMode"] == "RESPONSE_STREAM";
    let path = match is_streamed {
        true => format!("2021-11-15/functions/${{{arn}}}/response-streaming-invocations"),
        false => format!("2015-03-31/functions/${{{arn}}}/invocations"),
    };
    let uri = json!({ "Fn::Sub": format!("arn:{partition}:apigateway:${{AWS::Region}}:lambda:path/{path}") });
    let integration = compact(json!({
        "type": "aws_proxy",
        "httpMethod": "POST",
        "uri": conditional(event.source.condition(), uri),
        "responseTransferMode": is_streamed.then_some("STREAM"),
    }));
    json!({ INTEGRATION: integration, "responses": {} })
}

/// The OpenAPI operation that starts the state machine with the request's body.
fn start_execution(event: &Event<'_>, role: &Value) -> Value {
    let unescape = if is_on(&event.given["UnescapeMappingTemplate"]) { r#".replaceAll("\\'","'")"# } else { "" };
    let machine = text(&event.target.arn["Ref"]);
    let request = format!(
        r#"{{"input": "$util.escapeJavaScript($input.json('$')){unescape}", "stateMachineArn": "${{{machine}}}"}}"#
    );
    let uri = json!({ "Fn::Sub": "arn:${AWS::Partition}:apigateway:${AWS::Region}:states:action/StartExecution" });
    let integration = json!({
        "type": "aws",
        "httpMethod": "POST",
        "uri": conditional(event.source.condition(), uri),
        "credentials": role,
        "requestTemplates": { "application/json": { "Fn::Sub": request } },
        "responses": { "200": { "statusCode": "200" }, "400": { "statusCode": "400" } },
    });
    json!({ INTEGRATION: integration, "responses": { "200": { "description": "OK" }, "400": { "description": "Bad Request" } } })
}
