//! SetClock: the state's time was wrong, or stood still while nothing ran. Whatever waits goes on waiting for as long as it had
//! left, and nothing has happened later than now.

mod restore;

use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::Arc;

use super::Apply;
use crate::command::SCHEMA_FAIR_STORES;
use crate::key::Millis;
use crate::outcome::Outcome;
use crate::query::{millis, timestamp};
use crate::row::{
    CapacityProviderRow, ClusterRow, DefinitionRow, DeploymentRow, HookRow, InstanceRow, LogGroupRow, LogStreamRow,
    ParameterRow, PastParameterRow, RevisionRow, RollbackRow, ScalingRow, SecretRow, SecretVersionRow,
    ServiceEventsRow, ServiceProgress, ServiceRow, TaskRow, TaskSetRow, TokenRow, list,
};

/// A change of the cluster's clock, which moves the times that are stored.
pub struct ClockShift {
    /// The schema of the entry that sets the clock.
    pub schema: u32,
    from: Millis,
    to: Millis,
    /// A time of the row in hand is another one now.
    moved: Cell<bool>,
}

impl ClockShift {
    fn set(&self, at: &mut Millis, new: Millis) {
        self.moved.set(self.moved.get() || *at != new);
        *at = new;
    }

    /// Moves a deadline, so that the same wait remains.
    pub fn due(&self, at: &mut Millis) {
        self.set(at, at.saturating_add(self.to).saturating_sub(self.from));
    }

    /// Like [`Self::due`], for an optional deadline.
    pub fn may_be_due(&self, at: &mut Option<Millis>) {
        at.iter_mut().for_each(|at| self.due(at));
    }

    /// Limits the time of an event to the new present.
    pub fn past(&self, at: &mut Millis) {
        self.set(at, (*at).min(self.to));
    }

    /// How far the clock moves ahead. It is negative if the clock is set back.
    #[must_use]
    pub fn distance_ms(&self) -> i64 {
        self.to.cast_signed().saturating_sub(self.from.cast_signed())
    }

    /// Like [`Self::past`], for an event from which a wait counts. `downtime_ms` takes up the rest of the shift, so the sum of both
    /// moves like a deadline while the event's time stays true.
    pub fn start_of_wait(&self, at: &mut Millis, downtime_ms: &mut i64) {
        let before = *at;
        self.past(at);
        self.add_downtime(downtime_ms, self.distance_ms().saturating_add_unsigned(before - *at));
    }

    /// Adds to a stored count of downtime. Entries before [`SCHEMA_FAIR_STORES`] count none.
    pub fn add_downtime(&self, downtime_ms: &mut i64, added_ms: i64) {
        if self.schema >= SCHEMA_FAIR_STORES && added_ms != 0 {
            *downtime_ms = downtime_ms.saturating_add(added_ms);
            self.moved.set(true);
        }
    }

    fn may_be_past(&self, at: &mut Option<Millis>) {
        at.iter_mut().for_each(|at| self.past(at));
    }

    /// Whether a time in a document is later than now.
    fn is_ahead(&self, at: Option<&prost_types::Timestamp>) -> bool {
        at.is_some_and(|at| millis(at) > self.to)
    }

    /// Like [`Self::past`], for a timestamp.
    pub fn in_document(&self, at: &mut Option<prost_types::Timestamp>) {
        if self.is_ahead(at.as_ref()) {
            self.moved.set(true);
            *at = Some(timestamp(self.to));
        }
    }
}

/// A row with times in it.
trait HasTimes: Clone {
    fn step(&mut self, step: &ClockShift);
}

macro_rules! timed {
    ($row:ty, |$it:ident, $step:ident| $body:expr) => {
        impl HasTimes for $row {
            fn step(&mut self, $step: &ClockShift) {
                let $it = self;
                $body
            }
        }
    };
}

