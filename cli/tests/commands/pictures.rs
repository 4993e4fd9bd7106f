//! What a terminal of 80 columns shows of a cluster with names of 40 characters and 40 tasks: pictures as text, which anybody can
//! look at. No line may be longer than the terminal, nor shortened in its first half.

use std::time::Duration;

use drydock_client::output::{Room, words};
use drydock_commands::ps::rows::Row;
use drydock_commands::service::description::{self, Beside, description};
use drydock_commands::shared::{lines, wait};
use drydock_commands::status::clusters::ClusterOverview;
use drydock_commands::status::overview;
use drydock_commands::task;
use drydock_explain::event::Teller;
use drydock_explain::failure::failure_line;
use drydock_explain::fit::wrapped;
use drydock_explain::service::wait_lines;
use drydock_proto::control::event::Detail;
use drydock_proto::control::{DeploymentStateChange, Event, ExplainServiceResponse, ServiceAction, StatusResponse};
use drydock_proto::ecs::{Cluster, ContainerInstance, Service, Task, TaskStopCode};
use expect_test::{Expect, expect};
use serde_json::{Value, json};

const COLUMNS: usize = 80;
const NAME: &str = "bookshop-production-frontend-eu-central-1";
const OTHER: &str = "bookshop-production-payments-eu-central-1";

/// Its age is in days: it doesn't change while the test runs.
fn then() -> i64 {
    words::now() - 8 * 86_400 - 43_200
}

fn arn(kind: &str, name: &str) -> String {
    format!("arn:aws:ecs:us-east-1:000000000000:{kind}/{name}")
}

fn is(picture: &str, expected: &Expect) {
    expected.assert_eq(picture);
    let long: Vec<&str> = picture.lines().filter(|line| line.chars().count() > COLUMNS).collect();
    assert!(long.is_empty(), "longer than the terminal: {long:#?}");
    let is_cut = |line: &&str| line.chars().take(COLUMNS / 2).any(|letter| letter == '…');
    let cut: Vec<&str> = picture.lines().filter(is_cut).collect();
    assert!(cut.is_empty(), "shortened where it matters: {cut:#?}");
}

/// The same of things that have a line each.
fn are(lines: &[String], expected: &Expect) {
    is(&lines.iter().map(|line| format!("{line}\n")).collect::<String>(), expected);
}

fn a_service(name: &str) -> Service {
    let deployment = |id: &str, status: &str, revision: u32, state: &str, running: u32, failed: u32| {
        json!({"id": format!("ecs-svc/{id}"), "status": status, "rolloutState": state, "desiredCount": 40,
            "runningCount": running, "pendingCount": 3, "failedTasks": failed,
            "taskDefinition": arn("task-definition", &format!("{name}:{revision}"))})
    };
    let ids = (1..=20).map(|id| format!("(task {id:032x})")).collect::<Vec<_>>().join(" ");
    let event = |message: String| json!({"id": message, "createdAt": 60, "message": message});
    serde_json::from_value(json!({
        "serviceName": name, "serviceArn": arn("service", &format!("default/{name}")), "status": "ACTIVE",
        "desiredCount": 40, "runningCount": 37, "pendingCount": 3, "createdAt": then(),
        "taskDefinition": arn("task-definition", &format!("{name}:12")),
        "deployments": [
            deployment("9223372036854775807", "PRIMARY", 12, "IN_PROGRESS", 0, 6),
            deployment("1234567890123456789", "ACTIVE", 11, "COMPLETED", 37, 0),
        ],
        "events": [
            event(format!("(service {name}) has started 20 tasks: {ids} and 20 more.")),
            event(format!("(service {name}) has reached a steady state.")),
        ],
    }))
    .unwrap()
}

fn tasks() -> Vec<Task> {
    let one = |id: u32| {
        let stopped = id.is_multiple_of(13);
        json!({"taskArn": arn("task", &format!("default/{:032x}", u128::from(id) << 100)), "createdAt": then(),
            "lastStatus": if stopped { "DEPROVISIONING" } else { "RUNNING" }, "healthStatus": "UNKNOWN",
            "desiredStatus": if stopped { "STOPPED" } else { "RUNNING" }, "group": format!("service:{NAME}"),
            "taskDefinitionArn": arn("task-definition", &format!("{NAME}:12")),
            "containerInstanceArn": arn("container-instance", &format!("default/{:032x}", u128::from(id % 3 + 10) << 100)),
            "stoppedReason": if stopped { json!("Essential container in task exited") } else { Value::Null },
            "containers": [{"name": "app", "networkBindings": [{"bindIP": "0.0.0.0", "hostPort": 32_768 + id}]}]})
    };
    (1..=40).map(|id| serde_json::from_value(one(id)).unwrap()).collect()
}

