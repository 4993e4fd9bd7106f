//! EC2 during an upgrade from the first release, which has no default VPC.

use drydock_model::arn::Scope;
use drydock_requests::{Request, Response};
use drydock_state::State;
use drydock_state::command::SCHEMA_CALLS;

use crate::host::errors::ApiError;
use crate::{Hooks, Host};

pub(super) struct Ec2;

#[tonic::async_trait]
impl Hooks for Ec2 {
    fn packages(&self) -> &'static [&'static str] {
        &["ec2"]
    }

    /// The end of the upgrade creates the default VPC. A read must not end it, and so sees a preview.
    fn read(&self, host: &dyn Host, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
        let preview = if state.schema() < SCHEMA_CALLS { host.preview_upgrade(state) } else { None };
        host.read_state(preview.as_ref().unwrap_or(state), scope, request)
    }
}
