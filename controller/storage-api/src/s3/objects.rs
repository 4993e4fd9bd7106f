//! The bytes of objects, between clients and blobs. What a write has taken is added to its members before the state sees them.

use std::ops::Range;
use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::Response;
use bytes::Bytes;
use drydock_aws_http::failure::Failure;
use drydock_aws_http::header;
use drydock_aws_http::passage::{Interrupted, Upload};
use drydock_kit::AwsError;
use drydock_kit::Origin::Aws;
use drydock_kit::blobs::{BLOB_BYTES_MAX, Blob};
use drydock_service_io::host::blobs::BlobError;
use drydock_service_io::storage::buckets::{invalid_argument, precondition_failed};
use drydock_service_io::storage::ranges;
use drydock_service_io::storage::ranges::content_range;
use drydock_wire::s3::checksum::{DEFAULT_ALGORITHM, checksums};
use futures_util::{Stream, StreamExt as _, TryStreamExt as _};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::payload::Payload;
use super::{Call, fields, multipart, refused};

/// The headers of an answer that its request can set, by `ResponseContentType` and so on.
const OVERRIDDEN: [&str; 6] =
    ["CacheControl", "ContentDisposition", "ContentEncoding", "ContentLanguage", "ContentType", "Expires"];

pub(super) fn invalid_request(message: impl Into<String>) -> AwsError {
    drydock_kit::refused(Aws, "InvalidRequest", message)
}

