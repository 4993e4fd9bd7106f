//! The name that the operator gives to the service `jobs` in Cloud Map, since the tenth edition of the nights.

use drydock_kit::proto::recorded::{Answer, ReadResourceRequest, WriteResourceRequest};
use drydock_proto::{Operation as _, ecs};
use drydock_state::command::{Call, SCHEMA_CALLS};
use drydock_state::{Command, State};
use prost::Message as _;
use serde_json::{Value, json};

use crate::rehearsal::scope;

/// The service of ECS, and that of Cloud Map.
pub(crate) const SERVICE: &str = "jobs";
pub(crate) const NAMESPACE: &str = "night.internal";
/// In seconds. It is shorter than the drain of the load balancer's targets, so it changes nothing about when tasks stop.
const TTL_S: u32 = 5;
const CLOUD_MAP: &str = "servicediscovery";

/// The next thing that is missing. `None` if all is there, or if there can't be any names yet.
pub(crate) fn missing(state: &State) -> Option<Command> {
    let mut services = state.all_services().filter(|_| state.schema() >= SCHEMA_CALLS);
    services.find(|row| *row.name == *SERVICE && row.document.service_registries.is_empty())?;
    let Some(namespace) = first(state, "ListNamespaces", "/Namespaces/0/Id") else {
        return Some(call("CreatePrivateDnsNamespace", &json!({ "Name": NAMESPACE, "Vpc": "vpc-1" })));
    };
    let Some(registry) = first(state, "ListServices", "/Services/0/Arn") else {
        let records = json!({ "DnsRecords": [{ "Type": "A", "TTL": TTL_S }] });
        return Some(call(
            "CreateService",
            &json!({ "Name": SERVICE, "NamespaceId": namespace, "DnsConfig": records }),
        ));
    };
    let items = vec![ecs::ServiceRegistry { registry_arn: Some(registry), ..Default::default() }];
    Some(Command::UpdateService(Box::new(ecs::UpdateServiceRequest {
        service: Some(SERVICE.to_owned()),
        service_registries: Some(ecs::ServiceRegistryList { items }),
        ..Default::default()
    })))
}

/// A text in the response of a list.
fn first(state: &State, operation: &str, pointer: &str) -> Option<String> {
    let request = ReadResourceRequest { service: CLOUD_MAP.into(), operation: operation.into(), request: "{}".into() };
    let response = state.read(&scope(), state.now(), ReadResourceRequest::PATH, &request.encode_to_vec())?.ok()?;
    let response: Value = serde_json::from_str(&Answer::decode(response.as_slice()).ok()?.json).ok()?;
    Some(response.pointer(pointer)?.as_str()?.to_owned())
}

fn call(operation: &str, request: &Value) -> Command {
    let request =
        WriteResourceRequest { service: CLOUD_MAP.into(), operation: operation.into(), request: request.to_string() };
    Command::Call(Call { operation: WriteResourceRequest::PATH.to_owned(), request: request.encode_to_vec() })
}
