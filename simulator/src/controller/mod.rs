//! One pretended machine with a controller: the real consensus core on a disk that loses what wasn't synced, the real state,
//! and, while it leads, the real leader's parts. Its process may crash and start again; the disk stays.

mod alike;
mod calls;
mod clients;
mod clocks;
mod file;
mod planted;
mod promises;
mod replica;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

use drydock_consensus::core::{Core, Input, PeerMessage, Resolved, Tag};
use drydock_consensus::log_store::memory::{MemoryDisk, MemoryStore};
use drydock_consensus::log_store::{Identity, LogStore, StoreError, WriteBatch};
use drydock_consensus::{Config, MemberChange, Membership, RaftId, Role, SnapshotMeta};
use drydock_leader::session::{End, Input as SessionInput};
use drydock_leader::{Fate, Moment, Pace, Sight, Standstill};
use drydock_model::arn::Scope;
use drydock_proto::agent::controller_message::Message as Down;
use drydock_proto::agent::{Controllers, Redirect, Refused};
use drydock_state::command::SCHEMA;
use drydock_state::{Command, Envelope, Key, Millis, Outcome, Plan, State, codec};

use self::alike::Known;
use self::calls::fate_of;
use self::clocks::Clocks;
use self::file::Chunks;
use self::planted::Stray;
use self::promises::Promises;
use crate::bugs::Bug;
use crate::leader::{Conn, Leader, Want, Who};
use crate::machine::{Agreed, Entry, History, Machine, SERVICES, Told};
use crate::random::Random;
use crate::tampering::Tampering;
use crate::timers::{Host, SharedMetrics};

pub use self::alike::{KeyId, RIGHT_KEY};

/// Names a client's call.
pub type Call = u64;

/// Looks at a plan, with the state and the time at which it was decided.
pub type PlanCheck = fn(&State, Millis, &Plan) -> Result<(), String>;

/// A snapshot file: durable and whole.
type SnapshotFile = (SnapshotMeta, Chunks);

/// What the controller wants of the world.
#[derive(Debug)]
pub(crate) enum Out {
    Peer(PeerMessage),
    /// A sync began.
    Sync,
    Fetch(RaftId, SnapshotMeta),
    /// A snapshot is being written.
    SnapshotMade,
    Down(Conn, Down),
    /// After the last message, where there is one.
    Close(Conn),
    Answer(Call, Fate),
    /// The command that it proposes for a client's request to a service.
    Prepared(Call, Box<Command>),
    /// A function has handled this payload.
    Handled(String),
    Applied(Arc<Entry>),
    Leads(u64),
    Violation(String),
    /// What a checker says against it.
    Finding(String),
}

/// Who waits for a tag.
#[derive(Debug)]
enum Waits {
    Part(Who),
    Read(Conn),
    /// A write, with the records of the restrictions that it breaks.
    Call(Call, Vec<drydock_kit::Call>),
    CallRead(Call),
    /// A command that a state refuses which may be an old one.
    Doubted(Call, Box<Command>),
    Nobody,
}

