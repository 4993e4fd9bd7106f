//! Asks the other voters again and again for what must be alike on all controllers: keys for secrets, and clocks.

use std::convert::Infallible;

use drydock_consensus::Role;
use drydock_data_folder::disk;
use drydock_leader::keys::Keys;
use drydock_proto::raft::{IdentifyRequest, IdentifyResponse};
use drydock_service_io::host::clock::apart;
use drydock_state::Millis;
use drydock_state::command::SCHEMA_SEALED;
use futures_util::FutureExt as _;
use futures_util::future::join_all;

use crate::access::key_watch::KeyWatch;
use crate::core::Core;
use crate::limits::{ONE_MACHINE_PEERS_LOOK, PEERS_LOOK};
use crate::membership::clock_watch::{self, ClockWatch};

/// What another controller has told.
#[derive(Debug)]
pub(crate) struct PeerReport {
    pub(crate) answer: IdentifyResponse,
    /// What its wall clock says by now, where it tells.
    pub(crate) clock_ms: Option<Millis>,
}

/// Looks again and again, and whenever somebody else leads; never ends.
pub(crate) async fn watch(core: &Core) -> Infallible {
    let (mut keys, mut clocks) = (KeyWatch::default(), ClockWatch::default());
    let mut leaderships = core.leaderships.subscribe();
    let mut applied = core.view.subscribe();
    let is_upgraded = || core.view.now().state.schema() >= SCHEMA_SEALED;
    loop {
        let was_upgraded = is_upgraded();
        let told = core.ask_voters().await;
        let all = keys.look(core, &told).await;
        clocks.look(core, &told, all);
        hand_over_if_full(core, &told, all);
        let is_calm = core.one_machine && !core.vault.is_empty() && told.len() + 1 == core.directory.now().voters();
        // The sender lives as long as the core.
        tokio::select! {
            () = drydock_service_io::host::rounds::pause(if is_calm { ONE_MACHINE_PEERS_LOOK } else { PEERS_LOOK }) => {}
            _ = leaderships.changed() => {}
            () = core.keys.arrived.notified() => {}
            // The disk is encrypted from then on.
            () = applied.wait_for(|_| is_upgraded()).map(drop), if !was_upgraded => {}
        }
    }
}

/// A controller exits when its disk has no room left, and the exit of a leader costs an election and the writes in progress.
fn hand_over_if_full(core: &Core, reports: &[PeerReport], keys: &Keys) {
    if !core.disk.is_full() || core.leaderships.now().role != Role::Leader {
        return;
    }
    let agreed_time = clock_watch::agreed_by(core, reports);
    let voters = core.directory.now().voters();
    // A successor with a wrong key or clock might hand leadership back.
    let is_healthy = |report: &&PeerReport| {
        let offset = report.clock_ms.zip(agreed_time).map(|(clock, agreed)| apart(clock, agreed));
        !report.answer.disk_full
            && !report.answer.stalled
            && keys.trouble(report.answer.id, voters).is_none()
            && offset.and_then(clock_watch::trouble).is_none()
    };
    if let Some(successor) = reports.iter().find(is_healthy) {
        tracing::warn!(to = successor.answer.id, "leadership is handed over to a controller whose disk has room");
        core.handle.transfer(Some(successor.answer.id), drop);
    }
}

impl Core {
    /// What is wrong with a voter's disk, key or clock, if it would hand leadership on at once for that.
    pub(crate) async fn against_leading(&self, id: u64) -> Option<String> {
        let told = self.ask_voters().await;
        if !self.disk.is_full() && told.iter().any(|told| told.answer.id == id && told.answer.disk_full) {
            return Some(disk::FULL.to_owned());
        }
        let keys = self.keys_of_all(&told);
        let better = keys.better(id, told.iter().map(|told| told.answer.id).chain([self.me]));
        let key = better.and(keys.trouble(id, self.directory.now().voters())).map(str::to_owned);
        let clock = told.iter().find(|told| told.answer.id == id).and_then(|told| told.clock_ms);
        key.or_else(|| clock_watch::trouble(apart(clock?, clock_watch::agreed_by(self, &told)?)))
    }

    /// The reports of the other voters that answer now.
    pub(crate) async fn ask_voters(&self) -> Vec<PeerReport> {
        let members = self.directory.now();
        let others = members.by_id.values().filter(|member| member.votes && member.id != self.me);
        self.ask_all(others.map(|member| member.id)).await
    }

    /// What those controllers tell of themselves that answer now.
    pub(crate) async fn ask_all(&self, ids: impl Iterator<Item = u64>) -> Vec<PeerReport> {
        self.ask_all_with(IdentifyRequest::default(), ids).await
    }

    /// Like [`Self::ask_all`], with a particular request.
    pub(crate) async fn ask_all_with(
        &self,
        request: IdentifyRequest,
        ids: impl Iterator<Item = u64>,
    ) -> Vec<PeerReport> {
        let asked = join_all(ids.map(async |id| {
            let sent = self.clock.wall_ms();
            let answer = self.ask_with(request, id).await?;
            // It looked at its clock in the middle, as far as one can know.
            let ours = sent + self.clock.wall_ms().saturating_sub(sent) / 2;
            let ahead = answer.clock_ms.map(|clock| apart(clock, ours));
            Some((answer, ahead))
        }));
        let asked: Vec<_> = asked.await.into_iter().flatten().collect();
        let now = self.clock.wall_ms();
        let told = |(answer, ahead): (IdentifyResponse, Option<i64>)| PeerReport {
            answer,
            clock_ms: ahead.map(|ahead| now.saturating_add_signed(ahead)),
        };
        asked.into_iter().map(told).collect()
    }
}
