//! Checks the resources of HTTP APIs, and compiles them.

use std::collections::BTreeMap;

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::proto::state::RecordedResource;
use drydock_kit::resources::{self, entries, items};
use drydock_kit::table::rows::{set, text};
use drydock_kit::table::{self, Changed, Does, Members, Operation, Records, write_admitted, write_by_name};
use drydock_kit::{Apply, AwsError, refused};
use drydock_proto::edge::gateway_route::Backend;
use drydock_proto::edge::{Gateway, GatewayCors, GatewayKind, GatewayLink, GatewayMapping, GatewayRoute, GatewayStage};
use serde_json::{Value, json};

use super::{INTEGRATION, LINK, ROUTE, TABLE};
use crate::proto::state::ApiSnapshot;
use crate::publishing::{self, API, DEPLOYMENT, ROUTES_MAX, STAGE, STAGES_MAX, api_in};
use crate::{
    NO_AUTHORIZERS, authorizers, backends, check_stage_name, field, find, has, invalid, is_upgraded, refuse_any, under,
    unsupported,
};

const DEFAULT: &str = "$default";

pub(super) fn check_room(records: &Records<'_>, given: &Members, kind: &str) -> Result<(), AwsError> {
    let api = records.named(records.kind(API), given)?.1.members;
    publishing::check_room(records, kind, text(&api, "ApiId"), if kind == STAGE { STAGES_MAX } else { ROUTES_MAX })
}

pub(super) fn check_new_api(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    if has(given, "Target") {
        if is_upgraded(records.state) {
            check_integration(records, &mut quick_integration(text(given, "Target")))?;
        } else {
            backends::function(text(given, "Target"), false)?;
        }
        method_and_path(given.get("RouteKey").and_then(Value::as_str).unwrap_or(DEFAULT))?;
    }
    publishing::check_room(records, API, "", 1)
}

pub(super) fn check_api_update(_: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    refuse_any(&[(
        has(given, "Target") || has(given, "RouteKey"),
        Gap,
        "Drydock can't update Target and RouteKey. Update the route or its integration.",
    )])
}

pub(super) fn check_api(_: &Records<'_>, api: &mut Members) -> Result<(), AwsError> {
    let cors = field(api, "CorsConfiguration");
    refuse_any(&[
        (
            text(api, "ProtocolType") != "HTTP",
            Gap,
            "Drydock doesn't support WebSocket APIs. Put a service with WebSockets behind a load balancer.",
        ),
        (
            cors["AllowCredentials"] == true && items(&cors["AllowOrigins"]).contains(&json!("*")),
            Aws,
            "allow-credentials is not supported if 'allow-origin' is *",
        ),
    ])
}

fn method_and_path(key: &str) -> Result<(&str, &str), AwsError> {
    match key.split_once(' ') {
        None if key == DEFAULT => Ok(("ANY", "")),
        Some((method, path)) if backends::METHODS.contains(&method) => {
            backends::check_path(path).map(|()| (method, path))
        }
        _ => Err(invalid(
            Aws,
            r#"The provided route key is not formatted properly for HTTP protocol. Format should be "[HTTP METHOD] /[RESOURCE PATH]" or "$default""#,
        )),
    }
}

fn integration_id(route: &Members) -> &str {
    text(route, "Target").trim_start_matches("integrations/")
}

pub(super) fn check_route(records: &Records<'_>, route: &mut Members) -> Result<(), AwsError> {
    let (api, key) = (text(route, "ApiId"), text(route, "RouteKey"));
    method_and_path(key)?;
    refuse_any(&[
        (text(route, "AuthorizationType") != "NONE" && !is_upgraded(records.state), Gap, NO_AUTHORIZERS),
        (field(route, "ApiKeyRequired") == true, Aws, "ApiKeyRequired is not supported for HTTP APIs"),
    ])?;
    authorizers::protect(records, route, GatewayRoute::default())?;
    if has(route, "Target") {
        find(records, INTEGRATION, json!({ "ApiId": api, "IntegrationId": integration_id(route) }))
            .map_err(|error| invalid(error.origin, error.message))?;
    }
    let is_twin = |other: &Members| text(other, "RouteKey") == key && other.get("RouteId") != route.get("RouteId");
    if under(records, ROUTE, api).iter().any(|other| is_twin(&other.members)) {
        return Err(refused(Aws, "ConflictException", format!("Route with key {key} already exists for this API")));
    }
    Ok(())
}

