//! Creates, changes and deletes cache clusters and replication groups. A cache has no data to save, so its row is removed at once.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::managed::{self, Workload};
use drydock_kit::table::rows::{set, some};
use drydock_kit::table::template::{number, text, texts};
use drydock_kit::table::{Answered, Does, Members};
use drydock_kit::{Apply, AwsError, refused};
use serde_json::{Value, json};

use super::nodes::{self, MEMBERS, NODES, NODES_MAX};
use super::{CLUSTER, GROUP, PARAMETERS};
use crate::provision::{PASSWORD, Provision, TLS, engine_of, secret_name};
use crate::resource::{Resource, check_identifier, conflict, invalid, is_on};
use crate::{defaults, engines, parameters};

const SHARDS: &str = "NumNodeGroups";
const REPLICAS: &str = "ReplicasPerNodeGroup";
/// Members of a replication group, and replicas of one shard, as on AWS.
const MEMBERS_MAX: u64 = 90;
const REPLICAS_MAX: u64 = 5;
/// The fields that a group's members take from the group.
const INHERITED: &[&str] = &[
    GROUP.id,
    PARAMETERS.id,
    "Engine",
    "EngineVersion",
    "CacheNodeType",
    "Port",
    "CacheSubnetGroupName",
    "SecurityGroupIds",
    "PreferredMaintenanceWindow",
    "AutoMinorVersionUpgrade",
    "AuthTokenEnabled",
    "TransitEncryptionEnabled",
    "TransitEncryptionMode",
    "AtRestEncryptionEnabled",
    "SnapshotWindow",
    "SnapshotRetentionLimit",
    "NotificationTopicArn",
];
/// Fields that ask for features that Drydock doesn't have.
const UNSUPPORTED: &[&str] = &[
    "SnapshotArns",
    "SnapshotName",
    "UserGroupIds",
    "UserGroupIdsToAdd",
    "GlobalReplicationGroupId",
    "PrimaryClusterId",
];

/// Checks a request, and writes its fields as they are stored.
fn normalize(given: &mut Members, provision: &Provision) -> Result<(), AwsError> {
    if let Some(field) =
        UNSUPPORTED.iter().find(|field| texts(given.get(**field)).iter().any(|value| !value.is_empty()))
    {
        return Err(conflict(Gap, format!("Drydock doesn't support {field}.")));
    }
    given
        .entry("EngineVersion")
        .and_modify(|version| *version = json!(version.as_str().map(|given| engines::version("", given))));
    given
        .entry("PreferredMaintenanceWindow")
        .and_modify(|window| *window = json!(window.as_str().map(str::to_lowercase)));
    let removes_token = given.remove("AuthTokenUpdateStrategy") == Some(json!("DELETE"));
    if removes_token || provision.has_password() {
        given.insert("AuthTokenEnabled".to_owned(), json!(!removes_token));
    }
    Ok(())
}

pub(super) fn create(owner: &Resource, apply: &mut Apply<'_>, given: &Members) -> Answered {
    let ((provision, mut given), is_group) = (Provision::split(given), owner.id == GROUP.id);
    normalize(&mut given, &provision)?;
    let id = text(&given, owner.id).to_lowercase();
    check_identifier(owner.id, &id, if is_group { 40 } else { 50 })?;
    if !is_group && given.contains_key(GROUP.id) {
        return Err(conflict(Gap, "Drydock adds a member to a replication group only by IncreaseReplicaCount."));
    }
    given.entry("Engine").or_insert(json!("redis"));
    let engine =
        engine_of(&given)?.filter(|(engine, _)| engine.is_cache() && !(is_group && engine.name == "memcached"));
    let (engine, major) = engine.ok_or_else(|| invalid(Gap, format!("Invalid engine for a {}.", owner.kind)))?;
    let values = parameters::values(&PARAMETERS, apply.state, apply.scope, &given)?;
    let is_sharded = number(&given, SHARDS) > 1
        || text(&given, "ClusterMode") == "enabled"
        || text(&given, PARAMETERS.id).ends_with(".cluster.on")
        || values.iter().any(|(name, value)| name == "cluster-enabled" && value == "yes");
    let mut fields = set(json!({
        "EngineVersion": engines::version(engine.name, ""), "Port": engine.port, NODES: 1,
        PARAMETERS.id: defaults::cache_parameter_group(engine.name, &major, is_sharded),
        SHARDS: 1, REPLICAS: number(&given, "NumCacheClusters").saturating_sub(1), "ClusterEnabled": is_sharded && is_group,
    }));
    fields.extend(given);
    fields.extend(set(json!({ owner.id: id, MEMBERS: [] })));
    let row = owner.write(apply, Does::Create, fields)?;
    provision.store_secrets(apply)?;
    let fresh = (!provision.image.is_empty()).then(|| provision.equip(apply.state, Workload::default()));
    settle(owner, apply, row, fresh.as_ref())
}

/// The row of a cache that has its own servers.
fn own_row(owner: &Resource, apply: &Apply<'_>, given: &Members) -> Answered {
    let row = owner.get(apply.state, apply.scope, given)?;
    if owner.id != GROUP.id && row.contains_key(GROUP.id) {
        return Err(refused(
            Aws,
            CLUSTER.wrong_state,
            "The cluster is a member of a replication group. Change the group instead.",
        ));
    }
    Ok(row)
}

