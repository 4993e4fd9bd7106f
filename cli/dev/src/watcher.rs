//! Reports the files that were saved, in batches.
//!
//! Linux needs one watch for each folder. This module walks the folders itself, to leave out dependencies and folders that can't be read.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use drydock_client::failure::Failure;
use drydock_policy::wildcard;
use drydock_project::plan::{Dockerfile, Plan, Stack};
use notify::event::ModifyKind;
use notify::{Config, ErrorKind, Event, EventKind, EventKindMask, RecommendedWatcher, RecursiveMode, Watcher as _};
use tokio::sync::mpsc;

/// A batch ends after this much silence, because editors save in several steps.
const SILENCE: Duration = Duration::from_millis(60);
/// A batch ends after this time even if files keep changing.
const BATCH_MAX: Duration = Duration::from_secs(2);
/// With more waiting events, the batch is incomplete.
const EVENTS_MAX: usize = 65_536;
/// Files and folders that tools and editors write.
const IGNORED_NAMES: &str = ".git .hg .jj .idea .vscode .terraform .venv .aws-sam cdk.out node_modules __pycache__ .*_cache .DS_Store \
    nohup.out *.log *~ .*.sw? .#* #*# *___jb_* *.kate-swp";
const NEEDS_WATCH_PER_FOLDER: bool = cfg!(target_os = "linux");

/// Files that were written or removed, and folders that were removed.
#[derive(Debug, Default)]
pub(super) struct Batch {
    pub(super) paths: BTreeSet<PathBuf>,
    /// Events were lost, so any file may have changed.
    pub(super) is_incomplete: bool,
    /// Why a new folder isn't watched.
    pub(super) trouble: Option<Failure>,
}

pub(super) struct Watcher {
    system: RecommendedWatcher,
    events: mpsc::Receiver<Event>,
    has_lost_events: Arc<AtomicBool>,
    /// The paths that the plan names. They are watched even if their names are ignored.
    roots: BTreeSet<PathBuf>,
}

impl Watcher {
    pub(super) fn start() -> Result<Self, Failure> {
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        let has_lost_events = Arc::new(AtomicBool::new(false));
        let loss = Arc::clone(&has_lost_events);
        let handler = move |event: notify::Result<Event>| {
            if !event.is_ok_and(|event| sender.try_send(event).is_ok()) {
                loss.store(true, Ordering::Relaxed);
            }
        };
        // Builds read every file, which must not count as a change.
        let config = Config::default().with_event_kinds(EventKindMask::CORE);
        let system = RecommendedWatcher::new(handler, config)
            .map_err(|error| Failure::Other(format!("can't watch files: {error}")))?;
        Ok(Self { system, events, has_lost_events, roots: BTreeSet::new() })
    }

    /// Watches all that a plan names.
    pub(super) fn cover(&mut self, plan: &Plan) -> Result<(), Failure> {
        let mut roots = BTreeSet::from([plan.folder.clone()]);
        roots.extend(plan.sources.iter().cloned());
        for part in &plan.parts {
            match &part.stack {
                Stack::Terraform(module) => roots.extend(module.var_files.iter().chain([&module.folder]).cloned()),
                Stack::CloudFormation(stack) => roots.extend([stack.template.clone()]),
                Stack::Cdk(app) => roots.extend([app.folder.clone()]),
                Stack::Assembly(_) | Stack::Converted(_) => {}
            }
        }
        for image in &plan.images {
            roots.insert(image.context.clone());
            roots.extend(image.watch.iter().map(|rule| rule.path.clone()));
            if let Dockerfile::File(path) = &image.dockerfile {
                roots.insert(path.clone());
            }
        }
        roots.into_iter().try_for_each(|root| self.add_root(&root))
    }

    fn add_root(&mut self, root: &Path) -> Result<(), Failure> {
        self.roots.insert(root.to_owned());
        // Editors replace a file, which only its folder notices.
        let folder = if root.is_dir() { root } else { root.parent().unwrap_or(root) };
        if !NEEDS_WATCH_PER_FOLDER {
            self.watch(folder, RecursiveMode::Recursive)
        } else if folder == root {
            self.walk(root, &mut BTreeSet::new())
        } else {
            self.watch(folder, RecursiveMode::NonRecursive)
        }
    }

