//! What each operation refuses without looking at the state.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, missing_docs)]

use drydock_model::error::AwsError;
use drydock_model::refusals;
use drydock_model::requests::{
    check_network_mode, clusters, container_instances, overrides, protection, services, tagging, task_definitions,
    tasks,
};
use drydock_proto::ecs::{self, LaunchType};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Merges each patch into `base` and compares what is answered; `…` at the end of what is expected stands for the rest.
fn check<R: DeserializeOwned, T>(validate: fn(&R) -> Result<T, AwsError>, base: &Value, table: &[(&str, &str)]) {
    for (patch, expected) in table {
        let mut request = base.clone();
        let patch: Value = serde_json::from_str(patch).unwrap_or_else(|error| panic!("{error}: {patch}"));
        for (name, value) in patch.as_object().unwrap() {
            request[name] = value.clone();
        }
        let request: R = serde_json::from_value(request).unwrap();
        let found = validate(&request).map_or_else(|error| error.to_string(), |_| "ok".to_owned());
        let expected = expected.replacen("invalid: ", "InvalidParameterException: ", 1);
        let expected = expected.replacen("unsupported: ", "UnsupportedFeatureException: ", 1);
        match expected.strip_suffix('…') {
            Some(start) => assert!(found.starts_with(start), "{patch}\n{found}"),
            None => assert_eq!(found, expected, "{patch}"),
        }
    }
}

/// As many ids, which can be names, too.
fn names(count: usize) -> String {
    json!((0..count).map(|at| format!("{at:032x}")).collect::<Vec<_>>()).to_string()
}

