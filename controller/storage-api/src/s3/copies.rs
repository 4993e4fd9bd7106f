//! The source of CopyObject and UploadPartCopy. A copied object shares the blobs of its source, and a part is a new blob.

use std::ops::Range;
use std::pin::pin;

use drydock_aws_http::failure::Failure;
use drydock_aws_http::parameter;
use drydock_service_io::storage::buckets::{invalid_argument, precondition_failed};
use drydock_service_io::storage::ranges;
use drydock_wire::s3::checksum::{DEFAULT_ALGORITHM, checksums};
use futures_util::TryStreamExt as _;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use super::objects::{blobs, came_in_parts, keep, unchanged_by};
use super::payload::Payload;
use super::{Call, refused};

const SOURCE_HEADER: &str = "x-amz-copy-source";

/// The request for GetObject that a `CopySource` stands for. S3 also takes a whole URL, and ignores its host.
fn source_of(header: &str) -> Option<Value> {
    let target = match header.strip_prefix("https://").or_else(|| header.strip_prefix("http://")) {
        Some(url) => url.split_once('/')?.1,
        None => header,
    };
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    // Go's SDK leaves the escaping to its users, who mostly escape as in a form.
    let path = path.replace('+', " ");
    let path = percent_decode_str(&path).decode_utf8_lossy();
    let (bucket, key) = path.trim_start_matches('/').split_once('/')?;
    let mut source = json!({ "Bucket": bucket, "Key": key });
    if let Some(version) = parameter(query, "versionId") {
        source["VersionId"] = json!(version);
    }
    Some(source)
}

/// The request for the source, and GetObject's response.
async fn read_source(call: &Call<'_>, header: &str) -> Result<(Value, Value), Failure> {
    let invalid = || invalid_argument(SOURCE_HEADER, SOURCE_HEADER, "Invalid copy source object key");
    let source = source_of(header).ok_or_else(invalid)?;
    super::authorize(call.port, &mut call.caller.clone(), "GetObject", &source)?;
    match call.ask("GetObject", source.clone()).await {
        Err(failure) if failure.exception() == "MethodNotAllowed" => {
            let message = "The source of a copy request may not specifically refer to a delete marker by version id.";
            Err(refused("InvalidRequest", message))
        }
        object => Ok((source, object?)),
    }
}

/// Adds what the state needs to know about the source to the request.
pub(super) async fn prepare(call: &mut Call<'_>) -> Result<(), Failure> {
    let header = call.members["CopySource"].as_str().unwrap_or_default().to_owned();
    let (mut source, object) = read_source(call, &header).await?;
    if let Some(condition) = unchanged_by(call, ("CopySource", "x-amz-copy-source-"), &object)? {
        return Err(precondition_failed(&condition).into());
    }
    if call.operation == "CopyObject" {
        // By which the state knows that it is still the one that was looked at.
        source["ETag"] = object["ETag"].clone();
        call.members["Source"] = source;
        return digest_again(call, &object).await;
    }
    if object["VersionId"].as_str().is_some_and(|id| id != "null") {
        call.members["CopySourceVersionId"] = object["VersionId"].clone();
    }
    let (blobs, size) = blobs(&object);
    let range = copied_range(call, size)?;
    let parts = call.port.host().stream_blobs(&blobs, range).await?;
    keep(call, Payload::default(), parts.map_err(Failure::from)).await
}

/// A copy has one part, and may have another checksum algorithm. In both cases its ETag and checksum need all bytes.
async fn digest_again(call: &mut Call<'_>, object: &Value) -> Result<(), Failure> {
    let stored = checksums(&object["Checksum"]).next().map(|(algorithm, _)| algorithm);
    let wanted = call.members["ChecksumAlgorithm"].as_str().or(stored);
    if wanted == stored && !came_in_parts(object) {
        return Ok(());
    }
    let mut payload = Payload::default();
    payload.compute(wanted.unwrap_or(DEFAULT_ALGORITHM));
    let (blobs, size) = blobs(object);
    let mut parts = pin!(call.port.host().stream_blobs(&blobs, 0..size).await?);
    while let Some(part) = parts.try_next().await? {
        payload.take(part)?;
    }
    let (etag, checksum) = payload.end(call.operation)?;
    call.members["ETag"] = json!(etag);
    call.members["Checksum"] = json!(checksum);
    Ok(())
}

/// Unlike the range of a read, this range needs both ends, and isn't cut to the object's size.
fn copied_range(call: &Call<'_>, size: u64) -> Result<Range<u64>, Failure> {
    let Some(header) = call.members["CopySourceRange"].as_str() else { return Ok(0..size) };
    let invalid = |message: &str| invalid_argument("x-amz-copy-source-range", header, message);
    let malformed = || {
        invalid(
            "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the \
             zero-based offsets of the first and last bytes to copy",
        )
    };
    if header.ends_with('-') || header.starts_with("bytes=-") {
        return Err(malformed().into());
    }
    let range = ranges::range(header, u64::MAX).ok_or_else(malformed)?;
    if range.start >= size {
        return Err(refused("InvalidRequest", "The specified copy range is invalid for the source object size"));
    }
    if range.end > size {
        return Err(invalid(&format!("Range specified is not valid for source object of size: {size}")).into());
    }
    Ok(range)
}
