//! The driver thread: waits for inputs and ticks, and carries out the core's work on disk and towards the peers.

use std::any::Any;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Instant;

use bytes::Bytes;
use crossbeam_channel::{Receiver, Select, Sender, bounded};
use protobuf::Message as _;
use raft::eraftpb::{Message, MessageType};

use super::handle::Shared;
use super::intake::{Intake, Proposal};
use super::reply::{Reply, Waiter, Waiting};
use super::{OnSync, Status};
use crate::RaftId;
use crate::config::{Config, INPUTS_PER_LOOP_MAX};
use crate::core::{Core, Effects, Input, LogRead, MakeSnapshot, Resolved};
use crate::error::{ConfError, Fatal, ReadError, TransferError};
use crate::log_store::{LogStore, StoreError};
use crate::membership::MemberChange;
use crate::peers::{FetchEnd, Peers, SnapshotFetch};
use crate::snapshot::{ServeEnd, SnapshotError, SnapshotMeta, give_way};
use crate::state_machine::{Halt, SnapshotSource, StateMachine};

/// Results of background jobs that may wait; at most one snapshot is made and a few fetched at a time.
const JOB_RESULTS_MAX: usize = 64;

pub(super) enum Command {
    /// There are proposals in the intake, and the driver wanted to know.
    Proposals,
    Read {
        reply: Reply<Result<u64, ReadError>>,
    },
    Step {
        message: Vec<u8>,
    },
    Unreachable {
        peer: RaftId,
        is_down: bool,
    },
    Change {
        change: MemberChange,
        reply: Reply<Result<u64, ConfError>>,
    },
    Transfer {
        to: Option<RaftId>,
        reply: Reply<Result<RaftId, TransferError>>,
    },
    CheckPeer {
        peer: RaftId,
        marker: u128,
        reply: Reply<Option<bool>>,
    },
    Served {
        to: RaftId,
        end: ServeEnd,
    },
    SnapshotDamaged(SnapshotMeta),
    Stop,
}

/// What a background job ended with. Looked at every tick at the latest.
enum JobResult {
    Made(Result<SnapshotMeta, SnapshotError>),
    Abandoned,
    Fetched(SnapshotMeta, FetchEnd),
}

/// A state that is written out for as long as the driver runs.
struct WhileRunning {
    source: Box<dyn SnapshotSource>,
    index: u64,
    ended: Arc<AtomicBool>,
}

impl SnapshotSource for WhileRunning {
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, Halt> {
        if self.ended.load(Ordering::Relaxed) {
            return Err(Halt { index: self.index, reason: "the replica has stopped".to_owned() });
        }
        self.source.next_chunk()
    }

    fn is_local(&self) -> bool {
        self.source.is_local()
    }
}

/// Everything that the thread owns.
pub(super) struct Driver<S: StateMachine, P: Peers> {
    core: Core<S>,
    store: Box<dyn LogStore>,
    peers: P,
    commands: Receiver<Command>,
    intake: Arc<Intake<S::Outcome>>,
    job_results: (Sender<JobResult>, Receiver<JobResult>),
    /// The thread that writes a snapshot, or wrote the last one.
    writes: Option<JoinHandle<()>>,
    ended: Arc<AtomicBool>,
    shared: Arc<Shared>,
    waiting: Waiting<S::Outcome>,
    config: Config,
    on_sync: OnSync,
    ticked: Instant,
    /// What carrying out work led to; fed when raft may be fed again.
    later: Vec<Input>,
    stop_by: Option<Instant>,
    /// Leadership is handed over, or there was none: stops when nobody waits for an outcome any more.
    draining: bool,
    stopped: bool,
    status: Arc<Status>,
}

impl<S: StateMachine, P: Peers> Driver<S, P> {
    pub(super) fn new(
        core: Core<S>,
        store: Box<dyn LogStore>,
        peers: P,
        commands: Receiver<Command>,
        intake: Arc<Intake<S::Outcome>>,
        shared: Arc<Shared>,
        (config, on_sync): (Config, OnSync),
    ) -> Self {
        Self {
            core,
            store,
            peers,
            commands,
            intake,
            job_results: bounded(JOB_RESULTS_MAX),
            writes: None,
            ended: Arc::default(),
            shared,
            waiting: Waiting::new(),
            config,
            on_sync,
            ticked: Instant::now(),
            later: Vec::new(),
            stop_by: None,
            draining: false,
            stopped: false,
            status: Arc::default(),
        }
    }

