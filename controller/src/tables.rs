//! Operations of the services that tables declare (`drydock_kit::table`), as the controller's own parts ask them: with
//! members that no client can give, and of the newest state.

use std::sync::Arc;

use drydock_requests::Request;
use drydock_services::ALL;
use serde_json::Value;

use crate::api::context::Freshness;
use crate::api::errors::ApiError;
use crate::caller::Caller;
use crate::core::Core;
use crate::write::unexpected;

impl Core {
    /// The answer to an operation.
    ///
    /// # Errors
    /// AWS's exception, or as for every write and strong read.
    pub(crate) async fn ask_table(
        self: &Arc<Self>,
        caller: &Caller,
        service: &str,
        operation: &str,
        members: Value,
    ) -> Result<Value, ApiError> {
        let request = Request::by_name(&ALL, service, operation, &members)?;
        let answer = match request.is_write() {
            true => Box::pin(self.write(request, caller)).await?,
            false => Box::pin(self.read(request, caller, Freshness { strong: true, min_index: 0 })).await?,
        };
        let document = answer.response.to_json().ok().and_then(|json| serde_json::from_slice(&json).ok());
        document.ok_or_else(|| unexpected(operation))
    }
}
