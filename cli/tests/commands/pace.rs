//! A rehearsal at the pace of a live cluster: what it learns, whom it asks about images, what it writes, and what `service deploy`
//! does with it.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::PathBuf;

use drydock_rehearsal::pace::{Memory, learn};
use drydock_rehearsal::scenario::Scenario;
use drydock_rehearsal::{self as rehearsal, Materials};
use serde_json::{Value, from_value, json};
use tempfile::TempDir;

use crate::fake::{Ran, Server, command};

const DEFINITION: &str = "arn:aws:ecs:us-east-1:000000000000:task-definition/web:7";
const INSTANCE: &str = "arn:aws:ecs:us-east-1:000000000000:container-instance/default/ab12";

fn definition(tag: &str) -> Value {
    let check = json!({ "command": ["CMD", "true"], "interval": 10, "timeout": 5, "retries": 2 });
    let container = json!({ "name": "web", "image": format!("r.example/web:{tag}"), "cpu": 0, "essential": true,
        "memory": 128, "healthCheck": check });
    json!({ "family": "web", "containerDefinitions": [container] })
}

/// Seconds after some moment, as JSON has times.
fn at(seconds: u32) -> String {
    format!("2020-01-01T00:{:02}:{:02}Z", seconds / 60, seconds % 60)
}

/// One that was pulled for `pull` seconds from `from` on, and ran four seconds later.
fn task(id: &str, from: u32, pull: u32) -> Value {
    json!({ "taskArn": id, "taskDefinitionArn": DEFINITION, "containerInstanceArn": INSTANCE, "group": "service:web",
        "lastStatus": "RUNNING", "desiredStatus": "RUNNING", "healthStatus": "HEALTHY", "createdAt": at(from),
        "containers": [{ "name": "web", "image": "r.example/web:1", "runtimeId": "c0ffee" }],
        "pullStartedAt": at(from), "pullStoppedAt": at(from + pull), "startedAt": at(from + pull + 4) })
}

/// The same, ended at that second, seven after it began to stop.
fn ended(mut task: Value, code: &str, second: u32) -> Value {
    for (name, value) in
        [("lastStatus", "STOPPED"), ("desiredStatus", "STOPPED"), ("stopCode", code), ("healthStatus", "UNKNOWN")]
    {
        task[name] = json!(value);
    }
    (task["stoppingAt"], task["executionStoppedAt"], task["stoppedAt"]) =
        (json!(at(second - 7)), json!(at(second)), json!(at(second)));
    task["containers"][0]["exitCode"] = json!(3);
    task
}

/// Two that started side by side, after a pull of five seconds.
fn running() -> Vec<Value> {
    vec![task("a", 0, 5), task("b", 1, 4)]
}

struct Cluster {
    server: Server,
    folder: TempDir,
    tasks: Vec<Value>,
    docker: Option<String>,
}

