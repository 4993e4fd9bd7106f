//! Gateways: routes follow services' connectors and clusters' associations, and nothing is left in the end.

use drydock_world::{World, done, elb, refused, text};
use serde_json::{Value, json};

use crate::agents::{service, settle};
use crate::express::{
    INVALID, ROLE, column, finish, leaks, load_balancers, open_ports, private_subnets, revision, site, traffic, with,
};

fn gateway_request(name: &str, options: Value) -> Value {
    json!({ "name": name, "infrastructureRoleArn": ROLE, "configuration": { "hostSharedAlb": options } })
}

fn add_gateway(world: &mut World, name: &str, options: Value) {
    done(world, "ecs:CreateGateway", gateway_request(name, options));
    done(world, "ecs:AssociateGatewayWithCluster", json!({ "gateway": name, "cluster": "default" }));
}

/// The gateway `front`, and the family `web` with the ports `http` and `rpc`.
fn gateway_site(options: Value) -> World {
    let mut world = site();
    add_gateway(&mut world, "front", options);
    let ports =
        json!([{ "name": "http", "containerPort": 80 }, { "name": "rpc", "containerPort": 90, "appProtocol": "grpc" }]);
    let containers = json!([{ "name": "app", "image": "app", "portMappings": ports }]);
    let definition = json!({ "family": "web", "networkMode": "awsvpc", "cpu": "256", "memory": "512", "containerDefinitions": containers });
    done(&mut world, "ecs:RegisterTaskDefinition", definition);
    world
}

fn creation(more: Value) -> Value {
    let request = json!({
        "serviceName": "web", "taskDefinition": "web", "desiredCount": 1, "launchType": "FARGATE",
        "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1"] } }, "gatewayConnectors": [{ "portName": "http" }],
    });
    with(request, more)
}

fn update_service(world: &mut World, fields: Value) {
    done(world, "ecs:UpdateService", with(fields, json!({ "service": "web" })));
}

fn update_gateway(world: &mut World, options: Value) -> Value {
    let response =
        done(world, "ecs:UpdateGateway", json!({ "gateway": "front", "configuration": { "hostSharedAlb": options } }));
    assert_eq!(response["status"], "UPDATE_IN_PROGRESS");
    world.run_timers();
    done(world, "ecs:DescribeGateway", json!({ "gateway": response["gatewayArn"] }))["gateway"].take()
}

fn route_statuses(world: &mut World, filters: Value) -> Value {
    column(&done(world, "ecs:ListGatewayRoutes", filters)["gatewayRoutes"], "/status")
}

/// The resources of the first route.
fn route(world: &mut World) -> Value {
    let arn = text(&done(world, "ecs:ListGatewayRoutes", json!({})), "/gatewayRoutes/0/gatewayRouteArn");
    done(world, "ecs:DescribeGatewayRoute", json!({ "gatewayRouteArn": arn }))["gatewayRoute"]["resources"]["hostSharedAlb"][0].take()
}

fn association_statuses(world: &mut World) -> Value {
    let listing = done(world, "ecs:ListGatewayClusterAssociations", json!({ "gateway": "front" }));
    column(&listing["gatewayClusterAssociations"], "/status")
}

#[track_caller]
fn assert_attribute(response: &Value, key: &str, value: &str) {
    assert!(
        response["Attributes"].as_array().unwrap().contains(&json!({ "Key": key, "Value": value })),
        "{key}: {response}"
    );
}

