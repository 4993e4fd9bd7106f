//! What goes straight to the Linux kernel: capabilities, devices, tmpfs, swap, ulimits, kernel parameters.

use std::collections::BTreeSet;

use drydock_proto::ecs::{ContainerDefinition, LinuxParameters, NetworkMode, Ulimit, UlimitName};
use drydock_proto::json::WireEnum as _;

use super::{Facts, setting};
use crate::error::AwsError;
use crate::error::Origin::{Aws, Gap};
use crate::field::{At as _, each};
use crate::rules::Rules;

/// The capabilities that ECS knows.
const CAPABILITIES: [&str; 38] = [
    "ALL",
    "AUDIT_CONTROL",
    "AUDIT_WRITE",
    "BLOCK_SUSPEND",
    "CHOWN",
    "DAC_OVERRIDE",
    "DAC_READ_SEARCH",
    "FOWNER",
    "FSETID",
    "IPC_LOCK",
    "IPC_OWNER",
    "KILL",
    "LEASE",
    "LINUX_IMMUTABLE",
    "MAC_ADMIN",
    "MAC_OVERRIDE",
    "MKNOD",
    "NET_ADMIN",
    "NET_BIND_SERVICE",
    "NET_BROADCAST",
    "NET_RAW",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_ADMIN",
    "SYS_BOOT",
    "SYS_CHROOT",
    "SYS_MODULE",
    "SYS_NICE",
    "SYS_PACCT",
    "SYS_PTRACE",
    "SYS_RAWIO",
    "SYS_RESOURCE",
    "SYS_TIME",
    "SYS_TTY_CONFIG",
    "SYSLOG",
    "WAKE_ALARM",
];

/// The options that a tmpfs may be mounted with, without the value that some have.
const MOUNT_OPTIONS: [&str; 39] = [
    "defaults",
    "ro",
    "rw",
    "suid",
    "nosuid",
    "dev",
    "nodev",
    "exec",
    "noexec",
    "sync",
    "async",
    "dirsync",
    "remount",
    "mand",
    "nomand",
    "atime",
    "noatime",
    "diratime",
    "nodiratime",
    "bind",
    "rbind",
    "unbindable",
    "runbindable",
    "private",
    "rprivate",
    "shared",
    "rshared",
    "slave",
    "rslave",
    "relatime",
    "norelatime",
    "strictatime",
    "nostrictatime",
    "mode",
    "uid",
    "gid",
    "nr_inodes",
    "nr_blocks",
    "mpol",
];

/// Highest swappiness.
const SWAPPINESS_MAX: i32 = 100;
/// Open files that a Fargate container may ask for.
const FARGATE_NOFILE_MAX: i32 = 1_048_576;

/// Checks a container.
pub(super) fn check(container: &ContainerDefinition, facts: &Facts<'_>) -> Result<(), AwsError> {
    if let Some(linux) = &container.linux_parameters {
        check_parameters(container, linux, facts.rules).at("linuxParameters")?;
    }
    check_ulimits(container, facts.fargate)?;
    each("systemControls", &container.system_controls, |control| {
        let (Some(namespace), Some(_)) = (control.namespace.as_deref().filter(|n| !n.is_empty()), &control.value)
        else {
            return Err(setting(Aws, container, "A system control must have 'namespace' and 'value'."));
        };
        if namespace.starts_with("net.") && facts.network == NetworkMode::Host {
            return Err(setting(
                Aws,
                container,
                format_args!("The system control '{namespace}' is not supported when networkMode=host."),
            )
            .at("namespace"));
        }
        Ok(())
    })
}

fn check_capabilities(list: &str, names: &[String], rules: Rules) -> Result<(), AwsError> {
    let bare = |name: &String| match rules {
        Rules::First => name.strip_prefix("CAP_").unwrap_or(name).to_owned(),
        Rules::Accounts | Rules::Stricter | Rules::Wider | Rules::Recorded => name.clone(),
    };
    let unknown: Vec<&str> =
        names.iter().filter(|name| !CAPABILITIES.contains(&bare(name).as_str())).map(String::as_str).collect();
    if unknown.is_empty() {
        return Ok(());
    }
    Err(AwsError::client(Gap, format!("Unrecognized Linux capabilities in {list}: [{}]", unknown.join(", ")))
        .at(format_args!("capabilities/{list}")))
}

