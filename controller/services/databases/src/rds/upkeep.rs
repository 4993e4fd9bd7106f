//! The timers of databases and automated snapshots. The leader decides what is due and the entry carries that decision, so a release can
//! change the rules without a new schema.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::table::rows::some;
use drydock_kit::table::template::text;
use drydock_kit::table::{self, Answered, Members};
use drydock_kit::{Apply, Call, Millis, Next, Outcome, Query, Timer};
use drydock_state::Answer;
use drydock_state::row::DocumentRow;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::backups::AUTOMATED;
use super::{OF_CLUSTER, OF_INSTANCE, Owner};
use crate::engines::Engine;
use crate::resource::{atomically, invalid};

/// The log's name for an [`Upkeep`].
pub(crate) const WRITE: &str = "/drydock.databases/Upkeep";
/// The timers poll, because they depend on workloads, hosts and the log's schema.
const POLL_MS: Millis = 10_000;

pub(crate) const TIMERS: &[Timer] = &[
    table::timer("rds/database instance/", |row, query| next(&OF_INSTANCE, row, query, due_for_database)),
    table::timer("rds/database cluster/", |row, query| next(&OF_CLUSTER, row, query, due_for_database)),
    table::timer("rds/database snapshot/rds:", |row, query| next(&OF_INSTANCE, row, query, due_for_snapshot)),
    table::timer("rds/database cluster snapshot/rds:", |row, query| next(&OF_CLUSTER, row, query, due_for_snapshot)),
];

/// The log stores this as JSON, so the names can't change.
#[derive(Serialize, Deserialize)]
struct Upkeep {
    is_cluster: bool,
    action: Action,
}

#[derive(Serialize, Deserialize)]
enum Action {
    TakeSnapshot {
        database: String,
        snapshot: String,
    },
    ExpireSnapshot {
        snapshot: String,
    },
    /// Gives a database of an earlier release the current script, which its next task then uses.
    ReplaceScript {
        database: String,
        script: String,
    },
}

fn next(
    owner: &Owner,
    row: &DocumentRow,
    query: &Query<'_>,
    due: fn(&Owner, &Members, &Query<'_>) -> Option<Action>,
) -> Next {
    let later = Next::At(query.now + POLL_MS);
    let record = owner.resource.records(query.state, query.scope).get(&row.key.name);
    let Some(action) = record.and_then(|record| due(owner, &record.members, query)) else { return later };
    let upkeep = Upkeep { is_cluster: owner.is_cluster, action };
    Next::Write(Call { operation: WRITE.to_owned(), request: json!(upkeep).to_string().into_bytes() })
}

fn due_for_database(owner: &Owner, row: &Members, query: &Query<'_>) -> Option<Action> {
    let workload = owner.resource.workload(query.state, query.scope, row)?;
    let database = text(row, owner.resource.id).to_owned();
    let script = Engine::named(text(row, "Engine"))?.script;
    if workload.script != script {
        return Some(Action::ReplaceScript { database, script: script.to_owned() });
    }
    let snapshot = owner.due_backup(query, row, &workload)?;
    Some(Action::TakeSnapshot { database, snapshot })
}

fn due_for_snapshot(owner: &Owner, row: &Members, query: &Query<'_>) -> Option<Action> {
    let files = owner.snapshot.workload(query.state, query.scope, row)?;
    let is_due = owner.has_expired(query, row) && !files.is_being_read(query.state, query.scope);
    is_due.then(|| Action::ExpireSnapshot { snapshot: text(row, owner.snapshot.id).to_owned() })
}

pub(crate) fn apply(apply: &mut Apply<'_>, request: &[u8]) -> Answer {
    let upkeep: Upkeep =
        serde_json::from_slice(request).map_err(|_| invalid(Origin::Machine, "The request is malformed."))?;
    let owner = if upkeep.is_cluster { &OF_CLUSTER } else { &OF_INSTANCE };
    atomically(apply, |apply| carry_out(owner, apply, upkeep.action))?;
    Ok(Outcome::Done)
}

fn carry_out(owner: &Owner, apply: &mut Apply<'_>, action: Action) -> Answered {
    match action {
        Action::TakeSnapshot { database, snapshot } => {
            let row = owner.resource.get(apply.state, apply.scope, &owner.resource.reference(&database))?;
            owner.resource.expect(apply, &row, |status| status == "available")?;
            let mut fields = some(&row, &[owner.resource_id]);
            fields.insert("SnapshotType".to_owned(), json!(AUTOMATED));
            owner.begin_snapshot(apply, &row, &snapshot, fields)
        }
        Action::ExpireSnapshot { snapshot } => {
            let row = owner.snapshot.get(apply.state, apply.scope, &owner.snapshot.reference(&snapshot))?;
            owner.remove_snapshot(apply, row)
        }
        Action::ReplaceScript { database, script } => {
            let reference = owner.resource.reference(&database);
            let workload = owner.resource.workload(apply.state, apply.scope, &reference);
            let mut workload = workload.ok_or_else(|| invalid(Aws, "The database is gone."))?;
            workload.script = script;
            // The former script may be the reason why the server has never become ready.
            if !workload.is_initialized {
                workload.restart("starting");
            }
            owner.resource.store(apply, &reference, &workload);
            Ok(reference)
        }
    }
}
