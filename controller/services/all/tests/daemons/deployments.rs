//! Deployments that replace instances, and their rollbacks.

use drydock_model::status::InstanceStatus;
use drydock_world::text;
use serde_json::json;

use super::{DAEMON, Site, assert_says};

#[test]
fn instances_are_replaced_in_batches_and_daemons_stop_last() {
    for (percent, batch_size) in [(0, 1), (30, 2), (100, 4)] {
        let mut site = Site::running(4, json!({}));
        let arn = site.update(json!({ "deploymentConfiguration": { "drainPercent": percent } }));
        let mut most_draining = 0;
        site.until("the deployment succeeds", |site| {
            site.assert_covered();
            assert!(site.cloud.running("service:web") >= 4);
            let draining = site.cloud.instances().iter().filter(|row| row.status == InstanceStatus::Draining).count();
            most_draining = draining.max(most_draining);
            site.deployment(&arn)["status"] == "SUCCESSFUL"
        });
        assert_eq!(most_draining, batch_size);
        assert_eq!(site.versions(), [2; 4]);
        assert_eq!(site.cloud.launched.len(), 8);
        assert_eq!(site.deployment(&arn)["targetDaemonRevision"]["totalRunningInstanceCount"], 4);
        assert_eq!(site.cloud.world.reimported().digest(), site.cloud.world.state.digest());
    }
}

#[test]
fn creation_and_deletion_replace_existing_instances() {
    let mut site = Site::new();
    site.serve(2);
    site.pass(60);
    let original = site.instances();
    let creation = site.create(json!({}));
    site.finish(&creation, "SUCCESSFUL");
    assert!(site.instances().is_disjoint(&original));
    assert_eq!(site.versions(), [1, 1]);

    let deletion = site.delete();
    site.finish(&deletion, "SUCCESSFUL");
    assert!(site.versions().is_empty());
    assert_eq!(site.cloud.running("service:web"), 2);
}

#[test]
fn the_daemon_leaves_a_provider_that_an_update_omits() {
    let mut site = Site::running(1, json!({}));
    let spare = site.cloud.provider("spare", json!({}));
    let arn = site.update(json!({ "capacityProviderArns": [spare] }));
    assert_eq!(site.revisions()[0]["capacityProviders"][0]["arn"], spare);
    assert_eq!(site.revisions()[1]["totalRunningCount"], 1);
    site.finish(&arn, "SUCCESSFUL");
    assert!(site.versions().is_empty());
    assert_eq!(site.cloud.running("service:web"), 1);
}

#[test]
fn the_circuit_breaker_rolls_back_without_disturbing_the_service() {
    let mut site = Site::running(2, json!({}));
    let stable = site.revisions()[0]["arn"].take();
    let tasks = site.tasks("service:web");
    site.broken = vec![2];
    let arn = site.update(json!({}));
    let deployment = site.finish(&arn, "ROLLBACK_SUCCESSFUL");
    assert_eq!(deployment["circuitBreaker"], json!({ "failureCount": 3, "threshold": 3, "status": "TRIGGERED" }));
    assert_eq!(deployment["rollback"]["rollbackTargetDaemonRevisionArn"], stable);
    assert_says(&text(&deployment, "/statusReason"), "CannotPullContainerError");
    assert_says(&site.problems(), "The daemon was rolled back. The circuit breaker tripped");
    assert_eq!(site.revisions()[0]["arn"], stable);
    assert_eq!(site.tasks("service:web"), tasks);
    site.cloud.world.now += 3_600_001;
    assert_eq!(site.problems(), "");
}

#[test]
fn failures_of_a_non_critical_daemon_trip_the_circuit_breaker() {
    let mut site = Site::running(4, json!({}));
    site.broken = vec![2];
    let arn = site.update(json!({ "critical": false }));
    site.finish(&arn, "ROLLBACK_SUCCESSFUL");
    site.assert_covered();
    assert!(!site.versions().contains(&2));
}

#[test]
fn a_failed_first_deployment_stops_and_an_update_repairs_it() {
    let mut site = Site::new();
    site.serve(1);
    site.pass(60);
    site.broken = vec![1];
    let arn = site.create(json!({}));
    assert_says(&text(&site.finish(&arn, "STOPPED"), "/statusReason"), "no earlier revision");
    assert_eq!(site.cloud.running("service:web"), 1);
    let repair = site.update(json!({}));
    site.finish(&repair, "SUCCESSFUL");
    assert_eq!(site.versions(), [2]);
    assert_eq!(site.problems(), "");
}

