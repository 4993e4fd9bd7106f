//! S3's objects: what is said of each, and the blobs that its bytes are in. The controller that took the bytes adds `Blobs`, `ETag`
//! and `Checksum` to a request, and `Source` with the bucket and the key of a copy; it finds them in the answers of reads.

use drydock_kit::table::rows::{set, some, text, typed};
use drydock_kit::table::template::{at, seconds};
use drydock_kit::table::{Answered, Change, Decided, Members, Records, Row};
use drydock_kit::{AwsError, Millis, Query, refused};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::buckets::Bucket;
use super::{settings, tags, unsupported};
use crate::blobs::Blob;

/// Objects of a bucket.
const OBJECTS_MAX: u64 = 100_000;
/// AWS's quotas: bytes of a key, tags of an object, and keys of one DeleteObjects.
const KEY_BYTES_MAX: usize = 1_024;
const TAGS_MAX: usize = 10;
const BATCH_MAX: usize = 1_000;
/// Bytes of all that is said of an object beside its key: headers, tags and grants.
const PROPERTIES_BYTES_MAX: usize = 16 * 1_024;
/// The id of an object's only version.
pub(super) const VERSION: &str = "null";

/// What is given back with an object, and copied with it.
const OF_CONTENT: [&str; 7] =
    ["CacheControl", "ContentDisposition", "ContentEncoding", "ContentLanguage", "ContentType", "Expires", "Metadata"];
/// The same, but not copied.
const OF_STORAGE: [&str; 5] =
    ["BucketKeyEnabled", "SSEKMSKeyId", "ServerSideEncryption", "StorageClass", "WebsiteRedirectLocation"];
/// What the members begin with that promise what isn't done here.
const REFUSED: [&str; 4] = ["ObjectLock", "SSECustomer", "CopySourceSSECustomer", "WriteOffsetBytes"];

/// What its writer says of an object.
#[derive(Serialize, Deserialize)]
pub(super) struct Properties {
    pub(super) headers: Members,
    tags: Vec<Value>,
    acl: Option<Members>,
}

/// Under its bucket and its key.
#[derive(Serialize, Deserialize)]
pub(super) struct Object {
    /// One for each part.
    pub(super) blobs: Vec<Blob>,
    pub(super) etag: String,
    pub(super) checksum: Members,
    pub(super) modified: Millis,
    pub(super) properties: Properties,
    /// The id of the multipart upload that made it, by which a repeated CompleteMultipartUpload is recognized.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) upload: Option<String>,
}

impl Row for Object {
    const PREFIX: &'static str = "s3/object/";
}

impl Properties {
    /// As a request for a new object has them.
    pub(super) fn of(records: &Records<'_>, given: &Members) -> Result<Self, AwsError> {
        if let Some(name) = given.keys().find(|name| REFUSED.iter().any(|refused| name.starts_with(refused))) {
            return Err(unsupported(name));
        }
        if text(given, "Key").len() > KEY_BYTES_MAX {
            return Err(refused("KeyTooLongError", "Your key is too long"));
        }
        let mut headers = some(given, &[OF_CONTENT.as_slice(), &OF_STORAGE].concat());
        headers.retain(|_, value| value != "");
        headers.entry("ContentType").or_insert_with(|| json!("binary/octet-stream"));
        Self { headers, tags: tags::of_header(given), acl: settings::acl(records, given)? }.checked()
    }

    /// The members about encryption, which the answers of writes repeat.
    pub(super) fn encryption(&self) -> Members {
        some(&self.headers, &["BucketKeyEnabled", "SSEKMSKeyId", "ServerSideEncryption"])
    }

    fn checked(self) -> Result<Self, AwsError> {
        if self.tags.len() > TAGS_MAX {
            return Err(refused("InvalidTag", format!("Object tags cannot be greater than {TAGS_MAX}")));
        }
        if json!(self).to_string().len() > PROPERTIES_BYTES_MAX {
            let text = format!("Headers, tags and grants of an object can have {PROPERTIES_BYTES_MAX} bytes here.");
            return Err(refused("MetadataTooLarge", text));
        }
        Ok(self)
    }
}

fn no_such_key() -> AwsError {
    refused("NoSuchKey", "The specified key does not exist.")
}

