//! A user's session in the browser's cookies, and in the headers that a target gets.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE;
use drydock_proto::edge::UserSession;
use http::header::{CONNECTION, SET_COOKIE};
use http::{HeaderMap, HeaderName, HeaderValue};

use super::{Entropy, Gate, Site};
use crate::limits::COOKIE_KEPT_S;
use crate::{cookie, headers};

/// A session takes up to four cookies, as on AWS. Browsers keep about 4 KB of each.
const SHARDS: usize = 4;
const SHARD_BYTES: usize = 3_900;

/// Some servers read an underscore in a header's name as a hyphen.
fn is_identity_header(name: &[u8]) -> bool {
    let plain = name.iter().map(|byte| if *byte == b'_' { b'-' } else { byte.to_ascii_lowercase() });
    plain.take(12).eq(*b"x-amzn-oidc-")
}

/// Tells the target who has signed in, if anybody has. The target trusts these headers, so a client can neither set nor remove them.
pub fn identify(request: &mut HeaderMap, session: Option<&UserSession>) {
    let forged: Vec<HeaderName> = request.keys().filter(|name| is_identity_header(name.as_ref())).cloned().collect();
    for name in forged {
        request.remove(name);
    }
    if headers::list(request, CONNECTION).any(is_identity_header) {
        let others: Vec<&[u8]> = headers::list(request, CONNECTION).filter(|name| !is_identity_header(name)).collect();
        let others = HeaderValue::try_from(others.join(&b',')).unwrap_or(HeaderValue::from_static("close"));
        request.insert(CONNECTION, others);
    }
    let Some(session) = session else { return };
    let data = [&session.token_header, &session.claims, &session.signature].map(|part| URL_SAFE.encode(part)).join(".");
    let values = [
        ("x-amzn-oidc-accesstoken", &session.access_token),
        ("x-amzn-oidc-identity", &session.subject),
        ("x-amzn-oidc-data", &data),
    ];
    for (name, value) in values {
        request.extend(HeaderValue::try_from(value).ok().map(|value| (HeaderName::from_static(name), value)));
    }
}

impl Gate {
    fn shard_name(&self, index: usize) -> String {
        format!("{}-{index}", self.cookie_name)
    }

    fn purpose(&self) -> String {
        format!("session {} {}", self.cookie_name, self.audience)
    }

    pub(super) fn session_of(&self, request: &HeaderMap) -> Option<UserSession> {
        let shards: Vec<&[u8]> =
            (0..SHARDS).map_while(|index| cookie::find(request, &self.shard_name(index)).next()).collect();
        // The browser may still have the later cookies of a longer session.
        (1..=shards.len()).find_map(|count| self.cipher.open(&self.purpose(), &shards[..count].concat()))
    }

    /// The cookies that carry a session. `None` if the session is too large.
    #[must_use]
    pub fn cookies(&self, session: &UserSession, site: &Site, entropy: &Entropy) -> Option<Vec<HeaderValue>> {
        let text =
            self.cipher.seal(&self.purpose(), session, entropy).filter(|text| text.len() <= SHARDS * SHARD_BYTES)?;
        let cookie =
            |(index, shard)| site.cookie(&self.shard_name(index), std::str::from_utf8(shard).ok()?, COOKIE_KEPT_S);
        text.as_bytes().chunks(SHARD_BYTES).enumerate().map(cookie).collect()
    }

    /// Adds the cookies of a refreshed session to the target's response, unless the target signs the user out.
    pub fn renew(&self, cookies: Vec<HeaderValue>, response: &mut HeaderMap) {
        if !cookie::sets(response, &self.shard_name(0)) {
            for cookie in cookies {
                response.append(SET_COOKIE, cookie);
            }
        }
    }
}
