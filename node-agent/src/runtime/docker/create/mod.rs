//! A container definition as Docker's create request: pure, field by field, but for the ports of the host that are free
//! (`ports.rs`). A field that can't be obeyed here is refused, never dropped.

mod health;

use std::collections::{BTreeSet, HashMap};

use bollard::models::{ContainerCreateBody, HostConfig, ResourcesUlimits};
use drydock_engine::simulated::knobs::LABEL_PREFIX as SIMULATED;
use drydock_engine::{ContainerSpec, PortRange, RuntimeError, TaskSpec};
use drydock_proto::ecs::{ContainerDefinition, IpcMode, LaunchType, NetworkMode, PidMode, ResourceType, UlimitName};
use drydock_proto::json::WireEnum as _;

use super::{
    LABEL_CLUSTER, LABEL_CONTAINER, LABEL_FAMILY, LABEL_HOST_PORTS, LABEL_INSTANCE, LABEL_PORT_RANGES, LABEL_REVISION,
    LABEL_TASK, PAUSE, cgroup, cpu, failed, forwards, gpu, initialization, linux, log_driver, ports, volume,
};
use crate::config::DockerConfig;
use crate::endpoint::marks::{self, Ids};
use crate::helper::service_connect;

pub(crate) const MIB: i64 = 1_024 * 1_024;
/// ECS's smallest memory (rule 2.1).
const MEMORY_MIN_MIB: i64 = 6;
/// Open files of a Fargate container that says nothing about them, by both limits (rule 2.2).
const FARGATE_NOFILE: i64 = 65_535;
/// What the labels begin with that only agents give.
const OWN_LABELS: &str = "drydock.";
/// GiB of disk of a Fargate task that asks for no other size (rule 2.1).
const FARGATE_STORAGE_GIB: i32 = 20;

/// Characters of a service's or a family's name in that of a container.
const NAME_CHARS_MAX: usize = 48;

/// The name of a task's container in Docker: `drydock-SERVICE-FAMILY-REVISION-CONTAINER-ID`, without the service where there is none
/// or it is called as its family is. Who holds a task's namespaces is found by the id alone, also of the first release's agents.
pub(crate) fn name(task: &TaskSpec, container: &str) -> String {
    if container == PAUSE {
        return released_name(task, "pause");
    }
    let cut = |name: &str| name.chars().take(NAME_CHARS_MAX).collect::<String>();
    let family = task.definition.family();
    let service = task.assigned.group.strip_prefix("service:").filter(|service| *service != family);
    let service = service.map(|service| cut(service) + "-").unwrap_or_default();
    format!("drydock-{service}{}-{}-{container}-{}", cut(family), task.definition.revision(), task.task_id())
}

/// The name that agents of the first release gave it.
pub(crate) fn released_name(task: &TaskSpec, container: &str) -> String {
    format!("drydock-{}-{container}", task.task_id())
}

/// The containers of the task whose names are in a container's `links` and `volumesFrom`.
pub(crate) fn named_by(spec: &ContainerSpec) -> BTreeSet<&str> {
    let definition = spec.definition();
    let linked = definition.links.iter().map(|link| link.split_once(':').map_or(link.as_str(), |(target, _)| target));
    linked.chain(definition.volumes_from.iter().map(|from| from.source_container())).collect()
}

/// Names a container of the task in `links` and `volumesFrom` as agents of the first release named it.
pub(crate) fn name_as_released(body: &mut ContainerCreateBody, task: &TaskSpec, container: &str) {
    let (now, then) = (name(task, container) + ":", released_name(task, container) + ":");
    let host = body.host_config.get_or_insert_default();
    for text in host.links.iter_mut().chain(host.volumes_from.iter_mut()).flatten() {
        if let Some(rest) = text.strip_prefix(&now) {
            *text = format!("{then}{rest}");
        }
    }
}

