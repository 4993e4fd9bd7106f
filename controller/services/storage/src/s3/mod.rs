//! S3: buckets with their settings, and objects, whose bytes the controllers keep outside of the state.

mod archive;
pub(crate) mod buckets;
mod deletions;
pub(crate) mod expiry;
pub(crate) mod grants;
mod listing;
pub(crate) mod notifications;
mod object_encryption;
mod object_lock;
mod object_reads;
pub(crate) mod object_restrictions;
mod objects;
pub mod port;
mod public;
pub(crate) mod setting_rules;
pub(crate) mod settings;
pub(crate) mod tagged;
mod tags;
mod uploads;
mod versions;

use drydock_kit::Origin::Gap;
use drydock_kit::table::{Described, Does, Endpoint, Kind, Operation, Pages, Records, Row, Table, Tagging};
use drydock_kit::{AwsError, Protocol, SCHEMA_KEPT_DATA, refused};
use drydock_state::query::catalog::Entry;

use crate::blobs::{Blob, TAG_BUCKET, UNTAG_BUCKET};

const BUCKET: &str = "bucket";
const OBJECT: &str = "object";
/// The rows of all settings have this kind's name, so [`DESCRIBED`] tells them apart.
const ACTIVE_SETTING: &str = "bucket setting";
const SETTING: &str = "other bucket setting";
const GRANTS: &str = "access control list";

pub(super) const DESCRIBED: &[Described] = &[Described {
    service: &TABLE,
    kind: ACTIVE_SETTING,
    is_notable: false,
    describe: |records, stored| {
        let consequence = if settings::is_only_recorded(stored) { records.kind(SETTING).promises } else { "" };
        Entry::new("", consequence, Vec::new())
    },
}];

/// What the operations of a setting do.
macro_rules! put {
    ($setting:ident) => {
        Does::Decide(|records, given| settings::$setting.put(records, given))
    };
}
macro_rules! get {
    ($setting:ident) => {
        Does::Answer(|records, given| settings::$setting.get(records, given))
    };
}
macro_rules! list {
    ($setting:ident) => {
        Does::Answer(|records, given| settings::$setting.list(records, given))
    };
}
macro_rules! delete {
    ($setting:ident) => {
        Does::Decide(|records, given| settings::$setting.delete(records, given))
    };
}

