//! S3 on the AWS port. Its operations are those of a table in the state, like others; what is done here is what that can't do: the
//! bytes of objects are taken ([`payload`]) and given ([`objects`]), and buckets are found in the names of hosts ([`route`]).
//! S3 Control shares its signing name, so its requests arrive here too ([`control`]).

mod control;
mod copies;
mod cors;
mod fields;
mod form_data;
mod form_policy;
mod forms;
mod multipart;
mod objects;
mod pages;
mod payload;
mod presigned;
mod route;

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, header};
use axum::response::Response;
use drydock_aws_http::bodies::{body_of, rendered};
use drydock_aws_http::failure::{Failure, NO_ROOM};
use drydock_aws_http::passage::{Interrupted, Upload};
use drydock_aws_http::recorded;
use drydock_aws_http::services::{self, Service};
use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::Query;
use drydock_kit::authorization::Permission;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_protocols::{Answer, Model, Protocol, Sent};
use drydock_service_io::host::blobs::Kept;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::storage::buckets;
use drydock_service_io::storage::buckets::Requester;
use drydock_wire::signature::Payload;
use serde_json::{Value, json};
use tokio::time::Instant;

pub use self::cors::{FromPage, admit_page};
pub use self::route::{is_form, is_link};
use crate::{Port, request_id};

const S3: &str = "s3";
/// Where a request says what of its body is signed.
const SIGNED: &str = "x-amz-content-sha256";
/// What S3 calls the elements that its model has under other names. Some clients look.
const ROOTS: [(&str, &str); 18] = [
    ("CompleteMultipartUpload", "CompleteMultipartUploadResult"),
    ("CreateMultipartUpload", "InitiateMultipartUploadResult"),
    ("DeleteObjects", "DeleteResult"),
    ("GetBucketAcl", "AccessControlPolicy"),
    ("GetBucketCors", "CORSConfiguration"),
    ("GetBucketLifecycleConfiguration", "LifecycleConfiguration"),
    ("GetBucketTagging", "Tagging"),
    ("GetBucketWebsite", "WebsiteConfiguration"),
    ("GetObjectAcl", "AccessControlPolicy"),
    ("GetBucketVersioning", "VersioningConfiguration"),
    ("GetObjectAttributes", "GetObjectAttributesResponse"),
    ("GetObjectTagging", "Tagging"),
    ("ListBuckets", "ListAllMyBucketsResult"),
    ("ListMultipartUploads", "ListMultipartUploadsResult"),
    ("ListObjectVersions", "ListVersionsResult"),
    ("ListObjects", "ListBucketResult"),
    ("ListObjectsV2", "ListBucketResult"),
    ("ListParts", "ListPartsResult"),
];
/// The operations that S3 answers with 204, although its model says 200.
const WITHOUT_CONTENT: [&str; 6] = [
    "PutBucketAnalyticsConfiguration",
    "PutBucketIntelligentTieringConfiguration",
    "PutBucketInventoryConfiguration",
    "PutBucketMetricsConfiguration",
    "PutBucketPolicy",
    "PutBucketTagging",
];

fn refused(exception: &'static str, message: impl Into<String>) -> Failure {
    AwsError::new(Aws, ExceptionName::Own(exception), message).into()
}

/// AWS has what the request asks for.
fn unsupported(message: &str) -> Failure {
    AwsError::new(Gap, ExceptionName::Own("NotImplemented"), message).into()
}

