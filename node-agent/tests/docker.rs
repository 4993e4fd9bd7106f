//! The Docker runtime against a real engine. Each test has an instance
//! identity of its own and removes all that carries it.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests")]

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bollard::Docker;
use bollard::models::{ContainerConfig, ContainerCreateBody, VolumeCreateRequest};
use bollard::query_parameters::{
    CommitContainerOptionsBuilder, CreateContainerOptions, EventsOptionsBuilder, RemoveContainerOptions,
    RemoveVolumeOptions,
};
use drydock_engine::{ContainerSpec, FailureKind, Observation, ObservedState, TaskSpec};
use drydock_node_agent::config::{DockerConfig, PullBehavior};
use drydock_node_agent::runtime::docker::{DockerRuntime, LABEL_INSTANCE};
use drydock_node_agent::runtime::{ContainerRuntime, LogQuery, RuntimeEvent};
use drydock_proto::agent::AssignedTask;
use drydock_proto::ecs::{
    ContainerDefinition, EphemeralStorage, HealthCheck, KeyValuePair, LinuxParameters, LogConfiguration, LogDriver,
    NetworkMode, PortMapping, TaskDefinition,
};
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use serde_json::{Value, json};

/// Stands for the test's own image in the definitions here.
const IMAGE: &str = "busybox";
const WAIT: Duration = Duration::from_secs(20);

async fn runtime(test: &str) -> DockerRuntime {
    crate::busybox::runtime(test, &format!("test-{}-{test}", std::process::id())).await
}

fn shell(name: &str, script: &str) -> ContainerDefinition {
    ContainerDefinition {
        name: Some(name.into()),
        image: Some(IMAGE.into()),
        command: vec!["/bin/sh".into(), "-c".into(), script.into()],
        memory: Some(32),
        ..Default::default()
    }
}

fn task(test: &str, containers: Vec<ContainerDefinition>, change: impl FnOnce(&mut TaskDefinition)) -> Arc<TaskSpec> {
    let mut containers = containers;
    for container in containers.iter_mut().filter(|container| container.image() == IMAGE) {
        container.image = Some(crate::busybox::image(test));
    }
    let mut definition = TaskDefinition {
        container_definitions: containers,
        family: Some("test".into()),
        revision: Some(3),
        ..Default::default()
    };
    change(&mut definition);
    let task_arn = format!("arn:aws:ecs:us-east-1:000000000000:task/test/{test}-{}", std::process::id());
    let assigned = AssignedTask { task_arn, cluster: "test".into(), ..Default::default() };
    Arc::new(TaskSpec::new(assigned, Arc::new(definition)))
}

async fn up(runtime: &DockerRuntime, spec: &ContainerSpec) -> Observation {
    runtime.pull(spec).await.unwrap();
    let created = runtime.create(spec).await.unwrap();
    assert_eq!(created.state, ObservedState::Created);
    assert_eq!(runtime.create(spec).await.unwrap().runtime_id, created.runtime_id, "creating is idempotent");
    runtime.start(spec, &created.runtime_id).await.unwrap()
}

