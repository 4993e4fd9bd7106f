//! The instances of RunInstances, with their volumes. A machine runs only for those that have ECS's agent (see [`agents`]). The others,
//! such as a stack's bastion, only have to be there.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::changes::RESOURCES_MAX;
use drydock_kit::table::rows::{set, some};
use drydock_kit::table::template::{at, items, join, number, text, texts};
use drydock_kit::table::{Answered, Change, Decided, Kind, Members, Records, Row};
use drydock_kit::{AwsError, Millis, SCHEMA_KEPT_DATA, Scope, State, refused};
use drydock_model::arn::partition;
use drydock_model::cidr::Cidr;
use drydock_model::ids;
use drydock_model::security_group::DEFAULT_GROUP;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Listing, Resource, agents, answer, create, delete, describe, listed, no_trial, records, typed};
use crate::groups::{bare_groups, group};
use crate::proto::ec2::{ResourceType, Subnet, Tag, TagSpecification};
use crate::subnets::{subnet_of, subnets};
use crate::{autoscaling, invalid};

/// For so long one that was terminated is described, as on AWS: clients wait to see it so.
const TERMINATED_KEPT: Millis = 3_600_000;
/// Instances that a request may name, and volumes that it may make: each instance has at least one.
const AT_ONCE_MAX: usize = 100;
/// Bytes of a request that starts some, as JSON; AWS allows 16 KiB of user data.
const REQUEST_BYTES_MAX: usize = 64 * 1_024;
/// Security groups of one, as on AWS.
pub(super) const GROUPS_MAX: usize = 16;
/// The field of an expanded request with the id of the existing interface that the instance gets.
const OWN_INTERFACE: &str = "ExistingInterfaceId";
const ROOT_DEVICE: &str = "/dev/xvda";
const STATES: [(&str, u8); 3] = [("running", 16), ("terminated", 48), ("stopped", 80)];

pub(super) const INSTANCE: Kind = Kind {
    name: "instance",
    key: &["InstanceId"],
    id: Some(("InstanceId", "i-0{hex16}")),
    made: r#"{
        "LaunchTime": "{now}", "Architecture": "x86_64", "Hypervisor": "xen",
        "VirtualizationType": "hvm", "RootDeviceName": "/dev/xvda", "RootDeviceType": "ebs", "AmiLaunchIndex": 0
    }"#,
    defaults: r#"{
        "InstanceType": "m1.small", "EbsOptimized": false, "SourceDestCheck": true, "DisableApiTermination": false,
        "DisableApiStop": false, "InstanceInitiatedShutdownBehavior": "stop", "State": { "Code": 16, "Name": "running" },
        "HibernationOptions": { "Configured": false }
    }"#,
    missing: ("InvalidInstanceID.NotFound", "The instance ID '{key}' does not exist"),
    acts: true,
    promises: "an instance with ECS's agent [joins its cluster](../services/auto-scaling.md#instances-without-a-group). Any other \
               instance is only recorded, and never becomes a healthy target. Addresses aren't reserved",
    ..Kind::PLAIN
};

pub(super) const VOLUME: Kind = Kind {
    name: "volume of an instance",
    key: &["VolumeId"],
    id: Some(("VolumeId", "vol-0{hex16}")),
    made: r#"{ "CreateTime": "{now}", "State": "in-use" }"#,
    defaults: r#"{ "Size": 8, "VolumeType": "gp2", "Encrypted": false }"#,
    missing: ("InvalidVolume.NotFound", "The volume '{key}' does not exist."),
    promises: "the volume stores no data, and is always deleted with its instance",
    ..Kind::PLAIN
};

/// An instance that is no resource any more.
#[derive(Serialize, Deserialize)]
struct Terminated {
    at: Millis,
    members: Members,
}

impl Row for Terminated {
    const PREFIX: &'static str = "ec2/terminated instance/";
}

/// The zone of an instance, if there is one with this id.
pub(crate) fn zone_of_instance(state: &State, scope: &Scope, id: &str) -> Option<String> {
    let (_, found) = records(state, scope).named(&INSTANCE, &answer("InstanceId", id)).ok()?;
    Some(text(&found.members, "Placement.AvailabilityZone").to_owned())
}

