//! Creates, changes, stops and deletes instances and clusters.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::managed;
use drydock_kit::table::rows::{set, some};
use drydock_kit::table::template::{at, items, text, texts};
use drydock_kit::table::{Answered, Does, Members};
use drydock_kit::{Apply, AwsError, SCHEMA_FAIR_STORES, refused};
use serde_json::{Value, json};

use super::credentials::{SECRET_ARN, change_password};
use super::server::{MEMBERS, domain};
use super::{CLUSTER, CLUSTER_PARAMETERS, DOMAIN_FIELDS, INSTANCE, OF_CLUSTER, Owner};
use crate::engines;
use crate::provision::{PASSWORD, Provision, TLS, engine_of, secret_name};
use crate::resource::{check_identifier, conflict, invalid, is_on};

/// Instances of one cluster, as on AWS.
const MEMBERS_MAX: usize = 16;
/// The fields that a cluster's instances take from the cluster.
const INHERITED: &[&str] = &[
    CLUSTER.id,
    "EngineVersion",
    "Port",
    "MasterUsername",
    "DBSubnetGroupName",
    "VpcSecurityGroupIds",
    "StorageEncrypted",
    "KmsKeyId",
    "PreferredBackupWindow",
];

impl Owner {
    pub(super) fn create(&self, apply: &mut Apply<'_>, given: &Members) -> Answered {
        let (provision, given) = Provision::split(given);
        if self.is_member(&given) {
            return self.join(apply, given);
        }
        let row = self.insert(apply, given, &provision)?;
        if !provision.image.is_empty() {
            let workload = self.new_workload(apply, &row, &provision)?;
            self.update(apply, &row, workload, false)?;
        }
        Ok(self.resource.response(apply, row))
    }

    /// Stores a new row with its endpoints and its master user's secret.
    pub(super) fn insert(&self, apply: &mut Apply<'_>, mut given: Members, provision: &Provision) -> Answered {
        let (id, domain) = (text(&given, self.resource.id).to_lowercase(), domain(apply.scope));
        if self.is_cluster {
            check_identifier(CLUSTER.id, &id, 63)?;
            if given.contains_key("GlobalClusterIdentifier") || given.contains_key("ReplicationSourceIdentifier") {
                return Err(conflict(Gap, "Drydock has no global clusters and no replication between clusters."));
            }
            let name = text(&given, "Engine").to_owned();
            let engine = engine_of(&given)?.filter(|(engine, _)| !engine.is_cache());
            let (engine, major) = engine.ok_or_else(|| invalid(Gap, format!("Invalid DB engine: {name:.64}")))?;
            given.entry("EngineVersion").or_insert(json!(engines::version(&name, "")));
            given.entry("Port").or_insert(json!(engine.port));
            given.entry(CLUSTER_PARAMETERS.id).or_insert(json!(format!("default.{name}{major}")));
            let (writer, reader) = (format!("{id}.cluster-{domain}"), format!("{id}.cluster-ro-{domain}"));
            given.extend(set(json!({ CLUSTER.id: id, "Endpoint": writer, "ReaderEndpoint": reader, MEMBERS: [] })));
        }
        let mut row = self.resource.write(apply, Does::Create, given)?;
        if !self.is_cluster {
            let endpoint =
                json!({ "Address": format!("{id}.{domain}"), "HostedZoneId": at(&row, "Endpoint.HostedZoneId") });
            row = INSTANCE.edit(apply, &row, json!({ "Endpoint": endpoint }))?;
        }
        self.update_master_secret(apply, row, provision)
    }

    /// Adds an instance to a cluster.
    fn join(&self, apply: &mut Apply<'_>, mut given: Members) -> Answered {
        let cluster = CLUSTER.get(apply.state, apply.scope, &given)?;
        CLUSTER.expect(apply, &cluster, |status| status != "deleting")?;
        check_identifier(INSTANCE.id, text(&given, INSTANCE.id), 63)?;
        if given.get("Engine") != cluster.get("Engine") {
            return Err(conflict(Aws, "The engine of the instance doesn't match the engine of its cluster."));
        }
        if items(&cluster, MEMBERS).count() >= MEMBERS_MAX {
            return Err(refused(
                Origin::Quota,
                "InstanceQuotaExceededFault",
                format!("A cluster can have at most {MEMBERS_MAX} instances."),
            ));
        }
        given.extend(some(&cluster, INHERITED));
        given.entry("PromotionTier").or_insert(json!(1));
        let row = self.insert(apply, given, &Provision::default())?;
        set_members(apply, &cluster, items(&cluster, MEMBERS).chain([&row]))?;
        Ok(INSTANCE.response(apply, row))
    }

