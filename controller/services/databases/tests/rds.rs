//! RDS's operations.

use drydock_state::query::catalog::Selection;

use super::*;

#[test]
fn a_database_is_stopped_deleted_and_restored_from_its_final_snapshot() {
    let mut site = Site::with_shop(json!({}));
    let (first, volume) = (site.live().remove(0), site.workload("rds/db/shop").volume);
    assert_eq!(site.container(&first).image(), "postgres:16");
    assert_refused(site.shop("StartDBInstance", json!({})), "InvalidDBInstanceState");
    site.shop("StopDBInstance", json!({})).unwrap();
    site.settle();
    assert_eq!((site.live().len(), site.status()), (0, "stopped".into()));
    assert_refused(site.shop("DeleteDBInstance", json!({})), "InvalidParameterCombination");
    site.shop("DeleteDBInstance", json!({ "FinalDBSnapshotIdentifier": "last" })).unwrap();
    assert_eq!(site.settle(), ["snapshot", &volume]);

    let snapshot = json!({ "DBSnapshotIdentifier": "last" });
    site.shop("RestoreDBInstanceFromDBSnapshot", snapshot.clone()).unwrap();
    assert_eq!((site.live()[0].instance, site.status()), (first.instance, "creating".into()));
    assert_refused(site.shop("DeleteDBSnapshot", snapshot.clone()), "being restored");
    site.settle();
    site.shop("DeleteDBSnapshot", snapshot).unwrap();
    site.shop("DeleteDBInstance", json!({ "SkipFinalSnapshot": true })).unwrap();
    assert_eq!((site.settle().len(), site.is_empty()), (2, true));
}

#[test]
fn a_refused_database_leaves_nothing() {
    let mut site = Site::new(Engines::Auto);
    for (fields, part) in [
        (json!({ "DBInstanceIdentifier": "../etc" }), "not a valid identifier"),
        (json!({ "MasterUsername": "a'; DROP" }), "MasterUsername must"),
        (json!({ "MasterUsername": "rdsadmin" }), "reserved"),
        (json!({ "DBName": "a`b" }), "DBName must"),
        (json!({ "MasterUserPassword": "with\nbreak" }), "not a valid password"),
        (json!({ "ManageMasterUserPassword": true }), "mutually exclusive"),
        (json!({ "EngineVersion": "latest" }), "Cannot find version"),
        (json!({ "Port": 80 }), "port must"),
        (json!({ "DBParameterGroupName": "missing" }), "DBParameterGroupNotFound"),
    ] {
        assert_refused(site.create(fields), part);
    }
    assert!(site.is_empty());
}

#[test]
fn a_managed_password_is_rotated_without_a_restart_and_goes_with_the_database() {
    let mut site = Site::with_shop(json!({ "MasterUserPassword": null, "ManageMasterUserPassword": true }));
    let (arn, task) = (text(&site.described(), "/MasterUserSecret/SecretArn"), site.live()[0].key);
    assert!(arn.contains(":secret:rds!db-"), "{arn}");
    let read = |site: &Site, id: &str| -> String {
        let sealed =
            drydock_kit::Query::new(&site.0.state, &scope()).secret_version(id, None, None).unwrap().1.value.clone();
        sealed.as_bytes().iter().rev().map(|byte| char::from(*byte)).collect()
    };
    let before = read(&site, &arn);
    site.shop("ModifyDBInstance", json!({ "RotateMasterUserPassword": true })).unwrap();
    assert_eq!((site.settle(), site.live()[0].key), (vec!["set_password".to_owned()], task));
    let expected = json!({ "username": "app", "password": read(&site, "drydock-managed/rds/db/shop/PASSWORD") });
    assert_eq!(read(&site, &arn), expected.to_string());
    assert_ne!(read(&site, &arn), before);
    site.shop("DeleteDBInstance", json!({ "SkipFinalSnapshot": true })).unwrap();
    site.settle();
    assert!(site.is_empty());
}

