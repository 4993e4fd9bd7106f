//! Fails a test in which a timer's call doesn't fit AWS's model. It only observes, and has no part in a request's path.

use drydock_kit::Next;
use drydock_kit::functions::Invocation;
use drydock_leader::timers::Due;

use super::World;

impl World {
    /// Holds a timer's call to AWS's model, unless a user has written it.
    pub(crate) fn audit(&self, due: &Due) {
        let Next::Call { service, operation, request } = &due.action else { return };
        // A stack's call is audited in its handler, which knows the fields that come from the template.
        if *due.key.kind != *"cloudformation:call" && due.actor.as_ref().is_none_or(|actor| actor.composes_request) {
            let request =
                Invocation::of(service, operation, request).map_or_else(|| request.clone(), |call| call.request());
            drydock_kit::resources::audit::check(&self.state, service, operation, &request, &[]);
        }
    }
}
