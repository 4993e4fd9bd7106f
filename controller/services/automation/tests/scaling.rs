//! Application Auto Scaling of the service `web`.

use drydock_proto::edge::TrafficMetric;
use drydock_state::balancing::arns::dimension;
use drydock_world::{elb, text};
use serde_json::{Value, json};

use crate::alarms::{PUT_ALARM, alarm};
use crate::cloud::{Cloud, with};
use crate::metrics::metric;

fn for_web(request: Value) -> Value {
    with(
        json!({ "ServiceNamespace": "ecs", "ScalableDimension": "ecs:service:DesiredCount", "ResourceId": "service/default/web" }),
        request,
    )
}

#[track_caller]
pub(crate) fn call(cloud: &mut Cloud, operation: &str, request: Value) -> Value {
    cloud.done(&format!("application-autoscaling:{operation}"), for_web(request))
}

fn scalable(count: u32, min: u32, max: u32) -> Cloud {
    let mut cloud = Cloud::new();
    cloud.start_service(json!({ "desiredCount": count }));
    call(&mut cloud, "RegisterScalableTarget", json!({ "MinCapacity": min, "MaxCapacity": max }));
    cloud
}

/// Adds a policy with a target of 50.
fn track(cloud: &mut Cloud, name: &str, configuration: Value) -> Value {
    let configuration = with(json!({ "TargetValue": 50 }), configuration);
    let policy = json!({ "PolicyName": name, "PolicyType": "TargetTrackingScaling", "TargetTrackingScalingPolicyConfiguration": configuration });
    call(cloud, "PutScalingPolicy", policy)
}

pub(crate) fn track_cpu(cloud: &mut Cloud) -> Value {
    track(
        cloud,
        "cpu",
        json!({ "PredefinedMetricSpecification": { "PredefinedMetricType": "ECSServiceAverageCPUUtilization" } }),
    )
}

fn step_policy(name: &str, steps: &[(Option<i32>, Option<i32>, i32)], configuration: Value) -> Value {
    let step = |(lower, upper, by): &(_, _, _)| {
        with(
            json!({ "MetricIntervalLowerBound": lower, "MetricIntervalUpperBound": upper }),
            json!({ "ScalingAdjustment": by }),
        )
    };
    let configuration = with(
        json!({ "AdjustmentType": "ChangeInCapacity", "StepAdjustments": steps.iter().map(step).collect::<Value>() }),
        configuration,
    );
    json!({ "PolicyName": name, "PolicyType": "StepScaling", "StepScalingPolicyConfiguration": configuration })
}

/// Adds a step policy with its alarm. `side` is `Greater` or `Less`.
fn add_steps(cloud: &mut Cloud, side: &str, steps: &[(Option<i32>, Option<i32>, i32)], configuration: Value) {
    let policy = call(cloud, "PutScalingPolicy", step_policy(side, steps, configuration));
    cloud.done(
        PUT_ALARM,
        alarm(
            side,
            json!({ "ComparisonOperator": format!("{side}ThanThreshold"), "AlarmActions": [policy["PolicyARN"]] }),
        ),
    );
}

/// Lets minutes pass, and returns the minute and the new count of each change.
fn changes(cloud: &mut Cloud, minutes: u64) -> Vec<(u64, u32)> {
    let change = |minute| {
        let before = cloud.desired();
        cloud.pass(1);
        (cloud.desired() != before).then(|| (minute, cloud.desired()))
    };
    (1..=minutes).filter_map(change).collect()
}

fn counts<const N: usize>(cloud: &mut Cloud, values: [u32; N]) -> [u32; N] {
    values.map(|value| {
        cloud.play(&[value]);
        cloud.desired()
    })
}

