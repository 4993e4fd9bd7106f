//! Settings of containers that work on Docker, but not on AWS.

use drydock_proto::ecs::{ContainerDefinition, LaunchType, TaskDefinition};

use crate::{Consequence, Draft, Report, Rule, Verdict, Workload, describe, is_placeholder};

/// Linux's default, which Fargate keeps and Docker lowers to zero.
const FIRST_UNPRIVILEGED_PORT: u16 = 1024;
const UNPRIVILEGED_PORT_CONTROL: &str = "net.ipv4.ip_unprivileged_port_start";

pub(super) const EXEC_READ_ONLY: Rule = Rule {
    name: "exec-read-only",
    meaning: "ECS Exec is enabled for a container whose root file system is read-only.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &["The execute command failed due to an internal error"],
};

pub(super) const PRIVILEGED_PORT: Rule = Rule {
    name: "privileged-port",
    meaning: "A user other than root listens on a port below 1024 on Fargate.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["bind: Permission denied"],
};

pub(super) const HEALTH_CHECK_FORM: Rule = Rule {
    name: "health-check-command",
    meaning: "A container's health check starts with neither CMD nor CMD-SHELL.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &[],
};

pub(super) const S3_FILES: Rule = Rule {
    name: "s3-files-volume",
    meaning: "A volume of S3 Files has no task role, or has both an access point and a root directory.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[],
};

pub(super) const NOTHING_WRITABLE: Rule = Rule {
    name: "no-writable-folder",
    meaning: "A container has a read-only root file system, and no volume that it can write to.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["Read-only file system", "No usable temporary directory found"],
};

pub(super) fn examine(workload: &Workload<'_>, report: &mut Report) {
    if workload.has_exec {
        examine_exec(workload, report);
    }
    if workload.launch_type == LaunchType::Fargate {
        examine_ports(workload, report);
    }
    examine_health_checks(workload, report);
    examine_s3_files(workload, report);
    examine_scratch_space(workload, report);
}

/// Only a hint, because some programs write no file. Sidecars are usually among them, so only the first container counts.
fn examine_scratch_space(workload: &Workload<'_>, report: &mut Report) {
    let Some(container) = workload.definition.container_definitions.first() else { return };
    let has_tmpfs = container.linux_parameters.as_ref().is_some_and(|linux| !linux.tmpfs.is_empty());
    let has_volume = container.mount_points.iter().any(|mount| !mount.read_only())
        || container.volumes_from.iter().any(|source| !source.read_only());
    // With ECS Exec, `exec-read-only` already asks for the same change.
    if container.readonly_root_filesystem() && !has_tmpfs && !has_volume && !workload.has_exec {
        let cause = format!("Container {} can't write to any folder, not even to /tmp.", container.name());
        let draft = NOTHING_WRITABLE
            .hint(workload.definition_resource.clone(), cause)
            .at("containerDefinitions/0/readonlyRootFilesystem")
            .symptom("A program that needs a temporary file fails with \"Read-only file system\".")
            .fix("Mount a volume at /tmp, unless the image declares one or the program writes nothing.");
        report.add(draft.affects(&workload.resource));
    }
}

/// Only a hint, because ECS registers such a command, and the task may run without its check.
fn examine_health_checks(workload: &Workload<'_>, report: &mut Report) {
    for (index, container) in workload.definition.container_definitions.iter().enumerate() {
        let Some(first) = container.health_check.as_ref().and_then(|check| check.command.first()) else { continue };
        if matches!(first.as_str(), "CMD" | "CMD-SHELL" | "NONE") || is_placeholder(first) {
            continue;
        }
        let cause =
            format!("The health check of container {} starts with neither CMD nor CMD-SHELL.", container.name());
        let draft = HEALTH_CHECK_FORM
            .hint(workload.definition_resource.clone(), cause)
            .at(format!("containerDefinitions/{index}/healthCheck/command"))
            .symptom("The command isn't run, so the container's health stays UNKNOWN.")
            .fix("Make CMD or CMD-SHELL the first item of the list, and put the command into the following items.");
        report.add(draft.affects(&workload.resource));
    }
}

fn examine_s3_files(workload: &Workload<'_>, report: &mut Report) {
    for (index, volume) in workload.definition.volumes.iter().enumerate() {
        let Some(files) = &volume.s3files_volume_configuration else { continue };
        let has_own_root = !matches!(files.root_directory(), "" | "/") && !is_placeholder(files.root_directory());
        let (mistake, fix) = if workload.task_role().is_none() {
            ("needs a task role", "Give the task definition a task role that may mount the file system.")
        } else if has_own_root && !files.access_point_arn().is_empty() && !is_placeholder(files.access_point_arn()) {
            (
                "has both an access point and a root directory",
                "Remove rootDirectory, because the access point sets the path.",
            )
        } else {
            continue;
        };
        let cause = format!("The volume {} of S3 Files {mistake}.", volume.name());
        let draft =
            S3_FILES.would_fail(workload.definition_resource.clone(), cause).symptom("No task mounts the volume.");
        report
            .add(draft.at(format!("volumes/{index}/s3filesVolumeConfiguration")).fix(fix).affects(&workload.resource));
    }
}

