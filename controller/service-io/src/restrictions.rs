//! Writes the records of the requests that AWS may refuse. A record that is lost is written after the next such request.

use std::sync::Arc;

use drydock_kit::advisories::RECORD;
use drydock_kit::{Advisory, AwsError, Call, Query, Scope};
pub use drydock_requests::restrictions::Sender;
use drydock_requests::{Request, restrictions};
use drydock_state::Command;
use tokio::sync::Semaphore;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Hooks, Host};

/// The method by which a record reaches the leader.
const TELL: &str = "RecordToleratedRequest";
/// Records that are on their way in the background. Further records are dropped.
const BACKGROUND_RECORDS_MAX: usize = 16;

pub(super) struct Restrictions {
    slots: Arc<Semaphore>,
}

impl Default for Restrictions {
    fn default() -> Self {
        Self { slots: Arc::new(Semaphore::new(BACKGROUND_RECORDS_MAX)) }
    }
}

#[tonic::async_trait]
impl Hooks for Restrictions {
    fn packages(&self) -> &'static [&'static str] {
        &[]
    }

    async fn control(
        &self,
        host: &dyn Host,
        caller: &Caller,
        method: &str,
        body: &[u8],
    ) -> Option<Result<(), ApiError>> {
        if method != TELL {
            return None;
        }
        let record = Call { operation: RECORD.to_owned(), request: body.to_vec() };
        Some(host.propose(caller.clone(), Command::Call(record)).await.map(drop))
    }
}

impl dyn Host + '_ {
    /// Reports that a request breaks a rule which the caller has judged itself.
    pub fn advise(&self, scope: &Scope, advisory: &Advisory, operation: &str, resource: &str, error: AwsError) {
        let version = self.view().now();
        let query = Query::at(&version.state, scope, self.clock().now_ms());
        record_in_background(self, scope, Vec::from_iter(advisory.record(&query, operation, resource, Err(error))));
    }
}

/// See [`restrictions::judge`].
pub fn judge(host: &dyn Host, scope: &Scope, request: &Request, sender: Sender) -> Result<Vec<Call>, AwsError> {
    restrictions::judge(&Query::at(&host.view().now().state, scope, host.clock().now_ms()), request, sender)
}

/// A write waits for its records, so that a check which follows the write sees them, and a correction can't overtake them.
pub async fn record(host: &dyn Host, scope: &Scope, records: Vec<Call>) {
    for record in records {
        let caller = Box::new(Caller::named(scope.clone(), "checks".to_owned()));
        if let Err(error) = host.tell_leader(&caller, TELL, record.request).await {
            tracing::debug!(%error, "a request that AWS may refuse wasn't recorded");
        }
    }
}

/// A read must not wait for a leader.
pub fn record_in_background(host: &dyn Host, scope: &Scope, records: Vec<Call>) {
    if records.is_empty() {
        return;
    }
    let Ok(slot) = Arc::clone(&host.services().restrictions.slots).try_acquire_owned() else { return };
    let host = host.shared();
    let scope = scope.clone();
    tokio::spawn(async move {
        record(&*host, &scope, records).await;
        drop(slot);
    });
}