#[test]
fn a_connector_configures_its_route_and_a_repeated_creation_adds_nothing() {
    let world = &mut gateway_site(json!({}));
    assert!(load_balancers(world).is_empty());
    let check = json!({
        "healthCheckProtocol": "HTTPS", "healthCheckPort": 81, "healthCheckPath": "/up", "healthCheckTimeoutSeconds": 3,
        "healthCheckIntervalSeconds": 7, "healthyThresholdCount": 4, "unhealthyThresholdCount": 6, "matcher": { "httpCode": "204" },
    });
    let connectors =
        json!([{ "portName": "http", "healthCheck": check, "deregistrationDelay": { "timeoutSeconds": 9 } }]);
    for _ in 0..2 {
        done(world, "ecs:CreateService", creation(json!({ "gatewayConnectors": connectors })));
    }
    assert_eq!(
        route_statuses(world, json!({ "service": "web", "serviceContainerPortName": "http" })),
        json!(["ACTIVE"])
    );
    assert_eq!(route_statuses(world, json!({ "serviceContainerPortName": "rpc" })), json!([]));
    assert_eq!(service(world)["resourceManagementType"], "CUSTOMER");

    let revision = revision(world);
    assert_eq!(revision["gatewayConnectors"], connectors);
    assert_eq!(
        revision["networkConfiguration"]["awsvpcConfiguration"]["securityGroups"][0],
        world.state.default_group()
    );
    let connection = &revision["ecsManagedResources"]["gatewayConnections"][0];
    assert!(text(connection, "/serviceUrl").starts_with("https://web-"));
    let arn = &connection["resources"]["hostSharedAlb"][0]["targetGroupArn"];
    let group = elb::done(world, "DescribeTargetGroups", json!({ "TargetGroupArns": [arn] }))["TargetGroups"][0].take();
    let expected = json!({
        "HealthCheckProtocol": "HTTPS", "HealthCheckPort": "81", "HealthCheckPath": "/up", "HealthCheckTimeoutSeconds": 3,
        "HealthCheckIntervalSeconds": 7, "HealthyThresholdCount": 4, "UnhealthyThresholdCount": 6, "Matcher": { "HttpCode": "204" },
    });
    assert_eq!(with(group.clone(), expected), group);
    let attributes = elb::done(world, "DescribeTargetGroupAttributes", json!({ "TargetGroupArn": arn }));
    assert_attribute(&attributes, "deregistration_delay.timeout_seconds", "9");
    let route = route(world);
    assert_eq!(open_ports(world, &route["serviceSecurityGroupArn"]), [80, 81]);
}

#[test]
fn an_association_ends_with_its_last_route_and_then_the_gateway_can_go() {
    for (operation, request) in [
        ("ecs:UpdateService", json!({ "service": "web", "forceNewDeployment": true })),
        ("ecs:UpdateService", json!({ "service": "web", "gatewayConnectors": [] })),
        ("ecs:DeleteService", json!({ "service": "web", "force": true })),
    ] {
        let world = &mut gateway_site(json!({}));
        done(world, "ecs:CreateService", creation(json!({})));
        done(world, "ecs:DisassociateGatewayFromCluster", json!({ "gateway": "front", "cluster": "default" }));
        update_service(world, json!({ "desiredCount": 2 }));
        finish(world);
        assert_eq!(route_statuses(world, json!({})), json!(["ACTIVE"]));

        done(world, operation, request);
        world.run_timers();
        assert_eq!(route_statuses(world, json!({})), json!(["DELETE_IN_PROGRESS"]));
        assert_eq!(association_statuses(world), json!(["DISASSOCIATING"]));
        finish(world);
        assert_eq!(association_statuses(world), json!([]));

        refused(world, "ecs:DeleteGateway", json!({ "gateway": "front" }), INVALID);
        done(world, "ecs:UpdateGateway", json!({ "gateway": "front", "deletionProtection": false }));
        assert_eq!(done(world, "ecs:DeleteGateway", json!({ "gateway": "front" }))["status"], "DELETED");
        for operation in ["ecs:DescribeGateway", "ecs:UpdateGateway", "ecs:DeleteGateway"] {
            refused(world, operation, json!({ "gateway": "front" }), "AccessDeniedException: You are not authorized");
        }
        assert_eq!(leaks(world, &site().state), [""; 0]);
    }
}

