//! Findings from what agents and edges have observed of running tasks. An observation outlives its task, and stops counting once
//! the configuration has changed or a later task has done better.

mod architecture;
mod aws_calls;
mod containers;
mod databases;
mod drops;
mod keep_alive;
mod machine;
mod names;
mod ports;
mod scene;

use std::collections::BTreeSet;

use drydock_proto::agent::Evidence;
use drydock_state::row::TaskRow;

pub(crate) use self::names::FAILED_LOOKUP;
use self::scene::{Scene, Suspect};
use crate::{Account, Consequence, Report, Rule, Unreadable};

const NOT_OBSERVED: Rule = Rule {
    name: "tasks-not-observed",
    meaning: "Drydock couldn't observe some tasks, for example because they are simulated.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};

pub(crate) const RULES: &[&Rule] = &[
    &architecture::WRONG_ARCHITECTURE,
    &aws_calls::CALL_TO_AWS,
    &containers::HOSTNAME_REPLACED,
    &containers::MEMORY_AT_LIMIT,
    &containers::SIGTERM_IGNORED,
    &databases::NEEDS_SUPERUSER,
    &keep_alive::SHORT_KEEP_ALIVE,
    &names::ALIAS_UNKNOWN,
    &FAILED_LOOKUP,
    &names::PROXY_PORT,
    &names::PROXY_TIMEOUT,
    &ports::GRACE_PERIOD,
    &ports::LOOPBACK,
    &ports::OTHER_PORT,
    &NOT_OBSERVED,
];

type Examiner = fn(&Scene<'_, '_>, &mut Report) -> Result<(), Unreadable>;

const EXAMINERS: &[Examiner] = &[
    architecture::examine,
    aws_calls::examine,
    containers::examine,
    databases::examine,
    drops::examine,
    keep_alive::examine,
    machine::examine,
    names::examine,
    ports::examine,
];

/// Adds the findings about one region's tasks, and says which tasks weren't observed.
pub fn examine(account: &Account<'_>, evidence: &Evidence, report: &mut Report) {
    let scene = Scene::new(account, evidence, None);
    run_examiners(&scene, report);
    report_gaps(&scene, report);
}

/// Adds the findings about one task, even if their cause has been removed since.
pub fn examine_task(account: &Account<'_>, evidence: &Evidence, task: &TaskRow, report: &mut Report) {
    run_examiners(&Scene::new(account, evidence, Some(task.key)), report);
}

fn run_examiners(scene: &Scene<'_, '_>, report: &mut Report) {
    for examiner in EXAMINERS {
        if let Err(error) = examiner(scene, report) {
            not_observed(scene.account, format!("{error}."), report);
        }
    }
}

fn report_gaps(scene: &Scene<'_, '_>, report: &mut Report) {
    let state = scene.account.query.state;
    let hosts: BTreeSet<_> =
        scene.tasks().filter(|task| !task.is_stopped()).filter_map(TaskRow::instance_key).collect();
    if hosts.iter().filter_map(|key| state.instance(*key)).any(|instance| &*instance.info.runtime != "docker") {
        not_observed(scene.account, "Simulated tasks don't run the application.".to_owned(), report);
    }
    let host_ids: BTreeSet<String> = hosts.iter().map(ToString::to_string).collect();
    for gap in &scene.evidence.gaps {
        if host_ids.contains(&gap.instance_id) {
            not_observed(scene.account, format!("Instance {}: {}", gap.instance_id, gap.reason), report);
        } else if gap.instance_id.is_empty() && !hosts.is_empty() {
            not_observed(scene.account, gap.reason.clone(), report);
        }
    }
}

fn not_observed(account: &Account<'_>, reason: String, report: &mut Report) {
    let owner = account.resource("AWS::Organizations::Account", &account.query.scope.account, "");
    let cause = "The connections, ports, memory and signals of some tasks weren't observed.";
    report.add(NOT_OBSERVED.not_checked(owner, cause).evidence(reason));
}

/// A count as an adverb.
fn times(count: u64) -> String {
    if count == 1 { "once".to_owned() } else { format!("{count} times") }
}
