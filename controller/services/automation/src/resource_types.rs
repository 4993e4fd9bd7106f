//! CloudFormation's types for Application Auto Scaling, CloudWatch, EventBridge and its Scheduler.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, Stop, items, text};
use drydock_kit::table::Records;
use serde_json::{Value, json};

const TARGET: &str = "ResourceId ScalableDimension ServiceNamespace";

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "DashboardNotFoundError ObjectNotFoundException ResourceNotFound ResourceNotFoundException",
    ..Exceptions::NONE
};

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::ApplicationAutoScaling::ScalableTarget", put_target, |run| {
        scaling_removal(run, "DeregisterScalableTarget", target(run))
    })
    .defaults(target_defaults)
    .read(read_target),
    ResourceType::new("AWS::ApplicationAutoScaling::ScalingPolicy", put_policy, |run| {
        scaling_removal(run, "DeleteScalingPolicy", run.request("PolicyName", target(run)))
    })
    .modifier(),
    ResourceType::new("AWS::CloudWatch::Alarm", put_alarm, |run| {
        run.remove("cloudwatch:DeleteAlarms", json!({ "AlarmNames": [run.name] }))
    })
    .named("AlarmName", 255)
    .read(read_alarm),
    ResourceType::new("AWS::CloudWatch::CompositeAlarm", put_composite_alarm, |run| {
        run.remove("cloudwatch:DeleteAlarms", json!({ "AlarmNames": [run.name] }))
    })
    .named("AlarmName", 255)
    .read(read_composite_alarm),
    ResourceType::new("AWS::CloudWatch::AnomalyDetector", put_detector, |run| {
        run.remove("cloudwatch:DeleteAnomalyDetector", json!({ "AnomalyDetectorId": run.id() }))
    })
    .recorded(),
    ResourceType::new("AWS::Events::Archive", put_archive, |run| {
        run.remove("events:DeleteArchive", json!({ "ArchiveName": run.name }))
    })
    .defaults(archive_defaults)
    .named("ArchiveName", 48)
    .recorded(),
    ResourceType::new("AWS::Events::EventBusPolicy", put_bus_policy, |run| {
        run.remove("events:RemovePermission", run.request("EventBusName StatementId", Value::Null))
    })
    .modifier()
    .recorded(),
    ResourceType::new("AWS::CloudWatch::Dashboard", put_dashboard, |run| {
        run.remove("cloudwatch:DeleteDashboards", json!({ "DashboardNames": [run.name] }))
    })
    .named("DashboardName", 255)
    .recorded(),
    ResourceType::new("AWS::Events::EventBus", put_bus, |run| {
        run.remove("events:DeleteEventBus", json!({ "Name": run.name }))
    })
    .defaults(|_| json!({ "DeadLetterConfig": {}, "Description": "", "KmsKeyIdentifier": "", "LogConfig": {} }))
    .named("Name", 256),
    ResourceType::new("AWS::Events::Rule", put_rule, delete_rule)
        .independent(&["SecurityGroups", "Subnets"])
        .named("Name", 64)
        .replaced_by("EventBusName")
        .read(|run| run.read("events:DescribeRule", &rule(run, "Name"), "")),
    ResourceType::new("AWS::Scheduler::ScheduleGroup", put_group, |run| {
        run.remove("scheduler:DeleteScheduleGroup", json!({ "Name": run.name }))
    })
    .named("Name", 64),
    ResourceType::new("AWS::Scheduler::Schedule", put_schedule, |run| {
        run.remove("scheduler:DeleteSchedule", schedule(run))
    })
    .independent(&["SecurityGroups", "Subnets"])
    .named("Name", 64)
    .replaced_by("GroupName")
    .read(|run| {
        run.read("scheduler:GetSchedule", &schedule(run), "")
            .map(|found| json!({ "ScheduleExpression": found["ScheduleExpression"], "State": found["State"] }))
    }),
]);

fn scaling(run: &Run<'_>, operation: &str, request: Value) -> Step<Value> {
    run.call(&format!("application-autoscaling:{operation}"), request)
}

