//! RSA's encryption and signatures.

use rsa::PrivateKey;
use rsa::pkcs8::{DecodePrivateKey as _, EncodePrivateKey as _, EncodePublicKey as _};
use rsa::traits::PublicKeyParts as _;
use sha1::Sha1;
use sha2::{Sha256, Sha384, Sha512};

use crate::{Error, Result, invalid, symmetric};

fn parse(key: &[u8]) -> Result<PrivateKey> {
    PrivateKey::from_pkcs8_der(key).map_err(invalid)
}

pub(crate) fn generate(bits: usize) -> Result<Vec<u8>> {
    let key = PrivateKey::new(&mut getrandom::SysRng, bits).map_err(|_| Error::Randomness)?;
    Ok(key.to_pkcs8_der().map_err(invalid)?.as_bytes().to_vec())
}

pub(crate) fn modulus_bytes(key: &[u8]) -> Result<usize> {
    Ok(parse(key)?.size())
}

pub(crate) fn public_key(key: &[u8]) -> Result<Vec<u8>> {
    Ok(parse(key)?.as_public_key().to_public_key_der().map_err(invalid)?.as_bytes().to_vec())
}

/// Encrypts for the private key `key`.
pub fn rsa_encrypt(key: &[u8], algorithm: &str, plaintext: &[u8]) -> Result<Vec<u8>> {
    let key = parse(key)?.to_public_key();
    match algorithm {
        "RSAES_OAEP_SHA_1" => key.oaep_encrypt::<Sha1>(plaintext).map_err(invalid),
        "RSAES_OAEP_SHA_256" => key.oaep_encrypt::<Sha256>(plaintext).map_err(invalid),
        _ => Err(Error::Unsupported),
    }
}

/// Decrypts with a private key.
pub fn rsa_decrypt(key: &[u8], algorithm: &str, ciphertext: &[u8]) -> Result<Vec<u8>> {
    let key = parse(key)?;
    match algorithm {
        "RSAES_OAEP_SHA_1" => key.oaep_decrypt::<Sha1>(ciphertext).map_err(invalid),
        "RSAES_OAEP_SHA_256" => key.oaep_decrypt::<Sha256>(ciphertext).map_err(invalid),
        _ => Err(Error::Unsupported),
    }
}

/// Decrypts imported key material by one of KMS's wrapping algorithms.
pub fn unwrap_material(key: &[u8], algorithm: &str, wrapped: &[u8]) -> Result<Vec<u8>> {
    let Some(hash) = algorithm.strip_prefix("RSA_AES_KEY_WRAP_") else { return rsa_decrypt(key, algorithm, wrapped) };
    let (wrapped_key, material) = wrapped.split_at_checked(modulus_bytes(key)?).ok_or(Error::Invalid)?;
    let aes_key = rsa_decrypt(key, &format!("RSAES_OAEP_{hash}"), wrapped_key)?;
    symmetric::unwrap_key(&aes_key, material)
}

pub(crate) fn sign(key: &[u8], algorithm: &str, digest: &[u8]) -> Result<Vec<u8>> {
    let key = parse(key)?;
    let signature = match algorithm {
        "RSASSA_PSS_SHA_256" => key.pss_sign_prehash::<Sha256>(digest),
        "RSASSA_PSS_SHA_384" => key.pss_sign_prehash::<Sha384>(digest),
        "RSASSA_PSS_SHA_512" => key.pss_sign_prehash::<Sha512>(digest),
        "RSASSA_PKCS1_V1_5_SHA_256" => key.pkcs1v15_sign_prehash::<Sha256>(digest),
        "RSASSA_PKCS1_V1_5_SHA_384" => key.pkcs1v15_sign_prehash::<Sha384>(digest),
        "RSASSA_PKCS1_V1_5_SHA_512" => key.pkcs1v15_sign_prehash::<Sha512>(digest),
        _ => return Err(Error::Unsupported),
    };
    signature.map_err(invalid)
}

pub(crate) fn verify(key: &[u8], algorithm: &str, digest: &[u8], signature: &[u8]) -> Result<()> {
    let key = parse(key)?.to_public_key();
    let verdict = match algorithm {
        "RSASSA_PSS_SHA_256" => key.pss_verify_prehash::<Sha256>(digest, signature),
        "RSASSA_PSS_SHA_384" => key.pss_verify_prehash::<Sha384>(digest, signature),
        "RSASSA_PSS_SHA_512" => key.pss_verify_prehash::<Sha512>(digest, signature),
        "RSASSA_PKCS1_V1_5_SHA_256" => key.pkcs1v15_verify_prehash::<Sha256>(digest, signature),
        "RSASSA_PKCS1_V1_5_SHA_384" => key.pkcs1v15_verify_prehash::<Sha384>(digest, signature),
        "RSASSA_PKCS1_V1_5_SHA_512" => key.pkcs1v15_verify_prehash::<Sha512>(digest, signature),
        _ => return Err(Error::Unsupported),
    };
    verdict.map_err(invalid)
}
