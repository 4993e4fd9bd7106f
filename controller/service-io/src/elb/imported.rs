//! Parses an imported certificate with the library that the edges will use for it.

use drydock_kit::keyring::CertificateFlaw;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

/// `None` unless the text has at least one certificate.
fn parse(pem: &[u8]) -> Option<Vec<CertificateDer<'static>>> {
    CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>().ok().filter(|all| !all.is_empty())
}

pub(crate) fn check_certificate(certificate: &[u8], chain: &[u8], key: &[u8]) -> Result<(), CertificateFlaw> {
    let certificates = parse(certificate).ok_or(CertificateFlaw::NoCertificate)?;
    if certificates.len() > 1 {
        return Err(CertificateFlaw::SeveralCertificates);
    }
    if !chain.is_empty() && parse(chain).is_none() {
        return Err(CertificateFlaw::MalformedChain);
    }
    let key = PrivateKeyDer::from_pem_slice(key).ok().and_then(|key| any_supported_type(&key).ok());
    let key = key.ok_or(CertificateFlaw::UnusableKey)?;
    CertifiedKey::new(certificates, key).keys_match().map_err(|_| CertificateFlaw::WrongKey)
}
