//! A stack's operation, one round at a time. Creation, update and rollback all converge on a plan. Cleanup and deletion tear resources
//! down in reverse order. This file decides which steps may run and when the stack's status changes; `steps` runs a single step.

pub(crate) mod calls;
mod failures;
mod inline;
pub(crate) mod spelling;
pub(crate) mod steps;
pub(crate) mod twins;
pub(crate) mod values;

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::resources::{Wave, items, text};
use drydock_kit::{Apply, Call, Millis, Next, Outcome, Query, Refusal, Timed};
use prost::Message as _;
use serde_json::Value;

use crate::proto::state::{Stack, StackOutput, StackPlan, StackResource, StackRound};
use crate::store::{
    CLEANING, CLEANING_REVERTED, CREATING, DELETED, DELETING, IMPORT_UNDONE, IMPORTED, IMPORTING, REVERTING,
    ROLLING_BACK, UNDOING_IMPORT, UPDATING,
};
use crate::types::NESTED_STACK;
use crate::{json, policy};

/// The log's name for the write that carries a [`StackRound`].
pub(crate) const ROUND: &str = "/drydock.cloudformation/Round";
/// How often a stack looks at the resources that it waits for.
const POLL_MS: Millis = 250;
/// A round takes no further steps once it has this size, so that it fits into an entry.
const ROUND_BYTES_MAX: usize = 64 * 1_024;

struct Round<'a> {
    query: Query<'a>,
    stack: Stack,
    options: Value,
    /// The plan that the stack is moving to.
    plan: StackPlan,
    summary: Value,
    /// By their keys.
    resources: BTreeMap<String, StackResource>,
    changed: BTreeSet<String>,
    declared: twins::Declared,
    bytes: usize,
    result: StackRound,
}

impl Timed for Stack {
    fn next(&self, _: &str, query: &Query<'_>) -> Next {
        if !self.is_busy() || self.calls > 0 {
            return Next::Idle;
        }
        let mut round = Round::new(*query, self);
        round.run();
        let Round { stack, mut resources, changed, mut result, .. } = round;
        if stack == *self && changed.is_empty() && result == StackRound::default() {
            return Next::At(query.now + POLL_MS);
        }
        for key in changed {
            match resources.remove(&key) {
                Some(resource) => result.put.push(resource),
                None => result.removed.push(key),
            }
        }
        Next::Write(Call {
            operation: ROUND.to_owned(),
            request: StackRound { stack: Some(stack), ..result }.encode_to_vec(),
        })
    }

    /// A round is refused only if it doesn't fit into an entry.
    fn complete(mut self, _: &str, apply: &mut Apply<'_>, result: Result<&Outcome, &Refusal>) {
        if let Err(refusal) = result {
            let status = self.status.replace("_COMPLETE_CLEANUP", "").replace("_IN_PROGRESS", "_FAILED");
            let event = self.enter(&status, &refusal.message);
            self.store(apply, &[event]);
        }
    }
}

/// Whether a nested stack must roll back, because the update of its parent has failed.
fn is_abandoned(query: &Query<'_>, stack: &Stack) -> bool {
    Stack::find(query.state, query.scope, &stack.parent_id)
        .is_some_and(|parent| parent.status == REVERTING && parent.pass != stack.parent_pass)
}

/// Whether a nested stack must keep its replaced resources, because its parent can still roll back.
fn is_held(query: &Query<'_>, stack: &Stack) -> bool {
    Stack::find(query.state, query.scope, &stack.parent_id).is_some_and(|parent| match &*parent.status {
        UPDATING => parent.pass == stack.parent_pass,
        CLEANING => is_held(query, &parent) || is_abandoned(query, &parent),
        _ => false,
    })
}

impl<'a> Round<'a> {
    fn new(query: Query<'a>, stack: &Stack) -> Self {
        let all = query.state.documents::<StackResource>(query.scope, &stack.path(""));
        let plan = stack.current_plan(query.state, query.scope);
        Self {
            query,
            stack: stack.clone(),
            options: json(&stack.options),
            summary: json(&plan.summary),
            plan,
            resources: all.into_iter().map(|resource| (resource.key(), resource)).collect(),
            changed: BTreeSet::new(),
            declared: twins::Declared::default(),
            bytes: 0,
            result: StackRound::default(),
        }
    }