/// The labels of everything that is a task's.
pub(crate) fn labels(task: &TaskSpec, container: &str, instance: &str) -> HashMap<String, String> {
    let revision = task.definition.revision().to_string();
    [
        (LABEL_CLUSTER, task.assigned.cluster.as_str()),
        (LABEL_CONTAINER, container),
        (LABEL_TASK, task.task_arn()),
        (LABEL_FAMILY, task.definition.family()),
        (LABEL_REVISION, revision.as_str()),
        (LABEL_INSTANCE, instance),
    ]
    .into_iter()
    .map(|(label, value)| (label.to_owned(), value.to_owned()))
    .chain(service_connect::label(task).map(|value| (service_connect::LABEL.to_owned(), value)))
    .collect()
}

/// The create request of a container.
pub(crate) fn body(
    spec: &ContainerSpec,
    settings: &DockerConfig,
    instance: &str,
) -> Result<ContainerCreateBody, RuntimeError> {
    let definition = spec.definition();
    refuse(definition, &spec.task)?;
    let mode = spec.task.network_mode();
    // Ours say whose a container is, and who may reach others: nobody else gives them.
    let given = definition.docker_labels.clone().into_iter();
    let mut all_labels: HashMap<String, String> =
        given.filter(|(label, _)| !label.starts_with(OWN_LABELS) || label.starts_with(SIMULATED)).collect();
    all_labels.extend(labels(&spec.task, spec.name(), instance));
    if mode == NetworkMode::Host && !definition.port_mappings.is_empty() {
        all_labels.insert(
            LABEL_HOST_PORTS.to_owned(),
            ports::single(definition).map(|(port, _)| port).collect::<Vec<_>>().join(","),
        );
    }
    let bridge = mode == NetworkMode::Bridge;
    let ranges: Vec<String> = PortRange::of(definition).filter(|_| bridge).map(|range| range.to_string()).collect();
    if !ranges.is_empty() {
        all_labels.insert(LABEL_PORT_RANGES.to_owned(), ranges.join(","));
    }
    let forwarded = forwards::label(definition, settings).filter(|_| bridge);
    all_labels.extend(forwarded.map(|ports| (forwards::LABEL_FORWARDED.to_owned(), ports)));
    let mut body = ContainerCreateBody {
        image: Some(spec.image().into_owned()),
        cmd: list(&definition.command),
        entrypoint: list(&definition.entry_point),
        env: Some(definition.environment.iter().map(|one| format!("{}={}", one.name(), one.value())).collect()),
        working_dir: definition.working_directory.clone(),
        user: definition.user.clone(),
        hostname: definition.hostname.clone().filter(|_| mode != NetworkMode::Awsvpc),
        labels: Some(all_labels),
        healthcheck: definition.health_check.as_ref().map(|check| health::config(check, &spec.task)),
        tty: definition.pseudo_terminal,
        open_stdin: definition.interactive,
        network_disabled: definition.disable_networking,
        exposed_ports: bridge
            .then(|| ports::single(definition).map(|(port, _)| port).chain(ports::ranged(definition)).collect()),
        host_config: Some(host(spec, settings)?),
        ..Default::default()
    };
    gpu::give(spec, &mut body)?;
    super::console::prepare(spec, &mut body);
    Ok(body)
}

/// Has Docker's log driver `awslogs` write as the task's execution role, whose credentials are at that port of the machine.
pub(crate) fn log_as_execution_role(body: &mut ContainerCreateBody, task: &TaskSpec, ids: &Ids, host_port: u16) {
    let log = body.host_config.as_mut().and_then(|host| host.log_config.as_mut());
    let awslogs = log.filter(|log| log.typ.as_deref() == Some("awslogs"));
    if let Some(log) = awslogs.filter(|_| marks::execution_role(task).is_some()) {
        log.config.get_or_insert_default().extend([marks::log_credentials(ids, host_port)]);
        body.labels.get_or_insert_default().insert(marks::LABEL_EXECUTION.to_owned(), ids.execution.clone());
    }
}

