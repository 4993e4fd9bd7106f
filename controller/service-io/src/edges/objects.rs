//! Answers a distribution's requests to a bucket as S3's REST endpoint or its website endpoint would. The bucket's policy always applies,
//! because a private bucket behind a distribution is a common way to keep objects from the public.

use std::collections::BTreeMap;
use std::ops::Range;

use drydock_cloudfront::compile;
use drydock_cloudfront::origins::{Bucket, BucketReader};
use drydock_kit::blobs::Blob;
use drydock_kit::frontends::Frontend;
use drydock_kit::{Query, resources};
use drydock_proto::edge::{FetchObjectRequest, ObjectPart};
use drydock_storage::buckets::{OutsideRead, Outsider, region_of};
use futures_util::stream::{self, BoxStream, StreamExt as _};
use http::HeaderMap;
use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde_json::json;
use tonic::Status;

use crate::Host;
use crate::storage::buckets::cors_headers;
use crate::storage::ranges::{content_range, range};

/// The fields of GetObject's response that a viewer gets.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Object {
    blobs: Vec<Blob>,
    e_tag: String,
    /// In seconds since 1970.
    last_modified: u64,
    content_type: Option<String>,
    content_encoding: Option<String>,
    content_language: Option<String>,
    content_disposition: Option<String>,
    cache_control: Option<String>,
    /// In seconds since 1970, or as it was given.
    expires: Option<serde_json::Value>,
    website_redirect_location: Option<String>,
    #[serde(default)]
    metadata: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Website {
    index_document: Document,
    error_document: Document,
    redirect_all_requests_to: Option<Redirection>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Document {
    #[serde(rename = "Suffix", alias = "Key")]
    name: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Redirection {
    host_name: String,
    protocol: Option<String>,
}

/// S3's status, code and message.
#[derive(Clone, Copy)]
struct Refusal(u16, &'static str, &'static str);

const ACCESS_DENIED: Refusal = Refusal(403, "AccessDenied", "Access Denied");
const NO_SUCH_KEY: Refusal = Refusal(404, "NoSuchKey", "The specified key does not exist.");
const NO_SUCH_BUCKET: Refusal = Refusal(404, "NoSuchBucket", "The specified bucket does not exist");
const NO_WEBSITE: Refusal =
    Refusal(404, "NoSuchWebsiteConfiguration", "The specified bucket does not have a website configuration");
const NO_CORS_RULE: Refusal = Refusal(403, "AccessForbidden", "CORSResponse: This CORS request is not allowed.");
const BAD_RANGE: Refusal = Refusal(416, "InvalidRange", "The requested range is not satisfiable");
const NO_WRITES: Refusal = Refusal(501, "NotImplemented", "In Drydock, a distribution can only read a bucket.");

#[derive(Default)]
struct Reply {
    status: u16,
    headers: BTreeMap<String, String>,
    text: String,
    blobs: Vec<Blob>,
    range: Range<u64>,
}

/// One request to one bucket.
struct Fetch<'a> {
    query: Query<'a>,
    bucket: &'a Bucket,
    request: &'a FetchObjectRequest,
}

/// The head of the bucket's response, and then its body.
pub async fn fetch(
    host: &dyn Host,
    request: FetchObjectRequest,
) -> Result<BoxStream<'static, Result<ObjectPart, Status>>, Status> {
    host.catch_up().await;
    let version = host.view().now();
    let state = &version.state;
    let bucket = state.scopes().find_map(|scope| {
        let frontend: Frontend = state.document(scope, &request.distribution_arn)?;
        compile::bucket(state, scope, &frontend, &request.origin_id)
    });
    let bucket = bucket.ok_or_else(|| Status::permission_denied("no distribution has this bucket as an origin"))?;
    let query = Query::at(state, host.home(), host.clock().now_ms());
    let mut reply = Fetch { query, bucket: &bucket, request: &request }.reply();
    if reply.status != 304 {
        let length = reply.text.len() as u64 + (reply.range.end - reply.range.start);
        reply.headers.insert("content-length".to_owned(), length.to_string());
    }
    reply.headers.insert("server".to_owned(), "AmazonS3".to_owned());
    let head = ObjectPart { status: reply.status.into(), headers: reply.headers, data: Vec::new() };
    if request.method == "HEAD" {
        return Ok(stream::iter([Ok(head)]).boxed());
    }
    let unread = |error: crate::host::blobs::BlobError| Status::unavailable(error.to_string());
    let part = |data: Vec<u8>| ObjectPart { data, ..ObjectPart::default() };
    let bytes = host.stream_blobs(&reply.blobs, reply.range).await.map_err(unread)?;
    let body = bytes.map(move |data| data.map(|data| part(data.into())).map_err(unread));
    Ok(stream::iter([Ok(head), Ok(part(reply.text.into()))]).chain(body).boxed())
}

