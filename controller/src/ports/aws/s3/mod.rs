//! S3 on the AWS port. Its operations are those of a table in the state, like others; what is done here is what that can't do: the
//! bytes of objects are taken ([`payload`]) and given ([`objects`]), and buckets are found in the names of hosts ([`route`]).
//! S3 Control shares its signing name, so its requests arrive here too ([`control`]).

mod checksum;
mod control;
mod multipart;
mod objects;
mod payload;
mod route;

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use drydock_access::permissions::Permission;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_protocols::{Answer, Model, Protocol, Sent};
pub(super) use route::{is_form, is_link};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::failure::{Failure, with_id};
use super::passage::{Interrupted, Upload};
use super::services::{self, Service};
use super::signature::Payload;
use super::{Port, body_of, recorded, rendered, request_id, streams};
use crate::blobs::{BlobError, Kept};
use crate::metrics::{Face, UNKNOWN};
use crate::requests::caller::Caller;
use crate::requests::errors::ApiError;

const S3: &str = "s3";
/// The exception of a controller whose disk is full.
const NO_ROOM: &str = "InsufficientStorage";
/// Where a request says what of its body is signed.
const SIGNED: &str = "x-amz-content-sha256";
/// What S3 calls the elements that its model has under other names. Some clients look.
const ROOTS: [(&str, &str); 11] = [
    ("CompleteMultipartUpload", "CompleteMultipartUploadResult"),
    ("CreateMultipartUpload", "InitiateMultipartUploadResult"),
    ("DeleteObjects", "DeleteResult"),
    ("GetBucketVersioning", "VersioningConfiguration"),
    ("GetObjectTagging", "Tagging"),
    ("ListBuckets", "ListAllMyBucketsResult"),
    ("ListMultipartUploads", "ListMultipartUploadsResult"),
    ("ListObjectVersions", "ListVersionsResult"),
    ("ListObjects", "ListBucketResult"),
    ("ListObjectsV2", "ListBucketResult"),
    ("ListParts", "ListPartsResult"),
];

fn refused(exception: &'static str, message: impl Into<String>) -> Failure {
    AwsError::new(ExceptionName::Own(exception), message).into()
}

impl From<BlobError> for Failure {
    fn from(error: BlobError) -> Self {
        match error {
            BlobError::TooLarge => refused("EntityTooLarge", error.to_string()),
            BlobError::Full => Self::from(ApiError::Unavailable(error.to_string())).with_fault(NO_ROOM),
            _ => ApiError::Unavailable(error.to_string()).into(),
        }
    }
}

/// One request that was let in.
struct Call<'a> {
    port: &'a Port,
    service: &'static Service,
    operation: &'static str,
    head: &'a Parts,
    /// In the controllers' own region, which has all buckets.
    caller: Caller,
    members: Value,
    /// The blob that the request has uploaded.
    kept: Option<Kept>,
}

