//! The replicated state behind consensus: applies entries on the consensus thread, and publishes to everyone else an
//! immutable version, the events, and what the leader's reconcilers should look at.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use drydock_bodies::{Bodies, own_snapshot, whole_snapshot};
use drydock_consensus::{
    EntryRef, Halt, Membership, RaftId, Role, SnapshotError, SnapshotMeta, SnapshotSource, StateMachine,
};
use drydock_data_folder::audit::Audit;
use drydock_peers::members::Directory;
use drydock_service_io::host::invocations::Invocations;
use drydock_service_io::host::leadership::Leaderships;
use drydock_service_io::host::view::View;
use drydock_state::bodies::BodyStore;
use drydock_state::containment::Batch;
use drydock_state::{Applied, DocumentKey, Event, Key, Outcome, State};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::metrics::Metrics;
use crate::replica::events::EventRing;
use crate::replica::repairs::{Remedy, Repairs};

/// The keys that changed since the leader's loops last looked; clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct DirtyFeed(Arc<(Mutex<Dirty>, Notify)>);

/// What waits for the leader's loop.
#[derive(Debug, Default)]
pub(crate) struct Dirty {
    pub(crate) keys: BTreeSet<Key>,
    /// When the first of them came.
    pub(crate) since: Option<Instant>,
}

impl DirtyFeed {
    fn lock(&self) -> MutexGuard<'_, Dirty> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How many keys wait.
    pub(crate) fn len(&self) -> usize {
        self.lock().keys.len()
    }

    /// Adds keys and wakes the leader's loop.
    pub(crate) fn add(&self, keys: BTreeSet<Key>) {
        let mut dirty = self.lock();
        dirty.keys.extend(keys);
        dirty.since.get_or_insert_with(Instant::now);
        drop(dirty);
        self.0.1.notify_one();
    }

    /// All keys since the last call.
    pub(crate) fn take(&self) -> Dirty {
        std::mem::take(&mut *self.lock())
    }

    /// Ends once there are keys (or were, a moment ago).
    pub(crate) async fn wait(&self) {
        self.0.1.notified().await;
    }
}

/// The state and whom it is published to.
pub(crate) struct Machine {
    pub(crate) state: State,
    batch: Batch,
    bodies: Bodies,
    repairs: Arc<Repairs>,
    /// The last entry at which a damaged body was mended or given up, until a snapshot of that entry or a later one is recorded.
    repaired_at: Option<u64>,
    /// Whether a body was given up since the recorded snapshot. A restart may then take another course, so no digests are kept.
    has_unrecorded_loss: bool,
    /// The number of voters in the recorded snapshot, and now.
    recorded_voters: usize,
    voters: usize,
    /// The last entry that was published. Unlike the state's index, it counts raft's own entries.
    published_index: u64,
    pub(crate) view: View,
    pub(crate) events: EventRing,
    pub(crate) leaderships: Leaderships,
    pub(crate) directory: Directory,
    pub(crate) dirty: DirtyFeed,
    /// Whether this controller leads: only then is anyone interested in dirty keys.
    pub(crate) leads: bool,
    pub(crate) new_events: Vec<(u64, Vec<Event>)>,
    pub(crate) new_dirty: BTreeSet<Key>,
    pub(crate) metrics: Metrics,
    pub(crate) invocations: Invocations,
    audit: Arc<Audit>,
    /// The leader that was last known, and its term.
    last_led: Option<(RaftId, u64)>,
}

impl Machine {
    pub(crate) fn new(
        view: View,
        events: EventRing,
        (leaderships, directory, dirty): (Leaderships, Directory, DirtyFeed),
        metrics: Metrics,
        audit: Arc<Audit>,
        repairs: Arc<Repairs>,
    ) -> Self {
        metrics.incidents.include(repairs.clone());
        Self {
            state: empty_state(),
            batch: Batch::after(&empty_state()),
            bodies: Bodies::new(Arc::clone(&repairs.file)),
            repairs,
            repaired_at: None,
            has_unrecorded_loss: false,
            recorded_voters: 0,
            voters: 0,
            published_index: 0,
            view,
            events,
            leaderships,
            directory,
            dirty,
            leads: false,
            new_events: Vec::new(),
            new_dirty: BTreeSet::new(),
            metrics,
            invocations: Invocations::default(),
            audit,
            last_led: None,
        }
    }

