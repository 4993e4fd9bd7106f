//! Evaluates a request against one version of the state. The database is only a workspace: it gets the stored items that the request
//! needs, and the request's changes are taken out again. No request can therefore see a write that isn't committed.
//!
//! An engine serves either requests that name their keys, and is empty between them, or requests that may read any item. For those it
//! keeps a copy of each table, and follows the differences between the state's versions.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_kit::{AwsError, Document as _, State};
use drydock_storage::dynamodb::definition::Layout;
use drydock_storage::dynamodb::store::{self, TableItem};
use serde_json::Value;

use super::database::{Database, Effect, Result, aws_error, fault, parse};
use super::plan::{Plan, Target, alias};
use crate::replica::view::Version;

/// The tables that an engine keeps. Beyond this number it starts anew, which also drops deleted tables.
const TABLES_MAX: usize = 512;
/// The items that are parsed at a time while a table is copied.
const LOADED_ITEMS_MAX: usize = 100;

pub(super) struct Engine {
    database: Database,
    /// By alias.
    layouts: BTreeMap<String, Layout>,
    /// The version that the copies of tables are equal to.
    copied: Option<Arc<Version>>,
}

pub(super) struct Evaluation {
    /// JSON.
    pub(super) response: std::result::Result<String, AwsError>,
    pub(super) writes: Vec<Write>,
}

pub(super) struct Write {
    pub(super) table_name: String,
    pub(super) key: String,
    pub(super) item: Option<store::Encoded>,
}

impl Engine {
    pub(super) fn new() -> Result<Self> {
        Ok(Self { database: Database::new()?, layouts: BTreeMap::new(), copied: None })
    }

    /// After an error, the engine must not be used again. A refused request is no such error.
    pub(super) fn evaluate(&mut self, plan: &Plan, version: &Arc<Version>) -> Result<Evaluation> {
        let state = &version.state;
        if self.layouts.len() > TABLES_MAX {
            *self = Self::new()?;
        }
        if !plan.is_keyed
            && let Some(earlier) = self.copied.replace(Arc::clone(version))
        {
            self.follow(&earlier.state, state)?;
        }
        let mut borrowed = Vec::new();
        for (alias, target) in &plan.tables {
            self.define(plan, state, alias, target)?;
            let items: Vec<String> = target.keys.iter().filter_map(|key| stored(plan, state, target, key)).collect();
            self.database.load(alias, &target.definition.layout, &items)?;
            borrowed.extend(items.into_iter().map(|item| (alias, target, item)));
        }
        let response = self.database.execute(&plan.operation, &plan.body);
        let effects = self.database.take_effects()?;
        let writes = effects.iter().map(|effect| self.undo(plan, state, effect)).collect::<Result<Vec<Write>>>()?;
        for (alias, target, item) in borrowed {
            self.database.remove(alias, &target.definition.layout, &item)?;
        }
        Ok(match response.map_err(aws_error) {
            Ok(json) => Evaluation { response: Ok(plan.restore_names(json)), writes },
            Err(mut error) => {
                error.message = plan.restore_names(error.message);
                Evaluation { response: Err(error), writes: Vec::new() }
            }
        })
    }

    /// Creates a table that is new, or whose indexes have changed.
    fn define(&mut self, plan: &Plan, state: &State, alias: &str, target: &Target) -> Result<()> {
        let layout = &target.definition.layout;
        if self.layouts.get(alias) == Some(layout) {
            return Ok(());
        }
        if let Some(outdated) = self.layouts.insert(alias.to_owned(), layout.clone()) {
            self.database.drop_table(alias, &outdated)?;
        }
        self.database.create_table(alias, layout)?;
        if plan.is_keyed {
            return Ok(());
        }
        let mut items = store::items(state, &plan.scope, &target.definition.table_id, "").peekable();
        while items.peek().is_some() {
            let batch: Vec<String> = items.by_ref().take(LOADED_ITEMS_MAX).map(|(_, item)| item.json).collect();
            self.database.load(alias, layout, &batch)?;
        }
        self.database.prepare_for_scans(alias)
    }

    /// Makes the copies equal to another version, which may also be an older one.
    fn follow(&self, copied: &State, wanted: &State) -> Result<()> {
        let before = copied.all_documents();
        let after = wanted.all_documents();
        for document in after.changed_since(&before).filter(|document| *document.kind == *TableItem::KIND) {
            let Some((table_id, key)) = store::split_name(&document.name) else { continue };
            let alias = alias(table_id);
            let Some(layout) = self.layouts.get(&alias) else { continue };
            let item_in = |state: &State| store::item(state, state.scope(document.scope)?, table_id, key);
            if let Some(item) = item_in(wanted) {
                self.database.load(&alias, layout, &[item.json])?;
            } else if let Some(item) = item_in(copied) {
                self.database.remove(&alias, layout, &item.json)?;
            }
        }
        Ok(())
    }

    /// Takes a change out of the database, and returns it for the commit.
    fn undo(&self, plan: &Plan, state: &State, effect: &Effect) -> Result<Write> {
        let unplanned = || fault("the request has changed an item that it doesn't name");
        let target = plan.tables.get(&effect.table).ok_or_else(unplanned)?;
        let layout = &target.definition.layout;
        let key = layout.key_of(&parse::<Value>(&effect.key)?);
        let key = key.filter(|key| !plan.is_keyed || target.keys.contains(key)).ok_or_else(unplanned)?;
        self.database.remove(&effect.table, layout, &effect.key)?;
        if !plan.is_keyed {
            self.database.load(&effect.table, layout, stored(plan, state, target, &key).as_slice())?;
        }
        let item = effect.item.as_deref().map(parse::<Value>).transpose()?.map(store::Encoded::new);
        Ok(Write { table_name: target.definition.table_name.clone(), key, item })
    }
}

fn stored(plan: &Plan, state: &State, target: &Target, key: &str) -> Option<String> {
    store::item(state, &plan.scope, &target.definition.table_id, key).map(|item| item.json)
}
