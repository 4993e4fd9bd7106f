//! Takes the place of `kernel.rs` on systems without Landlock.

use std::io;

use super::Access;

pub(super) fn is_sufficient() -> bool {
    false
}

pub(super) fn confine_files(_: &Access) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(super) fn confine_program(_: &Access) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Does nothing, as on a kernel whose Landlock knows no ports.
///
/// # Errors
/// None.
pub fn limit_ports(_: &[u16]) -> io::Result<()> {
    Ok(())
}
