//! IAM's policy language, for live requests, the edge and `drydock check` alike. [`Document`] reads a policy, [`Grammar`] says whether
//! AWS would accept it, and [`Request`] decides a call. The crate also holds the notations that policies share with other services:
//! ARNs, wildcards and ranges of addresses.
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic)]

mod arn;
mod condition;
mod document;
mod evaluator;
mod grammar;
mod public;
pub mod range;
pub mod wildcard;

pub use arn::Arn;
pub use document::{Document, Effect, Element, Statement, written_statements};
pub use evaluator::{
    Context, Decision, Layer, Organization, Policy, Principal, Refusal, Request, RolePolicies, Session,
};
pub use grammar::{Flaw, Grammar};
