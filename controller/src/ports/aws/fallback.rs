//! Requests for services that aren't here: with `aws.fallback_endpoint` another cloud gets them as they came, without it they are refused at
//! once, in the form that their clients read. Whose a request is, [`Destination`] says.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, Uri, header};
use axum::middleware::Next;
use axum::response::Response;
use drydock_aws_http::bodies::body_of;
use drydock_aws_http::destination::{Destination, can_be_handed_on};
use drydock_aws_http::failure::{Failure, with_id};
use drydock_aws_http::other_cloud::OtherCloud;
use drydock_aws_http::passage::{Interrupted, Upload};
use drydock_aws_http::{address, services};
use drydock_protocols::{NO_WIRE, Protocol};
use drydock_service_io::host::settings::ConfigError;
use drydock_wire::signature::Payload;
use tokio::time::Instant;

use super::{Port, request_id};
use crate::config::{AwsPort, check_fallback};
use crate::metrics::{Face, UNKNOWN};

/// What requests are counted as that were handed on.
const HANDED_ON: &str = "Beyond";
/// Where a body says what of it is signed.
const DIGEST: &str = "x-amz-content-sha256";
/// Services other than S3 that speak REST XML.
const SPEAK_XML: [&str; 2] = ["cloudfront", "route53"];

/// The other clouds of a port.
#[derive(Debug)]
pub(crate) struct Fallbacks {
    /// By the service's name in signatures. `None` keeps the service here.
    by_service: BTreeMap<String, Option<OtherCloud>>,
    default: Option<OtherCloud>,
}

impl Fallbacks {
    /// As configured.
    ///
    /// # Errors
    /// An address is invalid.
    pub(crate) fn of(port: &AwsPort) -> Result<Self, ConfigError> {
        let files = drydock_tls::open_files::granted(crate::limits::FILES_WANTED) / port.other_clouds().count().max(1);
        let cloud_at = |url: &str| check_fallback(url).map(|address| OtherCloud::at(url, address, files));
        let own = port.service_endpoints.iter().map(|(name, url)| Ok((name.clone(), Some(cloud_at(url)?))));
        Ok(Self {
            by_service: own.chain(port.keep.iter().map(|name| Ok((name.clone(), None)))).collect::<Result<_, _>>()?,
            default: port.fallback_endpoint.as_deref().map(cloud_at).transpose()?,
        })
    }

    /// Checks the names of the services that a port keeps or hands on.
    pub(crate) fn check(port: &AwsPort) -> Result<(), ConfigError> {
        if let Some(name) = port.keep.iter().find(|name| services::signed(name).is_none()) {
            let mut names: Vec<_> =
                services::names().filter(|name| services::signed(name).is_some_and(can_be_handed_on)).collect();
            names.sort_unstable();
            return Err(ConfigError(format!(
                "Drydock has no service {name:?} to keep; choose from {}",
                names.join(", ")
            )));
        }
        for name in port.service_endpoints.keys() {
            let problem = match services::signed(name) {
                _ if port.keep.contains(name) => "it is also to be kept here",
                Some(service) if !can_be_handed_on(service) => "Drydock always serves it",
                _ if name == "cloudwatch" => "its name in signatures is monitoring",
                _ if name.contains(',') => "name one service for each address",
                _ if name.is_empty() || !name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-')) => {
                    "use its name in signatures, such as dynamodb"
                }
                _ => continue,
            };
            return Err(ConfigError(format!("the service {name:?} can't have an endpoint of its own: {problem}")));
        }
        Ok(())
    }

    fn cloud(&self, service: &str) -> Option<&OtherCloud> {
        self.by_service.get(service).unwrap_or(&self.default).as_ref()
    }

    /// How far requests can be proxied, as the health check reports it.
    pub(super) fn reach(&self) -> &'static str {
        let clouds = || self.by_service.values().flatten().chain(&self.default);
        match clouds().next() {
            None => "none",
            Some(_) if clouds().all(OtherCloud::is_local) => "local",
            Some(_) => "remote",
        }
    }

    /// Whether there is another cloud for a service.
    pub(super) fn serves(&self, service: &str) -> bool {
        self.cloud(service).is_some()
    }
}

/// Before any route: a bucket may be called `metrics`.
pub(super) async fn first(port: &Port, request: Request, next: Next) -> Response {
    match Destination::of(request.uri(), request.headers(), |service| port.fallbacks.serves(service)) {
        Destination::Elsewhere(service) => Box::pin(answer(port, &service, request)).await,
        Destination::Here | Destination::Unsaid => super::streams::first(port, request, next).await,
    }
}

/// What another cloud answers, or why none does. A request that names no service goes to the cloud that serves S3.
pub(super) async fn answer(port: &Port, service: &str, request: Request) -> Response {
    let (id, begun) = (request_id(&port.core), Instant::now());
    let form = Form::of(request.uri(), request.headers(), service);
    let (counted, answered) = match port.fallbacks.cloud(if service.is_empty() { "s3" } else { service }) {
        Some(cloud) => (HANDED_ON, hand_on(port, cloud, request).await),
        None => (UNKNOWN, Err(Failure::no_such_service(service))),
    };
    let exception = answered.as_ref().err().map(Failure::exception);
    port.core.metrics.requests.answered(Face::Aws, counted, exception, begun.elapsed());
    answered.unwrap_or_else(|failure| {
        let refused = match form {
            Form::Protocol(protocol) => failure.told(protocol, &NO_WIRE, &id),
            Form::S3 => failure.told_by_s3(&id),
        };
        with_id(refused, &id)
    })
}

/// Where signatures are required, it has to have one: of its head alone where that says what the body is.
async fn hand_on(port: &Port, cloud: &OtherCloud, request: Request) -> Result<Response, Failure> {
    let (parts, body) = request.into_parts();
    port.core.await_lease().await?;
    if !port.gate.wants_signatures(&port.core) {
        return cloud.answer(parts, Upload::of(body, None)).await;
    }
    let digest = parts.headers.get(DIGEST).and_then(|digest| digest.to_str().ok());
    let upload = if let Some(digest) = digest {
        let upload = Upload::of(body, Some(digest));
        port.gate.let_by(&port.core, &parts, Payload::Declared(digest)).await?;
        if upload.is_missing() {
            return Err(Interrupted::NotAsSigned.into());
        }
        upload
    } else {
        let mut share = port.core.held.share();
        let whole = body_of(body, &mut share).await?;
        port.gate.let_by(&port.core, &parts, Payload::Whole(&whole)).await?;
        Upload::of(Body::from(port.core.held.answer(whole)), None)
    };
    cloud.answer(parts, upload).await
}

/// In which a client reads that it is refused.
enum Form {
    Protocol(Protocol),
    S3,
}

impl Form {
    fn of(uri: &Uri, headers: &HeaderMap, service: &str) -> Self {
        let content = headers.get(header::CONTENT_TYPE).and_then(|content| content.to_str().ok()).unwrap_or_default();
        Self::Protocol(match content {
            _ if address::rpc(uri).is_some() => Protocol::Cbor,
            _ if content.starts_with(Protocol::Json10.content_type()) => Protocol::Json10,
            _ if headers.contains_key("x-amz-target") => Protocol::Json11,
            _ if content.starts_with(address::FORM) => Protocol::Query,
            _ if SPEAK_XML.contains(&service) => Protocol::RestXml,
            _ if service.starts_with("s3") => return Self::S3,
            _ => Protocol::RestJson,
        })
    }
}
