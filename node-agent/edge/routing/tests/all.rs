//! Tests of the edge's core: tables of requests with where they go, and laws.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::cast_possible_truncation, clippy::cast_sign_loss)]

mod authorizers;
mod checks;
mod cookies;
mod distributions;
mod extended_rules;
mod gateways;
mod headers;
mod issuer;
mod proxy_log;
mod rotation;
mod rules;
mod shift;
mod sign_in;
mod targets;
mod world;
