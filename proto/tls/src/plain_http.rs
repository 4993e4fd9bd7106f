//! An HTTP/1.1 client without TLS, for single requests to Drydock's own endpoints. Each request has its own connection, which closes
//! when the future is dropped. The caller sets the timeout.

use std::io;

use http_body_util::{BodyExt as _, Full};
use hyper::body::{Body as _, Bytes, Incoming};
use hyper::client::conn::http1;
use hyper::header::HOST;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpStream, ToSocketAddrs};

/// Sends a GET request.
///
/// # Errors
/// The host or the path can't stand in a request, or [`send`] fails.
pub async fn get(address: impl ToSocketAddrs, host: &str, path: &str, bytes_max: u64) -> io::Result<Response<Vec<u8>>> {
    let request = Request::get(path).header(HOST, host).body(Bytes::new()).map_err(io::Error::other)?;
    send(address, request, bytes_max).await
}

/// Sends a request, which must have its `Host` header, and reads the whole response.
///
/// # Errors
/// The connection fails, or the response isn't complete HTTP. A body of more than `bytes_max` is [`io::ErrorKind::FileTooLarge`].
pub async fn send(
    address: impl ToSocketAddrs,
    request: Request<Bytes>,
    bytes_max: u64,
) -> io::Result<Response<Vec<u8>>> {
    exchange(TcpStream::connect(address).await?, request, bytes_max).await
}

async fn exchange(stream: TcpStream, request: Request<Bytes>, bytes_max: u64) -> io::Result<Response<Vec<u8>>> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    let mut response = Box::pin(async {
        let (head, body) = sender.send_request(request.map(Full::new)).await.map_err(io::Error::other)?.into_parts();
        Ok(Response::from_parts(head, read(body, bytes_max).await?))
    });
    tokio::select! {
        result = &mut response => result,
        // A connection that has ended has passed on its last bytes or its error.
        _ = connection => response.await,
    }
}

async fn read(mut body: Incoming, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    // The announced length counts too, so that a large body isn't downloaded in vain.
    while body.size_hint().lower().saturating_add(bytes.len() as u64) <= bytes_max {
        let Some(frame) = body.frame().await else { return Ok(bytes) };
        if let Some(data) = frame.map_err(io::Error::other)?.data_ref() {
            bytes.extend_from_slice(data);
        }
    }
    Err(io::Error::new(io::ErrorKind::FileTooLarge, format!("the response has more than {bytes_max} bytes")))
}
