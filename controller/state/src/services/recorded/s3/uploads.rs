//! Objects that come in parts. Each part is a blob, and the object is the list of them: no byte is written again.

use drydock_model::error::EcsError;
use drydock_model::ids;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::super::changes::{Change, Decided};
use super::super::declaration::Answered;
use super::super::records::Records;
use super::super::rows::{Row, refused, set, text, typed};
use super::super::stored::{BLOB_BYTES_MAX, Blob};
use super::super::template::{Members, at, seconds};
use super::buckets::{Bucket, owner};
use super::listing::PAGE_MAX;
use super::objects::{Object, Properties};
use super::unsupported;
use crate::key::Millis;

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
    fn of(records: &Records<'_>, given: &Members) -> Result<(String, Self), EcsError> {
        let row = Bucket::of(records, given)?.row(text(given, "UploadId"));
        let found = Self::get(records, &row).filter(|upload| upload.key == text(given, "Key"));
        let missing =
            || refused("NoSuchUpload", "The specified upload does not exist. It may have been aborted or completed.");
        Ok((row, found.ok_or_else(missing)?))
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

pub(super) fn create(records: &Records<'_>, given: &Members) -> Result<Decided, EcsError> {
    let (bucket, key, id) = (Bucket::of(records, given)?, text(given, "Key"), ids::hex32(records.bits, 0));
    if Upload::count(records, &bucket.row("")) >= UPLOADS_MAX {
        return Err(records.invalid(format!("A bucket can have at most {UPLOADS_MAX} unfinished uploads here.")));
    }
    let upload = Upload { key: key.to_owned(), begun: records.now, properties: Properties::of(records, given)? };
    Ok((vec![upload.put(&bucket.row(&id))], set(json!({ "Bucket": bucket.name, "Key": key, "UploadId": id }))))
}

/// Also one that the controller has copied out of an object.
pub(super) fn put_part(records: &Records<'_>, given: &Members) -> Result<Decided, EcsError> {
    let (row, _) = Upload::of(records, given)?;
    let number = typed(given, "PartNumber").filter(|number| (1..=PARTS_MAX).contains(number));
    let number = number.ok_or_else(|| records.invalid(format!("Part number must be between 1 and {PARTS_MAX}")))?;
    let [blob]: [Blob; 1] = typed(given, "Blobs").ok_or_else(|| records.invalid("Parts are put at the AWS port."))?;
    let (etag, checksum) = (text(given, "ETag").to_owned(), typed(given, "Checksum").unwrap_or_default());
    let part = Part { number, blob, etag, checksum, modified: records.now };
    let copied = json!({ "ETag": part.etag, "LastModified": seconds(part.modified) });
    let mut answer = set(json!({ "ETag": part.etag, "CopyPartResult": copied }));
    answer.extend(part.checksum.clone());
    Ok((vec![part.put(&part_row(&row, number))], answer))
}

pub(super) fn complete(records: &Records<'_>, given: &Members) -> Result<Decided, EcsError> {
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
        checksum: Members::new(),
        modified: records.now,
        properties: upload.properties,
    };
    if object.size() > BLOB_BYTES_MAX {
        return Err(refused("EntityTooLarge", format!("An object can have at most {BLOB_BYTES_MAX} bytes here.")));
    }
    if typed::<u64>(given, "MpuObjectSize").is_some_and(|size| size != object.size()) {
        return Err(refused("InvalidRequest", "The parts don't have the size that x-amz-mp-object-size says."));
    }
    let mut changes = object.keep(records, given)?;
    changes.extend(end(records, &row));
    let (bucket, key) = (text(given, "Bucket"), upload.key);
    let answer = json!({ "Location": format!("/{bucket}/{key}"), "Bucket": bucket, "Key": key, "ETag": object.etag });
    Ok((changes, set(answer)))
}

pub(super) fn abort(records: &Records<'_>, given: &Members) -> Result<Decided, EcsError> {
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
    Ok(set(json!({
        "Bucket": given.get("Bucket"), "Key": upload.key, "UploadId": given.get("UploadId"), "Owner": owner(records),
        "PartNumberMarker": after, "NextPartNumberMarker": page.last().map(|part| part.number), "MaxParts": size,
        "IsTruncated": rest.next().is_some(), "Parts": page.iter().map(shown).collect::<Vec<_>>(),
    })))
}

pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let bucket = Bucket::of(records, given)?;
    if !text(given, "Delimiter").is_empty() {
        return Err(unsupported("A delimiter in a list of uploads"));
    }
    let size = typed::<usize>(given, "MaxUploads").unwrap_or(PAGE_MAX).min(PAGE_MAX);
    let (after_key, after_id) = (text(given, "KeyMarker"), given.get("UploadIdMarker").and_then(Value::as_str));
    let mut all: Vec<(String, String, Millis)> = Upload::under(records, &bucket.row(""))
        .map(|(id, upload)| (upload.key, id, upload.begun))
        .filter(|(key, ..)| key.starts_with(text(given, "Prefix")))
        .filter(|(key, id, _)| {
            key.as_str() > after_key || (key == after_key && after_id.is_some_and(|after| id.as_str() > after))
        })
        .collect();
    all.sort();
    let is_truncated = all.len() > size;
    all.truncate(size);
    let shown = all.iter().map(|(key, id, begun)| json!({ "Key": key, "UploadId": id, "Initiated": seconds(*begun) }));
    Ok(set(json!({
        "Bucket": bucket.name, "Prefix": given.get("Prefix"), "MaxUploads": size, "IsTruncated": is_truncated,
        "NextKeyMarker": all.last().map(|(key, ..)| key), "NextUploadIdMarker": all.last().map(|(_, id, _)| id),
        "Uploads": shown.collect::<Vec<_>>(),
    })))
}
