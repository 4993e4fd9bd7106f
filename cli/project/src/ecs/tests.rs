//! Tests of the templates that task definitions and services are converted to.

use serde_json::{Value, json};

use crate::plan::{Plan, Stack};
use crate::project::tests::{Folder, damaged};

fn template(plan: &Plan, index: usize) -> Value {
    let Stack::Converted(stack) = &plan.parts[index].stack else { panic!("{plan:?}") };
    drydock_cloudformation::Template::parse(&stack.template).unwrap().validate().unwrap();
    serde_json::from_str(&stack.template).unwrap()
}

const DESCRIBED: &str = r#"{ "taskDefinition": {
  "family": "web-${STAGE}", "revision": 3, "networkMode": "awsvpc", "cpu": "256", "memory": "512", "pidMode": "",
  "executionRoleArn": "arn:aws:iam::ACCOUNT:role/run", "taskRoleArn": "TASK_ROLE",
  "containerDefinitions": [
    { "name": "web", "image": "<IMAGE1_NAME>", "command": ["sh", "-c", "serve \"${PORT:-80}\" $HOME"], "links": [],
      "portMappings": [{ "containerPort": ${PORT} }], "secrets": $SECRETS, "environment": [{ "name": "A", "value": "" }],
      "logConfiguration": { "logDriver": "awslogs", "options": { "awslogs-region": "$WHERE", "tag": "{{.Name}}" } } },
    { "name": "side", "user": null }],
  "volumes": [{ "name": "data", "efsVolumeConfiguration": { "fileSystemId": "fs-1", "authorizationConfig": { "iam": "ENABLED" } } }]
}, "tags": [{ "key": "team", "value": "a" }] }"#;

#[test]
fn a_task_definition_gets_parameters_for_its_blanks_and_a_service() {
    let folder = Folder::with(&[("task.json", DESCRIBED)]);
    let plan = folder.plan("ecs: { file: task.json, variables: { STAGE: dev } }").unwrap();
    let template = template(&plan, 0);
    let expected = json!({
        "Family": "web-dev", "NetworkMode": "awsvpc", "Cpu": "256", "Memory": "512", "TaskRoleArn": { "Ref": "TaskRoleArn" },
        "ExecutionRoleArn": { "Fn::Join": ["", ["arn:aws:iam::", { "Ref": "AWS::AccountId" }, ":role/run"]] },
        "ContainerDefinitions": [
            {
                "Name": "web", "Image": { "Ref": "Image1NameImage" }, "Command": ["sh", "-c", "serve \"${PORT:-80}\" $HOME"],
                "PortMappings": [{ "ContainerPort": { "Ref": "Port" } }], "Environment": [{ "Name": "A", "Value": "" }],
                "LogConfiguration": { "LogDriver": "awslogs", "Options": { "awslogs-region": { "Ref": "AWS::Region" }, "tag": "{{.Name}}" } },
            },
            { "Name": "side", "Image": { "Ref": "SideImage" } },
        ],
        "Volumes": [{ "Name": "data", "EFSVolumeConfiguration": { "FilesystemId": "fs-1", "AuthorizationConfig": { "IAM": "ENABLED" } } }],
        "Tags": [{ "Key": "team", "Value": "a" }],
    });
    assert_eq!(template["Resources"]["TaskDefinition"]["Properties"], expected);
    let service = &template["Resources"]["Service"]["Properties"];
    assert_eq!([&service["ServiceName"], &service["LaunchType"]], ["web-dev", "FARGATE"]);
    assert_eq!(template["Parameters"]["Port"], json!({ "Type": "Number" }));
    assert_eq!(template["Parameters"]["SubnetIds"], json!({ "Type": "List<AWS::EC2::Subnet::Id>" }));
    assert!(
        plan.notes[0].contains("revision") && plan.notes[1].starts_with("task.json:6: $SECRETS"),
        "{:?}",
        plan.notes
    );
}

