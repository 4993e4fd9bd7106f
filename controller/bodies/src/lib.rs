//! Keeps the bodies of stream records and table items on the disk.
//!
//! An entry's bodies begin in memory, where the log makes them durable. A thread then moves them to the [`BodyFile`], so `apply` never waits
//! for a write. A body is deleted once neither a version of the state nor the snapshot for the next start refers to it.
#![forbid(unsafe_code)]

mod database;
mod file;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};

use drydock_consensus::snapshot::Walk;
use drydock_consensus::{Halt, SnapshotMeta, SnapshotSource};
use drydock_state::State;
use drydock_state::bodies::{BodyStore, MOVE_BYTES, Move, Moved, Place};
use drydock_state::damage::reading;

pub use self::file::BodyFile;

/// The bytes of released bodies for which a snapshot is made early, so that they can be deleted.
const GARBAGE_BYTES_MAX: u64 = 64 * 1_024 * 1_024;
/// One transaction deletes at most this many bodies, or about this many bytes. Readers wait meanwhile.
const DELETED_BODIES_MAX: usize = 1_000;
const DELETED_BYTES_MAX: u64 = 16 * 1_024 * 1_024;

/// A snapshot with every body, which any replica can install. It is abandoned if a body is damaged.
#[must_use]
pub fn whole_snapshot(state: &State) -> Box<dyn SnapshotSource> {
    let state = state.clone();
    let met_damage = Arc::new(AtomicBool::new(false));
    let noted = Arc::clone(&met_damage);
    let walk = Walk::begin(state.applied_index(), move |take| {
        reading(|| state.export().all(take)).unwrap_or_else(|_| {
            // The store notes them, so that they are all repaired before the next attempt.
            let damaged = state.damaged_documents().count();
            tracing::warn!(damaged, "a snapshot must wait for the repair of damaged records or items");
            noted.store(true, Ordering::Release);
            false
        })
    });
    Box::new(WholeSnapshot { walk, met_damage })
}

struct WholeSnapshot {
    walk: Walk,
    met_damage: Arc<AtomicBool>,
}

impl SnapshotSource for WholeSnapshot {
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, Halt> {
        self.walk.next_chunk()
    }

    fn is_abandoned(&self) -> bool {
        self.met_damage.load(Ordering::Acquire)
    }
}

/// A snapshot that leaves the bodies in their file, if there are any.
#[must_use]
pub fn own_snapshot(state: &State) -> Box<dyn SnapshotSource> {
    if state.needs_migration() || state.stored_bodies().next().is_none() {
        return whole_snapshot(state);
    }
    let state = state.clone();
    Box::new(Walk::begin(state.applied_index(), move |take| state.export_locally().all(take)).local())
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

impl Bodies {
    /// Touches the file only from the first recorded snapshot on.
    #[must_use]
    pub const fn new(file: Arc<BodyFile>) -> Self {
        Self {
            file,
            worker: None,
            is_moving: false,
            move_threshold: MOVE_BYTES,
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
    ///
    /// Returns `false` if the whole file is of no use, so that the state must be replaced by a peer's. Without peers, that is the file's
    /// [fault](BodyFile::fault) instead, because the right file may still be somewhere.
    #[must_use]
    pub fn snapshot_recorded(&mut self, state: &State, snapshot: &SnapshotMeta) -> bool {
        if self.recorded_index.replace(snapshot.index).is_some() {
            self.file.remove_set_aside();
        } else if let Err(reason) = self.file.keep_only(state.stored_bodies().collect()) {
            if snapshot.membership.voters().count() == 1 {
                self.file.refuse(reason);
                return true;
            }
            tracing::error!(
                reason,
                "the file of records and items is of no use, and is replaced from the leader's snapshot"
            );
            self.file.set_aside();
            return false;
        } else {
            self.tidy_up();
        }
        // A snapshot that isn't local although the state has bodies in the file was made for a peer, or came from one.
        self.is_snapshot_redundant = !snapshot.is_local && self.file.exists() && state.stored_bodies().next().is_some();
        true
    }

    /// Has the file shrunk, and checked if a read has failed.
    pub fn tidy_up(&mut self) {
        // The worker does so after any deletion.
        if self.file.exists() {
            self.send(Job::Delete(Vec::new()));
        }
    }

    /// Has garbage deleted that no snapshot needs. Returns whether another snapshot would free much space.
    pub fn collect_garbage(&mut self, state: &State, applied_index: u64) -> bool {
        let (deletable, waiting_bytes) = self.file.take_garbage(applied_index, self.recorded_index);
        if !deletable.is_empty() {
            self.send(Job::Delete(deletable));
        }
        waiting_bytes >= GARBAGE_BYTES_MAX || (self.is_snapshot_redundant && !state.needs_migration())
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
