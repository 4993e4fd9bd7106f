//! A group's machines as targets of its target groups. Nothing is stored, and nothing listens on a machine's own ports, so these targets
//! get neither health checks nor traffic.

use drydock_kit::table::Records;
use drydock_state::balancing::groups::target_group;

use super::fleet::{Group, Machine, Phase};
use super::groups::target_groups;
use super::instances::subnet_of;

/// The id and the zone of each machine that a group has registered in a target group.
pub(crate) fn targets(records: &Records<'_>, arn: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for group in Group::all(records).iter().filter(|group| target_groups(group).any(|attached| attached == arn)) {
        let is_registered =
            |machine: &&Machine| machine.phase == Phase::InService && obstacle(records, group, machine).is_none();
        found.extend(
            group.fleet.machines.iter().filter(is_registered).map(|machine| (machine.id.clone(), machine.zone.clone())),
        );
    }
    found
}

/// Why AWS would cancel a machine's launch: one of the group's target groups is in another VPC.
pub(super) fn obstacle(records: &Records<'_>, group: &Group, machine: &Machine) -> Option<String> {
    let vpc = records.state.vpc_of(subnet_of(records, group, machine)?);
    let is_elsewhere = |arn: &&str| {
        target_group(records.state, records.scope, arn).and_then(|found| found.vpc_id).is_some_and(|other| other != vpc)
    };
    let arn = target_groups(group).find(is_elsewhere)?;
    Some(format!("Failed to update target group {arn}: the instance {} isn't in the target group's VPC.", machine.id))
}
