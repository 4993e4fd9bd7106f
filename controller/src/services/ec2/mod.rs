//! EC2 during an upgrade from the first release, which has no default VPC.

use drydock_requests::{Request, Response};
use drydock_state::command::SCHEMA_CALLS;

use crate::requests::caller::Caller;
use crate::requests::errors::ApiError;
use crate::services::{Hooks, Host};

pub(super) struct Ec2;

#[tonic::async_trait]
impl Hooks for Ec2 {
    fn packages(&self) -> &'static [&'static str] {
        &["ec2"]
    }

    async fn serve_read(
        &self,
        host: &dyn Host,
        request: &mut Request,
        _: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        let has_generated_type = matches!(request, Request::Call(call) if call.rpc.package == "ec2");
        if has_generated_type && host.schema() < SCHEMA_CALLS {
            host.try_to_finish_upgrade().await?;
        }
        Ok(None)
    }
}
