//! Keeps the frontend of each active distribution in line with its row. A distribution is active from its creation on, unless an
//! earlier schema has stored it.

use drydock_kit::activation::{Activatable, Automation};
use drydock_kit::frontends::{Frontend, FrontendKind, free_address};
use drydock_kit::table::template::{at, text, texts};
use drydock_kit::table::{Changed, Members, Records, home};
use drydock_kit::{Apply, SCHEMA_FAIR_STORES, Scope, State};
use drydock_proto::edge::InvalidationBatch;

use crate::table::{DISTRIBUTION, TABLE};

/// The paths of the batches that edges get. Older batches are dropped, which invalidates everything that was cached before them.
const INVALIDATED_PATHS_MAX: usize = 200;
/// The longest name in DNS. A longer alias isn't served.
const ALIAS_BYTES_MAX: usize = 253;

pub(crate) const ACTIVATABLE: Activatable = Activatable { kind: "distribution", list, activate };

fn row_name(id: &str) -> String {
    TABLE.prefix(TABLE.kind(DISTRIBUTION)) + id
}

/// The fields of the distribution with this id.
pub(crate) fn row(state: &State, scope: &Scope, id: &str) -> Option<Members> {
    Some(Records::new(&TABLE, state, scope).get(&row_name(id))?.members)
}

pub(crate) fn of_row(state: &State, scope: &Scope, row: &Members) -> Option<Frontend> {
    state.document(scope, text(row, "ARN"))
}

/// The aliases that a certificate can have. Releases have stored any text.
fn aliases(row: &Members) -> Vec<String> {
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    let is_name =
        |name: &&str| name.len() <= ALIAS_BYTES_MAX && name.strip_prefix("*.").unwrap_or(name).split('.').all(is_label);
    texts(at(row, "DistributionConfig.Aliases.Items")).into_iter().filter(is_name).map(str::to_lowercase).collect()
}

/// Returns `false` if the cluster has no address left, which leaves the distribution waiting.
fn start(apply: &mut Apply<'_>, scope: &Scope, row: &Members) -> bool {
    let Some(address) = free_address(apply.state) else { return false };
    let frontend = Frontend {
        arn: text(row, "ARN").to_owned(),
        kind: FrontendKind::Distribution.into(),
        name: text(row, "Id").to_owned(),
        dns_name: text(row, "DomainName").to_owned(),
        aliases: aliases(row),
        address: address.to_string(),
        ..Frontend::default()
    };
    apply.put_document(scope, &frontend.arn, &frontend);
    true
}

/// Runs after a distribution was created, changed or deleted. A change doesn't activate it.
pub(crate) fn follow(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    // A deletion also changes the rows that belong to the distribution.
    let Some(id) = changed.name.strip_prefix(&row_name("")).filter(|_| apply.schema >= SCHEMA_FAIR_STORES) else {
        return;
    };
    let scope = &home(&TABLE, apply.scope);
    match (&changed.before, row(apply.state, scope, id)) {
        (None, Some(row)) => {
            start(apply, scope, &row);
        }
        (Some(_), Some(row)) => {
            if let Some(frontend) = of_row(apply.state, scope, &row) {
                apply.put_document(scope, text(&row, "ARN"), &Frontend { aliases: aliases(&row), ..frontend });
            }
        }
        (Some(before), None) => apply.remove_document::<Frontend>(scope, text(before, "ARN")),
        (None, None) => {}
    }
}

/// Runs after an invalidation was created.
pub(crate) fn invalidate(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    let scope = &home(&TABLE, apply.scope);
    let Some(invalidation) = Records::new(&TABLE, apply.state, scope).get(&changed.name) else { return };
    let distribution = row(apply.state, scope, text(&invalidation.members, "DistributionId"));
    let Some(mut frontend) = distribution.and_then(|row| of_row(apply.state, scope, &row)) else { return };
    let paths = texts(at(&invalidation.members, "InvalidationBatch.Paths.Items"));
    let paths = paths.into_iter().map(|path| format!("/{}", path.strip_prefix('/').unwrap_or(path))).collect();
    let invalidations = frontend.invalidations.get_or_insert_default();
    invalidations.count += 1;
    invalidations.batches.push(InvalidationBatch { paths });
    while invalidations.batches.iter().map(|batch| batch.paths.len().max(1)).sum::<usize>() > INVALIDATED_PATHS_MAX {
        invalidations.batches.remove(0);
    }
    apply.put_document(scope, &frontend.arn, &frontend);
}

fn list(state: &State, scope: &Scope) -> Vec<Automation> {
    let records = Records::new(&TABLE, state, scope);
    let automation = |row: &Members| Automation {
        key: text(row, "Id").to_owned(),
        name: text(row, "Id").to_owned(),
        summary: format!("serves {}", text(row, "DomainName")),
        is_active: of_row(state, scope, row).is_some(),
        problem: None,
    };
    records.all(records.kind(DISTRIBUTION)).iter().map(|record| automation(&record.members)).collect()
}

fn activate(apply: &mut Apply<'_>, id: &str) -> bool {
    let scope = apply.scope;
    let waiting = row(apply.state, scope, id).filter(|row| of_row(apply.state, scope, row).is_none());
    apply.schema >= SCHEMA_FAIR_STORES && waiting.is_some_and(|row| start(apply, scope, &row))
}