/// The machine.
pub struct Controller {
    id: RaftId,
    scope: Scope,
    addresses: Vec<String>,
    first: Membership,
    members: Membership,
    bug: Option<Bug>,
    /// What its bug does to requests, decisions and states.
    pub tampering: Option<Rc<dyn Tampering>>,
    disk: MemoryDisk,
    store: MemoryStore,
    pub(crate) files: BTreeMap<(u64, u64), SnapshotFile>,
    core: Option<Core<Machine>>,
    told: Option<Receiver<Told>>,
    /// Takes what others agree upon.
    agreed: Option<Sender<Agreed>>,
    promises: Promises,
    /// Messages that a planted bug holds back until the next sync.
    held: Vec<PeerMessage>,
    /// Writes that a planted bug proposes once more.
    repeated: Vec<(Moment, Command)>,
    stray: Option<Stray>,
    /// Counts starts: what was meant for an earlier one is void.
    pub(crate) life: u64,
    /// The thread that decides stands still until then.
    pub paused_until: Moment,
    inbox: Vec<Input>,
    ticks: u64,
    writing: Option<WriteBatch>,
    /// Will have the snapshot that is being written.
    writes_file: Option<Receiver<Result<SnapshotFile, String>>>,
    answers: Vec<Input>,
    tags: BTreeMap<Tag, Waits>,
    last_tag: Tag,
    state: Arc<State>,
    index: u64,
    /// Whether the world hears of each entry, with the state that it led to. Where it doesn't, applying and writing have
    /// processors of their own.
    pub tells: bool,
    /// What it objects to is a finding.
    pub check_plan: Option<PlanCheck>,
    /// Bytes of all payloads that were committed.
    pub log_bytes: u64,
    counted: u64,
    leads: Option<u64>,
    leader: Option<Leader>,
    /// Present if its leader runs timers.
    pub(crate) metrics: Option<SharedMetrics>,
    /// Whether clients' requests to services pass the entrance here.
    pub has_entrance: bool,
    /// Otherwise it has only [`SERVICES`].
    pub(crate) has_all_services: bool,
    /// Whom it takes for the leader.
    pub leader_hint: Option<RaftId>,
    random: Random,
    /// Those of its machine.
    pub clocks: Clocks,
    /// What its file of keys for secrets holds.
    pub key_file: Vec<KeyId>,
    /// The schema of log entries that its program reads.
    pub reads: u32,
    /// The schema that its next start reads.
    pub program: u32,
    /// Whether controllers of two releases meet.
    pub(crate) has_releases: bool,
    known: Known,
    pace: Pace,
    standstill: Standstill,
    /// Whether it notices that it stood still.
    pub looks_back: bool,
    pub(crate) wake_at: Option<Moment>,
    /// The moment of the present turn.
    turn_at: Moment,
    dirty: BTreeSet<Key>,
    out: Vec<Out>,
}

impl Controller {
    pub(crate) fn new(id: RaftId, scope: Scope, addresses: Vec<String>, first: Membership, bug: Option<Bug>) -> Self {
        let disk = MemoryDisk::new();
        Self {
            id,
            scope,
            addresses,
            first,
            members: Membership::default(),
            bug,
            tampering: None,
            store: disk.open(),
            disk,
            files: BTreeMap::new(),
            core: None,
            told: None,
            agreed: None,
            promises: Promises::default(),
            held: Vec::new(),
            repeated: Vec::new(),
            stray: None,
            life: 0,
            paused_until: 0,
            inbox: Vec::new(),
            ticks: 0,
            writing: None,
            writes_file: None,
            answers: Vec::new(),
            tags: BTreeMap::new(),
            last_tag: 0,
            state: Arc::default(),
            index: 0,
            tells: true,
            check_plan: None,
            log_bytes: 0,
            counted: 0,
            leads: None,
            leader: None,
            metrics: None,
            has_entrance: false,
            has_all_services: false,
            leader_hint: None,
            random: Random::new(id),
            clocks: Clocks::default(),
            key_file: vec![RIGHT_KEY],
            reads: SCHEMA,
            program: SCHEMA,
            has_releases: false,
            known: Known::default(),
            pace: Pace::default(),
            standstill: Standstill::default(),
            looks_back: true,
            wake_at: None,
            turn_at: 0,
            dirty: BTreeSet::new(),
            out: Vec::new(),
        }
    }

    /// A new one that is to join in its place.
    pub fn successor(&self, id: RaftId) -> Self {
        let new = Self::new(id, self.scope.clone(), self.addresses.clone(), Membership::default(), self.bug);
        Self {
            tampering: self.tampering.clone(),
            check_plan: self.check_plan,
            has_releases: self.has_releases,
            looks_back: self.looks_back,
            metrics: self.metrics.clone(),
            has_entrance: self.has_entrance,
            has_all_services: self.has_all_services,
            ..new
        }
    }

    /// Who belongs to the cluster, as far as it knows.
    pub const fn members(&self) -> &Membership {
        &self.members
    }

    /// Proposes a change of the members.
    pub fn change(&mut self, change: MemberChange) {
        let tag = self.tag(Waits::Nobody);
        self.input(Input::Change { tag, change });
    }

    /// Whether its process runs.
    pub fn is_up(&self) -> bool {
        self.core.is_some()
    }

    /// The term that it leads.
    pub fn leads_now(&self) -> Option<u64> {
        self.leader.as_ref().map(|leader| leader.term)
    }

    /// Its state, and the last entry in it.
    pub fn state(&self) -> (&State, u64) {
        (&self.state, self.index)
    }

