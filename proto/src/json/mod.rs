//! How AWS's shapes look as JSON: members by AWS's names, enums by its spelling, times as epoch seconds (the AWS wire) or ISO 8601 (what
//! people read), `null` as absent. The build gives each message a table ([`crate::shape`]), and serde's traits by it. No IO.

#[doc(hidden)]
pub mod read;
mod time;
#[doc(hidden)]
pub mod write;

pub use time::{TimeFormat, with_times};

use crate::shape::Spellings;

/// Structures in one list that are read at most; a longer list is refused. Three bytes of JSON (`{},`) may become a thousand
/// in memory, and ECS has no list of structures that is nearly as long.
pub const STRUCTURES_MAX: usize = 10_000;

/// An enum with ECS's spelling of each value.
pub trait WireEnum {
    /// Number and spelling of every value but the unspecified one.
    const SPELLINGS: &'static [(i32, &'static str)];

    /// ECS's spelling of a number; `None` where this build doesn't know it.
    #[must_use]
    fn spelling(number: i32) -> Option<&'static str> {
        spelling(Self::SPELLINGS, number)
    }

    /// The number behind a spelling; case matters, as in ECS.
    #[must_use]
    fn number(spelling: &str) -> Option<i32> {
        number(Self::SPELLINGS, spelling)
    }
}

fn spelling(all: Spellings, number: i32) -> Option<&'static str> {
    all.iter().find(|(n, _)| *n == number).map(|(_, name)| *name)
}

fn number(all: Spellings, spelling: &str) -> Option<i32> {
    all.iter().find(|(_, name)| *name == spelling).map(|(n, _)| *n)
}
