//! The edges that have a session with this controller: the table that all of them get, and what each says that it serves. Kept in memory alone:
//! an edge says it again to whichever controller it finds next.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use drydock_elb::routing;
use drydock_proto::control::{Edge, ListenerPlace};
use drydock_proto::edge::{Hello, Served, Table};
use drydock_state::balancing::target_name;

use crate::peers::hex;
use crate::view::Version;

/// What this controller knows of edges; clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Edges {
    known: Arc<Mutex<BTreeMap<u64, Edge>>>,
    newest: Arc<Mutex<Newest>>,
}

/// The last table, and up to which entry of the log it is known to hold.
#[derive(Debug, Default)]
struct Newest {
    seen: u64,
    table: Arc<Table>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Edges {
    /// The table of a version of the state. It is the same `Arc` for as long as nothing in it changes, and is worked out once for all edges.
    ///
    /// `complete` adds what isn't in the state.
    pub(crate) fn table(&self, version: &Version, fingerprint: u128, complete: impl FnOnce(&mut Table)) -> Arc<Table> {
        let mut newest = lock(&self.newest);
        if newest.seen < version.index || newest.table.cluster.is_empty() {
            let number = newest.table.number;
            let mut table = Table { number, cluster: hex(fingerprint), ..routing::table(&version.state) };
            complete(&mut table);
            if table != *newest.table {
                newest.table = Arc::new(Table { number: version.index, ..table });
            }
            newest.seen = version.index;
        }
        Arc::clone(&newest.table)
    }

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
    use std::sync::Arc;

    use drydock_proto::edge::{Hello, Place, Served};
    use drydock_state::State;

    use super::Edges;
    use crate::view::Version;

    #[test]
    fn a_table_is_new_only_where_it_differs() {
        let edges = Edges::default();
        let version = |index| Version { state: State::default(), index };
        let first = edges.table(&version(5), 7, |_| {});
        assert_eq!((first.number, first.cluster.is_empty()), (5, false));
        assert!(Arc::ptr_eq(&first, &edges.table(&version(9), 7, |_| {})), "nothing in it has changed");
    }

    #[test]
    fn an_edge_is_known_while_its_session_lasts() {
        let edges = Edges::default();
        let hello = |id: &str| Hello { edge_id: id.into(), machine: "here".into() };
        let (first, second) = (edges.greet(hello("a"), "one".into()), edges.greet(hello("a"), "one".into()));
        second.serves(Served { number: 3, places: vec![Place::default()], ..Served::default() });
        drop(first);
        let left = edges.all();
        assert!(left.len() == 1 && left[0].table == 3 && left[0].listeners.len() == 1, "{left:?}");
        drop(second);
        assert!(edges.all().is_empty());
    }
}