fn state(name: &str) -> Value {
    json!({ "Code": STATES.iter().find(|(known, _)| *known == name).map(|(_, code)| code), "Name": name })
}

fn structure(members: &Members, path: &str) -> Members {
    at(members, path).and_then(Value::as_object).cloned().unwrap_or_default()
}

fn reservation(records: &Records<'_>, instances: &[Members]) -> Members {
    let id = instances.first().map(|first| text(first, "ReservationId").to_owned());
    set(json!({ "ReservationId": id, "OwnerId": records.scope.account, "Groups": [], "Instances": instances }))
}

pub(super) fn run(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    no_trial(given)?;
    let Expanded { request: given, version, tags: template_tags } = &expanded(records, given)?;
    if let Some(member) = ["LaunchTemplate", "InstanceMarketOptions"].into_iter().find(|one| given.contains_key(*one)) {
        return Err(refused(
            Gap,
            "UnsupportedOperation",
            format!("Drydock only records instances, and doesn't support {member}."),
        ));
    }
    if text(given, "ImageId").is_empty() {
        return Err(refused(Aws, "MissingParameter", "The request must contain the parameter ImageId"));
    }
    let (token, all) = (text(given, "ClientToken"), listed(records, &INSTANCE));
    let place =
        |one: &Resource| (text(&one.members, "VpcId").to_owned(), text(&one.members, "PrivateIpAddress").to_owned());
    let mut taken: Taken = all.iter().map(place).collect();
    let before = all.into_iter().filter(|one| !token.is_empty() && text(&one.members, "ClientToken") == token);
    let (mut changes, mut instances) = (Vec::new(), before.map(Resource::shown).collect::<Vec<_>>());
    if instances.is_empty() {
        let mut shared = some(given, &["ClientToken"]);
        shared.insert("ReservationId".to_owned(), json!(records.filling(&[]).text("r-0{hex16}")));
        for at in 0..count(records, given)? {
            let own = Records { bits: ids::hash(records.bits, at), ..*records };
            let (more, mut instance) = launch(&own, given, &mut taken)?;
            instance.extend(shared.clone());
            // Tags are kept beside it.
            let kept = instance.clone().into_iter().filter(|(name, _)| name != "Tags").collect();
            changes.extend(more.into_iter().chain([records.put(&INSTANCE, kept)?]));
            if !template_tags.is_empty() {
                let tags = [typed::<Tag>(&instance, "Tags")?, template_tags.clone()].concat();
                changes.push(super::set_tags(text(&instance, "InstanceId").to_owned(), tags));
            }
            instances.push(instance);
        }
        changes.extend(agents::add(records, given, version, &instances));
    }
    Ok((changes, reservation(records, &instances)))
}

/// A request of RunInstances, with what it names.
struct Expanded {
    /// With the settings of its launch template and the subnet of its interface.
    request: Members,
    /// The version of its launch template, or nothing.
    version: Members,
    /// The tags by which EC2 names the template.
    tags: Vec<Tag>,
}

fn expanded(records: &Records<'_>, given: &Members) -> Result<Expanded, AwsError> {
    let (mut request, mut version, mut tags) = (given.clone(), Members::new(), Vec::new());
    if records.state.schema() < SCHEMA_KEPT_DATA {
        return Ok(Expanded { request, version, tags });
    }
    if let Some(Value::Object(specification)) = request.remove("LaunchTemplate") {
        version = super::version_of(records, &specification)?;
        request = structure(&version, "LaunchTemplateData").into_iter().chain(request).collect();
        for (key, field) in [("id", "LaunchTemplateId"), ("version", "Version")] {
            tags.push(Tag {
                key: Some(format!("aws:ec2launchtemplate:{key}")),
                value: Some(text(&version, field).to_owned()),
            });
        }
    }
    let interface =
        items(&request, "NetworkInterfaces").next().and_then(|first| first.get("NetworkInterfaceId")?.as_str());
    if let Some(id) = interface {
        let interface =
            crate::lists::one(super::user_interfaces(records.state, records.scope), id, "NetworkInterfaceId")?;
        request.insert("SubnetId".to_owned(), interface.subnet_id().into());
        request.insert("PrivateIpAddress".to_owned(), interface.private_ip_address().into());
        request.insert(OWN_INTERFACE.to_owned(), interface.network_interface_id().into());
    }
    Ok(Expanded { request, version, tags })
}

