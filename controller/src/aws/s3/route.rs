//! Which operation of S3's a request asks for, and in which bucket. Its model doesn't say all of that: several operations have one path,
//! and a bucket may be in the host's name.

use axum::http::request::Parts;
use drydock_model::browsers::PublicNames;
use drydock_protocols::Model;

use super::super::streams::{header, parameter};

/// The operations that no parameter names, and that a request for an unknown one would be taken for.
const PLAIN: [&str; 14] = [
    "AbortMultipartUpload",
    "CompleteMultipartUpload",
    "CopyObject",
    "CreateBucket",
    "DeleteBucket",
    "DeleteObject",
    "GetObject",
    "HeadBucket",
    "HeadObject",
    "ListObjects",
    "ListParts",
    "PutObject",
    "UploadPart",
    "UploadPartCopy",
];
/// The parameters that these have, in small letters, beside those that begin with `x-` or `response-`.
const PARAMETERS: [&str; 13] = [
    "awsaccesskeyid",
    "delimiter",
    "encoding-type",
    "expires",
    "marker",
    "max-keys",
    "max-parts",
    "part-number-marker",
    "partnumber",
    "prefix",
    "signature",
    "uploadid",
    "versionid",
];

/// The path of a request, with the bucket in front where that is in its host.
pub(super) fn path(head: &Parts, names: &PublicNames) -> String {
    let host = header(&head.headers, "host").unwrap_or_default().to_ascii_lowercase();
    let host = host.split(':').next().unwrap_or_default();
    let before_s3 = host.rsplit_once(".s3.").or_else(|| host.rsplit_once(".s3-")).map(|(bucket, _)| bucket);
    let before_localhost = || host.strip_suffix(".localhost").filter(|_| !host.starts_with("s3."));
    match before_s3.or_else(before_localhost).filter(|_| !names.is_given(host)) {
        Some(bucket) => format!("/{bucket}{}", head.uri.path()),
        None => head.uri.path().to_owned(),
    }
}

/// `None` where it is none that is here.
pub(super) fn operation(model: &Model<'static>, head: &Parts, path: &str) -> Option<&'static str> {
    let query = head.uri.query().unwrap_or_default();
    let found = model.operation_at(head.method.as_str(), path, query)?;
    if !PLAIN.contains(&found) {
        return Some(found);
    }
    let is_known = |pair: &str| {
        let name = pair.split('=').next().unwrap_or_default().to_ascii_lowercase();
        name.is_empty()
            || name.starts_with("x-")
            || name.starts_with("response-")
            || PARAMETERS.contains(&name.as_str())
    };
    if !query.split('&').all(is_known) {
        return None;
    }
    let (of_upload, copies) = (parameter(query, "uploadId").is_some(), head.headers.contains_key("x-amz-copy-source"));
    Some(match (head.method.as_str(), of_upload, copies) {
        _ if found.ends_with("Bucket") || found == "ListObjects" => found,
        ("GET", true, _) => "ListParts",
        ("GET", false, _) => "GetObject",
        ("DELETE", true, _) => "AbortMultipartUpload",
        ("DELETE", false, _) => "DeleteObject",
        ("PUT", true, true) => "UploadPartCopy",
        ("PUT", true, false) => "UploadPart",
        ("PUT", false, true) => "CopyObject",
        ("PUT", false, false) => "PutObject",
        _ => found,
    })
}
