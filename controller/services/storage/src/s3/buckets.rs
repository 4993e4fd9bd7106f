//! S3's buckets. They are of no region: controllers ask for all in their own, and say which one a new bucket is to name.

use drydock_kit::table::rows::{set, text, typed};
use drydock_kit::table::template::{at, seconds};
use drydock_kit::table::{Answered, Decided, Members, Records, Row};
use drydock_kit::{AwsError, Millis, refused};
use drydock_model::ids;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::settings::{self, Configuration};
use super::uploads::{Part, Upload};

/// Buckets there can be.
const BUCKETS_MAX: usize = 1_000;
/// The region whose buckets name none.
const FIRST_REGION: &str = "us-east-1";

/// Under its name.
#[derive(Serialize, Deserialize)]
pub(super) struct Bucket {
    pub(super) name: String,
    region: String,
    created: Millis,
    /// How many it has.
    pub(super) objects: u64,
}

impl Row for Bucket {
    const PREFIX: &'static str = "s3/bucket/";
}

impl Bucket {
    /// The one that a request names.
    pub(super) fn of(records: &Records<'_>, given: &Members) -> Result<Self, AwsError> {
        let found = Self::get(records, text(given, "Bucket"));
        found.ok_or_else(|| refused("NoSuchBucket", "The specified bucket does not exist"))
    }

    /// The name of one of its rows.
    pub(super) fn row(&self, name: &str) -> String {
        format!("{}/{name}", self.name)
    }
}

/// Whose everything is: an account's canonical id has 64 digits.
pub(super) fn owner(records: &Records<'_>) -> Value {
    let account = records.scope.account.parse().unwrap_or_default();
    json!({ "ID": ids::hex32(account, 0) + &ids::hex32(account, 1), "DisplayName": records.scope.account })
}

fn is_name(name: &str) -> bool {
    let is_label = |label: &str| {
        let is_fine = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        !label.is_empty() && label.bytes().all(is_fine) && !label.starts_with('-') && !label.ends_with('-')
    };
    (3..=63).contains(&name.len()) && name.split('.').all(is_label) && name.parse::<std::net::Ipv4Addr>().is_err()
}

pub(super) fn create(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let name = text(given, "Bucket");
    if !is_name(name) {
        return Err(refused("InvalidBucketName", "The specified bucket is not valid."));
    }
    let constraint = at(given, "CreateBucketConfiguration.LocationConstraint").and_then(Value::as_str);
    let region = constraint.or_else(|| given.get("Region")?.as_str()).unwrap_or(&records.scope.region);
    let answer = set(json!({ "Location": format!("/{name}") }));
    match Bucket::get(records, name) {
        // As on AWS, where that region is older than the refusal.
        Some(known) if known.region == FIRST_REGION && region == FIRST_REGION => return Ok((Vec::new(), answer)),
        Some(_) => {
            let text = "Your previous request to create the named bucket succeeded and you already own it.";
            return Err(refused("BucketAlreadyOwnedByYou", text));
        }
        None if Bucket::count(records, "") >= BUCKETS_MAX => {
            return Err(refused("TooManyBuckets", format!("There can be at most {BUCKETS_MAX} buckets here.")));
        }
        None => {}
    }
    let bucket = Bucket { name: name.to_owned(), region: region.to_owned(), created: records.now, objects: 0 };
    let mut changes = settings::of_new(records, &bucket, given)?;
    changes.push(bucket.put(name));
    Ok((changes, answer))
}

pub(super) fn delete(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let bucket = Bucket::of(records, given)?;
    if bucket.objects > 0 {
        return Err(refused("BucketNotEmpty", "The bucket you tried to delete is not empty"));
    }
    let mut changes = vec![Bucket::remove(&bucket.name)];
    changes.extend(Configuration::remove_under(records, &bucket.row("")));
    changes.extend(Upload::remove_under(records, &bucket.row("")));
    changes.extend(Part::remove_under(records, &bucket.row("")));
    Ok((changes, Members::new()))
}

pub(super) fn head(records: &Records<'_>, given: &Members) -> Answered {
    Ok(set(json!({ "BucketRegion": Bucket::of(records, given)?.region })))
}

pub(super) fn location(records: &Records<'_>, given: &Members) -> Answered {
    let region = Bucket::of(records, given)?.region;
    Ok(set(json!({ "LocationConstraint": Some(region).filter(|region| region != FIRST_REGION) })))
}

pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let size = typed::<usize>(given, "MaxBuckets").unwrap_or(BUCKETS_MAX).max(1);
    let is_asked = |bucket: &Bucket| {
        bucket.name.starts_with(text(given, "Prefix"))
            && given.get("BucketRegion").is_none_or(|region| *region == *bucket.region)
    };
    let all = Bucket::onward(records, "", text(given, "ContinuationToken"));
    let mut rest = all.map(|(_, bucket)| bucket).filter(is_asked);
    let shown =
        |one: Bucket| json!({ "Name": one.name, "CreationDate": seconds(one.created), "BucketRegion": one.region });
    let buckets: Vec<Value> = rest.by_ref().take(size).map(shown).collect();
    Ok(set(json!({
        "Buckets": buckets, "Owner": owner(records), "Prefix": given.get("Prefix"),
        "ContinuationToken": rest.next().map(|bucket| bucket.name),
    })))
}
