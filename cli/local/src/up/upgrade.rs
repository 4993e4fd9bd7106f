//! Finishes the upgrade of a data folder that an earlier release has written. That release can't read the folder afterwards, so the
//! controllers' folders are copied first.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_proto::control::{FinishUpgradeRequest, StatusRequest};
use drydock_state::command::SCHEMA;
use tokio::time::Instant;
use walkdir::WalkDir;

use super::children::SECRETS_KEY;
use super::console::Console;
use super::layout::{LAYOUT_FILE, Layout};

/// Has the log's schema. Only a running controller could tell it otherwise, and that already writes to its folder.
pub(super) const SCHEMA_FILE: &str = "up.schema";
/// The start of a copy's name, which ends with the schema that the folder was upgraded to.
pub(super) const COPY_PREFIX: &str = "before-schema-";
/// Controllers that are still starting have this long to respond.
const FINISH_MAX: Duration = Duration::from_secs(30);
const FINISH_PAUSE: Duration = Duration::from_millis(100);

fn copy_in(folder: &Path) -> PathBuf {
    folder.join(format!("{COPY_PREFIX}{SCHEMA}"))
}

pub(super) fn is_upgraded(folder: &Path) -> bool {
    let stored = fs::read_to_string(folder.join(SCHEMA_FILE));
    stored.is_ok_and(|text| text.trim().parse().is_ok_and(|schema: u32| schema >= SCHEMA))
}

/// No controller may be running. A copy from an interrupted upgrade stays, because it is the older one.
pub(super) fn keep_copy(folder: &Path, layout: &Layout, console: &Console) -> Result<(), Failure> {
    let copy = copy_in(folder);
    // A controller's configuration shows that it has run.
    let has_run = layout.controllers.iter().any(|place| folder.join(&place.name).with_extension("json").exists());
    if !has_run {
        return note_schema(folder);
    }
    if is_upgraded(folder) || copy.exists() {
        return Ok(());
    }
    let names = layout.controllers.iter().map(|place| place.name.as_str()).chain([LAYOUT_FILE, SECRETS_KEY]);
    copy_entries(folder, names, &copy)
        .map_err(Failure::system(format!("nothing was upgraded, because {} can't be written", copy.display())))?;
    console.line(&format!("note: upgrading; the controllers' earlier data is kept in {}", copy.display()));
    Ok(())
}

/// The copy appears whole or not at all, even after a loss of power.
fn copy_entries<'a>(folder: &Path, names: impl Iterator<Item = &'a str>, copy: &Path) -> io::Result<()> {
    let draft = copy.with_extension("new");
    if draft.exists() {
        fs::remove_dir_all(&draft)?;
    }
    fs::create_dir(&draft)?;
    let mut present = names.filter(|name| folder.join(name).exists());
    if let Err(error) = present.try_for_each(|name| copy_tree(&folder.join(name), &draft.join(name))) {
        // The disk may be full.
        return fs::remove_dir_all(&draft).and(Err(error));
    }
    fs::File::open(&draft)?.sync_all()?;
    fs::rename(&draft, copy)?;
    fs::File::open(folder)?.sync_all()
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    let mut written = Vec::new();
    for entry in WalkDir::new(from).follow_links(true) {
        let entry = entry?;
        let mut target = to.to_owned();
        target.extend(entry.path().iter().skip(from.iter().count()));
        if entry.file_type().is_dir() {
            fs::create_dir(&target)?;
            fs::set_permissions(&target, entry.metadata()?.permissions())?;
        } else if entry.file_type().is_file() {
            fs::copy(entry.path(), &target)?;
        } else {
            continue;
        }
        written.push(target);
    }
    written.iter().try_for_each(|path| fs::File::open(path)?.sync_all())
}

fn note_schema(folder: &Path) -> Result<(), Failure> {
    let file = folder.join(SCHEMA_FILE);
    fs::write(&file, format!("{SCHEMA}\n")).map_err(Failure::system(format!("can't write {}", file.display())))
}

/// A cluster whose upgrade can't be finished still starts, so that its owner can repair it.
pub(super) async fn finish(client: &Client, folder: &Path, console: &Console) -> Result<(), Failure> {
    let deadline = Instant::now() + FINISH_MAX;
    while client.ask(Kind::Read, StatusRequest {}).await?.can_go_back {
        match client.ask(Kind::Idempotent, FinishUpgradeRequest {}).await {
            Ok(_) => break,
            Err(_) if Instant::now() < deadline => tokio::time::sleep(FINISH_PAUSE).await,
            Err(failure) => {
                console
                    .line(&format!("warning: the upgrade isn't finished, and the next start tries again: {failure}"));
                return Ok(());
            }
        }
    }
    if is_upgraded(folder) { Ok(()) } else { note_schema(folder) }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_copy_has_the_named_entries_with_their_permissions_and_nothing_of_an_interrupted_one() {
        let folder = tempfile::tempdir().unwrap();
        let (folder, copy) = (folder.path(), copy_in(folder.path()));
        for path in ["controller-1/log/1", "secrets.key", "agent-1/journal", &format!("{COPY_PREFIX}{SCHEMA}.new/half")]
        {
            fs::create_dir_all(folder.join(path).parent().unwrap()).unwrap();
            fs::write(folder.join(path), path).unwrap();
        }
        for (path, mode) in [("controller-1", 0o700), ("secrets.key", 0o600)] {
            fs::set_permissions(folder.join(path), fs::Permissions::from_mode(mode)).unwrap();
        }
        copy_entries(folder, ["controller-1", "controller-2", "secrets.key"].into_iter(), &copy).unwrap();
        let entries = WalkDir::new(&copy).min_depth(1).sort_by_file_name().into_iter();
        let found: Vec<_> =
            entries.map(|entry| entry.unwrap().path().strip_prefix(&copy).unwrap().to_owned()).collect();
        assert_eq!(found, ["controller-1", "controller-1/log", "controller-1/log/1", "secrets.key"].map(PathBuf::from));
        assert_eq!(fs::read_to_string(copy.join("controller-1/log/1")).unwrap(), "controller-1/log/1");
        let mode = |path| copy.join(path).metadata().unwrap().permissions().mode() & 0o777;
        assert_eq!([mode("controller-1"), mode("secrets.key")], [0o700, 0o600]);
        assert!(!copy.with_extension("new").exists());
    }
}
