//! What services of ECS need of target groups: whether one is there and somebody leads to it, and what agents are told of it.

use drydock_model::arn::Scope;
use drydock_proto::agent::TargetCheck;
use drydock_proto::elasticloadbalancingv2::{
    DescribeTargetGroupAttributesOutput, LoadBalancer, ProtocolEnum, TargetGroup, TargetHealth, TargetHealthReasonEnum,
    TargetHealthStateEnum,
};
use drydock_proto::json::WireEnum as _;

use super::health::{OTHER_ZONE, is_in_zone};
use crate::apply::Apply;
use crate::row::{AttachmentRow, TaskRow};
use crate::tables::State;

/// A target group of this region and account.
pub fn target_group(state: &State, scope: &Scope, arn: &str) -> Option<TargetGroup> {
    state.document(scope, arn)
}

/// The ARN of the target group with this name.
pub fn group_named(state: &State, scope: &Scope, name: &str) -> Option<String> {
    state.documents_by::<TargetGroup>(scope, name).into_iter().next()?.1.target_group_arn
}

/// The load balancer that leads to a target group. While there is none, CreateService is refused.
pub fn load_balancer_of(state: &State, scope: &Scope, group: &TargetGroup) -> Option<LoadBalancer> {
    state.document(scope, group.load_balancer_arns.first()?)
}

/// What ECS makes of a task in a zone that its target group's load balancer isn't in: it is unhealthy, whatever its checks say. `None`
/// also where the zones of their subnets were settled here, and not by whoever names them: that is no reason to replace it.
pub fn misplaced(state: &State, row: &TaskRow, group: &str) -> Option<TargetHealth> {
    let scope = state.scope(state.cluster(row.key.cluster)?.scope)?;
    let subnet = row.attachments.iter().find_map(AttachmentRow::subnet)?;
    let owner = load_balancer_of(state, scope, &target_group(state, scope, group)?)?;
    if is_in_zone(&owner, row.availability_zone.as_deref()?) {
        return None;
    }
    let known = state.known_subnets(scope);
    let has_own_zone =
        |id: &str| state.names().subnets.contains_key(id) || known.iter().any(|one| one.is_default && *one.id == *id);
    let mut subnets = owner.availability_zones.iter().map(|zone| zone.subnet_id()).chain([subnet]);
    subnets.all(has_own_zone).then(|| TargetHealth {
        state: Some(TargetHealthStateEnum::Unhealthy.into()),
        reason: Some(TargetHealthReasonEnum::TargetNotInUse.into()),
        description: Some(OTHER_ZONE.to_owned()),
    })
}

/// The health check of a target group's targets. `None` while no load balancer leads to it: they aren't checked then.
pub fn check_of(group: &TargetGroup) -> Option<TargetCheck> {
    group.load_balancer_arns.first()?;
    let seconds = |seconds: Option<i32>| seconds.and_then(|seconds| u32::try_from(seconds).ok()).unwrap_or_default();
    let matcher = group.matcher.as_ref().map(|matcher| match matcher.grpc_code() {
        "" => matcher.http_code().to_owned(),
        code => code.to_owned(),
    });
    Some(TargetCheck {
        protocol: ProtocolEnum::spelling(group.health_check_protocol().into()).unwrap_or_default().to_owned(),
        protocol_version: group.protocol_version().to_owned(),
        port: group.health_check_port().to_owned(),
        path: group.health_check_path().to_owned(),
        interval_s: seconds(group.health_check_interval_seconds),
        timeout_s: seconds(group.health_check_timeout_seconds),
        healthy_threshold: seconds(group.healthy_threshold_count),
        unhealthy_threshold: seconds(group.unhealthy_threshold_count),
        matcher: matcher.unwrap_or_default(),
    })
}

/// The attribute with the seconds for which a target drains.
pub const DELAY: &str = "deregistration_delay.timeout_seconds";
/// The default of [`DELAY`].
pub const DEFAULT_DELAY: &str = "300";

/// The seconds for which a target drains. `--fast` shortens a delay, but never to zero.
pub fn deregistration_delay_s(state: &State, scope: &Scope, group: &TargetGroup) -> u32 {
    let set: DescribeTargetGroupAttributesOutput = state.document(scope, group.target_group_arn()).unwrap_or_default();
    let asked = set.attributes.iter().find(|one| one.key() == DELAY).map_or(DEFAULT_DELAY, |one| one.value());
    let asked: u32 = asked.parse().unwrap_or_default();
    u32::try_from(state.settings().shortened(u64::from(asked) * 1_000).div_ceil(1_000)).unwrap_or(asked)
}

/// Called by each write after which [`check_of`], [`load_balancer_of`] or [`deregistration_delay_s`] say something else of a target
/// group of [`Apply::scope`]. Agents with tasks in it have to be told.
pub fn group_changed(apply: &mut Apply<'_>) {
    apply.balancing_changed();
}
