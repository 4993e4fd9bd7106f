//! S3's buckets. They are of no region: controllers ask for all in their own, and say which one a new bucket is to name.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::Premise;
use drydock_kit::table::rows::{set, text, typed};
use drydock_kit::table::template::at;
use drydock_kit::table::{Answered, Decided, Members, Records, Row};
use drydock_kit::{AwsError, Leader, Millis, Query, Restriction, Scope, refused};
use drydock_model::arn::{is_region_name, partition};
use drydock_model::ids;
use drydock_model::regions::REGIONS;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::setting_rules::has;
use super::settings::{self, Configuration};
use super::uploads::{Part, Upload};

/// Buckets there can be.
const BUCKETS_MAX: usize = 1_000;
/// The region whose buckets name none.
pub(super) const FIRST_REGION: &str = "us-east-1";
const CONSTRAINT: &str = "CreateBucketConfiguration.LocationConstraint";

pub(crate) static LOCATION: Restriction = Restriction::new(&["s3:CreateBucket"], |query, request| {
    let Some(given) = request.as_object() else { return Ok(()) };
    check_location(given)?;
    check_repetition(query, given)
});

/// Under its name.
#[derive(Serialize, Deserialize)]
pub(super) struct Bucket {
    pub(super) name: String,
    region: String,
    created: Millis,
    /// How many it has.
    pub(super) objects: u64,
    /// The key at which the search for expired versions continues after a full batch.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) expiry_cursor: String,
}

impl Row for Bucket {
    const PREFIX: &'static str = "s3/bucket/";
}

impl Bucket {
    /// The one that a request names.
    pub(super) fn of(records: &Records<'_>, given: &Members) -> Result<Self, AwsError> {
        let name = text(given, "Bucket");
        Self::get(records, name).ok_or_else(|| {
            refused(Origin::missing(&name), "NoSuchBucket", "The specified bucket does not exist")
                .with("BucketName", name)
        })
    }

    pub(super) fn region(&self) -> &str {
        region_named(&self.region)
    }

    /// Where its destinations and its events are.
    pub(super) fn scope(&self, records: &Records<'_>) -> Scope {
        Scope { region: self.region().to_owned(), account: records.scope.account.clone() }
    }

    pub(super) fn arn(&self) -> String {
        arn_of(self.region(), &self.name)
    }

    /// The name of one of its rows.
    pub(super) fn row(&self, name: &str) -> String {
        format!("{}/{name}", self.name)
    }
}

/// The ARN of a bucket in a region.
pub(super) fn arn_of(region: &str, name: &str) -> String {
    format!("arn:{}:s3:::{name}", partition(region))
}

/// An account's canonical id has 64 digits.
pub(super) fn canonical_id(account: &str) -> String {
    let number = account.parse().unwrap_or_default();
    ids::hex32(number, 0) + &ids::hex32(number, 1)
}

/// The owner of all buckets and objects.
pub(super) fn owner(records: &Records<'_>) -> Value {
    json!({ "ID": canonical_id(&records.scope.account) })
}

/// The location `EU` is older than the names of regions.
fn region_named(location: &str) -> &str {
    if location == "EU" { "eu-west-1" } else { location }
}

/// Drydock lists the regions of the main partition only.
fn is_region(name: &str) -> bool {
    REGIONS.iter().any(|region| region.name == name) || (is_region_name(name) && partition(name) != "aws")
}

fn constraint_in(given: &Members) -> Option<&str> {
    at(given, CONSTRAINT).and_then(Value::as_str).filter(|constraint| !constraint.is_empty())
}

/// Only the first region's endpoint creates buckets elsewhere. The AWS port names the client's region.
fn check_endpoint(given: &Members) -> Result<(), AwsError> {
    let constraint = constraint_in(given).unwrap_or("unspecified");
    if ["", "aws-global", FIRST_REGION, region_named(constraint)].contains(&text(given, "Region")) {
        return Ok(());
    }
    let message = format!(
        "The {constraint:.256} location constraint is incompatible for the region specific endpoint this request was sent to."
    );
    Err(refused(Origin::Given(Premise::Scope), "IllegalLocationConstraintException", message))
}

fn check_location(given: &Members) -> Result<(), AwsError> {
    check_endpoint(given)?;
    let Some(constraint) = constraint_in(given) else { return Ok(()) };
    // A region may be newer than Drydock's list. A stack names its own region, and no endpoint.
    let is_own = is_region_name(constraint) && ["", constraint].contains(&text(given, "Region"));
    if constraint == FIRST_REGION || !(is_own || is_region(region_named(constraint))) {
        let error = refused(Aws, "InvalidLocationConstraint", "The specified location-constraint is not valid");
        return Err(error.with("LocationConstraint", format!("{constraint:.256}")));
    }
    Ok(())
}

/// Refuses a location that can't name a region, and adds AWS's default ownership.
pub(super) fn complete_creation(_: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    if let Some(constraint) = constraint_in(given) {
        if !is_region_name(region_named(constraint)) {
            check_location(given)?;
        }
    } else if let Some(Value::Object(configuration)) = given.get_mut("CreateBucketConfiguration") {
        configuration.remove("LocationConstraint");
    }
    if text(given, "Region") == "aws-global" {
        given.insert("Region".to_owned(), FIRST_REGION.into());
    }
    given.entry("ObjectOwnership").or_insert_with(|| settings::DEFAULT_OWNERSHIP.into());
    Ok(())
}

