//! Who runs processes beside whom: most tests wait most of the time, and share the machine. Those that measure gaps or memory have it
//! alone, and one at a time uses the Docker engine. The locks are files, since some test runners give each test a process of its own.
//!
//! Each network namespace has its own locks. A test that `.ci/run` gives a private engine shares neither ports nor containers, so it
//! waits for nobody.

use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use anyhow::{Context as _, Result};

/// The right to run processes; given back on drop.
#[derive(Debug)]
pub struct Stage {
    _locks: Vec<File>,
}

impl Stage {
    /// Waits for all who came before.
    ///
    /// # Errors
    /// The lock's file can't be made.
    pub async fn take() -> Result<Self> {
        Ok(Self { _locks: vec![locked("stage.lock", File::lock).await?] })
    }

    /// Waits for those who want it alone, and with `docker` for whoever uses the engine.
    ///
    /// # Errors
    /// A lock's file can't be made.
    pub async fn share(docker: bool) -> Result<Self> {
        // This one first: whoever waits for it keeps nobody from having the stage alone.
        let engine = if docker { Some(locked("docker.lock", File::lock).await?) } else { None };
        let stage = locked("stage.lock", File::lock_shared).await?;
        Ok(Self { _locks: engine.into_iter().chain([stage]).collect() })
    }
}

async fn locked(name: &str, lock: fn(&File) -> std::io::Result<()>) -> Result<File> {
    let network = std::fs::metadata("/proc/self/ns/net").context("the network namespace")?.ino();
    let path = scratch().join(format!("{network}-{name}"));
    let file = File::options().create(true).append(true).open(&path).with_context(|| path.display().to_string())?;
    Ok(tokio::task::spawn_blocking(move || lock(&file).map(|()| file)).await??)
}

/// A folder below cargo's target folder: on a real disk, which a system's folder for temporary files need not be.
#[must_use]
pub fn scratch() -> PathBuf {
    let given = option_env!("CARGO_TARGET_TMPDIR").map(PathBuf::from);
    let path = given.unwrap_or_else(|| crate::workspace::root().join("target").join("tmp"));
    // Where it can't be made, the first file in it says so.
    let _ = std::fs::create_dir_all(&path);
    path
}
