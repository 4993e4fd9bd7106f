//! An AWS account behind the fake `aws` program in this folder.

use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::fake::{Ran, command};

pub(super) const ECS: &str = "arn:aws:ecs:eu-west-1:123456789012";
pub(super) const GROUP: &str = "arn:aws:elasticloadbalancing:eu-west-1:123456789012:targetgroup/web/0123456789abcdef";
/// A key that is part of every request with a field, and sorts before all other keys.
pub(super) const ANY: &str = "\"";

pub(super) struct Account {
    folder: TempDir,
}

fn changed(mut base: Value, changes: Value) -> Value {
    base.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    base
}

/// A service on Fargate, as version 2 of the CLI prints it.
pub(super) fn service(name: &str, changes: Value) -> Value {
    let base = json!({
        "serviceName": name, "serviceArn": format!("{ECS}:service/{name}"), "clusterArn": format!("{ECS}:cluster/shop"),
        "status": "ACTIVE", "taskDefinition": format!("{ECS}:task-definition/{name}:7"), "desiredCount": 1, "runningCount": 1,
        "launchType": "FARGATE", "createdAt": "2026-01-01T09:30:00.123000+01:00",
        "deploymentConfiguration": { "deploymentCircuitBreaker": { "enable": true, "rollback": true } },
        "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1", "subnet-2"] } },
    });
    changed(base, changes)
}

/// A task definition, as version 1 of the CLI prints it.
pub(super) fn definition(changes: Value, container_changes: Value) -> Value {
    let container =
        json!({ "name": "app", "image": "nginx:1", "essential": true, "portMappings": [{ "containerPort": 80 }] });
    let base = json!({
        "family": "web", "revision": 7, "registeredAt": 1_767_225_600.5, "cpu": "1024", "memory": "2048", "networkMode": "awsvpc",
        "executionRoleArn": "arn:aws:iam::123456789012:role/execution",
        "containerDefinitions": [changed(container, container_changes)],
    });
    json!({ "taskDefinition": changed(base, changes) })
}

impl Account {
    /// The cluster `shop` with these services.
    pub(super) fn with(services: &[Value]) -> Self {
        let account = Self { folder: tempfile::tempdir().unwrap() };
        let cluster = json!({ "clusterName": "shop", "clusterArn": format!("{ECS}:cluster/shop"), "status": "ACTIVE",
            "capacityProviders": ["FARGATE", "FARGATE_SPOT", "pool"] });
        account.respond("describe-clusters", "shop", json!({ "clusters": [cluster] }));
        account.respond("list-clusters", "{", json!({ "clusterArns": [cluster["clusterArn"]] }));
        let arns: Vec<&Value> = services.iter().map(|service| &service["serviceArn"]).collect();
        account.respond("list-services", ANY, json!({ "serviceArns": arns }));
        for batch in services.chunks(10) {
            account.respond(
                "describe-services",
                batch[0]["serviceName"].as_str().unwrap(),
                json!({ "services": batch }),
            );
        }
        account.respond("describe-task-definition", ANY, definition(json!({}), json!({})));
        let subnet = |id: &str, zone: &str| json!({ "SubnetId": id, "AvailabilityZone": zone });
        account.respond(
            "describe-subnets",
            ANY,
            json!({ "Subnets": [subnet("subnet-1", "eu-west-1a"), subnet("subnet-2", "eu-west-1c")] }),
        );
        account
    }

    pub(super) fn respond(&self, operation: &str, key: &str, response: impl ToString) {
        let folder = self.folder.path().join(operation);
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join(key), response.to_string()).unwrap();
    }

    pub(super) fn refuse(&self, operation: &str, key: &str, exception: &str) {
        self.respond(operation, key, format!("An error occurred ({exception}) when calling the Some operation: No."));
    }

    /// `drydock simulate` with these arguments, in the account's folder.
    pub(super) fn command(&self, arguments: &str) -> Command {
        let mut command = command(&["simulate", "--seeds", "1"]);
        command.args(arguments.split_whitespace()).current_dir(self.folder.path()).env("ACCOUNT", self.folder.path());
        command.env("DRYDOCK_PASS_ENV", "ACCOUNT");
        command.env("PATH", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/commands/from_aws:/usr/bin:/bin"));
        command
    }

    /// Runs `drydock simulate --from-aws`, checks the exit code, and returns stdout and stderr.
    #[track_caller]
    pub(super) fn rehearse(&self, arguments: &str, code: i32) -> String {
        output(self.command(arguments).arg("--from-aws"), code)
    }

    pub(super) fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.folder.path().join(file)).unwrap()
    }

    pub(super) fn write(&self, file: &str, text: &str) {
        std::fs::write(self.folder.path().join(file), text).unwrap();
    }

    pub(super) fn json(&self, file: &str) -> Value {
        serde_json::from_str(&self.read(file)).unwrap()
    }
}

#[track_caller]
pub(super) fn output(command: &mut Command, code: i32) -> String {
    let ran = Ran::of(command.output().unwrap());
    let text = ran.out + &ran.err;
    assert_eq!(ran.code, code, "{text}");
    text
}

#[track_caller]
pub(super) fn assert_parts(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing from:\n{text}");
    }
}
