//! The scaling of an Express service, and the alarm that rolls its deployments back.

use drydock_kit::Origin::Aws;
use drydock_kit::{Apply, AwsError, SCHEMA_FAIR_STORES};
use drydock_model::requests::services::DESIRED_COUNT_MAX;
use drydock_proto::ecs::{ExpressGatewayScalingTarget, ExpressGatewayServiceScalingMetric as Metric};
use drydock_state::balancing::arns::dimension;
use serde_json::{Value, json};

use crate::calls::{CLOUDWATCH, CallError, ManagedTags, SCALING};
use crate::proto::state::{ExpressSettings, IngressRoute, ServiceIngress};
use crate::require;

pub(super) const POLICY_TYPE: &str = "TargetTrackingScaling";
/// The highest target for the requests of one task that AWS is believed to accept.
const REQUESTS_MAX: i32 = 65_536;
/// Fewer 4xx responses in a period don't count as errors.
const CLIENT_ERRORS_MIN: u32 = 5;

/// Replaces the fields that a request has.
pub(super) fn merged_scaling(
    schema: u32,
    current: ExpressGatewayScalingTarget,
    asked: Option<&ExpressGatewayScalingTarget>,
) -> Result<ExpressGatewayScalingTarget, AwsError> {
    let Some(asked) = asked else { return Ok(current) };
    let scaling = ExpressGatewayScalingTarget {
        min_task_count: asked.min_task_count.or(current.min_task_count),
        max_task_count: asked.max_task_count.or(current.max_task_count),
        auto_scaling_metric: asked.auto_scaling_metric.or(current.auto_scaling_metric),
        auto_scaling_target_value: asked.auto_scaling_target_value.or(current.auto_scaling_target_value),
    };
    let count_max = scaling.max_task_count();
    require(
        (0..=DESIRED_COUNT_MAX).contains(&count_max),
        Aws,
        format!("maxTaskCount must be between 0 and {DESIRED_COUNT_MAX}."),
    )?;
    require(
        (0..=count_max).contains(&scaling.min_task_count()),
        Aws,
        format!("minTaskCount must be between 0 and maxTaskCount, which is {count_max}."),
    )?;
    if schema < SCHEMA_FAIR_STORES || scaling.auto_scaling_target_value() < 1 {
        check_target_value(&scaling)?;
    }
    Ok(scaling)
}

/// AWS documents no upper bound, so only earlier entries are refused for exceeding it.
pub(crate) fn check_target_value(scaling: &ExpressGatewayScalingTarget) -> Result<(), AwsError> {
    let value_max = if scaling.auto_scaling_metric() == Metric::RequestCountPerTarget { REQUESTS_MAX } else { 100 };
    require(
        (1..=value_max).contains(&scaling.auto_scaling_target_value()),
        Aws,
        format!("autoScalingTargetValue must be between 1 and {value_max} for this metric."),
    )
}

pub(super) const fn predefined_metric(metric: Metric) -> &'static str {
    match metric {
        Metric::Unspecified | Metric::AverageCpu => "ECSServiceAverageCPUUtilization",
        Metric::AverageMemory => "ECSServiceAverageMemoryUtilization",
        Metric::RequestCountPerTarget => "ALBRequestCountPerTarget",
    }
}

/// Adds the fields that name the service to a request of Application Auto Scaling.
fn for_service(ingress: &ServiceIngress, mut request: Value) -> Value {
    request["ServiceNamespace"] = json!("ecs");
    request["ScalableDimension"] = json!("ecs:service:DesiredCount");
    request["ResourceId"] = json!(format!("service/{}/{}", ingress.cluster, ingress.service));
    request
}

/// The name and the metric specification of each policy.
///
/// Requests move between two target groups, so each group gets a policy. The idle group's policy always asks for fewer tasks, and
/// scaling in needs the consent of both.
fn policies(ingress: &ServiceIngress, metric: Metric) -> Vec<(String, Value)> {
    let metric_type = predefined_metric(metric);
    let name = format!("{:.200}{metric_type}", ingress.service);
    let Some(route) = ingress.routes.first().filter(|_| metric == Metric::RequestCountPerTarget) else {
        return vec![(name, json!({ "PredefinedMetricType": metric_type }))];
    };
    let specification = |group: &str| {
        let label = format!("{}/{}", dimension(&route.balancer_arn), dimension(group));
        json!({ "PredefinedMetricType": metric_type, "ResourceLabel": label })
    };
    let alternate_name = format!("{name}Alternate");
    vec![(name, specification(&route.target_group_arn)), (alternate_name, specification(&route.alternate_group_arn))]
}

