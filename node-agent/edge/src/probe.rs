//! A client of load balancers, which tells their own error responses from those of their targets.

use std::io;
use std::pin::Pin;
use std::time::Duration;

use drydock_proto::elasticloadbalancingv2::Rule;
use http::header::{CONNECTION, HOST, SERVER, USER_AGENT};
use http::{HeaderValue, Request, Uri};
use hyper::body::Body as _;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_util::task::AbortOnDropHandle;

use crate::tls::targets::HTTP1;

const AGENT: &str = "drydock-probe";
/// How the `Server` header of a load balancer's own responses begins.
const BALANCER_SERVER: &[u8] = b"awselb/";

/// Why a request failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// The load balancer responded in place of a target, with this status.
    Balancer(u16),
    /// A target responded with this status, which is 400 or more.
    Application(u16),
    /// The connection ended before the response was complete.
    Interrupted,
    /// The response wasn't complete in time.
    TimedOut,
    /// No connection could be opened.
    Unreachable(io::ErrorKind),
}

/// Where a GET is sent.
#[derive(Debug, Clone)]
pub struct Destination {
    /// `HOST:PORT` of the connection.
    address: String,
    /// Only for HTTPS.
    server_name: Option<ServerName<'static>>,
    host: HeaderValue,
    path: Uri,
}

/// How many requests this process can have in flight. Raises its limit of open files, and leaves half of them for other work.
#[must_use]
pub fn connections_max() -> usize {
    crate::claim_files() / 2
}

impl Destination {
    /// Returns `None` unless the text is an HTTP or HTTPS URL without a user.
    #[must_use]
    pub fn parse(url: &str) -> Option<Self> {
        let uri: Uri = url.parse().ok()?;
        let authority = uri.authority()?;
        let name = authority.host();
        let is_tls = match uri.scheme_str()? {
            "http" => false,
            "https" => true,
            _ => return None,
        };
        let port: u16 = match authority.as_str().strip_prefix(name)? {
            "" if is_tls => 443,
            "" => 80,
            suffix => suffix.strip_prefix(':')?.parse().ok()?,
        };
        let server_name = ServerName::try_from(name.trim_matches(['[', ']']).to_owned()).ok()?;
        // Browsers and curl resolve these names themselves, because many resolvers don't.
        let machine = if name.ends_with(".localhost") { "127.0.0.1" } else { name };
        let path = match uri.query() {
            Some(query) => format!("{}?{query}", uri.path()),
            None => uri.path().to_owned(),
        };
        Some(Self {
            address: format!("{machine}:{port}"),
            server_name: is_tls.then_some(server_name),
            host: authority.as_str().parse().ok()?,
            path: path.parse().ok()?,
        })
    }

    /// The same address with another `Host` header, unless the name isn't valid in a header.
    #[must_use]
    pub fn with_host(&self, name: &str) -> Option<Self> {
        Some(Self { host: name.parse().ok()?, ..self.clone() })
    }

    /// Which of a listener's rules takes the request.
    #[must_use]
    pub fn rule<'a>(&self, rules: &'a [Rule]) -> Option<&'a Rule> {
        drydock_routing::lookup::rule_for(rules, &self.host, &self.path)
    }

    /// Sends one request on a new connection, and reads the whole response. It carries no credentials, so certificates aren't verified.
    ///
    /// # Errors
    /// No target gave a complete response with a status below 400.
    pub async fn get(&self, timeout: Duration) -> Result<(), Fault> {
        let attempt = Box::pin(self.connect_and_get());
        tokio::time::timeout(timeout, attempt).await.unwrap_or(Err(Fault::TimedOut))
    }

    async fn connect_and_get(&self) -> Result<(), Fault> {
        let unreachable = |error: io::Error| Fault::Unreachable(error.kind());
        let socket = TcpStream::connect(&self.address).await.map_err(unreachable)?;
        let Some(server_name) = self.server_name.clone() else { return self.exchange(socket).await };
        let connector = HTTP1.as_ref().ok_or(Fault::Unreachable(io::ErrorKind::Unsupported))?;
        let stream = connector.connect(server_name, socket).await.map_err(unreachable)?;
        self.exchange(stream).await
    }

    async fn exchange(&self, stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) -> Result<(), Fault> {
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(|_| Fault::Interrupted)?;
        // The connection's errors reach the response or its body.
        let _connection = AbortOnDropHandle::new(tokio::spawn(connection));
        let mut request = Request::new(String::new());
        *request.uri_mut() = self.path.clone();
        request.headers_mut().insert(HOST, self.host.clone());
        request.headers_mut().insert(USER_AGENT, HeaderValue::from_static(AGENT));
        request.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        let mut response = sender.send_request(request).await.map_err(|_| Fault::Interrupted)?;

        let status = response.status().as_u16();
        if response.headers().get(SERVER).is_some_and(|server| server.as_bytes().starts_with(BALANCER_SERVER)) {
            return Err(Fault::Balancer(status));
        }
        if status >= 400 {
            return Err(Fault::Application(status));
        }
        while let Some(frame) = std::future::poll_fn(|cx| Pin::new(response.body_mut()).poll_frame(cx)).await {
            frame.map_err(|_| Fault::Interrupted)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};

    use super::{Destination, Fault};

    #[test]
    fn a_url_gives_the_address_and_the_path() {
        for (url, address, path) in [
            ("http://127.31.0.1", "127.31.0.1:80", "/"),
            ("https://shop.test?a=1", "shop.test:443", "/?a=1"),
            ("http://web.elb.localhost:4566/a/b", "127.0.0.1:4566", "/a/b"),
            ("http://[::1]:81/a", "[::1]:81", "/a"),
        ] {
            let destination = Destination::parse(url).unwrap();
            assert_eq!(destination.address, address);
            assert_eq!(destination.path.to_string(), path);
            assert_eq!(destination.server_name.is_some(), url.starts_with("https"));
        }
        for url in ["", "health", "ftp://a/", "http://a:99999/", "http://me@a/", "http://a/b c", "http://a/\r\nX: y"] {
            assert!(Destination::parse(url).is_none(), "{url}");
        }
    }

    #[tokio::test]
    async fn only_a_complete_response_of_a_target_is_a_success() {
        let destination = Destination::parse("http://shop.test/").unwrap();
        for (response, expected) in [
            ("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", Ok(())),
            ("HTTP/1.1 302 Found\r\nContent-Length: 0\r\n\r\n", Ok(())),
            ("HTTP/1.1 400 Bad Request\r\n\r\n", Err(Fault::Application(400))),
            ("HTTP/1.1 502 Bad Gateway\r\nServer: nginx\r\n\r\n", Err(Fault::Application(502))),
            ("HTTP/1.1 502 Bad Gateway\r\nServer: awselb/2.0\r\n\r\n", Err(Fault::Balancer(502))),
            ("HTTP/1.1 301 Moved\r\nServer: awselb/2.0\r\n\r\n", Err(Fault::Balancer(301))),
            ("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nok", Err(Fault::Interrupted)),
            ("", Err(Fault::Interrupted)),
        ] {
            let (client, server) = tokio::io::duplex(1024);
            let responder = async move {
                let mut lines = BufReader::new(server).lines();
                while !lines.next_line().await.unwrap().unwrap().is_empty() {}
                lines.get_mut().write_all(response.as_bytes()).await.unwrap();
            };
            let (outcome, ()) = tokio::join!(destination.exchange(client), responder);
            assert_eq!(outcome, expected, "{response}");
        }
    }
}
