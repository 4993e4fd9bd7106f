//! Quotas of an account (rule 2.7).
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

use drydock_model::capacity::Serves;
use drydock_model::resources::Available;
use drydock_proto::ecs;
use drydock_state::command::RegisterInstance;
use drydock_state::quotas::{CLUSTERS_MAX, INSTANCES_A_CLUSTER_MAX};
use drydock_state::{Command, Envelope, Outcome, Settings};
use drydock_world::{World, definition};

fn refused(outcome: &Outcome) -> String {
    outcome.refused().map(ToString::to_string).unwrap_or_default()
}

fn create(name: &str) -> Command {
    let cluster_name = Some(name.to_owned());
    Command::CreateCluster(Box::new(ecs::CreateClusterRequest { cluster_name, ..Default::default() }))
}

// rule: 2.7/clusters
#[test]
fn an_account_has_so_many_active_clusters() {
    assert_eq!((Settings::default().clusters, CLUSTERS_MAX), (10_000, 10_000));
    let mut world = World::default();
    world.apply(Command::PutSettings(Settings { clusters: 2, ..Settings::default() }));
    world.cluster("a");
    world.cluster("b");
    let text = "ClientException: You've reached the limit on the number of clusters you can create: 2.";
    assert_eq!(refused(&world.apply(create("c"))), text);
    world.cluster("b");
    let gone = Command::DeleteCluster(ecs::DeleteClusterRequest { cluster: Some("a".into()) });
    assert_eq!(refused(&world.apply(gone)), "");
    world.cluster("c");
}

#[test]
fn a_cluster_is_created_again_with_the_same_arguments_only() {
    let mut world = World::default();
    let asked = |given: &str| {
        let request = format!(r#"{{"clusterName":"a"{given}}}"#);
        Command::CreateCluster(Box::new(serde_json::from_str(&request).unwrap()))
    };
    let first = r#","tags":[{"key":"team","value":"a"}],"settings":[{"name":"containerInsights","value":"enabled"}]"#;
    for same in [first, first, ""] {
        assert_eq!(refused(&world.apply(asked(same))), "");
    }
    for other in [r#","tags":[{"key":"team","value":"b"}]"#, r#","capacityProviders":["FARGATE"]"#] {
        let found = refused(&world.apply(asked(other)));
        assert!(found.starts_with("InvalidParameterException: Arguments on this idempotent request are"), "{found}");
    }
}

fn join(world: &mut World, token: &str, serves: Serves) -> String {
    refused(&world.apply(Command::RegisterInstance(Box::new(RegisterInstance {
        cluster: "default".into(),
        token: token.into(),
        capacity: Available { cpu: 1_024, memory_mib: 1_024, ..Available::default() },
        attributes: Vec::new(),
        ec2_instance_id: String::new(),
        agent_version: String::new(),
        docker_version: String::new(),
        runtime: "simulated".into(),
        tags: Vec::new(),
        serves,
        capacity_provider: String::new(),
    }))))
}

// rule: 2.7/instances-a-cluster
#[test]
fn a_cluster_has_so_many_container_instances() {
    assert_eq!((Settings::default().instances_a_cluster, INSTANCES_A_CLUSTER_MAX), (5_000, 5_000));
    let mut world = World::default();
    world.cluster("default");
    world.apply(Command::PutSettings(Settings { instances_a_cluster: 1, ..Settings::default() }));
    assert_eq!(join(&mut world, "a", Serves::Both), "");
    let text = "ClientException: You've reached the limit on the number of container instances in a cluster: 1.";
    assert_eq!(join(&mut world, "b", Serves::Ec2), text);
    assert_eq!(join(&mut world, "a", Serves::Both), "", "it is there already");
    assert_eq!(join(&mut world, "f", Serves::Fargate), "", "it is no container instance");
}

// rule: 2.7/services-a-cluster
#[test]
fn a_cluster_has_five_thousand_services() {
    let mut world = World::default();
    world.cluster("default");
    world.apply(Command::RegisterTaskDefinition(Box::new(definition("web", 1, 6))));
    let mut index = world.state.applied_index();
    let mut serve = |at: u32| {
        index += 1;
        let envelope = world.envelope(Command::CreateService(Box::new(ecs::CreateServiceRequest {
            service_name: Some(format!("s{at}")),
            task_definition: Some("web".into()),
            desired_count: Some(0),
            ..Default::default()
        })));
        let envelope = Envelope { seed: at.into(), ..envelope };
        refused(&world.state.apply(index, world.term, &envelope).unwrap().outcome)
    };
    assert!((0..5_000).all(|at| serve(at).is_empty()));
    assert_eq!(serve(5_000), "ClientException: You've reached the limit on the number of services in a cluster: 5000.");
}