/// A versioned bucket may look empty, so its refusal says more.
pub(super) fn screen_deletion(leader: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    let name = text(given, "Bucket");
    let bucket = Bucket::get(&Records::new(&super::TABLE, leader.state, leader.scope), name);
    if bucket.is_some_and(|bucket| bucket.objects > 0) && has(leader, name, &settings::VERSIONING) {
        let message = "The bucket you tried to delete is not empty. You must delete all versions in the bucket.";
        return Err(refused(Aws, "BucketNotEmpty", message).with("BucketName", name));
    }
    Ok(())
}

/// Whether a bucket can have this name.
#[must_use]
pub fn is_name(name: &str) -> bool {
    let is_label = |label: &str| {
        let is_fine = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        !label.is_empty() && label.bytes().all(is_fine) && !label.starts_with('-') && !label.ends_with('-')
    };
    (3..=63).contains(&name.len()) && name.split('.').all(is_label) && name.parse::<std::net::Ipv4Addr>().is_err()
}

fn already_owned(name: &str) -> AwsError {
    let message = "Your previous request to create the named bucket succeeded and you already own it.";
    refused(Aws, "BucketAlreadyOwnedByYou", message).with("BucketName", name)
}

/// The first region accepts a repeated CreateBucket only without tags, because it wouldn't store them.
fn check_repetition(query: &Query<'_>, given: &Members) -> Result<(), AwsError> {
    let name = text(given, "Bucket");
    let has_tags =
        at(given, "CreateBucketConfiguration.Tags").and_then(Value::as_array).is_some_and(|tags| !tags.is_empty());
    let records = Records::new(&super::TABLE, query.state, query.scope);
    if has_tags && Bucket::get(&records, name).is_some() { Err(already_owned(name)) } else { Ok(()) }
}

pub(super) fn create(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let name = text(given, "Bucket");
    if !is_name(name) {
        return Err(refused(Aws, "InvalidBucketName", "The specified bucket is not valid.").with("BucketName", name));
    }
    let constraint = at(given, CONSTRAINT).and_then(Value::as_str);
    let region = constraint.or_else(|| given.get("Region")?.as_str()).unwrap_or(&records.scope.region);
    let answer = set(json!({ "Location": format!("/{name}") }));
    match Bucket::get(records, name) {
        // As on AWS, where that region is older than the refusal.
        Some(known) if known.region == FIRST_REGION && region == FIRST_REGION => return Ok((Vec::new(), answer)),
        Some(_) => return Err(already_owned(name)),
        None if Bucket::count(records, "") >= BUCKETS_MAX => {
            return Err(refused(Gap, "TooManyBuckets", format!("There can be at most {BUCKETS_MAX} buckets here.")));
        }
        None => {}
    }
    let bucket = Bucket {
        name: name.to_owned(),
        region: region.to_owned(),
        created: records.now,
        objects: 0,
        expiry_cursor: String::new(),
    };
    let mut changes = settings::of_new(records, &bucket, given)?;
    changes.push(bucket.put(name));
    Ok((changes, answer))
}

pub(super) fn delete(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let bucket = Bucket::of(records, given)?;
    if bucket.objects > 0 {
        return Err(refused(Aws, "BucketNotEmpty", "The bucket you tried to delete is not empty")
            .with("BucketName", bucket.name));
    }
    let mut changes = vec![Bucket::remove(&bucket.name)];
    changes.extend(super::notifications::forget(records, &bucket));
    changes.extend(Configuration::remove_under(records, &bucket.row("")));
    changes.extend(Upload::remove_under(records, &bucket.row("")));
    changes.extend(Part::remove_under(records, &bucket.row("")));
    Ok((changes, Members::new()))
}

pub(super) fn head(records: &Records<'_>, given: &Members) -> Answered {
    let bucket = Bucket::of(records, given)?;
    Ok(set(json!({ "BucketRegion": bucket.region(), "BucketArn": bucket.arn(), "AccessPointAlias": false })))
}

pub(super) fn location(records: &Records<'_>, given: &Members) -> Answered {
    let region = Bucket::of(records, given)?.region;
    Ok(set(json!({ "LocationConstraint": Some(region).filter(|region| region != FIRST_REGION) })))
}

pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    if let Some(region) = given.get("BucketRegion").and_then(Value::as_str)
        && !is_region(region)
        && region != text(given, "Region")
    {
        let message = format!("Argument value {region:.256} is not a valid AWS Region");
        return Err(refused(Aws, "InvalidArgument", message).with("ArgumentName", "bucket-region"));
    }
    let size = typed::<usize>(given, "MaxBuckets").unwrap_or(BUCKETS_MAX).max(1);
    let is_asked = |bucket: &Bucket| {
        bucket.name.starts_with(text(given, "Prefix"))
            && given.get("BucketRegion").is_none_or(|region| region == bucket.region())
    };
    let all = Bucket::onward(records, "", text(given, "ContinuationToken"));
    let mut rest = all.map(|(_, bucket)| bucket).filter(is_asked);
    let shown = |bucket: Bucket| json!({ "Name": bucket.name, "CreationDate": bucket.created / 1_000, "BucketRegion": bucket.region(), "BucketArn": bucket.arn() });
    let buckets: Vec<Value> = rest.by_ref().take(size).map(shown).collect();
    Ok(set(json!({
        "Buckets": buckets, "Owner": owner(records), "Prefix": given.get("Prefix"),
        "ContinuationToken": rest.next().map(|bucket| bucket.name),
    })))
}
