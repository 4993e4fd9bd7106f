//! The registry of ECR's repositories, at `/v2/`: OCI's distribution API, as Docker and its kin speak it. Manifests, tags and which
//! repository has which layer are asked of the state by ECR's operations; [`layers`] moves the bytes.

mod layers;
mod manifests;
mod refusal;

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse as _, Response};
use drydock_aws_http::passage::Upload;
use drydock_kit::authorization::Permission;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::storage::images::Repository;
use drydock_storage::blobs::KEEP_ADDRESS;
use serde_json::json;
use tokio::time::Instant;

pub use self::layers::Uploads;
use self::refusal::Refusal;
use crate::Port;
use crate::limits::REGISTRY_ADDRESS_BYTES_MAX;

/// What all its requests are counted as.
const COUNTED: &str = "Registry";
/// Names what an answer is about.
const DIGEST: &str = "docker-content-digest";

/// What the registry answers.
pub async fn answer(port: &dyn Port, request: Request) -> Response {
    let ((head, body), begun) = (request.into_parts(), Instant::now());
    // As an upload, which bounds the wait for each part.
    let answered = carry_out(port, &head, Body::new(Upload::of(body, None))).await;
    let code = answered.as_ref().err().map(Refusal::code);
    port.count(Some(COUNTED), code, begun.elapsed());
    let mut response = answered.unwrap_or_else(Refusal::into_response);
    response.headers_mut().insert("docker-distribution-api-version", HeaderValue::from_static("registry/2.0"));
    response
}

async fn carry_out(port: &dyn Port, head: &Parts, body: Body) -> Result<Response, Refusal> {
    let method = head.method.as_str();
    let text = "There is no login, or it has expired: aws ecr get-login-password | docker login --username AWS --password-stdin HOST";
    let caller = port.registry_caller(head).await?;
    let caller = caller.ok_or_else(|| Refusal::new(StatusCode::UNAUTHORIZED, "UNAUTHORIZED", text))?;
    let caller = caller.at(head.extensions.get().copied());
    let path = head.uri.path().trim_start_matches("/v2").trim_start_matches('/');
    if path.is_empty() && matches!(method, "GET" | "HEAD") {
        return Ok(axum::Json(json!({})).into_response());
    }
    // From the end: a repository's name has slashes, and may have any of these words.
    let (rest, last) = path.rsplit_once('/').ok_or_else(Refusal::no_such_path)?;
    let (rest, last) = if last == "uploads" && rest.ends_with("/blobs") { (path, "") } else { (rest, last) };
    let noun =
        ["/blobs/uploads", "/blobs", "/manifests", "/referrers", "/tags"].into_iter().find(|noun| rest.ends_with(noun));
    let (name, noun) =
        noun.and_then(|noun| Some((rest.strip_suffix(noun)?, noun))).ok_or_else(Refusal::no_such_path)?;
    let last = &*percent_encoding::percent_decode_str(last).decode_utf8_lossy();
    let mut repository = Repository::at(port.host(), &caller, name).await?;
    let operation = match (method, noun) {
        (_, "/blobs/uploads") => "UploadLayerPart",
        ("GET" | "HEAD", _) => "BatchGetImage",
        ("PUT", _) => "PutImage",
        _ => "BatchDeleteImage",
    };
    let fields = json!({ "repositoryName": repository.name });
    let permission =
        Permission::of(&port.host().view().now().state, &repository.caller.scope, "ecr", operation, &fields);
    port.authorize(&mut repository.caller, &permission)
        .map_err(|error| Refusal::new(StatusCode::FORBIDDEN, "DENIED", error.message))?;
    let asked = RegistryRequest { port, head, path: name, repository };
    match (method, noun, last) {
        ("GET", "/tags", "list") => manifests::tags(&asked).await,
        ("GET", "/referrers", _) => manifests::referrers(&asked, last).await,
        ("GET" | "HEAD", "/manifests", _) => manifests::get(&asked, last).await,
        ("PUT", "/manifests", _) => manifests::put(&asked, last, body).await,
        ("DELETE", "/manifests", _) => manifests::delete(&asked, last).await,
        ("GET" | "HEAD", "/blobs", _) => layers::get(&asked, last).await,
        ("DELETE", "/blobs", _) => layers::delete(&asked, last).await,
        ("POST", "/blobs/uploads", "") => layers::begin(&asked, body).await,
        ("GET" | "PATCH" | "PUT" | "DELETE", "/blobs/uploads", _) => layers::go_on(&asked, last, body).await,
        _ => Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED, "UNSUPPORTED", "The registry has no such operation.")),
    }
}

/// The host and port by which a client knows this port. The state learns it, so that agents know images under it for the cluster's
/// own, wherever they are.
pub async fn address(port: &dyn Port, host: Option<&str>) -> Result<Option<String>, ApiError> {
    let Some(host) = host.filter(|host| host.len() <= REGISTRY_ADDRESS_BYTES_MAX) else {
        return Ok(None);
    };
    if !drydock_storage::blobs::is_address(&port.host().view().now().state, port.host().home(), host) {
        port.host()
            .call(&Caller::root(port.host().home().clone()), "ecr", KEEP_ADDRESS, json!({ "address": host }))
            .await?;
    }
    Ok(Some(host.to_owned()))
}

/// A request about a repository.
struct RegistryRequest<'a> {
    port: &'a dyn Port,
    head: &'a Parts,
    /// What it calls the repository.
    path: &'a str,
    repository: Repository,
}

impl RegistryRequest<'_> {
    fn parameter(&self, name: &str) -> Option<String> {
        drydock_aws_http::parameter(self.head.uri.query().unwrap_or_default(), name)
    }

    /// The answer that something is there now.
    fn created(&self, noun: &str, digest: &str) -> Response {
        let location = format!("/v2/{}/{noun}/{digest}", self.path);
        answered(StatusCode::CREATED, [("location", location), (DIGEST, digest.to_owned())], Body::empty())
    }
}

fn answered(status: StatusCode, headers: impl IntoIterator<Item = (&'static str, String)>, body: Body) -> Response {
    let named = |(name, value): (_, String)| {
        Some((HeaderName::from_static(name), HeaderValue::from_bytes(value.as_bytes()).ok()?))
    };
    let mut response = (status, body).into_response();
    response.headers_mut().extend(headers.into_iter().filter_map(named));
    response
}
