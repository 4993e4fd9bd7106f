//! NAT gateways. Tasks reach the outside without one. Each has an address of its subnet, which no task gets, and keeps its elastic one.

use drydock_kit::Origin::Aws;
use drydock_kit::{
    Apply, AwsError, ClockShift, Document, Millis, Query, SCHEMA_KEPT_DATA, Scope, State, millis, refused, timestamp,
};
use drydock_proto::json::WireEnum as _;

use crate::addresses::addresses;
use crate::filters::{Field, text};
use crate::internet_gateways::gateway_of;
use crate::lists::{ask, find, listed, one};
use crate::proto::ec2::{
    AvailabilityMode, ConnectivityType, CreateNatGatewayRequest, CreateNatGatewayResult, DeleteNatGatewayRequest,
    DeleteNatGatewayResult, DescribeNatGatewaysRequest, DescribeNatGatewaysResult, NatGateway, NatGatewayAddress,
    NatGatewayAddressStatus, NatGatewayState, ResourceType, Subnet,
};

use crate::subnets::{free_address, subnet_of};
use crate::tags::{forget, keep_tags, new_tags, tags_of};
use crate::tokens::{made_before, note_made};
use crate::{check_room, in_earnest, new_id, refuse_named};

/// NAT gateways of a region.
const GATEWAYS_MAX: usize = 100;
/// For how long a deleted one is shown, in milliseconds: about an hour, as on AWS.
const SHOWN_MS: Millis = 3_600_000;

/// Under its id.
impl Document for NatGateway {
    const KIND: &'static str = "ec2:nat-gateway";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.in_document(&mut self.create_time);
        shift.in_document(&mut self.delete_time);
    }
}

listed!(NatGateway, nat_gateway_id, tags, ("NatGatewayNotFound", "NAT gateway ID"), FIELDS);

const FIELDS: &[Field<NatGateway>] = &[
    (&["nat-gateway-id"], |gateway| text(gateway.nat_gateway_id.as_ref())),
    (&["state"], |gateway| vec![NatGatewayState::spelling(gateway.state().into()).unwrap_or_default().to_owned()]),
    (&["subnet-id"], |gateway| text(gateway.subnet_id.as_ref())),
    (&["vpc-id"], |gateway| text(gateway.vpc_id.as_ref())),
];

/// All of a region, with those that were deleted a while ago.
pub(super) fn nat_gateways(state: &State, scope: &Scope) -> Vec<NatGateway> {
    state.documents(scope, "")
}

fn is_shown(gateway: &NatGateway, now: Millis) -> bool {
    gateway.delete_time.as_ref().is_none_or(|at| millis(at).saturating_add(SHOWN_MS) > now)
}

/// Removes those that nobody is shown any more.
fn forget_deleted(apply: &mut Apply<'_>) {
    let (all, now) = (nat_gateways(apply.state, apply.scope), apply.now);
    for gone in all.iter().filter(|one| !is_shown(one, now)) {
        apply.remove_document::<NatGateway>(apply.scope, gone.nat_gateway_id());
        forget(apply, gone.nat_gateway_id());
    }
}

/// Why a gateway can't work: it is made all the same, and says so.
fn failure(state: &State, scope: &Scope, subnet: &Subnet, address: &NatGatewayAddress) -> Option<(String, String)> {
    let allocation = address.allocation_id.as_deref()?;
    let vpc = subnet.vpc_id();
    if gateway_of(state, scope, vpc).is_none() {
        let text = format!("Network {vpc} has no Internet gateway attached");
        return Some(("Gateway.NotAttached".to_owned(), text));
    }
    let all = addresses(state, scope);
    let is_taken = all.iter().any(|one| one.allocation_id() == allocation && one.association_id.is_some());
    is_taken.then(|| {
        let text = format!("Elastic IP address [{allocation}] is already associated");
        ("Resource.AlreadyAssociated".to_owned(), text)
    })
}

/// The gateway's address in its subnet, with the elastic one that it is to have.
fn address(
    apply: &mut Apply<'_>,
    request: &CreateNatGatewayRequest,
    subnet: &Subnet,
) -> Result<NatGatewayAddress, AwsError> {
    let is_public = request.connectivity_type() != ConnectivityType::Private;
    let elastic = match (is_public, request.allocation_id()) {
        (true, "") => {
            let text = "AllocationId is required for a NAT Gateway with Connectivity Type public. Please provide the AllocationId \
                        and retry the request.";
            return Err(refused(Aws, "MissingParameter", text));
        }
        (true, id) => Some(one(addresses(apply.state, apply.scope), id, "AllocationId")?),
        (false, "") => None,
        (false, _) => {
            let text = "The AllocationId can't be used with a private NAT gateway";
            return Err(refused(Aws, "InvalidParameterCombination", text));
        }
    };
    let wanted = Some(request.private_ip_address()).filter(|address| !address.is_empty());
    let private = free_address(apply, subnet, wanted)?;
    Ok(NatGatewayAddress {
        association_id: elastic.as_ref().map(|_| new_id(apply, "eipassoc")),
        allocation_id: elastic.as_ref().and_then(|one| one.allocation_id.clone()),
        public_ip: elastic.and_then(|one| one.public_ip),
        network_interface_id: Some(new_id(apply, "eni")),
        private_ip: Some(private.to_string()),
        is_primary: Some(true),
        status: Some(NatGatewayAddressStatus::Succeeded.into()),
        ..NatGatewayAddress::default()
    })
}

