//! Replaces a file in one step.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use drydock_client::failure::Failure;

/// Writes a file so that a crash leaves the old one or the new one.
///
/// # Errors
/// The folder can't be written.
pub(crate) fn replace(file: &Path, text: &str) -> Result<(), Failure> {
    replace_with_mode(file, text, 0o666)
}

/// Like [`replace`], with these permissions before the umask.
///
/// # Errors
/// The folder can't be written.
pub(super) fn replace_with_mode(file: &Path, text: &str, mode: u32) -> Result<(), Failure> {
    let doing = || Failure::system(format!("can't write {}", file.display()));
    let beside = file.with_extension("new");
    let mut new = File::options().write(true).create(true).truncate(true).mode(mode).open(&beside).map_err(doing())?;
    new.write_all(text.as_bytes()).and_then(|()| new.sync_all()).map_err(doing())?;
    std::fs::rename(&beside, file).map_err(doing())
}
