//! Chooses the tasks and the log groups that a search across services and functions reads.

use std::collections::BTreeMap;

use drydock_state::row::{ServiceRow, TaskRow};

use super::{PageContext, has_run};
use crate::address::Address;
use crate::limits::{SEARCH_GROUPS_MAX, SEARCH_TASKS_MAX};
use crate::page::Refusal;
use crate::screens::search::{LogGroup, Search};

pub(super) fn search(sight: &PageContext<'_>, address: &Address) -> Result<Search, Refusal> {
    let mut services = sight.services(&sight.clusters(address)?);
    services.retain(|(_, row)| address.function.is_empty() && row.name.contains(&address.name));
    // One task more than fits shows whether any is left out.
    let lists = services.iter().map(|(_, row)| newest_tasks(sight, row)).filter(|tasks| !tasks.is_empty());
    let mut ranked: Vec<_> = lists.take(SEARCH_TASKS_MAX + 1).flatten().collect();
    // Services take turns, so that a large service doesn't crowd out the others.
    ranked.sort_by_key(|(turn, _)| *turn);
    let chosen = ranked.iter().take(SEARCH_TASKS_MAX);
    let mut groups = if address.cluster.is_empty() { log_groups(sight, address) } else { Vec::new() };
    let is_partial = ranked.len() > SEARCH_TASKS_MAX || groups.len() > SEARCH_GROUPS_MAX;
    groups.truncate(SEARCH_GROUPS_MAX);
    Ok(Search {
        region: sight.scope.region.clone(),
        clusters: sight.cluster_names(address),
        tasks: chosen.map(|(_, task)| sight.within(task.key.cluster).query().render_task(task)).collect(),
        groups,
        is_partial,
    })
}

/// A service's newest tasks with their turns. Live and stopped tasks alternate, because a crash is in a stopped task's log.
fn newest_tasks<'a>(sight: &PageContext<'a>, row: &ServiceRow) -> Vec<(usize, &'a TaskRow)> {
    let live = sight.state.live_tasks_of(row.key).rev().filter(|task| has_run(task)).take(SEARCH_TASKS_MAX + 1);
    let stopped = sight.state.stopped_tasks_of(row.key).rev().filter(|task| has_run(task)).take(SEARCH_TASKS_MAX + 1);
    let mut tasks: Vec<_> = live.enumerate().chain(stopped.enumerate()).collect();
    tasks.sort_by_key(|(position, _)| *position);
    tasks.into_iter().map(|(_, task)| &**task).enumerate().collect()
}

/// The existing log groups of the matching functions. A function creates its group when it first runs.
fn log_groups(sight: &PageContext<'_>, address: &Address) -> Vec<LogGroup> {
    let matches =
        |name: &String| name.contains(&address.name) && (address.function.is_empty() || *name == address.function);
    let mut groups = Vec::new();
    for scope in sight.scopes().filter(|scope| address.region.is_empty() || scope.region == address.region) {
        let mut writers = BTreeMap::<String, Vec<String>>::new();
        for function in sight.inventory.functions(scope) {
            writers.entry(function.log_group).or_default().push(function.name);
        }
        for (name, functions) in writers {
            if functions.iter().any(matches) && sight.state.log_group(scope, &name).is_some() {
                groups.push(LogGroup { region: scope.region.clone(), name, functions });
            }
        }
    }
    groups
}
