//! Attributes of container instances, and the classes that they make (rule 2.4).
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use drydock_model::capacity::Serves;
use drydock_model::resources::Available;
use drydock_proto::ecs;
use drydock_state::command::RegisterInstance;
use drydock_state::fleet::SHARED_VALUES_MAX;
use drydock_state::is_as_told;
use drydock_state::{Command, Outcome};
use drydock_world::World;
use drydock_world::script::{check_replay, step};

fn world(instances: usize) -> World {
    let mut world = World::default();
    world.cluster("default");
    for at in 0..instances {
        join(&mut world, &format!("i{at}"));
    }
    world
}

fn join(world: &mut World, label: &str) {
    world.join(label, Available { cpu: 1_024, memory_mib: 2_048, ..Available::default() }, "a");
}

fn attributes(target: &str, names: &[(&str, &str)]) -> Vec<ecs::Attribute> {
    let one = |(name, value): &(&str, &str)| ecs::Attribute {
        name: Some((*name).to_owned()),
        value: (!value.is_empty()).then(|| (*value).to_owned()),
        target_type: Some(ecs::TargetType::ContainerInstance.into()),
        target_id: Some(target.to_owned()),
    };
    names.iter().map(one).collect()
}

fn put(world: &mut World, label: &str, names: &[(&str, &str)]) -> String {
    let target = world.instances.get(label).map_or(label.to_owned(), ToString::to_string);
    let attributes = attributes(&target, names);
    answer(world.apply(Command::PutAttributes(ecs::PutAttributesRequest { cluster: None, attributes })))
}

fn delete(world: &mut World, label: &str, name: &str) -> String {
    let target = world.instance(label).to_string();
    let attributes = attributes(&target, &[(name, "")]);
    answer(world.apply(Command::DeleteAttributes(ecs::DeleteAttributesRequest { cluster: None, attributes })))
}

fn answer(outcome: Outcome) -> String {
    match outcome {
        Outcome::Attributes(list) => {
            let arn = |one: &ecs::Attribute| one.target_id.clone().unwrap().contains(":container-instance/default/");
            assert!(list.iter().all(arn));
            list.iter().map(|one| one.name.clone().unwrap()).collect::<Vec<_>>().join(",")
        }
        Outcome::Refused(error) => error.to_string(),
        other => panic!("{other:?}"),
    }
}

/// The attributes of an instance, as ListAttributes gives them page by page.
fn listed(world: &World, page: i32, name: Option<&str>, value: Option<&str>) -> Vec<String> {
    let scope = drydock_world::scope();
    let query = drydock_state::query::Query::new(&world.state, &scope);
    let (mut found, mut next_token) = (Vec::new(), None);
    loop {
        let mut request = ecs::ListAttributesRequest {
            attribute_name: name.map(str::to_owned),
            attribute_value: value.map(str::to_owned),
            max_results: Some(page),
            next_token,
            ..Default::default()
        };
        request.set_target_type(ecs::TargetType::ContainerInstance);
        let answer = query.list_attributes(&request).unwrap();
        assert!(answer.attributes.len() <= usize::try_from(page).unwrap());
        found.extend(
            answer
                .attributes
                .into_iter()
                .map(|one| format!("{}={}", one.name.unwrap_or_default(), one.value.unwrap_or_default())),
        );
        next_token = answer.next_token;
        if next_token.is_none() {
            return found;
        }
    }
}