/// How many a request starts, unless that is too much.
fn count(records: &Records<'_>, given: &Members) -> Result<u32, AwsError> {
    let count = u32::try_from(number(given, "MaxCount")).unwrap_or(u32::MAX);
    let volumes = (count as usize).saturating_mul(items(given, "BlockDeviceMappings").count() + 1);
    if !(1..=AT_ONCE_MAX).contains(&volumes) || json!(given).to_string().len() > REQUEST_BYTES_MAX {
        let most =
            format!("at most {REQUEST_BYTES_MAX} bytes, and starts instances with 1 to {AT_ONCE_MAX} volumes in all");
        return Err(invalid(Gap, format!("A request has {most}.")));
    }
    if records.count(&VOLUME) + volumes > RESOURCES_MAX {
        return Err(refused(Gap, "InstanceLimitExceeded", format!("A region can have {RESOURCES_MAX} volumes here.")));
    }
    Ok(count)
}

/// The addresses of instances, each with its VPC.
type Taken = BTreeSet<(String, String)>;

/// One instance, with its volumes.
fn launch(records: &Records<'_>, given: &Members, taken: &mut Taken) -> Result<Decided, AwsError> {
    const AS_GIVEN: &[&str] = &[
        "CpuOptions",
        "CreditSpecification",
        "DisableApiStop",
        "DisableApiTermination",
        "EbsOptimized",
        "EnclaveOptions",
        "HibernationOptions",
        "ImageId",
        "InstanceInitiatedShutdownBehavior",
        "InstanceType",
        "KeyName",
        "MaintenanceOptions",
        "PrivateDnsNameOptions",
        "UserData",
    ];
    let mut members = some(given, AS_GIVEN);
    join(&mut members, in_network(records, given, taken)?);
    let mut options = set(json!({ "HttpEndpoint": "enabled", "HttpTokens": "optional", "HttpPutResponseHopLimit": 1 }));
    options.extend(structure(given, "MetadataOptions"));
    let is_monitored = at(given, "Monitoring.Enabled") == Some(&json!(true));
    let (account, partition) = (&records.scope.account, partition(&records.scope.region));
    let profile = match (text(given, "IamInstanceProfile.Arn"), text(given, "IamInstanceProfile.Name")) {
        ("", "") => None,
        ("", name) => Some(json!({ "Arn": format!("arn:{partition}:iam::{account}:instance-profile/{name}") })),
        (arn, _) => Some(json!({ "Arn": arn })),
    };
    members.extend(set(json!({
        "MetadataOptions": options, "IamInstanceProfile": profile, "TagSpecifications": tags_for(given, ResourceType::Instance)?,
        "Monitoring": { "State": if is_monitored { "enabled" } else { "disabled" } },
    })));
    let (mut changes, mut instance) = create(records, &INSTANCE, members)?;
    let (more, mappings) = volumes(records, given, &instance)?;
    changes.extend(more);
    instance.insert("BlockDeviceMappings".to_owned(), json!(mappings));
    Ok((changes, instance))
}

