//! Operations of the services that tables declare (`drydock_state::services::recorded`), as the controller's own parts ask them: with
//! members that no client can give, and of the newest state.

use std::sync::Arc;

use drydock_proto::recorded::{ReadResourceRequest, WriteResourceRequest};
use drydock_state::services::recorded::operations;
use serde_json::Value;

use crate::api::context::Freshness;
use crate::api::errors::ApiError;
use crate::caller::Caller;
use crate::core::Core;
use crate::request::{Request, recorded};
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
        let is_read = operations(service).any(|known| known == (operation, false));
        let (service, name, request) = (service.to_owned(), operation.to_owned(), members.to_string());
        let answer = if is_read {
            let request = recorded::Request::from(ReadResourceRequest { service, operation: name, request });
            Box::pin(self.read(Request::Recorded(request), caller, Freshness { strong: true, min_index: 0 })).await?
        } else {
            let request = recorded::Request::from(WriteResourceRequest { service, operation: name, request });
            Box::pin(self.write(Request::Recorded(request), caller)).await?
        };
        let document = answer.response.to_json().ok().and_then(|json| serde_json::from_slice(&json).ok());
        document.ok_or_else(|| unexpected(operation))
    }
}