/// What a request names in a bucket, if it is there.
fn find(records: &Records<'_>, bucket: &Bucket, given: &Members) -> Result<Option<Object>, AwsError> {
    if given.get("VersionId").is_some_and(|version| version != VERSION) {
        return Err(refused("NoSuchVersion", "The specified version does not exist: objects have no versions here."));
    }
    Ok(Object::get(records, &bucket.row(text(given, "Key"))))
}

/// Whether a write may go on that names the ETag which it has seen.
fn check_match(known: Option<&Object>, etag: &str) -> Result<(), AwsError> {
    match known {
        _ if etag.is_empty() => Ok(()),
        None => Err(no_such_key()),
        Some(known) if etag == "*" || etag.trim_matches('"') == known.etag.trim_matches('"') => Ok(()),
        Some(_) => Err(precondition_failed()),
    }
}

fn precondition_failed() -> AwsError {
    refused("PreconditionFailed", "At least one of the pre-conditions you specified did not hold")
}

impl Object {
    /// The one that a request names, with the name of its row.
    fn of(records: &Records<'_>, given: &Members) -> Result<(String, Self), AwsError> {
        let bucket = Bucket::of(records, given)?;
        Ok((bucket.row(text(given, "Key")), find(records, &bucket, given)?.ok_or_else(no_such_key)?))
    }

    pub(super) fn size(&self) -> u64 {
        self.blobs.iter().fold(0, |size, blob| size.saturating_add(blob.size))
    }

    /// Keeps it where a request says, if its conditions hold.
    pub(super) fn keep(&self, records: &Records<'_>, given: &Members) -> Result<Vec<Change>, AwsError> {
        let mut bucket = Bucket::of(records, given)?;
        let known = find(records, &bucket, given)?;
        check_match(known.as_ref(), text(given, "IfMatch"))?;
        match text(given, "IfNoneMatch") {
            "*" if known.is_some() => return Err(precondition_failed()),
            "*" | "" => {}
            _ => return Err(unsupported("If-None-Match with an ETag")),
        }
        bucket.objects += u64::from(known.is_none());
        if bucket.objects > OBJECTS_MAX {
            return Err(records.invalid(format!("A bucket can have at most {OBJECTS_MAX} objects here.")));
        }
        Ok(vec![self.put(&bucket.row(text(given, "Key"))), bucket.put(&bucket.name)])
    }
}

pub(super) fn put(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let object = Object {
        blobs: typed(given, "Blobs").ok_or_else(|| records.invalid("Objects are put at the AWS port."))?,
        etag: text(given, "ETag").to_owned(),
        checksum: typed(given, "Checksum").unwrap_or_default(),
        modified: records.now,
        properties: Properties::of(records, given)?,
        upload: None,
    };
    let mut answer = object.checksum.clone();
    answer.insert("ETag".to_owned(), json!(object.etag));
    answer.extend(object.properties.encryption());
    Ok((object.keep(records, given)?, answer))
}

/// Only the AWS port resolves and authorizes `CopySource`.
pub(super) fn screen_copy(_: &Query<'_>, given: &Members) -> Result<(), AwsError> {
    if given.contains_key("Source") {
        Ok(())
    } else {
        Err(refused("InvalidArgument", "Objects are copied at the AWS port."))
    }
}

/// Refuses a copy onto its own source that changes nothing, and invalid tags.
pub(super) fn check_copy(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let source: Members = typed(given, "Source").unwrap_or_default();
    let is_onto_itself = ["Bucket", "Key"].iter().all(|name| source.get(*name) == given.get(*name));
    let changes = text(given, "MetadataDirective") == "REPLACE"
        || OF_STORAGE.iter().chain(&["ChecksumAlgorithm"]).any(|name| given.contains_key(*name));
    if is_onto_itself && !changes {
        let why = "This copy request is illegal because it is trying to copy an object to itself without changing the \
                   object's metadata, storage class, website redirect location or encryption attributes.";
        return Err(refused("InvalidRequest", why));
    }
    if text(given, "TaggingDirective") == "REPLACE" { tags::check_of_object(records, given) } else { Ok(()) }
}

