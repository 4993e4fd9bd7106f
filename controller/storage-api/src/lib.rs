//! The two APIs whose bodies go to and from the disk part by part: [`s3`], and ECR's [`registry`]. Their operations are those of the
//! tables in `drydock_storage`. All that they need of a controller is its [`Port`].
#![forbid(unsafe_code)]

pub mod limits;
pub mod registry;
pub mod s3;

use std::sync::Arc;
use std::time::Duration;

use axum::http::request::Parts;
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
use drydock_wire::signature::Payload;

use crate::registry::Uploads;

/// Compares a signature with the one that a secret gives.
pub type SignatureCheck<'a> = dyn Fn(&str) -> Result<(), Failure> + Sync + 'a;

/// The AWS port of a running controller.
#[tonic::async_trait]
pub trait Port: Sync {
    /// The controller behind the port.
    fn host(&self) -> &dyn Host;

    /// The names under which the port answers.
    fn public_names(&self) -> &PublicNames;

    /// The bytes of all its requests and responses.
    fn held(&self) -> &Arc<PortCounters>;

    /// The layers that are being pushed.
    fn uploads(&self) -> &Uploads;

    /// Whether another cloud has this service.
    fn hands_on(&self, service: &str) -> bool;

    /// Whether every request must prove its caller.
    fn wants_signatures(&self) -> bool;

    /// Who has signed a request in its headers, if the request is let in.
    async fn caller(&self, head: &Parts, payload: Payload<'_>, service: &str) -> Result<Caller, Failure>;

    /// The same for a URL or a form. `check` is called if the key's secret is known.
    async fn presigner(
        &self,
        head: &Parts,
        key_id: &str,
        token: Option<&str>,
        check: &SignatureCheck<'_>,
    ) -> Result<Caller, Failure>;

    /// Whose a request to the registry is; `None` if it needs a login that it lacks.
    async fn registry_caller(&self, head: &Parts) -> Result<Option<Caller>, ApiError>;

    /// Checks a request's own permission, and notes its action in the caller for the audit trail.
    fn authorize(&self, caller: &mut Caller, permission: &Permission) -> Result<(), AwsError>;

    /// An empty blob that takes bytes part by part.
    async fn begin_blob(&self) -> Result<Incoming, BlobError>;

    /// Has a majority keep a blob, if it has the digest that is expected. [`Host::confirm_blob`] must follow the write that refers to it.
    async fn keep_blob(&self, incoming: Incoming, expected: Option<String>) -> Result<Kept, BlobError>;

    /// Counts a request that has been answered. An operation that doesn't exist has no name.
    fn count(&self, operation: Option<&'static str>, exception: Option<&str>, took: Duration);
}

fn request_id(port: &dyn Port) -> String {
    drydock_model::ids::hyphenated(port.host().seed())
}
