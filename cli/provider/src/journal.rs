//! What an `apply` has done that its state doesn't show. A check of a change compares the journals of both versions.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

use rmpv::Value;
use serde::{Deserialize, Serialize};

use crate::note::Note;
use crate::values::{fields, text};

/// Something that has happened to a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Event {
    /// It was created or updated with these arguments, each as a text. Unlike the state, they owe nothing to the cluster's responses.
    Configured(BTreeMap<String, String>),
    /// The provider wants a new resource because of these attributes.
    Outdated {
        /// Their names.
        causes: Vec<String>,
        /// One of them isn't known until another resource has been replaced.
        is_open: bool,
    },
    /// It was deleted, unless the note says why that has failed.
    Deleted(Option<Note>),
}

/// The events of one `apply`, by the type and the id of their resources.
#[derive(Debug, Default)]
pub struct Journal(BTreeMap<(String, String), Vec<Event>>);

impl Journal {
    /// Reads the text of a journal, which has one entry on each line.
    ///
    /// # Errors
    /// A line isn't an entry.
    pub fn parse(text: &str) -> serde_json::Result<Self> {
        let mut journal = Self::default();
        for line in text.lines() {
            let (type_name, id, event) = serde_json::from_str(line)?;
            journal.0.entry((type_name, id)).or_default().push(event);
        }
        Ok(journal)
    }

    /// A resource's events, the latest first.
    pub fn of(&self, type_name: &str, id: &str) -> impl Iterator<Item = &Event> + use<'_> {
        self.0.get(&(type_name.to_owned(), id.to_owned())).into_iter().flatten().rev()
    }
}

pub(crate) fn arguments(config: &Value) -> BTreeMap<String, String> {
    fields(config).map(|(name, value)| (name.to_owned(), value.to_string())).collect()
}

pub(crate) fn append(file: &Path, type_name: &str, state: &Value, event: &Event) -> io::Result<()> {
    let Some(id) = text(state, "id").or(text(state, "arn")) else { return Ok(()) };
    let line = serde_json::to_string(&(type_name, id, event))? + "\n";
    File::options().create(true).append(true).open(file)?.write_all(line.as_bytes())
}
