//! How a controller reaches the others: who they are ([`members`]), one stream of raft messages to each ([`Links`]), and the bodies of
//! snapshots on connections of their own. It only dials: the controller answers on the peers' port.
#![forbid(unsafe_code)]

mod fetch;
pub mod limits;
pub mod link;
pub mod members;
mod queue;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use drydock_consensus::{Identity, Membership, Peers, RaftId, SnapshotFetch};
use drydock_leader::level;
use drydock_proto::raft::PeerHello;
use drydock_state::command::SCHEMA;
use tokio::sync::watch;
use tonic::transport::Channel;

use crate::link::Link;
use crate::members::Directory;

/// What the peers' port tells of us and expects of others.
#[derive(Debug, Clone)]
pub struct Credentials {
    /// Our raft id.
    pub id: RaftId,
    /// Names the cluster.
    pub fingerprint: u128,
    /// Names our disk.
    pub marker: u128,
    /// Where our peers' port is.
    pub peer_address: String,
}

/// The highest schema of log entries that this build reads, told in each hello.
const FEATURE_LEVEL: u32 = SCHEMA;

/// Metadata key of a refusal for good: the sender must end.
pub const DISMISSED_KEY: &str = "drydock-dismissed";

/// Why a member refuses this controller for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dismissed {
    /// It was removed from the cluster.
    Removed,
    /// It came back with another disk than it had.
    OtherDisk,
}

impl Dismissed {
    /// The value of [`DISMISSED_KEY`].
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Removed => "removed",
            Self::OtherDisk => "disk",
        }
    }

    /// What such a value means.
    pub fn of(value: &[u8]) -> Option<Self> {
        [Self::Removed, Self::OtherDisk].into_iter().find(|known| known.as_str().as_bytes() == value)
    }
}

/// Tells raft that a peer can't be reached, and whether its port refuses connections.
pub(crate) type Unreachable = Arc<dyn Fn(RaftId, bool) + Send + Sync>;

/// The ways to all peers; clones share them.
#[derive(Clone)]
pub struct Links(Arc<Shared>);

struct Shared {
    /// Set once the disk has told who we are: before the first use.
    credentials: OnceLock<Credentials>,
    directory: Directory,
    open: Mutex<BTreeMap<RaftId, Link>>,
    /// Who dialled us while we know no member yet: whom a new controller answers.
    callers: Mutex<BTreeMap<RaftId, String>>,
    /// What each peer told as its feature level when it last connected.
    levels: Mutex<BTreeMap<RaftId, u32>>,
    /// Set once the consensus thread runs.
    unreachable: OnceLock<Unreachable>,
    /// Whether raft's messages go out.
    speaks: AtomicBool,
    /// Set when a member refuses this controller for good: why, and which.
    dismissed: watch::Sender<Option<(Dismissed, RaftId)>>,
    /// Whether all controllers share one machine.
    one_machine: bool,
    runtime: tokio::runtime::Handle,
}

impl Credentials {
    /// Of a disk, and the address that belongs to it now.
    pub fn new(identity: Identity, peer_address: String) -> Self {
        Self { id: identity.raft_id, fingerprint: identity.fingerprint, marker: identity.marker, peer_address }
    }

    fn hello(&self, to: RaftId) -> PeerHello {
        PeerHello {
            fingerprint: hex(self.fingerprint),
            from: self.id,
            to,
            storage_marker: hex(self.marker),
            feature_level: FEATURE_LEVEL,
            peer_address: self.peer_address.clone(),
        }
    }
}

/// Fingerprints and markers as text.
pub fn hex(number: u128) -> String {
    format!("{number:032x}")
}

/// The number behind such a text.
pub fn from_hex(text: &str) -> Option<u128> {
    (text.len() == 32).then(|| u128::from_str_radix(text, 16).ok()).flatten()
}

impl Links {
    /// No links yet: they open with the first membership.
    pub fn new(directory: Directory, one_machine: bool, runtime: tokio::runtime::Handle) -> Self {
        Self(Arc::new(Shared {
            credentials: OnceLock::new(),
            directory,
            open: Mutex::default(),
            callers: Mutex::default(),
            levels: Mutex::default(),
            unreachable: OnceLock::new(),
            speaks: AtomicBool::new(true),
            dismissed: watch::Sender::new(None),
            one_machine,
            runtime,
        }))
    }

