//! Targets of target groups, and their health. Those that somebody registers are documents; an address is given as it is, an instance by
//! its EC2 id. The end of a drain isn't written down: it follows from when it began.

use std::net::Ipv4Addr;
use std::sync::Arc;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::Premise;
use drydock_kit::{Apply, AwsError, ClockShift, Document, Millis, Query, Scope, State, refused, timestamp};
use drydock_model::cidr::Cidr;
use drydock_model::status::InstanceStatus;
use drydock_proto::edge;
use drydock_proto::elasticloadbalancingv2::{
    DeregisterTargetsInput, DeregisterTargetsOutput, DescribeTargetHealthInput, DescribeTargetHealthOutput,
    LoadBalancer, RegisterTargetsInput, RegisterTargetsOutput, TargetDescription, TargetGroup, TargetHealthDescription,
    TargetHealthReasonEnum, TargetHealthStateEnum, TargetTypeEnum,
};
use drydock_state::balancing::groups::{deregistration_delay_s, load_balancer_of};
use drydock_state::balancing::health::{ALL_ZONES, GroupTarget, health, said};
use drydock_state::balancing::{target_name, tasks_in};
use drydock_state::row::InstanceRow;

use crate::balancer_targets;
use crate::functions::{self, is_for_function};
use crate::proto::state::RegisteredTarget;
use crate::quotas::TARGETS_MAX;
use crate::refusals::{check_range, invalid, missing};
use crate::target_groups::target_group;

/// Where targets may be that aren't in the VPC. AWS has the first four; the last one is the machine of the edge itself, without the
/// addresses of load balancers.
const BEYOND_VPC: [(Ipv4Addr, u8); 5] = [
    (Ipv4Addr::new(10, 0, 0, 0), 8),
    (Ipv4Addr::new(100, 64, 0, 0), 10),
    (Ipv4Addr::new(172, 16, 0, 0), 12),
    (Ipv4Addr::new(192, 168, 0, 0), 16),
    (Ipv4Addr::new(127, 0, 0, 0), 16),
];

/// Under the ARN of its group, its id and its port, with blanks between them, which none of them has.
impl Document for RegisteredTarget {
    const KIND: &'static str = "elasticloadbalancing:target";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.past(&mut self.since);
        // Its drain ends so long after it began.
        shift.may_be_due(&mut self.draining_since);
    }
}

/// The targets of a group at a time, whoever put them there.
pub(crate) fn targets_of(state: &State, scope: &Scope, group: &TargetGroup, now: Millis) -> Vec<GroupTarget> {
    let load_balancer = load_balancer_of(state, scope, group);
    let delay = u64::from(deregistration_delay_s(state, scope, group)) * 1_000;
    let registered = registered(state, scope, group.target_group_arn());
    let live = registered.into_iter().filter(|row| !is_gone(row, delay, now));
    let tasks = tasks_in(state, group, load_balancer.as_ref());
    let shown = live.map(|row| shown(&row, load_balancer.as_ref()));
    shown
        .map(|one| if is_for_function(group) { GroupTarget { health: functions::health(), ..one } } else { one })
        .chain(tasks)
        .collect()
}

fn registered(state: &State, scope: &Scope, group: &str) -> Vec<RegisteredTarget> {
    state.documents(scope, &format!("{group} "))
}

/// Whether a target has drained.
fn is_gone(row: &RegisteredTarget, delay: Millis, now: Millis) -> bool {
    row.draining_since.is_some_and(|since| since.saturating_add(delay) <= now)
}

fn shown(row: &RegisteredTarget, load_balancer: Option<&LoadBalancer>) -> GroupTarget {
    let target = row.target.clone().unwrap_or_default();
    let zone = target.availability_zone().to_owned();
    let health = health(row.draining_since.is_some(), row.health.as_ref(), &zone, load_balancer);
    let target = edge::Target {
        id: target.id().to_owned(),
        port: u32::try_from(target.port()).unwrap_or_default(),
        availability_zone: zone,
        state: health.state().into(),
        since: Some(timestamp(row.draining_since.unwrap_or(row.since))),
        ..edge::Target::default()
    };
    GroupTarget { target, health }
}

/// The container instance with an EC2 id.
pub(super) fn instance<'a>(state: &'a State, scope: &Scope, id: &str) -> Option<&'a Arc<InstanceRow>> {
    let clusters = state.clusters(state.scope_id(scope)?, None);
    let mut all = clusters.flat_map(|cluster| state.instances(cluster.id));
    all.find(|row| row.status != InstanceStatus::Inactive && row.info.ec2_instance_id.as_deref() == Some(id))
}

/// The zone of an address of the VPC.
fn zone_of(state: &State, scope: &Scope, address: Ipv4Addr) -> Option<Arc<str>> {
    let subnets = state.known_subnets(scope);
    let found = subnets.into_iter().find(|subnet| subnet.cidr.is_some_and(|cidr| cidr.contains(address)));
    found.map(|subnet| subnet.availability_zone)
}

