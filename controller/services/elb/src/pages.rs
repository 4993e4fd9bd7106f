//! Pages of what the Describe operations find.

use drydock_kit::AwsError;
use drydock_kit::pages::{self, Token};

use crate::refusals::check_range;

/// Things of a page, unless a client wants fewer.
const PAGE: i32 = 400;

/// The page behind a marker, and the marker of the next one. `key` gives things their order, and is what markers are.
///
/// # Errors
/// A size that a page can't have.
pub(super) fn page<T>(
    all: Vec<T>,
    marker: Option<&str>,
    size: Option<i32>,
    key: impl Fn(&T) -> String,
) -> Result<(Vec<T>, Option<String>), AwsError> {
    check_range(size, "pageSize", 1..=PAGE)?;
    pages::page(all, Token::Plain, marker, usize::try_from(size.unwrap_or(PAGE)).unwrap_or(1), key)
}
