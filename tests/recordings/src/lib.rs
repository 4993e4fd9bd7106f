//! Plays cases whose expected results were verified on real AWS accounts. The crate's README describes their language.
//!
//! The same case runs against any [`Account`]: the simulator in virtual time, or a [`Process`] through boto3.

mod case;
mod expression;
mod play;
mod process;
mod syntax;

pub use case::{Case, Library, Need};
pub use play::{ACCOUNT, Account, Call, REGION, Refusal, judge, play};
pub use process::{Process, Runtime};

/// The folder of the project's cases.
pub const CASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/cases");
