//! The EBS volumes of tasks: the rules of `volumeConfigurations`, and their defaults. The limits are those that ECS's model documents.

use std::ops::RangeInclusive;

use drydock_proto::ecs::{
    EbsTagSpecification, LaunchType, PropagateTags, ServiceVolumeConfiguration, TaskDefinition, TaskFilesystemType,
    TaskManagedEbsVolumeConfiguration, TaskVolumeConfiguration,
};

use crate::error::Origin::Aws;
use crate::error::{AwsError, ExceptionName};
use crate::{fargate, names, outside, tags};

/// The attribute of agents that can give a task a volume. A definition with a volume that is configured at launch requires it.
pub const CAPABILITY: &str = "ecs.capability.storage.ebs-task-attach";
/// The tag whose value is the ARN of the volume's task.
pub const CREATED_TAG: &str = "AmazonECSCreated";
/// The tag by which ECS's infrastructure role recognises its volumes.
pub const MANAGED_TAG: &str = "AmazonECSManaged";

const DEFAULT_TYPE: &str = "gp3";
/// The ranges are those of EC2's CreateVolume, to which ECS passes the fields. ECS's own documentation lists lower maximums.
const GP3_IOPS: RangeInclusive<i32> = 3_000..=80_000;
const GP3_THROUGHPUT_MIB_S: RangeInclusive<i32> = 125..=2_000;
const INITIALIZATION_MIB_S: RangeInclusive<i32> = 100..=300;
/// The longest id of a key or a snapshot.
const ID_CHARS_MAX: usize = 2_048;

/// The configuration with the default type, IOPS and throughput.
#[must_use]
pub fn settled(given: &TaskManagedEbsVolumeConfiguration) -> TaskManagedEbsVolumeConfiguration {
    let mut volume = given.clone();
    if volume.volume_type().is_empty() {
        volume.volume_type = Some(DEFAULT_TYPE.to_owned());
    }
    if volume.volume_type() == DEFAULT_TYPE {
        volume.iops.get_or_insert(*GP3_IOPS.start());
        volume.throughput.get_or_insert(*GP3_THROUGHPUT_MIB_S.start());
    }
    volume
}

/// Whether a volume outlives its task.
#[must_use]
pub fn is_kept(configuration: &TaskVolumeConfiguration) -> bool {
    let policy = configuration.managed_ebs_volume.as_ref().and_then(|volume| volume.termination_policy);
    policy.is_some_and(|policy| policy.delete_on_termination == Some(false))
}

/// The volumes of each task of a service. They have no termination policy, because they are always deleted with their tasks.
#[must_use]
pub fn of_service(configurations: &[ServiceVolumeConfiguration]) -> Vec<TaskVolumeConfiguration> {
    let convert = |configuration: &ServiceVolumeConfiguration| TaskVolumeConfiguration {
        name: configuration.name.clone(),
        managed_ebs_volume: configuration.managed_ebs_volume.clone().map(|volume| TaskManagedEbsVolumeConfiguration {
            encrypted: volume.encrypted,
            kms_key_id: volume.kms_key_id,
            volume_type: volume.volume_type,
            size_in_gi_b: volume.size_in_gi_b,
            snapshot_id: volume.snapshot_id,
            volume_initialization_rate: volume.volume_initialization_rate,
            iops: volume.iops,
            throughput: volume.throughput,
            tag_specifications: volume.tag_specifications,
            role_arn: volume.role_arn,
            termination_policy: None,
            filesystem_type: volume.filesystem_type,
        }),
    };
    configurations.iter().map(convert).collect()
}

/// What starts the task that gets a volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Starter {
    /// RunTask or StartTask.
    Request,
    /// A service with the scheduling strategy REPLICA.
    ReplicaService,
    /// A service with the scheduling strategy DAEMON.
    DaemonService,
}

