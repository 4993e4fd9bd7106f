//! Lists the settings that Drydock stores and returns, but that have no effect here. Each group of services declares them in a table.

mod apis;
mod automation;
mod data;
mod ecs;
mod functions;
mod load_balancers;
mod logs;
mod managed;
mod networks;
mod protection;
mod table;

use crate::{Account, Report, Rule, Unreadable};
pub(crate) use logs::firehose_streams;
use table::{Kind, Setting, Source};

pub(crate) const RULES: &[&Rule] = &[&STORED_ONLY];

const STORED_ONLY: Rule = Rule {
    name: "stored-only",
    meaning: "Drydock stores a setting and returns it, but the setting has no effect here.",
    aws_errors: &[],
};

const TABLES: &[&[Kind]] = &[
    apis::KINDS,
    data::KINDS,
    ecs::KINDS,
    functions::KINDS,
    automation::KINDS,
    logs::KINDS,
    load_balancers::KINDS,
    managed::KINDS,
    networks::KINDS,
    protection::KINDS,
];

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    // One unreadable kind must not hide the settings of the others.
    let mut outcome = managed::examine_workloads(account, report);
    for kind in TABLES.iter().copied().flatten() {
        outcome = outcome.and(examine_kind(account, kind, report));
    }
    outcome
}

fn examine_kind(account: &Account<'_>, kind: &Kind, report: &mut Report) -> Result<(), Unreadable> {
    for description in kind.descriptions(account)? {
        for setting in kind.settings.iter().filter(|setting| setting.is_used_by(&description)) {
            let resource = kind.resource(account, &description)?;
            report.add(STORED_ONLY.not_checked(resource, setting.cause()));
        }
    }
    Ok(())
}
