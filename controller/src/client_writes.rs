//! Gives a client's write to the part of the controller that its service needs before the write enters the log, if it ever does.

use std::sync::Arc;

use drydock_requests::Request;

use crate::api::errors::ApiError;
use crate::caller::Caller;
use crate::core::Core;
use crate::write::Answer;

impl Core {
    /// Carries out a client's write. `host` is the address that the client used, `request_id` is the id of the response, and `hangup`
    /// completes when a long poll should end.
    ///
    /// # Errors
    /// See [`Core::write`].
    pub(crate) async fn write_for_client(
        self: &Arc<Self>,
        request: Request,
        caller: &Caller,
        host: Option<&str>,
        request_id: Option<&str>,
        hangup: impl Future<Output = ()>,
    ) -> Result<Answer, ApiError> {
        match request.name() {
            ("lambda", _) => Box::pin(self.write_to_lambda(request, caller, request_id)).await,
            ("sqs" | "sns", _) => self.write_to_messaging(request, caller, host, hangup).await,
            ("stepfunctions", "GetActivityTask") => Box::pin(self.poll_activity(request, caller, hangup)).await,
            _ => self.write(request, caller).await,
        }
    }
}
