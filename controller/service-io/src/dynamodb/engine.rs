//! Evaluates a request against one version of the state. The database is only a workspace: it gets the stored items that the request
//! needs, and the request's changes are taken out again. No request can therefore see a write that isn't committed.
//!
//! An engine serves either requests that name their keys, and is empty between them, or requests that may read any item. For those it
//! keeps [`Copies`].

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use drydock_kit::{AwsError, State};
use drydock_storage::dynamodb::definition::Layout;
use drydock_storage::dynamodb::store;
use serde_json::Value;

use super::copies::Copies;
use super::database::{Database, Effect, Result, aws_error, fault, parse};
use super::plan::{Plan, Target};
use crate::host::view::Version;

/// The tables that an engine keeps. Beyond this number it starts anew, which also drops deleted tables.
const TABLES_MAX: usize = 512;
/// The bytes of copies that are kept in memory. Beyond that, they are made again on the disk.
const MEMORY_BYTES_MAX: u64 = 64 * 1_024 * 1_024;

pub(super) struct Engine {
    database: Database,
    /// The tables of requests that name their keys, by alias.
    layouts: BTreeMap<String, Layout>,
    copies: Copies,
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
    /// Without a file, the database is in memory.
    pub(super) fn new(file: Option<&Path>) -> Result<Self> {
        let database = file.map_or_else(Database::in_memory, Database::in_file)?;
        Ok(Self { database, layouts: BTreeMap::new(), copies: Copies::default() })
    }

    pub(super) fn has_too_many_tables(&self) -> bool {
        self.layouts.len() + self.copies.count() > TABLES_MAX
    }

    pub(super) fn outgrows_memory(&self) -> Result<bool> {
        Ok(self.database.bytes()? > MEMORY_BYTES_MAX)
    }

    /// Does a bounded part of the work that must precede a request, and returns whether the request can be evaluated now.
    pub(super) fn prepare(&mut self, plan: &Plan, version: &Arc<Version>) -> Result<bool> {
        Ok(plan.is_keyed || self.copies.advance(&self.database, plan, version)?)
    }

    /// After an error, the engine must not be used again. A refused request is no such error.
    pub(super) fn evaluate(&mut self, plan: &Plan, version: &Arc<Version>) -> Result<Evaluation> {
        let state = &version.state;
        if plan.is_keyed {
            plan.tables.iter().try_for_each(|(alias, target)| self.define(alias, &target.definition.layout))?;
        } else {
            self.copies.complete(&self.database, plan, version)?;
        }
        let mut borrowed = Vec::new();
        for (alias, target) in &plan.tables {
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
    fn define(&mut self, alias: &str, layout: &Layout) -> Result<()> {
        if self.layouts.get(alias) == Some(layout) {
            return Ok(());
        }
        if let Some(outdated) = self.layouts.insert(alias.to_owned(), layout.clone()) {
            self.database.drop_table(alias, &outdated)?;
        }
        self.database.create_table(alias, layout)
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
    let item = store::item(state, &plan.scope, &target.definition.table_id, key)?;
    // Only a request that overwrites a lost item gets here. The engine deletes nothing unless it has an item.
    Some(if item.is_lost() { target.definition.layout.attributes_of(key).to_string() } else { item.json })
}
