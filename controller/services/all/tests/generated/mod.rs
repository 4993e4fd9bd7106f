//! Tests of all operations of the registry. They start from the states and requests in the recorded logs of `replay`.

mod authorization;
mod mutation;
pub(crate) mod player;
mod policies;
mod released_leader;
mod robustness;
mod shapes;
mod stored;
mod taggable;
mod transcript;
mod zips;

use drydock_state::query::component::Category;
use player::{Example, components, history};

const TESTS_OF_SERVICES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests");