fn mappings(records: &Records<'_>, status: u32, given: &Value) -> Result<Vec<GatewayMapping>, AwsError> {
    let each = |(key, value): (&String, &Value)| {
        let (action, target) = key.split_once(':').unwrap_or_default();
        let (place, name) = target.split_once('.').unwrap_or((target, ""));
        let is_known = match (action, place, status) {
            ("append" | "overwrite" | "remove", "header", _)
            | ("append" | "overwrite" | "remove", "querystring", 0) => !name.is_empty(),
            ("overwrite", "path", 0) | ("overwrite", "statuscode", 1..) => true,
            _ => false,
        };
        if !is_known {
            return Err(invalid(Aws, format!("Invalid mapping expression specified: {key:.256}")));
        }
        let value = if action == "remove" { String::new() } else { resources::text(value) };
        let whole = value.strip_prefix('$').filter(|name| !name.starts_with('{')).map(|name| format!("${{{name}}}"));
        backends::mapping(records, status, [action, place, name], &whole.unwrap_or(value))
    };
    entries(given).map(each).collect()
}

fn vpc_link(records: &Records<'_>, integration: &Members) -> Result<Members, AwsError> {
    find(records, LINK, json!({ "VpcLinkId": text(integration, "ConnectionId") }))
        .map_err(|error| invalid(error.origin, error.message))
}

/// The link to a listener or to a service of Cloud Map.
fn private_link(records: &Records<'_>, integration: &Members) -> GatewayLink {
    let uri = text(integration, "IntegrationUri");
    let mut link = GatewayLink {
        listener: format!("{uri:.512}"),
        method: backends::forwarded_method(text(integration, "IntegrationMethod")),
        is_registry: !uri.contains(":listener/"),
        ..GatewayLink::default()
    };
    if link.is_registry
        && let Ok(fields) = vpc_link(records, integration)
    {
        link.security_groups = items(field(&fields, "SecurityGroupIds")).iter().map(resources::text).collect();
    }
    link
}

/// The link to the load balancer that a URL names. The URL's mappings come before the integration's own.
fn public_link(
    records: &Records<'_>,
    integration: &Members,
    mappings: &mut Vec<GatewayMapping>,
) -> Result<GatewayLink, AwsError> {
    let url = backends::Url::read(text(integration, "IntegrationUri"))?;
    let balancer = url.balancer(records)?;
    let parts: Vec<String> =
        url.path.split("${").map(|part| part.replace('{', "${request.path.").replace("+}", "}")).collect();
    let mut all = vec![backends::mapping(records, 0, ["overwrite", "path", ""], &parts.join("${"))?];
    all.extend(url.mappings(records)?);
    all.append(mappings);
    *mappings = all;
    Ok(url.link(&balancer, text(integration, "IntegrationMethod")))
}

