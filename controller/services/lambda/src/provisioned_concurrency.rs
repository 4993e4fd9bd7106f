//! Provisioned concurrency. It is only stored: environments still start with the first invocation.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::{Apply, AwsError, Document, Query, Scope, State, refused, time_text};

use crate::account::{UNRESERVED_MIN, unreserved_concurrency};
use crate::configuration::check_range;
use crate::names::{LATEST, Name};
use crate::proto::lambda::{
    DeleteProvisionedConcurrencyConfigRequest, DeleteProvisionedConcurrencyConfigResponse,
    GetProvisionedConcurrencyConfigRequest, GetProvisionedConcurrencyConfigResponse,
    ListProvisionedConcurrencyConfigsRequest, ListProvisionedConcurrencyConfigsResponse,
    ProvisionedConcurrencyConfigListItem as Config, ProvisionedConcurrencyStatusEnum as Status,
    PutProvisionedConcurrencyConfigRequest, PutProvisionedConcurrencyConfigResponse,
};
use crate::wording::without_fields;
use crate::{conflict, invalid, versions};

/// Under NAME:QUALIFIER.
impl Document for Config {
    const KIND: &'static str = "lambda:provisioned-concurrency";
}

/// The name of an existing version or alias.
fn existing<'a>(state: &State, scope: &'a Scope, function: &'a str, qualifier: &'a str) -> Result<Name<'a>, AwsError> {
    let name = Name::parse(scope, function, Some(qualifier))?;
    if qualifier == LATEST {
        return Err(invalid(Aws, "The function resource provided must be an alias or a published version."));
    }
    name.version(state).map(|_| name)
}

fn configs_of(state: &State, name: Name<'_>) -> Vec<Config> {
    state.documents(name.scope, &name.with("").key())
}

/// A version has one configuration, either its own or that of an alias.
fn check_sharing(state: &State, name: Name<'_>) -> Result<(), AwsError> {
    let version = name.version(state)?.described(name).version;
    for config in configs_of(state, name) {
        let other = Name::parse(name.scope, config.function_arn(), None)?;
        if other.qualifier != name.qualifier && other.version(state)?.described(other).version == version {
            return Err(conflict(match name.alias(state) {
                Some(_) => {
                    "Alias can't be used for Provisioned Concurrency configuration on an already Provisioned version"
                }
                None => "Version is pointed by a Provisioned Concurrency alias",
            }));
        }
    }
    Ok(())
}

fn check_account(state: &State, name: Name<'_>, total: i32) -> Result<(), AwsError> {
    let unreserved = unreserved_concurrency(state, name.scope);
    if name.function(state)?.reserved_concurrency.is_some() || total <= unreserved - UNRESERVED_MIN {
        return Ok(());
    }
    let problem = match total > unreserved {
        true => format!("is greater than account's unreserved concurrency [{unreserved}]"),
        false => {
            format!("decreases account's UnreservedConcurrentExecution below its minimum value of [{UNRESERVED_MIN}]")
        }
    };
    Err(without_fields(invalid(Aws, format!("Specified ConcurrentExecutions for function {problem}."))))
}

pub(crate) fn put_provisioned_concurrency_config(
    apply: &mut Apply<'_>,
    request: &PutProvisionedConcurrencyConfigRequest,
) -> Result<PutProvisionedConcurrencyConfigResponse, AwsError> {
    let name = Name::parse(apply.scope, request.function_name(), Some(request.qualifier()))?;
    let count = request.provisioned_concurrent_executions();
    check_range("provisionedConcurrentExecutions", count, &(1..=i32::MAX))?;
    if name.version(apply.state)?.described(name).version() == LATEST {
        return Err(invalid(
            Aws,
            "Provisioned Concurrency Configs cannot be applied to unpublished function versions.",
        ));
    }
    let arn = name.arn();
    let others = configs_of(apply.state, name).into_iter().filter(|other| other.function_arn() != arn);
    let total =
        others.map(|other| other.requested_provisioned_concurrent_executions()).fold(count, i32::saturating_add);
    if name.function(apply.state)?.reserved_concurrency.is_some_and(|reserved| total.unsigned_abs() > reserved) {
        return Err(invalid(
            Aws,
            "Requested Provisioned Concurrency should not be greater than the reservedConcurrentExecution for function",
        ));
    }
    check_sharing(apply.state, name)?;
    check_account(apply.state, name, total)?;
    let config = Config {
        function_arn: Some(arn),
        requested_provisioned_concurrent_executions: Some(count),
        available_provisioned_concurrent_executions: Some(count),
        allocated_provisioned_concurrent_executions: Some(count),
        status: Some(Status::Ready.into()),
        status_reason: None,
        last_modified: Some(time_text(apply.now, "+0000")),
    };
    apply.put_document(name.scope, &name.key(), &config);
    // AWS responds before it has allocated anything.
    Ok(PutProvisionedConcurrencyConfigResponse {
        requested_provisioned_concurrent_executions: Some(count),
        available_provisioned_concurrent_executions: Some(0),
        allocated_provisioned_concurrent_executions: Some(0),
        status: Some(Status::InProgress.into()),
        status_reason: None,
        last_modified: config.last_modified,
    })
}

pub(crate) fn delete_provisioned_concurrency_config(
    apply: &mut Apply<'_>,
    request: &DeleteProvisionedConcurrencyConfigRequest,
) -> Result<DeleteProvisionedConcurrencyConfigResponse, AwsError> {
    let name = existing(apply.state, apply.scope, request.function_name(), request.qualifier())?;
    apply.remove_document::<Config>(name.scope, &name.key());
    Ok(DeleteProvisionedConcurrencyConfigResponse {})
}

pub(crate) fn get_provisioned_concurrency_config(
    query: &Query<'_>,
    request: &GetProvisionedConcurrencyConfigRequest,
) -> Result<GetProvisionedConcurrencyConfigResponse, AwsError> {
    let name = existing(query.state, query.scope, request.function_name(), request.qualifier())?;
    let config: Config = query.state.document(name.scope, &name.key()).ok_or_else(|| {
        refused(
            Origin::missing(&name.arn()),
            "ProvisionedConcurrencyConfigNotFoundException",
            "No Provisioned Concurrency Config found for this function",
        )
    })?;
    Ok(GetProvisionedConcurrencyConfigResponse {
        requested_provisioned_concurrent_executions: config.requested_provisioned_concurrent_executions,
        available_provisioned_concurrent_executions: config.available_provisioned_concurrent_executions,
        allocated_provisioned_concurrent_executions: config.allocated_provisioned_concurrent_executions,
        status: config.status,
        status_reason: config.status_reason,
        last_modified: config.last_modified,
    })
}

pub(crate) fn list_provisioned_concurrency_configs(
    query: &Query<'_>,
    request: &ListProvisionedConcurrencyConfigsRequest,
) -> Result<ListProvisionedConcurrencyConfigsResponse, AwsError> {
    let name = Name::unqualified(query.scope, request.function_name())?;
    name.function(query.state)?;
    let position = (request.marker.as_deref(), request.max_items);
    let (provisioned_concurrency_configs, next_marker) =
        versions::page(configs_of(query.state, name), &name.key(), position, |config| {
            config.function_arn().to_owned()
        })?;
    Ok(ListProvisionedConcurrencyConfigsResponse { provisioned_concurrency_configs, next_marker })
}
