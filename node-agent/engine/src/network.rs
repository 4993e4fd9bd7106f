//! How a task's network of its own is shown: the ElasticNetworkInterface attachment of DescribeTasks (rule
//! 2.5). The controllers give it its address and all else; for a task that has none of them (its controllers were older) what
//! is shown derives from its ARN, so that a restarted agent shows the same.

use std::net::Ipv4Addr;

use drydock_model::cidr::Cidr;
use drydock_proto::agent::AssignedTask;
use drydock_proto::ecs::{Attachment, KeyValuePair, NetworkInterface};

use crate::io::ProvidedNetwork;
use crate::spec::TaskSpec;

/// The detail of an attachment that tells a task's public address. In AWS it is EC2 that does.
const PUBLIC_ADDRESS: &str = "publicIPv4Address";

/// The address that the controllers gave a task: no other live task has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    /// Itself.
    pub private_ipv4: Ipv4Addr,
    /// Of its network interface.
    pub mac_address: String,
    /// The range of its subnet.
    pub subnet: Cidr,
}

/// The address that a task was given.
#[must_use]
pub fn given_address(task: &TaskSpec) -> Option<Address> {
    assigned_address(&task.assigned)
}

pub(crate) fn assigned_address(assigned: &AssignedTask) -> Option<Address> {
    let told = assigned.attachments.first()?;
    let detail = |name: &str| told.details.iter().find(|detail| detail.name() == name).map(KeyValuePair::value);
    Some(Address {
        private_ipv4: detail("privateIPv4Address")?.parse().ok()?,
        mac_address: detail("macAddress")?.to_owned(),
        subnet: assigned.subnet_cidr.parse().ok()?,
    })
}

/// The network of a task as the controllers described it, once it is there, with the address by which others than its VPC
/// reach it, where it has one.
#[must_use]
pub fn given_network(task: &TaskSpec, address: &Address, public_ipv4: Option<Ipv4Addr>) -> ProvidedNetwork {
    let told = task.assigned.attachments.first().cloned().unwrap_or_default();
    let interfaces = vec![interface(told.id(), &address.private_ipv4.to_string())];
    let mut attachment = Attachment { status: Some("ATTACHED".into()), ..told };
    // What was told may have the one of before.
    attachment.details.retain(|detail| detail.name() != PUBLIC_ADDRESS);
    let public =
        public_ipv4.map(|address| KeyValuePair { name: Some(PUBLIC_ADDRESS.into()), value: Some(address.to_string()) });
    attachment.details.extend(public);
    ProvidedNetwork { attachment, interfaces, pause: None }
}

fn interface(attachment: &str, private_ipv4: &str) -> NetworkInterface {
    NetworkInterface {
        attachment_id: Some(attachment.to_owned()),
        private_ipv4_address: Some(private_ipv4.to_owned()),
        ipv6_address: None,
    }
}

/// The network of a task that was given no address, and has this one.
#[must_use]
pub fn elastic_network_interface(task: &TaskSpec, ipv4_address: &str, mac_address: &str) -> ProvidedNetwork {
    let told = task.assigned.attachments.first().and_then(|attachment| attachment.id.clone());
    let id = told.unwrap_or_else(|| attachment_id(task.task_arn()));
    let awsvpc = task.assigned.network_configuration.as_ref().and_then(|all| all.awsvpc_configuration.as_ref());
    let subnet = awsvpc.and_then(|awsvpc| awsvpc.subnets.first()).cloned().unwrap_or_default();
    let eni = format!("eni-{:017x}", hash(&[task.task_arn(), "eni"]) & 0xF_FFFF_FFFF_FFFF_FFFF);
    let dns = format!("ip-{}.internal", ipv4_address.replace('.', "-"));
    let details = [
        ("subnetId", subnet.as_str()),
        ("networkInterfaceId", eni.as_str()),
        ("macAddress", mac_address),
        ("privateDnsName", dns.as_str()),
        ("privateIPv4Address", ipv4_address),
    ];
    let details = details.iter().filter(|(_, value)| !value.is_empty());
    let attachment = Attachment {
        id: Some(id.clone()),
        r#type: Some("ElasticNetworkInterface".into()),
        status: Some("ATTACHED".into()),
        details: details
            .map(|(name, value)| KeyValuePair { name: Some((*name).into()), value: Some((*value).into()) })
            .collect(),
    };
    let interfaces = vec![interface(&id, ipv4_address)];
    ProvidedNetwork { attachment, interfaces, pause: None }
}

fn attachment_id(task_arn: &str) -> String {
    let hex = format!("{:032x}", hash(&[task_arn, "attachment"]));
    format!("{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
}

/// FNV-1a of 128 bits over parts, NUL between them, mixed so that every bit counts: stable for ever, and no secret.
#[must_use]
pub(crate) fn hash(parts: &[&str]) -> u128 {
    const OFFSET: u128 = 0x6C62_272E_07BB_0142_62B8_2175_6295_C58D;
    const PRIME: u128 = 0x0000_0000_0100_0000_0000_0000_0000_013B;
    const MIX: u128 = 0x9E37_79B9_7F4A_7C15_F39C_C060_5CED_C835;
    let bytes = parts.iter().flat_map(|part| part.bytes().chain(std::iter::once(0)));
    let hash = bytes.fold(OFFSET, |hash, byte| (hash ^ u128::from(byte)).wrapping_mul(PRIME));
    (0..3).fold(hash, |hash, _| (hash ^ (hash >> 61)).wrapping_mul(MIX))
}