/// The parts of a route that its integration determines.
fn compile_integration(records: &Records<'_>, own: &Members) -> Result<GatewayRoute, AwsError> {
    let is_private = text(own, "ConnectionType") == "VPC_LINK";
    let is_upgraded = is_upgraded(records.state);
    // The parameters of such an integration are those of the service's operation, and aren't mappings.
    unsupported::when(
        is_upgraded && has(own, "IntegrationSubtype"),
        "Drydock has no integrations with other services than Lambda.",
    )?;
    let (uri, format, mut all) = (
        text(own, "IntegrationUri"),
        text(own, "PayloadFormatVersion"),
        mappings(records, 0, field(own, "RequestParameters"))?,
    );
    refuse_any(&[(!matches!(format, "1.0" | "2.0"), Aws, "PayloadFormatVersion must be 1.0 or 2.0.")])?;
    let backend = match text(own, "IntegrationType") {
        "AWS_PROXY" if !has(own, "IntegrationSubtype") && all.is_empty() => {
            Backend::Function(backends::function(uri, format == "1.0")?)
        }
        "AWS_PROXY" => {
            return Err(unsupported::because(
                "Drydock has no integrations with other services than Lambda, and no request mappings for functions. Let a function do that work.",
            ));
        }
        "HTTP_PROXY"
            if is_private && (uri.contains(":listener/") || (is_upgraded && uri.contains(":servicediscovery:"))) =>
        {
            Backend::Link(private_link(records, own))
        }
        "HTTP_PROXY" if is_upgraded && is_private => {
            return Err(invalid(
                Aws,
                "For VpcLink VPC_LINK, integration uri should be a valid ELB listener ARN or a valid Cloud Map service ARN.",
            ));
        }
        "HTTP_PROXY" if is_upgraded => Backend::Link(public_link(records, own, &mut all)?),
        _ if is_upgraded => {
            return Err(invalid(Aws, "An HTTP API can only have proxy integrations (AWS_PROXY, HTTP_PROXY)."));
        }
        _ => {
            return Err(invalid(
                Gap,
                "Drydock supports AWS_PROXY to a function, and HTTP_PROXY by a VPC link to a load balancer's listener. Put other backends behind a load balancer.",
            ));
        }
    };
    for (status, given) in entries(field(own, "ResponseParameters")) {
        let status = status.parse().ok().filter(|status| (200..600).contains(status));
        all.extend(mappings(
            records,
            status.ok_or_else(|| invalid(Aws, "The keys of ResponseParameters must be statuses from 200 to 599."))?,
            given,
        )?);
    }
    refuse_any(&[(all.len() > 50, Aws, "An integration can have at most 50 mappings.")])?;
    let timeout_ms = backends::timeout_ms(field(own, "TimeoutInMillis"), 30_000)?;
    Ok(GatewayRoute { backend: Some(backend), timeout_ms, mappings: all, ..GatewayRoute::default() })
}

pub(super) fn check_integration(records: &Records<'_>, own: &mut Members) -> Result<(), AwsError> {
    if let Some(Value::Object(statuses)) = own.get_mut("ResponseParameters") {
        statuses.retain(|_, given| *given != json!({}));
    }
    unsupported::tolerate(records, compile_integration(records, own))?;
    // An unsupported feature ends the compilation before this check.
    backends::timeout_ms(field(own, "TimeoutInMillis"), 30_000)?;
    match text(own, "IntegrationType") {
        "HTTP_PROXY" if text(own, "ConnectionType") == "VPC_LINK" => drop(vpc_link(records, own)?),
        "AWS_PROXY" if !has(own, "IntegrationSubtype") => {
            drop(own.insert("IntegrationMethod".to_owned(), "POST".into()))
        }
        _ => {}
    }
    Ok(())
}

pub(super) fn check_integration_is_unused(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    if under(records, ROUTE, text(given, "ApiId"))
        .iter()
        .any(|route| integration_id(&route.members) == text(given, "IntegrationId"))
    {
        return Err(refused(
            Aws,
            "ConflictException",
            "Cannot delete Integration because it is referenced by a route.",
        ));
    }
    Ok(())
}

pub(super) fn check_stage(records: &Records<'_>, stage: &mut Members) -> Result<(), AwsError> {
    if text(stage, "StageName") != DEFAULT {
        check_stage_name(text(stage, "StageName"))?;
    }
    if has(stage, "DeploymentId") {
        find(records, DEPLOYMENT, stage.clone().into()).map_err(|error| invalid(error.origin, error.message))?;
    }
    Ok(())
}

