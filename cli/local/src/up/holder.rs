//! Finds the processes that use a data folder. It reads the folder's lock file and /proc, and never takes the lock itself.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use drydock_client::failure::Failure;
use rustix::process::{Pid, Signal, kill_process};

use super::layout::LOCK_FILE;

/// How far a supervisor has come. It adds a line to the lock file for each phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Starting,
    Ready,
    Stopping,
}

impl Phase {
    fn word(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Ready => "ready",
            Self::Stopping => "stopping",
        }
    }

    pub(super) fn record(self, folder: &Path) -> Result<(), Failure> {
        let path = folder.join(LOCK_FILE);
        let line = format!("{}\n", self.word());
        let file = std::fs::File::options().append(true).open(&path);
        let written = file.and_then(|mut file| std::io::Write::write_all(&mut file, line.as_bytes()));
        written.map_err(Failure::system(format!("can't write {}", path.display())))
    }
}

/// The `drydock up` that runs in a folder.
#[derive(Debug)]
pub(super) struct Holder {
    pub(super) process: Pid,
    pub(super) phase: Phase,
}

impl Holder {
    /// `None` also if the process is hidden from this user. Taking the lock then fails, and says who has it.
    pub(super) fn of(folder: &Path) -> Option<Self> {
        let path = folder.join(LOCK_FILE);
        let text = std::fs::read_to_string(&path).ok()?;
        let id: u32 = text.split_once("(process ")?.1.split_once(')')?.0.parse().ok()?;
        let process = Pid::from_raw(id.try_into().ok()?)?;
        // The id of a killed supervisor may belong to another process by now, which doesn't have the file open.
        let lock = path.metadata().ok()?;
        let descriptors = std::fs::read_dir(format!("/proc/{id}/fd")).ok()?.flatten();
        let mut open_files = descriptors.filter_map(|descriptor| descriptor.path().metadata().ok());
        open_files.find(|file| file.dev() == lock.dev() && file.ino() == lock.ino())?;
        // Earlier releases record no phases.
        let phase =
            [Phase::Starting, Phase::Stopping].into_iter().find(|phase| text.lines().last() == Some(phase.word()));
        Some(Self { process, phase: phase.unwrap_or(Phase::Ready) })
    }

    pub(super) fn ask_to_stop(&self) -> Result<(), Failure> {
        // A second signal would make the supervisor abandon its children.
        if self.phase == Phase::Stopping {
            return Ok(());
        }
        match kill_process(self.process, Signal::TERM) {
            Ok(()) | Err(rustix::io::Errno::SRCH) => Ok(()),
            Err(error) => Err(Failure::system("can't stop `drydock up`")(error.into())),
        }
    }
}

/// Whether the `drydock up` of this data folder has finished starting.
pub fn is_ready(folder: &Path) -> bool {
    Holder::of(folder).is_some_and(|holder| holder.phase == Phase::Ready)
}

/// A supervisor that is starting doesn't count, because it may be waiting for its ports.
pub(crate) fn has_processes(folder: &Path) -> bool {
    is_ready(folder) || folder.canonicalize().is_ok_and(|folder| !children(&folder).is_empty())
}

/// The names of the controllers, agents and edges that run in a folder, whose path must be canonical.
pub(super) fn children(folder: &Path) -> Vec<String> {
    let name_of = |process: std::fs::DirEntry| {
        let line = std::fs::read_to_string(process.path().join("cmdline")).ok()?;
        let words: Vec<&str> = line.split('\0').collect();
        let ["drydock", _, "--config", config, "--exit-with-parent", ..] = words[..] else { return None };
        let config = Some(Path::new(config)).filter(|config| config.parent() == Some(folder))?;
        Some(config.file_stem()?.to_str()?.to_owned())
    };
    std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(name_of).collect()
}

#[cfg(all(test, target_os = "linux"))]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn only_a_process_that_has_the_lock_file_open_is_the_holder() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(LOCK_FILE);
        for id in ["0", "-1", "4294967295", "x", &std::process::id().to_string()] {
            std::fs::write(&path, format!("`drydock up` (process {id}) at 127.0.0.1:1\n")).unwrap();
            assert!(Holder::of(folder.path()).is_none(), "{id}");
        }
        let _lock = std::fs::File::open(&path).unwrap();
        for phase in [Phase::Starting, Phase::Ready, Phase::Stopping] {
            phase.record(folder.path()).unwrap();
            assert_eq!(Holder::of(folder.path()).unwrap().phase, phase);
        }
    }
}
