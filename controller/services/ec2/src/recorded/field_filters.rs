//! The rare filters whose names spell the path of a field, as `metadata-options.http-tokens` does.

use drydock_kit::AwsError;
use drydock_kit::resources::text;
use drydock_kit::table::Members;
use serde_json::Value;

use super::{Listing, Resource};
use crate::filters::{check_limits, is_rare, matcher};
use crate::proto::ec2::Filter;

/// Applies such filters, and returns the others. A filter whose field no resource has may mean another field, and is returned too.
pub(super) fn apply(
    resources: &mut Vec<Resource>,
    listing: &Listing,
    filters: Vec<Filter>,
) -> Result<Vec<Filter>, AwsError> {
    check_limits(&filters)?;
    let is_path = |filter: &Filter| {
        let name = filter.name();
        let is_declared = listing.fields.iter().any(|(names, _)| names.contains(&name));
        let has_field = |resource: &Resource| !values(&resource.members, name).is_empty();
        // Times are stored as numbers, but filtered as texts.
        !is_declared
            && is_rare(name)
            && !name.ends_with("-time")
            && (resources.is_empty() || resources.iter().any(has_field))
    };
    let (paths, others): (Vec<Filter>, Vec<Filter>) = filters.into_iter().partition(is_path);
    for filter in &paths {
        let matches = matcher(filter);
        resources.retain(|resource| matches(&values(&resource.members, filter.name())));
    }
    Ok(others)
}

/// A filter names a list in the singular.
fn values(fields: &Members, path: &str) -> Vec<String> {
    let (first, rest) = path.split_once('.').unwrap_or((path, ""));
    let singular = first.replace('-', "");
    let plural = format!("{singular}s");
    let mut found = Vec::new();
    for (_, field) in
        fields.iter().filter(|(name, _)| name.eq_ignore_ascii_case(&singular) || name.eq_ignore_ascii_case(&plural))
    {
        for item in field.as_array().map_or(std::slice::from_ref(field), Vec::as_slice) {
            match item {
                Value::Object(inner) => found.extend(values(inner, rest)),
                scalar if rest.is_empty() => found.push(text(scalar)),
                _ => {}
            }
        }
    }
    found
}
