//! The replicated state behind consensus, as in the controller's shell, with an ear for the checkers: every applied entry is
//! told with the state that it led to.
//!
//! Two replicas apply each entry by themselves and have to agree. What it led to is then taken over by the others, and by
//! whoever reads the log again: else that would be most of what a night costs. In a rehearsal, only one replica applies an entry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender};

use drydock_consensus::snapshot::Walk;
use drydock_consensus::{EntryRef, Halt, Membership, RaftId, Role, SnapshotError, SnapshotSource, StateMachine};
use drydock_kit::Registry;
use drydock_state::{Envelope, Key, Millis, Outcome, State, codec};

use crate::aside::{Aside, Seen};
use crate::tampering::ReplicaTampering;

/// Entries that are remembered as agreed upon: more than a log has that is read again.
pub(crate) const AGREED_MAX: usize = 512;

/// What the machine tells, in order.
#[derive(Debug)]
pub(crate) enum Told {
    /// An entry is applied.
    Applied(Arc<Entry>),
    /// The state came from a snapshot.
    Restored(u64, Arc<State>),
    /// Another role.
    Role { role: Role, term: u64, leader: Option<RaftId> },
    /// Other members.
    Members(Membership),
    /// What was applied aside can't be.
    Halted(Halt),
}

/// An entry that was applied.
#[derive(Debug)]
pub struct Entry {
    /// Its place in the log.
    pub index: u64,
    /// The term of its leader.
    pub term: u64,
    /// Its bytes in the log.
    pub payload: Vec<u8>,
    /// What came of it.
    pub outcome: Outcome,
    /// Whether a document got a refusal for its call.
    pub is_refused_call: bool,
    /// What it led to.
    pub state: Arc<State>,
    /// What it has changed.
    pub dirty: BTreeSet<Key>,
}

/// An entry of which two replicas say the same, and from which state it led there.
#[derive(Debug, Clone)]
pub struct Agreed {
    /// The entry with its result.
    pub entry: Arc<Entry>,
    /// Digest and time of the state before it.
    pub before: (u64, Millis),
}

/// The newest entries that are agreed upon.
pub(crate) type History = BTreeMap<u64, Agreed>;

/// Adds an entry to a history; the oldest one goes.
pub(crate) fn remember(history: &mut History, agreed: Agreed) {
    history.insert(agreed.entry.index, agreed);
    while history.len() > AGREED_MAX {
        history.pop_first();
    }
}

/// The services of rehearsals and crowds. They need no others, and each further service would be told about every task's events.
pub static SERVICES: Registry = Registry::new(&[
    &drydock_elb::SERVICE,
    &drydock_discovery::SERVICE,
    &drydock_messaging::SERVICE,
    &drydock_automation::SERVICE,
]);

/// The state of one replica.
pub(crate) struct Machine {
    state: Arc<State>,
    /// Has the state instead, until this replica leads.
    aside: Option<Aside>,
    told: Sender<Told>,
    history: History,
    /// What was agreed upon since the start.
    agreed: Receiver<Agreed>,
    tampering: Option<Box<dyn ReplicaTampering>>,
}

impl Machine {
    /// One that is empty. `history` and `agreed` are what it may take over.
    pub(crate) fn new(
        services: &'static Registry,
        told: Sender<Told>,
        tampering: Option<Box<dyn ReplicaTampering>>,
        history: History,
        agreed: Receiver<Agreed>,
    ) -> Self {
        Self {
            state: Arc::new(State::default().with_services(services)),
            aside: None,
            told,
            history,
            agreed,
            tampering,
        }
    }

    /// The same, applied to on a thread of its own until it leads. Nobody hears of single entries until then.
    pub(crate) fn aside(self) -> Self {
        Self { aside: Some(Aside::begin(Arc::clone(&self.state), 0)), ..self }
    }

    /// The state that is elsewhere, and its last entry, once all that was committed is applied.
    pub(crate) fn elsewhere(&self) -> Option<Seen> {
        let seen = self.aside.as_ref()?.ask().recv().ok()?;
        seen.halt.iter().for_each(|halt| self.tell(Told::Halted(halt.clone())));
        Some(seen)
    }

    fn tell(&self, told: Told) {
        // Nobody listens once the replica is down.
        let _ = self.told.send(told);
    }

    /// The entry, where others have applied it to the very same state.
    fn known(&mut self, entry: &EntryRef<'_>) -> Option<Arc<Entry>> {
        let agreed = self.history().get(&entry.index).cloned();
        // A replica never goes back, and each remembered entry keeps a version of the state alive.
        self.history = self.history.split_off(&entry.index);
        let Agreed { entry: known, before } = agreed?;
        let same = (known.term, known.payload.as_slice()) == (entry.term, entry.payload);
        (same && before == (self.state.digest(), self.state.now())).then_some(known)
    }

