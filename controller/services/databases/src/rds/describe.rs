//! RDS's resources as clients see them, with the statuses of their workloads.

use drydock_kit::SCHEMA_KEPT_DATA;
use drydock_kit::managed::Workload;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::text;
use drydock_kit::table::{Answered, By, Members, Records};
use serde_json::json;

use super::server::is_empty_cluster;
use super::{CLUSTER, CLUSTER_SNAPSHOT, INSTANCE, OF_CLUSTER, OF_INSTANCE, SNAPSHOT};
use crate::resource::{Resource, condition, condition_at, identifier};

pub(super) fn instances(records: &Records<'_>, given: &Members) -> Answered {
    let mut given = given.clone();
    given.entry(INSTANCE.id).and_modify(|id| *id = json!(id.as_str().map(identifier)));
    INSTANCE.list(
        records,
        &given,
        &[
            By::Named(INSTANCE.id, INSTANCE.id),
            By::Filter("db-instance-id", INSTANCE.id),
            By::Filter("db-cluster-id", CLUSTER.id),
            By::Filter("dbi-resource-id", "DbiResourceId"),
            By::Filter("domain", "Domain"),
            By::Filter("engine", "Engine"),
        ],
    )
}

pub(super) fn clusters(records: &Records<'_>, given: &Members) -> Answered {
    CLUSTER.list(
        records,
        given,
        &[
            By::Named(CLUSTER.id, CLUSTER.id),
            By::Filter("db-cluster-id", CLUSTER.id),
            By::Filter("db-cluster-resource-id", "DbClusterResourceId"),
            By::Filter("clone-group-id", "CloneGroupId"),
            By::Filter("domain", "Domain"),
            By::Filter("engine", "Engine"),
        ],
    )
}

/// There are no global clusters, but Terraform looks for them whenever it reads a cluster.
pub(super) fn global_clusters(_: &Records<'_>, _: &Members) -> Answered {
    Ok(set(json!({ "GlobalClusters": [] })))
}

const BY_TYPE: By = By::Is("SnapshotType", "SnapshotType");

pub(super) fn snapshots(records: &Records<'_>, given: &Members) -> Answered {
    SNAPSHOT.list(
        records,
        given,
        &[
            By::Named(SNAPSHOT.id, SNAPSHOT.id),
            By::Is(INSTANCE.id, INSTANCE.id),
            By::Is("DbiResourceId", "DbiResourceId"),
            BY_TYPE,
            By::Filter("db-instance-id", INSTANCE.id),
            By::Filter("db-snapshot-id", SNAPSHOT.id),
            By::Filter("dbi-resource-id", "DbiResourceId"),
            By::Filter("snapshot-type", "SnapshotType"),
            By::Filter("engine", "Engine"),
        ],
    )
}

pub(super) fn cluster_snapshots(records: &Records<'_>, given: &Members) -> Answered {
    let by = &[
        By::Named(CLUSTER_SNAPSHOT.id, CLUSTER_SNAPSHOT.id),
        By::Is(CLUSTER.id, CLUSTER.id),
        BY_TYPE,
        By::Filter("db-cluster-id", CLUSTER.id),
        By::Filter("db-cluster-snapshot-id", CLUSTER_SNAPSHOT.id),
        By::Filter("snapshot-type", "SnapshotType"),
        By::Filter("engine", "Engine"),
    ];
    let mut request = given.clone();
    // A snapshot doesn't store the resource id of its cluster. An unknown id is no cluster's name either, and so finds nothing.
    if let Some(resource_id) = given.get("DbClusterResourceId") {
        let cluster =
            CLUSTER.all(records.state, records.scope).find(|row| row.get("DbClusterResourceId") == Some(resource_id));
        let name = cluster.and_then(|mut row| row.remove(CLUSTER.id));
        request.insert(CLUSTER.id.to_owned(), name.unwrap_or_else(|| resource_id.clone()));
    }
    CLUSTER_SNAPSHOT.list(records, &request, by)
}

fn show_status(resource: &Resource, records: &Records<'_>, row: &mut Members, workload: &Workload) {
    let (status, trouble) = if records.state.schema() >= SCHEMA_KEPT_DATA {
        condition_at(records.state, workload, records.now)
    } else {
        condition(records.state, workload)
    };
    row.insert(resource.status.to_owned(), json!(status));
    if let Some(message) = trouble {
        let info = json!({ "StatusType": "drydock", "Normal": false, "Status": status, "Message": message });
        row.insert("StatusInfos".to_owned(), json!([info]));
    }
}

pub(super) fn show_instance(records: &Records<'_>, row: &mut Members) {
    let Records { state, scope, .. } = *records;
    let owner = if OF_INSTANCE.is_member(row) { &OF_CLUSTER } else { &OF_INSTANCE };
    let Some(workload) = owner.resource.workload(state, scope, row) else { return };
    show_status(&INSTANCE, records, row, &workload);
    let wanted = owner.resource.get(state, scope, row).and_then(|own| owner.arguments(state, scope, &own));
    if wanted.ok() != workload.server.map(|server| server.arguments)
        && let Some(status) =
            row.get_mut("DBParameterGroups").and_then(|all| all.pointer_mut("/0/ParameterApplyStatus"))
    {
        *status = json!("pending-reboot");
    }
}

pub(super) fn show_cluster(records: &Records<'_>, row: &mut Members) {
    let Some(workload) = CLUSTER.workload(records.state, records.scope, row) else { return };
    if !is_empty_cluster(row) || !workload.status(records.state).starts_with("stop") {
        show_status(&CLUSTER, records, row, &workload);
    }
}

pub(super) fn show_snapshot(records: &Records<'_>, row: &mut Members) {
    let snapshot = if row.contains_key(SNAPSHOT.id) { &SNAPSHOT } else { &CLUSTER_SNAPSHOT };
    let Some(files) = snapshot.workload(records.state, records.scope, row) else { return };
    show_status(snapshot, records, row, &files);
    if text(row, snapshot.status) == "creating" {
        row.insert("PercentProgress".to_owned(), json!(0));
    }
}
