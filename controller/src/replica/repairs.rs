//! What the consensus thread and the controller's tasks share about [damaged](drydock_state::damage) bodies. Only that thread changes
//! the state, so a task that has found a remedy leaves it here.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use drydock_bodies::BodyFile;
use drydock_consensus::{Identity, RaftId};
use drydock_peers::hex;
use drydock_peers::members::Directory;
use drydock_proto::control::ServiceProblem;
use drydock_service_io::host::incidents::Lasting;
use drydock_state::damage::DAMAGE;
use drydock_state::row::DocumentRow;
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

pub(crate) use super::rescue::Verdict;

/// For this long, an entry waits for a peer that may be about to have its body. The replica then takes a snapshot instead.
const ENTRY_WAIT_MAX: Duration = Duration::from_secs(3);
const ENTRY_RETRY: Duration = Duration::from_millis(250);

/// A change of the state that ends a body's damage.
#[derive(Debug)]
pub(crate) enum Remedy {
    /// See [`drydock_state::State::mend`].
    Mend(DocumentRow),
    /// See [`drydock_state::State::give_up`] and [`Verdict::GiveUp`].
    GiveUp { row: DocumentRow, after: u64 },
}

/// The damage that lasts, in words.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// The documents for which there is no remedy yet.
    pub(crate) unrepaired: Vec<String>,
    /// The document for which the next entry waits.
    pub(crate) awaited: Option<String>,
    /// The resources whose blobs are missing.
    pub(crate) without_blobs: Vec<String>,
    /// Where the log's files are damaged.
    pub(crate) log: Option<String>,
}

#[derive(Debug)]
pub(crate) struct Repairs {
    pub(crate) file: Arc<BodyFile>,
    /// Notified when a body couldn't be read.
    pub(crate) damage_found: Arc<Notify>,
    /// Told at the end of each attempt to repair.
    pub(crate) attempts: watch::Sender<()>,
    /// Ends the consensus thread's wait for peers.
    pub(crate) stop: CancellationToken,
    remedies: Mutex<Vec<Remedy>>,
    findings: Mutex<Findings>,
    needs_snapshot: AtomicBool,
    directory: Directory,
    me: RaftId,
    name: String,
    fingerprint: String,
    runtime: Handle,
}

impl Repairs {
    pub(crate) fn new(file: BodyFile, name: &str, identity: &Identity, directory: Directory) -> Arc<Self> {
        let damage_found = Arc::new(Notify::new());
        let found = Arc::clone(&damage_found);
        Arc::new(Self {
            file: Arc::new(file.on_damage(move || found.notify_one())),
            damage_found,
            attempts: watch::Sender::new(()),
            stop: CancellationToken::new(),
            remedies: Mutex::default(),
            findings: Mutex::default(),
            needs_snapshot: AtomicBool::new(false),
            directory,
            me: identity.raft_id,
            name: name.to_owned(),
            fingerprint: hex(identity.fingerprint),
            runtime: Handle::current(),
        })
    }

    pub(crate) fn findings(&self) -> MutexGuard<'_, Findings> {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn remedies(&self) -> MutexGuard<'_, Vec<Remedy>> {
        self.remedies.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// See [`drydock_consensus::StateMachine::needs_snapshot`].
    pub(crate) fn needs_snapshot(&self) -> bool {
        self.needs_snapshot.load(Ordering::Acquire)
    }

    /// Only the consensus thread may take the need back.
    pub(crate) fn set_needs_snapshot(&self, is_so: bool) -> bool {
        self.needs_snapshot.swap(is_so, Ordering::AcqRel)
    }

    pub(crate) fn has_other_voters(&self) -> bool {
        self.directory.now().voter_ids().iter().any(|id| *id != self.me)
    }

    /// Asks the other controllers for a damaged body.
    pub(crate) async fn ask(&self, row: &DocumentRow) -> Verdict {
        let members = self.directory.now();
        let others = members.by_id.values().filter(|member| member.id != self.me).collect();
        Box::pin(super::rescue::ask(others, &self.fingerprint, row)).await
    }

    /// Blocks until there is a remedy with which the entry at `index` has the same effect as on the other replicas. `None` if only a
    /// snapshot can help. While no other voter answers, there is no majority that this wait could hold up.
    pub(super) fn remedy_for_entry(&self, row: &DocumentRow, index: u64) -> Option<Remedy> {
        let search = async {
            let mut first_answer = None;
            loop {
                match self.ask(row).await {
                    Verdict::Mend(copy) => return Some(Remedy::Mend(copy)),
                    Verdict::GiveUp { after } => {
                        return (after < index).then(|| Remedy::GiveUp { row: row.clone(), after });
                    }
                    Verdict::Silence => {}
                    Verdict::Older | Verdict::Unknown => {
                        if first_answer.get_or_insert_with(Instant::now).elapsed() >= ENTRY_WAIT_MAX {
                            return None;
                        }
                    }
                }
                tokio::time::sleep(ENTRY_RETRY).await;
            }
        };
        self.runtime.block_on(self.stop.run_until_cancelled(search)).flatten()
    }

    /// The notice that a part of the data folder was damaged, and is whole again.
    pub(crate) fn repaired(&self, what: &str) -> ServiceProblem {
        let message = format!(
            "The disk of controller {} has damaged {what}. It is repaired, and nothing is lost. Check that disk.",
            self.name
        );
        ServiceProblem { kind: DAMAGE.to_owned(), message, is_fault: false, resource: None }
    }
}

impl Lasting for Repairs {
    fn problems(&self) -> Vec<ServiceProblem> {
        let name = &self.name;
        let findings = self.findings();
        let unrepaired = findings.unrepaired.iter().chain(&findings.awaited).map(|what| {
            format!(
                "The disk of controller {name} has damaged {what}, and no other controller has given its copy yet. Start the \
                 controllers that are down. If they are lost for good, run `drydock controller recover`."
            )
        });
        let without_blobs = findings.without_blobs.iter().map(|what| {
            format!(
                "Controller {name} lacks {what}, and no other controller has given its copy. Start any controllers that are down. \
                 Otherwise, upload it again or delete it."
            )
        });
        let renewal = self.needs_snapshot().then(|| {
            format!(
                "The disk of controller {name} has damaged records or items. It serves again once it has the leader's snapshot, for \
                 which a majority must be up."
            )
        });
        let log = findings.log.iter().map(|place| {
            let remedy = if self.has_other_voters() {
                "Remove it with `drydock controller remove`, and let it join with an empty data folder."
            } else {
                "Run `drydock controller backup` now, and restore that backup into an empty data folder."
            };
            format!("The log of controller {name} is damaged at {place}. The controller works, but won't start again. {remedy}")
        });
        let problem = |message| ServiceProblem { kind: DAMAGE.to_owned(), message, is_fault: true, resource: None };
        unrepaired.chain(without_blobs).chain(renewal).chain(log).map(problem).collect()
    }
}
