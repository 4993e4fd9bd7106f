//! The tags of buckets and objects: S3's rules for them, and S3 Control's operations, which add and remove single tags of a bucket.

use std::collections::BTreeSet;

use drydock_kit::table::rows::{items, set, text};
use drydock_kit::table::template::at;
use drydock_kit::table::{Decided, Members, Records};
use drydock_kit::tags::{self, Problem};
use drydock_kit::{AwsError, refused};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use super::buckets::Bucket;
use super::settings::TAGGING;

/// AWS's quotas: the tags of a bucket, and the characters of a key and of a value.
const BUCKET_TAGS_MAX: usize = 50;

/// The tags in a request's header `x-amz-tagging`, which has the form of a query.
pub(super) fn of_header(given: &Members) -> Vec<Value> {
    let decoded = |text: &str| percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned();
    let pairs = text(given, "Tagging").split('&').filter(|pair| !pair.is_empty());
    let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.map(|(key, value)| json!({ "Key": decoded(key), "Value": decoded(value) })).collect()
}

/// The tags in a request's body, wherever its operation has them.
fn of_body(given: &Members) -> &[Value] {
    let places = ["Tagging.TagSet", "CreateBucketConfiguration.Tags", "Tags"];
    places.into_iter().find_map(|path| at(given, path)?.as_array()).map_or(&[], Vec::as_slice)
}

fn check(tags: &[Value]) -> Result<(), AwsError> {
    let mut keys = BTreeSet::new();
    for tag in tags {
        let [key, value] = ["Key", "Value"].map(|name| tag[name].as_str().unwrap_or_default());
        let why = match tags::problem(key, value) {
            Some(Problem::EmptyKey | Problem::LongKey) => "The TagKey you have provided is invalid",
            Some(Problem::LongValue) => "The TagValue you have provided is invalid",
            _ if !keys.insert(key) => "Cannot provide multiple Tags with the same key",
            _ => continue,
        };
        return Err(refused("InvalidTag", why));
    }
    Ok(())
}

fn check_count(tags: &[Value]) -> Result<(), AwsError> {
    if tags.len() > BUCKET_TAGS_MAX {
        return Err(refused("InvalidTag", format!("Bucket tag count cannot be greater than {BUCKET_TAGS_MAX}")));
    }
    Ok(())
}

/// Checks the tags that a request gives an object.
pub(super) fn check_of_object(_: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    check(&of_header(given)).and_then(|()| check(of_body(given)))
}

/// Checks the tags that a request gives a bucket.
pub(super) fn check_of_bucket(_: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    check_count(of_body(given)).and_then(|()| check(of_body(given)))
}

/// Adds or replaces the `Tags` of a request, removes its `TagKeys`, and keeps the bucket's other tags.
pub(super) fn change_of_bucket(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let named = set(json!({ "Bucket": Bucket::of(records, given)?.name }));
    let known = TAGGING.get(records, &named).unwrap_or_default();
    let (added, removed) = (items(given, "Tags"), items(given, "TagKeys"));
    let stays = |tag: &&Value| !removed.contains(&tag["Key"]) && added.iter().all(|new| new["Key"] != tag["Key"]);
    let tags: Vec<Value> = items(&known, "TagSet").iter().filter(stays).chain(added).cloned().collect();
    if tags.is_empty() {
        return TAGGING.delete(records, &named);
    }
    if !added.is_empty() {
        check_count(&tags)?;
    }
    TAGGING.put(records, &set(json!({ "Bucket": named["Bucket"], "Tagging": { "TagSet": tags } })))
}
