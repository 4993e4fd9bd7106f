//! Alarms that never get data, on AWS or here. Target tracking policies are covered by the alarms that they create.

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use super::metrics::{INSIGHTS, Metric, Namespace};
use crate::{Account, Consequence, Draft, FindingResource, Report, Rule, Unreadable, Verdict, is_placeholder};

const SYMPTOM: &str = "The alarm never has data, so it doesn't react to the metric.";

pub(super) const ALARM_WITHOUT_DATA: Rule = Rule {
    name: "alarm-without-data",
    meaning: "An alarm watches a metric or a dimension that doesn't exist.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &["INSUFFICIENT_DATA"],
};

pub(super) const METRIC_NOT_PUBLISHED: Rule = Rule {
    name: "metric-not-published",
    meaning: "An alarm watches a metric of AWS that Drydock never publishes.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Alarm {
    alarm_name: String,
    alarm_arn: String,
    #[serde(default)]
    alarm_actions: Vec<String>,
    #[serde(flatten)]
    metric: Metric,
    #[serde(default)]
    metrics: Vec<MetricQuery>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct MetricQuery {
    metric_stat: Option<MetricStat>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct MetricStat {
    metric: Metric,
}

pub(super) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let alarms: Vec<Alarm> = account.list("cloudwatch:DescribeAlarms", json!({ "MaxRecords": 100 }), "MetricAlarms")?;
    for alarm in &alarms {
        let resource = resource_to_change(account, alarm);
        let operands = alarm.metrics.iter().flat_map(|query| &query.metric_stat).map(|statistic| &statistic.metric);
        for metric in operands.chain([&alarm.metric]) {
            let Some(mut draft) = judge(account, &resource, metric) else { continue };
            for service in alarm.alarm_actions.iter().filter_map(|action| scaled_service(account, action)) {
                draft =
                    draft.affects(&service).evidence(format!("The alarm is meant to scale service {}.", service.name));
            }
            report.add(draft);
        }
    }
    Ok(())
}

/// Users can't edit the two alarms of a target tracking policy.
fn resource_to_change(account: &Account<'_>, alarm: &Alarm) -> FindingResource {
    let policy = alarm.alarm_actions.first().filter(|_| alarm.alarm_name.starts_with("TargetTracking-"));
    match policy.and_then(|arn| Some((arn, arn.split_once(":policyName/")?.1))) {
        Some((arn, name)) => account.resource("AWS::ApplicationAutoScaling::ScalingPolicy", arn, name),
        None => account.resource("AWS::CloudWatch::Alarm", &alarm.alarm_arn, &alarm.alarm_name),
    }
}

fn scaled_service(account: &Account<'_>, action: &str) -> Option<FindingResource> {
    let (_, policy) = action.split_once(":resource/ecs/service/")?;
    let (path, _) = policy.split_once(':')?;
    let (cluster_name, name) = path.split_once('/')?;
    let cluster = account.query.cluster(Some(cluster_name)).ok()?;
    Some(account.resource("AWS::ECS::Service", &account.query.arns(cluster).service(name), name))
}

fn judge(account: &Account<'_>, alarm: &FindingResource, metric: &Metric) -> Option<Draft> {
    let name = metric.metric_name.as_deref()?;
    // Applications publish their own metrics, with any dimensions.
    let namespace_name = metric.namespace.as_deref().filter(|name| name.starts_with("AWS/") || *name == INSIGHTS)?;
    let namespace = Namespace::named(namespace_name);
    let evidence = format!("The alarm watches {name} in {namespace_name}.");
    if let Some(flaw) = namespace.and_then(|namespace| namespace.flaw(metric)) {
        let draft = ALARM_WITHOUT_DATA.would_fail(alarm.clone(), flaw.cause);
        return Some(draft.symptom(SYMPTOM).evidence(evidence).fix(flaw.fix));
    }
    if !namespace.is_some_and(|namespace| namespace.publishes(name)) {
        let cause = format!("Drydock never publishes {name} in {namespace_name}, so the alarm has no data here.");
        let fix = "Try the alarm's actions with SetAlarmState.";
        return Some(METRIC_NOT_PUBLISHED.not_checked(alarm.clone(), cause).fix(fix));
    }
    if metric.dimensions.iter().any(|dimension| is_placeholder(&dimension.value)) {
        return None;
    }
    if let Some(cause) = missing_resource(account, metric) {
        // Another stack may create the resource on AWS.
        let verdict = if account.is_offline() { Verdict::NotChecked } else { Verdict::Hint };
        let draft = ALARM_WITHOUT_DATA.found(verdict, alarm.clone(), cause);
        return Some(
            draft
                .symptom(SYMPTOM)
                .evidence(evidence)
                .fix("Correct the dimension, unless another stack creates the resource."),
        );
    }
    let cluster = account.query.cluster(Some(metric.value_of("ClusterName")?)).ok()?;
    (namespace_name == INSIGHTS && !cluster.has_insights()).then(|| {
        let draft = ALARM_WITHOUT_DATA
            .hint(alarm.clone(), format!("Cluster {} doesn't enable Container Insights.", cluster.name));
        draft.symptom(SYMPTOM).evidence(evidence).fix("Enable containerInsights for the cluster or for the account.")
    })
}

/// Says which resource in a metric's dimensions doesn't exist.
fn missing_resource(account: &Account<'_>, metric: &Metric) -> Option<String> {
    let lookups =
        [("QueueName", "sqs:GetQueueUrl", "queue"), ("FunctionName", "lambda:GetFunctionConfiguration", "function")];
    for (dimension, operation, noun) in lookups {
        if let Some(name) = metric.value_of(dimension)
            && account.read::<IgnoredAny>(operation, &json!({ dimension: name })).is_err()
        {
            return Some(format!("No {noun} has the name {name}."));
        }
    }
    let cluster_name = metric.value_of("ClusterName")?;
    let Ok(cluster) = account.query.cluster(Some(cluster_name)) else {
        return Some(format!("No cluster has the name {cluster_name}."));
    };
    let service = metric.value_of("ServiceName")?;
    account
        .query
        .service(cluster, service)
        .is_err()
        .then(|| format!("Cluster {cluster_name} has no service {service}."))
}