fn examine_exec(workload: &Workload<'_>, report: &mut Report) {
    let containers = &workload.definition.container_definitions;
    // Sidecars are often read-only, and nobody means to enter them.
    let verdict = if containers.iter().all(blocks_exec) { Verdict::WouldFailOnAws } else { Verdict::Hint };
    for (index, container) in containers.iter().enumerate().filter(|(_, container)| blocks_exec(container)) {
        let cause =
            format!("ECS Exec can't start in container {}, whose root file system is read-only.", container.name());
        let draft = EXEC_READ_ONLY
            .found(verdict, workload.definition_resource.clone(), cause)
            .at(format!("containerDefinitions/{index}/readonlyRootFilesystem"))
            .symptom("ExecuteCommand fails with \"The execute command failed due to an internal error\".")
            .evidence(format!("ECS Exec is enabled for {}.", describe(&workload.resource)))
            .fix("Set readonlyRootFilesystem to false, or mount writable volumes at /var/lib/amazon and /var/log/amazon.");
        report.add(draft.affects(&workload.resource));
    }
}

/// Whether the agent of ECS Exec lacks the folders that it writes to.
fn blocks_exec(container: &ContainerDefinition) -> bool {
    let volumes = container.mount_points.iter().filter(|mount| !mount.read_only()).map(|mount| mount.container_path());
    let tmpfs = container.linux_parameters.iter().flat_map(|linux| &linux.tmpfs).map(|mount| mount.container_path());
    let writable: Vec<&str> = volumes.chain(tmpfs).collect();
    let is_writable =
        |folder: &str| writable.iter().any(|path| folder.starts_with(&format!("{}/", path.trim_end_matches('/'))));
    container.readonly_root_filesystem()
        && !(is_writable("/var/lib/amazon/ssm/") && is_writable("/var/log/amazon/ssm/"))
}

fn examine_ports(workload: &Workload<'_>, report: &mut Report) {
    let first_unprivileged = first_unprivileged_port(&workload.definition);
    for (index, container) in workload.definition.container_definitions.iter().enumerate() {
        let user = container.user().split_once(':').map_or(container.user(), |(user, _group)| user);
        if matches!(user, "" | "0" | "root") {
            continue;
        }
        let ports = container.port_mappings.iter().filter_map(|mapping| u16::try_from(mapping.container_port?).ok());
        for port in ports.filter(|port| *port < first_unprivileged) {
            let evidence = format!("The task definition runs the container as user {user}, and maps port {port}.");
            report.add(
                privileged_port(workload, container.name(), port)
                    .evidence(evidence)
                    .at(format!("containerDefinitions/{index}/user")),
            );
        }
    }
}

/// The lowest port that any user may bind. The containers of a Fargate task share their network, so each can lower it.
#[must_use]
pub fn first_unprivileged_port(definition: &TaskDefinition) -> u16 {
    let controls = definition.container_definitions.iter().flat_map(|container| &container.system_controls);
    let limits = controls.filter(|control| control.namespace() == UNPRIVILEGED_PORT_CONTROL);
    limits.filter_map(|control| control.value().parse().ok()).min().unwrap_or(FIRST_UNPRIVILEGED_PORT)
}

/// The finding for a container that listens on a privileged port without being root.
pub fn privileged_port(workload: &Workload<'_>, container: &str, port: u16) -> Draft {
    let cause = format!("Container {container} doesn't run as root, so Fargate doesn't let it listen on port {port}.");
    let mut containers = workload.definition.container_definitions.iter();
    let is_dispensable = containers.any(|defined| defined.name() == container && defined.essential == Some(false));
    PRIVILEGED_PORT
        .would_fail(workload.definition_resource.clone(), cause)
        .leads_to(if is_dispensable { Consequence::BrokenFeature } else { Consequence::NeverSteady })
        .symptom("The server exits with \"bind: Permission denied\", unless its file has CAP_NET_BIND_SERVICE.")
        .fix(format!(
            "Use a port from {FIRST_UNPRIVILEGED_PORT} up, or set {UNPRIVILEGED_PORT_CONTROL} to 0 in systemControls."
        ))
        .affects(&workload.resource)
}