impl Cluster {
    /// An instance with a service of two tasks. With a `docker`, this machine's is there, and the instance has one, too.
    fn new(tasks: Vec<Value>, docker: Option<String>) -> Self {
        let server = Server::start();
        let resource = |name: &str, value: u32| json!({ "name": name, "type": "INTEGER", "integerValue": value });
        let instance = json!({ "containerInstanceArn": INSTANCE, "status": "ACTIVE", "agentConnected": true,
            "attributes": [{ "name": "ecs.availability-zone", "value": "z" }],
            "versionInfo": { "dockerVersion": docker.as_ref().map(|_| "DockerVersion: 28") },
            "registeredResources": [resource("CPU", 2_048), resource("MEMORY", 4_096)] });
        let running = tasks.iter().filter(|task| task["lastStatus"] == "RUNNING").count();
        let breaker = json!({ "deploymentCircuitBreaker": { "enable": true, "rollback": true } });
        let service = json!({ "serviceName": "web", "status": "ACTIVE", "taskDefinition": DEFINITION, "desiredCount": 2,
            "runningCount": running, "launchType": "EC2", "deploymentConfiguration": breaker });
        for (operation, answer) in [
            ("describe_clusters", json!({ "clusters": [{ "clusterName": "default", "status": "ACTIVE" }] })),
            ("list_container_instances", json!({ "containerInstanceArns": [INSTANCE] })),
            ("describe_container_instances", json!({ "containerInstances": [instance] })),
            ("list_services", json!({ "serviceArns": ["web"] })),
            ("describe_services", json!({ "services": [service] })),
            ("describe_task_definition", json!({ "taskDefinition": definition("1") })),
            ("register_task_definition", json!({ "taskDefinition": definition("2") })),
            ("update_service", json!({ "service": service })),
            ("list_tasks", json!({ "taskArns": ["a"] })),
            ("describe_tasks", json!({ "tasks": tasks })),
            ("status", json!({ "appliedIndex": 99 })),
        ] {
            server.fake.ok(operation, answer);
        }
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("new.json"), definition("2").to_string()).unwrap();
        Self { server, folder, tasks, docker }
    }

    /// Each task that is HEALTHY has had two events that say the same, twenty seconds apart and a little:
    /// its last try has passed, late as checks are.
    fn run(&self, line: &str) -> Ran {
        use drydock_proto::control::watch_events_response::Item;
        use drydock_proto::control::{Event, TaskStateChange, WatchEventsResponse, event::Detail};
        let mut items = Vec::new();
        for task in self.tasks.iter().filter(|task| task["healthStatus"] == "HEALTHY") {
            for later in [at(0), at(20).replace('Z', ".300Z")] {
                let seen = json!({ "taskArn": task["taskArn"], "lastStatus": "RUNNING", "desiredStatus": "RUNNING",
                    "startedAt": at(0), "updatedAt": later });
                let seen: TaskStateChange = serde_json::from_value(seen).unwrap();
                items.push(Item::Event(Event { detail: Some(Detail::Task(seen)), ..Default::default() }));
            }
        }
        let items = items.into_iter().chain([Item::ProgressIndex(99)]).zip(1..);
        let items = items.map(|(item, index)| WatchEventsResponse { item: Some(item), index, ordinal: 0 });
        self.server.fake.0.lock().unwrap().events = [items.collect()].into();
        let mut command = self.server.command(&line.split(' ').collect::<Vec<_>>());
        command.current_dir(self.folder.path()).envs(self.docker.iter().map(|host| ("DOCKER_HOST", host)));
        Ran::of(command.output().unwrap())
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }
}

/// A Docker that knows the cluster's containers or not, has every image or none, and whose registry answers so.
fn docker(runs_tasks: bool, has_image: bool, registry: (u16, &'static str)) -> Option<String> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let host = format!("tcp://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head: Vec<String> =
                BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            let asks = |part: &str| head.first().is_some_and(|line| line.contains(part));
            let (status, message) = match () {
                () if asks("/distribution/") => registry,
                () if asks("/containers/") && !runs_tasks || asks("/images/") && !has_image => (404, "no such thing"),
                () => (200, ""),
            };
            let body =
                json!({ "message": message, "ApiVersion": "1.41", "Descriptor": {}, "Platforms": [] }).to_string();
            let _ = write!(
                stream,
                "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
        }
    });
    Some(host)
}

fn has(ran: &Ran, code: i32, parts: &[&str]) {
    assert_eq!(ran.code, code, "{}{}", ran.out, ran.err);
    for part in parts {
        assert!(ran.out.contains(part) || ran.err.contains(part), "{part}:\n{}{}", ran.out, ran.err);
    }
}

#[test]
fn a_new_tag_takes_the_times_of_the_old_one() {
    let mut tasks = running();
    let without_stop = Cluster::new(tasks.clone(), None).run("simulate --deploy web=new.json");
    has(&without_stop, 0, &["unknown for r.example/web:1 in web: stop time (assuming its stopTimeout, 30 s)"]);
    tasks.push(ended(task("c", 60, 0), "ServiceSchedulerInitiated", 200));
    let told = [
        // The two beside each other took twice as long as each would have alone.
        "r.example/web:1 in web is pulled in 5 s, starts in 2 to 4 s, is healthy after 20 s, stops in 7 s (3 tasks)",
        "r.example/web:2 in web uses the timings of r.example/web:1",
        "r.example/web:2 is assumed to be available: the cluster's containers are simulated",
        "passed  expect[0]: the newest deployment of web is COMPLETED",
    ];
    has(&Cluster::new(tasks, None).run("simulate --deploy web=new.json"), 0, &told);
    // One pull of 5 s, two starts of 2 s that share a core, and 20 s to be healthy.
    has(&without_stop, 0, &["web: steady after 29 s; 2 to 4 running, 2 to "]);
    has(
        &Cluster::new(Vec::new(), None).run("simulate --scale web=3"),
        0,
        &["no measurements for r.example/web:1 in web"],
    );
}

