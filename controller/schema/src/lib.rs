//! What the log and snapshots store: keys, rows, commands and their outcomes, with their encodings and digests.
//!
//! `drydock-state` keeps the rows in tables and applies the commands. It exports these types again, so other crates use them from there.
#![forbid(unsafe_code)]

pub mod body;
pub mod codec;
pub mod command;
pub mod digest;
pub mod event;
pub mod key;
pub mod outcome;
pub mod plan;
pub mod row;
pub mod texts;
