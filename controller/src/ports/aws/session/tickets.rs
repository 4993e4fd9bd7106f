//! The sessions that ExecuteCommand has given and nobody has come for yet. In memory, with the controller that gave them: the
//! URL of a session is that controller's.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use ctutils::CtEq as _;
use drydock_proto::control::ExecTarget;
use drydock_proto::ecs::Session;

use crate::access::grant::Grant;
use crate::control::execs::session_id;
use crate::limits::{SESSION_TICKET_MS, SESSION_TICKETS_MAX};

#[derive(Debug, Default)]
pub(crate) struct Tickets(Mutex<BTreeMap<String, Ticket>>);

#[derive(Debug)]
struct Ticket {
    token: String,
    target: ExecTarget,
    grant: Grant,
    until_ms: u64,
}

impl Tickets {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Ticket>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A new session; `None` where too many wait. `url` is the controller's own for AWS's clients.
    pub(crate) fn issue(
        &self,
        target: ExecTarget,
        grant: Grant,
        url: &str,
        random: [u128; 2],
        now_ms: u64,
    ) -> Option<Session> {
        let (id, token) = (session_id(random[0]), format!("{:032x}", random[1]));
        let mut all = self.lock();
        all.retain(|_, ticket| ticket.until_ms > now_ms);
        if all.len() >= SESSION_TICKETS_MAX {
            return None;
        }
        let target = ExecTarget { session_id: id.clone(), ..target };
        all.insert(id.clone(), Ticket { token: token.clone(), target, grant, until_ms: now_ms + SESSION_TICKET_MS });
        let host = url.split_once("://").map_or(url, |(_, host)| host).trim_end_matches('/');
        Some(Session {
            stream_url: Some(format!("ws://{host}/v1/data-channel/{id}?role=publish_subscribe")),
            session_id: Some(id),
            token_value: Some(token),
        })
    }

    /// What a session is for: once, and with its token only.
    pub(crate) fn take(&self, id: &str, token: &str, now_ms: u64) -> Option<(ExecTarget, Grant)> {
        let mut all = self.lock();
        all.retain(|_, ticket| ticket.until_ms > now_ms);
        let fits = all.get(id).is_some_and(|ticket| ticket.token.as_bytes().ct_eq(token.as_bytes()).to_bool());
        if fits { all.remove(id).map(|ticket| (ticket.target, ticket.grant)) } else { None }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{Grant, SESSION_TICKET_MS, Tickets};
    use drydock_proto::control::ExecTarget;

    #[test]
    fn a_session_is_opened_once_by_who_has_its_token() {
        let tickets = Tickets::default();
        let target = || ExecTarget { task: "t".to_owned(), ..ExecTarget::default() };
        let session = tickets.issue(target(), Grant::Open, "http://h:1/", [7, 8], 0).unwrap();
        let id = session.session_id();
        assert_eq!(session.stream_url(), format!("ws://h:1/v1/data-channel/{id}?role=publish_subscribe"));
        assert_eq!(tickets.take(id, "another", 1), None);
        let taken = ExecTarget { session_id: id.to_owned(), ..target() };
        assert_eq!(tickets.take(id, session.token_value(), 1), Some((taken, Grant::Open)));
        assert_eq!(tickets.take(id, session.token_value(), 1), None);
        // Those that nobody came for are forgotten.
        tickets.issue(target(), Grant::Open, "http://h:1", [1, 2], 0).unwrap();
        tickets.issue(target(), Grant::Open, "http://h:1", [u128::MAX, 4], SESSION_TICKET_MS).unwrap();
        assert_eq!(tickets.lock().len(), 1);
    }
}
