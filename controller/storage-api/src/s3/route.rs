//! Which operation of S3's a request asks for, and in which bucket. Its model doesn't say all of that: several operations have one path,
//! and a bucket may be in the host's name.

use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_aws_http::destination::Destination;
use drydock_aws_http::{header, parameter};
use drydock_model::browsers::PublicNames;
use drydock_protocols::Model;
use percent_encoding::percent_decode_str;

/// An upload through a form, which S3's model lacks.
pub(super) const POST_OBJECT: &str = "PostObject";
/// The operations that share a path. The first has the parameter `id`.
const BY_ID: [[&str; 2]; 4] = [
    ["GetBucketAnalyticsConfiguration", "ListBucketAnalyticsConfigurations"],
    ["GetBucketIntelligentTieringConfiguration", "ListBucketIntelligentTieringConfigurations"],
    ["GetBucketInventoryConfiguration", "ListBucketInventoryConfigurations"],
    ["GetBucketMetricsConfiguration", "ListBucketMetricsConfigurations"],
];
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
/// The parameters that name an operation, whether Drydock has it or not. S3 ignores other parameters that it doesn't know.
const SUBRESOURCES: &str = "abac accelerate acl analytics annotation attributes cors default-storage-class delete encryption \
    intelligent-tiering inventory legal-hold lifecycle location logging metadataAnnotationTable metadataConfiguration \
    metadataInventoryTable metadataJournalTable metadataTable metrics notification object-lock ownershipControls part policy \
    policyStatus publicAccessBlock renameObject replication requestPayment restore retention select session tagging torrent \
    uploads versioning versions website";

/// The path of a request, with the bucket in front where that is in its host.
pub(super) fn path(head: &Parts, names: &PublicNames) -> String {
    let host = header(&head.headers, "host").unwrap_or_default().to_ascii_lowercase();
    let host = host.split(':').next().unwrap_or_default();
    let before_s3 = host.rsplit_once(".s3.").or_else(|| host.rsplit_once(".s3-")).map(|(bucket, _)| bucket);
    let before_endpoint = || match host.strip_suffix(drydock_model::published::AWS_HOST) {
        Some(prefix) => prefix.strip_suffix('.'),
        None => host
            .strip_suffix(".localhost")
            .or_else(|| host.strip_suffix(".drydock"))
            .filter(|_| !host.starts_with("s3.")),
    };
    match before_s3.or_else(before_endpoint).filter(|_| !names.is_given(host)) {
        Some(bucket) => format!("/{bucket}{}", head.uri.path()),
        None => head.uri.path().to_owned(),
    }
}

/// The bucket in a [`path`], or an empty text.
pub(super) fn bucket(path: &str) -> &str {
    path.split('/').nth(1).unwrap_or("")
}

pub(super) fn has_key(path: &str) -> bool {
    path.splitn(3, '/').nth(2).is_some_and(|key| !key.is_empty())
}

/// Whether a signature of version 2 covers a parameter.
pub(super) fn is_signed_parameter(name: &str) -> bool {
    name.starts_with("response-")
        || SUBRESOURCES.split(' ').chain(["partNumber", "uploadId", "versionId"]).any(|known| known == name)
}

/// `None` where it is none that is here.
pub(super) fn operation(model: &Model<'static>, head: &Parts, path: &str) -> Option<&'static str> {
    let query = head.uri.query().unwrap_or_default();
    let is_post = head.method == Method::POST && !bucket(path).is_empty() && !has_key(path);
    let Some(found) = model.operation_at(head.method.as_str(), path, query) else {
        return (is_post && (query.is_empty() || is_form(&head.method, &head.headers))).then_some(POST_OBJECT);
    };
    if let Some([get, list]) = BY_ID.into_iter().find(|pair| pair.contains(&found)) {
        return Some(if parameter(query, "id").is_some() { get } else { list });
    }
    if !PLAIN.contains(&found) {
        return Some(found);
    }
    let is_subresource = |pair: &str| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        // A subresource that is newer than this list has no value either, and must not overwrite or delete anything.
        let may_be_new = !head.method.is_safe() && value.is_empty() && !name.is_empty() && !is_amz(name);
        may_be_new || SUBRESOURCES.split(' ').any(|known| known.eq_ignore_ascii_case(name))
    };
    if query.split('&').any(is_subresource) {
        return None;
    }
    let of_upload = parameter(query, "uploadId").is_some();
    let copies = headers(head).iter().any(|(name, _)| name == "x-amz-copy-source");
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

pub(super) fn is_amz(name: &str) -> bool {
    name.get(..6).is_some_and(|prefix| prefix.eq_ignore_ascii_case("x-amz-"))
}

/// A header from a query or a form. Metadata that no header could carry literally becomes an encoded word of RFC 2047.
pub(super) fn as_header(name: &str, value: &str) -> (String, String) {
    let name = name.to_ascii_lowercase();
    let is_literal = !value.starts_with("=?") && value.bytes().all(|byte| matches!(byte, b'\t' | b' '..=b'~'));
    let is_encoded = !is_literal && name.starts_with("x-amz-meta-");
    (name, if is_encoded { format!("=?UTF-8?B?{}?=", STANDARD.encode(value)) } else { value.to_owned() })
}

fn is_hoisted(name: &str) -> bool {
    is_amz(name) || name.eq_ignore_ascii_case("if-match") || name.eq_ignore_ascii_case("if-none-match")
}

/// The headers of a request as text, followed by the `x-amz-` headers that a presigned URL carries in its query. A value that isn't
/// UTF-8 is read as ISO 8859-1.
pub(super) fn headers(head: &Parts) -> Vec<(String, String)> {
    let text = |bytes: &[u8]| match std::str::from_utf8(bytes) {
        Ok(text) => text.to_owned(),
        Err(_) => bytes.iter().copied().map(char::from).collect(),
    };
    let sent = head.headers.iter().map(|(name, value)| (name.to_string(), text(value.as_bytes())));
    let pairs = head.uri.query().unwrap_or_default().split('&').filter_map(|pair| pair.split_once('='));
    let hoisted = pairs
        .filter(|(name, _)| is_hoisted(name) && !head.headers.contains_key(*name))
        .map(|(name, value)| as_header(name, &percent_decode_str(value).decode_utf8_lossy()));
    sent.chain(hoisted).collect()
}

/// Whether a request is an upload through a form, which is how a presigned POST is sent. Only its body says that it is for S3.
pub fn is_form(method: &Method, headers: &HeaderMap) -> bool {
    method == Method::POST
        && header(headers, "content-type").is_some_and(|kind| kind.starts_with("multipart/form-data"))
}

/// Whether a browser reads a presigned URL because a page links to it, or because a page of the same site embeds it. A request whose
/// answer a script could read has an `Origin`. An open port can't verify signatures, so other sites need
/// [a better reason](super::pages) to embed an object.
pub fn is_link(request: &Request) -> bool {
    let (uri, headers) = (request.uri(), request.headers());
    let is_presigned = |name: &&str| parameter(uri.query().unwrap_or_default(), name).is_some();
    (header(headers, "sec-fetch-site") == Some("same-site") || header(headers, "sec-fetch-dest") == Some("document"))
        && !headers.contains_key("origin")
        && matches!(request.method().as_str(), "GET" | "HEAD")
        && ["Signature", "X-Amz-Signature"].iter().any(is_presigned)
        && matches!(Destination::of(uri, headers, |_| true), Destination::Elsewhere(service) if service == super::S3)
}
