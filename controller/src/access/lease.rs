//! Whether this replica is recent enough to decide about access. A replica that replays its log, was down or is cut off may have
//! missed a revocation, a new key, or the closing of the cluster.
//!
//! In a cluster with a certificate authority, a controller therefore needs a lease, which each read index renews. An open cluster has
//! no credentials to revoke, so its controllers only make sure after their start that the cluster is still open.

use std::convert::Infallible;
use std::time::Duration;

use drydock_access::Trust;
use drydock_service_io::host::errors::ApiError;
use drydock_state::Millis;
use drydock_tls::PROCESS;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use crate::core::Core;
use crate::limits::{ACCESS_CHECK_EVERY, ACCESS_LEASE, ACCESS_LEASE_WAIT_MAX, LEADER_RETRY};

/// How often a starting controller asks peers that don't respond. Then it assumes that its cluster is still open.
const START_INQUIRIES_MAX: usize = 3;

/// One controller's lease.
#[derive(Debug, Default)]
pub(super) struct Lease {
    standing: watch::Sender<Standing>,
    /// Waiting requests share one renewal, so strangers can't exhaust the queue of read indices.
    demand: Notify,
}

#[derive(Debug, Default, Clone, Copy)]
enum Standing {
    #[default]
    Starting,
    /// The local log is applied, and the reachable controllers were asked whether the cluster has an authority.
    Replayed,
    /// The replica has every write that was acknowledged before this moment.
    Confirmed(Moment),
}

#[derive(Debug, Clone, Copy)]
struct Moment {
    monotonic: Instant,
    wall_ms: Millis,
}

impl Moment {
    /// The monotonic clock stops while a machine is suspended, and the wall clock can be set back, so the greater age counts.
    fn age(self, now: Self) -> Duration {
        let by_wall_clock = Duration::from_millis(now.wall_ms.saturating_sub(self.wall_ms));
        now.monotonic.duration_since(self.monotonic).max(by_wall_clock)
    }
}

impl Core {
    fn moment(&self) -> Moment {
        Moment { monotonic: Instant::now(), wall_ms: self.clock.wall_ms() }
    }

    fn has_authority(&self) -> bool {
        self.access.enabled.is_cancelled() || Trust::of(&self.view.now().state).is_enabled()
    }

    /// Notes that the cluster has a certificate authority, even if this replica doesn't show that yet.
    pub(crate) fn note_authority(&self) {
        self.access.enabled.cancel();
    }

    fn suffices(&self, standing: Standing) -> bool {
        match standing {
            Standing::Starting => false,
            Standing::Replayed => !self.has_authority(),
            Standing::Confirmed(moment) => moment.age(self.moment()) < ACCESS_LEASE || !self.has_authority(),
        }
    }

    /// Whether this replica may admit callers now.
    pub(crate) fn has_lease(&self) -> bool {
        self.suffices(*self.access.lease.standing.borrow())
    }

    /// Waits until this replica may admit callers.
    ///
    /// # Errors
    /// [`ApiError::Unavailable`] after [`ACCESS_LEASE_WAIT_MAX`].
    pub(crate) async fn await_lease(&self) -> Result<(), ApiError> {
        if self.has_lease() {
            return Ok(());
        }
        Box::pin(self.await_standing(|standing| self.suffices(standing))).await
    }

    /// Identifies a caller under the lease. Clients don't retry after a refusal, and their key may be only a moment old, so a refusal
    /// is checked again in the newest state.
    ///
    /// # Errors
    /// [`ApiError::Unavailable`] if this replica can't decide. The inner result is that of `identify`.
    pub(crate) async fn authenticate<T, E>(
        &self,
        identify: impl Fn() -> Result<T, E>,
    ) -> Result<Result<T, E>, ApiError> {
        self.await_lease().await?;
        match identify() {
            Err(_) if self.has_authority() => {}
            result => return Ok(result),
        }
        let refused_at = Instant::now();
        let is_newer = |standing| matches!(standing, Standing::Confirmed(moment) if moment.monotonic >= refused_at);
        Box::pin(self.await_standing(is_newer)).await?;
        Ok(identify())
    }

    async fn await_standing(&self, is_enough: impl Fn(Standing) -> bool) -> Result<(), ApiError> {
        let mut standings = self.access.lease.standing.subscribe();
        self.access.lease.demand.notify_one();
        let reached = standings.wait_for(|standing| is_enough(*standing));
        if matches!(tokio::time::timeout(ACCESS_LEASE_WAIT_MAX, reached).await, Ok(Ok(_))) {
            return Ok(());
        }
        Err(ApiError::Unavailable(format!(
            "controller {} can't check credentials, because it is starting or can't reach a majority of the controllers; retry, or \
             run `drydock status` as root on its machine",
            self.name
        )))
    }

    /// Acquires the lease, and keeps renewing it.
    pub(crate) async fn keep_lease(&self) -> Infallible {
        let Lease { standing, demand } = &self.access.lease;
        if PROCESS.is_required() || PROCESS.name().is_some() {
            self.note_authority();
        } else {
            self.replay_and_ask_peers().await;
            standing.send_replace(Standing::Replayed);
        }
        while !self.has_authority() {
            self.access.enabled.run_until_cancelled(demand.notified()).await;
        }
        loop {
            let asked_at = self.moment();
            if self.read_strong().await.is_err() {
                tokio::time::sleep(LEADER_RETRY).await;
                continue;
            }
            standing.send_replace(Standing::Confirmed(asked_at));
            tokio::select! {
                () = drydock_service_io::host::rounds::pause(ACCESS_CHECK_EVERY) => {}
                () = demand.notified() => {}
            }
        }
    }

    async fn replay_and_ask_peers(&self) {
        let status = self.handle.status();
        if status.applied < status.commit {
            self.view.at_least(status.commit, Duration::MAX).await;
        }
        // `Core::ask` notes an authority that a peer's response reveals.
        for _ in 0..START_INQUIRIES_MAX {
            if !self.ask_voters().await.is_empty() || self.has_authority() {
                break;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, Instant, Moment};

    #[test]
    fn neither_a_suspended_machine_nor_a_clock_that_is_set_back_extends_a_lease() {
        let confirmed = Moment { monotonic: Instant::now(), wall_ms: 100_000 };
        for (running_seconds, wall_ms, age_seconds) in [(3, 103_000, 3), (1, 160_000, 60), (20, 5_000, 20)] {
            let now = Moment { monotonic: confirmed.monotonic + Duration::from_secs(running_seconds), wall_ms };
            assert_eq!(confirmed.age(now), Duration::from_secs(age_seconds));
        }
    }
}
