//! Settings that contradict each other or AWS's platform.

use drydock_check::{Account, Verdict};
use drydock_kit::Query;
use serde_json::{Value, json};

use crate::support::{deploy, findings, stack};

fn properties<'a>(template: &'a mut Value, name: &str) -> &'a mut Value {
    &mut template["Resources"][name]["Properties"]
}

fn container(template: &mut Value) -> &mut Value {
    &mut properties(template, "Definition")["ContainerDefinitions"][0]
}

/// Asserts the verdict of the only finding with this name, and a part of its texts.
#[track_caller]
fn assert_found(template: &Value, name: &str, expected: Option<(Verdict, &str)>) {
    let all = findings(template);
    let named: Vec<_> = all.iter().filter(|finding| finding.name == name).collect();
    assert_eq!(named.len(), usize::from(expected.is_some()), "{expected:?} in {all:#?}");
    if let Some((verdict, part)) = expected {
        assert_eq!(named[0].verdict(), verdict, "{named:#?}");
        assert!(format!("{named:?}").contains(part), "{part} in {named:#?}");
    }
}

const fn fails(part: &str) -> Option<(Verdict, &str)> {
    Some((Verdict::WouldFailOnAws, part))
}

#[test]
fn exec_needs_writable_folders() {
    let mut template = stack();
    container(&mut template)["ReadonlyRootFilesystem"] = json!(true);
    assert_found(&template, "exec-read-only", None);
    properties(&mut template, "Service")["EnableExecuteCommand"] = json!(true);
    assert_found(&template, "exec-read-only", fails("container app"));
    properties(&mut template, "Definition")["Volumes"] = json!([{ "Name": "scratch" }]);
    container(&mut template)["MountPoints"] = json!([{ "SourceVolume": "scratch", "ContainerPath": "/var/log" }]);
    assert_found(&template, "exec-read-only", fails("container app"));
    container(&mut template)["MountPoints"][0]["ContainerPath"] = json!("/var");
    assert_found(&template, "exec-read-only", None);
}

#[test]
fn only_root_binds_low_ports_on_fargate() {
    for (user, port, limit, expected) in [
        ("1000", 80, "1024", fails("port 80")),
        ("app:root", 1023, "1024", fails("user app")),
        ("1000", 1024, "1024", None),
        ("0:1000", 80, "1024", None),
        ("1000", 80, "0", None),
    ] {
        let mut template = stack();
        let app = container(&mut template);
        app["User"] = json!(user);
        app["SystemControls"] = json!([{ "Namespace": "net.ipv4.ip_unprivileged_port_start", "Value": limit }]);
        app["PortMappings"].as_array_mut().unwrap().push(json!({ "ContainerPort": port }));
        assert_found(&template, "privileged-port", expected);
    }
}

#[test]
fn a_service_must_fit_its_load_balancer() {
    let mut template = stack();
    properties(&mut template, "Private")["AvailabilityZone"] = json!("us-east-1c");
    assert_found(&template, "zone-not-enabled", fails("no subnet in us-east-1c"));
    for (port, expected) in [("8080", None), ("80", Some((Verdict::Hint, "port 80")))] {
        properties(&mut template, "Targets")["HealthCheckPort"] = json!(port);
        assert_found(&template, "health-check-port", expected);
    }
}

#[test]
fn a_strategy_that_shifts_traffic_needs_a_rule_for_its_alternate_group() {
    let mut template = stack();
    template["Resources"]["Alternate"] = template["Resources"]["Targets"].clone();
    properties(&mut template, "Service")["LoadBalancers"][0]["AdvancedConfiguration"] =
        json!({ "AlternateTargetGroupArn": { "Ref": "Alternate" }, "ProductionListenerRule": { "Ref": "Listener" } });
    for (strategy, expected) in [("ROLLING", None), ("BLUE_GREEN", Some((Verdict::Hint, "No listener rule")))] {
        properties(&mut template, "Service")["DeploymentConfiguration"] = json!({ "Strategy": strategy });
        assert_found(&template, "detached-alternate-group", expected);
    }
}

#[test]
fn a_subnet_has_five_addresses_less_than_its_range() {
    for (count, expected) in [(251, None), (252, fails("251 usable addresses"))] {
        let mut template = stack();
        properties(&mut template, "Service")["DesiredCount"] = json!(count);
        assert_found(&template, "subnet-too-small", expected);
    }
}

#[test]
fn percentages_are_rounded_against_the_deployment() {
    for (count, minimum, maximum, expected) in [
        (1, 50, 150, fails("to 200")),
        (3, 100, 133, fails("to 134")),
        (3, 100, 134, None),
        (2, 50, 120, None),
        (0, 50, 150, None),
    ] {
        let mut template = stack();
        let service = properties(&mut template, "Service");
        service["DesiredCount"] = json!(count);
        service["DeploymentConfiguration"] = json!({ "MinimumHealthyPercent": minimum, "MaximumPercent": maximum });
        assert_found(&template, "deployment-has-no-room", expected);
    }
}

