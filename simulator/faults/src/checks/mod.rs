//! The checkers: what must hold at every committed entry, whoever applied it, what must hold of each decision and each
//! answer, and what must hold once all is quiet.

mod answers;
pub(crate) mod daemons;
mod decisions;
mod messages;
pub(crate) mod room;
mod rules;
pub(crate) mod services;
mod time;
mod traffic;
pub(crate) mod volumes;

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_proto::ecs::RunTaskRequest;
use drydock_simulator::Bug;
use drydock_simulator::machine::{Agreed, Entry, decoded};
use drydock_state::command::ParameterChange;
use drydock_state::{Command, Key, Millis, State, TaskKey};

use self::answers::Resolver;
pub(crate) use self::decisions::check as check_plan;
use self::messages::Messages;
use self::services::Activity;
use self::time::Lead;
use self::traffic::Traffic;
use crate::edge::Sent;

/// CPU units of every task in the world.
pub(crate) const TASK_CPU: u32 = 256;
/// MiB of every task in the world.
pub(crate) const TASK_MEMORY_MIB: u32 = 512;

/// The start of `startedBy` in the tasks that clients run. Their client token follows.
pub(crate) const RUN_MARK: &str = "run-";

/// What an entry was, and what it led to.
#[derive(Debug)]
struct Seen {
    term: u64,
    payload: Vec<u8>,
    /// Digest and time of the state that it led to.
    state: (u64, Millis),
    /// When it was first applied.
    at: Millis,
    /// Two replicas have applied it.
    agreed: bool,
}

/// All entries that any replica applied.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    entries: BTreeMap<u64, Seen>,
    newest: (u64, Arc<State>),
    time: Lead,
    traffic: Traffic,
    resolver: Resolver,
    messages: Messages,
    pub(crate) activity: Activity,
    /// The state of the last look at everything.
    looked: Arc<State>,
    /// What clients were told is written, and as which entry.
    acknowledged: Vec<(u64, Command)>,
    /// The task of each client token, by the mark that goes with it.
    runs: BTreeMap<Arc<str>, TaskKey>,
}

impl Ledger {
    /// An empty ledger, whose resolver has this bug if it is one of resolvers.
    pub(crate) fn with_bug(bug: Option<Bug>) -> Self {
        let mut ledger = Self::default();
        ledger.resolver.bug = bug;
        ledger
    }

    /// How many entries were committed.
    pub(crate) fn commits(&self) -> usize {
        self.entries.len()
    }

    /// How often a deployment has shifted only a part of its traffic.
    pub(crate) const fn steps(&self) -> u64 {
        self.traffic.steps
    }

    /// How many messages were sent, received and deleted.
    pub(crate) const fn messages(&self) -> u64 {
        self.messages.deleted
    }

    /// The state after the newest entry.
    pub(crate) fn state(&self) -> &State {
        &self.newest.1
    }

    /// The newest entry.
    pub(crate) const fn frontier(&self) -> u64 {
        self.newest.0
    }

    /// A replica applied an entry, in the world's time. Gives it back where it is the second that did, and agrees.
    pub(crate) fn applied(&mut self, by: u64, now: Millis, entry: &Arc<Entry>) -> Result<Option<Agreed>, String> {
        let (index, state) = (entry.index, (entry.state.digest(), entry.state.now()));
        if let Some(seen) = self.entries.get_mut(&index) {
            if (seen.term, &seen.payload) != (entry.term, &entry.payload) {
                return Err(format!("controller {by} applied another entry {index} than others did"));
            }
            if seen.state != state {
                return Err(format!("controller {by} has another state at entry {index} than others"));
            }
            let again = std::mem::replace(&mut seen.agreed, true);
            return Ok(if again { None } else { self.agreed(entry) });
        }
        let (term, payload) = (entry.term, entry.payload.clone());
        self.entries.insert(index, Seen { term, payload, state, at: now, agreed: false });
        let (earlier, before) = std::mem::replace(&mut self.newest, (index, Arc::clone(&entry.state)));
        if earlier > index {
            return Err(format!("entry {index} is new though {earlier} was known"));
        }
        let envelope = decoded(index, &entry.payload).map_err(|halt| halt.to_string())?;
        let looked = self.time.look(&before, entry, now).and_then(|()| self.look(&before, entry));
        let looked = looked.and_then(|()| self.traffic.look(&before, entry, now));
        let looked = looked.and_then(|()| self.resolver.look(&before, entry));
        let looked = looked.and_then(|()| self.messages.look(&before, entry, &envelope));
        let looked = looked.and_then(|()| self.activity.look(&before, entry, &envelope.command));
        looked.map_err(|why| format!("entry {index}: {why}"))?;
        Ok(None)
    }