#[test]
fn parameters_wait_for_a_reboot_and_the_major_version_stays() {
    let mut site = Site::with_shop(json!({}));
    let group = json!({ "DBParameterGroupName": "tuned", "DBParameterGroupFamily": "postgres16", "Description": "a" });
    site.ask("rds:CreateDBParameterGroup", group.clone()).unwrap();
    let mut set = |name: &str, value: &str| {
        let parameters = json!({ "Parameters": [{ "ParameterName": name, "ParameterValue": value }] });
        site.ask("rds:ModifyDBParameterGroup", with(group.clone(), parameters))
    };
    for (name, value) in [("work_mem", "1"), ("work_mem", "8192"), ("rds.force_ssl", "1"), ("shared_buffers", "{A/4}")]
    {
        set(name, value).unwrap();
    }
    assert_refused(set("data_directory", "/"), "cannot be modified");
    site.shop("ModifyDBInstance", group.clone()).unwrap();
    assert_eq!(site.described()["DBParameterGroups"][0]["ParameterApplyStatus"], "pending-reboot");
    site.shop("RebootDBInstance", json!({})).unwrap();
    site.settle();
    assert_eq!(site.container(&site.live()[0]).command, ["-c", "work_mem=8192", "-c", "rds.force_ssl=1"]);
    assert_refused(site.ask("rds:DeleteDBParameterGroup", group), "InvalidDBParameterGroupState");
    assert_refused(site.shop("ModifyDBInstance", json!({ "EngineVersion": "17.1" })), "major version");
}

#[test]
fn an_aurora_cluster_runs_one_task_while_it_has_an_instance() {
    let mut site = Site::new(Engines::Auto);
    let cluster = json!({ "DBClusterIdentifier": "main", "Engine": "aurora-mysql", "SkipFinalSnapshot": true });
    let credentials = json!({ "MasterUsername": "root", "MasterUserPassword": "password" });
    let created = site.ask("rds:CreateDBCluster", with(cluster.clone(), credentials)).unwrap();
    assert_eq!((site.live().len(), text(&created, "/DBCluster/Status")), (0, "available".into()));
    let listed = site.ask("rds:ListDatabases", json!({})).unwrap();
    assert!(text(&listed, "/databases/0/problem").contains("while it has an instance"));
    let instances = ["shop", "reader"]
        .map(|name| with(cluster.clone(), json!({ "DBInstanceIdentifier": name, "DBInstanceClass": "db.t3.micro" })));
    instances.iter().for_each(|one| drop(site.shop("CreateDBInstance", one.clone()).unwrap()));
    assert_eq!(site.status(), "creating");
    site.settle();
    assert_eq!((site.0.tasks.len(), site.container(&site.live()[0]).image()), (1, "mysql:8.0"));
    for name in [text(&created, "/DBCluster/ReaderEndpoint"), text(&site.described(), "/Endpoint/Address")] {
        assert!(site.workload("rds/cluster/main").dns_names.contains(&name), "{name}");
    }
    assert_refused(site.ask("rds:DeleteDBCluster", cluster.clone()), "InvalidDBClusterStateFault");
    instances.iter().for_each(|one| drop(site.shop("DeleteDBInstance", one.clone()).unwrap()));
    assert_eq!((site.settle().len(), site.live().len()), (0, 0));
    site.ask("rds:DeleteDBCluster", cluster).unwrap();
    assert_eq!((site.settle().len(), site.is_empty()), (1, true));
}

#[test]
fn a_database_of_an_earlier_release_runs_only_on_request() {
    let mut site = Site::new(Engines::Run);
    let schema = std::mem::replace(&mut site.0.schema, drydock_kit::SCHEMA_CALLS);
    let request = json!({ "DBInstanceIdentifier": "shop", "Engine": "postgres", "MasterUsername": "app" });
    let endpoint = text(&site.create_as_earlier_leader(&request), "/DBInstance/Endpoint/Address");
    site.0.schema = schema;
    let password = json!({ "MasterUserPassword": "password" });
    for operation in ["ModifyDBInstance", "RebootDBInstance", "StopDBInstance", "StartDBInstance"] {
        site.shop(operation, password.clone()).unwrap();
    }
    assert_eq!(site.0.tasks, []);
    site.shop("RunDBInstance", password).unwrap();
    assert_eq!((site.live().len(), site.workload("rds/db/shop").dns_names), (1, vec![endpoint]));
}

