//! The keys of a bucket, page by page, with those that begin alike as one: S3's three operations for it.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use drydock_kit::AwsError;
use drydock_kit::table::rows::{set, text, typed};
use drydock_kit::table::template::seconds;
use drydock_kit::table::{Answered, Members, Records, Row};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::buckets::{Bucket, owner};
use super::objects::{Object, VERSION};

/// Keys of a page where nothing is said, and at most.
pub(super) const PAGE_MAX: usize = 1_000;
/// What is encoded in keys for those who ask for it, since XML can't hold every character.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.');

/// One page.
struct Page {
    objects: Vec<Value>,
    /// What all three answers have.
    members: Members,
    count: usize,
    /// Its last key or prefix, where more follow.
    last: Option<String>,
}

/// A key, or a part of one, as the request wants it.
pub(super) fn shown(given: &Members, key: &str) -> String {
    if given.contains_key("EncodingType") { utf8_percent_encode(key, ENCODED).to_string() } else { key.to_owned() }
}

/// A member of the request, as its answer repeats it.
pub(super) fn repeated(given: &Members, name: &str) -> Option<String> {
    Some(shown(given, given.get(name)?.as_str()?))
}

/// The keys that come after one.
fn page(records: &Records<'_>, given: &Members, after: &str, has_owner: bool) -> Result<Page, AwsError> {
    let bucket = Bucket::of(records, given)?;
    let size = given.get("MaxKeys").map_or(Some(PAGE_MAX), |_| typed(given, "MaxKeys"));
    let size = size.ok_or_else(|| records.invalid("max-keys can't be negative."))?.min(PAGE_MAX);
    let (prefix, delimiter) = (text(given, "Prefix"), text(given, "Delimiter"));
    let (mut objects, mut prefixes, mut last) = (Vec::new(), Vec::new(), None::<String>);
    // Each entry is sought by itself, so that a prefix costs the same however many keys it stands for.
    let mut from = format!("{after}\0").max(prefix.to_owned());
    let is_truncated = loop {
        let next = Object::onward(records, &bucket.row(""), &from).next();
        let Some((key, object)) = next.filter(|(key, _)| key.starts_with(prefix)) else { break false };
        let end = key[prefix.len()..].find(delimiter).filter(|_| !delimiter.is_empty());
        let common = end.map(|end| &key[..prefix.len() + end + delimiter.len()]);
        from = format!("{key}\0").max(common.map(|common| format!("{common}{}", char::MAX)).unwrap_or_default());
        if common.is_some_and(|common| common <= after || last.as_deref() == Some(common)) {
            continue;
        }
        if objects.len() + prefixes.len() == size {
            break size > 0;
        }
        last = Some(common.unwrap_or(&key).to_owned());
        match common {
            Some(common) => prefixes.push(json!({ "Prefix": shown(given, common) })),
            None => objects.push(json!({
                "Key": shown(given, &key), "LastModified": seconds(object.modified), "ETag": object.etag,
                "Size": object.size(), "Owner": has_owner.then(|| owner(records)), "VersionId": VERSION, "IsLatest": true,
                "StorageClass": object.properties.headers.get("StorageClass").unwrap_or(&json!("STANDARD")),
            })),
        }
    };
    let count = objects.len() + prefixes.len();
    let members = set(json!({
        "Name": bucket.name, "Prefix": shown(given, prefix), "Delimiter": repeated(given, "Delimiter"), "MaxKeys": size,
        "EncodingType": given.get("EncodingType"), "IsTruncated": is_truncated, "CommonPrefixes": prefixes,
    }));
    Ok(Page { objects, members, count, last: last.filter(|_| is_truncated) })
}

impl Page {
    /// With its objects under a member, and what else one operation says.
    fn answer(mut self, member: &str, more: Value) -> Members {
        self.members.insert(member.to_owned(), Value::Array(self.objects));
        self.members.extend(set(more));
        self.members
    }
}

pub(super) fn by_markers(records: &Records<'_>, given: &Members) -> Answered {
    let page = page(records, given, text(given, "Marker"), true)?;
    let next = page.last.as_deref().map(|last| shown(given, last));
    Ok(page.answer("Contents", json!({ "Marker": shown(given, text(given, "Marker")), "NextMarker": next })))
}

pub(super) fn by_tokens(records: &Records<'_>, given: &Members) -> Answered {
    let after =
        URL_SAFE_NO_PAD.decode(text(given, "ContinuationToken")).ok().and_then(|key| String::from_utf8(key).ok());
    let after = after.ok_or_else(|| records.invalid("The continuation token provided is incorrect"))?;
    let after = if after.is_empty() { text(given, "StartAfter") } else { &after };
    let page = page(records, given, after, typed(given, "FetchOwner") == Some(true))?;
    let more = json!({
        "KeyCount": page.count, "StartAfter": repeated(given, "StartAfter"), "ContinuationToken": given.get("ContinuationToken"),
        "NextContinuationToken": page.last.as_ref().map(|last| URL_SAFE_NO_PAD.encode(last)),
    });
    Ok(page.answer("Contents", more))
}

/// Each object has one.
pub(super) fn versions(records: &Records<'_>, given: &Members) -> Answered {
    let page = page(records, given, text(given, "KeyMarker"), true)?;
    let more = json!({
        "KeyMarker": shown(given, text(given, "KeyMarker")), "NextKeyMarker": page.last.as_deref().map(|last| shown(given, last)),
        "NextVersionIdMarker": page.last.as_ref().map(|_| VERSION),
    });
    Ok(page.answer("Versions", more))
}
