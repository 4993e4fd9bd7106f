//! Each way in which a task fails has its sentences.

use drydock_explain::failure::{failure_line, failure_lines, has_log, in_short, of_task, task_failure_lines, to_blame};
use drydock_explain::placement::placement_lines;
use drydock_explain::service::{given_up, wait_lines, what_failed};
use drydock_explain::typed::in_cluster;
use drydock_proto::control::{ExplainServiceResponse, LogLine, TaskFailure};
use drydock_proto::ecs::Container;
use expect_test::{Expect, expect};
use prost_types::Timestamp;
use serde_json::{Value, json};

const TASK: &str = "arn:aws:ecs:us-east-1:000000000000:task/default/0123456789abcdef0123456789abcdef";
const NOW: Timestamp = Timestamp { seconds: 1_000, nanos: 0 };

fn failure(reason: &str, container: &Value) -> Value {
    json!({"container": "app", "at": 988.0, "task": {"taskArn": TASK, "stoppedReason": reason,
        "taskDefinitionArn": "arn:aws:ecs:us-east-1:000000000000:task-definition/web:3",
        "containers": [container, {"name": "sidecar", "exitCode": 143}]}})
}

fn says(reason: &str, container: Value, log: &[&str], expected: Expect) {
    let failure: TaskFailure = serde_json::from_value(failure(reason, &container)).unwrap();
    let line = |message: &&str| LogLine { message: (*message).to_owned(), ..LogLine::default() };
    let log: Vec<LogLine> = log.iter().map(line).collect();
    expected.assert_eq(&failure_lines(&failure, &log, Some(&NOW)).join("\n"));
}

