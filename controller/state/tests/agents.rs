//! What others may say of a task on Fargate by the operations that agents call, and clusters that are deleted twice; and that logs
//! of earlier builds have the effect that they had.
#![allow(clippy::unwrap_used, reason = "tests")]

use drydock_model::status::TaskStatus;
use drydock_proto::ecs;
use drydock_state::command::{SCHEMA, TaskReport};
use drydock_state::row::AttachmentRow;
use drydock_state::{Command, Outcome, TaskKey};
use drydock_world::World;
use drydock_world::script::check_replay;

use crate::hosts::{host, register};

/// A world with one task on Fargate.
fn world(schema: u32) -> (World, TaskKey) {
    let mut world = World::default().at_schema(schema);
    world.cluster("default");
    let host = host(&mut world, "default", "x");
    register(
        &mut world,
        r#"{"family": "web", "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"], "cpu": "256", "memory": "512",
            "containerDefinitions": [{"name": "app", "image": "i"}]}"#,
    );
    let request = serde_json::from_str(
        r#"{"taskDefinition": "web", "launchType": "FARGATE",
            "networkConfiguration": {"awsvpcConfiguration": {"subnets": ["subnet-1"]}}}"#,
    );
    assert_eq!(world.run(request.unwrap(), &[host.id]).refused(), None);
    let task = world.task("t1");
    (world, task)
}

fn interface(world: &World, task: TaskKey) -> AttachmentRow {
    world.state.task(task).unwrap().attachments[0].clone()
}

/// Its own agent tells how far its interface is.
fn told(world: &mut World, task: TaskKey, status: &str) {
    let attachments = vec![AttachmentRow { status: status.into(), ..interface(world, task) }];
    let report = TaskReport { attachments, ..world.report(task, TaskStatus::Provisioning) };
    world.apply(Command::ReportStatuses(vec![report]));
}

fn submit(world: &mut World, arn: &str, status: &str) -> String {
    let change = ecs::AttachmentStateChange { attachment_arn: Some(arn.into()), status: Some(status.into()) };
    let request = ecs::SubmitAttachmentStateChangesRequest { cluster: None, attachments: vec![change] };
    let outcome = world.apply(Command::SubmitAttachmentStateChanges(request));
    outcome.refused().map(ToString::to_string).unwrap_or_default()
}

#[test]
fn a_network_interface_on_fargate_gets_attached_and_stays_so() {
    let (mut world, task) = world(SCHEMA);
    let id = interface(&world, task).id;
    told(&mut world, task, "ATTACHING");
    assert_eq!(submit(&mut world, &format!("arn:aws:ecs:eu-west-1:123456789012:attachment/{id}"), "ATTACHED"), "");
    assert_eq!(&*interface(&world, task).status, "ATTACHED");
    let digest = world.state.digest();
    assert_eq!(submit(&mut world, &id, "ATTACHED"), "");
    assert_eq!((world.state.digest(), world.events.len()), (digest, 0), "once more changes nothing");
    told(&mut world, task, "ATTACHING");
    assert_eq!(&*interface(&world, task).status, "ATTACHED", "its agent is late");
    told(&mut world, task, "DETACHING");
    assert_eq!(&*interface(&world, task).status, "DETACHING");
    let missing = format!("InvalidParameterException: Attachment with id {id} does not exist");
    assert_eq!(submit(&mut world, &id, "DELETED"), missing, "that is its agent's to say");
    check_replay(&world);

    let (mut old, _) = self::world(3);
    assert!(submit(&mut old, &id, "ATTACHED").starts_with("InvalidParameterException: "));
}

#[test]
fn nobody_else_speaks_for_a_task_on_fargate() {
    let expected = "AccessDeniedException: Fargate task state changes from the agent must have the instance verified";
    for (schema, status) in [(7, "RUNNING"), (7, "STOPPED"), (SCHEMA, "RUNNING"), (SCHEMA, "STOPPED")] {
        let (mut world, task) = world(schema);
        let request = serde_json::json!({ "task": task.to_string(), "status": status, "containerName": "app" });
        let of_task = Command::SubmitTaskStateChange(serde_json::from_value(request.clone()).unwrap());
        let of_container = Command::SubmitContainerStateChange(serde_json::from_value(request).unwrap());
        assert_eq!(world.apply(of_task).refused().unwrap().to_string(), expected);
        let refusal = world.apply(of_container).refused().map(ToString::to_string);
        assert_eq!(
            refusal.as_deref(),
            (schema < SCHEMA).then_some(expected),
            "a container's report is taken since schema 8"
        );
    }
}

#[test]
fn a_deleted_cluster_may_be_deleted_again() {
    for (schema, expected) in [(3, "ClusterNotFoundException: The referenced cluster was inactive."), (SCHEMA, "")] {
        let mut world = World::default().at_schema(schema);
        world.cluster("old");
        let delete = || Command::DeleteCluster(ecs::DeleteClusterRequest { cluster: Some("old".into()) });
        let first = world.apply(delete());
        let digest = world.state.digest();
        let second = world.apply(delete());
        assert_eq!(second.refused().map(ToString::to_string).unwrap_or_default(), expected);
        assert_eq!(world.state.digest(), digest);
        assert!(expected.is_empty() == (first == second) && matches!(first, Outcome::Cluster(_)));
    }
}
