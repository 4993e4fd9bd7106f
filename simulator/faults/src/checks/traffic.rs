//! What load balancers promise: no request goes to a target that has left, what is under way has its time to end, and a deployment's
//! rule gives each target group the share that the deployment says.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::arn::short_name;
use drydock_model::deployment::{ALL_TRAFFIC, strategy};
use drydock_model::status::{DesiredStatus, ServiceStatus, TaskStatus};
use drydock_proto::ecs::DeploymentStrategy;
use drydock_simulator::machine::Entry;
use drydock_state::row::{FAST_DIVISOR, ServiceRow, TaskRow};
use drydock_state::{Key, Millis, State};

use crate::balancers;
use crate::edge::Sent;

/// For so long a target that leaves may go on with what it has, in milliseconds: as target groups have it by default, in a cluster that
/// doesn't wait as long as ECS does.
const DELAY_MS: Millis = 300_000 / FAST_DIVISOR;

/// When a task left its load balancers.
#[derive(Debug, Clone, Copy)]
struct Left {
    entry: u64,
    at: Millis,
}

/// What was seen of targets. Tasks are named by their ids.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    left: BTreeMap<String, Left>,
    /// Their containers were told to stop, although nobody had given them up.
    told: BTreeSet<String>,
    /// Steps of LINEAR and CANARY deployments, but for the last of each.
    pub(super) steps: u64,
}

/// Whether load balancers lead to a task.
fn is_led_to(row: &TaskRow) -> bool {
    let runs = (row.last_status, row.desired_status) == (TaskStatus::Running, DesiredStatus::Running);
    runs && !row.targets.is_empty()
}

impl Traffic {
    /// Looks at a new entry, in the world's time.
    ///
    /// # Errors
    /// What is wrong with a rule.
    pub(super) fn look(&mut self, before: &State, entry: &Entry, now: Millis) -> Result<(), String> {
        for key in &entry.dirty {
            self.steps += u64::from(has_stepped(before, &entry.state, key));
            let Key::Task(key) = key else { continue };
            let serves = |state: &State| state.task(*key).is_some_and(|row| is_led_to(row));
            if serves(before) && !serves(&entry.state) {
                self.left.insert(format!("{:032x}", key.id), Left { entry: entry.index, at: now });
            }
        }
        // Only deployments change rules, and what marks nothing: calls of other services.
        let is_concerned = entry.dirty.is_empty() || entry.dirty.iter().any(|key| matches!(key, Key::Deployment(_)));
        if is_concerned { weights(&entry.state) } else { Ok(()) }
    }

    /// A container that runs is told to stop.
    ///
    /// # Errors
    /// It may have requests under way, and wasn't given the time for them.
    pub(super) fn told_to_stop(&mut self, state: &State, task: &str, now: Millis) -> Result<(), String> {
        let name = short_name(task);
        let row = state.all_tasks().find(|row| format!("{:032x}", row.key.id) == name);
        // One that the controllers have given up needs no grace: to clients its machine is gone.
        let Some(row) = row.filter(|row| !row.is_stopped() && !row.targets.is_empty()) else { return Ok(()) };
        match self.left.get(name) {
            None if is_led_to(row) => {
                return Err(format!("task {name} is told to stop, and load balancers lead to it"));
            }
            // It was to stop before it ran.
            None => return Ok(()),
            Some(left) if now < left.at + DELAY_MS => {
                let time = now - left.at;
                return Err(format!("the drain of task {name} is cut short: {time} ms, of {DELAY_MS}"));
            }
            Some(_) => {}
        }
        self.told.insert(name.to_owned());
        Ok(())
    }

    /// An edge sends a request.
    ///
    /// # Errors
    /// By its own table the target has left.
    pub(super) fn sent(&self, sent: &Sent) -> Result<(), String> {
        let name = short_name(&sent.task);
        match self.left.get(name) {
            Some(left) if left.entry <= sent.entry => {
                Err(format!("a request goes to task {name}, which has left by entry {}", left.entry))
            }
            _ => Ok(()),
        }
    }

    /// A request ends, whose edge had a table that is `old` by now: there has been a newer one for so long.
    ///
    /// # Errors
    /// Its target was told to stop meanwhile, although its edge had heard of all in time.
    pub(super) fn answered(&self, sent: &Sent, old: Millis) -> Result<(), String> {
        let name = short_name(&sent.task);
        if old < DELAY_MS && self.told.contains(name) {
            return Err(format!("a request is cut: task {name} was told to stop, and the table is {old} ms old"));
        }
        Ok(())
    }
}

/// Whether the rules by which deployments shift traffic say what the deployments do.
fn weights(state: &State) -> Result<(), String> {
    for service in state.all_services().filter(|row| !row.document.load_balancers.is_empty()) {
        // The rule of an Express service or a gateway connector goes after the deleted service's last task.
        if service.status != ServiceStatus::Active && state.live_tasks_of(service.key).next().is_none() {
            continue;
        }
        let Some(deployment) = state.deployment(service.primary_key()) else { continue };
        // A rolling deployment replaces its tasks within the target group that has all traffic.
        let is_rolling = strategy(&deployment.configuration) == DeploymentStrategy::Rolling;
        let traffic = if is_rolling { ALL_TRAFFIC } else { deployment.production_traffic };
        let Some(revision) = state.revision(service.key.revision(deployment.target_revision)) else { continue };
        let own = revision.document.resolved_configuration.iter().flat_map(|resolved| &resolved.load_balancers);
        for (balancer, own) in revision.document.load_balancers.iter().zip(own) {
            let Some(advanced) = &balancer.advanced_configuration else { continue };
            let weights = balancers::weights(state, advanced.production_listener_rule());
            let name = &service.name;
            let all: i32 = weights.values().sum();
            // No weight may be 1,000.
            let whole = if traffic % ALL_TRAFFIC == 0 { 100 } else { ALL_TRAFFIC };
            if u32::try_from(all) != Ok(whole) {
                return Err(format!("the weights of service {name} add up to {all}"));
            }
            let share = weights.get(own.target_group_arn()).copied().and_then(|share| u32::try_from(share).ok());
            let share = share.unwrap_or_default();
            if share * ALL_TRAFFIC != traffic * whole {
                return Err(format!(
                    "service {name} has {traffic} ‰ of the traffic, and its rule gives it {share} of {whole}"
                ));
            }
            if !is_rolling && replaced_groups(state, service).any(|group| group == own.target_group_arn()) {
                return Err(format!(
                    "the tasks of service {name} that are replaced aren't where the rest of its traffic goes"
                ));
            }
        }
    }
    Ok(())
}

/// The target groups of the tasks that a service keeps while it is deployed.
fn replaced_groups<'a>(state: &'a State, service: &ServiceRow) -> impl Iterator<Item = &'a str> {
    let source = service.completed_deployment.filter(|number| *number != service.primary_deployment);
    let source = source.and_then(|number| state.deployment(service.key.deployment(number)));
    let revision = source.and_then(|row| state.revision(service.key.revision(row.target_revision)));
    let resolved = revision.and_then(|row| row.document.resolved_configuration.as_ref());
    resolved.into_iter().flat_map(|resolved| &resolved.load_balancers).map(|own| own.target_group_arn())
}

/// Whether a deployment has made a step that leaves a part of the traffic behind.
fn has_stepped(before: &State, after: &State, key: &Key) -> bool {
    let Key::Deployment(key) = key else { return false };
    let traffic = |state: &State| state.deployment(*key).map_or(0, |row| row.production_traffic);
    traffic(after) != traffic(before) && traffic(after) % ALL_TRAFFIC != 0
}
