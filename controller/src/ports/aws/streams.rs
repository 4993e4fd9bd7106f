//! The requests whose bodies may be too large to hold, and go to and from the disk part by part: those of S3 and of the registry.
//! Says which these are, and gives `drydock_storage_api` what it needs to answer them.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::Response;
use drydock_aws_http::destination::Destination;
use drydock_aws_http::failure::Failure;
use drydock_aws_http::held::PortCounters;
use drydock_data_folder::blobs::Incoming;
use drydock_kit::authorization::Permission;
use drydock_model::browsers::PublicNames;
use drydock_model::error::AwsError;
use drydock_service_io::Host;
use drydock_service_io::host::blobs::{BlobError, Kept};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_storage_api::registry::Uploads;
use drydock_storage_api::{SignatureCheck, registry, s3};
use drydock_wire::signature::Payload;

use super::{Port, registry_login};
use crate::metrics::{Face, UNKNOWN};

/// Before any route, and after what is handed on.
pub(super) async fn first(port: &Port, request: Request, next: Next) -> Response {
    let is_registry_s =
        request.uri().path().strip_prefix("/v2").is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    // As if there were another cloud, since that names the service.
    match Destination::of(request.uri(), request.headers(), |_| true) {
        _ if request.extensions().get::<s3::FromPage>().is_some() => Box::pin(s3::answer(port, request)).await,
        Destination::Elsewhere(service) if service == "s3" => Box::pin(s3::answer(port, request)).await,
        Destination::Here | Destination::Unsaid if is_registry_s => Box::pin(registry::answer(port, request)).await,
        Destination::Unsaid if !port.fallbacks.serves("s3") && s3::is_form(request.method(), request.headers()) => {
            Box::pin(s3::answer(port, request)).await
        }
        _ => next.run(request).await,
    }
}

#[tonic::async_trait]
impl drydock_storage_api::Port for Port {
    fn host(&self) -> &dyn Host {
        self.core.host()
    }

    fn public_names(&self) -> &PublicNames {
        &self.core.public_names
    }

    fn held(&self) -> &Arc<PortCounters> {
        &self.core.held
    }

    fn uploads(&self) -> &Uploads {
        &self.core.uploads
    }

    fn hands_on(&self, service: &str) -> bool {
        self.fallbacks.serves(service)
    }

    fn wants_signatures(&self) -> bool {
        self.gate.wants_signatures(&self.core)
    }

    async fn caller(&self, head: &Parts, payload: Payload<'_>, service: &str) -> Result<Caller, Failure> {
        self.gate.caller(&self.core, head, payload, service).await
    }

    async fn presigner(
        &self,
        head: &Parts,
        key_id: &str,
        token: Option<&str>,
        check: &SignatureCheck<'_>,
    ) -> Result<Caller, Failure> {
        self.gate.presigner(&self.core, head, key_id, token, check).await
    }

    async fn registry_caller(&self, head: &Parts) -> Result<Option<Caller>, ApiError> {
        Ok(self.core.authenticate(|| registry_login::caller(self, head).ok_or(())).await?.ok())
    }

    fn authorize(&self, caller: &mut Caller, permission: &Permission) -> Result<(), AwsError> {
        self.core.authorize(caller, permission)
    }

    async fn begin_blob(&self) -> Result<Incoming, BlobError> {
        self.core.blobs.begin().await
    }

    async fn keep_blob(&self, incoming: Incoming, expected: Option<String>) -> Result<Kept, BlobError> {
        self.core.keep_blob(incoming, expected).await
    }

    fn count(&self, operation: Option<&'static str>, exception: Option<&str>, took: Duration) {
        self.core.metrics.requests.answered(Face::Aws, operation.unwrap_or(UNKNOWN), exception, took);
    }
}