#[test]
fn a_connector_applies_to_the_gateways_that_its_filter_admits() {
    let world = &mut gateway_site(json!({}));
    add_gateway(world, "inner", json!({ "scheme": "internal" }));
    done(world, "ecs:CreateService", creation(json!({})));
    let access_types =
        |world: &mut World| column(&revision(world)["ecsManagedResources"]["gatewayConnections"], "/accessType");
    assert_eq!(access_types(world), json!(["PUBLIC", "PRIVATE"]));
    update_service(
        world,
        json!({ "gatewayConnectors": [{ "portName": "rpc", "filters": { "accessTypes": ["PRIVATE"] } }] }),
    );
    finish(world);
    assert_eq!(access_types(world), json!(["PRIVATE"]));
    assert_eq!(column(&json!(load_balancers(world)), "/Scheme"), json!(["internal"]));
    let groups = elb::done(world, "DescribeTargetGroups", json!({}));
    assert_eq!(column(&groups["TargetGroups"], "/ProtocolVersion"), json!(["GRPC", "GRPC"]));
}

#[test]
fn the_rollback_of_a_rolling_deployment_restores_the_health_check() {
    let world = &mut gateway_site(json!({}));
    done(world, "ecs:CreateService", creation(json!({})));
    finish(world);
    let rule = route(world)["listenerRuleArn"].take();
    update_service(
        world,
        json!({ "gatewayConnectors": [{ "portName": "http", "healthCheck": { "healthCheckPath": "/new" } }] }),
    );
    assert_eq!(traffic(world, &rule), ["/new 100"]);
    let deployment = service(world)["currentServiceDeployment"].take();
    done(world, "ecs:StopServiceDeployment", json!({ "serviceDeploymentArn": deployment, "stopType": "ROLLBACK" }));
    finish(world);
    assert_eq!(traffic(world, &rule), ["/ 100"]);
}

#[test]
fn the_test_header_leads_to_the_new_revision_and_follows_the_gateway() {
    let test_rules =
        |name: &str| json!({ "testTrafficRules": { "header": { "name": name, "values": ["a", "b", "c"] } } });
    let world = &mut gateway_site(test_rules("x-test"));
    let canary =
        json!({ "strategy": "CANARY", "canaryConfiguration": { "canaryPercent": 10, "canaryBakeTimeInMinutes": 60 } });
    done(world, "ecs:CreateService", creation(json!({ "deploymentConfiguration": canary })));
    finish(world);
    update_service(
        world,
        json!({ "gatewayConnectors": [{ "portName": "http", "healthCheck": { "healthCheckPath": "/new" } }] }),
    );
    settle(world);
    let route = route(world);
    assert_eq!(traffic(world, &route["listenerRuleArn"]), ["/new 100", "/ 900"]);
    assert_eq!(traffic(world, &route["testListenerRuleArns"][0]), ["/new 100"]);

    for (options, expected) in [
        (test_rules("x-next"), json!(["x-next", null, null])),
        (json!({ "testTrafficRules": {} }), json!([null, null])),
    ] {
        update_gateway(world, options);
        let rules = elb::done(world, "DescribeRules", json!({ "ListenerArn": route["listenerArn"] }));
        assert_eq!(column(&rules["Rules"], "/Conditions/1/HttpHeaderConfig/HttpHeaderName"), expected);
    }
    // The service's revision still names the deleted rule.
    update_service(world, json!({ "taskDefinition": "web" }));
}

