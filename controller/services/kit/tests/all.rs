//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, reason = "tests")]

mod lists;
mod patterns;
mod patterns_against_reference;
mod shards;
mod stored;
mod timers;
