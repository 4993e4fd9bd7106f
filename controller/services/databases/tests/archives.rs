//! Snapshots on their way to the controllers, and from there to any host.

use drydock_model::managed::{DOWNLOAD_DUMP, DUMP_BYTES_MAX};

use super::*;

fn snapshot() -> Value {
    json!({ "DBSnapshotIdentifier": "first" })
}

fn restore(site: &mut Site) -> Result<Value, String> {
    site.ask("rds:RestoreDBInstanceFromDBSnapshot", with(snapshot(), json!({ "DBInstanceIdentifier": "copy" })))
}

fn blobs(site: &Site) -> Vec<String> {
    site.0.state.integrations().into_iter().flat_map(|service| service.blobs(&site.0.state)).collect()
}

/// A site whose second live task uploads the snapshot `first`.
fn uploading() -> Site {
    let mut site = Site::with_shop(json!({}));
    site.upgrade_agents();
    site.shop("CreateDBSnapshot", snapshot()).unwrap();
    site.end(&site.live()[1], 0, "");
    site
}

#[test]
fn a_snapshot_is_available_once_it_is_replicated_and_then_outlives_its_host() {
    let mut site = uploading();
    let upload = site.live().remove(1);
    site.append(&upload, 0, false);
    assert_eq!(site.snapshots(), ["first creating"]);
    assert_refused(restore(&mut site), "creating");
    site.append(&upload, 10, true);
    site.deregister(&site.host(), true).unwrap();
    assert_eq!(site.snapshots(), ["first available"]);

    restore(&mut site).unwrap();
    let server = site.live().remove(0);
    assert_ne!(server.instance, upload.instance);
    assert!(site.container(&server).environment.iter().any(|variable| variable.name() == DOWNLOAD_DUMP));
    assert_eq!(archive::of_task(&site.0.state, &server).unwrap().1.parts.len(), 2);
    site.shop("DeleteDBSnapshot", snapshot()).unwrap();
    assert_eq!(blobs(&site), ["part-0", "part-10"], "the restore still needs them");
    site.settle();
    assert_eq!(blobs(&site), [""; 0]);
}

#[test]
fn only_the_next_part_of_the_current_upload_is_accepted() {
    let mut site = uploading();
    let first = site.live().remove(1);
    site.append(&first, 0, false);
    site.end(&first, 1, "the agent was killed");
    assert!(archive::of_task(&site.0.state, site.0.state.task(first.key).unwrap()).is_none());
    let second = site.live().remove(1);
    for (task, offset) in [(&first, 10), (&site.live()[0], 10), (&second, 0), (&second, 20)] {
        assert!(matches!(site.append(task, offset, true), Outcome::Refused(_)), "{offset}");
    }
    let huge = archive::Part { digest: "huge".into(), size: DUMP_BYTES_MAX };
    assert!(matches!(site.0.apply(Command::Call(archive::append_call(&second, 10, huge, true))), Outcome::Refused(_)));
    assert_eq!(site.append(&second, 10, true), Outcome::Done);
    assert!(matches!(site.append(&second, 20, true), Outcome::Refused(_)));
    assert_eq!(blobs(&site), ["part-0", "part-10"]);
}

#[test]
fn a_dump_that_was_not_uploaded_stays_on_its_host_and_is_retried() {
    let mut site = uploading();
    for exit_code in [0, 1, 0] {
        site.end(&site.live()[1], exit_code, "the controller's disk is full");
    }
    assert_eq!(site.snapshots(), ["first failed"]);
    let listed = site.ask("rds:ListDatabases", json!({})).unwrap();
    assert!(text(&listed, "/unreplicatedSnapshots/0/problem").contains("disk is full"));
    restore(&mut site).unwrap();
    let volume = site.workload("rds/snapshot/first").volume;
    assert_eq!(site.workload("rds/db/copy").source, volume);

    let upload = site.live().remove(1);
    site.append(&upload, 0, true);
    site.end(&upload, 0, "");
    assert_eq!(site.live().len(), 2, "the folder stays while the restore reads it");
    assert_eq!(site.settle(), [volume]);
    assert_eq!(site.snapshots(), ["first available"]);
}

#[test]
fn a_snapshot_of_an_earlier_agent_is_uploaded_after_the_upgrade() {
    let mut site = Site::with_shop(json!({}));
    site.shop("CreateDBSnapshot", snapshot()).unwrap();
    assert_eq!(site.settle(), ["snapshot"]);
    let listed = site.ask("rds:ListDatabases", json!({})).unwrap();
    assert!(text(&listed, "/unreplicatedSnapshots/0/problem").contains("stay on this machine"));
    site.upgrade_agents();
    assert_eq!(site.snapshots(), ["first available"]);
    assert_eq!(site.settle()[0], "upload");
    assert_eq!(blobs(&site), ["part-0"]);
}

#[test]
fn real_data_is_restored_only_by_a_host_that_downloads_it() {
    let mut site = uploading();
    site.settle();
    site.register_hosts(4_096);
    site.register("simulated", 8_192, "simulated", Serves::default(), &[]);
    restore(&mut site).unwrap();
    assert_eq!(site.live().len(), 1);
    site.upgrade_agents();
    assert_eq!(site.live().len(), 2);
}
