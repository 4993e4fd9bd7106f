//! Doing something in the network namespace of a container's process: a thread enters it, does that one thing and ends.
//!
//! Needs root (CAP_SYS_ADMIN) and the machine's own process ids. Changes nothing by itself.

use std::fs::File;
use std::io;

use tokio::sync::oneshot;

/// Calls `what` in the network namespace of a container's process.
///
/// # Errors
/// The process is gone, or this one may not enter its namespace: why. Else `what`'s own.
pub(crate) async fn within<T: Send + 'static>(
    container_id: &str,
    pid: i64,
    what: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let container_id = container_id.to_owned();
    let (done, result) = oneshot::channel();
    // A thread of its own that ends with this: one that has been in another namespace must do nothing else.
    let thread = std::thread::Builder::new().name("namespace".into());
    thread.spawn(move || {
        // Nobody may wait any more: what came of it is dropped again.
        let _ = done.send(enter(&container_id, pid).and_then(|()| what()));
    })?;
    result.await.map_err(io::Error::other)?
}

fn enter(container_id: &str, pid: i64) -> io::Result<()> {
    let namespace = File::open(format!("/proc/{pid}/ns/net"))?;
    // The process may have ended and its id be another's, and Docker may count the processes of another machine.
    if !std::fs::read_to_string(format!("/proc/{pid}/cgroup"))?.contains(container_id) {
        return Err(io::Error::other(format!("process {pid} isn't of the container")));
    }
    crate::kernel::enter_network(&namespace)
}
