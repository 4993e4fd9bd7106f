//! Requests for objects that S3 refuses and a release accepted. Each finding names the bucket, so that their number stays small.

use drydock_kit::Origin::Aws;
use drydock_kit::table::rows::text;
use drydock_kit::table::{Members, Records};
use drydock_kit::{AwsError, Query, Restriction, refused};
use serde_json::Value;

use super::buckets::Bucket;
use super::objects::{header_not_implemented, value_not_implemented};
use super::settings::LOCK;
use super::versions::{IfDeleted, Named};
use super::{archive, listing, object_encryption, tags, uploads};

/// AWS's quota: bytes of the names and values of an object's metadata.
const METADATA_BYTES_MAX: usize = 2 * 1_024;
/// The other classes in AWS's model belong to other kinds of buckets.
const STORAGE_CLASSES: &str =
    "STANDARD REDUCED_REDUNDANCY STANDARD_IA ONEZONE_IA INTELLIGENT_TIERING GLACIER DEEP_ARCHIVE GLACIER_IR";

pub(crate) static NEW_OBJECT: Restriction =
    Restriction::new(&["s3:PutObject", "s3:CopyObject", "s3:CreateMultipartUpload"], |query, request| {
        judge(query, request, check_new_object)
    });

pub(crate) static COMPLETION: Restriction =
    Restriction::new(&["s3:CompleteMultipartUpload"], |query, request| judge(query, request, check_completion));

pub(crate) static READ: Restriction =
    Restriction::new(&["s3:GetObject"], |query, request| judge(query, request, check_read));

pub(crate) static DELETION: Restriction =
    Restriction::new(&["s3:DeleteObject", "s3:DeleteObjects"], |query, request| judge(query, request, check_deletion));

pub(crate) static TOKEN: Restriction = Restriction::new(&["s3:ListObjectsV2"], |_, request| {
    if request["ContinuationToken"] == "" { Err(listing::wrong_token()) } else { Ok(()) }
});

pub(crate) static OBJECT_TAGS: Restriction = Restriction::new(&["s3:PutObjectTagging"], |query, request| {
    judge(query, request, |_, _, request| tags::judge_of_object(request))
});

pub(crate) static BUCKET_TAGS: Restriction = Restriction::new(
    &["s3:CreateBucket", "s3:PutBucketTagging", "s3:DeleteBucketTagging", "s3:TagResource"],
    |_, request| request.as_object().map_or(Ok(()), tags::judge_of_bucket),
);

fn records<'a>(query: &Query<'a>) -> Records<'a> {
    Records { now: query.now, ..Records::new(&super::TABLE, query.state, query.scope) }
}

type Check = fn(&Records<'_>, &Bucket, &Members) -> Result<(), AwsError>;

/// The operation itself refuses a missing bucket.
fn judge(query: &Query<'_>, request: &Value, check: Check) -> Result<(), AwsError> {
    let records = records(query);
    let Some(request) = request.as_object() else { return Ok(()) };
    Bucket::of(&records, request).map_or(Ok(()), |bucket| check(&records, &bucket, request))
}

fn check_conditions(request: &Members) -> Result<(), AwsError> {
    if request.contains_key("IfMatch") && request.contains_key("IfNoneMatch") {
        let error = header_not_implemented("If-Match,If-None-Match");
        return Err(error.with("additionalMessage", "Multiple conditional request headers present in the request"));
    }
    if text(request, "IfMatch") == "*" { Err(value_not_implemented("If-Match")) } else { Ok(()) }
}

/// S3's error for a storage class that a bucket doesn't have.
pub(super) fn invalid_storage_class(class: &str) -> AwsError {
    refused(Aws, "InvalidStorageClass", "The storage class you specified is not valid")
        .with("StorageClassRequested", class)
}

fn check_new_object(records: &Records<'_>, bucket: &Bucket, request: &Members) -> Result<(), AwsError> {
    check_conditions(request)?;
    let class = text(request, "StorageClass");
    if !class.is_empty() && STORAGE_CLASSES.split(' ').all(|known| known != class) {
        return Err(invalid_storage_class(class));
    }
    let metadata = request.get("Metadata").and_then(Value::as_object).into_iter().flatten();
    let size: usize = metadata.map(|(name, value)| name.len() + value.as_str().map_or(0, str::len)).sum();
    if size > METADATA_BYTES_MAX {
        let error = refused(Aws, "MetadataTooLarge", "Your metadata headers exceed the maximum allowed metadata size");
        return Err(error.with("Size", size).with("MaxSizeAllowed", METADATA_BYTES_MAX));
    }
    if !request.contains_key("CopySource") || text(request, "TaggingDirective") == "REPLACE" {
        tags::judge_of_object(request)?;
    }
    object_encryption::check_key(records, bucket, &object_encryption::effective(records, bucket, request))
}

fn check_completion(records: &Records<'_>, bucket: &Bucket, request: &Members) -> Result<(), AwsError> {
    check_conditions(request)?;
    uploads::check_conflict(records, bucket, request)
}

fn check_read(records: &Records<'_>, bucket: &Bucket, request: &Members) -> Result<(), AwsError> {
    let Ok(named) = Named::of(records, request, IfDeleted::NoSuchKey) else { return Ok(()) };
    archive::check_readable(&named.object, records.now)?;
    object_encryption::check_key(records, bucket, &named.object.properties.headers)
}

fn check_deletion(records: &Records<'_>, bucket: &Bucket, request: &Members) -> Result<(), AwsError> {
    const BYPASS: &str = "x-amz-bypass-governance-retention";
    if request.contains_key("BypassGovernanceRetention") && LOCK.of(records, bucket).is_none() {
        let error = records.invalid(Aws, format!("{BYPASS} is only applicable to Object Lock enabled buckets."));
        return Err(error.with("ArgumentName", BYPASS));
    }
    // Only directory buckets have these conditions.
    let conditions =
        [("IfMatchLastModifiedTime", "x-amz-if-match-last-modified-time"), ("IfMatchSize", "x-amz-if-match-size")];
    let condition = conditions.into_iter().find(|(field, _)| request.contains_key(*field));
    condition.map_or(Ok(()), |(_, header)| Err(header_not_implemented(header)))
}