#[test]
fn a_missing_resource_fails_in_a_cluster_and_is_unknown_to_a_template() {
    let mut template = stack();
    container(&mut template)["LogConfiguration"]["Options"]["awslogs-group"] = json!("/ecs/other");
    container(&mut template)["Secrets"][0]["ValueFrom"] = json!("/shop/token");
    let deployed = deploy(&template.to_string());
    let live = drydock_check::examine(&Account::new(Query::new(&deployed.state, &deployed.scope))).into_findings();
    for (name, resource) in [("missing-log-group", "/ecs/other"), ("missing-secret", "/shop/token")] {
        assert_found(&template, name, Some((Verdict::NotChecked, resource)));
        let finding = live.iter().find(|finding| finding.name == name).unwrap();
        assert_eq!(finding.verdict(), Verdict::WouldFailOnAws);
    }
}

#[test]
fn a_secret_is_named_by_its_arn() {
    let mut template = stack();
    properties(&mut template, "Secret")["Name"] = json!("token");
    container(&mut template)["Secrets"][0]["ValueFrom"] = json!("token");
    assert_found(&template, "missing-secret", fails("Parameter Store"));
}

#[test]
fn a_new_repository_is_empty() {
    let mut template = stack();
    template["Resources"]["Images"] = json!({ "Type": "AWS::ECR::Repository" });
    container(&mut template)["Image"] = json!({ "Fn::Sub": "${Images.RepositoryUri}:v1" });
    assert_found(&template, "missing-image", fails("still empty"));
    properties(&mut template, "Service")["DesiredCount"] = json!(0);
    assert_found(&template, "missing-image", None);
}

#[test]
fn a_schedule_must_fit_its_task_definition() {
    let network = json!({ "AwsvpcConfiguration": { "Subnets": [{ "Ref": "Private" }] } });
    for (mut parameters, container, expected) in [
        (json!({ "LaunchType": "FARGATE", "NetworkConfiguration": network }), "app", None),
        (json!({ "LaunchType": "FARGATE", "NetworkConfiguration": network }), "job", fails("container job")),
        (json!({ "NetworkConfiguration": network }), "app", Some((Verdict::Hint, "start on EC2"))),
        (json!({}), "app", fails("Network Configuration must be provided")),
    ] {
        parameters["TaskDefinitionArn"] = json!({ "Ref": "Definition" });
        let mut template = stack();
        template["Resources"]["Nightly"] = json!({ "Type": "AWS::Scheduler::Schedule", "Properties": {
            "ScheduleExpression": "rate(1 day)",
            "FlexibleTimeWindow": { "Mode": "OFF" },
            "Target": {
                "Arn": { "Fn::GetAtt": ["Cluster", "Arn"] },
                "RoleArn": { "Fn::GetAtt": ["ExecutionRole", "Arn"] },
                "Input": json!({ "containerOverrides": [{ "name": container }] }).to_string(),
                "EcsParameters": parameters,
            },
        } });
        assert_found(&template, "task-request-refused", expected);
    }
}

#[test]
fn a_schedule_is_judged_by_the_request_that_it_would_make() {
    let mut deployed = deploy(crate::support::SHOP);
    let parameters = json!({
        "TaskDefinitionArn": deployed.id("Definition"), "TaskCount": 3, "Group": "$.detail.group", "Tags": [{ "Team": "shop" }],
    });
    let target = json!({
        "Arn": "arn:aws:ecs:us-east-1:123456789012:cluster/shop", "RoleArn": "arn:aws:iam::123456789012:role/nightly",
        "Input": r#"{"cpu": "512", "reason": "nightly"}"#, "EcsParameters": parameters,
    });
    let schedule = json!({ "Name": "nightly", "ScheduleExpression": "rate(1 day)", "FlexibleTimeWindow": { "Mode": "OFF" }, "Target": target });
    deployed.call("scheduler:CreateSchedule", schedule);
    let expected = json!({
        "cluster": target["Arn"], "taskDefinition": deployed.id("Definition"), "count": 3, "overrides": { "cpu": "512" },
        "tags": [{ "key": "Team", "value": "shop" }],
    });
    assert_eq!(
        deployed.account().automation().unwrap().targets[0].run_task,
        Some(serde_json::from_value(expected).unwrap())
    );
}

fn with_alarm(namespace: &str, metric: &str, dimensions: Value) -> Value {
    let pairs = dimensions.as_object().unwrap().iter();
    let dimensions: Value = pairs.map(|(name, value)| json!({ "Name": name, "Value": value })).collect();
    json!({ "Resources": {
        "Queue": { "Type": "AWS::SQS::Queue", "Properties": { "QueueName": "jobs" } },
        "Cluster": { "Type": "AWS::ECS::Cluster", "Properties": { "ClusterName": "shop" } },
        "Alarm": { "Type": "AWS::CloudWatch::Alarm", "Properties": {
            "Namespace": namespace, "MetricName": metric, "Dimensions": dimensions, "Statistic": "Sum", "Period": 60,
            "EvaluationPeriods": 1, "Threshold": 1, "ComparisonOperator": "GreaterThanThreshold",
        } },
    } })
}

