//! `drydock manual`: a manual page for each command, made of its `--help`. Writes into one folder.

use std::path::Path;

use drydock_client::failure::Failure;

use crate::arguments;

/// Writes `drydock.1`, `drydock-service-create.1` and so on.
///
/// # Errors
/// The folder can't be made or written.
pub(crate) fn write(folder: &Path) -> Result<(), Failure> {
    let written = std::fs::create_dir_all(folder).and_then(|()| clap_mangen::generate_to(with_all_options(), folder));
    written.map_err(Failure::system(format!("can't write manual pages to {}", folder.display())))
}

/// `--help` has the options of every command in a short form of its own, which isn't for pages.
fn with_all_options() -> clap::Command {
    arguments::command().mut_args(|option| option.hide_long_help(false))
}
