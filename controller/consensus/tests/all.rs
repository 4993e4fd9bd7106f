//! The tests of consensus, in one program so that they are linked once.

mod cluster;
mod common;
mod node;
mod offline;
mod snapshot_files;
mod start;
mod store_conformance;
mod store_damage;
