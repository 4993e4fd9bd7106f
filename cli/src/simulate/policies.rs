//! Copies the scaling policies and the alarms of a live cluster's services into a rehearsal.

use drydock_proto::ecs::Service;
use drydock_simulator::rehearsal::scenario::Scaling;
use serde_json::{Map, Value, json};

use crate::commands::{Context, tables};
use crate::failure::Failure;

/// The fields of responses that a scenario's requests don't have, beside those that start with `State`.
const LEFT_OUT: [&str; 9] = [
    "ServiceNamespace",
    "ResourceId",
    "ScalableDimension",
    "CreationTime",
    "PolicyARN",
    "Alarms",
    "ScheduledActionARN",
    "AlarmArn",
    "AlarmConfigurationUpdatedTimestamp",
];

/// The resources of the command's region, as AWS describes them.
#[derive(Debug, Default)]
pub(super) struct Policies {
    targets: Vec<Value>,
    policies: Vec<Value>,
    actions: Vec<Value>,
    alarms: Vec<Value>,
}

fn as_request(described: &Value) -> Map<String, Value> {
    let mut fields = described.as_object().cloned().unwrap_or_default();
    fields.retain(|name, value| !LEFT_OUT.contains(&&**name) && !name.starts_with("State") && *value != json!([]));
    fields
}

fn is_for(resource: &Value, service: &Service) -> bool {
    resource["ResourceId"].as_str() == service.service_arn().rsplit(':').next()
}

impl Policies {
    pub(super) async fn read(context: &Context) -> Result<Self, Failure> {
        let (client, ecs) = (&context.client, || json!({ "ServiceNamespace": "ecs" }));
        let list = |operation, field| tables::all(client, "application-autoscaling", operation, ecs(), field);
        Ok(Self {
            targets: list("DescribeScalableTargets", "ScalableTargets").await?,
            policies: list("DescribeScalingPolicies", "ScalingPolicies").await?,
            actions: list("DescribeScheduledActions", "ScheduledActions").await?,
            alarms: tables::all(client, "cloudwatch", "DescribeAlarms", json!({}), "MetricAlarms").await?,
        })
    }

    pub(super) fn scaling(&self, service: &Service) -> Option<Scaling> {
        let target = self.targets.iter().find(|target| is_for(target, service))?;
        let own = |all: &[Value]| all.iter().filter(|one| is_for(one, service)).map(as_request).collect();
        let bound = |name: &str| u32::try_from(target[name].as_u64()?).ok();
        let mut suspended = as_request(&target["SuspendedState"]);
        suspended.retain(|_, is_suspended| is_suspended == true);
        Some(Scaling {
            min: bound("MinCapacity")?,
            max: bound("MaxCapacity")?,
            suspended,
            policies: own(&self.policies),
            scheduled_actions: own(&self.actions),
        })
    }

    /// The alarms of the service's deployments and step scaling policies. Target tracking creates its alarms again.
    pub(super) fn alarms(&self, service: &Service) -> Vec<Map<String, Value>> {
        let of_deployments = service
            .deployment_configuration
            .iter()
            .flat_map(|given| &given.alarms)
            .flat_map(|alarms| &alarms.alarm_names);
        let arns: Vec<&Value> =
            self.policies.iter().filter(|policy| is_for(policy, service)).map(|policy| &policy["PolicyARN"]).collect();
        let is_used = |alarm: &&Value| {
            let mut actions = ["AlarmActions", "OKActions", "InsufficientDataActions"]
                .into_iter()
                .filter_map(|list| alarm[list].as_array())
                .flatten();
            actions.any(|action| arns.contains(&action))
                || of_deployments.clone().any(|name| alarm["AlarmName"] == **name)
        };
        self.alarms.iter().filter(is_used).map(as_request).collect()
    }
}