/// What S3 answers.
pub(super) async fn answer(port: &Port, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let upload = Upload::of(body, streams::header(&head.headers, SIGNED));
    if control::is_asked(&head) {
        return control::answer(port, &head, upload).await;
    }
    let (id, begun) = (request_id(&port.core), Instant::now());
    let path = route::path(&head, &port.core.public_names);
    let found =
        services::signed(S3).and_then(|service| Some((service, route::operation(service.model(), &head, &path)?)));
    let answered = match found {
        Some((service, operation)) => carry_out(port, (service, operation), &head, &path, upload).await,
        None if is_form(&head.method, &head.headers) => {
            Err(refused("NotImplemented", "Uploads through a form (presigned POST) aren't supported: presign a PUT."))
        }
        None => Err(refused("NotImplemented", "This operation isn't supported: Drydock implements only part of S3.")),
    };
    let counted = found.and_then(|(service, operation)| service.name_of(operation)).unwrap_or(UNKNOWN);
    let exception = answered.as_ref().err().map(Failure::exception);
    port.core.metrics.requests.answered(Face::Aws, counted, exception, begun.elapsed());
    let is_full = exception == Some(NO_ROOM);
    let mut response = answered.unwrap_or_else(|failure| failure.with_fault("InternalError").told_by_s3(&id));
    // On a new connection, the retry may reach a controller that has room.
    if is_full {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    if found.is_some_and(|(service, operation)| service.only_remembers(operation)) {
        response.headers_mut().insert(recorded::HEADER, HeaderValue::from_static("true"));
    }
    response
        .headers_mut()
        .extend(HeaderValue::try_from(&id).map(|id| (header::HeaderName::from_static("x-amz-request-id"), id)));
    with_id(response, &id)
}

/// Who sent a request, if it is let in.
async fn caller(port: &Port, head: &Parts, is_body_missing: bool) -> Result<Caller, Failure> {
    let payload = Payload::Declared(streams::header(&head.headers, SIGNED).unwrap_or("UNSIGNED-PAYLOAD"));
    let caller = port.gate.caller(&port.core, head, payload, S3).await?;
    if is_body_missing {
        return Err(Interrupted::NotAsSigned.into());
    }
    Ok(caller)
}

fn authorize(port: &Port, caller: &mut Caller, operation: &str, members: &Value) -> Result<(), Failure> {
    let permission = Permission::of(&port.core.view.now().state, &caller.scope, S3, operation, members);
    port.core.authorize(caller, &permission).map_err(|error| Failure::denied(error, Protocol::RestXml, S3))
}

/// The members of a request.
fn members(model: &Model<'_>, operation: &str, head: &Parts, path: &str, body: &[u8]) -> Result<Value, Failure> {
    let headers = route::headers(head);
    let headers: Vec<(&str, &str)> = headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let sent = Sent { path, query: head.uri.query().unwrap_or_default(), headers: &headers, body };
    let document = Protocol::RestXml.read(model, operation, &sent)?;
    model.held(operation, &document).map_err(|misfit| {
        drydock_requests::entrance::Rejection::misfit(misfit, ExceptionName::Own("InvalidArgument")).into()
    })
}

async fn carry_out(
    port: &Port,
    (service, operation): (&'static Service, &'static str),
    head: &Parts,
    path: &str,
    upload: Upload,
) -> Result<Response, Failure> {
    let (core, caller) = (&port.core, caller(port, head, upload.is_missing()).await?);
    let mut share = core.held.share();
    let (body, upload) = match operation {
        "PutObject" | "UploadPart" => (Vec::new(), Some(upload)),
        _ => (body_of(Body::new(upload), core, &mut share).await?, None),
    };
    let mut members = members(service.model(), operation, head, path, &body)?;
    if members.get("ExpectedBucketOwner").is_some_and(|owner| *owner != *core.scope.account) {
        return Err(refused("AccessDenied", "Access Denied"));
    }
    members["Region"] = json!(caller.scope.region);
    let mut caller = Caller { scope: core.scope.clone(), ..caller };
    authorize(port, &mut caller, operation, &members)?;
    let mut call = Call { port, service, operation, head, caller, members, kept: None };
    match (operation, upload) {
        (_, Some(upload)) => objects::take(&mut call, upload).await?,
        ("GetObject" | "HeadObject", _) => return objects::give(&call).await,
        ("CopyObject" | "UploadPartCopy", _) => objects::copy(&mut call).await?,
        ("CompleteMultipartUpload", _) => multipart::complete(&mut call).await?,
        _ => {}
    }
    let answer = call.ask(operation, call.members.clone()).await?;
    if let Some(kept) = call.kept.take() {
        core.confirm_blob(kept).await?;
    }
    Ok(rendered(core, call.written(&answer)?, Protocol::RestXml))
}

impl Call<'_> {
    async fn ask(&self, operation: &str, members: Value) -> Result<Value, Failure> {
        Ok(self.port.core.host().call(&self.caller, S3, operation, members).await?)
    }

    /// The members of the answer on the wire.
    fn written(&self, members: &Value) -> Result<Answer, Failure> {
        let (operation, document) = (self.operation, members.to_string().into_bytes());
        let answer = Protocol::RestXml.answer(self.service.model(), operation, document, "");
        let mut answer = answer.map_err(|error| Failure::internal(error.to_string()))?;
        let text = || String::from_utf8_lossy(&answer.body);
        // Texts have `<` escaped, so these are tags.
        let renamed = |text: &str, root: &str| {
            let modelled = format!("{operation}Output");
            text.replace(&format!("<{modelled}"), &format!("<{root}"))
                .replace(&format!("</{modelled}"), &format!("</{root}"))
        };
        if let Some((_, root)) = ROOTS.iter().find(|(name, _)| *name == operation) {
            answer.body = renamed(&text(), root).into_bytes();
        } else if operation == "GetBucketLocation" {
            // Its one member is the whole answer.
            let inner = text().replace("<LocationConstraint>", "").replace("</LocationConstraint>", "");
            answer.body = renamed(&inner, "LocationConstraint").into_bytes();
        } else if !matches!(self.head.method.as_str(), "GET" | "POST") && !operation.contains("Copy") {
            answer.body.clear();
        }
        Ok(answer)
    }
}
