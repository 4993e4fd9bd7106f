//! `drydock simulate --from-aws` with a fake AWS CLI: its calls, what it copies, and how it fails.

mod account;

use serde_json::{Value, json};

use account::{ANY, Account, ECS, GROUP, assert_parts, definition, output, service};

fn plain_account() -> Account {
    Account::with(&[service("web", json!({}))])
}

fn balanced_account() -> Account {
    let balancer = json!({ "targetGroupArn": GROUP, "containerName": "app", "containerPort": 80 });
    Account::with(&[service("web", json!({ "loadBalancers": [balancer] }))])
}

#[test]
fn the_cli_keeps_its_own_settings_and_gets_names_only_inside_json() {
    let account = plain_account();
    let variables = [
        ("DRYDOCK_REGION", "us-east-2"),
        ("DRYDOCK_ENDPOINT", "127.0.0.1:1"),
        ("AWS_PROFILE", "prod"),
        ("AWS_PAGER", "less"),
    ];
    for name in ["file://calls", "--debug"] {
        let text = output(account.command(&format!("--from-aws --cluster={name}")).envs(variables), 2);
        assert_parts(&text, &[&format!("there is no cluster {name}\n"), "--cluster, such as shop"]);
        let call = format!("ecs describe-clusters --cli-input-json {{\"clusters\":[\"{name}\"]}} --output json\n");
        assert_parts(&account.read("calls"), &[&call]);
    }
    assert!(account.read("settings").lines().all(|line| line == "profile=prod pager= prompt=off"));
    account.rehearse(&format!("--cluster {ECS}:cluster/gone"), 2);
    let calls = account.read("calls");
    assert!(calls.ends_with(" --region=eu-west-1\n"), "{calls}");
    for (arguments, error) in [
        ("--region=file://calls", "isn't the name of a region"),
        ("--region us-east-2 --cluster arn:aws:ecs:eu-west-1:1:cluster/shop", "the cluster's ARN is in eu-west-1"),
        ("--endpoint 127.0.0.1:1", "set AWS_ENDPOINT_URL"),
        ("--stale", "are for Drydock's controllers"),
        ("--from-cluster", "--from-cluster"),
    ] {
        assert_parts(&account.rehearse(arguments, 2), &[error]);
    }
    assert_eq!(account.read("calls"), calls);
}

#[test]
fn errors_of_the_cli_are_explained() {
    let account = plain_account();
    assert_parts(&output(account.command("--from-aws").env("PATH", "no-such-folder"), 3), &["`aws` isn't in PATH"]);
    for (printed, code, expected) in [
        ("A warning\nUnable to locate credentials.", 3, "failed: Unable to locate credentials.\nhint: log in again"),
        ("aws: [ERROR]: You must specify a region.", 3, "hint: add --region"),
        ("usage: aws\naws: error: argument operation: Invalid choice\nhunter2", 3, "upgrade it"),
        ("An error occurred (ExpiredTokenException) when calling the X operation: Old.", 3, "aws sso login"),
        (
            "An error occurred (AccessDeniedException) when calling the X operation: User: ann",
            2,
            "User: ann\nhint: docs/guides/from-aws.md",
        ),
        ("Unable to parse response (syntax error):\nb'hunter2'", 3, "can't be parsed"),
        ("{ hunter2", 3, "didn't print a JSON object"),
        ("", 3, "exit status: 254"),
    ] {
        account.respond("describe-clusters", ANY, printed);
        let text = account.rehearse("", code);
        assert_parts(&text, &["`aws ecs describe-clusters`", expected]);
        assert!(!text.contains("hunter2"), "{text}");
    }
}

#[test]
fn a_throttled_call_is_repeated_and_a_denied_call_is_reported() {
    let account = balanced_account();
    let throttled =
        "An error occurred (ThrottlingException) when calling the X operation (reached max retries: 2): Rate exceeded";
    account.respond("list-services", "shop", throttled);
    let optional = [
        "describe-subnets",
        "list-tasks",
        "describe-scalable-targets",
        "describe-capacity-providers",
        "describe-target-groups",
        "describe-target-group-attributes",
    ];
    for operation in optional {
        account.refuse(operation, ANY, "AccessDenied");
    }
    account.rehearse("--scale web=2 --write next.json", 0);
    assert_eq!(account.read("calls").matches("list-services").count(), 2);
    let scenario = account.json("next.json");
    assert_parts(&scenario["unchecked"].to_string(), &optional);
    assert_eq!(scenario["subnets"], json!({ "subnet-1": "eu-west-1a", "subnet-2": "eu-west-1b" }));
}

