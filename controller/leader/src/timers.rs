//! The timers of documents (`drydock_state::timer`): asks each document what is due when the document has changed, and again at the time
//! that it named. The schedule isn't replicated: a new leader asks every timed document once.
//!
//! The kinds of documents take turns, and so do the owners within a kind. A busy workflow therefore delays a schedule by one step,
//! however much work it has waiting. A document whose timer panics is parked, and the others continue.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_state::containment::catch;
use drydock_state::key::ScopeId;
use drydock_state::memo::Memo;
use drydock_state::query::Query;
use drydock_state::timer::{Actor, ForDocument, Next, Refusal, Timer};
use drydock_state::{Command, DocumentKey, Documents, Millis, State};

use crate::limits::{TIMER_PARKED_MS, TIMER_RETRY_MAX_MS, TIMER_RETRY_MS, TIMERS_PER_TURN};
use crate::rotation::{Queue as _, Rotation};

/// See [`drydock_state::timer::Timed::owner`].
type Owner = (ScopeId, Option<String>);

/// When each document is asked next.
#[derive(Debug, Default)]
pub struct Timers {
    /// The documents and the state's time at the previous turn.
    seen: Option<(Documents, Millis)>,
    queue: BTreeSet<(Millis, DocumentKey)>,
    queued: BTreeMap<DocumentKey, Millis>,
    /// The documents whose time has come, by kind and owner.
    ready: Rotation<&'static str, Rotation<Owner, VecDeque<DocumentKey>>>,
    ready_keys: BTreeSet<DocumentKey>,
    parked: BTreeSet<DocumentKey>,
    memo: Memo,
    /// The latest call of each document that has been due ever since.
    attempts: BTreeMap<DocumentKey, Attempt>,
}

#[derive(Debug)]
struct Attempt {
    version: u64,
    at: Millis,
    /// The wait before the same version may call again.
    wait: Millis,
}

/// What the leader should do.
#[derive(Debug)]
pub enum Turn {
    /// Propose a document's call, wait for the result, and ask again.
    Call(Box<Due>),
    /// Ask again, but let others run first.
    Again,
    /// Ask again at this time of the state, or when the state has changed.
    Until(Option<Millis>),
}

/// A call that is due.
#[derive(Debug)]
pub struct Due {
    /// The region and account in which to propose the call.
    pub scope: Arc<Scope>,
    /// A [`Next::Call`] or a [`Next::Write`].
    pub action: Next,
    /// For whom the call is made.
    pub actor: Option<Actor>,
    /// The document that asks.
    pub key: DocumentKey,
    version: u64,
}

impl Due {
    /// Whether the document is still as it was when it asked.
    #[must_use]
    pub fn is_current(&self, state: &State) -> bool {
        state.document_row(&self.key).is_some_and(|row| row.version() == self.version)
    }

    /// The command to propose, given the action's own command or the reason why the action is refused.
    #[must_use]
    pub fn command(&self, command: Result<Command, Refusal>) -> Command {
        let (kind, name) = (self.key.kind.to_string(), self.key.name.to_string());
        Command::ForDocument(Box::new(ForDocument { kind, name, version: self.version, command }))
    }
}

impl Timers {
    /// Asks the documents that have changed or whose time has come, until one has a call. For `metrics`, see [`Query::metrics`].
    pub fn next(&mut self, state: &State, now: Millis, metrics: Option<&dyn Any>) -> Turn {
        let timers = state.timers();
        let now = now.max(state.now());
        self.note_changes(state, now);
        self.line_up(state, &timers, now);
        for _ in 0..TIMERS_PER_TURN {
            let Some(key) = self.ready.pop() else { return Turn::Until(self.queue.first().map(|(at, _)| *at)) };
            // The document may have been parked while it waited.
            if !self.ready_keys.remove(&key) {
                continue;
            }
            self.parked.remove(&key);
            match catch(|| self.ask(state, &timers, &key, now, metrics)) {
                Ok(Some(due)) => return Turn::Call(Box::new(due)),
                Ok(None) => {}
                Err(_) => self.park(&key, now),
            }
        }
        Turn::Again
    }

