//! Timers of documents, and the calls that they make exactly once.
//!
//! The leader asks a document what is due next whenever the document changes, and again at the time that the document names. A call
//! for a document travels in the log with the document's version. `apply` runs the call and gives the result to the document in the
//! same entry, or does neither if the document has changed. A new leader can therefore repeat any proposal safely, provided that the
//! call or [`Timed::complete`] changes the document.

use drydock_model::lineage::Lineage;
use serde_json::Value;

use crate::KindName;
use crate::apply::{Answer, Apply, Fail};
use crate::command::Call;
use crate::document::{Document, read};
use crate::key::{DocumentKey, Millis};
use crate::outcome::Outcome;
use crate::query::Query;
use crate::row::DocumentRow;
use crate::tables::State;
pub use drydock_schema::command::{ForDocument, Refusal};

/// What a document wants next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Nothing, until the document changes.
    Idle,
    /// To be asked again at this time. Asking writes nothing, so a document may poll for a change elsewhere in the state.
    At(Millis),
    /// A write of any service, which is validated like a client's request.
    Call {
        /// The service's package: `ecs`.
        service: String,
        /// AWS's name of the operation: `UpdateService`.
        operation: String,
        /// The request, in AWS's JSON.
        request: Value,
    },
    /// A write of the document's own service, which enters the log as it is.
    Write(Call),
}

impl Next {
    /// A [`Self::Call`].
    #[must_use]
    pub fn call(service: &str, operation: &str, request: Value) -> Self {
        Self::Call { service: service.to_owned(), operation: operation.to_owned(), request }
    }
}

/// The automation for which a document makes a call. The call has the rights of the role, or else of the creator.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Actor {
    /// The ARN of the stack, schedule, rule or state machine.
    pub source: String,
    /// The ARN of the role that was passed, or an empty text.
    pub role: String,
    /// The ARN of the principal that last set the automation up. It is empty if an earlier release stored the automation.
    pub creator: String,
    /// Whether the service has composed the request, which may then have Drydock's own fields. Otherwise a user has written it.
    pub composes_request: bool,
    /// The IAM action and the resource that a [`Next::Write`] stands for. Those of a [`Next::Call`] follow from its request.
    pub permission: Option<(String, String)>,
}

impl Actor {
    /// The ARN or the name of the role that limits the calls. `None` if the creator is a user, because all users who may set up
    /// automation may use all of AWS's operations.
    #[must_use]
    pub fn limiting_role(&self) -> Option<&str> {
        if !self.role.is_empty() {
            return Some(&self.role);
        }
        let (_, session) = self.creator.split_once(":assumed-role/")?;
        session.split('/').next()
    }
}