/// A target as it is kept: with its port and its zone.
///
/// # Errors
/// The group has none such, or there is none.
fn described(
    state: &State,
    scope: &Scope,
    group: &TargetGroup,
    asked: &TargetDescription,
) -> Result<TargetDescription, AwsError> {
    check_range(asked.port, "targets.member.port", 1..=65_535)?;
    let (id, zone) = (asked.id(), asked.availability_zone());
    if !asked.quic_server_id().is_empty() {
        return Err(invalid(Gap, "A QUIC server ID can be specified only for targets with the QUIC protocol"));
    }
    let availability_zone = if group.target_type() == TargetTypeEnum::Instance {
        if !id.starts_with("i-") {
            return Err(invalid(Aws, format!("Instance ID '{id}' is not valid")));
        }
        let missing =
            || invalid(Origin::missing(&id), format!("The following targets are not valid instances: '{id}'"));
        match instance(state, scope, id) {
            Some(row) => row.availability_zone().map(ToString::to_string),
            None => Some(state.ask(|service| service.zone_of_instance(state, scope, id)).ok_or_else(missing)?),
        }
    } else {
        Some(zone_for(state, scope, id, zone)?)
    };
    Ok(TargetDescription {
        id: Some(id.to_owned()),
        port: asked.port.or(group.port),
        availability_zone,
        quic_server_id: None,
    })
}

fn zone_for(state: &State, scope: &Scope, id: &str, asked: &str) -> Result<String, AwsError> {
    let Ok(address) = id.parse::<Ipv4Addr>() else {
        return Err(invalid(Aws, format!("The IP address '{id}' is not a valid IPv4 address")));
    };
    if let Some(zone) = zone_of(state, scope, address) {
        return match asked {
            "" => Ok(zone.to_string()),
            asked if *asked == *zone => Ok(zone.to_string()),
            _ => Err(invalid(
                Origin::Given(Premise::Zones),
                format!(
                    "The IP address '{id}' is within the VPC, and cannot have its Availability Zone overridden to '{asked}' \
                     from '{zone}'"
                ),
            )),
        };
    }
    let is_allowed = BEYOND_VPC.iter().any(|(first, prefix)| Cidr::around(*first, *prefix).contains(address));
    if !is_allowed {
        let text = format!("The IP address '{id}' is not within the VPC or a range of private addresses");
        return Err(refused(Aws, "InvalidTargetException", text));
    }
    match asked {
        "" => {
            let text = format!("The Availability Zone is required for IP address '{id}' because it is not in the VPC");
            Err(invalid(Aws, text))
        }
        ALL_ZONES => Ok(ALL_ZONES.to_owned()),
        zone if state.known_zones(scope).contains(zone) => Ok(zone.to_owned()),
        zone => Err(invalid(Origin::Given(Premise::Scope), format!("The Availability Zone '{zone}' is not valid"))),
    }
}

/// Forgets targets of a group that have drained.
fn sweep(apply: &mut Apply<'_>, group: &TargetGroup) {
    let (scope, arn) = (apply.scope, group.target_group_arn());
    let delay = u64::from(deregistration_delay_s(apply.state, scope, group)) * 1_000;
    for row in registered(apply.state, scope, arn) {
        if is_gone(&row, delay, apply.now) {
            apply.remove_document::<RegisteredTarget>(scope, &name_of(arn, &row));
        }
    }
}

fn name_of(group: &str, row: &RegisteredTarget) -> String {
    let target = row.target.clone().unwrap_or_default();
    target_name(group, target.id(), target.port())
}

/// Removes all targets of a group.
pub(super) fn forget_targets(apply: &mut Apply<'_>, group: &str) {
    for row in registered(apply.state, apply.scope, group) {
        apply.remove_document::<RegisteredTarget>(apply.scope, &name_of(group, &row));
    }
}

pub(super) fn register_targets(
    apply: &mut Apply<'_>,
    request: &RegisterTargetsInput,
) -> Result<RegisterTargetsOutput, AwsError> {
    let (scope, arn) = (apply.scope, request.target_group_arn());
    let group = target_group(apply.state, scope, arn)?;
    if request.targets.is_empty() {
        return Err(missing("targets"));
    }
    let describe = |asked: &TargetDescription| match group.target_type() {
        TargetTypeEnum::Alb => balancer_targets::described(apply.state, scope, &group, &request.targets),
        TargetTypeEnum::Lambda => functions::described(apply.state, scope, &group, asked, request.targets.len() - 1),
        _ => described(apply.state, scope, &group, asked),
    };
    let targets = request.targets.iter().map(describe).collect::<Result<Vec<_>, _>>()?;
    let known = registered(apply.state, scope, arn);
    let is_new = |target: &&TargetDescription| !known.iter().any(|row| row.target.as_ref() == Some(*target));
    if known.len() + targets.iter().filter(is_new).count() > TARGETS_MAX {
        let text = format!("The maximum number of targets per target group '{TARGETS_MAX}' has been reached");
        return Err(refused(Origin::Quota, "TooManyTargetsException", format!("{text} on target group '{arn}'")));
    }
    sweep(apply, &group);
    for target in targets {
        let name = target_name(arn, target.id(), target.port());
        let there = apply.state.document::<RegisteredTarget>(scope, &name);
        // One that drains begins anew.
        if there.is_none_or(|row| row.draining_since.is_some()) {
            let row = RegisteredTarget { target: Some(target), since: apply.now, ..RegisteredTarget::default() };
            apply.put_document(scope, &name, &row);
        }
    }
    Ok(RegisterTargetsOutput::default())
}