#[test]
fn a_crash_has_its_code_and_its_last_words() {
    says(
        "Essential container in task exited",
        json!({"name": "app", "exitCode": 127}),
        &["1", "2", "3", "4", "starting", "/bin/sh: htpd: not found"],
        expect![[r#"
            The last task that failed was 0123456789ab, 12 s ago.
              Task definition: web:3
              Essential container in task exited.
              Container app exited with code 127 (command not found).
              The last lines of its log:
                1
                2
                3
                4
                starting
                /bin/sh: htpd: not found"#]],
    );
}

#[test]
fn an_image_that_is_not_there_is_named() {
    says(
        "CannotPullContainerError: no such host",
        json!({"name": "app", "reason": "CannotPullContainerError: no such host", "image": "registry.internal/web:4"}),
        &[],
        expect![[r#"
            The last task that failed was 0123456789ab, 12 s ago.
              Task definition: web:3
              CannotPullContainerError: no such host.
              Container app never ran; its image is registry.internal/web:4."#]],
    );
}

#[test]
fn what_docker_said_comes_first_in_a_short_reason() {
    let reason = "CannotPullContainerError: Error response from daemon: manifest unknown";
    assert_eq!(in_short(reason, &[]), "CannotPullContainerError: manifest unknown");
    let container = serde_json::from_value(json!({"name": "app", "reason": reason, "image": "r/web:4"})).unwrap();
    assert_eq!(in_short(reason, &[container]), "can't pull r/web:4: manifest unknown");
}

#[test]
fn a_failed_health_check_has_its_output() {
    says(
        "Task failed container health checks",
        json!({"name": "app", "exitCode": 137, "healthStatus": "UNHEALTHY",
            "reason": "health check exited with 1: wget: server returned error: HTTP/1.1 404 Not Found"}),
        &[],
        expect![[r#"
            The last task that failed was 0123456789ab, 12 s ago.
              Task definition: web:3
              Task failed container health checks.
              Container app was UNHEALTHY: health check exited with 1: wget: server returned error: HTTP/1.1 404 Not Found."#]],
    );
}

#[test]
fn a_target_that_fails_says_what_it_answered() {
    let reason = "Task failed ELB health checks in (target-group arn:aws:elasticloadbalancing:r:0:targetgroup/web/01)";
    let mut failed = failure(reason, &json!({"name": "app", "exitCode": 143}));
    failed["targetHealth"] = json!("Health checks failed with these codes: [404]");
    let failed: TaskFailure = serde_json::from_value(failed).unwrap();
    let told = failure_lines(&failed, &[], Some(&NOW));
    assert_eq!(told[3], "  The target group's health check: Health checks failed with these codes: [404].");
    let short = "- The last task failed 12 s ago: failed the health check of target group web: Health checks failed with \
                 these codes: [404]";
    assert_eq!(failure_line(&failed, Some(&NOW)).as_deref(), Some(short));
}

#[test]
fn what_mends_it_comes_first() {
    let reason =
        "ResourceInitializationError: …: ParameterNotFound: Parameter /shop/password not found. (execution role app)";
    let failed = failure(reason, &json!({"name": "app"}));
    let answer = json!({"now": 1_000.0, "steady": true, "service": {"serviceName": "web"}, "lastFailure": failed});
    let told = what_failed(&serde_json::from_value::<ExplainServiceResponse>(answer).unwrap(), &[]);
    let typed: Vec<&str> = told.iter().skip_while(|line| *line != "Try:").map(|line| line.trim()).collect();
    assert_eq!(typed, ["Try:", "drydock parameter put /shop/password", "drydock task explain 0123456789ab"]);
}

#[test]
fn a_service_that_runs_what_was_there_before_says_so() {
    let mut failed = failure("Essential container in task exited", &json!({"name": "app", "exitCode": 1}));
    failed["task"]["startedBy"] = json!("ecs-svc/2");
    let answer = |id: &str| {
        let deployment = json!({"id": id, "taskDefinition": "web:2", "rolloutState": "COMPLETED"});
        let answer = json!({"steady": true, "deployment": deployment, "lastFailure": failed});
        given_up(&serde_json::from_value::<ExplainServiceResponse>(answer).unwrap())
    };
    assert_eq!(
        answer("ecs-svc/1").as_deref(),
        Some("The deployment of web:3 was abandoned; the service is back at web:2.")
    );
    assert_eq!(answer("ecs-svc/2"), None);
}

#[test]
fn a_container_that_waits_for_another_is_what_is_waited_for() {
    let dependency = json!({"tasks": 1, "container": "sidecar", "dependsOn": "app", "condition": "HEALTHY",
        "healthStatus": "UNHEALTHY", "since": 940.0, "reason": "health check exited with 1"});
    let waits = json!([{"kind": "STARTING", "tasks": 1, "until": 11_800.0}, {"kind": "STARTING", "tasks": 2, "until": 11_800.0}]);
    let answer = json!({"now": 1_000.0, "waits": waits, "dependencies": [dependency]});
    let answer: ExplainServiceResponse = serde_json::from_value(answer).unwrap();
    expect![[r#"
        - 1 task: sidecar waits for app to be HEALTHY.
          app has been UNHEALTHY for 60 s: health check exited with 1.
          A startTimeout of app would end that; the task times out in 3 h.
        - 2 tasks starting."#]]
    .assert_eq(&wait_lines(&answer).join("\n"));
}

#[test]
fn what_one_can_type_goes_with_what_failed() {
    let failed = failure("Essential container in task exited", &json!({"name": "app", "exitCode": 1}));
    let answer = |steady: bool, definition: &str| {
        let answer = json!({"now": 1_000.0, "steady": steady, "service": {"serviceName": "web"},
            "deployment": {"taskDefinition": definition}, "lastFailure": failed});
        let mut told = what_failed(&serde_json::from_value::<ExplainServiceResponse>(answer).unwrap(), &[]);
        told.split_off(told.iter().position(|line| line == "Try:").unwrap())
    };
    let explain = "  drydock task explain 0123456789ab".to_owned();
    assert_eq!(
        answer(false, "web:3"),
        ["Try:".to_owned(), explain.clone(), "  drydock service rollback web".to_owned()]
    );
    assert_eq!(answer(true, "web:2"), ["Try:".to_owned(), explain], "it was rolled back");
}

#[test]
fn what_never_worked_is_changed_or_gets_what_it_lacks() {
    let typed = |container: Value| {
        let failed = failure("Essential container in task exited", &container);
        let answer = json!({"now": 1_000.0, "service": {"serviceName": "web"}, "lastFailure": failed,
            "waits": [{"kind": "FAILED"}], "deployment": {"serviceDeployment": {"sourceServiceRevisions": []}}});
        what_failed(&serde_json::from_value::<ExplainServiceResponse>(answer).unwrap(), &[]).pop().unwrap()
    };
    assert_eq!(
        typed(json!({"name": "app", "runtimeId": "1", "exitCode": 1})),
        "  drydock service deploy web --file FILE --wait"
    );
    assert_eq!(typed(json!({"name": "app"})), "  drydock service deploy web --wait");
}

#[test]
fn a_task_that_somebody_ran_says_the_same_of_itself() {
    let lines = |reason: &str, container: Value| {
        let failed: TaskFailure = serde_json::from_value(failure(reason, &container)).unwrap();
        task_failure_lines(&of_task(&failed.task.unwrap()), &[]).join("\n")
    };
    expect![[r#"
          Task definition: web:3
          Essential container in task exited.
          Container app exited with code 2.
        Try:
          drydock task explain 0123456789ab"#]]
    .assert_eq(&lines("Essential container in task exited", json!({"name": "app", "exitCode": 2})));
    let never_ran = json!({"name": "app", "reason": "CannotPullContainerError: no such host", "image": "r/web:4"});
    assert!(lines("CannotPullContainerError: no such host", never_ran).contains("never ran; its image is r/web:4."));
}

#[test]
fn an_attribute_that_an_option_gives_comes_with_the_option() {
    let closest = json!({"containerInstanceArn": "a/0123456789abcdef", "lacks": [
        {"name": "ATTRIBUTE", "values": ["ecs.capability.env-files.s3"]}]});
    let placement = json!({"instances": 1, "closest": closest});
    let lines = placement_lines(&serde_json::from_value(placement).unwrap());
    assert!(lines[0].ends_with(
        "it lacks ecs.capability.env-files.s3, which `drydock up` and agents have with --s3-folder FOLDER."
    ));
}

#[test]
fn an_agent_that_is_too_old_for_load_balancers_is_called_so() {
    let placement = json!({"instances": 1, "filtered": [{"reason": "AGENT_VERSION", "instances": 1}],
        "closest": {"containerInstanceArn": "a/0123456789abcdef", "reason": "AGENT_VERSION"}});
    let lines = placement_lines(&serde_json::from_value(placement).unwrap());
    assert!(lines[0].ends_with("(the agent is too old for load balancers)."), "{lines:?}");
    assert!(lines[1].ends_with(": upgrade its agent."), "{lines:?}");
}

/// A sidecar that was never started is nobody's fault: what it waited for is told.
#[test]
fn what_a_container_waited_for_in_vain_is_to_blame() {
    let failed = |how: &str, app: Value| {
        let reason = format!("CannotStartContainerError: dependency app of container sidecar {how}");
        let containers = json!([{"name": "sidecar", "reason": reason, "image": "i"}, app]);
        let task =
            json!({"taskArn": TASK, "taskDefinitionArn": "a/web:3", "stoppedReason": reason, "containers": containers});
        serde_json::from_value::<TaskFailure>(json!({"container": "sidecar", "task": task})).unwrap()
    };
    let late = "wasn't HEALTHY within its start timeout of 15s";
    let told = |how: &str, app: Value| {
        let failure = failed(how, app);
        let short =
            in_short(failure.task.as_ref().unwrap().stopped_reason(), &failure.task.as_ref().unwrap().containers);
        format!("{}\n{short}", failure_lines(&failure, &[], None).join("\n"))
    };
    let ill = json!({"name": "app", "runtimeId": "1", "exitCode": 137, "healthStatus": "UNHEALTHY",
        "reason": "health check exited with 1: 404 Not Found"});
    assert_eq!(to_blame(&failed(late, ill.clone())).map(Container::name), Some("app"));
    assert!(has_log(&failed(late, ill.clone())), "the app's");
    expect![[r#"
        The last task that failed was 0123456789ab.
          Task definition: web:3
          CannotStartContainerError: dependency app of container sidecar wasn't HEALTHY within its start timeout of 15s.
          Container app was UNHEALTHY: health check exited with 1: 404 Not Found.
        app was UNHEALTHY: health check exited with 1: 404 Not Found"#]]
    .assert_eq(&told(late, ill));
    expect![[r#"
        The last task that failed was 0123456789ab.
          Task definition: web:3
          CannotStartContainerError: dependency app of container sidecar wasn't HEALTHY within its start timeout of 15s.
          The health check of container app hadn't decided by then.
        app wasn't HEALTHY within its start timeout of 15s"#]]
    .assert_eq(&told(late, json!({"name": "app", "runtimeId": "1", "exitCode": 137})));
    expect![[r#"
        The last task that failed was 0123456789ab.
          Task definition: web:3
          CannotStartContainerError: dependency app of container sidecar exited with code 3.
          Container app exited with code 3.
        app exited with code 3"#]]
    .assert_eq(&told("exited with code 3", json!({"name": "app", "runtimeId": "1", "exitCode": 3})));
    let never = json!({"name": "app", "image": "app:9", "reason": "CannotPullContainerError: no such host"});
    expect![[r#"
        The last task that failed was 0123456789ab.
          Task definition: web:3
          CannotStartContainerError: dependency app of container sidecar did not start.
          Container app never ran: CannotPullContainerError: no such host; its image is app:9.
        app did not start: CannotPullContainerError: no such host"#]]
    .assert_eq(&told("did not start", never));
    let late = "wasn't COMPLETE within its start timeout of 15s";
    expect![[r#"
        The last task that failed was 0123456789ab.
          Task definition: web:3
          CannotStartContainerError: dependency app of container sidecar wasn't COMPLETE within its start timeout of 15s.
          Container app still ran.
        app wasn't COMPLETE within its start timeout of 15s"#]]
    .assert_eq(&told(late, json!({"name": "app", "runtimeId": "1", "exitCode": 137})));
}

#[test]
fn commands_name_the_cluster_that_they_are_for() {
    let text = "`drydock task list` shows `them`.\nTry:\n  drydock task explain 0123\n";
    assert_eq!(
        in_cluster(text, "prod"),
        "`drydock task list --cluster prod` shows `them`.\nTry:\n  drydock task explain 0123 --cluster prod\n"
    );
}

#[test]
fn a_secret_that_is_not_there_is_to_be_put() {
    let typed = |name: &str| {
        let reason = format!(
            "ResourceInitializationError: …: failed to fetch secret arn:aws:secretsmanager:us-east-1:000000000000:secret:{name} \
             from secrets manager: ResourceNotFoundException: Secrets Manager can't find the specified secret."
        );
        assert_eq!(in_short(&reason, &[]), format!("there is no secret {name}"));
        let failed: TaskFailure = serde_json::from_value(failure(&reason, &json!({"name": "app"}))).unwrap();
        task_failure_lines(&failed, &[]).iter().any(|line| *line == format!("  drydock secret put {name}"))
    };
    assert!(typed("prod/db") && typed("prod/db-password"));
    assert!(!typed("prod/db-a1B2c3"), "one that was there: a new one has another ARN");
}

/// Events have no health of containers.
#[test]
fn an_event_tells_whose_health_check_failed() {
    let app: Container = serde_json::from_value(
        json!({"name": "app", "exitCode": 137, "reason": "health check exited with 1: 404 Not Found"}),
    )
    .unwrap();
    assert_eq!(
        in_short("Task failed container health checks", &[Container::default(), app]),
        "app was UNHEALTHY: health check exited with 1: 404 Not Found"
    );
}

#[test]
fn a_long_name_leaves_the_exit_code_at_the_beginning() {
    let name = Some("a-very-long-container-name-of-forty-char".to_owned());
    let container = drydock_proto::ecs::Container { name, exit_code: Some(3), ..Default::default() };
    let told = in_short("Essential container in task exited", &[container]);
    assert_eq!(told, "exited with code 3 in container a-very-long-container-name-of-forty-char");
}

#[test]
fn a_warning_takes_no_blame() {
    let containers =
        json!([{"name": "app", "reason": "Warning: x"}, {"name": "sidecar", "reason": "CannotStartContainerError"}]);
    let task =
        serde_json::from_value(json!({"stoppedReason": "Task failed to start", "containers": containers})).unwrap();
    assert_eq!(of_task(&task).container, "sidecar");
}
