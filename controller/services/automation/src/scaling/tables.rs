//! The targets of DynamoDB. Bounds and scheduled actions move the capacity of a table or an index. Drydock doesn't measure the use of
//! capacity, so the alarms of their policies have no data.

use drydock_kit::table::rows::set;
use drydock_kit::table::{Members, read_by_name, write_by_name};
use drydock_kit::{Apply, Query};
use serde_json::{Value, json};

use super::activities;
use super::policies::{Side, TRACKING};
use super::target::{cause_of_correction, target_of};
use crate::resource::{self, Fields};

pub(super) const NAMESPACE: &str = "dynamodb";
/// The low alarm's utilization is this many percentage points below the target, but at least half of it.
const LOW_MARGIN: i128 = 20;
const MILLION: i128 = 1_000_000;

/// One of the two capacities of a table or an index.
struct Capacity<'a> {
    table: &'a str,
    index: Option<&'a str>,
    /// `ReadCapacityUnits` or `WriteCapacityUnits`.
    field: &'a str,
    /// Both capacities, because UpdateTable needs both.
    throughput: Value,
    units: u32,
}

impl<'a> Capacity<'a> {
    /// The capacity that a target or a policy is about. `None` unless it exists and is provisioned.
    fn of(query: &Query<'_>, fields: &'a impl Fields) -> Option<Self> {
        let path = fields.text("ResourceId").strip_prefix("table/")?;
        let (table, index) = path.split_once("/index/").map_or((path, None), |(table, index)| (table, Some(index)));
        let field = fields.text("ScalableDimension").rsplit(':').next()?;
        let request = json!({ "TableName": table }).to_string();
        let response = read_by_name(query, NAMESPACE, "DescribeTable", &request).ok()?;
        let description = response.field("Table");
        let owner = match index {
            Some(name) => description.list("GlobalSecondaryIndexes").iter().find(|one| one["IndexName"] == name)?,
            None => description,
        };
        let provisioned = owner.field("ProvisionedThroughput");
        let throughput: Value = ["ReadCapacityUnits", "WriteCapacityUnits"]
            .into_iter()
            .map(|name| (name, provisioned[name].clone()))
            .collect();
        let units = throughput.count(field).filter(|units| *units > 0)?;
        Some(Self { table, index, field, throughput, units })
    }

    /// The request of UpdateTable that sets this capacity.
    fn update(&self, units: u32) -> Value {
        let mut throughput = self.throughput.clone();
        throughput[self.field] = json!(units);
        match self.index {
            Some(index) => {
                let update = json!({ "Update": { "IndexName": index, "ProvisionedThroughput": throughput } });
                json!({ "TableName": self.table, "GlobalSecondaryIndexUpdates": [update] })
            }
            None => json!({ "TableName": self.table, "ProvisionedThroughput": throughput }),
        }
    }
}

/// Moves a capacity that is outside the bounds of its target to the nearer bound. `fields` belong to the target or one of its parts.
pub(super) fn enforce_bounds(apply: &mut Apply<'_>, fields: &Value) {
    let Some(target) = resource::load(apply.state, apply.scope, &target_of(fields)) else { return };
    let Some(capacity) = Capacity::of(&Query::new(apply.state, apply.scope), &target) else { return };
    let Some((min, max)) = target.count("MinCapacity").zip(target.count("MaxCapacity")) else { return };
    let to = capacity.units.min(max).max(min).max(1);
    if to == capacity.units {
        return;
    }
    let kind = if capacity.field == "ReadCapacityUnits" { "read" } else { "write" };
    let change = format!("{kind} capacity units to {to}.");
    let (status, message) = match write_by_name(apply, NAMESPACE, "UpdateTable", &capacity.update(to).to_string()) {
        Ok(_) => ("Successful", format!("Successfully set {change} Change successfully fulfilled by dynamodb.")),
        Err(error) => ("Failed", format!("Failed to set {change} Reason: {}", error.message)),
    };
    let activity = json!({
        "Description": format!("Setting {change}"), "Cause": cause_of_correction(capacity.units, to),
        "StatusCode": status, "StatusMessage": message,
    });
    activities::record(apply, &target, activity);
}

/// The alarms of a target tracking policy: two on the consumed capacity, and two that notice a change of the provisioned capacity.
pub(super) fn alarms(query: &Query<'_>, policy: &Members) -> Vec<Side> {
    let Some(capacity) = Capacity::of(query, policy) else { return Vec::new() };
    let names = [("TableName", Some(capacity.table)), ("GlobalSecondaryIndexName", capacity.index)];
    let dimensions: Vec<Value> =
        names.into_iter().filter_map(|(name, value)| Some(json!({ "Name": name, "Value": value? }))).collect();
    let metric = |kind: &str, statistic: &str, period: u32| {
        set(json!({
            "Namespace": "AWS/DynamoDB", "MetricName": format!("{kind}{}", capacity.field), "Dimensions": dimensions,
            "Statistic": statistic, "Period": period,
        }))
    };
    let (consumed, provisioned) = (metric("Consumed", "Sum", 60), metric("Provisioned", "Average", 300));
    // The units that a minute consumes at a utilization, which is in millionths of a percent.
    let in_a_minute = |utilization: i128| {
        let units = utilization.saturating_mul(i128::from(capacity.units) * 60);
        json!(format!("{units}e-8").parse::<serde_json::Number>().ok())
    };
    let high = policy.field(TRACKING).exact("TargetValue").unwrap_or_default();
    let low = high.saturating_sub(LOW_MARGIN * MILLION).max(high / 2);
    let units = json!(capacity.units);
    vec![
        Side { name: "AlarmHigh", metric: consumed.clone(), periods: 2, threshold: in_a_minute(high) },
        Side { name: "AlarmLow", metric: consumed, periods: 15, threshold: in_a_minute(low) },
        Side { name: "ProvisionedCapacityHigh", metric: provisioned.clone(), periods: 3, threshold: units.clone() },
        Side { name: "ProvisionedCapacityLow", metric: provisioned, periods: 3, threshold: units },
    ]
}
