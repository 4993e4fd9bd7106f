//! Objects that come in parts. Each part is a blob, and the object is the list of them: no byte is written again.

use std::collections::BTreeMap;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::rows::{set, some, text, typed};
use drydock_kit::table::template::at;
use drydock_kit::table::{Answered, Change, Decided, Members, Records, Row};
use drydock_kit::{AwsError, Leader, Millis, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, refused};
use drydock_model::ids;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::buckets::{Bucket, owner};
use super::listing::{PAGE_MAX, repeated, shown};
use super::notifications::EventKind;
use super::objects::{Object, Properties, check_match, copy_result, is_upgraded};
use super::setting_rules::invalid_argument;
use super::settings::digest;
use super::unsupported;
use crate::blobs::{BLOB_BYTES_MAX, Blob};

/// Uploads that are under way in a bucket.
const UPLOADS_MAX: usize = 1_000;
/// AWS's quotas: the highest number of a part, and the bytes of each but the last.
const PARTS_MAX: u64 = 10_000;
const PART_BYTES_MIN: u64 = 5 * 1_024 * 1_024;

/// Under its bucket and its id.
#[derive(Serialize, Deserialize)]
pub(super) struct Upload {
    key: String,
    begun: Millis,
    properties: Properties,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    checksum: Option<ChecksumMethod>,
    /// Whether the key had an object when the upload began.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    replaces: bool,
}

/// How the checksum of an upload's object is computed from those of its parts.
#[derive(Serialize, Deserialize)]
struct ChecksumMethod {
    algorithm: String,
    /// `COMPOSITE` or `FULL_OBJECT`.
    kind: String,
}

impl Row for Upload {
    const PREFIX: &'static str = "s3/upload/";
}

/// Under its upload and its number.
#[derive(Serialize, Deserialize)]
pub(super) struct Part {
    number: u64,
    pub(super) blob: Blob,
    etag: String,
    checksum: Members,
    modified: Millis,
}

impl Row for Part {
    const PREFIX: &'static str = "s3/part/";
}

impl Upload {
    /// The one that a request names, with the name of its row.
    fn of(records: &Records<'_>, given: &Members) -> Result<(String, Self), AwsError> {
        let row = Bucket::of(records, given)?.row(text(given, "UploadId"));
        let found = Self::get(records, &row).filter(|upload| upload.key == text(given, "Key"));
        let missing = || {
            let message = "The specified upload does not exist. The upload ID may be invalid, or the upload may have been \
                           aborted or completed.";
            let error = refused(Origin::missing(&text(given, "UploadId")), "NoSuchUpload", message)
                .with("UploadId", text(given, "UploadId"));
            formerly(records, error, "The specified upload does not exist. It may have been aborted or completed.")
        };
        Ok((row, found.ok_or_else(missing)?))
    }

    /// The members of an answer about this upload, with its checksum method added.
    fn with_method(&self, answer: Value) -> Members {
        let mut answer = set(answer);
        if let Some(ChecksumMethod { algorithm, kind }) = &self.checksum {
            answer.extend(set(json!({ "ChecksumAlgorithm": algorithm, "ChecksumType": kind })));
        }
        answer
    }

    /// The fields that listings have about this upload, and `more`.
    fn described(&self, records: &Records<'_>, more: Value) -> Members {
        let owner = owner(records);
        let mut fields = self.with_method(more);
        fields.extend(set(json!({
            "Owner": owner, "Initiator": { "ID": owner["ID"], "DisplayName": records.scope.account },
            "StorageClass": self.properties.storage_class(),
        })));
        fields
    }

    /// A part's checksum in the algorithm of the upload. S3 shows no other.
    fn checksum_of(&self, part: &Part) -> Members {
        let Some(method) = &self.checksum else { return Members::new() };
        some(&part.checksum, &[format!("Checksum{}", method.algorithm).as_str()])
    }
}

/// AWS's error, or the same with the message that entries of earlier schemas get.
fn formerly(records: &Records<'_>, error: AwsError, message: &str) -> AwsError {
    if is_upgraded(records) { error } else { AwsError::new(error.origin.clone(), error.name, message) }
}