fn explained() -> ExplainServiceResponse {
    let failed = json!({"taskArn": arn("task", "default/0123456789abcdef0123456789abcdef"),
        "taskDefinitionArn": arn("task-definition", &format!("{NAME}:12")),
        "stoppedReason": "Task failed container health checks",
        "containers": [{"name": "app", "healthStatus": "UNHEALTHY",
            "reason": "health check exited with 1: wget: server returned error: HTTP/1.1 404 Not Found"}]});
    let dependency = json!({"tasks": 3, "container": "sidecar", "dependsOn": "app", "condition": "HEALTHY",
        "healthStatus": "UNHEALTHY", "since": 940.0, "reason": "health check exited with 1",
        "taskArn": arn("task", "default/fedcba9876543210fedcba9876543210")});
    let waits =
        json!([{"kind": "STARTING", "tasks": 3, "until": 11_800.0}, {"kind": "HEALTHY", "tasks": 3, "until": 1_030.0}]);
    serde_json::from_value(json!({"now": 1_000.0, "service": {"serviceName": NAME}, "waits": waits,
        "deployment": {"taskDefinition": format!("{NAME}:12")}, "dependencies": [dependency],
        "lastFailure": {"task": failed, "container": "app", "at": 988.0}}))
    .unwrap()
}