impl Fetch<'_> {
    fn header(&self, name: &str) -> Option<&str> {
        self.request.headers.get(name).map(String::as_str)
    }

    fn reply(&self) -> Reply {
        let parsed = |(name, value): (&String, &String)| Some((name.parse().ok()?, value.as_bytes().try_into().ok()?));
        let headers: HeaderMap = self.request.headers.iter().filter_map(parsed).collect();
        let cors = cors_headers(&self.query, &self.bucket.name, &self.request.method, &headers);
        // S3 reads a plus in a key as a space.
        let path = self.request.path.strip_prefix('/').unwrap_or_default().replace('+', " ");
        let key = percent_decode_str(&path).decode_utf8_lossy();
        let reply = match self.request.method.as_str() {
            _ if region_of(&self.query, &self.bucket.name).is_none() => Err(NO_SUCH_BUCKET),
            "OPTIONS" => cors.as_ref().map(|_| Reply { status: 200, ..Reply::default() }).ok_or(NO_CORS_RULE),
            "GET" | "HEAD" if self.bucket.is_website => self.of_website(&key),
            "GET" | "HEAD" => self.find(&key).and_then(|object| self.of_object(object)),
            _ => Err(NO_WRITES),
        };
        let mut reply = reply.unwrap_or_else(|refusal| self.of_refusal(refusal));
        let allowed =
            cors.iter().flatten().filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.to_owned())));
        reply.headers.extend(allowed);
        reply
    }

    fn find(&self, key: &str) -> Result<Object, Refusal> {
        let reader = match &self.bucket.reader {
            // The real account's control most likely signs, so a policy that names the distribution should work.
            BucketReader::Service | BucketReader::Unknown => Outsider::Distribution(&self.request.distribution_arn),
            BucketReader::Identity { id, canonical_user } => Outsider::Identity { id, canonical_user },
            BucketReader::Anybody => Outsider::Anybody,
        };
        let read = OutsideRead { reader, referer: self.header("referer"), user_agent: self.header("user-agent") };
        let request = json!({ "Bucket": self.bucket.name, "Key": key });
        let is_allowed = read.may_get(&self.query, &request);
        let found = Some(key)
            .filter(|key| !key.is_empty())
            .and_then(|_| resources::read(&self.query, "s3:GetObject", &request).ok());
        match found {
            Some(object) if is_allowed => {
                Object::deserialize(object).map_err(|_| Refusal(500, "InternalError", "The object can't be read."))
            }
            // Only a website tells those who can't list the bucket that a key is missing.
            None if (is_allowed && self.bucket.is_website) || read.may_list(&self.query, &request) => Err(NO_SUCH_KEY),
            _ => Err(ACCESS_DENIED),
        }
    }

    fn of_website(&self, key: &str) -> Result<Reply, Refusal> {
        let website = resources::read(&self.query, "s3:GetBucketWebsite", &json!({ "Bucket": self.bucket.name }));
        let website = website.ok().and_then(|website| Website::deserialize(website).ok()).ok_or(NO_WEBSITE)?;
        if let Some(Redirection { host_name, protocol }) = website.redirect_all_requests_to {
            return Ok(redirect(
                301,
                format!("{}://{host_name}{}", protocol.as_deref().unwrap_or("http"), self.request.path),
            ));
        }
        let index = &website.index_document.name;
        let is_folder = key.is_empty() || key.ends_with('/');
        let refusal = match self.find(&if is_folder { format!("{key}{index}") } else { key.to_owned() }) {
            Ok(Object { website_redirect_location: Some(location), .. }) => return Ok(redirect(301, location)),
            Ok(object) => return self.of_object(object),
            Err(refusal) => refusal,
        };
        if !is_folder && self.find(&format!("{key}/{index}")).is_ok() {
            return Ok(redirect(302, format!("/{}/", self.request.path.trim_start_matches('/'))));
        }
        let page = self.find(&website.error_document.name).map_err(|_| refusal)?;
        Ok(Reply { status: refusal.0, ..page.whole() })
    }

    fn of_object(&self, object: Object) -> Result<Reply, Refusal> {
        let has_tag =
            |tags: &str| tags.split(',').any(|tag| ["*", &object.e_tag].contains(&tag.trim().trim_start_matches("W/")));
        let is_unchanged = self.header("if-none-match").is_some_and(has_tag);
        let mut reply = object.whole();
        let size = reply.range.end;
        // A client that resumes a download must not get a part of another version.
        let is_same = |validator: &str| {
            ["etag", "last-modified"].iter().any(|name| reply.headers.get(*name).is_some_and(|own| own == validator))
        };
        let asked = self.header("range").filter(|_| self.header("if-range").is_none_or(is_same));
        if is_unchanged {
            (reply.status, reply.range) = (304, 0..0);
        } else if let Some(part) = asked.and_then(|asked| range(asked, size)) {
            if part.is_empty() {
                return Err(BAD_RANGE);
            }
            reply.headers.insert("content-range".to_owned(), content_range(&part, size));
            (reply.status, reply.range) = (206, part);
        }
        Ok(reply)
    }

    fn of_refusal(&self, Refusal(status, code, message): Refusal) -> Reply {
        let (content_type, text) = if self.bucket.is_website {
            (
                "text/html; charset=utf-8",
                format!(
                    "<html><body><h1>{status}</h1><ul><li>Code: {code}</li><li>Message: {message}</li></ul></body></html>\n"
                ),
            )
        } else {
            (
                "application/xml",
                format!(
                    "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error><Code>{code}</Code><Message>{message}</Message></Error>"
                ),
            )
        };
        Reply {
            status,
            headers: [("content-type".to_owned(), content_type.to_owned())].into(),
            text,
            ..Reply::default()
        }
    }
}

