//! The tests of the sentences.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod events;
mod failures;
mod findings;
mod mask;
mod room;
mod warnings;
