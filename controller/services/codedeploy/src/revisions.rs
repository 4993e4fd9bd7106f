//! An application's revisions. A deployment registers its revision, so they are derived from the deployments that are kept.

use std::collections::BTreeMap;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::pages::{self, Token};
use drydock_kit::{AwsError, Query, millis, refused};
use sha2::{Digest as _, Sha256};

use crate::applications::application;
use crate::proto::codedeploy::{
    ApplicationRevisionSortBy, BatchGetApplicationRevisionsInput, BatchGetApplicationRevisionsOutput, DeploymentInfo,
    DeploymentStatus, GenericRevisionInfo, GetApplicationRevisionInput, GetApplicationRevisionOutput,
    ListApplicationRevisionsInput, ListApplicationRevisionsOutput, ListStateFilterAction, RevisionInfo,
    RevisionLocation, SortOrder,
};
use crate::proto::state::CodeDeployment;

/// Revisions of one request, and of a page. Each can have an AppSpec of 100 KiB.
const REVISIONS_MAX: usize = 25;

struct Revision {
    location: RevisionLocation,
    info: GenericRevisionInfo,
}

/// A digest that tells revisions apart. An AppSpec is found by its text or by its SHA-256.
fn identity(location: &RevisionLocation) -> String {
    let digest = |text: &str| hex::encode(Sha256::digest(text));
    if let Some(object) = &location.s3_location {
        return digest(&[object.bucket(), object.key(), object.version(), object.e_tag()].join("\n"));
    }
    let (content, sha256) = match (&location.app_spec_content, &location.string) {
        (Some(inline), _) => (inline.content(), inline.sha256()),
        (None, Some(inline)) => (inline.content(), inline.sha256()),
        (None, None) => ("", ""),
    };
    if sha256.is_empty() { digest(content) } else { sha256.to_ascii_lowercase() }
}

/// The revisions of an application, by their identities.
fn revisions_of(query: &Query<'_>, name: Option<&str>) -> Result<BTreeMap<String, Revision>, AwsError> {
    let owner = application(query.state, query.scope, name)?.info;
    let is_own = |row: &CodeDeployment| owner.as_ref().is_some_and(|owner| row.application == owner.application_id());
    let rows = query.state.documents_from::<CodeDeployment>(query.scope, "", "").map(|(_, row)| row);
    let mut deployments: Vec<DeploymentInfo> = rows.filter(is_own).filter_map(|row| row.info).collect();
    deployments.sort_by_key(|deployment| deployment.create_time.as_ref().map(millis));
    let mut revisions = BTreeMap::new();
    let mut targets = BTreeMap::new();
    for deployment in &deployments {
        let Some(location) = &deployment.revision else { continue };
        let revision = revisions.entry(identity(location)).or_insert_with(|| Revision {
            location: location.clone(),
            info: GenericRevisionInfo {
                description: Some(format!(
                    "Application revision registered by Deployment ID: {}",
                    deployment.deployment_id()
                )),
                first_used_time: deployment.create_time,
                register_time: deployment.create_time,
                ..GenericRevisionInfo::default()
            },
        });
        revision.info.last_used_time = deployment.create_time;
        if deployment.status() == DeploymentStatus::Succeeded {
            targets.insert(deployment.deployment_group_name(), identity(location));
        }
    }
    for (group, target) in targets {
        revisions.entry(target).and_modify(|revision| revision.info.deployment_groups.push(group.to_owned()));
    }
    Ok(revisions)
}

fn revision_required() -> AwsError {
    refused(Aws, "RevisionRequiredException", "Revision is missing")
}

pub(super) fn get_application_revision(
    query: &Query<'_>,
    request: &GetApplicationRevisionInput,
) -> Result<GetApplicationRevisionOutput, AwsError> {
    let mut revisions = revisions_of(query, request.application_name.as_deref())?;
    let wanted = request.revision.as_ref().ok_or_else(revision_required)?;
    let revision = revisions.remove(&identity(wanted)).ok_or_else(|| {
        refused(
            Origin::missing(&identity(wanted)),
            "RevisionDoesNotExistException",
            "No application revision found for revision.",
        )
    })?;
    Ok(GetApplicationRevisionOutput {
        application_name: request.application_name.clone(),
        revision: Some(revision.location),
        revision_info: Some(revision.info),
    })
}

pub(super) fn batch_get_application_revisions(
    query: &Query<'_>,
    request: &BatchGetApplicationRevisionsInput,
) -> Result<BatchGetApplicationRevisionsOutput, AwsError> {
    let mut known = revisions_of(query, request.application_name.as_deref())?;
    if request.revisions.is_empty() {
        return Err(revision_required());
    }
    if request.revisions.len() > REVISIONS_MAX {
        return Err(refused(
            Aws,
            "BatchLimitExceededException",
            format!("A request can have at most {REVISIONS_MAX} revisions"),
        ));
    }
    let found = request.revisions.iter().filter_map(|wanted| known.remove(&identity(wanted)));
    let revisions = found
        .map(|revision| RevisionInfo {
            revision_location: Some(revision.location),
            generic_revision_info: Some(revision.info),
        })
        .collect();
    Ok(BatchGetApplicationRevisionsOutput {
        application_name: request.application_name.clone(),
        error_message: None,
        revisions,
    })
}

fn is_listed(revision: &Revision, request: &ListApplicationRevisionsInput) -> bool {
    let object = revision.location.s3_location.as_ref();
    let is_in_bucket = request.s3_bucket().is_empty()
        || object.is_some_and(|object| {
            object.bucket() == request.s3_bucket() && object.key().starts_with(request.s3_key_prefix())
        });
    let is_target = !revision.info.deployment_groups.is_empty();
    match request.deployed() {
        ListStateFilterAction::Include => is_in_bucket && is_target,
        ListStateFilterAction::Exclude => is_in_bucket && !is_target,
        ListStateFilterAction::Ignore | ListStateFilterAction::Unspecified => is_in_bucket,
    }
}

pub(super) fn list_application_revisions(
    query: &Query<'_>,
    request: &ListApplicationRevisionsInput,
) -> Result<ListApplicationRevisionsOutput, AwsError> {
    let mut revisions = revisions_of(query, request.application_name.as_deref())?;
    if request.s3_bucket().is_empty() && !request.s3_key_prefix().is_empty() {
        return Err(refused(Aws, "BucketNameFilterRequiredException", "A key prefix can only be given with a bucket"));
    }
    revisions.retain(|_, revision| is_listed(revision, request));
    let position = |(identity, revision): &(String, Revision)| {
        let time = match request.sort_by() {
            ApplicationRevisionSortBy::LastUsedTime => revision.info.last_used_time,
            _ => revision.info.register_time,
        };
        let at = time.as_ref().map_or(0, millis);
        let rank = if request.sort_order() == SortOrder::Descending { u64::MAX - at } else { at };
        format!("{rank:020} {identity}")
    };
    let token = request.next_token.as_deref();
    let (page, next_token) =
        pages::page(revisions, Token::Sealed("ListApplicationRevisions"), token, REVISIONS_MAX, position)
            .map_err(|_| refused(Aws, "InvalidNextTokenException", "The next token is not valid"))?;
    Ok(ListApplicationRevisionsOutput {
        revisions: page.into_iter().map(|(_, revision)| revision.location).collect(),
        next_token,
    })
}