/// Checks a task's volume configurations, and that they match its definition.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check(
    configurations: &[TaskVolumeConfiguration],
    definition: &TaskDefinition,
    launch_type: LaunchType,
    starter: Starter,
) -> Result<(), AwsError> {
    let declaration = definition.volumes.iter().find(|volume| volume.configured_at_launch());
    let configuration = match (configurations, declaration) {
        ([], None) => return Ok(()),
        ([], Some(volume)) => {
            let name = volume.name();
            return refuse(format!(
                "The volume {name} is configuredAtLaunch, so volumeConfigurations must configure it."
            ));
        }
        ([configuration], Some(volume)) if configuration.name == volume.name => configuration,
        ([_], _) => {
            return refuse(
                "Volume configuration provided but no matching configuredAtLaunch volume found in task definition.",
            );
        }
        _ => return refuse("volumeConfigurations can have at most one item."),
    };
    let Some(volume) = &configuration.managed_ebs_volume else { return refuse("managedEBSVolume must be specified.") };
    if starter == Starter::DaemonService {
        return refuse("volumeConfigurations is not supported with the DAEMON scheduling strategy.");
    }
    if launch_type == LaunchType::External {
        return refuse("The EXTERNAL launch type does not support EBS volumes.");
    }
    if launch_type == LaunchType::Fargate && volume.volume_type() == "standard" {
        return refuse("The volume type standard is not supported on Fargate.");
    }
    let is_windows =
        definition.runtime_platform.is_some_and(|platform| fargate::is_windows(platform.operating_system_family()));
    if volume.filesystem_type() == TaskFilesystemType::Ntfs && !is_windows {
        return refuse("The filesystemType of a Linux task must be ext3, ext4 or xfs.");
    }
    if volume.termination_policy.is_some_and(|policy| policy.delete_on_termination.is_none()) {
        return refuse("deleteOnTermination must be specified in a terminationPolicy.");
    }
    let role = names::required(ExceptionName::InvalidParameter, "roleArn", &volume.role_arn)?;
    outside::check_role(Some(role)).or_else(|_| refuse("roleArn must be the ARN of an IAM role."))?;
    names::at_most("kmsKeyId", ID_CHARS_MAX, volume.kms_key_id.as_deref())?;
    check_source(volume)?;
    check_type(&settled(volume))?;
    check_tags(&volume.tag_specifications, starter)
}

fn check_source(volume: &TaskManagedEbsVolumeConfiguration) -> Result<(), AwsError> {
    if !volume.snapshot_id().is_empty() {
        names::at_most("snapshotId", ID_CHARS_MAX, volume.snapshot_id.as_deref())?;
        return check_range("volumeInitializationRate", volume.volume_initialization_rate, &INITIALIZATION_MIB_S);
    }
    if volume.size_in_gi_b.is_none() {
        return refuse("Either sizeInGiB or snapshotId must be specified.");
    }
    if volume.volume_initialization_rate.is_some() {
        return refuse("volumeInitializationRate can be specified only with a snapshotId.");
    }
    Ok(())
}

fn check_type(volume: &TaskManagedEbsVolumeConfiguration) -> Result<(), AwsError> {
    let volume_type = volume.volume_type();
    let sizes_gib = match volume_type {
        "gp2" => 1..=16_384,
        "gp3" => 1..=65_536,
        "io1" => 4..=16_384,
        "io2" => 4..=65_536,
        "st1" | "sc1" => 125..=16_384,
        "standard" => 1..=1_024,
        _ => return refuse("volumeType should be one of [gp2,gp3,io1,io2,st1,sc1,standard]"),
    };
    check_range(&format!("sizeInGiB of the volume type {volume_type}"), volume.size_in_gi_b, &sizes_gib)?;
    if volume.throughput.is_some() && volume_type != "gp3" {
        return refuse("throughput is supported only for the volume type gp3.");
    }
    check_range("throughput", volume.throughput, &GP3_THROUGHPUT_MIB_S)?;
    let iops = match (volume_type, volume.iops) {
        ("io1" | "io2", None) => return refuse(format!("iops must be specified for the volume type {volume_type}.")),
        ("gp3", _) => GP3_IOPS,
        ("io1", _) => 100..=64_000,
        ("io2", _) => 100..=256_000,
        ("gp2", _) | (_, None) => return Ok(()),
        (_, Some(_)) => return refuse(format!("iops is not supported for the volume type {volume_type}.")),
    };
    check_range(&format!("iops of the volume type {volume_type}"), volume.iops, &iops)
}

fn check_tags(specifications: &[EbsTagSpecification], starter: Starter) -> Result<(), AwsError> {
    if specifications.len() > tags::TAGS_MAX {
        return refuse(format!("tagSpecifications can have at most {} items.", tags::TAGS_MAX));
    }
    for specification in specifications {
        if specification.resource_type.is_none() {
            return refuse("resourceType must be specified in tagSpecifications.");
        }
        if specification.propagate_tags() == PropagateTags::Service && starter == Starter::Request {
            return refuse("Only the volumes of a service can propagate tags from SERVICE.");
        }
        tags::check(&specification.tags)?;
        if specification.tags.iter().any(|tag| [CREATED_TAG, MANAGED_TAG].contains(&tag.key())) {
            return refuse(format!("The tags {CREATED_TAG} and {MANAGED_TAG} are reserved."));
        }
    }
    tags::check_count(specifications.iter().map(|specification| specification.tags.len()).sum())
}

fn check_range(field: &str, value: Option<i32>, range: &RangeInclusive<i32>) -> Result<(), AwsError> {
    if value.is_none_or(|value| range.contains(&value)) {
        return Ok(());
    }
    refuse(format!("{field} must be between {} and {}.", range.start(), range.end()))
}

fn refuse(message: impl Into<String>) -> Result<(), AwsError> {
    Err(AwsError::invalid_parameter(Aws, message.into()))
}