pub(super) fn modify(owner: &Resource, apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (provision, mut given) = Provision::split(given);
    normalize(&mut given, &provision)?;
    let old = own_row(owner, apply, &given)?;
    if let Some(mode) = given.remove("ClusterMode") {
        given.insert("ClusterEnabled".to_owned(), json!(mode == "enabled"));
    }
    let row = owner.write(apply, Does::Change, given)?;
    if (text(&old, "Engine"), text(&row, "Engine")) != ("redis", "valkey") && old.get("Engine") != row.get("Engine") {
        return Err(conflict(Aws, "The engine can change only from Redis to Valkey."));
    }
    provision.store_secrets(apply)?;
    if !is_on(&row, "AuthTokenEnabled") {
        managed::remove_secret(apply, &secret_name(&owner.workload_name(&row), PASSWORD));
    }
    let is_upgrade = ["Engine", "EngineVersion"].iter().any(|field| old.get(*field) != row.get(*field));
    let fresh = if is_upgrade && !provision.image.is_empty() {
        Some(provision.equip(apply.state, Workload::default()))
    } else {
        first_node(owner, apply, &row).filter(|_| provision.has_password())
    };
    settle(owner, apply, row, fresh.as_ref())
}

fn first_node(owner: &Resource, apply: &Apply<'_>, row: &Members) -> Option<Workload> {
    owner.workload(apply.state, apply.scope, row).filter(|workload| !workload.is_deleted)
}

/// Changes the number of a group's replicas or shards.
pub(super) fn resize(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let sizes = set(json!({ REPLICAS: given.get("NewReplicaCount"), SHARDS: given.get("NodeGroupCount") }));
    if sizes.is_empty() {
        return Err(conflict(Gap, "Drydock needs NewReplicaCount or NodeGroupCount."));
    }
    let row = GROUP.edit(apply, given, Value::Object(sizes))?;
    settle(&GROUP, apply, row, None)
}

pub(super) fn reboot(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let cluster = CLUSTER.get(apply.state, apply.scope, given)?;
    let owner = if cluster.contains_key(GROUP.id) { &GROUP } else { &CLUSTER };
    let row = owner.get(apply.state, apply.scope, &cluster)?;
    nodes::update(apply, owner, &row, first_node(owner, apply, &row).as_ref())?;
    Ok(CLUSTER.response(apply, cluster))
}

pub(super) fn delete(owner: &Resource, apply: &mut Apply<'_>, given: &Members) -> Answered {
    let row = own_row(owner, apply, given)?;
    if is_on(given, "RetainPrimaryCluster") {
        return Err(conflict(Gap, "Drydock doesn't support RetainPrimaryCluster."));
    }
    let mut response = owner.response(apply, row.clone());
    response[owner.noun][owner.status] = json!("deleting");
    set_members(apply, &row, &[])?;
    nodes::truncate(apply, owner, &row, 0);
    for variable in [PASSWORD, TLS] {
        managed::remove_secret(apply, &secret_name(&owner.workload_name(&row), variable));
    }
    owner.write(apply, Does::Delete, given.clone()).map(|_| response)
}

/// Brings a cache's members and workloads in line with its row, and returns the response.
fn settle(owner: &Resource, apply: &mut Apply<'_>, mut row: Members, fresh: Option<&Workload>) -> Answered {
    let most = if text(&row, "Engine") == "memcached" { NODES_MAX } else { 1 };
    if !(1..=most).contains(&number(&row, NODES)) {
        return Err(invalid(Origin::Quota, format!("{NODES} must be at least 1, and at most {most} for this engine.")));
    }
    if owner.id == GROUP.id {
        let (id, is_sharded) = (text(&row, GROUP.id), is_on(&row, "ClusterEnabled"));
        let (shards, replicas) = (number(&row, SHARDS), number(&row, REPLICAS));
        if replicas > REPLICAS_MAX || !(1..=if is_sharded { MEMBERS_MAX / (replicas + 1) } else { 1 }).contains(&shards)
        {
            let limits = format!(
                "{REPLICAS_MAX} replicas of a shard and {MEMBERS_MAX} nodes, and several shards only in cluster mode"
            );
            return Err(invalid(Origin::Quota, format!("A replication group can have {limits}.")));
        }
        let shards = (1..=shards).map(|shard| if is_sharded { format!("{id}-{shard:04}") } else { id.to_owned() });
        let members: Vec<_> =
            shards.flat_map(|shard| (1..=replicas + 1).map(move |at| format!("{shard}-{at:03}"))).collect();
        set_members(apply, &row, &members)?;
        row = GROUP.edit(apply, &row, json!({ MEMBERS: members }))?;
    }
    nodes::update(apply, owner, &row, fresh)?;
    Ok(owner.response(apply, row))
}

/// Creates, updates and removes the cache clusters that stand for a group's members.
fn set_members(apply: &mut Apply<'_>, group: &Members, members: &[String]) -> Result<(), AwsError> {
    let old = texts(group.get(MEMBERS));
    for id in old.iter().filter(|id| members.iter().all(|member| member != *id)) {
        CLUSTER.write(apply, Does::Forget, set(json!({ CLUSTER.id: id })))?;
    }
    for id in members {
        let mut fields = some(group, INHERITED);
        fields.extend(set(json!({ CLUSTER.id: id, NODES: 1 })));
        CLUSTER.write(apply, if old.contains(&id.as_str()) { Does::Change } else { Does::Create }, fields)?;
    }
    Ok(())
}
