//! The earlier releases that this build must stay compatible with. `DRYDOCK_TEST_RELEASED` names a folder that has the scripts for
//! checking a release, and one subfolder for each release, named after its commit,
//! with its program, data, protos, commands and labels.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

/// One earlier release.
#[derive(Debug, Clone)]
pub struct Release {
    /// The name of its folder, which is its commit.
    pub name: String,
    /// Its folder.
    pub folder: PathBuf,
}

impl Release {
    /// The path of a script that all releases share.
    #[must_use]
    pub fn script(&self, name: &str) -> PathBuf {
        self.folder.with_file_name(name)
    }

    /// Unpacks the release's program into `folder`, and returns its path.
    ///
    /// # Errors
    /// `xz` fails, or the file can't be written.
    pub fn unpack(&self, folder: &Path) -> Result<PathBuf> {
        let (packed, program) = (self.folder.join("drydock.xz"), folder.join("drydock"));
        let file = std::fs::File::create(&program)?;
        let ran = Command::new("xz").arg("-dc").arg(&packed).stdout(file).status().context("xz")?;
        ensure!(ran.success(), "xz -dc {}: {ran}", packed.display());
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755))?;
        Ok(program)
    }
}

/// All releases, sorted by name.
///
/// # Errors
/// The folder can't be read, or holds no release.
pub fn all() -> Result<Vec<Release>> {
    let parent = PathBuf::from(crate::provided("DRYDOCK_TEST_RELEASED")?);
    let mut found = Vec::new();
    for entry in std::fs::read_dir(&parent).with_context(|| parent.display().to_string())? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        // Python leaves this folder beside the scripts.
        if entry.path().is_dir() && name != "__pycache__" {
            found.push(Release { name, folder: entry.path() });
        }
    }
    ensure!(!found.is_empty(), "{} has no subfolder with a release", parent.display());
    found.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(found)
}

/// The only release that runs beside this build.
///
/// # Errors
/// The folder of releases lacks it.
pub fn previous() -> Result<Release> {
    named("57737d3c")
}

/// All releases before that one.
///
/// # Errors
/// The folder can't be read.
pub fn older() -> Result<Vec<Release>> {
    let previous = previous()?;
    Ok(all()?.into_iter().filter(|release| release.name != previous.name).collect())
}

/// The release of a commit.
///
/// # Errors
/// The folder of releases lacks it.
pub fn named(commit: &str) -> Result<Release> {
    all()?
        .into_iter()
        .find(|release| release.name == commit)
        .with_context(|| format!("the release {commit} is missing"))
}
