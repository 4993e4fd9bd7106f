//! What comes from a release before the previous one. Its data is migrated before anything is served or decided, and its processes are
//! refused and told to upgrade.

use drydock_service_io::host::errors::ApiError;
use drydock_state::Command;
use semver::Version;

use crate::control::status::VERSION;
use crate::core::Core;
use crate::limits::{LEADER_RETRY, LEADER_WAIT_MAX};

/// The only release that runs beside this one.
const PREVIOUS_RELEASE: Version = Version::new(0, 5, 0);

/// Whether a process that reports this version must be upgraded before it takes part. Simulated agents report none.
pub(crate) fn is_too_old(version: &str) -> bool {
    Version::parse(version).is_ok_and(|version| version < PREVIOUS_RELEASE)
}

/// The end of a sentence about such a process.
pub(crate) fn advice() -> String {
    format!("is older than {PREVIOUS_RELEASE}, and so can't run beside {VERSION}: upgrade Drydock on its machine")
}

impl Core {
    /// Writes the entry that migrates the state, if it needs one. After `false`, the caller must check that it still leads.
    pub(crate) async fn migrate(&self, term: u64) -> bool {
        if !self.view.now().state.needs_migration() {
            return true;
        }
        tracing::warn!("migrating the data of an earlier release, which can't read it afterwards");
        if let Err(error) = self.propose(self.stamp(term), "controller", Command::NewEpoch).await {
            tracing::warn!(%error, "the migration will be tried again");
            tokio::time::sleep(LEADER_RETRY).await;
        }
        !self.view.now().state.needs_migration()
    }

    /// Lets a request wait for the migration.
    ///
    /// # Errors
    /// [`ApiError::Unavailable`] if no controller of this release leads.
    pub(crate) async fn migrated(&self) -> Result<(), ApiError> {
        let is_migrated = || !self.view.now().state.needs_migration();
        if is_migrated() {
            return Ok(());
        }
        let mut applied = self.view.subscribe();
        drop(Box::pin(tokio::time::timeout(LEADER_WAIT_MAX, applied.wait_for(|_| is_migrated()))).await);
        is_migrated().ok_or_else(|| {
            let text = "the data is that of an earlier release, and is migrated once an upgraded controller leads: upgrade all \
                        controllers, and start a majority of them";
            ApiError::Unavailable(text.to_owned())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{VERSION, is_too_old};

    #[test]
    fn only_releases_before_the_previous_one_are_too_old() {
        let too_old = ["0.1.0", "0.4.0", "0.4.12", "0.5.0", "0.10.0", VERSION, "simulated", ""].map(is_too_old);
        assert_eq!(too_old, [true, true, true, false, false, false, false, false]);
    }
}