    /// Whether a snapshot is being written.
    pub const fn writes_snapshot(&self) -> bool {
        self.writes_file.is_some()
    }

    /// The last entry that it has applied, and the digest of its state.
    pub fn applied(&self) -> (u64, u64) {
        let elsewhere = self.core.as_ref().and_then(|core| core.state_machine().elsewhere());
        elsewhere.map_or_else(|| (self.index, self.state.digest()), |seen| (seen.index, seen.state.digest()))
    }

    /// Others agree upon an entry: it needn't be applied here once more.
    pub(crate) fn agree(&self, agreed: &Agreed) {
        if let Some(sender) = &self.agreed {
            // Nobody listens once the replica is down.
            let _ = sender.send(agreed.clone());
        }
    }

    /// The process starts on its disk. `history` is what others agree upon.
    pub(crate) fn start(&mut self, config: Config, seed: u64, history: History) -> Result<(), String> {
        self.reads = self.program;
        // A real controller has read its keys before it answers a peer.
        self.read_keys();
        self.store = self.disk.open();
        let text = |error: StoreError| error.to_string();
        if self.store.load().map_err(text)?.is_none() {
            let identity = Identity { fingerprint: 1, raft_id: self.id, marker: u128::from(self.id) };
            let mut first = SnapshotMeta::bootstrap(self.first.clone());
            if self.first.is_empty() {
                // One that joins has nothing yet.
                (first.index, first.term) = (0, 0);
            }
            self.store.create(&identity, &first).map_err(text)?;
        }
        let boot = self.store.load().map_err(text)?.ok_or("the store is empty")?;
        self.promises.kept(&self.disk)?;
        let (tell, told) = channel();
        let (agree, agreed) = channel();
        let has_bug = self.bug.is_some_and(|bug| !bug.is_of_one_replica() || self.id == 2);
        let tampering = self.tampering.as_ref().filter(|_| has_bug).map(|tampering| tampering.replica());
        let file = self.files.get(&(boot.snapshot.term, boot.snapshot.index)).filter(|_| boot.snapshot.has_file());
        if boot.snapshot.has_file() && file.is_none() {
            return Err("the snapshot that the log points to isn't there".to_owned());
        }
        let mut chunks = file.map(|(_, chunks)| chunks.read());
        let chunks = chunks.as_mut().map(|chunks| chunks as &mut dyn Iterator<Item = _>);
        self.told = Some(told);
        self.agreed = Some(agree);
        let services = if self.has_all_services { &drydock_services::ALL } else { &SERVICES };
        let machine = Machine::new(services, tell, tampering, history, agreed);
        let machine = if self.tells { machine } else { machine.aside() };
        self.core = Some(Core::new(config, &boot, machine, chunks, seed).map_err(|error| error.to_string())?);
        self.random = Random::new(seed);
        self.life += 1;
        Ok(())
    }

    /// The process ends at once; of what wasn't synced, so many batches survive.
    pub(crate) fn crash(&mut self, survive: usize) {
        self.core = None;
        self.told = None;
        self.agreed = None;
        self.held.clear();
        self.repeated.clear();
        self.inbox.clear();
        self.answers.clear();
        self.tags.clear();
        self.out.clear();
        self.writing = None;
        self.writes_file = None;
        self.ticks = 0;
        self.leader = None;
        self.leads = None;
        self.leader_hint = None;
        self.wake_at = None;
        self.pace = Pace::default();
        self.standstill = Standstill::default();
        self.known = Known::default();
        (self.state, self.index) = (Arc::default(), 0);
        self.life += 1;
        self.disk.crash(survive);
    }

    /// Makes its disk's next sync fail.
    pub fn fail_next_sync(&self) {
        self.disk.fail_next_sync();
    }

    pub(crate) fn input(&mut self, input: Input) {
        if self.core.is_some() {
            self.inbox.push(input);
        }
    }

    pub(crate) fn tick(&mut self, now: Moment) {
        self.ticks += 1;
        self.beat(now);
    }

    /// An agent's stream began; a controller that doesn't lead says where to go.
    pub(crate) fn open(&mut self, conn: Conn, now: Moment) {
        match &mut self.leader {
            Some(leader) => leader.open(conn, now),
            None => self.redirect(conn),
        }
    }

    pub(crate) fn closed(&mut self, conn: Conn) {
        if let Some(leader) = &mut self.leader {
            leader.closed(conn);
        }
    }

