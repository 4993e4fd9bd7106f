//! Volumes, and the mount points that name them (rule 2.1).

use std::collections::BTreeSet;

use drydock_proto::ecs::{
    DockerVolumeConfiguration, EfsAuthorizationConfigIam, EfsTransitEncryption, EfsVolumeConfiguration,
    FSxWindowsFileServerVolumeConfiguration, RegisterTaskDefinitionRequest, Scope, Volume,
};

use super::{each_container, setting};
use crate::error::Origin::{Aws, Gap};
use crate::error::{AwsError, ExceptionName};
use crate::field::{At as _, each};
use crate::names;
use crate::rules::Rules;

/// Volumes that are configured when the task is launched (EBS).
const CONFIGURED_AT_LAUNCH_MAX: usize = 1;

/// Checks all volumes and mount points.
pub(super) fn check(request: &RegisterTaskDefinitionRequest, rules: Rules) -> Result<(), AwsError> {
    let mut seen = BTreeSet::new();
    each("volumes", &request.volumes, |volume| {
        let name = volume.name.as_deref().unwrap_or_default();
        names::check(ExceptionName::Client, "Volume.name", name).at("name")?;
        if !seen.insert(name) {
            return Err(AwsError::client(Gap, format!("Duplicate volume name '{name}'.")).at("name"));
        }
        check_kind(volume, rules)
    })?;
    let at_launch = request.volumes.iter().filter(|volume| volume.configured_at_launch == Some(true)).count();
    if at_launch > CONFIGURED_AT_LAUNCH_MAX {
        return Err(AwsError::client(Aws, "Only one volume can be configured at launch.").at("volumes"));
    }
    each_container(&request.container_definitions, |container| {
        each("mountPoints", &container.mount_points, |mount| {
            let source = mount.source_volume.as_deref();
            if !source.is_some_and(|source| seen.contains(source)) {
                return Err(
                    AwsError::client(Aws, format!("Unknown volume '{}'.", source.unwrap_or("null"))).at("sourceVolume")
                );
            }
            if mount.container_path.as_deref().is_none_or(str::is_empty) {
                return Err(setting(Aws, container, "A mount point must have 'containerPath'."));
            }
            Ok(())
        })
    })
}

fn check_kind(volume: &Volume, rules: Rules) -> Result<(), AwsError> {
    let path = volume.host.as_ref().and_then(|host| host.source_path.as_deref());
    if path == Some("") {
        return Err(AwsError::client(Aws, "host.sourcePath should not be blank.").at("host/sourcePath"));
    }
    let kinds = [
        path.is_some(),
        volume.docker_volume_configuration.is_some(),
        volume.efs_volume_configuration.is_some(),
        volume.s3files_volume_configuration.is_some(),
        volume.fsx_windows_file_server_volume_configuration.is_some(),
        volume.configured_at_launch == Some(true),
    ];
    if kinds.into_iter().filter(|given| *given).count() > 1 {
        let name = volume.name.as_deref().unwrap_or_default();
        return Err(AwsError::client(Aws, format!("The volume '{name}' has more than one configuration.")));
    }
    if let Some(docker) = &volume.docker_volume_configuration {
        check_docker(docker, rules).at("dockerVolumeConfiguration/autoprovision")?;
    }
    if let Some(efs) = &volume.efs_volume_configuration {
        check_efs(efs)?;
    }
    if let Some(files) = &volume.s3files_volume_configuration {
        needs("s3filesVolumeConfiguration.fileSystemArn", &files.file_system_arn)?;
        check_port("s3filesVolumeConfiguration", files.transit_encryption_port)?;
    }
    volume.fsx_windows_file_server_volume_configuration.as_ref().map_or(Ok(()), check_fsx)
}

fn needs(what: &str, text: &Option<String>) -> Result<(), AwsError> {
    names::required(ExceptionName::Client, what, text).map(drop).at(what.replace('.', "/"))
}

fn check_port(what: &str, port: Option<i32>) -> Result<(), AwsError> {
    match port {
        Some(port) if !(0..=65_535).contains(&port) => {
            Err(AwsError::client(Aws, format!("{what}.transitEncryptionPort must be between 0 and 65535."))
                .at(format_args!("{what}/transitEncryptionPort")))
        }
        _ => Ok(()),
    }
}

fn check_docker(docker: &DockerVolumeConfiguration, rules: Rules) -> Result<(), AwsError> {
    let Some(autoprovision) = docker.autoprovision.filter(|_| docker.scope() != Scope::Shared) else { return Ok(()) };
    if !autoprovision {
        let text = "When 'scope' parameter is 'task', 'autoprovision' must either not be specified or set to 'True'.";
        return Err(AwsError::client(Aws, text));
    }
    if rules < Rules::Stricter {
        return Err(AwsError::client(
            Aws,
            "dockerVolumeConfiguration.autoprovision can only be used with the scope shared.",
        ));
    }
    Ok(())
}

fn check_efs(efs: &EfsVolumeConfiguration) -> Result<(), AwsError> {
    needs("efsVolumeConfiguration.fileSystemId", &efs.file_system_id)?;
    check_port("efsVolumeConfiguration", efs.transit_encryption_port)?;
    let Some(authorization) = &efs.authorization_config else { return Ok(()) };
    let has_access_point = authorization.access_point_id.as_deref().is_some_and(|id| !id.is_empty());
    let encrypted = efs.transit_encryption() == EfsTransitEncryption::Enabled;
    if !encrypted && authorization.iam() == EfsAuthorizationConfigIam::Enabled {
        return Err(AwsError::client(Aws, "EFS IAM authorization requires TransitEncryption to be enabled.")
            .at("efsVolumeConfiguration/authorizationConfig/iam"));
    }
    if !encrypted && has_access_point {
        return Err(AwsError::client(Aws, "An EFS access point requires TransitEncryption to be enabled.")
            .at("efsVolumeConfiguration/authorizationConfig/accessPointId"));
    }
    if has_access_point && efs.root_directory.as_deref().is_some_and(|root| root != "/" && !root.is_empty()) {
        return Err(AwsError::client(
            Aws,
            "When using an EFS access point, the root directory must either be set to \"/\" or be omitted.",
        )
        .at("efsVolumeConfiguration/rootDirectory"));
    }
    Ok(())
}

fn check_fsx(fsx: &FSxWindowsFileServerVolumeConfiguration) -> Result<(), AwsError> {
    let what = "fsxWindowsFileServerVolumeConfiguration";
    needs(&format!("{what}.fileSystemId"), &fsx.file_system_id)?;
    needs(&format!("{what}.rootDirectory"), &fsx.root_directory)?;
    let authorization = fsx.authorization_config.as_ref();
    needs(
        &format!("{what}.authorizationConfig.credentialsParameter"),
        &authorization.and_then(|given| given.credentials_parameter.clone()),
    )?;
    needs(&format!("{what}.authorizationConfig.domain"), &authorization.and_then(|given| given.domain.clone()))
}
