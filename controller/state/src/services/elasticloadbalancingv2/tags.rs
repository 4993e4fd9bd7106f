//! Tags of load balancers, listeners, rules and target groups.

use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_proto::elasticloadbalancingv2::{
    AddTagsInput, AddTagsOutput, DescribeTagsInput, DescribeTagsOutput, RemoveTagsInput, RemoveTagsOutput, Tag,
    TagDescription,
};

use super::listeners::listener;
use super::load_balancers::load_balancer;
use super::refusals::{invalid, missing, refused};
use super::rules::check_rule;
use super::target_groups::target_group;
use crate::apply::Apply;
use crate::document::Document;
use crate::query::Query;
use crate::tables::State;

/// Tags of a resource.
const TAGS_MAX: usize = 50;
/// Resources of a request.
const RESOURCES_MAX: usize = 20;
/// Characters of a key and of a value.
const KEY_CHARS_MAX: usize = 128;
const VALUE_CHARS_MAX: usize = 256;

/// Under the ARN of what has them.
impl Document for TagDescription {
    const KIND: &'static str = "elasticloadbalancing:tags";
}

/// Refuses what isn't there, each kind by its own exception.
fn check_there(state: &State, scope: &Scope, arn: &str) -> Result<(), AwsError> {
    match arn.rsplit(':').next().and_then(|path| path.split('/').next()) {
        Some("loadbalancer") => load_balancer(state, scope, arn).map(drop),
        Some("targetgroup") => target_group(state, scope, arn).map(drop),
        Some("listener") => listener(state, scope, arn).map(drop),
        Some("listener-rule") => check_rule(state, scope, arn),
        _ => Err(invalid(format!("'{arn}' is not a valid ARN"))),
    }
}

fn check_resources(state: &State, scope: &Scope, arns: &[String]) -> Result<(), AwsError> {
    if arns.is_empty() {
        return Err(missing("resourceArns"));
    }
    if arns.len() > RESOURCES_MAX {
        return Err(invalid(format!("The maximum number of resources that can be specified is '{RESOURCES_MAX}'")));
    }
    arns.iter().try_for_each(|arn| check_there(state, scope, arn))
}

fn tags_of(state: &State, scope: &Scope, arn: &str) -> Vec<Tag> {
    state.document::<TagDescription>(scope, arn).map(|found| found.tags).unwrap_or_default()
}

/// All that has tags in a region, with them.
pub(crate) fn all_tagged(state: &State, scope: &Scope) -> Vec<TagDescription> {
    state.documents(scope, "")
}

/// Tags with some more, which win.
///
/// # Errors
/// A key comes twice, is too long or is AWS's own; or there are too many.
pub(super) fn tagged(mut tags: Vec<Tag>, more: &[Tag]) -> Result<Vec<Tag>, AwsError> {
    for (at, tag) in more.iter().enumerate() {
        let (key, value) = (tag.key(), tag.value());
        if more[..at].iter().any(|other| other.key == tag.key) {
            return Err(refused(
                "DuplicateTagKeysException",
                format!("Tag key '{key}' has two values, but tag keys must have exactly one value"),
            ));
        }
        let is_one = (1..=KEY_CHARS_MAX).contains(&key.chars().count()) && value.chars().count() <= VALUE_CHARS_MAX;
        if !is_one || key.to_ascii_lowercase().starts_with("aws:") {
            return Err(invalid(format!("Tag key '{key}' or its value is not valid")));
        }
        let tag = Tag { key: tag.key.clone(), value: Some(value.to_owned()) };
        match tags.iter_mut().find(|known| known.key == tag.key) {
            Some(known) => *known = tag,
            None => tags.push(tag),
        }
    }
    if tags.len() > TAGS_MAX {
        return Err(refused(
            "TooManyTagsException",
            format!("The maximum number of tags '{TAGS_MAX}' has been reached"),
        ));
    }
    Ok(tags)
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