    fn watch(&mut self, folder: &Path, mode: RecursiveMode) -> Result<(), Failure> {
        match self.system.watch(folder, mode) {
            Err(error) if matches!(error.kind, ErrorKind::MaxFilesWatch) => Err(Failure::Other(format!(
                "changes in {} and in other folders go unnoticed: raise the limit fs.inotify.max_user_watches",
                folder.display()
            ))),
            // A folder that is gone or unreadable can't be part of a build either.
            _ => Ok(()),
        }
    }

    /// Watches a folder with its subfolders, and collects their files.
    fn walk(&mut self, top: &Path, files: &mut BTreeSet<PathBuf>) -> Result<(), Failure> {
        let mut folders = vec![top.to_owned()];
        while let Some(folder) = folders.pop() {
            if NEEDS_WATCH_PER_FOLDER {
                self.watch(&folder, RecursiveMode::NonRecursive)?;
            }
            for entry in
                folder.read_dir().into_iter().flatten().flatten().filter(|entry| !has_ignored_name(&entry.path()))
            {
                if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    folders.push(entry.path());
                } else {
                    files.insert(entry.path());
                }
            }
        }
        Ok(())
    }

    fn is_covered(&self, path: &Path) -> bool {
        let decisive = path.ancestors().find(|ancestor| self.roots.contains(*ancestor) || has_ignored_name(ancestor));
        decisive.is_some_and(|ancestor| self.roots.contains(ancestor))
    }

    /// Waits for the next batch, which may be empty.
    pub(super) async fn next(&mut self) -> Batch {
        let mut batch = Batch::default();
        let mut first_events = BTreeMap::new();
        let mut next_event = self.events.recv().await;
        let start = Instant::now();
        let mut last_change = start;
        while let Some(event) = next_event.take() {
            batch.is_incomplete |= event.need_rescan();
            let is_metadata = matches!(event.kind, EventKind::Modify(ModifyKind::Metadata(_)));
            for path in event.paths.into_iter().filter(|path| self.is_covered(path) && !(is_metadata && path.is_dir()))
            {
                first_events.entry(path).or_insert(event.kind);
                last_change = Instant::now();
            }
            if start.elapsed() < BATCH_MAX {
                next_event =
                    tokio::time::timeout_at((last_change + SILENCE).into(), self.events.recv()).await.ok().flatten();
            }
        }
        batch.is_incomplete |= self.has_lost_events.swap(false, Ordering::Relaxed);
        for (path, first_event) in first_events {
            match path.symlink_metadata() {
                // A new folder may have been filled before it was watched.
                Ok(metadata) if metadata.is_dir() => {
                    batch.trouble = self.walk(&path, &mut batch.paths).err().or(batch.trouble)
                }
                // A temporary file has come and gone.
                Err(_) if first_event.is_create() => {}
                _ => drop(batch.paths.insert(path)),
            }
        }
        batch
    }
}

fn has_ignored_name(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| IGNORED_NAMES.split(' ').any(|pattern| wildcard::matches(pattern, name)))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::fs;

    use super::*;

    /// The paths that are reported until `last` is.
    async fn reported(watcher: &mut Watcher, last: &Path) -> Vec<PathBuf> {
        let mut paths = BTreeSet::new();
        while !paths.contains(last) {
            paths.extend(tokio::time::timeout(Duration::from_secs(60), watcher.next()).await.unwrap().paths);
        }
        paths.into_iter().collect()
    }

    #[tokio::test]
    async fn new_folders_are_followed_and_the_files_of_tools_are_not() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        fs::write(root.join("read"), "").unwrap();
        let mut watcher = Watcher::start().unwrap();
        watcher.add_root(&root).unwrap();

        fs::read(root.join("read")).unwrap();
        let file = root.join("new/deep/a.py");
        for path in [&root.join("node_modules/a/b.js"), &root.join(".a.py.swp"), &file] {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "1").unwrap();
        }
        assert_eq!(reported(&mut watcher, &file).await, [file.as_path()]);

        let renamed = file.with_file_name("b.py");
        fs::rename(&file, &renamed).unwrap();
        assert_eq!(reported(&mut watcher, &renamed).await, [file, renamed]);
    }
}
