//! Runs a command's future, and tells it when to stop.

use std::future::Future;
use std::pin::Pin;

use tokio::signal::unix::{SignalKind, signal};

use crate::failure::Failure;

/// Carries out a future on a runtime of one thread.
///
/// # Errors
/// The runtime can't start, or those of the future.
pub fn on_one_thread<T>(future: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    // Without its type: or each way in which a runtime polls it has a copy of all commands.
    let future: Pin<&mut dyn Future<Output = _>> = std::pin::pin!(future);
    runtime.map_err(Failure::system("can't start the runtime"))?.block_on(future)
}

/// Completes at SIGTERM or SIGINT; never where signals can't be had.
pub fn stop_signal() -> impl Future<Output = ()> + Send {
    // Registered at the call, not at the first poll: a signal in between must not end the process as if unhandled.
    let signals = (signal(SignalKind::terminate()), signal(SignalKind::interrupt()));
    async move {
        let (Ok(mut terminate), Ok(mut interrupt)) = signals else {
            return std::future::pending().await;
        };
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    }
}
