//! Tests of the edge against controllers, servers and clients that they set up themselves on loopback.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::type_complexity)]

mod controllers;
mod crowd;
mod early_responses;
mod encrypted;
mod failover;
mod forwarding;
mod http2;
mod invocations;
mod listeners;
mod machines;
mod sidecar;
mod streams;
mod trouble;
mod unchanged;
mod watching;
mod world;
