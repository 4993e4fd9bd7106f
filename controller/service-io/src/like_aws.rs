//! Applies the verdicts of `drydock_check::enforcement` to what a controller tells agents, edges and resolvers, and to deliveries.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use drydock_check::Account;
use drydock_check::enforcement::{self, Verdicts};
use drydock_kit::{AwsError, Query, Scope, State};
use drydock_model::status::ContainerStatus;
use drydock_proto::agent::AssignedTask;
use drydock_proto::ecs::Task;
use drydock_proto::edge::Table;
use drydock_proto::resolver::entry::Kind;
use drydock_proto::resolver::{Entry, Zone};
use drydock_state::query::{ExecPlace, not_connected};

/// One controller's verdicts.
#[derive(Debug, Default)]
pub struct LikeAws(Mutex<Verdicts>);

impl LikeAws {
    /// Without the setting, the result is empty and no lock is taken.
    fn ask<T: Default>(&self, state: &State, question: impl FnOnce(&mut Verdicts) -> T) -> T {
        if !state.settings().like_aws {
            return T::default();
        }
        question(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Completes the tasks that an agent is told.
    pub fn restrict_tasks(&self, state: &State, assignments: &mut [AssignedTask]) {
        self.ask(state, |verdicts| verdicts.restrict_tasks(state, assignments));
    }

    /// AWS's message, if a target refuses a source.
    pub fn denial(&self, state: &State, scope: &Scope, source: &str, target: &str) -> Option<String> {
        self.ask(state, |verdicts| verdicts.denials(state, scope, source)?.get(target).cloned())
    }

    /// The ARNs of the targets that refuse a source, if there are any.
    pub(crate) fn denied_targets(&self, state: &State, scope: &Scope, source: &str) -> Option<Vec<String>> {
        self.ask(state, |verdicts| Some(verdicts.denials(state, scope, source)?.keys().cloned().collect()))
    }

    pub fn closed_listeners(&self, state: &State) -> BTreeSet<String> {
        self.ask(state, |verdicts| verdicts.closed_listeners(state))
    }
}

/// Keeps edges from opening the ports of these listeners.
pub fn omit_listeners(table: &mut Table, closed: &BTreeSet<String>) {
    for balancer in &mut table.load_balancers {
        balancer
            .listeners
            .retain(|entry| entry.listener.as_ref().is_none_or(|listener| !closed.contains(listener.listener_arn())));
    }
}

/// Refuses a command if ECS's agent in the container wouldn't run, or couldn't connect.
pub fn check_exec(state: &State, scope: &Scope, place: &ExecPlace) -> Result<(), AwsError> {
    if enforcement::is_exec_denied(&Account::new(Query::new(state, scope)), &place.task_arn) {
        return Err(ExecPlace::not_ready());
    }
    if enforcement::exec_fails(state, scope, &place.task_arn, &place.container) { Err(not_connected()) } else { Ok(()) }
}

/// Shows the agents of ECS Exec as PENDING in the tasks whose roles keep them from running.
pub fn hold_back_exec_agents(state: &State, scope: &Scope, tasks: &mut [Task]) {
    if !state.settings().like_aws {
        return;
    }
    let account = Account::new(Query::new(state, scope));
    let is_denied =
        |task: &Task| task.enable_execute_command() && enforcement::is_exec_denied(&account, task.task_arn());
    let containers = tasks.iter_mut().filter(|task| is_denied(task)).flat_map(|task| &mut task.containers);
    for agent in containers.flat_map(|container| &mut container.managed_agents) {
        if agent.last_status() == ContainerStatus::Running.as_str() {
            agent.last_status = Some(ContainerStatus::Pending.as_str().to_owned());
            agent.last_started_at = None;
        }
    }
}

/// The private zones of one resolver's directory, by their keys.
#[derive(Debug, Default)]
pub struct PrivateZones(BTreeMap<String, PrivateZone>);

#[derive(Debug)]
struct PrivateZone {
    zone: Zone,
    is_hidden: bool,
}

impl PrivateZones {
    /// Removes the zones whose VPC lacks a DNS attribute from the directory, and puts them back once the VPC has it.
    pub fn filter(&mut self, like_aws: &LikeAws, state: &State, account: &str, changes: &mut BTreeMap<String, Entry>) {
        for (key, entry) in &*changes {
            match &entry.kind {
                Some(Kind::Zone(zone)) if !zone.is_public && !zone.vpc_id.is_empty() => {
                    self.0.insert(key.clone(), PrivateZone { zone: zone.clone(), is_hidden: false })
                }
                _ => self.0.remove(key),
            };
        }
        for (key, PrivateZone { zone, is_hidden }) in &mut self.0 {
            let must_hide = like_aws.ask(state, |verdicts| {
                let scope = Scope { region: zone.region.clone(), account: account.to_owned() };
                verdicts.hides_private_zones(state, &scope, &zone.vpc_id)
            });
            if must_hide != *is_hidden {
                *is_hidden = must_hide;
                changes.insert(key.clone(), Entry { kind: (!must_hide).then(|| Kind::Zone(zone.clone())) });
            }
        }
    }
}
