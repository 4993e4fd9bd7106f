//! The checks of scaling policies, and the alarms that target tracking creates.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::rows::{set, some};
use drydock_kit::table::{Changed, Members, Records, changes, write_by_name};
use drydock_kit::{Apply, AwsError, Query, refused, reworded};
use serde_json::{Value, json};

use super::target::{Target, name_of, names_in};
use super::{POLICIES, POLICY, TARGET, tables};
use crate::cloudwatch;
use crate::resource::{self, Fields, Flaw, first_problem, render};

pub(super) const TRACKING: &str = "TargetTrackingScalingPolicyConfiguration";
pub(super) const STEPS: &str = "StepScalingPolicyConfiguration";
pub(super) const REQUESTS: &str = "ALBRequestCountPerTarget";
/// The start of the names of the alarms that target tracking creates.
pub(super) const OWN_ALARMS: &str = "TargetTracking-";
/// Policies of a target, and steps of a policy. More are refused.
const POLICIES_MAX: usize = 50;
const STEPS_MAX: usize = 20;

/// The PredefinedMetricType of a policy, or an empty text.
pub(super) fn predefined(policy: &impl Fields) -> &str {
    policy.field(TRACKING)["PredefinedMetricSpecification"].text("PredefinedMetricType")
}

/// The dimensions in the ResourceLabel of a policy.
pub(super) fn labelled(policy: &impl Fields) -> Option<[(&str, &str); 2]> {
    let label = policy.field(TRACKING)["PredefinedMetricSpecification"].text("ResourceLabel");
    let (balancer, group) = label.split_at(label.rfind("/targetgroup/")?);
    Some([("LoadBalancer", balancer), ("TargetGroup", &group[1..])])
}

/// The bounds of a step, in millionths.
pub(super) fn bounds(step: &Value) -> (i128, i128) {
    (
        step.exact("MetricIntervalLowerBound").unwrap_or(i128::MIN),
        step.exact("MetricIntervalUpperBound").unwrap_or(i128::MAX),
    )
}

pub(super) fn check(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    records.named(records.kind(TARGET), given)?;
    let known = records.named(records.kind(POLICY), given).ok().map(|(_, known)| known.members);
    let mut whole = known.clone().unwrap_or_else(|| set(json!({ "PolicyType": "StepScaling" })));
    whole.extend(given.clone());
    let siblings = resource::load_all(records.state, records.scope, &name_of(POLICIES, given.text("ResourceId")));
    let alarms = Records::new(&cloudwatch::TABLE, records.state, records.scope).count(&cloudwatch::TABLE.kinds[0]);
    if known.is_none()
        && (siblings.len() >= POLICIES_MAX || (whole.has(TRACKING) && alarms + 2 > changes::RESOURCES_MAX))
    {
        let text = format!(
            "A scalable target can have {POLICIES_MAX} policies, and a region {} alarms.",
            changes::RESOURCES_MAX
        );
        return Err(refused(Origin::Quota, "LimitExceededException", text));
    }
    let checked = match whole.text("PolicyType") {
        kind if known.is_some_and(|known| known.text("PolicyType") != kind) => {
            Err(Flaw::new(Aws, "You cannot change a StepScaling policy to a non StepScaling policy, or vice versa."))
        }
        _ if whole.text("ServiceNamespace") != "ecs" => Ok(()),
        "StepScaling" => check_steps(whole.field(STEPS), records.state.schema()),
        "TargetTrackingScaling" => check_tracking(records, &whole),
        _ => Ok(()),
    };
    checked.map_err(|flaw| records.invalid(flaw.origin, flaw.text))
}

fn is_not_a_count(configuration: &Value, name: &str) -> bool {
    configuration.has(name) && configuration.count(name).is_none()
}

