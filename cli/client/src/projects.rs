//! The projects of `drydock dev`, for commands that also work without them.

use drydock_proto::control::{ListLocalProjectsRequest, LocalProject};

use crate::client::{Client, Kind};
use crate::failure::Failure;

/// Empty if the user may not list them.
///
/// # Errors
/// No controller answers.
pub async fn list(client: &Client) -> Result<Vec<LocalProject>, Failure> {
    let response = client.ask(Kind::Read, ListLocalProjectsRequest {}).await;
    Ok(response.or_else(Failure::unless_denied)?.projects)
}