#[test]
fn status_begins_with_what_runs() {
    let instance = |zone: &str, id: u32| -> ContainerInstance {
        let resource = |name: &str, left: u32| json!({"name": name, "type": "INTEGER", "integerValue": left});
        serde_json::from_value(json!({"containerInstanceArn": arn("container-instance", &format!("default/{id:032x}")),
            "status": "ACTIVE", "agentConnected": true, "runningTasksCount": 13, "pendingTasksCount": 0, "registeredAt": then(),
            "attributes": [{"name": "ecs.availability-zone", "value": zone}, {"name": "drydock.name", "value": NAME}],
            "remainingResources": [resource("CPU", 1_216), resource("MEMORY", 6_371)],
            "registeredResources": [resource("CPU", 2_048), resource("MEMORY", 8_035)]}))
        .unwrap()
    };
    let found = ClusterOverview {
        cluster: Cluster { cluster_name: Some("default".into()), status: Some("ACTIVE".into()), ..Cluster::default() },
        container_instances: vec![instance("us-east-1a", 1), instance("us-east-1b", 2), instance("us-east-1c", 3)],
        tasks_by_status: [("RUNNING".to_owned(), 37), ("STOPPED".to_owned(), 3)].into(),
    };
    let controller =
        |id: u64| json!({"id": id, "name": format!("{OTHER}-{id}"), "role": "FOLLOWER", "reachable": true});
    let status: StatusResponse =
        serde_json::from_value(json!({"leaderId": 2, "version": "0.1.0", "connectedAgents": 3,
        "controllers": [controller(1), controller(2), controller(3)]}))
        .unwrap();
    let services = [a_service(NAME), a_service(OTHER)];
    let room = Room::Columns(COLUMNS);
    let row = |service| Row::of_service(&service, &Default::default(), vec!["http://127.31.0.1".to_owned()]);
    let picture = overview::of_services(&services.map(row), 2, room, false)
        + &overview::of_cluster(&found, None, room, false)
        + &overview::of_controllers(&status, room, false);
    is(
        &picture,
        &expect![[r#"
            SERVICE                                    STATE    TASKS  URL
            bookshop-production-frontend-eu-central-1  failing  37/40  http://127.31.0.1
            bookshop-production-payments-eu-central-1  failing  37/40  http://127.31.0.1

            cluster default: tasks: 37 RUNNING, 3 STOPPED
                INSTANCE  AGENT      ZONE        RUNNING  CPU FREE   MEMORY FREE  MACHINE
            000000000000  connected  us-east-1a       13  1216/2048  6371/8035    book…ral-1
            000000000000  connected  us-east-1b       13  1216/2048  6371/8035    book…ral-1
            000000000000  connected  us-east-1c       13  1216/2048  6371/8035    book…ral-1

            controllers: 3 of 3 healthy, 3 agents connected; version 0.1.0; books…-1-2 leads
        "#]],
    );
}

#[test]
fn lists_of_services_and_tasks() {
    let room = Room::Columns(COLUMNS);
    is(
        &description::table(&[a_service(NAME), a_service(OTHER)]).fitted(room).render(false),
        &expect![[r#"
            SERVICE                                    DESIRED  RUNNING  ROLLOUT
            bookshop-production-frontend-eu-central-1       40       37  IN_PROGRESS
            bookshop-production-payments-eu-central-1       40       37  IN_PROGRESS
        "#]],
    );
    let picture = task::table(&tasks(), room).fitted(room).render(false);
    assert_eq!(picture.lines().count(), 41, "a line a task");
    let beginning: String = picture.lines().take(14).map(|line| format!("{line}\n")).collect();
    is(
        &beginning,
        &expect![[r#"
            TASK          STATUS          REASON                    TASK DEFINITION
            000000100000  RUNNING         -                         bookshop-pr…central-1:12
            000000200000  RUNNING         -                         bookshop-pr…central-1:12
            000000300000  RUNNING         -                         bookshop-pr…central-1:12
            000000400000  RUNNING         -                         bookshop-pr…central-1:12
            000000500000  RUNNING         -                         bookshop-pr…central-1:12
            000000600000  RUNNING         -                         bookshop-pr…central-1:12
            000000700000  RUNNING         -                         bookshop-pr…central-1:12
            000000800000  RUNNING         -                         bookshop-pr…central-1:12
            000000900000  RUNNING         -                         bookshop-pr…central-1:12
            000000a00000  RUNNING         -                         bookshop-pr…central-1:12
            000000b00000  RUNNING         -                         bookshop-pr…central-1:12
            000000c00000  RUNNING         -                         bookshop-pr…central-1:12
            000000d00000  DEPROVISIONING  Essential container in …  bookshop-pr…central-1:12
        "#]],
    );
}

#[test]
fn tasks_that_stopped_say_why() {
    let one = |id: u32, reason: &str, container: Value| -> Task {
        serde_json::from_value(json!({"taskArn": arn("task", &format!("default/{:032x}", u128::from(id) << 100)),
            "createdAt": then(), "lastStatus": "STOPPED", "desiredStatus": "STOPPED", "group": format!("service:{NAME}"),
            "taskDefinitionArn": arn("task-definition", &format!("{NAME}:12")), "stoppedReason": reason,
            "containers": [{"name": "sidecar", "exitCode": 143}, container]}))
        .unwrap()
    };
    let bound = json!([{"bindIP": "0.0.0.0", "hostPort": 32_768}]);
    let tasks = [
        one(1, "Essential container in task exited", json!({"name": "app", "exitCode": 127, "networkBindings": bound})),
        one(2, "Essential container in task exited", json!({"name": "app", "exitCode": 0})),
        one(
            3,
            "Task failed container health checks",
            json!({"name": "app", "exitCode": 137, "healthStatus": "UNHEALTHY"}),
        ),
        one(
            4,
            "Scaling activity initiated by (deployment ecs-svc/1234567890123456789)",
            json!({"name": "app", "exitCode": 137}),
        ),
        one(5, "CannotPullContainerError: no such host", json!({"name": "app"})),
    ];
    let room = Room::Columns(COLUMNS);
    is(
        &task::table(&tasks, room).fitted(room).render(false),
        &expect![[r#"
                    TASK  AGE  REASON                          TASK DEFINITION
            000000100000  8d   app exited with code 127 (com…  bookshop-produ…u-central-1:12
            000000200000  8d   app exited with code 0          bookshop-produ…u-central-1:12
            000000300000  8d   app was UNHEALTHY               bookshop-produ…u-central-1:12
            000000400000  8d   Scaling activity                bookshop-produ…u-central-1:12
            000000500000  8d   CannotPullContainerError: no …  bookshop-produ…u-central-1:12
        "#]],
    );
    assert!(
        task::table(&tasks, Room::Wide)
            .render(false)
            .contains("exited (sidecar exited with code 143, app exited with code 0)")
    );
}

#[test]
fn a_service_with_all_that_is_known_of_it() {
    let beside = Beside {
        express: Vec::new(),
        explained: Some(explained()),
        addresses: tasks().iter().map(task::address).collect(),
        ..Beside::default()
    };
    is(
        &description(&a_service(NAME), &beside, Room::Columns(COLUMNS), false),
        &expect![[r#"

            reached at 127.0.0.1:32769, 127.0.0.1:32770, 127.0.0.1:32771 and 37 more
            STATUS   ROLLOUT      DESIRED  RUNNING  PENDING  FAILED  TASK DEFINITION
            PRIMARY  IN_PROGRESS       40        0        3       6  bookshop-pr…entral-1:12
            ACTIVE   COMPLETED         40       37        3       0  bookshop-pr…entral-1:11
            00:01:00  has reached a steady state.
            00:01:00  has started 20 tasks: (task 000000000000) and 39 more.
            Waiting for:
            - 3 tasks: sidecar waits for app to be HEALTHY.
              app has been UNHEALTHY for 60 s: health check exited with 1.
              A startTimeout of app would end that; the task times out in 3 h.
            - 3 tasks RUNNING, not long enough to count as healthy; the next in 30 s.
            The last task that failed was 0123456789ab, 12 s ago.
              Task definition: bookshop-production-frontend-eu-central-1:12
              Task failed container health checks.
              Container app was UNHEALTHY: health check exited with 1: wget: server returned
                error: HTTP/1.1 404 Not Found.
            Try:
              drydock task explain 0123456789ab
              drydock logs fedcba987654 --container app
              drydock service rollback bookshop-production-frontend-eu-central-1
        "#]],
    );
}

#[test]
fn a_deployment_that_is_waited_for() {
    // The last column of a terminal is left free.
    let room = Some(COLUMNS - 1);
    let mut block =
        wait::block(&a_service(NAME).deployments, "40 of 40 tasks to be RUNNING", Duration::from_secs(34), room);
    let explained = explained();
    block.extend(wait_lines(&explained));
    let failure = explained.last_failure.as_ref();
    block.extend(failure.and_then(|failure| failure_line(failure, explained.now.as_ref())));
    are(
        &block.iter().flat_map(|line| wrapped(line, COLUMNS - 1)).collect::<Vec<_>>(),
        &expect![[r#"
            PRIMARY IN_PROGRESS 40 desired, 0 running, 3 pending, 6 failed  booksho…al-1:12
            ACTIVE  COMPLETED   40 desired, 37 running, 3 pending, 0 failed  booksho…l-1:11
            34 s: waits for 40 of 40 tasks to be RUNNING
            - 3 tasks: sidecar waits for app to be HEALTHY.
              app has been UNHEALTHY for 60 s: health check exited with 1.
              A startTimeout of app would end that; the task times out in 3 h.
            - 3 tasks RUNNING, not long enough to count as healthy; the next in 30 s.
            - The last task failed 12 s ago: app was UNHEALTHY: health check exited with 1:
              wget: server returned error: HTTP/1.1 404 Not Found
        "#]],
    );
}

/// Names of containers may have as many letters: nothing of what is waited for is left out.
#[test]
fn a_container_that_waits_for_another_is_told_whole() {
    let dependency = json!({"tasks": 40, "container": format!("{OTHER}-sidecar"), "dependsOn": OTHER, "condition": "HEALTHY",
        "healthStatus": "UNHEALTHY", "since": 940.0, "reason": "health check exited with 1: wget: can't connect to remote host"});
    let answer = json!({"now": 1_000.0, "waits": [], "dependencies": [dependency]});
    let lines = wait_lines(&serde_json::from_value::<ExplainServiceResponse>(answer).unwrap());
    are(
        &lines.iter().flat_map(|line| wrapped(line, COLUMNS - 1)).collect::<Vec<_>>(),
        &expect![[r#"
            - 40 tasks: bookshop-production-payments-eu-central-1-sidecar waits for
              bookshop-production-payments-eu-central-1 to be HEALTHY.
              bookshop-production-payments-eu-central-1 has been UNHEALTHY for 60 s: health
                check exited with 1: wget: can't connect to remote host.
              A startTimeout of bookshop-production-payments-eu-central-1 would end that.
        "#]],
    );
}

/// What services usually wait for is told whole.
#[test]
fn usual_waits_need_no_second_line() {
    let usual = [
        "BACK_OFF",
        "STARTING",
        "HEALTHY",
        "HEALTH_CHECK",
        "GRACE",
        "REPLACING",
        "STOPPING",
        "DISCONNECTED",
        "BOUNDS",
        "PROTECTION",
        "BAKE",
        "STAGE",
        "ROLLBACK",
        "IMAGES",
        "LAUNCH_RATE",
        "CAPACITY",
        "PLACEMENT",
        "FAILED",
    ];
    let wait = |kind: &&str| {
        json!({"kind": kind, "tasks": 40, "until": 2_800.0, "failures": 200, "instances": 12, "leaver": "DRAINING",
            "stage": "PRODUCTION_TRAFFIC_SHIFT", "deployment": "ecs-svc/9223372036854775807",
            "bounds": {"lower": 40, "upper": 60, "deadlock": false}})
    };
    let answer = json!({"now": 1_000.0, "waits": usual.iter().map(wait).collect::<Vec<_>>()});
    let lines = wait_lines(&serde_json::from_value::<ExplainServiceResponse>(answer).unwrap());
    let long: Vec<&String> = lines.iter().filter(|line| line.chars().count() >= COLUMNS).collect();
    assert!(long.is_empty(), "{long:#?}");
}

#[test]
fn what_was_done_is_told_on_one_line() {
    let told = |name: &str| lines::service_line("deployed", Some(&a_service(name)), Room::Columns(COLUMNS));
    are(
        &["web", NAME].map(told),
        &expect![[r#"
        deployed service web: ACTIVE, 40 desired, 37 running, web:12
        deployed bookshop-production-frontend-eu-central-1: 37 of 40 tasks running
    "#]],
    );
}

#[test]
fn events() {
    let resource = arn("service", &format!("default/{NAME}"));
    let of_service =
        |detail: Detail| Event { resources: vec![resource.clone()], detail: Some(detail), ..Event::default() };
    let action = |name: &str, reason: Option<&str>| {
        let (event_name, reason) = (name.to_owned(), reason.map(str::to_owned));
        of_service(Detail::ServiceAction(ServiceAction { event_name, reason, ..ServiceAction::default() }))
    };
    let deployment = |name: &str, reason: &str| {
        let (event_name, reason) = (name.to_owned(), reason.to_owned());
        let change = DeploymentStateChange { event_name, reason, ..DeploymentStateChange::default() };
        of_service(Detail::DeploymentStateChange(change))
    };
    let task = |status: &str, desired: &str, exit: Value| -> Event {
        let resource = arn("task", "default/0123456789abcdef0123456789abcdef");
        let change = serde_json::from_value(
            json!({"taskArn": resource, "lastStatus": status, "desiredStatus": desired, "group": format!("service:{NAME}"),
                "stoppedReason": if exit.is_null() { Value::Null } else { json!("Essential container in task exited") },
                "containers": [{"name": "app", "lastStatus": status, "exitCode": exit}]}),
        );
        Event { resources: vec![resource], detail: Some(Detail::Task(change.unwrap())), ..Event::default() }
    };
    let mut replaced = task("STOPPED", "STOPPED", json!(137));
    if let Some(Detail::Task(task)) = &mut replaced.detail {
        task.stopped_reason = Some("Scaling activity initiated by (deployment ecs-svc/1234567890123456789)".into());
        task.set_stop_code(TaskStopCode::ServiceSchedulerInitiated);
    }
    let mut teller = Teller::default();
    let events = [
        task("PENDING", "RUNNING", Value::Null),
        task("RUNNING", "RUNNING", Value::Null),
        task("STOPPED", "STOPPED", json!(127)),
        replaced,
        task("PROVISIONING", "RUNNING", Value::Null),
        action("SERVICE_STEADY_STATE", None),
        action("SERVICE_TASK_PLACEMENT_FAILURE", Some("RESOURCE:MEMORY")),
        deployment("SERVICE_DEPLOYMENT_COMPLETED", "ECS deployment ecs-svc/1 completed."),
        deployment("SERVICE_DEPLOYMENT_FAILED", "ECS deployment circuit breaker: tasks failed to start."),
    ];
    let told = events.iter().filter_map(|event| teller.tell(event));
    let lines: Vec<String> = told.map(|told| format!("17:57:58  {}", told.line(COLUMNS - 10))).collect();
    are(
        &lines,
        &expect![[r#"
            17:57:58  task 0123456789ab  PENDING  bookshop-production-frontend-eu-central-1
            17:57:58  task 0123456789ab  RUNNING  bookshop-production-frontend-eu-central-1
            17:57:58  task 0123456789ab  STOPPED  app exited with 127 (co…  bookshop…ntral-1
            17:57:58  task 0123456789ab  STOPPED  bookshop-production-frontend-eu-central-1
            17:57:58  task 0123456789ab  PROVISIONING  bookshop-productio…ntend-eu-central-1
            17:57:58  SERVICE_STEADY_STATE  bookshop-production-frontend-eu-central-1
            17:57:58  SERVICE_TASK_PLACEMENT_FAILURE  RESOURCE:MEMORY  bookshop-p…-central-1
            17:57:58  SERVICE_DEPLOYMENT_COMPLETED  bookshop-production-…ontend-eu-central-1
            17:57:58  SERVICE_DEPLOYMENT_FAILED  tasks failed to start  bookshop-p…central-1
        "#]],
    );
}
