//! CompleteMultipartUpload: verifies the checksums in the request, and adds the object's ETag and checksum to it. The state then checks
//! that the parts still have the ETags for which these were computed.

use std::collections::BTreeMap;

use drydock_aws_http::failure::Failure;
use drydock_model::error::Origin::Aws;
use drydock_service_io::storage::buckets::invalid_part;
use drydock_wire::s3::checksum::{DEFAULT_ALGORITHM, checksums, composite, full_object};
use serde_json::{Value, json};

use super::objects::invalid_request;
use super::payload::{Payload, etag_of_parts};
use super::{Call, refused};

/// Parts of the largest object, if all have the least size that S3 allows, and the last is empty.
const PARTS_MAX: usize = 1_025;
const COMPOSITE: &str = "COMPOSITE";
const FULL_OBJECT: &str = "FULL_OBJECT";

/// The members that name the upload of a request.
fn named(call: &Call<'_>) -> Value {
    json!({ "Bucket": call.members["Bucket"], "Key": call.members["Key"], "UploadId": call.members["UploadId"] })
}

/// Lets a part's payload compute the checksum from which that of the object will be made.
pub(super) async fn prepare_part(call: &mut Call<'_>, payload: &mut Payload) -> Result<(), Failure> {
    let mut request = named(call);
    request["MaxParts"] = json!(0);
    let upload = call.ask("ListParts", request).await?;
    let chosen = upload["ChecksumAlgorithm"].as_str();
    let expected = chosen.unwrap_or(DEFAULT_ALGORITHM).to_ascii_lowercase();
    payload.compute(&expected);
    match (chosen, payload.announced()) {
        (_, Some(actual)) if actual == expected => {}
        (None, _) => call.members["HiddenChecksum"] = json!(format!("Checksum{DEFAULT_ALGORITHM}")),
        (Some(_), None) => {}
        (Some(_), Some(actual)) => {
            let message = format!(
                "Checksum Type mismatch occurred, expected checksum Type: {expected}, actual checksum Type: {actual}"
            );
            return Err(invalid_request(message).into());
        }
    }
    Ok(())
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
    check_type(call, &upload)?;
    let parts: Vec<&Value> =
        asked.iter().map(|item| verified(call, item, &upload, &stored)).collect::<Result<_, _>>()?;
    if !parts.is_empty() {
        let checksum = of_object(call, &upload, &parts)?;
        call.members["Checksum"] = checksum;
    }
    Ok(())
}

fn check_type(call: &Call<'_>, upload: &Value) -> Result<(), Failure> {
    let kind = upload["ChecksumType"].as_str();
    if call.members["ChecksumType"].as_str().is_none_or(|asked| Some(asked) == kind) {
        return Ok(());
    }
    Err(invalid_request(format!(
        "The upload was created using the {} checksum mode. The complete request must use the same checksum mode.",
        kind.unwrap_or("null")
    ))
    .into())
}

/// The stored part that an item of the request means, if it has the ETag and the checksums that the item says.
fn verified<'a>(
    call: &Call<'_>,
    item: &Value,
    upload: &Value,
    stored: &'a BTreeMap<u64, Value>,
) -> Result<&'a Value, Failure> {
    let number = item["PartNumber"].as_u64().unwrap_or_default();
    let invalid = || invalid_part(call.members["UploadId"].as_str().unwrap_or_default(), item);
    let etag = |part: &Value| part["ETag"].as_str().map(|etag| etag.trim_matches('"').to_owned());
    let part = stored.get(&number).filter(|part| etag(part) == etag(item)).ok_or_else(invalid)?;
    let algorithm = upload["ChecksumAlgorithm"].as_str();
    for (name, sum) in checksums(item) {
        let error = || match algorithm {
            Some(algorithm) if algorithm != name => {
                let name = name.to_ascii_lowercase();
                let message = format!("The {name} you specified for part {number} did not match what we received.");
                drydock_kit::refused(Aws, "BadDigest", message)
            }
            _ => invalid(),
        };
        // S3 forgets a part's checksum in any other algorithm than the upload's.
        if part["Checksum"][format!("Checksum{name}")] != *sum || name != algorithm.unwrap_or(DEFAULT_ALGORITHM) {
            return Err(error().into());
        }
    }
    match algorithm.filter(|_| upload["ChecksumType"] == COMPOSITE) {
        Some(algorithm) if checksums(item).all(|(name, _)| name != algorithm) => Err(refused(
            "InvalidRequest",
            format!(
                "The upload was created using a {} checksum. The complete request must include the checksum for each \
                 part. It was missing for part {number} in the request.",
                algorithm.to_ascii_lowercase()
            ),
        )),
        _ => Ok(part),
    }
}

/// The fields with the checksum of the whole object.
fn of_object(call: &Call<'_>, upload: &Value, parts: &[&Value]) -> Result<Value, Failure> {
    let chosen = upload["ChecksumAlgorithm"].as_str();
    let algorithm = chosen.unwrap_or(DEFAULT_ALGORITHM);
    let kind = upload["ChecksumType"].as_str().unwrap_or(FULL_OBJECT);
    let field = format!("Checksum{algorithm}");
    let name = algorithm.to_ascii_lowercase();
    let sums: Option<Vec<(&str, u64)>> =
        parts.iter().map(|part| Some((part["Checksum"][&field].as_str()?, part["Size"].as_u64()?))).collect();
    let sum = sums.and_then(|sums| if kind == COMPOSITE { composite(&name, &sums) } else { full_object(&name, &sums) });
    // Releases computed no default checksum for parts.
    let Some(sum) = sum else { return Ok(json!({})) };
    let shown = if kind == COMPOSITE { format!("{sum}-{}", parts.len()) } else { sum.clone() };
    let mismatch = || {
        drydock_kit::refused(
            Aws,
            "BadDigest",
            format!("The {name} you specified did not match the calculated checksum."),
        )
    };
    // S3 ignores other algorithms if the upload has chosen none.
    for (other, said) in checksums(&call.members).filter(|(other, _)| chosen.is_some() || *other == algorithm) {
        if other != algorithm || (said != sum && said != shown) {
            return Err(mismatch().into());
        }
        // S3 takes a checksum without a type as composite, if the algorithm has that type.
        if kind == FULL_OBJECT && algorithm != DEFAULT_ALGORITHM && call.members["ChecksumType"].is_null() {
            return Err(mismatch().into());
        }
    }
    Ok(json!({ field: shown, "ChecksumType": kind }))
}