fn scaling_removal(run: &Run<'_>, operation: &str, request: Value) -> Step {
    run.remove(&format!("application-autoscaling:{operation}"), request)
}

/// The three fields that name a scalable target. A policy may give them as the target's id.
fn target(run: &Run<'_>) -> Value {
    let id = text(run.get("ScalingTargetId"));
    run.request(TARGET, TARGET.split(' ').zip(id.split('|')).collect())
}

/// A structure of a template with the names and the times of the API.
fn for_api(value: &Value) -> Value {
    let field = |(name, value): (&String, &Value)| match (name.as_str(), value) {
        ("StartTime" | "EndTime" | "StartDate" | "EndDate", Value::String(time)) => {
            (name.clone(), seconds(time).map_or_else(|| value.clone(), Value::from))
        }
        _ => (name.clone(), value.clone()),
    };
    value.as_object().into_iter().flatten().map(field).collect()
}

fn seconds(time: &str) -> Option<i64> {
    time.parse::<jiff::Timestamp>().or_else(|_| format!("{time}Z").parse()).ok().map(jiff::Timestamp::as_second)
}

fn target_defaults(run: &Run<'_>) -> Value {
    let records = Records::new(&crate::scaling::TABLE, run.query.state, run.query.scope);
    let role = crate::scaling::linked_role(&records, &text(&run.properties["ServiceNamespace"]));
    run.defaults_of("application-autoscaling:RegisterScalableTarget", "", json!({ "RoleARN": role }))
}

fn put_target(run: &Run<'_>) -> Step {
    let registered = scaling(
        run,
        "RegisterScalableTarget",
        run.request("MaxCapacity MinCapacity RoleARN SuspendedState", target(run)),
    )?;
    run.created(TARGET.split(' ').map(|field| text(run.get(field))).collect::<Vec<_>>().join("|"), "Id");
    run.retag(
        &json!({ "ResourceARN": registered["ScalableTargetARN"] }),
        ["application-autoscaling:TagResource", "Tags"],
        ["application-autoscaling:UntagResource", "TagKeys"],
        None,
    )?;
    for action in run.removed("ScheduledActions") {
        scaling_removal(
            run,
            "DeleteScheduledAction",
            run.request(TARGET, json!({ "ScheduledActionName": action["ScheduledActionName"] })),
        )?;
    }
    run.added("ScheduledActions")
        .into_iter()
        .try_for_each(|action| scaling(run, "PutScheduledAction", run.request(TARGET, for_api(action))).map(drop))
}

fn read_target(run: &Run<'_>) -> Step<Value> {
    let request = run.request("ScalableDimension ServiceNamespace", json!({ "ResourceIds": [run.get("ResourceId")] }));
    let found = run.read("application-autoscaling:DescribeScalableTargets", &request, "/ScalableTargets/0")?;
    Ok(
        json!({ "MaxCapacity": found["MaxCapacity"], "MinCapacity": found["MinCapacity"], "SuspendedState": found["SuspendedState"] }),
    )
}

fn put_policy(run: &Run<'_>) -> Step {
    run.created(scaling(run, "PutScalingPolicy", run.request("*", target(run)))?["PolicyARN"].take(), "Arn");
    Ok(())
}

fn retag(run: &Run<'_>, service: &str) -> Step {
    run.retag_as_usual(service, &json!({ "ResourceARN": run.attribute("Arn") }))
}

fn read_alarm(run: &Run<'_>) -> Step<Value> {
    run.read("cloudwatch:DescribeAlarms", &json!({ "AlarmNames": [run.name] }), "/MetricAlarms/0")
}

fn put_alarm(run: &Run<'_>) -> Step {
    run.refuse_existing(|| read_alarm(run))?;
    store_alarm(run, "cloudwatch:PutMetricAlarm")
}

