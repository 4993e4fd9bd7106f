//! The `drydock` command. All of it is in the library, for tests to reach.

use std::process::ExitCode;

/// A controller makes and drops small things all the time: glibc's allocator takes a quarter of its time.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    drydock_cli::main()
}
