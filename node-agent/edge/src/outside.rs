//! Which listeners answer at the addresses that clients on other machines can reach. A port there is one listener's, and which one's
//! follows from the table and the settings alone: all edges agree, however long each has run.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use drydock_proto::edge::Place;
use drydock_routing::{Balancer, Listener, Routes};

use crate::config::Listen;
use crate::link::Link;

/// A listener has its port of an address.
#[derive(Debug)]
pub(crate) struct Claim<'r> {
    pub(crate) address: IpAddr,
    pub(crate) listener: &'r Arc<Listener<Link>>,
}

/// `web` of `app/web/50dc6c495c0c9188`.
fn name(balancer: &Balancer) -> &str {
    balancer.name.split('/').nth(1).unwrap_or_default()
}

/// Who has which port, and who has none because it is another one's: a load balancer that is named comes first, then the oldest.
pub(crate) fn share_out<'r>(listen: &[Listen], routes: &'r Routes<Link>) -> (Vec<Claim<'r>>, Vec<Place>) {
    let mut claims = Vec::new();
    for listener in routes.listeners.values() {
        let balancer = &listener.balancer;
        let is_named = listen.iter().any(|one| one.balancer.as_deref() == Some(name(balancer)));
        let is_for_it = |one: &&Listen| match &one.balancer {
            Some(named) => named == name(balancer),
            None => !is_named && !balancer.is_internal,
        };
        let rank = (!is_named, balancer.created);
        claims.extend(listen.iter().filter(is_for_it).map(|one| (rank, Claim { address: one.address, listener })));
    }
    claims.sort_by_key(|(rank, _)| *rank);
    let mut owners: BTreeMap<(IpAddr, u16), Claim<'r>> = BTreeMap::new();
    let mut displaced = Vec::new();
    for (_, Claim { address, listener }) in claims {
        let owner = owners.entry((address, listener.port)).or_insert(Claim { address, listener }).listener;
        if owner.arn != listener.arn {
            let (port, other, own) = (listener.port, name(&owner.balancer), name(&listener.balancer));
            let reason =
                format!("port {port} of {address} leads to {other}; `--listen {own}=ADDRESS` gives it another address");
            displaced.push(Place { listener_arn: listener.arn.clone(), address: String::new(), reason });
        }
    }
    (owners.into_values().collect(), displaced)
}
