//! The cryptography of KMS, by RustCrypto's crates and the system's randomness. Their generics are slow to compile, so this crate
//! instantiates them once, and its interface has only bytes and KMS's names of key specs and algorithms.
//!
//! Private keys are in PKCS #8, public keys in SubjectPublicKeyInfo, and ECDSA's signatures in DER, as in KMS.

mod curves;
mod rsa_keys;
mod symmetric;

use curves::Curve;
pub use rsa_keys::{rsa_decrypt, rsa_encrypt, unwrap_material};
use sha2::{Digest as _, Sha256, Sha384, Sha512};
pub use symmetric::{decrypt, encrypt, mac, verify_mac};

/// Why an operation has failed. It has no details, because those could tell an attacker about a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The key spec or the algorithm is unknown.
    #[error("the key spec or the algorithm isn't supported")]
    Unsupported,
    /// The system has no randomness.
    #[error("the system has no randomness")]
    Randomness,
    /// A key, a ciphertext, a signature or a MAC is wrong.
    #[error("the input is not valid")]
    Invalid,
}

/// The result of every operation.
pub type Result<T> = std::result::Result<T, Error>;

fn invalid<E>(_: E) -> Error {
    Error::Invalid
}

enum Spec {
    /// Random bytes. Imported keys may be longer than generated keys.
    Secret {
        bytes: usize,
        bytes_max: usize,
    },
    Rsa {
        bits: usize,
    },
    Elliptic(Curve),
}

impl Spec {
    fn named(name: &str) -> Result<Self> {
        Ok(match name {
            "SYMMETRIC_DEFAULT" => Self::Secret { bytes: 32, bytes_max: 32 },
            "HMAC_224" => Self::Secret { bytes: 28, bytes_max: 128 },
            "HMAC_256" => Self::Secret { bytes: 32, bytes_max: 128 },
            "HMAC_384" => Self::Secret { bytes: 48, bytes_max: 128 },
            "HMAC_512" => Self::Secret { bytes: 64, bytes_max: 128 },
            "RSA_2048" => Self::Rsa { bits: 2_048 },
            "RSA_3072" => Self::Rsa { bits: 3_072 },
            "RSA_4096" => Self::Rsa { bits: 4_096 },
            "ECC_NIST_P256" => Self::Elliptic(Curve::P256),
            "ECC_NIST_P384" => Self::Elliptic(Curve::P384),
            "ECC_NIST_P521" => Self::Elliptic(Curve::P521),
            "ECC_SECG_P256K1" => Self::Elliptic(Curve::K256),
            _ => return Err(Error::Unsupported),
        })
    }
}

/// Random bytes.
pub fn random(count: usize) -> Result<Vec<u8>> {
    let mut bytes = vec![0; count];
    getrandom::fill(&mut bytes).map_err(|_| Error::Randomness)?;
    Ok(bytes)
}

/// A new secret or private key. An RSA key can take many seconds.
pub fn generate(spec: &str) -> Result<Vec<u8>> {
    match Spec::named(spec)? {
        Spec::Secret { bytes, .. } => random(bytes),
        Spec::Rsa { bits } => rsa_keys::generate(bits),
        Spec::Elliptic(curve) => curve.generate(),
    }
}

/// Fails unless the bytes are a key of this spec.
pub fn check(spec: &str, key: &[u8]) -> Result<()> {
    let fits = match Spec::named(spec)? {
        Spec::Secret { bytes, bytes_max } => (bytes..=bytes_max).contains(&key.len()),
        Spec::Rsa { bits } => rsa_keys::modulus_bytes(key)? * 8 == bits,
        Spec::Elliptic(curve) => curve.public_key(key).is_ok(),
    };
    if fits { Ok(()) } else { Err(Error::Invalid) }
}

/// The public key of a private key.
pub fn public_key(spec: &str, key: &[u8]) -> Result<Vec<u8>> {
    match Spec::named(spec)? {
        Spec::Secret { .. } => Err(Error::Unsupported),
        Spec::Rsa { .. } => rsa_keys::public_key(key),
        Spec::Elliptic(curve) => curve.public_key(key),
    }
}

/// The digest that a signing algorithm signs.
pub fn digest(algorithm: &str, message: &[u8]) -> Result<Vec<u8>> {
    match algorithm.rsplit_once("SHA_") {
        Some((_, "256")) => Ok(Sha256::digest(message).to_vec()),
        Some((_, "384")) => Ok(Sha384::digest(message).to_vec()),
        Some((_, "512")) => Ok(Sha512::digest(message).to_vec()),
        _ => Err(Error::Unsupported),
    }
}

/// Signs a digest.
pub fn sign(spec: &str, key: &[u8], algorithm: &str, digest: &[u8]) -> Result<Vec<u8>> {
    match Spec::named(spec)? {
        Spec::Secret { .. } => Err(Error::Unsupported),
        Spec::Rsa { .. } => rsa_keys::sign(key, algorithm, digest),
        Spec::Elliptic(curve) => curve.sign(key, digest),
    }
}

/// Fails unless the private key `key` has signed the digest.
pub fn verify(spec: &str, key: &[u8], algorithm: &str, digest: &[u8], signature: &[u8]) -> Result<()> {
    match Spec::named(spec)? {
        Spec::Secret { .. } => Err(Error::Unsupported),
        Spec::Rsa { .. } => rsa_keys::verify(key, algorithm, digest, signature),
        Spec::Elliptic(curve) => curve.verify(key, digest, signature),
    }
}

/// The raw secret of ECDH between a private key and a peer's public key.
pub fn agree(spec: &str, key: &[u8], peer: &[u8]) -> Result<Vec<u8>> {
    match Spec::named(spec)? {
        Spec::Elliptic(curve) => curve.agree(key, peer),
        Spec::Secret { .. } | Spec::Rsa { .. } => Err(Error::Unsupported),
    }
}
