//! The parts of NAT instances, bastions and VPNs: users' own network interfaces, associations of Elastic IP addresses, and the propagation
//! of routes. These operations change the network's documents, and nothing responds at their addresses.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::table::changes::RESOURCES_MAX;
use drydock_kit::table::template::{items, text};
use drydock_kit::table::{Answered, Does, Members, Operation, typed};
use drydock_kit::{Apply, AwsError, Scope, State, refused};
use serde::Deserialize;
use serde_json::json;

use super::instances::{GROUPS_MAX, INSTANCE};
use super::resources::VPN_GATEWAY;
use super::{answer, has, no_trial, records};
use crate::addresses::addresses;
use crate::groups::group;
use crate::lists::one;
use crate::proto::ec2::{
    AttachmentStatus, GroupIdentifier, NetworkInterface, NetworkInterfaceAttachment, NetworkInterfacePrivateIpAddress,
    NetworkInterfaceStatus, NetworkInterfaceType, PropagatingVgw, ResourceType, TagSpecification,
};
use crate::route_tables::kept_table;
use crate::subnets::{free_address, subnet_of};
use crate::tags::{forget, keep_tags, new_tags};
use crate::{check_room, invalid, missing, new_id, refuse_named};

const DESCRIPTION_CHARS_MAX: usize = 255;

