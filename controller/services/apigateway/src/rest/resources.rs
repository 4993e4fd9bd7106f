//! Where a resource can be in its API's tree, and UpdateResource, which moves it.

use drydock_kit::Origin::Aws;
use drydock_kit::resources;
use drydock_kit::table::rows::{items, set, text};
use drydock_kit::table::{Decided, Members, Records};
use drydock_kit::{AwsError, Query, Restriction, refused};
use serde_json::json;

use super::{RESOURCE, methods, patch_rules, view};
use crate::{backends, find, invalid, refuse_any, under};

/// Releases accepted a variable beside a greedy variable.
pub(crate) static SIBLINGS: Restriction = Restriction::new(&["apigateway:CreateResource"], |query, request| {
    check_variable(&view(query), &set(request.clone()))
});

fn is_variable(resource: &Members) -> bool {
    text(resource, "pathPart").starts_with('{')
}

fn siblings(records: &Records<'_>, resource: &Members) -> Vec<Members> {
    let all = under(records, RESOURCE, text(resource, "restApiId")).into_iter().map(|record| record.members);
    all.filter(|other| other.get("parentId") == resource.get("parentId") && other.get("id") != resource.get("id"))
        .collect()
}

/// Refuses a variable beside another variable.
pub(super) fn check_variable(records: &Records<'_>, resource: &Members) -> Result<(), AwsError> {
    if !is_variable(resource) {
        return Ok(());
    }
    let siblings = siblings(records, resource);
    let Some(rival) =
        siblings.iter().find(|other| is_variable(other) && other.get("pathPart") != resource.get("pathPart"))
    else {
        return Ok(());
    };
    let part = text(rival, "pathPart");
    Err(invalid(
        Aws,
        format!("A sibling ({part}) of this resource already has a variable path part -- only one is allowed"),
    ))
}

/// The path of a resource's parent, without a slash at its end.
fn parent_path(records: &Records<'_>, resource: &Members) -> Result<String, AwsError> {
    let key = json!({ "restApiId": text(resource, "restApiId"), "resourceId": text(resource, "parentId") });
    let parent = find(records, RESOURCE, key)?;
    let part = text(&parent, "pathPart");
    if part.ends_with("+}") {
        return Err(invalid(Aws, format!("Cannot create a child of a resource with a greedy path variable: {part}")));
    }
    Ok(text(&parent, "path").trim_end_matches('/').to_owned())
}

pub(super) fn screen_new(query: &Query<'_>, request: &Members) -> Result<(), AwsError> {
    parent_path(&view(query), request).map(drop)
}

/// Renames or moves a resource, together with the resources below it.
pub(super) fn update(records: &Records<'_>, request: &Members) -> Result<Decided, AwsError> {
    let kind = records.kind(RESOURCE);
    let mut resource = records.named(kind, request)?.1.members;
    let old_path = text(&resource, "path").to_owned();
    let patches = items(request, "patchOperations");
    if patches.is_empty() {
        return Ok((Vec::new(), methods::with_methods(records, resource)));
    }
    for patch in patches {
        let field = patch_rules::replaced_field(patch, "parentId pathPart")?;
        refuse_any(&[(old_path == "/", Aws, &format!("Root resource cannot update its {field}."))])?;
        resource.insert(field.to_owned(), resources::text(&patch["value"]).into());
    }
    let part = text(&resource, "pathPart");
    let new_path = format!("{}/{part}", parent_path(records, &resource)?);
    let old_prefix = format!("{old_path}/");
    refuse_any(&[
        (part.is_empty() || part.contains('/'), Aws, "A path part must be one segment."),
        (new_path.starts_with(&old_prefix), Aws, "Resources cannot be cyclical."),
    ])?;
    if siblings(records, &resource).iter().any(|other| text(other, "pathPart") == part) {
        return Err(refused(
            Aws,
            "ConflictException",
            format!("Another resource with the same parent already has this name: {part}"),
        ));
    }
    check_variable(records, &resource)?;
    backends::check_path(&new_path)?;
    let mut changes = Vec::new();
    for mut other in under(records, RESOURCE, text(request, "restApiId")) {
        let Some(rest) = text(&other.members, "path").strip_prefix(&old_prefix) else { continue };
        let path = format!("{new_path}/{rest}");
        backends::check_path(&path)?;
        other.members.insert("path".to_owned(), path.into());
        changes.push(records.put(kind, other.members)?);
    }
    resource.insert("path".to_owned(), new_path.into());
    changes.push(records.put(kind, resource.clone())?);
    Ok((changes, methods::with_methods(records, resource)))
}