#[test]
fn what_has_always_failed_fails_again_but_no_other_revision() {
    let tasks = ["a", "b"].map(|id| ended(task(id, 0, 1), "EssentialContainerExited", 8)).to_vec();
    let cluster = Cluster::new(tasks, None);
    has(
        &cluster.run("simulate --deploy web --until 1m"),
        4,
        &["has exited by itself after 3 s (2 tasks)", "(exit code 3)"],
    );
    has(&cluster.run("simulate --deploy web=new.json"), 0, &["passed  expect[0]"]);
}

#[test]
fn whether_an_image_is_there_is_asked_of_who_can_know() {
    let (yes, no, denied) = ((200, ""), (404, "manifest unknown"), (401, "denied"));
    for (runs_tasks, has_image, registry, code, told) in [
        (
            true,
            true,
            no,
            0,
            "r.example/web:2 is available: this machine's Docker, which runs the cluster's tasks, has it",
        ),
        (true, false, denied, 4, "doesn't have it and can't pull it (denied)"),
        (false, true, no, 4, "r.example/web:2 isn't available: its registry doesn't have it"),
        (false, false, yes, 0, "its registry has it; the instances' pull permissions weren't checked"),
        (false, true, denied, 0, "r.example/web:2 is assumed to be available"),
    ] {
        let ran =
            Cluster::new(running(), docker(runs_tasks, has_image, registry)).run("simulate --deploy web=new.json");
        has(&ran, code, &[told]);
        assert_eq!(ran.out.contains("the circuit breaker trips after 0."), code == 4, "{}", ran.out);
    }
}

#[test]
fn what_is_written_plays_the_same_without_a_cluster() {
    let cluster = Cluster::new(running(), None);
    for name in ["next.yaml", "next.json"] {
        let live = cluster.run(&format!("simulate --deploy web=new.json --scale web=3 --seed 5 --write {name}"));
        has(&live, 0, &["web is scaled to 3"]);
        let again = Ran::of(command(&["simulate", cluster.file(name).to_str().unwrap()]).output().unwrap());
        let played =
            |ran: &Ran| ran.out.lines().filter(|line| !line.contains("  note  ")).collect::<Vec<_>>().join("\n");
        assert_eq!(played(&again), played(&live), "{}", again.err);
    }
    has(&cluster.run("simulate next.yaml --write next.yaml"), 2, &["would replace next.yaml"]);
}

#[test]
fn the_command_line_names_instances_and_is_told_what_is_wrong() {
    let cluster = Cluster::new(running(), None);
    for (line, code, told) in [
        ("--drain ab --until 1m", 4, "instance z-1 is drained"),
        ("--lose z --agent-only --until 1m", 0, "web: steady throughout; 2 running"),
        ("--lose z-1 --until 1m", 4, "web: not steady at the end; 0 to 2 running"),
        ("--drain y", 2, "--drain y: no zone or ACTIVE instance with an agent has this name; the zones are z"),
        ("--scale wep=3", 2, "--scale wep=3: there is no service wep"),
        ("--scale web=5001", 2, "--scale web=5001: 5000 tasks at most"),
        ("--scale web", 2, "such as web=12"),
        ("--deploy web=none.json", 2, "can't read none.json"),
        ("--scale web=3 --seeds 0", 2, "--seeds"),
        ("--scale web=3 --write none/next.yaml", 2, "the scenario can't be written"),
    ] {
        has(&cluster.run(&format!("simulate {line}")), code, &[told]);
    }
}