    /// Whether the stream's next message may come.
    pub(crate) fn listens(&self, conn: Conn) -> bool {
        self.leader.as_ref().is_some_and(|leader| leader.listens(conn))
    }

    pub(crate) fn session(&mut self, conn: Conn, input: SessionInput, now: Moment) {
        if let Some(leader) = &mut self.leader {
            leader.session(conn, input, &self.state, now);
        }
    }

    fn redirect(&mut self, conn: Conn) {
        let leader = self.leader_hint.filter(|leader| *leader != self.id);
        let leader_address = leader.map(|leader| format!("c{leader}")).unwrap_or_default();
        let controllers = Some(Controllers { addresses: self.addresses.clone() });
        self.out.push(Out::Down(conn, Down::Redirect(Redirect { leader_address, controllers })));
        self.out.push(Out::Close(conn));
    }

    fn tag(&mut self, waits: Waits) -> Tag {
        self.last_tag += 1;
        self.tags.insert(self.last_tag, waits);
        self.last_tag
    }

    fn propose(&mut self, waits: Waits, term: u64, (now_ms, seed): (Millis, u128), caller: &str, command: Command) {
        let now_ms = now_ms.min(self.now_ms(self.turn_at));
        let (scope, caller) = (self.scope.clone(), caller.to_owned());
        let envelope = Envelope { epoch: term, now_ms, seed, schema: self.next_schema(), scope, caller, command };
        match codec::encode(&envelope) {
            Ok(payload) => {
                let tag = self.tag(waits);
                self.inbox.push(Input::Propose { tag, payload });
            }
            Err(error) => self.out.push(Out::Violation(format!("can't be encoded: {error}"))),
        }
    }

    /// Does all that can be done now.
    pub(crate) fn turn(&mut self, now: Moment) -> Vec<Out> {
        self.turn_at = now;
        loop {
            if self.core.is_none() || self.paused_until > now {
                break;
            }
            if let Err(fatal) = self.raft() {
                self.out.push(Out::Violation(fatal));
                break;
            }
            self.catch_up();
            self.lead(now);
            if self.inbox.is_empty() || self.writing.is_some() {
                break;
            }
        }
        std::mem::take(&mut self.out)
    }

    /// Hears what the state machine told.
    fn catch_up(&mut self) {
        while let Some(told) = self.told.as_ref().and_then(|told| told.try_recv().ok()) {
            match told {
                Told::Applied(entry) => {
                    (self.state, self.index) = (Arc::clone(&entry.state), entry.index);
                    if self.leads.is_some() {
                        self.dirty.append(&mut entry.dirty.clone());
                    }
                    if entry.index > self.counted {
                        self.counted = entry.index;
                        self.log_bytes += u64::try_from(entry.payload.len()).unwrap_or_default();
                    }
                    if self.tells {
                        let last = self.disk.last().0;
                        if entry.index > last {
                            let why = format!("entry {} is applied, and its disk ends with {last}", entry.index);
                            self.out.push(Out::Finding(why));
                        }
                        self.check_level(entry.index, &entry.state);
                        self.out.push(Out::Applied(entry));
                    }
                }
                Told::Restored(index, state) => {
                    self.check_level(index, &state);
                    (self.state, self.index) = (state, index);
                }
                Told::Role { role, term, leader } => {
                    self.leads = (role == Role::Leader).then_some(term);
                    self.leader_hint = leader;
                }
                Told::Members(members) => self.members = members,
                Told::Halted(halt) => self.out.push(Out::Violation(halt.to_string())),
            }
        }
    }

