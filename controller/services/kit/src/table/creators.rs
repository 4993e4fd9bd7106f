//! Who set up the resources that make calls ([`super::Kind::makes_calls`]).

use super::{Change, Does, Operation, Table};
use crate::proto::state::ResourceCreator;
use crate::{Apply, Document, Scope, State};

impl Document for ResourceCreator {
    const KIND: &'static str = "recorded:creator";
}

/// The [`crate::Actor::creator`] of a resource, by its name in the state.
#[must_use]
pub fn creator(state: &State, scope: &Scope, name: &str) -> String {
    state.document::<ResourceCreator>(scope, name).map_or_else(String::new, |creator| creator.principal)
}

/// Whoever changes a resource becomes its creator, so that nobody can borrow the rights of the earlier creator.
pub(super) fn follow(apply: &mut Apply<'_>, scope: &Scope, table: &Table, operation: &Operation, changes: &[Change]) {
    let creator = ResourceCreator { principal: apply.creator() };
    if creator.principal.is_empty() || matches!(operation.does, Does::Tag | Does::Untag) {
        return;
    }
    let makes_calls =
        |name: &str| table.kinds.iter().any(|kind| kind.makes_calls && name.starts_with(&table.prefix(kind)));
    for change in changes {
        match change {
            Change::Put(name, _) if makes_calls(name) => apply.put_document(scope, name, &creator),
            Change::Remove(name) => apply.remove_document::<ResourceCreator>(scope, name),
            Change::Put(..) | Change::Other(_) => {}
        }
    }
}