pub(super) fn create_nat_gateway(
    apply: &mut Apply<'_>,
    request: &CreateNatGatewayRequest,
) -> Result<CreateNatGatewayResult, AwsError> {
    in_earnest(request.dry_run())?;
    refuse_named(&[
        ("AvailabilityMode regional", request.availability_mode() == AvailabilityMode::Regional),
        ("AvailabilityZoneAddress", !request.availability_zone_addresses.is_empty()),
        ("PrivateIpAddress", apply.schema < SCHEMA_KEPT_DATA && !request.private_ip_address().is_empty()),
        ("SecondaryAllocationId", !request.secondary_allocation_ids.is_empty()),
        ("SecondaryPrivateIpAddress", !request.secondary_private_ip_addresses.is_empty()),
        ("SecondaryPrivateIpAddressCount", request.secondary_private_ip_address_count() > 0),
        ("VpcId", !request.vpc_id().is_empty()),
    ])?;
    let scope = apply.scope;
    let client_token = request.client_token.clone();
    if let Some(id) = made_before(apply, request.client_token(), request)? {
        let tags = tags_of(apply.state, scope, &id);
        let known = apply.state.document(scope, &id).map(|known| NatGateway { tags, ..known });
        return Ok(CreateNatGatewayResult { client_token, nat_gateway: known });
    }
    let subnet = subnet_of(apply.state, scope, request.subnet_id())?;
    let tags = new_tags(&request.tag_specifications, ResourceType::Natgateway)?;
    let there = nat_gateways(apply.state, scope).iter().filter(|one| one.delete_time.is_none()).count();
    check_room(there, GATEWAYS_MAX, "NatGatewayLimitExceeded", "NAT gateways")?;
    let address = address(apply, request, &subnet)?;
    let failure = failure(apply.state, scope, &subnet, &address);
    let id = new_id(apply, "nat");
    let state = if failure.is_some() { NatGatewayState::Failed } else { NatGatewayState::Available };
    let connectivity = match request.connectivity_type() {
        ConnectivityType::Private => ConnectivityType::Private,
        _ => ConnectivityType::Public,
    };
    let (failure_code, failure_message) = failure.unzip();
    let made = NatGateway {
        connectivity_type: Some(connectivity.into()),
        create_time: Some(timestamp(apply.now)),
        nat_gateway_addresses: if failure_code.is_none() { vec![address] } else { Vec::new() },
        failure_code,
        failure_message,
        nat_gateway_id: Some(id.clone()),
        state: Some(state.into()),
        subnet_id: subnet.subnet_id,
        vpc_id: subnet.vpc_id,
        ..NatGateway::default()
    };
    forget_deleted(apply);
    apply.put_document(scope, &id, &made);
    keep_tags(apply, &id, &tags);
    note_made(apply, request.client_token(), request, &id);
    apply.network_changed();
    Ok(CreateNatGatewayResult { client_token, nat_gateway: Some(NatGateway { tags, ..made }) })
}

pub(super) fn describe_nat_gateways(
    query: &Query<'_>,
    request: &DescribeNatGatewaysRequest,
) -> Result<DescribeNatGatewaysResult, AwsError> {
    let mut all = nat_gateways(query.state, query.scope);
    all.retain(|one| is_shown(one, query.now));
    // Terraform's provider reads a gateway's address only if it knows the mode.
    all.iter_mut().for_each(|one| one.set_availability_mode(AvailabilityMode::Zonal));
    let (nat_gateways, next_token) = find(query, all, ask!(request, nat_gateway_ids, "NatGatewayIds", filter))?;
    Ok(DescribeNatGatewaysResult { nat_gateways, next_token })
}

/// It is shown as deleted for a while, for those who wait for that. Deleting it again is no error.
pub(super) fn delete_nat_gateway(
    apply: &mut Apply<'_>,
    request: &DeleteNatGatewayRequest,
) -> Result<DeleteNatGatewayResult, AwsError> {
    in_earnest(request.dry_run())?;
    let (scope, id) = (apply.scope, request.nat_gateway_id());
    let found = one(nat_gateways(apply.state, scope), id, "NatGatewayId")?;
    if found.delete_time.is_none() {
        let gone = NatGateway {
            delete_time: Some(timestamp(apply.now)),
            state: Some(NatGatewayState::Deleted.into()),
            ..found
        };
        apply.put_document(scope, id, &gone);
        forget_deleted(apply);
        apply.network_changed();
    }
    Ok(DeleteNatGatewayResult { nat_gateway_id: Some(id.to_owned()) })
}