#[test]
fn downtime_does_not_count_towards_the_time_limit() {
    let mut site = Site::running(2, json!({}));
    let arn = site.update(json!({}));
    let world = &mut site.cloud.world;
    let later = world.now + world.state.settings().deployment_limit_ms;
    world.apply(drydock_state::Command::SetClock(later));
    world.now = later;
    site.finish(&arn, "SUCCESSFUL");
}

fn set_alarm(site: &mut Site, state: &str) {
    site.call("cloudwatch:SetAlarmState", json!({ "AlarmName": "errors", "StateValue": state, "StateReason": "test" }));
}

/// A site whose deployment has just begun to bake, with the deployment's ARN.
fn baking(alarm_state: &str) -> (Site, String) {
    let mut site = Site::running(1, json!({}));
    let alarm = json!({
        "AlarmName": "errors", "Namespace": "Shop", "MetricName": "Errors", "Statistic": "Sum", "Period": 60, "Threshold": 1,
        "EvaluationPeriods": 1, "ComparisonOperator": "GreaterThanThreshold", "TreatMissingData": "ignore",
    });
    site.call("cloudwatch:PutMetricAlarm", alarm);
    set_alarm(&mut site, alarm_state);
    let alarms = json!({ "enable": true, "alarmNames": ["errors"] });
    let arn = site.update(json!({ "deploymentConfiguration": { "bakeTimeInMinutes": 1, "alarms": alarms } }));
    site.until("the bake time begins", |site| text(&site.deployment(&arn), "/statusReason").contains("bake time"));
    (site, arn)
}

#[test]
fn the_bake_time_passes_despite_an_alarm_that_was_already_firing() {
    let (mut site, arn) = baking("ALARM");
    site.pass(58);
    assert_eq!(site.deployment(&arn)["status"], "IN_PROGRESS");
    site.pass(3);
    assert_eq!(site.deployment(&arn)["status"], "SUCCESSFUL");
    assert_eq!(site.deployment(&arn)["alarms"]["status"], "MONITORING_COMPLETE");
}

#[test]
fn an_alarm_starts_a_rollback_which_can_fail() {
    for (broken, status, version) in [(vec![], "ROLLBACK_SUCCESSFUL", 1), (vec![1], "ROLLBACK_FAILED", 2)] {
        let (mut site, arn) = baking("OK");
        site.broken = broken;
        set_alarm(&mut site, "ALARM");
        let alarms = json!({ "status": "TRIGGERED", "alarmNames": ["errors"], "triggeredAlarmNames": ["errors"] });
        assert_eq!(site.finish(&arn, status)["alarms"], alarms);
        assert_eq!(site.versions(), [version]);
    }
}

#[test]
fn a_deployment_names_the_standalone_task_that_it_waits_for() {
    let mut site = Site::new();
    site.cloud.run("web", "pool", json!({}));
    site.pass(20);
    let task = site.tasks("family:web")[0].key.to_string();
    let arn = site.create(json!({}));
    site.pass(60);
    assert_says(&text(&site.deployment(&arn), "/statusReason"), &task);
    site.call("StopTask", json!({ "task": task }));
    site.finish(&arn, "SUCCESSFUL");
}

#[test]
fn the_provider_and_the_cluster_can_be_deleted_right_after_the_daemon() {
    let mut site = Site::running(1, json!({}));
    site.call("DeleteService", json!({ "service": "web", "force": true }));
    site.pass(60);
    let provider = json!({ "capacityProvider": "pool" });
    let kept = site.call("DeleteCapacityProvider", provider.clone())["capacityProvider"].take();
    assert_eq!(kept["updateStatus"], "DELETE_FAILED");
    assert_says(&text(&kept, "/updateStatusReason"), "in use by a daemon");
    site.delete();
    site.call("DeleteCapacityProvider", provider);
    site.call("DeleteCluster", json!({ "cluster": "default" }));
    site.refuses("DescribeDaemon", json!({ "daemonArn": DAEMON }), "DaemonNotFoundException");
}