fn check_steps(configuration: &Value, schema: u32) -> Result<(), Flaw> {
    let (steps, kind) = (configuration.list("StepAdjustments"), configuration.text("AdjustmentType"));
    let mut ranges: Vec<_> = steps.iter().map(bounds).collect();
    ranges.sort_unstable();
    let (lowest, highest) = (ranges.first().map_or(0, |range| range.0), ranges.last().map_or(0, |range| range.1));
    let wrong_count = |text| reworded(schema, "A step scaling policy must have 1 to 20 step adjustments.", text);
    let wrong_intervals =
        |text| reworded(schema, "Step adjustment intervals cannot overlap or have gaps between them.", text);
    first_problem(&[
        (steps.is_empty(), Aws, wrong_count("There must be at least one step adjustment")),
        (
            steps.len() > STEPS_MAX,
            Origin::Quota,
            wrong_count("A step scaling policy can have at most 20 step adjustments."),
        ),
        (kind.is_empty(), Aws, "A step scaling policy must have an adjustment type."),
        (is_not_a_count(configuration, "Cooldown"), Aws, "Cooldown cannot be negative."),
        (
            ranges.contains(&(i128::MIN, i128::MAX)),
            Aws,
            reworded(
                schema,
                "Both lower and upper bounds of a step adjustment cannot be left unspecified.",
                "Both lower and upper bounds of a step adjustment cannot be left unspecified",
            ),
        ),
        (
            ranges.iter().any(|(lower, upper)| lower >= upper),
            Aws,
            "Lower bound must be less than upper bound for a step adjustment.",
        ),
        (
            ranges.windows(2).any(|pair| pair[0].1 > pair[1].0),
            Aws,
            wrong_intervals("Step adjustment intervals cannot overlap"),
        ),
        (
            ranges.windows(2).any(|pair| pair[0].1 < pair[1].0),
            Aws,
            wrong_intervals("Step adjustment intervals cannot have gaps between them"),
        ),
        (
            lowest < 0 && lowest != i128::MIN,
            Aws,
            "There must be a step adjustment with an unspecified lower bound when one step adjustment has a negative lower bound.",
        ),
        (
            highest > 0 && highest != i128::MAX,
            Aws,
            "There must be a step adjustment with an unspecified upper bound when one step adjustment has a positive upper bound.",
        ),
        (
            kind == "ExactCapacity" && steps.iter().any(|step| is_not_a_count(step, "ScalingAdjustment")),
            Aws,
            "An exact capacity cannot be negative.",
        ),
        (
            kind != "PercentChangeInCapacity" && configuration.count("MinAdjustmentMagnitude") > Some(0),
            Aws,
            "MinAdjustmentMagnitude is only supported by the adjustment type PercentChangeInCapacity.",
        ),
    ])
}

fn check_tracking(records: &Records<'_>, policy: &Members) -> Result<(), Flaw> {
    let (configuration, kind) = (policy.field(TRACKING), predefined(policy));
    first_problem(&[
        (
            configuration.exact("TargetValue") <= Some(0),
            Aws,
            "A target tracking policy needs a target value that is greater than 0.",
        ),
        (
            kind.is_empty() != configuration.has("CustomizedMetricSpecification"),
            Aws,
            "Exactly one of a predefined and a customized metric must be specified.",
        ),
        (
            !kind.is_empty() && kind != REQUESTS && !kind.starts_with("ECSServiceAverage"),
            Gap,
            "The predefined metric type is not supported for ECS services.",
        ),
        (
            kind == REQUESTS && labelled(policy).is_none(),
            Aws,
            "Resource label should be specified for predefined metric type ALBRequestCountPerTarget",
        ),
        (
            is_not_a_count(configuration, "ScaleInCooldown") || is_not_a_count(configuration, "ScaleOutCooldown"),
            Aws,
            "A cooldown cannot be negative.",
        ),
    ])?;
    let [high, _] = alarms_of_service(policy);
    cloudwatch::check(records, &mut high.request(policy, "")).map_err(|error| Flaw::new(error.origin, error.message))
}

/// The fields of an alarm that name the policy's metric.
fn metric(policy: &Members) -> Members {
    let (kind, custom) = (predefined(policy), &policy.field(TRACKING)["CustomizedMetricSpecification"]);
    let (cluster, service) = names_in(policy.text("ResourceId")).unwrap_or_default();
    let of_service = [("ClusterName", cluster), ("ServiceName", service)];
    let (namespace, name, statistic, unit, dimensions) = match kind {
        "" if custom.list("Metrics").is_empty() => {
            let mut fields =
                some(&set(custom.clone()), &["Namespace", "MetricName", "Dimensions", "Statistic", "Unit"]);
            fields.insert("Period".to_owned(), json!(60));
            return fields;
        }
        "" => {
            let mut queries = custom.list("Metrics").to_vec();
            for wanted in queries.iter_mut().filter_map(|query| query.get_mut("MetricStat")?.as_object_mut()) {
                wanted.entry("Period").or_insert(json!(60));
            }
            return set(json!({ "Metrics": queries }));
        }
        REQUESTS => ("AWS/ApplicationELB", "RequestCountPerTarget", "Sum", None, labelled(policy).unwrap_or_default()),
        _ if kind.contains("CPU") => ("AWS/ECS", "CPUUtilization", "Average", Some("Percent"), of_service),
        _ => ("AWS/ECS", "MemoryUtilization", "Average", Some("Percent"), of_service),
    };
    set(json!({
        "Namespace": namespace, "MetricName": name, "Statistic": statistic, "Unit": unit,
        "Dimensions": dimensions.map(|(name, value)| json!({ "Name": name, "Value": value })),
        "Period": if kind.ends_with("HighResolution") { 20 } else { 60 },
    }))
}

