//! Databases that are created, rebooted, backed up and deleted. The ledger counts their tasks after every entry.

use drydock_kit::managed::Workload;
use drydock_simulator::scope;
use drydock_state::Millis;
use serde_json::{Value, json};

use super::script::{Round, Verdict, Write};

const CLASS: &str = "db.t4g.micro";
const MINUTE_MS: Millis = 60_000;
/// The start of the exceptions for a database that is busy or broken, as a fault can make it at any time.
const WRONG_STATUS: &str = "InvalidDB";

pub(super) fn instance(round: &mut Round) {
    let name = round.name.clone();
    let fields =
        json!({ "DBInstanceIdentifier": name, "DBInstanceClass": CLASS, "Engine": "postgres", "AllocatedStorage": 20 });
    create(round, "rds:CreateDBInstance", fields);
    reboot_until_backup(round);
    delete(round, "rds:DeleteDBInstance", "DBInstanceIdentifier");
    await_removal(round);
}

pub(super) fn cluster(round: &mut Round) {
    let name = round.name.clone();
    let engine = "aurora-postgresql";
    create(round, "rds:CreateDBCluster", json!({ "DBClusterIdentifier": name, "Engine": engine }));
    let writer = json!({ "DBInstanceIdentifier": name, "DBClusterIdentifier": name, "DBInstanceClass": CLASS, "Engine": engine });
    round.add(Write::new("rds:CreateDBInstance", writer).tolerating("AlreadyExists"));
    reboot_until_backup(round);
    delete(round, "rds:DeleteDBInstance", "DBInstanceIdentifier");
    delete(round, "rds:DeleteDBCluster", "DBClusterIdentifier");
    await_removal(round);
}

/// The backup window opens in the next minute, so that the daily snapshot falls into the round.
fn create(round: &mut Round, operation: &'static str, fields: Value) {
    let write = Write::computed(operation, move |view| {
        let start = view.state.now() / MINUTE_MS + 1;
        let time_of_day = |minute: u64| format!("{:02}:{:02}", minute / 60 % 24, minute % 60);
        let mut request = fields.clone();
        request["PreferredBackupWindow"] = json!(format!("{}-{}", time_of_day(start), time_of_day(start + 30)));
        request["BackupRetentionPeriod"] = json!(1);
        request["MasterUsername"] = json!("app");
        request["ManageMasterUserPassword"] = json!(true);
        Ok(request)
    });
    round.add(write.tolerating("AlreadyExists"));
}

fn reboot_until_backup(round: &mut Round) {
    round.wait_until("rds:DescribeDBInstances", json!({ "DBInstanceIdentifier": round.name }), |response| {
        response["DBInstances"][0]["DBInstanceStatus"] != "creating"
    });
    for _ in 0..2 {
        round.pause(MINUTE_MS / 3);
        let reboot = Write::new("rds:RebootDBInstance", json!({ "DBInstanceIdentifier": round.name }));
        round.add(reboot.tolerating(WRONG_STATUS));
    }
    round.pause(MINUTE_MS / 2);
}

fn delete(round: &mut Round, operation: &'static str, identifier: &str) {
    let fields = json!({ identifier: round.name, "SkipFinalSnapshot": true, "DeleteAutomatedBackups": true });
    round.add(Write::new(operation, fields).tolerating("NotFound").retrying(WRONG_STATUS));
}

/// Waits until the workloads of the database and of its snapshots are gone. A failed snapshot may stay, because it is shown for an hour.
fn await_removal(round: &mut Round) {
    let database = round.name.clone();
    round.check(move |view| {
        let scope = scope();
        let is_failed_snapshot =
            |workload: &Workload| workload.server.is_none() && workload.status(view.state) == "failed";
        let mut workloads = view.state.documents_from::<Workload>(&scope, "", "");
        let remainder = workloads.find(|(name, workload)| name.contains(&database) && !is_failed_snapshot(workload));
        Ok(remainder.map_or(Verdict::Done, |(name, workload)| {
            Verdict::Wait(format!("a deleted database still has {name}, which is {}", workload.status(view.state)))
        }))
    });
}
