//! Behaviour of Cloud Map and Route 53 that was recorded on AWS, or that AWS documents.

use drydock_state::{Command, Settings};
use drydock_world::{World, refused, text};
use serde_json::{Value, json};

use crate::{ask, done, namespace, service};

#[test]
fn cloud_map_refuses_in_aws_s_words_and_reuses_a_service_s_id() {
    let world = &mut crate::world();
    let id = namespace(world, "shop.local", "vpc-1");
    let api = service(world, &id, "api", &["A"]);
    let discovery = json!({ "NamespaceName": "shop.local", "ServiceName": "api" });
    assert_eq!(done(world, "DiscoverInstances", discovery.clone())["Instances"], json!([]));
    let not_registered = format!("InstanceNotFound: instanceId one doesn't exists for service {api}");
    let in_use = "ResourceInUse: Namespace has associated services; delete the services before deleting the namespace";
    for (operation, request, expected) in [
        ("DeleteNamespace", json!({ "Id": id }), in_use),
        ("CreateService", json!({ "Name": "api", "NamespaceId": id }), "ServiceAlreadyExists: Service already exists."),
        ("DeregisterInstance", json!({ "ServiceId": api, "InstanceId": "one" }), not_registered.as_str()),
    ] {
        assert_eq!(ask(world, operation, &request).unwrap_err(), expected);
    }
    done(
        world,
        "UpdateService",
        json!({ "Id": api, "Service": { "DnsConfig": { "DnsRecords": [{ "Type": "A", "TTL": 99 }] } } }),
    );
    assert_eq!(done(world, "GetService", json!({ "Id": api }))["Service"]["DnsConfig"]["DnsRecords"][0]["TTL"], 99);
    done(world, "DeleteService", json!({ "Id": api }));
    assert_eq!(service(world, &id, "api", &["A"]), api);
    done(world, "DeleteService", json!({ "Id": api }));
    done(world, "DeleteNamespace", json!({ "Id": id }));
    refused(world, "servicediscovery:GetNamespace", json!({ "Id": id }), "NamespaceNotFound");
    refused(world, "servicediscovery:DeleteNamespace", json!({ "Id": id }), "NamespaceNotFound");
    refused(world, "servicediscovery:DiscoverInstances", discovery, "NamespaceNotFound");
}

#[test]
fn namespaces_are_filtered_by_prefix_and_by_owner() {
    let world = &mut crate::world();
    namespace(world, "shop.local", "vpc-1");
    namespace(world, "jobs.local", "vpc-1");
    for (name, condition, value, count) in [
        ("NAME", "BEGINS_WITH", "shop", 1),
        ("NAME", "EQ", "shop", 0),
        ("RESOURCE_OWNER", "EQ", "SELF", 2),
        ("RESOURCE_OWNER", "EQ", "OTHER_ACCOUNTS", 0),
    ] {
        let found = done(
            world,
            "ListNamespaces",
            json!({ "Filters": [{ "Name": name, "Condition": condition, "Values": [value] }] }),
        );
        assert_eq!(found["Namespaces"].as_array().unwrap().len(), count, "{condition} {value}");
    }
}

fn zone(world: &mut World) -> String {
    let request = json!({ "Name": "shop.test", "CallerReference": "once" });
    text(&drydock_world::done(world, "route53:CreateHostedZone", request), "/HostedZone/Id")
}

/// Each change is `ACTION NAME TYPE VALUE`.
fn change(world: &mut World, zone: &str, changes: &[&str]) -> Result<Value, String> {
    let changes = changes.iter().map(|line| {
        let words: Vec<&str> = line.split(' ').collect();
        let set = json!({ "Name": words[1], "Type": words[2], "TTL": 30, "ResourceRecords": [{ "Value": words[3] }] });
        json!({ "Action": words[0], "ResourceRecordSet": set })
    });
    let request = json!({ "HostedZoneId": zone, "ChangeBatch": { "Changes": changes.collect::<Value>() } });
    drydock_world::ask(world, "route53:ChangeResourceRecordSets", &request)
}

#[test]
fn route_53_knows_its_changes_its_references_and_the_size_of_a_zone() {
    let world = &mut crate::world();
    let id = zone(world);
    let changed = change(world, &id, &["CREATE www.shop.test A 10.0.0.1", "UPSERT shop.test NS ns.test"]).unwrap();
    drydock_world::done(world, "route53:GetChange", json!({ "Id": changed["ChangeInfo"]["Id"] }));
    refused(world, "route53:GetChange", json!({ "Id": "C123" }), "NoSuchChange: Could not find resource with ID: C123");
    assert_eq!(
        change(world, &id, &["CREATE api.shop.test A 10.0.0.1", "CREATE other.test A 10.0.0.1"]).unwrap_err(),
        "InvalidChangeBatch: [RRSet with DNS name other.test. is not permitted in zone shop.test.]"
    );
    for region in ["eu-west-1", "us-west-2"] {
        world.scope.region = region.to_owned();
        let found = drydock_world::done(world, "route53:GetHostedZone", json!({ "Id": id }));
        assert_eq!(found["HostedZone"]["ResourceRecordSetCount"], 3);
        let expected =
            "HostedZoneAlreadyExists: A hosted zone has already been created with the specified caller reference.";
        refused(
            world,
            "route53:CreateHostedZone",
            json!({ "Name": "other.test", "CallerReference": "once" }),
            expected,
        );
    }
}

#[test]
fn like_aws_judges_a_name_by_its_record_sets_after_the_whole_batch() {
    let world = &mut crate::world();
    world.apply(Command::PutSettings(Settings { like_aws: true, ..*world.state.settings() }));
    let id = zone(world);
    change(world, &id, &["CREATE www.shop.test A 10.0.0.1", "CREATE www2.shop.test CNAME a.test"]).unwrap();
    for (line, reason) in [
        ("CREATE shop.test CNAME a.test", "at apex"),
        ("CREATE WWW.shop.test. CNAME a.test", "conflicts with other records"),
        ("CREATE shop.test TXT plain", "quotation marks"),
    ] {
        assert!(change(world, &id, &[line]).unwrap_err().contains(reason), "{line}");
    }
    change(world, &id, &["CREATE www.shop.test CNAME a.test", "DELETE www.shop.test A 10.0.0.1"]).unwrap();
}
