//! Task definitions: how a request names one, and the operations other than registration.

use drydock_proto::ecs::{
    DeleteTaskDefinitionsRequest, DeregisterTaskDefinitionRequest, DescribeTaskDefinitionRequest,
    ListTaskDefinitionFamiliesRequest, ListTaskDefinitionsRequest,
};

use super::{listed, page, required, well_formed};
use crate::arn::Scope;
use crate::error::Origin::Aws;
use crate::error::{AwsError, ExceptionName};
use crate::names;
use crate::pagination::{Page, invalid_token};

/// Task definitions that DeleteTaskDefinitions takes.
pub const DELETE_MAX: usize = 10;
/// Page of both lists where none is asked for.
pub const LIST_DEFAULT: usize = 100;

/// A task definition as requests name it: `FAMILY`, `FAMILY:REVISION`, or an ARN of either.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reference {
    /// Region and account, of an ARN.
    pub scope: Option<Scope>,
    /// Its family.
    pub family: String,
    /// Its revision; the latest ACTIVE one where there is none.
    pub revision: Option<u32>,
}

/// Reads a reference.
///
/// # Errors
/// `ClientException` for what can't name a task definition.
pub fn reference(text: &str) -> Result<Reference, AwsError> {
    let (scope, name) = match text.strip_prefix("arn:") {
        None => (None, text),
        Some(rest) => {
            let invalid = || AwsError::client(Aws, format!("Invalid task definition ARN '{text}'."));
            let parts: Vec<&str> = rest.splitn(5, ':').collect();
            let [_, "ecs", region, account, path] = parts[..] else { return Err(invalid()) };
            let name = path.strip_prefix("task-definition/").ok_or_else(invalid)?;
            (Some(Scope { region: region.to_owned(), account: account.to_owned() }), name)
        }
    };
    let (family, revision) = name.split_once(':').map_or((name, None), |(family, revision)| (family, Some(revision)));
    // An empty one has another exception here than where a task definition is registered.
    let exception = if family.is_empty() { ExceptionName::InvalidParameter } else { ExceptionName::Client };
    names::check(exception, "Family", family)?;
    let number = |text: &str| {
        let number = text.bytes().all(|digit| digit.is_ascii_digit()).then(|| text.parse().ok()).flatten();
        let number = number.filter(|number| *number > 0);
        number.ok_or_else(|| AwsError::client(Aws, format!("Invalid revision number. Number: {text}")))
    };
    Ok(Reference { scope, family: family.to_owned(), revision: revision.map(number).transpose()? })
}

/// A reference that must name a revision.
fn with_revision(text: &str) -> Result<Reference, AwsError> {
    let missing = || AwsError::invalid_parameter(Aws, "Revision is missing");
    // Before anything is said of the family.
    if !text.starts_with("arn:") && !text.contains(':') {
        return Err(missing());
    }
    let found = reference(text)?;
    if found.revision.is_none() { Err(missing()) } else { Ok(found) }
}

/// DescribeTaskDefinition. Returns which.
///
/// # Errors
/// `InvalidParameterException` where none is named, `ClientException`.
pub fn describe_task_definition(request: &DescribeTaskDefinitionRequest) -> Result<Reference, AwsError> {
    well_formed(request)?;
    reference(required("taskDefinition", &request.task_definition)?)
}

/// DeregisterTaskDefinition. Returns which: always with a revision.
///
/// # Errors
/// `InvalidParameterException` without a revision, `ClientException`.
pub fn deregister_task_definition(request: &DeregisterTaskDefinitionRequest) -> Result<Reference, AwsError> {
    with_revision(required("taskDefinition", &request.task_definition)?)
}

/// DeleteTaskDefinitions. Which of them can't be deleted is told one by one, in the answer's failures.
///
/// # Errors
/// `InvalidParameterException`.
pub fn delete_task_definitions(request: &DeleteTaskDefinitionsRequest) -> Result<(), AwsError> {
    match request.task_definitions.len() {
        0 => Err(AwsError::invalid_parameter(Aws, "size of TaskDefinition references list must be greater than 0")),
        1..=DELETE_MAX => Ok(()),
        _ => {
            let text = format!("Size of TaskDefinition references list cannot exceed {DELETE_MAX}");
            Err(AwsError::invalid_parameter(Aws, text))
        }
    }?;
    listed("taskDefinitions", &request.task_definitions, 1, DELETE_MAX)
}

/// ListTaskDefinitions.
///
/// # Errors
/// `InvalidParameterException`.
pub fn list_task_definitions(request: &ListTaskDefinitionsRequest) -> Result<Page, AwsError> {
    let mut filters = request.clone();
    let asked = (filters.next_token.take(), filters.max_results.take());
    page("ListTaskDefinitions", &filters, asked, LIST_DEFAULT).map_err(|error| wrong_token(&request.next_token, error))
}

/// ListTaskDefinitionFamilies.
///
/// # Errors
/// `InvalidParameterException`.
pub fn list_task_definition_families(request: &ListTaskDefinitionFamiliesRequest) -> Result<Page, AwsError> {
    let mut filters = request.clone();
    let asked = (filters.next_token.take(), filters.max_results.take());
    page("ListTaskDefinitionFamilies", &filters, asked, LIST_DEFAULT)
        .map_err(|error| wrong_token(&request.next_token, error))
}

/// ECS refuses a token of these lists by another exception than one of the others.
fn wrong_token(token: &Option<String>, error: AwsError) -> AwsError {
    let of_token = invalid_token(token.as_deref().unwrap_or_default());
    if error == of_token { AwsError::client(Aws, "Invalid nextToken.") } else { error }
}