    /// Applies an entry, after the repair of any damaged bodies that it needs. `None` if only a snapshot can help.
    fn apply_repairing(&mut self, entry: EntryRef<'_>) -> Result<Option<Applied>, Halt> {
        let halt = |reason: String| Halt { index: entry.index, reason };
        while !self.repairs.needs_snapshot() {
            match self.batch.apply(&mut self.state, entry.index, entry.term, entry.payload) {
                Ok(applied) => return Ok(Some(applied)),
                Err(drydock_state::Halt::Damaged { key, .. }) => {
                    self.repair_for_entry(&key, entry.index).map_err(halt)?
                }
                Err(other) => return Err(halt(other.to_string())),
            }
        }
        Ok(None)
    }

    fn repair_for_entry(&mut self, key: &DocumentKey, index: u64) -> Result<(), String> {
        if let Some(fault) = self.repairs.file.fault() {
            return Err(fault.to_string());
        }
        let what = self.state.describe_document(key);
        let row = self.state.document_row(key).cloned().ok_or_else(|| format!("{what} is damaged, and yet absent"))?;
        tracing::error!(index, "an entry needs {what}, which is damaged");
        self.repairs.findings().awaited = Some(what);
        let remedy = self.repairs.remedy_for_entry(&row, index);
        self.repairs.findings().awaited = None;
        match remedy {
            Some(remedy) => self.take_remedy(&remedy, index),
            None => drop(self.repairs.set_needs_snapshot(true)),
        }
        Ok(())
    }

    fn take_remedy(&mut self, remedy: &Remedy, index: u64) {
        match remedy {
            Remedy::Mend(copy) => {
                self.state.mend(copy);
                self.metrics.incidents.note(self.repairs.repaired(&self.state.describe_document(&copy.key)));
            }
            Remedy::GiveUp { row, .. } => {
                tracing::error!("no controller has {} any longer", self.state.describe_document(&row.key));
                self.state.give_up(row);
                self.state.forget_digests();
                // Until a leader is known, the entries are those of an earlier process.
                if self.last_led.is_none() {
                    self.state.note_loss_in_replay(&row.key);
                }
                self.has_unrecorded_loss = true;
            }
        }
        self.repaired_at = Some(index);
        self.batch = Batch::after(&self.state);
        self.bodies.tidy_up();
    }
}

/// The state before the first entry of the log.
pub(crate) fn empty_state() -> State {
    State::default().with_services(&drydock_services::ALL)
}

/// The state that a snapshot of `index` holds.
///
/// # Errors
/// The file is broken, or holds none.
pub(crate) fn import(
    index: u64,
    chunks: &mut dyn Iterator<Item = Result<Vec<u8>, SnapshotError>>,
    store: Arc<dyn BodyStore>,
) -> Result<State, Halt> {
    let mut broken = None;
    // A broken file ends the chunks, and is told instead of what the state says about their end.
    let mut whole = chunks.map_while(|chunk| chunk.map_err(|error| broken = Some(error.to_string())).ok());
    let imported = State::import_into(store, &drydock_services::ALL, &mut whole).map_err(|error| error.to_string());
    let state = match broken {
        Some(reason) => Err(reason),
        None => imported,
    };
    state.map_err(|reason| Halt { index, reason })
}

impl StateMachine for Machine {
    type Outcome = Outcome;

    fn apply(&mut self, entry: EntryRef<'_>) -> Result<Outcome, Halt> {
        let Some(applied) = self.apply_repairing(entry)? else { return Ok(Outcome::Superseded) };
        if self.has_unrecorded_loss {
            self.state.forget_digests();
        }
        self.audit.applied(entry.index, entry.payload, &applied);
        applied.panics.iter().for_each(|subject| self.metrics.incidents.note_panic(subject));
        if !applied.events.is_empty() {
            self.metrics.events.count(&applied.events);
            self.new_events.push((entry.index, applied.events));
        }
        self.invocations.note(applied.invocation, entry.index, &applied.outcome);
        if self.leads {
            self.new_dirty.extend(applied.dirty.into_iter().filter(drydock_leader::reconciler::matters));
        }
        Ok(applied.outcome)
    }

