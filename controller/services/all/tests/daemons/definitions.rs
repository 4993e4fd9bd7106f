//! Daemon task definitions.

use drydock_proto::ecs;
use serde_json::{Value, json};

use super::{Site, arn, creation, definition, listed};

fn describe(site: &mut Site, name: &str) -> Value {
    site.call("DescribeDaemonTaskDefinition", json!({ "daemonTaskDefinition": name }))["daemonTaskDefinition"].take()
}

#[test]
fn a_definition_is_echoed_for_terraform_and_converted_for_agents() {
    let mut site = Site::new();
    let mut container = json!({
        "name": "agent", "image": "agent", "healthCheck": { "command": ["CMD", "true"] },
        "linuxParameters": { "capabilities": { "add": ["BPF", "NET_ADMIN"] } },
    });
    let name = site.register(json!({ "containerDefinitions": [container], "pidMode": "shared", "ipcMode": "none" }));
    container["cpu"] = 0.into();
    container["essential"] = true.into();
    assert_eq!(describe(&mut site, &name)["containerDefinitions"], json!([container]));
    assert_eq!(site.call("ListTaskDefinitionFamilies", json!({}))["families"], json!(["web"]));

    site.create(json!({ "daemonTaskDefinitionArn": name }));
    let runnable = drydock_daemons::in_effect(&site.cloud.world.state, &site.cloud.world.scope).remove(0).definition;
    assert_eq!(runnable.pid_mode(), ecs::PidMode::Host);
    assert_eq!(runnable.ipc_mode, None);
    let converted = serde_json::to_value(&runnable.container_definitions[0]).unwrap();
    assert_eq!(converted["memory"], Value::Null);
    assert_eq!(converted["healthCheck"]["interval"], 30);
    assert_eq!(converted["linuxParameters"], container["linuxParameters"]);
}

#[test]
fn invalid_definitions_are_refused() {
    let mut site = Site::new();
    let logs = |driver: &str| json!({ "driver": driver });
    for (patch, message) in [
        (json!({ "family": "a b" }), "Family contains invalid characters."),
        (json!({ "containerDefinitions": [] }), "Container list cannot be empty."),
        (json!({ "containerDefinitions": [{ "name": "a" }] }), "Container.image should not"),
        (json!({ "memory": "32" }), "The 'memory' setting"),
        (json!({ "volumes": [{ "name": "a", "logDriverVolumeConfiguration": logs("awslogs") }] }), "The driver"),
        (
            json!({ "volumes": [{ "name": "a", "host": {}, "logDriverVolumeConfiguration": logs("json-file") }] }),
            "A volume",
        ),
    ] {
        site.refuses("RegisterDaemonTaskDefinition", definition(patch), &format!("ClientException: {message}"));
    }
}

#[test]
fn lists_are_filtered_sorted_and_paged() {
    let mut site = Site::new();
    for family in ["agent-x", "logs", "logs", "logs"] {
        site.register(json!({ "family": family }));
    }
    site.call("DeleteDaemonTaskDefinition", json!({ "daemonTaskDefinition": "logs:3" }));
    assert_eq!(describe(&mut site, "logs")["revision"], 2);
    for (request, expected) in [
        (json!({}), "agent:1 agent:2 agent-x:1 logs:1 logs:2"),
        (json!({ "sort": "DESC" }), "logs:2 logs:1 agent-x:1 agent:2 agent:1"),
        (json!({ "family": "agent" }), "agent:1 agent:2"),
        (json!({ "familyPrefix": "ag", "revision": "LAST_REGISTERED" }), "agent:2 agent-x:1"),
        (json!({ "status": "DELETE_IN_PROGRESS" }), "logs:3"),
    ] {
        let arns = listed(&mut site, "ListDaemonTaskDefinitions", request, "daemonTaskDefinitions", "/arn");
        assert_eq!(arns.join(" ").replace(&arn("daemon-task-definition/"), ""), expected);
    }
}

#[test]
fn a_deleted_definition_serves_its_daemon_and_then_disappears() {
    let mut site = Site::new();
    site.create(json!({}));
    let request = json!({ "daemonTaskDefinition": "agent:1" });
    site.refuses("DeleteDaemonTaskDefinition", json!({ "daemonTaskDefinition": "agent" }), "InvalidParameterException");
    site.call("DeleteDaemonTaskDefinition", request.clone());
    site.call("DeleteDaemonTaskDefinition", request.clone());
    site.refuses("CreateDaemon", creation(json!({ "daemonName": "second" })), "ClientException");
    site.serve(1);
    site.until("the service runs", |site| site.cloud.running("service:web") == 1);
    assert_eq!(describe(&mut site, "agent:1")["status"], "DELETE_IN_PROGRESS");

    site.update(json!({}));
    site.until("the definition is deleted", |site| describe(site, "agent:1")["status"] == "DELETED");
    assert_eq!(site.versions(), [2]);
    site.cloud.world.now += 3_600_000;
    site.pass(1);
    site.refuses("DescribeDaemonTaskDefinition", request, "ClientException: Daemon task definition not found.");
}
