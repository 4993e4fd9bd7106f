//! The bytes of objects, between clients and blobs. What a write has taken is added to its members before the state sees them.

use std::ops::Range;

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::Response;
use bytes::Bytes;
use drydock_kit::blobs::{BLOB_BYTES_MAX, Blob};
use futures_util::{Stream, StreamExt as _, TryStreamExt as _};
use percent_encoding::percent_decode_str;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::super::failure::Failure;
use super::super::passage::{Interrupted, Upload};
use super::super::streams::{self, content_range, header, parameter};
use super::payload::Payload;
use super::{Call, multipart, refused};
use crate::blobs::BlobError;

/// The headers of an answer that its request can set, by `ResponseContentType` and so on.
const OVERRIDDEN: [&str; 6] =
    ["CacheControl", "ContentDisposition", "ContentEncoding", "ContentLanguage", "ContentType", "Expires"];

/// Takes the body of an object, or of a part.
pub(super) async fn take(call: &mut Call<'_>, upload: Upload) -> Result<(), Failure> {
    let headers = &call.head.headers;
    let length = header(headers, "x-amz-decoded-content-length").or_else(|| header(headers, "content-length"));
    if length.and_then(|length| length.parse::<u64>().ok()).is_some_and(|length| length > BLOB_BYTES_MAX) {
        return Err(BlobError::TooLarge.into());
    }
    let payload = Payload::of(headers)?;
    let parts = Body::new(upload).into_data_stream().map_err(|error| {
        Failure::from(error.into_inner().downcast::<Interrupted>().map_or(Interrupted::CutOff, |why| *why))
    });
    keep(call, payload, parts).await?;
    // That one is about the way here.
    if let Some(encodings) = call.members["ContentEncoding"].as_str() {
        let others: Vec<&str> = encodings.split(',').map(str::trim).filter(|one| *one != "aws-chunked").collect();
        call.members["ContentEncoding"] = json!(others.join(","));
    }
    Ok(())
}

async fn keep(
    call: &mut Call<'_>,
    mut payload: Payload,
    parts: impl Stream<Item = Result<Bytes, Failure>>,
) -> Result<(), Failure> {
    // Both reads also refuse a request that has nowhere to go, before its bytes are stored.
    if call.operation == "PutObject" {
        call.ask("HeadBucket", json!({ "Bucket": call.members["Bucket"] })).await?;
    } else if let Some(algorithm) = multipart::algorithm(call).await? {
        payload.compute(&algorithm);
    }
    let core = &call.port.core;
    let incoming = core.blobs.begin().await?.with_all(parts.map(|part| payload.take(part?))).await?;
    let (etag, checksum) = payload.end()?;
    let kept = core.keep_blob(incoming, None).await?;
    call.members["Blobs"] = json!([kept.blob]);
    call.kept = Some(kept);
    (call.members["ETag"], call.members["Checksum"]) = (json!(etag), json!(checksum));
    Ok(())
}

/// Looks at the source of a copy. An object shares its blobs; a part is a new one.
pub(super) async fn copy(call: &mut Call<'_>) -> Result<(), Failure> {
    let source = call.members["CopySource"].as_str().unwrap_or_default();
    let (path, query) = source.split_once('?').unwrap_or((source, ""));
    let path = percent_decode_str(path).decode_utf8_lossy();
    let (bucket, key) = path.trim_start_matches('/').split_once('/').ok_or_else(|| {
        refused("InvalidArgument", "Copy Source must mention the source bucket and key: sourcebucket/sourcekey")
    })?;
    let version = parameter(query, "versionId").unwrap_or_else(|| "null".to_owned());
    let mut source = json!({ "Bucket": bucket, "Key": key, "VersionId": version });
    super::authorize(call.port, &mut call.caller.clone(), "GetObject", &source)?;
    let object = call.ask("GetObject", source.clone()).await?;
    if !is_wanted(&call.members, "CopySource", &object)? {
        return Err(precondition_failed());
    }
    if call.operation == "CopyObject" {
        // By which the state knows that it is still the one that was looked at.
        source["ETag"] = object["ETag"].clone();
        call.members["Source"] = source;
        return Ok(());
    }
    let (blobs, size) = blobs(&object);
    let range = match call.members["CopySourceRange"].as_str() {
        Some(asked) => streams::range(asked, size).filter(|range| !range.is_empty()).ok_or_else(invalid_range)?,
        None => 0..size,
    };
    let parts = call.port.core.read_blobs(&blobs, range).await?;
    keep(call, Payload::default(), parts.map_err(Failure::from)).await
}

