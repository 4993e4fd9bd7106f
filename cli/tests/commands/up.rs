//! `drydock up` as a real supervisor over real processes, with the simulated runtime (and Docker, where there is one).

mod init;
mod managed;

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::fake::{Ran, command};

/// Time for anything to happen. Far more than it takes: other tests run beside these.
const PATIENCE: Duration = Duration::from_secs(90);

/// One `drydock up`.
struct Up {
    child: Child,
    lines: Receiver<String>,
    said: Vec<String>,
}

impl Up {
    fn start(folder: &Path, arguments: &[&str]) -> Self {
        Self::start_with("simulated", folder, arguments)
    }

    fn start_with(runtime: &str, folder: &Path, arguments: &[&str]) -> Self {
        let data = folder.to_str().unwrap();
        let mut all = vec!["up", "--runtime", runtime, "--data-dir", data];
        all.extend(arguments);
        let mut child = command(&all).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let out = BufReader::new(child.stdout.take().unwrap());
        let (sender, lines) = channel();
        std::thread::spawn(move || out.lines().map_while(Result::ok).all(|line| sender.send(line).is_ok()));
        Self { child, lines, said: Vec::new() }
    }

    /// Waits for a line with `part`.
    fn says(&mut self, part: &str) -> String {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let line = self.lines.recv_timeout(left);
            let line = line.unwrap_or_else(|_| panic!("never said {part:?}:\n{}", self.said.join("\n")));
            self.said.push(line.clone());
            if line.contains(part) {
                return line;
            }
        }
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Waits for its end; gives the exit code.
    fn ended(&mut self) -> Option<i32> {
        let ended = holds(|| self.child.try_wait().unwrap());
        while let Ok(line) = self.lines.recv() {
            self.said.push(line);
        }
        ended.code()
    }

    /// Ctrl-C; it must end well.
    fn stop(mut self) {
        self.signal(Signal::INT);
        assert_eq!(self.ended(), Some(0), "{}", self.said.join("\n"));
    }
}

/// A test that fails leaves nothing running: the children go with the supervisor.
impl Drop for Up {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Waits until there is something.
fn holds<T>(mut look: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let begun = Instant::now();
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < deadline, "not within {PATIENCE:?}");
        // Many checks start the program, so the pause grows with their cost.
        std::thread::sleep((begun.elapsed() * 20).clamp(Duration::from_millis(20), Duration::from_millis(500)));
    }
}

/// Processes of the command that name the folder: id and command line.
fn processes(folder: &Path) -> Vec<(i32, String)> {
    let entries = std::fs::read_dir("/proc").unwrap().flatten();
    let process = |id: i32| {
        let line = std::fs::read(format!("/proc/{id}/cmdline")).ok()?;
        let line = String::from_utf8_lossy(&line).replace('\0', " ");
        line.contains(folder.to_str()?).then_some((id, line))
    };
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).filter_map(process).collect()
}

fn kill_child(folder: &Path, name: &str) {
    signal_child(folder, name, Signal::KILL);
}

fn signal_child(folder: &Path, name: &str, signal: Signal) {
    let config = format!("{name}.json");
    let (id, _) = processes(folder).into_iter().find(|(_, line)| line.contains(&config)).expect(name);
    kill_process(Pid::from_raw(id).unwrap(), signal).unwrap();
}

fn layout(folder: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(folder.join("up.json")).unwrap()).unwrap()
}

fn endpoint(folder: &Path) -> String {
    let layout = layout(folder);
    let ports = layout["controllers"].as_array().unwrap().iter().map(|place| place["api_port"].clone());
    ports.map(|port| format!("127.0.0.1:{port}")).collect::<Vec<_>>().join(",")
}

fn drydock(folder: &Path, arguments: &[&str]) -> Ran {
    Ran::of(command(arguments).env("DRYDOCK_ENDPOINT", endpoint(folder)).output().unwrap())
}

fn running(folder: &Path) -> usize {
    let ran = drydock(folder, &["task", "list"]);
    ran.out.lines().filter(|line| line.contains("RUNNING  RUNNING")).count()
}

/// The ids of the tasks that are wanted.
fn tasks(folder: &Path) -> Vec<String> {
    let list = drydock(folder, &["task", "list"]).out;
    list.lines().skip(1).filter_map(|line| Some(line.split_once(' ')?.0.to_owned())).collect()
}

fn folder() -> (tempfile::TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().canonicalize().unwrap();
    (folder, path)
}

