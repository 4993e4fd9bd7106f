//! Copies the scaling policies and the alarms of a live cluster's services into a rehearsal.

use drydock_client::failure::Failure;
use drydock_model::arn::short_name;
use drydock_proto::ecs::{CreateServiceRequest, Service};
use drydock_rehearsal::scenario::Scaling;
use futures_util::future::try_join;
use serde_json::{Map, Value, json};

use super::origin::{Call, Origin};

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
    // The ARNs of old services don't name their cluster.
    resource["ResourceId"]
        == format!("service/{}/{}", short_name(service.cluster_arn()), service.service_name()).as_str()
}

impl Policies {
    pub(super) async fn read(origin: Origin<'_>, services: &[CreateServiceRequest]) -> Result<Self, Failure> {
        let list = |part: &'static str, call: Call, request: Value, field: &'static str| async move {
            let items = origin.list(call, request, field).await;
            origin.optional(part, items).map(Option::unwrap_or_default)
        };
        let scaling = |call, field| list("auto scaling", call, json!({ "ServiceNamespace": "ecs" }), field);
        let mut found = Self { targets: scaling(Call::SCALABLE_TARGETS, "ScalableTargets").await?, ..Self::default() };
        if !found.targets.is_empty() {
            let policies = scaling(Call::SCALING_POLICIES, "ScalingPolicies");
            let actions = scaling(Call::SCHEDULED_ACTIONS, "ScheduledActions");
            (found.policies, found.actions) = Box::pin(try_join(policies, actions)).await?;
        }
        // An account can have thousands of alarms.
        let mut watched =
            services.iter().filter_map(|service| service.deployment_configuration.as_ref()?.alarms.as_ref());
        if watched.any(|alarms| !alarms.alarm_names.is_empty())
            || found.policies.iter().any(|policy| policy["PolicyType"] == "StepScaling")
        {
            found.alarms = list("alarms", Call::ALARMS, json!({}), "MetricAlarms").await?;
        }
        Ok(found)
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
    pub(super) fn alarms(&self, service: &Service, has_traffic: bool) -> Vec<Map<String, Value>> {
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
        let mut alarms: Vec<_> = self.alarms.iter().filter(is_used).map(as_request).collect();
        if !has_traffic {
            // The data is missing only in the rehearsal, which must not roll a deployment back for that.
            for alarm in &mut alarms {
                alarm.retain(|field, value| field != "TreatMissingData" || value.as_str() != Some("breaching"));
            }
        }
        alarms
    }
}
