//! The IAM actions, resources and condition keys of S3.

use drydock_kit::authorization::Source::Custom;
use drydock_kit::authorization::{ApiRequest, ArnForm, Authorization, Permission, on};

pub(super) const API: Authorization = Authorization {
    arns: ArnForm::Global,
    action,
    complete,
    ..Authorization::new("s3", &[on("ListBuckets", &[]), on("*", &[Custom(bucket_or_objects)])])
};

/// The operations of S3 that add to a multipart upload.
const CONTINUATIONS: [&str; 3] = ["CompleteMultipartUpload", "UploadPart", "UploadPartCopy"];

/// Condition keys that repeat one field each, and are absent without that field.
type Copies = &'static [(&'static str, &'static str)];

const OF_LISTING: Copies = &[("s3:prefix", "Prefix"), ("s3:delimiter", "Delimiter"), ("s3:max-keys", "MaxKeys")];
const OF_OBJECT: Copies = &[
    ("s3:versionid", "VersionId"),
    ("s3:if-match", "IfMatch"),
    ("s3:if-none-match", "IfNoneMatch"),
    ("s3:x-amz-acl", "ACL"),
    ("s3:x-amz-copy-source", "CopySource"),
    ("s3:x-amz-grant-full-control", "GrantFullControl"),
    ("s3:x-amz-grant-read", "GrantRead"),
    ("s3:x-amz-grant-read-acp", "GrantReadACP"),
    ("s3:x-amz-grant-write", "GrantWrite"),
    ("s3:x-amz-grant-write-acp", "GrantWriteACP"),
    ("s3:x-amz-metadata-directive", "MetadataDirective"),
    ("s3:x-amz-server-side-encryption", "ServerSideEncryption"),
    ("s3:x-amz-server-side-encryption-aws-kms-key-id", "SSEKMSKeyId"),
    ("s3:x-amz-server-side-encryption-customer-algorithm", "SSECustomerAlgorithm"),
    ("s3:x-amz-storage-class", "StorageClass"),
    ("s3:x-amz-website-redirect-location", "WebsiteRedirectLocation"),
    ("s3:object-lock-mode", "ObjectLockMode"),
    ("s3:object-lock-legal-hold", "ObjectLockLegalHoldStatus"),
];

fn action(operation: &str) -> &str {
    match operation {
        "HeadObject" | "GetObjectAttributes" => "GetObject",
        "CopyObject" | "CreateMultipartUpload" | "UploadPart" | "UploadPartCopy" | "CompleteMultipartUpload" => {
            "PutObject"
        }
        "DeleteObjects" => "DeleteObject",
        "HeadBucket" | "ListObjects" | "ListObjectsV2" => "ListBucket",
        "ListBuckets" => "ListAllMyBuckets",
        "ListObjectVersions" => "ListBucketVersions",
        "ListMultipartUploads" => "ListBucketMultipartUploads",
        "ListParts" => "ListMultipartUploadParts",
        _ => operation,
    }
}

fn bucket_or_objects(request: &ApiRequest<'_>) -> Vec<String> {
    let Some(name) = request.text("Bucket") else { return Vec::new() };
    // The name is appended as it is, because an access point's ARN must not pass for a bucket.
    let bucket = request.arn("", "") + name;
    let objects: Vec<String> = request.texts("Key Delete.Objects.Key").map(|key| format!("{bucket}/{key}")).collect();
    if objects.is_empty() { vec![bucket] } else { objects }
}

fn complete(request: &ApiRequest<'_>, permission: &mut Permission) {
    let copies: Copies = match request.operation {
        "ListObjects" | "ListObjectsV2" | "ListObjectVersions" | "HeadBucket" => OF_LISTING,
        "PutObject" | "CopyObject" | "CreateMultipartUpload" | "PutObjectAcl" => OF_OBJECT,
        "CompleteMultipartUpload" => &[("s3:if-match", "IfMatch"), ("s3:if-none-match", "IfNoneMatch")],
        "GetObject" | "HeadObject" | "DeleteObject" => &[("s3:versionid", "VersionId")],
        _ => &[],
    };
    request.copy_keys(copies, &mut permission.keys);
    permission.is_continuation = CONTINUATIONS.contains(&request.operation);
    permission.policy_action = action_for_bucket(request.operation).map(|action| format!("s3:{action}"));
    if let Some(action) = action_for_versions(request) {
        permission.action = format!("s3:{action}");
    }
}

/// S3 has separate actions for requests that name a version.
fn action_for_versions(request: &ApiRequest<'_>) -> Option<&'static str> {
    request.texts("VersionId Delete.Objects.VersionId").next()?;
    Some(match request.operation {
        "GetObject" | "HeadObject" | "GetObjectAttributes" => "GetObjectVersion",
        "DeleteObject" | "DeleteObjects" => "DeleteObjectVersion",
        "GetObjectAcl" => "GetObjectVersionAcl",
        "PutObjectAcl" => "PutObjectVersionAcl",
        "GetObjectTagging" => "GetObjectVersionTagging",
        "PutObjectTagging" => "PutObjectVersionTagging",
        "DeleteObjectTagging" => "DeleteObjectVersionTagging",
        _ => return None,
    })
}

/// Deleting one of these settings needs the permission to put it.
fn action_for_bucket(operation: &str) -> Option<String> {
    let verbs = [("Get", "Get"), ("List", "Get"), ("Put", "Put"), ("Delete", "Put")];
    let (verb, setting) = verbs.into_iter().find_map(|(prefix, verb)| Some((verb, operation.strip_prefix(prefix)?)))?;
    let noun = match setting {
        "PublicAccessBlock" => "BucketPublicAccessBlock",
        "BucketAccelerateConfiguration" => "AccelerateConfiguration",
        "BucketAnalyticsConfiguration" | "BucketAnalyticsConfigurations" => "AnalyticsConfiguration",
        "BucketIntelligentTieringConfiguration" | "BucketIntelligentTieringConfigurations" => {
            "IntelligentTieringConfiguration"
        }
        "BucketInventoryConfiguration" | "BucketInventoryConfigurations" => "InventoryConfiguration",
        "BucketMetricsConfiguration" | "BucketMetricsConfigurations" => "MetricsConfiguration",
        "BucketEncryption" => "EncryptionConfiguration",
        "BucketLifecycle" | "BucketLifecycleConfiguration" => "LifecycleConfiguration",
        "BucketNotificationConfiguration" => "BucketNotification",
        "BucketReplication" => "ReplicationConfiguration",
        "ObjectLockConfiguration" => "BucketObjectLockConfiguration",
        "BucketCors" | "BucketOwnershipControls" | "BucketTagging" => setting,
        _ => return None,
    };
    Some([verb, noun].concat())
}
