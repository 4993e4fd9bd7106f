//! A request about items, with its tables and keys looked up.
//!
//! The engine knows each table by an alias. It has no regions and no ARNs, and SQLite ignores the case of names and reserves some.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::{AwsError, Scope, State, refused};
use drydock_storage::dynamodb::commit::{Commit, TableCommit};
use drydock_storage::dynamodb::definition::{Definition, Index, Layout};
use drydock_storage::dynamodb::{access, adoption, lost, store};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::locks::Mode;
use super::{checks, partitions};
use crate::host::view::Version;

/// The keys and tables that are looked up for a request. AWS allows 100, and the engine refuses more in AWS's words.
const LOOKUPS_MAX: usize = 1_000;
/// The copy of a table with more bytes is kept on the disk.
const SMALL_TABLE_BYTES_MAX: u64 = 4 * 1_024 * 1_024;

pub(super) struct Plan {
    pub(super) operation: String,
    pub(super) scope: Scope,
    /// The request's JSON, with aliases.
    pub(super) body: String,
    /// The tables that exist, by alias.
    pub(super) tables: BTreeMap<String, Target>,
    /// The alias for each name or ARN in the request.
    aliases: BTreeMap<String, String>,
    /// The targets have the keys of all items that the request uses.
    pub(super) is_keyed: bool,
    /// The version in which a query's keys were listed. In a later version, it would miss new items but see deletions.
    pub(super) listed_in: Option<Arc<Version>>,
    pub(super) has_large_table: bool,
    pub(super) lacks_table: bool,
    /// A transaction's token, and the digest of its parts.
    pub(super) token: Option<(String, String)>,
}

pub(super) struct Target {
    pub(super) definition: Definition,
    pub(super) keys: BTreeSet<String>,
    /// Those of the keys whose present items don't matter.
    overwritten: BTreeSet<String>,
    /// For a Query within partitions, the starts of their keys.
    partitions: Option<Vec<String>>,
    /// For each index that the engine can't have, the index whose name differs only in case.
    name_conflicts: BTreeMap<String, String>,
}

fn digest(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..12])
}

/// All controllers use the same alias, because the tokens of PartiQL's pages depend on it.
pub(super) fn alias(table_id: &str) -> String {
    format!("t{}", digest(table_id))
}

/// The engine refuses a malformed name in AWS's words, so such a name is kept.
fn alias_of_missing(reference: &str) -> String {
    let is_plain = reference.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte));
    let is_valid = reference.starts_with("arn:") || (is_plain && (3..=255).contains(&reference.len()));
    if is_valid { format!("m{}", digest(reference)) } else { reference.replace(['"', '\''], " ") }
}

impl Plan {
    pub(super) fn new(
        version: &Arc<Version>,
        scope: &Scope,
        operation: &str,
        mut request: Value,
    ) -> Result<Self, AwsError> {
        let state: &State = &version.state;
        let accesses = access::of(operation, &request);
        if accesses.iter().map(|access| 1 + access.keys.as_ref().map_or(0, Vec::len)).sum::<usize>() > LOOKUPS_MAX {
            return Err(refused(
                Aws,
                "ValidationException",
                format!("Too many items requested for the {operation} call"),
            ));
        }
        checks::operators(&request)?;
        let mut plan = Self {
            operation: operation.to_owned(),
            scope: scope.clone(),
            body: String::new(),
            tables: BTreeMap::new(),
            aliases: BTreeMap::new(),
            is_keyed: accesses.iter().all(|access| access.keys.is_some()),
            listed_in: None,
            has_large_table: false,
            lacks_table: false,
            token: token_of(&request).filter(|_| !accesses.iter().all(access::Access::is_select)),
        };
        for access in accesses {
            if let Some(target) = plan.look_up(state, access.table) {
                check_index_name(&target.name_conflicts, access.index)?;
                checks::projection(&target.definition.layout, &request)?;
                let only_overwrites = access.only_overwrites();
                for key in access.keys.into_iter().flatten().filter_map(|key| target.definition.layout.key_of(key)) {
                    target.overwritten.extend(only_overwrites.then(|| key.clone()));
                    target.keys.insert(key);
                }
                if operation == "Query" {
                    target.partitions = partitions::prefixes(&target.definition.layout, &request);
                }
            }
        }
        if plan.has_large_table
            && let Some(target) = plan.tables.values_mut().next()
            && let Some(prefixes) = &target.partitions
            && !adoption::is_needed(state, scope, &target.definition)
            && let Some(keys) = partitions::few_keys(state, scope, &target.definition, prefixes)
        {
            target.keys = keys;
            plan.is_keyed = true;
            plan.listed_in = Some(Arc::clone(version));
        }
        if request.get("RequestItems").is_some() && !plan.lacks_table && plan.tables.len() < plan.aliases.len() {
            return Err(refused(
                Gap,
                "ValidationException",
                "A batch can't name a table both by its name and by its ARN.",
            ));
        }
        let rename =
            |reference: &str| plan.aliases.get(reference).cloned().unwrap_or_else(|| alias_of_missing(reference));
        access::rename_tables(&mut request, &rename);
        plan.body = request.to_string();
        Ok(plan)
    }

    fn look_up(&mut self, state: &State, reference: &str) -> Option<&mut Target> {
        if !self.aliases.contains_key(reference) {
            let Some(mut definition) = Definition::find(state, &self.scope, reference) else {
                self.lacks_table = true;
                self.aliases.insert(reference.to_owned(), alias_of_missing(reference));
                return None;
            };
            let name_conflicts = drop_unusable_indexes(&mut definition.layout);
            self.has_large_table |=
                store::table_bytes(state, &self.scope, &definition.table_id) > SMALL_TABLE_BYTES_MAX;
            let alias = alias(&definition.table_id);
            self.aliases.insert(reference.to_owned(), alias.clone());
            let (keys, overwritten) = Default::default();
            self.tables.entry(alias).or_insert(Target {
                definition,
                keys,
                overwritten,
                partitions: None,
                name_conflicts,
            });
        }
        self.tables.get_mut(self.aliases.get(reference)?)
    }

