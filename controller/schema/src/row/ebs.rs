//! A task's EBS volume. Its id and attachment are derived from the task, so they can't outlive the task or disagree with it.

use drydock_model::ebs::is_kept;
use drydock_model::ids;
use drydock_model::status::TaskStatus;
use drydock_proto::{agent, ecs};

use super::TaskRow;

/// The ordinals of the ids that are derived from a task's id. Its containers have the low ordinals.
const VOLUME_ORDINAL: u32 = 1_000;

const ATTACHMENT_ORDINAL: u32 = 1_001;

impl TaskRow {
    /// The name and the configuration of the task's EBS volume.
    #[must_use]
    pub fn ebs_volume(&self) -> Option<(&str, &ecs::TaskManagedEbsVolumeConfiguration)> {
        let configuration = self.launch.volume_configurations.first()?;
        Some((configuration.name(), configuration.managed_ebs_volume.as_ref()?))
    }

    /// The id of the task's EBS volume, if the task has one.
    #[must_use]
    pub fn ebs_volume_id(&self) -> String {
        format!("vol-0{:.16}", ids::hex32(self.key.id, VOLUME_ORDINAL))
    }

    /// Whether the task has an EBS volume that outlives it.
    #[must_use]
    pub fn keeps_ebs_volume(&self) -> bool {
        self.launch.volume_configurations.iter().any(is_kept)
    }

    /// The task's EBS volume, as its agent gets it.
    pub fn ebs_volume_for_agent(&self) -> Option<agent::EbsVolume> {
        let (name, volume) = self.ebs_volume()?;
        Some(agent::EbsVolume {
            name: name.to_owned(),
            volume_id: self.ebs_volume_id(),
            is_kept: self.keeps_ebs_volume(),
            filesystem_type: volume.filesystem_type().into(),
        })
    }

    /// The task's EBS volume, as DescribeTasks shows it.
    pub fn ebs_attachment(&self) -> Option<ecs::Attachment> {
        let (name, volume) = self.ebs_volume()?;
        // A volume is created in its instance's zone, so a task without an instance has none.
        let is_created = self.instance.is_some();
        let status = match self.last_status {
            TaskStatus::Stopped if is_created && self.keeps_ebs_volume() => "DETACHED",
            TaskStatus::Stopped => "DELETED",
            TaskStatus::Deprovisioning => "DETACHING",
            _ if !is_created => "PRECREATED",
            TaskStatus::Provisioning => "ATTACHING",
            _ => "ATTACHED",
        };
        let detail =
            |name: &str, value: &str| ecs::KeyValuePair { name: Some(name.to_owned()), value: Some(value.to_owned()) };
        let mut details = vec![
            detail("roleArn", volume.role_arn()),
            detail("deleteOnTermination", if self.keeps_ebs_volume() { "false" } else { "true" }),
            detail("volumeName", name),
        ];
        if is_created {
            details.push(detail("volumeId", &self.ebs_volume_id()));
        }
        Some(ecs::Attachment {
            id: Some(ids::uuid(self.key.id, ATTACHMENT_ORDINAL)),
            r#type: Some("AmazonElasticBlockStorage".to_owned()),
            status: Some(status.to_owned()),
            details,
        })
    }
}
