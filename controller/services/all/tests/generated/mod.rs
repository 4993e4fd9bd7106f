//! Tests of all operations of the registry. They start from the states and requests in the recorded logs of `replay`.

mod history;
mod mutation;
mod policies;
mod released_leader;
mod robustness;
mod shapes;
mod stored;
mod taggable;
mod transcript;
mod zips;

use drydock_kit::Query;
use drydock_state::query::component::{Category, Component};
use drydock_world::World;
use serde_json::Value;

/// A request, with the world in which it makes sense.
struct Example {
    /// Where a person finds the request.
    origin: String,
    world: World,
    /// `PACKAGE:OPERATION`.
    operation: String,
    request: Value,
}

/// The resources as `drydock status` and the dashboard get them.
fn components(world: &World, category: Category) -> Vec<Component> {
    let query = Query::at(&world.state, &world.scope, world.now);
    let integrations = drydock_services::ALL.services().filter_map(|service| service.integration);
    integrations.flat_map(|integration| integration.components(&query, category)).collect()
}
