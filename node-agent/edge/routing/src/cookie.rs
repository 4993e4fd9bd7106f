//! Stickiness cookies: whom a client goes back to, and since when, signed with a key that all edges have. Clients can't make one up,
//! and learn nothing about targets from it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use hmac::digest::Key;
use hmac::{Hmac, KeyInit as _, Mac as _};
use http::{HeaderMap, HeaderValue, header};
use sha2::{Digest as _, Sha256};

use crate::limits::COOKIE_KEPT_S;
use crate::request::split_once;
use crate::{Millis, date};

/// Bytes of a signature that are kept: enough that nobody guesses one.
const SIGNATURE_BYTES: usize = 16;
/// Token and time before it.
const PAYLOAD_BYTES: usize = 12;

/// What a cookie leads to, by the name that AWS gives it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A target, for as long as the group says.
    Target,
    /// The same, but only together with the target's own cookie.
    Application,
    /// A target group.
    Group,
}

impl Kind {
    /// The cookie, and its twin for requests of other sites' pages.
    const fn names(self) -> (&'static str, Option<&'static str>) {
        match self {
            Self::Target => ("AWSALB", Some("AWSALBCORS")),
            Self::Application => ("AWSALBAPP-0", None),
            Self::Group => ("AWSALBTG", Some("AWSALBTGCORS")),
        }
    }
}

/// Signs cookies and knows its own.
#[derive(Clone)]
pub(crate) struct Seal(Hmac<Sha256>);

impl std::fmt::Debug for Seal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Seal")
    }
}

impl Seal {
    pub(crate) fn new(key: &[u8]) -> Self {
        // Keys of any length are taken, by their digest.
        let mut block = Key::<Hmac<Sha256>>::default();
        block.iter_mut().zip(Sha256::digest(key)).for_each(|(to, from)| *to = from);
        Self(Hmac::new(&block))
    }

    fn signature(&self, kind: Kind, payload: &[u8]) -> Hmac<Sha256> {
        let mut mac = self.0.clone();
        mac.update(kind.names().0.as_bytes());
        mac.update(payload);
        mac
    }

    fn sign(&self, kind: Kind, token: u64, now: Millis) -> String {
        let mut bytes = Vec::with_capacity(PAYLOAD_BYTES + SIGNATURE_BYTES);
        bytes.extend(token.to_be_bytes());
        bytes.extend(u32::try_from(now / 1_000).unwrap_or(u32::MAX).to_be_bytes());
        let signature = self.signature(kind, &bytes).finalize().into_bytes();
        bytes.extend(&signature[..SIGNATURE_BYTES]);
        STANDARD_NO_PAD.encode(bytes)
    }

    fn open(&self, kind: Kind, value: &[u8], lasts: Millis, now: Millis) -> Option<u64> {
        let bytes = STANDARD_NO_PAD.decode(value).ok()?;
        let (payload, signature) = bytes.split_at_checked(PAYLOAD_BYTES)?;
        if signature.len() != SIGNATURE_BYTES {
            return None;
        }
        self.signature(kind, payload).verify_truncated_left(signature).ok()?;
        let (token, at) = payload.split_first_chunk::<8>()?;
        let at = u64::from(u32::from_be_bytes(at.try_into().ok()?)) * 1_000;
        (now < at.saturating_add(lasts)).then(|| u64::from_be_bytes(*token))
    }

    /// Whom a request's cookie leads to, if it is ours and still counts.
    pub(crate) fn read(&self, kind: Kind, headers: &HeaderMap, lasts: Millis, now: Millis) -> Option<u64> {
        let (name, twin) = kind.names();
        // A browser may hold several cookies of one name, for different domains or paths.
        let valid = |name: &str| find(headers, name).find_map(|value| self.open(kind, value, lasts, now));
        valid(name).or_else(|| valid(twin?))
    }

    /// Gives the client a new one.
    pub(crate) fn set(&self, kind: Kind, token: u64, answer: &mut HeaderMap, now: Millis) {
        let value = self.sign(kind, token, now);
        let expires = date::http(now + COOKIE_KEPT_S * 1_000);
        let (name, twin) = kind.names();
        let own = format!("{name}={value}; Expires={expires}; Path=/");
        let twin = twin.map(|twin| format!("{twin}={value}; Expires={expires}; Path=/; SameSite=None; Secure"));
        for cookie in [Some(own), twin].into_iter().flatten() {
            // All of it is visible ASCII.
            if let Ok(cookie) = HeaderValue::try_from(cookie) {
                answer.append(header::SET_COOKIE, cookie);
            }
        }
    }
}

/// The values of a request's cookies of this name. Cookies may contain bytes that aren't ASCII.
pub(crate) fn find<'a>(headers: &'a HeaderMap, name: &str) -> impl Iterator<Item = &'a [u8]> {
    let lines = headers.get_all(header::COOKIE).into_iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let pairs = pairs.filter_map(|pair| split_once(pair.trim_ascii(), b'='));
    pairs.filter(move |(found, _)| *found == name.as_bytes()).map(|(_, value)| value)
}

/// Whether an answer sets a cookie of this name.
pub(crate) fn sets(answer: &HeaderMap, name: &str) -> bool {
    let mut pairs = answer.get_all(header::SET_COOKIE).iter().filter_map(|line| split_once(line.as_bytes(), b'='));
    pairs.any(|(found, _)| found.trim_ascii() == name.as_bytes())
}

/// What stands for a thing in cookies.
pub(crate) fn token(names: &[&str]) -> u64 {
    let mut digest = Sha256::new();
    for name in names {
        digest.update(name.as_bytes());
        digest.update([0]);
    }
    let digest = digest.finalize();
    digest.first_chunk::<8>().map_or(0, |first| u64::from_be_bytes(*first))
}
