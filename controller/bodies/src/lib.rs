//! Keeps the bodies of stream records and table items on the disk.
//!
//! An entry's bodies begin in memory, where the log makes them durable. A thread then moves them to the [`BodyFile`], so `apply` never waits
//! for a write. A body is deleted once neither a version of the state nor the snapshot for the next start refers to it.
#![forbid(unsafe_code)]

mod file;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};

use drydock_consensus::snapshot::Walk;
use drydock_consensus::{SnapshotMeta, SnapshotSource};
use drydock_state::State;
use drydock_state::bodies::{BodyStore, MOVE_BYTES, Move, Moved, Place};
use drydock_state::command::SCHEMA_FAIR_STORES;

pub use self::file::BodyFile;

/// The bytes of released bodies for which a snapshot is made early, so that they can be deleted.
const GARBAGE_BYTES_MAX: u64 = 64 * 1_024 * 1_024;
/// One transaction deletes at most this many bodies, or about this many bytes. Readers wait meanwhile.
const DELETED_BODIES_MAX: usize = 1_000;
const DELETED_BYTES_MAX: u64 = 16 * 1_024 * 1_024;

/// A snapshot with every body, which any replica can install.
#[must_use]
pub fn whole_snapshot(state: &State) -> Box<dyn SnapshotSource> {
    let state = state.clone();
    Box::new(Walk::begin(state.applied_index(), move |take| state.export().all(take)))
}

/// A snapshot that leaves the bodies in their file, if there are any.
#[must_use]
pub fn own_snapshot(state: &State) -> Box<dyn SnapshotSource> {
    if !may_refer_to_file(state) || state.stored_bodies().next().is_none() {
        return whole_snapshot(state);
    }
    let state = state.clone();
    Box::new(Walk::begin(state.applied_index(), move |take| state.export_locally().all(take)).local())
}

/// Until an upgrade is finished, the earlier release must be able to start on the folder.
fn may_refer_to_file(state: &State) -> bool {
    state.schema() >= SCHEMA_FAIR_STORES
}

enum Job {
    Move(Move),
    Delete(Vec<Place>),
}

/// The consensus thread's side of the file.
pub struct Bodies {
    file: Arc<BodyFile>,
    /// The thread starts with its first job, and ends when this is dropped.
    worker: Option<Worker>,
    is_moving: bool,
    /// The next move begins when this many bytes are in memory.
    move_threshold: usize,
    /// Released bodies, each group with the index of a state that doesn't refer to them. No later state does either.
    garbage: VecDeque<(u64, Vec<Place>)>,
    garbage_bytes: u64,
    /// The index of the snapshot for the next start. It is absent while the controller starts.
    recorded_index: Option<u64>,
    /// Whether that snapshot has its own copy of bodies that are in the file.
    is_snapshot_redundant: bool,
}

struct Worker {
    /// At most one move is in progress, and deletions follow snapshots, so few jobs wait.
    jobs: Sender<Job>,
    results: Receiver<Moved>,
}

fn bytes_of(places: &[Place]) -> u64 {
    places.iter().map(|place| u64::from(place.size)).sum()
}

impl Bodies {
    /// Touches the file only from the first recorded snapshot on.
    #[must_use]
    pub const fn new(file: Arc<BodyFile>) -> Self {
        Self {
            file,
            worker: None,
            is_moving: false,
            move_threshold: MOVE_BYTES,
            garbage: VecDeque::new(),
            garbage_bytes: 0,
            recorded_index: None,
            is_snapshot_redundant: false,
        }
    }

    /// The file, for an import.
    #[must_use]
    pub fn store(&self) -> Arc<dyn BodyStore> {
        self.file.clone()
    }

    /// Ends a move that is done, and begins the next one. Call it between batches of entries.
    pub fn advance(&mut self, state: &mut State) {
        if let Some(moved) = self.worker.as_ref().and_then(|worker| worker.results.try_recv().ok()) {
            let is_complete = moved.is_complete();
            state.end_move(moved);
            self.is_moving = false;
            // A full disk isn't tried again after every entry.
            self.move_threshold = MOVE_BYTES + if is_complete { 0 } else { state.unmoved_bytes() };
        }
        if !self.is_moving && state.unmoved_bytes() >= self.move_threshold {
            self.is_moving = self.send(Job::Move(state.begin_move()));
        }
    }

