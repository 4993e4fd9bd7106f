//! The user's variables, as child programs and a project's files get them. A checked repository gets fewer than the user's own project.

use std::ffi::OsString;

pub use drydock_programs::{
    PASSED_VARIABLES, Purpose, async_command, command, docker_settings_folder, engine_variables,
};

use crate::sandbox;

/// See [`drydock_programs::named_in`]. A checked repository gets no variable in this way.
#[must_use]
pub fn named_in(text: &str) -> Vec<(OsString, OsString)> {
    if sandbox::is_examining() { Vec::new() } else { drydock_programs::named_in(text) }
}

/// Whether Drydock may look this variable up for a project's file. A checked repository sees only what its Terraform would.
#[must_use]
pub fn is_visible(name: &str) -> bool {
    !sandbox::is_examining() || drydock_programs::is_allowed(name, Purpose::Terraform)
}