/// A kind of documents that act by themselves.
pub trait Timed: Document {
    /// What is due for the document `name` at `query.now`.
    fn next(&self, name: &str, query: &Query<'_>) -> Next;

    /// Takes the result of the call that [`Self::next`] asked for. Store or remove the document here: a document that stays unchanged
    /// asks again, and the call is repeated. The default suits calls that change the document themselves, or that are idempotent.
    fn complete(self, _name: &str, _apply: &mut Apply<'_>, _result: Result<&Outcome, &Refusal>) {}

    /// The resource whose work this is. The owners of a kind take turns, so one owner's backlog doesn't delay the others.
    fn owner<'a>(&'a self, name: &'a str) -> &'a str {
        name.split('/').next().unwrap_or(name)
    }

    /// For whom the call that is due is made. `None` for the service's own upkeep, which needs no permission.
    fn actor(&self, _query: &Query<'_>) -> Option<Actor> {
        None
    }

    /// The chain of rules that has led to the call.
    fn lineage(&self, _query: &Query<'_>) -> Option<Lineage> {
        None
    }
}

/// The timer of some documents, as a service exports it.
#[derive(Clone, Copy)]
pub struct Timer {
    /// The [`Document::KIND`].
    pub kind: &'static str,
    /// The timer is for the documents whose names start with this prefix.
    pub prefix: &'static str,
    /// See [`Timed::next`].
    pub next: fn(&DocumentRow, &Query<'_>) -> Next,
    /// See [`Timed::complete`].
    pub complete: fn(&DocumentRow, &mut Apply<'_>, Result<&Outcome, &Refusal>),
    /// See [`Timed::owner`].
    pub owner: fn(&DocumentRow) -> Option<String>,
    /// See [`Timed::actor`].
    pub actor: fn(&DocumentRow, &Query<'_>) -> Option<Actor>,
    /// See [`Timed::lineage`].
    pub lineage: fn(&DocumentRow, &Query<'_>) -> Option<Lineage>,
}

impl Timer {
    /// The timer of all documents of a kind.
    #[must_use]
    pub const fn of<D: Timed>() -> Self {
        Self {
            kind: D::KIND,
            prefix: "",
            next: |row, query| read::<D>(row).map_or(Next::Idle, |document| document.next(&row.key.name, query)),
            complete: |row, apply, result| {
                if let Some(document) = read::<D>(row) {
                    document.complete(&row.key.name, apply, result);
                }
            },
            owner: |row| Some(read::<D>(row)?.owner(&row.key.name).to_owned()),
            actor: |row, query| read::<D>(row)?.actor(query),
            lineage: |row, query| read::<D>(row)?.lineage(query),
        }
    }

    /// Whether the timer is for this document.
    #[must_use]
    pub fn is_for(&self, key: &DocumentKey) -> bool {
        *key.kind == *self.kind && key.name.starts_with(self.prefix)
    }
}

impl Apply<'_> {
    pub(crate) fn for_document(&mut self, call: &ForDocument) -> Answer {
        let Some(scope) = self.state.scope_id(self.scope) else { return Ok(Outcome::Stale) };
        let key =
            DocumentKey { scope, kind: KindName::Decoded(call.kind.as_str().into()), name: call.name.as_str().into() };
        let Some(row) = self.state.document_row(&key).filter(|row| row.version() == call.version).cloned() else {
            return Ok(Outcome::Stale);
        };
        // If the document can't take the result, the call is undone too, or else it would happen twice.
        let subject = |state: &State| format!("a call for {}", state.describe_document(&key));
        self.contained(subject, |apply| apply.call_and_complete(&row, call))
    }

    fn call_and_complete(&mut self, row: &DocumentRow, call: &ForDocument) -> Answer {
        let key = &row.key;
        let timers = self.state.timers();
        let timer = timers.into_iter().find(|timer| timer.is_for(key));
        let timer = timer.ok_or_else(|| self.contradiction(format!("a call for {}, which has no timer", call.kind)))?;
        // The chain lasts until the end of the entry, where ECS's events are announced.
        if let Some(lineage) = (timer.lineage)(row, &Query::new(self.state, self.scope)) {
            self.set_lineage(lineage);
        }
        let result: Result<Outcome, Refusal> = match call.command.as_ref().map(|command| self.command(command)) {
            // Nothing has happened, and the leader places the tasks again.
            Ok(Ok(outcome @ Outcome::Rebind(_))) => return Ok(outcome),
            Ok(Ok(outcome)) => Ok(outcome),
            Ok(Err(Fail::Halt(halt))) => return Err(halt.into()),
            Ok(Err(Fail::Refused(error))) => Err(error.into()),
            Err(refusal) => Err(refusal.clone()),
        };
        if let Some(subject) = self.panics.last_mut() {
            *subject = format!("{subject} for {}", self.state.describe_document(key));
        }
        // The write may have changed or removed the document.
        if let Some(row) = self.state.document_row(key).cloned() {
            (timer.complete)(&row, self, result.as_ref());
        }
        self.refused_call = result.err().map(|refusal| refusal.exception);
        Ok(Outcome::Done)
    }
}
