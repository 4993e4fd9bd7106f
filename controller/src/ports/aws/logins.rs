//! Passes for clients that can't sign requests: Docker and browsers. A pass is derived from the user's access key, so every controller
//! accepts it, none is stored, and it ends with the key.

use ctutils::CtEq as _;
use drydock_service_io::host::caller::Caller;
use drydock_state::Millis;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

use super::Port;

/// A pass for one purpose. `user` is an access key id, or a profile of `--require-signature`.
pub(super) fn pass(purpose: &str, user: &str, secret: &str, until: Millis) -> Option<String> {
    let mut mac = Hmac::<Sha256>::new_from_slice(format!("{purpose} {secret}").as_bytes()).ok()?;
    mac.update(format!("{user}/{until}").as_bytes());
    Some(format!("{user}/{until}/{}", hex::encode(mac.finalize().into_bytes())))
}

/// The holder of a valid pass.
pub(super) fn holder(port: &Port, purpose: &str, given: &str) -> Option<Caller> {
    let mut parts = given.split('/');
    let (user, until) = (parts.next()?, parts.next()?.parse().ok()?);
    let (caller, secret) = port.gate.user(&port.core, user)?;
    let is_right = pass(purpose, user, &secret, until)?.as_bytes().ct_eq(given.as_bytes()).to_bool();
    (is_right && port.core.clock.wall_ms() < until).then_some(caller)
}
