//! S3 and ECR. The protocols that stream objects and layers are in `ports::aws`.

pub mod buckets;
pub mod images;
mod layers;
pub(super) mod objects;
pub mod ranges;

use drydock_kit::{Scope, State};
use drydock_requests::{Request, Response};
use http::Uri;
use serde_json::json;

use crate::host::answers::Answer;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::table_response;
use crate::{Client, Hooks, Host, Link, LinkResponse};

#[derive(Default)]
pub(super) struct Storage {
    layers: layers::Layers,
}

#[tonic::async_trait]
impl Hooks for Storage {
    fn packages(&self) -> &'static [&'static str] {
        &["ecr"]
    }

    async fn serve_write(&self, host: &dyn Host, request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        match request.name().1 {
            "UploadLayerPart" => layers::upload_part(host, &request, client.caller).await,
            "CompleteLayerUpload" => self.layers.complete_upload(host, &request, client.caller).await,
            _ => host.write(request, client.caller).await,
        }
    }

    fn read(&self, host: &dyn Host, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
        let response = host.read_state(state, scope, request)?;
        if request.name().1 == "GetDownloadUrlForLayer" {
            layers::with_url(host, state, scope, request)
        } else {
            Ok(response)
        }
    }

    fn link(&self) -> Option<Link> {
        Some(layers::link())
    }

    async fn follow_link(&self, host: &dyn Host, uri: &Uri, _: &[u8]) -> Result<Option<LinkResponse>, ApiError> {
        Ok(Some(LinkResponse::File(self.layers.load(host, uri).await?)))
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
