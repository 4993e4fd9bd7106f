//! What AWS requires of an Auto Scaling group's target groups, and of the group of a capacity provider.

use std::sync::Arc;

use drydock_kit::{Advisory, AwsError, Basis, Origin, Premise, Query, Restriction};
use drydock_model::requests::capacity_providers as requests;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs::{
    AutoScalingGroupProvider, CreateCapacityProviderRequest, ManagedTerminationProtection,
    UpdateCapacityProviderRequest,
};
use drydock_state::key::CapacityProviderKey;
use drydock_state::row::CapacityProviderRow;
use serde::Deserialize as _;
use serde_json::Value;

use super::fleet::Group;
use super::records;

const PROVIDER: &str = "AWS::ECS::CapacityProvider";

/// A capacity provider names a group that was never created here.
pub static MISSING_GROUP: Advisory = Advisory {
    name: "ecs-provider-group",
    operations: &["ecs:CreateCapacityProvider"],
    resource_type: PROVIDER,
    resource: |query, request| created(query, request).map(|(name, _)| name),
    judge: |query, request| match created(query, request) {
        Some((_, settings)) if group_of(query, &settings).is_none() => Err(AwsError::client(
            Origin::missing(settings.auto_scaling_group_arn()),
            "The specified Auto Scaling group does not exist. Specify a valid Auto Scaling group and try again.",
        )),
        _ => Ok(()),
    },
    basis: Basis::UnknownName,
    // Agents with the setting `capacity_provider` stand for a group that was made up on purpose.
    stands: |query, name| {
        provider(query, name).is_some_and(|row| group_of(query, &row.group()).is_none() && !has_instances(query, row))
    },
};

pub(crate) static UNPROTECTED_GROUP: Restriction =
    Restriction::new(&["ecs:CreateCapacityProvider", "ecs:UpdateCapacityProvider"], |query, request| {
        created_or_updated(query, request).map_or(Ok(()), |(_, settings)| check_protection(query, &settings))
    });

pub(crate) static FOREIGN_TARGET_GROUP: Restriction = Restriction::new(
    &["autoscaling:CreateAutoScalingGroup", "autoscaling:AttachLoadBalancerTargetGroups"],
    |query, request| match foreign_target_group(query, request) {
        Some(arn) => {
            let text = format!("The target group {arn} isn't in the region {}.", query.scope.region);
            Err(drydock_kit::refused(Origin::Given(Premise::Scope), "ValidationError", text))
        }
        None => Ok(()),
    },
);

fn foreign_target_group<'a>(query: &Query<'_>, request: &'a Value) -> Option<&'a str> {
    let mut arns = request["TargetGroupARNs"].as_array()?.iter().filter_map(Value::as_str);
    let is_foreign = |arn: &&str| arn.split(':').nth(3).is_some_and(|region| region != query.scope.region);
    arns.find(is_foreign)
}

/// The name and the settings of a new provider. `None` if ECS responds before it looks at the group.
fn created(query: &Query<'_>, request: &Value) -> Option<(String, AutoScalingGroupProvider)> {
    let request = CreateCapacityProviderRequest::deserialize(request).ok()?;
    let name = requests::create_capacity_provider(&request).ok()?.to_owned();
    let lacks_cluster = !request.cluster().is_empty() && query.cluster(Some(request.cluster())).is_err();
    if lacks_cluster || provider(query, &name).is_some() {
        return None;
    }
    Some((name, request.auto_scaling_group_provider?))
}

/// Like [`created`], for an update that sets the protection. Other updates aren't known to be refused.
fn updated(query: &Query<'_>, request: &Value) -> Option<(String, AutoScalingGroupProvider)> {
    let request = UpdateCapacityProviderRequest::deserialize(request).ok()?;
    let name = requests::update_capacity_provider(&request).ok()?.to_owned();
    let update =
        request.auto_scaling_group_provider.filter(|update| update.managed_termination_protection.is_some())?;
    let settings = requests::updated(&provider(query, &name)?.group(), &update).ok()?;
    Some((name, settings))
}

/// Only a creation names the group.
fn created_or_updated(query: &Query<'_>, request: &Value) -> Option<(String, AutoScalingGroupProvider)> {
    let names_group = request["autoScalingGroupProvider"]["autoScalingGroupArn"].is_string();
    if names_group { created(query, request) } else { updated(query, request) }
}

fn check_protection(query: &Query<'_>, settings: &AutoScalingGroupProvider) -> Result<(), AwsError> {
    let is_enabled = settings.managed_termination_protection() == ManagedTerminationProtection::Enabled;
    match group_of(query, settings) {
        Some(group) if is_enabled && !group.protects_machines() => Err(AwsError::client(
            Origin::Given(Premise::Resource(group.name().into())),
            "The managed termination protection setting for the capacity provider is invalid. To enable managed termination \
             protection for a capacity provider, the Auto Scaling group must have instance protection from scale in enabled.",
        )),
        _ => Ok(()),
    }
}

fn provider<'a>(query: &Query<'a>, name: &str) -> Option<&'a Arc<CapacityProviderRow>> {
    query.state.capacity_provider(&CapacityProviderKey { scope: query.state.scope_id(query.scope)?, name: name.into() })
}

fn group_of(query: &Query<'_>, settings: &AutoScalingGroupProvider) -> Option<Group> {
    Group::called(&records(query.state, query.scope, query.now, 0), settings.auto_scaling_group_arn())
}

fn has_instances(query: &Query<'_>, provider: &CapacityProviderRow) -> bool {
    let clusters = query.state.clusters(provider.key.scope, None);
    let mut instances = clusters.flat_map(|cluster| query.state.instances(cluster.id));
    instances.any(|row| {
        row.status != InstanceStatus::Inactive && row.info.capacity_provider.as_ref() == Some(&provider.key.name)
    })
}
