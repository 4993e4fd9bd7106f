//! The edges that have a session with this controller, and what each says that it serves. Kept in memory alone: an edge
//! says it again to whichever controller it finds next.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use drydock_proto::control::{Edge, ListenerPlace, ServiceProblem};
use drydock_proto::edge::{Hello, Served};
use drydock_state::balancing::target_name;

/// What this controller knows of edges; clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Edges {
    known: Arc<Mutex<BTreeMap<u64, Known>>>,
}

#[derive(Debug)]
struct Known {
    edge: Edge,
    /// Edges up to release 0.5.0 report no version, so the previous release can't be told from older ones.
    is_outdated: bool,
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
        known.insert(place, Known { edge, is_outdated: hello.version.is_empty() });
        EdgeSession { place, edges: self.clone() }
    }

    /// All of them.
    pub(crate) fn all(&self) -> Vec<Edge> {
        lock(&self.known).values().map(|known| known.edge.clone()).collect()
    }

    /// A warning for each edge of an earlier release.
    pub(crate) fn problems(&self) -> Vec<ServiceProblem> {
        let warning = |known: &Known| ServiceProblem {
            kind: "upgrade".to_owned(),
            message: format!(
                "The edge on {} runs an earlier release, and refuses the requests that need this one. Upgrade Drydock there.",
                known.edge.machine
            ),
            is_fault: false,
            resource: None,
        };
        lock(&self.known).values().filter(|known| known.is_outdated).map(warning).collect()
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
        if let Some(Known { edge, .. }) = lock(&self.edges.known).get_mut(&self.place) {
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
    fn only_an_edge_without_a_version_is_told_to_upgrade() {
        let edges = Edges::default();
        let greet = |machine: &str, version: &str| {
            edges.greet(Hello { machine: machine.into(), version: version.into(), ..Hello::default() }, "c".into())
        };
        let (old, _new) = (greet("old", ""), greet("new", "0.6.0"));
        let problems = edges.problems();
        assert!(problems.len() == 1 && problems[0].message.starts_with("The edge on old runs"), "{problems:?}");
        drop(old);
        assert_eq!(edges.problems(), []);
    }

    #[test]
    fn an_edge_is_known_while_its_session_lasts() {
        let edges = Edges::default();
        let hello = |id: &str| Hello {
            edge_id: id.into(),
            machine: "here".into(),
            takes_changes: true,
            version: "0.6.0".into(),
        };
        let (first, second) = (edges.greet(hello("a"), "one".into()), edges.greet(hello("a"), "one".into()));
        second.serves(Served { number: 3, places: vec![Place::default()], ..Served::default() });
        drop(first);
        let left = edges.all();
        assert!(left.len() == 1 && left[0].table == 3 && left[0].listeners.len() == 1, "{left:?}");
        drop(second);
        assert!(edges.all().is_empty());
    }
}
