//! Collects the values that a cluster's findings must not show.

use drydock_cloudformation::{Keys, hidden_values_of_stacks};
use drydock_explain::mask::Mask;
use drydock_kit::{Keyring, Query, State};

/// The sensitive values of all projects, and the NoEcho values and resolved references of the stacks in these regions.
#[must_use]
pub fn mask<'a>(state: &State, regions: impl Iterator<Item = Query<'a>>, keyring: &dyn Keyring) -> Mask {
    let mut mask = Mask::new();
    mask.extend(drydock_access::sensitive::list(state, keyring));
    for query in regions {
        mask.extend(hidden_values_of_stacks(&query, &Keys::new(query, keyring)));
    }
    mask
}
