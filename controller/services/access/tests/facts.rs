//! The facts of a project live as long as the project.

use drydock_access::facts::{self, ProjectFactsRow};
use drydock_access::{local_projects, sensitive};
use drydock_kit::MockKeyring;
use drydock_proto::control::{DeleteLocalProjectRequest, ProjectFacts};
use drydock_world::World;

use crate::outside::{put_project, write};

fn assuming(sentence: String) -> ProjectFacts {
    ProjectFacts { assumptions: vec![sentence], ..ProjectFacts::default() }
}

#[test]
fn facts_need_their_project_and_outlive_its_changes() {
    let world = &mut World::with(&[&drydock_access::SERVICE]);
    let known = assuming("The region is eu-west-1.".into());
    let row = ProjectFactsRow { project: "shop".into(), facts: Some(known), sealed_values: Vec::new() };
    assert!(!write(world, facts::PUT, &row));
    put_project(world, "shop");
    assert!(write(world, facts::PUT, &row));
    put_project(world, "shop");
    assert_eq!(facts::of(&world.reimported(), "shop"), row);
    assert!(write(world, local_projects::DELETE, &DeleteLocalProjectRequest { name: "shop".into() }));
    assert_eq!(facts::list(&world.state), []);
}

#[test]
fn sensitive_values_are_sealed_and_earlier_ones_stay() {
    let world = &mut World::with(&[&drydock_access::SERVICE]);
    put_project(world, "shop");
    let mut store = |values: &[&str]| {
        let mut row = facts::of(&world.state, "shop");
        let values = values.iter().map(|value| (*value).to_owned()).collect();
        row.sealed_values = sensitive::seal(&MockKeyring(0), &row, values).unwrap();
        assert!(write(world, facts::write_for(&row), &row));
        row
    };
    assert_eq!(facts::write_for(&store(&[])), facts::PUT);
    let first = store(&["first"]);
    assert_eq!(facts::write_for(&first), facts::PUT_WITH_SECRETS);
    assert!(!String::from_utf8_lossy(&first.sealed_values).contains("first"));
    assert_eq!(store(&[]), first);
    store(&[&"a".repeat(30_000), "second"]);
    assert_eq!(sensitive::list(&world.reimported(), &MockKeyring(0)), ["first", "second"]);
}

#[test]
fn facts_that_fit_no_entry_of_the_log_are_refused() {
    assert!(facts::validate(&assuming("a".repeat(400 * 1_024))).is_ok());
    let refusal = facts::validate(&assuming("a".repeat(500 * 1_024))).unwrap_err();
    assert!(refusal.message.contains("at most 480 KiB, but this one has 501 KiB"), "{refusal:?}");
}