    fn run(&mut self) {
        let is_forward = matches!(&*self.stack.status, CREATING | UPDATING);
        if self.stack.checked_pass != self.stack.pass {
            // The steps of an earlier status are over before the next status begins.
            if self.advance_all(true) {
                return;
            }
            self.stack.checked_pass = self.stack.pass;
            return self.open();
        }
        if is_forward && self.stack.interruption.is_empty() {
            self.stack.interruption = self.interruption().unwrap_or_default();
        }
        let is_stopping = self.is_stopping();
        self.advance_all(is_stopping);
        match &*self.stack.status {
            CREATING | UPDATING | REVERTING | IMPORTING => self.converge(),
            CLEANING if is_abandoned(&self.query, &self.stack) => {
                self.enter(REVERTING, "The parent stack is rolling back.")
            }
            CLEANING if is_held(&self.query, &self.stack) => {}
            _ => self.tear_down(),
        }
    }

    fn has_room(&self) -> bool {
        self.bytes < ROUND_BYTES_MAX
    }

    fn enter(&mut self, status: &str, reason: &str) {
        let event = self.stack.enter(status, reason);
        self.result.events.push(event);
    }

    /// The checks at the start of a status.
    fn open(&mut self) {
        let Query { state, scope, .. } = self.query;
        match &*self.stack.status {
            CREATING | UPDATING | IMPORTING => {
                let missing = self.plan.imports.iter().find(|name| Stack::by(state, scope, "export", name).is_empty());
                let planned: BTreeSet<&str> = self.plan.resources.iter().map(|one| &*one.logical_id).collect();
                let mut removed = self.resources.values().filter(|one| !planned.contains(&*one.logical_id));
                let problem = missing.map(|name| format!("No export named {name} found."));
                match problem.or_else(|| removed.find_map(|one| self.objection("Delete", one))) {
                    Some(problem) => self.stack.interruption = problem,
                    None => {
                        self.stack.imports = self
                            .stack
                            .imports
                            .iter()
                            .chain(&self.plan.imports)
                            .cloned()
                            .collect::<BTreeSet<_>>()
                            .into_iter()
                            .collect()
                    }
                }
            }
            DELETING => match self.export_in_use(&[]) {
                Some(problem) => self.enter(&text(&self.options["PreviousStatus"]), &problem),
                None => self.stack.outputs.clear(),
            },
            _ => {}
        }
    }

