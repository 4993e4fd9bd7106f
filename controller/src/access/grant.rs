//! The access of a caller whose request lasts: a session of ECS Exec, or a long poll on the AWS port.

use drydock_access::{members, users};
use drydock_service_io::host::caller::{Caller, Rights};

use crate::core::Core;
use crate::limits::ACCESS_CHECK_EVERY;

/// The grounds on which a caller was admitted.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Grant {
    /// The cluster was open, and the caller proved nothing.
    Open,
    Credentials(Rights),
}

impl Grant {
    /// The grant of a caller who was just admitted.
    pub(crate) fn of(core: &Core, caller: &Caller) -> Self {
        if caller.is_proven_user() || core.is_closed() { Self::Credentials(caller.rights.clone()) } else { Self::Open }
    }

    /// Whether the caller is known to have access still.
    pub(crate) async fn holds(&self, core: &Core) -> bool {
        if core.await_lease().await.is_err() {
            return false;
        }
        let state = &core.view.now().state;
        match self {
            Self::Open => !core.is_closed(),
            Self::Credentials(Rights::User(user)) => users::by_key(state, &user.access_key_id).is_some(),
            Self::Credentials(Rights::Task(key)) => {
                let task = state.task(*key).filter(|task| !task.is_stopped());
                task.and_then(|task| state.instance(task.instance_key()?)).is_some_and(|row| members::is_active(row))
            }
            Self::Credentials(rights) => *rights == Rights::All,
        }
    }

    /// Completes when the grant no longer holds.
    pub(crate) async fn ended(&self, core: &Core) {
        core.access.enabled.cancelled().await;
        while self.holds(core).await {
            drydock_service_io::host::rounds::pause(ACCESS_CHECK_EVERY).await;
        }
    }
}
