//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod instances;
mod proxy_logs;
mod recordings;
mod service_connect;
mod tasks;
mod traffic_shifts;
mod zones;

use drydock_discovery::directory::changes;
use drydock_resolver::{Client, Directory, Ending, Name};
use drydock_state::State;
use drydock_world::{World, text};
use serde_json::{Value, json};

drydock_world::calls_of!("servicediscovery", pub(crate));

fn world() -> World {
    world_at(drydock_state::command::SCHEMA)
}

/// A world whose log has never had an entry of a later schema.
fn world_at(schema: u32) -> World {
    drydock_world::elb::with_instance(
        World::with(&[&drydock_discovery::SERVICE, &drydock_elb::SERVICE]).at_schema(schema),
    )
}

/// Creates a private namespace, and returns its id.
fn namespace(world: &mut World, name: &str, vpc: &str) -> String {
    let operation = done(world, "CreatePrivateDnsNamespace", json!({ "Name": name, "Vpc": vpc }));
    text(&done(world, "GetOperation", operation), "/Operation/Targets/NAMESPACE")
}

/// Creates a service with custom health and records of these types, and returns its ARN.
fn service(world: &mut World, namespace: &str, name: &str, types: &[&str]) -> String {
    let records: Value = types.iter().map(|kind| json!({ "Type": kind, "TTL": 10 })).collect();
    let request = json!({
        "Name": name, "NamespaceId": namespace, "DnsConfig": { "DnsRecords": records }, "HealthCheckCustomConfig": {},
    });
    text(&done(world, "CreateService", request), "/Service/Arn")
}

fn directory(world: &World) -> Directory {
    let mut directory = Directory::default();
    directory.update(changes(&State::default(), &world.state));
    directory
}

/// The values of the records that a client gets, followed by the ending unless records were found.
fn resolve_as(world: &World, client: &Client, name: &str, kind: &str, seed: usize) -> Vec<String> {
    let found = directory(world).resolve(client, &Name::from_ascii(name).unwrap(), kind.parse().unwrap(), seed);
    let ending = match found.ending {
        Ending::Found => None,
        Ending::NoRecords(_) => Some("no records"),
        Ending::NoName(_) => Some("no name"),
        Ending::Elsewhere(_) => Some("elsewhere"),
        Ending::Broken => Some("broken"),
    };
    found.records.iter().map(|record| record.data.to_string()).chain(ending.map(str::to_owned)).collect()
}

fn resolve(world: &World, name: &str, kind: &str) -> Vec<String> {
    resolve_as(world, &Client::default(), name, kind, 0)
}
