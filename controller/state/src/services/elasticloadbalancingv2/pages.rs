//! Pages of what the Describe operations find.

use drydock_model::error::AwsError;

use super::refusals::check_range;

/// Things of a page, unless a client wants fewer.
const PAGE: i32 = 400;

/// The page behind a marker, and the marker of the next one. `key` gives things their order, and is what markers are.
///
/// # Errors
/// A size that a page can't have.
pub(super) fn page<T>(
    mut all: Vec<T>,
    marker: Option<&str>,
    size: Option<i32>,
    key: impl Fn(&T) -> String,
) -> Result<(Vec<T>, Option<String>), AwsError> {
    check_range(size, "pageSize", 1..=PAGE)?;
    all.sort_by_cached_key(&key);
    if let Some(marker) = marker.filter(|marker| !marker.is_empty()) {
        all.retain(|one| key(one).as_str() > marker);
    }
    let size = usize::try_from(size.unwrap_or(PAGE)).unwrap_or(1);
    let next = all.get(size).and_then(|_| all.get(size - 1)).map(&key);
    all.truncate(size);
    Ok((all, next))
}