fn read_composite_alarm(run: &Run<'_>) -> Step<Value> {
    let request = json!({ "AlarmNames": [run.name], "AlarmTypes": ["CompositeAlarm"] });
    run.read("cloudwatch:DescribeAlarms", &request, "/CompositeAlarms/0")
}

fn put_composite_alarm(run: &Run<'_>) -> Step {
    run.refuse_existing(|| read_composite_alarm(run))?;
    store_alarm(run, "cloudwatch:PutCompositeAlarm")
}

fn store_alarm(run: &Run<'_>, operation: &str) -> Step {
    run.call(operation, run.request("*", json!({ "AlarmName": run.name })))?;
    run.created(run.name, "");
    run.set("Arn", run.arn("cloudwatch", &format!("alarm:{}", run.name)));
    retag(run, "cloudwatch")
}

fn put_dashboard(run: &Run<'_>) -> Step {
    run.refuse_existing(|| run.read("cloudwatch:GetDashboard", &json!({ "DashboardName": run.name }), ""))?;
    run.call("cloudwatch:PutDashboard", run.request("DashboardBody", json!({ "DashboardName": run.name })))?;
    run.created(run.name, "");
    let arn = run.read("cloudwatch:GetDashboard", &json!({ "DashboardName": run.name }), "/DashboardArn")?;
    run.retag_as_usual("cloudwatch", &json!({ "ResourceARN": arn }))
}

fn put_detector(run: &Run<'_>) -> Step {
    let given = run.get("Configuration");
    let ranges: Value = items(&given["ExcludedTimeRanges"]).iter().map(for_api).collect();
    let configuration = json!({ "ExcludedTimeRanges": ranges, "MetricTimezone": given["MetricTimeZone"] });
    let request = run.request("*", json!({ "Configuration": configuration }));
    run.created(
        run.call("cloudwatch:PutAnomalyDetector", request)?["AnomalyDetectorId"].take(),
        "Id AnomalyDetectorId",
    );
    Ok(())
}

fn archive_defaults(run: &Run<'_>) -> Value {
    let others = json!({
        "Description": "", "EventPattern": "", "KmsKeyIdentifier": "",
    });
    run.defaults_of("events:CreateArchive", "", others)
}

fn put_archive(run: &Run<'_>) -> Step {
    // Leaders of different releases recognize each other's calls by their requests, so the retention must stay.
    let fixed = json!({ "ArchiveName": run.name, "RetentionDays": 0 });
    let request = run.request("Description EventPattern$ KmsKeyIdentifier RetentionDays", fixed);
    let mut archive = if run.is_new() {
        run.call("events:CreateArchive", run.request("SourceArn>EventSourceArn", request))?
    } else {
        run.call("events:UpdateArchive", request)?
    };
    run.created(run.name, "");
    run.set("Arn", archive["ArchiveArn"].take());
    Ok(())
}

fn put_bus_policy(run: &Run<'_>) -> Step {
    let mut request = run.request("Action Condition EventBusName Principal StatementId", Value::Null);
    if let Ok(Value::Object(mut statement)) = text(run.get("Statement")).parse() {
        statement.insert("Sid".to_owned(), run.get("StatementId").clone());
        request[crate::events::STATEMENT] = statement.into();
    }
    run.call("events:PutPermission", request)?;
    run.created(format!("{}|{}", text(&run.or("EventBusName", "default")), text(run.get("StatementId"))), "");
    Ok(())
}

fn put_bus(run: &Run<'_>) -> Step {
    let request = run.request("DeadLetterConfig Description KmsKeyIdentifier LogConfig", json!({ "Name": run.name }));
    run.call(if run.is_new() { "events:CreateEventBus" } else { "events:UpdateEventBus" }, request)?;
    run.created(run.name, "Name");
    run.set("Arn", run.arn("events", &format!("event-bus/{}", run.name)));
    if run.changed("Policy") && run.has("Policy") {
        run.call("events:PutPermission", run.request("Policy$", json!({ "EventBusName": run.name })))?;
    } else if run.changed("Policy") {
        run.remove("events:RemovePermission", json!({ "EventBusName": run.name, "RemoveAllPermissions": true }))?;
    }
    retag(run, "events")
}

