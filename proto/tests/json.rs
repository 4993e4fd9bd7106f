//! The JSON form of ECS shapes: spellings, times, presence, nulls.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

use drydock_proto::Tabled as _;
use drydock_proto::ecs::{
    KeyValuePair, LaunchType, LoadBalancerList, LogDriver, RegisterTaskDefinitionRequest, Service, TaskStopCode,
    UpdateServiceRequest,
};
use drydock_proto::json::{TimeFormat, WireEnum, with_times};
use prost::Message as _;
use serde_json::json;

#[test]
fn a_task_definition_comes_back_as_it_was_written() {
    let text = json!({
        "family": "web",
        "networkMode": "awsvpc",
        "requiresCompatibilities": ["FARGATE", "EC2"],
        "runtimePlatform": {"cpuArchitecture": "X86_64", "operatingSystemFamily": "LINUX"},
        "containerDefinitions": [{
            "name": "app", "image": "nginx", "essential": true,
            "portMappings": [{"containerPort": 80, "protocol": "tcp"}],
            "environment": [{"name": "A", "value": ""}],
            "mountPoints": [], "volumesFrom": [], "systemControls": [],
            "dependsOn": [{"containerName": "init", "condition": "SUCCESS"}],
            "dockerLabels": {"b": "2", "a": "1"},
            "logConfiguration": {"logDriver": "json-file", "options": {"max-size": "1m"}},
        }],
    });
    let read: RegisterTaskDefinitionRequest = serde_json::from_value(text.clone()).unwrap();
    assert_eq!(
        read.container_definitions[0].environment[0],
        KeyValuePair { name: Some("A".into()), value: Some(String::new()) }
    );
    assert_eq!(serde_json::to_value(&read).unwrap(), text);
}

#[test]
fn an_empty_text_is_absent_where_a_request_has_it() {
    let text = json!({"family": "f", "taskRoleArn": "", "networkMode": "", "containerDefinitions": [{"user": ""}]});
    let read: RegisterTaskDefinitionRequest = serde_json::from_value(text).unwrap();
    assert_eq!((&read.task_role_arn, read.network_mode), (&None, None));
    assert_eq!(read.container_definitions[0].user.as_deref(), Some(""));
}

/// In a message that notes them; protobuf's bytes keep the notes.
#[test]
fn empty_lists_and_maps_come_back_as_they_were_given() {
    let text = json!({
        "family": "f", "requiresCompatibilities": [],
        "containerDefinitions": [
            {"portMappings": [], "environment": [], "mountPoints": [], "volumesFrom": [], "systemControls": []},
            {
                "dockerLabels": {}, "links": [], "linuxParameters": {"capabilities": {"add": []}, "tmpfs": [{"mountOptions": []}]},
                "portMappings": [], "environment": [], "mountPoints": [], "volumesFrom": [], "systemControls": [],
            },
        ],
    });
    let read: RegisterTaskDefinitionRequest = serde_json::from_value(text.clone()).unwrap();
    assert_eq!(read.container_definitions.len(), 2);
    let kept = RegisterTaskDefinitionRequest::decode(&*read.encode_to_vec()).unwrap();
    assert_eq!(serde_json::to_value(&kept).unwrap(), text);
    assert_eq!(kept.as_any().to_json().unwrap(), serde_json::to_vec(&kept).unwrap());
    // In the order of the members, and with no more than they take.
    let short: RegisterTaskDefinitionRequest = serde_json::from_str(r#"{"tags":[],"family":"f"}"#).unwrap();
    assert_eq!(serde_json::to_string(&short).unwrap(), r#"{"family":"f","tags":[]}"#);
}

#[test]
fn null_is_absent() {
    let read: RegisterTaskDefinitionRequest =
        serde_json::from_value(json!({"family": "f", "containerDefinitions": null, "cpu": null, "ipcMode": null}))
            .unwrap();
    assert_eq!(read, RegisterTaskDefinitionRequest { family: Some("f".into()), ..Default::default() });
}

#[test]
fn an_empty_list_differs_from_an_absent_one_where_ecs_says_so() {
    let absent: UpdateServiceRequest = serde_json::from_str("{}").unwrap();
    let empty: UpdateServiceRequest = serde_json::from_value(json!({"loadBalancers": []})).unwrap();
    assert_eq!(absent.load_balancers, None);
    assert_eq!(empty.load_balancers, Some(LoadBalancerList::default()));
    assert_eq!(serde_json::to_value(&empty).unwrap(), json!({"loadBalancers": []}));
}

#[test]
fn an_unknown_spelling_is_refused_with_all_that_are_known() {
    let error = serde_json::from_value::<Service>(json!({"launchType": "fargate"})).unwrap_err().to_string();
    assert!(error.contains("`fargate`") && error.contains("EC2, FARGATE"), "{error}");
}

#[test]
fn spellings_are_those_of_ecs() {
    let cases: [(Option<&str>, &str); 4] = [
        (LogDriver::spelling(LogDriver::Awsfirelens as i32), "awsfirelens"),
        (LogDriver::spelling(LogDriver::JsonFile as i32), "json-file"),
        (LaunchType::spelling(LaunchType::Ec2 as i32), "EC2"),
        (TaskStopCode::spelling(TaskStopCode::EssentialContainerExited as i32), "EssentialContainerExited"),
    ];
    for (spelled, expected) in cases {
        assert_eq!(spelled, Some(expected));
    }
}

#[test]
fn times_are_epoch_seconds_on_the_wire_and_iso_for_people() {
    let service: Service = serde_json::from_value(json!({"createdAt": 1_700_000_000.25})).unwrap();
    assert_eq!(serde_json::to_value(&service).unwrap()["createdAt"], json!(1_700_000_000.25));
    let shown = with_times(TimeFormat::Iso8601, || serde_json::to_value(&service).unwrap());
    assert_eq!(shown["createdAt"], json!("2023-11-14T22:13:20.250Z"));
    assert_eq!(serde_json::from_value::<Service>(shown).unwrap(), service);
}

#[test]
fn both_writers_agree_on_every_time() {
    let edges = [i64::MIN, -1, 0, 1, 1_800_000_000, 253_402_300_799, 253_402_300_800, i64::MAX];
    let nanos = (-2..1_002).map(|millis| millis * 1_000_000).chain([999_999, i32::MIN, i32::MAX]);
    for (nanos, seconds) in nanos.flat_map(|nanos| edges.map(|seconds| (nanos, seconds))) {
        let service = Service { created_at: Some(prost_types::Timestamp { seconds, nanos }), ..Service::default() };
        let direct = String::from_utf8(service.as_any().to_json().unwrap()).unwrap();
        assert_eq!(direct, serde_json::to_string(&service).unwrap());
    }
    let service = Service { created_at: Some(prost_types::Timestamp { seconds: 60, nanos: 0 }), ..Service::default() };
    let for_people = with_times(TimeFormat::Iso8601, || service.as_any().to_json().unwrap());
    assert!(String::from_utf8(for_people).unwrap().contains(r#""1970-01-01T00:01:00Z""#));
}

#[test]
fn lists_that_ecs_always_shows_are_shown_empty() {
    let shown = serde_json::to_value(Service::default()).unwrap();
    assert_eq!(shown["events"], json!([]));
    assert_eq!(shown.get("tags"), None);
}
