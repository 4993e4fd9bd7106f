//! EC2's network, which is the one that tasks and load balancers are in: VPCs with their subnets, security groups, gateways and routes.
//! What is there from the start, and what `drydock names` describes, is read from the state. What is made here is documents under their
//! ids, of which [`for_tasks`] says what tasks feel.

mod acl_entries;
mod addresses;
mod egress_only_gateways;
mod endpoints;
pub(super) mod filters;
mod flow_logs;
pub(crate) mod for_tasks;
mod group_rules;
pub(super) mod groups;
mod interfaces;
mod internet_gateways;
mod lists;
mod nat_gateways;
mod network_acls;
pub(super) mod pages;
mod permissions;
pub(super) mod prefix_lists;
mod ranges;
mod route_associations;
mod route_tables;
mod routes;
mod subnet_ranges;
pub(super) mod subnets;
pub(super) mod tags;
mod tokens;
mod vpc_attributes;
mod vpc_ranges;
pub(super) mod vpcs;
mod ways_out;
mod zones;

use acl_entries::*;
use addresses::*;
use drydock_model::error::AwsError;
use egress_only_gateways::*;
use endpoints::*;
use flow_logs::*;
use group_rules::*;
use groups::*;
use interfaces::*;
use internet_gateways::*;
use nat_gateways::*;
use network_acls::*;
use prefix_lists::*;
use route_associations::*;
use route_tables::*;
use routes::*;
use subnet_ranges::*;
use subnets::*;
pub(crate) use tags::all_tagged;
use tags::*;
use vpc_attributes::*;
use vpc_ranges::*;
use vpcs::*;
use zones::*;

use super::refused;
use crate::apply::Apply;
use crate::tables::State;

drydock_proto::ec2_operations! { answers! }

/// Who only tries hears that it would have worked.
pub(super) fn in_earnest(dry_run: bool) -> Result<(), AwsError> {
    let text = "Request would have succeeded, but DryRun flag is set.";
    if dry_run { Err(refused("DryRunOperation", text)) } else { Ok(()) }
}

pub(super) fn invalid(message: impl Into<String>) -> AwsError {
    refused("InvalidParameterValue", message)
}

fn missing(parameter: &str) -> AwsError {
    refused("MissingParameter", format!("The request must contain the parameter {parameter}"))
}

/// What something else still needs: `what` is "subnet", as EC2 calls it.
fn needed(what: &str, id: &str) -> AwsError {
    refused("DependencyViolation", format!("The {what} '{id}' has dependencies and cannot be deleted."))
}

/// What Drydock doesn't have. AWS refuses so what a region doesn't have.
fn lacking(what: &str) -> AwsError {
    refused("UnsupportedOperation", format!("Drydock doesn't have {what}."))
}

/// Refuses the first of these that a request names: parameters of things that aren't here.
fn refuse_named(parameters: &[(&str, bool)]) -> Result<(), AwsError> {
    match parameters.iter().find(|(_, is_named)| *is_named) {
        Some((name, _)) => {
            Err(refused("UnsupportedOperation", format!("Drydock doesn't support {name}: leave it out.")))
        }
        None => Ok(()),
    }
}

/// Refuses one more where there are as many as there may be.
fn check_room(count: usize, most: usize, code: &'static str, what: &str) -> Result<(), AwsError> {
    if count < most {
        return Ok(());
    }
    Err(refused(code, format!("The maximum number of {what} has been reached.")))
}

/// An id for something new: `subnet-` and 17 hexadecimal digits.
fn new_id(apply: &mut Apply<'_>, kind: &str) -> String {
    format!("{kind}-{:017x}", apply.ids.bits() >> 64)
}

/// The id of something that follows from what is there, the same on each replica and for ever.
fn derived_id(state: &State, kind: &str, of: &str) -> String {
    format!("{kind}-{:017x}", state.of_vpc(&format!("{kind} {of}")))
}
