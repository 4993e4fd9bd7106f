//! `drydock ci` as far as nothing starts: what is wrong with its command line and files, how it adapts files, and the verbs that
//! its name once had.

use std::path::Path;

use drydock_model::requests::services::create_service;
use drydock_model::task_definition::validate_registration;
use drydock_proto::ecs::{CreateServiceRequest, RegisterTaskDefinitionRequest};
use drydock_stand_ins::adapt::{Resource, adapt_definition, adapt_service};
use drydock_stand_ins::{Need, Shape, plain_value};
use serde_json::{Value, from_value, json};

use crate::fake::{Ran, command};

const DEFINITION: &str = r#"{"family": "web", "containerDefinitions": [
    {"name": "app", "image": "shop:1", "memory": 64, "portMappings": [{"containerPort": 8080}]}]}"#;

fn ran(folder: &Path, arguments: &[&str]) -> Ran {
    Ran::of(command(arguments).current_dir(folder).env("TMPDIR", folder.join("tmp")).output().unwrap())
}

#[test]
fn what_cannot_be_deployed_is_said_before_anything_starts() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    std::fs::create_dir(folder.path().join("tmp")).unwrap();
    write("web.json", DEFINITION);
    write(
        "service.yaml",
        "serviceName: shop\ntaskDefinition: arn:aws:ecs:eu-west-1:123456789012:task-definition/web:7\n",
    );
    write("other.yaml", "serviceName: shop\ntaskDefinition: api:1\n");
    write("wrong.yaml", "serviceName: shop\ntaskDefinition: web\ndesiredCount: -1\n");
    write("bad.json", &DEFINITION.replace("\"web\"", "\"not a family\""));
    let (web, shop) = (["--task-definition", "web.json"], ["--service", "service.yaml"]);
    let both = [web, shop].concat();
    for (arguments, part) in [
        (web.to_vec(), "specify the files to deploy"),
        (shop.to_vec(), "service.yaml: its task definition \"web\" is in no file"),
        ([&web[..], &["--service", "other.yaml"]].concat(), "its task definition \"api\" is in no file"),
        ([&web[..], &["--service", "wrong.yaml"]].concat(), "wrong.yaml:3"),
        ([&["--task-definition", "bad.json"], &shop[..]].concat(), "bad.json:1"),
        ([&both[..], &shop].concat(), "another file has a service shop, too"),
        ([&both[..], &["--image", "sidecar=shop:2"]].concat(), "no task definition has a container sidecar"),
        ([&both[..], &["--start-image", "web=shop:1"]].concat(), "has a container web, only: app"),
        ([&both[..], &["--junit", "web.json/junit.xml"]].concat(), "can't make the folder of web.json/junit.xml"),
        ([&both[..], &["--image", "shop:2"]].concat(), "write CONTAINER=IMAGE"),
        ([&both[..], &["--get", "web:8080/health"]].concat(), "no file has a service web"),
        ([&both[..], &["--get", "shop:80/health"]].concat(), "shop has no port 80; portMappings of web: 8080"),
        ([&both[..], &["--get", "shop:8080"]].concat(), "write SERVICE:PORT/PATH=STATUS"),
        ([&both[..], &["--within", "soon"]].concat(), "--within"),
    ] {
        let ran = ran(folder.path(), &[&["ci", "--runtime", "simulated"], &arguments[..]].concat());
        assert!(ran.code == 2 && ran.err.contains(part), "{arguments:?}, no {part:?}: {ran:?}");
    }
    assert_eq!(std::fs::read_dir(folder.path().join("tmp")).unwrap().count(), 0, "no cluster was begun");
}

#[test]
fn githubs_runner_ignores_commands_until_the_run_ends_however_it_ends() {
    let run = |in_runner: &str| {
        let mut command = command(&["ci", "--service", "none.json"]);
        Ran::of(command.env("GITHUB_ACTIONS", in_runner).output().unwrap()).out
    };
    let out = run("true");
    let token = out.lines().next().and_then(|line| line.strip_prefix("::stop-commands::")).expect(&out);
    assert_eq!((token.len(), &out), (32, &format!("::stop-commands::{token}\n::{token}::\n")));
    assert_ne!(run("true"), out, "a container could print a token that stays the same");
    assert_eq!(run(""), "");
}

