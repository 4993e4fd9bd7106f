//! Requests that meet a [damaged](drydock_state::damage) item or record wait for its repair.

use std::panic::{AssertUnwindSafe, resume_unwind};
use std::time::Duration;

use drydock_state::damage::Damaged;
use futures_util::FutureExt as _;
use tokio::time::{Instant, timeout_at};

use crate::Host;
use crate::host::errors::ApiError;

/// A request fails after it has waited this long for repairs.
const REPAIR_WAIT_MAX: Duration = Duration::from_secs(5);

/// The failure of a request whose damaged body is neither repaired nor given up yet.
#[must_use]
pub fn unrepaired() -> ApiError {
    let message =
        "this request needs data that is damaged on the controller's disk, and `drydock status` names it; retry";
    ApiError::Unavailable(message.to_owned())
}

/// Runs a request, and runs it again after each repair that it needs. It must change nothing before its last read.
///
/// # Errors
/// The request's own, or [`unrepaired`].
pub async fn with_repairs<T, F>(host: &dyn Host, request: impl Fn() -> F) -> Result<T, ApiError>
where
    F: Future<Output = Result<T, ApiError>>,
{
    let mut deadline = None;
    loop {
        match AssertUnwindSafe(request()).catch_unwind().await {
            Ok(result) => return result,
            Err(payload) if payload.is::<Damaged>() => {}
            Err(payload) => resume_unwind(payload),
        }
        let deadline = *deadline.get_or_insert_with(|| Instant::now() + REPAIR_WAIT_MAX);
        timeout_at(deadline, host.await_repairs()).await.map_err(|_| unrepaired())?;
    }
}
