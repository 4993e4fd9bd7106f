//! Free TCP ports on loopback, below the range from which the kernel takes ports for outgoing connections: a port that
//! is free when it is asked for stays free until the process that gets it binds it, also across a restart.

use std::fs::File;
use std::net::TcpListener;
use std::os::unix::fs::FileExt as _;

use anyhow::{Result, bail};

const FIRST: u32 = 12_000;
/// The range ends below the fixed ports in the data of earlier releases, which begin at 24,566.
const COUNT: u32 = 12_000;

/// A port that nothing listens on, and that no test has been given lately.
///
/// # Errors
/// All are taken.
pub fn free() -> Result<u16> {
    free_row(1)
}

/// The first of `count` such ports that follow each other.
///
/// # Errors
/// There are no more so many in a row.
pub fn free_row(count: u32) -> Result<u16> {
    for _ in 0..COUNT {
        let offset = reserve(count)?;
        let is_free = |port: u32| u16::try_from(port).is_ok_and(|port| TcpListener::bind(("127.0.0.1", port)).is_ok());
        if (FIRST + offset..FIRST + offset + count).all(is_free) {
            return Ok(u16::try_from(FIRST + offset)?);
        }
    }
    bail!("no {count} free ports in a row from {FIRST} on")
}

/// Advances a counter that all test processes share, and returns its previous value.
fn reserve(count: u32) -> Result<u32> {
    let path = crate::stage::scratch().join("next-port");
    let counter = File::options().read(true).write(true).create(true).truncate(false).open(path)?;
    counter.lock()?;
    // A new file leaves this value, so that the runs of two checkouts begin at different places.
    let mut bytes = std::process::id().wrapping_mul(97).to_le_bytes();
    counter.read_at(&mut bytes, 0)?;
    let offset = u32::from_le_bytes(bytes) % COUNT;
    counter.write_all_at(&(offset + count).to_le_bytes(), 0)?;
    Ok(offset)
}
