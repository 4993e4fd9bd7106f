//! All tests of the replicated state in one program: what they share is compiled once, and linked once. The library has no
//! test build of its own: that would take as long as the library, which is a tenth of all that is compiled here.

mod accounts;
mod addresses;
mod agents;
mod attributes;
mod clock;
mod cost;
mod definitions;
mod hosts;
mod keys;
mod laws;
mod log;
mod logs;
mod protection;
mod query;
mod quotas;
mod round_trip;
mod rules;
mod secrets;
mod services;
mod snapshots;
mod stores;
mod tags;
mod task_encoding;
mod task_sets;

// What nobody outside the library sees, with the laws that stand beside it.
#[path = "../src/id_map.rs"]
mod id_map;
#[path = "../src/addresses.rs"]
#[allow(dead_code, unreachable_pub, reason = "of the library's own")]
mod taken_addresses;
#[path = "../src/fleet/tree.rs"]
#[allow(dead_code, unreachable_pub, reason = "of the library's own")]
mod tree;
