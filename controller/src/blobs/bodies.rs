//! What every controller does about damaged items and records by itself: it repairs the bodies that reads have found damaged, gives its
//! own copies to peers, and slowly reads all bodies. It also reads the snapshot and the log, without which the bodies are of no use.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use drydock_consensus::StoreError;
use drydock_consensus::log_store::Vigil;
use drydock_proto::raft::{BodyRequest, BodyResponse};
use drydock_service_io::host::view::Version;
use drydock_service_io::limits::PROBLEMS_OF_A_KIND_MAX;
use drydock_state::row::DocumentRow;
use drydock_state::{DocumentKey, KindName, ScopeId, State};
use tokio::time::{Instant, sleep, timeout};

use crate::core::Core;
use crate::replica::repairs::{Remedy, Repairs, Verdict};

/// With more damaged bodies than this, a controller takes the leader's snapshot instead of single copies, which stay in memory at first.
const MENDED_MAX: usize = 200;
/// The pause before another attempt, while a body has no remedy.
const REPAIR_RETRY: Duration = Duration::from_secs(1);
/// An attempt waits this long for the consensus thread to take its remedies.
const REMEDY_WAIT_MAX: Duration = Duration::from_secs(2);
/// One step of the scrub reads about this many bytes or bodies, and then pauses. That is at most 10 MiB or 10,000 bodies a second.
const SCRUB_STEP_BYTES: usize = 1_024 * 1_024;
const SCRUB_STEP_BODIES: usize = 1_000;
const SCRUB_PAUSE: Duration = Duration::from_millis(100);
/// After a round, a scrub rests this many times as long as the round took, within the following bounds.
const REST_FACTOR: u32 = 100;
const BODIES_REST_MIN: Duration = Duration::from_secs(60);
const FILES_REST_MIN: Duration = Duration::from_secs(10 * 60);
const REST_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// Never ends.
pub(crate) async fn run(core: &Core, data: &Path) -> Infallible {
    tokio::select! {
        never = repair(core) => never,
        never = scrub_bodies(core) => never,
        never = scrub_files(core, data) => never,
    }
}

/// The disk may block: not on a worker of the runtime.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await.map_err(tokio::task::JoinError::try_into_panic) {
        Ok(result) => result,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The runtime is ending.
        Err(Err(_)) => std::future::pending().await,
    }
}

async fn await_leader(core: &Core) {
    // The sender lives as long as the core.
    let _ = core.leaderships.subscribe().wait_for(|now| now.leader.is_some()).await.map(drop);
}

async fn repair(core: &Core) -> Infallible {
    let repairs = &core.repairs;
    // Until then, the members may be those of an old snapshot.
    await_leader(core).await;
    loop {
        let unrepaired = attempt(core).await;
        let is_done = unrepaired.is_empty();
        repairs.findings().unrepaired = unrepaired;
        repairs.attempts.send_replace(());
        if is_done {
            repairs.damage_found.notified().await;
        } else {
            sleep(REPAIR_RETRY).await;
        }
    }
}

/// Looks for a remedy for each damaged body of the newest state. Returns the names of some that have none.
async fn attempt(core: &Core) -> Vec<String> {
    let repairs = &core.repairs;
    let (version, file) = (core.view.now(), Arc::clone(&repairs.file));
    let damaged = blocking(move || {
        let ids = file.damaged();
        let is_noted = |row: &&Arc<DocumentRow>| row.body.place().is_some_and(|place| ids.contains(&place.id));
        let noted = version.state.stored_documents().take_while(|_| !ids.is_empty()).filter(is_noted);
        // A disk may fail only once.
        noted.filter(|row| row.body.read().is_none()).cloned().collect::<Vec<_>>()
    });
    let damaged = damaged.await;
    if repairs.needs_snapshot() || repairs.file.fault().is_some() {
        sleep(REPAIR_RETRY).await;
        return Vec::new();
    }
    let mut unrepaired = Vec::new();
    for row in &damaged {
        let remedy = match repairs.ask(row).await {
            Verdict::GiveUp { after } => Remedy::GiveUp { row: DocumentRow::clone(row), after },
            Verdict::Mend(copy) if damaged.len() <= MENDED_MAX || !repairs.has_other_voters() => Remedy::Mend(copy),
            Verdict::Mend(_) | Verdict::Older => {
                repairs.set_needs_snapshot(true);
                return Vec::new();
            }
            Verdict::Unknown | Verdict::Silence if unrepaired.len() < PROBLEMS_OF_A_KIND_MAX => {
                unrepaired.push(core.view.now().state.describe_document(&row.key));
                continue;
            }
            Verdict::Unknown | Verdict::Silence => break,
        };
        repairs.remedies().push(remedy);
    }
    let mut published = core.view.subscribe();
    let is_settled = |_: &u64| {
        let now = core.view.now();
        damaged.iter().all(|row| now.state.document_row(&row.key).is_none_or(|current| !Arc::ptr_eq(current, row)))
    };
    if unrepaired.is_empty() && timeout(REMEDY_WAIT_MAX, published.wait_for(is_settled)).await.is_err() {
        repairs.damage_found.notify_one();
    }
    unrepaired
}

