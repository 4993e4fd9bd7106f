//! Service registries: a service may name a service of Cloud Map. `drydock-discovery` tests what follows from that.

use drydock_state::Command;
use drydock_world::elb::{create, start, with_instance};
use drydock_world::{World, ask};
use serde_json::{Value, json};

/// A service of Cloud Map with records of this type: its ARN.
fn registry(world: &mut World, name: &str, record: &str) -> Value {
    let operation =
        ask(world, "servicediscovery:CreatePrivateDnsNamespace", &json!({ "Name": name, "Vpc": "vpc-1" })).unwrap();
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

#[test]
fn a_simulated_task_behind_an_api_responds_as_its_labels_say() {
    let mut world = with_instance(crate::world());
    let arn = registry(&mut world, "shop", "SRV");
    let labels = json!({
        "drydock.sim/http-status": "418", "drydock.sim/http-delay-ms": "20-90", "drydock.sim/http-body": "tea",
    });
    let containers = json!([
        { "name": "metrics", "image": "web", "memory": 64, "portMappings": [{ "containerPort": 9090 }] },
        { "name": "app", "image": "web", "memory": 64, "portMappings": [{ "containerPort": 80 }], "dockerLabels": labels },
    ]);
    let definition = json!({ "family": "pot", "networkMode": "awsvpc", "containerDefinitions": containers });
    ask(&mut world, "ecs:RegisterTaskDefinition", &definition).unwrap();
    let service = json!({ "taskDefinition": "pot", "serviceRegistries": [{ "registryArn": arn, "port": 80 }] });
    create(&mut world, "web", service).unwrap();
    start(&mut world, "web");

    let mut call =
        |operation: &str, request: Value| ask(&mut world, &format!("apigatewayv2:{operation}"), &request).unwrap();
    let link = call("CreateVpcLink", json!({ "Name": "link", "SubnetIds": [] }));
    let api = call("CreateApi", json!({ "Name": "shop", "ProtocolType": "HTTP" }));
    let integration = json!({
        "ApiId": api["ApiId"], "IntegrationType": "HTTP_PROXY", "IntegrationMethod": "ANY", "IntegrationUri": arn,
        "ConnectionType": "VPC_LINK", "ConnectionId": link["VpcLinkId"], "PayloadFormatVersion": "1.0",
    });
    let integration = call("CreateIntegration", integration);
    let target = format!("integrations/{}", integration["IntegrationId"].as_str().unwrap());
    call("CreateRoute", json!({ "ApiId": api["ApiId"], "RouteKey": "$default", "Target": target }));
    call("CreateStage", json!({ "ApiId": api["ApiId"], "StageName": "$default", "AutoDeploy": true }));

    let groups = drydock_discovery::api_targets::groups(&world.state);
    assert_eq!(groups[arn.as_str().unwrap()].targets[0].address, "simulated:418:20:tea");
}
