//! The settings that all versions of a function share: tags and reserved concurrency.

use std::collections::BTreeMap;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::tags::{self, Problem, TAGS_MAX};
use drydock_kit::{Apply, AwsError, Query, SCHEMA_KEPT_DATA};
use drydock_state::Fail;

use crate::names::Name;
use crate::proto::lambda::{
    Concurrency, DeleteFunctionConcurrencyRequest, DeleteFunctionConcurrencyResponse, GetFunctionConcurrencyRequest,
    GetFunctionConcurrencyResponse, ListTagsRequest, ListTagsResponse, PutFunctionConcurrencyRequest,
    TagResourceRequest, TagResourceResponse, UntagResourceRequest, UntagResourceResponse,
};
use crate::proto::state::LambdaFunction;
use crate::signing::{SIGNING_ARN_MARK, signing_config};
use crate::wording::without_fields;
use crate::{invalid, mappings, pool, transitions, violation};

/// An account has 1,000 concurrent executions, of which AWS keeps 100 unreserved.
const RESERVED_MAX: u32 = 900;

pub(crate) fn check_tags(all: &BTreeMap<String, String>) -> Result<(), AwsError> {
    if all.len() > TAGS_MAX {
        return Err(invalid(Aws, "Number of tags exceeds resource tag limit."));
    }
    // Stacks add tags that start with `aws:`.
    let is_wrong = |(key, value): &(&String, &String)| {
        tags::problem(key, value).is_some_and(|problem| problem != Problem::Reserved)
    };
    let constraint = "have a key of 1 to 128 characters, and a value of at most 256";
    all.iter().find(is_wrong).map_or(Ok(()), |(key, _)| Err(violation(Aws, "tags", key, constraint)))
}

/// Changes the function with a name, unless `change` refuses.
pub(crate) fn update(
    apply: &mut Apply<'_>,
    name: &str,
    change: impl FnOnce(&mut LambdaFunction) -> Result<(), AwsError>,
) -> Result<LambdaFunction, AwsError> {
    let mut function = Name::unqualified(apply.scope, name)?.function(apply.state)?;
    change(&mut function)?;
    apply.put_document(apply.scope, &function.name, &function);
    Ok(function)
}

/// Changes the tags of a function, an event source mapping or a code signing configuration.
fn retag(apply: &mut Apply<'_>, arn: &str, change: impl FnOnce(&mut BTreeMap<String, String>)) -> Result<(), AwsError> {
    if arn.contains(SIGNING_ARN_MARK) && apply.schema >= SCHEMA_KEPT_DATA {
        let mut config = signing_config(apply.state, apply.scope, arn)?;
        change(&mut config.tags);
        return check_tags(&config.tags).map(|()| apply.put_document(apply.scope, arn, &config));
    }
    let Some(uuid) = mappings::uuid_in(arn) else {
        let changed = update(apply, arn, |function| {
            change(&mut function.tags);
            check_tags(&function.tags)
        });
        transitions::renew_revision(apply, Name::unqualified(apply.scope, &changed?.name)?);
        return Ok(());
    };
    let mut mapping = mappings::find(apply.state, apply.scope, uuid)?;
    change(&mut mapping.tags);
    check_tags(&mapping.tags).map(|()| apply.put_document(apply.scope, uuid, &mapping))
}

pub(crate) fn tag_resource(
    apply: &mut Apply<'_>,
    request: &TagResourceRequest,
) -> Result<TagResourceResponse, AwsError> {
    retag(apply, request.resource(), |tags| tags.extend(request.tags.clone()))?;
    Ok(TagResourceResponse {})
}

pub(crate) fn untag_resource(
    apply: &mut Apply<'_>,
    request: &UntagResourceRequest,
) -> Result<UntagResourceResponse, AwsError> {
    retag(apply, request.resource(), |tags| tags.retain(|key, _| !request.tag_keys.contains(key)))?;
    Ok(UntagResourceResponse {})
}

pub(crate) fn list_tags(query: &Query<'_>, request: &ListTagsRequest) -> Result<ListTagsResponse, AwsError> {
    let tags = match mappings::uuid_in(request.resource()) {
        Some(uuid) => mappings::find(query.state, query.scope, uuid)?.tags,
        None if request.resource().contains(SIGNING_ARN_MARK) => {
            signing_config(query.state, query.scope, request.resource())?.tags
        }
        None => Name::unqualified(query.scope, request.resource())?.function(query.state)?.tags,
    };
    Ok(ListTagsResponse { tags })
}

fn reserve(apply: &mut Apply<'_>, name: &str, reserved: Option<u32>) -> Result<(), Fail> {
    let function = update(apply, name, |function| {
        function.reserved_concurrency = reserved;
        Ok(())
    })?;
    pool::stop_surplus(apply, &function)
}

pub(crate) fn put_function_concurrency(
    apply: &mut Apply<'_>,
    request: &PutFunctionConcurrencyRequest,
) -> Result<Concurrency, Fail> {
    let given = request.reserved_concurrent_executions;
    let reserved = given.and_then(|count| u32::try_from(count).ok());
    let reserved = reserved.ok_or_else(|| {
        violation(Aws, "reservedConcurrentExecutions", given.unwrap_or(-1), "have value greater than or equal to 0")
    })?;
    if reserved > RESERVED_MAX {
        let message = "Specified ReservedConcurrentExecutions for function decreases account's UnreservedConcurrentExecution below its \
                       minimum value of [100].";
        return Err(without_fields(invalid(Origin::Quota, message)).into());
    }
    reserve(apply, request.function_name(), Some(reserved))?;
    Ok(Concurrency { reserved_concurrent_executions: given })
}

pub(crate) fn delete_function_concurrency(
    apply: &mut Apply<'_>,
    request: &DeleteFunctionConcurrencyRequest,
) -> Result<DeleteFunctionConcurrencyResponse, Fail> {
    reserve(apply, request.function_name(), None).map(|()| DeleteFunctionConcurrencyResponse {})
}

pub(crate) fn get_function_concurrency(
    query: &Query<'_>,
    request: &GetFunctionConcurrencyRequest,
) -> Result<GetFunctionConcurrencyResponse, AwsError> {
    let reserved = Name::unqualified(query.scope, request.function_name())?.function(query.state)?.reserved_concurrency;
    Ok(GetFunctionConcurrencyResponse {
        reserved_concurrent_executions: reserved.and_then(|count| count.try_into().ok()),
    })
}
