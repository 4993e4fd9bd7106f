//! The one write that changes items. The leader's engine has evaluated the request, and the entry carries the effects with the versions
//! that the engine has read. `apply` stores all effects or none, and evaluates no expression.

use std::collections::BTreeMap;

use drydock_kit::Origin;
use drydock_kit::proto::recorded::{self, WriteResourceRequest};
use drydock_kit::table::{self, Answered, Members};
use drydock_kit::{Apply, AwsError, ClockShift, Document, Keys, Millis, Outcome, Scope, State, refused};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::definition::Definition;
use super::events::{self, Cause};
use super::{adoption, store};
use crate::proto::state::{TableItem, TableToken};

/// The internal operation that takes a [`Commit`].
pub const OPERATION: &str = "CommitItems";
/// The log's name for a table's write that ends in [`Outcome::Rebind`] if its commit is outdated. Clients and timers then try again.
pub const ATTEMPT: &str = "/drydock.dynamodb/Attempt";
/// The name under which release 0.5.0 logged the same write if it ended an upgrade.
pub(crate) const ATTEMPT_IN_RESERVE: &str = "/drydock.dynamodb/AttemptInReserve";
const OUTDATED: &str = "TransactionConflictException";

/// For how long a transaction's token is valid, as on AWS.
const TOKEN_MS: Millis = 600_000;
/// The tokens of a region. Beyond this number, the oldest token is forgotten early.
const TOKENS_MAX: u64 = 200_000;
/// The expired tokens that one transaction removes.
const TOKENS_REMOVED_MAX: usize = 8;

/// The effects of one request.
#[derive(Default, Serialize, Deserialize)]
pub struct Commit {
    /// By the tables' names.
    pub tables: BTreeMap<String, TableCommit>,
    /// A transaction's token, and the digest of its request.
    pub token: Option<(String, String)>,
    /// The entry's result, for a timer's document and for a client's retry.
    pub response: Members,
}

/// The part of a [`Commit`] that concerns one table.
#[derive(Default, Serialize, Deserialize)]
pub struct TableCommit {
    /// The table's id.
    pub id: String,
    /// The table's version, if the request may have read any item.
    pub version: Option<u64>,
    /// The versions of the items that were read, by key. An absent item has none.
    pub read: BTreeMap<String, Option<u64>>,
    /// The keys with their new items, in the request's order. A key without an item is deleted.
    pub writes: Vec<(String, Option<store::Encoded>)>,
}

impl Document for TableToken {
    const KIND: &'static str = "dynamodb:token";
    const KEYS: Option<Keys<Self>> = Some(|token| vec![format!("{:020}", token.expires_at)]);

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.due(&mut self.expires_at);
    }
}

/// The digest of the transaction that has recently used a token.
#[must_use]
pub fn token_digest(state: &State, scope: &Scope, token: &str, now: Millis) -> Option<String> {
    state.document::<TableToken>(scope, token).filter(|known| now < known.expires_at).map(|known| known.digest)
}

impl Commit {
    /// Whether everything that the request has read is unchanged.
    #[must_use]
    pub fn is_current(&self, state: &State, scope: &Scope, now: Millis) -> bool {
        self.current_tables(state, scope, now).is_some()
    }

    /// The bytes of the JSON of the new items.
    #[must_use]
    pub fn item_bytes(&self) -> usize {
        let writes = self.tables.values().flat_map(|table| &table.writes);
        writes.filter_map(|(_, item)| item.as_ref()).map(|item| item.json.len()).sum()
    }

    /// Whether the commit changes the state.
    #[must_use]
    pub fn has_effect(&self) -> bool {
        self.token.is_some() || self.tables.values().any(|table| !table.writes.is_empty())
    }

    fn current_tables(&self, state: &State, scope: &Scope, now: Millis) -> Option<Vec<Definition>> {
        if self.token.as_ref().is_some_and(|(token, _)| token_digest(state, scope, token, now).is_some()) {
            return None;
        }
        let current = |(name, table): (&String, &TableCommit)| {
            let has_version = |(key, version): (&String, &Option<u64>)| match store::item(state, scope, &table.id, key)
            {
                Some(item) if item.is_lost() => true,
                item => item.map(|item| item.version) == *version,
            };
            let is_unchanged = table.read.iter().all(has_version)
                && table.version.is_none_or(|version| version == store::contents(state, scope, &table.id).version);
            // If the lost item had expired, all later versions differ from those in the log. That must not undo acknowledged writes.
            let has_other_versions = |found: &Definition| {
                found.expiry_attribute().is_some()
                    && state.has_replay_lost::<TableItem>(scope, &store::item_name(&table.id, ""))
            };
            let found = Definition::find(state, scope, name)
                .filter(|found| (is_unchanged || has_other_versions(found)) && found.table_id == table.id);
            // A write that was decided before the upgrade ended may have added an item that the engine hasn't seen.
            found.filter(|found| !adoption::is_needed(state, scope, found))
        };
        self.tables.iter().map(current).collect()
    }
}

pub(crate) fn attempt(apply: &mut Apply<'_>, request: &[u8]) -> drydock_state::Answer {
    let result: Result<Vec<u8>, AwsError> = drydock_kit::convert(request, |write: &WriteResourceRequest| {
        let response = table::write_admitted(apply, &write.service, &write.operation, &write.request);
        response.map(|fields| recorded::Answer { json: Value::Object(fields).to_string() })
    });
    match result {
        Err(error) if error.name.as_str() == OUTDATED => Ok(Outcome::Rebind(Vec::new())),
        result => Ok(Outcome::Answered(result?)),
    }
}

pub(super) fn commit_items(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let commit: Commit = table::typed(request)?;
    let definitions = commit.current_tables(apply.state, apply.scope, apply.now);
    let definitions =
        definitions.ok_or_else(|| refused(Origin::Machine, OUTDATED, "Another request has changed the items."))?;
    commit.check_room(apply.state, apply.scope, apply.schema)?;
    for (definition, table) in definitions.iter().zip(commit.tables.values()) {
        events::check_room(apply, definition, table)?;
    }
    for (definition, table) in definitions.iter().zip(commit.tables.into_values()) {
        for (key, attributes) in table.writes {
            store::write(apply, definition, &key, attributes.map(store::Encoded::into_document), Cause::Request);
        }
    }
    if let Some((token, digest)) = commit.token {
        remember_token(apply, &token, digest);
    }
    Ok(commit.response)
}

fn remember_token(apply: &mut Apply<'_>, token: &str, digest: String) {
    let scope = apply.scope;
    let mut usage = store::usage(apply.state, scope);
    let now = format!("{:020}", apply.now);
    let oldest = apply.state.keys_from::<TableToken>(scope, "", "").take(TOKENS_REMOVED_MAX);
    let expired = oldest.filter(|(time, _)| usage.tokens >= TOKENS_MAX || *time <= now.as_str());
    let names: Vec<String> = expired.map(|(_, name)| name.to_owned()).collect();
    for name in names {
        apply.remove_document::<TableToken>(scope, &name);
        usage.tokens = usage.tokens.saturating_sub(1);
    }
    usage.tokens += u64::from(apply.state.document::<TableToken>(scope, token).is_none());
    apply.put_document(scope, token, &TableToken { digest, expires_at: apply.now + TOKEN_MS });
    apply.put_document(scope, "", &usage);
}