#[test]
fn cpu_scales_out_after_three_minutes_and_in_gradually_after_fifteen() {
    let mut cloud = scalable(2, 0, 20);
    let policy = track_cpu(&mut cloud);
    cloud.cpu = 380;
    assert_eq!(changes(&mut cloud, 10), [(3, 8)]);
    let activity = call(&mut cloud, "DescribeScalingActivities", json!({}))["ScalingActivities"][0].clone();
    assert_eq!(
        activity["Cause"],
        format!("monitor alarm {} in state ALARM triggered policy cpu", text(&policy, "/Alarms/0/AlarmName"))
    );
    assert_eq!(activity["StatusMessage"], "Successfully set desired count to 8. Change successfully fulfilled by ecs.");
    cloud.cpu = 0;
    assert_eq!(changes(&mut cloud, 17), [(15, 4)]);
    cloud.explains("The scale-in cooldown ends in");
    assert_eq!(changes(&mut cloud, 20), [(4, 2), (10, 1)]);
    cloud.explains("CPU and memory never scale a service to zero.");
    let all = call(&mut cloud, "DescribeScalingActivities", json!({ "IncludeNotScaledActivities": true }));
    assert_eq!(all["ScalingActivities"][0]["NotScaledReasons"][0]["Code"], "AutoScalingAnticipatedFlapping");
    call(&mut cloud, "DeregisterScalableTarget", json!({}));
    assert_eq!(cloud.done("cloudwatch:DescribeAlarms", json!({}))["MetricAlarms"], json!([]));
}

#[test]
fn a_high_resolution_scales_out_after_one_minute() {
    let mut cloud = Cloud::new();
    cloud.start_service(json!({ "monitoring": { "metricConfigurations": [{ "metricNames": ["CPUUtilization"], "resolutionSeconds": 20 }] } }));
    call(&mut cloud, "RegisterScalableTarget", json!({ "MinCapacity": 1, "MaxCapacity": 9 }));
    track(
        &mut cloud,
        "cpu",
        json!({ "PredefinedMetricSpecification": { "PredefinedMetricType": "ECSServiceAverageCPUUtilizationHighResolution" } }),
    );
    cloud.cpu = 140;
    assert_eq!(changes(&mut cloud, 3), [(1, 3)]);
}

#[test]
fn scaling_in_needs_every_policy_and_the_largest_count_wins() {
    let mut cloud = scalable(8, 1, 20);
    track_cpu(&mut cloud);
    track(
        &mut cloud,
        "own",
        json!({ "CustomizedMetricSpecification": { "Namespace": "app", "MetricName": "m", "Statistic": "Average" } }),
    );
    assert_eq!(changes(&mut cloud, 20), []);
    cloud.explains("m has no recent data");
    cloud.explains("all target tracking policies to agree");
    cloud.play(&[35; 15]);
    assert_eq!(cloud.desired(), 6);
}

/// The example of the Application Auto Scaling User Guide.
#[test]
fn steps_in_percent_are_rounded_as_on_aws() {
    let mut cloud = scalable(10, 1, 20);
    let percent = json!({ "AdjustmentType": "PercentChangeInCapacity", "Cooldown": 0 });
    add_steps(
        &mut cloud,
        "Greater",
        &[(Some(0), Some(10), 0), (Some(10), Some(20), 10), (Some(20), None, 30)],
        percent.clone(),
    );
    add_steps(
        &mut cloud,
        "Less",
        &[(Some(-10), Some(0), 0), (Some(-20), Some(-10), -10), (None, Some(-20), -30)],
        percent,
    );
    assert_eq!(counts(&mut cloud, [55, 60, 70, 40, 30]), [10, 11, 14, 13, 10]);
}

#[test]
fn a_larger_step_in_a_cooldown_adds_only_the_difference_even_after_a_restart() {
    let mut cloud = scalable(0, 0, 6);
    add_steps(&mut cloud, "Greater", &[(Some(0), Some(20), 2), (Some(20), None, 5)], json!({}));
    assert_eq!(counts(&mut cloud, [60]), [2]);
    cloud.restart();
    assert_eq!(counts(&mut cloud, [60, 80, 80, 80, 80, 80, 80]), [2, 5, 5, 5, 6, 6, 6]);
    cloud.explains("at its maximum capacity");
}

