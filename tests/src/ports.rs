//! Free TCP ports on loopback, below the range from which the kernel takes ports for outgoing connections: a port that
//! is free when it is asked for stays free until the process that gets it binds it, also across a restart.

use std::net::TcpListener;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Result, bail};

const FIRST: u32 = 12_000;
/// The range ends below the fixed ports in the data of earlier releases, which begin at 24,566.
const COUNT: u32 = 12_000;

static NEXT: AtomicU32 = AtomicU32::new(0);

/// A port that nothing listens on and that this process hasn't handed out before. Test processes that run side by side
/// begin at different places.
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
    let start = std::process::id().wrapping_mul(97) % COUNT;
    for _ in 0..COUNT {
        let offset = (start + NEXT.fetch_add(count, Ordering::Relaxed)) % COUNT;
        let is_free = |port: u32| u16::try_from(port).is_ok_and(|port| TcpListener::bind(("127.0.0.1", port)).is_ok());
        if (FIRST + offset..FIRST + offset + count).all(is_free) {
            return Ok(u16::try_from(FIRST + offset)?);
        }
    }
    bail!("no {count} free ports in a row from {FIRST} on")
}