/// A request that has the rule's name in `field`.
fn rule(run: &Run<'_>, field: &str) -> Value {
    run.request("EventBusName", json!({ field: run.name }))
}

/// The parameters of an ECS target with the names of the API, which uses ECS's spelling for some structures.
fn ecs_parameters(target: &Value) -> Value {
    let mut target = target.clone();
    let Some(parameters) = target.get_mut("EcsParameters").and_then(Value::as_object_mut) else { return target };
    for (from, to) in [("TagList", "Tags"), ("PlacementStrategies", "PlacementStrategy")] {
        parameters.remove(from).and_then(|value| parameters.insert(to.to_owned(), value));
    }
    for name in ["CapacityProviderStrategy", "PlacementConstraints", "PlacementStrategy"] {
        parameters.entry(name).and_modify(|value| *value = drydock_kit::resources::camel(value));
    }
    parameters.entry("NetworkConfiguration").and_modify(|network| {
        *network = json!({ "awsvpcConfiguration": network.as_object().and_then(|fields| fields.values().next()) });
    });
    target
}

fn put_rule(run: &Run<'_>) -> Step {
    run.refuse_existing(|| run.read("events:DescribeRule", &rule(run, "Name"), ""))?;
    let arn = run.call(
        "events:PutRule",
        run.request("Description EventPattern$ RoleArn ScheduleExpression State", rule(run, "Name")),
    )?["RuleArn"]
        .take();
    run.created(text(&arn).split_once(":rule/").unwrap_or_default().1.replace('/', "|"), "");
    run.set("Arn", arn);
    let is_kept = |old: &&Value| items(run.get("Targets")).iter().any(|new| new["Id"] == old["Id"]);
    remove_targets(run, &run.removed("Targets").into_iter().filter(|old| !is_kept(old)).cloned().collect::<Vec<_>>())?;
    for target in run.added("Targets") {
        let response = run.call(
            "events:PutTargets",
            run.request("EventBusName", json!({ "Rule": run.name, "Targets": [ecs_parameters(target)] })),
        )?;
        if let Some(message) = response["FailedEntries"][0]["ErrorMessage"].as_str() {
            return Err(Stop::failed(Aws, message));
        }
    }
    retag(run, "events")
}

fn remove_targets(run: &Run<'_>, targets: &[Value]) -> Step {
    let ids: Vec<&Value> = targets.iter().map(|target| &target["Id"]).collect();
    if ids.is_empty() {
        Ok(())
    } else {
        run.remove("events:RemoveTargets", run.request("EventBusName", json!({ "Rule": run.name, "Ids": ids })))
    }
}

fn delete_rule(run: &Run<'_>) -> Step {
    remove_targets(
        run,
        items(&run.read("events:ListTargetsByRule", &rule(run, "Rule"), "/Targets").unwrap_or_default()),
    )?;
    run.remove("events:DeleteRule", rule(run, "Name"))
}

fn put_group(run: &Run<'_>) -> Step {
    if run.is_new() {
        let arn = run.call("scheduler:CreateScheduleGroup", json!({ "Name": run.name }))?["ScheduleGroupArn"].take();
        run.created(run.name, "");
        run.set("Arn", arn);
        run.set("State", "ACTIVE");
    }
    run.retag_as_usual("scheduler", &json!({ "ResourceArn": run.attribute("Arn") }))
}

fn schedule(run: &Run<'_>) -> Value {
    run.request("GroupName", json!({ "Name": run.name }))
}

fn put_schedule(run: &Run<'_>) -> Step {
    let mut request = for_api(&run.request("*", schedule(run)));
    request["Target"] = ecs_parameters(&request["Target"]);
    let arn = run.call(if run.is_new() { "scheduler:CreateSchedule" } else { "scheduler:UpdateSchedule" }, request)?["ScheduleArn"].take();
    run.created(run.name, "");
    run.set("Arn", arn);
    Ok(())
}
