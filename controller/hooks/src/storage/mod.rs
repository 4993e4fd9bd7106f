//! S3 and ECR. The protocols that stream objects and layers are in `ports::aws`.

pub mod buckets;
pub mod images;
pub(super) mod objects;

use drydock_requests::{Request, Response};
use serde_json::json;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::table_response;
use crate::{Hooks, Host};

pub(super) struct Storage;

#[tonic::async_trait]
impl Hooks for Storage {
    fn packages(&self) -> &'static [&'static str] {
        &["ecr"]
    }

    async fn serve_read(
        &self,
        host: &dyn Host,
        request: &mut Request,
        _: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        match request.name() {
            // This tells a gRPC client where the registry is. The AWS port replaces the response with a login.
            ("ecr", "GetAuthorizationToken") => {
                table_response(request, &json!({ "authorizationData": [{ "proxyEndpoint": host.aws_url() }] }))
                    .map(Some)
            }
            _ => Ok(None),
        }
    }
}