/// S3's error for an item of CompleteMultipartUpload that describes no stored part.
#[must_use]
pub fn invalid_part(upload_id: &str, item: &Value) -> AwsError {
    let message = "One or more of the specified parts could not be found.  The part may not have been uploaded, or the \
                   specified entity tag may not match the part's entity tag.";
    let etag = item["ETag"].as_str().map(|etag| etag.trim_matches('"'));
    refused(Aws, "InvalidPart", message)
        .with("UploadId", upload_id)
        .with("PartNumber", item["PartNumber"].clone())
        .with("ETag", etag)
}

fn part_row(upload: &str, number: u64) -> String {
    format!("{upload}/{number:05}")
}

/// Removes an upload with its parts.
fn end(records: &Records<'_>, row: &str) -> Vec<Change> {
    let mut changes = Part::remove_under(records, &format!("{row}/"));
    changes.push(Upload::remove(row));
    changes
}

impl ChecksumMethod {
    /// The method that a request for a new upload names, if any.
    fn of(given: &Members, schema: u32) -> Result<Option<Self>, AwsError> {
        let (algorithm, asked) = (text(given, "ChecksumAlgorithm").to_ascii_uppercase(), text(given, "ChecksumType"));
        // The first is the default.
        let kinds: &[&str] = match algorithm.as_str() {
            "" if asked.is_empty() => return Ok(None),
            "" => {
                let why = "The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.";
                return Err(refused(Aws, "InvalidRequest", why));
            }
            "CRC32" | "CRC32C" => &["COMPOSITE", "FULL_OBJECT"],
            "CRC64NVME" => &["FULL_OBJECT"],
            "SHA1" | "SHA256" => &["COMPOSITE"],
            "SHA512" | "MD5" | "XXHASH64" | "XXHASH3" | "XXHASH128" if schema >= SCHEMA_KEPT_DATA => &["COMPOSITE"],
            _ => return Err(unsupported("This checksum algorithm")),
        };
        let Some(kind) = kinds.iter().find(|kind| asked.is_empty() || **kind == asked) else {
            let algorithm = if schema >= SCHEMA_KEPT_DATA { algorithm.to_ascii_lowercase() } else { algorithm };
            let why = format!("The {asked} checksum type cannot be used with the {algorithm} checksum algorithm.");
            return Err(refused(Aws, "InvalidRequest", why));
        };
        Ok(Some(Self { algorithm, kind: (*kind).to_owned() }))
    }
}

pub(super) fn create(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    begin(records, given, ChecksumMethod::of(given, records.state.schema())?)
}

/// What entries of schema 5 do: they ignore the checksum algorithm.
pub(super) fn create_without_checksum(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    begin(records, given, None)
}

/// An id has the first 24 digits of `random`, and 8 check digits. These tell an ended upload from an invented id, so nothing has to be
/// stored about ended uploads.
fn checked_id(bucket: &Bucket, key: &str, random: &str) -> String {
    format!("{random:.24}{:.8}", digest(&format!("{random:.24} {}", bucket.row(key))))
}

fn begin(records: &Records<'_>, given: &Members, checksum: Option<ChecksumMethod>) -> Result<Decided, AwsError> {
    let (bucket, key, random) = (Bucket::of(records, given)?, text(given, "Key"), ids::hex32(records.bits, 0));
    let id = if records.state.schema() >= SCHEMA_FAIR_STORES { checked_id(&bucket, key, &random) } else { random };
    if Upload::count(records, &bucket.row("")) >= UPLOADS_MAX {
        return Err(records.invalid(Gap, format!("A bucket can have at most {UPLOADS_MAX} unfinished uploads here.")));
    }
    let properties = Properties::of(records, given)?;
    let replaces = is_upgraded(records) && Object::get(records, &bucket.row(key)).is_some();
    let upload = Upload { key: key.to_owned(), begun: records.now, properties, checksum, replaces };
    let mut answer = upload.with_method(json!({ "Bucket": bucket.name, "Key": key, "UploadId": id }));
    answer.extend(upload.properties.encryption(records));
    Ok((vec![upload.put(&bucket.row(&id))], answer))
}

