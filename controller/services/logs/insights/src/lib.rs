//! The query language of CloudWatch Logs Insights.
//!
//! The parser gives each field of a query a slot, so a row holds only the fields that the query names. It divides the commands into
//! stages, each of which ends with `stats`, `dedup` or the end of the query. An [`Execution`] passes events through the first stage as
//! they arrive, so its memory follows the size of the result and not the size of the logs.
#![forbid(unsafe_code)]

mod aggregates;
mod event;
mod execution;
mod expression;
mod functions;
mod limits;
mod parser;
mod plan;
mod value;

pub use event::Event;
pub use execution::{Execution, ResultRow, TooLarge};
pub use limits::ROWS_MAX;
pub use parser::QueryError;
pub use plan::Query;