pub(super) fn copy(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let source: Members = typed(given, "Source").unwrap_or_default();
    let (_, known) = Object::of(records, &source)?;
    check_match(Some(&known), text(&source, "ETag"))?;
    let mut properties = Properties::of(records, given)?;
    if text(given, "MetadataDirective") != "REPLACE" {
        properties.headers = some(&properties.headers, &OF_STORAGE);
        properties.headers.extend(some(&known.properties.headers, &OF_CONTENT));
    }
    if text(given, "TaggingDirective") != "REPLACE" {
        properties.tags = known.properties.tags;
    }
    let object = Object { modified: records.now, properties, upload: None, ..known };
    let mut answer = object.properties.encryption();
    let result = json!({ "ETag": object.etag, "LastModified": seconds(object.modified) });
    answer.insert("CopyObjectResult".to_owned(), result);
    Ok((object.keep(records, given)?, answer))
}

/// Conditions, ranges and the bytes are the controller's affair.
pub(super) fn get(records: &Records<'_>, given: &Members) -> Answered {
    let (_, object) = Object::of(records, given)?;
    let mut answer = set(json!({
        "Blobs": object.blobs, "ETag": object.etag, "Checksum": object.checksum, "LastModified": object.modified / 1_000,
        "AcceptRanges": "bytes", "TagCount": Some(object.properties.tags.len()).filter(|count| *count > 0),
    }));
    answer.extend(object.properties.headers);
    Ok(answer)
}

pub(super) fn delete(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let mut bucket = Bucket::of(records, given)?;
    let Some(known) = find(records, &bucket, given)? else { return Ok(Decided::default()) };
    check_match(Some(&known), text(given, "IfMatch"))?;
    bucket.objects = bucket.objects.saturating_sub(1);
    Ok((vec![Object::remove(&bucket.row(text(given, "Key"))), bucket.put(&bucket.name)], Members::new()))
}

pub(super) fn delete_several(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let mut bucket = Bucket::of(records, given)?;
    let asked = at(given, "Delete.Objects").and_then(Value::as_array).filter(|all| all.len() <= BATCH_MAX);
    let asked = asked.ok_or_else(|| refused("MalformedXML", format!("Name 1 to {BATCH_MAX} objects.")))?;
    let (mut gone, mut deleted, mut errors) = (std::collections::BTreeSet::new(), Vec::new(), Vec::new());
    for one in asked.iter().filter_map(Value::as_object) {
        let found = find(records, &bucket, one);
        match found.and_then(|known| check_match(known.as_ref(), text(one, "ETag")).map(|()| known)) {
            Ok(known) => {
                gone.extend(known.map(|_| bucket.row(text(one, "Key"))));
                deleted.push(some(one, &["Key", "VersionId"]));
            }
            Err(error) => {
                errors.push(json!({ "Key": one.get("Key"), "Code": error.name.as_str(), "Message": error.message }))
            }
        }
    }
    if at(given, "Delete.Quiet") == Some(&Value::Bool(true)) {
        deleted.clear();
    }
    bucket.objects = gone.iter().fold(bucket.objects, |left, _| left.saturating_sub(1));
    let changes = gone.iter().map(|row| Object::remove(row)).chain([bucket.put(&bucket.name)]).collect();
    Ok((changes, set(json!({ "Deleted": deleted, "Errors": errors }))))
}

pub(super) fn tags(records: &Records<'_>, given: &Members) -> Answered {
    Ok(set(json!({ "TagSet": Object::of(records, given)?.1.properties.tags })))
}

/// Without any, it has none.
pub(super) fn put_tags(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (row, mut object) = Object::of(records, given)?;
    let tags = at(given, "Tagging.TagSet").and_then(Value::as_array).cloned().unwrap_or_default();
    object.properties = Properties { tags, ..object.properties }.checked()?;
    Ok((vec![object.put(&row)], Members::new()))
}

pub(super) fn acl(records: &Records<'_>, given: &Members) -> Answered {
    Ok(Object::of(records, given)?.1.properties.acl.unwrap_or_else(|| settings::canned(records, "private")))
}

pub(super) fn put_acl(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (row, mut object) = Object::of(records, given)?;
    object.properties = Properties { acl: settings::acl(records, given)?, ..object.properties }.checked()?;
    Ok((vec![object.put(&row)], Members::new()))
}
