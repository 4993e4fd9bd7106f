//! Lets the requests of one session share its refresh. A page sends many requests at once, and a provider that rotates its refresh tokens
//! accepts each token only once.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use drydock_proto::edge::UserSession;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use tokio::time::Instant;

/// The browser sends its old cookies until a response has brought the new ones, so a refresh is shared for this long after its start.
const SHARED_FOR: Duration = Duration::from_secs(10);
/// Refreshes that are shared at a time. A further one serves only its own request.
const REFRESHES_MAX: usize = 1_024;

/// The new session, or the status of the load balancer's refusal.
type Outcome = Result<UserSession, u16>;
type Refresh = Shared<BoxFuture<'static, Outcome>>;

/// The refresh token and the signature of an expired session. The signature covers the issuer and the client, so one provider can't pass
/// its users off as another's. The rule isn't part of the key, because the rules of one client share their sessions.
type Key = (String, Vec<u8>);

/// The recent refreshes of one edge, with their starts.
#[derive(Debug, Default)]
pub(crate) struct Refreshes(Mutex<BTreeMap<Key, (Instant, Refresh)>>);

impl Refreshes {
    /// The refresh of a session, which is `own` unless another request has begun one. It goes on if that request is cancelled.
    pub(super) fn join(
        &self,
        expired: &UserSession,
        now_s: u64,
        own: impl Future<Output = Outcome> + Send + 'static,
    ) -> Refresh {
        let mut recent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_usable = |outcome: &Outcome| outcome.as_ref().is_ok_and(|session| now_s < session.valid_until);
        recent.retain(|_, (start, refresh)| start.elapsed() < SHARED_FOR && refresh.peek().is_none_or(is_usable));
        let key = (expired.refresh_token.clone(), expired.signature.clone());
        if let Some((_, refresh)) = recent.get(&key) {
            return refresh.clone();
        }
        let refresh = own.boxed().shared();
        if recent.len() < REFRESHES_MAX {
            recent.insert(key, (Instant::now(), refresh.clone()));
        }
        refresh
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;

    const NOW_S: u64 = 100;

    fn session(token: &str) -> UserSession {
        UserSession { refresh_token: token.to_owned(), valid_until: NOW_S + 1, ..UserSession::default() }
    }

    #[tokio::test(start_paused = true)]
    async fn a_refresh_is_shared_by_its_own_session_and_only_for_a_while() {
        let refreshes = Refreshes::default();
        let refresh = |old, new| refreshes.join(&session(old), NOW_S, ready(Ok(session(new))));
        drop(refresh("ann", "first"));
        assert_eq!(refresh("ann", "second").await, Ok(session("first")));
        assert_eq!(refresh("ann", "after the end").await, Ok(session("first")));
        assert_eq!(refresh("bob", "third").await, Ok(session("third")));
        let of_other_provider = UserSession { signature: vec![1], ..session("ann") };
        assert_eq!(refreshes.join(&of_other_provider, NOW_S, ready(Err(561))).await, Err(561));
        tokio::time::advance(SHARED_FOR).await;
        assert_eq!(refresh("ann", "fourth").await, Ok(session("fourth")));
    }

    #[tokio::test(start_paused = true)]
    async fn a_failed_refresh_is_tried_again() {
        let refreshes = Refreshes::default();
        assert_eq!(refreshes.join(&session("ann"), NOW_S, ready(Err(500))).await, Err(500));
        assert_eq!(refreshes.join(&session("ann"), NOW_S, ready(Ok(session("new")))).await, Ok(session("new")));
    }

    #[tokio::test(start_paused = true)]
    async fn a_refresh_whose_session_has_expired_is_not_shared() {
        let refreshes = Refreshes::default();
        assert_eq!(refreshes.join(&session("ann"), NOW_S, ready(Ok(session("new")))).await, Ok(session("new")));
        assert_eq!(refreshes.join(&session("ann"), NOW_S + 1, ready(Err(561))).await, Err(561));
    }

    #[tokio::test(start_paused = true)]
    async fn a_refresh_beyond_the_limit_is_not_remembered() {
        let refreshes = Refreshes::default();
        let refresh = |old: usize, new| refreshes.join(&session(&old.to_string()), NOW_S, ready(Ok(session(new))));
        (0..=REFRESHES_MAX).for_each(|number| drop(refresh(number, "first")));
        assert_eq!(refresh(REFRESHES_MAX - 1, "second").await, Ok(session("first")));
        assert_eq!(refresh(REFRESHES_MAX, "second").await, Ok(session("second")));
    }
}