#[test]
fn no_value_is_printed_or_written_and_the_scenario_still_plays() {
    let account = balanced_account();
    let container = json!({
        "environment": [{ "name": "PASSWORD", "value": "hunter2" }],
        "entryPoint": ["env", "PASSWORD=hunter2"], "command": ["hunter2"],
        "healthCheck": { "command": ["CMD-SHELL", "check hunter2"] },
        "dockerLabels": { "users": "hunter2", "drydock.sim/check-status": "200" },
        "logConfiguration": { "logDriver": "splunk", "options": { "splunk-url": "https://hunter2", "splunk-token": "hunter2" } },
        "stopTimeout": "hunter2",
    });
    account.respond("describe-task-definition", ANY, definition(json!({}), container));
    let delay = json!({ "Key": "deregistration_delay.timeout_seconds", "Value": "17" });
    account.respond("describe-target-group-attributes", ANY, json!({ "Attributes": [delay] }));
    let group = json!({ "TargetGroupArn": GROUP, "Protocol": "TCP", "HealthCheckIntervalSeconds": 10, "HealthCheckTimeoutSeconds": 10 });
    account.respond("describe-target-groups", ANY, json!({ "TargetGroups": [group] }));
    let printed = account.rehearse("--deploy web=web:8 --write next.json --report page.html -o json", 0);
    let files =
        ["next.json", "next.web-1.json", "next.web-2.json", "page.html", "calls"].map(|file| account.read(file));
    for text in files.iter().chain([&printed]) {
        assert!(!text.contains("hunter2"), "{text}");
    }
    let written = &account.json("next.web-2.json")["containerDefinitions"][0];
    assert_eq!(written["environment"], json!([{ "name": "PASSWORD", "value": "omitted" }]));
    assert_eq!(written["healthCheck"]["command"], json!(["CMD-SHELL", "omitted"]));
    assert_eq!(written["dockerLabels"]["drydock.sim/check-status"], "200");
    let expected =
        json!({ "deregistration_delay_seconds": 17, "interval_seconds": 10, "timeout_seconds": 10, "network": true });
    assert_eq!(account.json("next.json")["target_groups"][GROUP], expected);
    output(&mut account.command("next.json"), 0);
    // Without --from-aws, scripts may register the written task definitions.
    account.write("next.web-2.json", &account.read("next.web-2.json").replace("omitted", "hunter2"));
    output(&mut account.command("next.json --write local.json"), 0);
    assert_eq!(account.read("local.web-2.json"), account.read("next.web-2.json"));
}

fn service_names(scenario: &Value) -> Vec<&str> {
    scenario["services"].as_array().unwrap().iter().map(|service| service["name"].as_str().unwrap()).collect()
}

#[test]
fn unusual_services_are_adapted_or_left_out() {
    let task_set = json!({ "status": "PRIMARY", "taskDefinition": "external:1", "launchType": "FARGATE" });
    let alarms = json!({ "alarmNames": ["errors"], "enable": true, "rollback": true });
    let account = Account::with(&[
        service(
            "classic",
            json!({ "loadBalancers": [{ "loadBalancerName": "old" }], "healthCheckGracePeriodSeconds": 9 }),
        ),
        service("code", json!({ "deploymentController": { "type": "CODE_DEPLOY" }, "platformVersion": "1.3.0" })),
        service("denied", json!({})),
        service(
            "external",
            json!({ "deploymentController": { "type": "EXTERNAL" }, "taskDefinition": null, "launchType": null, "taskSets": [task_set] }),
        ),
        service(
            "future",
            json!({ "propagateTags": "GALAXY", "newField": 1, "deploymentConfiguration": { "alarms": alarms, "bakeTimeInMinutes": 5 } }),
        ),
        service("homeless", json!({ "launchType": "EC2" })),
        service("refused", json!({ "networkConfiguration": null })),
        service(
            "spot",
            json!({ "capacityProviderStrategy": [{ "capacityProvider": "FARGATE_SPOT", "weight": 1 }],
            "deploymentConfiguration": { "strategy": "CANARY", "bakeTimeInMinutes": 0, "canaryConfiguration": { "canaryPercent": 5 } },
            "deployments": [{ "status": "PRIMARY", "serviceConnectConfiguration": { "enabled": true } }] }),
        ),
        service("windows", json!({ "platformVersion": "1.0.0" })),
    ]);
    let windows = json!({ "runtimePlatform": { "operatingSystemFamily": "WINDOWS_SERVER_2022_CORE" } });
    account.respond("describe-task-definition", "windows", definition(windows, json!({})));
    account.refuse("describe-task-definition", "denied", "AccessDeniedException");
    account.respond("describe-alarms", "{", json!({ "MetricAlarms": [{ "AlarmName": "errors", "NewField": 1 }] }));
    let copied = ["classic", "code", "external", "future", "spot", "windows"];
    account.rehearse(&format!("--write next.json --deploy {}", copied.join(" --deploy ")), 0);
    let scenario = account.json("next.json");
    assert_eq!(service_names(&scenario), copied);
    let unchecked = [
        "Classic Load Balancer of classic",
        "controller of code",
        "controller of external",
        "GALAXY",
        "an alarm of future",
        "service denied, which",
        "service homeless, which",
        "service refused, which",
        "Service Connect traffic of spot",
        "gradual traffic shift of spot",
        "the Windows platform",
    ];
    assert_parts(&scenario["unchecked"].to_string(), &unchecked);
    assert_parts(
        &account.rehearse("--deploy refused", 2),
        &["the service refused can't be rehearsed: CreateService is refused"],
    );
}

