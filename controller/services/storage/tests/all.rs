//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod clean_ups;
mod condition_keys;
mod layers;
mod notifications;
mod operations;
mod public_objects;
mod receivers;
mod table_settings;
mod table_streams;
mod tables;
mod versions;

fn world() -> drydock_world::World {
    drydock_world::World::with(&[&drydock_storage::SERVICE, &drydock_databases::SERVICE, &drydock_recorded::SERVICE])
}

fn be_like_aws(world: &mut drydock_world::World) {
    let settings = drydock_state::Settings { like_aws: true, ..*world.state.settings() };
    world.apply(drydock_state::Command::PutSettings(settings));
}

#[track_caller]
fn assert_refusal(result: Result<serde_json::Value, String>, excerpt: &str) {
    let refusal = result.unwrap_err();
    assert!(refusal.contains(excerpt), "{excerpt} isn't in {refusal}");
}