    /// Puts the request's own names back into a response or a message. No item has an alias, because clients never see one.
    pub(super) fn restore_names(&self, mut text: String) -> String {
        for (reference, alias) in &self.aliases {
            if alias != reference && !alias.contains(' ') && text.contains(alias) {
                let quoted = Value::from(reference.as_str()).to_string();
                text = text.replace(alias, &quoted[1..quoted.len() - 1]);
            }
        }
        text
    }

    pub(super) fn locks(&self) -> BTreeMap<String, Mode> {
        let mut locks = BTreeMap::new();
        for (alias, target) in &self.tables {
            locks.insert(alias.clone(), if self.is_keyed { Mode::Shared } else { Mode::Exclusive });
            locks.extend(target.keys.iter().map(|key| (format!("{alias}/{key}"), Mode::Exclusive)));
        }
        locks
    }

    /// Fails if the result may depend on an item that a damaged disk has lost.
    pub(super) fn check_lost_items(&self, state: &State) -> Result<(), AwsError> {
        for target in self.tables.values() {
            let is_needed = |key: &&str| match &target.partitions {
                _ if self.is_keyed => target.keys.contains(*key) && !target.overwritten.contains(*key),
                Some(prefixes) => prefixes.iter().any(|prefix| key.starts_with(prefix)),
                None => true,
            };
            if let Some(key) = lost::keys(state, &self.scope, &target.definition.table_id).find(is_needed) {
                return Err(lost::error(&target.definition, key));
            }
        }
        Ok(())
    }

    /// A commit without effects, with the versions of everything that the request can read.
    pub(super) fn versions(&self, state: &State) -> Commit {
        let mut commit = Commit::default();
        for Target { definition, keys, .. } in self.tables.values() {
            let id = &definition.table_id;
            let version_of = |key: &String| match store::item(state, &self.scope, id, key) {
                Some(item) if item.is_lost() => None,
                item => Some((key.clone(), item.map(|item| item.version))),
            };
            let table = TableCommit {
                id: id.clone(),
                version: (!self.is_keyed).then(|| store::contents(state, &self.scope, id).version),
                read: keys.iter().filter_map(version_of).collect(),
                writes: Vec::new(),
            };
            commit.tables.insert(definition.table_name.clone(), table);
        }
        commit
    }
}

/// Without `--like-aws`, a table can have an index that AWS refuses. Such an index must not keep the table's items from being used.
/// Returns the [`Target::name_conflicts`].
fn drop_unusable_indexes(layout: &mut Layout) -> BTreeMap<String, String> {
    let global = std::mem::take(&mut layout.global_secondary_indexes);
    let local = std::mem::take(&mut layout.local_secondary_indexes);
    let mut names: Vec<String> = Vec::new();
    let mut conflicts = BTreeMap::new();
    let mut claim_name = |name: &str| {
        if let Some(earlier) = names.iter().find(|earlier| earlier.eq_ignore_ascii_case(name)) {
            if earlier != name {
                conflicts.insert(name.to_owned(), earlier.clone());
            }
            return false;
        }
        names.push(name.to_owned());
        true
    };
    let mut is_usable = |index: &Index| {
        index.key_schema.iter().any(|element| element.key_type == "HASH")
            && index.key_schema.iter().all(|element| layout.type_of(&element.attribute_name).is_some())
            && claim_name(&index.index_name)
    };
    let global: Vec<Index> = global.into_iter().filter(&mut is_usable).collect();
    let local: Vec<Index> = local.into_iter().filter(&mut is_usable).collect();
    layout.global_secondary_indexes = global;
    layout.local_secondary_indexes = local;
    conflicts
}

/// The engine would only say that the table has no such index.
fn check_index_name(conflicts: &BTreeMap<String, String>, index: Option<&str>) -> Result<(), AwsError> {
    let Some((name, other)) = index.and_then(|name| conflicts.get_key_value(name)) else { return Ok(()) };
    let problem = format!("Drydock can't read the index {name}, because its name differs from {other} only in case.");
    Err(refused(Gap, "ValidationException", format!("{problem} Create one of the indexes with another name.")))
}

fn token_of(request: &Value) -> Option<(String, String)> {
    let token = request["ClientRequestToken"].as_str()?;
    let mut parts = request.get("TransactItems").or_else(|| request.get("TransactStatements"))?.clone();
    parts.sort_all_objects();
    Some((token.to_owned(), digest(&parts.to_string())))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{Layout, check_index_name, drop_unusable_indexes};

    #[test]
    fn a_read_of_an_index_whose_name_differs_only_in_case_is_refused_with_the_reason() {
        let key = json!([{ "AttributeName": "due", "KeyType": "HASH" }]);
        let indexes = ["byDue", "ByDue", "byDue"].map(|name| json!({ "IndexName": name, "KeySchema": key }));
        let attributes = json!([{ "AttributeName": "due", "AttributeType": "S" }]);
        let table = json!({ "AttributeDefinitions": attributes, "GlobalSecondaryIndexes": indexes });
        let mut layout: Layout = serde_json::from_value(table).unwrap();
        let conflicts = drop_unusable_indexes(&mut layout);

        check_index_name(&conflicts, Some("byDue")).unwrap();
        let message = check_index_name(&conflicts, Some("ByDue")).unwrap_err().message;
        assert!(message.contains("differs from byDue only in case"), "{message}");
    }
}
