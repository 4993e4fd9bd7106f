//! HTTP/2 without TLS, which the Kinesis clients of Java and JavaScript speak by default. Other services have only HTTP/1.1.

use std::io;
use std::pin::pin;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderValue, Uri, header};
use axum::response::Response;
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use crate::client::Client;

/// Requests under way on one connection. Clients open another connection for more.
const STREAMS_MAX: u32 = 32;
/// A connection takes new requests for this long, so an idle client can't keep it.
const ACCEPTING: Duration = Duration::from_secs(60);
/// Its requests then have this long to end, which is more than a subscription takes.
const ENDING_MAX: Duration = Duration::from_secs(330);

/// Waits for the first bytes. No method of HTTP/1.1 starts like the greeting of HTTP/2.
pub(crate) async fn is_spoken(stream: &TcpStream) -> bool {
    let mut start = [0; 3];
    stream.peek(&mut start).await.is_ok() && start == *b"PRI"
}

/// Whether a request is one that may come by HTTP/2.
pub fn is_for_kinesis(request: &Request) -> bool {
    request.headers().get("x-amz-target").is_some_and(|target| target.as_bytes().starts_with(b"Kinesis_"))
}

/// Routes a request as if it had come by HTTP/1.1, so that it passes the same checks.
pub async fn respond(router: Router, client: Client, mut request: Request) -> io::Result<Response> {
    if !is_for_kinesis(&request) || request.uri().path() != "/" || request.uri().query().is_some() {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let uri = std::mem::replace(request.uri_mut(), Uri::from_static("/"));
    if let Some(authority) = uri.authority() {
        request
            .headers_mut()
            .insert(header::HOST, HeaderValue::from_str(authority.as_str()).map_err(io::Error::other)?);
    }
    client.mark(request.extensions_mut());
    router.oneshot(request).await.map_err(io::Error::other)
}

pub(crate) async fn serve(stream: TcpStream, client: Client, router: Router, stop: CancellationToken) {
    // A gRPC client that has the wrong port must see a failed connection, so that it tries its other addresses.
    let mistaken = CancellationToken::new();
    let service = service_fn(|request: Request<Incoming>| {
        let request = request.map(Body::new);
        if !is_for_kinesis(&request) {
            mistaken.cancel();
        }
        respond(router.clone(), client.clone(), request)
    });
    let mut server = http2::Builder::new(TokioExecutor::new());
    server.max_concurrent_streams(STREAMS_MAX);
    let mut serving = pin!(server.serve_connection(TokioIo::new(stream), service));
    tokio::select! {
        biased;
        () = mistaken.cancelled() => return,
        _ = serving.as_mut() => return,
        () = stop.cancelled() => {}
        () = sleep(ACCEPTING) => {}
    }
    serving.as_mut().graceful_shutdown();
    drop(timeout(ENDING_MAX, serving).await);
}