/// Tells a container where its metadata and credentials are. Of variables with the same names ours hold, as in ECS.
pub(crate) fn mark(body: &mut ContainerCreateBody, task: &TaskSpec, ids: &Ids, host_port: Option<u16>) {
    set_variables(body, marks::environment(task, ids, host_port));
    if marks::has_endpoint(task) {
        body.labels.get_or_insert_default().extend(marks::labels(task, ids));
    }
}

/// Sets variables of a container's environment, in the place of those that have their names.
pub(crate) fn set_variables(body: &mut ContainerCreateBody, variables: Vec<(String, String)>) {
    let env = body.env.get_or_insert_default();
    env.retain(|one| !variables.iter().any(|(name, _)| one.split_once('=').is_some_and(|(own, _)| own == name)));
    env.extend(variables.into_iter().map(|(name, value)| format!("{name}={value}")));
}

fn refuse(definition: &ContainerDefinition, task: &TaskSpec) -> Result<(), RuntimeError> {
    if !definition.secrets.is_empty() {
        return Err(initialization("unable to pull secrets or registry auth: they weren't fetched"));
    }
    if !definition.environment_files.is_empty() {
        return Err(initialization("failed to download env files: they weren't fetched"));
    }
    if !definition.credential_specs.is_empty() {
        return Err(failed("credentialSpecs isn't supported by the Docker runtime"));
    }
    if task.definition.proxy_configuration.is_some() {
        return Err(failed("proxyConfiguration isn't supported by the Docker runtime"));
    }
    if task.network_mode() == NetworkMode::Awsvpc && definition.hostname.is_some() {
        return Err(failed("hostname isn't supported with networkMode awsvpc"));
    }
    let gpu_else = definition.resource_requirements.iter().any(|one| one.r#type() != ResourceType::Gpu);
    if gpu_else {
        return Err(failed("of resourceRequirements only GPU is supported by the Docker runtime"));
    }
    Ok(())
}

fn host(spec: &ContainerSpec, settings: &DockerConfig) -> Result<HostConfig, RuntimeError> {
    let (definition, task) = (spec.definition(), &spec.task);
    let mode = task.network_mode();
    let pause = format!("container:{}", name(task, PAUSE));
    let own_network = mode != NetworkMode::Awsvpc;
    let memory = super::memory::of_container(spec);
    let (mounts, binds) = volume::mounts(settings, spec)?;
    let mut host = HostConfig {
        cpu_shares: Some(cpu::shares_within_task(definition)),
        // Those of the whole task, which its cgroup holds for all of them together where it has one (`cgroup.rs`).
        cpu_period: cpu::limit(task).map(|_| cgroup::PERIOD_US),
        cpu_quota: cpu::limit(task).map(cgroup::quota_us),
        memory: memory.limit.map(|mib| mib.max(MEMORY_MIN_MIB) * MIB),
        memory_reservation: memory.reservation.map(|mib| mib.max(MEMORY_MIN_MIB) * MIB),
        network_mode: Some(match mode {
            NetworkMode::Awsvpc => pause.clone(),
            NetworkMode::Host => "host".to_owned(),
            NetworkMode::None => "none".to_owned(),
            NetworkMode::Bridge | NetworkMode::Unspecified => "bridge".to_owned(),
        }),
        pid_mode: match task.definition.pid_mode() {
            PidMode::Host => Some("host".to_owned()),
            PidMode::Task => Some(pause.clone()),
            PidMode::Unspecified => None,
        },
        ipc_mode: match task.definition.ipc_mode() {
            IpcMode::Host => Some("host".to_owned()),
            IpcMode::Task => Some(pause),
            IpcMode::None => Some("none".to_owned()),
            IpcMode::Unspecified => None,
        },
        privileged: definition.privileged,
        readonly_rootfs: definition.readonly_root_filesystem,
        security_opt: list(&definition.docker_security_options),
        dns: list(&definition.dns_servers).filter(|_| own_network),
        dns_search: list(&definition.dns_search_domains).filter(|_| own_network),
        extra_hosts: Some(extra_hosts(definition, task)).filter(|hosts| own_network && !hosts.is_empty()),
        ulimits: Some(ulimits(definition, task.assigned.launch_type())),
        sysctls: Some(sysctls(definition, own_network)),
        log_config: log_driver::config(definition.log_configuration.as_ref(), task.assigned.blocks_on_logs, settings)?,
        port_bindings: (mode == NetworkMode::Bridge).then(|| ports::bindings(spec, settings)).transpose()?,
        links: Some(links(spec)).filter(|links| !links.is_empty()),
        volumes_from: Some(volumes_from(spec)).filter(|from| !from.is_empty()),
        mounts: Some(mounts).filter(|mounts| !mounts.is_empty()),
        binds: Some(binds).filter(|binds| !binds.is_empty()),
        storage_opt: storage_gib(task).map(|gib| HashMap::from([("size".to_owned(), format!("{gib}G"))])),
        ..Default::default()
    };
    if let Some(linux) = &definition.linux_parameters {
        linux::obey(&mut host, linux)?;
    }
    Ok(host)
}

/// GiB of disk of the whole task, where it has a size. Docker bounds each container's own layer by it, if it can at all.
fn storage_gib(task: &TaskSpec) -> Option<i32> {
    let overridden = task.assigned.overrides.as_ref().and_then(|all| all.ephemeral_storage.as_ref());
    let asked = overridden.or(task.definition.ephemeral_storage.as_ref()).and_then(|storage| storage.size_in_gi_b);
    asked.or((task.assigned.launch_type() == LaunchType::Fargate).then_some(FARGATE_STORAGE_GIB))
}

/// Its own limits; on Fargate `nofile` has a default.
fn ulimits(definition: &ContainerDefinition, launch_type: LaunchType) -> Vec<ResourcesUlimits> {
    let own = definition.ulimits.iter().map(|one| {
        let name = UlimitName::spelling(one.name().into()).unwrap_or_default().to_owned();
        let (soft, hard) = (one.soft_limit.map(i64::from), one.hard_limit.map(i64::from));
        ResourcesUlimits { name: Some(name), soft, hard }
    });
    let has_nofile = definition.ulimits.iter().any(|one| one.name() == UlimitName::Nofile);
    let default = (launch_type == LaunchType::Fargate && !has_nofile).then(|| ResourcesUlimits {
        name: Some("nofile".to_owned()),
        soft: Some(FARGATE_NOFILE),
        hard: Some(FARGATE_NOFILE),
    });
    own.chain(default).collect()
}

pub(crate) fn extra_hosts(definition: &ContainerDefinition, task: &TaskSpec) -> Vec<String> {
    let given = definition.extra_hosts.iter().map(|one| format!("{}:{}", one.hostname(), one.ip_address()));
    let local =
        task.assigned.local_overrides.get(definition.name()).into_iter().flat_map(|change| change.extra_hosts.clone());
    given
        .chain(local)
        .chain(service_connect::hosts(task).filter(|_| task.network_mode() != NetworkMode::Host))
        .collect()
}

/// Network settings belong to who owns the network namespace.
pub(crate) fn sysctls(definition: &ContainerDefinition, own_network: bool) -> HashMap<String, String> {
    let all = definition.system_controls.iter();
    all.filter(|one| own_network || !one.namespace().starts_with("net."))
        .map(|one| (one.namespace().to_owned(), one.value().to_owned()))
        .collect()
}

fn links(spec: &ContainerSpec) -> Vec<String> {
    let link = |link: &String| {
        let (target, alias) = link.split_once(':').unwrap_or((link, link));
        format!("{}:{alias}", name(&spec.task, target))
    };
    spec.definition().links.iter().map(link).collect()
}

fn volumes_from(spec: &ContainerSpec) -> Vec<String> {
    let from = spec.definition().volumes_from.iter();
    from.map(|one| {
        let mode = if one.read_only() { "ro" } else { "rw" };
        format!("{}:{mode}", name(&spec.task, one.source_container()))
    })
    .collect()
}

pub(crate) fn list(values: &[String]) -> Option<Vec<String>> {
    (!values.is_empty()).then(|| values.to_vec())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use drydock_proto::agent::AssignedTask;
    use drydock_proto::ecs::{ContainerDefinition, EphemeralStorage, TaskDefinition, TaskOverride};
    use serde_json::{Value, json};

    use super::{
        ContainerSpec, DockerConfig, LaunchType, PAUSE, RuntimeError, TaskSpec, body, name, name_as_released, named_by,
    };

    /// The request for the first container of a task definition in ECS's JSON.
    fn request(definition: Value, settings: &DockerConfig) -> Result<Value, RuntimeError> {
        let definition: TaskDefinition = serde_json::from_value(definition).unwrap();
        let assigned =
            AssignedTask { task_arn: "arn:aws:ecs:r:0:task/c/abc".into(), cluster: "c".into(), ..Default::default() };
        let task = Arc::new(TaskSpec::new(assigned, Arc::new(definition)));
        let spec: ContainerSpec = task.container(0);
        body(&spec, settings, "me").map(|body| serde_json::to_value(body).unwrap())
    }

    /// One container's fields, in a task of a network mode.
    fn of(mode: &str, fields: &Value) -> Result<Value, RuntimeError> {
        let mut container = json!({"name": "app", "image": "app:1"});
        container.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        let definition =
            json!({"family": "f", "revision": 2, "networkMode": mode, "containerDefinitions": [container]});
        request(definition, &DockerConfig::default())
    }

    #[test]
    fn the_name_says_whose_container_it_is() {
        let of = |group: &str, container: &str| {
            let definition: TaskDefinition =
                serde_json::from_value(json!({"family": "web", "revision": 3, "containerDefinitions": []})).unwrap();
            let (task_arn, group) = ("arn:aws:ecs:r:0:task/c/abc".to_owned(), group.to_owned());
            let assigned = AssignedTask { task_arn, group, ..Default::default() };
            name(&TaskSpec::new(assigned, Arc::new(definition)), container)
        };
        assert_eq!(of("service:bookshop", "app"), "drydock-bookshop-web-3-app-abc");
        assert_eq!(of("service:web", "app"), "drydock-web-3-app-abc");
        assert_eq!(of("family:web", "app"), "drydock-web-3-app-abc");
        assert_eq!(of("service:bookshop", PAUSE), "drydock-abc-pause");
        assert!(of(&format!("service:{}", "n".repeat(255)), "app").len() < 100);
    }

    /// The agent was upgraded between the starts of two containers.
    #[test]
    fn containers_that_the_first_release_started_are_found_by_their_names() {
        let definition = json!({"family": "f", "revision": 2, "containerDefinitions": [{"name": "app", "image": "app:1",
            "links": ["db:d", "x"], "volumesFrom": [{"sourceContainer": "db", "readOnly": true}]}]});
        let definition: TaskDefinition = serde_json::from_value(definition).unwrap();
        let assigned = AssignedTask { task_arn: "arn:aws:ecs:r:0:task/c/abc".into(), ..Default::default() };
        let task = Arc::new(TaskSpec::new(assigned, Arc::new(definition)));
        let spec = task.container(0);
        assert_eq!(named_by(&spec).into_iter().collect::<Vec<_>>(), ["db", "x"]);
        let mut body = body(&spec, &DockerConfig::default(), "me").unwrap();
        name_as_released(&mut body, &task, "db");
        let host = body.host_config.unwrap();
        assert_eq!(host.links.unwrap(), ["drydock-abc-db:d", "drydock-f-2-x-abc:x"]);
        assert_eq!(host.volumes_from.unwrap(), ["drydock-abc-db:ro"]);
    }

    #[test]
    fn every_field_is_obeyed() {
        // Fields of the definition, then a place in Docker's request and what is there.
        let table: &[(&str, Value, &str, Value)] = &[
            ("bridge", json!({"command": ["a", "b"]}), "/Cmd", json!(["a", "b"])),
            ("bridge", json!({"entryPoint": ["e"]}), "/Entrypoint", json!(["e"])),
            ("bridge", json!({"environment": [{"name": "A", "value": "1"}]}), "/Env", json!(["A=1"])),
            ("bridge", json!({"workingDirectory": "/w", "user": "1:2"}), "/WorkingDir", json!("/w")),
            ("bridge", json!({"user": "1:2"}), "/User", json!("1:2")),
            // rule: 2.1/docker-cpu-shares
            // rule: 2.1/docker-cpu-shares
            ("bridge", json!({}), "/HostConfig/CpuShares", json!(2)),
            ("bridge", json!({"cpu": 300}), "/HostConfig/CpuShares", json!(300)),
            // rule: 2.1/docker-memory
            // rule: 2.1/docker-memory
            ("bridge", json!({"memory": 4}), "/HostConfig/Memory", json!(6 * 1_048_576)),
            ("bridge", json!({"memoryReservation": 64}), "/HostConfig/MemoryReservation", json!(64 * 1_048_576)),
            ("bridge", json!({"privileged": true}), "/HostConfig/Privileged", json!(true)),
            ("bridge", json!({"readonlyRootFilesystem": true}), "/HostConfig/ReadonlyRootfs", json!(true)),
            (
                "bridge",
                json!({"links": ["db:d", "x"]}),
                "/HostConfig/Links",
                json!(["drydock-f-2-db-abc:d", "drydock-f-2-x-abc:x"]),
            ),
            ("bridge", json!({"dnsServers": ["9.9.9.9"]}), "/HostConfig/Dns", json!(["9.9.9.9"])),
            ("awsvpc", json!({"dnsServers": ["9.9.9.9"]}), "/HostConfig/Dns", Value::Null),
            // rule: 2.5/shared-namespace
            // rule: 2.5/shared-namespace
            ("awsvpc", json!({}), "/HostConfig/NetworkMode", json!("container:drydock-abc-pause")),
            // rule: 2.5/host-mode
            // rule: 2.5/host-mode
            ("host", json!({}), "/HostConfig/NetworkMode", json!("host")),
            // rule: 2.5/none-mode
            // rule: 2.5/none-mode
            ("none", json!({}), "/HostConfig/NetworkMode", json!("none")),
            ("host", json!({"portMappings": [{"containerPort": 80}]}), "/Labels/drydock.host-ports", json!("80/tcp")),
            ("awsvpc", json!({"portMappings": [{"containerPort": 80}]}), "/HostConfig/PortBindings", Value::Null),
            (
                "bridge",
                json!({"portMappings": [{"containerPort": 53, "hostPort": 5300, "protocol": "udp"}, {"containerPort": 80}]}),
                "/HostConfig/PortBindings",
                json!({"53/udp": [{"HostIp": "127.0.0.1", "HostPort": "5300"}], "80/tcp": [{"HostIp": "127.0.0.1"}]}),
            ),
            (
                "bridge",
                json!({"ulimits": [{"name": "nofile", "softLimit": 1, "hardLimit": 2}]}),
                "/HostConfig/Ulimits",
                json!([{"Name": "nofile", "Soft": 1, "Hard": 2}]),
            ),
            (
                "bridge",
                json!({"extraHosts": [{"hostname": "h", "ipAddress": "1.2.3.4"}]}),
                "/HostConfig/ExtraHosts",
                json!(["h:1.2.3.4"]),
            ),
            (
                "awsvpc",
                json!({"systemControls": [{"namespace": "net.a", "value": "1"}, {"namespace": "kernel.b", "value": "2"}]}),
                "/HostConfig/Sysctls",
                json!({"kernel.b": "2"}),
            ),
            (
                "bridge",
                json!({"healthCheck": {"command": ["CMD", "true"], "startPeriod": 60}}),
                "/Healthcheck/StartInterval",
                json!(30_000_000_000_i64),
            ),
            (
                "bridge",
                json!({"healthCheck": {"command": ["CMD-SHELL", "true"], "interval": 7}}),
                "/Healthcheck",
                json!({"Test": ["CMD-SHELL", "true"], "Interval": 7_000_000_000_i64, "Timeout": 5_000_000_000_i64, "Retries": 3}),
            ),
            (
                "bridge",
                json!({"memory": 100, "linuxParameters": {"maxSwap": 10, "swappiness": 5, "initProcessEnabled": true}}),
                "/HostConfig/MemorySwap",
                json!(110 * 1_048_576),
            ),
            (
                "bridge",
                json!({"linuxParameters": {"tmpfs": [{"containerPath": "/t", "size": 8, "mountOptions": ["noexec"]}]}}),
                "/HostConfig/Tmpfs",
                json!({"/t": "noexec,size=8m"}),
            ),
            (
                "bridge",
                json!({"linuxParameters": {"devices": [{"hostPath": "/dev/x", "permissions": ["read", "mknod"]}]}}),
                "/HostConfig/Devices",
                json!([{"PathOnHost": "/dev/x", "PathInContainer": "/dev/x", "CgroupPermissions": "rm"}]),
            ),
            (
                "bridge",
                json!({"linuxParameters": {"capabilities": {"add": ["SYS_PTRACE"]}}}),
                "/HostConfig/CapAdd",
                json!(["SYS_PTRACE"]),
            ),
            (
                "bridge",
                json!({"volumesFrom": [{"sourceContainer": "data", "readOnly": true}]}),
                "/HostConfig/VolumesFrom",
                json!(["drydock-f-2-data-abc:ro"]),
            ),
            // rule: 2.5/labels
            // rule: 2.5/labels
            ("bridge", json!({}), "/Labels/com.amazonaws.ecs.task-definition-version", json!("2")),
            ("bridge", json!({"dockerLabels": {"drydock.instance": "other"}}), "/Labels/drydock.instance", json!("me")),
            ("bridge", json!({"dockerLabels": {"drydock.vpc": "vpc-1"}}), "/Labels/drydock.vpc", Value::Null),
            ("bridge", json!({"dockerLabels": {"drydock.sim/x": "1"}}), "/Labels/drydock.sim~1x", json!("1")),
            (
                "bridge",
                json!({"memory": 9, "linuxParameters": {"swappiness": 5}}),
                "/HostConfig/MemorySwappiness",
                Value::Null,
            ),
        ];
        for (mode, fields, place, expected) in table {
            let request = of(mode, fields).unwrap();
            assert_eq!(request.pointer(place).unwrap_or(&Value::Null), expected, "{mode} {fields} {place}");
        }
    }

    // rule: 2.2/fargate-nofile
    #[test]
    fn fargate_bounds_open_files() {
        for (launch_type, given, expected) in [
            (LaunchType::Ec2, json!([]), json!([])),
            (LaunchType::Fargate, json!([]), json!([{"Name": "nofile", "Soft": 65_535, "Hard": 65_535}])),
            (
                LaunchType::Fargate,
                json!([{"name": "nofile", "softLimit": 1, "hardLimit": 2}]),
                json!([{"Name": "nofile", "Soft": 1, "Hard": 2}]),
            ),
        ] {
            let container = json!({"name": "app", "image": "i", "ulimits": given});
            let definition = json!({"networkMode": "awsvpc", "containerDefinitions": [container]});
            let definition: TaskDefinition = serde_json::from_value(definition).unwrap();
            let assigned = AssignedTask { launch_type: launch_type.into(), ..Default::default() };
            let task = Arc::new(TaskSpec::new(assigned, Arc::new(definition)));
            let request = body(&task.container(0), &DockerConfig::default(), "me").unwrap();
            let request = serde_json::to_value(request).unwrap();
            assert_eq!(request.pointer("/HostConfig/Ulimits"), Some(&expected), "{launch_type:?}");
        }
    }

    #[test]
    fn the_disk_has_the_size_that_was_asked_for_last() {
        for (launch_type, definition, overridden, expected) in [
            (LaunchType::Ec2, None, None, Value::Null),
            (LaunchType::Fargate, None, None, json!({"size": "20G"})),
            (LaunchType::Fargate, Some(30), None, json!({"size": "30G"})),
            (LaunchType::Fargate, Some(30), Some(40), json!({"size": "40G"})),
        ] {
            let storage = |size: i32| EphemeralStorage { size_in_gi_b: Some(size) };
            let containers = vec![ContainerDefinition { name: Some("app".into()), ..Default::default() }];
            let definition = TaskDefinition {
                container_definitions: containers,
                ephemeral_storage: definition.map(storage),
                ..Default::default()
            };
            let overrides = TaskOverride { ephemeral_storage: overridden.map(storage), ..Default::default() };
            let assigned =
                AssignedTask { launch_type: launch_type.into(), overrides: Some(overrides), ..Default::default() };
            let task = Arc::new(TaskSpec::new(assigned, Arc::new(definition)));
            let request = body(&task.container(0), &DockerConfig::default(), "me").unwrap();
            let request = serde_json::to_value(request).unwrap();
            assert_eq!(request.pointer("/HostConfig/StorageOpt").unwrap_or(&Value::Null), &expected);
        }
    }

    // rule: 2.1/docker-task-cpu
    #[test]
    fn a_task_s_own_size_bounds_its_containers() {
        let definition =
            json!({"cpu": "512", "memory": "100", "containerDefinitions": [{"name": "app", "image": "i"}]});
        let request = request(definition, &DockerConfig::default()).unwrap();
        assert_eq!(request.pointer("/HostConfig/CpuPeriod"), Some(&json!(100_000)));
        assert_eq!(request.pointer("/HostConfig/CpuQuota"), Some(&json!(50_000)));
        assert_eq!(request.pointer("/HostConfig/Memory"), Some(&json!(100 * 1_048_576)));
    }

    // rule: 2.1/volume-host, 2.1/volume-docker, 2.1/volume-empty
    #[test]
    fn volumes_become_mounts() {
        let definition = json!({
            "volumes": [{"name": "h", "host": {"sourcePath": "/h"}}, {"name": "e"},
                {"name": "s", "dockerVolumeConfiguration": {"scope": "shared"}}],
            "containerDefinitions": [{"name": "app", "image": "i", "mountPoints": [
                {"sourceVolume": "h", "containerPath": "/1", "readOnly": true},
                {"sourceVolume": "e", "containerPath": "/2"}, {"sourceVolume": "s", "containerPath": "/3"}]}]
        });
        let request = request(definition, &DockerConfig::default()).unwrap();
        let expected = json!([
            {"Target": "/2", "Source": "drydock-abc-e", "Type": "volume"},
            {"Target": "/3", "Source": "s", "Type": "volume"}
        ]);
        assert_eq!(request.pointer("/HostConfig/Mounts"), Some(&expected));
        assert_eq!(request.pointer("/HostConfig/Binds"), Some(&json!(["/h:/1:ro"])));
    }

    // rule: 2.6/secrets
    #[test]
    fn what_cannot_be_obeyed_is_refused() {
        for (fields, expected) in [
            (json!({"secrets": [{"name": "A", "valueFrom": "b"}]}), "unable to pull secrets"),
            (json!({"environmentFiles": [{"type": "s3", "value": "arn"}]}), "failed to download env files"),
            (json!({"credentialSpecs": ["x"]}), "credentialSpecs"),
            (json!({"hostname": "h"}), "hostname"),
            (json!({"mountPoints": [{"sourceVolume": "none", "containerPath": "/x"}]}), "there's no volume \"none\""),
            (json!({"linuxParameters": {"maxSwap": 0}}), "maxSwap needs memory"),
        ] {
            let error = of("awsvpc", &fields).unwrap_err();
            assert!(error.message.contains(expected), "{fields}: {error}");
        }
    }
}
