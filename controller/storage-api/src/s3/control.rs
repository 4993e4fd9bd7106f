//! The three operations of S3 Control for tags, by which Terraform's AWS provider reads and changes the tags of a bucket since its
//! version 6.23. They work on the same tags as GetBucketTagging and PutBucketTagging.

use std::sync::LazyLock;

use axum::body::Body;
use axum::http::HeaderValue;
use axum::http::request::Parts;
use axum::response::Response;
use drydock_aws_http::bodies::{body_of, rendered};
use drydock_aws_http::failure::{Failure, with_id};
use drydock_aws_http::passage::Upload;
use drydock_aws_http::recorded;
use drydock_protocols::{Model, NO_WIRE, Protocol};
use drydock_service_io::host::caller::Caller;
use drydock_storage::blobs::{TAG_BUCKET, UNTAG_BUCKET};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{S3, caller, members, refused, unsupported};
use crate::{Port, request_id};

/// This part of AWS's model of the service, in the form of a `wire.txt`.
const WIRE: &str = "\
service http://awss3control.amazonaws.com/doc/2018-08-20/
operation ListTagsForResource ListRequest ListTagsForResourceResult GET /v20180820/tags/{resourceArn+} 200
operation TagResource TagRequest - POST /v20180820/tags/{resourceArn+} 204
operation UntagResource UntagRequest - DELETE /v20180820/tags/{resourceArn+} 204
exception AccessDenied AccessDenied 403
exception NoSuchBucket NoSuchBucket 404
ListRequest AccountId=s@header:x-amz-account-id ResourceArn=s@path:resourceArn
ListTagsForResourceResult Tags=[Tag]Tag
TagRequest AccountId=s@header:x-amz-account-id ResourceArn=s@path:resourceArn Tags=[Tag]Tag
UntagRequest AccountId=s@header:x-amz-account-id ResourceArn=s@path:resourceArn TagKeys=[]s@query:tagKeys
Tag Key=s Value=s
needs Tag Key Value
needs TagRequest Tags
needs UntagRequest TagKeys";

static MODEL: LazyLock<Model<'static>> = LazyLock::new(|| Model::read(WIRE).unwrap_or_else(|_| NO_WIRE.clone()));

/// Each operation's name in the model and in metrics, and the operation of the state that carries it out.
const OPERATIONS: [(&str, &str, &str); 3] = [
    ("ListTagsForResource", "s3control:ListTagsForResource", "GetBucketTagging"),
    ("TagResource", "s3control:TagResource", TAG_BUCKET),
    ("UntagResource", "s3control:UntagResource", UNTAG_BUCKET),
];

/// Whether a request is for S3 Control. The header tells it from one for a bucket with the name `v20180820`.
pub(super) fn is_asked(head: &Parts) -> bool {
    head.uri.path().starts_with("/v20180820/") && head.headers.contains_key("x-amz-account-id")
}

/// What S3 Control answers.
pub(super) async fn answer(port: &dyn Port, head: &Parts, upload: Upload) -> Response {
    let (id, begun) = (request_id(port), Instant::now());
    let asked = MODEL.operation_at(head.method.as_str(), head.uri.path(), head.uri.query().unwrap_or_default());
    let found = OPERATIONS.into_iter().find(|(name, ..)| asked == Some(*name));
    let answered = match found {
        Some((name, _, of_state)) => carry_out(port, (name, of_state), head, upload).await,
        None => Err(unsupported("Of S3 Control, Drydock has only the operations for a bucket's tags.")),
    };
    let (counted, exception) = (found.map(|found| found.1), answered.as_ref().err().map(Failure::exception));
    port.count(counted, exception, begun.elapsed());
    let mut response =
        answered.unwrap_or_else(|failure| failure.with_fault("InternalError").told(Protocol::RestXml, &MODEL, &id));
    if found.is_some() {
        response.headers_mut().insert(recorded::HEADER, HeaderValue::from_static("true"));
    }
    with_id(response, &id)
}

async fn carry_out(
    port: &dyn Port,
    (operation, of_state): (&str, &str),
    head: &Parts,
    upload: Upload,
) -> Result<Response, Failure> {
    let mut caller = Caller { scope: port.host().home().clone(), ..caller(port, head, upload.is_missing()).await? };
    let mut share = port.held().share();
    let body = body_of(Body::new(upload), &mut share).await?;
    let mut members = members(port, &MODEL, operation, head, head.uri.path(), &body)?;
    if members["AccountId"] != *port.host().home().account {
        return Err(refused("AccessDenied", "Access Denied"));
    }
    let arn: Vec<&str> = members["ResourceArn"].as_str().unwrap_or_default().split(':').collect();
    let bucket = match arn[..] {
        ["arn", _, "s3", "", "", bucket] if !bucket.contains('/') => json!(bucket),
        _ => return Err(refused("InvalidRequest", "Only buckets have tags here: their ARN is arn:aws:s3:::NAME.")),
    };
    members["Bucket"] = bucket;
    super::authorize(port, &mut caller, operation, &members)?;
    let tags = match port.host().call(&caller, S3, of_state, members).await {
        Err(error) if error.exception() == "NoSuchTagSet" => Value::Null,
        answer => answer?["TagSet"].take(),
    };
    let document = json!({ "Tags": if tags.is_null() { json!([]) } else { tags } }).to_string().into_bytes();
    let answer = Protocol::RestXml.answer(&MODEL, operation, document, "");
    Ok(rendered(port.held(), answer.map_err(|error| Failure::internal(error.to_string()))?, Protocol::RestXml))
}
