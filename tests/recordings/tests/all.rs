//! The crate's tests, as one program.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, missing_docs)]

mod language;
mod manual;
mod simulated;
