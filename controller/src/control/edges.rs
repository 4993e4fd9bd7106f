//! The edges that have a session with this controller, and what each says that it serves. Kept in memory alone: an edge
//! says it again to whichever controller it finds next.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use drydock_proto::control::{Edge, ListenerPlace};
use drydock_proto::edge::{Hello, Served};
use drydock_state::balancing::target_name;

/// What this controller knows of edges; clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Edges {
    known: Arc<Mutex<BTreeMap<u64, Edge>>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Edges {
    /// An edge has a session, until what this returns is dropped.
    pub(crate) fn greet(&self, hello: Hello, controller: String) -> EdgeSession {
        let mut known = lock(&self.known);
        let place = known.last_key_value().map_or(0, |(last, _)| last + 1);
        let edge = Edge { id: hello.edge_id, machine: hello.machine, controller, ..Edge::default() };
        known.insert(place, edge);
        EdgeSession { place, edges: self.clone() }
    }

    /// All of them.
    pub(crate) fn all(&self) -> Vec<Edge> {
        lock(&self.known).values().cloned().collect()
    }
}

/// An edge that has a session.
#[derive(Debug)]
pub(crate) struct EdgeSession {
    place: u64,
    edges: Edges,
}

impl EdgeSession {
    /// It says what it serves.
    pub(crate) fn serves(&self, served: Served) {
        if let Some(edge) = lock(&self.edges.known).get_mut(&self.place) {
            let places = served.places.into_iter();
            edge.table = served.number;
            let drained = served.draining.iter().filter(|one| one.requests == 0);
            edge.drained = drained.map(|one| target_name(&one.target_group_arn, &one.id, one.port)).collect();
            edge.listeners = places
                .map(|place| ListenerPlace {
                    listener_arn: place.listener_arn,
                    address: place.address,
                    reason: place.reason,
                    ..ListenerPlace::default()
                })
                .collect();
        }
    }
}

impl Drop for EdgeSession {
    fn drop(&mut self) {
        lock(&self.edges.known).remove(&self.place);
    }
}

#[cfg(test)]
mod tests {
    use drydock_proto::edge::{Hello, Place, Served};

    use super::Edges;

    #[test]
    fn an_edge_is_known_while_its_session_lasts() {
        let edges = Edges::default();
        let hello = |id: &str| Hello { edge_id: id.into(), machine: "here".into(), takes_changes: true };
        let (first, second) = (edges.greet(hello("a"), "one".into()), edges.greet(hello("a"), "one".into()));
        second.serves(Served { number: 3, places: vec![Place::default()], ..Served::default() });
        drop(first);
        let left = edges.all();
        assert!(left.len() == 1 && left[0].table == 3 && left[0].listeners.len() == 1, "{left:?}");
        drop(second);
        assert!(edges.all().is_empty());
    }
}
