//! What services of ECS need of target groups: whether one is there and somebody leads to it, and what agents are told of it.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_proto::agent::TargetCheck;
use drydock_proto::elasticloadbalancingv2::{
    DescribeTargetGroupAttributesOutput, LoadBalancer, ProtocolEnum, TargetGroup, TargetHealth, TargetHealthReasonEnum,
    TargetHealthStateEnum,
};
use drydock_proto::json::WireEnum as _;

use super::health::{OTHER_ZONE, is_in_zone};
use crate::apply::Apply;
use crate::command::SCHEMA_KEPT_DATA;
use crate::row::{AttachmentRow, RevisionRow, TaskRow};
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

/// What ECS makes of a task in a zone that its target group's load balancer isn't in: it is unhealthy, whatever its checks say.
pub(crate) fn misplaced(state: &State, row: &TaskRow, group: &str, schema: u32) -> Option<TargetHealth> {
    let scope = state.scope(state.cluster(row.key.cluster)?.scope)?;
    let owner = load_balancer_of(state, scope, &target_group(state, scope, group)?)?;
    if is_in_zone(&owner, row.availability_zone.as_deref()?) {
        return None;
    }
    let subnet = row.attachments.iter().find_map(AttachmentRow::subnet);
    let counts = schema >= SCHEMA_KEPT_DATA || has_chosen_zones(state, scope, &owner, [subnet?]);
    counts.then(|| TargetHealth {
        state: Some(TargetHealthStateEnum::Unhealthy.into()),
        reason: Some(TargetHealthReasonEnum::TargetNotInUse.into()),
        description: Some(OTHER_ZONE.to_owned()),
    })
}

/// Whether the user has chosen the zones of a load balancer and of these subnets. Drydock chooses the zone of an unknown subnet.
fn has_chosen_zones<'a>(
    state: &State,
    scope: &Scope,
    load_balancer: &'a LoadBalancer,
    subnets: impl IntoIterator<Item = &'a str>,
) -> bool {
    let known = OnceCell::new();
    let is_default = |id: &str| {
        known.get_or_init(|| state.known_subnets(scope)).iter().any(|subnet| subnet.is_default && *subnet.id == *id)
    };
    let mut subnets = load_balancer.availability_zones.iter().map(|zone| zone.subnet_id()).chain(subnets);
    subnets.all(|id| state.names().subnets.contains_key(id) || is_default(id))
}

/// The zones in which all load balancers of a revision reach its tasks. `None` if placement needn't prefer any zones: a mismatch between
/// subnets whose zones the user has chosen would fail on AWS, and so it must fail here.
#[must_use]
pub fn preferred_zones(state: &State, revision: &RevisionRow) -> Option<BTreeSet<Arc<str>>> {
    let scope = state.scope(state.cluster(revision.key.service.cluster)?.scope)?;
    let network = revision.launch.network_configuration.as_ref();
    let subnets = network.and_then(|network| network.awsvpc_configuration.as_ref()).map(|vpc| &vpc.subnets);
    let groups = revision.document.load_balancers.iter();
    groups
        .filter_map(|entry| load_balancer_of(state, scope, &target_group(state, scope, entry.target_group_arn())?))
        .filter(|owner| {
            !subnets.is_some_and(|ids| has_chosen_zones(state, scope, owner, ids.iter().map(String::as_str)))
        })
        .map(|owner| owner.availability_zones.iter().map(|zone| Arc::from(zone.zone_name())).collect())
        .reduce(|common: BTreeSet<Arc<str>>, zones| &common & &zones)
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