/// Also one that the controller has copied out of an object.
pub(super) fn put_part(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (row, upload) = Upload::of(records, given)?;
    let number = typed(given, "PartNumber").filter(|number| (1..=PARTS_MAX).contains(number));
    let number = number.ok_or_else(|| {
        let message = format!("Part number must be an integer between 1 and {PARTS_MAX}, inclusive");
        let error = invalid_argument("partNumber", &json!(given.get("PartNumber")).to_string(), &message);
        formerly(records, error, &format!("Part number must be between 1 and {PARTS_MAX}"))
    })?;
    let [blob]: [Blob; 1] =
        typed(given, "Blobs").ok_or_else(|| records.invalid(Gap, "Parts are put at the AWS port."))?;
    let (etag, checksum) = (text(given, "ETag").to_owned(), typed(given, "Checksum").unwrap_or_default());
    let part = Part { number, blob, etag, checksum, modified: records.now };
    // The AWS port names a checksum that nobody asked for, which it needs for the object's default checksum.
    let mut reported = part.checksum.clone();
    if is_upgraded(records) {
        reported.remove(text(given, "HiddenChecksum"));
    }
    let mut copied = copy_result(records, &part.etag);
    copied.extend(reported.clone());
    let mut answer = set(json!({ "ETag": part.etag, "CopyPartResult": copied }));
    answer.extend(reported);
    answer.extend(upload.properties.encryption(records));
    Ok((vec![part.put(&part_row(&row, number))], answer))
}

/// Only the AWS port verifies the parts' checksums and computes the object's ETag.
pub(super) fn screen_completion(_: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    if given.contains_key("ETag") {
        Ok(())
    } else {
        Err(refused(Gap, "InvalidArgument", "Uploads are completed at the AWS port."))
    }
}

/// The controller has verified the request's checksums, and adds the object's as `Checksum`. A repeated request gets the same answer
/// for as long as the object is there.
pub(super) fn complete(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let id = text(given, "UploadId");
    let bucket = Bucket::of(records, given)?;
    let key = text(given, "Key");
    let known = Object::get(records, &bucket.row(key));
    match known.filter(|known| known.upload.as_deref() == Some(id) && known.etag == text(given, "ETag")) {
        Some(known) => Ok((Vec::new(), completed(given, &known, known.receipt(records, &bucket, key)))),
        None => join(records, given, typed(given, "Checksum").unwrap_or_default(), Some(id.to_owned())),
    }
}

/// What entries of schema 5 do: the object has neither a checksum nor the id of its upload.
pub(super) fn complete_without_checksum(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    join(records, given, Members::new(), None)
}

/// On AWS, a condition that holds now still fails if the object was deleted or replaced during the upload.
pub(super) fn check_conflict(records: &Records<'_>, bucket: &Bucket, request: &Members) -> Result<(), AwsError> {
    let Ok((_, upload)) = Upload::of(records, request) else { return Ok(()) };
    let etag = text(request, "IfMatch");
    let matches = |object: &Object| !etag.is_empty() && check_match(&upload.key, Some(object), etag).is_ok();
    let condition = match Object::get(records, &bucket.row(&upload.key)) {
        None if upload.replaces && text(request, "IfNoneMatch") == "*" => "If-None-Match",
        Some(object) if object.modified > upload.begun && matches(&object) => "If-Match",
        _ => return Ok(()),
    };
    let message = "The conditional request cannot succeed due to a conflicting operation against this resource.";
    Err(refused(Aws, "ConditionalRequestConflict", message).with("Condition", condition).with("Key", upload.key))
}

