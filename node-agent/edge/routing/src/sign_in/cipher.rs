//! Encrypts the messages that a browser keeps for a load balancer, so that it can neither read nor change them.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use prost::Message;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

/// Unpredictable bytes for one response.
#[derive(Debug, Clone, Copy, Default)]
pub struct Entropy {
    /// For the encryption.
    pub nonce: [u8; NONCE_LEN],
    /// Tells one browser from another.
    pub browser: [u8; 16],
}

#[derive(Debug)]
pub(super) struct Cipher(Box<LessSafeKey>);

impl Cipher {
    /// `None` unless the key has 32 bytes.
    pub(super) fn new(key: &[u8]) -> Option<Self> {
        Some(Self(Box::new(LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).ok()?))))
    }

    /// The text opens only for the same purpose.
    pub(super) fn seal(&self, purpose: &str, message: &impl Message, entropy: &Entropy) -> Option<String> {
        let mut bytes = message.encode_to_vec();
        self.0
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(entropy.nonce), Aad::from(purpose), &mut bytes)
            .ok()?;
        Some(URL_SAFE_NO_PAD.encode([&entropy.nonce[..], &bytes].concat()))
    }

    pub(super) fn open<M: Message + Default>(&self, purpose: &str, text: &[u8]) -> Option<M> {
        let mut bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (nonce, sealed) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
        let plain = self.0.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(purpose), sealed).ok()?;
        M::decode(&*plain).ok()
    }
}