#[test]
fn the_first_command_brings_up_everything_and_once_takes_it_down() {
    let (_keep, folder) = folder();
    let mut up = Up::start(&folder, &["--api-port", "0", "--example", "web", "--once"]);
    let ready = up.says("ready after");
    up.says("3 of 3 tasks RUNNING");
    assert_eq!(up.ended(), Some(0), "{}", up.said.join("\n"));
    assert_eq!(processes(&folder), []);
    // The benchmark `idle` measures the start on a quiet machine. Here the machine may be busy.
    let seconds: f64 = ready.split(' ').find_map(|word| word.parse().ok()).unwrap();
    assert!(seconds < 30.0, "{ready}");
}

#[test]
fn data_is_kept_between_runs() {
    let (_keep, folder) = folder();
    let mut up = Up::start(&folder, &["--api-port", "0", "--instances", "2", "--example", "web"]);
    let answers = up.says("web answers at http://");
    let address = answers.split([' ', ',']).find(|word| word.starts_with("http://")).unwrap();
    up.says(&format!("  curl {address}"));
    up.says("Ctrl-C stops everything");
    let (before, tasks) = (layout(&folder), drydock(&folder, &["td", "list"]).out);
    assert!(tasks.contains("web"), "{tasks}");
    up.stop();
    assert_eq!(processes(&folder), []);

    let mut up = Up::start(&folder, &["--example", "web"]);
    up.says("from an earlier run");
    up.says("3 of 3 tasks RUNNING");
    up.says("Ctrl-C stops everything");
    assert_eq!(layout(&folder), before);
    assert_eq!(drydock(&folder, &["td", "list"]).out, tasks);
    let instances = drydock(&folder, &["container-instance", "list"]).out;
    assert_eq!(instances.lines().filter(|line| line.contains("ACTIVE")).count(), 2, "{instances}");
    up.stop();

    let mut up = Up::start(&folder, &[]);
    up.says("Ctrl-C stops everything");
    let said = up.said.join("\n");
    assert!(said.contains("drydock service deploy web"), "{said}");
    assert!(!said.contains("service create"), "that would fail: there is one\n{said}");
    up.stop();
}

#[test]
fn a_restart_suggests_the_service_of_another_region_and_cluster() {
    let (keep, folder) = folder();
    let mut up = Up::start(&folder, &["--api-port", "0", "--controllers", "1", "--instances", "1"]);
    up.says("Ctrl-C stops everything");
    let file = keep.path().join("api.json");
    let definition = r#"{"family": "api", "containerDefinitions": [{"name": "api", "image": "api", "memory": 8}]}"#;
    std::fs::write(&file, definition).unwrap();
    for words in [
        &["cluster", "create", "shop"][..],
        &["task-definition", "register", "-f", file.to_str().unwrap()],
        &["service", "create", "api", "-t", "api", "--desired-count", "0", "--cluster", "shop"],
    ] {
        let ran = drydock(&folder, &[words, &["--region", "eu-west-1"]].concat());
        assert_eq!(ran.code, 0, "{ran:?}");
    }
    up.stop();

    let mut up = Up::start(&folder, &[]);
    up.says("drydock service describe api --cluster shop --region eu-west-1");
    up.says("Ctrl-C stops everything");
    up.stop();
}

#[test]
fn a_killed_child_is_started_again() {
    let (_keep, folder) = folder();
    let mut up = Up::start(&folder, &["--api-port", "0", "--instances", "2", "--example", "web"]);
    up.says("Ctrl-C stops everything");
    let before = tasks(&folder);
    for name in ["controller-1", "controller-2", "controller-3", "agent-1", "edge"] {
        kill_child(&folder, name);
        up.says(&format!("{name} died (signal 9)"));
        up.says(&format!("{name} started again"));
        // The command finds a controller that leads, whoever was killed.
        let ran = drydock(&folder, &["cluster", "create", name]);
        assert_eq!(ran.code, 0, "after {name}: {ran:?}");
    }
    holds(|| (running(&folder) == 3).then_some(()));
    assert_eq!(tasks(&folder), before, "tasks were restarted");
    let clusters = drydock(&folder, &["cluster", "list"]).out;
    assert!(clusters.contains("controller-3") && clusters.contains("agent-1"), "{clusters}");
    // A controller hears from the new edge alone.
    holds(|| (drydock(&folder, &["edge", "list", "-o", "json"]).out.matches("\"machine\"").count() == 1).then_some(()));
    up.stop();
    assert_eq!(processes(&folder), []);
}