#[test]
fn a_script_deploys_only_what_holds_in_the_rehearsal() {
    for (registry, rehearse, code, told) in [
        ((200, ""), "--rehearse", 0, "web: steady after 29 s (10 of 10)"),
        ((404, "manifest unknown"), "--rehearse", 4, " met in the rehearsal: nothing is deployed"),
        (
            (404, "manifest unknown"),
            "--rehearse",
            4,
            "(10 of 10: the circuit breaker trips, deployment 2 is ROLLBACK_SUCCESSFUL)",
        ),
        (
            (200, ""),
            "--rehearse=quick.yaml",
            4,
            "FAILED  expect[0]: web isn't out of steady state for longer than 20 s",
        ),
    ] {
        let cluster = Cluster::new(running(), docker(false, false, registry));
        std::fs::write(
            cluster.file("quick.yaml"),
            "until: 1m\nexpect: [unsteady_at_most: { service: web, time: 20s }]",
        )
        .unwrap();
        has(&cluster.run(&format!("service deploy web -f new.json {rehearse}")), code, &[told]);
        let asked = cluster.server.fake.take_asked();
        let writes = asked.iter().filter(|call| call.starts_with("register_") || call.starts_with("update_"));
        assert_eq!(writes.count(), if code == 0 { 2 } else { 0 }, "{asked:?}");
    }
}

/// A scenario without a cluster: a service of so many tasks in three zones, and the `rest`.
fn rehearse(tasks: u32, rest: &str, flags: &[&str]) -> Ran {
    let folder = tempfile::tempdir().unwrap();
    for tag in ["1", "2"] {
        std::fs::write(folder.path().join(format!("{tag}.json")), definition(tag).to_string()).unwrap();
    }
    let instances = ["a", "b", "c"].map(|zone| format!("{{ zone: {zone}, type: m5.large }}")).join(", ");
    let request = "{ deploymentConfiguration: { minimumHealthyPercent: 50, maximumPercent: 150 } }";
    let service = format!("{{ name: web, task_definition: 1.json, desired_count: {tasks}, request: {request} }}");
    std::fs::write(
        folder.path().join("s.yaml"),
        format!("until: 1m\ninstances: [{instances}]\nservices: [{service}]\n{rest}"),
    )
    .unwrap();
    Ran::of(command(&["simulate", "s.yaml"]).args(flags).current_dir(folder.path()).output().unwrap())
}

#[test]
fn stages_take_as_long_as_on_a_machine() {
    for (does, flags, told) in [
        // Its instances have the image.
        ("pull: 20s", ["--scale", "web=6"], "steady after 10 s"),
        // Three on each core.
        ("start: 2s", ["--scale", "web=12"], "steady after 16 s"),
        ("healthy_after: 15s", ["--scale", "web=6"], "images[0].healthy_after is between two health checks"),
        ("ready_after: 15s", ["--scale", "web=6"], "steady after 20 s"),
    ] {
        // A scale-out is no loss of healthy tasks, which these flags expect.
        let ran = rehearse(3, &format!("images: [{{ image: \"*\", {does} }}]"), &flags);
        has(&ran, 0, &[told, "never has fewer healthy tasks than minimumHealthyPercent"]);
    }
}

#[test]
fn an_agent_that_is_away_is_missed_only_when_its_tasks_are_given_up() {
    let away = "events: [{ at: 10s, lose: { zone: a, agent_only: true } }";
    let back = format!("{away}, {{ at: 2m, restore: {{ zone: a }} }}]");
    has(
        &rehearse(3, &back, &["--until", "5m"]),
        0,
        &["instance a-1 starts again", "web: steady throughout; 3 running"],
    );
    has(&rehearse(3, &format!("{away}]"), &["--until", "5m"]), 0, &["web: steady after 2 min ", "2 to 3 running"]);
    has(
        &rehearse(3, &format!("{}]", away.replace("lose", "drain")), &[]),
        2,
        &["events[0].drain.agent_only: this field is valid only for lose"],
    );
}

