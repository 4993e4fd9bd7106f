//! `--ebs-volume`, and the volume configurations that it becomes.

use clap::Args;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_proto::ecs::{
    ServiceManagedEbsVolumeConfiguration, ServiceVolumeConfiguration, TaskFilesystemType,
    TaskManagedEbsVolumeConfiguration, TaskManagedEbsVolumeTerminationPolicy, TaskVolumeConfiguration,
};
use drydock_proto::json::WireEnum as _;

use super::roles;

/// The EBS volume that each task gets.
#[derive(Debug, Clone, Default, Args)]
pub struct VolumeFlags {
    /// An EBS volume for each task, such as data,size=20. NAME is the task definition's volume with configuredAtLaunch. The options are
    /// size=GIB, type=, iops=, throughput=, filesystem=, snapshot=, role= and, for standalone tasks, keep.
    #[arg(long, value_name = "NAME,OPTION,…", value_parser = volume)]
    ebs_volume: Option<Box<Volume>>,
}

#[derive(Debug, Clone)]
struct Volume {
    name: String,
    /// Its role may be absent, or a name.
    settings: TaskManagedEbsVolumeConfiguration,
}

fn volume(text: &str) -> Result<Box<Volume>, String> {
    let mut parts = text.split(',');
    let name = parts.next().filter(|name| !name.is_empty() && !name.contains('='));
    let name = name.ok_or("begin with the volume's name, as in data,size=20")?;
    let mut settings = TaskManagedEbsVolumeConfiguration::default();
    for option in parts {
        let number = |value: &str| value.parse::<i32>().map_err(|_| format!("{option} needs a whole number"));
        match option.split_once('=') {
            Some((_, "")) => return Err(format!("{option} needs a value")),
            Some(("size", value)) => settings.size_in_gi_b = Some(number(value)?),
            Some(("iops", value)) => settings.iops = Some(number(value)?),
            Some(("throughput", value)) => settings.throughput = Some(number(value)?),
            Some(("type", value)) => settings.volume_type = Some(value.to_owned()),
            Some(("snapshot", value)) => settings.snapshot_id = Some(value.to_owned()),
            Some(("role", value)) => settings.role_arn = Some(value.to_owned()),
            Some(("filesystem", value)) => {
                let filesystem = TaskFilesystemType::number(value).ok_or("the filesystem is xfs, ext3 or ext4")?;
                settings.filesystem_type = Some(filesystem);
            }
            None if option == "keep" => {
                settings.termination_policy =
                    Some(TaskManagedEbsVolumeTerminationPolicy { delete_on_termination: Some(false) });
            }
            _ => return Err(format!("{option:?} isn't an option of a volume")),
        }
    }
    if settings.size_in_gi_b.is_none() && settings.snapshot_id.is_none() {
        return Err(format!("give a size in GiB or a snapshot, as in {name},size=20"));
    }
    Ok(Box::new(Volume { name: name.to_owned(), settings }))
}

impl Volume {
    async fn role_arn(&self, context: &Context) -> Result<String, Failure> {
        Box::pin(roles::VOLUMES.unless_chosen(context, self.settings.role_arn.as_deref())).await
    }

    fn of_task(&self, role_arn: String) -> TaskVolumeConfiguration {
        let settings = TaskManagedEbsVolumeConfiguration { role_arn: Some(role_arn), ..self.settings.clone() };
        TaskVolumeConfiguration { name: Some(self.name.clone()), managed_ebs_volume: Some(settings) }
    }
}

impl VolumeFlags {
    pub(super) async fn of_task(&self, context: &Context) -> Result<Option<TaskVolumeConfiguration>, Failure> {
        let Some(volume) = &self.ebs_volume else { return Ok(None) };
        Ok(Some(volume.of_task(volume.role_arn(context).await?)))
    }

    /// A dry run must not create a role, and placement doesn't depend on the role.
    pub(super) fn of_dry_run(&self) -> Option<TaskVolumeConfiguration> {
        let role_arn = format!("arn:aws:iam::000000000000:role/{}", roles::VOLUMES.name);
        self.ebs_volume.as_ref().map(|volume| volume.of_task(role_arn))
    }

    pub(super) async fn of_service(&self, context: &Context) -> Result<Option<ServiceVolumeConfiguration>, Failure> {
        let Some(volume) = &self.ebs_volume else { return Ok(None) };
        if volume.settings.termination_policy.is_some() {
            let text = "--ebs-volume: keep is for standalone tasks, because ECS always deletes a service's volumes";
            return Err(Failure::Usage(text.to_owned()));
        }
        let settings = ServiceManagedEbsVolumeConfiguration {
            role_arn: Some(volume.role_arn(context).await?),
            size_in_gi_b: volume.settings.size_in_gi_b,
            iops: volume.settings.iops,
            throughput: volume.settings.throughput,
            volume_type: volume.settings.volume_type.clone(),
            snapshot_id: volume.settings.snapshot_id.clone(),
            filesystem_type: volume.settings.filesystem_type,
            ..Default::default()
        };
        Ok(Some(ServiceVolumeConfiguration { name: Some(volume.name.clone()), managed_ebs_volume: Some(settings) }))
    }
}