/// Registers the scalable target and puts its policies. `first_tags` is given for a new service.
pub(super) fn set_scaling(
    apply: &mut Apply<'_>,
    ingress: &ServiceIngress,
    settings: &mut ExpressSettings,
    scaling: ExpressGatewayScalingTarget,
    first_tags: Option<&ManagedTags>,
) -> Result<(), CallError> {
    let mut target = json!({ "MinCapacity": scaling.min_task_count(), "MaxCapacity": scaling.max_task_count() });
    if let Some(tags) = first_tags {
        // An ordinary service of the same name may have left its target behind.
        deregister_target(apply, ingress)?;
        target["Tags"] = json!(tags.0);
    }
    settings.scalable_target_arn =
        SCALING.create(apply, "RegisterScalableTarget", &for_service(ingress, target), "/ScalableTargetARN")?;
    if let Some(former) = settings.scaling.filter(|former| former.auto_scaling_metric != scaling.auto_scaling_metric) {
        for (name, _) in policies(ingress, former.auto_scaling_metric()) {
            SCALING.remove(apply, "DeleteScalingPolicy", &for_service(ingress, json!({ "PolicyName": name })))?;
        }
    }
    settings.policy_arns.clear();
    for (name, specification) in policies(ingress, scaling.auto_scaling_metric()) {
        let tracking = json!({ "PredefinedMetricSpecification": specification, "TargetValue": scaling.auto_scaling_target_value() });
        let policy = json!({ "PolicyName": name, "PolicyType": POLICY_TYPE, "TargetTrackingScalingPolicyConfiguration": tracking });
        settings.policy_arns.push(SCALING.create(
            apply,
            "PutScalingPolicy",
            &for_service(ingress, policy),
            "/PolicyARN",
        )?);
    }
    settings.scaling = Some(scaling);
    Ok(())
}

fn deregister_target(apply: &mut Apply<'_>, ingress: &ServiceIngress) -> Result<(), CallError> {
    SCALING.remove(apply, "DeregisterScalableTarget", &for_service(ingress, json!({})))
}

/// An alarm's name has at most 255 characters. Long names lose their start, because generated names differ at their end.
pub(super) fn alarm_name(cluster: &str, service: &str) -> String {
    let name = format!("{cluster}/{service}/RollbackAlarm");
    name.chars().skip(name.len().saturating_sub(255)).collect()
}

/// Creates the alarm that fires if more than 1 % of either target group's responses are errors, in two of three minutes.
pub(crate) fn create_alarm(
    apply: &mut Apply<'_>,
    ingress: &ServiceIngress,
    route: &IngressRoute,
    tags: &ManagedTags,
) -> Result<(), CallError> {
    let mut metrics = Vec::new();
    for (side, group) in route.target_groups().into_iter().enumerate() {
        let dimensions = json!([
            { "Name": "LoadBalancer", "Value": dimension(&route.balancer_arn) },
            { "Name": "TargetGroup", "Value": dimension(group) },
        ]);
        for (id, name) in [
            ("client", "HTTPCode_Target_4XX_Count"),
            ("server", "HTTPCode_Target_5XX_Count"),
            ("requests", "RequestCount"),
        ] {
            let metric = json!({ "Namespace": "AWS/ApplicationELB", "MetricName": name, "Dimensions": dimensions });
            let statistic = json!({ "Metric": metric, "Period": 60, "Stat": "Sum" });
            metrics.push(json!({ "Id": format!("{id}{side}"), "MetricStat": statistic, "ReturnData": false }));
        }
        let errors =
            format!("IF(FILL(client{side}, 0) < {CLIENT_ERRORS_MIN}, 0, client{side}) + FILL(server{side}, 0)");
        let percentage = format!("IF(FILL(requests{side}, 0) > 0, 100 * ({errors}) / requests{side}, 0)");
        metrics.push(json!({ "Id": format!("percentage{side}"), "Expression": percentage, "ReturnData": false }));
    }
    metrics.push(json!({ "Id": "worst", "Expression": "MAX([percentage0, percentage1])", "ReturnData": true }));
    let request = json!({
        "AlarmName": alarm_name(&ingress.cluster, &ingress.service),
        "AlarmDescription": "The percentage of error responses. It rolls back a deployment of the Express service.",
        "Metrics": metrics,
        "ComparisonOperator": "GreaterThanThreshold",
        "Threshold": 1,
        "EvaluationPeriods": 3,
        "DatapointsToAlarm": 2,
        "TreatMissingData": "notBreaching",
        "Tags": tags.list(),
    });
    CLOUDWATCH.change(apply, "PutMetricAlarm", &request)
}

/// Deletes the scalable target with its policies and their alarms, and the rollback alarm.
pub(crate) fn delete(apply: &mut Apply<'_>, ingress: &ServiceIngress) -> Result<(), CallError> {
    deregister_target(apply, ingress)?;
    CLOUDWATCH.remove(apply, "DeleteAlarms", &json!({ "AlarmNames": [alarm_name(&ingress.cluster, &ingress.service)] }))
}
