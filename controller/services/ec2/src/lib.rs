//! EC2's network, which is the one that tasks and load balancers are in: VPCs with their subnets, security groups, gateways and routes.
//! What is there from the start, and what `drydock names` describes, is read from the state. What is made here is documents under their
//! ids, of which [`for_tasks`] says what tasks feel. Instances, and resources that are only recorded, are in [`recorded`], and
//! Auto Scaling groups are in [`autoscaling`]. The fleets of ECS Managed Instances are in [`managed`].

mod acl_entries;
mod addresses;
mod authorization;
mod autoscaling;
mod egress_only_gateways;
mod endpoints;
mod filters;
mod flow_logs;
mod for_tasks;
mod group_rules;
mod groups;
mod integration;
mod interfaces;
mod internet_gateways;
mod lists;
pub mod managed;
mod nat_gateways;
mod network_acls;
mod pages;
mod permissions;
mod policy_rules;
mod prefix_lists;
mod published;
mod ranges;
mod recorded;
mod resource_types;
mod route_associations;
mod route_tables;
mod routes;
mod stored;
mod subnet_ranges;
mod subnets;
mod tagged;
mod tags;
mod tokens;
mod vpc_attributes;
mod vpc_ranges;
mod vpcs;
mod ways_out;
mod zones;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use acl_entries::*;
use addresses::*;
pub use autoscaling::restrictions::MISSING_GROUP;
pub use autoscaling::settings::{LaunchSettings, launch_settings};
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::{
    Api, Apply, AwsError, DocumentKind, ExceptionName, Protocol, Rpc, SCHEMA_CALLS, SCHEMA_KEPT_DATA, Service, State,
    Timer, operations, refused,
};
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
use proto::ec2;
pub use recorded::search_domains::search_domain_changes;
use recorded::volumes;
use route_associations::*;
use route_tables::*;
pub use routes::recorded_target;
use routes::*;
use subnet_ranges::*;
use subnets::*;
use tags::*;
use vpc_attributes::*;
use vpc_ranges::*;
use vpcs::*;
use zones::*;

const OPERATIONS: &[Rpc] = proto::ec2_operations!(operations!);

/// EC2 and EC2 Auto Scaling.
pub static SERVICE: Service = Service {
    apis: &[Api {
        invalid: ExceptionName::Own("InvalidParameterValue"),
        unsupported: ExceptionName::Own("UnsupportedOperation"),
        fault: "InternalError",
        ..Api::new("EC2", "ec2", &[Protocol::Ec2], "ec2", "")
    }],
    operations: &[OPERATIONS, autoscaling::machines::OPERATIONS],
    tables: &[&recorded::TABLE, &autoscaling::TABLE],
    kinds: &[
        DocumentKind::of::<ec2::Address>(),
        DocumentKind::of::<ec2::EgressOnlyInternetGateway>(),
        DocumentKind::of::<ec2::VpcEndpoint>(),
        DocumentKind::of::<ec2::FlowLog>(),
        DocumentKind::of::<ec2::SecurityGroup>(),
        DocumentKind::of::<ec2::NetworkInterface>(),
        DocumentKind::of::<ec2::InternetGateway>(),
        DocumentKind::of::<ec2::NatGateway>(),
        DocumentKind::of::<ec2::NetworkAcl>(),
        DocumentKind::of::<ec2::NetworkAclAssociation>(),
        DocumentKind::of::<ec2::SecurityGroupRule>(),
        DocumentKind::of::<ec2::RouteTableAssociation>(),
        DocumentKind::of::<ec2::RouteTable>(),
        DocumentKind::of::<ec2::Subnet>(),
        DocumentKind::of::<ec2::DescribeTagsResult>(),
        DocumentKind::of::<proto::state::ClientToken>(),
        DocumentKind::of::<proto::state::ProviderFleet>(),
        DocumentKind::of::<ec2::DescribeVpcAttributeResult>(),
        DocumentKind::of::<ec2::Vpc>(),
        volumes::KIND,
    ],
    internal: &[(managed::STEP, managed::writes::apply_step), (volumes::STEP, volumes::take_step)],
    timers: &[autoscaling::machines::TIMER, Timer::of::<proto::state::ProviderFleet>(), volumes::TIMER],
    integration: Some(&integration::Ec2),
    resource_types: &[
        resource_types::network::TYPES,
        resource_types::security::TYPES,
        resource_types::compute::TYPES,
        resource_types::connections::TYPES,
    ],
    restrictions: &[
        &policy_rules::ENDPOINT,
        &autoscaling::restrictions::FOREIGN_TARGET_GROUP,
        &autoscaling::restrictions::UNPROTECTED_GROUP,
    ],
    advisories: &[&MISSING_GROUP],
    described: recorded::agents::DESCRIBED,
    stored: stored::KINDS,
    taggable: tagged::TAGGABLE,
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |path| match path {
        managed::STEP | volumes::STEP => SCHEMA_KEPT_DATA,
        _ => SCHEMA_CALLS,
    })
};

/// Who only tries hears that it would have worked.
pub(crate) fn in_earnest(dry_run: bool) -> Result<(), AwsError> {
    let text = "Request would have succeeded, but DryRun flag is set.";
    if dry_run { Err(refused(Aws, "DryRunOperation", text)) } else { Ok(()) }
}

pub(crate) fn invalid(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "InvalidParameterValue", message)
}

fn missing(parameter: &str) -> AwsError {
    refused(Aws, "MissingParameter", format!("The request must contain the parameter {parameter}"))
}

/// What something else still needs: `what` is "subnet", as EC2 calls it.
fn needed(what: &str, id: &str) -> AwsError {
    refused(Aws, "DependencyViolation", format!("The {what} '{id}' has dependencies and cannot be deleted."))
}

/// What Drydock doesn't have. AWS refuses so what a region doesn't have.
fn lacking(what: &str) -> AwsError {
    refused(Gap, "UnsupportedOperation", format!("Drydock doesn't have {what}."))
}

/// Refuses the first of these that a request names: parameters of things that aren't here.
fn refuse_named(parameters: &[(&str, bool)]) -> Result<(), AwsError> {
    match parameters.iter().find(|(_, is_named)| *is_named) {
        Some((name, _)) => {
            Err(refused(Gap, "UnsupportedOperation", format!("Drydock doesn't support {name}: leave it out.")))
        }
        None => Ok(()),
    }
}

/// Refuses one more where there are as many as there may be.
fn check_room(count: usize, most: usize, code: &'static str, what: &str) -> Result<(), AwsError> {
    if count < most {
        return Ok(());
    }
    Err(refused(Origin::Quota, code, format!("The maximum number of {what} has been reached.")))
}

/// An id for something new: `subnet-` and 17 hexadecimal digits.
fn new_id(apply: &mut Apply<'_>, kind: &str) -> String {
    format!("{kind}-{:017x}", apply.ids.bits() >> 64)
}

/// The id of something that follows from what is there, the same on each replica and for ever.
fn derived_id(state: &State, kind: &str, of: &str) -> String {
    format!("{kind}-{:017x}", state.of_vpc(&format!("{kind} {of}")))
}