#[test]
fn a_large_cluster_is_read_in_batches_and_without_unrelated_services() {
    let services: Vec<Value> = (10..31).map(|number| service(&format!("app{number}"), json!({}))).collect();
    let account = Account::with(&services);
    let tasks: Vec<String> = (0..100).map(|number| format!("task-{number}")).collect();
    account.respond("list-tasks", ANY, json!({ "taskArns": tasks, "nextToken": "more" }));
    account.respond("list-tasks", "more", json!({ "taskArns": ["task-100"] }));
    account.rehearse("--scale app30=2 --write next.json", 0);
    assert_eq!(service_names(&account.json("next.json")), ["app30"]);
    for (operation, count) in
        [("describe-services", 3), ("describe-tasks", 2), ("describe-task-definition", 1), ("describe-alarms", 0)]
    {
        assert_eq!(account.read("calls").matches(operation).count(), count, "{operation}");
    }
}

#[test]
fn a_full_auto_scaling_group_grows_up_to_its_maximum() {
    let changes = json!({ "launchType": null, "capacityProviderStrategy": [{ "capacityProvider": "pool", "weight": 1 }],
        "placementConstraints": [{ "type": "memberOf", "expression": "attribute:ecs.ami-id == ami-1" }] });
    let account = Account::with(&[service("trainer", changes), service("web", json!({}))]);
    let gpu = json!({ "resourceRequirements": [{ "type": "GPU", "value": "1" }] });
    account.respond("describe-task-definition", "trainer", definition(json!({}), gpu));
    let instance = |id: &str, provider: &str| {
        json!({
            "ec2InstanceId": id, "agentConnected": true, "capacityProviderName": provider,
            "attributes": [{ "name": "ecs.availability-zone", "value": "eu-west-1a" }],
            "registeredResources": [{ "name": "CPU", "integerValue": 1024 }, { "name": "MEMORY", "integerValue": 4096 }],
        })
    };
    account.respond("list-container-instances", ANY, json!({ "containerInstanceArns": ["1", "2"] }));
    account.respond(
        "describe-container-instances",
        ANY,
        json!({ "containerInstances": [instance("i-1", "pool"), instance("i-2", "other")] }),
    );
    let provider = json!({ "autoScalingGroupArn": "arn:aws:autoscaling:::autoScalingGroup:1:autoScalingGroupName/fleet", "managedScaling": { "status": "ENABLED" } });
    account.respond(
        "describe-capacity-providers",
        ANY,
        json!({ "capacityProviders": [{ "name": "pool", "autoScalingGroupProvider": provider }] }),
    );
    let group = json!({ "AutoScalingGroupName": "fleet", "MaxSize": 3 });
    account.respond("describe-auto-scaling-groups", "fleet", json!({ "AutoScalingGroups": [group] }));
    account.rehearse("--until 2m --scale trainer=3 --scale web=9 --drain i-2", 0);
    account.rehearse("--until 2m --scale trainer=4", 4);
}