impl Core {
    /// See [`drydock_service_io::Host::await_repairs`].
    pub(crate) async fn await_repair_attempt(&self) {
        let mut attempts = self.repairs.attempts.subscribe();
        self.repairs.damage_found.notify_one();
        // The sender lives as long as the core.
        let _ = attempts.changed().await;
    }

    /// Answers a peer whose own copy of a body is damaged.
    pub(crate) async fn give_body(&self, request: BodyRequest) -> BodyResponse {
        let (version, repairs) = (self.view.now(), Arc::clone(&self.repairs));
        blocking(move || find_body(&version, &repairs, request)).await
    }
}

fn find_body(version: &Version, repairs: &Repairs, request: BodyRequest) -> BodyResponse {
    let key = DocumentKey {
        scope: ScopeId(request.scope),
        kind: KindName::Decoded(request.kind.into()),
        name: request.name.into(),
    };
    let Some(row) = version.state.document_row(&key).filter(|row| row.row_digest() == request.digest) else {
        return BodyResponse {
            body: repairs.file.read_released(request.size, request.checksum).map(Into::into),
            lacks_at: None,
        };
    };
    let body = row.body.read().map(|body| body.into_owned().into());
    let lacks_at = (body.is_none() && repairs.file.fault().is_none()).then_some(version.index);
    BodyResponse { body, lacks_at }
}

/// A copy of a state that can be exported: its damaged bodies are replaced by those of peers, or else marked as lost. Blocks.
pub(crate) fn exportable(core: &Core, state: &State, runtime: &tokio::runtime::Handle) -> State {
    let mut copy = state.clone();
    for row in state.damaged_documents() {
        match runtime.block_on(core.repairs.ask(row)) {
            Verdict::Mend(mended) => copy.mend(&mended),
            _ => copy.give_up(row),
        }
    }
    copy
}

/// Names the lost documents of a state, or the first of them and how many more there are.
pub(crate) fn describe_losses(state: &State) -> Vec<String> {
    let lost = state.lost_documents();
    let more = lost.len().checked_sub(PROBLEMS_OF_A_KIND_MAX).filter(|more| *more > 0);
    let named = lost.take(PROBLEMS_OF_A_KIND_MAX).map(|key| state.describe_document(key));
    named.chain(more.map(|more| format!("{more} more items or pages of records"))).collect()
}

fn rest_after(round: Instant, least: Duration) -> Duration {
    (round.elapsed() * REST_FACTOR).clamp(least, REST_MAX)
}

/// A read that fails starts the repair. Each step takes the newest state, because an old one would keep its garbage on the disk.
async fn scrub_bodies(core: &Core) -> Infallible {
    await_leader(core).await;
    loop {
        let round = Instant::now();
        let file = Arc::clone(&core.repairs.file);
        blocking(move || file.forget_cached_pages()).await;
        let mut last = None;
        while !core.repairs.needs_snapshot() {
            let version = core.view.now();
            last = blocking(move || scrub_step(&version.state, last)).await;
            if last.is_none() {
                break;
            }
            sleep(SCRUB_PAUSE).await;
        }
        sleep(rest_after(round, BODIES_REST_MIN)).await;
    }
}

/// Reads some bodies after a key. Returns the last key, unless it has reached the end.
fn scrub_step(state: &State, after: Option<DocumentKey>) -> Option<DocumentKey> {
    let mut bytes = 0;
    for (count, row) in state.stored_documents_after(after).enumerate() {
        drop(row.body.read());
        bytes += row.body.size();
        if bytes >= SCRUB_STEP_BYTES || count >= SCRUB_STEP_BODIES {
            return Some(row.key.clone());
        }
    }
    None
}

/// A start has just read both, so this begins with a rest.
async fn scrub_files(core: &Core, data: &Path) -> Infallible {
    sleep(FILES_REST_MIN).await;
    loop {
        let round = Instant::now();
        let (handle, folder) = (drydock_consensus::Handle::clone(&core.handle), data.to_owned());
        let (is_snapshot_intact, log) = blocking(move || (handle.verify_snapshot(), Vigil::verify(&folder))).await;
        if !is_snapshot_intact {
            core.metrics.incidents.note(core.repairs.repaired("its snapshot"));
        }
        core.repairs.findings().log = if let Err(StoreError::Corrupt { at, .. }) = log { Some(at) } else { None };
        sleep(rest_after(round, FILES_REST_MIN)).await;
    }
}
