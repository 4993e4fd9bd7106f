//! What GetObject, HeadObject and GetObjectAttributes say about an object. Conditions, ranges and the bytes are the AWS port's affair.

use drydock_kit::table::rows::{items, set, text, typed};
use drydock_kit::table::{Answered, Members, Records};
use serde_json::{Value, json};

use super::listing::PAGE_MAX;
use super::objects::{Object, STANDARD};
use super::setting_rules::invalid_argument;
use super::versions::{IfDeleted, Named};
use super::{archive, expiry};

/// `Blobs`, `Checksum`, `PartChecksum`, `Expiry` and `RestoredUntil` are for the controller.
pub(super) fn get(records: &Records<'_>, request: &Members) -> Answered {
    let named = Named::of(records, request, IfDeleted::NoSuchKey)?;
    let object = &named.object;
    let expiry = match request.get("VersionId") {
        Some(_) => None,
        None => expiry::of_current(records, &named.bucket, text(request, "Key"), object),
    };
    let part_index = typed::<usize>(request, "PartNumber").and_then(|number| number.checked_sub(1));
    let mut response = set(json!({
        "Blobs": object.blobs, "ETag": object.etag, "LastModified": object.modified / 1_000, "VersionId": named.shown_id(),
        "Checksum": object.checksum_fields(), "PartChecksum": part_index.and_then(|index| object.part_checksums.get(index)),
        "AcceptRanges": "bytes", "TagCount": Some(object.properties.tags.len()).filter(|count| *count > 0), "Expiry": expiry,
        "RestoredUntil": archive::restored_until(object, records.now).map(|until| until / 1_000),
    }));
    response.extend(object.properties.headers.clone());
    response.extend(object.properties.encryption(records));
    response.extend(object.properties.lock.headers());
    if object.properties.storage_class() == STANDARD {
        response.remove("StorageClass");
    }
    Ok(response)
}

pub(super) fn attributes(records: &Records<'_>, request: &Members) -> Answered {
    let named = Named::of(records, request, IfDeleted::NoSuchKey)?;
    let object = &named.object;
    let mut response = json!({ "LastModified": object.modified / 1_000, "VersionId": named.shown_id() });
    for name in items(request, "ObjectAttributes").iter().filter_map(Value::as_str) {
        response[name] = match name {
            "ETag" => json!(object.etag.trim_matches('"')),
            "Checksum" => checksum(object),
            "ObjectParts" => parts(object, request),
            "StorageClass" => json!(object.properties.storage_class()),
            "ObjectSize" => json!(object.size()),
            _ => return Err(invalid_argument("x-amz-object-attributes", name, "Invalid attribute name specified.")),
        };
    }
    Ok(set(response))
}

/// In this response, a composite checksum doesn't end with the number of parts.
fn checksum(object: &Object) -> Value {
    let mut checksum = Value::Null;
    for (name, value) in object.checksum_fields() {
        checksum[name] = json!(value.as_str().and_then(|value| value.split('-').next()));
    }
    checksum
}

/// S3 lists the parts only if they have their own checksums.
fn parts(object: &Object, request: &Members) -> Value {
    // Only the ETag of an object that came in parts ends with their number.
    if !object.etag.contains('-') {
        return Value::Null;
    }
    let count = object.blobs.len();
    if object.part_checksums.is_empty() {
        return json!({ "TotalPartsCount": count });
    }
    let size = typed::<usize>(request, "MaxParts").map_or(PAGE_MAX, |size| size.min(PAGE_MAX));
    let marker = typed::<usize>(request, "PartNumberMarker").unwrap_or(0);
    let mut page = Vec::new();
    let mut last_number = 0;
    for (index, (blob, checksum)) in object.blobs.iter().zip(&object.part_checksums).enumerate().skip(marker).take(size)
    {
        last_number = index + 1;
        let mut part = set(json!({ "PartNumber": last_number, "Size": blob.size }));
        part.extend(checksum.clone());
        page.push(part);
    }
    json!({
        "TotalPartsCount": count, "PartNumberMarker": marker, "NextPartNumberMarker": last_number, "MaxParts": size,
        "IsTruncated": marker.saturating_add(size) < count, "Parts": page,
    })
}
