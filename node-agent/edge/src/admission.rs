//! Which edges may use this edge's tunnel, and which tunnels are reached by TLS, according to the latest table.

use std::sync::LazyLock;

use drydock_proto::edge::{Admission, Table};
use drydock_tls::{Name, PROCESS, Role};
use tokio::sync::watch;

/// Like the credentials, this belongs to the process.
static ADMISSION: LazyLock<watch::Sender<Admission>> = LazyLock::new(watch::Sender::default);

pub(crate) fn follow(table: &Table) {
    let Some(admission) = &table.admission else { return };
    ADMISSION.send_replace(admission.clone());
    if admission.required
        && let Err(error) = PROCESS.require()
    {
        tracing::warn!(%error, "the credentials can't be saved");
    }
}

/// Whether the edge of a machine is expected to have a certificate.
pub(crate) fn has_certificate(machine: &str) -> bool {
    PROCESS.is_required() || ADMISSION.borrow().edges.values().any(|known| known == machine)
}

/// Whether the other end of a tunnel is acceptable. `machine` is the machine that this edge has dialled.
pub(crate) fn admits(peer: Option<&Name>, machine: Option<&str>) -> bool {
    let is_listed =
        |id| ADMISSION.borrow().edges.get(id).is_some_and(|known| machine.is_none_or(|machine| machine == known));
    !PROCESS.is_required() || peer.is_some_and(|peer| peer.role == Role::Edge && is_listed(&peer.id))
}

/// Completes when an edge with a certificate is revoked. Tunnels in clear text are left to finish their requests.
pub(crate) async fn revoked(peer: Option<Name>) {
    let Some(peer) = peer else { return std::future::pending().await };
    drop(ADMISSION.subscribe().wait_for(|now| now.required && !now.edges.contains_key(&peer.id)).await);
}
