//! API Gateway. Tables hold the resources of HTTP APIs and REST APIs. A deployment freezes an API's routes, and every write that concerns
//! a stage compiles the API to the document that edges serve. Requests to an API never enter the log.

mod authorization;
mod authorizers;
mod backends;
mod domains;
mod http;
mod importing;
mod openapi;
mod patches;
mod policies;
mod publishing;
mod resource_types;
mod rest;
mod stored;
mod tagged;
mod unsupported;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::Origin::{self, Aws};
use drydock_kit::table::rows::{set, text};
use drydock_kit::table::{Does, Members, Operation, Record, Records};
use drydock_kit::{
    AwsError, DocumentKind, Integration, Query, SCHEMA_KEPT_DATA, SCHEMA_STRICTER, Service, State, gateways, refused,
};
use drydock_state::query::component::{Category, Component};
use serde_json::{Value, json};

const INVALID: &str = "BadRequestException";
const MISSING: &str = "NotFoundException";
/// The refusal in entries before [`SCHEMA_KEPT_DATA`].
const NO_AUTHORIZERS: &str = "Drydock has no authorizers and doesn't verify signatures, and it never leaves a protected route open. Use the \
                              authorization type NONE, and check callers in the function or the service.";

/// Both of API Gateway's APIs.
pub static SERVICE: Service = Service {
    tables: &[&rest::TABLE, &http::TABLE],
    kinds: &[DocumentKind::of::<proto::state::ApiSnapshot>()],
    integration: Some(&Apis),
    restrictions: &[
        &policies::GRAMMAR,
        &rest::resources::SIBLINGS,
        &rest::restrictions::NEW_API,
        &rest::restrictions::METHODS,
        &rest::restrictions::TEMPLATES,
        &rest::restrictions::NEW_LINK,
        &rest::patch_rules::PATCHES,
        &http::restrictions::VARIABLES,
    ],
    resource_types: &[resource_types::TYPES, resource_types::parts::TYPES, resource_types::domains::TYPES],
    stored: stored::KINDS,
    taggable: tagged::TAGGABLE,
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_STRICTER)
};

struct Apis;

impl Integration for Apis {
    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        if category != Category::Function {
            return Vec::new();
        }
        let kinds = [(&http::TABLE, "HTTP API", "ApiId", "Name"), (&rest::TABLE, "REST API", "restApiId", "name")];
        let of_kind = |(table, kind, id, name)| {
            let records = Records::new(table, query.state, query.scope);
            records.all(records.kind(publishing::API)).into_iter().filter_map(move |api| {
                let gateway = publishing::gateway(&records, text(&api.members, id))?;
                let urls = gateway
                    .stages
                    .iter()
                    .map(|stage| format!("{}/{}", gateways::url(&gateway), stage.name.replace("$default", "")));
                let routes = || drydock_state::balancing::gateways::routes(&gateway);
                let authorizers =
                    routes().filter_map(|route| Some(route.authorizer.as_ref()?.function.as_ref()?.arn.clone()));
                let stages = records.names_under(records.kind(publishing::STAGE), &gateway.id);
                let mut settings = stages.iter().filter_map(|name| records.get(name)).flat_map(|stage| stage.members);
                let wants_logs = settings.any(|(name, _)| name.eq_ignore_ascii_case("AccessLogSettings"));
                let logs = if wants_logs { "None. The settings for access logs are only stored." } else { "" };
                Some(Component {
                    kind,
                    name: text(&api.members, name).to_owned(),
                    status: if gateway.stages.is_empty() { "not deployed" } else { "active" }.to_owned(),
                    summary: match gateway.stages.iter().flat_map(|stage| &stage.routes).count() {
                        1 => "1 route".to_owned(),
                        count => format!("{count} routes"),
                    },
                    facts: vec![
                        ("Id", gateway.id.clone()),
                        ("URL", urls.collect::<Vec<_>>().join(", ")),
                        ("Logs", logs.to_owned()),
                    ],
                    sends_to: routes().filter_map(backends::receiver).chain(authorizers).collect(),
                    arn: gateway.arn,
                    ..Component::default()
                })
            })
        };
        kinds.into_iter().flat_map(of_kind).chain(domains::components(query)).collect()
    }
}

/// Whether the log has the schema with authorizers and stored-only settings. Earlier entries must meet the refusals of their release.
fn is_upgraded(state: &State) -> bool {
    state.schema() >= SCHEMA_KEPT_DATA
}

/// A write that entries before [`SCHEMA_KEPT_DATA`] don't have.
const fn after_upgrade(name: &'static str, does: Does, kind: &'static str, answer: &'static str) -> Operation {
    Operation::added(name, does, kind, answer).since(SCHEMA_KEPT_DATA, None)
}

fn invalid(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, INVALID, message)
}

/// Refuses with the sentence of the first condition that is true.
fn refuse_any(conditions: &[(bool, Origin, &str)]) -> Result<(), AwsError> {
    conditions
        .iter()
        .find(|(is_wrong, ..)| *is_wrong)
        .map_or(Ok(()), |(_, origin, sentence)| Err(invalid(origin.clone(), *sentence)))
}

/// A field, or `null`.
fn field<'a>(members: &'a Members, name: &str) -> &'a Value {
    members.get(name).unwrap_or(&Value::Null)
}

/// Whether a field has a value that isn't empty.
fn has(members: &Members, name: &str) -> bool {
    ![Value::Null, json!(""), json!({}), json!([])].contains(field(members, name))
}

/// The resources of a kind whose key starts with this id.
fn under(records: &Records<'_>, kind: &str, id: &str) -> Vec<Record> {
    records.names_under(records.kind(kind), id).iter().filter_map(|name| records.get(name)).collect()
}

/// The fields of the resource with this key.
fn find(records: &Records<'_>, kind: &str, key: Value) -> Result<Members, AwsError> {
    Ok(records.named(records.kind(kind), &set(key))?.1.members)
}

fn check_stage_name(name: &str) -> Result<(), AwsError> {
    let is_word = (1..=128).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    refuse_any(&[(!is_word, Aws, "Stage name only allows a-zA-Z0-9_-")])
}