/// Checks how a tmpfs is mounted.
fn check_mount_options(options: &[String], rules: Rules) -> Result<(), AwsError> {
    let is_known = |option: &&String| MOUNT_OPTIONS.contains(&option.split('=').next().unwrap_or_default());
    match options.iter().find(|option| rules != Rules::First && !is_known(option)) {
        Some(option) => Err(AwsError::client(Gap, format!("The {option} tmpfs mount option specified is invalid."))),
        None => Ok(()),
    }
}

fn check_parameters(container: &ContainerDefinition, linux: &LinuxParameters, rules: Rules) -> Result<(), AwsError> {
    if let Some(capabilities) = &linux.capabilities {
        check_capabilities("add", &capabilities.add, rules)?;
        check_capabilities("drop", &capabilities.drop, rules)?;
    }
    let is_path = |path: &Option<String>| path.as_deref().is_some_and(|path| path.starts_with('/'));
    if !linux.devices.iter().all(|device| is_path(&device.host_path)) {
        return Err(setting(Gap, container, "A device must have an absolute 'hostPath'.").at("devices"));
    }
    each("tmpfs", &linux.tmpfs, |tmpfs| {
        if !is_path(&tmpfs.container_path) {
            return Err(setting(Gap, container, "A tmpfs must have an absolute 'containerPath'.").at("containerPath"));
        }
        if tmpfs.size.is_none_or(|size| size < 1) {
            return Err(AwsError::client(
                Aws,
                "The container has an invalid tmpfs size value specified. It must be a non-zero, non-negative integer.",
            )
            .at("size"));
        }
        check_mount_options(&tmpfs.mount_options, rules).at("mountOptions")
    })?;
    if linux.shared_memory_size.is_some_and(|size| size < 1) {
        return Err(setting(Gap, container, "'sharedMemorySize' must be at least 1 MiB.").at("sharedMemorySize"));
    }
    if linux.max_swap.is_some_and(|swap| swap < 0) {
        return Err(setting(Aws, container, "'maxSwap' must not be negative.").at("maxSwap"));
    }
    if linux.swappiness.is_some_and(|swappiness| !(0..=SWAPPINESS_MAX).contains(&swappiness)) {
        return Err(setting(Aws, container, "'swappiness' must be between 0 and 100.").at("swappiness"));
    }
    Ok(())
}

/// -1 is unlimited.
fn rank(limit: i32) -> i32 {
    if limit == -1 { i32::MAX } else { limit }
}

/// Whether it is one for more open files than Fargate gives.
pub(super) fn is_beyond_fargate(ulimit: &Ulimit) -> bool {
    ulimit.name() == UlimitName::Nofile && ulimit.hard_limit.is_some_and(|hard| rank(hard) > FARGATE_NOFILE_MAX)
}

fn check_ulimits(container: &ContainerDefinition, fargate: bool) -> Result<(), AwsError> {
    let mut seen = BTreeSet::new();
    each("ulimits", &container.ulimits, |ulimit| {
        let Ulimit { soft_limit: Some(soft), hard_limit: Some(hard), .. } = *ulimit else {
            return Err(setting(Aws, container, "A ulimit must have 'name', 'softLimit' and 'hardLimit'."));
        };
        if ulimit.name() == UlimitName::Unspecified || !seen.insert(ulimit.name()) {
            return Err(setting(Gap, container, "The names of ulimits must be given, each once.").at("name"));
        }
        if soft < -1 || hard < -1 {
            return Err(setting(Aws, container, "A ulimit's limits must be -1 or more."));
        }
        if rank(soft) > rank(hard) {
            let name = UlimitName::spelling(ulimit.name().into()).unwrap_or_default();
            return Err(
                AwsError::client(Aws, format!("Soft limit exceeds hard limit for ulimit {name}")).at("softLimit")
            );
        }
        if fargate && is_beyond_fargate(ulimit) {
            return Err(setting(
                Aws,
                container,
                format_args!("The nofile ulimit is at most {FARGATE_NOFILE_MAX} on Fargate."),
            )
            .at("hardLimit"));
        }
        Ok(())
    })
}
