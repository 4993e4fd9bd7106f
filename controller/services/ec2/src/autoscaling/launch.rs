//! What a group's next machine is: its size by the name of its instance type, and what its user data tells ECS's agent. User data is
//! read, never run.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::AwsError;
use drydock_kit::Origin::Aws;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::{at, items, number, text};
use drydock_kit::table::{Members, Records};
use drydock_model::status::ClusterStatus;
use drydock_state::command::{SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use drydock_state::row::ClusterRow;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::fleet::Group;
use super::{CONFIGURATION, ecs_config, user_data};
use crate::published::is_optimized_for_ecs;
use crate::recorded::version_of;

/// Of a template that names none, or only has requirements.
const INSTANCE_TYPE: &str = "m5.large";

/// What a machine was launched as.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Launch {
    /// Empty for a launch configuration, whose name is then in `template_name`.
    pub(super) template_id: String,
    pub(super) template_name: String,
    pub(super) version: u64,
    pub(super) image: String,
    pub(crate) instance_type: String,
    /// What it counts for, where that isn't one instance.
    pub(super) weight: Option<u64>,
    /// `None`: it has none, so that nothing has to run for it.
    pub(crate) agent: Option<Agent>,
}

/// What `/etc/ecs/ecs.config` would say.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Agent {
    pub(crate) cluster: String,
    pub(crate) attributes: BTreeMap<String, String>,
}

impl Agent {
    /// The cluster that the agent joins, if it exists.
    pub(super) fn cluster_in<'a>(&self, records: &Records<'a>) -> Option<&'a Arc<ClusterRow>> {
        let row = records.state.cluster_by_name(records.state.scope_id(records.scope)?, &self.cluster)?;
        (row.status == ClusterStatus::Active).then_some(row)
    }
}

/// A group's launch template, by itself or in its policy for mixed instances.
pub(super) fn specification(group: &Members) -> Option<&Members> {
    let mixed = || at(group, "MixedInstancesPolicy.LaunchTemplate.LaunchTemplateSpecification");
    group.get("LaunchTemplate").or_else(mixed)?.as_object()
}

/// A group's launch configuration, in the form of a launch template's version; `None` if the group has a template.
///
/// # Errors
/// The launch configuration doesn't exist.
pub(super) fn configuration(records: &Records<'_>, group: &Members) -> Result<Option<Members>, AwsError> {
    let name = text(group, "LaunchConfigurationName");
    if name.is_empty() {
        return Ok(None);
    }
    let (_, found) = records.named(records.kind(CONFIGURATION), group)?;
    Ok(Some(set(json!({ "LaunchTemplateName": name, "LaunchTemplateData": found.members }))))
}

/// Refuses the deletion of a launch configuration that a group has.
pub(super) fn check_unused(records: &Records<'_>, given: &Members) -> Result<(), AwsError> {
    let (name, groups) = (text(given, "LaunchConfigurationName"), Group::all(records));
    let Some(group) = groups.iter().find(|group| text(&group.members, "LaunchConfigurationName") == name) else {
        return Ok(());
    };
    let text = "Cannot delete launch configuration {LaunchConfigurationName} because it is attached to AutoScalingGroup \
                {AutoScalingGroupName}";
    Err(records.refused(Aws, ("ResourceInUseFault", text), &[&group.members]))
}

/// What a group launches where so much capacity is missing: of several instance types the first that isn't too much.
///
/// # Errors
/// Its launch template is gone.
pub(super) fn next(records: &Records<'_>, group: &Members, missing: u64) -> Result<Launch, AwsError> {
    let nothing = Members::new();
    let mixed = at(group, "MixedInstancesPolicy.LaunchTemplate").and_then(Value::as_object).unwrap_or(&nothing);
    let weight = |choice: &Members| text(choice, "WeightedCapacity").parse::<u64>().ok().filter(|weight| *weight > 0);
    let fits = items(mixed, "Overrides").find(|choice| weight(choice).unwrap_or(1) <= missing);
    let choice = fits.or_else(|| items(mixed, "Overrides").next()).unwrap_or(&nothing);
    let own = choice.get("LaunchTemplateSpecification").and_then(Value::as_object);
    let of_template = || version_of(records, own.or_else(|| specification(group)).unwrap_or(&nothing));
    let version = configuration(records, group)?.map_or_else(of_template, Ok)?;
    let named = [text(choice, "InstanceType"), text(&version, "LaunchTemplateData.InstanceType")];
    let instance_type = named.into_iter().find(|name| !name.is_empty()).unwrap_or(INSTANCE_TYPE);
    let (vcpus, memory_mib) = size(instance_type);
    let image = text(&version, "LaunchTemplateData.ImageId");
    let data = version.get("LaunchTemplateData").and_then(Value::as_object).unwrap_or(&nothing);
    Ok(Launch {
        template_id: text(&version, "LaunchTemplateId").to_owned(),
        template_name: text(&version, "LaunchTemplateName").to_owned(),
        version: number(&version, "VersionNumber"),
        image: image.to_owned(),
        instance_type: instance_type.to_owned(),
        weight: match text(group, "DesiredCapacityType") {
            "vcpu" => Some(vcpus.into()),
            "memory-mib" => Some(memory_mib.into()),
            _ => weight(choice),
        },
        agent: agent_of(records, image, text(data, "UserData"), &[group, &version, data]),
    })
}