/// One of the alarms of a target tracking policy.
pub(super) struct Side {
    /// Its part of the alarm's name, which ends with `High` or `Low`.
    pub(super) name: &'static str,
    /// The fields of the alarm that name its metric.
    pub(super) metric: Members,
    pub(super) periods: u32,
    pub(super) threshold: Value,
}

impl Side {
    /// The request that creates the alarm.
    fn request(self, policy: &Members, id: &str) -> Members {
        let (arn, mut alarm) = (policy.text("PolicyARN"), self.metric);
        let operator = if self.name.ends_with("High") { "GreaterThanThreshold" } else { "LessThanThreshold" };
        // An alarm's name has at most 255 characters.
        let room = 199 - self.name.len().max("AlarmHigh".len());
        alarm.extend(set(json!({
            "AlarmName": format!("{OWN_ALARMS}{:.room$}-{}-{id}", policy.text("ResourceId"), self.name),
            "AlarmDescription": format!("DO NOT EDIT OR DELETE. For TargetTrackingScaling policy {arn}."),
            "AlarmActions": [format!("{arn}:createdBy/{id}")],
            "ComparisonOperator": operator, "EvaluationPeriods": self.periods, "Threshold": self.threshold,
        })));
        alarm
    }
}

fn alarms_of_service(policy: &Members) -> [Side; 2] {
    let target = policy.field(TRACKING);
    let low = format!("{}e-7", target.exact("TargetValue").unwrap_or_default().saturating_mul(9))
        .parse::<serde_json::Number>()
        .ok();
    [
        Side { name: "AlarmHigh", metric: metric(policy), periods: 3, threshold: target["TargetValue"].clone() },
        Side { name: "AlarmLow", metric: metric(policy), periods: 15, threshold: json!(low) },
    ]
}

/// Replaces the alarms of a policy that has changed, and deletes those of a policy that is gone.
pub(super) fn changed(apply: &mut Apply<'_>, changed: &Changed, response: &mut Members) {
    let (before, after) =
        (changed.before.clone().unwrap_or_default(), resource::load(apply.state, apply.scope, &changed.name).map(set));
    let names: Value = before.list("Alarms").iter().map(|alarm| alarm["AlarmName"].clone()).collect();
    drop(write_by_name(apply, "cloudwatch", "DeleteAlarms", &json!({ "AlarmNames": names }).to_string()));
    let Some(mut policy) = after else { return cloudwatch::forget_policy(apply, before.text("PolicyARN")) };
    if policy.text("PolicyType") != "TargetTrackingScaling" {
        return;
    }
    let mut sides = match policy.text("ServiceNamespace") {
        tables::NAMESPACE => tables::alarms(&Query::new(apply.state, apply.scope), &policy),
        _ => alarms_of_service(&policy).into(),
    };
    sides.retain(|side| side.name != "AlarmLow" || policy.field(TRACKING)["DisableScaleIn"] != true);
    let create = |side: Side| {
        let request = side.request(&policy, &apply.ids.uuid());
        write_by_name(apply, "cloudwatch", "PutMetricAlarm", &render(request.clone().into())).ok()?;
        cloudwatch::load_alarm(apply.state, apply.scope, request.text("AlarmName")).as_ref().map(reference)
    };
    let alarms: Value = sides.into_iter().filter_map(create).collect();
    response.insert("Alarms".to_owned(), alarms.clone());
    policy.insert("Alarms".to_owned(), alarms);
    resource::save(apply, &changed.name, &policy.into());
}

/// An alarm as policies list it.
pub(super) fn reference(alarm: &Value) -> Value {
    json!({ "AlarmName": alarm["AlarmName"], "AlarmARN": alarm["AlarmArn"] })
}

/// Makes the timer of a policy's target look at the alarms again, because one of them has changed its state.
pub(crate) fn notify(apply: &mut Apply<'_>, arn: &str) -> Result<(), String> {
    let found = arn.split_once(":resource/ecs/").and_then(|(_, rest)| rest.split_once(":policyName/")).and_then(
        |(id, name)| {
            let policy = resource::load(apply.state, apply.scope, &format!("{}\0{name}", name_of(POLICIES, id)))?;
            Target::open(apply.state, apply.scope, id).filter(|_| policy["PolicyARN"] == arn)
        },
    );
    let mut target = found.ok_or("The scaling policy or its service doesn't exist, or is only recorded.")?;
    target.scaler.acted_at = 0;
    target.save(apply);
    Ok(())
}