    pub(super) fn modify(&self, apply: &mut Apply<'_>, given: &Members) -> Answered {
        let (provision, mut given) = Provision::split(given);
        let old = self.resource.get(apply.state, apply.scope, &given)?;
        self.resource.expect(apply, &old, |status| status != "deleting")?;
        change_log_exports(&old, &mut given);
        if apply.schema >= SCHEMA_FAIR_STORES {
            remove_disabled(&old, &mut given);
        }
        let row = self.resource.write(apply, Does::Change, given)?;
        let row = self.update_master_secret(apply, row, &provision)?;
        for member in items(&row, MEMBERS) {
            INSTANCE.edit(apply, member, json!(some(&row, INHERITED)))?;
        }
        if let Some(mut workload) = self.resource.workload(apply.state, apply.scope, &row) {
            let major = |row| engine_of(row).map(|found| found.map(|(engine, major)| (engine.name, major)));
            if major(&old)? != major(&row)? {
                return Err(conflict(
                    Gap,
                    "Drydock can't change the major version. Use `drydock database dump`, and load a new database.",
                ));
            }
            if provision.has_password() {
                provision.store_secrets(apply)?;
                change_password(&mut workload);
            }
            self.update(apply, &row, workload, false)?;
        }
        Ok(self.resource.response(apply, row))
    }

    pub(super) fn reboot(&self, apply: &mut Apply<'_>, given: &Members) -> Answered {
        let row = self.resource.get(apply.state, apply.scope, given)?;
        self.resource.expect(apply, &row, |status| !["deleting", "stopping", "stopped"].contains(&status))?;
        if self.is_member(&row) {
            OF_CLUSTER.reboot(apply, &row)?;
        }
        self.refresh(apply, &row, true)?;
        Ok(self.resource.response(apply, row))
    }

    pub(super) fn stop(&self, apply: &mut Apply<'_>, given: &Members) -> Answered {
        let row = self.own_row(apply, given)?;
        self.resource
            .expect(apply, &row, |status| ["available", "failed", "incompatible-parameters"].contains(&status))?;
        if given.contains_key(self.snapshot.id) {
            self.take_snapshot(apply, &row, some(given, &[self.snapshot.id]))?;
        }
        self.set_status(apply, &row, "stopped")
    }

    pub(super) fn start(&self, apply: &mut Apply<'_>, given: &Members) -> Answered {
        let row = self.own_row(apply, given)?;
        self.resource.expect(apply, &row, |status| status == "stopped")?;
        self.set_status(apply, &row, "available")
    }

    /// Runs a database that is stopped or only recorded.
    pub(super) fn run(&self, apply: &mut Apply<'_>, given: &Members) -> Answered {
        let (provision, given) = Provision::split(given);
        let row = self.own_row(apply, &given)?;
        self.resource.expect(apply, &row, |status| status != "deleting")?;
        if provision.image.is_empty() {
            return Err(conflict(
                Gap,
                "Only PostgreSQL, MySQL and MariaDB can run, and only after `drydock controller finish-upgrade`.",
            ));
        }
        let mut workload = match self.resource.workload(apply.state, apply.scope, &row) {
            Some(workload) if workload.host.is_some() => workload,
            Some(workload) => provision.equip(apply.state, workload),
            None => self.new_workload(apply, &row, &provision)?,
        };
        (workload.is_abandoned, workload.failures, workload.retry_at) = (false, 0, 0);
        workload.problem.clear();
        self.resource.store(apply, &row, &workload);
        let row = self.update_master_secret(apply, row, &provision)?;
        self.set_status(apply, &row, "available")
    }

    /// The row of a database that has its own data.
    pub(super) fn own_row(&self, apply: &Apply<'_>, given: &Members) -> Answered {
        let row = self.resource.get(apply.state, apply.scope, given)?;
        if self.is_member(&row) {
            return Err(conflict(Aws, "The instance is a member of a cluster. Use the cluster's operation instead."));
        }
        Ok(row)
    }

    pub(super) fn set_status(&self, apply: &mut Apply<'_>, row: &Members, status: &str) -> Answered {
        let row = self.resource.edit(apply, row, json!({ self.resource.status: status }))?;
        self.refresh(apply, &row, false)?;
        Ok(self.resource.response(apply, row))
    }

