//! A Compose service as a container definition.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::ops::RangeInclusive;

use serde_json::{Value, json};

use super::service::Parts;
use super::tasks::{Member, Task, ecs_name};
use super::template::reference;
use super::{Conversion, Target};
use crate::compose::model::{Condition, Service, Ulimit};
use crate::compose::units::{Mebibytes, Seconds, Text};

// ECS's ranges. A value outside its range becomes the nearest valid one, with a note.
const INTERVAL_S: RangeInclusive<u32> = 5..=300;
const TIMEOUT_S: RangeInclusive<u32> = 2..=60;
const RETRIES: RangeInclusive<u32> = 1..=10;
const START_PERIOD_S: RangeInclusive<u32> = 0..=300;
const STOP_TIMEOUT_S: RangeInclusive<u32> = 2..=120;
const OPEN_FILES: RangeInclusive<u32> = 0..=1_048_576;

// Docker's defaults.
const CHECK_TIME_DEFAULT_S: u32 = 30;
const RETRIES_DEFAULT: u32 = 3;
const STOP_TIMEOUT_DEFAULT_S: u32 = 10;
const DEFAULT_CAPABILITIES: [&str; 14] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "NET_RAW",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

/// ECS requires a size for each tmpfs.
const TMPFS_DEFAULT_MIB: u32 = 512;
/// The beginnings of the kernel parameters that Fargate accepts.
const SYSCTL_PREFIXES: [&str; 5] = ["net.", "fs.mqueue.", "kernel.msg", "kernel.sem", "kernel.shm"];
/// Docker sets this to 0, so that any user can listen on port 80. Fargate doesn't.
const FIRST_OPEN_PORT: &str = "net.ipv4.ip_unprivileged_port_start";
/// The last words of variables' names that suggest a secret.
const SECRET_WORDS: [&str; 5] = ["PASSWORD", "PASS", "SECRET", "TOKEN", "KEY"];

pub(super) fn log_configuration() -> Value {
    let options = json!({
        "awslogs-group": reference("Logs"),
        "awslogs-region": reference("AWS::Region"),
        "awslogs-stream-prefix": "compose",
    });
    json!({ "LogDriver": "awslogs", "Options": options })
}