/// An empty entry removes the settings.
pub(super) fn drop_route_settings(_: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let key = given.remove("RouteKey").map(|key| resources::text(&key)).unwrap_or_default();
    given.insert("RouteSettings".to_owned(), json!({ key: "" }));
    Ok(())
}

pub(super) fn check_new_deployment(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    records.named(records.kind(API), given)?;
    if has(given, "StageName") {
        records.named(records.kind(STAGE), given)?;
    }
    let sentence = "Unable to deploy API because no valid routes exist in this API";
    refuse_any(&[(routes(records, text(given, "ApiId")).is_empty(), Aws, sentence)])?;
    publishing::check_room(records, DEPLOYMENT, text(given, "ApiId"), ROUTES_MAX)
}

pub(super) fn check_deployment_is_unused(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let stages = under(records, STAGE, text(given, "ApiId"));
    let is_used = stages.iter().any(|stage| stage.members.get("DeploymentId") == given.get("DeploymentId"));
    refuse_any(&[(is_used, Aws, "Active stages pointing to this deployment must be moved or deleted")])
}

/// The API's routes as they are now.
fn routes(records: &Records<'_>, api: &str) -> Vec<GatewayRoute> {
    let integrations = under(records, INTEGRATION, api);
    let by_id: BTreeMap<&str, &Members> =
        integrations.iter().map(|own| (text(&own.members, "IntegrationId"), &own.members)).collect();
    let compile = |route: &Members| {
        let (method, path) = method_and_path(text(route, "RouteKey")).ok()?;
        let integration = by_id.get(integration_id(route))?;
        let mut own = unsupported::settle(records, compile_integration(records, integration)).ok()?;
        let has_url =
            text(integration, "IntegrationType") == "HTTP_PROXY" && text(integration, "ConnectionType") != "VPC_LINK";
        if let Some(mapping) = own.mappings.first_mut().filter(|_| has_url && path.is_empty()) {
            // The route `$default` appends the request's path to the URL.
            mapping.value = format!("{}${{request.path}}", mapping.value.trim_end_matches('/'));
        }
        // A route whose authorizer no longer fits is closed. If it were dropped, a less specific route would get its requests.
        let own = authorizers::protect(records, route, own)
            .unwrap_or_else(|error| GatewayRoute { unsupported: error.message, ..GatewayRoute::default() });
        Some(GatewayRoute {
            method: method.to_owned(),
            path: path.to_owned(),
            resource_id: text(route, "RouteKey").to_owned(),
            ..own
        })
    };
    under(records, ROUTE, api).iter().filter_map(|route| compile(&route.members)).collect()
}

fn compile(records: &Records<'_>, id: &str) -> Option<Gateway> {
    let api = find(records, API, json!({ "ApiId": id })).ok()?;
    let stage = |own: &Members| {
        let mut routes = match field(own, "AutoDeploy") == true {
            true => routes(records, id),
            false => publishing::frozen(records, id, text(own, "DeploymentId")).routes,
        };
        for route in &mut routes {
            let settings = [&field(own, "RouteSettings")[&route.resource_id], field(own, "DefaultRouteSettings")];
            route.throttle = settings
                .iter()
                .find_map(|one| backends::throttle(&one["ThrottlingRateLimit"], &one["ThrottlingBurstLimit"]));
        }
        GatewayStage {
            authorizer_generation: field(own, "AuthorizersResetAt").as_u64().unwrap_or(0),
            ..publishing::stage(text(own, "StageName"), field(own, "StageVariables"), routes)
        }
    };
    let given = field(&api, "CorsConfiguration");
    let [origins, methods, headers, exposed_headers] =
        ["AllowOrigins", "AllowMethods", "AllowHeaders", "ExposeHeaders"]
            .map(|name| items(&given[name]).iter().map(resources::text).collect());
    let max_age_seconds = given["MaxAge"].as_u64().and_then(|seconds| seconds.try_into().ok()).unwrap_or(0);
    let cors = GatewayCors {
        origins,
        methods,
        headers,
        exposed_headers,
        allows_credentials: given["AllowCredentials"] == true,
        max_age_seconds,
    };
    let stages = under(records, STAGE, id).iter().map(|own| stage(&own.members)).collect();
    Some(Gateway {
        stages,
        needs_domain: field(&api, "DisableExecuteApiEndpoint") == true,
        cors: has(&api, "CorsConfiguration").then_some(cors),
        ..publishing::gateway(records, id)?
    })
}

