//! Secrets Manager between the edge and the state: values are sealed on their way into the log, and opened on their way out.
//! Pure functions but for the key.

use drydock_kit::keyring::{Keyring, open_secret, seal_secret};
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::error::Origin::Aws;
use drydock_model::ids;
use drydock_model::requests::{secret_settings, secrets as requests};
use drydock_proto::secretsmanager as sm;
use drydock_state::command::{NewSecretValue, SecretChange};
use drydock_state::query::{Query, timestamp};
use drydock_state::row::SecretVersionRow;
use drydock_state::{Command, Outcome, State};

use super::unexpected;
use crate::secretsmanager::{Request, Response};

/// The end of the ARN that is made up for a secret which doesn't exist.
const ABSENT_SUFFIX: &str = "AAAAAA";

/// What a write can be refused for without a look at the state.
///
/// # Errors
/// Secrets Manager's exception.
pub(crate) fn check(request: &Request) -> Result<(), AwsError> {
    check_id(request)?;
    match request {
        Request::CreateSecret(request) => requests::create_secret(request),
        Request::PutSecretValue(request) => requests::put_secret_value(request),
        Request::UpdateSecret(request) => requests::update_secret(request),
        Request::DeleteSecret(request) => requests::delete_secret(request).map(drop),
        Request::TagResource(request) => requests::check_tags(&request.tags),
        Request::PutResourcePolicy(request) => secret_settings::put_resource_policy(request),
        Request::RotateSecret(request) => secret_settings::rotate_secret(request),
        Request::ReplicateSecretToRegions(request) => secret_settings::check_replica_keys(&request.add_replica_regions),
        _ => Ok(()),
    }
}

fn check_id(request: &Request) -> Result<(), AwsError> {
    requests::check_id(match request {
        Request::CancelRotateSecret(request) => request.secret_id(),
        Request::DeleteResourcePolicy(request) => request.secret_id(),
        Request::DeleteSecret(request) => request.secret_id(),
        Request::DescribeSecret(request) => request.secret_id(),
        Request::GetResourcePolicy(request) => request.secret_id(),
        Request::GetSecretValue(request) => request.secret_id(),
        Request::ListSecretVersionIds(request) => request.secret_id(),
        Request::PutResourcePolicy(request) => request.secret_id(),
        Request::PutSecretValue(request) => request.secret_id(),
        Request::RemoveRegionsFromReplication(request) => request.secret_id(),
        Request::ReplicateSecretToRegions(request) => request.secret_id(),
        Request::RestoreSecret(request) => request.secret_id(),
        Request::RotateSecret(request) => request.secret_id(),
        Request::TagResource(request) => request.secret_id(),
        Request::UntagResource(request) => request.secret_id(),
        Request::UpdateSecret(request) => request.secret_id(),
        Request::UpdateSecretVersionStage(request) => request.secret_id(),
        Request::ValidateResourcePolicy(request) => request.secret_id(),
        Request::BatchGetSecretValue(_)
        | Request::CreateSecret(_)
        | Request::GetRandomPassword(_)
        | Request::ListSecrets(_) => return Ok(()),
    })
}

/// The command of a write.
///
/// # Errors
/// Secrets Manager's exception: there is no key, the value is out of bounds, the secret isn't there. Or it is a read.
pub(crate) fn command(
    vault: &dyn Keyring,
    state: &State,
    scope: &Scope,
    request: Request,
    seed: u128,
) -> Result<Command, AwsError> {
    let seal = |name: &str, token: Option<&String>, value: Option<(Vec<u8>, bool)>| {
        let Some((value, binary)) = value else { return Ok(None) };
        let version_id = token.cloned().unwrap_or_else(|| ids::uuid(seed, u32::MAX));
        seal_secret(vault, scope, name, version_id, &value).map(|sealed| Some(NewSecretValue { binary, ..sealed }))
    };
    let name_of = |id: Option<&String>| {
        state.secret_by_id(scope, id.map(String::as_str).unwrap_or_default()).map(|row| row.key.name.to_string())
    };
    Ok(Command::Secret(match request {
        Request::CreateSecret(mut request) => {
            let value = requests::value(request.secret_string.take(), request.secret_binary.take())?;
            let name = request.name.clone().unwrap_or_default();
            let value = seal(&name, request.client_request_token.as_ref(), value)?;
            SecretChange::Create(request, value)
        }
        Request::PutSecretValue(mut request) => {
            let value = requests::value(request.secret_string.take(), request.secret_binary.take())?;
            let name = name_of(request.secret_id.as_ref())?;
            let missing = || AwsError::invalid_parameter(Aws, "You must provide either SecretString or SecretBinary.");
            let value = seal(&name, request.client_request_token.as_ref(), value)?.ok_or_else(missing)?;
            SecretChange::Put(*request, value)
        }
        Request::UpdateSecret(mut request) => {
            let value = requests::value(request.secret_string.take(), request.secret_binary.take())?;
            let name = name_of(request.secret_id.as_ref())?;
            let value = seal(&name, request.client_request_token.as_ref(), value)?;
            SecretChange::Update(*request, value)
        }
        Request::DeleteSecret(request) => SecretChange::Delete(*request),
        Request::RestoreSecret(request) => SecretChange::Restore(*request),
        Request::TagResource(request) => SecretChange::Tag(*request),
        Request::UntagResource(request) => SecretChange::Untag(*request),
        Request::UpdateSecretVersionStage(request) => SecretChange::Stage(*request),
        Request::PutResourcePolicy(request) => SecretChange::PutPolicy(*request),
        Request::DeleteResourcePolicy(request) => SecretChange::DeletePolicy(*request),
        Request::RotateSecret(request) => SecretChange::Rotate(*request),
        Request::CancelRotateSecret(request) => SecretChange::CancelRotation(*request),
        Request::ReplicateSecretToRegions(request) => SecretChange::Replicate(*request),
        Request::RemoveRegionsFromReplication(request) => SecretChange::RemoveReplicas(*request),
        read => return Err(unexpected(read.operation())),
    }))
}