    /// What it takes to take the entry over: the state before it must be the same.
    fn agreed(&self, entry: &Arc<Entry>) -> Option<Agreed> {
        let (_, before) = self.entries.range(..entry.index).next_back()?;
        Some(Agreed { entry: Arc::clone(entry), before: before.state })
    }

    fn look(&mut self, before: &State, entry: &Entry) -> Result<(), String> {
        rules::changed(before, &entry.state, &entry.dirty)?;
        if entry.index.is_multiple_of(rules::ALL_EVERY) {
            let before = std::mem::replace(&mut self.looked, Arc::clone(&entry.state));
            rules::all(&before, &entry.state)?;
        }
        for key in &entry.dirty {
            let Key::Task(key) = key else { continue };
            let Some(mark) =
                entry.state.task(*key).and_then(|row| row.started_by.clone()).filter(|mark| mark.starts_with(RUN_MARK))
            else {
                continue;
            };
            let first = *self.runs.entry(Arc::clone(&mark)).or_insert(*key);
            if first != *key {
                return Err(format!("the client token of {mark} has started {first} and {key}"));
            }
        }
        Ok(())
    }

    /// A container of a task is told to stop.
    pub(crate) fn told_to_stop(&mut self, task: &str, now: Millis) -> Result<(), String> {
        self.traffic.told_to_stop(&self.newest.1, task, now)
    }

    /// An edge sends a request to a target.
    pub(crate) fn sent(&self, sent: &Sent) -> Result<(), String> {
        self.traffic.sent(sent)
    }

    /// A request ends.
    pub(crate) fn answered(&self, sent: &Sent, now: Millis) -> Result<(), String> {
        let newer = self.entries.range(sent.entry + 1..).next();
        self.traffic.answered(sent, newer.map_or(0, |(_, seen)| now - seen.at))
    }

    /// A client was told that its write is entry `index`.
    pub(crate) fn acknowledged(&mut self, index: u64, write: Command) {
        self.acknowledged.push((index, write));
    }

    /// Every acknowledged write is in the log that all agree upon, where it was said to be.
    pub(crate) fn kept(&self) -> Result<(), String> {
        for (index, write) in &self.acknowledged {
            let Some(seen) = self.entries.get(index) else {
                return Err(format!("entry {index} was acknowledged, and nobody applied it"));
            };
            let found = decoded(*index, &seen.payload).map_err(|halt| halt.to_string())?.command;
            if !is_same(write, &found) {
                return Err(format!("a {} was acknowledged as entry {index}, which is another one", write.name()));
            }
        }
        Ok(())
    }
}

/// Whether an entry is what a client wrote. The controller that takes a RunTask adds where its tasks go. Its client
/// token isn't compared: what comes of a token has a check of its own.
fn is_same(asked: &Command, found: &Command) -> bool {
    match (asked, found) {
        (Command::RunTask(asked), Command::RunTask(found)) => {
            let client_token = asked.request.client_token.clone();
            asked.request == RunTaskRequest { client_token, ..found.request.clone() }
        }
        // The controller encrypts the value.
        (Command::Parameter(ParameterChange::Put(asked)), Command::Parameter(ParameterChange::Put(found))) => {
            asked.request == found.request
        }
        _ => asked == found,
    }
}