/// The volumes of a new instance, and how it shows them.
fn volumes(records: &Records<'_>, given: &Members, instance: &Members) -> Result<(Vec<Change>, Vec<Value>), AwsError> {
    let (id, mut changes, mut mappings) = (text(instance, "InstanceId"), Vec::new(), Vec::new());
    let mut devices: Vec<&Members> =
        items(given, "BlockDeviceMappings").filter(|one| one.contains_key("Ebs")).collect();
    let root = answer("DeviceName", ROOT_DEVICE);
    if devices.iter().all(|device| text(device, "DeviceName") != ROOT_DEVICE) {
        devices.push(&root);
    }
    for (at, device) in (0..).zip(devices) {
        let (ebs, name) = (structure(device, "Ebs"), text(device, "DeviceName"));
        let is_deleted = ebs.get("DeleteOnTermination").cloned().unwrap_or(json!(true));
        let mut volume = some(&ebs, &["Encrypted", "Iops", "KmsKeyId", "SnapshotId", "Throughput", "VolumeType"]);
        volume.extend(set(json!({
            "Size": ebs.get("VolumeSize"), "AvailabilityZone": text(instance, "Placement.AvailabilityZone"),
            "Attachments": [{ "Device": name, "InstanceId": id, "State": "attached", "DeleteOnTermination": is_deleted }],
            "TagSpecifications": tags_for(given, ResourceType::Volume)?,
        })));
        let (more, volume) = create(&Records { bits: ids::hash(records.bits, at), ..*records }, &VOLUME, volume)?;
        changes.extend(more);
        let ebs = json!({ "VolumeId": volume["VolumeId"], "Status": "attached", "DeleteOnTermination": is_deleted });
        mappings.push(json!({ "DeviceName": name, "Ebs": ebs }));
    }
    Ok((changes, mappings))
}

fn tags_for(given: &Members, kind: ResourceType) -> Result<Vec<TagSpecification>, AwsError> {
    let all: Vec<TagSpecification> = typed(given, "TagSpecifications")?;
    Ok(all.into_iter().filter(|one| one.resource_type() == kind).collect())
}

/// Subnet, address and security groups of a new one, which a request names by itself or in its first interface.
fn in_network(records: &Records<'_>, given: &Members, taken: &mut Taken) -> Result<Members, AwsError> {
    let interface = items(given, "NetworkInterfaces").next().cloned().unwrap_or_default();
    let named = |member| [text(given, member), text(&interface, member)].into_iter().find(|text| !text.is_empty());
    let zone = text(given, "Placement.AvailabilityZone");
    let subnet = match named("SubnetId") {
        Some(id) => subnet_of(records.state, records.scope, id)?,
        None => {
            let will_do = |one: &Subnet| one.default_for_az() && (zone.is_empty() || one.availability_zone() == zone);
            let found = subnets(records.state, records.scope).into_iter().find(will_do);
            found.ok_or_else(|| {
                refused(Aws, "MissingInput", "No subnets found for the default VPC. Please specify a subnet.")
            })?
        }
    };
    let address = address(&subnet, named("PrivateIpAddress"), taken)?;
    let ids = [texts(given.get("SecurityGroupIds")), texts(interface.get("Groups"))].concat();
    let groups = groups(records, subnet.vpc_id(), &ids, &texts(given.get("SecurityGroups")))?;
    let mut placement = set(json!({ "AvailabilityZone": subnet.availability_zone(), "Tenancy": "default" }));
    placement.extend(structure(given, "Placement"));
    let wish = interface.get("AssociatePublicIpAddress").and_then(Value::as_bool);
    // As those of elastic addresses: nothing answers there.
    let public = wish.unwrap_or(subnet.map_public_ip_on_launch()).then(|| {
        let [.., third, fourth] = records.bits.to_be_bytes();
        Ipv4Addr::new(127, 33, third, fourth).to_string()
    });
    let interface_id =
        given.get(OWN_INTERFACE).cloned().unwrap_or_else(|| records.filling(&[]).text("eni-0{hex16}").into());
    let interface = json!({
        "NetworkInterfaceId": interface_id, "SubnetId": subnet.subnet_id(), "VpcId": subnet.vpc_id(),
        "PrivateIpAddress": address, "Association": public.as_ref().map(|address| json!({ "PublicIp": address })),
        "Status": "in-use", "Attachment": { "DeviceIndex": 0, "DeleteOnTermination": !given.contains_key(OWN_INTERFACE), "Status": "attached" },
    });
    Ok(set(json!({
        "SubnetId": subnet.subnet_id(), "VpcId": subnet.vpc_id(), "PrivateIpAddress": address, "PublicIpAddress": public,
        "PrivateDnsName": format!("ip-{}.ec2.internal", address.replace('.', "-")), "Placement": placement,
        "SecurityGroups": groups, "NetworkInterfaces": [set(interface)],
    })))
}

