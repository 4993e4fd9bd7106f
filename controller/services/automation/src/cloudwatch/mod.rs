//! CloudWatch's table: alarms and dashboards. Metrics are in [`crate::metrics`].

mod alarms;
mod composite;
mod detectors;
mod evaluation;
mod notification;
mod transition;

pub(crate) use alarms::{
    ALARMS, all_actions, check, current_actions, for_deployments, forget_policy, load_alarm, policy_in, watch,
};
use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::table::{By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging};
use drydock_kit::{AwsError, Protocol, Restriction, SCHEMA_KEPT_DATA, refused};
use drydock_model::error::ExceptionName;
pub(crate) use evaluation::Condition;
use serde_json::{Value, json};
pub(crate) use transition::{TRANSITION, is_supported, take_transition};

use crate::resource::Fields as _;

const ALARM: &str = "alarm";
const DETECTOR: &str = detectors::KIND.name;
const DASHBOARD: &str = "dashboard";
/// A controller responds from its own metrics (see [`crate::metrics::is_operation`]), and never asks the state.
const BY_CONTROLLER: Does =
    Does::Answer(|records, _| Err(records.invalid(Gap, "The replicated state has no metrics.")));

pub(crate) static TABLE: Table = Table {
    name: "cloudwatch",
    title: "CloudWatch",
    endpoint: Endpoint::new(
        &[Protocol::Cbor, Protocol::Json10, Protocol::Query],
        "monitoring",
        "GraniteServiceVersion20100801.",
    ),
    kinds: &[
        Kind {
            name: ALARM,
            key: &["AlarmName"],
            made: r#"{
                "AlarmArn": "arn:{partition}:cloudwatch:{region}:{account}:alarm:{AlarmName}",
                "StateValue": "INSUFFICIENT_DATA",
                "StateReason": "Unchecked: Initial alarm creation",
                "StateUpdatedTimestamp": "{now}",
                "StateTransitionedTimestamp": "{now}"
            }"#,
            defaults: r#"{
                "ActionsEnabled": true, "OKActions": [], "AlarmActions": [], "InsufficientDataActions": [],
                "Dimensions": []
            }"#,
            changed: r#"{ "AlarmConfigurationUpdatedTimestamp": "{now}" }"#,
            arn: "AlarmArn",
            missing: ("ResourceNotFound", "There is no alarm {key}."),
            acts: true,
            promises: "see [CloudWatch](../services/cloudwatch.md); an alarm on anomaly detection or a search is only stored",
            ..Kind::PLAIN
        },
        Kind {
            name: DASHBOARD,
            key: &["DashboardName"],
            made: r#"{ "DashboardArn": "arn:{partition}:cloudwatch::{account}:dashboard/{DashboardName}" }"#,
            changed: r#"{ "LastModified": "{now}" }"#,
            completed: with_size,
            arn: "DashboardArn",
            missing: ("DashboardNotFoundError", "Dashboard {key} does not exist"),
            promises: "no widgets are rendered",
            ..Kind::PLAIN
        },
        detectors::KIND,
    ],
    operations: &[
        Operation::new("PutMetricAlarm", Does::Put, ALARM, "{}")
            .on_leader(|leader, given| composite::screen_type(leader, given))
            .prepared(check)
            .then(alarms::changed),
        Operation::added("PutCompositeAlarm", Does::Put, ALARM, "{}")
            .since(SCHEMA_KEPT_DATA, None)
            .on_leader(composite::screen)
            .then(alarms::changed),
        Operation::added(
            "PutAnomalyDetector",
            Does::Put,
            DETECTOR,
            r#"{ "AnomalyDetectorId": "{AnomalyDetectorId}" }"#,
        )
        .since(SCHEMA_KEPT_DATA, None)
        .prepared(detectors::identify),
        Operation::added("DeleteAnomalyDetector", Does::Delete, DETECTOR, "{}")
            .since(SCHEMA_KEPT_DATA, None)
            .prepared(detectors::identify),
        Operation::new("DescribeAnomalyDetectors", Does::Answer(detectors::describe), DETECTOR, "{}"),
        Operation::new("DescribeAlarms", Does::Answer(alarms::describe), ALARM, "{}"),
        Operation::new("DescribeAlarmsForMetric", Does::Answer(alarms::for_metric), ALARM, "{}"),
        Operation::new("DescribeAlarmHistory", Does::Answer(alarms::describe_history), ALARM, "{}"),
        Operation::new("PutMetricData", BY_CONTROLLER, "", "{}"),
        Operation::new("GetMetricData", BY_CONTROLLER, "", "{}"),
        Operation::new("GetMetricStatistics", BY_CONTROLLER, "", "{}"),
        Operation::new("ListMetrics", BY_CONTROLLER, "", "{}"),
        Operation::new("DeleteAlarms", Does::Forget, ALARM, "{}").then(alarms::changed).each("AlarmNames", "AlarmName"),
        Operation::new("EnableAlarmActions", Does::Change, ALARM, "{}")
            .each("AlarmNames", "AlarmName")
            .sets(r#"{ "ActionsEnabled": true }"#),
        Operation::new("DisableAlarmActions", Does::Change, ALARM, "{}")
            .each("AlarmNames", "AlarmName")
            .sets(r#"{ "ActionsEnabled": false }"#),
        Operation::new("SetAlarmState", Does::Apply(transition::set_state), ALARM, "{}")
            .formerly(Some(Does::Change))
            .sets(r#"{ "StateUpdatedTimestamp": "{now}", "StateTransitionedTimestamp": "{now}" }"#),
        Operation::new("PutDashboard", Does::Put, DASHBOARD, r#"{ "DashboardValidationMessages": [] }"#),
        Operation::new(
            "GetDashboard",
            Does::Get,
            DASHBOARD,
            r#"{ "DashboardArn": "{DashboardArn}", "DashboardBody": "{DashboardBody}", "DashboardName": "{DashboardName}" }"#,
        ),
        Operation::new("ListDashboards", Does::List, DASHBOARD, r#"{ "DashboardEntries": ["{*}"] }"#)
            .by(&[By::Begins("DashboardNamePrefix", "DashboardName")]),
        Operation::new("DeleteDashboards", Does::Forget, DASHBOARD, "{}").each("DashboardNames", "DashboardName"),
        Operation::new("ListTagsForResource", Does::Answer(alarms::list_tags), "", "{}"),
        Operation::new("TagResource", Does::Tag, "", "{}"),
        Operation::new("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "ResourceARN",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("ResourceNotFoundException", "The resource {arn} doesn't exist."),
    },
    pages: Pages { size: "MaxRecords", from: "NextToken", next: "NextToken" },
    invalid: "InvalidParameterValueException",
    limit: "LimitExceededFault",
};

pub(crate) static DASHBOARD_NAME: Restriction = Restriction::new(&["cloudwatch:PutDashboard"], |_, request| {
    let is_valid =
        request.text("DashboardName").bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    let text = "The value for field DashboardName contains invalid characters. It can only contain alphanumerics, dash (-) and \
                    underscore (_).\n";
    if is_valid { Ok(()) } else { Err(refused(Aws, "InvalidParameterValueException", text)) }
});

/// A dashboard's body is JSON, kept as it came.
fn with_size(_: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let body = members.get("DashboardBody").and_then(Value::as_str).unwrap_or_default();
    if !serde_json::from_str::<Value>(body).is_ok_and(|body| body.is_object()) {
        let invalid = ExceptionName::Own("DashboardInvalidInputError");
        return Err(AwsError::new(Aws, invalid, "The field DashboardBody must be a valid JSON object"));
    }
    let size = body.len();
    members.insert("Size".to_owned(), json!(size));
    Ok(())
}
