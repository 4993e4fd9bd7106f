//! Keeps a panic in a service from stopping the replica.
//!
//! Undoing a half-finished write needs a copy of the state from before the write, and while such a copy exists, every change copies its
//! path in the tables. Entries therefore run without one. After a panic, [`Batch`] returns to the last published state, and applies the
//! entries since then again, this time with a copy around each call into a service. Every replica meets the same panic, and so ends with
//! the same state. A later fix changes what the entry does, so it needs a schema like any other change. Panics in ECS's own entries
//! aren't caught.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use drydock_model::error::Origin;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_proto::control::ServiceProblem;

use crate::codec;
use crate::damage::Damaged;
use crate::key::Millis;
use crate::outcome::{Applied, Halt};
use crate::query::Query;
use crate::tables::State;

/// The undecodable documents that are named.
const UNDECODABLE_NAMED_MAX: usize = 20;

/// What went wrong, for people. The panic's own message may quote users' data, so only the controller's log has it.
#[must_use]
pub fn panic_problem(subject: &str) -> ServiceProblem {
    let message = format!("A defect in Drydock has interrupted {subject}. The controller's log has the details.");
    ServiceProblem { kind: "panic".to_owned(), message, is_fault: true, resource: None }
}

/// The exception for a request that has panicked. Documents may store it, so its text can't change.
#[must_use]
pub fn internal_failure() -> AwsError {
    AwsError::new(Origin::Machine, ExceptionName::Server, "The request failed because of a defect in Drydock.")
}

/// Runs a service's code, which must leave nothing half changed that is used afterwards. [`Damaged`] passes, because only this replica
/// has that fault.
///
/// # Errors
/// The payload of its panic.
pub fn catch<T>(code: impl FnOnce() -> T) -> Result<T, Box<dyn Any + Send>> {
    catch_unwind(AssertUnwindSafe(code))
        .map_err(|payload| if payload.is::<Damaged>() { resume_unwind(payload) } else { payload })
}

/// The entries that were applied since the state was last published.
#[derive(Debug)]
pub struct Batch {
    published: State,
    entries: Vec<Entry>,
}

#[derive(Debug)]
struct Entry {
    index: u64,
    term: u64,
    payload: Vec<u8>,
}

impl Batch {
    /// Starts a batch. Until the next one starts, the state must change only through [`Self::apply`].
    #[must_use]
    pub fn after(published: &State) -> Self {
        Self { published: published.clone(), entries: Vec::new() }
    }

    /// Like [`State::apply_bytes`], but a panic in a service only adds to [`Applied::panics`].
    ///
    /// # Errors
    /// Any other [`Halt`]. After [`Halt::Damaged`], the state is as before the entry, which can be applied again.
    pub fn apply(&mut self, state: &mut State, index: u64, term: u64, payload: &[u8]) -> Result<Applied, Halt> {
        let result = state.apply_bytes(index, term, payload);
        if !matches!(result, Err(Halt::Panic { .. } | Halt::Damaged { .. })) {
            self.entries.push(Entry { index, term, payload: payload.to_vec() });
            return result;
        }
        self.rewind(state)?;
        let (envelope, invocation) = codec::decode_invoked(index, payload)?;
        let applied = state.apply_entry(index, term, &envelope, OnPanic::Undo);
        let applied = applied.inspect_err(|_| state.clone_from(&self.published))?;
        *self = Self::after(state);
        Ok(Applied { invocation, ..applied })
    }

    /// Returns to the state after the last whole entry.
    fn rewind(&mut self, state: &mut State) -> Result<(), Halt> {
        state.clone_from(&self.published);
        for entry in &self.entries {
            state.apply_bytes(entry.index, entry.term, &entry.payload).map_err(|halt| Halt::Contradiction {
                index: entry.index,
                what: format!("the entry can't be applied a second time: {halt}"),
            })?;
        }
        *self = Self::after(state);
        Ok(())
    }
}

/// What a panic in a service does to its entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnPanic {
    Halt,
    Undo,
}

impl State {
    /// The documents that can't be decoded, and the problems that the services see in all regions.
    #[must_use]
    pub fn service_problems(&self, now: Millis) -> Vec<ServiceProblem> {
        let mut problems = Vec::new();
        for key in self.index.undecodable.iter().take(UNDECODABLE_NAMED_MAX) {
            let message = format!("Drydock can't decode {}, and treats it as absent.", self.describe_document(key));
            problems.push(ServiceProblem { kind: "undecodable".to_owned(), message, is_fault: true, resource: None });
        }
        for scope in self.scopes() {
            for service in self.integrations() {
                let found = catch(|| service.problems(&Query::at(self, scope, now)));
                problems.extend(found.unwrap_or_else(|_| vec![panic_problem("the search for problems")]));
            }
        }
        problems
    }
}
