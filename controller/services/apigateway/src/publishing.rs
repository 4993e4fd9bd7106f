//! Deployments, and the gateway document that follows from an API's stages.

use std::collections::BTreeMap;

use drydock_kit::proto::state::RecordedResource;
use drydock_kit::resources::{entries, text};
use drydock_kit::table::Records;
use drydock_kit::{Apply, AwsError, Document, Scope, gateways, refused};
use drydock_model::arn::partition;
use drydock_proto::edge::gateway_route::Backend;
use drydock_proto::edge::{Gateway, GatewayKind, GatewayRoute, GatewayStage};
use serde_json::Value;

use crate::proto::state::ApiSnapshot;

/// The names of the kinds that both tables have.
pub(crate) const API: &str = "API";
pub(crate) const STAGE: &str = "stage";
pub(crate) const DEPLOYMENT: &str = "deployment";
/// Routes, resources, methods or integrations of an API, and its stages. More are refused.
pub(crate) const ROUTES_MAX: usize = 300;
pub(crate) const STAGES_MAX: usize = 10;
/// Bytes of all gateways of a cluster. Beyond that, APIs get no further routes, stages or deployments, so that the edges' table has room.
const GATEWAY_BYTES_MAX: usize = 32 * 1_024 * 1_024;

impl Document for ApiSnapshot {
    const KIND: &'static str = "apigateway:snapshot";
}

fn arn(scope: &Scope, id: &str) -> String {
    format!("arn:{}:execute-api:{}:{}:{id}", partition(&scope.region), scope.region, scope.account)
}

pub(crate) fn gateway(records: &Records<'_>, id: &str) -> Option<Gateway> {
    records.state.document(records.scope, &arn(records.scope, id))
}

/// The API's id in the name of any resource that belongs to the API.
pub(crate) fn api_in(name: &str) -> &str {
    name.splitn(3, '/').nth(2).and_then(|key| key.split('\0').next()).unwrap_or_default()
}

/// Refuses a new resource of a kind if the API has `max` already, or if the cluster's gateways are full.
pub(crate) fn check_room(records: &Records<'_>, kind: &str, api: &str, max: usize) -> Result<(), AwsError> {
    let (state, limit) = (records.state, records.service.limit);
    if records.names_under(records.kind(kind), api).len() >= max {
        return Err(refused(limit, format!("An API can have at most {max} resources of this type: {kind}.")));
    }
    let sizes: Vec<usize> = state.scopes().flat_map(|scope| state.document_sizes::<Gateway>(scope)).collect();
    let is_full = sizes.iter().sum::<usize>() > GATEWAY_BYTES_MAX
        || (kind == API && sizes.len() >= gateways::GATEWAYS_MAX as usize);
    if is_full { Err(refused(limit, "The cluster has too many APIs, or their stages are too large.")) } else { Ok(()) }
}

/// Gives a new API its address. Returns the URL.
pub(crate) fn open(apply: &mut Apply<'_>, kind: GatewayKind, id: &str) -> String {
    let Some(gateway) = gateways::new(apply, kind, &arn(apply.scope, id), id) else { return String::new() };
    apply.put_document(apply.scope, &gateway.arn, &gateway);
    gateways::url(&gateway)
}

/// Removes the gateway and the snapshots of a deleted API.
pub(crate) fn close(apply: &mut Apply<'_>, id: &str) {
    apply.remove_document::<Gateway>(apply.scope, &arn(apply.scope, id));
    for name in apply.state.names_of::<ApiSnapshot>(apply.scope, &format!("{id}/"), |_| true) {
        apply.remove_document::<ApiSnapshot>(apply.scope, &name);
    }
}

/// Stores the routes of a new deployment, or removes those of a deployment that is gone. `name` is the deployment's name in the state.
pub(crate) fn freeze(apply: &mut Apply<'_>, name: &str, routes: Vec<GatewayRoute>) {
    let key = name.splitn(3, '/').nth(2).unwrap_or_default().replace('\0', "/");
    match (
        apply.state.document::<RecordedResource>(apply.scope, name),
        apply.state.document::<ApiSnapshot>(apply.scope, &key),
    ) {
        (Some(_), None) => apply.put_document(apply.scope, &key, &ApiSnapshot { routes }),
        (None, _) => apply.remove_document::<ApiSnapshot>(apply.scope, &key),
        (Some(_), Some(_)) => {}
    }
}

pub(crate) fn frozen(records: &Records<'_>, api: &str, deployment: &str) -> Vec<GatewayRoute> {
    records.state.document::<ApiSnapshot>(records.scope, &format!("{api}/{deployment}")).unwrap_or_default().routes
}

/// A stage whose variables have taken their places in the ARNs of functions.
pub(crate) fn stage(name: &str, variables: &Value, mut routes: Vec<GatewayRoute>) -> GatewayStage {
    let variables: BTreeMap<String, String> =
        entries(variables).map(|(name, value)| (name.clone(), text(value))).collect();
    for route in &mut routes {
        if let Some(Backend::Function(function)) = &mut route.backend {
            let mut parts = function.arn.split("${stageVariables.");
            let start = parts.next().unwrap_or_default().to_owned();
            function.arn = parts.filter_map(|part| part.split_once('}')).fold(start, |arn, (name, rest)| {
                format!("{arn}{:.256}{rest}", variables.get(name).map_or("", String::as_str))
            });
        }
    }
    GatewayStage { name: name.to_owned(), variables, routes, ..GatewayStage::default() }
}

/// Stores a gateway, unless it is unchanged.
pub(crate) fn store(apply: &mut Apply<'_>, gateway: Option<Gateway>) {
    if let Some(gateway) = gateway.filter(|new| apply.state.document(apply.scope, &new.arn).as_ref() != Some(new)) {
        apply.put_document(apply.scope, &gateway.arn, &gateway);
    }
}
