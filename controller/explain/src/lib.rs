//! What the controllers tell, in sentences for people: one set for commands, waits, rehearsals, and whatever else shows how a
//! service stands. Data in, text out; whoever shows it says where lines end and what has colour.
#![forbid(unsafe_code)]
#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod address;
pub mod defaults;
pub mod difference;
pub mod event;
pub mod failure;
pub mod findings;
pub mod fit;
pub mod mask;
pub mod nearest;
pub mod placement;
pub mod rollback;
pub mod scaling;
pub mod secrets;
pub mod service;
pub mod short;
pub mod steps;
pub mod task;
pub mod trouble;
pub mod typed;
pub mod waits;
pub mod warnings;

/// Lines as one text, each ended.
#[must_use]
pub fn ended(lines: &[String]) -> String {
    lines.iter().map(|line| format!("{line}\n")).collect()
}
