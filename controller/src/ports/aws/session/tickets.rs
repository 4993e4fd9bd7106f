//! The sessions that ExecuteCommand has given and nobody has come for yet. In memory, with the controller that gave them: the
//! URL of a session is that controller's.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use ctutils::CtEq as _;
use drydock_proto::control::ExecTarget;
use drydock_proto::ecs::Session;
use drydock_proto::ssm::SessionStatus;
use drydock_wire::session::channel::SessionType;
use tokio::sync::Notify;

use super::listing::{ActiveSession, Listing};
use crate::access::grant::Grant;
use crate::control::execs::session_id;
use crate::limits::{SESSION_TICKET_MS, SESSION_TICKETS_MAX};

#[derive(Debug, Default)]
pub(crate) struct Tickets {
    waiting: Mutex<BTreeMap<String, Ticket>>,
    /// The open sessions, with the signals that end them.
    open: Mutex<BTreeMap<String, (Listing, Weak<Notify>)>>,
}

/// What a session is for.
#[derive(Debug, PartialEq)]
pub(super) struct Purpose {
    pub(super) target: ExecTarget,
    pub(super) session_type: SessionType,
    pub(super) grant: Grant,
    pub(super) listing: Listing,
}

#[derive(Debug)]
struct Ticket {
    token: String,
    purpose: Purpose,
    until_ms: u64,
}

impl Tickets {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Ticket>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A new session; `None` where too many wait. `url` is the controller's own for AWS's clients.
    pub(super) fn issue(&self, mut purpose: Purpose, url: &str, random: [u128; 2], now_ms: u64) -> Option<Session> {
        let (id, token) = (session_id(random[0]), format!("{:032x}", random[1]));
        let mut all = self.lock();
        all.retain(|_, ticket| ticket.until_ms > now_ms);
        if all.len() >= SESSION_TICKETS_MAX {
            return None;
        }
        purpose.target.session_id.clone_from(&id);
        all.insert(id.clone(), Ticket { token: token.clone(), purpose, until_ms: now_ms + SESSION_TICKET_MS });
        let host = url.trim_prefix("http://").trim_end_matches('/');
        Some(Session {
            stream_url: Some(format!("ws://{host}/v1/data-channel/{id}?role=publish_subscribe")),
            session_id: Some(id),
            token_value: Some(token),
        })
    }

    /// What a session is for, and the signal that ends it: once, and with its token only.
    pub(super) fn take(&self, id: &str, token: &str, now_ms: u64) -> Option<(Purpose, Arc<Notify>)> {
        let mut all = self.lock();
        all.retain(|_, ticket| ticket.until_ms > now_ms);
        let fits = all.get(id).is_some_and(|ticket| ticket.token.as_bytes().ct_eq(token.as_bytes()).to_bool());
        let ticket = if fits { all.remove(id)? } else { return None };
        let termination = Arc::new(Notify::new());
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        open.retain(|_, (_, signal)| signal.strong_count() > 0);
        open.insert(id.to_owned(), (ticket.purpose.listing.clone(), Arc::downgrade(&termination)));
        Some((ticket.purpose, termination))
    }

    /// Ends a session, whether or not its client has come.
    pub(super) fn terminate(&self, id: &str) {
        self.lock().remove(id);
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(signal) = open.remove(id).and_then(|(_, signal)| signal.upgrade()) {
            signal.notify_one();
        }
    }

    /// The sessions that are open, or that still wait for their clients.
    pub(super) fn active(&self, now_ms: u64) -> Vec<ActiveSession> {
        let session =
            |id: &str, status, listing: &Listing| ActiveSession { id: id.to_owned(), status, listing: listing.clone() };
        let waiting = self.lock();
        let open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        let waiting = waiting.iter().filter(|(_, ticket)| ticket.until_ms > now_ms);
        let open = open.iter().filter(|(_, (_, signal))| signal.strong_count() > 0);
        waiting
            .map(|(id, ticket)| session(id, SessionStatus::Connecting, &ticket.purpose.listing))
            .chain(open.map(|(id, (listing, _))| session(id, SessionStatus::Connected, listing)))
            .collect()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{Grant, Listing, Purpose, SESSION_TICKET_MS, SessionStatus, SessionType, Tickets};
    use drydock_proto::control::ExecTarget;

    fn purpose(target: ExecTarget) -> Purpose {
        Purpose { target, session_type: SessionType::Terminal, grant: Grant::Open, listing: Listing::default() }
    }

    #[test]
    fn a_session_is_active_until_it_expires_or_is_closed() {
        let tickets = Tickets::default();
        let statuses = |now_ms| tickets.active(now_ms).iter().map(|session| session.status).collect::<Vec<_>>();
        let session = tickets.issue(purpose(ExecTarget::default()), "http://h:1", [7, 8], 0).unwrap();
        assert_eq!(statuses(1), [SessionStatus::Connecting]);
        assert!(statuses(SESSION_TICKET_MS).is_empty());
        let open = tickets.take(session.session_id(), session.token_value(), 1);
        assert_eq!(statuses(SESSION_TICKET_MS), [SessionStatus::Connected]);
        drop(open);
        assert!(statuses(1).is_empty());
    }

    #[test]
    fn a_session_is_opened_once_by_who_has_its_token() {
        let tickets = Tickets::default();
        let target = || ExecTarget { task: "t".to_owned(), ..ExecTarget::default() };
        let session = tickets.issue(purpose(target()), "http://h:1/", [7, 8], 0).unwrap();
        let id = session.session_id();
        assert_eq!(session.stream_url(), format!("ws://h:1/v1/data-channel/{id}?role=publish_subscribe"));
        assert!(tickets.take(id, "another", 1).is_none());
        let taken = ExecTarget { session_id: id.to_owned(), ..target() };
        assert_eq!(tickets.take(id, session.token_value(), 1).unwrap().0, purpose(taken));
        assert!(tickets.take(id, session.token_value(), 1).is_none());
        // Those that nobody came for are forgotten.
        tickets.issue(purpose(target()), "http://h:1", [1, 2], 0).unwrap();
        tickets.issue(purpose(target()), "http://h:1", [u128::MAX, 4], SESSION_TICKET_MS).unwrap();
        assert_eq!(tickets.lock().len(), 1);
    }
}