pub(super) const OPERATIONS: &[Operation] = &[
    Operation::new("CreateNetworkInterface", Does::Apply(create_interface), INSTANCE.name, ""),
    Operation::new("ModifyNetworkInterfaceAttribute", Does::Apply(modify_interface), INSTANCE.name, ""),
    Operation::new("AttachNetworkInterface", Does::Apply(attach_interface), INSTANCE.name, ""),
    Operation::new("DetachNetworkInterface", Does::Apply(detach_interface), INSTANCE.name, ""),
    Operation::new("DeleteNetworkInterface", Does::Apply(delete_interface), INSTANCE.name, ""),
    Operation::new("AssociateAddress", Does::Apply(associate_address), INSTANCE.name, ""),
    Operation::new(
        "EnableVgwRoutePropagation",
        Does::Apply(|apply, given| propagate(apply, given, true)),
        VPN_GATEWAY.name,
        "",
    ),
    Operation::new(
        "DisableVgwRoutePropagation",
        Does::Apply(|apply, given| propagate(apply, given, false)),
        VPN_GATEWAY.name,
        "",
    ),
];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct NewInterface {
    subnet_id: String,
    description: String,
    groups: Vec<String>,
    private_ip_address: Option<String>,
    private_ip_addresses: Vec<NetworkInterfacePrivateIpAddress>,
    secondary_private_ip_address_count: i32,
    tag_specifications: Vec<TagSpecification>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Attribute<T> {
    value: T,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct InterfaceChange {
    network_interface_id: String,
    description: Option<Attribute<String>>,
    source_dest_check: Option<Attribute<bool>>,
    groups: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Attachment {
    network_interface_id: String,
    instance_id: String,
    device_index: i32,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Association {
    allocation_id: String,
    public_ip: String,
    instance_id: Option<String>,
    network_interface_id: Option<String>,
    allow_reassociation: Option<bool>,
}

/// The interfaces that users have created. An interface whose instance was terminated is available again.
pub(crate) fn user_interfaces(state: &State, scope: &Scope) -> Vec<NetworkInterface> {
    let mut interfaces: Vec<NetworkInterface> = state.documents(scope, "");
    interfaces.retain(|interface| interface.requester_managed == Some(false));
    for interface in &mut interfaces {
        interface.attachment.take_if(|attachment| !has(state, scope, attachment.instance_id()));
        let status = if interface.attachment.is_some() {
            NetworkInterfaceStatus::InUse
        } else {
            NetworkInterfaceStatus::Available
        };
        interface.status = Some(status.into());
    }
    interfaces
}

/// Whether a user has created an interface with this id, by itself or with an instance.
pub(crate) fn has_interface(state: &State, scope: &Scope, id: &str) -> bool {
    let has_it = |instance: &Members| {
        items(instance, "NetworkInterfaces").any(|interface| text(interface, "NetworkInterfaceId") == id)
    };
    state.document::<NetworkInterface>(scope, id).is_some_and(|interface| interface.requester_managed == Some(false))
        || records(state, scope).all(&INSTANCE).iter().any(|instance| has_it(&instance.members))
}

fn interface(apply: &Apply<'_>, id: &str) -> Result<NetworkInterface, AwsError> {
    one(user_interfaces(apply.state, apply.scope), id, "NetworkInterfaceId")
}

fn security_groups(apply: &Apply<'_>, ids: &[String]) -> Result<Vec<GroupIdentifier>, AwsError> {
    check_room(ids.len(), GROUPS_MAX + 1, "SecurityGroupsPerInterfaceLimitExceeded", "security groups")?;
    let identify = |id: &String| {
        let known = group(apply.state, apply.scope, id, "")?;
        Ok(GroupIdentifier { group_id: known.group_id, group_name: known.group_name })
    };
    ids.iter().map(identify).collect()
}

fn store(apply: &mut Apply<'_>, interface: &NetworkInterface) -> Result<(), AwsError> {
    if interface.description().chars().count() > DESCRIPTION_CHARS_MAX {
        return Err(invalid(Aws, format!("A description can have at most {DESCRIPTION_CHARS_MAX} characters.")));
    }
    apply.put_document(apply.scope, interface.network_interface_id(), interface);
    Ok(())
}

fn create_interface(apply: &mut Apply<'_>, given: &Members) -> Answered {
    no_trial(given)?;
    let mut request: NewInterface = typed(given)?;
    let has_secondary = request.private_ip_addresses.len() > 1 || request.secondary_private_ip_address_count > 0;
    refuse_named(&[("a secondary private address", has_secondary)])?;
    let subnet = subnet_of(apply.state, apply.scope, &request.subnet_id)?;
    let tags = new_tags(&request.tag_specifications, ResourceType::NetworkInterface)?;
    let count = apply.state.count_documents::<NetworkInterface>(apply.scope, "");
    check_room(count, RESOURCES_MAX, "NetworkInterfaceLimitExceeded", "network interfaces")?;
    if request.groups.is_empty() {
        request.groups.push(apply.state.default_group_of(subnet.vpc_id()));
    }
    let listed_address = request.private_ip_addresses.pop().and_then(|entry| entry.private_ip_address);
    let address = free_address(apply, &subnet, request.private_ip_address.or(listed_address).as_deref())?;
    let primary = NetworkInterfacePrivateIpAddress {
        primary: Some(true),
        private_ip_address: Some(address.to_string()),
        ..Default::default()
    };
    let mut interface = NetworkInterface {
        network_interface_id: Some(new_id(apply, "eni")),
        availability_zone: subnet.availability_zone,
        subnet_id: subnet.subnet_id,
        vpc_id: subnet.vpc_id,
        description: Some(request.description),
        groups: security_groups(apply, &request.groups)?,
        interface_type: Some(NetworkInterfaceType::Interface.into()),
        owner_id: Some(apply.scope.account.clone()),
        private_ip_address: Some(address.to_string()),
        private_ip_addresses: vec![primary],
        requester_managed: Some(false),
        source_dest_check: Some(true),
        status: Some(NetworkInterfaceStatus::Available.into()),
        ..NetworkInterface::default()
    };
    store(apply, &interface)?;
    keep_tags(apply, interface.network_interface_id(), &tags);
    apply.network_changed();
    interface.tag_set = tags;
    Ok(answer("NetworkInterface", json!(interface)))
}

fn modify_interface(apply: &mut Apply<'_>, given: &Members) -> Answered {
    no_trial(given)?;
    let request: InterfaceChange = typed(given)?;
    let mut interface = interface(apply, &request.network_interface_id)?;
    if !request.groups.is_empty() {
        interface.groups = security_groups(apply, &request.groups)?;
    }
    interface.description = request.description.map(|attribute| attribute.value).or(interface.description);
    interface.source_dest_check =
        request.source_dest_check.map(|attribute| attribute.value).or(interface.source_dest_check);
    store(apply, &interface)?;
    Ok(Members::new())
}

fn check_available(interface: &NetworkInterface) -> Result<(), AwsError> {
    if interface.attachment.is_some() {
        return Err(refused(
            Aws,
            "InvalidNetworkInterface.InUse",
            format!("Interface: [{}] in use.", interface.network_interface_id()),
        ));
    }
    Ok(())
}

fn attach_interface(apply: &mut Apply<'_>, given: &Members) -> Answered {
    no_trial(given)?;
    let request: Attachment = typed(given)?;
    let mut interface = interface(apply, &request.network_interface_id)?;
    check_available(&interface)?;
    records(apply.state, apply.scope).named(&INSTANCE, given)?;
    let id = new_id(apply, "eni-attach");
    interface.attachment = Some(NetworkInterfaceAttachment {
        attachment_id: Some(id.clone()),
        device_index: Some(request.device_index),
        instance_id: Some(request.instance_id),
        status: Some(AttachmentStatus::Attached.into()),
        ..Default::default()
    });
    store(apply, &interface)?;
    Ok(answer("AttachmentId", id))
}

fn detach_interface(apply: &mut Apply<'_>, given: &Members) -> Answered {
    no_trial(given)?;
    let id = text(given, "AttachmentId");
    for mut interface in user_interfaces(apply.state, apply.scope) {
        if interface.attachment.take().is_some_and(|attachment| attachment.attachment_id() == id) {
            store(apply, &interface)?;
            return Ok(Members::new());
        }
    }
    Err(refused(
        Origin::missing(&id),
        "InvalidAttachmentID.NotFound",
        format!("The attachment ID '{id}' does not exist"),
    ))
}

fn delete_interface(apply: &mut Apply<'_>, given: &Members) -> Answered {
    no_trial(given)?;
    let id = text(given, "NetworkInterfaceId");
    let is_managed = |one: &NetworkInterface| one.network_interface_id() == id && one.requester_managed != Some(false);
    if apply.schema >= drydock_kit::SCHEMA_FAIR_STORES
        && crate::interfaces::interfaces(apply.state, apply.scope).iter().any(is_managed)
    {
        return Err(refused(Aws, "InvalidParameterValue", format!("Network interface '{id}' is currently in use.")));
    }
    check_available(&interface(apply, id)?)?;
    apply.remove_document::<NetworkInterface>(apply.scope, id);
    forget(apply, id);
    apply.network_changed();
    Ok(Members::new())
}

fn associate_address(apply: &mut Apply<'_>, given: &Members) -> Answered {
    no_trial(given)?;
    let request: Association = typed(given)?;
    let all = addresses(apply.state, apply.scope);
    let by_ip = all.iter().find(|address| address.public_ip() == request.public_ip).cloned();
    let mut address = by_ip.map_or_else(|| one(all, &request.allocation_id, "AllocationId"), Ok)?;
    // Only the address of a NAT gateway is described with a subnet.
    if address.subnet_id.is_some() || (address.association_id.is_some() && request.allow_reassociation == Some(false)) {
        return Err(refused(
            Aws,
            "Resource.AlreadyAssociated",
            format!("resource {} is already associated", address.allocation_id()),
        ));
    }
    match (&request.instance_id, &request.network_interface_id) {
        (None, None) => return Err(missing("InstanceId")),
        (Some(_), _) => drop(records(apply.state, apply.scope).named(&INSTANCE, given)?),
        (None, Some(id)) if has_interface(apply.state, apply.scope, id) => {}
        (None, Some(id)) => {
            return Err(refused(
                Origin::missing(&id),
                "InvalidNetworkInterfaceID.NotFound",
                format!("The networkInterface ID '{id}' does not exist"),
            ));
        }
    }
    address.association_id = Some(new_id(apply, "eipassoc"));
    address.instance_id = request.instance_id;
    address.network_interface_id = request.network_interface_id;
    apply.put_document(apply.scope, address.allocation_id(), &address);
    Ok(answer("AssociationId", address.association_id()))
}

fn propagate(apply: &mut Apply<'_>, given: &Members, is_enabled: bool) -> Answered {
    no_trial(given)?;
    let gateway = text(given, "GatewayId");
    let mut table = kept_table(apply.state, apply.scope, text(given, "RouteTableId"))?;
    table.propagating_vgws.retain(|known| known.gateway_id() != gateway);
    if is_enabled {
        records(apply.state, apply.scope).named(&VPN_GATEWAY, &answer("VpnGatewayId", gateway))?;
        table.propagating_vgws.push(PropagatingVgw { gateway_id: Some(gateway.to_owned()) });
    }
    apply.put_document(apply.scope, table.route_table_id(), &table);
    Ok(Members::new())
}