    pub(super) fn delete(&self, apply: &mut Apply<'_>, given: &Members) -> Answered {
        let row = self.resource.get(apply.state, apply.scope, given)?;
        if is_on(&row, "DeletionProtection") {
            let noun = if self.is_cluster { "Cluster" } else { "DB Instance" };
            return Err(conflict(
                Aws,
                format!("Cannot delete protected {noun}, please disable deletion protection and try again."),
            ));
        }
        if items(&row, MEMBERS).next().is_some() {
            return Err(refused(
                Aws,
                CLUSTER.wrong_state,
                "Cluster cannot be deleted, it still contains DB instances.",
            ));
        }
        let workload = self.resource.workload(apply.state, apply.scope, &row);
        match (given.get("FinalDBSnapshotIdentifier"), is_on(given, "SkipFinalSnapshot"), workload) {
            (.., Some(workload)) if workload.is_deleted => return Ok(self.resource.response(apply, row)),
            (None, false, Some(_)) | (Some(_), true, Some(_)) => {
                return Err(conflict(Aws, "Specify either FinalDBSnapshotIdentifier or SkipFinalSnapshot."));
            }
            (Some(name), false, Some(_)) => {
                self.resource.expect(apply, &row, |status| !["failed", "incompatible-parameters"].contains(&status))?;
                self.take_snapshot(apply, &row, set(json!({ self.snapshot.id: name })))?;
            }
            _ => {}
        }
        let Some(mut workload) = self.resource.workload(apply.state, apply.scope, &row) else {
            return self.remove(apply, &row);
        };
        let own = [PASSWORD, TLS].map(|variable| secret_name(&self.resource.workload_name(&row), variable));
        workload.secrets = own.into_iter().chain([text(&row, SECRET_ARN).to_owned()]).collect();
        self.retain_backups(apply, &row, &workload, given)?;
        workload.delete();
        self.resource.store(apply, &row, &workload);
        Ok(self.resource.response(apply, row))
    }

    /// Deletes a row that has no workload.
    fn remove(&self, apply: &mut Apply<'_>, row: &Members) -> Answered {
        managed::remove_secret(apply, text(row, SECRET_ARN));
        let removed = self.resource.write(apply, Does::Delete, some(row, &[self.resource.id]))?;
        if let Ok(cluster) = CLUSTER.get(apply.state, apply.scope, row) {
            set_members(
                apply,
                &cluster,
                items(&cluster, MEMBERS).filter(|one| one.get(INSTANCE.id) != row.get(INSTANCE.id)),
            )?;
        }
        Ok(set(json!({ self.resource.noun: removed })))
    }
}

fn set_members<'a>(
    apply: &mut Apply<'_>,
    cluster: &Members,
    members: impl Iterator<Item = &'a Members>,
) -> Result<(), AwsError> {
    let entry = |(at, member): (usize, &Members)| {
        let mut entry = some(member, &[INSTANCE.id, "PromotionTier"]);
        entry.insert("IsClusterWriter".to_owned(), json!(at == 0));
        entry
    };
    let cluster =
        CLUSTER.edit(apply, cluster, json!({ MEMBERS: members.enumerate().map(entry).collect::<Vec<_>>() }))?;
    OF_CLUSTER.refresh(apply, &cluster, false)
}

/// Makes a request remove the domain and the limit of storage scaling, if it turns them off.
fn remove_disabled(old: &Members, given: &mut Members) {
    if given.remove("DisableDomain") == Some(Value::Bool(true)) {
        given.extend(DOMAIN_FIELDS.map(|field| (field.to_owned(), Value::Null)));
    }
    let storage = given.get("AllocatedStorage").or_else(|| old.get("AllocatedStorage"));
    if storage.is_some() && given.get("MaxAllocatedStorage") == storage {
        given.insert("MaxAllocatedStorage".to_owned(), Value::Null);
    }
}

/// Turns the log types that a request enables and disables into the stored list.
fn change_log_exports(old: &Members, given: &mut Members) {
    const EXPORTS: &str = "EnabledCloudwatchLogsExports";
    let Some(change) = given.remove("CloudwatchLogsExportConfiguration") else { return };
    let mut types: std::collections::BTreeSet<_> = texts(old.get(EXPORTS)).into_iter().collect();
    for disabled in texts(change.get("DisableLogTypes")) {
        types.remove(disabled);
    }
    types.extend(texts(change.get("EnableLogTypes")));
    given.insert(EXPORTS.to_owned(), json!(types));
}
