//! An agent's right to a function's code, in a recorded state that has an execution environment.

use drydock_access::agents::{READ_BLOB, allows};
use drydock_kit::authorization::Permission;
use drydock_model::lambda::Launch;

use super::history::moments;

#[test]
fn the_agent_of_a_function_may_read_only_that_function_s_zip() {
    let mut tasks =
        moments("applications").values().flat_map(|moment| moment.state.all_tasks().map(|task| (&moment.state, task)));
    let environment = tasks.find_map(|(state, task)| {
        let container = &state.definition(&task.definition)?.document.container_definitions[0];
        Some((state, task.instance_key()?, Launch::of(container)?.code?))
    });
    let (state, instance, zip) = environment.unwrap();
    assert!(allows(state, instance, &Permission::on(READ_BLOB, &zip.digest)));
    assert!(!allows(state, instance, &Permission::on(READ_BLOB, "sha256:other")));
}
