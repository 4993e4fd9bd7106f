//! The questions about the control plane that commands and rehearsals share.

use drydock_proto::control::{GetNamesRequest, GetNamesResponse, StatusRequest, StatusResponse};

use crate::client::{Client, Kind};
use crate::context::Context;
use crate::failure::Failure;

/// What the controller that answers says of the control plane.
///
/// # Errors
/// Those of the call.
pub async fn status(context: &Context) -> Result<StatusResponse, Failure> {
    context.client.ask(Kind::Read, StatusRequest {}).await
}

/// What is known of names.
///
/// # Errors
/// Those of the call.
pub async fn names(client: &Client) -> Result<GetNamesResponse, Failure> {
    client.ask(Kind::Read, GetNamesRequest {}).await
}