/// One request that was let in.
struct Call<'a> {
    port: &'a dyn Port,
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
pub async fn answer(port: &dyn Port, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let upload = Upload::of(body, drydock_aws_http::header(&head.headers, SIGNED));
    if control::is_asked(&head) {
        return control::answer(port, &head, upload).await;
    }
    let (id, begun) = (request_id(port), Instant::now());
    let path = route::path(&head, port.public_names());
    let found =
        services::signed(S3).and_then(|service| Some((service, route::operation(service.model(), &head, &path)?)));
    let answered = match found {
        Some((service, route::POST_OBJECT)) => Box::pin(forms::upload(port, service, &head, &path, upload))
            .await
            .map(|answer| response_of(port, &head, answer)),
        Some((service, operation)) => carry_out(port, (service, operation), &head, &path, upload).await,
        None if head.method == Method::OPTIONS => cors::preflight(port, &head, &path).await,
        None => Err(unsupported("This operation isn't supported: Drydock implements only part of S3.")),
    };
    let name_of = |(service, operation): (&'static Service, &str)| {
        service.name_of(if operation == route::POST_OBJECT { "PutObject" } else { operation })
    };
    let counted = found.and_then(name_of);
    let host_id = id.replace('-', "");
    let exception = answered.as_ref().err().map(Failure::exception);
    port.count(counted, exception, begun.elapsed());
    let is_full = exception == Some(NO_ROOM);
    let mut response = answered
        .unwrap_or_else(|failure| failure.with_fault("InternalError").with("HostId", host_id.as_str()).told_by_s3(&id));
    // On a new connection, the retry may reach a controller that has room.
    if is_full {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    if found.is_some_and(|(service, operation)| service.only_remembers(operation)) {
        response.headers_mut().insert(recorded::HEADER, HeaderValue::from_static("true"));
    }
    let bucket = route::bucket(&path);
    let is_listing =
        found.is_some_and(|(_, operation)| operation.starts_with("ListObjects")) && response.status().is_success();
    let region = is_listing.then(|| region_of(port, bucket)).flatten();
    for (name, value) in
        [("x-amz-request-id", Some(&id)), ("x-amz-id-2", Some(&host_id)), ("x-amz-bucket-region", region.as_ref())]
    {
        if let Some(Ok(value)) = value.map(HeaderValue::try_from) {
            response.headers_mut().insert(name, value);
        }
    }
    if let Some(headers) = cors::headers(port, &head, bucket) {
        response.headers_mut().extend(headers);
    }
    response
}

fn region_of(port: &dyn Port, bucket: &str) -> Option<String> {
    buckets::region_of(&Query::new(&port.host().view().now().state, port.host().home()), bucket)
}

/// Whether a request that names no service is for a bucket, as a public object's URL is.
pub async fn names_bucket(port: &dyn Port, head: &Parts) -> bool {
    let path = route::path(head, port.public_names());
    let bucket = route::bucket(&path);
    if !buckets::is_name(bucket) {
        return false;
    }
    port.host().catch_up().await;
    head.method == Method::OPTIONS || region_of(port, bucket).is_some()
}

fn response_of(port: &dyn Port, head: &Parts, answer: Answer) -> Response {
    let has_content = !answer.body.is_empty() || head.method == Method::HEAD;
    let mut response = rendered(port.held(), answer, Protocol::RestXml);
    response.headers_mut().remove(header::CONTENT_TYPE);
    if has_content {
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/xml"));
    }
    response
}

/// Like [`caller`], for the requests to a bucket, which may also be presigned or unsigned.
async fn sender(port: &dyn Port, head: &Parts, path: &str) -> Result<Caller, Failure> {
    if let Some(url) = presigned::Url::of(head) {
        return Box::pin(url.signer(port, path)).await;
    }
    let caller = caller(port, head, false).await?;
    if !head.headers.contains_key(header::AUTHORIZATION) {
        let bucket = route::bucket(path);
        port.host().catch_up().await;
        if buckets::is_private(&Query::new(&port.host().view().now().state, port.host().home()), bucket) {
            return Err(refused("AccessDenied", "Access Denied"));
        }
    }
    Ok(caller)
}

/// Who sent a request, if it is let in.
async fn caller(port: &dyn Port, head: &Parts, is_body_missing: bool) -> Result<Caller, Failure> {
    let payload = Payload::Declared(drydock_aws_http::header(&head.headers, SIGNED).unwrap_or("UNSIGNED-PAYLOAD"));
    let caller = port.caller(head, payload, S3).await?;
    if is_body_missing {
        return Err(Interrupted::NotAsSigned.into());
    }
    Ok(caller)
}

fn authorize(port: &dyn Port, caller: &mut Caller, operation: &str, members: &Value) -> Result<(), Failure> {
    let permission = Permission::of(&port.host().view().now().state, &caller.scope, S3, operation, members);
    port.authorize(caller, &permission).map_err(|error| Failure::denied(error, Protocol::RestXml, S3))
}

/// The members of a request.
fn members(
    port: &dyn Port,
    model: &Model<'_>,
    operation: &str,
    head: &Parts,
    path: &str,
    body: &[u8],
) -> Result<Value, Failure> {
    let query = fields::query(head.uri.query().unwrap_or_default());
    let sent = Sent { path, query: &query, headers: &[], body };
    read(port, model, operation, &sent, &route::headers(head))
}

/// Like [`members`], with headers from any source.
fn read(
    port: &dyn Port,
    model: &Model<'_>,
    operation: &str,
    sent: &Sent<'_>,
    headers: &[(String, String)],
) -> Result<Value, Failure> {
    let headers: Vec<(&str, &str)> = headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let document = Protocol::RestXml.read(model, operation, &Sent { headers: &headers, ..*sent })?;
    fields::checked(port, model, operation, &document)
}

fn check_owner(members: &Value, account: &str) -> Result<(), Failure> {
    match members["ExpectedBucketOwner"].as_str().filter(|owner| *owner != account) {
        None => Ok(()),
        Some(owner) if owner.len() == 12 && owner.bytes().all(|digit| digit.is_ascii_digit()) => {
            Err(refused("AccessDenied", "Access Denied"))
        }
        Some(owner) => {
            let message =
                format!("The value of the expected bucket owner parameter must be an AWS Account ID... [{owner:.256}]");
            Err(refused("InvalidBucketOwnerAWSAccountID", message))
        }
    }
}

async fn carry_out(
    port: &dyn Port,
    (service, operation): (&'static Service, &'static str),
    head: &Parts,
    path: &str,
    upload: Upload,
) -> Result<Response, Failure> {
    let caller = sender(port, head, path).await?;
    if upload.is_missing() {
        return Err(Interrupted::NotAsSigned.into());
    }
    let mut share = port.held().share();
    let (body, upload) = match operation {
        "PutObject" | "UploadPart" => (Vec::new(), Some(upload)),
        _ => (body_of(Body::new(upload), &mut share).await?, None),
    };
    let members = members(port, service.model(), operation, head, path, &body)?;
    let mut call = Call::authorized(port, (service, operation), head, caller, members)?;
    pages::check(&call, || pages::Signature::in_head(port, head))?;
    match (operation, upload) {
        (_, Some(upload)) => objects::take(&mut call, upload).await?,
        ("GetObject" | "HeadObject", _) => return objects::give(&call).await,
        ("CopyObject" | "UploadPartCopy", _) => Box::pin(copies::prepare(&mut call)).await?,
        ("CompleteMultipartUpload", _) => multipart::complete(&mut call).await?,
        _ => {}
    }
    let answer = call.finish().await?;
    Ok(response_of(port, head, call.written(&answer)?))
}

impl<'a> Call<'a> {
    /// Checks the caller's permission, and adds the facts that only the port knows.
    fn authorized(
        port: &'a dyn Port,
        (service, operation): (&'static Service, &'static str),
        head: &'a Parts,
        caller: Caller,
        mut members: Value,
    ) -> Result<Self, Failure> {
        let home = port.host().home();
        check_owner(&members, &home.account)?;
        buckets::read_grants(operation, &mut members, &home.account)?;
        members["Region"] = json!(caller.scope.region);
        let mut caller = Caller { scope: home.clone(), ..caller };
        authorize(port, &mut caller, operation, &members)?;
        fields::refuse_customer_keys(&members)?;
        if members["BypassGovernanceRetention"] == true {
            for object in members["Delete"]["Objects"].as_array().map_or(std::slice::from_ref(&members), Vec::as_slice)
            {
                let named = json!({ "Bucket": members["Bucket"], "Key": object["Key"] });
                authorize(port, &mut caller.clone(), "BypassGovernanceRetention", &named)?;
            }
        }
        if !head.method.is_safe() {
            let trace_header = drydock_aws_http::header(&head.headers, "x-amzn-trace-id")
                .filter(|header| drydock_model::traces::is_header(header));
            let requester = Requester {
                address: head.extensions.get::<std::net::SocketAddr>().map(|client| client.ip().to_string()),
                trace_header: trace_header.unwrap_or("").to_owned(),
                is_form: is_form(&head.method, &head.headers),
            };
            members[Requester::FIELD] = json!(requester);
        }
        Ok(Self { port, service, operation, head, caller, members, kept: None })
    }

    /// Has the table carry out the request, and returns the members of the response.
    async fn finish(&mut self) -> Result<Value, Failure> {
        let mut answer = self.ask(self.operation, self.members.clone()).await?;
        if let Some(kept) = self.kept.take() {
            self.port.host().confirm_blob(kept).await?;
        }
        buckets::complete(self.operation, &self.members, &mut answer);
        fields::complete(self, &mut answer);
        Ok(answer)
    }

    async fn ask(&self, operation: &str, members: Value) -> Result<Value, Failure> {
        Ok(self.port.host().call(&self.caller, S3, operation, members).await?)
    }

    /// The members of the answer on the wire.
    fn written(&self, members: &Value) -> Result<Answer, Failure> {
        let (operation, document) = (self.operation, members.to_string().into_bytes());
        let answer = Protocol::RestXml.answer(self.service.model(), operation, document, "");
        let mut answer = answer.map_err(|error| Failure::internal(error.to_string()))?;
        if WITHOUT_CONTENT.contains(&operation) {
            answer.status = 204;
        } else if members["IsAccepted"] == true {
            answer.status = 202;
        }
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
            answer.body = renamed(&inner, "LocationConstraint").replace("></LocationConstraint>", "/>").into_bytes();
        } else if operation == "RestoreObject"
            || !(matches!(self.head.method.as_str(), "GET" | "POST") || operation.contains("Copy"))
        {
            answer.body.clear();
        }
        Ok(answer)
    }
}
