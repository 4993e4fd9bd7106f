//! Objects that come in parts. Each part is a blob, and the object is the list of them: no byte is written again.

use std::collections::BTreeMap;

use drydock_kit::table::rows::{set, text, typed};
use drydock_kit::table::template::{at, seconds};
use drydock_kit::table::{Answered, Change, Decided, Members, Records, Row};
use drydock_kit::{AwsError, Millis, Query, SCHEMA_KEPT_DATA, refused};
use drydock_model::ids;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::buckets::{Bucket, owner};
use super::listing::{PAGE_MAX, repeated, shown};
use super::objects::{Object, Properties};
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
        let missing =
            || refused("NoSuchUpload", "The specified upload does not exist. It may have been aborted or completed.");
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
                return Err(refused("InvalidRequest", why));
            }
            "CRC32" | "CRC32C" => &["COMPOSITE", "FULL_OBJECT"],
            "CRC64NVME" => &["FULL_OBJECT"],
            "SHA1" | "SHA256" => &["COMPOSITE"],
            "SHA512" | "MD5" | "XXHASH64" | "XXHASH3" | "XXHASH128" if schema >= SCHEMA_KEPT_DATA => &["COMPOSITE"],
            _ => return Err(unsupported("This checksum algorithm")),
        };
        let Some(kind) = kinds.iter().find(|kind| asked.is_empty() || **kind == asked) else {
            let why = format!("The {asked} checksum type cannot be used with the {algorithm} checksum algorithm.");
            return Err(refused("InvalidRequest", why));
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

fn begin(records: &Records<'_>, given: &Members, checksum: Option<ChecksumMethod>) -> Result<Decided, AwsError> {
    let (bucket, key, id) = (Bucket::of(records, given)?, text(given, "Key"), ids::hex32(records.bits, 0));
    if Upload::count(records, &bucket.row("")) >= UPLOADS_MAX {
        return Err(records.invalid(format!("A bucket can have at most {UPLOADS_MAX} unfinished uploads here.")));
    }
    let properties = Properties::of(records, given)?;
    let upload = Upload { key: key.to_owned(), begun: records.now, properties, checksum };
    let mut answer = upload.with_method(json!({ "Bucket": bucket.name, "Key": key, "UploadId": id }));
    answer.extend(upload.properties.encryption());
    Ok((vec![upload.put(&bucket.row(&id))], answer))
}

/// Also one that the controller has copied out of an object.
pub(super) fn put_part(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (row, upload) = Upload::of(records, given)?;
    let number = typed(given, "PartNumber").filter(|number| (1..=PARTS_MAX).contains(number));
    let number = number.ok_or_else(|| records.invalid(format!("Part number must be between 1 and {PARTS_MAX}")))?;
    let [blob]: [Blob; 1] = typed(given, "Blobs").ok_or_else(|| records.invalid("Parts are put at the AWS port."))?;
    let (etag, checksum) = (text(given, "ETag").to_owned(), typed(given, "Checksum").unwrap_or_default());
    let part = Part { number, blob, etag, checksum, modified: records.now };
    let mut copied = set(json!({ "ETag": part.etag, "LastModified": seconds(part.modified) }));
    copied.extend(part.checksum.clone());
    let mut answer = set(json!({ "ETag": part.etag, "CopyPartResult": copied }));
    answer.extend(part.checksum.clone());
    answer.extend(upload.properties.encryption());
    Ok((vec![part.put(&part_row(&row, number))], answer))
}

/// Only the AWS port verifies the parts' checksums and computes the object's ETag.
pub(super) fn screen_completion(_: &Query<'_>, given: &Members) -> Result<(), AwsError> {
    if given.contains_key("ETag") {
        Ok(())
    } else {
        Err(refused("InvalidArgument", "Uploads are completed at the AWS port."))
    }
}

/// The controller has verified the request's checksums, and adds the object's as `Checksum`. A repeated request gets the same answer
/// for as long as the object is there.
pub(super) fn complete(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let id = text(given, "UploadId");
    let known = Object::get(records, &Bucket::of(records, given)?.row(text(given, "Key")));
    match known.filter(|known| known.upload.as_deref() == Some(id) && known.etag == text(given, "ETag")) {
        Some(known) => Ok((Vec::new(), completed(given, &known))),
        None => join(records, given, typed(given, "Checksum").unwrap_or_default(), Some(id.to_owned())),
    }
}

/// What entries of schema 5 do: the object has neither a checksum nor the id of its upload.
pub(super) fn complete_without_checksum(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    join(records, given, Members::new(), None)
}

fn join(records: &Records<'_>, given: &Members, checksum: Members, id: Option<String>) -> Result<Decided, AwsError> {
    let (row, upload) = Upload::of(records, given)?;
    let asked = at(given, "MultipartUpload.Parts").and_then(Value::as_array);
    let mut parts: Vec<Part> = Vec::new();
    for one in asked.ok_or_else(|| refused("MalformedXML", "You must specify at least one part"))? {
        let is_it =
            |part: &Part| one["ETag"].as_str().map(|etag| etag.trim_matches('"')) == Some(part.etag.trim_matches('"'));
        let part =
            one["PartNumber"].as_u64().and_then(|number| Part::get(records, &part_row(&row, number))).filter(is_it);
        let part = part.ok_or_else(|| refused("InvalidPart", "A part could not be found, or has another ETag."))?;
        match parts.last() {
            Some(last) if last.number >= part.number => {
                return Err(refused("InvalidPartOrder", "The list of parts was not in ascending order."));
            }
            Some(last) if last.blob.size < PART_BYTES_MIN => {
                return Err(refused(
                    "EntityTooSmall",
                    format!("Each part but the last must have {PART_BYTES_MIN} bytes."),
                ));
            }
            _ => parts.push(part),
        }
    }
    let object = Object {
        blobs: parts.into_iter().map(|part| part.blob).collect(),
        etag: text(given, "ETag").to_owned(),
        checksum,
        modified: records.now,
        properties: upload.properties,
        upload: id,
    };
    if object.size() > BLOB_BYTES_MAX {
        return Err(refused("EntityTooLarge", format!("An object can have at most {BLOB_BYTES_MAX} bytes here.")));
    }
    if typed::<u64>(given, "MpuObjectSize").is_some_and(|size| size != object.size()) {
        return Err(refused("InvalidRequest", "The parts don't have the size that x-amz-mp-object-size says."));
    }
    let mut changes = object.keep(records, given)?;
    changes.extend(end(records, &row));
    Ok((changes, completed(given, &object)))
}

/// The answer of CompleteMultipartUpload.
fn completed(given: &Members, object: &Object) -> Members {
    let (bucket, key) = (text(given, "Bucket"), text(given, "Key"));
    let answer = json!({ "Location": format!("/{bucket}/{key}"), "Bucket": bucket, "Key": key, "ETag": object.etag });
    object.checksum.clone().into_iter().chain(object.properties.encryption()).chain(set(answer)).collect()
}

pub(super) fn abort(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    Ok((end(records, &Upload::of(records, given)?.0), Members::new()))
}

pub(super) fn parts(records: &Records<'_>, given: &Members) -> Answered {
    let (row, upload) = Upload::of(records, given)?;
    let size = typed::<usize>(given, "MaxParts").unwrap_or(PAGE_MAX).min(PAGE_MAX);
    let (after, within) = (typed::<u64>(given, "PartNumberMarker").unwrap_or_default(), format!("{row}/"));
    let mut rest = Part::under(records, &within).map(|(_, part)| part).filter(|part| part.number > after);
    let page: Vec<Part> = rest.by_ref().take(size).collect();
    let shown = |part: &Part| {
        let Part { number, blob, etag, checksum, modified } = part;
        let more = json!({ "PartNumber": number, "ETag": etag, "Size": blob.size, "LastModified": seconds(*modified) });
        checksum.clone().into_iter().chain(set(more)).collect::<Members>()
    };
    Ok(upload.with_method(json!({
        "Bucket": given.get("Bucket"), "Key": upload.key, "UploadId": given.get("UploadId"), "Owner": owner(records),
        "PartNumberMarker": after, "NextPartNumberMarker": page.last().map(|part| part.number), "MaxParts": size,
        "IsTruncated": rest.next().is_some(), "Parts": page.iter().map(shown).collect::<Vec<_>>(),
    })))
}

pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let bucket = Bucket::of(records, given)?;
    let size = typed::<usize>(given, "MaxUploads").unwrap_or(PAGE_MAX).min(PAGE_MAX);
    let (prefix, delimiter, after_key) = (text(given, "Prefix"), text(given, "Delimiter"), text(given, "KeyMarker"));
    let after_id = Some(text(given, "UploadIdMarker")).filter(|id| !id.is_empty());
    // Uploads by key and id. A common prefix has an empty id and no upload.
    let mut entries = BTreeMap::new();
    for (id, upload) in Upload::under(records, &bucket.row("")) {
        let Some(rest) = upload.key.strip_prefix(prefix) else { continue };
        match rest.split_once(delimiter).filter(|_| !delimiter.is_empty()) {
            Some((first, _)) => entries.insert((format!("{prefix}{first}{delimiter}"), String::new()), None),
            None => entries.insert((upload.key.clone(), id), Some(upload)),
        };
    }
    let mut rest = entries.iter().filter(|((key, id), _)| {
        key.as_str() > after_key || (key == after_key && after_id.is_some_and(|after| id.as_str() > after))
    });
    let (mut uploads, mut prefixes, mut last) = (Vec::new(), Vec::new(), None);
    for ((key, id), upload) in rest.by_ref().take(size) {
        let key = shown(given, key);
        match upload {
            Some(upload) => {
                let named = json!({ "Key": key, "UploadId": id, "Initiated": seconds(upload.begun) });
                uploads.push(upload.with_method(named));
            }
            None => prefixes.push(json!({ "Prefix": key })),
        }
        last = Some((key, id));
    }
    let (next_key, next_id) = last.unzip();
    Ok(set(json!({
        "Bucket": bucket.name, "Prefix": repeated(given, "Prefix"), "Delimiter": repeated(given, "Delimiter"),
        "EncodingType": given.get("EncodingType"), "MaxUploads": size, "IsTruncated": rest.next().is_some(),
        "KeyMarker": repeated(given, "KeyMarker"), "UploadIdMarker": after_id, "NextKeyMarker": next_key,
        "NextUploadIdMarker": next_id, "Uploads": uploads, "CommonPrefixes": prefixes,
    })))
}