#[test]
fn suspension_and_deployments_hold_scaling_back() {
    let mut cloud = scalable(2, 1, 20);
    add_steps(&mut cloud, "Greater", &[(Some(0), None, 1)], json!({ "Cooldown": 0 }));
    add_steps(&mut cloud, "Less", &[(None, Some(0), -1)], json!({ "Cooldown": 0 }));
    call(&mut cloud, "RegisterScalableTarget", json!({ "SuspendedState": { "DynamicScalingOutSuspended": true } }));
    assert_eq!(counts(&mut cloud, [60]), [2]);
    cloud.explains("Scaling out is suspended.");
    call(&mut cloud, "RegisterScalableTarget", json!({ "SuspendedState": { "DynamicScalingOutSuspended": false } }));
    cloud.settle();
    assert_eq!(cloud.desired(), 2);
    cloud.explains("no data since scaling was resumed");
    assert_eq!(counts(&mut cloud, [60]), [3]);

    // Six tasks run during the deployment, but only three count.
    let slow = json!({ "strategy": "BLUE_GREEN", "bakeTimeInMinutes": 30 });
    cloud.done(
        "ecs:UpdateService",
        json!({ "service": "web", "forceNewDeployment": true, "deploymentConfiguration": slow }),
    );
    assert_eq!(counts(&mut cloud, [60, 40, 40]), [4, 4, 4]);
    cloud.explains("during a deployment");
}

#[test]
fn a_backlog_for_each_task_scales_from_zero_and_back() {
    let mut cloud = scalable(0, 0, 20);
    let query =
        |id, metric| json!({ "Id": id, "ReturnData": false, "MetricStat": { "Metric": metric, "Stat": "Average" } });
    let queries = [
        query("waiting", metric("AWS/SQS", "ApproximateNumberOfMessagesVisible", &[("QueueName", "inbox")])),
        query("tasks", metric("AWS/ECS", "LiveTaskCount", &[("ClusterName", "default"), ("ServiceName", "web")])),
        json!({ "Id": "each", "Expression": "IF(tasks > 0, waiting / tasks, waiting)", "ReturnData": true }),
    ];
    track(
        &mut cloud,
        "backlog",
        json!({ "TargetValue": 2, "ScaleInCooldown": 0, "CustomizedMetricSpecification": { "Metrics": queries } }),
    );
    assert_eq!(changes(&mut cloud, 3), []);
    for _ in 0..8 {
        cloud.done("sqs:SendMessage", json!({ "QueueUrl": "inbox", "MessageBody": "job" }));
    }
    assert_eq!(changes(&mut cloud, 10), [(1, 1), (3, 4)]);
    cloud.messages();
    assert_eq!(changes(&mut cloud, 20), [(15, 2), (16, 1), (17, 0)]);
}

#[test]
fn an_idle_service_sleeps_until_a_request_arrives() {
    let mut cloud = Cloud::new();
    let (balancer, group) = (elb::load_balancer(&mut cloud.world, "web"), elb::target_group(&mut cloud.world, "web"));
    elb::listener(&mut cloud.world, &balancer, &group);
    cloud.start_service(json!({ "loadBalancers": [elb::balancer(&group)] }));
    call(&mut cloud, "RegisterScalableTarget", json!({ "MinCapacity": 0, "MaxCapacity": 4 }));
    let requests = json!({ "PredefinedMetricType": "ALBRequestCountPerTarget", "ResourceLabel": format!("{}/{}", dimension(&balancer), dimension(&group)) });
    track(&mut cloud, "requests", json!({ "PredefinedMetricSpecification": requests }));
    for name in ["RequestCountPerTarget", "RequestsInFlight"] {
        let (load_balancer_arn, target_group_arn) = (balancer.clone(), group.clone());
        cloud.traffic.metrics =
            vec![TrafficMetric { load_balancer_arn, target_group_arn, name: name.to_owned(), value: 1.0, count: 1 }];
        assert_eq!(changes(&mut cloud, 20), [], "{name}");
    }
    assert!(drydock_automation::wake_request(&cloud.world.state, &group).is_none());
    cloud.traffic.metrics.clear();
    assert_eq!(changes(&mut cloud, 65), [(5, 0)]);
    cloud.explains("The service is asleep.");
    cloud.explains("secondsAtZero: 3600");
    cloud.explains("dollarsSaved: \"0.012");
    let (_, operation, request) = drydock_automation::wake_request(&cloud.world.state, &group).unwrap();
    drydock_world::ask_as_controller(&mut cloud.world, &format!("application-autoscaling:{operation}"), &request)
        .unwrap();
    assert_eq!(cloud.desired(), 1);
    assert_eq!(changes(&mut cloud, 10), [(6, 0)]);
}

