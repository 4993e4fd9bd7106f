//! ECDSA and ECDH.

use p256::ecdsa::signature::hazmat::{PrehashSigner as _, PrehashVerifier as _};
use p256::pkcs8::{DecodePrivateKey as _, DecodePublicKey as _, EncodePrivateKey as _, EncodePublicKey as _};
use rsa::Generate as _;

use crate::{Error, Result, invalid};

#[derive(Clone, Copy)]
pub(crate) enum Curve {
    P256,
    P384,
    P521,
    K256,
}

/// Runs a block with `$name` as the curve's crate. A generic function would need a dozen bounds instead.
macro_rules! on_curve {
    ($curve:expr, $name:ident, $body:block) => {
        match $curve {
            Curve::P256 => {
                use p256 as $name;
                $body
            }
            Curve::P384 => {
                use p384 as $name;
                $body
            }
            Curve::P521 => {
                use p521 as $name;
                $body
            }
            Curve::K256 => {
                use k256 as $name;
                $body
            }
        }
    };
}

impl Curve {
    pub(crate) fn generate(self) -> Result<Vec<u8>> {
        on_curve!(self, curve, {
            let key = curve::SecretKey::try_generate().map_err(|_| Error::Randomness)?;
            Ok(key.to_pkcs8_der().map_err(invalid)?.as_bytes().to_vec())
        })
    }

    pub(crate) fn public_key(self, key: &[u8]) -> Result<Vec<u8>> {
        on_curve!(self, curve, {
            let key = curve::SecretKey::from_pkcs8_der(key).map_err(invalid)?;
            Ok(key.public_key().to_public_key_der().map_err(invalid)?.as_bytes().to_vec())
        })
    }

    pub(crate) fn sign(self, key: &[u8], digest: &[u8]) -> Result<Vec<u8>> {
        on_curve!(self, curve, {
            let key = curve::ecdsa::SigningKey::from_pkcs8_der(key).map_err(invalid)?;
            let signature: curve::ecdsa::Signature = key.sign_prehash(digest).map_err(invalid)?;
            Ok(signature.to_der().as_bytes().to_vec())
        })
    }

    pub(crate) fn verify(self, key: &[u8], digest: &[u8], signature: &[u8]) -> Result<()> {
        on_curve!(self, curve, {
            let key = curve::ecdsa::SigningKey::from_pkcs8_der(key).map_err(invalid)?;
            // KMS accepts both forms of a signature, while k256 accepts only the form with the lower `s`.
            let signature = curve::ecdsa::Signature::from_der(signature).map_err(invalid)?.normalize_s();
            key.verifying_key().verify_prehash(digest, &signature).map_err(invalid)
        })
    }

    pub(crate) fn agree(self, key: &[u8], peer: &[u8]) -> Result<Vec<u8>> {
        on_curve!(self, curve, {
            let key = curve::SecretKey::from_pkcs8_der(key).map_err(invalid)?;
            let peer = curve::PublicKey::from_public_key_der(peer).map_err(invalid)?;
            Ok(key.diffie_hellman(&peer).raw_secret_bytes().to_vec())
        })
    }
}
