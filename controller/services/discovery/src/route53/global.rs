//! Route 53 is global, but each resource is stored in the region of the request that created it. These functions find it from any region.

use drydock_kit::Origin::Gap;
use drydock_kit::table::rows::{set, text};
use drydock_kit::table::{Answered, Change, Decided, Does, Members, Operation, Records, changes, make, reads};
use drydock_kit::{AwsError, SCHEMA_KEPT_DATA};
use serde_json::json;

use crate::last;

/// Resources of a page.
const PAGE_MAX: usize = 100;

/// The request's region, followed by the account's other regions. Entries before schema 7 see only their own.
pub(super) fn regions<'a>(records: &Records<'a>) -> Vec<Records<'a>> {
    let mut regions = vec![*records];
    for scope in records.state.scopes().filter(|_| records.state.schema() >= SCHEMA_KEPT_DATA) {
        if scope.account == records.scope.account && scope.region != records.scope.region {
            regions.push(Records { scope, ..*records });
        }
    }
    regions
}

/// The region of the resource that a request names, or of that resource's zone.
pub(super) fn home<'a>(records: &Records<'a>, kind: &str, given: &Members) -> Records<'a> {
    let kinds = [Some(kind), records.kind(kind).of];
    let has_it =
        |region: &Records<'_>| kinds.iter().flatten().any(|name| region.named(region.kind(name), given).is_ok());
    regions(records).into_iter().find(has_it).unwrap_or(*records)
}

pub(super) fn find(records: &Records<'_>, kind: &str, given: &Members) -> Answered {
    Ok(home(records, kind, given).named(records.kind(kind), given)?.1.members)
}

pub(super) fn all(records: &Records<'_>, kind: &str) -> Vec<Members> {
    regions(records).iter().flat_map(|region| region.all(region.kind(kind))).map(|record| record.members).collect()
}

pub(super) fn read(
    records: &Records<'_>,
    given: &Members,
    does: Does,
    kind: &'static str,
    response: &'static str,
) -> Answered {
    reads::answer(&home(records, kind, given), &Operation::new("", does, kind, response), given)
}

pub(super) fn write(
    records: &Records<'_>,
    given: &Members,
    does: Does,
    kind: &'static str,
    response: &'static str,
) -> Result<Decided, AwsError> {
    let home = home(records, kind, given);
    let (changes, response) = changes::decide(home, &Operation::new("", does, kind, response), given)?;
    Ok((in_region(&home, changes), response))
}

/// Changes the fields of the resource that a request names, and keeps its tags.
pub(super) fn edit(
    records: &Records<'_>,
    given: &Members,
    kind: &str,
    response: &str,
    change: impl FnOnce(&mut Members) -> Result<(), AwsError>,
) -> Result<Decided, AwsError> {
    let home = home(records, kind, given);
    let kind = records.kind(kind);
    let (name, mut record) = home.named(kind, given)?;
    change(&mut record.members)?;
    let row = record.row(kind);
    if row.json.len() > changes::RESOURCE_BYTES_MAX {
        return Err(records
            .invalid(Gap, format!("A {} can have at most {} bytes here.", kind.name, changes::RESOURCE_BYTES_MAX)));
    }
    Ok((in_region(&home, vec![Change::Put(name, row)]), records.filling(&[given, &record.members]).members(response)))
}

fn in_region(home: &Records<'_>, changes: Vec<Change>) -> Vec<Change> {
    let scope = home.scope.clone();
    vec![Change::Other(Box::new(move |apply| make(apply, &scope, changes)))]
}

pub(super) fn page_size(given: &Members) -> usize {
    let requested = ["MaxItems", "MaxResults"].iter().find_map(|field| text(given, field).parse().ok());
    requested.unwrap_or(PAGE_MAX).clamp(1, PAGE_MAX)
}

/// A page of resources in the field `list`. `next_field` is `NextMarker` or `NextToken`.
pub(super) fn page(mut resources: Vec<Members>, given: &Members, list: &str, next_field: &str) -> Members {
    let id = |resource: &Members| last(text(resource, "Id"));
    let marker = text(given, "Marker").max(text(given, "NextToken"));
    let size = page_size(given);
    resources.retain(|resource| id(resource).as_str() >= marker);
    resources.sort_by_cached_key(id);
    let next = resources.get(size).map(id);
    resources.truncate(size);
    set(json!({
        list: resources, "IsTruncated": next.is_some(), "MaxItems": size.to_string(), next_field: next,
    }))
}
