//! Log groups and streams between the edge and the state. Pure functions.

use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::requests::logs as requests;
use drydock_state::command::LogChange;
use drydock_state::query::Query;
use drydock_state::{Command, Outcome, State};

use super::unexpected;
use crate::logs::{Request, Response};

/// What a write can be refused for without a look at the state.
///
/// # Errors
/// CloudWatch Logs' exception.
pub(crate) fn check(request: &Request) -> Result<(), AwsError> {
    match request {
        Request::CreateLogGroup(request) => requests::create_group(request).and_then(requests::is_free),
        Request::PutRetentionPolicy(request) => {
            requests::group_name(request.log_group_name.as_ref())?;
            requests::retention(request.retention_in_days).map(drop)
        }
        Request::CreateLogStream(request) => {
            requests::group_name(request.log_group_name.as_ref())?;
            requests::stream_name(request.log_stream_name.as_ref()).map(drop)
        }
        Request::TagResource(request) => requests::check_tags(request.tags.iter()),
        _ => Ok(()),
    }
}

/// The command of a write.
///
/// # Errors
/// It is none.
pub(crate) fn command(request: Request) -> Result<Command, AwsError> {
    Ok(Command::Logs(match request {
        Request::CreateLogGroup(request) => LogChange::CreateGroup(*request),
        Request::DeleteLogGroup(request) => LogChange::DeleteGroup(*request),
        Request::PutRetentionPolicy(request) => LogChange::PutRetention(*request),
        Request::DeleteRetentionPolicy(request) => LogChange::DeleteRetention(*request),
        Request::CreateLogStream(request) => LogChange::CreateStream(*request),
        Request::DeleteLogStream(request) => LogChange::DeleteStream(*request),
        Request::TagResource(request) => LogChange::Tag(*request),
        Request::UntagResource(request) => LogChange::Untag(*request),
        other => return Err(unexpected(other.operation())),
    }))
}

/// The answer to a write.
///
/// # Errors
/// The outcome isn't that of the request: a defect of ours.
pub(crate) fn written(request: &Request, outcome: &Outcome) -> Result<Response, AwsError> {
    Ok(match (request, outcome) {
        (Request::CreateLogGroup(_), Outcome::Done) => Response::CreateLogGroup(Box::default()),
        (Request::DeleteLogGroup(_), Outcome::Done) => Response::DeleteLogGroup(Box::default()),
        (Request::PutRetentionPolicy(_), Outcome::Done) => Response::PutRetentionPolicy(Box::default()),
        (Request::DeleteRetentionPolicy(_), Outcome::Done) => Response::DeleteRetentionPolicy(Box::default()),
        (Request::CreateLogStream(_), Outcome::Done) => Response::CreateLogStream(Box::default()),
        (Request::DeleteLogStream(_), Outcome::Done) => Response::DeleteLogStream(Box::default()),
        (Request::TagResource(_), Outcome::Done) => Response::TagResource(Box::default()),
        (Request::UntagResource(_), Outcome::Done) => Response::UntagResource(Box::default()),
        (request, _) => return Err(unexpected(request.operation())),
    })
}

/// The answer to a read.
///
/// # Errors
/// CloudWatch Logs' exception; or it is a write.
pub fn read(state: &State, scope: &Scope, request: &Request) -> Result<Response, AwsError> {
    let query = Query::new(state, scope);
    Ok(match request {
        Request::ListTagsForResource(request) => Response::ListTagsForResource(Box::new(query.list_log_tags(request)?)),
        write => return Err(unexpected(write.operation())),
    })
}