#[test]
fn children_go_with_a_supervisor_that_is_killed() {
    let (_keep, folder) = folder();
    let mut up = Up::start(&folder, &["--api-port", "0", "--instances", "1"]);
    up.says("Ctrl-C stops everything");
    assert_eq!(processes(&folder).len(), 6);
    up.signal(Signal::KILL);
    assert_eq!(up.ended(), None);
    holds(|| processes(&folder).is_empty().then_some(()));
    // And another run takes over.
    let mut up = Up::start(&folder, &["--once"]);
    up.says("ready after");
    assert_eq!(up.ended(), Some(0), "{}", up.said.join("\n"));
}

/// All its instances are in one process; whoever kills that has killed none of the tasks.
#[test]
fn a_pretended_fleet_joins_and_comes_back() {
    let (_keep, folder) = folder();
    let mut up = Up::start(
        &folder,
        &["--api-port", "0", "--simulated-instances", "30", "--example", "web", "--healthy-after", "1s"],
    );
    up.says("3 of 3 tasks RUNNING");
    up.says("Ctrl-C stops everything");
    let list = drydock(&folder, &["container-instance", "list"]).out;
    let connected = list.lines().filter(|line| line.contains(" ACTIVE  connected ")).count();
    assert_eq!((connected, processes(&folder).len()), (30, 6), "one process for all instances: {list}");
    let before = tasks(&folder);
    assert_eq!(before.len(), 3);
    kill_child(&folder, "fleet");
    up.says("fleet started again");
    let ran = drydock(&folder, &["service", "scale", "web", "5", "--wait", "--timeout", "80s"]);
    assert_eq!((ran.code, running(&folder)), (0, 5), "{ran:?}");
    let now = tasks(&folder);
    assert!(before.iter().all(|task| now.contains(task)), "tasks were restarted: {before:?} {now:?}");
    up.stop();
    assert_eq!(processes(&folder), []);
}

/// The control plane doesn't want it: starting it again and again would change nothing.
#[test]
fn a_deregistered_instance_is_not_started_again() {
    let (_keep, folder) = folder();
    let mut up = Up::start(&folder, &["--api-port", "0", "--controllers", "1", "--instances", "2"]);
    up.says("Ctrl-C stops everything");
    let list = drydock(&folder, &["container-instance", "list", "--output", "json"]).out;
    let status = drydock(&folder, &["status", "--output", "json"]).out;
    assert!(["i-00000000000000001", "i-00000000000000002"].iter().all(|id| status.contains(id)), "{status}");
    let arn = list.lines().find_map(|line| line.split('"').find(|part| part.contains(":container-instance/"))).unwrap();
    let ran = drydock(&folder, &["container-instance", "deregister", arn.rsplit('/').next().unwrap()]);
    assert_eq!(ran.code, 0, "{ran:?}");
    up.says("ended for good");
    assert_eq!(processes(&folder).len(), 4);
    up.stop();
    // The next start wants two again: a new instance, since the old one is gone for good.
    let mut up = Up::start(&folder, &[]);
    let line = up.says("joins as a new container instance");
    let kept = line.split("is kept as ").nth(1).map(Path::new);
    assert!(kept.is_some_and(Path::exists), "{line}");
    up.says("Ctrl-C stops everything");
    let active = drydock(&folder, &["container-instance", "list"]).out;
    assert_eq!(active.lines().filter(|line| line.contains("ACTIVE")).count(), 2, "{active}");
    up.stop();
}

/// The last file of a controller's log.
fn last_log(folder: &Path) -> PathBuf {
    let files = std::fs::read_dir(folder.join("raft-engine")).unwrap().flatten().map(|entry| entry.path());
    files.filter(|path| path.extension().is_some_and(|end| end == "raftlog")).max().unwrap()
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap().flatten() {
        let to = to.join(entry.file_name());
        match entry.file_type().unwrap().is_dir() {
            true => copy(&entry.path(), &to),
            false => drop(std::fs::copy(entry.path(), to).unwrap()),
        }
    }
}

/// Removes the disk of a running controller in one step. Removing it file by file would race with the controller, which creates files.
fn take_away(disk: &Path) {
    let aside = tempfile::tempdir().unwrap();
    std::fs::rename(disk, aside.path().join("lost")).unwrap();
}

