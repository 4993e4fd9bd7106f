//! The commands, by the real binary against a fake controller. One program: what all share is compiled once.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::needless_pass_by_value, missing_docs)]

mod ci;
mod explain;
mod fake;
mod from_aws;
mod interrupts;
mod loader;
mod managed;
mod outages;
mod pace;
mod parameters;
mod pictures;
mod regions;
mod rehearsals;
mod requests;
mod settings;
mod streams;
mod task_sets;
mod timings;
mod tuning;
mod up;
mod verbs;
mod verdicts;
