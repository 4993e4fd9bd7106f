//! The name that the operator gives to the service `jobs` in Cloud Map, since the tenth edition of the nights.

use drydock_proto::ecs;
use drydock_simulator::tables;
use drydock_state::{Command, State};
use serde_json::{Value, json};

/// The service of ECS, and that of Cloud Map.
pub(crate) const SERVICE: &str = "jobs";
pub(crate) const NAMESPACE: &str = "night.internal";
/// In seconds. It is shorter than the drain of the load balancer's targets, so it changes nothing about when tasks stop.
const TTL_S: u32 = 5;
const CLOUD_MAP: &str = "servicediscovery";

/// The next thing that is missing. `None` if all is there, or if there can't be any names yet.
pub(crate) fn missing(state: &State) -> Option<Command> {
    let mut services = state.all_services();
    services.find(|row| *row.name == *SERVICE && row.document.service_registries.is_empty())?;
    let Some(namespace) = find(state, "Namespaces", NAMESPACE, "Id") else {
        return Some(call("CreatePrivateDnsNamespace", &json!({ "Name": NAMESPACE, "Vpc": "vpc-1" })));
    };
    let Some(registry) = find(state, "Services", SERVICE, "Arn") else {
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

/// A field of the resource with this name. `list` is `Namespaces` or `Services`.
pub(crate) fn find(state: &State, list: &str, name: &str, field: &str) -> Option<String> {
    let response = tables::read(state, CLOUD_MAP, &format!("List{list}"), &json!({}))?;
    let resource = response[list].as_array()?.iter().find(|resource| resource["Name"] == name)?;
    Some(resource[field].as_str()?.to_owned())
}

fn call(operation: &str, request: &Value) -> Command {
    tables::write(CLOUD_MAP, operation, request)
}
