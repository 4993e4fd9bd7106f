//! The IAM actions and resources of EventBridge, Scheduler, CloudWatch and Application Auto Scaling.

use drydock_kit::authorization::Source::{Arns, Custom, Ids, Names};
use drydock_kit::authorization::{ApiRequest, ArnForm, Authorization, Permission, Row, last_segment, on};
use drydock_kit::resources::items;

use crate::scaling;

pub(crate) const APIS: &[Authorization] = &[
    Authorization {
        passed_roles: |request| request.roles_within(&["Targets"]),
        ..Authorization::new("events", EVENTS)
    },
    Authorization {
        passed_roles: |request| request.roles_within(&["Target"]),
        ..Authorization::new("scheduler", SCHEDULER)
    },
    Authorization { complete: add_namespace, ..Authorization::new("cloudwatch", CLOUDWATCH) },
    Authorization::new("application-autoscaling", SCALING),
];

const EVENTS: &[Row] = &[
    on("PutEvents", &[Custom(buses_of_entries)]),
    on("*EventBus", &[Custom(|request| vec![bus(request, request.text("Name"))])]),
    on("*Rule *Targets", &[Custom(rules)]),
    on("*Archive", &[Names("archive/", "ArchiveName"), Ids("event-bus/", "EventSourceArn")]),
    on("*Resource", &[Arns("ResourceARN")]),
    on("List* *Permission TestEventPattern", &[]),
];

const SCHEDULER: &[Row] = &[
    on("*Schedule", &[Custom(schedules)]),
    on("*ScheduleGroup", &[Names("schedule-group/", "Name")]),
    on("*Resource", &[Arns("ResourceArn")]),
    on("List*", &[]),
];

const CLOUDWATCH: &[Row] = &[
    on("*MetricData *AnomalyDetector* DescribeAlarmsForMetric GetMetricStatistics ListDashboards ListMetrics", &[]),
    on("DescribeAlarms DescribeAlarmHistory", &[Custom(described_alarms)]),
    on("*Alarm*", &[Names("alarm:", "AlarmName AlarmNames")]),
    on("*Dashboard*", &[Custom(dashboards)]),
    on("*Resource", &[Arns("ResourceARN")]),
];

const SCALING: &[Row] =
    &[on("Describe* Get*", &[]), on("*Resource", &[Arns("ResourceARN")]), on("*", &[Custom(scalable_target)])];

/// EventBridge's table finds a resource by the last segment of its name.
fn bus(request: &ApiRequest<'_>, name: Option<&str>) -> String {
    request.arn("event-bus/", name.map_or("default", last_segment))
}

fn buses_of_entries(request: &ApiRequest<'_>) -> Vec<String> {
    items(&request.fields["Entries"]).iter().map(|entry| bus(request, entry["EventBusName"].as_str())).collect()
}

fn rules(request: &ApiRequest<'_>) -> Vec<String> {
    let kind = match request.text("EventBusName").map(last_segment) {
        None | Some("default") => "rule/".to_owned(),
        Some(bus) => format!("rule/{bus}/"),
    };
    request.texts("Name Rule").map(|name| request.arn(&kind, last_segment(name))).collect()
}

fn schedules(request: &ApiRequest<'_>) -> Vec<String> {
    request.arns(&format!("schedule/{}/", request.text("GroupName").unwrap_or("default")), "Name")
}

fn described_alarms(request: &ApiRequest<'_>) -> Vec<String> {
    let named = request.arns("alarm:", "AlarmName AlarmNames");
    if named.is_empty() { vec![request.arn("alarm:", "*")] } else { named }
}

fn dashboards(request: &ApiRequest<'_>) -> Vec<String> {
    let names = request.texts("DashboardName DashboardNames");
    names.map(|name| request.arn_in("cloudwatch", ArnForm::WithoutRegion, "dashboard/", name)).collect()
}

/// A target gets its id when it is first registered.
fn scalable_target(request: &ApiRequest<'_>) -> Vec<String> {
    vec![request.stored(scaling::TARGET, "ScalableTargetARN").unwrap_or_else(|| request.arn("scalable-target/", "*"))]
}

fn add_namespace(request: &ApiRequest<'_>, permission: &mut Permission) {
    if request.operation == "PutMetricData" {
        request.copy_keys(&[("cloudwatch:namespace", "Namespace")], &mut permission.keys);
    }
}