#[test]
fn an_update_reaches_the_load_balancers_or_reports_why_not() {
    let world = &mut gateway_site(json!({}));
    done(world, "ecs:CreateService", creation(json!({})));
    let gateway = update_gateway(
        world,
        json!({
            "networkConfiguration": { "inboundSecurityGroup": "sg-1" }, "httpDesync": "strictest",
            "accessLogs": { "destination": { "s3": { "bucket": "logs", "prefix": "front" } } },
        }),
    );
    assert_eq!(gateway["status"], "UPDATE_COMPLETE", "{gateway}");
    let balancer = load_balancers(world).remove(0);
    assert_eq!(balancer["SecurityGroups"][1], "sg-1");
    assert!(open_ports(world, &balancer["SecurityGroups"][0]).is_empty());
    let attributes =
        elb::done(world, "DescribeLoadBalancerAttributes", json!({ "LoadBalancerArn": balancer["LoadBalancerArn"] }));
    assert_attribute(&attributes, "routing.http.desync_mitigation_mode", "strictest");
    assert_attribute(&attributes, "access_logs.s3.prefix", "front");
    assert_attribute(&attributes, "deletion_protection.enabled", "true");

    let gateway =
        update_gateway(world, json!({ "webACLArn": "arn:aws:wafv2:eu-west-1:123456789012:regional/webacl/none/1" }));
    assert_eq!(gateway["status"], "UPDATE_FAILED");
    assert_eq!(gateway["failures"][0]["arn"], balancer["LoadBalancerArn"]);
    assert_eq!(gateway["failures"][0]["errors"][0]["operation"], "wafv2:AssociateWebACL");
    assert_eq!(
        update_gateway(world, json!({ "webACLArn": "", "networkConfiguration": {} }))["status"],
        "UPDATE_COMPLETE"
    );
    assert_eq!(open_ports(world, &balancer["SecurityGroups"][0]), [443]);
}

#[test]
fn a_gateway_adds_load_balancers_up_to_its_maximum() {
    let world = &mut gateway_site(json!({ "maxAlbCount": 1 }));
    for number in 0..25 {
        done(world, "ecs:CreateService", creation(json!({ "serviceName": format!("web{number}") })));
    }
    refused(world, "ecs:CreateService", creation(json!({})), &format!("{INVALID}: The gateway front is full"));
    update_gateway(world, json!({ "maxAlbCount": 2 }));
    done(world, "ecs:CreateService", creation(json!({})));
    let first = done(world, "ecs:DescribeGatewayResources", json!({ "gateway": "front", "maxResults": 1 }));
    let second =
        done(world, "ecs:DescribeGatewayResources", json!({ "gateway": "front", "nextToken": first["nextToken"] }));
    let count = |page: &Value| {
        page["gatewayResources"]["resources"]["hostSharedAlb"][0]["gatewayRouteArns"].as_array().unwrap().len()
    };
    assert_eq!(count(&first) + count(&second), 26);
}

#[test]
fn tags_reach_the_load_balancer_unless_propagation_is_off() {
    for (propagation, expected) in
        [("GATEWAY", json!(["AmazonECSManaged", "team"])), ("NONE", json!(["AmazonECSManaged"]))]
    {
        let world = &mut gateway_site(json!({}));
        let arn =
            done(world, "ecs:UpdateGateway", json!({ "gateway": "front", "propagateTags": propagation }))["gatewayArn"]
                .take();
        done(world, "ecs:TagResource", json!({ "resourceArn": arn, "tags": [{ "key": "team", "value": "shop" }] }));
        done(world, "ecs:CreateService", creation(json!({})));
        let balancer = route(world)["loadBalancerArn"].take();
        let tags = elb::done(world, "DescribeTags", json!({ "ResourceArns": [balancer] }));
        assert_eq!(column(&tags["TagDescriptions"][0]["Tags"], "/Key"), expected);
    }
}

