//! CompleteMultipartUpload: verifies the checksums in the request, and adds the object's ETag and checksum to it. The state then checks
//! that the parts still have the ETags for which these were computed.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::super::failure::Failure;
use super::checksum::{composite, full_object};
use super::payload::etag_of_parts;
use super::{Call, refused};

/// Parts of the largest object, if all have the least size that S3 allows, and the last is empty.
const PARTS_MAX: usize = 1_025;
const COMPOSITE: &str = "COMPOSITE";
const FULL_OBJECT: &str = "FULL_OBJECT";

/// The members that name the upload of a request.
fn named(call: &Call<'_>) -> Value {
    json!({ "Bucket": call.members["Bucket"], "Key": call.members["Key"], "UploadId": call.members["UploadId"] })
}

/// The checksum algorithm of the upload that a part is for, if it has one.
pub(super) async fn algorithm(call: &Call<'_>) -> Result<Option<String>, Failure> {
    let mut request = named(call);
    request["MaxParts"] = json!(0);
    Ok(call.ask("ListParts", request).await?["ChecksumAlgorithm"].as_str().map(str::to_owned))
}

/// What ListParts says about the upload, and all of its parts by their numbers.
async fn listed(call: &Call<'_>) -> Result<(Value, BTreeMap<u64, Value>), Failure> {
    let (mut request, mut parts) = (named(call), BTreeMap::new());
    loop {
        let page = call.ask("ListParts", request.clone()).await?;
        let found = page["Parts"].as_array().into_iter().flatten();
        parts.extend(found.filter_map(|part| Some((part["PartNumber"].as_u64()?, part.clone()))));
        if page["IsTruncated"] != true {
            return Ok((page, parts));
        }
        request["PartNumberMarker"] = page["NextPartNumberMarker"].clone();
    }
}

/// Prepares the request for the state.
pub(super) async fn complete(call: &mut Call<'_>) -> Result<(), Failure> {
    let asked = call.members["MultipartUpload"]["Parts"].as_array().cloned().unwrap_or_default();
    if asked.len() > PARTS_MAX {
        let why = format!("An object can have at most 5 GiB here, and therefore at most {PARTS_MAX} parts.");
        return Err(refused("EntityTooLarge", why));
    }
    call.members["ETag"] = json!(etag_of_parts(asked.iter().filter_map(|part| part["ETag"].as_str())));
    let (upload, stored) = match listed(call).await {
        // The state knows whether this request repeats the one that completed the upload.
        Err(failure) if failure.exception() == "NoSuchUpload" => return Ok(()),
        listed => listed?,
    };
    let parts: Vec<&Value> = asked.iter().map(|part| verified(part, &upload, &stored)).collect::<Result<_, _>>()?;
    if !parts.is_empty() {
        let checksum = of_object(&call.members, &upload, &parts)?;
        call.members["Checksum"] = checksum;
    }
    Ok(())
}

/// The checksums among some members, by their algorithms.
fn checksums(members: &Value) -> impl Iterator<Item = (&str, &str)> {
    let all = members.as_object().into_iter().flatten();
    all.filter_map(|(name, sum)| Some((name.strip_prefix("Checksum").filter(|name| *name != "Type")?, sum.as_str()?)))
}

/// The stored part that an item of the request means, if it has the ETag and the checksums that the item says.
fn verified<'a>(asked: &Value, upload: &Value, stored: &'a BTreeMap<u64, Value>) -> Result<&'a Value, Failure> {
    let number = asked["PartNumber"].as_u64().unwrap_or_default();
    let etag = |part: &Value| part["ETag"].as_str().map(|etag| etag.trim_matches('"').to_owned());
    let part = stored.get(&number).filter(|part| etag(part) == etag(asked));
    let part =
        part.ok_or_else(|| refused("InvalidPart", format!("Part {number} could not be found, or has another ETag.")))?;
    if let Some((name, _)) = checksums(asked).find(|(name, sum)| part[format!("Checksum{name}")] != *sum) {
        return Err(refused("InvalidPart", format!("Part {number} wasn't uploaded with this {name} checksum.")));
    }
    match upload["ChecksumAlgorithm"].as_str().filter(|_| upload["ChecksumType"] == COMPOSITE) {
        Some(algorithm) if checksums(asked).all(|(name, _)| name != algorithm) => Err(refused(
            "InvalidRequest",
            format!(
                "The upload was created using a {algorithm} checksum. The complete request must include the checksum for each \
                 part. It was missing for part {number} in the request."
            ),
        )),
        _ => Ok(part),
    }
}

/// The members with the checksum of the whole object. There are none if neither the upload nor the request names an algorithm.
fn of_object(request: &Value, upload: &Value, parts: &[&Value]) -> Result<Value, Failure> {
    let said = checksums(request).next();
    let Some(algorithm) = upload["ChecksumAlgorithm"].as_str().or(said.map(|(name, _)| name)) else {
        return Ok(json!({}));
    };
    if let Some((other, _)) = checksums(request).find(|(name, _)| *name != algorithm) {
        return Err(refused(
            "InvalidRequest",
            format!("The upload has a {algorithm} checksum, not a {other} checksum."),
        ));
    }
    let is_whole = algorithm.starts_with("CRC") && said.is_some_and(|(_, sum)| !sum.contains('-'));
    let asked = request["ChecksumType"].as_str();
    let kind = upload["ChecksumType"].as_str().or(asked).unwrap_or(if is_whole { FULL_OBJECT } else { COMPOSITE });
    if asked.is_some_and(|asked| asked != kind) {
        return Err(refused("BadDigest", format!("The upload was created with the checksum type {kind}.")));
    }
    let (member, name) = (format!("Checksum{algorithm}"), algorithm.to_ascii_lowercase());
    let sums: Option<Vec<(&str, u64)>> =
        parts.iter().map(|part| Some((part[&member].as_str()?, part["Size"].as_u64()?))).collect();
    let sum = sums.and_then(|sums| if kind == COMPOSITE { composite(&name, &sums) } else { full_object(&name, &sums) });
    let sum = sum.ok_or_else(|| {
        let why = format!("The upload has no {kind} {algorithm} checksum: name it in CreateMultipartUpload.");
        refused("InvalidRequest", why)
    })?;
    let shown = if kind == COMPOSITE { format!("{sum}-{}", parts.len()) } else { sum.clone() };
    if said.is_some_and(|(_, said)| said != sum && said != shown) {
        return Err(refused(
            "BadDigest",
            format!("The {algorithm} you specified did not match the calculated checksum."),
        ));
    }
    Ok(json!({ member: shown, "ChecksumType": kind }))
}
