//! Where a planted [bug](crate::Bug) may change the data that passes between a controller and the product's cores.

use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_state::{Command, Envelope, State};

/// What one planted bug does on a controller.
pub trait Tampering {
    /// What it does to a replica that starts.
    fn replica(&self) -> Box<dyn ReplicaTampering>;

    /// Changes a client's command before the leader takes it.
    fn request(&self, command: &mut Command);

    /// Changes what the deciders have said about a state.
    fn decision(&self, state: &State, command: &mut Command);

    /// The state that the deciders see instead of the one at this index and term.
    fn view(&self, state: &State, entry: (u64, u64), scope: &Scope) -> State;
}

/// What one planted bug does to a replica's state.
pub trait ReplicaTampering: Send {
    /// An entry is about to be applied.
    fn before(&mut self, state: &Arc<State>, envelope: &mut Envelope);

    /// An entry was applied: what it led to instead, where the bug shows.
    fn after(&mut self, state: &State, index: u64, command: &Command) -> Option<Arc<State>>;

    /// What a snapshot holds instead.
    fn snapshot(&self, state: &State) -> Option<Arc<State>>;
}