/// Looks until what is seen will do.
async fn eventually(runtime: &DockerRuntime, runtime_id: &str, will_do: impl Fn(&Observation) -> bool) -> Observation {
    let deadline = tokio::time::Instant::now() + WAIT;
    loop {
        let seen = runtime.inspect(runtime_id).await.unwrap();
        if will_do(&seen) {
            return seen;
        }
        assert!(tokio::time::Instant::now() < deadline, "still {seen:?}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

fn exited(seen: &Observation) -> bool {
    matches!(seen.state, ObservedState::Exited { .. })
}

async fn lines(runtime: &DockerRuntime, runtime_id: &str, query: LogQuery) -> Vec<(String, String)> {
    let mut log = runtime.logs(runtime_id, query);
    let mut out = Vec::new();
    while let Some(line) = tokio::time::timeout(WAIT, log.recv()).await.expect("the log ends") {
        let line = line.unwrap();
        assert!(line.time.is_some());
        out.push((line.stream.to_owned(), line.message));
    }
    out
}

/// What a container that runs has written first.
async fn first_line(runtime: &DockerRuntime, runtime_id: &str) -> String {
    let mut log = runtime.logs(runtime_id, LogQuery { follow: true, ..Default::default() });
    tokio::time::timeout(WAIT, log.recv()).await.expect("a line").unwrap().unwrap().message
}

/// Removes all of an instance with the tests' images, and shows that nothing is left.
async fn sweep(runtime: &DockerRuntime, tasks: &[&Arc<TaskSpec>]) {
    sweep_tasks(runtime, tasks).await;
    for task in tasks {
        let (test, _) = task.task_id().rsplit_once('-').unwrap();
        crate::busybox::remove_image(test).await;
    }
}

async fn sweep_tasks(runtime: &DockerRuntime, tasks: &[&Arc<TaskSpec>]) {
    for one in runtime.list().await.unwrap() {
        runtime.remove(&one.observation.runtime_id).await.unwrap();
    }
    for task in tasks {
        runtime.release_network(task.task_arn()).await.unwrap();
        runtime.forget_task(task.task_arn()).await.unwrap();
    }
    assert_eq!(runtime.list().await.unwrap(), []);
}

#[tokio::test]
#[ignore = "needs docker"]
async fn a_container_lives_writes_and_ends() {
    let runtime = runtime("life").await;
    let mut container = shell("app", "echo out $GREETING; echo err >&2; exit 7");
    container.environment = vec![KeyValuePair { name: Some("GREETING".into()), value: Some("hello world".into()) }];
    let task = task("life", vec![container], |_| ());
    let started = up(&runtime, &task.container(0)).await;
    let ended = eventually(&runtime, &started.runtime_id, exited).await;
    assert_eq!(ended.state, ObservedState::Exited { exit_code: Some(7), reason: String::new() });
    assert!(ended.started_at.is_some() && ended.finished_at >= ended.started_at);
    let mut log = lines(&runtime, &started.runtime_id, LogQuery { follow: true, ..Default::default() }).await;
    log.sort();
    assert_eq!(log, [("stderr".into(), "err".into()), ("stdout".into(), "out hello world".into())]);
    let newest = lines(&runtime, &started.runtime_id, LogQuery { tail: Some(1), ..Default::default() }).await;
    assert_eq!(newest.len(), 1);

    let listed = runtime.list().await.unwrap();
    assert_eq!(listed.len(), 1);
    assert_eq!((listed[0].task_arn.as_str(), listed[0].container.as_str()), (task.task_arn(), "app"));
    let docker = Docker::connect_with_defaults().unwrap();
    let labels = docker.inspect_container(&started.runtime_id, None).await.unwrap().config.unwrap().labels.unwrap();
    assert_eq!(labels["com.amazonaws.ecs.task-definition-family"], "test");
    assert_eq!(labels["com.amazonaws.ecs.task-definition-version"], "3");
    assert!(labels.contains_key(LABEL_INSTANCE));
    sweep(&runtime, &[&task]).await;
    let gone = runtime.inspect(&started.runtime_id).await.unwrap_err();
    assert_eq!(gone.kind, FailureKind::NotFound);
}

// rule: 2.1/state-stopping, 2.1/stop-timeout
#[tokio::test]
#[ignore = "needs docker"]
async fn what_ignores_sigterm_is_killed_and_events_tell() {
    let runtime = runtime("stop").await;
    let task = task("stop", vec![shell("app", "trap '' TERM; while true; do sleep 1; done")], |_| ());
    let mut events = runtime.events();
    let started = up(&runtime, &task.container(0)).await;
    assert_eq!(started.state, ObservedState::Running);
    let stopped = runtime.stop(&started.runtime_id, 1_000).await.unwrap();
    assert_eq!(stopped.state, ObservedState::Exited { exit_code: Some(137), reason: String::new() });
    let told = async {
        while let Some(event) = events.recv().await {
            if event == (RuntimeEvent::Changed { runtime_id: started.runtime_id.clone() }) {
                return;
            }
        }
    };
    tokio::time::timeout(WAIT, told).await.expect("an event");
    sweep(&runtime, &[&task]).await;
}

// rule: 2.1/reason-out-of-memory
#[tokio::test]
#[ignore = "needs docker"]
async fn too_much_memory_ends_it() {
    let runtime = runtime("oom").await;
    let eats = "x=a; while true; do x=$x$x$x$x; done";
    // Docker misses a kill at the very start, and one that it hears of after the end. So children eat until it has told of one.
    let mut app = shell("app", &format!("trap 'exit 3' TERM; while true; do sh -c '{eats}'; sleep 1; done"));
    app.memory = Some(16);
    app.linux_parameters = Some(LinuxParameters { max_swap: Some(0), ..Default::default() });
    let task = task("oom", vec![app], |_| ());
    let started = up(&runtime, &task.container(0)).await;
    let filters = HashMap::from([("container", vec![started.runtime_id.as_str()]), ("event", vec!["oom"])]);
    let options = EventsOptionsBuilder::default().filters(&filters).since("1").build();
    let docker = Docker::connect_with_defaults().unwrap();
    tokio::time::timeout(WAIT, docker.events(Some(options)).next()).await.expect("an event").unwrap().unwrap();
    let ended = runtime.stop(&started.runtime_id, 30_000).await.unwrap();
    let reason = "OutOfMemoryError: Container killed due to memory usage".to_owned();
    assert_eq!(ended.state, ObservedState::Exited { exit_code: Some(3), reason });
    sweep(&runtime, &[&task]).await;
}

#[tokio::test]
#[ignore = "needs docker"]
async fn health_is_docker_s_own() {
    let runtime = runtime("health").await;
    let check = |test: &str| HealthCheck {
        command: vec!["CMD-SHELL".into(), test.into()],
        interval: Some(1),
        timeout: Some(2),
        retries: Some(1),
        start_period: None,
    };
    let mut good = shell("good", "sleep 100");
    good.health_check = Some(check("true"));
    let mut bad = shell("bad", "sleep 100");
    bad.health_check = Some(check("exit 1"));
    let task = task("health", vec![good, bad], |_| ());
    for (index, expected) in
        [(0, drydock_model::status::HealthStatus::Healthy), (1, drydock_model::status::HealthStatus::Unhealthy)]
    {
        let started = up(&runtime, &task.container(index)).await;
        eventually(&runtime, &started.runtime_id, |seen| seen.health == expected).await;
    }
    sweep(&runtime, &[&task]).await;
}

// rule: 2.5/bridge-bindings
#[tokio::test]
#[ignore = "needs docker"]
async fn bridge_mode_publishes_ports() {
    let runtime = runtime("bridge").await;
    let mut web = shell("web", "while true; do echo pong | nc -l -p 8080; done");
    web.port_mappings = vec![PortMapping { container_port: Some(8_080), host_port: Some(0), ..Default::default() }];
    let mut client = shell("client", "nc web 8080");
    client.links = vec!["web".into()];
    let task = task("bridge", vec![web, client], |_| ());
    let started = up(&runtime, &task.container(0)).await;
    let [binding] = started.network_bindings.as_slice() else { panic!("{:?}", started.network_bindings) };
    assert_eq!((binding.bind_ip(), binding.container_port()), ("127.0.0.1", 8_080));
    assert!(binding.host_port() > 0);
    // A link leads from one container to the other.
    let client = up(&runtime, &task.container(1)).await;
    let ended = eventually(&runtime, &client.runtime_id, exited).await;
    assert_eq!(ended.state, ObservedState::Exited { exit_code: Some(0), reason: String::new() });
    let log = lines(&runtime, &client.runtime_id, LogQuery::default()).await;
    assert_eq!(log, [("stdout".into(), "pong".into())]);
    sweep(&runtime, &[&task]).await;
}

// rule: 2.5/shared-namespace
#[tokio::test]
#[ignore = "needs docker"]
async fn containers_of_an_awsvpc_task_meet_on_localhost() {
    let runtime = runtime("awsvpc").await;
    let server = shell("server", "while true; do echo hello | nc -l -p 9000; done");
    let client = shell("client", "until nc 127.0.0.1 9000; do sleep 0.1; done");
    let task = task("awsvpc", vec![server, client], |definition| {
        definition.network_mode = Some(NetworkMode::Awsvpc.into());
        definition.cpu = Some("256".into());
        definition.memory = Some("64".into());
    });
    let mut provided = runtime.provide_network(&task).await.unwrap();
    // The second finds the first's container.
    assert!(std::mem::take(&mut provided.pause.as_mut().unwrap().is_new));
    assert_eq!(runtime.provide_network(&task).await.unwrap(), provided, "providing is idempotent");
    assert_eq!(provided.attachment.r#type(), "ElasticNetworkInterface");
    let details: HashMap<&str, &str> =
        provided.attachment.details.iter().map(|detail| (detail.name(), detail.value())).collect();
    assert!(details["privateIPv4Address"].parse::<std::net::Ipv4Addr>().is_ok());
    up(&runtime, &task.container(0)).await;
    let client = up(&runtime, &task.container(1)).await;
    eventually(&runtime, &client.runtime_id, exited).await;
    let log = lines(&runtime, &client.runtime_id, LogQuery::default()).await;
    assert_eq!(log.last(), Some(&("stdout".into(), "hello".into())));
    sweep(&runtime, &[&task]).await;
}

// rule: 2.1/volume-host, 2.1/volume-docker
#[tokio::test]
#[ignore = "needs docker"]
async fn volumes_are_shared_and_a_task_s_own_go_with_it() {
    let runtime = runtime("volume").await;
    let docker = Docker::connect_with_defaults().unwrap();
    let folder = tempfile::tempdir().unwrap();
    // Docker makes it.
    let folder = folder.path().join("made");
    let shared = format!("drydock-test-{}", std::process::id());
    let containers = json!([
        { "name": "one", "image": IMAGE, "mountPoints": [
            { "sourceVolume": "data", "containerPath": "/data" },
            { "sourceVolume": "bare", "containerPath": "/bare" },
            { "sourceVolume": "host", "containerPath": "/host" },
            { "sourceVolume": shared, "containerPath": "/shared" }],
          "command": ["/bin/sh", "-c", "for one in data host shared; do echo $one > /$one/file; done"] },
        { "name": "two", "image": IMAGE, "volumesFrom": [{ "sourceContainer": "one", "readOnly": true }],
          "command": ["/bin/sh", "-c", "cat /data/file /host/file /shared/file; (: > /host/file) || echo refused"] },
    ]);
    let volumes = json!([
        { "name": "data", "dockerVolumeConfiguration": { "scope": "task" } },
        { "name": "bare" },
        { "name": "host", "host": { "sourcePath": folder } },
        { "name": shared, "dockerVolumeConfiguration": { "scope": "shared", "autoprovision": true } },
    ]);
    let task = task("volume", serde_json::from_value(containers).unwrap(), |definition| {
        definition.volumes = serde_json::from_value(volumes).unwrap();
    });
    let name = |volume| format!("drydock-{}-{volume}", task.task_id());
    // As Docker leaves it that is killed while it makes one: without labels.
    docker.create_volume(VolumeCreateRequest { name: Some(name("bare")), ..Default::default() }).await.unwrap();
    seen(&runtime, &task, "one").await;
    assert_eq!(seen(&runtime, &task, "two").await.0, "data host shared refused");
    sweep(&runtime, &[&task]).await;
    for volume in ["data", "bare"] {
        assert!(docker.inspect_volume(&name(volume)).await.is_err(), "the volume {volume} is left");
    }
    docker.remove_volume(&shared, None::<RemoveVolumeOptions>).await.unwrap();
}

/// The folder of the cgroup that a container's own is in, for a controller, with the file that tells a bound there.
fn parent_cgroup(pid: i64, controller: &str) -> std::path::PathBuf {
    let groups = std::fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap();
    let of = |controller: &str| {
        groups.lines().find_map(|line| {
            let (names, path) = line.split_once(':')?.1.split_once(':')?;
            names.split(',').any(|name| name == controller).then(|| path.trim_start_matches('/').to_owned())
        })
    };
    let root = std::path::Path::new("/sys/fs/cgroup");
    let own = match of(controller) {
        Some(path) => root.join(controller).join(path),
        None => root.join(of("").unwrap()),
    };
    own.parent().unwrap().to_owned()
}

// rule: 2.1/docker-task-cpu
#[tokio::test]
#[ignore = "needs docker, root"]
async fn a_task_s_containers_share_its_size() {
    let runtime = runtime("size").await;
    // Each has room for itself, and not for the other.
    let fill = "busybox dd if=/dev/zero of=/dev/shm/file bs=1M count=40 2>/dev/null; echo $?; exec sleep 1000";
    let mut containers = vec![shell("one", fill), shell("two", fill)];
    for container in &mut containers {
        container.memory = None;
        let none = LinuxParameters { max_swap: Some(0), swappiness: Some(0), ..Default::default() };
        container.linux_parameters = Some(none);
    }
    let task = task("size", containers, |definition| {
        definition.cpu = Some("512".into());
        definition.memory = Some("64".into());
    });
    let docker = Docker::connect_with_defaults().unwrap();
    let mut groups = Vec::new();
    for (index, expected) in [(0, "0"), (1, "137")] {
        let started = up(&runtime, &task.container(index)).await;
        assert_eq!(first_line(&runtime, &started.runtime_id).await, expected, "container {index}");
        let state = docker.inspect_container(&started.runtime_id, None).await.unwrap().state.unwrap();
        groups.push(["cpu", "memory"].map(|controller| parent_cgroup(state.pid.unwrap(), controller)));
    }
    assert_eq!(groups[0], groups[1]);
    let [cpu, memory] = &groups[0];
    let read = |folder: &std::path::Path, files: [&str; 2]| {
        files.iter().find_map(|file| std::fs::read_to_string(folder.join(file)).ok()).unwrap()
    };
    let is_bounded = || {
        assert!(read(cpu, ["cpu.cfs_quota_us", "cpu.max"]).starts_with("50000"));
        assert_eq!(read(memory, ["memory.limit_in_bytes", "memory.max"]).trim(), (64 << 20).to_string());
    };
    is_bounded();
    // The machine is started anew: its containers are there, and no cgroup is.
    let containers = runtime.list().await.unwrap().into_iter().map(|one| one.observation.runtime_id);
    let containers: Vec<String> = containers.collect();
    for container in &containers {
        runtime.stop(container, 0).await.unwrap();
    }
    for folder in [cpu, memory] {
        // Version 2 has one for both.
        assert!(std::fs::remove_dir(folder).is_ok() || !folder.exists(), "{} is in use", folder.display());
    }
    runtime.start(&task.container(0), &containers[0]).await.unwrap();
    is_bounded();
    sweep(&runtime, &[&task]).await;
    assert!(!cpu.exists() && !memory.exists(), "the task's cgroup is left");
    // The agent of another engine holds this lock while a container starts.
    std::fs::create_dir_all(memory).unwrap();
    let other_agent = std::fs::File::open(memory).unwrap();
    other_agent.lock_shared().unwrap();
    std::fs::create_dir_all(cpu).unwrap();
    runtime.leave().await;
    assert!(cpu.exists(), "the cgroup of another engine's task was removed");
    other_agent.unlock().unwrap();
    // That of a task whose containers somebody removed goes with the next agent that looks.
    runtime.leave().await;
    assert!(!cpu.exists(), "a cgroup of nobody's is left");
}

/// Runs a container to its end; what it wrote to stdout, and its exit code.
async fn seen(runtime: &DockerRuntime, task: &Arc<TaskSpec>, name: &str) -> (String, Option<i32>) {
    let index = task.containers.iter().position(|container| container.name() == name).unwrap();
    let started = up(runtime, &task.container(index)).await;
    let ended = eventually(runtime, &started.runtime_id, exited).await;
    let written = lines(runtime, &started.runtime_id, LogQuery::default()).await;
    let written: Vec<_> =
        written.into_iter().filter(|(stream, _)| stream == "stdout").map(|(_, message)| message).collect();
    let ObservedState::Exited { exit_code, .. } = ended.state else { unreachable!() };
    (written.join(" "), exit_code)
}

/// A container of the table: what it is asked for beside a name and an image, what it runs, and what it writes.
type Row = (&'static str, Value, &'static str, &'static str);

/// The control files are those of cgroups version 1, else of version 2, which has no swappiness.
fn rows() -> Vec<Row> {
    let linux = |parameters: Value| json!({ "linuxParameters": parameters });
    vec![
        // Without root, the largest container has the weight of its task.
        ("shares", json!({ "cpu": 300 }), "case $(cat $G/cpu/cpu.shares) in 300|16384) echo set;; '') [ $(cat $G/cpu.weight) != 100 ] && echo set;; esac", "set"),
        ("quota", json!({}), "cat $G/cpu/cpu.cfs_quota_us || busybox cut -d ' ' -f 1 $G/cpu.max", "1600000"),
        ("memory", json!({ "memory": 32, "memoryReservation": 16 }),
            "cat $G/memory/memory.limit_in_bytes || cat $G/memory.max", "33554432"),
        ("swap", json!({ "memory": 32, "linuxParameters": { "maxSwap": 16, "swappiness": 7 } }),
            "if cd $G/memory; then echo $(( $(cat memory.memsw.limit_in_bytes) - $(cat memory.limit_in_bytes) )) $(cat memory.swappiness)
             else echo $(cat $G/memory.swap.max) 7; fi", "16777216 7"),
        ("ulimits", json!({ "ulimits": [{ "name": "nofile", "softLimit": 100, "hardLimit": 200 }] }), "ulimit -Sn; ulimit -Hn", "100 200"),
        ("shm", linux(json!({ "sharedMemorySize": 8 })), "busybox grep ' /dev/shm ' /proc/mounts | busybox grep -o 'size=[0-9]*k'", "size=8192k"),
        ("tmpfs", linux(json!({ "tmpfs": [{ "containerPath": "/t", "size": 4, "mountOptions": ["noexec"] }] })),
            "busybox grep ' /t ' /proc/mounts | busybox tr ', ' '\\n\\n' | busybox grep -e noexec -e size", "noexec size=4096k"),
        ("device", linux(json!({ "devices": [{ "hostPath": "/dev/kmsg", "containerPath": "/dev/mine", "permissions": ["write"] }] })),
            "(: >/dev/mine) && echo written; (: </dev/mine) || echo unread", "written unread"),
        ("capabilities", linux(json!({ "capabilities": { "add": ["SYS_PTRACE"], "drop": ["CHOWN"] } })),
            "all=0x$(busybox awk '/CapEff/ {print $2}' /proc/self/status); echo $(( all >> 19 & 1 )) $(( all & 1 ))", "1 0"),
        ("read-only", json!({ "readonlyRootFilesystem": true }), "(: >/file) || echo refused", "refused"),
        ("user", json!({ "user": "1:2" }), "busybox id -u; busybox id -g", "1 2"),
        ("init", linux(json!({ "initProcessEnabled": true })), "cat /proc/1/comm", "docker-init"),
        ("sysctls", json!({ "systemControls": [
                { "namespace": "net.core.somaxconn", "value": "99" }, { "namespace": "kernel.msgmax", "value": "4096" }] }),
            "cat /proc/sys/net/core/somaxconn /proc/sys/kernel/msgmax", "99 4096"),
        ("dns", json!({ "dnsServers": ["192.0.2.1"], "dnsSearchDomains": ["example.com"] }),
            "busybox grep -e ^search -e ^nameserver /etc/resolv.conf | busybox sort", "nameserver 192.0.2.1 search example.com"),
        ("hosts", json!({ "extraHosts": [{ "hostname": "db", "ipAddress": "192.0.2.2" }], "hostname": "me" }),
            "busybox awk '$2 == \"db\" {print $1}' /etc/hosts; busybox hostname", "192.0.2.2 me"),
        ("directory", json!({ "workingDirectory": "/bin" }), "pwd", "/bin"),
        ("entry", json!({ "entryPoint": ["/bin/busybox", "printf", "%s-%s-%s"], "command": ["a", "b", "c"] }), "", "a-b-c"),
        ("region", json!({}), "echo $AWS_REGION $AWS_DEFAULT_REGION", "us-east-1 us-east-1"),
        ("own-region", json!({ "environment": [{ "name": "AWS_DEFAULT_REGION", "value": "x" }] }),
            "echo ${AWS_REGION-none} $AWS_DEFAULT_REGION", "none x"),
        // Both are the image's own.
        ("region-of-image", json!({}), "echo ${AWS_REGION-none} ${AWS_DEFAULT_REGION-none}", "image none"),
    ]
}

/// Makes the image `region` of a test's own image and a variable.
async fn make_image_with_region(test: &str) {
    let docker = Docker::connect_with_defaults().unwrap();
    let image = Some(crate::busybox::image(test));
    let body = ContainerCreateBody { image, cmd: Some(vec!["true".into()]), ..Default::default() };
    let container = docker.create_container(None::<CreateContainerOptions>, body).await.unwrap().id;
    let image = crate::busybox::image("region");
    let (repository, tag) = image.split_once(':').unwrap();
    let options = CommitContainerOptionsBuilder::default().container(&container).repo(repository).tag(tag);
    let options = options.changes("ENV AWS_REGION=image").build();
    docker.commit_container(options, ContainerConfig::default()).await.unwrap();
    docker.remove_container(&container, None::<RemoveContainerOptions>).await.unwrap();
}

// rule: 2.1/docker-cpu-shares, 2.1/docker-task-cpu, 2.1/docker-memory
#[tokio::test]
#[ignore = "needs docker"]
async fn containers_have_what_their_definitions_ask_for() {
    let runtime = runtime("knobs").await;
    make_image_with_region("knobs").await;
    let rows = rows();
    let container = |(name, fields, script, _): &Row| {
        let script = format!("exec 2>/dev/null; G=/sys/fs/cgroup; {script}");
        let mut all = json!({ "name": name, "image": IMAGE, "command": ["/bin/sh", "-c", script] });
        all.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        if *name == "region-of-image" {
            all["image"] = json!(crate::busybox::image("region"));
        }
        serde_json::from_value(all).unwrap()
    };
    let task = task("knobs", rows.iter().map(container).collect(), |definition| {
        // 16 vCPUs, which few machines have, and a disk that few storage drivers can bound.
        definition.cpu = Some("16384".into());
        definition.ephemeral_storage = Some(EphemeralStorage { size_in_gi_b: Some(21) });
    });
    let found = join_all(rows.iter().map(|(name, ..)| seen(&runtime, &task, name))).await;
    let found: Vec<_> = rows.iter().zip(found).map(|((name, ..), (written, _))| (*name, written)).collect();
    let expected: Vec<_> = rows.iter().map(|(name, .., expected)| (*name, (*expected).to_owned())).collect();
    assert_eq!(found, expected);
    // The engine is asked for the soft limit: newer kernels take it and keep none in cgroups version 1.
    let reserved = runtime.list().await.unwrap().into_iter().find(|listed| listed.container == "memory").unwrap();
    let engine = Docker::connect_with_defaults().unwrap();
    let asked = engine.inspect_container(&reserved.observation.runtime_id, None).await.unwrap().host_config.unwrap();
    assert_eq!(asked.memory_reservation, Some(16 << 20));
    sweep(&runtime, &[&task]).await;
    crate::busybox::remove_image("region").await;
}

/// Tells a process's namespaces, and the network's interfaces; and keeps them.
const NAMESPACES: &str = "cd /proc/self/ns; echo $(for one in pid ipc net; do busybox readlink $one; done; busybox ls /sys/class/net); exec sleep 1000";

#[tokio::test]
#[ignore = "needs docker"]
async fn namespaces_are_the_task_s_or_the_host_s() {
    let runtime = runtime("spaces").await;
    let host = ["pid", "ipc", "net"].map(|one| std::fs::read_link(format!("/proc/self/ns/{one}")).unwrap());
    let host = host.map(|one| one.to_str().unwrap().to_owned());
    // Whether two containers share them, and whether they are the host's.
    let table = [
        ("a", json!({ "networkMode": "bridge" }), [(false, false); 3]),
        ("b", json!({ "networkMode": "none", "pidMode": "task" }), [(true, false), (false, false), (false, false)]),
        ("c", json!({ "networkMode": "awsvpc", "ipcMode": "task" }), [(false, false), (true, false), (true, false)]),
        ("d", json!({ "networkMode": "host", "pidMode": "host", "ipcMode": "host" }), [(true, true); 3]),
    ];
    let mut tasks = Vec::new();
    for (name, modes, expected) in table {
        let containers = vec![shell("one", NAMESPACES), shell("two", NAMESPACES)];
        let modes: TaskDefinition = serde_json::from_value(modes).unwrap();
        let task = task(&format!("spaces-{name}"), containers, |definition| {
            definition.network_mode = modes.network_mode;
            definition.pid_mode = modes.pid_mode;
            definition.ipc_mode = modes.ipc_mode;
            for container in &mut definition.container_definitions {
                container.image = Some(crate::busybox::image("spaces"));
            }
        });
        if task.needs_namespaces() {
            runtime.provide_network(&task).await.unwrap();
        }
        let mut told = Vec::new();
        for index in 0..2 {
            let started = up(&runtime, &task.container(index)).await;
            told.push(first_line(&runtime, &started.runtime_id).await);
        }
        let [one, two] = [0, 1].map(|index| told[index].split(' ').collect::<Vec<_>>());
        for ((at, host), expected) in host.iter().enumerate().zip(expected) {
            assert_eq!((one[at] == two[at], one[at] == host), expected, "{name}: {one:?} {two:?} {host}");
        }
        let has_interface = one[3..].contains(&"eth0");
        assert_eq!(
            has_interface,
            name != "b" && (name != "d" || std::fs::read_to_string("/proc/net/dev").unwrap().contains(" eth0:")),
            "{one:?}"
        );
        tasks.push(task);
    }
    sweep_tasks(&runtime, &tasks.iter().collect::<Vec<_>>()).await;
    crate::busybox::remove_image("spaces").await;
}

#[tokio::test]
#[ignore = "needs docker"]
async fn what_cannot_be_done_fails_with_its_reason() {
    let runtime = runtime("errors").await;
    let mut nowhere = shell("nowhere", "true");
    nowhere.command = vec!["/no/such/program".into()];
    let mut secret = shell("secret", "true");
    secret.secrets = vec![drydock_proto::ecs::Secret { name: Some("A".into()), value_from: Some("b".into()) }];
    let mut firelens = shell("firelens", "true");
    firelens.log_configuration =
        Some(LogConfiguration { log_driver: Some(LogDriver::Awsfirelens.into()), ..Default::default() });
    let mut missing = shell("missing", "true");
    missing.image = Some("localhost:1/drydock-test/no-such-image:1".into());
    let task = task("errors", vec![nowhere, secret, firelens, missing], |_| ());
    let created = runtime.create(&task.container(0)).await.unwrap();
    let error = runtime.start(&task.container(0), &created.runtime_id).await.unwrap_err();
    assert!(matches!(error.kind, FailureKind::Failed | FailureKind::NotFound), "{error:?}");
    assert!(error.message.contains("no such file"), "{error}");
    let error = runtime.create(&task.container(1)).await.unwrap_err();
    assert_eq!(error.kind, FailureKind::Named("ResourceInitializationError"));
    assert_eq!(runtime.create(&task.container(2)).await.unwrap_err().kind, FailureKind::Failed);
    for behaviour in [PullBehavior::PreferCached, PullBehavior::Always] {
        let settings = DockerConfig { image_pull_behavior: behaviour, ..Default::default() };
        let strict = DockerRuntime::connect(settings, "test-none").await.unwrap();
        assert!(strict.pull(&task.container(3)).await.is_err());
    }
    sweep(&runtime, &[&task]).await;
}

/// Older engines give such a container every capability, and fail on a machine that lacks one of them.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs current-docker, docker"]
async fn a_privileged_container_may_administer_the_system() {
    let runtime = runtime("privileged").await;
    let script = "all=0x$(busybox awk '/CapEff/ {print $2}' /proc/self/status); echo $(( all >> 21 & 1 ))";
    let container = json!({ "name": "app", "image": IMAGE, "command": ["/bin/sh", "-c", script], "privileged": true });
    let task = task("privileged", vec![serde_json::from_value(container).unwrap()], |_| {});
    assert_eq!(seen(&runtime, &task, "app").await.0, "1");
    sweep(&runtime, &[&task]).await;
}
