//! Tags of load balancers, listeners, rules and target groups.

use drydock_kit::Origin::Aws;
use drydock_kit::tags::{self, Problem, TAGS_MAX};
use drydock_kit::{Apply, AwsError, Query, SCHEMA_KEPT_DATA, Scope, State, Tagged, refused};
use drydock_proto::elasticloadbalancingv2::{
    AddTagsInput, AddTagsOutput, DescribeTagsInput, DescribeTagsOutput, RemoveTagsInput, RemoveTagsOutput, Tag,
    TagDescription,
};
use drydock_state::balancing::arns::is_of;

use crate::listeners::listener;
use crate::load_balancers::{load_balancer, some_not_found};
use crate::refusals::{invalid, missing, reworded};
use crate::rules::check_rule;
use crate::target_groups::target_group;
use crate::trust_stores::trust_store;

/// Resources of a request.
const RESOURCES_MAX: usize = 20;

/// Refuses what isn't there, each kind by its own exception.
fn check_there(state: &State, scope: &Scope, arn: &str) -> Result<(), AwsError> {
    match arn.rsplit(':').next().and_then(|path| path.split('/').next()) {
        Some("loadbalancer") => match load_balancer(state, scope, arn) {
            Err(earlier) if is_of(arn, "loadbalancer") => Err(reworded(state.schema(), earlier, some_not_found(arn))),
            found => found.map(drop),
        },
        Some("targetgroup") => target_group(state, scope, arn).map(drop),
        Some("listener") => listener(state, scope, arn).map(drop),
        Some("listener-rule") => check_rule(state, scope, arn),
        Some("truststore") if state.schema() >= SCHEMA_KEPT_DATA => trust_store(state, scope, arn).map(drop),
        _ => Err(invalid(Aws, format!("'{arn}' is not a valid ARN"))),
    }
}

fn check_resources(state: &State, scope: &Scope, arns: &[String]) -> Result<(), AwsError> {
    if arns.is_empty() {
        return Err(missing("resourceArns"));
    }
    if arns.len() > RESOURCES_MAX {
        return Err(invalid(
            Aws,
            format!("The maximum number of resources that can be specified is '{RESOURCES_MAX}'"),
        ));
    }
    arns.iter().try_for_each(|arn| check_there(state, scope, arn))
}

pub(super) fn tags_of(state: &State, scope: &Scope, arn: &str) -> Vec<Tag> {
    state.document::<TagDescription>(scope, arn).map(|found| found.tags).unwrap_or_default()
}

pub(crate) fn all_tagged(query: &Query<'_>) -> Vec<Tagged> {
    let tagged = |found: TagDescription| {
        let path = found.resource_arn().rsplit(':').next().unwrap_or_default();
        // A filter can also name the type of a load balancer, as in `loadbalancer/app`.
        let parts = if path.starts_with("loadbalancer/") { 2 } else { 1 };
        let noun = path.split('/').take(parts).collect::<Vec<_>>().join("/");
        let tags = found.tags.iter().map(|tag| (tag.key(), tag.value()));
        Tagged::new(found.resource_arn().to_owned(), &format!("elasticloadbalancing:{noun}"), tags)
    };
    query.state.documents(query.scope, "").into_iter().map(tagged).collect()
}

/// Tags with some more, which win.
///
/// # Errors
/// A key comes twice, is too long or is AWS's own; or there are too many.
pub(super) fn tagged(tags: Vec<Tag>, more: &[Tag]) -> Result<Vec<Tag>, AwsError> {
    let more: Vec<Tag> =
        more.iter().map(|tag| Tag { key: tag.key.clone(), value: Some(tag.value().to_owned()) }).collect();
    tags::merge(
        tags,
        &more,
        |tag| (tag.key(), tag.value()),
        |problem, key| {
            Some(match problem {
                Problem::Duplicate => {
                    let text = format!("Tag key '{key}' has two values, but tag keys must have exactly one value");
                    refused(Aws, "DuplicateTagKeysException", text)
                }
                Problem::TooMany => refused(
                    Aws,
                    "TooManyTagsException",
                    format!("The maximum number of tags '{TAGS_MAX}' has been reached"),
                ),
                _ => invalid(Aws, format!("Tag key '{key}' or its value is not valid")),
            })
        },
    )
}

/// Keeps the tags of something, in place of those that it had.
pub(super) fn keep_tags(apply: &mut Apply<'_>, arn: &str, tags: Vec<Tag>) {
    if tags.is_empty() {
        forget_tags(apply, arn);
    } else {
        apply.put_document(apply.scope, arn, &TagDescription { resource_arn: Some(arn.to_owned()), tags });
    }
}

pub(super) fn forget_tags(apply: &mut Apply<'_>, arn: &str) {
    apply.remove_document::<TagDescription>(apply.scope, arn);
}

pub(super) fn add_tags(apply: &mut Apply<'_>, request: &AddTagsInput) -> Result<AddTagsOutput, AwsError> {
    check_resources(apply.state, apply.scope, &request.resource_arns)?;
    let all = request.resource_arns.iter().map(|arn| {
        let tags = tagged(tags_of(apply.state, apply.scope, arn), &request.tags)?;
        Ok((arn, tags))
    });
    for (arn, tags) in all.collect::<Result<Vec<_>, AwsError>>()? {
        keep_tags(apply, arn, tags);
    }
    Ok(AddTagsOutput::default())
}

pub(super) fn remove_tags(apply: &mut Apply<'_>, request: &RemoveTagsInput) -> Result<RemoveTagsOutput, AwsError> {
    check_resources(apply.state, apply.scope, &request.resource_arns)?;
    for arn in &request.resource_arns {
        let mut tags = tags_of(apply.state, apply.scope, arn);
        tags.retain(|tag| !request.tag_keys.iter().any(|key| key == tag.key()));
        keep_tags(apply, arn, tags);
    }
    Ok(RemoveTagsOutput::default())
}

pub(super) fn describe_tags(query: &Query<'_>, request: &DescribeTagsInput) -> Result<DescribeTagsOutput, AwsError> {
    let (state, scope) = (query.state, query.scope);
    check_resources(state, scope, &request.resource_arns)?;
    let of = |arn: &String| TagDescription { resource_arn: Some(arn.clone()), tags: tags_of(state, scope, arn) };
    Ok(DescribeTagsOutput { tag_descriptions: request.resource_arns.iter().map(of).collect() })
}
