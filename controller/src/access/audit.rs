//! The requests that never enter the log, which the controller that was asked adds to its audit trail.

use std::time::Duration;

use drydock_data_folder::audit::Facts;
use drydock_proto::state::AuditedEnvelope;
use drydock_service_io::host::caller::Caller;

use crate::core::Core;

impl Core {
    /// Records a request that doesn't enter the log.
    pub(crate) fn record(&self, caller: &Caller, error_code: Option<&str>) {
        self.audit.push(&self.audited(caller), Facts { id: self.seeds.next(), error_code, ..Facts::default() });
    }

    /// Records the end of a command in a container.
    pub(crate) fn record_duration(&self, caller: &Caller, duration: Duration) {
        let duration_seconds = Some(duration.as_secs());
        self.audit.push(&self.audited(caller), Facts { id: self.seeds.next(), duration_seconds, ..Facts::default() });
    }

    fn audited(&self, caller: &Caller) -> AuditedEnvelope {
        let Caller { scope, principal, origin, .. } = caller.clone();
        AuditedEnvelope {
            now_ms: self.clock.now_ms(),
            region: scope.region,
            account: scope.account,
            caller: principal,
            origin: Some(origin),
        }
    }
}
