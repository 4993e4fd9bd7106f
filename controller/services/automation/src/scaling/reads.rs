//! The listings of targets, policies, scheduled actions and activities, and the forecast of a predictive policy.

use drydock_kit::Origin::Aws;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::seconds;
use drydock_kit::table::{Answered, By, Does, Members, Operation, Records, reads};
use drydock_kit::{AwsError, Millis, refused};
use serde_json::{Value, json};

use super::policies::reference;
use super::target::ALL_TARGETS;
use super::{ACTION, POLICY, TARGET};
use crate::cloudwatch::load_alarm;
use crate::history;
use crate::proto::state::AlarmWatch;
use crate::resource::Fields as _;

/// Items of a page. A request for more gets this many.
const PAGE_MAX: u32 = 50;
const HOUR_MS: Millis = 3_600_000;
/// The window of a forecast. A longer one is refused.
const FORECAST_MS_MAX: Millis = 30 * 24 * HOUR_MS;

const NAMESPACE: By = By::Is("ServiceNamespace", "ServiceNamespace");
const RESOURCE: By = By::Is("ResourceId", "ResourceId");
const DIMENSION: By = By::Is("ScalableDimension", "ScalableDimension");

fn with_page_size(given: &Members) -> Members {
    let mut request = given.clone();
    request.insert("MaxResults".to_owned(), json!(given.count("MaxResults").unwrap_or(PAGE_MAX).min(PAGE_MAX)));
    request
}

/// A token is the only part of these listings that the tables can refuse.
fn bad_token(_: AwsError) -> AwsError {
    refused(Aws, "InvalidNextTokenException", "The NextToken value is not valid")
}

fn list(records: &Records<'_>, listing: &Operation, given: &Members) -> Answered {
    reads::answer(records, listing, &with_page_size(given)).map_err(bad_token)
}

pub(super) fn targets(records: &Records<'_>, given: &Members) -> Answered {
    const LIST: Operation = Operation::new("", Does::List, TARGET, r#"{ "ScalableTargets": ["{*}"] }"#).by(&[
        NAMESPACE,
        By::Is("ResourceIds", "ResourceId"),
        DIMENSION,
    ]);
    list(records, &LIST, given)
}

/// A policy lists all alarms that have it as an action.
pub(super) fn policies(records: &Records<'_>, given: &Members) -> Answered {
    const LIST: Operation = Operation::new("", Does::List, POLICY, r#"{ "ScalingPolicies": ["{*}"] }"#).by(&[
        NAMESPACE,
        RESOURCE,
        DIMENSION,
        By::Is("PolicyNames", "PolicyName"),
    ]);
    let mut response = list(records, &LIST, given)?;
    for policy in response.get_mut("ScalingPolicies").and_then(Value::as_array_mut).into_iter().flatten() {
        let watches = records.state.documents_by::<AlarmWatch>(records.scope, policy.text("PolicyARN"));
        let alarms = watches.iter().filter_map(|(name, _)| load_alarm(records.state, records.scope, name));
        policy["Alarms"] = alarms.map(|alarm| reference(&alarm)).collect();
    }
    Ok(response)
}

pub(super) fn actions(records: &Records<'_>, given: &Members) -> Answered {
    const LIST: Operation = Operation::new("", Does::List, ACTION, r#"{ "ScheduledActions": ["{*}"] }"#).by(&[
        NAMESPACE,
        RESOURCE,
        DIMENSION,
        By::Is("ScheduledActionNames", "ScheduledActionName"),
    ]);
    list(records, &LIST, given)
}

pub(super) fn activities(records: &Records<'_>, given: &Members) -> Answered {
    let resource = given.field("ResourceId").as_str().map(|id| format!("{id}\0")).unwrap_or_default();
    let prefix = format!("{ALL_TARGETS}{}\0{resource}", given.text("ServiceNamespace"));
    let items = history::items(records.state, records.scope, &prefix).filter(|(_, activity)| {
        (!given.has("ScalableDimension") || given.field("ScalableDimension") == activity.field("ScalableDimension"))
            && (given.field("IncludeNotScaledActivities") == true || !activity.has("NotScaledReasons"))
    });
    history::page(records, &with_page_size(given), items.collect(), "ScalingActivities", "StartTime").map_err(bad_token)
}

/// Drydock predicts nothing, so every forecast is the one that AWS has for a service without a history.
pub(super) fn forecast(records: &Records<'_>, given: &Members) -> Answered {
    let (_, policy) = records.named(records.kind(POLICY), given)?;
    if policy.members.text("PolicyType") != "PredictiveScaling" {
        return Err(records.invalid(Aws, "Only a predictive scaling policy has a forecast."));
    }
    let window = given.time("StartTime").zip(given.time("EndTime"));
    let Some((start, end)) = window.filter(|(start, end)| start <= end && end - start <= FORECAST_MS_MAX) else {
        return Err(records.invalid(Aws, "EndTime must be at most 30 days after StartTime, and not before it."));
    };
    let hours = start.div_ceil(HOUR_MS)..end.div_ceil(HOUR_MS);
    let times: Vec<Value> = hours.filter_map(|hour| seconds(hour * HOUR_MS)).collect();
    let values = vec!["NaN"; times.len()];
    let metrics = policy.members.field("PredictiveScalingPolicyConfiguration").list("MetricSpecifications");
    let loads: Vec<Value> = metrics
        .iter()
        .map(|metric| json!({ "Timestamps": times, "Values": values, "MetricSpecification": metric }))
        .collect();
    Ok(set(json!({
        "LoadForecast": loads,
        "CapacityForecast": { "Timestamps": times, "Values": values },
        "UpdateTime": seconds(records.now),
    })))
}