/// Takes the address that is asked for, or the last free one: tasks get theirs from the beginning.
fn address(subnet: &Subnet, asked: Option<&str>, taken: &mut Taken) -> Result<String, AwsError> {
    let full =
        || refused(Aws, "InsufficientFreeAddressesInSubnet", "There are not enough free addresses in the subnet.");
    let (first, last) = subnet.cidr_block().parse::<Cidr>().map_err(|_| full())?.usable();
    let mut take = |address: &str| taken.insert((subnet.vpc_id().to_owned(), address.to_owned()));
    let Some(asked) = asked else {
        return (first..=last).rev().map(|address| address.to_string()).find(|address| take(address)).ok_or_else(full);
    };
    if !asked.parse::<Ipv4Addr>().is_ok_and(|address| (first..=last).contains(&address)) {
        return Err(invalid(Aws, format!("Address {asked} does not fall within the subnet's address range")));
    }
    let in_use = || refused(Aws, "InvalidIPAddress.InUse", format!("Address {asked} is in use."));
    take(asked).then(|| asked.to_owned()).ok_or_else(in_use)
}

/// Security groups as an instance shows them; its VPC's own where none is named.
fn groups(records: &Records<'_>, vpc: &str, ids: &[&str], names: &[&str]) -> Result<Value, AwsError> {
    if ids.len() + names.len() > GROUPS_MAX {
        let text = format!("An instance can have at most {GROUPS_MAX} security groups.");
        return Err(refused(Origin::Quota, "SecurityGroupsPerInstanceLimitExceeded", text));
    }
    let (state, scope) = (records.state, records.scope);
    let named =
        ids.iter().map(|id| group(state, scope, id, "")).chain(names.iter().map(|name| group(state, scope, "", name)));
    let mut found = named.collect::<Result<Vec<_>, _>>()?;
    if found.is_empty() {
        found = bare_groups(state, scope);
        found.retain(|one| one.vpc_id() == vpc && one.group_name() == DEFAULT_GROUP);
    }
    Ok(found.iter().map(|one| json!({ "GroupId": one.group_id(), "GroupName": one.group_name() })).collect())
}

pub(super) fn describe_instances(records: &Records<'_>, given: &Members) -> Answered {
    const LISTING: Listing = Listing {
        list: "Reservations",
        named: &[("InstanceIds", "InstanceId", INSTANCE.missing)],
        fields: &[
            (&["availability-zone"], |thing| thing.values("Placement.AvailabilityZone")),
            (&["architecture"], |thing| thing.values("Architecture")),
            (&["instance-state-code"], |thing| thing.values("State.Code")),
            (&["key-name"], |thing| thing.values("KeyName")),
            (&["private-dns-name"], |thing| thing.values("PrivateDnsName")),
            (&["image-id"], |thing| thing.values("ImageId")),
            (&["instance-id"], |thing| thing.values("InstanceId")),
            (&["instance-state-name"], |thing| thing.values("State.Name")),
            (&["instance-type"], |thing| thing.values("InstanceType")),
            (&["private-ip-address"], |thing| thing.values("PrivateIpAddress")),
            (&["subnet-id"], |thing| thing.values("SubnetId")),
            (&["vpc-id"], |thing| thing.values("VpcId")),
        ],
    };
    let mut all = listed(records, &INSTANCE);
    let terminated = Terminated::under(records, "").filter(|(_, one)| one.at + TERMINATED_KEPT > records.now);
    all.extend(terminated.map(|(id, one)| Resource { id, members: one.members, tags: Vec::new() }));
    let machines = autoscaling::instances::instances(records).into_iter();
    all.extend(machines.map(|(members, tags)| Resource { id: text(&members, "InstanceId").to_owned(), members, tags }));
    super::container_instances::add_to(&mut all, records, &texts(given.get("InstanceIds")));
    let mut found = describe(records, all, &LISTING, given)?;
    let shown = |instance: &Members| {
        // Its interface has what is changed through the instance.
        let mut instance = instance.clone();
        let field = |name: &str| instance.get(name).cloned().unwrap_or_default();
        let shared = [("Groups", field("SecurityGroups")), ("SourceDestCheck", field("SourceDestCheck"))];
        if let Some(Value::Object(interface)) = instance.get_mut("NetworkInterfaces").and_then(|all| all.get_mut(0)) {
            interface.extend(shared.map(|(name, value)| (name.to_owned(), value)));
        }
        Value::Object(reservation(records, &[instance]))
    };
    let reservations = items(&found, LISTING.list).map(shown).collect();
    found.insert(LISTING.list.to_owned(), reservations);
    Ok(found)
}

