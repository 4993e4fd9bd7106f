//! Express Mode and gateways request certificates within ECS's entries, so the certificate authority must exist before them.

use drydock_proto::ecs::{CreateExpressGatewayServiceRequest, CreateGatewayRequest};
use drydock_requests::Request;

use super::prepare_authority;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Hooks, Host};

pub(crate) struct Ingress;

#[tonic::async_trait]
impl Hooks for Ingress {
    fn packages(&self) -> &'static [&'static str] {
        &["ecs"]
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        if request.message::<CreateExpressGatewayServiceRequest>().is_some()
            || request.message::<CreateGatewayRequest>().is_some()
        {
            host.check_key()?;
            prepare_authority(host, caller).await?;
        }
        Ok(None)
    }
}
