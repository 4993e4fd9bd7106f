//! Managed tasks when containers, hosts and images fail.

use super::*;
use drydock_state::query::Survey;
use drydock_state::query::component::Condition;

#[test]
fn a_successor_waits_for_its_predecessor_and_keeps_the_host_and_the_address() {
    let mut site = Site::with_shop(json!({}));
    let first = site.live().remove(0);
    site.shop("RebootDBInstance", json!({})).unwrap();
    assert_eq!((site.live().len(), site.status()), (1, "rebooting".into()));
    site.0.apply(Command::InstanceDisconnected(first.instance_key().unwrap()));
    site.end(&first, 0, "");
    assert!(site.live().is_empty(), "the other host doesn't have the data");
    assert!(text(&site.described(), "/StatusInfos/0/Message").contains("disconnected"));
    site.0.apply(Command::InstanceConnected(first.instance_key().unwrap()));
    site.0.run_timers();
    let second = site.live().remove(0);
    assert_eq!((second.instance, second.private_ipv4), (first.instance, first.private_ipv4));
    let expects_data = |task| site.container(task).environment.iter().any(|one| one.value() == "true");
    assert_eq!((expects_data(&first), expects_data(&second)), (false, true));
}

#[test]
fn a_database_whose_host_is_deregistered_fails_and_can_be_deleted() {
    let mut site = Site::with_shop(json!({}));
    let host = site.live()[0].instance_key().unwrap().to_string();
    assert_refused(site.ask("ecs:DeregisterContainerInstance", json!({ "containerInstance": host })), "instance shop");
    site.ask("ecs:DeregisterContainerInstance", json!({ "containerInstance": host, "force": true })).unwrap();
    assert_eq!((site.live().len(), site.status()), (0, "failed".into()));
    site.shop("DeleteDBInstance", json!({ "SkipFinalSnapshot": true })).unwrap();
    assert!(site.is_empty());
}

#[test]
fn without_its_image_a_new_database_is_recorded_or_fails() {
    for (mode, tasks, status) in
        [(Engines::Record, 0, "available"), (Engines::Auto, 1, "available"), (Engines::Run, 4, "failed")]
    {
        let mut site = Site::new(mode);
        site.create(json!({})).unwrap();
        for _ in 0..3 {
            site.live().iter().for_each(|task| site.end(task, 1, "CannotPullContainerError: not found"));
        }
        assert_eq!((site.0.tasks.len(), site.status()), (tasks, status.into()));
    }
}

#[test]
fn a_database_with_data_is_never_given_up_for_its_image() {
    let mut site = Site::with_shop(json!({}));
    site.end(&site.live()[0], 1, "CannotPullContainerError: not found");
    assert_eq!((site.live().len(), site.status()), (1, "rebooting".into()));
}

#[test]
fn a_failed_final_snapshot_keeps_the_database() {
    let mut site = Site::with_shop(json!({}));
    site.shop("DeleteDBInstance", json!({ "FinalDBSnapshotIdentifier": "last" })).unwrap();
    for _ in 0..3 {
        site.end(&site.live()[1], 1, "the disk is full");
    }
    assert_eq!((site.settle().len(), site.status()), (0, "available".into()));
    assert_eq!(site.shop("DescribeDBSnapshots", json!({})).unwrap()["DBSnapshots"][0]["Status"], "failed");
}

#[test]
fn a_password_that_the_server_refuses_is_reported_and_blocks_nothing() {
    let mut site = Site::with_shop(json!({}));
    site.shop("ModifyDBInstance", json!({ "MasterUserPassword": "another-password" })).unwrap();
    for _ in 0..3 {
        site.end(&site.live()[1], 3, "the role doesn't exist");
    }
    assert_eq!((site.live().len(), site.status()), (1, "available".into()));
    assert!(text(&site.described(), "/StatusInfos/0/Message").contains("gave up on the step set_password"));
}