/// A running instance passes its status checks.
pub(super) fn describe_status(records: &Records<'_>, given: &Members) -> Answered {
    let described = describe_instances(records, given)?;
    let wants_all = given.get("IncludeAllInstances") == Some(&json!(true));
    let mut statuses = Vec::new();
    for instance in items(&described, "Reservations").flat_map(|reservation| items(reservation, "Instances")) {
        let check = match text(instance, "State.Name") {
            "running" => json!({ "Status": "ok" }),
            _ if wants_all => json!({ "Status": "not-applicable" }),
            _ => continue,
        };
        statuses.push(json!({
            "InstanceId": instance.get("InstanceId"), "InstanceState": instance.get("State"), "InstanceStatus": check,
            "AvailabilityZone": text(instance, "Placement.AvailabilityZone"), "SystemStatus": check,
        }));
    }
    Ok(set(json!({ "InstanceStatuses": statuses, "NextToken": described.get("NextToken") })))
}

/// Attributes that are one value, by their names in answers.
const ATTRIBUTES: [&str; 7] = [
    "DisableApiStop",
    "DisableApiTermination",
    "EbsOptimized",
    "InstanceInitiatedShutdownBehavior",
    "InstanceType",
    "SourceDestCheck",
    "UserData",
];

fn attribute(given: &Members) -> Result<&'static str, AwsError> {
    let asked = text(given, "Attribute");
    let found = ATTRIBUTES.into_iter().find(|name| name.eq_ignore_ascii_case(asked));
    found.ok_or_else(|| {
        refused(Gap, "UnsupportedOperation", format!("Drydock only records instances, and doesn't support '{asked}'."))
    })
}

pub(super) fn describe_attribute(records: &Records<'_>, given: &Members) -> Answered {
    let ((_, found), name) = (records.named(&INSTANCE, given)?, attribute(given)?);
    // Terraform sends empty user data beside a launch template, and plans a change if it gets that back.
    let value = found.members.get(name).filter(|value| value.as_str() != Some(""));
    Ok(set(json!({ "InstanceId": given["InstanceId"], name: set(json!({ "Value": value })) })))
}

pub(super) fn modify_attribute(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    no_trial(given)?;
    let mut members = records.named(&INSTANCE, given)?.1.members;
    let values =
        ATTRIBUTES.into_iter().filter_map(|name| Some((name.to_owned(), given.get(name)?.get("Value")?.clone())));
    let mut changed: Members = values.collect();
    if let Some(value) = given.get("Value").and_then(Value::as_str) {
        changed.insert(attribute(given)?.to_owned(), value.parse::<bool>().map_or_else(|_| json!(value), Value::Bool));
    }
    if given.contains_key("Groups") {
        let groups = groups(records, text(&members, "VpcId"), &texts(given.get("Groups")), &[])?;
        changed.insert("SecurityGroups".to_owned(), groups);
    }
    if changed.is_empty() {
        return Err(refused(
            Gap,
            "UnsupportedOperation",
            "Drydock only records instances, and doesn't support this attribute.",
        ));
    }
    members.extend(changed);
    Ok((vec![records.put(&INSTANCE, members)?], Members::new()))
}

/// The instances that a request names.
fn named(records: &Records<'_>, given: &Members) -> Result<Vec<Members>, AwsError> {
    no_trial(given)?;
    let ids: BTreeSet<&str> = texts(given.get("InstanceIds")).into_iter().collect();
    if ids.len() > AT_ONCE_MAX {
        return Err(invalid(Aws, format!("No more than {AT_ONCE_MAX} instances can be specified")));
    }
    ids.into_iter().map(|id| Ok(records.named(&INSTANCE, &answer("InstanceId", id))?.1.members)).collect()
}