/// The first container of a definition, adapted to a cluster that has only the secret `/here`, with `KEY=k`.
fn adapted_container(container: Value) -> Value {
    let mut app = json!({ "name": "app", "image": "shop:1", "memory": 64 });
    app.as_object_mut().unwrap().extend(container.as_object().unwrap().clone());
    let mut containers = vec![app];
    if container["logConfiguration"]["logDriver"] == "awsfirelens" {
        let router =
            json!({ "name": "router", "image": "r", "memory": 64, "firelensConfiguration": { "type": "fluentbit" } });
        containers.push(router);
    }
    let definition = json!({ "family": "web", "executionRoleArn": "run", "containerDefinitions": containers });
    let mut request: RegisterTaskDefinitionRequest = from_value(definition).unwrap();
    let variables = [("KEY".to_owned(), "k".to_owned())];
    adapt_definition(&mut request, &variables, &mut |resource| resource == Resource::Secret("/here".to_owned()));
    validate_registration(&request).unwrap();
    json!(request)["containerDefinitions"][0].take()
}

#[test]
fn a_container_does_without_what_does_not_exist() {
    let variable = |name: &str, value: &str| json!({ "name": name, "value": value });
    let secret = |name: &str, from: &str| json!({ "name": name, "valueFrom": from });
    let secrets = [secret("TOKEN", "/away"), secret("KEY", "/here"), secret("OWN", "/here")];
    let log = |driver: &str, options: Value, secrets: &[Value]| json!({ "logConfiguration": { "logDriver": driver, "options": options, "secretOptions": secrets } });
    let need = Need { names: vec!["TOKEN".into(), "/away".into()], shape: Shape::Text };
    let token = plain_value("us-east-1", "000000000000", "ssm./away", &need).as_str().unwrap().to_owned();
    let group = json!({ "awslogs-group": "/ecs/web", "awslogs-region": "eu-west-1" });
    for (container, pointer, expected) in [
        (json!({ "environment": [] }), "/environment", json!([variable("KEY", "k")])),
        (json!({ "environment": [variable("KEY", "old")] }), "/environment", json!([variable("KEY", "k")])),
        (json!({ "secrets": secrets }), "/environment", json!([variable("TOKEN", &token), variable("KEY", "k")])),
        (json!({ "secrets": secrets }), "/secrets", json!([secret("OWN", "/here")])),
        (json!({ "mountPoints": [] }), "/mountPoints", json!([])),
        (log("awslogs", group, &[]), "/logConfiguration/options/awslogs-create-group", json!("true")),
        (log("awsfirelens", json!({}), &secrets[..1]), "/logConfiguration/options", json!({ "TOKEN": &token })),
        (log("splunk", json!({ "splunk-url": "u" }), &secrets[..1]), "/logConfiguration", Value::Null),
    ] {
        let adapted = adapted_container(container.clone());
        assert_eq!(adapted.pointer(pointer).unwrap_or(&Value::Null), &expected, "{container}");
    }
}

#[test]
fn a_service_does_without_what_does_not_exist() {
    let balancers = json!([{ "targetGroupArn": "arn:group", "containerName": "app", "containerPort": 80 }]);
    let canary =
        json!({ "strategy": "CANARY", "bakeTimeInMinutes": 10, "canaryConfiguration": { "canaryPercent": 5 } });
    let hook = json!({ "hookTargetArn": "arn:aws:lambda:eu-west-1:123456789012:function:f", "lifecycleStages": ["PRE_SCALE_UP"] });
    let public = json!({ "awsvpcConfiguration": { "subnets": ["subnet-1"], "assignPublicIp": "ENABLED" } });
    for (given, expected) in [
        (
            json!({ "loadBalancers": balancers, "deploymentConfiguration": canary }),
            json!({ "deploymentConfiguration": { "strategy": "ROLLING" } }),
        ),
        (json!({ "loadBalancers": balancers, "deploymentController": { "type": "CODE_DEPLOY" } }), json!({})),
        (
            json!({ "deploymentConfiguration": { "strategy": "BLUE_GREEN", "lifecycleHooks": [hook] } }),
            json!({ "deploymentConfiguration": { "strategy": "BLUE_GREEN", "lifecycleHooks": [] } }),
        ),
        (json!({ "networkConfiguration": public }), json!({ "networkConfiguration": public, "launchType": "FARGATE" })),
        (json!({ "capacityProviderStrategy": [{ "capacityProvider": "own" }] }), json!({ "launchType": "EC2" })),
        (json!({ "gatewayConnectors": [{ "portName": "http" }] }), json!({})),
        (json!({ "serviceRegistries": [{ "registryArn": "arn:registry" }] }), json!({})),
    ] {
        let whole = |fields: &Value| CreateServiceRequest {
            service_name: Some("web".to_owned()),
            task_definition: Some("web".to_owned()),
            desired_count: Some(1),
            ..from_value(fields.clone()).unwrap()
        };
        let mut request = whole(&given);
        assert_eq!((adapt_service(&mut request, &mut |_| true), &request), (Vec::new(), &whole(&given)));
        assert!(!adapt_service(&mut request, &mut |_| false).is_empty(), "{given}");
        assert_eq!(request, whole(&expected));
        create_service(&request).unwrap();
    }
}