#[test]
fn a_cluster_has_five_gateways_and_takes_its_associations_with_it() {
    let world = &mut site();
    for name in ["a", "b", "c", "d", "e"] {
        add_gateway(world, name, json!({}));
    }
    let request =
        with(gateway_request("front", json!({})), json!({ "clientToken": "once", "deletionProtection": false }));
    assert_eq!(done(world, "ecs:CreateGateway", request.clone()), done(world, "ecs:CreateGateway", request));
    let listing = done(world, "ecs:ListGateways", json!({ "names": ["front", "b", "x"], "status": ["ACTIVE"] }));
    assert_eq!(column(&listing["gateways"], "/name"), json!(["b", "front"]));
    let pair = json!({ "gateway": "front", "cluster": "default" });
    refused(world, "ecs:AssociateGatewayWithCluster", pair.clone(), INVALID);
    refused(world, "ecs:DisassociateGatewayFromCluster", pair, "ResourceNotFoundException");

    world.cluster("other");
    done(world, "ecs:AssociateGatewayWithCluster", json!({ "gateway": "front", "cluster": "other" }));
    refused(world, "ecs:DeleteGateway", json!({ "gateway": "front" }), INVALID);
    done(world, "ecs:DeleteCluster", json!({ "cluster": "other" }));
    assert_eq!(association_statuses(world), json!([]));
}

#[test]
fn refusals_leave_nothing() {
    let world = &mut gateway_site(json!({}));
    let elsewhere = json!({ "awsvpcConfiguration": { "subnets": private_subnets(world, "a") } });
    let before = world.state.clone();
    for options in [
        json!(null),
        json!({ "port": 80 }),
        json!({ "protocol": "HTTP" }),
        json!({ "webACLArn": "acl" }),
        json!({ "networkConfiguration": { "subnets": ["net"] } }),
        json!({ "testTrafficRules": { "header": { "name": "x-test" } } }),
    ] {
        refused(world, "ecs:CreateGateway", gateway_request("other", options), INVALID);
    }
    refused(world, "ecs:CreateGateway", gateway_request("front", json!({})), INVALID);
    for (connectors, message) in [
        (json!([{}]), "A gateway connector must have a portName"),
        (json!([{ "portName": "admin" }]), "The task definition has no TCP port"),
        (json!([{ "portName": "http" }, { "portName": "rpc" }]), "A service can have at most one"),
        (
            json!([{ "portName": "http", "healthCheck": { "healthyThresholdCount": 1 } }]),
            "elasticloadbalancing:ModifyTargetGroup",
        ),
    ] {
        refused(
            world,
            "ecs:CreateService",
            creation(json!({ "gatewayConnectors": connectors })),
            &format!("{INVALID}: {message}"),
        );
    }
    let refusal = format!("{INVALID}: The service's subnets must be in");
    refused(world, "ecs:CreateService", creation(json!({ "networkConfiguration": elsewhere })), &refusal);
    assert_eq!(leaks(world, &before), [""; 0]);
    assert_eq!(world.state.all_services().count(), 0);
}

#[test]
fn an_association_without_routes_ends_at_once() {
    let world = &mut gateway_site(json!({}));
    let pair = json!({ "gateway": "front", "cluster": "default" });
    assert_eq!(done(world, "ecs:DisassociateGatewayFromCluster", pair)["status"], "INACTIVE");
    assert_eq!(association_statuses(world), json!([]));
}

#[test]
fn undocumented_rules_are_only_hints() {
    let world = &mut site();
    add_gateway(world, "front", json!({ "maxAlbCount": 0 }));
    let connectors = json!([{ "portName": "http", "filters": { "accessTypes": ["PRIVATE"] } }]);
    let connected = &mut gateway_site(json!({}));
    done(connected, "ecs:CreateService", creation(json!({ "gatewayConnectors": connectors })));
    assert_eq!(crate::express::hints(world), ["ecs-gateway-balancer-count"]);
    assert_eq!(crate::express::hints(connected), ["ecs-gateway-unmatched-connector"]);

    add_gateway(connected, "inner", json!({ "scheme": "internal" }));
    update_service(connected, json!({ "forceNewDeployment": true }));
    finish(connected);
    assert_eq!(route_statuses(connected, json!({})), json!(["ACTIVE"]));
}