    /// Sets a document aside whose timer or call has panicked.
    pub fn park(&mut self, key: &DocumentKey, now: Millis) {
        self.ready_keys.remove(key);
        self.parked.insert(key.clone());
        self.schedule(key, Some(now + TIMER_PARKED_MS));
    }

    /// The documents that are set aside.
    #[must_use]
    pub const fn parked(&self) -> &BTreeSet<DocumentKey> {
        &self.parked
    }

    /// Moves the documents whose time has come to their owners' lines.
    fn line_up(&mut self, state: &State, timers: &[&Timer], now: Millis) {
        while let Some((_, key)) = self.queue.first().filter(|(at, _)| *at <= now).cloned() {
            self.schedule(&key, None);
            let timer = timers.iter().find(|timer| timer.is_for(&key));
            let Some((timer, row)) = timer.zip(state.document_row(&key)) else {
                self.attempts.remove(&key);
                self.parked.remove(&key);
                continue;
            };
            if self.ready_keys.insert(key.clone()) {
                match catch(|| (timer.owner)(row)) {
                    Ok(owner) => self.ready.group(timer.kind).group((key.scope, owner)).push_back(key),
                    Err(_) => self.park(&key, now),
                }
            }
        }
    }

    /// Asks one document, and schedules its next turn.
    fn ask(
        &mut self,
        state: &State,
        timers: &[&Timer],
        key: &DocumentKey,
        now: Millis,
        metrics: Option<&dyn Any>,
    ) -> Option<Due> {
        let attempt = self.attempts.remove(key);
        let timer = timers.iter().find(|timer| timer.is_for(key))?;
        let row = state.document_row(key)?;
        let scope = state.scope(key.scope)?;
        let query = Query { metrics, memo: Some(&self.memo), ..Query::at(state, scope, now) };
        let action = match (timer.next)(row, &query) {
            Next::Idle => return None,
            Next::At(at) => {
                self.schedule(key, Some(at.max(now + 1)));
                return None;
            }
            action => action,
        };
        let version = row.version();
        let wait = match attempt.filter(|attempt| attempt.version == version) {
            // The call changed nothing, or never reached the log.
            Some(attempt) if now < attempt.at + attempt.wait => {
                self.schedule(key, Some(attempt.at + attempt.wait));
                self.attempts.insert(key.clone(), attempt);
                return None;
            }
            Some(attempt) => (attempt.wait * 2).min(TIMER_RETRY_MAX_MS),
            None => TIMER_RETRY_MS,
        };
        let actor = (timer.actor)(row, &query);
        self.attempts.insert(key.clone(), Attempt { version, at: now, wait });
        self.schedule(key, Some(now));
        Some(Due { scope: Arc::clone(scope), action, actor, key: key.clone(), version })
    }

    /// Makes the documents due that have changed since the previous turn.
    fn note_changes(&mut self, state: &State, now: Millis) {
        let documents = state.all_documents();
        let changed = match self.seen.replace((documents.clone(), state.now())) {
            Some((earlier, then)) if then <= state.now() => {
                let timers = state.timers();
                let changed = documents.changed_since(&earlier);
                changed.filter(|key| timers.iter().any(|timer| timer.is_for(key))).cloned().collect()
            }
            // This is the first turn, or the clock was set back.
            _ => {
                self.attempts.clear();
                state.timed_documents()
            }
        };
        for key in &changed {
            let at = self.queued.get(key).map_or(now, |at| now.min(*at));
            self.schedule(key, Some(at));
        }
    }

    fn schedule(&mut self, key: &DocumentKey, at: Option<Millis>) {
        if let Some(old) = self.queued.remove(key) {
            self.queue.remove(&(old, key.clone()));
        }
        if let Some(at) = at {
            self.queued.insert(key.clone(), at);
            self.queue.insert((at, key.clone()));
        }
    }
}