fn redirect(status: u16, location: String) -> Reply {
    Reply { status, headers: [("location".to_owned(), location)].into(), ..Reply::default() }
}

fn http_date(seconds: u64) -> String {
    let time = i64::try_from(seconds).ok().and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
    time.unwrap_or(jiff::Timestamp::MAX).strftime("%a, %d %b %Y %H:%M:%S GMT").to_string()
}

impl Object {
    fn whole(self) -> Reply {
        let expires = self.expires.map(|time| time.as_u64().map_or_else(|| resources::text(&time), http_date));
        let fields = [
            ("accept-ranges", Some("bytes".to_owned())),
            ("cache-control", self.cache_control),
            ("content-disposition", self.content_disposition),
            ("content-encoding", self.content_encoding),
            ("content-language", self.content_language),
            ("content-type", self.content_type),
            ("etag", Some(self.e_tag)),
            ("expires", expires),
            ("last-modified", Some(http_date(self.last_modified))),
        ];
        let own = fields.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
        let metadata = self.metadata.into_iter().map(|(name, value)| (format!("x-amz-meta-{name}"), value));
        let size = self.blobs.iter().map(|blob| blob.size).sum();
        Reply {
            status: 200,
            headers: own.chain(metadata).collect(),
            blobs: self.blobs,
            range: 0..size,
            ..Reply::default()
        }
    }
}
