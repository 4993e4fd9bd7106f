//! The long poll of an activity's worker. It waits outside the log, and writes only when there is a task to take.

use std::sync::Arc;

use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_requests::Request;
use drydock_stepfunctions::waiting_task;
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio::time::sleep;

use crate::api::errors::ApiError;
use crate::caller::Caller;
use crate::core::Core;
use crate::limits::{ACTIVITY_POLL, ACTIVITY_POLL_PAUSE, ACTIVITY_POLLS_MAX};
use crate::write::Answer;

static POLLS: Semaphore = Semaphore::const_new(ACTIVITY_POLLS_MAX);

impl Core {
    /// Carries out GetActivityTask.
    pub(crate) async fn poll_activity(
        self: &Arc<Self>,
        request: Request,
        caller: &Caller,
        hangup: impl Future<Output = ()>,
    ) -> Result<Answer, ApiError> {
        let full = |_| ApiError::Overloaded("Rate exceeded: too many workers are polling; retry later".to_owned());
        let _room = POLLS.try_acquire().map_err(full)?;
        self.dry_run(&request, caller).await?;
        let given = request.message::<WriteResourceRequest>().and_then(|write| write.request.parse::<Value>().ok());
        let arn = drydock_kit::resources::text(&given.unwrap_or_default()["activityArn"]);
        let (mut applied, mut hangup) = (self.view.subscribe(), std::pin::pin!(hangup));
        let mut deadline = std::pin::pin!(sleep(ACTIVITY_POLL));
        loop {
            applied.mark_unchanged();
            let has_task = waiting_task(&self.view.now().state, &caller.scope, &arn).is_some();
            if has_task {
                let answer = self.write(request.clone(), caller).await?;
                // Another worker may have been faster.
                if answer.response.to_json().is_ok_and(|json| json != b"{}") {
                    return Ok(answer);
                }
            }
            tokio::select! {
                () = &mut hangup => break,
                () = &mut deadline => break,
                _ = applied.changed() => sleep(ACTIVITY_POLL_PAUSE).await,
            }
        }
        self.empty_response(&request, caller)
    }
}