#[test]
fn many_seeds_tell_their_futures_and_how_often_an_expectation_holds() {
    // The new task is ready before its first check, or before its second.
    let rest = "images: [{ image: \"*\", ready_after: 5s-15s }]\n\
                expect: [unsteady_at_most: { service: web, time: 15s }, steady: { service: web }]";
    let flags = ["--scale", "web=4", "--seeds", "8"];
    let told: Value = serde_json::from_str(&rehearse(3, rest, &[&flags[..], &["-o", "json"]].concat()).out).unwrap();
    let futures = told["futures"]["services"][0]["futures"].as_array().unwrap();
    let slow = futures.iter().find(|future| future["steadyAfter"][0].as_u64() > Some(15_000)).unwrap();
    assert_eq!((futures.len(), &slow["seeds"]), (2, &told["futures"]["verdicts"][0]["brokenBy"]), "{futures:?}");
    let (count, seed) = (slow["seeds"].as_array().unwrap().len(), slow["seeds"][0].to_string());
    let (future, odds) = (format!(" 20 s ({count}"), format!("(passed in {} of 8; with --seed {seed}, ", 8 - count));
    has(&rehearse(3, rest, &flags), 4, &[&future, &odds, "at the end (in all 8)"]);
    has(&rehearse(3, rest, &["--scale", "web=4", "--seed", &seed]), 4, &["web: steady after 20 s"]);
}

/// Rehearses a second task of a service behind a load balancer, and returns the seconds until the service is steady. The first task
/// took 1 s to get its network and 4 s to start, and its health changed so many seconds after that.
fn seconds_behind_a_load_balancer(has_own_check: bool, target_group: &Value, changes: &[u32]) -> u64 {
    let mut definition = definition("1");
    definition["networkMode"] = json!("awsvpc");
    definition["containerDefinitions"][0]["portMappings"] = json!([{ "containerPort": 80 }]);
    if !has_own_check {
        definition["containerDefinitions"][0]["healthCheck"] = Value::Null;
    }
    let mut task = task("a", 1, 0);
    task["connectivityAt"] = json!(at(0));
    let mut memory = Memory::default();
    memory.tasks.push(from_value(task).unwrap());
    memory.definitions.insert(DEFINITION.to_owned(), from_value(definition.clone()).unwrap());
    for second in [0].iter().chain(changes) {
        let event = json!({ "taskArn": "a", "lastStatus": "RUNNING", "desiredStatus": "RUNNING", "startedAt": at(0),
            "updatedAt": at(*second).replace('Z', ".040Z") });
        memory.hear(from_value(event).unwrap());
    }
    let request = json!({ "loadBalancers": [{ "targetGroupArn": "group", "containerName": "web", "containerPort": 80 }],
        "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1"] } }, "healthCheckGracePeriodSeconds": 300 });
    let scenario = json!({ "until": "5m", "target_groups": { "group": target_group },
        "instances": [{ "zone": "a", "type": "m5.large" }, { "zone": "b", "type": "m5.large" }],
        "services": [{ "name": "web", "task_definition": DEFINITION, "desired_count": 1, "request": request }],
        "events": [{ "at": "0s", "scale": { "service": "web", "desired_count": 2 } }] });
    let mut scenario: Scenario = from_value(scenario).unwrap();
    let mut materials = Materials { definitions: memory.definitions.clone(), ..Materials::default() };
    learn(&memory, &mut scenario, &mut materials);
    let record = rehearsal::rehearse(&scenario, &materials, 1, &mut |_| {}).unwrap();
    record.unsteady[0].until.unwrap().0 / 1_000
}

/// A new target is checked every second, whatever its group's interval: when it passed is when the application was ready.
#[test]
fn a_rehearsal_includes_the_start_of_an_application_behind_a_load_balancer() {
    let quick = json!({ "interval_seconds": 10, "healthy_threshold": 3, "unhealthy_threshold": 2 });
    for (has_own_check, target_group, changes) in [
        (false, &json!({}), &[6][..]),
        (false, &json!({}), &[0]),
        // Unhealthy after 10 s, first answer at 30 s, and the third at 50 s.
        (false, &quick, &[10, 50]),
        // The target passes first, and the container at its first or second check.
        (true, &json!({}), &[3, 10]),
        (true, &json!({}), &[14, 20]),
    ] {
        let healthy = u64::from(*changes.last().unwrap());
        assert_eq!(seconds_behind_a_load_balancer(has_own_check, target_group, changes), 5 + healthy, "{changes:?}");
    }
}
