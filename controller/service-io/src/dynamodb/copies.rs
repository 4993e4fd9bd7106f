//! The copies of whole tables in an engine's database. A copy is filled in steps, and only for a request of its own table, so a large
//! table doesn't delay the requests of other tables.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_kit::{Document as _, Scope, State};
use drydock_storage::dynamodb::definition::{Definition, Layout};
use drydock_storage::dynamodb::store::{self, TableItem};

use super::database::{Database, Result};
use super::plan::{Plan, alias};
use crate::host::view::Version;

/// A step ends after this many items, or bytes of their JSON.
const STEP_ITEMS_MAX: usize = 100;
const STEP_BYTES_MAX: usize = 256 * 1_024;
/// A copy is dropped when more of its items are outdated than this, and than it had at first. Its table may have grown too large for
/// this engine, and a new copy costs little more than catching up.
const OUTDATED_KEPT: usize = 10_000;

#[derive(Default)]
pub(super) struct Copies {
    /// By alias.
    tables: BTreeMap<String, TableCopy>,
    /// The version that the copies are equal to, except for the items that they still have to load.
    version: Option<Arc<Version>>,
}

struct TableCopy {
    scope: Scope,
    name: String,
    id: String,
    layout: Layout,
    /// The key from which no item has been loaded yet.
    unread_from: Option<String>,
    /// The number of items that were loaded before that key.
    first_items: usize,
    /// The keys of the items that have been written since they were loaded.
    outdated: BTreeSet<String>,
}

impl Copies {
    pub(super) fn count(&self) -> usize {
        self.tables.len()
    }

    /// Takes one step towards the copies that a request needs, and returns whether they are complete. It never returns to an
    /// older version, which would undo the steps of other requests.
    pub(super) fn advance(&mut self, database: &Database, plan: &Plan, version: &Arc<Version>) -> Result<bool> {
        let newest = Arc::clone(self.version.as_ref().filter(|own| own.index > version.index).unwrap_or(version));
        self.follow(database, &newest)?;
        self.step(database, plan, &newest.state)
    }

    /// Makes a request's copies equal to its version.
    pub(super) fn complete(&mut self, database: &Database, plan: &Plan, version: &Arc<Version>) -> Result<()> {
        self.follow(database, version)?;
        while !self.step(database, plan, &version.state)? {}
        Ok(())
    }

    fn step(&mut self, database: &Database, plan: &Plan, state: &State) -> Result<bool> {
        for (alias, target) in &plan.tables {
            let mut copy = match self.tables.remove(alias) {
                Some(copy) if copy.layout == target.definition.layout => copy,
                other => {
                    other.map_or(Ok(()), |outdated| database.drop_table(alias, &outdated.layout))?;
                    TableCopy::create(database, alias, &plan.scope, &target.definition)?
                }
            };
            let items = copy.next_items(state);
            if !items.is_empty() {
                database.check_room()?;
            }
            database.load(alias, &copy.layout, &items)?;
            let is_complete = copy.unread_from.is_none() && copy.outdated.is_empty();
            self.tables.insert(alias.clone(), copy);
            if !is_complete {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Notes the differences to another version, which may also be an older one. A deleted item is removed at once, because only the
    /// earlier version has the attributes of its key.
    fn follow(&mut self, database: &Database, wanted: &Arc<Version>) -> Result<()> {
        let Some(copied) = self.version.replace(Arc::clone(wanted)) else { return Ok(()) };
        let before = copied.state.all_documents();
        let after = wanted.state.all_documents();
        let mut checked = BTreeSet::new();
        // A lost item wasn't loaded, and doesn't count as changed in a version from before its loss.
        let unloaded = copied
            .state
            .lost_documents()
            .filter(|key| wanted.state.document_row(key).is_some_and(|row| !row.is_lost()));
        for document in
            after.changed_since(&before).chain(unloaded).filter(|document| *document.kind == *TableItem::KIND)
        {
            let Some((table_id, key)) = store::split_name(&document.name) else { continue };
            let alias = alias(table_id);
            let Some(copy) = self.tables.get_mut(&alias) else { continue };
            let is_abandoned = copy.outdated.len() > OUTDATED_KEPT.max(copy.first_items);
            if is_abandoned || (checked.insert(table_id) && !copy.exists_in(&wanted.state)) {
                database.drop_table(&alias, &copy.layout)?;
                self.tables.remove(&alias);
            } else if wanted.state.document_row(document).is_some() {
                copy.outdated.insert(key.to_owned());
            } else if let Some(item) = store::item(&copied.state, &copy.scope, table_id, key) {
                copy.outdated.remove(key);
                let json = if item.is_lost() { copy.layout.attributes_of(key).to_string() } else { item.json };
                database.remove(&alias, &copy.layout, &json)?;
            }
        }
        Ok(())
    }
}

impl TableCopy {
    fn create(database: &Database, alias: &str, scope: &Scope, table: &Definition) -> Result<Self> {
        database.create_table(alias, &table.layout)?;
        database.prepare_for_scans(alias)?;
        Ok(Self {
            scope: scope.clone(),
            name: table.table_name.clone(),
            id: table.table_id.clone(),
            layout: table.layout.clone(),
            unread_from: Some(String::new()),
            first_items: 0,
            outdated: BTreeSet::new(),
        })
    }

    fn exists_in(&self, state: &State) -> bool {
        Definition::find(state, &self.scope, &self.name).is_some_and(|table| table.table_id == self.id)
    }

    /// The JSON of the items for one step.
    fn next_items(&mut self, state: &State) -> Vec<String> {
        let is_full = |items: &[String]| {
            items.len() >= STEP_ITEMS_MAX || items.iter().map(String::len).sum::<usize>() >= STEP_BYTES_MAX
        };
        let mut items = Vec::new();
        if let Some(first_key) = self.unread_from.take() {
            for (key, item) in
                store::items(state, &self.scope, &self.id, &first_key).filter(|(_, item)| !item.is_lost())
            {
                if is_full(&items) {
                    self.unread_from = Some(key.to_owned());
                    break;
                }
                self.outdated.remove(key);
                self.first_items += 1;
                items.push(item.json);
            }
        }
        while !is_full(&items)
            && let Some(key) = self.outdated.pop_first()
        {
            items.extend(
                store::item(state, &self.scope, &self.id, &key).filter(|item| !item.is_lost()).map(|item| item.json),
            );
        }
        items
    }
}
