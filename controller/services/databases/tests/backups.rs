//! Daily snapshots and their expiry.

use super::*;

const HOUR_MS: u64 = 3_600_000;
/// 2040-01-01 at 00:00 UTC.
const NEW_YEAR: u64 = 2_208_988_800_000;

/// A site whose database was created on 1 January at noon.
fn site(settings: Value) -> Site {
    let mut site = Site::new(Engines::Auto);
    site.upgrade_agents();
    set_time(&mut site, 1, 12);
    site.create(settings).unwrap();
    site.settle();
    site
}

fn set_time(site: &mut Site, day: u64, hour: u64) {
    site.0.now = NEW_YEAR + ((day - 1) * 24 + hour) * HOUR_MS;
    site.0.run_timers();
}

/// The days of January that have a snapshot, once the cluster has settled at this time.
fn days_at(site: &mut Site, day: u64, hour: u64) -> Vec<u64> {
    set_time(site, day, hour);
    site.settle();
    site.0.run_timers();
    site.snapshots().iter().map(|name| name.split('-').nth(3).unwrap().parse().unwrap()).collect()
}

#[test]
fn a_snapshot_is_taken_in_each_window_and_kept_for_the_retention_period() {
    let site = &mut site(json!({ "BackupRetentionPeriod": 2, "PreferredBackupWindow": "08:30-09:30" }));
    assert!(days_at(site, 2, 8).is_empty());
    assert_eq!(days_at(site, 2, 9), [2]);
    assert_eq!(site.snapshots(), ["rds:shop-2040-01-02-08-30 available"]);
    let request = json!({ "DBSnapshotIdentifier": "rds:shop-2040-01-02-08-30" });
    assert_refused(site.shop("DeleteDBSnapshot", request), "Only manual");
    assert_eq!(days_at(site, 3, 20), [2, 3], "a missed window is made up for");
    assert_eq!(days_at(site, 4, 8), [2, 3]);
    assert_eq!(days_at(site, 4, 10), [3, 4]);
    site.shop("ModifyDBInstance", json!({ "BackupRetentionPeriod": 0 })).unwrap();
    assert!(days_at(site, 5, 10).is_empty());
}

#[test]
fn the_last_snapshot_of_a_lost_database_never_expires() {
    let site = &mut site(json!({}));
    assert_eq!(days_at(site, 2, 6), [2]);
    site.deregister(&site.host(), true).unwrap();
    assert_eq!(days_at(site, 20, 6), [2]);
    site.shop("DeleteDBInstance", json!({ "SkipFinalSnapshot": true })).unwrap();
    assert_eq!(days_at(site, 21, 6), [2]);
    let request = json!({ "DBSnapshotIdentifier": "rds:shop-2040-01-02-05-00" });
    site.shop("RestoreDBInstanceFromDBSnapshot", request.clone()).unwrap();
    site.shop("DeleteDBSnapshot", request).unwrap();
    assert!(days_at(site, 21, 7).is_empty());
}

#[test]
fn snapshots_go_with_their_database_unless_they_are_retained() {
    for (setting, kept) in [(json!(null), 0), (json!(true), 0), (json!(false), 1)] {
        let site = &mut site(json!({ "BackupRetentionPeriod": 3 }));
        days_at(site, 2, 6);
        site.shop("DeleteDBInstance", json!({ "SkipFinalSnapshot": true, "DeleteAutomatedBackups": setting })).unwrap();
        assert_eq!(days_at(site, 2, 7).len(), kept);
        assert_eq!(days_at(site, 5, 5).len(), kept);
        days_at(site, 5, 7);
        assert!(site.is_empty());
    }
}

#[test]
fn a_failed_snapshot_replaces_nothing_and_is_repeated() {
    let site = &mut site(json!({}));
    days_at(site, 2, 6);
    set_time(site, 3, 7);
    for _ in 0..3 {
        site.end(&site.live()[1], 1, "the disk is full");
    }
    assert_eq!(site.snapshots(), ["rds:shop-2040-01-02-05-00 available", "rds:shop-2040-01-03-05-00 failed"]);
    days_at(site, 3, 9);
    assert_eq!(site.snapshots(), ["rds:shop-2040-01-03-05-00 available"]);
}

#[test]
fn a_failed_daily_snapshot_does_not_cancel_a_deletion() {
    let site = &mut site(json!({}));
    set_time(site, 2, 6);
    site.shop("DeleteDBInstance", json!({ "SkipFinalSnapshot": true })).unwrap();
    for _ in 0..3 {
        site.end(&site.live()[1], 1, "the disk is full");
    }
    assert_eq!(site.status(), "deleting");
    days_at(site, 2, 8);
    assert!(site.is_empty());
}

