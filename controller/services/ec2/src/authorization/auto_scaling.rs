//! The IAM actions and resources of Auto Scaling.

use drydock_kit::authorization::Source::Custom;
use drydock_kit::authorization::{ApiRequest, Authorization, Row, on};
use serde_json::json;

use crate::autoscaling::{CONFIGURATION, GROUP};

pub(super) const API: Authorization = Authorization {
    passed_roles: |request| request.roles_within(&["LifecycleHookSpecificationList"]),
    ..Authorization::new("autoscaling", ROWS)
};

const ROWS: &[Row] = &[
    on("Describe*", &[]),
    on("*LaunchConfiguration", &[Custom(launch_configuration)]),
    on("TerminateInstanceInAutoScalingGroup", &[Custom(groups_of_instances)]),
    on(
        "*",
        &[Custom(|request| {
            request.texts("AutoScalingGroupName Tags.ResourceId").map(|name| group(request, name)).collect()
        })],
    ),
];

/// The ARN has an id, which a new group doesn't have yet.
fn group(request: &ApiRequest<'_>, name: &str) -> String {
    let by_name = ApiRequest { fields: &json!({ "AutoScalingGroupName": name }), ..*request };
    by_name
        .stored(GROUP, "AutoScalingGroupARN")
        .unwrap_or_else(|| request.arn("autoScalingGroup:*:autoScalingGroupName/", name))
}

fn groups_of_instances(request: &ApiRequest<'_>) -> Vec<String> {
    let ids: Vec<&str> = request.texts("InstanceId InstanceIds").collect();
    // Without ids, the read would list all instances.
    if ids.is_empty() {
        return Vec::new();
    }
    let names = request.look_up(
        "DescribeAutoScalingInstances",
        &json!({ "InstanceIds": ids }),
        "AutoScalingInstances.AutoScalingGroupName",
    );
    names.iter().map(|name| group(request, name)).collect()
}

fn launch_configuration(request: &ApiRequest<'_>) -> Vec<String> {
    match request.stored(CONFIGURATION, "LaunchConfigurationARN") {
        Some(arn) => vec![arn],
        None => request.arns("launchConfiguration:*:launchConfigurationName/", "LaunchConfigurationName"),
    }
}
