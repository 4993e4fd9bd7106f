//! The requests about scaling that only AWS refuses.

use drydock_kit::Origin::Aws;
use drydock_kit::{AwsError, Restriction, refused};
use serde_json::Value;

use super::TABLE;
use super::target::bad_time_zone;
use crate::calendar;
use crate::resource::Fields as _;

/// Entries of a filter that is a list. AWS refuses more.
const FILTER_ENTRIES_MAX: usize = 50;
/// The filters that are lists, with their spelling in AWS's messages.
const LISTS: [(&str, &str); 3] =
    [("ResourceIds", "resourceIds"), ("PolicyNames", "policyNames"), ("ScheduledActionNames", "scheduledActionNames")];

pub(crate) static FILTERS: Restriction = Restriction::new(
    &[
        "application-autoscaling:DescribeScalingActivities",
        "application-autoscaling:DescribeScalingPolicies",
        "application-autoscaling:DescribeScheduledActions",
    ],
    |_, request| judge_filters(request, request.has("ResourceId"), "a resource ID"),
);

pub(crate) static TARGET_FILTERS: Restriction =
    Restriction::new(&["application-autoscaling:DescribeScalableTargets"], |_, request| {
        judge_filters(request, !request.list("ResourceIds").is_empty(), "resource IDs")
    });

pub(crate) static SYSTEM_TAGS: Restriction = Restriction::new(
    &[
        "application-autoscaling:RegisterScalableTarget",
        "application-autoscaling:TagResource",
        "application-autoscaling:UntagResource",
    ],
    |_, request| judge_tags(request),
);

pub(crate) static ZONE_SPELLING: Restriction =
    Restriction::new(&["application-autoscaling:PutScheduledAction"], |_, request| {
        judge_zone(request.text("Timezone"))
    });

fn judge_filters(request: &Value, has_resource: bool, resource: &str) -> Result<(), AwsError> {
    if let Some((list, spelling)) = LISTS.into_iter().find(|(list, _)| request.list(list).len() > FILTER_ENTRIES_MAX) {
        let entries: Vec<&str> = request.list(list).iter().filter_map(Value::as_str).collect();
        let text = format!(
            "1 validation error detected: Value '[{}]' at '{spelling}' failed to satisfy constraint: Member must have length \
             less than or equal to {FILTER_ENTRIES_MAX}",
            entries.join(", ")
        );
        return Err(refused(Aws, TABLE.invalid, text));
    }
    if request.has("ScalableDimension") && !has_resource {
        return Err(refused(Aws, TABLE.invalid, format!("Scalable dimension cannot be provided without {resource}.")));
    }
    Ok(())
}

fn judge_tags(request: &Value) -> Result<(), AwsError> {
    let added = request["Tags"].as_object().into_iter().flat_map(|tags| tags.keys().map(String::as_str));
    let mut keys = added.chain(request.list("TagKeys").iter().filter_map(Value::as_str));
    if keys.any(|key| key.starts_with("aws:")) {
        return Err(refused(Aws, TABLE.invalid, "Caller is an end user and not allowed to mutate system tags"));
    }
    Ok(())
}

/// Drydock finds a time zone in any case, and AWS only by its exact name.
fn judge_zone(name: &str) -> Result<(), AwsError> {
    let zone = calendar::time_zone(name);
    match zone.as_ref().and_then(|zone| zone.iana_name()) {
        Some(exact) if exact != name && exact.eq_ignore_ascii_case(name) => Err(bad_time_zone(name)),
        _ => Ok(()),
    }
}