/// The agent of a machine with this image and this user data in base64. `sources` may have the lines of a stack's metadata.
pub(crate) fn agent_of(records: &Records<'_>, image: &str, encoded: &str, sources: &[&Members]) -> Option<Agent> {
    let user_data = STANDARD.decode(encoded).unwrap_or_default();
    let is_unpacked = records.state.schema() >= SCHEMA_STRICTER;
    let mut user_data =
        if is_unpacked { user_data::text(&user_data) } else { String::from_utf8_lossy(&user_data).into_owned() };
    if records.state.schema() >= SCHEMA_KEPT_DATA {
        // Metadata takes effect only if the user data runs cfn-init.
        if user_data.contains("cfn-init") {
            for source in sources {
                user_data.extend(["\n", text(source, ecs_config::FIELD)]);
            }
        }
        user_data = format!("{user_data}\n{}", ecs_config::implied_by(&user_data));
    }
    agent(&user_data, is_optimized_for_ecs(records.state, records.scope, image))
}

fn agent(user_data: &str, is_in_image: bool) -> Option<Agent> {
    let lines = || user_data.lines().filter(|line| !line.trim_start().starts_with('#'));
    // The last one counts, as in the file.
    let setting = |name: &str| lines().filter_map(|line| Some(line.split_once(name)?.1)).next_back();
    let of_bottlerocket = || {
        let mut section = lines().skip_while(|line| line.trim() != "[settings.ecs]");
        section.find_map(|line| line.trim().strip_prefix("cluster")?.trim_start().strip_prefix('='))
    };
    let cluster = setting("ECS_CLUSTER=").or_else(of_bottlerocket).map(|rest| {
        let is_of_name = |letter: char| letter.is_ascii_alphanumeric() || "-_:/".contains(letter);
        let word = rest.trim_start_matches([' ', '"', '\'', '\\']).split(|letter| !is_of_name(letter)).next();
        word.unwrap_or_default().rsplit('/').next().unwrap_or_default().to_owned()
    });
    let attributes = setting("ECS_INSTANCE_ATTRIBUTES=").and_then(|rest| {
        let object = rest.get(rest.find('{')?..=rest.rfind('}')?)?;
        serde_json::from_str(&object.replace("\\\"", "\"")).ok()
    });
    let cluster = cluster.filter(|name| !name.is_empty()).or_else(|| is_in_image.then(|| "default".to_owned()))?;
    Some(Agent { cluster, attributes: attributes.unwrap_or_default() })
}

/// vCPUs and MiB, by the rule that EC2's names follow: the size says the vCPUs, the family's first letter the memory of each.
pub(crate) fn size(instance_type: &str) -> (u32, u32) {
    let (family, size) = instance_type.split_once('.').unwrap_or_default();
    let vcpus = match size {
        "medium" if !family.starts_with('t') => 1,
        "xlarge" => 4,
        "metal" => 96,
        _ => size
            .strip_suffix("xlarge")
            .and_then(|times| times.parse::<u8>().ok())
            .map_or(2, |times| u32::from(times.max(1)) * 4),
    };
    let memory_mib = match (family.chars().next(), size) {
        (_, "nano") => 512,
        (_, "micro") => 1_024,
        (_, "small") => 2_048,
        (Some('t'), "medium") => 4_096,
        (Some('c' | 'a'), _) => vcpus * 2_048,
        (Some('r' | 'i' | 'z'), _) => vcpus * 8_192,
        (Some('x'), _) => vcpus * 16_384,
        _ => vcpus * 4_096,
    };
    (vcpus, memory_mib)
}