/// Puts the disk of another cluster in the place of one, of the same name.
fn another_clusters(disk: &Path) {
    let (_keep, other) = folder();
    let mut up = Up::start(&other, &["--api-port", "0", "--instances", "0", "--once"]);
    assert_eq!(up.ended(), Some(0), "{}", up.said.join("\n"));
    std::fs::remove_dir_all(disk).unwrap();
    copy(&other.join(disk.file_name().unwrap()), disk);
}

/// Puts the disk of its neighbour there.
fn another_controllers(disk: &Path) {
    std::fs::remove_dir_all(disk).unwrap();
    copy(&disk.with_file_name("controller-1"), disk);
}

/// Two of three are enough, and the third is made anew: whoever runs `up` has no other hand to do it with.
#[test]
#[ignore = "full"]
fn a_backup_outlives_its_folder_and_starts_in_a_new_one() {
    let (_keep, folder) = folder();
    let [data, first, backup] = ["", "controller-1", "backup"].map(|name| folder.join(name).display().to_string());
    let run = |words: &[&str]| {
        let ran = drydock(&folder, words);
        assert_eq!(ran.code, 0, "{ran:?}");
        ran.out
    };
    let mut up = Up::start(&folder, &["--api-port", "0", "--instances", "0"]);
    up.says("Ctrl-C stops everything");
    run(&["cluster", "create", "kept"]);
    run(&["controller", "backup", &backup]);
    up.stop();
    for words in
        [&["down", "--volumes", "--data-dir", &data][..], &["controller", "restore", "--data-dir", &first, &backup]]
    {
        assert!(command(words).output().unwrap().status.success(), "{words:?}");
    }
    let mut up = Up::start(&folder, &["--api-port", "0", "--instances", "0"]);
    up.says("Ctrl-C stops everything");
    assert!(run(&["cluster", "list"]).contains("kept"));
    up.stop();
}

