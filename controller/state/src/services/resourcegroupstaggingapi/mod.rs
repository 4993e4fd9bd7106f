//! The Resource Groups Tagging API: what has which tags, of all services here. Tags are written by the services' own operations.

mod resources;

use std::collections::BTreeSet;

use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::pagination::Page;
use drydock_proto::resourcegroupstaggingapi::{
    GetResourcesInput, GetResourcesOutput, GetTagKeysInput, GetTagKeysOutput, GetTagValuesInput, GetTagValuesOutput,
    ResourceTagMapping, Tag, TagFilter,
};
use resources::{Tagged, all};

use crate::query::Query;

drydock_proto::resourcegroupstaggingapi_operations! { answers! }

/// Resources of a page.
const RESOURCES_MAX: usize = 100;
/// Keys or values of a page.
const TAGS_MAX: usize = 500;

/// Whether a resource has a tag that a filter wants: any value where it names none.
fn fits(resource: &Tagged, filter: &TagFilter) -> bool {
    let has = |(key, value): &(String, String)| {
        key == filter.key() && (filter.values.is_empty() || filter.values.iter().any(|wanted| wanted == value))
    };
    resource.tags.iter().any(has)
}

/// Whether a resource is of a type: `ecs`, or `ecs:service`.
fn is_of(resource: &Tagged, wanted: &str) -> bool {
    resource.kind == wanted || resource.kind.split(':').next() == Some(wanted)
}

fn get_resources(query: &Query<'_>, request: &GetResourcesInput) -> Result<GetResourcesOutput, AwsError> {
    let refused = |text: &str| Err(AwsError::new(ExceptionName::InvalidParameter, text));
    if request.include_compliance_details() || request.exclude_compliant_resources() {
        return refused("Drydock has no tag policies: leave compliance out.");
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
    let page =
        Page::new(list, request.pagination_token.as_deref(), request.resources_per_page, RESOURCES_MAX, RESOURCES_MAX)?;
    let found = all(query).into_iter().filter(|one| {
        page.after.as_ref().is_none_or(|after| one.arn > *after)
            && (named.is_empty() || named.contains(&one.arn))
            && (types.is_empty() || types.iter().any(|wanted| is_of(one, wanted)))
            && filters.iter().all(|filter| fits(one, filter))
    });
    let (found, token) = page.cut(found, |one| one.arn.clone());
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
fn page(list: String, token: Option<&str>, all: BTreeSet<String>) -> Result<(Vec<String>, Option<String>), AwsError> {
    let page = Page::new(list, token, None, TAGS_MAX, TAGS_MAX)?;
    let behind = all.into_iter().filter(|text| page.after.as_ref().is_none_or(|after| text > after));
    let (found, token) = page.cut(behind, String::clone);
    Ok((found, Some(token.unwrap_or_default())))
}

fn get_tag_keys(query: &Query<'_>, request: &GetTagKeysInput) -> Result<GetTagKeysOutput, AwsError> {
    let keys = all(query).into_iter().flat_map(|one| one.tags).map(|(key, _)| key).collect();
    let (tag_keys, pagination_token) = page("GetTagKeys".to_owned(), request.pagination_token.as_deref(), keys)?;
    Ok(GetTagKeysOutput { pagination_token, tag_keys })
}

fn get_tag_values(query: &Query<'_>, request: &GetTagValuesInput) -> Result<GetTagValuesOutput, AwsError> {
    let wanted = request.key();
    let tags = all(query).into_iter().flat_map(|one| one.tags);
    let values = tags.filter(|(key, _)| key == wanted).map(|(_, value)| value).collect();
    let list = format!("GetTagValues {wanted}");
    let (tag_values, pagination_token) = page(list, request.pagination_token.as_deref(), values)?;
    Ok(GetTagValuesOutput { pagination_token, tag_values })
}
