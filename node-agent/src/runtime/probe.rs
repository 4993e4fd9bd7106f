//! Asks a port as the health check of a target group does. As in AWS, certificates of targets aren't checked.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use axum::body::Body;
pub use drydock_engine::{Answer, accepted_codes};
use drydock_proto::agent::TargetCheck;
use hyper::header::{CONNECTION, CONTENT_TYPE, HOST, TE, USER_AGENT};
use hyper::{Method, Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

/// As load balancers introduce themselves.
const CHECKER: &str = "ELB-HealthChecker/2.0";
/// Bytes of an answer to a gRPC check that are read for its trailers.
const GRPC_ANSWER_BYTES_MAX: usize = 64 * 1_024;
/// An empty message, as gRPC frames it.
const EMPTY_MESSAGE: [u8; 5] = [0; 5];
const GRPC_STATUS: &str = "grpc-status";

/// A connection, in the clear or with TLS.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + 'static> Stream for T {}

/// How far a health check has got.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    /// The port is closed.
    Refused,
    /// The connection was neither accepted nor refused.
    Unreached(Answer),
    Connected(Answer),
}

/// What the port says.
pub(crate) async fn ask(address: SocketAddr, check: &TargetCheck) -> Reply {
    let mut connecting = None;
    let asked = async {
        let connection = TcpStream::connect(address).await;
        connecting = Some(connection.as_ref().map(drop).map_err(std::io::Error::kind));
        converse(connection.ok()?, address, check).await
    };
    let answer = in_time(check, asked).await;
    match connecting {
        Some(Ok(())) => Reply::Connected(answer),
        Some(Err(ErrorKind::ConnectionRefused)) => Reply::Refused,
        Some(Err(_)) | None => Reply::Unreached(answer),
    }
}

/// What a port says on a connection that leads to `address` through a tunnel.
pub async fn ask_through(tunnel: TcpStream, address: SocketAddr, check: &TargetCheck) -> Answer {
    in_time(check, converse(tunnel, address, check)).await
}

async fn in_time(check: &TargetCheck, asked: impl Future<Output = Option<Answer>>) -> Answer {
    match tokio::time::timeout(Duration::from_secs(check.timeout_s.into()), asked).await {
        Ok(answer) => answer.unwrap_or(Answer::Failed),
        Err(_) => Answer::TimedOut,
    }
}

async fn converse(stream: TcpStream, address: SocketAddr, check: &TargetCheck) -> Option<Answer> {
    match check.protocol.as_str() {
        "HTTP" => status(stream, address, check).await,
        "HTTPS" => {
            let is_http2 = matches!(check.protocol_version.as_str(), "GRPC" | "HTTP2");
            status(drydock_edge::encrypt_check(stream, is_http2).await?, address, check).await
        }
        _ => return Some(Answer::Connected),
    }
    .map(Answer::Status)
}

async fn status(stream: impl Stream, address: SocketAddr, check: &TargetCheck) -> Option<u16> {
    match check.protocol_version.as_str() {
        "GRPC" => grpc(stream, address, &check.path).await,
        "HTTP2" => http2(stream, get(address, &check.path)?).await.map(|answer| answer.status().as_u16()),
        _ => http1(stream, get(address, &check.path)?).await,
    }
}

fn get(address: SocketAddr, path: &str) -> Option<Request<Body>> {
    let host = if address.port() == 80 { address.ip().to_string() } else { address.to_string() };
    let request = Request::get(path).header(HOST, host).header(USER_AGENT, CHECKER).header(CONNECTION, "close");
    request.body(Body::empty()).ok()
}

async fn http1(stream: impl Stream, request: Request<Body>) -> Option<u16> {
    let (mut requests, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.ok()?;
    // A task of its own: the connection may end in the moment in which the answer comes.
    let mut connections = JoinSet::new();
    connections.spawn(connection);
    requests.send_request(request).await.ok().map(|answer| answer.status().as_u16())
}

async fn http2(stream: impl Stream, mut request: Request<Body>) -> Option<Response<Body>> {
    request.headers_mut().remove(CONNECTION);
    let shaken = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await;
    let (mut requests, connection) = shaken.ok()?;
    tokio::spawn(connection);
    requests.send_request(request).await.ok().map(|answer| answer.map(Body::new))
}

/// The status of a call without a message: in the trailers, or in the head where there is nothing else.
async fn grpc(stream: impl Stream, address: SocketAddr, path: &str) -> Option<u16> {
    use futures_util::StreamExt as _;
    let call = Request::builder()
        .method(Method::POST)
        .uri(format!("http://{address}{path}"))
        .header(USER_AGENT, CHECKER)
        .header(CONTENT_TYPE, "application/grpc")
        .header(TE, "trailers")
        .body(Body::from(EMPTY_MESSAGE.to_vec()))
        .ok()?;
    let (head, body) = http2(stream, call).await?.into_parts();
    let read = |headers: &hyper::HeaderMap| headers.get(GRPC_STATUS)?.to_str().ok()?.parse().ok();
    if let Some(status) = read(&head.headers) {
        return Some(status);
    }
    let mut body = http_body_frames(body);
    let mut bytes = 0;
    while let Some(frame) = body.next().await {
        match frame.ok()?.into_trailers() {
            Ok(trailers) => return read(&trailers),
            Err(frame) => bytes += frame.into_data().map_or(0, |data| data.len()),
        }
        if bytes > GRPC_ANSWER_BYTES_MAX {
            return None;
        }
    }
    None
}

/// The frames of a body, one by one.
fn http_body_frames(
    mut body: Body,
) -> impl futures_util::Stream<Item = Result<hyper::body::Frame<bytes::Bytes>, axum::Error>> + Unpin {
    use hyper::body::Body as _;
    futures_util::stream::poll_fn(move |context| std::pin::Pin::new(&mut body).poll_frame(context))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_server_may_close_with_its_answer() -> std::io::Result<()> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        tokio::spawn(async move {
            while let Ok((mut connection, _)) = listener.accept().await {
                let mut request = [0; 1_024];
                let read = connection.read(&mut request).await.unwrap_or_default();
                let answer = b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n";
                if read > 0 && connection.write_all(answer).await.is_ok() {
                    drop(connection);
                }
            }
        });
        let check = TargetCheck { protocol: "HTTP".into(), path: "/".into(), timeout_s: 5, ..TargetCheck::default() };
        for _ in 0..50 {
            assert_eq!(ask(address, &check).await, Reply::Connected(Answer::Status(204)));
        }
        let encrypted = TargetCheck { protocol: "HTTPS".into(), ..check };
        assert_eq!(ask(address, &encrypted).await, Reply::Connected(Answer::Failed), "an open port isn't enough");
        Ok(())
    }
}
