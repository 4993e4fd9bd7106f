//! Snapshots: dumps in volumes of their own on the database's host, and the databases that are restored from them.

use drydock_kit::managed::{Chore, Workload};
use drydock_kit::table::rows::{set, some};
use drydock_kit::table::template::text;
use drydock_kit::table::{Answered, Does, Members};
use drydock_kit::{Apply, Scope, State, refused};
use serde_json::json;

use super::Owner;
use super::credentials::{SECRET_ARN, change_password};
use crate::provision::{Provision, engine_of};
use crate::resource::{check_identifier, conflict};

/// Snapshots of instances in a region, and likewise of clusters, as on AWS.
const SNAPSHOTS_MAX: usize = 100;
/// The fields that a snapshot takes from its database, and gives to a restored database.
const COPIED: &[&str] = &[
    "Engine",
    "EngineVersion",
    "MasterUsername",
    "DBName",
    "DatabaseName",
    "Port",
    "AllocatedStorage",
    "StorageType",
    "StorageEncrypted",
    "KmsKeyId",
    "LicenseModel",
    "DBInstanceClass",
];

impl Owner {
    pub(super) fn create_snapshot(&self, apply: &mut Apply<'_>, given: &Members) -> Answered {
        let row = self.own_row(apply, given)?;
        self.resource.expect(apply, &row, |status| ["available", "backing-up"].contains(&status))?;
        let snapshot = self.take_snapshot(apply, &row, some(given, &[self.snapshot.id, "Tags"]))?;
        Ok(self.snapshot.response(apply, snapshot))
    }

    /// Stores a snapshot's row, and gives the database the chore that fills the snapshot.
    pub(super) fn take_snapshot(&self, apply: &mut Apply<'_>, row: &Members, mut given: Members) -> Answered {
        let (id, records) =
            (text(&given, self.snapshot.id).to_lowercase(), self.snapshot.records(apply.state, apply.scope));
        check_identifier(self.snapshot.id, &id, 255)?;
        if records.count(records.kind(self.snapshot.kind)) >= SNAPSHOTS_MAX {
            return Err(refused(
                "SnapshotQuotaExceededFault",
                format!("A region can have at most {SNAPSHOTS_MAX} snapshots."),
            ));
        }
        given.extend(some(row, &[COPIED, &[self.resource.id, "DbiResourceId", "AvailabilityZone"]].concat()));
        given.extend(set(json!({ self.snapshot.id: id, "Encrypted": row.get("StorageEncrypted") })));
        let snapshot = self.snapshot.write(apply, Does::Create, given)?;
        if let Some(mut database) = self.resource.workload(apply.state, apply.scope, row) {
            let (files, target) = (self.snapshot.with_volume(apply, &snapshot), self.snapshot.workload_name(&snapshot));
            database.chores.push(Chore { command: "snapshot".to_owned(), status: "backing-up".to_owned(), target });
            self.snapshot.store(apply, &snapshot, &files);
            self.resource.store(apply, row, &database);
        }
        Ok(snapshot)
    }

    pub(super) fn delete_snapshot(&self, apply: &mut Apply<'_>, given: &Members) -> Answered {
        let row = self.snapshot.get(apply.state, apply.scope, given)?;
        self.snapshot.expect(apply, &row, |status| status != "creating")?;
        if let Some(mut files) = self.snapshot.workload(apply.state, apply.scope, &row) {
            let databases: Vec<Workload> = apply.state.documents(apply.scope, self.resource.prefix);
            if databases.iter().any(|database| !files.is_deleted && database.source == files.volume) {
                return Err(refused(self.snapshot.wrong_state, "A database is being restored from the snapshot."));
            }
            files.delete();
            self.snapshot.store(apply, &row, &files);
        } else {
            self.snapshot.write(apply, Does::Delete, given.clone())?;
        }
        Ok(self.snapshot.response(apply, row))
    }

    /// The snapshot that a restore names.
    pub(super) fn source_of(&self, state: &State, scope: &Scope, given: &Members) -> Answered {
        self.snapshot.get(state, scope, &set(json!({ self.snapshot.id: given.get(self.source) })))
    }

    pub(super) fn restore(&self, apply: &mut Apply<'_>, given: &Members) -> Answered {
        let (provision, given) = Provision::split(given);
        let snapshot = self.source_of(apply.state, apply.scope, &given)?;
        self.snapshot.expect(apply, &snapshot, |status| status == "available")?;
        let mut fields = some(&snapshot, COPIED);
        fields.extend(given.into_iter().filter(|(name, _)| name != self.source && name != self.database));
        let major = |row| engine_of(row).map(|found| found.map(|(engine, major)| (engine.name, major)));
        if major(&fields)? != major(&snapshot)? {
            return Err(conflict("A snapshot can be restored only with its own engine and major version."));
        }
        let row = self.insert(apply, fields, &provision)?;
        if let Some(files) =
            self.snapshot.workload(apply.state, apply.scope, &snapshot).filter(|files| !files.is_abandoned)
        {
            if provision.image.is_empty() {
                return Err(refused(self.snapshot.wrong_state, "The snapshot has just changed. Try again."));
            }
            let workload = self.new_workload(apply, &row, &provision)?;
            let mut workload = Workload { image: files.image, host: files.host, source: files.volume, ..workload };
            if !text(&row, SECRET_ARN).is_empty() {
                change_password(&mut workload);
            }
            self.update(apply, &row, workload, false)?;
        }
        Ok(self.resource.response(apply, row))
    }
}
