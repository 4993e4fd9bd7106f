//! The bounds of queries. A query that exceeds a bound on its text is refused.

/// Characters of a query, as on AWS.
pub(crate) const QUERY_CHARS_MAX: usize = 10_000;
/// Levels of parentheses, calls and signs.
pub(crate) const DEPTH_MAX: usize = 32;
/// Operators in a query. This bounds the recursion of an evaluation.
pub(crate) const OPERATORS_MAX: usize = 256;
/// Fields of a query, including its aggregates and sort keys.
pub(crate) const FIELDS_MAX: usize = 200;
/// Regular expressions in a query.
pub(crate) const PATTERNS_MAX: usize = 50;
/// Bytes of one compiled regular expression.
pub(crate) const PATTERN_BYTES_MAX: usize = 2 << 20;
/// Bytes of a text that a function builds. A longer result counts as absent.
pub(crate) const TEXT_BYTES_MAX: usize = 256 << 10;
/// Bytes of the rows or groups that a stage holds. The query fails beyond this.
pub(crate) const STAGE_BYTES_MAX: usize = 64 << 20;
/// Rows of a result without a limit, as on AWS.
pub(crate) const ROWS_DEFAULT: usize = 10_000;
/// The largest limit, as on AWS.
pub const ROWS_MAX: usize = 100_000;
