//! Reads the Auto Scaling groups of container instances, with what is certain about the instances that they launch.

use std::collections::{BTreeMap, BTreeSet};

use drydock_cloudformation::Outline;
use drydock_ec2::LaunchSettings;
use drydock_model::resources::CPU_UNITS_PER_VCPU;
use drydock_model::status::InstanceStatus;
use drydock_proto::control::Respect;
use drydock_state::row::ClusterRow;
use serde::Deserialize;
use serde_json::{Value, json};

use super::first_deployment;
use crate::{Account, FindingResource, Unreadable, is_placeholder};

/// Types whose instances may join a cluster, but belong to no group whose settings are read here.
const OTHER_LAUNCHERS: [&str; 4] =
    ["AWS::CloudFormation::Stack", "AWS::EC2::EC2Fleet", "AWS::EC2::Instance", "AWS::EC2::SpotFleet"];

/// The region's groups.
pub(super) struct Fleets {
    pub(super) all: Vec<Fleet>,
    /// Whether the account has instances of which it isn't known which cluster they join.
    has_strangers: bool,
}

pub(super) struct Fleet {
    pub(super) resource: FindingResource,
    pub(super) settings: LaunchSettings,
    pub(super) max_size: u64,
    /// `None` unless the group names its types, and Drydock's catalogue has all of them.
    pub(super) types: Option<Vec<InstanceType>>,
}

pub(super) struct InstanceType {
    pub(super) name: String,
    pub(super) architecture: String,
    pub(super) cpu_units: u32,
    pub(super) memory_mib: u32,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Group {
    auto_scaling_group_name: String,
    max_size: u64,
    #[serde(default)]
    mixed_instances_policy: Value,
    #[serde(default)]
    instances: Vec<Instance>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Instance {
    instance_id: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Reservation {
    instances: Vec<Instance>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Override {
    instance_type: Option<String>,
    launch_template_specification: Option<Value>,
}

impl Fleets {
    pub(super) fn read(account: &Account<'_>) -> Result<Self, Unreadable> {
        let groups: Vec<Group> =
            account.list("autoscaling:DescribeAutoScalingGroups", json!({}), "AutoScalingGroups")?;
        let listed = drydock_ec2::launch_settings(account.query.state, account.query.scope).into_iter();
        let mut by_name: BTreeMap<String, LaunchSettings> = listed.map(|one| (one.name.clone(), one)).collect();
        let mut fleets = Self { all: Vec::new(), has_strangers: has_other_instances(account, &groups)? };
        for group in groups.iter().filter(|group| group.max_size > 0) {
            match by_name.remove(&group.auto_scaling_group_name).filter(|settings| is_known(account, settings)) {
                Some(settings) => fleets.all.push(Fleet {
                    resource: account.resource("AWS::AutoScaling::AutoScalingGroup", &settings.arn, &settings.name),
                    max_size: group.max_size,
                    types: types_of(account, group, &settings),
                    settings,
                }),
                None => fleets.has_strangers = true,
            }
        }
        Ok(fleets)
    }

    /// Whether the cluster may have instances that belong to none of the fleets.
    pub(super) fn may_lack_instances_of(&self, account: &Account<'_>, cluster: &ClusterRow) -> bool {
        let known: BTreeSet<&String> = self.all.iter().flat_map(|fleet| &fleet.settings.instances).collect();
        let mut registered =
            account.query.state.instances(cluster.id).filter(|row| row.status != InstanceStatus::Inactive);
        let is_stranger = |id: Option<&str>| !known.iter().any(|known| Some(known.as_str()) == id);
        let ids = [account.query.arns(cluster).cluster(), cluster.name.to_string()];
        self.has_strangers
            || ids.iter().any(|id| account.is_incomplete(id, Respect::Configuration))
            || (account.offline.is_some() && !first_deployment::creates_cluster(account, cluster))
            || (!account.is_offline() && registered.any(|row| is_stranger(row.info.ec2_instance_id.as_deref())))
    }
}

fn is_known(account: &Account<'_>, settings: &LaunchSettings) -> bool {
    let ids = [&settings.arn, &settings.name, &settings.template_id, &settings.template_name];
    // A script can compute the cluster's name, and then only its beginning is read.
    let has_cluster = account.query.cluster(Some(&settings.cluster)).is_ok() && !is_placeholder(&settings.cluster);
    has_cluster && !ids.iter().any(|id| account.is_incomplete(id, Respect::Configuration))
}

fn has_other_instances(account: &Account<'_>, groups: &[Group]) -> Result<bool, Unreadable> {
    let is_open = |stack: &Outline| {
        stack.planned.iter().any(|planned| {
            let is_absent = !stack.resources.contains_key(&planned.logical_id);
            OTHER_LAUNCHERS.contains(&planned.r#type.as_str())
                || (is_absent && planned.r#type == "AWS::AutoScaling::AutoScalingGroup")
        })
    };
    let members: BTreeSet<&str> =
        groups.iter().flat_map(|group| &group.instances).map(|instance| instance.instance_id.as_str()).collect();
    let reservations: Vec<Reservation> = account.list("ec2:DescribeInstances", json!({}), "Reservations")?;
    let mut instances = reservations.iter().flat_map(|reservation| &reservation.instances);
    Ok(account.stacks().iter().any(is_open) || instances.any(|one| !members.contains(one.instance_id.as_str())))
}

fn types_of(account: &Account<'_>, group: &Group, settings: &LaunchSettings) -> Option<Vec<InstanceType>> {
    let listed = &group.mixed_instances_policy["LaunchTemplate"]["Overrides"];
    let overrides = Option::<Vec<Override>>::deserialize(listed).ok()?.unwrap_or_default();
    if overrides.is_empty() {
        return Some(vec![instance_type(account, settings.data["InstanceType"].as_str()?)?]);
    }
    // Another launch template may have another image and other user data.
    let with_same_template = |choice: &Override| choice.launch_template_specification.is_none();
    let type_of = |choice: &Override| {
        instance_type(account, choice.instance_type.as_deref().filter(|_| with_same_template(choice))?)
    };
    overrides.iter().map(type_of).collect()
}

fn instance_type(account: &Account<'_>, name: &str) -> Option<InstanceType> {
    let response: Value = account.read("ec2:DescribeInstanceTypes", &json!({ "InstanceTypes": [name] })).ok()?;
    let described = &response["InstanceTypes"][0];
    let number = |pointer: &str| u32::try_from(described.pointer(pointer)?.as_u64()?).ok();
    // A type that is newer than the catalogue is estimated from its name, and has no limit of interfaces.
    number("/NetworkInfo/MaximumNetworkInterfaces")?;
    Some(InstanceType {
        name: name.to_owned(),
        architecture: described.pointer("/ProcessorInfo/SupportedArchitectures/0")?.as_str()?.to_owned(),
        cpu_units: number("/VCpuInfo/DefaultVCpus")?.saturating_mul(CPU_UNITS_PER_VCPU),
        memory_mib: number("/MemoryInfo/SizeInMiB")?,
    })
}