/// The answer to a write. `state` has seen its entry.
///
/// # Errors
/// The outcome isn't that of the request: a defect of ours.
pub(crate) fn written(state: &State, scope: &Scope, request: &Request, outcome: Outcome) -> Result<Response, AwsError> {
    let (row, version) = match outcome {
        Outcome::Secret(row, version) => (row, version),
        Outcome::Done => return done(state, scope, request),
        _ => return Err(unexpected(request.operation())),
    };
    let (arn, name) = (row.document.arn.clone(), row.document.name.clone());
    let version_id = version.as_ref().map(|version| version.key.1.to_string());
    Ok(match request {
        Request::CreateSecret(_) => {
            let response = sm::CreateSecretResponse { arn, name, version_id, replication_status: row.replicas.clone() };
            Response::CreateSecret(Box::new(response))
        }
        Request::PutSecretValue(_) => {
            let stages = version.iter().flat_map(|version| &version.stages);
            let version_stages = stages.map(ToString::to_string).collect();
            let response = sm::PutSecretValueResponse { arn, name, version_id, version_stages };
            Response::PutSecretValue(Box::new(response))
        }
        Request::UpdateSecret(_) => {
            Response::UpdateSecret(Box::new(sm::UpdateSecretResponse { arn, name, version_id }))
        }
        Request::DeleteSecret(_) => {
            let deletion_date = row.ends_at.map(timestamp);
            Response::DeleteSecret(Box::new(sm::DeleteSecretResponse { arn, name, deletion_date }))
        }
        Request::RestoreSecret(_) => Response::RestoreSecret(Box::new(sm::RestoreSecretResponse { arn, name })),
        Request::UpdateSecretVersionStage(_) => {
            Response::UpdateSecretVersionStage(Box::new(sm::UpdateSecretVersionStageResponse { arn, name }))
        }
        Request::PutResourcePolicy(request) => Response::PutResourcePolicy(Box::new(sm::PutResourcePolicyResponse {
            arn,
            name,
            policy_name: request.policy_name.clone(),
        })),
        Request::DeleteResourcePolicy(request) => {
            Response::DeleteResourcePolicy(Box::new(sm::DeleteResourcePolicyResponse {
                arn,
                name,
                policy_name: request.policy_name.clone(),
            }))
        }
        Request::RotateSecret(_) => {
            Response::RotateSecret(Box::new(sm::RotateSecretResponse { arn, name, version_id }))
        }
        Request::CancelRotateSecret(_) => {
            Response::CancelRotateSecret(Box::new(sm::CancelRotateSecretResponse { arn, name, version_id }))
        }
        Request::ReplicateSecretToRegions(_) => {
            Response::ReplicateSecretToRegions(Box::new(sm::ReplicateSecretToRegionsResponse {
                arn,
                replication_status: row.replicas.clone(),
            }))
        }
        Request::RemoveRegionsFromReplication(_) => {
            Response::RemoveRegionsFromReplication(Box::new(sm::RemoveRegionsFromReplicationResponse {
                arn,
                replication_status: row.replicas.clone(),
            }))
        }
        other => return Err(unexpected(other.operation())),
    })
}

fn done(state: &State, scope: &Scope, request: &Request) -> Result<Response, AwsError> {
    Ok(match request {
        Request::TagResource(_) => Response::TagResource(Box::default()),
        Request::UntagResource(_) => Response::UntagResource(Box::default()),
        // By force, of one that isn't there: no error, as in AWS.
        Request::DeleteSecret(request) => Response::DeleteSecret(Box::new(sm::DeleteSecretResponse {
            arn: request
                .secret_id
                .clone()
                .map(|id| if id.starts_with("arn:") { id } else { requests::arn(scope, &id, ABSENT_SUFFIX) }),
            name: request.secret_id.clone(),
            deletion_date: Some(timestamp(state.now())),
        })),
        other => return Err(unexpected(other.operation())),
    })
}

/// The answer to a read, except BatchGetSecretValue, whose response depends on the caller.
///
/// # Errors
/// Secrets Manager's exception; or it is a write.
pub fn read(vault: &dyn Keyring, state: &State, scope: &Scope, request: &Request) -> Result<Response, AwsError> {
    check_id(request)?;
    let query = Query::new(state, scope);
    let value = |scope: &Scope, row: &SecretVersionRow| open_secret(vault, scope, row);
    match request {
        Request::GetSecretValue(r) => query.get_secret_value(r, &value).map(|a| Response::GetSecretValue(Box::new(a))),
        Request::DescribeSecret(r) => query.describe_secret(r).map(|a| Response::DescribeSecret(Box::new(a))),
        Request::ListSecrets(r) => query.list_secrets(r).map(|a| Response::ListSecrets(Box::new(a))),
        Request::ListSecretVersionIds(r) => {
            query.list_secret_version_ids(r).map(|a| Response::ListSecretVersionIds(Box::new(a)))
        }
        Request::GetResourcePolicy(r) => query.get_resource_policy(r).map(|a| Response::GetResourcePolicy(Box::new(a))),
        Request::ValidateResourcePolicy(r) => {
            query.validate_resource_policy(r).map(|a| Response::ValidateResourcePolicy(Box::new(a)))
        }
        write => Err(unexpected(write.operation())),
    }
}