#[test]
fn ecspresso_names_the_files_and_services_share_a_cluster() {
    let configuration = "region: eu-west-1\ncluster: shop\nservice: {{ env `NAME` `api` }}\n\
        task_definition: task.yaml\nservice_definition: service.json";
    let task = "family: api\ncontainerDefinitions:\n  - name: api\n    image: {{ must_env \"REPO\" }}:1.10";
    let service = r#"
        { "placementStrategy": [{ "type": "random" }], "desiredCount": {{ env "COUNT" "2" }},
          "capacityProviderStrategy": [{ "capacityProvider": "own" }], "serviceRegistries": [{ "registryArn": "a" }],
          "loadBalancers": [{ "targetGroupArn": "{{ tfstate `aws_lb_target_group.api.arn` }}" }] }"#;
    let folder = Folder::with(&[("a/config.yml", configuration), ("a/task.yaml", task), ("a/service.json", service)]);
    let plan = folder
        .plan("stacks: [{ name: a, ecs: a/config.yml }, { name: b, ecs: { file: a/config.yml, service: b } }]")
        .unwrap();
    let expected = json!({
        "ServiceName": "api", "Cluster": { "Ref": "Cluster" }, "TaskDefinition": { "Ref": "TaskDefinition" }, "LaunchType": "EC2",
        "DesiredCount": "2", "PlacementStrategies": [{ "Type": "random" }],
        "LoadBalancers": [{ "TargetGroupArn": { "Ref": "AwsLbTargetGroupApiTargetGroupArn" } }],
    });
    assert_eq!(template(&plan, 0)["Resources"]["Service"]["Properties"], expected);
    let second = &template(&plan, 1)["Resources"];
    assert!(second["Service"]["Properties"]["Cluster"] == "shop" && second.get("Cluster").is_none());
    assert_eq!(plan.account.region.as_deref(), Some("eu-west-1"));
    assert!(
        plan.notes[0].contains("capacity providers")
            && plan.notes[1].contains("serviceRegistries")
            && plan.sources.contains(&folder.path.join("a/task.yaml"))
    );
    let Stack::Converted(stack) = &plan.parts[0].stack else { panic!("{plan:?}") };
    assert_eq!(stack.places["Service"], (folder.path.join("a/service.json"), 2));
}

#[test]
fn what_can_not_be_converted_is_named() {
    for (name, text, expected) in [
        ("task.jsonnet", "{}", "is in Jsonnet"),
        ("task.json", "{\n{{ if .A }}}", "task.json:2:1: Drydock fills in"),
        ("task.json", "{\n\"family\": }", "task.json:2:"),
        ("task.json", "[]", "expected a task definition"),
        ("task.json", r#"{ "containerDefinitions": [1] }"#, "at least one container"),
    ] {
        let message = Folder::with(&[(name, text)]).plan(&format!("ecs: {name}")).unwrap_err();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn a_damaged_file_gives_a_template_or_an_error_with_its_place() {
    let folder = Folder::with(&[("task.json", "")]);
    for text in damaged(DESCRIBED, 400) {
        folder.write("task.json", &text);
        match folder.plan("ecs: task.json") {
            Ok(plan) => assert!(
                matches!(&plan.parts[0].stack, Stack::Converted(stack) if !stack.template.contains("zqblank")),
                "{text}"
            ),
            Err(message) => assert!(message.contains("task.json:"), "{message}"),
        }
    }
}

#[test]
fn an_empty_target_group_is_a_blank() {
    let service = r#"{ "loadBalancers": [{ "targetGroupArn": "", "containerName": "web", "containerPort": 80 }] }"#;
    let folder = Folder::with(&[("task.json", DESCRIBED), ("service.json", service)]);
    let template = template(&folder.plan("ecs: { file: task.json, service_file: service.json }").unwrap(), 0);
    let entry = &template["Resources"]["Service"]["Properties"]["LoadBalancers"][0];
    assert_eq!(entry["TargetGroupArn"], json!({ "Ref": "Web80TargetGroupArn" }));
}