/// Answers with an object, a range of it, or its headers alone.
pub(super) async fn give(call: &Call<'_>) -> Result<Response, Failure> {
    let mut object = call.ask(call.operation, call.members.clone()).await?;
    let (blobs, size) = blobs(&object);
    let is_wanted = is_wanted(&call.members, "", &object)?;
    let range = if is_wanted { asked_range(&call.members, &blobs, size)? } else { None };
    for name in OVERRIDDEN {
        if let Some(value) = call.members.get(format!("Response{name}")) {
            object[name] = value.clone();
        }
    }
    match &range {
        Some(range) => object["ContentRange"] = json!(content_range(range, size)),
        None if is_wanted && call.members["ChecksumMode"] == "ENABLED" => {
            for (name, sum) in object["Checksum"].as_object().cloned().unwrap_or_default() {
                object[name] = sum;
            }
        }
        None => {}
    }
    // Only the ETag of an object that came in parts ends with their number.
    if call.members.get("PartNumber").is_some() && object["ETag"].as_str().is_some_and(|etag| etag.contains('-')) {
        object["PartsCount"] = json!(blobs.len());
    }
    let status = match range {
        Some(_) => StatusCode::PARTIAL_CONTENT,
        None if is_wanted => StatusCode::OK,
        None => StatusCode::NOT_MODIFIED,
    };
    let range = range.unwrap_or(0..size);
    object["ContentLength"] = json!(range.end - range.start);
    let mut response = Response::new(match is_wanted && call.operation == "GetObject" {
        true => Body::from_stream(call.port.core.read_blobs(&blobs, range).await?),
        false => Body::empty(),
    });
    *response.status_mut() = status;
    let named =
        |(name, value): (String, String)| Some((HeaderName::try_from(name).ok()?, HeaderValue::try_from(value).ok()?));
    response.headers_mut().extend(call.written(&object)?.headers.into_iter().filter_map(named));
    // A page among the objects would have this port's origin, and with it a say in everything.
    response.headers_mut().insert("content-security-policy", HeaderValue::from_static("sandbox"));
    Ok(response)
}

/// The blobs of an object, and its size.
fn blobs(object: &Value) -> (Vec<Blob>, u64) {
    let blobs = Vec::<Blob>::deserialize(&object["Blobs"]).unwrap_or_default();
    let size = blobs.iter().fold(0, |size: u64, blob| size.saturating_add(blob.size));
    (blobs, size)
}

/// `None`: all of it.
fn asked_range(members: &Value, blobs: &[Blob], size: u64) -> Result<Option<Range<u64>>, Failure> {
    if let Some(number) = members.get("PartNumber") {
        let at = number.as_u64().and_then(|number| usize::try_from(number).ok()?.checked_sub(1));
        let (before, rest) = at.and_then(|at| blobs.split_at_checked(at)).ok_or_else(invalid_range)?;
        let begin: u64 = before.iter().map(|blob| blob.size).sum();
        let range = begin..begin + rest.first().ok_or_else(invalid_range)?.size;
        return Ok(Some(range).filter(|range| !range.is_empty()));
    }
    match members["Range"].as_str().and_then(|asked| streams::range(asked, size)) {
        Some(range) if range.is_empty() => Err(invalid_range()),
        range => Ok(range),
    }
}

/// HTTP's conditions, in the members that begin with `prefix`: whether the client lacks the object as it is.
///
/// # Errors
/// It isn't the one that the client asks for.
fn is_wanted(members: &Value, prefix: &str, object: &Value) -> Result<bool, Failure> {
    let member = |name: &str| &members[format!("{prefix}{name}")];
    let own = object["ETag"].as_str().unwrap_or_default().trim_matches('"');
    let is_among = |name: &str| {
        Some(member(name).as_str()?.split(',').any(|etag| ["*", own].contains(&etag.trim().trim_matches('"'))))
    };
    let is_newer = |name: &str| Some(object["LastModified"].as_f64()? > member(name).as_f64()?);
    if is_among("IfMatch").or_else(|| is_newer("IfUnmodifiedSince").map(|is_newer| !is_newer)) == Some(false) {
        return Err(precondition_failed());
    }
    Ok(is_among("IfNoneMatch").map(|is_known| !is_known).or_else(|| is_newer("IfModifiedSince")).unwrap_or(true))
}

fn precondition_failed() -> Failure {
    refused("PreconditionFailed", "At least one of the pre-conditions you specified did not hold")
}

fn invalid_range() -> Failure {
    refused("InvalidRange", "The requested range is not satisfiable")
}
