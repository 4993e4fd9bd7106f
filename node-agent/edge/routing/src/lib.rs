//! What an edge decides, without a socket, a clock or randomness of its own. [`Routes`] are compiled once from the controllers'
//! table and then only read: a [`Listener`] finds the [`rule`] that a request meets, its action a [`Group`], and that one a target.
//! A listener may have a [`gateway`] or a [`distribution`] instead of rules, and a rule may have users [`sign_in`] first.
//! [`headers`] says what of a request reaches the target, [`desync`] which requests are too ambiguous to be passed on.
//!
//! What must outlive a table (connections, requests under way, counts) hangs on a target's [`Live`], which the next table's target of
//! the same name takes over. `L` is what the shell keeps there.

#![forbid(unsafe_code)]

mod attributes;
mod authentication;
pub mod balancer;
pub mod change;
pub mod check;
pub mod condition;
pub mod cookie;
pub mod date;
pub mod desync;
pub mod distribution;
pub mod figures;
pub mod gateway;
pub mod group;
pub mod headers;
mod html;
pub mod limits;
pub mod listener;
pub mod lookup;
pub mod proxy_log;
pub mod refusal;
pub mod request;
pub mod rotation;
pub mod routes;
pub mod rule;
pub mod shift;
pub mod sign_in;
pub mod transform;

pub use balancer::Balancer;
pub use group::{Group, Live, Target};
pub use listener::Listener;
pub use refusal::Refusal;
pub use request::{Chance, Request, Speaks};
pub use routes::{Routes, Site, TargetName};

/// Milliseconds, of a duration or since 1970.
pub type Millis = u64;