/// Follows any change of an API or of one of its parts.
pub(super) fn changed(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    let gateway = compile(&Records::new(&TABLE, apply.state, apply.scope), api_in(&changed.name));
    publishing::store(apply, gateway);
}

pub(super) fn deployed(apply: &mut Apply<'_>, changed: &Changed, response: &mut Members) {
    let routes = routes(&Records::new(&TABLE, apply.state, apply.scope), api_in(&changed.name));
    publishing::freeze(apply, &changed.name, &ApiSnapshot { routes, policy: String::new() });
    if changed.before.is_none() && has(response, "StageName") {
        let request = table::rows::some(response, &["ApiId", "StageName", "DeploymentId"]);
        // The stage was checked with the request.
        drop(write_by_name(apply, TABLE.name, "UpdateStage", &Value::from(request).to_string()));
    }
}

pub(super) fn api_changed(apply: &mut Apply<'_>, change: &Changed, response: &mut Members) {
    let id = api_in(&change.name);
    let is_api = change.name.starts_with(&TABLE.prefix(TABLE.kind(API)));
    if apply.state.document::<RecordedResource>(apply.scope, &change.name).is_none() {
        if is_api {
            publishing::close(apply, id);
        }
        return;
    }
    if change.before.is_none() {
        let url = publishing::open(apply, GatewayKind::Http, id);
        response.insert("ApiEndpoint".to_owned(), url.as_str().into());
        // The API has just been stored, so this can't be refused.
        drop(table::write(
            apply,
            &TABLE,
            &Operation::new("", Does::Change, API, "{}"),
            set(json!({ "ApiId": id, "ApiEndpoint": url })),
        ));
        if has(response, "Target") {
            drop(create_quickly(apply, id, response));
        }
    }
    changed(apply, change, response);
}

/// The integration for an API's `Target`, which is a function or a URL.
fn quick_integration(target: &str) -> Members {
    let is_url = target.contains("://") && backends::function(target, false).is_err();
    let (kind, method, format) = if is_url { ("HTTP_PROXY", "ANY", "1.0") } else { ("AWS_PROXY", "POST", "2.0") };
    set(json!({
        "IntegrationType": kind, "IntegrationMethod": method, "IntegrationUri": target, "PayloadFormatVersion": format,
        "TimeoutInMillis": 30_000,
    }))
}

/// Creates the integration, the route and the stage of an API with a `Target`, whose fields have been checked.
fn create_quickly(apply: &mut Apply<'_>, id: &str, api: &Members) -> Result<(), AwsError> {
    let mut create = |operation: &str, mut request: Value| {
        (request["ApiId"], request["ApiGatewayManaged"]) = (id.into(), true.into());
        write_admitted(apply, TABLE.name, operation, &request.to_string())
    };
    let integration = quick_integration(text(api, "Target")).into();
    let target = format!("integrations/{}", text(&create("CreateIntegration", integration)?, "IntegrationId"));
    create(
        "CreateRoute",
        json!({ "RouteKey": api.get("RouteKey").cloned().unwrap_or(json!(DEFAULT)), "Target": target }),
    )?;
    create("CreateStage", json!({ "StageName": DEFAULT, "AutoDeploy": true })).map(drop)
}
