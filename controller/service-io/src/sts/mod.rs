//! STS, which answers from the local replica, and so even while nobody leads.

mod identity;
mod tags;

use drydock_requests::{Request, Response, sts};
pub use identity::{key_caller, session_caller};

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Hooks, Host};

pub(super) struct Sts;

#[tonic::async_trait]
impl Hooks for Sts {
    fn packages(&self) -> &'static [&'static str] {
        &["sts"]
    }

    async fn serve_read(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        let Request::Sts(request) = request else { return Ok(None) };
        let response = identity::read(&host.view().now().state, caller, request, host.clock().wall_ms())?;
        if let sts::Request::AssumeRole(request) = &*request {
            tags::check(caller, request)?;
        }
        Ok(Some(Response::Sts(response)))
    }
}
