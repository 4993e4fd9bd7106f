//! Tags of applications and deployment groups.

use drydock_model::arn::{Scope, partition};
use drydock_model::error::AwsError;
use drydock_proto::codedeploy::{
    ListTagsForResourceInput, ListTagsForResourceOutput, Tag, TagResourceInput, TagResourceOutput, UntagResourceInput,
    UntagResourceOutput,
};
use drydock_proto::state::{CodeDeployApplication, CodeDeployGroup};

use super::names::arn;
use super::refusals::{no_application, no_group, refused};
use crate::apply::Apply;
use crate::query::Query;
use crate::tables::State;

const TAGS_MAX: usize = 50;
/// Characters of a key and of a value.
const KEY_CHARS_MAX: usize = 128;
const VALUE_CHARS_MAX: usize = 256;

/// Tags with some more, which win.
///
/// # Errors
/// One is too long or AWS's own, or there are too many.
pub(super) fn tagged(mut tags: Vec<Tag>, more: &[Tag]) -> Result<Vec<Tag>, AwsError> {
    let refused = |text: String| Err(refused("InvalidTagsToAddException", text));
    for tag in more {
        let key = tag.key();
        let is_one =
            (1..=KEY_CHARS_MAX).contains(&key.chars().count()) && tag.value().chars().count() <= VALUE_CHARS_MAX;
        if !is_one || key.to_ascii_lowercase().starts_with("aws:") {
            return refused(format!("The tag '{key}' is not valid."));
        }
        match tags.iter_mut().find(|known| known.key == tag.key) {
            Some(known) => known.clone_from(tag),
            None => tags.push(tag.clone()),
        }
    }
    if tags.len() > TAGS_MAX {
        return refused(format!("The maximum number of tags for a resource is {TAGS_MAX}."));
    }
    Ok(tags)
}

/// What has tags.
enum Resource {
    Application(Box<CodeDeployApplication>),
    Group(Box<CodeDeployGroup>),
}

/// What an ARN names, with the name of its document.
fn resource(state: &State, scope: &Scope, given: Option<&str>) -> Result<(String, Resource), AwsError> {
    let given = given.unwrap_or_default();
    if given.is_empty() {
        return Err(refused("ResourceArnRequiredException", "Resource ARN is missing"));
    }
    let parts: Vec<&str> = given.splitn(7, ':').collect();
    let ["arn", part, "codedeploy", region, account, kind, name] = parts.as_slice() else {
        return Err(refused("InvalidArnException", format!("Invalid ARN: {given}")));
    };
    let is_here = *part == partition(region) && (*region, *account) == (scope.region.as_str(), scope.account.as_str());
    let found = match *kind {
        "application" => {
            let found = state.document(scope, name).filter(|_| is_here);
            Resource::Application(Box::new(found.ok_or_else(|| no_application(name))?))
        }
        "deploymentgroup" => {
            let found = state.document(scope, name).filter(|_| is_here);
            Resource::Group(Box::new(found.ok_or_else(|| no_group(name.rsplit('/').next().unwrap_or_default()))?))
        }
        _ => {
            let text = format!("The ARN: {given} is not supported by CodeDeploy");
            return Err(refused("ArnNotSupportedException", text));
        }
    };
    Ok(((*name).to_owned(), found))
}

impl Resource {
    const fn tags(&mut self) -> &mut Vec<Tag> {
        match self {
            Self::Application(row) => &mut row.tags,
            Self::Group(row) => &mut row.tags,
        }
    }

    fn put(&self, apply: &mut Apply<'_>, name: &str) {
        match self {
            Self::Application(row) => apply.put_document(apply.scope, name, &**row),
            Self::Group(row) => apply.put_document(apply.scope, name, &**row),
        }
    }
}

fn missing() -> AwsError {
    refused("TagRequiredException", "A tag was not specified")
}

pub(super) fn tag_resource(apply: &mut Apply<'_>, request: &TagResourceInput) -> Result<TagResourceOutput, AwsError> {
    let (name, mut found) = resource(apply.state, apply.scope, request.resource_arn.as_deref())?;
    if request.tags.is_empty() {
        return Err(missing());
    }
    let tags = tagged(std::mem::take(found.tags()), &request.tags)?;
    *found.tags() = tags;
    found.put(apply, &name);
    Ok(TagResourceOutput::default())
}

pub(super) fn untag_resource(
    apply: &mut Apply<'_>,
    request: &UntagResourceInput,
) -> Result<UntagResourceOutput, AwsError> {
    let (name, mut found) = resource(apply.state, apply.scope, request.resource_arn.as_deref())?;
    if request.tag_keys.is_empty() {
        return Err(missing());
    }
    found.tags().retain(|tag| !request.tag_keys.iter().any(|key| key == tag.key()));
    found.put(apply, &name);
    Ok(UntagResourceOutput::default())
}

/// There are never more than fit into one answer.
pub(super) fn list_tags_for_resource(
    query: &Query<'_>,
    request: &ListTagsForResourceInput,
) -> Result<ListTagsForResourceOutput, AwsError> {
    if request.next_token.as_deref().is_some_and(|token| !token.is_empty()) {
        return Err(refused("InvalidNextTokenException", "The next token is not valid"));
    }
    let (_, mut found) = resource(query.state, query.scope, request.resource_arn.as_deref())?;
    Ok(ListTagsForResourceOutput { tags: std::mem::take(found.tags()), next_token: None })
}

/// All of a region: ARN, kind and tags.
pub(crate) fn all_tagged(state: &State, scope: &Scope) -> Vec<(String, &'static str, Vec<Tag>)> {
    let applications = state.documents::<CodeDeployApplication>(scope, "").into_iter().map(|row| {
        let name = row.info.unwrap_or_default().application_name.unwrap_or_default();
        (arn(scope, &format!("application:{name}")), "application", row.tags)
    });
    let groups = state.documents::<CodeDeployGroup>(scope, "").into_iter().map(|row| {
        let info = row.info.unwrap_or_default();
        let path = format!("deploymentgroup:{}/{}", info.application_name(), info.deployment_group_name());
        (arn(scope, &path), "deploymentgroup", row.tags)
    });
    applications.chain(groups).collect()
}
