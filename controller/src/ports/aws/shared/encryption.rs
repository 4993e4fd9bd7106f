//! Carries a plain HTTP request for a service's short name to its load balancer, which has only an HTTPS listener.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::http::Version;
use drydock_model::published::Directory;
use drydock_service_io::elb::root_certificate;
use drydock_service_io::http::tls_config;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::core::Core;

/// The wait for an edge's handshake. Then the request fails.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);

/// A client that trusts the cluster's authority. Deriving the root certificate is slow, so the client is kept for as long as the
/// directory. Only a reset replaces the authority, and a reset also changes the directory.
#[derive(Debug, Default)]
pub(super) struct Encryption(Mutex<Option<(Arc<Directory>, ClientConfig)>>);

impl Encryption {
    pub(super) async fn start(
        &self,
        core: &Core,
        directory: &Arc<Directory>,
        host: &str,
        version: Version,
        stream: TcpStream,
    ) -> io::Result<TlsStream<TcpStream>> {
        let mut config = self.config(core, directory)?;
        if version == Version::HTTP_2 {
            config.alpn_protocols = vec![b"h2".to_vec()];
        }
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        tokio::time::timeout(HANDSHAKE_MAX, TlsConnector::from(Arc::new(config)).connect(name, stream)).await?
    }

    fn config(&self, core: &Core, directory: &Arc<Directory>) -> io::Result<ClientConfig> {
        let mut cache = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, config)) = cache.as_ref().filter(|(known, _)| Arc::ptr_eq(known, directory)) {
            return Ok(config.clone());
        }
        let root = root_certificate(core).map_err(|error| io::Error::other(error.to_string()))?;
        let root = root.ok_or_else(|| io::Error::other("the cluster has no certificate authority"))?;
        let mut roots = RootCertStore::empty();
        roots
            .add(CertificateDer::from_pem_slice(root.as_bytes()).map_err(io::Error::other)?)
            .map_err(io::Error::other)?;
        let config = tls_config(roots).map_err(io::Error::other)?;
        *cache = Some((Arc::clone(directory), config.clone()));
        Ok(config)
    }
}