// rule: 2.7/describe-caps
#[test]
fn clusters() {
    let long = "x".repeat(256);
    let exec = |settings: &str| format!(r#"{{"configuration": {{"executeCommandConfiguration": {settings}}}}}"#);
    check(
        |request| clusters::create_cluster(request).map(|_| ()),
        &json!({}),
        &[
            ("{}", "ok"),
            (r#"{"clusterName": "prod-1"}"#, "ok"),
            (r#"{"clusterName": "a b"}"#, "invalid: Cluster name must match…"),
            (&format!(r#"{{"clusterName": "{long}"}}"#), "invalid: Cluster name must match…"),
            (r#"{"settings": [{"name": "containerInsights", "value": "disabled"}]}"#, "ok"),
            (r#"{"settings": [{"name": "containerInsights", "value": "enabled"}]}"#, "ok"),
            (r#"{"settings": [{"name": "containerInsights", "value": "enhanced"}]}"#, "ok"),
            (r#"{"settings": [{"name": "containerInsights", "value": "yes"}]}"#, "invalid: Invalid setting…"),
            (r#"{"capacityProviders": ["FARGATE"]}"#, "ok"),
            (r#"{"configuration": {}}"#, "ok"),
            (&exec(r#"{"logging": "NONE"}"#), "ok"),
            (
                &exec(r#"{"logging": "OVERRIDE"}"#),
                "invalid: A CloudWatch log group name or S3 bucket name must be specified when overriding…",
            ),
            (&exec(r#"{"logConfiguration": {}}"#), "invalid: You must set logging to…"),
            (&exec(r#"{"logging": "OVERRIDE", "logConfiguration": {"cloudWatchLogGroupName": "g"}}"#), "ok"),
            (&exec(r#"{"kmsKeyId": "k"}"#), "ok"),
            (&exec(r#"{"logging": "OVERRIDE", "logConfiguration": {"cloudWatchEncryptionEnabled": true}}"#), "ok"),
            (&exec(r#"{"logging": "OVERRIDE", "logConfiguration": {"s3BucketName": "b"}}"#), "ok"),
            (r#"{"configuration": {"managedStorageConfiguration": {"kmsKeyId": "k"}}}"#, "ok"),
        ],
    );
    check(
        clusters::describe_clusters,
        &json!({}),
        &[
            ("{}", "ok"),
            (&format!(r#"{{"clusters": {}}}"#, names(100)), "ok"),
            (&format!(r#"{{"clusters": {}}}"#, names(101)), "invalid: clusters can have at most 100 items."),
        ],
    );
    check(clusters::delete_cluster, &json!({}), &[("{}", "invalid: Cluster can not be blank.")]);
    check(clusters::update_cluster_settings, &json!({"cluster": "c"}), &[("{}", "invalid: settings cannot be empty.")]);
    check(
        clusters::list_clusters,
        &json!({}),
        &[(r#"{"maxResults": 101}"#, "invalid: Max results can not be greater than 100")],
    );
}

// rule: 2.3/replica-desired-count, 2.7/tasks-a-service, 2.7/subnets-and-groups, 2.7/client-token, 2.2/platform-ec2
// rule: 2.4/capacity-exclusive
#[test]
fn create_service() {
    let vpc = |subnets: usize, groups: usize| {
        format!(
            r#"{{"networkConfiguration": {{"awsvpcConfiguration": {{"subnets": {}, "securityGroups": {}}}}}}}"#,
            names(subnets),
            names(groups)
        )
    };
    let percents = |min: &str, max: &str| {
        format!(r#"{{"deploymentConfiguration": {{"minimumHealthyPercent": {min}, "maximumPercent": {max}}}}}"#)
    };
    let both = "invalid: Both maximumPercent and minimumHealthyPercent cannot be 100 as this will block deployments.";
    check(
        services::create_service,
        &json!({"serviceName": "web", "taskDefinition": "web:1", "desiredCount": 3}),
        &[
            ("{}", "ok"),
            (r#"{"serviceName": null}"#, "invalid: serviceName should not be null or empty."),
            (r#"{"serviceName": "a.b"}"#, r"invalid: ServiceName must match ^[a-zA-Z0-9\-_]{1,255}$, but was a.b"),
            (r#"{"taskDefinition": null}"#, "invalid: Task Definition can not be blank."),
            (r#"{"desiredCount": null}"#, "invalid: DesiredCount is missing"),
            (r#"{"desiredCount": -1}"#, "invalid: Task count can not be lesser than 0"),
            (r#"{"desiredCount": 0}"#, "ok"),
            (r#"{"healthCheckGracePeriodSeconds": 60}"#, "ok"),
            (
                r#"{"healthCheckGracePeriodSeconds": -1}"#,
                "invalid: healthCheckGracePeriodSeconds must not be negative.",
            ),
            (r#"{"clientToken": "0123456789-0123456789-0123456789-012"}"#, "ok"),
            (r#"{"clientToken": "0123456789-0123456789-0123456789-01234"}"#, "invalid: clientToken must…"),
            (r#"{"clientToken": "a b"}"#, "invalid: clientToken must…"),
            (&vpc(16, 5), "ok"),
            (&vpc(0, 0), "invalid: subnets can not be empty."),
            (&vpc(17, 0), "invalid: subnets can have at most 16 items."),
            (&vpc(1, 6), "invalid: securityGroups can have at most 5 items."),
            (&percents("50", "150"), "ok"),
            (&percents("100", "null"), "ok"),
            (&percents("null", "100"), both),
            (&percents("100", "100"), both),
            (&percents("-1", "200"), "invalid: minimumHealthyPercent must be at least 0"),
            (&percents("0", "99"), "invalid: maximumPercent must be at least 100"),
            (r#"{"launchType": "FARGATE", "platformVersion": "LATEST"}"#, "ok"),
            (r#"{"launchType": "FARGATE", "platformVersion": "2"}"#, "PlatformUnknownException: …"),
            (
                r#"{"launchType": "EC2", "platformVersion": "LATEST"}"#,
                "invalid: The platform version must be null when specifying an EC2 launch type.",
            ),
            (
                r#"{"launchType": "EC2", "capacityProviderStrategy": [{"capacityProvider": "p"}]}"#,
                "invalid: Specifying both a launch type and capacity provider strategy is not supported. Remove one and try again.",
            ),
            // What Terraform sends whether configured or not.
            (
                r#"{"launchType": "EC2", "availabilityZoneRebalancing": "DISABLED", "capacityProviderStrategy": [],
                "schedulingStrategy": "REPLICA", "enableECSManagedTags": false, "enableExecuteCommand": false,
                "deploymentController": {"type": "ECS"}, "propagateTags": "NONE"}"#,
                "ok",
            ),
        ],
    );
}

#[test]
fn what_create_service_cannot_do_yet() {
    let mut seen = Vec::new();
    for (patch, field) in [
        // rule: 2.6/action-error-health-unknown
        (r#"{"loadBalancers": [{"loadBalancerName": "x"}]}"#, "loadBalancers: loadBalancerName"),
        (r#"{"vpcLatticeConfigurations": [{"portName": "p"}]}"#, "vpcLatticeConfigurations"),
    ] {
        let base = json!({"serviceName": "web", "taskDefinition": "web:1", "desiredCount": 3});
        check(services::create_service, &base, &[(patch, &format!("unsupported: {field} isn't supported: …"))]);
        seen.push(field);
    }
    for row in refusals::CREATE_SERVICE {
        assert!(seen.contains(&row.field), "{} is refused, but no line above shows it", row.field);
    }
}

#[test]
fn refusals_read_well_and_are_listed_once() {
    let mut rows: Vec<_> = refusals::all().into_iter().map(|row| (row.operation, row.field)).collect();
    let count = rows.len();
    assert!(count > 10);
    rows.sort_unstable();
    rows.dedup();
    assert_eq!(rows.len(), count);
    for row in refusals::all() {
        assert!(!row.reason.ends_with('.') && !row.field.contains('|'), "{row:?}");
    }
}

// rule: 2.7/describe-caps, 2.7/list-pages
#[test]
fn update_service() {
    check(
        services::update_service,
        &json!({"service": "web"}),
        &[
            ("{}", "ok"),
            (r#"{"service": null}"#, "invalid: Service can not be blank."),
            (r#"{"desiredCount": 10}"#, "ok"),
            (r#"{"desiredCount": -1}"#, "invalid: Task count can not be lesser than 0"),
            (r#"{"desiredCount": 5001}"#, "invalid: Task count can not be greater than 5000"),
            (r#"{"taskDefinition": ""}"#, "ok"),
            (r#"{"loadBalancers": [], "serviceRegistries": [], "placementStrategy": []}"#, "ok"),
            (
                r#"{"loadBalancers": [{"loadBalancerName": "x"}]}"#,
                "unsupported: loadBalancers: loadBalancerName isn't…",
            ),
            (r#"{"deploymentConfiguration": {"maximumPercent": 100}}"#, "ok"),
            (r#"{"deploymentConfiguration": {"maximumPercent": 100, "minimumHealthyPercent": 100}}"#, "invalid: Both…"),
            (r#"{"deploymentConfiguration": {"minimumHealthyPercent": 101}}"#, "invalid: minimumHealthyPercent must…"),
            (r#"{"platformVersion": "9"}"#, "PlatformUnknownException: …"),
        ],
    );
    check(
        services::describe_services,
        &json!({}),
        &[
            ("{}", "invalid: Services cannot be empty"),
            (&format!(r#"{{"services": {}}}"#, names(10)), "ok"),
            (&format!(r#"{{"services": {}}}"#, names(11)), "invalid: service names can have at most 10 items."),
        ],
    );
    let arn = "arn:aws:ecs:us-east-1:000000000000:service-deployment/default/web/1";
    check(
        services::describe_service_deployments,
        &json!({}),
        &[
            (&json!({ "serviceDeploymentArns": vec![arn; 20] }).to_string(), "ok"),
            (
                &json!({ "serviceDeploymentArns": vec![arn; 21] }).to_string(),
                "invalid: Service Deployment ARN count cannot exceed 20",
            ),
            (r#"{"serviceDeploymentArns": ["web"]}"#, "invalid: The ServiceDeployment ARN is invalid."),
        ],
    );
    let list: ecs::ListServicesRequest = serde_json::from_value(json!({"cluster": "c"})).unwrap();
    assert_eq!(services::list_services(&list).unwrap().limit, 10);
}

// rule: 2.3/daemon-no-count, 2.3/daemon-not-on-fargate, 2.3/daemon-controllers, 2.3/daemon-defaults
#[test]
fn daemon_services() {
    check(
        services::create_service,
        &json!({"serviceName": "s", "taskDefinition": "t", "schedulingStrategy": "DAEMON"}),
        &[
            ("{}", "ok"),
            (r#"{"desiredCount": 1}"#, "invalid: The daemon scheduling strategy does not support a desired count…"),
            (r#"{"desiredCount": 0}"#, "invalid: The daemon scheduling strategy does not support a desired count…"),
            (
                r#"{"placementStrategy": [{"type": "random"}]}"#,
                "invalid: The daemon scheduling strategy does not support placement strategies. Remove…",
            ),
            (r#"{"launchType": "FARGATE"}"#, "invalid: The daemon scheduling strategy does not support the FARGATE…"),
            (
                r#"{"deploymentController": {"type": "EXTERNAL"}}"#,
                "invalid: The daemon scheduling strategy does not support the CODE_DEPLOY and EXTERNAL…",
            ),
            (
                r#"{"deploymentController": {"type": "CODE_DEPLOY"}}"#,
                "invalid: The daemon scheduling strategy does not support the CODE_DEPLOY and EXTERNAL…",
            ),
            (
                r#"{"deploymentConfiguration": {"maximumPercent": 150}}"#,
                "invalid: The daemon scheduling strategy does not support values above 100 for maximumPercent…",
            ),
            (r#"{"deploymentConfiguration": {"minimumHealthyPercent": 50}}"#, "ok"),
            (
                r#"{"deploymentConfiguration": {"minimumHealthyPercent": 100}}"#,
                "invalid: Both maximumPercent and minimumHealthyPercent cannot be 100…",
            ),
        ],
    );
}

// rule: 2.3/protection-period
// rule: 2.7/protection-tasks
#[test]
fn task_protection() {
    let one = json!({"cluster": "c", "tasks": ["0123456789abcdef0123456789abcdef"], "protectionEnabled": true});
    check(
        protection::update_task_protection,
        &one,
        &[
            ("{}", "ok"),
            (r#"{"expiresInMinutes": 1}"#, "ok"),
            (r#"{"expiresInMinutes": 2880}"#, "ok"),
            (r#"{"expiresInMinutes": 0}"#, "invalid: expiresInMinutes must be at least 1"),
            (r#"{"expiresInMinutes": 5000}"#, "invalid: expiresInMinutes must be at most 2880"),
            (r#"{"protectionEnabled": false}"#, "ok"),
            (r#"{"protectionEnabled": false, "expiresInMinutes": 5}"#, "ok"),
            (r#"{"protectionEnabled": null}"#, "invalid: protectionEnabled must be specified."),
            (r#"{"cluster": null}"#, "invalid: Cluster can not be blank."),
            (&format!(r#"{{"tasks": {}}}"#, names(10)), "ok"),
            (&format!(r#"{{"tasks": {}}}"#, names(11)), "invalid: taskIds can have at most 10 items."),
            (r#"{"tasks": []}"#, "invalid: Tasks cannot be empty."),
        ],
    );
    let minutes = |request: Value| protection::update_task_protection(&serde_json::from_value(request).unwrap());
    assert_eq!(minutes(one), Ok(Some(120)));
    check(
        protection::get_task_protection,
        &json!({"cluster": "c"}),
        &[
            (&format!(r#"{{"tasks": {}}}"#, names(100)), "ok"),
            (&format!(r#"{{"tasks": {}}}"#, names(101)), "invalid: taskIds can have at most 100 items."),
            ("{}", "invalid: Tasks cannot be empty."),
        ],
    );
}

// rule: 2.7/run-task-count, 2.7/started-by-and-group, 2.7/client-token, 2.1/overrides-length, 2.1/overrides-obeyed
#[test]
fn run_task() {
    let long = "x".repeat(8_192);
    let overrides = |text: &str| format!(r#"{{"overrides": {text}}}"#);
    check(
        tasks::run_task,
        &json!({"taskDefinition": "web"}),
        &[
            ("{}", "ok"),
            (r#"{"taskDefinition": null}"#, "invalid: Task Definition can not be blank."),
            (r#"{"count": 10}"#, "ok"),
            (r#"{"count": 0}"#, "invalid: count must be between 1 and 10."),
            (r#"{"count": 11}"#, "invalid: count must be between 1 and 10."),
            (&format!(r#"{{"startedBy": "{}"}}"#, &long[..128]), "ok"),
            (&format!(r#"{{"startedBy": "{}"}}"#, &long[..129]), "invalid: startedBy longer than 128."),
            (r#"{"startedBy": "ECS Deploy"}"#, "ok"),
            (r#"{"startedBy": "a\tb"}"#, "invalid: startedBy contains invalid characters."),
            (&format!(r#"{{"group": "{}"}}"#, &long[..256]), "invalid: group longer than 255."),
            (r#"{"group": "service:web"}"#, "invalid: Invalid namespace for group."),
            (r#"{"group": "batch"}"#, "ok"),
            (&format!(r#"{{"clientToken": "{}"}}"#, &long[..64]), "ok"),
            (&format!(r#"{{"clientToken": "{}"}}"#, &long[..65]), "invalid: clientToken must…"),
            (r#"{"tags": [{"key": "aws:x", "value": "y"}]}"#, "invalid: Tag key must not start with aws:"),
            (r#"{"propagateTags": "TASK_DEFINITION", "enableECSManagedTags": true}"#, "ok"),
            (r#"{"propagateTags": "SERVICE"}"#, "invalid: Tags can't be propagated from a service…"),
            (&overrides(r#"{"cpu": ".5 vCPU", "containerOverrides": [{"name": "a", "command": ["x"]}]}"#), "ok"),
            (
                &overrides(&format!(r#"{{"containerOverrides": [{{"name": "{long}"}}]}}"#)),
                "invalid: Container Overrides length must be at most 8192",
            ),
            (
                &overrides(r#"{"cpu": "127"}"#),
                "ClientException: Invalid 'cpu' setting for task. For more information, see the Troubleshooting section of the Amazon ECS Developer Guide.",
            ),
            (&overrides(r#"{"cpu": "196608", "memory": "2 GB"}"#), "ok"),
            (
                &overrides(r#"{"memory": "0"}"#),
                "ClientException: Invalid 'memory' setting for task. For more information, see the Troubleshooting section of the Amazon ECS Developer Guide.",
            ),
            (&overrides(r#"{"ephemeralStorage": {"sizeInGiB": 20}}"#), "invalid: The ephemeralStorage sizeInGiB must…"),
            (&overrides(r#"{"ephemeralStorage": {"sizeInGiB": 200}}"#), "ok"),
            (
                &overrides(r#"{"cpu": "much"}"#),
                "ClientException: Invalid 'cpu' setting for task. For more information, see the Troubleshooting section of the Amazon ECS Developer Guide.",
            ),
            (&overrides(r#"{"containerOverrides": [{"name": "a"}, {"name": "a"}]}"#), "invalid: Duplicate override…"),
            (&overrides(r#"{"containerOverrides": [{}]}"#), "invalid: containerOverrides.name should not…"),
            (
                &overrides(r#"{"inferenceAcceleratorOverrides": [{"deviceName": "d"}]}"#),
                "unsupported: inferenceAccelerator…",
            ),
            (r#"{"placementStrategy": [{"type": "random"}]}"#, "ok"),
            (
                r#"{"placementConstraints": [{"type": "memberOf", "expression": "x"}]}"#,
                "invalid: Invalid expression: expected a subject but found 'x' at character 1.",
            ),
            (r#"{"enableExecuteCommand": true}"#, "ok"),
        ],
    );
}

// rule: 2.7/start-task-instances, 2.7/describe-caps, 2.2/text-tasks-empty
#[test]
fn other_task_operations() {
    check(
        tasks::start_task,
        &json!({"taskDefinition": "web", "containerInstances": ["0123456789abcdef0123456789abcdef"]}),
        &[
            ("{}", "ok"),
            (r#"{"containerInstances": []}"#, "invalid: Container Instances cannot be empty."),
            (&format!(r#"{{"containerInstances": {}}}"#, names(11)), "invalid: instanceIds can have at most 10 items."),
        ],
    );
    check(
        tasks::stop_task,
        &json!({"task": "0123456789abcdef0123456789abcdef"}),
        &[
            (r#"{"reason": "done"}"#, "ok"),
            (r#"{"task": ""}"#, "invalid: Task can not be blank."),
            (&format!(r#"{{"reason": "{}"}}"#, "x".repeat(1_025)), "invalid: reason longer than 1024."),
        ],
    );
    check(
        tasks::describe_tasks,
        &json!({}),
        &[
            ("{}", "invalid: Tasks cannot be empty."),
            (&format!(r#"{{"tasks": {}}}"#, names(101)), "invalid: taskIds can have at most 100 items."),
            (r#"{"tasks": [""]}"#, "invalid: Tasks can not be blank."),
        ],
    );
    check(
        tasks::list_tasks,
        &json!({}),
        &[
            (r#"{"startedBy": "me"}"#, "ok"),
            (r#"{"startedBy": "me", "family": "web"}"#, "invalid: cannot specify startedBy with other arguments"),
            (r#"{"startedBy": "me", "launchType": "EC2"}"#, "invalid: cannot specify startedBy with other arguments"),
            (r#"{"family": "web:2"}"#, "invalid: family contains invalid characters."),
            (r#"{"maxResults": 0}"#, "invalid: Max results can not be lesser than 1"),
            (r#"{"nextToken": "nonsense"}"#, "invalid: Invalid token nonsense"),
        ],
    );
}

// rule: 2.7/describe-caps
#[test]
fn container_instances() {
    check(
        container_instances::update_container_instances_state,
        &json!({"containerInstances": ["0123456789abcdef0123456789abcdef"]}),
        &[
            (r#"{"status": "DRAINING"}"#, "ok"),
            (r#"{"status": "INACTIVE"}"#, "invalid: Container instances status should be one of [ACTIVE,DRAINING]"),
            (
                &format!(r#"{{"status": "ACTIVE", "containerInstances": {}}}"#, names(11)),
                "invalid: instanceIds can have…",
            ),
        ],
    );
    check(
        container_instances::describe_container_instances,
        &json!({}),
        &[
            ("{}", "invalid: Container Instances cannot be empty."),
            (&format!(r#"{{"containerInstances": {}}}"#, names(100)), "ok"),
        ],
    );
    check(
        container_instances::list_container_instances,
        &json!({}),
        &[
            (r#"{"status": "DRAINING"}"#, "ok"),
            (r#"{"filter": "agentConnected == true"}"#, "ok"),
            (r#"{"filter": "agentConnected"}"#, "invalid: Invalid expression: expected an operator but found the end…"),
        ],
    );
}

// rule: 2.7/delete-definitions
#[test]
fn task_definition_references() {
    for (text, expected) in [
        ("web", "web None None"),
        ("web:17", "web Some(17) None"),
        ("arn:aws:ecs:us-east-1:123456789012:task-definition/web:3", "web Some(3) us-east-1/123456789012"),
        ("arn:aws:ecs:us-east-1:123456789012:task-definition/web", "web None us-east-1/123456789012"),
        ("arn:aws:ecs:us-east-1:123456789012:task/web", "ClientException: Invalid task definition ARN…"),
        ("arn:aws:s3:::web", "ClientException: Invalid task definition ARN…"),
        ("", "InvalidParameterException: Family should not be null or empty."),
        ("a b", "ClientException: Family contains invalid characters."),
        ("web:0", "ClientException: Invalid revision number. Number: 0"),
        ("web:+1", "ClientException: Invalid revision number. Number: +1"),
        ("web:1:2", "ClientException: Invalid revision number. Number: 1:2"),
        ("web:", "ClientException: Invalid revision number. Number: "),
    ] {
        let found = task_definitions::reference(text).map_or_else(
            |error| error.to_string(),
            |found| {
                let scope =
                    found.scope.map_or("None".to_owned(), |scope| format!("{}/{}", scope.region, scope.account));
                format!("{} {:?} {scope}", found.family, found.revision)
            },
        );
        assert!(
            expected.strip_suffix('…').map_or(found == expected, |start| found.starts_with(start)),
            "{text}: {found}"
        );
    }
    check(
        task_definitions::deregister_task_definition,
        &json!({}),
        &[
            (r#"{"taskDefinition": "web:1"}"#, "ok"),
            (r#"{"taskDefinition": "web"}"#, "invalid: Revision is missing"),
            (r#"{"taskDefinition": "no family"}"#, "invalid: Revision is missing"),
            (r#"{"taskDefinition": "arn:aws:ecs:r:000000000000:task-definition/web"}"#, "invalid: Revision is missing"),
        ],
    );
    check(
        task_definitions::delete_task_definitions,
        &json!({}),
        &[(
            &format!(r#"{{"taskDefinitions": {}}}"#, names(11)),
            "invalid: Size of TaskDefinition references list cannot exceed 10",
        )],
    );
}

#[test]
fn tags_of_a_resource() {
    let arn = "arn:aws:ecs:us-east-1:123456789012:cluster/default";
    check(
        tagging::tag_resource,
        &json!({"resourceArn": arn, "tags": [{"key": "a", "value": "b"}]}),
        &[
            ("{}", "ok"),
            (r#"{"resourceArn": "default"}"#, "invalid: The ARN provided is invalid."),
            (r#"{"tags": []}"#, "invalid: tags cannot be empty."),
        ],
    );
    check(
        tagging::untag_resource,
        &json!({"resourceArn": arn}),
        &[(r#"{"tagKeys": ["a"]}"#, "ok"), (r#"{"tagKeys": []}"#, "invalid: tagKeys cannot be empty.")],
    );
}

// rule: 2.2/text-launch-type, 2.2/text-network-needed, 2.2/text-network-not-valid, 2.1/overrides-unknown-container
#[test]
fn what_needs_the_task_definition() {
    let definition = |network: &str, compatibilities: &str| -> ecs::TaskDefinition {
        let text = format!(
            r#"{{"networkMode": {network}, "compatibilities": {compatibilities},
            "containerDefinitions": [{{"name": "app"}}]}}"#
        );
        serde_json::from_str(&text).unwrap()
    };
    let network = ecs::NetworkConfiguration::default();
    for (mode, compatible, given, launch_type, expected) in [
        (r#""awsvpc""#, r#"["EC2", "FARGATE"]"#, true, LaunchType::Fargate, "ok"),
        ("null", r#"["EC2"]"#, false, LaunchType::Ec2, "ok"),
        (
            r#""awsvpc""#,
            r#"["EC2"]"#,
            true,
            LaunchType::Fargate,
            "Task definition does not support launch_type FARGATE.",
        ),
        (
            r#""awsvpc""#,
            r#"["EC2"]"#,
            false,
            LaunchType::Ec2,
            "Network Configuration must be provided when networkMode 'awsvpc' is specified.",
        ),
        (
            r#""host""#,
            r#"["EC2"]"#,
            true,
            LaunchType::Ec2,
            "Network Configuration is not valid for the given networkMode of this task definition.",
        ),
    ] {
        let found = check_network_mode(&definition(mode, compatible), given.then_some(&network), launch_type);
        assert_eq!(found.map_or_else(|error| error.message, |()| "ok".to_owned()), expected);
    }
    let of = |name: &str| serde_json::from_value(json!({"containerOverrides": [{"name": name}]})).unwrap();
    let definition = definition("null", "[]");
    assert!(overrides::check_names(&of("app"), &definition).is_ok());
    let error = overrides::check_names(&of("db"), &definition).unwrap_err();
    assert_eq!(error.message, "Override for container named db is not a container in the TaskDefinition.");
}
