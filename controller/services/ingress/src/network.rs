//! What follows from subnets: their VPC, their zones, and whether they are public. Only reads.

use std::collections::BTreeSet;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::Premise;
use drydock_kit::{AwsError, Scope, State};
use drydock_proto::ecs;

use crate::require;

/// Subnets of a service or a gateway. More are refused.
const SUBNETS_MAX: usize = 16;

/// The subnets of a request, or else those of the default VPC.
pub(crate) fn subnets_or_default(state: &State, scope: &Scope, named: &[String]) -> Result<Vec<String>, AwsError> {
    if named.is_empty() {
        let defaults = state.known_subnets(scope).into_iter().filter(|subnet| subnet.is_default);
        let ids: Vec<String> = defaults.map(|subnet| subnet.id.to_string()).take(SUBNETS_MAX).collect();
        require(
            !ids.is_empty(),
            Origin::Given(Premise::Scope),
            "There are no default subnets. Specify subnets in networkConfiguration.",
        )?;
        return Ok(ids);
    }
    require(named.len() <= SUBNETS_MAX, Aws, format!("subnets can have at most {SUBNETS_MAX} items."))?;
    check_names(state, named.to_vec(), Vec::new())?;
    vpc_of(state, named)?;
    Ok(named.to_vec())
}

/// Refuses the subnets and security groups that a task couldn't name either.
pub(crate) fn check_names(state: &State, subnets: Vec<String>, security_groups: Vec<String>) -> Result<(), AwsError> {
    let vpc = ecs::AwsVpcConfiguration { subnets, security_groups, ..Default::default() };
    state.names().check_network(Some(&ecs::NetworkConfiguration { awsvpc_configuration: Some(vpc) }))
}

pub(crate) fn vpc_of(state: &State, subnets: &[String]) -> Result<String, AwsError> {
    let mut vpcs: BTreeSet<String> = subnets.iter().map(|subnet| state.vpc_of(subnet)).collect();
    let vpc = vpcs.pop_first().filter(|_| vpcs.is_empty());
    vpc.ok_or_else(|| AwsError::invalid_parameter(Aws, "All subnets must belong to the same VPC."))
}

/// Only a subnet that EC2's operations created can lack a route to an internet gateway.
pub(crate) fn are_public(state: &State, subnets: &[String]) -> bool {
    subnets.iter().all(|subnet| state.ways_out().get(subnet.as_str()).is_none_or(|ways| !ways.by_gateway.is_empty()))
}

pub(crate) const fn access_type(is_public: bool) -> ecs::AccessType {
    if is_public { ecs::AccessType::Public } else { ecs::AccessType::Private }
}

pub(crate) fn have_ipv6(state: &State, scope: &Scope, subnets: &[String]) -> bool {
    subnets.iter().all(|subnet| state.ask(|service| service.has_ipv6(state, scope, subnet)) == Some(true))
}

/// Whether the user has chosen a subnet's zone. Drydock chooses the zones of unknown subnets, and those of the default VPC.
pub(crate) fn has_chosen_zone(state: &State, subnet: &str) -> bool {
    state.names().subnets.contains_key(subnet)
}

/// Tasks can have several subnets in a zone, but a load balancer can't.
pub(crate) fn one_per_zone(state: &State, scope: &Scope, subnets: &[String]) -> Vec<String> {
    let mut zones = BTreeSet::new();
    let mut chosen = Vec::new();
    for (subnet, zone) in state.locate(scope, subnets) {
        if zones.insert(zone) || !has_chosen_zone(state, &subnet) {
            chosen.push(subnet.to_string());
        }
    }
    chosen
}