    /// Begins and ends the leader's scope, and carries out what its parts want.
    fn lead(&mut self, now: Moment) {
        if self.leads_now() != self.leads {
            if let Some(ended) = self.leader.take() {
                self.tags.retain(|_, waits| matches!(waits, Waits::Call(..) | Waits::CallRead(_) | Waits::Doubted(..)));
                ended.sessions().for_each(|conn| self.redirect(conn));
            }
            if let Some(term) = self.leads {
                self.dirty.clear();
                self.pace.lead(self.state.now(), self.clocks.wall(now), self.clocks.running(now));
                let (scope, addresses) = (self.scope.clone(), self.addresses.clone());
                self.leader =
                    Some(Leader::new(term, (scope, addresses), &self.state, (self.bug, self.tampering.clone()), now));
                self.out.push(Out::Leads(term));
            }
        }
        let keys = std::mem::take(&mut self.dirty);
        self.set_clock(now);
        let (now_ms, seed) = (self.now_ms(now), self.random.wide());
        let host = self.metrics.as_ref().map(|metrics| Host { metrics, key: self.sealing_key(), bug: self.bug });
        let Some(leader) = &mut self.leader else {
            self.wake_at = None;
            return;
        };
        leader.changed(keys, &self.state, now);
        let sight = Sight { state: &self.state, index: self.index, now, now_ms, seed };
        self.wake_at = leader.poll(&sight, host);
        let (term, wants) = (leader.term, leader.take_wants());
        self.repeat(term, now, now_ms);
        for want in wants {
            match want {
                Want::Propose(who, mut proposal) => {
                    if who == Who::Reconciler {
                        self.decided(&mut proposal, now_ms);
                    }
                    let stamp = match who {
                        Who::Session(_) => (now_ms, self.random.wide()),
                        _ => (proposal.now_ms, proposal.seed),
                    };
                    self.propose(Waits::Part(who), term, stamp, proposal.caller, proposal.command);
                }
                Want::Read(conn) => {
                    let tag = self.tag(Waits::Read(conn));
                    self.inbox.push(Input::Read { tag });
                }
                Want::Send(conn, message) => self.tell(conn, message),
                Want::Close(conn, end) => self.close(conn, &end),
                Want::Handled(payload) => self.out.push(Out::Handled(payload)),
                Want::Violation(why) => self.out.push(Out::Violation(why)),
            }
        }
    }

    fn close(&mut self, conn: Conn, end: &End) {
        self.closed(conn);
        match end {
            End::NotLeader => self.redirect(conn),
            End::Refused(_) | End::Deregistered(_) => {
                let deregistered = matches!(end, End::Deregistered(_));
                let refused = Refused { reason: end.to_string(), deregistered };
                self.out.push(Out::Down(conn, Down::Refused(refused)));
                self.out.push(Out::Close(conn));
            }
            _ => self.out.push(Out::Close(conn)),
        }
    }

    fn resolve(&mut self, resolved: Resolved<Outcome>) {
        // What the state machine told comes first: whoever hears of an outcome finds it in the state.
        self.catch_up();
        let now = self.turn_at;
        match resolved {
            Resolved::Proposal { tag, result } => {
                let mut fate = match result {
                    Ok(applied) if applied.outcome == Outcome::Superseded => Fate::Unavailable("superseded".to_owned()),
                    Ok(applied) => Fate::Applied { index: applied.index, outcome: applied.outcome },
                    Err(error) => fate_of(&error),
                };
                if self.bug == Some(Bug::AnswerOfAnother)
                    && let Fate::Applied { index, .. } = &mut fate
                {
                    *index -= 1;
                }
                match self.tags.remove(&tag) {
                    Some(Waits::Part(who)) => {
                        if let Some(leader) = &mut self.leader {
                            leader.settled(who, fate, &self.state, now);
                        }
                        self.pace.see(self.state.now(), self.clocks.running(now));
                    }
                    Some(Waits::Call(call, records)) => self.answer_write(call, fate, records),
                    _ => {}
                }
            }
            Resolved::Read { tag, result } => {
                let why = result.as_ref().err().map(|error| Fate::Unavailable(error.to_string()));
                match self.tags.remove(&tag) {
                    Some(Waits::Read(conn)) => {
                        self.session(conn, SessionInput::Confirmed(why.map_or(Ok(()), Err)), now)
                    }
                    Some(Waits::CallRead(call)) => {
                        let read = Fate::Applied { index: self.index, outcome: Outcome::Done };
                        self.out.push(Out::Answer(call, why.unwrap_or(read)));
                    }
                    Some(Waits::Doubted(call, command)) => match (why, self.leads_now()) {
                        (None, Some(term)) => self.write(call, *command, term, true, now),
                        (why, _) => {
                            let gone = || Fate::Unavailable("not the leader".to_owned());
                            self.out.push(Out::Answer(call, why.unwrap_or_else(gone)));
                        }
                    },
                    _ => {}
                }
            }
            Resolved::Change { .. } | Resolved::Transfer { .. } | Resolved::Peer { .. } => {}
        }
    }
}