#[test]
fn ecs_neither_lists_nor_changes_managed_tasks() {
    let mut site = Site::with_shop(json!({}));
    for operation in ["ecs:ListClusters", "ecs:ListTaskDefinitions", "ecs:ListTaskDefinitionFamilies"] {
        assert!(!site.ask(operation, json!({})).unwrap().to_string().contains("managed"), "{operation}");
    }
    let task = site.live()[0].key.to_string();
    assert_refused(site.ask("ecs:StopTask", json!({ "cluster": "drydock-managed", "task": task })), "reserved");
    assert_refused(site.ask("ecs:RunTask", json!({ "taskDefinition": "drydock-managed:1" })), "inactive");
}

#[test]
fn a_restart_uses_the_digest_of_the_first_start() {
    let mut site = Site::new(Engines::Auto);
    site.create(json!({ "Engine": "mariadb", "EngineVersion": "11.4.8" })).unwrap();
    let first = site.live().remove(0);
    assert_eq!(site.container(&first).image(), "localhost:5000/mariadb:11.4-slim");
    let container = ContainerReport {
        image_digest: "sha256:abc".into(),
        ..site.container_report(&first, ContainerStatus::Running)
    };
    let report = site.0.report(first.key, TaskStatus::Running);
    site.report(TaskReport { health: HealthStatus::Healthy, containers: vec![container], ..report });
    site.end(&first, 137, "killed");
    assert_eq!(site.container(&site.live()[0]).image(), "localhost:5000/mariadb@sha256:abc");
}

#[test]
fn a_database_returns_to_a_full_host_without_a_reservation() {
    let mut site = Site::with_shop(json!({}));
    let first = site.live().remove(0);
    site.shop("StopDBInstance", json!({})).unwrap();
    site.settle();
    site.register_hosts(256);
    site.shop("StartDBInstance", json!({})).unwrap();
    let second = site.live().remove(0);
    assert_eq!(second.instance, first.instance);
    assert_eq!([first, second].map(|task| task.launch.needs.memory_mib), [512, 0]);
}

#[test]
fn a_crash_makes_a_database_unhealthy_but_a_reboot_does_not() {
    let is_unhealthy = |site: &Site| {
        Survey::new(&site.0.state, &scope()).topology(site.0.now).components[0].condition == Condition::Failing
    };
    let mut site = Site::with_shop(json!({}));
    site.shop("RebootDBInstance", json!({})).unwrap();
    assert!(!is_unhealthy(&site));
    site.settle();
    site.end(&site.live()[0], 137, "killed");
    assert!(is_unhealthy(&site));
    site.settle();
    assert!(!is_unhealthy(&site));
}

#[test]
fn a_failing_readiness_check_shows_its_output() {
    let mut site = Site::new(Engines::Auto);
    site.create(json!({})).unwrap();
    assert_eq!(site.ask("rds:ListDatabases", json!({})).unwrap()["databases"][0]["unhealthy"], false);
    let task = site.live().remove(0);
    let reason = "health check exited with 1: no issuer certificate".to_owned();
    let container = ContainerReport { reason, ..site.container_report(&task, ContainerStatus::Running) };
    let report = site.0.report(task.key, TaskStatus::Running);
    site.report(TaskReport { health: HealthStatus::Unhealthy, containers: vec![container], ..report });
    assert!(text(&site.described(), "/StatusInfos/0/Message").ends_with("no issuer certificate"));
    assert_eq!(site.ask("rds:ListDatabases", json!({})).unwrap()["databases"][0]["unhealthy"], true);
}

#[test]
fn a_database_that_an_earlier_script_never_started_gets_the_current_script() {
    let mut site = Site::new(Engines::Auto);
    let provision = json!({ "image": "mariadb:11.8", "script": "false", "secrets": {} });
    let request = json!({ "DBInstanceIdentifier": "shop", "Engine": "mariadb", "MasterUsername": "app", "DrydockProvision": provision });
    site.create_as_earlier_leader(&request);
    site.0.run_timers();
    site.settle();
    let variables = site.container(&site.live()[0]).environment;
    assert!(variables.iter().any(|variable| variable.value().contains("--skip-ssl")));
}
