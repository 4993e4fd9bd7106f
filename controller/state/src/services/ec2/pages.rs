//! Pages of EC2's Describe operations.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use drydock_model::error::AwsError;

use super::refused;

/// Things of a page, where its size is said.
const SIZES: std::ops::RangeInclusive<i32> = 5..=1_000;

/// How a client asks for a page.
pub(crate) struct Wish<'a> {
    pub(crate) max_results: Option<i32>,
    pub(crate) next_token: Option<&'a str>,
    /// The parameter by which things are asked for by name, where some are: these come as a whole.
    pub(crate) named_by: Option<&'static str>,
}

/// The page of things that have an order by `id`, and the token of the next one.
///
/// # Errors
/// Sizes, tokens and combinations that EC2 doesn't take.
pub(crate) fn page<T>(
    mut all: Vec<T>,
    wish: &Wish<'_>,
    id: fn(&T) -> &str,
) -> Result<(Vec<T>, Option<String>), AwsError> {
    all.sort_by(|one, other| id(one).cmp(id(other)));
    if let Some(token) = wish.next_token.filter(|token| !token.is_empty()) {
        let last = URL_SAFE_NO_PAD.decode(token).ok().and_then(|last| String::from_utf8(last).ok());
        let last = last.ok_or_else(|| refused("InvalidNextToken", "The specified NextToken is not valid."))?;
        all.retain(|one| id(one) > last.as_str());
    }
    let Some(size) = wish.max_results else { return Ok((all, None)) };
    if let Some(name) = wish.named_by {
        let text = format!("The parameter {name} cannot be used with the parameter MaxResults");
        return Err(refused("InvalidParameterCombination", text));
    }
    if !SIZES.contains(&size) {
        let bound = if size < *SIZES.start() { "greater than 5" } else { "less than 1000" };
        let text = format!("Value ( {size} ) for parameter maxResults is invalid. Expecting a value {bound}.");
        return Err(refused("InvalidParameterValue", text));
    }
    let size = usize::try_from(size).unwrap_or_default();
    let token = all.get(size).and_then(|_| all.get(size - 1)).map(|last| URL_SAFE_NO_PAD.encode(id(last)));
    all.truncate(size);
    Ok((all, token))
}