/// The parts that a request joins. `row` is the upload's.
fn chosen_parts(records: &Records<'_>, given: &Members, row: &str) -> Result<Vec<Part>, AwsError> {
    let id = text(given, "UploadId");
    let exception = if is_upgraded(records) { "InvalidRequest" } else { "MalformedXML" };
    let items = at(given, "MultipartUpload.Parts").and_then(Value::as_array);
    let mut parts: Vec<Part> = Vec::new();
    for item in items.ok_or_else(|| refused(Aws, exception, "You must specify at least one part"))? {
        let etag = item["ETag"].as_str().map(|etag| etag.trim_matches('"'));
        let part = item["PartNumber"].as_u64().and_then(|number| Part::get(records, &part_row(row, number)));
        let Some(part) = part.filter(|part| etag == Some(part.etag.trim_matches('"'))) else {
            return Err(formerly(records, invalid_part(id, item), "A part could not be found, or has another ETag."));
        };
        match parts.last() {
            Some(last) if last.number >= part.number => {
                let message = "The list of parts was not in ascending order.";
                let error =
                    refused(Aws, "InvalidPartOrder", format!("{message} Parts must be ordered by part number."));
                return Err(formerly(records, error.with("UploadId", id), message));
            }
            Some(last) if last.blob.size < PART_BYTES_MIN => {
                let error =
                    refused(Aws, "EntityTooSmall", "Your proposed upload is smaller than the minimum allowed size")
                        .with("ProposedSize", last.blob.size)
                        .with("MinSizeAllowed", PART_BYTES_MIN)
                        .with("PartNumber", last.number)
                        .with("ETag", last.etag.trim_matches('"'));
                return Err(formerly(
                    records,
                    error,
                    &format!("Each part but the last must have {PART_BYTES_MIN} bytes."),
                ));
            }
            _ => parts.push(part),
        }
    }
    Ok(parts)
}

fn join(records: &Records<'_>, given: &Members, checksum: Members, id: Option<String>) -> Result<Decided, AwsError> {
    let (row, upload) = Upload::of(records, given)?;
    let parts = chosen_parts(records, given, &row)?;
    let mut part_checksums = Vec::new();
    if is_upgraded(records) && text(&checksum, "ChecksumType") == "COMPOSITE" {
        part_checksums.extend(parts.iter().map(|part| upload.checksum_of(part)));
    }
    let blobs = parts.into_iter().map(|part| part.blob).collect();
    let plain = Object::new(records, blobs, text(given, "ETag"), checksum, upload.properties);
    let mut object = Object { upload: id, part_checksums, ..plain };
    let size = object.size();
    if size > BLOB_BYTES_MAX {
        return Err(refused(Gap, "EntityTooLarge", format!("An object can have at most {BLOB_BYTES_MAX} bytes here.")));
    }
    if let Some(expected) = typed::<u64>(given, "MpuObjectSize").filter(|expected| *expected != size) {
        let message = format!(
            "The provided 'x-amz-mp-object-size' header value {expected} does not match what was computed: {size}"
        );
        let error = refused(Aws, "InvalidRequest", message);
        return Err(formerly(records, error, "The parts don't have the size that x-amz-mp-object-size says."));
    }
    let (mut changes, receipt) = object.keep(records, given, EventKind::CompleteMultipartUpload)?;
    changes.extend(end(records, &row));
    Ok((changes, completed(given, &object, receipt)))
}

/// The answer of CompleteMultipartUpload. The AWS port replaces `Location`, because only it knows the client's URL.
fn completed(given: &Members, object: &Object, receipt: Members) -> Members {
    let (bucket, key) = (text(given, "Bucket"), text(given, "Key"));
    let answer = json!({ "Location": format!("/{bucket}/{key}"), "Bucket": bucket, "Key": key, "ETag": object.etag });
    object.checksum.clone().into_iter().chain(receipt).chain(set(answer)).collect()
}

/// As on AWS, this also succeeds for an upload that was completed or aborted, because clients abort in their clean-up.
pub(super) fn abort(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (bucket, id) = (Bucket::of(records, given)?, text(given, "UploadId"));
    let was_issued = records.state.schema() >= SCHEMA_FAIR_STORES && checked_id(&bucket, text(given, "Key"), id) == id;
    match Upload::of(records, given) {
        Ok((row, _)) => Ok((end(records, &row), Members::new())),
        Err(_) if was_issued => Ok(Decided::default()),
        Err(missing) => Err(missing),
    }
}

