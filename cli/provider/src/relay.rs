//! The provider's HTTP proxy. It passes every request to the cluster's AWS port, and remembers the refusals, because the provider's errors
//! don't have their origins.

use std::collections::VecDeque;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use bytes::Bytes;
use drydock_model::error::Origin;
use drydock_tls::{local_users, plain_http};
use http::header::{CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING};
use http::{HeaderMap, Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::sync::Mutex;

use crate::RELAY_HOST;
use crate::refusals::{Refusal, quoted_in};

/// Older refusals are forgotten. Most are expected ones, such as those for a bucket's absent settings.
const REFUSALS_MAX: usize = 10_000;
/// A larger response, which only an object of S3 can be, fails its request.
const RESPONSE_BYTES_MAX: u64 = 1 << 30;
/// The URL of a queue or a repository has the host by which its client has reached the service.
const SERVICES_WITH_URLS: [&str; 2] = ["ecr", "sqs"];
/// The starts of the operations that create or change a resource.
const WRITES: [&str; 10] =
    ["Add", "Associate", "Attach", "Authorize", "Create", "Modify", "Put", "Register", "Set", "Update"];
const DELETION: &str = "Delete";

pub(crate) struct Relay {
    pub(crate) address: SocketAddr,
    /// The `host:port` of the AWS port.
    cluster: String,
    /// No task runs in a check, so nothing lets go of a resource while the provider retries its deletion.
    is_check: bool,
    refusals: Mutex<VecDeque<Refusal>>,
}

impl Relay {
    /// Serves until the process ends.
    pub(crate) async fn start(cluster: String, is_check: bool) -> io::Result<Arc<Self>> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let relay = Arc::new(Self { address: listener.local_addr()?, cluster, is_check, refusals: Mutex::default() });
        tokio::spawn(relay.clone().serve(listener));
        Ok(relay)
    }

    /// The cluster's endpoint for the provider.
    pub(crate) fn endpoint(&self) -> String {
        format!("http://{}", self.authority())
    }

    fn authority(&self) -> String {
        format!("{RELAY_HOST}:{}", self.cluster.rsplit_once(':').map_or("80", |(_, port)| port))
    }

    pub(crate) async fn refusal_behind(&self, error: &str) -> Option<Refusal> {
        quoted_in(error, self.refusals.lock().await.iter()).cloned()
    }

    async fn serve(self: Arc<Self>, listener: TcpListener) {
        while let Ok((stream, _)) = listener.accept().await {
            // The cluster takes the relay's requests for its owner's.
            let (relay, stranger) = (self.clone(), local_users::check(&stream).err().map(|why| why.to_string()));
            let service = service_fn(move |request| relay.clone().pass(request, stranger.clone()));
            // The provider reports a broken connection itself.
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    }

    async fn pass(
        self: Arc<Self>,
        request: Request<Incoming>,
        stranger: Option<String>,
    ) -> io::Result<Response<Full<Bytes>>> {
        if let Some(why) = stranger {
            return Response::builder().status(StatusCode::FORBIDDEN).body(why.into()).map_err(io::Error::other);
        }
        let (mut head, body) = request.into_parts();
        let body = body.collect().await.map_err(io::Error::other)?.to_bytes();
        head.headers.remove(TRANSFER_ENCODING);
        let request = Request::from_parts(head, body);
        let signature = header(request.headers(), "authorization");
        let names_host =
            SERVICES_WITH_URLS.iter().any(|service| signature.contains(&format!("/{service}/aws4_request")));
        let (is_write, is_deletion) = (is_write(&request), is_deletion(&request));

        let mut response = plain_http::send(&*self.cluster, request, RESPONSE_BYTES_MAX).await?;
        if let Some(refusal) = Refusal::of(&response) {
            let mut refusals = self.refusals.lock().await;
            // The provider takes the exception for a missing resource as a deletion's success.
            let is_lasting =
                is_write || (self.is_check && is_deletion && !matches!(refusal.origin, Origin::Missing(_)));
            if is_lasting && refusal.ends_retries(refusals.iter()) {
                // The provider chooses what to retry by the exception. Its error still has the request's id, which leads to the refusal.
                *response.status_mut() = StatusCode::BAD_REQUEST;
                response.body_mut().clear();
                for name in ["content-length", "x-amz-crc32", "x-amzn-errortype", "x-amzn-query-error"] {
                    response.headers_mut().remove(name);
                }
            }
            if refusals.len() == REFUSALS_MAX {
                refusals.pop_front();
            }
            refusals.push_back(refusal);
        } else if names_host && !header(response.headers(), "content-type").contains("cbor") {
            // The stack gives these URLs to its containers, which don't know the relay's name for the cluster.
            let text = String::from_utf8_lossy(response.body());
            *response.body_mut() = text.replace(&self.authority(), &self.cluster).into_bytes();
            response.headers_mut().remove(CONTENT_LENGTH);
        }
        response.headers_mut().remove(TRANSFER_ENCODING);
        response.headers_mut().remove(CONNECTION);
        Ok(response.map(|body| Full::new(body.into())))
    }
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// `None` for the protocols that name an operation by its method and path.
fn operation(request: &Request<Bytes>) -> Option<&str> {
    let in_target = header(request.headers(), "x-amz-target").rsplit('.').next().filter(|name| !name.is_empty());
    let in_path = request.uri().path().split_once("/operation/").map(|(_, name)| name);
    let mut fields = std::str::from_utf8(request.body()).unwrap_or_default().split('&');
    in_target.or(in_path).or_else(|| fields.find_map(|field| field.strip_prefix("Action=")))
}

fn is_deletion(request: &Request<Bytes>) -> bool {
    operation(request).map_or(request.method() == Method::DELETE, |operation| operation.starts_with(DELETION))
}

/// The provider's waiters repeat reads that are refused, and must see each exception as it is.
fn is_write(request: &Request<Bytes>) -> bool {
    match operation(request) {
        Some(operation) => WRITES.iter().any(|verb| operation.starts_with(verb)),
        None => matches!(*request.method(), Method::POST | Method::PUT),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_is_known_in_each_protocol() -> Result<(), http::Error> {
        for (method, path, target, body, expected) in [
            ("POST", "/", "Ecs.CreateService", "{}", true),
            ("POST", "/", "Ecs.DescribeServices", "{}", false),
            ("POST", "/", "", "Action=AttachRolePolicy&Version=1", true),
            ("POST", "/", "", "Version=1&Action=GetRole", false),
            ("POST", "/", "", "Action=DeleteRole", false),
            ("POST", "/service/Metrics/operation/PutMetricAlarm", "", "", true),
            ("POST", "/service/Metrics/operation/ListMetrics", "", "", false),
            ("POST", "/functions/a/policy", "", "{}", true),
            ("GET", "/functions/a/policy", "", "", false),
        ] {
            let request =
                Request::builder().method(method).uri(path).header("x-amz-target", target).body(body.into())?;
            assert_eq!(is_write(&request), expected, "{method} {path} {target} {body}");
        }
        Ok(())
    }
}