/// Takes the body of an object, or of a part.
pub(super) async fn take(call: &mut Call<'_>, upload: Upload) -> Result<(), Failure> {
    let headers = &call.head.headers;
    let length = header(headers, "x-amz-decoded-content-length").or_else(|| header(headers, "content-length"));
    if length.and_then(|length| length.parse::<u64>().ok()).is_some_and(|length| length > BLOB_BYTES_MAX) {
        return Err(BlobError::TooLarge.into());
    }
    if checksums(&call.members).count() > 1 {
        return Err(invalid_request(
            "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.",
        )
        .into());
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

/// Stores the bytes as a blob, and adds it to the request.
pub(super) async fn keep(
    call: &mut Call<'_>,
    mut payload: Payload,
    parts: impl Stream<Item = Result<Bytes, Failure>>,
) -> Result<(), Failure> {
    // Both reads also refuse a request that has nowhere to go, before its bytes are stored.
    if call.operation == "PutObject" {
        call.ask("HeadBucket", json!({ "Bucket": call.members["Bucket"] })).await?;
        if payload.announced().is_none() {
            payload.compute(DEFAULT_ALGORITHM);
        }
    } else {
        multipart::prepare_part(call, &mut payload).await?;
    }
    let port = call.port;
    let incoming = port.begin_blob().await?.with_all(parts.map(|part| payload.take(part?))).await?;
    let (etag, checksum) = payload.end(call.operation)?;
    let kept = port.keep_blob(incoming, None).await?;
    call.members["Blobs"] = json!([kept.blob]);
    call.kept = Some(kept);
    (call.members["ETag"], call.members["Checksum"]) = (json!(etag), json!(checksum));
    Ok(())
}

/// A file's name in another script needs the encoding of RFC 8187.
fn check_overrides(call: &Call<'_>) -> Result<(), Failure> {
    for (field, parameter) in [
        ("ResponseCacheControl", "response-cache-control"),
        ("ResponseContentDisposition", "response-content-disposition"),
    ] {
        if let Some(value) = call.members[field].as_str().filter(|value| value.chars().any(|letter| letter > '\u{ff}'))
        {
            return Err(
                invalid_argument(parameter, value, "Header value cannot be represented using ISO-8859-1.").into()
            );
        }
    }
    Ok(())
}

/// Answers with an object, a range of it, or its headers alone.
pub(super) async fn give(call: &Call<'_>) -> Result<Response, Failure> {
    let mut object = call.ask(call.operation, call.members.clone()).await?;
    let (blobs, size) = blobs(&object);
    let is_wanted = unchanged_by(call, ("", ""), &object)?.is_none();
    let range = if is_wanted { asked_range(call, &object, &blobs, size)? } else { None };
    fields::complete(call, &mut object);
    check_overrides(call)?;
    for name in OVERRIDDEN {
        if let Some(value) = call.members.get(format!("Response{name}")) {
            object[name] = value.clone();
        }
    }
    if let Some(range) = &range {
        object["ContentRange"] = json!(content_range(range, size));
    }
    if is_wanted && call.members["ChecksumMode"] == "ENABLED" {
        add_checksum(&mut object, range.as_ref().is_none_or(|range| *range == (0..size)));
    }
    if call.members.get("PartNumber").is_some() && came_in_parts(&object) {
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
        true => Body::from_stream(call.port.host().stream_blobs(&blobs, range).await?),
        false => Body::empty(),
    });
    *response.status_mut() = status;
    let named = |(name, value): (String, String)| {
        Some((HeaderName::try_from(name).ok()?, HeaderValue::from_bytes(value.as_bytes()).ok()?))
    };
    response.headers_mut().extend(call.written(&object)?.headers.into_iter().filter_map(named));
    // A page among the objects would have this port's origin, and with it a say in everything.
    response.headers_mut().insert("content-security-policy", HeaderValue::from_static("sandbox"));
    Ok(response)
}

/// The blobs of an object, and its size.
pub(super) fn blobs(object: &Value) -> (Vec<Blob>, u64) {
    let blobs = Vec::<Blob>::deserialize(&object["Blobs"]).unwrap_or_default();
    let size = blobs.iter().fold(0, |size: u64, blob| size.saturating_add(blob.size));
    (blobs, size)
}

/// Only the ETag of an object that came in parts ends with their number. A copy has its blobs, but only one part.
pub(super) fn came_in_parts(object: &Value) -> bool {
    object["ETag"].as_str().is_some_and(|etag| etag.contains('-'))
}

/// Clients verify the checksum of a response, so it must be that of the bytes which they get.
fn add_checksum(object: &mut Value, is_whole: bool) {
    let sums = object["PartChecksum"].as_object().or(object["Checksum"].as_object().filter(|_| is_whole));
    let Some(sums) = sums.cloned() else { return };
    object["ChecksumType"] = object["Checksum"]["ChecksumType"].clone();
    for (name, sum) in sums {
        object[name] = sum;
    }
}

/// `None`: all of it.
fn asked_range(call: &Call<'_>, object: &Value, blobs: &[Blob], size: u64) -> Result<Option<Range<u64>>, Failure> {
    let asked = call.members["Range"].as_str();
    let Some(number) = call.members["PartNumber"].as_i64() else {
        let range = asked.and_then(|asked| ranges::range(asked, size));
        if range.as_ref().is_some_and(|range| range.is_empty()) {
            let failure = refused("InvalidRange", "The requested range is not satisfiable");
            return Err(failure.with("RangeRequested", asked).with("ActualObjectSize", size));
        }
        return Ok(range);
    };
    if asked.is_some() {
        return Err(invalid_request("Cannot specify both Range header and partNumber query parameter").into());
    }
    let sizes: Vec<u64> = if came_in_parts(object) { blobs.iter().map(|blob| blob.size).collect() } else { vec![size] };
    let Some((length, before)) = usize::try_from(number).ok().and_then(|count| sizes.get(..count)?.split_last()) else {
        let failure = refused("InvalidPartNumber", "The requested partnumber is not satisfiable");
        return Err(failure.with("PartNumberRequested", number).with("ActualPartCount", sizes.len()));
    };
    let begin: u64 = before.iter().sum();
    Ok(Some(begin..begin + length).filter(|range| !range.is_empty()))
}

/// Evaluates HTTP's conditions, whose fields and headers begin with these prefixes. Returns the header by which the client says that
/// it has the object already.
///
/// # Errors
/// The object isn't the one that the client asks for.
pub(super) fn unchanged_by(
    call: &Call<'_>,
    (field_prefix, header_prefix): (&str, &str),
    object: &Value,
) -> Result<Option<String>, Failure> {
    let field = |name: &str| &call.members[format!("{field_prefix}{name}")];
    let own = object["ETag"].as_str().unwrap_or_default().trim_matches('"');
    let is_among = |name: &str| {
        Some(field(name).as_str()?.split(',').any(|etag| ["*", own].contains(&etag.trim().trim_matches('"'))))
    };
    let is_newer = |name: &str| Some(object["LastModified"].as_f64()? > field(name).as_f64()?);
    // RFC 9110, 13.2.2: a condition on the ETag overrules its counterpart on the time.
    let failed = match is_among("IfMatch") {
        Some(matches) => (!matches).then_some("If-Match"),
        None => (is_newer("IfUnmodifiedSince") == Some(true)).then_some("If-Unmodified-Since"),
    };
    if let Some(name) = failed {
        return Err(precondition_failed(&format!("{header_prefix}{name}")).into());
    }
    // S3 ignores a time in the future.
    let now = Duration::from_millis(call.port.host().clock().now_ms()).as_secs_f64();
    let is_past = field("IfModifiedSince").as_f64().is_some_and(|since| since <= now);
    let unchanged = match is_among("IfNoneMatch") {
        Some(matches) => matches.then_some("If-None-Match"),
        None => (is_past && is_newer("IfModifiedSince") == Some(false)).then_some("If-Modified-Since"),
    };
    Ok(unchanged.map(|name| format!("{header_prefix}{name}")))
}
