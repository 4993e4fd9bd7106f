//! The HTTP client for the addresses that users name: functions of hooks, subscribers, issuers of tokens, and the collector of traces.
//! Each request has its own connection, and states its [`Purpose`], so that no delivery escapes a hold.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use axum::body::Body;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_access::outside::Policies;
use http::header::{AUTHORIZATION, HOST};
use http::{Method, Request, Response, Uri};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_util::either::Either;
use tokio_util::task::AbortOnDropHandle;

use super::{Host, holds};

/// How long an address may take to be reached.
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(10);

/// Trusts the machine's certificate authorities, or those of `SSL_CERT_FILE`.
static TLS: LazyLock<Result<TlsConnector, rustls::Error>> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    Ok(Arc::new(tls_config(roots)?).into())
});

/// The configuration of a client that trusts these certificate authorities.
pub fn tls_config(roots: RootCertStore) -> Result<ClientConfig, rustls::Error> {
    #[allow(deprecated, reason = "the recommended provider takes minutes to build")]
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    Ok(config.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth())
}

/// Why a request is made.
#[derive(Clone, Copy)]
pub(crate) enum Purpose<'a> {
    /// It carries a resource's data, or makes its receiver act. It fails during a hold, so the sender should wait for the release first.
    Delivery(&'a dyn Host),
    /// It reads an issuer's public keys, and carries nothing.
    PublicKeys,
    /// It goes to the collector in the controller's own configuration, which no stack can change.
    Traces,
}

/// The name or the IP address that a request connects to.
pub(super) fn host_of(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_matches(['[', ']'])
}

/// Sends a POST. The response's body can be read until the returned handle is dropped. An error completes a sentence that starts with the
/// name of the address.
pub(crate) async fn post(
    purpose: Purpose<'_>,
    address: &str,
    headers: &[(&str, &str)],
    body: String,
) -> Result<(Response<Incoming>, AbortOnDropHandle<()>), String> {
    send(purpose, Method::POST, address, headers, body).await
}

/// Like [`post`], with any method.
pub(crate) async fn send(
    purpose: Purpose<'_>,
    method: Method,
    address: &str,
    headers: &[(&str, &str)],
    body: String,
) -> Result<(Response<Incoming>, AbortOnDropHandle<()>), String> {
    if let Purpose::Delivery(controller) = purpose
        && holds::held_host(&Policies::of(&controller.view().now().state), address).is_some()
    {
        return Err("is on a host that drydock.yaml doesn't allow".to_owned());
    }
    let uri: Uri = address.parse().map_err(|error| format!("has no valid address: {error}"))?;
    let authority = uri.authority().ok_or("has an address without a host")?.as_str();
    let (credentials, authority) = authority.rsplit_once('@').unwrap_or(("", authority));
    let target = uri.query().map_or_else(|| uri.path().to_owned(), |query| format!("{}?{query}", uri.path()));
    let request = Request::builder().method(method).uri(target).header(HOST, authority);
    let mut request = headers.iter().fold(request, |request, (name, value)| request.header(*name, value.as_bytes()));
    if !credentials.is_empty() {
        let credentials: Vec<u8> = percent_decode_str(credentials).collect();
        request = request.header(AUTHORIZATION, format!("Basic {}", STANDARD.encode(credentials)));
    }
    let request = request.body(Body::from(body)).map_err(|error| format!("has no valid address: {error}"))?;

    let (host, is_tls) = (host_of(&uri), uri.scheme_str() == Some("https"));
    // Not every resolver knows the names under `localhost`.
    let destination = if drydock_model::published::is_application_host(host) && host.ends_with(".localhost") {
        "127.0.0.1"
    } else {
        host
    };
    let place = (destination, uri.port_u16().unwrap_or(if is_tls { 443 } else { 80 }));
    let connect = async {
        match purpose {
            Purpose::Traces => TcpStream::connect(place).await,
            Purpose::Delivery(_) | Purpose::PublicKeys => drydock_tls::relayed::connect(place).await,
        }
    };
    let unreachable = |error: std::io::Error| format!("can't be reached: {error}");
    let connected = tokio::time::timeout(CONNECT_WAIT_MAX, connect).await;
    let stream = connected.map_err(|_| "can't be reached: no connection within 10 seconds")?.map_err(unreachable)?;
    let stream = if is_tls {
        let name = ServerName::try_from(host.to_owned()).map_err(|error| format!("has no valid address: {error}"))?;
        let tls = TLS.as_ref().map_err(|error| format!("can't be reached: {error}"))?;
        Either::Left(Box::new(tls.connect(name, stream).await.map_err(unreachable)?))
    } else {
        Either::Right(stream)
    };
    let broke = |error: hyper::Error| format!("broke off: {error}");
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(broke)?;
    let connection = AbortOnDropHandle::new(tokio::spawn(async move { drop(connection.await) }));
    Ok((sender.send_request(request).await.map_err(broke)?, connection))
}