    fn objection(&self, action: &str, resource: &StackResource) -> Option<String> {
        let policy = self.options["StackPolicyDuringUpdateBody"].as_str().unwrap_or(&self.stack.policy);
        (self.stack.status == UPDATING)
            .then(|| policy::objection(policy, action, &resource.logical_id, &resource.r#type))
            .flatten()
    }

    /// Why the outputs can't become `new`.
    fn export_in_use(&self, new: &[StackOutput]) -> Option<String> {
        self.stack.outputs.iter().filter(|old| !old.export_name.is_empty()).find_map(|old| {
            let verb = match new.iter().find(|one| one.export_name == old.export_name) {
                Some(one) if one.value == old.value => return None,
                Some(_) => "updated",
                None => "deleted",
            };
            let user = Stack::by(self.query.state, self.query.scope, "import", &old.export_name)
                .into_iter()
                .find(|user| user.id != self.stack.id)?;
            Some(format!("Export {} cannot be {verb} as it is in use by {}", old.export_name, user.name))
        })
    }

    /// A reason outside the resources for which a creation or an update must stop.
    fn interruption(&self) -> Option<String> {
        let Query { state, scope, now, .. } = self.query;
        let timeout = self.options["TimeoutInMinutes"].as_u64().map(|minutes| minutes.saturating_mul(60_000));
        let triggers = items(&self.options["RollbackConfiguration"]["RollbackTriggers"])
            .iter()
            .map(|trigger| text(&trigger["Arn"]));
        let is_firing = |arn: &String| {
            state.alarm(scope, arn.splitn(7, ':').last().unwrap_or_default()).is_some_and(|alarm| alarm.is_firing)
        };
        match triggers.into_iter().find(is_firing) {
            Some(arn) => Some(format!("The following CloudWatch Alarm(s) caused stack to rollback: [{arn}].")),
            None if timeout.is_some_and(|timeout| now >= self.stack.started_at.saturating_add(timeout)) => {
                Some("Stack creation time exceeded the specified timeout.".to_owned())
            }
            None => (self.stack.status == UPDATING && is_abandoned(&self.query, &self.stack))
                .then(|| "The parent stack is rolling back.".to_owned()),
        }
    }

    fn failed(&self) -> impl Iterator<Item = &StackResource> {
        self.resources.values().filter(|one| one.pass == self.stack.pass && one.status.ends_with("_FAILED"))
    }

    /// Without a rollback, the resources that don't depend on a failed resource are completed.
    fn keeps_failures(&self) -> bool {
        self.options["DisableRollback"] == true
            || self.options["OnFailure"] == "DO_NOTHING"
            || (self.stack.status == UPDATING && self.stack.plan == 0)
    }

    fn is_stopping(&self) -> bool {
        let is_forward = matches!(&*self.stack.status, CREATING | UPDATING);
        is_forward
            && (!self.stack.interruption.is_empty() || (!self.keeps_failures() && self.failed().next().is_some()))
    }

    /// Continues or cancels the steps that are in progress, and returns whether there were any.
    fn advance_all(&mut self, cancel: bool) -> bool {
        let active: Vec<String> =
            self.resources.iter().filter(|(_, one)| one.step.is_some()).map(|(key, _)| key.clone()).collect();
        for key in &active {
            if self.has_room() {
                self.advance(key, cancel);
            }
        }
        !active.is_empty()
    }

    fn is_active(&self) -> bool {
        !self.has_room() || self.resources.values().any(|one| one.step.is_some())
    }

    /// The resource that a logical id stands for.
    fn current(&self, logical_id: &str) -> Option<&StackResource> {
        self.all_of(logical_id).find(|one| !one.is_retired)
    }

    fn all_of(&self, logical_id: &str) -> impl Iterator<Item = &StackResource> {
        self.resources.range(format!("{logical_id}/")..format!("{logical_id}0")).map(|(_, one)| one)
    }

    /// Begins the resources whose dependencies are complete.
    fn begin_ready(&mut self, wave: Wave) {
        let mut is_stopping = self.is_stopping();
        for at in 0..self.plan.resources.len() {
            let visited = |name: &String| self.current(name).filter(|one| one.pass == self.stack.pass);
            let is_done =
                |name: &String| visited(name).is_some_and(|one| one.step.is_none() && !one.status.ends_with("_FAILED"));
            let planned = &self.plan.resources[at];
            let is_ready = !is_stopping
                && self.has_room()
                && visited(&planned.logical_id).is_none()
                && planned.needs.iter().all(is_done);
            if is_ready && self.kind(&planned.r#type).is_none_or(|kind| kind.wave <= wave) {
                let has_failed = !self.begin_put(&planned.clone());
                is_stopping = has_failed && self.is_stopping();
            }
        }
    }

    fn converge(&mut self) {
        for wave in [Wave::Settings, Wave::Machines, Wave::Tasks] {
            if wave == Wave::Settings || self.result.calls.is_empty() {
                self.begin_ready(wave);
            }
        }
        if self.is_active() {
            return;
        }
        let list = |verb: &str| {
            let names: Vec<&str> = self
                .failed()
                .filter(|one| one.status.starts_with(&verb.to_uppercase()))
                .map(|one| &*one.logical_id)
                .collect();
            (!names.is_empty()).then(|| format!("The following resource(s) failed to {verb}: [{}].", names.join(", ")))
        };
        let interruption = Some(self.stack.interruption.clone()).filter(|why| !why.is_empty());
        let problem = interruption.unwrap_or_else(|| {
            [list("create"), list("update"), list("import")].into_iter().flatten().collect::<Vec<_>>().join(" ")
        });
        if let Err(problem) = if problem.is_empty() { self.succeed() } else { Err(problem) } {
            self.fail(&problem);
        }
    }

    /// An operation that changes no resource leaves nothing to monitor.
    fn has_changed_resources(&self) -> bool {
        self.resources.len() != self.plan.resources.len()
            || self.resources.values().any(|resource| resource.updated_at >= self.stack.started_at)
    }

    fn succeed(&mut self) -> Result<(), String> {
        let minutes = self.options["RollbackConfiguration"]["MonitoringTimeInMinutes"]
            .as_u64()
            .filter(|_| self.stack.status != REVERTING && self.has_changed_resources());
        if let (Some(minutes @ 1..), 0) = (minutes, self.stack.monitored_until) {
            self.stack.monitored_until =
                self.query.now + self.query.state.settings().shortened(minutes.min(180) * 60_000);
        }
        if self.query.now < self.stack.monitored_until {
            return Ok(());
        }
        let outputs = self.outputs()?;
        for name in outputs.iter().map(|one| &one.export_name) {
            if let Some(other) = Stack::by(self.query.state, self.query.scope, "export", name)
                .iter()
                .find(|other| other.id != self.stack.id)
            {
                return Err(format!("Export with name {name} is already exported by stack {}.", other.name));
            }
        }
        self.export_in_use(&outputs).map_or(Ok(()), Err)?;
        self.stack.outputs = outputs;
        match &*self.stack.status {
            CREATING => self.rest("CREATE_COMPLETE", ""),
            IMPORTING => self.rest(IMPORTED, ""),
            UPDATING => self.enter(CLEANING, ""),
            _ => self.enter(CLEANING_REVERTED, ""),
        }
        Ok(())
    }

    fn fail(&mut self, problem: &str) {
        let is_cancelled = self.stack.status == UPDATING
            && (self.options["IsCancelled"] == true || is_abandoned(&self.query, &self.stack));
        match &*self.stack.status {
            IMPORTING => self.enter(UNDOING_IMPORT, problem),
            REVERTING => self.enter("UPDATE_ROLLBACK_FAILED", problem),
            UPDATING if self.keeps_failures() && !(is_cancelled && self.stack.plan > 0) => {
                self.enter("UPDATE_FAILED", problem)
            }
            UPDATING => self.enter(REVERTING, problem),
            _ if self.keeps_failures() => self.enter("CREATE_FAILED", problem),
            _ if self.options["OnFailure"] == "DELETE" => {
                self.enter(DELETING, &format!("{problem} Delete requested by user."))
            }
            _ => self.enter(ROLLING_BACK, &format!("{problem} Rollback requested by user.")),
        }
    }

    /// Ends an operation with the stack at its plan.
    fn rest(&mut self, status: &str, reason: &str) {
        if !matches!(&*self.stack.status, CLEANING_REVERTED | UNDOING_IMPORT) {
            self.stack.plan = self.stack.target;
            if let Some(policy) = self.options["StackPolicyBody"].as_str() {
                policy.clone_into(&mut self.stack.policy);
            }
        }
        (self.stack.target, self.stack.imports) = (self.stack.plan, self.plan.imports.clone());
        // Every list of stacks shows the reason.
        match self.resources.values().filter(|resource| resource.is_placeholder).count() {
            0 => self.enter(status, reason),
            count => {
                self.enter(status, format!("{reason} Resources that are only placeholders: {count}.").trim_start())
            }
        }
    }

    fn tear_down(&mut self) {
        let is_cleanup = matches!(&*self.stack.status, CLEANING | CLEANING_REVERTED | UNDOING_IMPORT);
        let planned: BTreeSet<String> =
            self.plan.resources.iter().filter(|_| is_cleanup).map(|one| one.logical_id.clone()).collect();
        let is_obsolete = |one: &&StackResource| one.is_retired || !planned.contains(&one.logical_id);
        // A nested stack's obsolete resources may still use this stack's.
        let mut children = self.resources.values().filter(|one| one.r#type == NESTED_STACK && !is_obsolete(one));
        if children.any(|one| {
            Stack::find(self.query.state, self.query.scope, &one.physical_id).is_some_and(|child| child.is_busy())
        }) {
            return;
        }
        let left: Vec<&StackResource> = self.resources.values().filter(is_obsolete).collect();
        // A cleanup carries on past a resource that can't be deleted.
        let blocks = |one: &&&StackResource| !(is_cleanup && one.pass == self.stack.pass && one.step.is_none());
        let needed: BTreeSet<&String> = left.iter().filter(blocks).flat_map(|one| &one.needs).collect();
        let waiting = left.iter().filter(|one| one.pass != self.stack.pass);
        let mut ready: Vec<String> =
            waiting.clone().filter(|one| !needed.contains(&one.logical_id)).map(|one| one.key()).collect();
        let failed: Vec<(String, String)> = self.failed().map(|one| (one.key(), one.logical_id.clone())).collect();
        if ready.is_empty() && !self.is_active() && (failed.is_empty() || is_cleanup) {
            // Resources of two plans can need each other.
            ready.extend(waiting.take(1).map(|one| one.key()));
        }
        for key in &ready {
            if self.has_room() {
                self.begin_delete(key);
            }
        }
        if ready.is_empty() && !self.is_active() {
            self.finish_teardown(&failed);
        }
    }

    fn finish_teardown(&mut self, failed: &[(String, String)]) {
        let names = failed.iter().map(|(_, name)| name.as_str()).collect::<Vec<_>>().join(", ");
        match &*self.stack.status.clone() {
            status @ (CLEANING | CLEANING_REVERTED) => {
                failed.iter().for_each(|(key, _)| self.forget(key));
                let reason = if failed.is_empty() {
                    ""
                } else {
                    "Update successful. One or more resources could not be deleted."
                };
                self.rest(status.trim_end_matches("_CLEANUP_IN_PROGRESS"), reason);
            }
            UNDOING_IMPORT => self.rest(IMPORT_UNDONE, ""),
            status if failed.is_empty() => {
                self.stack.imports.clear();
                self.enter(if status == DELETING { DELETED } else { "ROLLBACK_COMPLETE" }, "");
            }
            status => self.enter(
                &status.replace("IN_PROGRESS", "FAILED"),
                &format!("The following resource(s) failed to delete: [{names}]. "),
            ),
        }
    }

    fn outputs(&self) -> Result<Vec<StackOutput>, String> {
        let declared = json(&self.plan.outputs);
        let values = self.values().evaluate(&declared).map_err(|problem| self.located(&problem.within("Outputs")))?;
        values::outputs(&values)
    }
}