impl Conversion<'_> {
    pub(super) fn container(&mut self, task: &Task<'_>, member: &Member<'_>, parts: &mut Parts<'_>) -> Value {
        let Member { name, service, is_job } = *member;
        let mut mount_points = self.mount_volumes(member, parts);
        let mut dependencies = self.dependencies(task, member);
        if let Some(helper) = self.own_volumes(member, parts, &mount_points) {
            // Most programs also run if the owner can't be changed.
            dependencies.push(json!({ "ContainerName": helper, "Condition": "COMPLETE" }));
        }
        if self.target == Target::Aws
            && let Some(writer) = self.mount_files(member, parts, &mut mount_points)
        {
            dependencies.push(json!({ "ContainerName": writer, "Condition": "SUCCESS" }));
        }
        if service.hostname.is_some() {
            self.notes.add(name, "`hostname` only becomes an alias. Fargate chooses the container's own host name.");
        }
        if let Some(mode) = service.network_mode.as_ref().filter(|_| service.network_owner().is_none()) {
            self.notes.ignore(name, &format!("network_mode: {mode}"));
        }
        // ECS takes an empty entry point for a missing one, so the command has to replace the image's entry point.
        let (entry_point, command) = match &service.entrypoint {
            Some(words) if words.iter().all(String::is_empty) => (&service.command, &None),
            entry_point => (entry_point, &service.command),
        };
        let stop_timeout = service.stop_grace_period.map_or(STOP_TIMEOUT_DEFAULT_S, |period| period.0);
        json!({
            "Name": ecs_name(name),
            "Image": self.image(member),
            "Essential": is_job.then_some(false),
            "EntryPoint": entry_point,
            "Command": command,
            "WorkingDirectory": service.working_dir,
            "User": service.user,
            "Environment": self.environment(member),
            "DockerLabels": self.labels(member),
            "DependsOn": dependencies,
            "HealthCheck": self.health_check(member),
            "PortMappings": port_mappings(member),
            "MountPoints": mount_points,
            "Memory": Some(service.memory_limit()).filter(|limit| *limit > 0),
            "StopTimeout": self.fit(name, "stop_grace_period", stop_timeout, STOP_TIMEOUT_S),
            "Interactive": service.stdin_open.then_some(true),
            "PseudoTerminal": service.tty.then_some(true),
            "ReadonlyRootFilesystem": service.read_only.then_some(true),
            "LinuxParameters": self.linux_parameters(member),
            "SystemControls": self.system_controls(task, member),
            "Ulimits": self.ulimits(member),
            "LogConfiguration": log_configuration(),
        })
    }

    pub(super) fn image(&mut self, member: &Member<'_>) -> Value {
        let project = self.project;
        let Some((builder, _)) = project.build_of(member.service) else { return json!(member.service.image) };
        if self.target == Target::Local {
            return super::placeholder_image(project, member.name).into();
        }
        let id = self.template.id(builder, "Image");
        let description = format!("The URI to which you pushed the image of the service {builder}.");
        // A name without a slash would be pulled from Docker's official images.
        let default = member.service.image.as_ref().filter(|image| image.contains('/'));
        self.template
            .parameters
            .insert(id.clone(), json!({ "Type": "String", "Description": description, "Default": default }));
        self.notes
            .add(builder, "A template can't build. Push the image, and give its URI as the service's Image parameter.");
        reference(&id)
    }

    fn fit(&mut self, service: &str, key: &str, value: u32, range: RangeInclusive<u32>) -> u32 {
        let (lowest, highest) = range.into_inner();
        let fitted = value.clamp(lowest, highest);
        if fitted != value {
            self.notes.add(service, &format!("`{key}` becomes {fitted}, because ECS allows {lowest} to {highest}."));
        }
        fitted
    }

    fn environment(&mut self, member: &Member<'_>) -> Vec<Value> {
        let mut variables = Vec::new();
        for (name, value) in &member.service.environment {
            let Some(Text(value)) = value else { continue };
            let is_secret = SECRET_WORDS.iter().any(|word| name.to_ascii_uppercase().ends_with(word));
            if is_secret && !value.is_empty() && self.target == Target::Aws {
                self.notes.add(
                    member.name,
                    "The template shows variables that look like secrets. Use `secrets` to keep them out of it.",
                );
            }
            variables.push(json!({ "Name": name, "Value": value }));
        }
        variables
    }

    fn labels(&mut self, member: &Member<'_>) -> BTreeMap<String, String> {
        let mut labels = BTreeMap::new();
        for (key, Text(value)) in &member.service.labels {
            // CloudFormation would call these keys as functions.
            if key == "Ref" || key.starts_with("Fn::") {
                self.notes.ignore(member.name, &format!("labels: {key}"));
            } else {
                labels.insert(key.clone(), value.clone());
            }
        }
        let files = self.project.files_of(member.service);
        let contents: Vec<&String> = files.iter().filter_map(|file| file.source.content.as_ref()).collect();
        if self.target == Target::Local && !contents.is_empty() {
            // These files are mounted, so nothing else would replace the tasks when their text changes.
            let mut hasher = DefaultHasher::new();
            contents.hash(&mut hasher);
            labels.insert("compose.files".to_owned(), format!("{:x}", hasher.finish()));
        }
        labels
    }

    /// The dependencies inside the task. The stack takes care of the others.
    fn dependencies(&mut self, task: &Task<'_>, member: &Member<'_>) -> Vec<Value> {
        let mut dependencies = Vec::new();
        for (name, dependency) in &member.service.depends_on {
            let Some(needed) = self.project.services.get(name) else { continue };
            let condition = match dependency.condition {
                Condition::Started => "START",
                Condition::Completed => "SUCCESS",
                Condition::Healthy if needed.health_check().is_some() => "HEALTHY",
                Condition::Healthy => {
                    self.notes.add(
                        name,
                        "ECS ignores an image's HEALTHCHECK, so `service_healthy` needs a `healthcheck.test`.",
                    );
                    "START"
                }
            };
            if task.member(name).is_some() {
                dependencies.push(json!({ "ContainerName": ecs_name(name), "Condition": condition }));
            }
        }
        dependencies
    }

    fn health_check(&mut self, member: &Member<'_>) -> Option<Value> {
        let name = member.name;
        if member.service.healthcheck.as_ref().is_some_and(|check| check.test.is_empty() && !check.disable) {
            self.notes.add(
                name,
                "`healthcheck` is ignored without a `test`, because ECS doesn't use the image's HEALTHCHECK.",
            );
        }
        let check = member.service.health_check()?;
        // Docker takes 0 for its default.
        let seconds =
            |time: Option<Seconds>| time.map(|time| time.0).filter(|time| *time > 0).unwrap_or(CHECK_TIME_DEFAULT_S);
        let wanted_retries = check.retries.filter(|retries| *retries > 0).unwrap_or(RETRIES_DEFAULT);
        let interval = self.fit(name, "healthcheck.interval", seconds(check.interval), INTERVAL_S);
        let retries = self.fit(name, "healthcheck.retries", wanted_retries, RETRIES);
        let start_period =
            self.fit(name, "healthcheck.start_period", check.start_period.map_or(0, |time| time.0), START_PERIOD_S);
        // Many retries are meant to allow a slow start, so the start period gets the time of those that were cut.
        let lost_time = seconds(check.interval).saturating_mul(wanted_retries).saturating_sub(interval * retries);
        let start_period = start_period.saturating_add(lost_time).min(*START_PERIOD_S.end());
        Some(json!({
            "Command": check.test,
            "Interval": interval,
            "Timeout": self.fit(name, "healthcheck.timeout", seconds(check.timeout), TIMEOUT_S),
            "Retries": retries,
            "StartPeriod": (start_period > 0).then_some(start_period),
        }))
    }

    fn linux_parameters(&mut self, member: &Member<'_>) -> Value {
        let service = member.service;
        let canonical = |name: &String| name.to_ascii_uppercase().trim_start_matches("CAP_").to_owned();
        let added: BTreeSet<String> = service.cap_add.iter().map(canonical).collect();
        let mut dropped: BTreeSet<String> = service.cap_drop.iter().map(canonical).collect();
        // Fargate can't add a default capability back, so only the others are dropped.
        if !added.is_empty() && dropped.remove("ALL") {
            dropped.extend(DEFAULT_CAPABILITIES.map(str::to_owned));
        }
        for name in added.iter().filter(|name| *name != "SYS_PTRACE" && !DEFAULT_CAPABILITIES.contains(&name.as_str()))
        {
            self.notes.ignore(member.name, &format!("cap_add: {name}"));
        }
        json!({
            "InitProcessEnabled": service.init.then_some(true),
            "Capabilities": { "Add": added.get("SYS_PTRACE").as_slice(), "Drop": &dropped - &added },
            "Tmpfs": self.tmpfs(member.name, service),
        })
    }

    fn tmpfs(&mut self, name: &str, service: &Service) -> Vec<Value> {
        let entry = |path: &str, Mebibytes(size), options: &[&str]| json!({ "ContainerPath": path, "Size": if size == 0 { TMPFS_DEFAULT_MIB } else { size }, "MountOptions": options });
        let mounts = service.volumes.iter().filter(|mount| mount.kind == "tmpfs");
        let mut entries: Vec<Value> = mounts
            .map(|mount| entry(&mount.target, mount.tmpfs.size, mount.read_only.then_some("ro").as_slice()))
            .collect();
        for line in &service.tmpfs {
            let (path, list) = line.split_once(':').unwrap_or((line, ""));
            let mut size = Mebibytes(0);
            let mut options = Vec::new();
            for option in list.split_terminator(',') {
                match option.strip_prefix("size=").map(|text| Mebibytes::try_from(Text(text.to_owned()))) {
                    Some(Ok(limit)) => size = limit,
                    Some(Err(_)) => self.notes.ignore(name, &format!("tmpfs: {option}")),
                    None => options.push(option),
                }
            }
            entries.push(entry(path, size, &options));
        }
        entries
    }

    fn system_controls(&mut self, task: &Task<'_>, member: &Member<'_>) -> Vec<Value> {
        let mut controls = BTreeMap::new();
        // The containers of a task share their network, so one of them sets this for all.
        if member.name == task.main.name {
            controls.insert(FIRST_OPEN_PORT, "0");
        }
        for (name, Text(value)) in &member.service.sysctls {
            if SYSCTL_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
                controls.insert(name, value);
            } else {
                self.notes.ignore(member.name, &format!("sysctls: {name}"));
            }
        }
        controls.iter().map(|(name, value)| json!({ "Namespace": name, "Value": value })).collect()
    }

    fn ulimits(&mut self, member: &Member<'_>) -> Vec<Value> {
        let mut entries = Vec::new();
        for (name, ulimit) in &member.service.ulimits {
            let limits = match *ulimit {
                Ulimit::Both(limit) => [limit, limit],
                Ulimit::Each { soft, hard } => [soft, hard],
            };
            // ECS's limits have 32 bits, and -1 means no limit.
            let [soft, hard] = limits.map(|limit| match name.as_str() {
                "nofile" => {
                    self.fit(member.name, "ulimits.nofile", u32::try_from(limit).unwrap_or(u32::MAX), OPEN_FILES).into()
                }
                _ if limit > i64::from(i32::MAX) => -1,
                _ => limit,
            });
            entries.push(json!({ "Name": name, "SoftLimit": soft, "HardLimit": hard }));
        }
        entries
    }
}

/// Tasks reach each other on all ports, so these only serve load balancers and readers. Ranges are left out.
fn port_mappings(member: &Member<'_>) -> Vec<Value> {
    /// ECS's limit for a container. Further ports work without a mapping.
    const MAPPINGS_MAX: usize = 100;
    if member.is_job {
        return Vec::new();
    }
    let published = member.service.ports.iter().filter(|port| port.protocol() == "tcp").map(|port| port.target);
    // A sidecar may expose the ports that its main container publishes, but a task can map each port only once.
    let exposed = member.service.expose.iter().filter(|_| member.service.network_owner().is_none());
    let exposed = exposed.filter_map(|Text(port)| port.trim_end_matches("/tcp").parse().ok());
    let mut seen = BTreeSet::new();
    let ports = published.chain(exposed).filter(|port| seen.insert(*port));
    ports.take(MAPPINGS_MAX).map(|port| json!({ "ContainerPort": port })).collect()
}
