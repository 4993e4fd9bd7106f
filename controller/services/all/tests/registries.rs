//! Service registries: a service may name a service of Cloud Map. `drydock-discovery` tests what follows from that.

use drydock_state::Command;
use drydock_world::elb::{create, with_instance};
use drydock_world::{World, ask};
use serde_json::{Value, json};

/// A service of Cloud Map with records of this type: its ARN.
fn registry(world: &mut World, name: &str, record: &str) -> Value {
    let operation = ask(world, "servicediscovery:CreateHttpNamespace", &json!({ "Name": name })).unwrap();
    let operation = ask(world, "servicediscovery:GetOperation", &operation).unwrap();
    let service = json!({
        "Name": name, "NamespaceId": operation["Operation"]["Targets"]["NAMESPACE"],
        "DnsConfig": { "DnsRecords": [{ "Type": record, "TTL": 10 }] },
    });
    ask(world, "servicediscovery:CreateService", &service).unwrap()["Service"]["Arn"].take()
}

// rule: 2.3/deploys-registries
#[test]
fn another_registry_is_another_deployment() {
    let mut world = with_instance(crate::world());
    let [first, second] = ["a", "b"].map(|name| registry(&mut world, name, "A"));
    create(&mut world, "web", json!({ "serviceRegistries": [{ "registryArn": first }] })).unwrap();
    let mut update = |registries: Value| {
        let request = json!({ "service": "web", "serviceRegistries": registries });
        let before = world.state.service(world.service("web")).unwrap().primary_deployment;
        world.apply(Command::UpdateService(Box::new(serde_json::from_value(request).unwrap())));
        world.state.service(world.service("web")).unwrap().primary_deployment != before
    };
    assert!(!update(json!([{ "registryArn": first }])));
    assert!(update(json!([{ "registryArn": second }])));
    assert!(update(json!([])));
}

// rule: 2.3/deploys-service-connect
#[test]
fn service_connect_is_kept_where_its_namespace_and_ports_are_there() {
    let mut world = with_instance(crate::world());
    registry(&mut world, "shop", "A");
    let connect = |namespace: &str, services: Value| json!({ "serviceConnectConfiguration": { "enabled": true, "namespace": namespace, "services": services } });
    let refused = create(&mut world, "web", connect("other", json!([]))).unwrap_err();
    assert!(refused.contains("Failed to retrieve namespace for other"), "{refused}");
    let refused = create(&mut world, "web", connect("shop", json!([{ "portName": "none" }]))).unwrap_err();
    assert!(refused.contains("portName(none) does not refer"), "{refused}");
    create(&mut world, "web", json!({})).unwrap();
    let before = world.state.service(world.service("web")).unwrap().primary_deployment;
    let mut request = connect("shop", json!([]));
    request["service"] = json!("web");
    world.apply(Command::UpdateService(Box::new(serde_json::from_value(request).unwrap())));
    assert_ne!(world.state.service(world.service("web")).unwrap().primary_deployment, before);
}

#[test]
fn a_registry_must_be_there_and_fit() {
    let mut world = with_instance(crate::world());
    let [address, port] = ["A", "SRV"].map(|record| registry(&mut world, record, record));
    for (more, part) in [
        (json!([{ "registryArn": "arn:aws:servicediscovery:eu-west-1:1:service/srv-x" }]), "ServiceNotFound."),
        (json!([{ "registryArn": address }, { "registryArn": port }]), "at most 1"),
        (json!([{ "registryArn": address, "containerName": "app", "containerPort": 80 }]), "Remove the value"),
    ] {
        let refused = create(&mut world, "web", json!({ "serviceRegistries": more })).unwrap_err();
        assert!(refused.contains(part), "{more}: {refused}");
    }
    let bridge = json!({
        "taskDefinition": "old", "networkConfiguration": null, "serviceRegistries": [{ "registryArn": port }],
    });
    let refused = create(&mut world, "old", bridge).unwrap_err();
    assert!(refused.contains("'containerName' and 'containerPort' must be specified"), "{refused}");
    let named = json!([{ "registryArn": port, "containerName": "app", "containerPort": 80 }]);
    create(&mut world, "web", json!({ "serviceRegistries": named })).unwrap();
}
