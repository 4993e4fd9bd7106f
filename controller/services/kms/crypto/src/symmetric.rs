//! AES and HMAC.

use aes_gcm_siv::aead::{Aead as _, Payload};
use aes_gcm_siv::{Aes256GcmSiv, KeyInit, Nonce};
use aes_kw::KwpAes256;
use ctutils::CtEq as _;
use hmac::{Hmac, Mac};
use sha2::{Sha224, Sha256, Sha384, Sha512};

use crate::{Error, Result, invalid};

const NONCE_BYTES: usize = 12;

/// Encrypts with AES-256-GCM-SIV. The result starts with its random nonce, and decrypts only with the same `context`.
pub fn encrypt(key: &[u8], context: &[u8], plaintext: &[u8]) -> Result<Vec<u8>> {
    let cipher = Aes256GcmSiv::new_from_slice(key).map_err(invalid)?;
    let mut nonce = [0; NONCE_BYTES];
    getrandom::fill(&mut nonce).map_err(|_| Error::Randomness)?;
    let body = cipher.encrypt(&Nonce::from(nonce), Payload { msg: plaintext, aad: context }).map_err(invalid)?;
    Ok([nonce.as_slice(), body.as_slice()].concat())
}

/// Reverses [`encrypt`].
pub fn decrypt(key: &[u8], context: &[u8], ciphertext: &[u8]) -> Result<Vec<u8>> {
    let cipher = Aes256GcmSiv::new_from_slice(key).map_err(invalid)?;
    let (nonce, body) = ciphertext.split_first_chunk::<NONCE_BYTES>().ok_or(Error::Invalid)?;
    cipher.decrypt(&Nonce::from(*nonce), Payload { msg: body, aad: context }).map_err(invalid)
}

/// The HMAC of a message.
pub fn mac(key: &[u8], algorithm: &str, message: &[u8]) -> Result<Vec<u8>> {
    fn compute<M: Mac + KeyInit>(key: &[u8], message: &[u8]) -> Result<Vec<u8>> {
        let state = <M as KeyInit>::new_from_slice(key).map_err(invalid)?;
        Ok(state.chain_update(message).finalize().into_bytes().to_vec())
    }
    match algorithm {
        "HMAC_SHA_224" => compute::<Hmac<Sha224>>(key, message),
        "HMAC_SHA_256" => compute::<Hmac<Sha256>>(key, message),
        "HMAC_SHA_384" => compute::<Hmac<Sha384>>(key, message),
        "HMAC_SHA_512" => compute::<Hmac<Sha512>>(key, message),
        _ => Err(Error::Unsupported),
    }
}

/// Fails unless `claimed` is the message's HMAC. The comparison takes constant time.
pub fn verify_mac(key: &[u8], algorithm: &str, message: &[u8], claimed: &[u8]) -> Result<()> {
    let actual = mac(key, algorithm, message)?;
    let is_equal = actual.len() == claimed.len() && bool::from(actual.as_slice().ct_eq(claimed));
    if is_equal { Ok(()) } else { Err(Error::Invalid) }
}

/// Unwraps a key by RFC 5649.
pub(crate) fn unwrap_key(key: &[u8], wrapped: &[u8]) -> Result<Vec<u8>> {
    let cipher = KwpAes256::new_from_slice(key).map_err(invalid)?;
    let mut buffer = vec![0; wrapped.len()];
    cipher.unwrap_key(wrapped, &mut buffer).map(<[u8]>::to_vec).map_err(invalid)
}
