//! Remembers the inventions of a project in a file, which several processes may share.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use drydock_account::Progress;
use drydock_client::failure::Failure;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::names::words::{is_among, split};

/// A value that Drydock made up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invention {
    /// The name under which it is listed, and by which the user can set it.
    pub source: String,
    /// The value.
    pub value: Value,
    /// The ids, ARNs and names of its stand-in resources.
    pub ids: Vec<String>,
    /// Whether a part of the value is a guess, which `check` can't recognize by itself.
    pub is_guess: bool,
}

impl Invention {
    /// Whether the value names the environment. A stack is written for each of those, so any choice gives a stack that its authors deploy.
    #[must_use]
    pub fn is_environment(&self) -> bool {
        let name = split(self.source.rsplit('.').next().unwrap_or_default()).concat();
        is_among(name.trim_end_matches("name"), "appenv env environment stage workspace") && self.value.is_string()
    }
}

/// The content of the file. Values are computed and resources are looked up each time, so nothing here can outlive its cluster in a
/// harmful way.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Ledger {
    pub(crate) inventions: BTreeMap<String, Invention>,
    /// Resources that are stand-ins although they have a stack's name for them. A claim is written before the resource is created.
    pub(crate) claims: BTreeSet<String>,
    /// What has been rebuilt from a saved account. Only a check has one, and its ledger ends with its cluster.
    #[serde(skip_serializing_if = "is_untouched")]
    pub(crate) rebuilt: Progress,
    /// For each series of values that must differ, the keys in the order in which they got their values.
    series: BTreeMap<String, Vec<String>>,
}

fn is_untouched(progress: &Progress) -> bool {
    *progress == Progress::default()
}

impl Ledger {
    /// A missing or damaged file counts as empty, because everything in it can be invented again.
    pub(crate) fn read(path: &Path) -> Result<Self, Failure> {
        match fs::read(path) {
            Ok(bytes) => Ok(serde_json::from_slice(&bytes).unwrap_or_default()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(Failure::system(format!("reading {}", path.display()))(error)),
        }
    }

    /// Replaces the file in one step. The caller holds the [`lock`].
    pub(crate) fn write(&self, path: &Path) -> Result<(), Failure> {
        let write = || {
            let new = beside(path, ".new");
            fs::write(&new, serde_json::to_vec_pretty(self)?)?;
            fs::rename(new, path)
        };
        write().map_err(Failure::system(format!("writing {}", path.display())))
    }

    /// The key's position in a series.
    pub(crate) fn position(&mut self, series: &str, key: &str) -> usize {
        let keys = self.series.entry(series.to_owned()).or_default();
        keys.iter().position(|known| known == key).unwrap_or_else(|| {
            keys.push(key.to_owned());
            keys.len() - 1
        })
    }

    /// One source may ask several times, as a lookup with `for_each` does, so its earlier resources stay listed.
    pub(crate) fn record(&mut self, mut invention: Invention) {
        if let Some(earlier) = self.inventions.remove(&invention.source) {
            invention.ids.extend(earlier.ids);
        }
        invention.ids.sort();
        invention.ids.dedup();
        self.inventions.insert(invention.source.clone(), invention);
    }
}

/// Waits until nobody else uses the ledger. The lock ends when the file is dropped, or with the process.
pub(crate) async fn lock(ledger: &Path) -> Result<File, Failure> {
    let path = beside(ledger, ".lock");
    let locking = tokio::task::spawn_blocking(move || {
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let file = File::create(path)?;
        file.lock().map(|()| file)
    });
    let locked = locking.await.map_err(io::Error::other).and_then(|locked| locked);
    locked.map_err(Failure::system(format!("locking {}", ledger.display())))
}

fn beside(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_and_earlier_resources_survive_the_file_and_a_damaged_file_is_empty() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ledger.json");
        let invention =
            |id: &str| Invention { source: "var.a".into(), value: id.into(), ids: vec![id.into()], is_guess: false };
        let mut ledger = Ledger::read(&path).unwrap();
        assert_eq!([ledger.position("s", "b"), ledger.position("s", "a"), ledger.position("t", "a")], [0, 1, 0]);
        ledger.record(invention("one"));
        ledger.write(&path).unwrap();

        let mut ledger = Ledger::read(&path).unwrap();
        assert_eq!(ledger.position("s", "a"), 1);
        ledger.record(invention("two"));
        assert_eq!(ledger.inventions["var.a"].ids, ["one", "two"]);

        fs::write(&path, "{ \"inventions\":").unwrap();
        assert_eq!(Ledger::read(&path).unwrap(), Ledger::default());
    }
}