    /// Who we are and whom to tell about lost peers. Opens the links to the members known so far.
    pub fn begin(&self, credentials: Credentials, unreachable: impl Fn(RaftId, bool) + Send + Sync + 'static) {
        let _ = self.0.credentials.set(credentials);
        let _ = self.0.unreachable.set(Arc::new(unreachable));
        self.refresh();
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<RaftId, Link>> {
        self.0.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces all links, as for this controller's first certificate. Forwarded requests finish on the old connections.
    pub fn reopen(&self) {
        self.lock().clear();
        self.refresh();
    }

    /// Opens links to new members and members that moved, closes those of removed ones.
    fn refresh(&self) {
        let (Some(credentials), Some(unreachable)) = (self.0.credentials.get(), self.0.unreachable.get()) else {
            return;
        };
        // Locked first: the start and the replay of the log both come here, and the later one must have seen the later members.
        let mut open = self.lock();
        let wanted = self.wanted(credentials.id);
        open.retain(|id, link| wanted.get(id).is_some_and(|address| *address == link.address));
        for (id, address) in wanted {
            if open.contains_key(&id) {
                continue;
            }
            let hello = credentials.hello(id);
            let dismissed = self.0.dismissed.clone();
            match Link::open(
                id,
                &address,
                hello,
                Arc::clone(unreachable),
                dismissed,
                self.0.one_machine,
                &self.0.runtime,
            ) {
                Ok(link) => drop(open.insert(id, link)),
                Err(error) => tracing::error!(peer = id, address, %error, "a member's peer address can't be dialled"),
            }
        }
    }

    /// Addresses of all other members; while none is known, of those who called.
    fn wanted(&self, me: RaftId) -> BTreeMap<RaftId, String> {
        let members = self.0.directory.now();
        if members.by_id.is_empty() {
            return self.0.callers.lock().unwrap_or_else(PoisonError::into_inner).clone();
        }
        let others = members.by_id.values().filter(|member| member.id != me);
        others.map(|member| (member.id, member.peer_address.clone())).collect()
    }

    /// The members changed.
    pub(crate) fn membership_changed(&self, membership: &Membership) {
        self.0.directory.set(membership);
        self.refresh();
    }

    /// Who we are; `None` before the disk was opened.
    pub fn credentials(&self) -> Option<Credentials> {
        self.0.credentials.get().cloned()
    }

    /// The highest schema of log entries that every member reads, as far as they have told.
    pub fn schema_of_all(&self, me: RaftId) -> u32 {
        let levels = self.0.levels.lock().unwrap_or_else(PoisonError::into_inner);
        let members = self.0.directory.now();
        level::read_by_all(&levels, members.by_id.keys().copied().filter(|id| *id != me))
    }

    /// Whether a peer has told that it doesn't read entries of a schema.
    pub fn is_before(&self, peer: RaftId, schema: u32) -> bool {
        let levels = self.0.levels.lock().unwrap_or_else(PoisonError::into_inner);
        levels.get(&peer).is_some_and(|level| *level < schema)
    }

    /// The connected peer with the earliest release, if that release has an earlier schema than this one.
    pub fn oldest_peer(&self) -> Option<RaftId> {
        let mut levels = self.0.levels.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let open = self.lock();
        levels.retain(|id, level| *level < SCHEMA && open.get(id).is_some_and(Link::connected));
        levels.into_iter().min_by_key(|(_, level)| *level).map(|(id, _)| id)
    }

    /// The peer called: dial it now if it isn't connected, or isn't known yet. `address` is absent if the one that it has told is none.
    pub fn heard_of(&self, peer: RaftId, address: Option<&str>, level: u32) {
        self.0.levels.lock().unwrap_or_else(PoisonError::into_inner).insert(peer, level);
        if let Some(address) = address.filter(|_| self.0.directory.now().by_id.is_empty()) {
            let mut callers = self.0.callers.lock().unwrap_or_else(PoisonError::into_inner);
            if callers.len() < drydock_consensus::config::MEMBERS_MAX {
                callers.insert(peer, address.to_owned());
            }
            drop(callers);
            self.refresh();
        }
        if let Some(link) = self.lock().get(&peer) {
            link.redial();
        }
    }

    /// Whether raft's messages go out: while they don't, this controller neither votes nor leads.
    pub fn let_speak(&self, speaks: bool) {
        self.0.speaks.store(speaks, Ordering::Release);
    }

    /// A member refuses this controller for good.
    pub fn dismiss(&self, why: Dismissed, by: RaftId) {
        self.0.dismissed.send_replace(Some((why, by)));
    }

    /// Ends once a member refuses this controller for good; tells which.
    pub async fn dismissed(&self) -> (Dismissed, RaftId) {
        let mut dismissed = self.0.dismissed.subscribe();
        loop {
            if let Some(why) = *dismissed.borrow_and_update() {
                return why;
            }
            if dismissed.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// A channel to the peer for whatever isn't a raft message.
    pub fn channel(&self, peer: RaftId) -> Option<Channel> {
        self.lock().get(&peer).map(|link| link.channel.clone())
    }

    /// To how many peers a stream is open.
    pub fn connected(&self) -> usize {
        self.lock().values().filter(|link| link.connected()).count()
    }

    /// Ends all links.
    pub fn close(&self) {
        self.lock().clear();
    }
}

impl Peers for Links {
    fn send(&mut self, to: RaftId, messages: Vec<Vec<u8>>) -> bool {
        self.0.speaks.load(Ordering::Acquire) && self.lock().get(&to).is_some_and(|link| link.queue.push(messages))
    }

    fn fetch_snapshot(&mut self, fetch: SnapshotFetch) {
        let Some(credentials) = self.credentials() else { return };
        let members = self.0.directory.now();
        // A replica that is just being added may not know the leader's address from its own membership yet, but the
        // snapshot's carries it.
        let of_snapshot = crate::members::peer_address(&fetch.meta().membership, fetch.from());
        let address = members.by_id.get(&fetch.from()).map(|member| member.peer_address.clone()).or(of_snapshot);
        let Some(address) = address else {
            tracing::warn!(from = fetch.from(), "a snapshot is offered by a controller whose address isn't known");
            return;
        };
        self.0.runtime.spawn(fetch::run(fetch, address, credentials));
    }

    fn membership_changed(&mut self, membership: &Membership) {
        Links::membership_changed(self, membership);
    }
}
