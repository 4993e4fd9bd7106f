//! Records how far the adoption of each folder has come, in `.adoption` beside these folders.
//!
//! `unfinished/NAME` is a folder for the mover's work, and exists until the files of NAME are no longer outside. The list is made only
//! once, so a folder that is created later never takes the files of another cluster on the same engine.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use walkdir::WalkDir;

const FOLDER: &str = ".adoption";

#[derive(Debug, Clone)]
pub(super) struct Ledger {
    root: PathBuf,
    list: PathBuf,
}

impl Ledger {
    pub(super) fn of(root: &Path) -> Self {
        Self { root: root.to_owned(), list: root.join(FOLDER).join("unfinished") }
    }

    pub(super) fn exists(&self) -> bool {
        self.list.exists()
    }

    /// Waits for the agents' lock, and makes the list unless it exists. The returned file holds the lock.
    pub(super) fn open(&self) -> io::Result<File> {
        DirBuilder::new().recursive(true).mode(0o700).create(self.root.join(FOLDER))?;
        let lock = self.lock("agent.lock")?;
        if self.exists() {
            return Ok(lock);
        }
        let draft = self.list.with_extension("draft");
        fs::create_dir_all(&draft)?;
        for entry in fs::read_dir(&self.root)? {
            let entry = entry?;
            if has_only_folders(&entry.path())? {
                fs::create_dir_all(draft.join(entry.file_name()))?;
            }
        }
        File::open(&draft)?.sync_all()?;
        fs::rename(draft, &self.list)?;
        File::open(self.root.join(FOLDER))?.sync_all()?;
        Ok(lock)
    }

    /// Waits for a lock, which the returned file holds.
    pub(super) fn lock(&self, name: &str) -> io::Result<File> {
        let file = File::options().create(true).append(true).open(self.list.with_file_name(name))?;
        file.lock()?;
        Ok(file)
    }

    pub(super) fn unfinished(&self) -> io::Result<Vec<String>> {
        fs::read_dir(&self.list)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
    }

    pub(super) fn work_folder(&self, name: &str) -> PathBuf {
        self.list.join(name)
    }

    pub(super) fn record_failure(&self, name: &str, cause: &io::Error) -> io::Result<()> {
        fs::write(self.work_folder(name).join("error"), cause.to_string())
    }

    /// Succeeds if the folder has been adopted.
    pub(super) fn result(&self, name: &str) -> io::Result<()> {
        let work = self.work_folder(name);
        if !work.try_exists()? {
            return Ok(());
        }
        let cause = fs::read_to_string(work.join("error")).unwrap_or_else(|_| "the move was interrupted".to_owned());
        Err(io::Error::other(format!("{name}: {cause}")))
    }
}

/// Whether this could be a folder that only the agent has written to. The agent creates the root directories of EFS's access points.
fn has_only_folders(path: &Path) -> io::Result<bool> {
    for entry in WalkDir::new(path).follow_root_links(false) {
        match entry.map_err(io::Error::from) {
            Ok(entry) if entry.file_type().is_dir() => {}
            Err(error) if error.kind() != io::ErrorKind::PermissionDenied => return Err(error),
            _ => return Ok(false),
        }
    }
    Ok(true)
}
