//! The results of requests and commands.

use drydock_requests::Response;
use drydock_state::Outcome;
use tonic::Code;

use crate::host::errors::ApiError;

/// An answer and the index of the log that it has seen.
#[derive(Debug)]
pub struct Answer {
    pub response: Response,
    pub index: u64,
}

/// An answer of the state that no request can have: a defect of ours.
pub fn unexpected(what: &str) -> ApiError {
    tracing::error!(what, "an outcome doesn't answer its request");
    ApiError::Refused { code: Code::Internal, message: format!("the outcome doesn't answer the request: {what}") }
}

/// What came of a command, and where in the log it is.
#[derive(Debug, Clone)]
pub struct Proposed {
    pub index: u64,
    pub outcome: Outcome,
}
