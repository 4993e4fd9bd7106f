//! A controller with an empty folder makes the cluster that `initial` describes. First it asks the others whether they have one that
//! goes on without it: two that have lost their disks would else be the majority of a new cluster beside the recovered one.

use std::convert::Infallible;

use drydock_consensus::{RaftId, Role};
use drydock_peers::{Dismissed, hex, link};
use drydock_proto::raft::IdentifyRequest;
use drydock_service_io::host::errors::ApiError;
use drydock_state::command::SCHEMA;
use futures_util::future::join_all;
use tokio::time::{Instant, timeout};

use crate::config::Config;
use crate::core::Core;
use crate::limits::{FOREIGN_ASK_MAX, FOUNDING_ASK_EVERY, FOUNDING_ASK_MAX, FOUNDING_TOLD_MIN};

impl Core {
    /// Prepares a new cluster's first entry, which must find a key for secrets. Does nothing in any other cluster.
    ///
    /// # Errors
    /// [`ApiError::Unavailable`] while leadership is handed to a founder of an earlier release, or while the key can't be written.
    pub(crate) fn prepare_founding(&self) -> Result<(), ApiError> {
        if self.view.now().state.epoch() > 0 {
            return Ok(());
        }
        self.leave_founding_to_oldest()?;
        // The state of any other controller may only be behind.
        if self.leaderships.now().role == Role::Leader {
            self.make_key().map_err(|error| ApiError::Unavailable(error.to_string()))?;
        }
        Ok(())
    }

    /// A new cluster gets the schema of its first leader, which a founder of an earlier release couldn't read.
    fn leave_founding_to_oldest(&self) -> Result<(), ApiError> {
        if self.view.now().state.schema() < SCHEMA
            && let Some(oldest) = self.links.oldest_peer()
        {
            self.handle.transfer(Some(oldest), drop);
            return Err(ApiError::Unavailable(
                "a controller of an earlier release founds the cluster; retry".to_owned(),
            ));
        }
        Ok(())
    }
}

/// Lets this controller take part once the others have answered or aren't there, or has it dismissed; never ends.
pub(crate) async fn begin(core: &Core, config: &Config) -> Infallible {
    let others = config.initial.iter().filter(|member| member.name != config.name);
    let asked = join_all(others.map(|member| runs_without(core, &member.peer_address))).await;
    match asked.into_iter().flatten().next() {
        Some(by) => core.links.dismiss(Dismissed::Removed, by),
        None => core.links.let_speak(true),
    }
    std::future::pending().await
}

/// Who says at this address that the cluster goes on without this controller.
async fn runs_without(core: &Core, address: &str) -> Option<RaftId> {
    // Nobody listens: whoever comes later finds this cluster.
    let channel = link::connect(address).await.ok()?;
    let begun = Instant::now();
    let mut is_told = false;
    while begun.elapsed() < FOUNDING_ASK_MAX {
        let mut peer = link::client(channel.clone());
        if let Ok(Ok(told)) =
            timeout(FOREIGN_ASK_MAX, peer.identify(IdentifyRequest { id: core.me, check_disk: false })).await
        {
            let told = told.into_inner();
            return (told.removed && told.fingerprint == hex(core.fingerprint)).then_some(told.id);
        }
        // It may be reading its disk, or about to start itself.
        if !is_told && begun.elapsed() >= FOUNDING_TOLD_MIN {
            is_told = true;
            tracing::info!(address, "a controller hasn't said yet whether its cluster goes on without this one");
        }
        tokio::time::sleep(FOUNDING_ASK_EVERY).await;
    }
    None
}
