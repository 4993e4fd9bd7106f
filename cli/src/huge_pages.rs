//! Huge pages of Linux, which the allocator asks for: they make a busy controller faster by a third, and an idle agent three
//! times as large. So nobody has them but a controller, once it is large anyway.

use std::time::Duration;

/// MiB of resident data from which on a controller has them. The program's text doesn't count, because it alone can exceed this.
const LARGE_MIB: u64 = 32;
/// Between two looks.
const LOOK_EVERY: Duration = Duration::from_secs(4);

/// Whether this process gets none from now on. Where the system doesn't take that, memory is all that is lost.
pub(crate) fn refuse(refused: bool) {
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(refused);
    #[cfg(not(target_os = "linux"))]
    let _ = refused;
}

/// Takes them once the process is large. Ends then, or where the system doesn't say how large it is.
pub(crate) async fn take_once_large() {
    while resident_mib().is_some_and(|size| size < LARGE_MIB) {
        tokio::time::sleep(LOOK_EVERY).await;
    }
    refuse(false);
}

/// Of this process, as Linux tells it.
fn resident_mib() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
    Some(line.split_whitespace().next()?.parse::<u64>().ok()? / 1_024)
}
