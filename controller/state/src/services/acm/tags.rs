//! Tags of certificates.

use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_proto::acm::{
    AddTagsToCertificateRequest, AddTagsToCertificateResponse, ListTagsForCertificateRequest,
    ListTagsForCertificateResponse, RemoveTagsFromCertificateRequest, RemoveTagsFromCertificateResponse, Tag,
};
use drydock_proto::state::CertificateRow;

use super::refusals::{constraint, refused};
use super::rows::named;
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
    for tag in more {
        let key = tag.key();
        let is_one =
            (1..=KEY_CHARS_MAX).contains(&key.chars().count()) && tag.value().chars().count() <= VALUE_CHARS_MAX;
        if !is_one || key.to_ascii_lowercase().starts_with("aws:") {
            return Err(refused("InvalidTagException", format!("The tag '{key}' is not valid.")));
        }
        match tags.iter_mut().find(|known| known.key == tag.key) {
            Some(known) => *known = tag.clone(),
            None => tags.push(tag.clone()),
        }
    }
    if tags.len() > TAGS_MAX {
        return Err(refused("TooManyTagsException", format!("A certificate can have at most {TAGS_MAX} tags.")));
    }
    Ok(tags)
}

fn given(tags: &[Tag]) -> Result<&[Tag], AwsError> {
    let wish = "have length greater than or equal to 1";
    if tags.is_empty() { Err(constraint(Some("[]"), "tags", wish)) } else { Ok(tags) }
}

pub(super) fn add_tags_to_certificate(
    apply: &mut Apply<'_>,
    request: &AddTagsToCertificateRequest,
) -> Result<AddTagsToCertificateResponse, AwsError> {
    let row = named(apply.state, apply.scope, request.certificate_arn.as_deref())?;
    let tags = tagged(row.tags.clone(), given(&request.tags)?)?;
    apply.put_document(apply.scope, &row.arn.clone(), &CertificateRow { tags, ..row });
    Ok(AddTagsToCertificateResponse::default())
}

pub(super) fn remove_tags_from_certificate(
    apply: &mut Apply<'_>,
    request: &RemoveTagsFromCertificateRequest,
) -> Result<RemoveTagsFromCertificateResponse, AwsError> {
    let mut row = named(apply.state, apply.scope, request.certificate_arn.as_deref())?;
    let gone = given(&request.tags)?;
    // One without a value means whatever value there is.
    let is_gone =
        |tag: &Tag| gone.iter().any(|one| one.key == tag.key && (one.value.is_none() || one.value == tag.value));
    row.tags.retain(|tag| !is_gone(tag));
    apply.put_document(apply.scope, &row.arn.clone(), &row);
    Ok(RemoveTagsFromCertificateResponse::default())
}

pub(super) fn list_tags_for_certificate(
    query: &Query<'_>,
    request: &ListTagsForCertificateRequest,
) -> Result<ListTagsForCertificateResponse, AwsError> {
    let row = named(query.state, query.scope, request.certificate_arn.as_deref())?;
    Ok(ListTagsForCertificateResponse { tags: row.tags })
}

/// All certificates of a region that have tags: ARN and tags.
pub(crate) fn all_tagged(state: &State, scope: &Scope) -> Vec<(String, Vec<Tag>)> {
    let all: Vec<CertificateRow> = state.documents(scope, "");
    all.into_iter().map(|row| (row.arn, row.tags)).collect()
}
