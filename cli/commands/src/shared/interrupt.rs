//! Ctrl-C while a command waits: what it has begun goes on without it. That is said, with what shows and what ends it.

use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use tokio::signal::unix::{SignalKind, signal};

/// Completes at Ctrl-C; never where signals can't be had: then the process ends as any other.
pub fn pressed() -> impl Future<Output = ()> {
    // From the call on, not from the first poll: what is changed in between can be put right.
    let signals = signal(SignalKind::interrupt());
    async move {
        match signals {
            Ok(mut signals) => drop(signals.recv().await),
            Err(_) => std::future::pending().await,
        }
    }
}

/// Waits, unless somebody interrupts it: then it says what `left` tells.
///
/// # Errors
/// Those of the wait, or it was interrupted.
pub async fn unless<T>(
    context: &Context,
    wait: impl Future<Output = Result<T, Failure>>,
    left: impl FnOnce() -> String,
) -> Result<T, Failure> {
    tokio::select! {
        ended = wait => ended,
        () = pressed() => {
            // The terminal has written ^C where the next line begins.
            let start = if context.screen.is_live() { "\n" } else { "" };
            context.screen.note(&format!("{start}{}", context.typed(&left())));
            Err(Failure::Ended(EXIT_INTERRUPTED))
        }
    }
}
