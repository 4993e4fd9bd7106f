//! AES and HMAC.

use aes_gcm_siv::aead::{Aead as _, Payload};
use aes_gcm_siv::aes::cipher::BlockCipherDecrypt as _;
use aes_gcm_siv::aes::{Aes256, Block};
use aes_gcm_siv::{Aes256GcmSiv, KeyInit, Nonce};
use ctutils::CtEq as _;
use hmac::{Hmac, Mac};
use sha2::{Sha224, Sha256, Sha384, Sha512};

use crate::{Error, Result, invalid};

const NONCE_BYTES: usize = 12;
/// RFC 5649's constant, which precedes the length of a wrapped key.
const WRAP_MARK: u64 = 0xa659_59a6;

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

/// Unwraps a key of more than eight bytes by RFC 5649.
pub(crate) fn unwrap_key(key: &[u8], wrapped: &[u8]) -> Result<Vec<u8>> {
    let cipher = Aes256::new_from_slice(key).map_err(invalid)?;
    let ([first, words @ ..], []) = wrapped.as_chunks::<8>() else { return Err(Error::Invalid) };
    let mut register = u64::from_be_bytes(*first);
    let mut words = words.to_vec();
    let count = words.len();
    for step in (0..6 * count).rev() {
        let word = &mut words[step % count];
        let mut block = Block::default();
        block[..8].copy_from_slice(&(register ^ (step as u64 + 1)).to_be_bytes());
        block[8..].copy_from_slice(word.as_slice());
        cipher.decrypt_block(&mut block);
        register = u64::from_be_bytes(block[..8].try_into().map_err(invalid)?);
        word.copy_from_slice(&block[8..]);
    }
    let length = usize::try_from(register & 0xffff_ffff).map_err(invalid)?;
    let (material, padding) = words.as_flattened().split_at_checked(length).ok_or(Error::Invalid)?;
    let is_intact =
        count > 1 && register >> 32 == WRAP_MARK && padding.len() < 8 && padding.iter().all(|byte| *byte == 0);
    if is_intact { Ok(material.to_vec()) } else { Err(Error::Invalid) }
}
