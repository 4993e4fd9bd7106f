//! TLS with targets. As in AWS, their certificates aren't checked: whoever is at a target's address is the target.

use std::sync::{Arc, LazyLock};

use drydock_tls::Stream;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::PROVIDER;
use crate::link::Failed;

pub(crate) static HTTP1: LazyLock<Option<TlsConnector>> = LazyLock::new(|| connector(&[b"http/1.1"]));
static HTTP2: LazyLock<Option<TlsConnector>> = LazyLock::new(|| connector(&[b"h2"]));
static OTHERS: LazyLock<Option<TlsConnector>> = LazyLock::new(|| connector(&[]));

/// What is spoken over the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Over {
    Http1,
    Http2,
    /// Whatever the client speaks.
    Anything,
}

/// Takes all certificates.
#[derive(Debug)]
struct Anybody;

impl ServerCertVerifier for Anybody {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &PROVIDER.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &PROVIDER.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        PROVIDER.signature_verification_algorithms.supported_schemes()
    }
}

fn connector(protocols: &[&[u8]]) -> Option<TlsConnector> {
    let builder = ClientConfig::builder_with_provider(Arc::clone(&PROVIDER)).with_safe_default_protocol_versions();
    let builder = builder.ok()?.dangerous().with_custom_certificate_verifier(Arc::new(Anybody));
    let mut config = builder.with_no_client_auth();
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    Some(TlsConnector::from(Arc::new(config)))
}

/// Begins TLS on a connection that has just been opened.
pub(crate) async fn encrypt(stream: Stream, over: Over) -> Result<Stream, Failed> {
    let connector = match over {
        Over::Http1 => &HTTP1,
        Over::Http2 => &HTTP2,
        Over::Anything => &OTHERS,
    };
    let connector = connector.as_ref().ok_or(Failed::Broken)?;
    let name = stream.socket().peer_addr().map_err(|_| Failed::Unreachable)?.ip().into();
    match connector.connect(name, stream).await {
        Ok(stream) => Ok(Stream::Tls(Box::new(stream.into()))),
        Err(error) => {
            tracing::debug!(%error, "a target doesn't speak TLS");
            Err(Failed::Broken)
        }
    }
}

/// The same for an agent's health check, which must meet its task as requests will. `None`: it speaks no TLS.
pub async fn encrypt_check(stream: TcpStream, is_http2: bool) -> Option<impl AsyncRead + AsyncWrite + Unpin + Send> {
    encrypt(Stream::Plain(stream), if is_http2 { Over::Http2 } else { Over::Http1 }).await.ok()
}
