//! The process that moves folders into the agent's volume. It may be killed at any time, and the next mover completes its work.
//!
//! A folder is copied to `partial`, which becomes `complete` once it is on disk. From then on the original is never read again. The
//! copy's files are renamed into place, and only then is the original removed.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, lchown, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::statfs;

use crate::kernel;

use super::ledger::Ledger;

/// The numbers of NFS, Ceph, CIFS and SMB2 in `linux/magic.h`.
const NETWORK_FILE_SYSTEMS: [i128; 4] = [0x6969, 0x00c3_6400, 0xff53_4d42, 0xfe53_4d42];

/// The first copy of each file that has several hard links, by its device and inode.
type Links = BTreeMap<(u64, u64), PathBuf>;

/// Moves the named folders from `outside` to `root`, and records each failure for the agent.
///
/// # Errors
/// No agent has listed folders in `root`, or a failure can't be recorded.
pub fn run(outside: &Path, root: &Path, names: &[String]) -> io::Result<()> {
    let ledger = Ledger::of(root);
    let _lock = ledger.lock("mover.lock")?;
    for name in ledger.unfinished()?.iter().filter(|name| names.contains(name)) {
        let work = ledger.work_folder(name);
        if let Err(cause) = adopt(&outside.join(name), &root.join(name), &work) {
            // The copy may have filled the disk.
            remove(&work.join("partial"))?;
            ledger.record_failure(name, &cause)?;
        }
    }
    sync(root)
}

fn adopt(original: &Path, target: &Path, work: &Path) -> io::Result<()> {
    let Some(found) = metadata(original)? else { return remove(work) };
    // The engine's machine may have the volume at this path too.
    if metadata(target)?.is_some_and(|present| identity(&present) == identity(&found)) {
        return remove(work);
    }
    if !found.is_dir() || NETWORK_FILE_SYSTEMS.contains(&statfs(original)?.f_type.into()) {
        return Err(io::Error::other(
            "it is a link or a network share, which others may use. Mount its parent at the same path in the agent's container",
        ));
    }
    let complete = work.join("complete");
    if !complete.try_exists()? {
        let partial = work.join("partial");
        remove(&partial)?;
        copy(original, &partial, &mut Links::new())?;
        sync(work)?;
        fs::rename(partial, &complete)?;
        sync(work)?;
    }
    fs::create_dir_all(target)?;
    merge(&complete, target)?;
    sync(work)?;
    let parent = File::open(original.join(".."))?;
    remove(original)?;
    kernel::sync_file_system(&parent)?;
    remove(work)
}

fn copy(source: &Path, target: &Path, links: &mut Links) -> io::Result<()> {
    let found = source.symlink_metadata()?;
    let kind = found.file_type();
    if let Some(first) = links.get(&identity(&found)) {
        return fs::hard_link(first, target);
    } else if kind.is_socket() {
        // Its server has ended, and creates another socket when it starts.
        return Ok(());
    } else if kind.is_symlink() {
        symlink(fs::read_link(source)?, target)?;
        return lchown(target, Some(found.uid()), Some(found.gid()));
    } else if kind.is_dir() {
        fs::create_dir(target)?;
        for entry in fs::read_dir(source)? {
            let entry = entry?;
            copy(&entry.path(), &target.join(entry.file_name()), links)?;
        }
    } else if kind.is_file() {
        fs::copy(source, target)?;
        if found.nlink() > 1 {
            links.insert(identity(&found), target.to_owned());
        }
    } else {
        kernel::copy_node(&found, target)?;
        return set_access(target, &found);
    }
    File::open(target)?.set_modified(found.modified()?)?;
    set_access(target, &found)
}