pub(super) const TABLE: Table = Table {
    name: "s3",
    title: "S3",
    endpoint: Endpoint::new(&[Protocol::RestXml], "s3", ""),
    kinds: &[
        Kind { name: BUCKET, acts: true, promises: "it [holds objects](../services/s3.md)", ..Kind::PLAIN },
        Kind {
            name: OBJECT,
            acts: true,
            promises: "the content is stored, with its [versions](../services/s3.md#versions)",
            ..Kind::PLAIN
        },
        Kind {
            name: ACTIVE_SETTING,
            acts: true,
            promises: "[versioning, Object Lock, CORS rules and notifications](../services/s3.md) have an effect",
            ..Kind::PLAIN
        },
        Kind {
            name: SETTING,
            promises: "a policy applies only to tasks and automation; no encryption, website or other setting has an effect, and only noncurrent versions expire",
            ..Kind::PLAIN
        },
        Kind { name: GRANTS, promises: "the ACL isn't enforced", ..Kind::PLAIN },
    ],
    operations: &[
        Operation::new("CreateBucket", Does::Decide(buckets::create), BUCKET, "{}")
            .on_leader(buckets::complete_creation)
            .prepared(tags::check_of_bucket),
        Operation::new("HeadBucket", Does::Answer(buckets::head), BUCKET, "{}"),
        Operation::new("GetBucketLocation", Does::Answer(buckets::location), BUCKET, "{}"),
        Operation::new("ListBuckets", Does::Answer(buckets::list), BUCKET, "{}"),
        Operation::new("DeleteBucket", Does::Decide(buckets::delete), BUCKET, "{}").on_leader(buckets::screen_deletion),
        Operation::new("PutObject", Does::Decide(objects::put), OBJECT, "{}")
            .on_leader(object_encryption::complete_request)
            .prepared(tags::check_of_object),
        Operation::new("CopyObject", Does::Decide(objects::copy), OBJECT, "{}")
            .on_leader(|leader, given| {
                objects::screen_copy(leader, given)?;
                object_encryption::complete_request(leader, given)
            })
            .prepared(objects::check_copy),
        Operation::new("GetObject", Does::Answer(object_reads::get), OBJECT, "{}"),
        Operation::new("HeadObject", Does::Answer(object_reads::get), OBJECT, "{}"),
        Operation::new("GetObjectAttributes", Does::Answer(object_reads::attributes), OBJECT, "{}"),
        Operation::new("GetObjectRetention", Does::Answer(object_lock::retention), OBJECT, "{}"),
        Operation::added("PutObjectRetention", Does::Decide(object_lock::put_retention), OBJECT, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetObjectLegalHold", Does::Answer(object_lock::legal_hold), OBJECT, "{}"),
        Operation::added("PutObjectLegalHold", Does::Decide(object_lock::put_legal_hold), OBJECT, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("RestoreObject", Does::Decide(archive::restore), OBJECT, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added(expiry::EXPIRE, Does::Decide(expiry::expire), OBJECT, "{}")
            .since(SCHEMA_KEPT_DATA, None)
            .internal(),
        Operation::new("DeleteObject", Does::Decide(deletions::delete), OBJECT, "{}"),
        Operation::new("DeleteObjects", Does::Decide(deletions::delete_several), OBJECT, "{}"),
        Operation::new("ListObjects", Does::Answer(listing::by_markers), OBJECT, "{}"),
        Operation::new("ListObjectsV2", Does::Answer(listing::by_tokens), OBJECT, "{}"),
        Operation::new("ListObjectVersions", Does::Answer(listing::versions), OBJECT, "{}"),
        Operation::new("PutObjectTagging", Does::Decide(objects::put_tags), OBJECT, "{}")
            .prepared(tags::check_of_object),
        Operation::new("GetObjectTagging", Does::Answer(objects::tags), OBJECT, "{}"),
        Operation::new("DeleteObjectTagging", Does::Decide(objects::put_tags), OBJECT, "{}"),
        Operation::new("CreateMultipartUpload", Does::Decide(uploads::create), OBJECT, "{}")
            .on_leader(object_encryption::complete_request)
            .prepared(tags::check_of_object)
            .formerly(Some(Does::Decide(uploads::create_without_checksum))),
        Operation::new("UploadPart", Does::Decide(uploads::put_part), OBJECT, "{}"),
        Operation::new("UploadPartCopy", Does::Decide(uploads::put_part), OBJECT, "{}"),
        Operation::new("CompleteMultipartUpload", Does::Decide(uploads::complete), OBJECT, "{}")
            .on_leader(uploads::screen_completion)
            .formerly(Some(Does::Decide(uploads::complete_without_checksum))),
        Operation::new("AbortMultipartUpload", Does::Decide(uploads::abort), OBJECT, "{}"),
        Operation::new("ListParts", Does::Answer(uploads::parts), OBJECT, "{}"),
        Operation::new("ListMultipartUploads", Does::Answer(uploads::list), OBJECT, "{}"),
        Operation::new("PutObjectAcl", Does::Decide(objects::put_acl), GRANTS, "{}"),
        Operation::new("GetObjectAcl", Does::Answer(objects::acl), GRANTS, "{}"),
        Operation::new("PutBucketAcl", Does::Decide(settings::put_acl), GRANTS, "{}"),
        Operation::new("GetBucketAcl", Does::Answer(settings::get_acl), GRANTS, "{}"),
        Operation::new("PutBucketAccelerateConfiguration", put!(ACCELERATE), SETTING, "{}"),
        Operation::new("GetBucketAccelerateConfiguration", get!(ACCELERATE), SETTING, "{}"),
        Operation::new("PutBucketAnalyticsConfiguration", put!(ANALYTICS), SETTING, "{}"),
        Operation::new("GetBucketAnalyticsConfiguration", get!(ANALYTICS), SETTING, "{}"),
        Operation::new("ListBucketAnalyticsConfigurations", list!(ANALYTICS), SETTING, "{}"),
        Operation::new("DeleteBucketAnalyticsConfiguration", delete!(ANALYTICS), SETTING, "{}"),
        Operation::new("PutBucketCors", put!(CORS), ACTIVE_SETTING, "{}"),
        Operation::new("GetBucketCors", get!(CORS), ACTIVE_SETTING, "{}"),
        Operation::new("DeleteBucketCors", delete!(CORS), ACTIVE_SETTING, "{}"),
        Operation::new("PutBucketEncryption", put!(ENCRYPTION), SETTING, "{}"),
        Operation::new("GetBucketEncryption", get!(ENCRYPTION), SETTING, "{}"),
        Operation::new("DeleteBucketEncryption", delete!(ENCRYPTION), SETTING, "{}"),
        Operation::new("PutBucketIntelligentTieringConfiguration", put!(TIERING), SETTING, "{}"),
        Operation::new("GetBucketIntelligentTieringConfiguration", get!(TIERING), SETTING, "{}"),
        Operation::new("ListBucketIntelligentTieringConfigurations", list!(TIERING), SETTING, "{}"),
        Operation::new("DeleteBucketIntelligentTieringConfiguration", delete!(TIERING), SETTING, "{}"),
        Operation::new("PutBucketInventoryConfiguration", put!(INVENTORY), SETTING, "{}"),
        Operation::new("GetBucketInventoryConfiguration", get!(INVENTORY), SETTING, "{}"),
        Operation::new("ListBucketInventoryConfigurations", list!(INVENTORY), SETTING, "{}"),
        Operation::new("DeleteBucketInventoryConfiguration", delete!(INVENTORY), SETTING, "{}"),
        Operation::new("PutBucketLifecycleConfiguration", put!(LIFECYCLE), SETTING, "{}")
            .on_leader(settings::add_defaults),
        Operation::new("GetBucketLifecycleConfiguration", get!(LIFECYCLE), SETTING, "{}"),
        Operation::new("DeleteBucketLifecycle", delete!(LIFECYCLE), SETTING, "{}"),
        Operation::new("PutBucketLogging", put!(LOGGING), SETTING, "{}"),
        Operation::new("GetBucketLogging", get!(LOGGING), SETTING, "{}"),
        Operation::new("PutBucketMetricsConfiguration", put!(METRICS), SETTING, "{}"),
        Operation::new("GetBucketMetricsConfiguration", get!(METRICS), SETTING, "{}"),
        Operation::new("ListBucketMetricsConfigurations", list!(METRICS), SETTING, "{}"),
        Operation::new("DeleteBucketMetricsConfiguration", delete!(METRICS), SETTING, "{}"),
        Operation::new("PutBucketNotificationConfiguration", Does::Decide(notifications::put), ACTIVE_SETTING, "{}")
            .on_leader(|_, given| notifications::normalize(given)),
        Operation::new("GetBucketNotificationConfiguration", get!(NOTIFICATION), ACTIVE_SETTING, "{}"),
        Operation::new("PutBucketOwnershipControls", put!(OWNERSHIP), SETTING, "{}"),
        Operation::new("GetBucketOwnershipControls", get!(OWNERSHIP), SETTING, "{}"),
        Operation::new("DeleteBucketOwnershipControls", delete!(OWNERSHIP), SETTING, "{}"),
        Operation::new("PutBucketPolicy", put!(POLICY), SETTING, "{}"),
        Operation::new("GetBucketPolicy", get!(POLICY), SETTING, "{}"),
        Operation::new("DeleteBucketPolicy", delete!(POLICY), SETTING, "{}"),
        Operation::new("PutBucketReplication", put!(REPLICATION), SETTING, "{}").on_leader(settings::add_defaults),
        Operation::new("GetBucketReplication", get!(REPLICATION), SETTING, "{}"),
        Operation::new("DeleteBucketReplication", delete!(REPLICATION), SETTING, "{}"),
        Operation::new("PutBucketRequestPayment", put!(PAYMENT), SETTING, "{}"),
        Operation::new("GetBucketRequestPayment", get!(PAYMENT), SETTING, "{}"),
        Operation::new("PutBucketTagging", put!(TAGGING), SETTING, "{}").prepared(tags::check_of_bucket),
        Operation::new("GetBucketTagging", get!(TAGGING), SETTING, "{}"),
        Operation::new("DeleteBucketTagging", delete!(TAGGING), SETTING, "{}"),
        Operation::new("PutBucketVersioning", put!(VERSIONING), ACTIVE_SETTING, "{}"),
        Operation::new("GetBucketVersioning", get!(VERSIONING), ACTIVE_SETTING, "{}"),
        Operation::new("PutBucketWebsite", put!(WEBSITE), SETTING, "{}"),
        Operation::new("GetBucketWebsite", get!(WEBSITE), SETTING, "{}"),
        Operation::new("DeleteBucketWebsite", delete!(WEBSITE), SETTING, "{}"),
        Operation::new("PutObjectLockConfiguration", put!(LOCK), ACTIVE_SETTING, "{}"),
        Operation::new("GetObjectLockConfiguration", get!(LOCK), ACTIVE_SETTING, "{}"),
        Operation::new("PutPublicAccessBlock", put!(PUBLIC), SETTING, "{}").on_leader(settings::add_defaults),
        Operation::new("GetPublicAccessBlock", get!(PUBLIC), SETTING, "{}"),
        Operation::new("DeletePublicAccessBlock", delete!(PUBLIC), SETTING, "{}"),
        Operation::new(TAG_BUCKET, Does::Decide(tags::change_of_bucket), SETTING, "{}")
            .prepared(tags::check_of_bucket)
            .formerly(None)
            .internal(),
        Operation::new(UNTAG_BUCKET, Does::Decide(tags::change_of_bucket), SETTING, "{}").formerly(None).internal(),
    ],
    tagging: Tagging { arn: "", pair: None, keys: "", missing: Kind::PLAIN.missing },
    pages: Pages { size: "", from: "", next: "" },
    invalid: "InvalidArgument",
    limit: "InvalidArgument",
};

fn unsupported(what: &str) -> AwsError {
    refused(Gap, "NotImplemented", format!("{what} isn't supported: Drydock implements only part of S3."))
}

/// Names the objects and versions that have one of certain blobs.
pub(super) fn users_of_blobs(records: &Records<'_>, is_meant: &dyn Fn(&Blob) -> bool) -> Vec<String> {
    let has_one = |object: &objects::Object| object.blobs.iter().any(is_meant);
    let url = |row: &str| format!("s3://{}", row.rsplit_once(versions::KEY_END).map_or(row, |(key, _)| key));
    let current = objects::Object::under(records, "").filter(|(_, object)| has_one(object));
    let earlier = versions::Version::under(records, "").filter_map(|(row, version)| {
        let id = version.object().filter(|object| has_one(object))?.stamp.id_or_null();
        Some(format!("the version {id} of the object {}", url(&row)))
    });
    current.map(|(row, _)| format!("the object {}", url(&row))).chain(earlier).collect()
}

/// The blobs of all objects with their versions, and of the parts that are to become some.
pub(super) fn blobs(records: &Records<'_>) -> impl Iterator<Item = Blob> {
    let of_objects = objects::Object::under(records, "").flat_map(|(_, object)| object.blobs);
    let of_versions =
        versions::Version::under(records, "").filter_map(|(_, version)| Some(version.object()?.blobs.clone()));
    of_objects.chain(of_versions.flatten()).chain(uploads::Part::under(records, "").map(|(_, part)| part.blob))
}