    /// What was agreed upon by now.
    fn history(&mut self) -> &History {
        while let Ok(agreed) = self.agreed.try_recv() {
            remember(&mut self.history, agreed);
        }
        &self.history
    }
}

impl StateMachine for Machine {
    type Outcome = Outcome;

    fn apply(&mut self, entry: EntryRef<'_>) -> Result<Outcome, Halt> {
        if let Some(aside) = &self.aside {
            aside.apply(entry);
            // It has never led: nobody waits for what comes of it.
            return Ok(Outcome::Done);
        }
        if let Some(known) = self.known(&entry) {
            self.state = Arc::clone(&known.state);
            let outcome = known.outcome.clone();
            self.tell(Told::Applied(known));
            return Ok(outcome);
        }
        let (index, term) = (entry.index, entry.term);
        let halt = |halt: drydock_state::Halt| Halt { index, reason: halt.to_string() };
        let mut envelope = decoded(index, entry.payload)?;
        if let Some(tampering) = &mut self.tampering {
            tampering.before(&self.state, &mut envelope);
        }
        let applied = Arc::make_mut(&mut self.state).apply(index, term, &envelope).map_err(halt)?;
        if let Some(other) =
            self.tampering.as_mut().and_then(|tampering| tampering.after(&self.state, index, &envelope.command))
        {
            self.state = other;
        }
        let (outcome, state) = (applied.outcome, Arc::clone(&self.state));
        self.tell(Told::Applied(Arc::new(Entry {
            index,
            term,
            payload: entry.payload.to_vec(),
            outcome: outcome.clone(),
            is_refused_call: applied.refused_call.is_some(),
            state,
            dirty: applied.dirty,
        })));
        Ok(outcome)
    }

    fn publish(&mut self, _index: u64, _term: u64) {}

    fn snapshot(&self) -> Box<dyn SnapshotSource> {
        let other = self.tampering.as_ref().and_then(|tampering| tampering.snapshot(&self.state));
        Box::new(match &self.aside {
            Some(aside) => Export::Later(aside.ask()),
            None => Export::Of(other.unwrap_or_else(|| Arc::clone(&self.state))),
        })
    }

    fn restore(
        &mut self,
        index: u64,
        _term: u64,
        chunks: &mut dyn Iterator<Item = Result<Vec<u8>, SnapshotError>>,
    ) -> Result<(), Halt> {
        let whole: Vec<Vec<u8>> = chunks.map_while(Result::ok).collect();
        let state = State::import(whole)
            .map(|state| state.with_services(Registry::of(&self.state)))
            .map_err(|error| Halt { index, reason: error.to_string() })?;
        // With all that isn't in a snapshot, and is made anew of it: later entries may be taken over, and with them that.
        if self.history().get(&index).is_some_and(|agreed| *agreed.entry.state != state) {
            return Err(Halt { index, reason: "a snapshot gives another state than its entry".to_owned() });
        }
        self.state = Arc::new(state);
        self.tell(Told::Restored(index, Arc::clone(&self.state)));
        if self.aside.is_some() {
            self.aside = Some(Aside::begin(Arc::clone(&self.state), index));
        }
        Ok(())
    }

    fn role_changed(&mut self, role: Role, term: u64, leader: Option<RaftId>) {
        if role == Role::Leader
            && let Some(Seen { state, index, .. }) = self.elsewhere()
        {
            (self.state, self.aside) = (state, None);
            self.tell(Told::Restored(index, Arc::clone(&self.state)));
        }
        self.tell(Told::Role { role, term, leader });
    }

    fn membership_changed(&mut self, _index: u64, membership: &Membership) {
        self.tell(Told::Members(membership.clone()));
    }
}

/// The entry, as whoever proposed it meant it.
pub fn decoded(index: u64, payload: &[u8]) -> Result<Envelope, Halt> {
    codec::decode(index, payload).map_err(|halt| Halt { index, reason: halt.to_string() })
}

/// A state that is to be written out.
enum Export {
    Later(Receiver<Seen>),
    /// One that is walked on a thread of its own, as real controllers do.
    Walked(Walk),
    Of(Arc<State>),
    /// What is left of the chunks, the next one last.
    Chunks(Vec<Vec<u8>>),
}

impl SnapshotSource for Export {
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, Halt> {
        let gone = |_| Halt { index: 0, reason: "the state is gone".to_owned() };
        if let Self::Later(seen) = self {
            let Seen { state, index, halt } = seen.recv().map_err(gone)?;
            halt.map_or(Ok(()), Err)?;
            *self = Self::Walked(Walk::begin(index, move |take| state.export().all(take)));
        }
        if let Self::Walked(walk) = self {
            return walk.next_chunk();
        }
        if let Self::Of(state) = self {
            let mut chunks: Vec<Vec<u8>> = state.export().collect();
            chunks.reverse();
            *self = Self::Chunks(chunks);
        }
        let Self::Chunks(chunks) = self else { return Ok(None) };
        Ok(chunks.pop())
    }
}
