//! The sorted lists of projects and report groups.

use drydock_kit::table::rows::{set, text};
use drydock_kit::table::{Answered, Members, Record, Records};
use serde_json::{Value, json};

/// Items of a page.
const PAGE_MAX: usize = 100;

/// The value that `sortBy` names, followed by the name. A page's token is the position of its first item.
fn position(record: &Record, sort_by: &str) -> String {
    let time = match sort_by {
        "CREATED_TIME" => record.members.get("created"),
        "LAST_MODIFIED_TIME" => record.members.get("lastModified"),
        _ => None,
    };
    format!("{:020.3} {}", time.and_then(Value::as_f64).unwrap_or(0.0), text(&record.members, "name"))
}

/// A page in the response's field `list`, with the field `shown` of each resource.
pub(crate) fn sorted(records: &Records<'_>, given: &Members, kind: &str, list: &str, shown: &str) -> Answered {
    let resources = records.all(records.kind(kind));
    let mut items: Vec<(String, &str)> = resources
        .iter()
        .map(|record| (position(record, text(given, "sortBy")), text(&record.members, shown)))
        .collect();
    items.sort();
    let start = text(given, "nextToken");
    if text(given, "sortOrder") == "DESCENDING" {
        items.reverse();
        items.retain(|(position, _)| start.is_empty() || position.as_str() <= start);
    } else {
        items.retain(|(position, _)| position.as_str() >= start);
    }
    let requested = given.get("maxResults").and_then(Value::as_u64).and_then(|size| usize::try_from(size).ok());
    let size = requested.unwrap_or(PAGE_MAX).clamp(1, PAGE_MAX);
    let page: Vec<&str> = items.iter().take(size).map(|(_, item)| *item).collect();
    Ok(set(json!({ list: page, "nextToken": items.get(size).map(|(position, _)| position) })))
}
