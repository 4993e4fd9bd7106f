//! Hosts that are retired or lost, and the files that they leave.

use super::*;

fn adopt(site: &mut Site, fields: Value) -> Result<Value, String> {
    let host = drydock_kit::managed::hosts(&site.0.state).next().unwrap().key.to_string();
    site.ask("rds:AdoptVolume", with(json!({ "kind": "DBInstance", "name": "shop", "host": host }), fields))
}

#[test]
fn a_host_is_not_deregistered_while_it_has_the_only_copy_of_some_data() {
    let mut site = Site::with_shop(json!({}));
    let host = site.host();
    site.shop("StopDBInstance", json!({ "DBSnapshotIdentifier": "last" })).unwrap();
    site.settle();
    let names = "database instance shop (eu-west-1), database snapshot last (eu-west-1)";
    assert_refused(site.deregister(&host, false), names);
    assert_eq!(drydock_kit::local_data::all(&site.0.state).join(", "), names);
    site.shop("DeleteDBInstance", json!({ "SkipFinalSnapshot": true })).unwrap();
    site.settle();
    assert_refused(site.deregister(&host, false), "data: database snapshot last");
    site.upgrade_agents();
    site.settle();
    site.deregister(&host, false).unwrap();
    assert_eq!(site.snapshots(), ["last available"]);
}

#[test]
fn a_host_that_serves_only_fargate_keeps_its_cluster_until_it_is_deregistered() {
    let mut site = Site::new(Engines::Auto);
    site.register("fargate", 8_192, "docker", Serves::Fargate, &[]);
    site.create(json!({})).unwrap();
    site.settle();
    for host in ["a", "b"] {
        site.deregister(&site.0.instance(host).to_string(), false).unwrap();
    }
    assert_refused(site.ask("ecs:DeleteCluster", json!({ "cluster": "default" })), "instance shop");
    assert_refused(site.deregister(&site.host(), false), "instance shop");
    site.deregister(&site.host(), true).unwrap();
    site.ask("ecs:DeleteCluster", json!({ "cluster": "default" })).unwrap();
}

#[test]
fn a_database_fails_while_its_host_is_lost() {
    let mut site = Site::with_shop(json!({}));
    let host = site.live()[0].instance_key().unwrap();
    site.0.apply(Command::InstanceDisconnected(host));
    assert_eq!(site.status(), "available");
    site.0.now += site.0.state.settings().instance_lost_after_ms;
    assert_eq!(site.status(), "failed");
    assert_eq!(site.ask("rds:ListDatabases", json!({})).unwrap()["databases"][0]["unhealthy"], true);
    assert_refused(adopt(&mut site, json!({})), "may still be running");
    site.0.apply(Command::InstanceConnected(host));
    assert_eq!(site.status(), "available");
}

#[test]
fn the_files_of_a_deregistered_host_are_adopted_on_another_host() {
    let mut site = Site::with_shop(json!({}));
    site.shop("CreateDBSnapshot", json!({ "DBSnapshotIdentifier": "last" })).unwrap();
    site.settle();
    let volume = site.workload("rds/db/shop").volume;
    site.deregister(&site.host(), true).unwrap();
    assert!(text(&site.described(), "/StatusInfos/0/Message").contains(&volume));
    assert_eq!(site.snapshots(), ["last failed"]);
    assert_eq!(adopt(&mut site, json!({})).unwrap()["folder"], volume);
    adopt(&mut site, json!({ "kind": "DBSnapshot", "name": "last" })).unwrap();
    site.settle();
    assert_eq!(site.status(), "available");
    assert_eq!(site.snapshots(), ["last available"]);
}

#[test]
fn a_stopped_database_adopts_only_a_folder_that_nobody_owns() {
    let mut site = Site::with_shop(json!({ "MasterUserPassword": null, "ManageMasterUserPassword": true }));
    site.create(json!({ "DBInstanceIdentifier": "other" })).unwrap();
    site.shop("StopDBInstance", json!({})).unwrap();
    site.settle();
    for (fields, part) in [
        (json!({ "folder": site.workload("rds/db/other").volume }), "belongs to rds/db/other"),
        (json!({ "folder": "rds-db-a/../.." }), "name of a folder"),
        (json!({ "folder": "functions-1" }), "name of a folder"),
        (json!({ "folder": format!("rds-db-{}", "a".repeat(1_000)) }), "name of a folder"),
        (json!({ "folder": 1 }), "folder has the wrong type"),
        (json!({ "host": "" }), "no registered Fargate host"),
        (json!({ "kind": "CacheCluster" }), "Only databases"),
    ] {
        assert_refused(adopt(&mut site, fields), part);
    }
    let schema = std::mem::replace(&mut site.0.schema, drydock_kit::SCHEMA_STRICTER);
    assert_refused(adopt(&mut site, json!({})), "upgrade the others");
    site.0.schema = schema;
    adopt(&mut site, json!({ "folder": "rds-db-forgotten-1" })).unwrap();
    assert_eq!(site.settle(), ["set_password"]);
    assert_eq!(site.workload("rds/db/shop").volume, "rds-db-forgotten-1");
    assert_eq!(site.status(), "available");
}

#[test]
fn an_adoption_without_files_waits_and_keeps_the_former_host_protected() {
    let mut site = Site::with_shop(json!({}));
    let former = site.host();
    let other = ["a", "b"].map(|name| site.0.instance(name).to_string()).into_iter().find(|id| *id != former);
    site.shop("StopDBInstance", json!({})).unwrap();
    site.settle();
    for exit_code in [66, 1] {
        adopt(&mut site, json!({ "host": other })).unwrap();
        site.end(&site.live()[0], exit_code, "");
        assert!(site.live().is_empty());
        assert!(text(&site.described(), "/StatusInfos/0/Message").contains("adopt` again"));
        assert_refused(site.deregister(&former, false), "instance shop");
    }
    adopt(&mut site, json!({ "host": other })).unwrap();
    site.settle();
    site.deregister(&former, false).unwrap();
}

#[test]
fn a_snapshot_is_not_adopted_during_or_after_its_upload() {
    let mut site = Site::with_shop(json!({}));
    site.shop("CreateDBSnapshot", json!({ "DBSnapshotIdentifier": "last" })).unwrap();
    site.settle();
    site.upgrade_agents();
    let request = json!({ "kind": "DBSnapshot", "name": "last" });
    assert_refused(adopt(&mut site, request.clone()), "is busy");
    site.settle();
    assert_refused(adopt(&mut site, request), "already stored");
}
