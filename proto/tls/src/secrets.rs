//! Join tokens, and the digests and derived keys that members and controllers must compute alike. All are written in base32.

use std::{fmt, io};

use hmac::{Hmac, KeyInit as _, Mac as _};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use sha2::{Digest as _, Sha256};

use crate::Role;

/// The session token of a task's credentials is this prefix and the task's ARN.
pub const TASK_TOKEN_PREFIX: &str = "drydock-made-up-";
const ALPHABET: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";
const DIGEST_CHARS: usize = 52;
const WORD_CHARS: usize = 32;

fn base32(bytes: &[u8]) -> String {
    let bit = |at: usize| bytes.get(at / 8).map_or(0, |byte| usize::from(byte >> (7 - at % 8) & 1));
    let letter = |first: usize| char::from(ALPHABET[(first..first + 5).fold(0, |value, at| value << 1 | bit(at))]);
    (0..bytes.len() * 8).step_by(5).map(letter).collect()
}

/// SHA-256.
#[must_use]
pub fn digest(bytes: &[u8]) -> String {
    base32(&Sha256::digest(bytes))
}

/// The digest of the last certificate in a PEM chain.
#[must_use]
pub fn root_digest(chain: &str) -> Option<String> {
    Some(digest(&CertificateDer::pem_slice_iter(chain.as_bytes()).last()?.ok()?))
}

/// A secret of 40 characters for one purpose, which reveals nothing about the key.
#[must_use]
pub fn derive(key: &[u8], purpose: &str) -> String {
    let mut block = hmac::digest::Key::<Hmac<Sha256>>::default();
    block[..32].copy_from_slice(&Sha256::digest(key));
    base32(&Hmac::<Sha256>::new(&block).chain_update(purpose).finalize().into_bytes()[..25])
}

/// 160 random bits.
///
/// # Errors
/// The operating system gives no randomness.
pub fn random_word() -> io::Result<String> {
    let mut bytes = [0; WORD_CHARS * 5 / 8];
    getrandom::fill(&mut bytes).map_err(io::Error::other)?;
    Ok(base32(&bytes))
}

/// A join token: `dd1.ROLE.ROOT_DIGEST.SECRET`.
#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    /// The kind of member that the token admits.
    pub role: Role,
    /// The digest of the cluster's root certificate.
    pub root_digest: String,
    /// A [`random_word`].
    pub secret: String,
}

impl Token {
    /// Reads a token, ignoring white space and a byte-order mark around it.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.trim_start_matches('\u{feff}').trim().splitn(4, '.').collect();
        let ["dd1", role, root, secret] = parts[..] else { return None };
        let role = Role::ALL.into_iter().find(|known| known.as_str()[..1] == *role)?;
        let word = |text: &str, length| {
            (text.len() == length && text.bytes().all(|letter| ALPHABET.contains(&letter))).then(|| text.to_owned())
        };
        Some(Self { role, root_digest: word(root, DIGEST_CHARS)?, secret: word(secret, WORD_CHARS)? })
    }

    /// The token's text, including its secret.
    #[must_use]
    pub fn reveal(&self) -> String {
        format!("dd1.{:.1}.{}.{}", self.role.as_str(), self.root_digest, self.secret)
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Token").field("role", &self.role).finish_non_exhaustive()
    }
}