#[test]
fn only_resources_that_aws_reports_as_missing_are_hazards() {
    let account = plain_account();
    let secret = |name: &str| format!("arn:aws:secretsmanager:eu-west-2:123456789012:secret:{name}");
    let secrets = ["fine:key::", "fine::OLD:", "gone", "deleted", "empty", "hidden"].map(secret);
    let parameters = [
        "/app/key:2",
        "/app/key:3",
        "/app/lost",
        "/aws/service/public",
        "arn:aws:ssm:eu-west-1:123456789012:parameter/flat",
        "arn:aws:ssm:eu-west-1:999999999999:parameter/shared",
    ];
    let sources = secrets.iter().map(String::as_str).chain(parameters).enumerate();
    let sources: Vec<Value> =
        sources.map(|(index, source)| json!({ "name": format!("V{index}"), "valueFrom": source })).collect();
    let container = |name: &str, image: &str, group: &str| {
        json!({
            "name": name, "image": format!("123456789012.dkr.ecr.eu-west-1.amazonaws.com/{image}"), "secrets": sources,
            "logConfiguration": { "logDriver": "awslogs", "options": { "awslogs-group": group, "awslogs-region": "eu-west-1", "awslogs-stream-prefix": "ecs" } },
        })
    };
    let containers = [
        container("a", "web:1", "web-logs"),
        container("b", "web:typo", "web"),
        container("c", "hub/redis:typo", "web"),
    ];
    account.respond(
        "describe-task-definition",
        "web:8",
        definition(json!({ "containerDefinitions": containers }), json!({})),
    );
    account.respond("describe-secret", "fine\"", json!({ "VersionIdsToStages": { "1": ["AWSCURRENT"] } }));
    account.respond("describe-secret", "deleted", json!({ "DeletedDate": 1 }));
    account.refuse("describe-secret", "gone", "ResourceNotFoundException");
    account.refuse("describe-secret", "hidden", "AccessDeniedException");
    account.respond(
        "describe-parameters",
        ANY,
        json!({ "Parameters": [{ "Name": "/app/key", "Version": 2 }, { "Name": "flat" }] }),
    );
    account.respond("describe-log-groups", ANY, json!({ "logGroups": [{ "logGroupName": "web-logs" }] }));
    account.refuse("describe-images", "typo", "ImageNotFoundException");
    account.respond(
        "describe-pull-through-cache-rules",
        ANY,
        json!({ "pullThroughCacheRules": [{ "ecrRepositoryPrefix": "hub" }] }),
    );
    let text = account.rehearse("--deploy web=web:8 --write next.json", 4);
    let scenario = account.json("next.json");
    let causes: Vec<&str> =
        scenario["hazards"].as_array().unwrap().iter().map(|hazard| hazard["cause"].as_str().unwrap()).collect();
    let expected = [
        "the parameter /app/key has no version 3",
        "the parameter /app/lost doesn't exist",
        "the log group web doesn't exist",
        "the image web:typo isn't in ECR",
        ":deleted is scheduled for deletion",
        ":empty has no version AWSCURRENT",
        ":fine has no version OLD",
        ":gone doesn't exist",
    ];
    assert_eq!(causes.len(), expected.len(), "{causes:?}");
    assert_parts(&causes.join("\n"), &expected);
    assert_parts(text.lines().next().unwrap(), &["/app/key has no version 3"]);
    assert_parts(
        &scenario["unchecked"].to_string(),
        &["all secrets exist", "/aws/service/public", "parameter/shared", "hub/redis", "IAM"],
    );
    let calls = account.read("calls");
    assert_parts(&calls, &[":gone\"} --output json --region=eu-west-2\n"]);
    for operation in calls.lines().map(|call| call.split(' ').nth(1).unwrap()) {
        assert!(operation.starts_with("describe-") || operation.starts_with("list-"), "{operation}");
    }
}

#[test]
fn the_guides_policy_allows_exactly_the_calls() {
    fn operations(text: &str) -> std::collections::BTreeSet<&str> {
        let names = text.split(['"', ':']).filter(|name| name.bytes().all(|byte| byte.is_ascii_alphabetic()));
        names.filter(|name| ["Describe", "Get", "List"].iter().any(|verb| name.starts_with(verb))).collect()
    }
    let calls = operations(include_str!("../../client/src/aws_cli/calls.rs"));
    assert!(calls.contains("DescribeServices"));
    let guides = ["from-aws", "saved-account"].map(|name| {
        std::fs::read_to_string(format!("{}/../docs/guides/{name}.md", env!("CARGO_MANIFEST_DIR"))).unwrap()
    });
    assert_eq!(&operations(&guides[0]) | &operations(&guides[1]), calls);
}