pub(super) fn describe_credits(records: &Records<'_>, given: &Members) -> Answered {
    let of = |one: &Members| {
        let usual = if text(one, "InstanceType").starts_with("t2.") { "standard" } else { "unlimited" };
        let credits = at(one, "CreditSpecification.CpuCredits").cloned().unwrap_or(json!(usual));
        json!({ "InstanceId": one["InstanceId"], "CpuCredits": credits })
    };
    Ok(answer("InstanceCreditSpecifications", named(records, given)?.iter().map(of).collect::<Value>()))
}

fn monitor_as(records: &Records<'_>, given: &Members, state: &str) -> Result<Decided, AwsError> {
    let (mut changes, mut told) = (Vec::new(), Vec::new());
    for mut one in named(records, given)? {
        one.insert("Monitoring".to_owned(), json!({ "State": state }));
        told.push(some(&one, &["InstanceId", "Monitoring"]));
        changes.push(records.put(&INSTANCE, one)?);
    }
    Ok((changes, answer("InstanceMonitorings", told)))
}

pub(super) fn monitor(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    monitor_as(records, given, "enabled")
}

pub(super) fn unmonitor(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    monitor_as(records, given, "disabled")
}

/// Puts an instance into a state, unless an attribute forbids that. Gives what answers say of it.
fn move_to(instance: &mut Members, name: &str, unless: &str) -> Result<Value, AwsError> {
    if instance.get(unless) == Some(&json!(true)) {
        let id = text(instance, "InstanceId");
        return Err(refused(
            Aws,
            "OperationNotPermitted",
            format!("The instance '{id}' may not be {name}. Modify its '{unless}' instance attribute and try again."),
        ));
    }
    let before = instance.insert("State".to_owned(), state(name));
    Ok(json!({ "InstanceId": instance["InstanceId"], "PreviousState": before, "CurrentState": state(name) }))
}

fn move_all(records: &Records<'_>, given: &Members, list: &str, name: &str, unless: &str) -> Result<Decided, AwsError> {
    let (mut changes, mut told) = (Vec::new(), Vec::new());
    for mut one in named(records, given)? {
        told.push(move_to(&mut one, name, unless)?);
        changes.push(records.put(&INSTANCE, one)?);
    }
    Ok((changes, answer(list, told)))
}

pub(super) fn start(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    move_all(records, given, "StartingInstances", "running", "")
}

pub(super) fn stop(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    move_all(records, given, "StoppingInstances", "stopped", "DisableApiStop")
}

pub(super) fn terminate(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let forgotten = Terminated::under(records, "").filter(|(_, one)| one.at + TERMINATED_KEPT <= records.now);
    let mut changes: Vec<Change> = forgotten.map(|(id, _)| Terminated::remove(&id)).collect();
    // Asking twice is no error.
    let is_gone = |id: &&str| Terminated::get(records, id).is_some();
    let (gone, there): (Vec<_>, Vec<_>) = texts(given.get("InstanceIds")).into_iter().partition(is_gone);
    let same =
        |id| json!({ "InstanceId": id, "PreviousState": state("terminated"), "CurrentState": state("terminated") });
    let mut told: Vec<Value> = gone.into_iter().map(same).collect();
    no_trial(given)?;
    for mut members in named(records, &answer("InstanceIds", there))? {
        told.push(move_to(&mut members, "terminated", "DisableApiTermination")?);
        let id = text(&members, "InstanceId").to_owned();
        changes.extend(delete(records, &INSTANCE, answer("InstanceId", id.as_str()))?.0);
        for device in items(&members, "BlockDeviceMappings") {
            changes.extend(delete(records, &VOLUME, answer("VolumeId", text(device, "Ebs.VolumeId")))?.0);
        }
        changes.extend(agents::remove(records, &id));
        members.remove("BlockDeviceMappings");
        changes.push(Terminated { at: records.now, members }.put(&id));
    }
    Ok((changes, answer("TerminatingInstances", told)))
}
