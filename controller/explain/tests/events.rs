//! Events as people are told them.

use drydock_explain::event::{INSTANCE_CHANGE, Teller};
use drydock_proto::control::event::Detail;
use drydock_proto::control::{ContainerInstanceStateChange, Event};
use expect_test::expect;
use serde_json::{Value, json};

const TASK: &str = "arn:aws:ecs:us-east-1:000000000000:task/default/0123456789abcdef0123456789abcdef";

fn task(status: &str, desired: &str, containers: Value) -> Value {
    let reason = if status == "STOPPED" { json!("Essential container in task exited") } else { Value::Null };
    json!({"taskArn": TASK, "lastStatus": status,
        "desiredStatus": desired, "group": "service:web", "containers": containers, "stoppedReason": reason})
}

fn event(of: &Value) -> Event {
    let detail = Some(Detail::Task(serde_json::from_value(of.clone()).unwrap()));
    Event {
        detail_type: "ECS Task State Change".to_owned(),
        resources: vec![TASK.to_owned()],
        detail,
        ..Event::default()
    }
}

#[test]
fn each_change_is_one_line() {
    let containers = |app: &str, sidecar: &str| json!([{"name": "app", "lastStatus": app}, {"name": "sidecar", "lastStatus": sidecar}]);
    let ended = json!([{"name": "app", "lastStatus": "STOPPED", "exitCode": 127}, {"name": "sidecar", "lastStatus": "STOPPED", "exitCode": 143}]);
    // Its shape alone doesn't say what a detail is.
    let instance = ContainerInstanceStateChange {
        container_instance_arn: "a/b".to_owned(),
        status: "ACTIVE".to_owned(),
        agent_connected: true,
        ..ContainerInstanceStateChange::default()
    };
    let instance = Event {
        detail_type: "ECS Container Instance State Change".to_owned(),
        resources: vec!["a/b".to_owned()],
        detail: Some(Detail::ContainerInstance(instance)),
        ..Event::default()
    };
    let mut teller = Teller::default();
    let events = [
        event(&task("PENDING", "RUNNING", containers("PENDING", "PENDING"))),
        instance.clone(),
        event(&task("PENDING", "RUNNING", containers("PENDING", "PENDING"))),
        event(&task("ACTIVATING", "RUNNING", containers("RUNNING", "PENDING"))),
        event(&task("ACTIVATING", "RUNNING", containers("RUNNING", "PENDING"))),
        instance,
        event(&task("RUNNING", "RUNNING", containers("RUNNING", "RUNNING"))),
        event(&task("RUNNING", "STOPPED", containers("RUNNING", "RUNNING"))),
        event(&task("STOPPED", "STOPPED", ended)),
    ];
    let told: Vec<_> = events.iter().filter_map(|event| teller.tell(event)).collect();
    expect![[r#"
        task 0123456789ab  PENDING  web
        instance b  ACTIVE, agent connected
        task 0123456789ab  ACTIVATING  app RUNNING, sidecar PENDING  web
        task 0123456789ab  RUNNING  web
        task 0123456789ab  RUNNING, told to stop  web
        task 0123456789ab  STOPPED  app exited with code 127 (command not found)  web"#]]
    .assert_eq(&told.iter().map(|told| told.line(usize::MAX)).collect::<Vec<_>>().join("\n"));
    // On a narrow terminal the code is there, and something of the name.
    assert_eq!(
        told.last().map(|told| told.line(50)).as_deref(),
        Some("task 0123456789ab  STOPPED  app exited with …  web")
    );
}

#[test]
fn what_is_known_of_an_instance_is_no_news() {
    let (arn, status) = ("a/b".to_owned(), "ACTIVE".to_owned());
    let event = |agent_connected| {
        let (container_instance_arn, status) = (arn.clone(), status.clone());
        let change =
            ContainerInstanceStateChange { container_instance_arn, status, agent_connected, ..Default::default() };
        let (detail_type, detail) = (INSTANCE_CHANGE.to_owned(), Some(Detail::ContainerInstance(change)));
        Event { detail_type, resources: vec![arn.clone()], detail, ..Event::default() }
    };
    let mut teller = Teller::default();
    let known = json!({"containerInstanceArn": arn, "status": status, "agentConnected": true});
    teller.knows(&serde_json::from_value(known).unwrap());
    assert_eq!([true, false].map(|is_connected| teller.tell(&event(is_connected)).is_some()), [false, true]);
}
