//! Recognizes HTTP/2 and the applications' TLS by a connection's first bytes, and takes such connections off the AWS port.

use std::io;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use drydock_aws_http::client::Client;
use drydock_aws_http::http2 as for_kinesis;
use drydock_model::published::{is_application_host, split_authority};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use rustls::server::Acceptor;
use tokio::net::TcpStream;

use super::super::Port;
use super::applications::{self, Route};
use crate::limits::{API_KEEPALIVE_INTERVAL, API_KEEPALIVE_TIMEOUT, AWS_HEAD_MAX};

const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const TLS_HANDSHAKE: u8 = 22;
/// The bytes that are searched for a server name: one TLS record.
const HELLO_BYTES_MAX: usize = 16 * 1_024 + 5;
/// A socket stays readable after a peek, so the rest of a split greeting has to be polled for.
const PEEK_PAUSE: Duration = Duration::from_millis(10);

#[derive(Debug, PartialEq, Eq)]
enum Protocol {
    Http2,
    /// TLS for the application with this host.
    Application(String),
    Aws,
}

/// Serves the connection if it isn't for the AWS port itself, and otherwise returns it unread.
pub(in super::super) async fn divert(
    port: &Port,
    mut client: TcpStream,
    peer: &Client,
    router: &Router,
) -> io::Result<Option<TcpStream>> {
    let Some(shared) = &port.core.shared_port else { return Ok(Some(client)) };
    match tokio::time::timeout(AWS_HEAD_MAX, peek(&client)).await?? {
        Protocol::Aws => return Ok(Some(client)),
        Protocol::Http2 => {
            let service = service_fn(|request: Request<Incoming>| {
                respond_in_http2(port.clone(), router.clone(), peer.clone(), request.map(Body::new))
            });
            let mut server = http2::Builder::new(TokioExecutor::new());
            // A client that has vanished would keep one of the port's connections for ever.
            server.timer(TokioTimer::new());
            server.keep_alive_interval(API_KEEPALIVE_INTERVAL).keep_alive_timeout(API_KEEPALIVE_TIMEOUT);
            server.serve_connection(TokioIo::new(client), service).await.map_err(io::Error::other)?;
        }
        Protocol::Application(host) => {
            let directory = shared.directory(&port.core);
            let entry = directory.find(&host, None, true).ok_or(io::ErrorKind::NotFound)?;
            let mut listener = shared.connect(&port.core, &entry.listener).await?;
            tokio::io::copy_bidirectional(&mut client, &mut listener).await?;
        }
    }
    Ok(None)
}

/// A request in HTTP/2 is for an application, for Kinesis or for Drydock's gRPC API.
async fn respond_in_http2(port: Port, router: Router, peer: Client, request: Request) -> io::Result<Response> {
    let shared = port.core.shared_port.as_ref().ok_or(io::ErrorKind::Unsupported)?;
    if let Some(route) = Route::of(&request) {
        return Ok(applications::respond(&port.core, shared, route, request).await);
    }
    if for_kinesis::is_for_kinesis(&request) {
        return for_kinesis::respond(router, peer, request).await;
    }
    // The API would take these for the cluster's owner.
    if peer.task.is_some() || peer.is_relayed {
        return Ok(tonic::Status::permission_denied("tasks and load balancers can't use Drydock's own API").into_http());
    }
    // gRPC would be a way around the signatures.
    if port.gate.wants_signatures(&port.core) {
        let text = "this port requires signatures, which gRPC lacks; use the API's own port, or `docker exec CONTAINER drydock …`";
        return Ok(tonic::Status::failed_precondition(text).into_http());
    }
    let api = TcpStream::connect(&shared.api_address).await?;
    api.set_nodelay(true)?;
    applications::send(api, request).await
}

async fn peek(client: &TcpStream) -> io::Result<Protocol> {
    let mut buffer = vec![0; HELLO_BYTES_MAX];
    loop {
        let length = client.peek(&mut buffer).await?;
        match recognize(&buffer[..length]) {
            Some(protocol) => return Ok(protocol),
            None if length == 0 || length == buffer.len() => return Ok(Protocol::Aws),
            None => tokio::time::sleep(PEEK_PAUSE).await,
        }
    }
}

/// `None` if more bytes are needed.
fn recognize(mut bytes: &[u8]) -> Option<Protocol> {
    if bytes.starts_with(HTTP2_PREFACE) {
        return Some(Protocol::Http2);
    }
    if bytes.first() != Some(&TLS_HANDSHAKE) {
        return (!HTTP2_PREFACE.starts_with(bytes)).then_some(Protocol::Aws);
    }
    let mut acceptor = Acceptor::default();
    while acceptor.read_tls(&mut bytes).is_ok_and(|length| length > 0) {}
    let Ok(accepted) = acceptor.accept() else { return Some(Protocol::Aws) };
    let host = accepted?.client_hello().server_name().map(|name| split_authority(name).0);
    Some(host.filter(|host| is_application_host(host)).map_or(Protocol::Aws, Protocol::Application))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, deprecated, reason = "tests")]
mod tests {
    use std::sync::Arc;

    use rustls::{ClientConfig, ClientConnection, RootCertStore};

    use super::{Protocol, recognize};

    fn hello(name: &'static str) -> Vec<u8> {
        let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
        let config = config.with_safe_default_protocol_versions().unwrap();
        let config = config.with_root_certificates(RootCertStore::empty()).with_no_client_auth();
        let mut bytes = Vec::new();
        ClientConnection::new(Arc::new(config), name.try_into().unwrap()).unwrap().write_tls(&mut bytes).unwrap();
        bytes
    }

    #[test]
    fn a_greeting_is_recognized_only_when_enough_of_it_has_arrived() {
        for (greeting, expected) in [
            (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(), Protocol::Http2),
            (b"PO".to_vec(), Protocol::Aws),
            (hello("web.elb.localhost"), Protocol::Application("web.elb.localhost".to_owned())),
            (hello("localhost"), Protocol::Aws),
        ] {
            assert!((0..greeting.len()).all(|length| recognize(&greeting[..length]).is_none()), "{expected:?}");
            assert_eq!(recognize(&greeting), Some(expected));
        }
        assert_eq!(recognize(b"\x16 is no TLS record"), Some(Protocol::Aws));
    }
}