#[test]
#[ignore = "full"]
fn a_controller_that_lost_its_disk_is_replaced() {
    let (_keep, folder) = folder();
    let mut up = Up::start(&folder, &["--api-port", "0", "--instances", "0"]);
    up.says("Ctrl-C stops everything");
    let members = |folder: &Path| {
        let list = drydock(folder, &["controller", "list"]).out;
        let votes = |line: &&str| line.contains("LEADER") || line.contains("FOLLOWER");
        list.lines().filter(votes).map(|line| line.split(' ').next().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let all = ["controller-1", "controller-2", "controller-3"];
    holds(|| (members(&folder) == all).then_some(()));
    // One after the other, each as another way to lose a controller; the first of them leads as often as not.
    type Lose = fn(&Path);
    let losses: [(&str, Lose, &str); 6] = [
        ("controller-3", |disk| std::fs::remove_dir_all(disk).unwrap(), "by another disk"),
        ("controller-1", |disk| std::fs::write(last_log(disk), [7; 4_096]).unwrap(), "lost acknowledged writes"),
        ("controller-3", |disk| std::fs::remove_dir_all(disk).unwrap(), "is a member already"),
        ("controller-3", another_clusters, "is encrypted with the key"),
        ("controller-2", another_controllers, "is that of controller \"controller-1\""),
        ("controller-2", |_| {}, "removed"),
    ];
    for (at, (name, lose, why)) in losses.iter().enumerate() {
        let cluster = format!("before-{at}");
        assert_eq!(drydock(&folder, &["cluster", "create", &cluster]).code, 0);
        if *why == "removed" {
            let ran = drydock(&folder, &["controller", "remove", name]);
            assert_eq!(ran.code, 0, "{ran:?}");
            let line = up.says("ended for good");
            assert!(line.contains(name) && line.contains("removed"), "{line}");
        }
        up.stop();
        lose(&folder.join(name));
        up = Up::start(&folder, &[]);
        let line = up.says(&format!("{name} ended for good"));
        assert!(line.contains(why), "{why:?} is not in {line}");
        let line = up.says(&format!("{name} is replaced by a new controller"));
        let kept = line.split("is kept as ").nth(1).map(Path::new);
        assert!(kept.is_some_and(Path::exists), "{line}");
        // Where the others notice late that its disk is another one, all were ready before.
        if !up.said.iter().any(|line| line.contains("Ctrl-C stops everything")) {
            up.says("Ctrl-C stops everything");
        }
        holds(|| (members(&folder) == all).then_some(()));
        let clusters = drydock(&folder, &["cluster", "list"]).out;
        assert!((0..=at).all(|at| clusters.contains(&format!("before-{at}"))), "{clusters}");
    }
    // It does so while it runs, too, and as often as it takes; nobody has to kill what lost its disk.
    for _ in 0..2 {
        take_away(&folder.join("controller-2"));
        let line = up.says("controller-2 ended for good");
        assert!(line.contains("is lost"), "{line}");
        up.says("controller-2 is replaced by a new controller");
        holds(|| (members(&folder) == all).then_some(()));
    }
    // One that somebody removes is meant to be away.
    assert_eq!(drydock(&folder, &["controller", "remove", "controller-3"]).code, 0);
    up.says("controller-3 ended for good");
    take_away(&folder.join("controller-2"));
    let said = up.said.len();
    up.says("of 2 controllers can't come back as they are (controller-2)");
    assert!(!up.said[said..].iter().any(|line| line.contains("controller-3 is replaced")), "{}", up.said.join("\n"));
    // Where nothing can be decided, no answer is a list.
    let ran = drydock(&folder, &["cluster", "list"]);
    assert!(ran.code == 3 && ran.err.contains("no controller leads"), "{ran:?}");
    up.stop();
}

/// Down to one, which decides alone: nothing is lost, and nothing of the kind is said.
#[test]
fn controllers_that_somebody_removes_are_no_lost_majority() {
    let (_keep, folder) = folder();
    let mut up = Up::start(&folder, &["--api-port", "0", "--instances", "0"]);
    up.says("Ctrl-C stops everything");
    for name in ["controller-3", "controller-2"] {
        holds(|| (drydock(&folder, &["controller", "remove", name]).code == 0).then_some(()));
        up.says(&format!("{name} ended for good"));
        // Its end was looked at: the next ones would be told in the same breath.
        holds(|| (drydock(&folder, &["cluster", "create", name]).code == 0).then_some(()));
    }
    take_away(&folder.join("controller-1"));
    let line = up.says("can't come back as they are");
    assert!(line.contains("1 of 1 controllers"), "the removed ones were counted, or told before: {line}");
    up.stop();
}

/// The rest of three can decide nothing; `up` says so instead of waiting.
#[test]
fn a_lost_majority_is_said() {
    let (_keep, folder) = folder();
    let mut up = Up::start(&folder, &["--api-port", "0", "--instances", "0"]);
    up.says("Ctrl-C stops everything");
    up.stop();
    for name in ["controller-1", "controller-2"] {
        std::fs::write(last_log(&folder.join(name)), [7; 4_096]).unwrap();
    }
    let mut up = Up::start(&folder, &[]);
    assert_eq!(up.ended(), Some(1), "{}", up.said.join("\n"));
    let said = up.said.join("\n");
    assert!(said.contains("haven't elected a leader") && said.contains("controller-3: knows no leader"), "{said}");
    for name in ["controller-1", "controller-2"] {
        assert!(said.contains(&format!("{name}: ended, and can't come back as it is")), "{said}");
    }
    assert_eq!(said.matches("Restore it").count(), 4, "each twice, its notice and its log's end:\n{said}");
}

#[test]
fn what_is_in_the_way_is_named() {
    let (_keep, folder) = folder();
    let mut up = Up::start(&folder, &["--api-port", "0", "--controllers", "1", "--instances", "0"]);
    up.says("Ctrl-C stops everything");
    let data = folder.to_str().unwrap();
    let second = |arguments: &[&str]| {
        let mut all = vec!["up", "--runtime", "simulated", "--data-dir"];
        all.extend(arguments);
        Ran::of(command(&all).output().unwrap())
    };
    let ran = second(&[data]);
    let holder = format!("is in use by `drydock up` (process {})", up.child.id());
    assert!(ran.code == 1 && ran.err.contains(&holder), "{ran:?}");

    let port = layout(&folder)["controllers"][0]["api_port"].to_string();
    let (_keep, other) = self::folder();
    let ran = second(&[other.to_str().unwrap(), "--api-port", &port]);
    assert!(ran.code == 1 && ran.err.contains("can't be listened on") && ran.err.contains("--api-port 0"), "{ran:?}");
    up.stop();

    let ran = second(&[data, "--controllers", "3"]);
    assert!(ran.code == 2 && ran.err.contains("was made with --controllers 1"), "{ran:?}");
    let ran = Ran::of(command(&["up", "--runtime", "simulated"]).output().unwrap());
    assert!(ran.code == 2 && ran.err.contains("--data-dir"), "{ran:?}");
}

#[test]
fn a_deployment_survives_the_loss_of_its_leader() {
    let (_keep, folder) = folder();
    let wishes = ["--api-port", "0", "--example", "web", "--healthy-after", "1s"];
    let mut up = Up::start(&folder, &wishes);
    up.says("Ctrl-C stops everything");
    // While the agents are paused, the deployment can't end before the leader is killed.
    let signal_agents = |signal| (1..=3).for_each(|number| signal_child(&folder, &format!("agent-{number}"), signal));
    signal_agents(Signal::STOP);
    let deploy = ["service", "deploy", "web", "--wait", "--timeout", "80s"];
    let mut command = command(&deploy);
    command.env("DRYDOCK_ENDPOINT", endpoint(&folder)).stdout(Stdio::piped()).stderr(Stdio::piped());
    let child = command.spawn().unwrap();
    // In the middle: a new deployment is there.
    let two = || drydock(&folder, &["service", "describe", "web"]).out.contains("IN_PROGRESS").then_some(());
    holds(two);
    let list = drydock(&folder, &["controller", "list"]).out;
    let leader = list.lines().find(|line| line.contains("LEADER")).unwrap().split(' ').next().unwrap().to_owned();
    kill_child(&folder, &leader);
    signal_agents(Signal::CONT);
    let ran = Ran::of(child.wait_with_output().unwrap());
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.out.contains("3 desired, 3 running"), "{ran:?}");
    up.stop();
}

/// Containers of the engine whose name has one of the ids.
fn containers(ids: &[String]) -> Option<Vec<String>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let docker = drydock_node_agent::runtime::docker::user::engine().await.ok()?;
        let options = bollard::query_parameters::ListContainersOptionsBuilder::default().all(true).build();
        let all = docker.list_containers(Some(options)).await.unwrap();
        let names = all.into_iter().flat_map(|container| container.names.unwrap_or_default());
        Some(names.filter(|name| ids.iter().any(|id| name.contains(id.as_str()))).collect())
    })
}