/// A part's `Checksum` has all of its checksums, for the AWS port.
pub(super) fn parts(records: &Records<'_>, given: &Members) -> Answered {
    let (row, upload) = Upload::of(records, given)?;
    let size = typed::<usize>(given, "MaxParts").unwrap_or(PAGE_MAX).min(PAGE_MAX);
    let (after, within) = (typed::<u64>(given, "PartNumberMarker").unwrap_or_default(), format!("{row}/"));
    let mut rest = Part::under(records, &within).map(|(_, part)| part).filter(|part| part.number > after);
    let page: Vec<Part> = rest.by_ref().take(size).collect();
    let shown = |part: &Part| {
        let Part { number, blob, etag, checksum, modified } = part;
        let more = json!({
            "PartNumber": number, "ETag": etag, "Size": blob.size, "LastModified": modified / 1_000, "Checksum": checksum,
        });
        upload.checksum_of(part).into_iter().chain(set(more)).collect::<Members>()
    };
    Ok(upload.described(records, json!({
        "Bucket": given.get("Bucket"), "Key": upload.key, "UploadId": given.get("UploadId"),
        "PartNumberMarker": after, "NextPartNumberMarker": page.last().map_or(0, |part| part.number), "MaxParts": size,
        "IsTruncated": rest.next().is_some(), "Parts": page.iter().map(shown).collect::<Vec<_>>(),
    })))
}

pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let bucket = Bucket::of(records, given)?;
    let size = typed::<usize>(given, "MaxUploads").unwrap_or(PAGE_MAX).min(PAGE_MAX);
    let (prefix, delimiter, after_key) = (text(given, "Prefix"), text(given, "Delimiter"), text(given, "KeyMarker"));
    let after_id = if after_key.is_empty() { "" } else { text(given, "UploadIdMarker") };
    let after_time = match Upload::get(records, &bucket.row(after_id)) {
        Some(upload) if upload.key == after_key => upload.begun,
        Some(_) => return Err(invalid_argument("upload-id-marker", after_id, "Invalid uploadId marker")),
        None if after_id.is_empty() => Millis::MAX,
        // The upload has ended since, so its key starts over: a repetition is better than a gap.
        None => 0,
    };
    // Uploads by key, age and id. A common prefix has no upload.
    let mut entries = BTreeMap::new();
    for (id, upload) in Upload::under(records, &bucket.row("")) {
        let Some(rest) = upload.key.strip_prefix(prefix) else { continue };
        match rest.split_once(delimiter).filter(|_| !delimiter.is_empty()) {
            Some((first, _)) => entries.insert((format!("{prefix}{first}{delimiter}"), 0, String::new()), None),
            None => entries.insert((upload.key.clone(), upload.begun, id), Some(upload)),
        };
    }
    let marker = (after_key.to_owned(), after_time, after_id.to_owned());
    let mut rest = entries.iter().filter(|(place, _)| **place > marker);
    let mut uploads = Vec::new();
    let mut prefixes = Vec::new();
    let mut last = None;
    for ((key, _, id), upload) in rest.by_ref().take(size) {
        let key = shown(given, key);
        match upload {
            Some(upload) => {
                let named = json!({ "Key": key, "UploadId": id, "Initiated": upload.begun / 1_000 });
                uploads.push(upload.described(records, named));
            }
            None => prefixes.push(json!({ "Prefix": key })),
        }
        last = Some((key, id.as_str()));
    }
    let is_truncated = rest.next().is_some();
    // S3 never makes a prefix the marker, but a client couldn't reach the next page without it.
    let (next_key, next_id) = last.filter(|(_, id)| is_truncated || !id.is_empty()).unwrap_or_default();
    Ok(set(json!({
        "Bucket": bucket.name, "Prefix": repeated(given, "Prefix"), "Delimiter": repeated(given, "Delimiter"),
        "EncodingType": given.get("EncodingType"), "MaxUploads": size, "IsTruncated": is_truncated,
        "KeyMarker": shown(given, after_key), "UploadIdMarker": after_id, "NextKeyMarker": next_key,
        "NextUploadIdMarker": next_id, "Uploads": uploads, "CommonPrefixes": prefixes,
    })))
}
