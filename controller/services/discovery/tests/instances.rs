//! Instances that users register, and the rules of their services.

use std::collections::BTreeSet;

use drydock_kit::SCHEMA_CALLS;
use drydock_resolver::Client;
use drydock_world::{World, refused, text};
use serde_json::{Value, json};

use crate::{ask, done, namespace, resolve, resolve_as, service};

/// A world with `api.shop.local`, and that service's ARN.
fn shop(types: &[&str]) -> (World, String) {
    let mut world = crate::world();
    let namespace = namespace(&mut world, "shop.local", "vpc-1");
    let arn = service(&mut world, &namespace, "api", types);
    (world, arn)
}

fn register(world: &mut World, service: &str, number: u8, mut attributes: Value) -> Value {
    attributes["AWS_INSTANCE_IPV4"] = json!(format!("10.0.0.{number}"));
    done(
        world,
        "RegisterInstance",
        json!({ "ServiceId": service, "InstanceId": format!("i{number}"), "Attributes": attributes }),
    )
}

fn discover(world: &mut World, mut request: Value) -> Vec<String> {
    (request["NamespaceName"], request["ServiceName"]) = (json!("shop.local"), json!("api"));
    let found = done(world, "DiscoverInstances", request);
    let ids: BTreeSet<String> =
        found["Instances"].as_array().unwrap().iter().map(|one| text(one, "/InstanceId")).collect();
    ids.into_iter().collect()
}

#[test]
fn an_instance_resolves_until_it_is_deregistered() {
    let (mut world, api) = shop(&["A", "SRV"]);
    let world = &mut world;
    assert_eq!(resolve(world, "api.shop.local", "A"), ["no name"]);
    let operation = register(world, &api, 1, json!({ "AWS_INSTANCE_PORT": "8080" }));
    let found = done(world, "GetOperation", operation.clone())["Operation"].take();
    assert_eq!((&found["Type"], &found["Targets"]["INSTANCE"]), (&json!("REGISTER_INSTANCE"), &json!("i1")));
    let listed =
        done(world, "ListOperations", json!({ "Filters": [{ "Name": "TYPE", "Values": ["REGISTER_INSTANCE"] }] }));
    assert_eq!(listed["Operations"], json!([{ "Id": operation["OperationId"], "Status": "SUCCESS" }]));
    assert_eq!(resolve(world, "API.shop.local", "A"), ["10.0.0.1"]);
    assert_eq!(resolve(world, "api.shop.local", "SRV"), ["1 1 8080 i1.api.shop.local."]);
    assert_eq!(resolve(world, "i1.api.shop.local", "A"), ["10.0.0.1"]);
    assert_eq!(resolve(world, "api.shop.local", "AAAA"), ["no records"]);
    assert_eq!(done(world, "GetService", json!({ "Id": api }))["Service"]["InstanceCount"], 1);

    refused(
        world,
        "servicediscovery:DeleteService",
        json!({ "Id": api }),
        "ResourceInUse: Service contains registered instances",
    );
    let named = json!({ "ServiceId": api, "InstanceId": "i1" });
    assert_eq!(done(world, "GetInstance", named.clone())["Instance"]["Attributes"]["AWS_INSTANCE_PORT"], "8080");
    done(world, "DeregisterInstance", named.clone());
    refused(
        world,
        "servicediscovery:DeregisterInstance",
        named,
        "InstanceNotFound: instanceId i1 doesn't exists for service arn:",
    );
    assert_eq!(resolve(world, "api.shop.local", "A"), ["no name"]);
    done(world, "DeleteService", json!({ "Id": api }));
}