/// What a web server says to a request for its first page.
fn get(address: &str) -> std::io::Result<String> {
    let mut connection = std::net::TcpStream::connect(address)?;
    connection.write_all(b"GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n")?;
    let mut answer = String::new();
    connection.read_to_string(&mut answer)?;
    // The engine's proxy takes connections before the server listens, and then ends them, in good order or not.
    if answer.is_empty() { Err(std::io::ErrorKind::UnexpectedEof.into()) } else { Ok(answer) }
}

/// Whether a registry can be reached or not: three containers answer, and none is left afterwards.
#[test]
#[ignore = "needs docker"]
fn the_example_runs_on_docker_and_leaves_no_container() {
    let (_keep, folder) = folder();
    let mut up = Up::start_with("docker", &folder, &["--api-port", "0", "--example", "web"]);
    up.says("Ctrl-C stops everything");
    let lines: Vec<Vec<String>> = up
        .said
        .iter()
        .filter(|line| line.contains("task ") && line.contains(" at http://"))
        .map(|line| line.split_ascii_whitespace().map(str::to_owned).collect())
        .collect();
    let ids: Vec<String> = lines.iter().map(|words| words[1].clone()).collect();
    assert_eq!(containers(&ids).unwrap().len(), 3, "{}", up.said.join("\n"));
    for words in &lines {
        let address = words[3].strip_prefix("http://").unwrap();
        // RUNNING says that the process was started, not that it listens.
        let answer = holds(|| get(address).ok());
        assert!(answer.starts_with("HTTP/1.1 200 OK"), "{answer}");
    }
    up.stop();
    assert_eq!(containers(&ids).unwrap(), [""; 0]);
}

/// An agent alone goes on without a word only to whoever doesn't look: it says what it waits for.
#[test]
fn an_agent_without_controllers_says_so() {
    let (_keep, folder) = folder();
    let data = folder.join("agent");
    let endpoints = "127.0.0.1:1,127.0.0.1:2";
    let arguments = ["agent", "--data-dir", data.to_str().unwrap(), "--runtime", "simulated", "--endpoint", endpoints];
    let mut child = command(&arguments).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map_while(Result::ok);
    let line = lines.find(|line| line.contains("no controller takes a session"));
    let _ = child.kill();
    let _ = child.wait();
    let line = line.expect("it never said so");
    assert!(line.contains("WARN") && line.contains("last=\"127.0.0.1:"), "{line}");
    assert!(line.contains("Connection refused"), "{line}");
}