#[test]
fn a_cluster_gets_one_snapshot_for_all_its_instances() {
    let site = &mut site(json!({ "BackupRetentionPeriod": 0 }));
    let cluster = json!({ "DBClusterIdentifier": "main", "Engine": "aurora-postgresql" });
    let credentials = json!({ "MasterUsername": "app", "MasterUserPassword": "password" });
    site.ask("rds:CreateDBCluster", with(cluster.clone(), credentials)).unwrap();
    site.shop(
        "CreateDBInstance",
        with(cluster, json!({ "DBInstanceIdentifier": "writer", "DBInstanceClass": "db.t3.micro" })),
    )
    .unwrap();
    days_at(site, 2, 6);
    assert!(days_at(site, 3, 7).is_empty());
    let listed = site.ask("rds:DescribeDBClusterSnapshots", json!({ "SnapshotType": "automated" })).unwrap();
    assert_eq!(text(&listed, "/DBClusterSnapshots/0/DBClusterSnapshotIdentifier"), "rds:main-2040-01-03-05-00");
}

#[test]
fn invalid_periods_and_windows_are_refused() {
    let site = &mut site(json!({ "BackupRetentionPeriod": 35, "PreferredBackupWindow": "23:45-00:15" }));
    for days in [-1, 36] {
        assert_refused(site.shop("ModifyDBInstance", json!({ "BackupRetentionPeriod": days })), "between 0 and 35");
    }
    for window in ["night", "24:00-01:00", "01:60-03:00", "01:00", "23:45-00:14", "03:00-03:00"] {
        assert_refused(site.shop("ModifyDBInstance", json!({ "PreferredBackupWindow": window })), "backup window");
    }
}

#[test]
fn the_snapshots_of_a_broken_database_outlive_it() {
    let site = &mut site(json!({}));
    days_at(site, 2, 6);
    site.end(&site.live()[0], 66, "the data is missing");
    site.shop("DeleteDBInstance", json!({ "SkipFinalSnapshot": true })).unwrap();
    assert_eq!(days_at(site, 9, 6), [2]);
}

#[test]
fn snapshots_stay_until_the_final_snapshot_is_replicated() {
    let site = &mut site(json!({}));
    days_at(site, 2, 6);
    site.register_hosts(4_096);
    site.shop("DeleteDBInstance", json!({ "FinalDBSnapshotIdentifier": "last" })).unwrap();
    site.settle();
    assert_eq!(site.snapshots().len(), 2);
    site.upgrade_agents();
    site.settle();
    assert_eq!(site.snapshots(), ["last available"]);
}

#[test]
fn a_reboot_interrupts_a_dump_which_is_then_repeated() {
    let site = &mut site(json!({}));
    set_time(site, 2, 6);
    site.shop("RebootDBInstance", json!({})).unwrap();
    let dump = site.live().remove(1);
    assert!(dump.is_told_to_stop());
    site.end(&dump, 137, "");
    assert_eq!(site.settle()[..2], ["snapshot", "upload"]);
}

#[test]
fn a_database_without_a_usable_window_gets_the_default_window() {
    let site = &mut site(json!({ "PreferredBackupWindow": "" }));
    days_at(site, 2, 6);
    assert_eq!(site.snapshots(), ["rds:shop-2040-01-02-05-00 available"]);
}

#[test]
fn the_timers_of_an_idle_database_wait_between_their_polls() {
    let site = site(json!({}));
    let state = &site.0.state;
    let scope = scope();
    let query = drydock_kit::Query::at(state, &scope, site.0.now);
    let keys = state.timed_documents();
    assert_eq!(keys.len(), 2);
    for key in keys {
        let timer = state.timers().into_iter().find(|timer| timer.is_for(&key)).unwrap();
        let next = (timer.next)(state.document_row(&key).unwrap(), &query);
        assert!(matches!(next, drydock_kit::Next::At(at) if (query.now + 1_000..query.now + 60_000).contains(&at)));
    }
}

#[test]
fn a_replicated_snapshot_is_not_replaced_by_one_that_only_its_host_has() {
    let site = &mut site(json!({}));
    days_at(site, 2, 6);
    site.register_hosts(4_096);
    assert_eq!(days_at(site, 3, 7), [2, 3]);
    assert_eq!(days_at(site, 4, 8), [2, 4]);
}

#[test]
fn an_unfinished_snapshot_expires_only_after_it_has_finished() {
    let site = &mut site(json!({}));
    set_time(site, 2, 6);
    site.shop("ModifyDBInstance", json!({ "BackupRetentionPeriod": 0 })).unwrap();
    assert_eq!(site.0.run_timers(), 0);
    assert!(days_at(site, 2, 7).is_empty());
}