#[test]
fn a_running_database_warns_about_settings_without_effect() {
    let mut site = Site::with_shop(json!({}));
    let warnings = |site: &Site| {
        let state = &site.0.state;
        let entries = state.other_services().unwrap().recorded(state, &scope(), Selection::Notable, 10);
        entries.into_iter().map(|entry| entry.summary.name).collect::<Vec<_>>()
    };
    assert_eq!(warnings(&site), [""; 0]);
    site.shop("ModifyDBInstance", json!({ "MultiAZ": true, "PubliclyAccessible": true })).unwrap();
    assert_eq!(warnings(&site), ["shop's choice of MultiAZ and PubliclyAccessible"]);
}

#[test]
fn libraries_that_the_official_image_lacks_get_a_warning() {
    let mut site = Site::new(Engines::Auto);
    let group = json!({ "DBParameterGroupName": "tuned", "DBParameterGroupFamily": "postgres16", "Description": "a" });
    site.ask("rds:CreateDBParameterGroup", group.clone()).unwrap();
    let parameter = json!({ "ParameterName": "shared_preload_libraries", "ParameterValue": "auto_explain, pg_cron," });
    site.ask("rds:ModifyDBParameterGroup", with(group.clone(), json!({ "Parameters": [parameter] }))).unwrap();
    site.create(group).unwrap();
    let listed = site.ask("rds:ListDatabases", json!({})).unwrap();
    assert!(text(&listed, "/databases/0/warnings/0").contains("without pg_cron unless"), "{listed}");
}

#[test]
fn a_client_cannot_choose_the_provision() {
    let forgery = json!({ "DBInstanceIdentifier": "shop", "DrydockProvision": { "image": "other", "script": "false", "secrets": {} } });
    let mut site = Site::with_shop(forgery.clone());
    assert_eq!(site.container(&site.live()[0]).image(), "postgres:16");
    // A follower of an earlier release forwards requests that haven't passed the entrance.
    assert_refused(
        drydock_world::ask_as_controller(&mut site.0, "rds:CreateDBInstance", &forgery),
        "Only a controller",
    );
}

fn follow_aws(site: &mut Site) {
    site.0.apply(Command::PutSettings(Settings { like_aws: true, ..*site.0.state.settings() }));
}

#[test]
fn like_aws_requires_tls_from_version_15_unless_a_parameter_says_otherwise() {
    for (fields, arguments) in [
        (json!({ "EngineVersion": "14.19" }), ""),
        (json!({ "EngineVersion": "15" }), "-c rds.force_ssl=1"),
        (json!({ "DBParameterGroupName": "plain" }), "-c rds.force_ssl=0"),
    ] {
        let mut site = Site::new(Engines::Auto);
        follow_aws(&mut site);
        let group =
            json!({ "DBParameterGroupName": "plain", "DBParameterGroupFamily": "postgres16", "Description": "a" });
        site.ask("rds:CreateDBParameterGroup", group.clone()).unwrap();
        let parameters = json!({ "Parameters": [{ "ParameterName": "rds.force_ssl", "ParameterValue": "0" }] });
        site.ask("rds:ModifyDBParameterGroup", with(group, parameters)).unwrap();
        site.create(fields).unwrap();
        site.settle();
        assert_eq!(site.container(&site.live()[0]).command.join(" "), arguments);
        assert!(drydock_databases::databases(&site.0.state, &scope())[0].restricts_master);
    }
}

#[test]
fn like_aws_neither_restarts_an_existing_database_nor_restricts_its_master_user() {
    let mut site = Site::with_shop(json!({}));
    let task = site.live()[0].key;
    follow_aws(&mut site);
    site.shop("ModifyDBInstance", json!({ "DeletionProtection": true })).unwrap();
    site.settle();
    assert_eq!(site.live()[0].key, task);
    site.shop("RebootDBInstance", json!({})).unwrap();
    site.settle();
    assert_eq!(site.container(&site.live()[0]).command, ["-c", "rds.force_ssl=1"]);
    assert!(!drydock_databases::databases(&site.0.state, &scope())[0].restricts_master);
}

#[test]
fn an_engine_runs_whatever_the_case_of_its_name() {
    let mut site = Site::with_shop(json!({ "Engine": "MySQL", "EngineVersion": "8.0" }));
    assert_eq!(site.container(&site.live()[0]).image(), "mysql:8.0");
    let described = site.shop("DescribeDBInstances", json!({})).unwrap();
    assert_eq!(described["DBInstances"][0]["Engine"], "mysql");
}