/// Moves the contents of one folder into another folder.
fn merge(source: &Path, target: &Path) -> io::Result<()> {
    let found = source.symlink_metadata()?;
    // Docker created missing folders like this, whereas the folder in the volume has the owner that its access point asks for.
    let is_from_docker = found.uid() == 0 && found.mode() & 0o7777 == 0o755;
    if !is_from_docker {
        set_access(target, &found)?;
    }
    for entry in fs::read_dir(source)? {
        let entry = entry?;
        let destination = target.join(entry.file_name());
        if entry.file_type()?.is_dir() && metadata(&destination)?.is_some_and(|present| present.is_dir()) {
            merge(&entry.path(), &destination)?;
        } else {
            fs::rename(entry.path(), destination)?;
        }
    }
    Ok(())
}

fn set_access(path: &Path, model: &Metadata) -> io::Result<()> {
    // A change of the owner clears the set-user-ID bit, so it comes first.
    lchown(path, Some(model.uid()), Some(model.gid()))?;
    fs::set_permissions(path, model.permissions())
}

fn identity(file: &Metadata) -> (u64, u64) {
    (file.dev(), file.ino())
}

fn metadata(path: &Path) -> io::Result<Option<Metadata>> {
    match path.symlink_metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        found => found.map(Some),
    }
}

fn remove(folder: &Path) -> io::Result<()> {
    metadata(folder)?.map_or(Ok(()), |_| fs::remove_dir_all(folder))
}

fn sync(folder: &Path) -> io::Result<()> {
    kernel::sync_file_system(&File::open(folder)?)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::process::Command;

    use super::*;

    fn shell(folder: &Path, script: &str) -> String {
        let output = Command::new("sh").args(["-ec", script]).current_dir(folder).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    fn a_move_is_completed_from_every_state_that_a_crash_leaves() {
        let listing = "find . -mindepth 1 -printf '%p %y %m %n %l\\n' | sort; cat data/a data/b; stat -c %Y data/a";
        for crash in [
            "true",
            "mkdir -p $work/partial/data; echo cut >$work/partial/data/a; touch $work/partial/stale",
            "cp -a old/db $work/complete",
            "cp -a old/db $work/complete; mv $work/complete/data/a new/db/data",
            "cp -a old/db new; mkdir $work/complete; rm old/db/data/a",
            "cp -a old/db new; rm -r old/db",
        ] {
            let folder = tempfile::tempdir().unwrap();
            let outside = folder.path().join("old");
            let root = folder.path().join("new");
            shell(folder.path(), "mkdir -p new/db/data old/db/data");
            let files = "echo 1 >a; echo 2 >b; ln b c; ln -s missing d; mkfifo e; chmod 700 . a; touch -d @1000 a";
            shell(&outside.join("db/data"), files);
            let before = shell(&outside.join("db"), listing);
            let ledger = Ledger::of(&root);
            ledger.open().unwrap();
            shell(folder.path(), &format!("work=new/.adoption/unfinished/db; {crash}"));

            run(&outside, &root, &["db".to_owned()]).unwrap();
            ledger.result("db").unwrap();
            assert_eq!(shell(&root.join("db"), listing), before, "{crash}");
            assert!(!outside.join("db").exists(), "{crash}");
        }
    }

    #[test]
    fn only_folders_that_were_empty_at_the_first_start_are_adopted() {
        let folder = tempfile::tempdir().unwrap();
        let outside = folder.path().join("old");
        let root = folder.path().join("new");
        shell(
            folder.path(),
            "mkdir -p new/full new/link old/full old/later old/foreign; touch new/full/a; ln -s full old/link",
        );
        let ledger = Ledger::of(&root);
        ledger.open().unwrap();
        shell(&root, "mkdir later");
        ledger.open().unwrap();

        let names = ["foreign", "full", "later", "link"].map(str::to_owned);
        run(&outside, &root, &names).unwrap();
        assert_eq!(shell(&outside, "ls").lines().collect::<Vec<_>>(), names);
        assert!(ledger.result("link").unwrap_err().to_string().contains("it is a link"));

        run(&root, &root, &names).unwrap();
        assert!(root.join("link").is_dir(), "a folder that is its own original must stay");
    }
}