// rule: 2.7/custom-attributes
#[test]
fn attributes_are_put_listed_and_deleted() {
    let mut world = world(1);
    assert_eq!(put(&mut world, "i0", &[("stack", "blue"), ("gpu", "")]), "stack,gpu");
    assert_eq!(listed(&world, 1, None, None), ["ecs.availability-zone=a", "gpu=", "stack=blue"]);
    assert_eq!(put(&mut world, "i0", &[("stack", "green")]), "stack");
    assert_eq!(listed(&world, 100, Some("stack"), None), ["stack=green"]);
    assert_eq!(listed(&world, 100, Some("stack"), Some("blue")), [""; 0]);
    // The agent registers again: what was put stays.
    join(&mut world, "i0");
    assert_eq!(listed(&world, 2, None, None), ["ecs.availability-zone=a", "gpu=", "stack=green"]);
    assert_eq!(delete(&mut world, "i0", "stack"), "stack");
    assert_eq!(delete(&mut world, "i0", "never-there"), "never-there");
    assert_eq!(listed(&world, 100, None, None), ["ecs.availability-zone=a", "gpu="]);
    let more: Vec<String> = (0..10).map(|at| format!("n{at}")).collect();
    let more: Vec<(&str, &str)> = more.iter().map(|name| (name.as_str(), "x")).collect();
    let too_many = "AttributeLimitExceededException: Attribute per target limit exceeded.";
    assert_eq!(put(&mut world, "i0", &more), too_many);
    assert_eq!(put(&mut world, "i0", &more[1..]).matches(',').count(), 8);
    let missing = "TargetNotFoundException: Container instance nowhere not found.";
    assert_eq!(put(&mut world, "nowhere", &[("stack", "blue")]), missing);
    check_replay(&world);
}

/// Whatever an agent says anew of its instance is taken over, and nothing is written where it says the same.
#[test]
fn a_registration_is_news_where_anything_differs() {
    let mut world = world(0);
    let told = ecs::Attribute { name: Some("stack".into()), value: Some("prod".into()), ..Default::default() };
    let first = RegisterInstance {
        cluster: "default".into(),
        token: "i0".into(),
        capacity: Available { cpu: 1_024, memory_mib: 2_048, ..Available::default() },
        attributes: vec![told],
        ec2_instance_id: "i-1".into(),
        agent_version: "0.1.0".into(),
        docker_version: "29".into(),
        runtime: "docker".into(),
        tags: Vec::new(),
        serves: Serves::Ec2,
        capacity_provider: String::new(),
    };
    let Outcome::Instance(row) = world.apply(Command::RegisterInstance(Box::new(first.clone()))) else { panic!() };
    world.instances.insert("i0".to_owned(), row.key);
    put(&mut world, "i0", &[("gpu", "")]);
    let row = world.state.instance(row.key).unwrap();
    assert!(is_as_told(row, &first), "what was put is nobody's news");
    for news in [
        RegisterInstance { capacity: Available { cpu: 2_048, ..first.capacity.clone() }, ..first.clone() },
        RegisterInstance { attributes: Vec::new(), ..first.clone() },
        RegisterInstance { ec2_instance_id: "i-2".into(), ..first.clone() },
        RegisterInstance { agent_version: "0.2.0".into(), ..first.clone() },
        RegisterInstance { docker_version: "30".into(), ..first.clone() },
        RegisterInstance { runtime: "simulated".into(), ..first.clone() },
        RegisterInstance { serves: Serves::Both, ..first.clone() },
        RegisterInstance { capacity_provider: "blue".into(), ..first },
    ] {
        assert!(!is_as_told(row, &news), "{news:?}");
    }
}

/// The classes of an index that was kept step by step are those of one that is made anew, on both sides of the bound.
#[test]
fn what_tells_hosts_apart_is_no_class() {
    let many = usize::try_from(SHARED_VALUES_MAX).unwrap() + 1;
    let mut world = world(many);
    for line in ["register web cpu=200", "run web on=i0", "run web on=i1", "run web on=i2"] {
        step(&mut world, line);
    }
    let classes = |world: &World| {
        let cluster = world.instance("i0").cluster;
        world.state.fleet(cluster).unwrap().classes().count()
    };
    assert_eq!(classes(&world), 1);
    for at in 0..many {
        let before = classes(&world);
        put(&mut world, &format!("i{at}"), &[("host", &format!("h{at}"))]);
        let expected = if at + 1 < many { (at + 2).min(many) } else { 1 };
        assert_eq!(classes(&world), expected, "{at} after {before}");
    }
    check_replay(&world);
    delete(&mut world, "i0", "host");
    assert_eq!(classes(&world), many);
    check_replay(&world);
}