#[test]
fn a_response_has_eight_instances_and_all_get_their_turn() {
    let (mut world, api) = shop(&["A"]);
    (1..=20).for_each(|number| drop(register(&mut world, &api, number, json!({}))));
    let responses: Vec<_> =
        (0..20).map(|seed| resolve_as(&world, &Client::default(), "api.shop.local", "A", seed)).collect();
    assert!(responses.iter().all(|response| response.len() == 8));
    assert_eq!(responses.iter().map(|response| &response[0]).collect::<BTreeSet<_>>().len(), 20);
    let first = done(&mut world, "ListInstances", json!({ "ServiceId": api, "MaxResults": 15 }));
    let rest = done(&mut world, "ListInstances", json!({ "ServiceId": api, "NextToken": first["NextToken"] }));
    assert_eq!((rest["Instances"].as_array().unwrap().len(), rest.get("NextToken")), (5, None));
}

#[test]
fn an_instance_becomes_unhealthy_thirty_seconds_after_the_first_request() {
    let (mut world, api) = shop(&["A"]);
    let world = &mut world;
    [1, 2].into_iter().for_each(|number| drop(register(world, &api, number, json!({}))));
    let tell = |world: &mut World, id: &str, status: &str, then_ms: u64| {
        done(
            world,
            "UpdateInstanceCustomHealthStatus",
            json!({ "ServiceId": api, "InstanceId": id, "Status": status }),
        );
        world.now += then_ms;
        world.run_timers();
        resolve(world, "api.shop.local", "A")
    };
    assert_eq!(tell(world, "i1", "UNHEALTHY", 20_000).len(), 2);
    assert_eq!(tell(world, "i1", "HEALTHY", 20_000).len(), 2);
    assert_eq!(tell(world, "i1", "UNHEALTHY", 20_000).len(), 2);
    assert_eq!(tell(world, "i1", "UNHEALTHY", 10_000), ["10.0.0.2"]);
    let statuses = done(world, "GetInstancesHealthStatus", json!({ "ServiceId": api }));
    assert_eq!(statuses["Status"], json!({ "i1": "UNHEALTHY", "i2": "HEALTHY" }));
    assert_eq!([discover(world, json!({})), discover(world, json!({ "HealthStatus": "UNHEALTHY" }))], [["i2"], ["i1"]]);
    let preferring_health = json!({ "HealthStatus": "HEALTHY_OR_ELSE_ALL" });
    assert_eq!(discover(world, preferring_health.clone()), ["i2"]);

    assert_eq!(tell(world, "i2", "UNHEALTHY", 30_000).len(), 2, "without a healthy instance, all are returned");
    assert_eq!(discover(world, json!({ "HealthStatus": "HEALTHY" })), [""; 0]);
    assert_eq!(discover(world, preferring_health), ["i1", "i2"]);
    let names = json!({ "NamespaceName": "shop.local", "ServiceName": "api" });
    let revision =
        |world: &mut World| done(world, "DiscoverInstancesRevision", names.clone())["InstancesRevision"].take();
    assert_eq!(revision(world), 2, "changes of health aren't counted");
    done(world, "DeregisterInstance", json!({ "ServiceId": api, "InstanceId": "i1" }));
    assert_eq!(revision(world), 3);
}

#[test]
fn optional_parameters_narrow_only_if_something_is_left() {
    let (mut world, api) = shop(&["A"]);
    let world = &mut world;
    assert_eq!(discover(world, json!({})), [""; 0]);
    for (number, stage, zone) in [(1, "prod", "a"), (2, "prod", "b"), (3, "test", "c")] {
        register(world, &api, number, json!({ "stage": stage, "zone": zone }));
    }
    let in_zone =
        |zone: &str| json!({ "QueryParameters": { "stage": "prod" }, "OptionalParameters": { "zone": zone } });
    assert_eq!(discover(world, in_zone("b")), ["i2"]);
    assert_eq!(discover(world, in_zone("c")), ["i1", "i2"]);
    let unknown = json!({ "NamespaceName": "other", "ServiceName": "api" });
    refused(world, "servicediscovery:DiscoverInstances", unknown, "NamespaceNotFound");
}

