//! Systems Manager's parameter store between the edge and the state: values are sealed on their way into the log, and opened
//! on their way out. Pure functions but for the key.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::keyring::{Keyring, open_parameter, open_secret, seal_parameter};
use drydock_model::arn::Scope;
use drydock_model::error::Origin::{self, Aws};
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::requests::parameters as requests;
use drydock_proto::secretsmanager::GetSecretValueRequest;
use drydock_proto::ssm::{self, ParameterType};
use drydock_state::command::{ParameterChange, PutParameter};
use drydock_state::query::Query;
use drydock_state::row::ParameterRow;
use drydock_state::{Command, Outcome, State};

use super::{data_types, unexpected};
use crate::ssm::{Request, Response};

/// What a write can be refused for without a look at the state.
///
/// # Errors
/// Systems Manager's exception.
pub(crate) fn check(request: &Request) -> Result<(), AwsError> {
    match request {
        Request::PutParameter(request) => {
            requests::put_parameter(request)?;
            requests::check_value(request)
        }
        Request::DeleteParameters(request) => requests::names(&request.names),
        Request::AddTagsToResource(request) => requests::check_tags(&request.tags),
        _ => Ok(()),
    }
}

/// The command of a write.
///
/// # Errors
/// There is no key; or it is a read.
pub(crate) fn command(
    vault: &dyn Keyring,
    state: &State,
    scope: &Scope,
    request: Request,
    seed: u128,
) -> Result<Command, AwsError> {
    Ok(Command::Parameter(match request {
        Request::PutParameter(mut request) => {
            if let Some(stored) = state.find_parameter(scope, request.name()) {
                request.name = Some(stored.key.name.to_string());
            }
            give_data_type(state, scope, &mut request)?;
            let value = request.value.take().unwrap_or_default();
            let value = seal_parameter(vault, scope, request.name(), seed, &value)?;
            ParameterChange::Put(Box::new(PutParameter { request: *request, value }))
        }
        Request::DeleteParameter(request) => ParameterChange::Delete(*request),
        Request::DeleteParameters(request) => ParameterChange::DeleteAll(*request),
        Request::AddTagsToResource(request) => ParameterChange::Tag(*request),
        Request::RemoveTagsFromResource(request) => ParameterChange::Untag(*request),
        read => return Err(unexpected(read.operation())),
    }))
}

/// A new version has the data type of the one before unless its request names another; its value must be of that type.
fn give_data_type(state: &State, scope: &Scope, request: &mut ssm::PutParameterRequest) -> Result<(), AwsError> {
    let known = state.parameter(scope, request.name.as_deref().unwrap_or_default()).map(|row| &row.document);
    let before = known.and_then(|known| known.data_type.as_deref());
    let is_given = request.data_type.as_deref().is_some_and(|data_type| !data_type.is_empty());
    let data_type = if is_given { requests::data_type(request) } else { before.unwrap_or(requests::TEXT) }.to_owned();
    if before.is_some_and(|before| before != data_type && [before, &data_type].contains(&requests::IMAGE)) {
        let text = format!("The data type of a parameter can't be changed to or from {}.", requests::IMAGE);
        return Err(AwsError::validation(Aws, text));
    }
    let of = request.r#type.map(|_| request.r#type()).or_else(|| known.map(|known| known.r#type()));
    data_types::check(&data_type, of.unwrap_or_default(), request.value.as_deref().unwrap_or_default())?;
    // Plain text needs no word, and had none before there were others.
    request.data_type = Some(data_type).filter(|data_type| data_type != requests::TEXT);
    Ok(())
}

/// The answer to a write.
///
/// # Errors
/// The outcome isn't that of the request: a defect of ours.
pub(crate) fn written(request: &Request, outcome: Outcome) -> Result<Response, AwsError> {
    Ok(match (request, outcome) {
        (Request::PutParameter(_), Outcome::ParameterPut(result)) => Response::PutParameter(Box::new(result)),
        (Request::DeleteParameters(_), Outcome::ParametersDeleted(result)) => {
            Response::DeleteParameters(Box::new(result))
        }
        (Request::DeleteParameter(_), Outcome::Done) => Response::DeleteParameter(Box::default()),
        (Request::AddTagsToResource(_), Outcome::Done) => Response::AddTagsToResource(Box::default()),
        (Request::RemoveTagsFromResource(_), Outcome::Done) => Response::RemoveTagsFromResource(Box::default()),
        (request, _) => return Err(unexpected(request.operation())),
    })
}

