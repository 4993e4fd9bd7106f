//! Another local cloud (`aws.fallback_endpoint`), such as moto's server: what it is asked as a client asked it, and its answer as it is. One
//! connection a request: it is on this machine or next to it. Knows no service.

use std::error::Error;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Uri, Version, header};
use axum::response::Response;
use drydock_tls::Hearing;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;

use crate::failure::Failure;
use crate::limits::{
    AWS_HEAD_BYTES_MAX, AWS_STALL_MAX, FALLBACK_ANSWER_MAX, FALLBACK_CONNECT_MAX, FALLBACK_REQUESTS_MAX,
};
use crate::passage::{Download, Interrupted, Upload};
use crate::stalling::Stalling;

/// What `Via` says of a request that was handed on.
const VIA: &str = "1.1 drydock";
/// Headers that are about one connection only. That a body comes in chunks is said anew.
const OF_CONNECTIONS: [HeaderName; 8] = [
    header::CONNECTION,
    header::EXPECT,
    header::PROXY_AUTHENTICATE,
    header::PROXY_AUTHORIZATION,
    header::TE,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
    HeaderName::from_static("keep-alive"),
];

/// Where it is, and room for requests.
#[derive(Debug)]
pub struct OtherCloud {
    url: String,
    host: String,
    port: u16,
    room: Arc<Semaphore>,
}

impl OtherCloud {
    /// At an address, for a process that may have so many files open.
    pub fn at(url: &str, (host, port): (String, u16), files: usize) -> Self {
        let room = Arc::new(Semaphore::new(FALLBACK_REQUESTS_MAX.min(files / 8).max(1)));
        Self { url: url.to_owned(), host, port, room }
    }

    /// Whether it is on loopback, or has the name of a container or of the containers' host.
    pub fn is_local(&self) -> bool {
        match self.host.parse::<std::net::IpAddr>() {
            Ok(address) => address.is_loopback(),
            Err(_) => {
                !self.host.contains('.') || self.host.ends_with(".localhost") || self.host == "host.docker.internal"
            }
        }
    }

    /// Its answer.
    ///
    /// # Errors
    /// It can't be reached, it broke off, or the client did.
    pub async fn answer(&self, parts: Parts, body: Upload) -> Result<Response, Failure> {
        if parts.headers.get_all(header::VIA).iter().any(|via| via.as_bytes().ends_with(b"drydock")) {
            return Err(Failure::goes_round(&self.url));
        }
        let Ok(room) = Arc::clone(&self.room).try_acquire_owned() else {
            return Err(Failure::throttled("Rate exceeded"));
        };
        let request = onward(parts, body)?;
        let connect = TcpStream::connect((self.host.as_str(), self.port));
        let stream = match tokio::time::timeout(FALLBACK_CONNECT_MAX, connect).await {
            Ok(connected) => connected.map_err(|error| Failure::away(&self.url, &error.to_string()))?,
            Err(_) => return Err(Failure::away(&self.url, "no connection in time")),
        };
        // An answer comes at once; what the system thinks of waiting for more changes nothing.
        let _ = stream.set_nodelay(true);
        let mut http = http1::Builder::new();
        let io = TokioIo::new(Hearing::new(Stalling::new(stream, AWS_STALL_MAX)));
        let shaken = http.max_buf_size(AWS_HEAD_BYTES_MAX).handshake(io).await;
        let (mut sender, connection) = shaken.map_err(|error| self.broken(&error))?;
        let connection = AbortOnDropHandle::new(tokio::spawn(async move { drop(connection.await) }));
        let answered = tokio::time::timeout(FALLBACK_ANSWER_MAX, sender.send_request(request)).await;
        let late = |_| Failure::broken_off(&self.url, "no answer in time");
        let answer = answered.map_err(late)?.map_err(|error| self.broken(&error))?;
        let (mut head, body) = answer.into_parts();
        head.version = Version::HTTP_11;
        OF_CONNECTIONS.iter().for_each(|name| drop(head.headers.remove(name)));
        let body = Download::of(Body::new(body), (sender, connection, room));
        Ok(Response::from_parts(head, Body::new(body)))
    }

    /// Who broke off: the client, or the other cloud.
    fn broken(&self, error: &hyper::Error) -> Failure {
        match error.source().and_then(<dyn Error>::downcast_ref::<Interrupted>) {
            Some(interrupted) => Failure::from(*interrupted),
            None => Failure::broken_off(&self.url, &error.to_string()),
        }
    }
}

/// The request as it came, but for what is about its connection.
fn onward(parts: Parts, body: Upload) -> Result<Request<Upload>, Failure> {
    let Parts { method, uri, mut headers, .. } = parts;
    let is_chunked = headers.contains_key(header::TRANSFER_ENCODING);
    OF_CONNECTIONS.iter().for_each(|name| drop(headers.remove(name)));
    if is_chunked {
        headers.insert(header::TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        announce_trailers(&mut headers);
    }
    headers.append(header::VIA, HeaderValue::from_static(VIA));
    let target = uri.path_and_query().map_or("/", |target| target.as_str());
    let mut request = Request::new(body);
    // A target that came in can go out.
    *request.uri_mut() = Uri::try_from(target).map_err(|error| Failure::cut_off(&error.to_string()))?;
    *request.method_mut() = method;
    *request.headers_mut() = headers;
    Ok(request)
}

/// Checksums of S3's uploads come behind the body, and only those that are announced go on.
fn announce_trailers(headers: &mut HeaderMap) {
    let announced: Vec<HeaderValue> = headers.get_all("x-amz-trailer").iter().cloned().collect();
    if !headers.contains_key(header::TRAILER) {
        announced.into_iter().for_each(|names| _ = headers.append(header::TRAILER, names));
    }
}
