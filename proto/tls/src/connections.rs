//! Opens and accepts connections. A port serves both TLS and clear text, and tells them apart by the first byte.

use std::io::{self, Error, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use rustls::server::Acceptor;
use rustls::{CertificateError, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::{LazyConfigAcceptor, TlsAcceptor, TlsConnector};
use tonic::codegen::BoxFuture;
use tonic::transport::{Channel, Endpoint, Uri};
use tower::Service;

use crate::{Credentials, PROCESS, Role, Stream};

/// The timeout for a client's first byte, and for a handshake.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);
/// The first byte of a TLS handshake.
const HANDSHAKE: u8 = 0x16;

/// Whether a client begins a TLS handshake. A silent client counts as clear text.
pub async fn starts_with_tls(socket: &TcpStream) -> bool {
    let mut first = [0];
    matches!(timeout(HANDSHAKE_MAX, socket.peek(&mut first)).await, Ok(Ok(1))) && first == [HANDSHAKE]
}

/// Accepts an HTTPS connection. Members get the controller's own certificate, even if `config` has the operator's.
///
/// # Errors
/// The handshake fails or times out.
pub async fn accept_https<S: AsyncRead + AsyncWrite + Unpin>(
    config: Arc<ServerConfig>,
    socket: S,
) -> io::Result<Stream<S>> {
    let handshake = async {
        let start = LazyConfigAcceptor::new(Acceptor::default(), Stream::Plain(socket)).await?;
        let is_member = start.client_hello().server_name() == Some(Role::Controller.as_str());
        start.into_stream(PROCESS.https().filter(|_| is_member).unwrap_or(config)).await
    };
    Ok(Stream::Tls(Box::new(Box::pin(timeout(HANDSHAKE_MAX, handshake)).await??.into())))
}

/// An HTTPS server for clients that are no members. Unlike [`accept_https`], it never shows this member's own certificate.
#[derive(Debug, Clone)]
pub struct HttpsServer(Arc<ServerConfig>);

impl HttpsServer {
    /// A server with the certificate and the key in a PEM text.
    ///
    /// # Errors
    /// The text lacks either of them, or they don't match.
    pub fn new(pem: &str) -> io::Result<Self> {
        crate::https_config(pem).map(Self)
    }

    /// Accepts a connection.
    ///
    /// # Errors
    /// The handshake fails or times out.
    pub async fn accept(self, socket: TcpStream) -> io::Result<Stream<TcpStream>> {
        let handshake = TlsAcceptor::from(self.0).accept(Stream::Plain(socket));
        let connection = Box::pin(timeout(HANDSHAKE_MAX, handshake)).await??;
        Ok(Stream::Tls(Box::new(connection.into())))
    }
}

fn explained(error: Error) -> Error {
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)) => Error::new(
            ErrorKind::PermissionDenied,
            "the server belongs to another cluster: its root certificate has a different digest",
        ),
        Some(rustls::Error::InvalidMessage(_)) => {
            Error::other("the server doesn't use TLS: its cluster is open, or it is still starting")
        }
        _ => error,
    }
}

impl Credentials {
    /// Accepts a connection to a port for members.
    ///
    /// # Errors
    /// The client begins a handshake that fails.
    pub async fn accept(&self, socket: TcpStream) -> io::Result<Stream> {
        match self.server() {
            Some(config) if starts_with_tls(&socket).await => {
                let handshake = TlsAcceptor::from(config).accept(Stream::Plain(socket));
                Ok(Stream::Tls(Box::new(Box::pin(timeout(HANDSHAKE_MAX, handshake)).await??.into())))
            }
            _ => Ok(Stream::Plain(socket)),
        }
    }

    /// Connects to a member with this role at `host:port`: by TLS, unless the credentials are empty.
    ///
    /// # Errors
    /// The server can't be reached, or isn't such a member.
    pub async fn dial(&self, address: impl tokio::net::ToSocketAddrs + Copy, role: Role) -> io::Result<Stream> {
        match self.secure(plain(address).await?, role).await? {
            Ok(stream) => Ok(stream),
            // While a cluster is being closed, a peer may have no certificate until it has heard from this member.
            Err(_) if !self.is_required() && self.name().is_some_and(|own| own.role == role) => plain(address).await,
            Err(error) => Err(explained(error)),
        }
    }

    /// Like [`Self::dial`], on a socket that is already connected.
    ///
    /// # Errors
    /// The server isn't such a member.
    pub async fn dial_on(&self, socket: TcpStream, role: Role) -> io::Result<Stream> {
        self.secure(Stream::Plain(socket), role).await?.map_err(explained)
    }

    /// The inner error is that of the handshake.
    async fn secure(&self, socket: Stream, role: Role) -> io::Result<io::Result<Stream>> {
        let Some(config) = self.read().client.clone() else { return Ok(Ok(socket)) };
        let name = role.as_str().try_into().map_err(Error::other)?;
        let handshake = Box::pin(timeout(HANDSHAKE_MAX, TlsConnector::from(config).connect(name, socket))).await?;
        Ok(handshake.map(|stream| Stream::Tls(Box::new(stream.into()))))
    }

    /// The timeout is applied here, because tonic's own would hide that no request was sent.
    fn connector(
        &self,
        endpoint: &Endpoint,
    ) -> impl Service<Uri, Response = TokioIo<Stream>, Error = Error, Future = BoxFuture<TokioIo<Stream>, Error>> + use<>
    {
        let (credentials, limit) = (self.clone(), endpoint.get_connect_timeout().unwrap_or(HANDSHAKE_MAX));
        tower::service_fn(move |uri: Uri| -> BoxFuture<_, _> {
            let credentials = credentials.clone();
            Box::pin(async move {
                let address = (uri.host().unwrap_or_default().trim_matches(['[', ']']), uri.port_u16().unwrap_or(80));
                let round_trips = if credentials.read().client.is_some() { 3 } else { 1 };
                let dialled = timeout(limit * round_trips, credentials.dial(address, Role::Controller)).await;
                dialled?.map(TokioIo::new)
            })
        })
    }

    /// Opens a gRPC channel to a controller. Each reconnection uses the certificate of that moment.
    ///
    /// # Errors
    /// See [`Self::dial`].
    pub fn connect(&self, endpoint: &Endpoint) -> BoxFuture<Channel, tonic::transport::Error> {
        let (endpoint, connector) = (endpoint.clone().connect_timeout(Duration::MAX), self.connector(endpoint));
        Box::pin(async move { endpoint.connect_with_connector(connector).await })
    }

    /// Like [`Self::connect`], but connects at the first request.
    #[must_use]
    pub fn connect_lazy(&self, endpoint: &Endpoint) -> Channel {
        endpoint.clone().connect_timeout(Duration::MAX).connect_with_connector_lazy(self.connector(endpoint))
    }
}

async fn plain(address: impl tokio::net::ToSocketAddrs) -> io::Result<Stream> {
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    Ok(Stream::Plain(socket))
}
