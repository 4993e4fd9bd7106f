//! Composes the tables of one edge's session: first the whole table, and then its changes.

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_access::outside::Policies;
use drydock_access::{Trust, members};
use drydock_elb::routing;
use drydock_proto::edge::Table;

use super::frontends::Frontends;
use super::sign_in;
use crate::apigateway::registries::Registries;
use crate::host::view::Version;
use crate::{Host, holds, like_aws};

/// The facts outside the load balancers' documents on which a table depends. If one changes, the edge gets the whole table.
#[derive(PartialEq)]
struct Circumstances {
    is_closed: bool,
    like_aws: bool,
    edges_version: u64,
    wants_spans: bool,
    closed_listeners: BTreeSet<String>,
    policies: Policies,
}

/// What one edge has got so far.
#[derive(Default)]
pub struct Tables {
    sent: Option<(Arc<Version>, Circumstances)>,
    registries: Registries,
    frontends: Frontends,
}

impl Tables {
    /// The message that brings the edge to a version, if it needs one.
    pub fn next(&mut self, host: &dyn Host, now: &Arc<Version>) -> Option<Table> {
        let (state, services) = (&now.state, host.services());
        let circumstances = Circumstances {
            is_closed: host.is_closed() || Trust::of(state).required,
            like_aws: state.settings().like_aws,
            edges_version: Trust::of(state).edges_version,
            wants_spans: services.traces.wants_own_spans(state),
            closed_listeners: services.like_aws.closed_listeners(state),
            policies: Policies::of(state),
        };
        let earlier = self.sent.take().filter(|(_, known)| *known == circumstances);
        let (_, circumstances) = self.sent.insert((Arc::clone(now), circumstances));
        let mode = Mode::of(circumstances.is_closed, &circumstances.policies);
        let mut table = match earlier {
            Some((earlier, _)) => {
                let mut change = routing::changes(&earlier.state, state);
                self.registries.add_changes(&earlier.state, state, &mut change);
                self.frontends.add_changes(&earlier.state, state, mode, &mut change);
                change?
            }
            None => routing::table(state),
        };
        table.number = now.index;
        if !table.is_change {
            self.registries.add_all(state, &mut table);
            self.frontends.add_all(state, mode, &mut table);
            (table.admission, table.wants_spans) = (members::admission(state), circumstances.wants_spans);
        }
        holds::omit_targets(&mut table, &circumstances.policies);
        like_aws::omit_listeners(&mut table, &circumstances.closed_listeners);
        services.certificates.complete(host.vault(), state, &mut table);
        sign_in::complete(host, state, &mut table);
        let listeners = table.load_balancers.iter().flat_map(|balancer| &balancer.listeners);
        if listeners.flat_map(|listener| &listener.certificates).any(|certificate| certificate.key.is_empty()) {
            // This controller may get the key for secrets later, so the next version brings the whole table again.
            self.sent = None;
        }
        Some(table)
    }
}

/// Whom a cluster serves, which decides how it treats the protections that it can't enforce.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// An open cluster with projects of `drydock dev`.
    Development,
    Open,
    Closed,
}

impl Mode {
    pub(super) fn of(is_closed: bool, policies: &Policies) -> Self {
        match (is_closed, policies.is_empty()) {
            (true, _) => Self::Closed,
            (false, true) => Self::Open,
            (false, false) => Self::Development,
        }
    }
}
