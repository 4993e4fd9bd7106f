//! Task definitions as they were registered: in the log, in snapshots, and in what describes them; and what the first release did
//! with them, whose entries do that still.
#![allow(clippy::unwrap_used)]

use drydock_model::resources::Available;
use drydock_model::status::TaskDefinitionStatus;
use drydock_proto::ecs;
use drydock_state::query::Query;
use drydock_state::query::agent::assigned_task;
use drydock_state::{Command, Outcome, State};
use drydock_world::script::check_replay;
use drydock_world::{World, definition, scope};
use serde_json::{Value, json};

/// Schemas of entries that the first release reads.
const FIRST: u32 = 3;

/// Registers a task definition of one container with these members.
fn register(world: &mut World, container: &Value) -> Outcome {
    let mut whole = json!({"name": "app", "image": "busybox", "memory": 32});
    whole.as_object_mut().unwrap().extend(container.as_object().unwrap().clone());
    let request = json!({"family": "web", "containerDefinitions": [whole]});
    world.apply(Command::RegisterTaskDefinition(Box::new(serde_json::from_value(request).unwrap())))
}

/// What DescribeTaskDefinition shows of that container.
fn described(state: &State) -> Value {
    let scope = scope();
    let request = ecs::DescribeTaskDefinitionRequest { task_definition: Some("web".into()), ..Default::default() };
    let answer = Query::new(state, &scope).describe_task_definition(&request).unwrap();
    serde_json::to_value(answer).unwrap()["taskDefinition"]["containerDefinitions"][0].take()
}

// rule: 2.2/empty-members
#[test]
fn empty_members_outlive_log_and_snapshot() {
    let unused = json!({"dockerLabels": {}, "linuxParameters": {"capabilities": {"drop": ["ALL"]}, "devices": []}});
    let mut world = World::default();
    register(&mut world, &unused);
    check_replay(&world);
    let chunks: Vec<Vec<u8>> = world.state.export().collect();
    for state in [&world.state, &State::import(&chunks).unwrap()] {
        let shown = described(state);
        assert_eq!((&shown["dockerLabels"], shown.get("links")), (&json!({}), None));
        let linux = json!({"capabilities": {"add": [], "drop": ["ALL"]}, "devices": []});
        assert_eq!(shown["linuxParameters"], linux);
    }
    // The first release keeps no notes of them: its members and ours must have the same state.
    let (mut noted, mut bare) = (World::default().at_schema(FIRST), World::default().at_schema(FIRST));
    register(&mut noted, &unused);
    register(&mut bare, &json!({"linuxParameters": {"capabilities": {"drop": ["ALL"]}}}));
    assert_eq!(noted.state.digest(), bare.state.digest());
}

#[test]
fn entries_of_the_first_release_do_what_they_did() {
    let cap = json!({"linuxParameters": {"capabilities": {"add": ["CAP_CHOWN"]}}});
    for (container, then, now) in
        [(cap, true, false), (json!({"healthCheck": {"command": ["/healthcheck"]}}), false, true)]
    {
        for (schema, taken) in [(FIRST, then), (FIRST + 1, now)] {
            let outcome = register(&mut World::default().at_schema(schema), &container);
            assert_eq!(outcome.refused().is_none(), taken, "{schema} {container}");
        }
    }
    // A deleted revision that nothing uses went at once.
    for (schema, shown_ms) in [(FIRST, 0), (FIRST + 1, 5 * 60 * 1_000)] {
        let mut world = World::default().at_schema(schema);
        register(&mut world, &json!({}));
        let task_definition = Some("web:1".to_owned());
        world.apply(Command::DeregisterTaskDefinition(ecs::DeregisterTaskDefinitionRequest { task_definition }));
        let task_definitions = vec!["web:1".to_owned()];
        let outcome =
            world.apply(Command::DeleteTaskDefinitions(ecs::DeleteTaskDefinitionsRequest { task_definitions }));
        let Outcome::Definitions(rows, _) = outcome else { panic!("{outcome:?}") };
        assert_eq!(rows[0].status, TaskDefinitionStatus::DeleteInProgress);
        assert_eq!(rows[0].reap_at, Some(world.now + shown_ms));
    }
}

/// The account's defaultLogDriverMode reaches the agent with each task.
// rule: 2.6/account-settings
#[test]
fn agents_are_told_whether_containers_wait_for_their_log_drivers() {
    let mut world = World::default();
    world.cluster("default");
    world.join("a", Available { cpu: 1_024, memory_mib: 2_048, ..Available::default() }, "a");
    world.apply(Command::RegisterTaskDefinition(Box::new(definition("web", 1, 32))));
    let id = world.instance("a").id;
    world.run(ecs::RunTaskRequest { task_definition: Some("web".into()), ..Default::default() }, &[id]);
    let told = |world: &World| {
        let row = world.state.task(world.task("t1")).unwrap();
        assigned_task(&world.state, row).unwrap().blocks_on_logs
    };
    assert!(!told(&world));
    let mut request = ecs::PutAccountSettingDefaultRequest { value: Some("blocking".into()), ..Default::default() };
    request.set_name(ecs::SettingName::DefaultLogDriverMode);
    world.apply(Command::PutAccountSettingDefault(request));
    assert!(told(&world));
}