/// The answer to a read.
///
/// # Errors
/// Systems Manager's exception; or it is a write.
pub fn read(vault: &dyn Keyring, state: &State, scope: &Scope, request: &Request) -> Result<Response, AwsError> {
    let query = Query::new(state, scope);
    let value = |row: &ParameterRow, decrypt: bool| {
        let secure = row.document.r#type() == ParameterType::SecureString;
        // What wasn't asked for in the clear is given as it rests, as AWS does.
        if secure && !decrypt { Ok(STANDARD.encode(row.value.as_bytes())) } else { open_parameter(vault, scope, row) }
    };
    match request {
        Request::GetParameter(request) => {
            let result = match referenced_secret(vault, &query, request.name(), request.with_decryption())? {
                None => query.get_parameter(request, &value)?,
                parameter => ssm::GetParameterResult { parameter },
            };
            Ok(Response::GetParameter(Box::new(result)))
        }
        Request::GetParameters(request) => {
            let mut result = query.get_parameters(request, &value)?;
            for name in std::mem::take(&mut result.invalid_parameters) {
                match referenced_secret(vault, &query, &name, request.with_decryption()) {
                    Ok(Some(parameter)) => result.parameters.push(parameter),
                    Err(error) if error.name != ExceptionName::ParameterNotFound => return Err(error),
                    _ => result.invalid_parameters.push(name),
                }
            }
            Ok(Response::GetParameters(Box::new(result)))
        }
        Request::GetParametersByPath(r) => {
            query.get_parameters_by_path(r, &value).map(|a| Response::GetParametersByPath(Box::new(a)))
        }
        Request::GetParameterHistory(r) => {
            query.get_parameter_history(r, &value).map(|a| Response::GetParameterHistory(Box::new(a)))
        }
        Request::DescribeParameters(r) => {
            query.describe_parameters(r).map(|a| Response::DescribeParameters(Box::new(a)))
        }
        Request::ListTagsForResource(r) => {
            query.list_tags_of_parameter(r).map(|a| Response::ListTagsForResource(Box::new(a)))
        }
        write => Err(unexpected(write.operation())),
    }
}

/// A secret in the form of a parameter. `None` if the name doesn't refer to Secrets Manager.
fn referenced_secret(
    vault: &dyn Keyring,
    query: &Query<'_>,
    name: &str,
    decrypts: bool,
) -> Result<Option<ssm::Parameter>, AwsError> {
    let Some((secret_id, selector)) = requests::secret_reference(name) else { return Ok(None) };
    if !decrypts {
        return Err(AwsError::validation(
            Aws,
            "WithDecryption flag must be True for retrieving a Secret Manager secret.",
        ));
    }
    let is_version_id = query.secret_version(secret_id, selector, None).is_ok();
    let request = GetSecretValueRequest {
        secret_id: Some(secret_id.to_owned()),
        version_id: selector.filter(|_| is_version_id).map(str::to_owned),
        version_stage: selector.filter(|_| !is_version_id).map(str::to_owned),
    };
    let secret = match query.get_secret_value(&request, &|scope, row| open_secret(vault, scope, row)) {
        Err(error) if matches!(error.name, ExceptionName::ResourceNotFound | ExceptionName::InvalidRequest) => {
            let path = name.trim_start_matches('/');
            let text = format!(
                "An error occurred (ParameterNotFound) when referencing Secrets Manager: Secret {path} not found."
            );
            // The AWS port drops this exception's text unless the text is a field too.
            return Err(
                AwsError::new(Origin::missing(&path), ExceptionName::ParameterNotFound, &text).with("message", text)
            );
        }
        result => result?,
    };
    let source = serde_json::json!({
        "ARN": secret.arn, "name": secret.name, "versionId": secret.version_id, "secretString": secret.secret_string,
        "versionStages": secret.version_stages, "createdDate": secret.created_date.map(|date| date.to_string()),
    });
    Ok(Some(ssm::Parameter {
        name: Some(format!("/aws/reference/secretsmanager/{secret_id}")),
        r#type: Some(ParameterType::SecureString.into()),
        value: secret.secret_string,
        version: Some(0),
        selector: selector.map(|selector| format!(":{selector}")),
        source_result: Some(source.to_string()),
        last_modified_date: secret.created_date,
        arn: secret.arn,
        ..ssm::Parameter::default()
    }))
}