timed!(ClusterRow, |row, step| {
    step.past(&mut row.created_at);
    step.may_be_due(&mut row.reap_at);
});
timed!(DefinitionRow, |row, step| {
    step.past(&mut row.registered_at);
    step.may_be_past(&mut row.deregistered_at);
    step.may_be_past(&mut row.delete_requested_at);
    step.may_be_due(&mut row.reap_at);
});
timed!(InstanceRow, |row, step| {
    step.past(&mut row.connected_at);
    step.may_be_past(&mut row.disconnected_at);
    step.may_be_due(&mut row.lost_at);
    step.past(&mut row.registered_at);
    step.may_be_due(&mut row.reap_at);
});
timed!(ServiceProgress, |progress, step| {
    step.may_be_due(&mut progress.not_before);
    step.may_be_due(&mut progress.wake_at);
    step.past(&mut progress.counted_until);
    step.may_be_due(&mut progress.rebalance_at);
});
timed!(ServiceRow, |row, step| {
    step.past(&mut row.created_at);
    row.progress.step(step);
    step.may_be_due(&mut row.reap_at);
});
timed!(ServiceEventsRow, |row, step| {
    if row.events.iter().any(|event| event.created_at > step.to) {
        let mut events: VecDeque<_> = (*row.events).clone();
        events.iter_mut().for_each(|event| step.past(&mut event.created_at));
        row.events = Arc::new(events);
    }
});
timed!(HookRow, |row, step| {
    step.due(&mut row.expires_at);
    if let Some(function) = &mut row.function {
        step.due(&mut function.due_at);
    }
});
timed!(RollbackRow, |row, step| step.past(&mut row.started_at));
timed!(DeploymentRow, |row, step| {
    if row.counted_until > step.to {
        // Failures that are said to have happened just now are counted already.
        (row.counted_until, row.counted_at) = (step.to + 1, 0);
    }
    step.past(&mut row.created_at);
    step.may_be_past(&mut row.started_at);
    step.past(&mut row.updated_at);
    step.may_be_past(&mut row.finished_at);
    step.may_be_past(&mut row.stopped_at);
    step.may_be_due(&mut row.stage_deadline);
    step.may_be_due(&mut row.deadline);
    step.may_be_due(&mut row.wake_at);
    step.may_be_due(&mut row.bake_until);
    step.may_be_due(&mut row.reap_at);
    if let Some(rollback) = &mut row.rollback {
        rollback.step(step);
    }
    let mut hooks = row.hooks.to_vec();
    hooks.iter_mut().for_each(|hook| hook.step(step));
    row.hooks = list(hooks);
});
timed!(TaskSetRow, |row, step| {
    row.progress.step(step);
    step.past(&mut row.stability_at);
    step.past(&mut row.created_at);
    step.past(&mut row.updated_at);
    step.may_be_due(&mut row.reap_at);
});
timed!(RevisionRow, |row, step| step.past(&mut row.created_at));
timed!(TaskRow, |row, step| {
    let times = &mut row.times;
    step.past(&mut times.created_at);
    step.past(&mut times.status_since);
    for at in [
        &mut row.health_since,
        &mut times.connectivity_at,
        &mut times.pull_started_at,
        &mut times.pull_stopped_at,
        &mut times.started_at,
        &mut times.stopping_at,
        &mut times.execution_stopped_at,
        &mut times.stopped_at,
    ] {
        step.may_be_past(at);
    }
    step.may_be_due(&mut row.deadline);
    step.may_be_due(&mut row.protected_until);
    if row.targets.iter().any(|target| target.since > step.to) {
        let mut targets = row.targets.to_vec();
        targets.iter_mut().for_each(|target| step.past(&mut target.since));
        row.targets = list(targets);
    }
});
timed!(TokenRow, |row, step| step.due(&mut row.expires_at));
timed!(LogGroupRow, |row, step| step.past(&mut row.created_at));
timed!(LogStreamRow, |row, step| step.past(&mut row.created_at));
timed!(CapacityProviderRow, |row, step| step.past(&mut row.created_at));
timed!(ScalingRow, |row, step| {
    step.may_be_due(&mut row.figures.warm_until);
    step.past(&mut row.figures.decided_at);
    step.may_be_due(&mut row.figures.next_at);
});
timed!(ParameterRow, |row, step| {
    if step.is_ahead(row.document.last_modified_date.as_ref()) {
        step.in_document(&mut Arc::make_mut(&mut row.document).last_modified_date);
    }
});
timed!(PastParameterRow, |row, step| row.0.step(step));
timed!(SecretRow, |row, step| {
    let document = &row.document;
    if [&document.created_date, &document.last_changed_date].into_iter().any(|at| step.is_ahead(at.as_ref())) {
        let document = Arc::make_mut(&mut row.document);
        step.in_document(&mut document.created_date);
        step.in_document(&mut document.last_changed_date);
    }
    step.may_be_due(&mut row.ends_at);
});
timed!(SecretVersionRow, |row, step| step.past(&mut row.created_at));

/// The row with other times; `None` where they stay.
fn stepped<R: HasTimes>(row: &R, step: &ClockShift) -> Option<R> {
    step.moved.set(false);
    let mut row = row.clone();
    row.step(step);
    step.moved.get().then_some(row)
}

/// Puts the rows of tables back with other times.
macro_rules! step_all {
    ($old:ident, $step:ident, $($table:ident => |$row:ident| $put:expr;)*) => {
        $(for $row in $old.$table.iter().filter_map(|row| stepped(&**row, $step)) {
            $put;
        })*
    };
}

impl Apply<'_> {
    /// Sets the state's time, also back.
    pub(super) fn set_clock(&mut self, to: Millis) -> super::Answer {
        let step = &ClockShift { schema: self.schema, from: self.now, to, moved: Cell::default() };
        let old = self.state.clone();
        let state = &mut *self.state;
        step_all! { old, step,
            clusters => |row| state.put_cluster(row);
            definitions => |row| state.put_definition(row);
            instances => |row| state.put_instance(row);
            services => |row| state.put_service(row);
            service_events => |row| state.put_service_events(row);
            deployments => |row| state.put_deployment(row);
            task_sets => |row| state.put_task_set(row);
            revisions => |row| state.put_revision(row);
            tasks => |row| state.put_task(row);
            tokens => |row| state.put_token(row);
            log_groups => |row| state.log_groups.put(Arc::new(row));
            log_streams => |row| state.log_streams.put(Arc::new(row));
            capacity_providers => |row| state.put_capacity_provider(row);
            scalings => |row| state.put_scaling(row);
            parameters => |row| state.parameters.put(Arc::new(row));
            past_parameters => |row| state.past_parameters.put(Arc::new(row));
            secrets => |row| state.put_secret(row);
            secret_versions => |row| state.secret_versions.put(Arc::new(row));
        }
        let kinds = old.other_services().map(|services| services.kinds()).unwrap_or_default();
        for (row, kind) in crate::document::with_kinds(&old.documents, &kinds) {
            step.moved.set(false);
            // A document that can't be decoded or shifted keeps its bytes.
            if let Ok(Some(body)) = crate::containment::catch(|| (kind.shifted)(row, step))
                && step.moved.get()
            {
                state.store_document(&row.key, Some(body), kind);
            }
        }
        state.counters.last_now = to;
        self.announce("a new time", |service, apply| service.clock_set(apply, step))?;
        Ok(Outcome::Done)
    }
}