#[test]
fn what_aws_refuses_is_refused() {
    let (mut world, api) = shop(&["A"]);
    let instance =
        |id: &str, attributes: Value| json!({ "ServiceId": api, "InstanceId": id, "Attributes": attributes });
    let cname = json!({ "DnsRecords": [{ "Type": "CNAME", "TTL": 1 }] });
    let many: Value = (0..31).map(|number| (number.to_string(), json!("x"))).collect();
    for (operation, request, expected) in [
        ("RegisterInstance", instance("i", json!({})), "Required attribute(s) AWS_INSTANCE_IPV4 are missing."),
        ("RegisterInstance", instance("i", json!({ "AWS_INSTANCE_IPV4": "x" })), "AWS_INSTANCE_IPV4 is not valid"),
        ("RegisterInstance", instance("a b", json!({})), "InstanceId must have"),
        ("RegisterInstance", instance("i", many.clone()), "at most 30 custom attributes"),
        (
            "UpdateService",
            json!({ "Id": api, "Service": { "DnsConfig": cname } }),
            "are [A], but the records in the request are [CNAME]",
        ),
        (
            "CreateService",
            json!({ "Name": "c", "NamespaceId": "ns-1", "DnsConfig": cname }),
            "needs the WEIGHTED policy",
        ),
        (
            "UpdateServiceAttributes",
            json!({ "ServiceId": api, "Attributes": many }),
            "ServiceAttributesLimitExceededException",
        ),
        ("GetInstancesHealthStatus", json!({ "ServiceId": api, "Instances": ["x"] }), "when trying to retreive: x"),
        ("ListInstances", json!({ "ServiceId": api, "MaxResults": 101 }), "MaxResults must be from 1 to 100"),
    ] {
        let refusal = ask(&mut world, operation, &request).unwrap_err();
        assert!(refusal.contains(expected), "{operation}: {refusal}");
    }
}

#[test]
fn a_service_keeps_its_attributes_until_it_is_deleted() {
    let (mut world, api) = shop(&["A"]);
    let world = &mut world;
    done(world, "UpdateServiceAttributes", json!({ "ServiceId": api, "Attributes": { "a": "1", "b": "2" } }));
    done(world, "DeleteServiceAttributes", json!({ "ServiceId": api, "Attributes": ["a"] }));
    let read = |world: &mut World| {
        done(world, "GetServiceAttributes", json!({ "ServiceId": api }))["ServiceAttributes"].take()
    };
    assert_eq!(read(world)["Attributes"], json!({ "b": "2" }));
    let namespace = text(&done(world, "GetService", json!({ "Id": api })), "/Service/NamespaceId");
    done(world, "DeleteService", json!({ "Id": api }));
    assert_eq!(service(world, &namespace, "api", &["A"]), api, "the id follows from the name");
    assert_eq!(read(world)["Attributes"], json!({}));
}

#[test]
fn a_changed_soa_record_keeps_its_hosted_zone() {
    let world = &mut crate::world();
    let id = namespace(world, "shop.local", "vpc-1");
    let read = |world: &mut World| {
        done(world, "GetNamespace", json!({ "Id": id }))["Namespace"]["Properties"]["DnsProperties"].take()
    };
    let zone = read(world)["HostedZoneId"].take();
    let change = json!({ "Properties": { "DnsProperties": { "SOA": { "TTL": 7 } } } });
    done(world, "UpdatePrivateDnsNamespace", json!({ "Id": id, "Namespace": change }));
    assert_eq!(read(world), json!({ "HostedZoneId": zone, "SOA": { "TTL": 7 } }));
    assert!(resolve(world, "shop.local", "SOA")[0].ends_with(" 7"));
}

#[test]
fn the_released_schema_has_no_instances_of_users() {
    let world = &mut World::with(&[&drydock_discovery::SERVICE]).at_schema(SCHEMA_CALLS);
    let namespace = namespace(world, "shop.local", "vpc-1");
    let request =
        json!({ "ServiceId": service(world, &namespace, "api", &["A"]), "InstanceId": "i", "Attributes": {} });
    refused(world, "servicediscovery:RegisterInstance", request, "UnknownOperationException");
}