    /// The thread's body: runs until stopped or until something fatal, which is told once everybody who waits was.
    pub(super) fn run(mut self, on_fatal: Box<dyn FnOnce(Fatal) + Send>) {
        let ended = catch_unwind(AssertUnwindSafe(|| self.turns()));
        self.intake.close();
        self.waiting.clear();
        let fatal = match ended {
            Ok(Ok(())) => None,
            Ok(Err(fatal)) => Some(fatal),
            Err(panic) => Some(Fatal::Panicked(panic_text(panic.as_ref()))),
        };
        if let Some(fatal) = fatal {
            tracing::error!(id = self.core.id(), %fatal, "the replica can't go on");
            on_fatal(fatal);
        }
        self.end_writing();
    }

    /// Until the folder is let go nobody writes into it any more: the next replica in it may write a file of the same name.
    fn end_writing(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
        if self.writes.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!(id = self.core.id(), "the thread that writes a snapshot panicked");
        }
    }

    fn turns(&mut self) -> Result<(), Fatal> {
        self.work()?;
        self.show_status();
        while !self.stopped {
            let slept = self.wait()?;
            while let Ok(result) = self.job_results.1.try_recv() {
                self.job_ended(result)?;
            }
            let ticked = self.tick(slept)?;
            self.work()?;
            if ticked || self.core.quiet_ticks() > 0 || self.core.role_changes_since_asked() {
                self.show_status();
            }
            let late = self.stop_by.is_some_and(|by| by <= Instant::now());
            self.stopped |= late || (self.draining && self.core.proposals_waiting() == 0);
        }
        // Saves the replay of what is known to be committed at the next start.
        self.core.persist_commit();
        self.work()
    }

    /// Takes the proposals that wait, if the core wants them; else blocks until the next input, or the next tick that isn't quiet. Then takes
    /// all inputs that wait, up to the bound. Returns the number of quiet ticks that passed before the inputs.
    fn wait(&mut self) -> Result<u32, Fatal> {
        let took = self.take_batch()?;
        let quiet = u32::try_from(self.core.quiet_ticks()).unwrap_or_default();
        let patience = if took { Instant::now() } else { self.ticked + self.config.tick * (quiet + 1) };
        // `recv_deadline` spins and yields before and after it sleeps, which is a tenth of what an idle controller does.
        let mut select = Select::new();
        select.recv(&self.commands);
        let received = select.select_deadline(patience).ok().map(|ready| ready.recv(&self.commands));
        self.stopped |= received.as_ref().is_some_and(Result::is_err);
        let slept = self.ticks_passed().min(quiet);
        if slept > 0 {
            self.ticked += self.config.tick * slept;
            self.core.tick(slept.into());
        }
        let mut next = received.and_then(Result::ok);
        for taken in 1.. {
            let Some(command) = next else { break };
            self.take(command)?;
            next = if taken < INPUTS_PER_LOOP_MAX { self.commands.try_recv().ok() } else { None };
        }
        // A commit may just have made room for the next batch.
        if !took {
            self.take_batch()?;
        }
        Ok(slept)
    }

    /// Feeds the proposals that wait, if they are worth a batch. Returns whether they were.
    fn take_batch(&mut self) -> Result<bool, Fatal> {
        match self.core.proposals_wanted() {
            Some(minimum) => self.take_proposals(minimum),
            None => Ok(false),
        }
    }

    /// Feeds all proposals that wait. Returns `false` if they are fewer than `minimum`; this thread is then woken when there are enough.
    fn take_proposals(&mut self, minimum: usize) -> Result<bool, Fatal> {
        let proposals = self.intake.take(minimum);
        let some = !proposals.is_empty();
        for Proposal { payload, reply } in proposals {
            let tag = self.waiting.add(Waiter::Propose(reply));
            self.core.handle(Input::Propose { tag, payload })?;
        }
        Ok(some)
    }

    fn take(&mut self, command: Command) -> Result<(), Fatal> {
        let input = match command {
            Command::Proposals => return self.take_proposals(1).map(drop),
            Command::Read { reply } => Input::Read { tag: self.waiting.add(Waiter::Read(reply)) },
            Command::Step { message } => {
                self.shared.release(message.len());
                // The entries share the message's buffer, so it must have no spare capacity that the cache's bound would miss.
                let buffer = Bytes::from(message.into_boxed_slice());
                match Message::parse_from_carllerche_bytes(&buffer) {
                    Ok(message) => Input::Step(message),
                    Err(error) => {
                        tracing::warn!(%error, "a peer's message can't be read; dropped");
                        return Ok(());
                    }
                }
            }
            Command::Unreachable { peer, is_down: false } => Input::Unreachable(peer),
            Command::Unreachable { peer, is_down: true } => Input::Down(peer),
            Command::Change { change, reply } => Input::Change { tag: self.waiting.add(Waiter::Change(reply)), change },
            Command::Transfer { to, reply } => Input::Transfer { tag: self.waiting.add(Waiter::Transfer(reply)), to },
            Command::CheckPeer { peer, marker, reply } => {
                Input::CheckPeer { tag: self.waiting.add(Waiter::Peer(reply)), peer, marker }
            }
            Command::Served { to, end } => Input::SnapshotServed { to, end },
            Command::SnapshotDamaged(meta) => Input::SnapshotDamaged(meta),
            Command::Stop => {
                self.stop_by.get_or_insert(Instant::now() + self.config.election_timeout());
                Input::Transfer { tag: self.waiting.add(Waiter::Stop), to: None }
            }
        };
        self.core.handle(input)
    }

    /// Feeds the ticks that have passed, after the inputs: a message that waited counts before the time that it waited.
    /// Proposals come with them even if the core could do without: it knows how long they may wait.
    fn tick(&mut self, slept: u32) -> Result<bool, Fatal> {
        let ticks = self.ticks_passed();
        if ticks == 0 {
            return Ok(slept > 0);
        }
        self.ticked += self.config.tick * ticks;
        self.take_proposals(1)?;
        self.core.tick(u64::from(ticks).min(self.config.ticks_per_turn_max() - u64::from(slept)));
        Ok(true)
    }

    fn ticks_passed(&self) -> u32 {
        u32::try_from(self.ticked.elapsed().as_nanos() / self.config.tick.as_nanos().max(1)).unwrap_or(u32::MAX)
    }

    fn show_status(&mut self) {
        let status = self.core.status();
        if *self.status != status {
            self.status = Arc::new(status);
            self.shared.set_status(self.status.clone());
        }
    }

    /// Does what the core wants until it wants nothing more.
    fn work(&mut self) -> Result<(), Fatal> {
        while let Some(work) = self.core.ready()? {
            self.shared.set_busy_since(Some(Instant::now()));
            self.perform(work.effects)?;
            let answers = work.reads.into_iter().map(|read| self.read(&read)).collect::<Result<Vec<_>, _>>()?;
            if let Some(meta) = work.install {
                let mut chunks = self.shared.folder.chunks(&meta)?;
                self.core.install(&mut chunks)?;
            }
            if let Some(batch) = &work.write {
                let begun = Instant::now();
                self.store.append(batch)?;
                self.store.sync()?;
                (self.on_sync.0)(begun.elapsed());
            }
            let effects = self.core.persisted(work.write)?;
            self.perform(effects)?;
            for input in answers.into_iter().chain(std::mem::take(&mut self.later)) {
                self.core.handle(input)?;
            }
            self.shared.set_busy_since(None);
            if let Some(index) = self.core.removed_at() {
                let members = self.core.status().membership.as_ref().clone();
                return Err(Fatal::Removed { id: self.core.id(), index, members });
            }
        }
        Ok(())
    }

    fn read(&self, read: &LogRead) -> Result<Input, StoreError> {
        let entries = match self.store.read(read.low, read.high, read.max_bytes) {
            Err(StoreError::Gone { .. }) => Vec::new(),
            other => other?,
        };
        Ok(Input::LogRead { id: read.id, entries })
    }

    fn perform(&mut self, effects: Effects<S::Outcome>) -> Result<(), Fatal> {
        self.send(effects.messages)?;
        for resolved in effects.resolved {
            self.resolve(resolved);
        }
        if let Some(membership) = effects.membership {
            self.peers.membership_changed(&membership);
        }
        if let Some((from, meta)) = effects.fetch {
            self.fetch(from, meta)?;
        }
        if let Some(meta) = effects.retain {
            self.shared.set_snapshot(meta.clone());
            self.shared.folder.retain(&meta)?;
            self.store.reclaim()?;
        }
        // Only now, because the new snapshot can have the index of the retained one, and would be removed with the older files.
        if let Some(make) = effects.make_snapshot {
            self.make_snapshot(make)?;
        }
        Ok(())
    }

    fn send(&mut self, messages: Vec<Message>) -> Result<(), Fatal> {
        if messages.is_empty() {
            return Ok(());
        }
        let mut by_peer: BTreeMap<RaftId, (Vec<Vec<u8>>, bool)> = BTreeMap::new();
        for message in messages {
            let (bytes, snapshot) = by_peer.entry(message.to).or_default();
            *snapshot |= message.get_msg_type() == MessageType::MsgSnapshot;
            bytes.push(message.write_to_bytes().map_err(|error| Fatal::Raft(error.to_string()))?);
        }
        for (to, (messages, snapshot)) in by_peer {
            if !self.peers.send(to, messages) {
                self.later.push(Input::Unreachable(to));
                if snapshot {
                    self.later.push(Input::SnapshotServed { to, end: ServeEnd::Aborted });
                }
            }
        }
        Ok(())
    }

    fn resolve(&mut self, resolved: Resolved<S::Outcome>) {
        let tag = match &resolved {
            Resolved::Proposal { tag, .. }
            | Resolved::Read { tag, .. }
            | Resolved::Change { tag, .. }
            | Resolved::Transfer { tag, .. }
            | Resolved::Peer { tag, .. } => *tag,
        };
        match (resolved, self.waiting.take(tag)) {
            (Resolved::Proposal { result, .. }, Some(Waiter::Propose(reply))) => reply.answer(result),
            (Resolved::Read { result, .. }, Some(Waiter::Read(reply))) => reply.answer(result),
            (Resolved::Change { result, .. }, Some(Waiter::Change(reply))) => reply.answer(result),
            (Resolved::Transfer { result, .. }, Some(Waiter::Transfer(reply))) => reply.answer(result),
            (Resolved::Peer { same, .. }, Some(Waiter::Peer(reply))) => reply.answer(Some(same)),
            (Resolved::Transfer { result, .. }, Some(Waiter::Stop)) => {
                tracing::info!(?result, "stopping");
                self.draining = true;
            }
            // Whatever else: the reply, if there was one, is dropped and says that the replica stopped.
            (_, waiter) => tracing::error!(tag, known = waiter.is_some(), "an answer without its question"),
        }
    }

    fn fetch(&mut self, from: RaftId, meta: SnapshotMeta) -> Result<(), Fatal> {
        match self.shared.folder.receive(&meta) {
            Ok(writer) => {
                let (results, announced) = (self.job_results.0.clone(), meta.clone());
                let report = Box::new(move |end| {
                    // The driver is gone: nobody waits for it any more.
                    let _ = results.send(JobResult::Fetched(announced, end));
                });
                self.peers.fetch_snapshot(SnapshotFetch::new(from, meta, writer, report));
                Ok(())
            }
            Err(error) if error.is_fatal() => Err(error.into()),
            Err(error) => {
                tracing::warn!(%error, from, "a snapshot is not fetched");
                self.later.push(Input::SnapshotFetched { meta, ok: false });
                Ok(())
            }
        }
    }

    fn make_snapshot(&mut self, make: MakeSnapshot) -> Result<(), Fatal> {
        let (folder, results) = (self.shared.folder.clone(), self.job_results.0.clone());
        let MakeSnapshot { index, term, membership, source } = make;
        let mut source = WhileRunning { source, index, ended: self.ended.clone() };
        let job = move || {
            give_way();
            let made = folder.make(index, term, membership, &mut source);
            let result = if source.source.is_abandoned() { JobResult::Abandoned } else { JobResult::Made(made) };
            // The driver has ended: the file is removed at the next start or its first snapshot.
            let _ = results.send(result);
        };
        let spawned = thread::Builder::new().name("raft-snapshot".to_owned()).spawn(job);
        self.writes = Some(spawned.map_err(|error| Fatal::Raft(format!("starting the snapshot thread: {error}")))?);
        Ok(())
    }

    fn job_ended(&mut self, result: JobResult) -> Result<(), Fatal> {
        match result {
            JobResult::Made(made) => self.core.handle(Input::SnapshotMade(made?)),
            JobResult::Abandoned => self.core.handle(Input::SnapshotAbandoned),
            JobResult::Fetched(meta, FetchEnd::Done) => self.core.handle(Input::SnapshotFetched { meta, ok: true }),
            JobResult::Fetched(meta, FetchEnd::Failed) => self.core.handle(Input::SnapshotFetched { meta, ok: false }),
            JobResult::Fetched(_, FetchEnd::Disk(error)) => Err(error.into()),
        }
    }
}

fn panic_text(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned())).unwrap_or_else(|| "?".to_owned())
}