    /// Notes the snapshot for the next start. The first call deletes the bodies to which the restored state doesn't refer.
    pub fn snapshot_recorded(&mut self, state: &State, snapshot: &SnapshotMeta) {
        if self.recorded_index.replace(snapshot.index).is_none() {
            self.file.keep_only(state.stored_bodies().collect());
            // The worker shrinks the file after any deletion.
            if self.file.exists() {
                self.send(Job::Delete(Vec::new()));
            }
        }
        // A snapshot that isn't local although the state has bodies in the file was made for a peer, or came from one.
        self.is_snapshot_redundant = !snapshot.is_local && self.file.exists() && state.stored_bodies().next().is_some();
    }

    /// Has garbage deleted that no snapshot needs. Returns whether another snapshot would free much space.
    pub fn collect_garbage(&mut self, state: &State, applied_index: u64) -> bool {
        let released = self.file.take_released();
        if !released.is_empty() {
            self.garbage_bytes += bytes_of(&released);
            self.garbage.push_back((applied_index, released));
        }
        let mut deletable = Vec::new();
        while let Some((_, places)) = self.garbage.pop_front_if(|(index, _)| Some(*index) <= self.recorded_index) {
            deletable.extend(places);
        }
        if !deletable.is_empty() {
            self.garbage_bytes -= bytes_of(&deletable);
            self.send(Job::Delete(deletable));
        }
        self.garbage_bytes >= GARBAGE_BYTES_MAX || (self.is_snapshot_redundant && may_refer_to_file(state))
    }

    /// Returns whether there is a thread for the job. Without one, bodies stay in memory, and garbage stays until the next start.
    fn send(&mut self, job: Job) -> bool {
        if self.worker.is_none() {
            self.worker = Worker::start(Arc::clone(&self.file));
        }
        self.worker.as_ref().is_some_and(|worker| worker.jobs.send(job).is_ok())
    }
}

impl Worker {
    fn start(file: Arc<BodyFile>) -> Option<Self> {
        let (jobs, waiting) = channel();
        let (done, results) = channel();
        let thread = std::thread::Builder::new().name("bodies".to_owned()).spawn(move || work(&file, &waiting, &done));
        thread
            .map_err(|error| tracing::error!(%error, "the system refuses a thread to store records and items"))
            .ok()?;
        Some(Self { jobs, results })
    }
}

/// Moves go first, because they free memory.
fn work(file: &Arc<BodyFile>, jobs: &Receiver<Job>, results: &Sender<Moved>) {
    let store: Arc<dyn BodyStore> = file.clone();
    let mut garbage = Vec::new();
    let mut is_tidy = true;
    loop {
        let job = if is_tidy { jobs.recv().map_err(TryRecvError::from) } else { jobs.try_recv() };
        match job {
            Ok(Job::Move(planned)) => drop(results.send(planned.write_to(&store))),
            Ok(Job::Delete(places)) => {
                garbage.extend(places);
                // Neighbours share pages.
                garbage.sort_unstable_by_key(|place| place.id);
                is_tidy = false;
            }
            Err(TryRecvError::Empty) => is_tidy = !tidy_up(file, &mut garbage),
            Err(TryRecvError::Disconnected) => return,
        }
    }
}

/// Does one step, and returns whether another is worth trying. A step that fails is repeated after the next snapshot.
fn tidy_up(file: &BodyFile, garbage: &mut Vec<Place>) -> bool {
    if garbage.is_empty() {
        garbage.shrink_to_fit();
        return file.shrink();
    }
    let mut bytes = 0;
    let fits = |place: &&Place| {
        let had_room = bytes < DELETED_BYTES_MAX;
        bytes += u64::from(place.size);
        had_room
    };
    let kept = garbage.len() - garbage.iter().rev().take(DELETED_BODIES_MAX).take_while(fits).count();
    let is_deleted = file.delete(&garbage[kept..]);
    if is_deleted {
        garbage.truncate(kept);
    }
    is_deleted
}