/// What isn't registered is passed over. A target of another port than its group's is known by its port, too.
pub(super) fn deregister_targets(
    apply: &mut Apply<'_>,
    request: &DeregisterTargetsInput,
) -> Result<DeregisterTargetsOutput, AwsError> {
    let (scope, arn) = (apply.scope, request.target_group_arn());
    let group = target_group(apply.state, scope, arn)?;
    if request.targets.is_empty() {
        return Err(missing("targets"));
    }
    for asked in &request.targets {
        let name = target_name(arn, asked.id(), asked.port.or(group.port).unwrap_or_default());
        let Some(row) = apply.state.document::<RegisteredTarget>(scope, &name) else { continue };
        if group.load_balancer_arns.is_empty() || is_for_function(&group) {
            // Nothing can be under way to it, or an invocation ends by itself.
            apply.remove_document::<RegisteredTarget>(scope, &name);
        } else if row.draining_since.is_none() {
            apply.put_document(scope, &name, &RegisteredTarget { draining_since: Some(apply.now), ..row });
        }
    }
    sweep(apply, &group);
    Ok(DeregisterTargetsOutput::default())
}

pub(super) fn describe_target_health(
    query: &Query<'_>,
    request: &DescribeTargetHealthInput,
) -> Result<DescribeTargetHealthOutput, AwsError> {
    let (state, scope) = (query.state, query.scope);
    let group = target_group(state, scope, request.target_group_arn())?;
    let checked_at = |port: u32| match group.health_check_port() {
        "traffic-port" => port.to_string(),
        port => port.to_owned(),
    };
    let describe = |found: GroupTarget| TargetHealthDescription {
        target: Some(TargetDescription {
            id: Some(found.target.id),
            port: i32::try_from(found.target.port).ok().filter(|port| *port > 0),
            availability_zone: Some(found.target.availability_zone).filter(|zone| !zone.is_empty()),
            quic_server_id: None,
        }),
        health_check_port: (!is_for_function(&group)).then(|| checked_at(found.target.port)),
        target_health: Some(found.health),
        ..TargetHealthDescription::default()
    };
    let mut targets = targets_of(state, scope, &group, query.now);
    add_machines(state, scope, &group, &mut targets);
    let all: Vec<_> = targets.into_iter().map(describe).collect();
    if request.targets.is_empty() {
        return Ok(DescribeTargetHealthOutput { target_health_descriptions: all });
    }
    let one = |asked: &TargetDescription| {
        let port = asked.port.or(group.port);
        let is_it = |found: &&TargetHealthDescription| {
            found.target.as_ref().is_some_and(|target| target.id == asked.id && target.port == port)
        };
        all.iter().find(is_it).cloned().unwrap_or_else(|| unknown(asked, port))
    };
    Ok(DescribeTargetHealthOutput { target_health_descriptions: request.targets.iter().map(one).collect() })
}

/// What is said of a target that isn't registered, or isn't any more.
fn unknown(asked: &TargetDescription, port: Option<i32>) -> TargetHealthDescription {
    let text = "Target is not registered to the target group";
    let health = said(TargetHealthStateEnum::Unused, TargetHealthReasonEnum::TargetNotRegistered, text);
    TargetHealthDescription {
        target: Some(TargetDescription { port, ..asked.clone() }),
        health_check_port: port.map(|port| port.to_string()),
        target_health: Some(health),
        ..TargetHealthDescription::default()
    }
}

/// Adds the machines of Auto Scaling groups. They are only described, because nothing listens on a machine's own ports.
fn add_machines(state: &State, scope: &Scope, group: &TargetGroup, targets: &mut Vec<GroupTarget>) {
    if group.target_type() != TargetTypeEnum::Instance {
        return;
    }
    let load_balancer = load_balancer_of(state, scope, group);
    let port = u32::try_from(group.port()).unwrap_or_default();
    for (id, zone) in
        state.ask(|service| service.machines_in(state, scope, group.target_group_arn())).into_iter().flatten()
    {
        if !targets.iter().any(|known| known.target.id == id && known.target.port == port) {
            let health = health(false, None, &zone, load_balancer.as_ref());
            let target = edge::Target { id, port, availability_zone: zone, ..edge::Target::default() };
            targets.push(GroupTarget { target, health });
        }
    }
}