#[test]
fn scheduled_actions_follow_their_time_zone_and_the_latest_prevails_after_an_outage() {
    let mut cloud = scalable(1, 2, 9);
    assert_eq!(cloud.desired(), 2);
    for (name, hour, count) in [("a-evening", 18, 0), ("b-morning", 8, 5)] {
        let action = json!({
            "ScheduledActionName": name, "Schedule": format!("cron(0 {hour} ? * MON-FRI *)"), "Timezone": "Europe/Berlin",
            "ScalableTargetAction": { "MinCapacity": count, "MaxCapacity": count },
        });
        call(&mut cloud, "PutScheduledAction", action);
    }
    cloud.explains("b-morning is due at 2027-01-01T07:00:00Z");
    for (time, expected) in
        [("01T06:59", 2), ("01T07:00", 5), ("01T17:00", 0), ("02T12:00", 0), ("05T20:00", 0), ("07T12:00", 5)]
    {
        cloud.world.now = crate::cloud::time(&format!("2027-01-{time}Z"));
        cloud.settle();
        assert_eq!(cloud.desired(), expected, "{time}");
    }
    for (name, hour, bound) in [("c", 14, "MinCapacity"), ("d", 13, "MaxCapacity")] {
        let schedule = format!("at(2027-01-07T{hour}:00:00)");
        call(
            &mut cloud,
            "PutScheduledAction",
            json!({ "ScheduledActionName": name, "Schedule": schedule, "ScalableTargetAction": { bound: 7 } }),
        );
    }
    cloud.world.now += 3 * 3_600_000;
    cloud.settle();
    assert_eq!(cloud.desired(), 7);
}

#[test]
fn invalid_requests_are_refused() {
    let mut cloud = scalable(1, 1, 2);
    let action =
        json!({ "ScheduledActionName": "a", "Schedule": "rate(1 day)", "ScalableTargetAction": { "MinCapacity": 1 } });
    for (operation, request) in [
        ("RegisterScalableTarget", json!({ "ResourceId": "service/default/none", "MinCapacity": 1, "MaxCapacity": 2 })),
        ("RegisterScalableTarget", json!({ "MinCapacity": 3 })),
        ("PutScalingPolicy", step_policy("gap", &[(Some(0), Some(5), 1), (Some(6), None, 2)], json!({}))),
        ("PutScalingPolicy", step_policy("overlap", &[(Some(0), Some(5), 1), (Some(4), None, 2)], json!({}))),
        ("PutScheduledAction", with(action.clone(), json!({ "Timezone": "Mars/Olympus" }))),
        ("PutScheduledAction", with(action, json!({ "Schedule": "daily" }))),
    ] {
        cloud.refused(&format!("application-autoscaling:{operation}"), for_web(request), "ValidationException");
    }
}

#[test]
fn entries_of_released_schemas_keep_the_words_of_their_refusals() {
    let mut cloud = Cloud::at_schema(drydock_kit::SCHEMA_KEPT_DATA);
    cloud.start_service(json!({}));
    call(&mut cloud, "RegisterScalableTarget", json!({ "MinCapacity": 1, "MaxCapacity": 4 }));
    let overlapping = step_policy("steps", &[(Some(0), Some(20), 1), (Some(10), None, 2)], json!({}));
    for (operation, request, message) in [
        (
            "RegisterScalableTarget",
            json!({ "MinCapacity": 5, "MaxCapacity": 4 }),
            "ValidationException: Maximum capacity cannot be less than minimum capacity, nor either less than 0.",
        ),
        ("PutScalingPolicy", overlapping, "ValidationException: Step adjustment intervals cannot overlap or have gaps"),
        (
            "DeregisterScalableTarget",
            json!({ "ResourceId": "service/default/other" }),
            "ObjectNotFoundException: No scalable target registered",
        ),
    ] {
        cloud.refused(&format!("application-autoscaling:{operation}"), for_web(request), message);
    }
}