#[test]
fn an_alarm_needs_a_metric_that_aws_publishes() {
    let unknown = |part| Some((Verdict::NotChecked, part));
    let cluster = || json!({ "ClusterName": "shop" });
    let group = || json!({ "TargetGroup": "targetgroup/web/1" });
    for (namespace, metric, dimensions, expected) in [
        ("AWS/SQS", "NumberOfMessagesSent", json!({ "QueueName": "jobs" }), None),
        ("AWS/SQS", "NumberOfMessagesSent", json!({ "QueueName": { "Ref": "Queue" } }), fails("the queue's name")),
        ("AWS/SQS", "NumberOfMessagesSent", json!({ "QueueName": "job" }), unknown("No queue has the name job.")),
        ("AWS/SQS", "NumberOfMessagesSent", json!({ "Queue": "jobs" }), fails("no dimension Queue.")),
        ("AWS/SQS", "NumberOfMessagesSent", json!({}), fails("Add the dimension QueueName")),
        ("AWS/ECS", "CPUUtilization", cluster(), None),
        ("AWS/ECS", "CpuUtilization", cluster(), fails("Write CPUUtilization")),
        ("AWS/ECS", "CPUUtilization", json!({ "ServiceName": "web" }), fails("Add the dimension ClusterName")),
        (
            "AWS/ECS",
            "CPUUtilization",
            json!({ "ClusterName": "shop", "ServiceName": "web" }),
            unknown("no service web"),
        ),
        ("AWS/ECS", "RunningTaskCount", cluster(), fails("ECS/ContainerInsights")),
        ("ECS/ContainerInsights", "TaskCount", cluster(), Some((Verdict::Hint, "doesn't enable Container Insights"))),
        ("AWS/ApplicationELB", "RequestCountPerTarget", group(), None),
        ("AWS/ApplicationELB", "UnHealthyHostCount", group(), fails("Add the dimension LoadBalancer")),
        ("AWS/ApplicationELB", "RequestCount", json!({ "LoadBalancer": "web" }), fails("arn_suffix")),
        ("Shop", "Orders", json!({ "QueueName": "a:b" }), None),
    ] {
        assert_found(&with_alarm(namespace, metric, dimensions), "alarm-without-data", expected);
    }
    let idle = with_alarm("AWS/SQS", "NumberOfEmptyReceives", json!({ "QueueName": "jobs" }));
    assert_found(&idle, "metric-not-published", unknown("never publishes NumberOfEmptyReceives"));
}

#[test]
fn a_template_shows_the_keys_of_its_secret() {
    for (value, expected) in
        [(r#"{"token":"a"}"#, None), (r#"{"Token":"a"}"#, fails("no key token")), ("a", fails("isn't a JSON object"))]
    {
        let mut template = stack();
        properties(&mut template, "Secret")["SecretString"] = json!(value);
        assert_found(&template, "missing-secret-key", expected);
    }
}

#[test]
fn a_database_adds_its_address_to_a_secret() {
    let mut template = stack();
    template["Resources"]["Database"] = json!({ "Type": "AWS::RDS::DBInstance", "Properties": {
        "Engine": "postgres", "DBInstanceClass": "db.t3.micro", "AllocatedStorage": "20", "MasterUsername": "shop",
        "ManageMasterUserPassword": true,
    } });
    template["Resources"]["Link"] = json!({ "Type": "AWS::SecretsManager::SecretTargetAttachment", "Properties": {
        "SecretId": { "Ref": "Secret" }, "TargetId": { "Ref": "Database" }, "TargetType": "AWS::RDS::DBInstance",
    } });
    container(&mut template)["Secrets"] = json!([
        { "Name": "HOST", "ValueFrom": { "Fn::Sub": "${Link}:host::" } },
        { "Name": "PASSWORD", "ValueFrom": { "Fn::Sub": "${Database.MasterUserSecret.SecretArn}:password::" } },
    ]);
    assert_found(&template, "missing-secret-key", None);
    assert_found(&template, "rotated-password", Some((Verdict::Hint, "seven days")));
}

#[test]
fn references_need_the_form_that_ecs_reads() {
    let mut template = stack();
    container(&mut template)["Secrets"][0]["ValueFrom"] = json!({ "Fn::Sub": "${Secret}:token" });
    assert_found(&template, "missing-secret", fails("three colons"));
    container(&mut template)["LogConfiguration"]["Options"]["awslogs-region"] = json!("eu-west-1");
    assert_found(&template, "missing-log-group", Some((Verdict::Hint, "awslogs-region is eu-west-1")));
    container(&mut template)["LogConfiguration"]["Options"]["awslogs-group"] = json!({ "Fn::GetAtt": ["Logs", "Arn"] });
    assert_found(&template, "missing-log-group", fails("is an ARN"));
}