    fn publish(&mut self, index: u64, _term: u64) {
        if self.repairs.needs_snapshot() {
            return;
        }
        self.published_index = index;
        self.bodies.advance(&mut self.state);
        self.batch = Batch::after(&self.state);
        self.view.publish(self.state.clone(), index);
        // After the state: whoever is told of an event finds it in the state.
        self.events.push(std::mem::take(&mut self.new_events), index);
        if !self.new_dirty.is_empty() {
            self.dirty.add(std::mem::take(&mut self.new_dirty));
        }
    }

    fn snapshot(&self) -> Box<dyn SnapshotSource> {
        self.metrics.raft.snapshots_made.inc();
        whole_snapshot(&self.state)
    }

    fn own_snapshot(&self) -> Box<dyn SnapshotSource> {
        self.metrics.raft.snapshots_made.inc();
        own_snapshot(&self.state)
    }

    fn snapshot_recorded(&mut self, snapshot: &SnapshotMeta) {
        if !self.bodies.snapshot_recorded(&self.state, snapshot) {
            self.repairs.set_needs_snapshot(true);
        }
        self.recorded_voters = snapshot.membership.voters().count();
        if self.repaired_at.take_if(|index| *index <= snapshot.index).is_some() {
            self.has_unrecorded_loss = false;
        }
    }

    fn wants_snapshot(&mut self) -> bool {
        let has_garbage = self.bodies.collect_garbage(&self.state, self.published_index);
        // A start that met a damaged body would wait for the copies of voters that the rest of the log removes.
        let names_removed_voters = self.voters < self.recorded_voters && self.repairs.file.exists();
        has_garbage || names_removed_voters || self.repaired_at.is_some_and(|index| index <= self.published_index)
    }

    fn can_snapshot(&self, is_whole: bool) -> bool {
        // The rest of such a replay needs the same leniency after another restart.
        let is_unsettled = self.repairs.needs_snapshot() || self.state.is_replaying_after_loss();
        !is_unsettled && (!is_whole || self.repairs.findings().unrepaired.is_empty())
    }

    fn needs_snapshot(&self) -> bool {
        self.repairs.needs_snapshot()
    }

    fn tick(&mut self) {
        let mut remedies = std::mem::take(&mut *self.repairs.remedies());
        // A peer may have applied the entries up to `after` with the body. The task that has found the remedy will try again.
        remedies.retain(|remedy| match remedy {
            Remedy::Mend(_) => true,
            Remedy::GiveUp { row, after } => {
                let is_current =
                    self.state.document_row(&row.key).is_some_and(|now| now.body.place() == row.body.place());
                is_current && *after <= self.published_index
            }
        });
        if !remedies.is_empty() && !self.repairs.needs_snapshot() {
            // A snapshot of the published entry may be under way already, and would lack the change.
            remedies.iter().for_each(|remedy| self.take_remedy(remedy, self.published_index + 1));
            self.view.publish(self.state.clone(), self.published_index);
        }
    }

    fn restore(
        &mut self,
        index: u64,
        _term: u64,
        chunks: &mut dyn Iterator<Item = Result<Vec<u8>, SnapshotError>>,
    ) -> Result<(), Halt> {
        self.state = import(index, chunks, self.bodies.store())?;
        if self.repairs.set_needs_snapshot(false) {
            self.metrics.incidents.note(self.repairs.repaired("records or items"));
        }
        if self.state.lacks_agent_hashes() {
            tracing::warn!(
                "an earlier release has left the agentHash of a container instance out of its snapshot: this replica isn't \
                 compared with the others until the instances that were registered through the API are deregistered"
            );
        }
        self.metrics.raft.snapshots_restored.inc();
        self.new_events.clear();
        self.new_dirty.clear();
        self.batch = Batch::after(&self.state);
        self.view.publish(self.state.clone(), index);
        self.events.reset(index);
        Ok(())
    }

    fn role_changed(&mut self, role: Role, term: u64, leader: Option<RaftId>) {
        self.leads = role == Role::Leader;
        if role == Role::Candidate {
            self.metrics.raft.elections.inc();
        }
        let led = leader.map(|leader| (leader, term));
        if led.is_some() && led != self.last_led {
            self.metrics.raft.leader_changes.inc();
            self.last_led = led;
            self.state.end_replay();
        }
        if !self.leads {
            self.new_dirty.clear();
        }
        self.leaderships.set(role, term, leader);
    }

    fn membership_changed(&mut self, _index: u64, membership: &Membership) {
        self.voters = membership.voters().count();
        self.directory.set(membership);
    }
}
