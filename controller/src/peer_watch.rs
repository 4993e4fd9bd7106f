//! Asks the other voters again and again for what must be alike on all controllers: keys for secrets, and clocks.

use std::convert::Infallible;

use drydock_proto::raft::IdentifyResponse;
use drydock_state::Millis;
use futures_util::future::join_all;

use crate::clock::apart;
use crate::clock_watch::{self, ClockWatch};
use crate::core::Core;
use crate::key_watch::KeyWatch;
use crate::limits::{ONE_MACHINE_PEERS_LOOK, PEERS_LOOK};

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
    loop {
        let told = core.ask_voters().await;
        let all = keys.look(core, &told).await;
        clocks.look(core, &told, all);
        let is_calm = core.one_machine && told.len() + 1 == core.directory.now().voters();
        // The sender lives as long as the core.
        tokio::select! {
            () = crate::rounds::pause(if is_calm { ONE_MACHINE_PEERS_LOOK } else { PEERS_LOOK }) => {}
            _ = leaderships.changed() => {}
        }
    }
}

impl Core {
    /// What is wrong with a voter's key or clock, if it would hand leadership on at once for that.
    pub(crate) async fn against_leading(&self, id: u64) -> Option<String> {
        let told = self.ask_voters().await;
        let keys = self.keys_of_all(&told);
        let better = keys.better(id, told.iter().map(|told| told.answer.id).chain([self.me]));
        let key = better.and(keys.trouble(id, self.directory.now().voters())).map(str::to_owned);
        let clock = told.iter().find(|told| told.answer.id == id).and_then(|told| told.clock_ms);
        key.or_else(|| clock_watch::trouble(apart(clock?, clock_watch::agreed_by(self, &told)?)))
    }

    async fn ask_voters(&self) -> Vec<PeerReport> {
        let members = self.directory.now();
        let others = members.by_id.values().filter(|member| member.votes && member.id != self.me);
        self.ask_all(others.map(|member| member.id)).await
    }

    /// What those controllers tell of themselves that answer now.
    pub(crate) async fn ask_all(&self, ids: impl Iterator<Item = u64>) -> Vec<PeerReport> {
        let asked = join_all(ids.map(async |id| {
            let sent = self.clock.wall_ms();
            let answer = self.ask(id).await?;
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
