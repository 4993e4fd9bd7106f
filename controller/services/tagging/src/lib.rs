//! The Resource Groups Tagging API: what has which tags, of all services here. Tags are written by the services' own operations.

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

mod authorization;
pub mod changes;

use std::collections::BTreeSet;

use changes::{tag_resources, untag_resources};
use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::pages::{self, Token};
use drydock_kit::{Api, AwsError, Protocol, Query, Registry, Rpc, SCHEMA_KEPT_DATA, Service, Tagged, operations};
use drydock_model::error::ExceptionName;
use proto::resourcegroupstaggingapi;

use crate::proto::resourcegroupstaggingapi::{
    GetResourcesInput, GetResourcesOutput, GetTagKeysInput, GetTagKeysOutput, GetTagValuesInput, GetTagValuesOutput,
    ResourceTagMapping, Tag, TagFilter,
};

const OPERATIONS: &[Rpc] = proto::resourcegroupstaggingapi_operations!(operations!);

/// The Resource Groups Tagging API.
pub static SERVICE: Service = Service {
    apis: &[Api {
        title: "the Resource Groups Tagging API",
        package: "resourcegroupstaggingapi",
        protocols: &[Protocol::Cbor, Protocol::Json11],
        signing: "tagging",
        target: "ResourceGroupsTaggingAPI_20170126.",
        bounds: &[("key", 1, 128), ("paginationToken", 0, 2_048), ("resourceARNList", 1, 100), ("tagFilters", 0, 50)],
        invalid: ExceptionName::InvalidParameter,
        unsupported: ExceptionName::InvalidParameter,
        fault: "InternalServiceException",
    }],
    operations: &[OPERATIONS],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_KEPT_DATA)
};

/// Resources of a page.
const RESOURCES_MAX: usize = 100;
/// Keys or values of a page.
const TAGS_MAX: usize = 500;

/// The region's resources that have tags.
fn all(query: &Query<'_>) -> Vec<Tagged> {
    Registry::of(query.state)
        .taggable()
        .flat_map(|taggable| taggable.list(query))
        .filter(|one| !one.tags.is_empty())
        .collect()
}

/// Whether a resource has a tag that a filter wants: any value where it names none.
fn fits(resource: &Tagged, filter: &TagFilter) -> bool {
    let has = |(key, value): &(String, String)| {
        key == filter.key() && (filter.values.is_empty() || filter.values.iter().any(|wanted| wanted == value))
    };
    resource.tags.iter().any(has)
}

/// Whether a resource is of a type, which has the form `SERVICE`, `SERVICE:TYPE` or `SERVICE:TYPE/SUBTYPE`.
fn is_of(resource: &Tagged, wanted: &str) -> bool {
    resource.kind.strip_prefix(wanted).is_some_and(|rest| rest.is_empty() || rest.starts_with([':', '/']))
}

fn get_resources(query: &Query<'_>, request: &GetResourcesInput) -> Result<GetResourcesOutput, AwsError> {
    let refused = |text: &str| Err(AwsError::new(Aws, ExceptionName::InvalidParameter, text));
    if request.include_compliance_details() || request.exclude_compliant_resources() {
        return Err(AwsError::new(
            Gap,
            ExceptionName::InvalidParameter,
            "Drydock has no tag policies: leave compliance out.",
        ));
    }
    if request.tag_filters.iter().any(|filter| filter.key().is_empty()) {
        return refused("TagFilters: a Key is missing.");
    }
    let (types, filters) = (&request.resource_type_filters, &request.tag_filters);
    let named = &request.resource_arn_list;
    let is_filtered = !types.is_empty() || !filters.is_empty() || request.resources_per_page.is_some();
    if !named.is_empty() && is_filtered {
        return refused("ResourceARNList can't be given with filters or with a size of pages.");
    }
    let list = format!("GetResources {types:?} {filters:?} {named:?}");
    let size = pages::size(request.resources_per_page, RESOURCES_MAX)?;
    let found = all(query).into_iter().filter(|one| {
        (named.is_empty() || named.contains(&one.arn))
            && (types.is_empty() || types.iter().any(|wanted| is_of(one, wanted)))
            && filters.iter().all(|filter| fits(one, filter))
    });
    let (found, token) =
        pages::page(found, Token::Sealed(&list), request.pagination_token.as_deref(), size, |one| one.arn.clone())?;
    let mapping = |one: Tagged| ResourceTagMapping {
        resource_arn: Some(one.arn),
        tags: one.tags.into_iter().map(|(key, value)| Tag { key: Some(key), value: Some(value) }).collect(),
        ..ResourceTagMapping::default()
    };
    Ok(GetResourcesOutput {
        resource_tag_mapping_list: found.into_iter().map(mapping).collect(),
        // Always there: clients go on until it is empty.
        pagination_token: Some(token.unwrap_or_default()),
    })
}

/// A page of texts, each once, in order.
fn page(list: &str, token: Option<&str>, all: BTreeSet<String>) -> Result<(Vec<String>, Option<String>), AwsError> {
    let (found, token) = pages::page(all, Token::Sealed(list), token, TAGS_MAX, String::clone)?;
    Ok((found, Some(token.unwrap_or_default())))
}

fn get_tag_keys(query: &Query<'_>, request: &GetTagKeysInput) -> Result<GetTagKeysOutput, AwsError> {
    let keys = all(query).into_iter().flat_map(|one| one.tags).map(|(key, _)| key).collect();
    let (tag_keys, pagination_token) = page("GetTagKeys", request.pagination_token.as_deref(), keys)?;
    Ok(GetTagKeysOutput { pagination_token, tag_keys })
}

fn get_tag_values(query: &Query<'_>, request: &GetTagValuesInput) -> Result<GetTagValuesOutput, AwsError> {
    let wanted = request.key();
    let tags = all(query).into_iter().flat_map(|one| one.tags);
    let values = tags.filter(|(key, _)| key == wanted).map(|(_, value)| value).collect();
    let list = format!("GetTagValues {wanted}");
    let (tag_values, pagination_token) = page(&list, request.pagination_token.as_deref(), values)?;
    Ok(GetTagValuesOutput { pagination_token, tag_values })
}
