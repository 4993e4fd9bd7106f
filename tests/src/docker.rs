//! The Docker engine as the suites see it: whether one is reachable, an image made without a registry, and what runs.
//! Speaks HTTP over the engine's socket itself, so that the tests don't see through the library that they test.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use rustix::process::Pid;
use serde_json::Value;
use tempfile::TempDir;

use crate::process::Process;
use crate::{stage, wait};

/// The image that the suites run: nothing but a static busybox.
pub const IMAGE: &str = "drydock-test/busybox:1";
/// The image that agents make for tasks with a network of their own.
pub const PAUSE: &str = "drydock/pause:1";
/// Wait for one answer.
const ANSWER_MAX: Duration = Duration::from_secs(60);
/// Where the engine listens unless `DOCKER_HOST` says otherwise.
const SOCKET: &str = "/var/run/docker.sock";
/// Where a static busybox may be (Debian: busybox-static).
const BUSYBOX: [&str; 2] = ["/bin/busybox", "/usr/bin/busybox"];

/// Whether an agent started from here may enter containers' networks: whether this process has CAP_NET_ADMIN and
/// CAP_SYS_ADMIN.
///
/// # Errors
/// `/proc` can't be read.
pub fn may_enter_networks() -> Result<bool> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let capabilities = status.lines().find_map(|line| line.strip_prefix("CapEff:")).context("CapEff")?;
    let capabilities = u64::from_str_radix(capabilities.trim(), 16)?;
    Ok([12, 21].iter().all(|bit| capabilities & (1 << bit) != 0))
}

fn static_busybox() -> Result<&'static str> {
    let there = BUSYBOX.into_iter().find(|path| std::fs::metadata(path).is_ok());
    there.context("no busybox to make an image of (Debian: apt-get install busybox-static)")
}

/// A tarball of a root folder with a static busybox and a shell that is it.
///
/// # Errors
/// There is none on this machine.
pub fn busybox() -> Result<Vec<u8>> {
    let folder = TempDir::new_in(stage::scratch())?;
    let bin = folder.path().join("bin");
    std::fs::create_dir(&bin)?;
    std::fs::copy(static_busybox()?, bin.join("busybox"))?;
    for name in ["sh", "sleep", "echo", "cat", "true", "false"] {
        std::os::unix::fs::symlink("busybox", bin.join(name))?;
    }
    let tar = Command::new("tar").arg("-C").arg(folder.path()).args(["-cf", "-", "bin"]).output()?;
    ensure!(tar.status.success(), "tar: {}", String::from_utf8_lossy(&tar.stderr));
    Ok(tar.stdout)
}

/// An engine that answered.
#[derive(Debug, Clone)]
pub struct Engine {
    socket: String,
    /// `None` for a test's own engine, whose images go with it.
    images: Option<Arc<Images>>,
}

/// The images of those who use the machine's engine. Whoever is the last to let go of them removes them.
#[derive(Debug)]
struct Images {
    socket: String,
    /// A shared lock of busybox, which all have who make an image of it; unset: nothing was made.
    used: OnceLock<File>,
}

impl Images {
    fn remove(&self) -> Result<()> {
        let engine = Engine::at(&self.socket);
        let get = |path: &str| -> Result<Value> { Ok(serde_json::from_slice(&engine.call("GET", path, &[])?)?) };
        let layers = |image: &str| Some(get(&format!("/images/{image}/json")).ok()?["RootFS"]["Layers"].clone());
        let ours: Vec<Value> = [IMAGE, PAUSE].into_iter().filter_map(layers).collect();
        // Where two made an image at once, the first has lost its name.
        let nameless = get("/images/json?filters=%7B%22dangling%22%3A%5B%22true%22%5D%7D")?;
        let nameless = nameless.as_array().into_iter().flatten().filter_map(|image| image["Id"].as_str());
        let doubled = nameless.filter(|id| layers(id).is_some_and(|layers| ours.contains(&layers)));
        for image in doubled.chain([IMAGE, PAUSE]) {
            // One that a container has stays, and goes with the next test.
            let _ = engine.call("DELETE", &format!("/images/{image}"), &[]);
        }
        Ok(())
    }
}

impl Drop for Images {
    fn drop(&mut self) {
        if self.used.get().is_some_and(|used| used.try_lock().is_ok()) {
            // A test has its verdict without that.
            let _ = self.remove();
        }
    }
}

impl Engine {
    /// The engine of this machine.
    ///
    /// # Errors
    /// None is reachable: why.
    pub fn reach() -> Result<Self> {
        let host = std::env::var("DOCKER_HOST").unwrap_or_else(|_| format!("unix://{SOCKET}"));
        let socket = host.strip_prefix("unix://").with_context(|| format!("DOCKER_HOST is {host}, not a socket"))?;
        let images = Images { socket: socket.to_owned(), used: OnceLock::new() };
        let engine = Self { images: Some(Arc::new(images)), ..Self::at(socket) };
        engine.call("GET", "/_ping", &[])?;
        Ok(engine)
    }

    fn at(socket: &str) -> Self {
        Self { socket: socket.to_owned(), images: None }
    }

    /// Where it listens, as `DOCKER_HOST` has it.
    #[must_use]
    pub fn host(&self) -> String {
        format!("unix://{}", self.socket)
    }

    /// Makes [`IMAGE`] unless it is there. It stays as long as this engine's value, or a neighbour's, is held.
    ///
    /// # Errors
    /// No busybox on this machine, or the engine refuses.
    pub fn need_image(&self) -> Result<()> {
        if let Some(images) = self.images.as_ref().filter(|images| images.used.get().is_none()) {
            let used = File::open(static_busybox()?)?;
            used.lock_shared()?;
            // Another thread that has one just now holds as much.
            let _ = images.used.set(used);
        }
        if self.call("GET", &format!("/images/{IMAGE}/json"), &[]).is_ok() {
            return Ok(());
        }
        let (name, tag) = IMAGE.split_once(':').context("a tag")?;
        self.call("POST", &format!("/images/create?fromSrc=-&repo={name}&tag={tag}"), &busybox()?)?;
        Ok(())
    }

    /// Removes the images whose names begin so, whatever else they are called; gives their names.
    ///
    /// # Errors
    /// The engine refuses.
    pub fn remove_images(&self, begin: &str) -> Result<Vec<String>> {
        // With containerd's store, the list fails if another test removes an image while the engine walks it.
        const RETRIES_MAX: usize = 10;
        let list = || self.call("GET", "/images/json?all=1", &[]);
        let listed = (0..RETRIES_MAX).fold(list(), |result, _| result.or_else(|_| list()))?;
        let images: Vec<Value> = serde_json::from_slice(&listed)?;
        let mut removed = Vec::new();
        for image in images {
            let names = ["RepoTags", "RepoDigests"].into_iter().filter_map(|key| image[key].as_array()).flatten();
            let names: Vec<&str> = names.filter_map(Value::as_str).filter(|name| name.starts_with(begin)).collect();
            if let (Some(_), Some(id)) = (names.first(), image["Id"].as_str()) {
                self.call("DELETE", &format!("/images/{id}?force=1"), &[])?;
                removed.extend(names.into_iter().map(str::to_owned));
            }
        }
        Ok(removed)
    }

    /// Containers, running or not, that have all of `labels` (`key=value`), as the engine lists them.
    ///
    /// # Errors
    /// The engine refuses.
    pub fn containers(&self, labels: &[String]) -> Result<Vec<Value>> {
        let filters = serde_json::json!({ "label": labels }).to_string();
        let answer = self.call("GET", &format!("/containers/json?all=1&filters={}", percent(&filters)), &[])?;
        Ok(serde_json::from_slice(&answer)?)
    }

    /// What the engine says of a container.
    ///
    /// # Errors
    /// The engine refuses.
    pub fn inspect(&self, id: &str) -> Result<Value> {
        Ok(serde_json::from_slice(&self.call("GET", &format!("/containers/{id}/json"), &[])?)?)
    }

    /// Creates a container from the body of Docker's own request; gives its id.
    ///
    /// # Errors
    /// The engine refuses.
    pub fn create(&self, body: &Value) -> Result<String> {
        let answer: Value = serde_json::from_slice(&self.exchange(
            "POST",
            "/containers/create",
            "application/json",
            &serde_json::to_vec(body)?,
        )?)?;
        answer["Id"].as_str().map(str::to_owned).context("an id")
    }

    /// Starts a container.
    ///
    /// # Errors
    /// The engine refuses.
    pub fn start(&self, id: &str) -> Result<()> {
        self.call("POST", &format!("/containers/{id}/start"), &[]).map(|_| ())
    }

    /// What is there of a task engine's making: containers, running or not, volumes and networks, by name.
    ///
    /// # Errors
    /// The engine refuses.
    pub fn remains(&self) -> Result<Vec<String>> {
        let get = |path: &str| -> Result<Value> { Ok(serde_json::from_slice(&self.call("GET", path, &[])?)?) };
        let (containers, volumes, networks) = (get("/containers/json?all=1")?, get("/volumes")?, get("/networks")?);
        let containers = containers.as_array().into_iter().flatten().map(|one| (&one["Names"][0], &one["State"]));
        let volumes = volumes["Volumes"].as_array().into_iter().flatten().map(|one| (&one["Name"], &one["Driver"]));
        let networks = networks.as_array().into_iter().flatten().map(|one| (&one["Name"], &one["Driver"]));
        let own = networks.filter(|(name, _)| !["bridge", "host", "none"].map(Value::from).contains(name));
        Ok(containers.chain(volumes).chain(own).map(|(name, more)| format!("{name} {more}")).collect())
    }

    /// kill -9 of a container, behind everybody's back.
    ///
    /// # Errors
    /// The engine refuses.
    pub fn kill(&self, id: &str) -> Result<()> {
        self.call("POST", &format!("/containers/{id}/kill"), &[]).map(|_| ())
    }

    /// Removes a container, running or not, and with the last of a task the task's cgroup: its agent may have ended.
    ///
    /// # Errors
    /// The engine refuses.
    pub fn remove(&self, id: &str) -> Result<()> {
        let seen: Value = serde_json::from_slice(&self.call("GET", &format!("/containers/{id}/json"), &[])?)?;
        self.call("DELETE", &format!("/containers/{id}?force=1&v=1"), &[])?;
        let parent = seen["HostConfig"]["CgroupParent"].as_str().and_then(|parent| parent.strip_prefix('/'));
        if let Some(parent) = parent.filter(|parent| parent.starts_with("drydock/")) {
            let root = Path::new("/sys/fs/cgroup");
            let trees = std::fs::read_dir(root)?.flatten().map(|tree| tree.path());
            for tree in trees.chain([root.to_owned()]) {
                // Most trees have none; and it stays while another container is in it.
                let _ = std::fs::remove_dir(tree.join(parent));
            }
        }
        Ok(())
    }

    /// Removes a volume that no container has any more.
    ///
    /// # Errors
    /// The engine refuses.
    pub fn remove_volume(&self, name: &str) -> Result<()> {
        self.call("DELETE", &format!("/volumes/{name}"), &[]).map(|_| ())
    }

    fn call(&self, method: &str, path: &str, body: &[u8]) -> Result<Vec<u8>> {
        self.exchange(method, path, "application/octet-stream", body)
    }

    fn exchange(&self, method: &str, path: &str, content_type: &str, body: &[u8]) -> Result<Vec<u8>> {
        let mut stream = UnixStream::connect(&self.socket).with_context(|| self.socket.clone())?;
        stream.set_read_timeout(Some(ANSWER_MAX))?;
        stream.set_write_timeout(Some(ANSWER_MAX))?;
        // HTTP/1.0: the answer ends with the connection, and never comes in chunks.
        let head = format!(
            "{method} {path} HTTP/1.0\r\nHost: docker\r\nContent-Type: {content_type}\r\nContent-Length: {}\r\n\r\n",
            body.len()
        );
        stream.write_all(head.as_bytes())?;
        stream.write_all(body)?;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer)?;
        let end = answer.windows(4).position(|four| four == b"\r\n\r\n").context("an answer without a head")?;
        let head = String::from_utf8_lossy(&answer[..end]).into_owned();
        let status: u16 = head.split_whitespace().nth(1).context("a status")?.parse()?;
        let body = answer.split_off(end + 4);
        if !(200..300).contains(&status) {
            bail!("{method} {path}: {status} {}", String::from_utf8_lossy(&body));
        }
        Ok(body)
    }
}

/// An engine of the test's own, with its own data and socket, that may be killed and started again: nobody else uses it. It has
/// no networks but those that are made in it and those that containers share with the machine.
#[derive(Debug)]
pub struct Own {
    folder: TempDir,
    live_restore: bool,
    process: Option<Process>,
}

impl Own {
    /// Lays its folder; starts nothing. It needs root. With `live_restore` containers run
    /// on while it is away.
    ///
    /// # Errors
    /// The folder can't be made.
    pub fn lay(live_restore: bool) -> Result<Self> {
        ensure!(may_enter_networks()?, "an engine of the test's own needs root");
        // Of sockets' paths only 108 bytes count.
        Ok(Self { folder: TempDir::with_prefix("dd-")?, live_restore, process: None })
    }

    /// Starts it and waits until it answers.
    ///
    /// # Errors
    /// It doesn't within a minute.
    pub async fn start(&mut self) -> Result<Engine> {
        let at = |name: &str| self.folder.path().join(name);
        let socket = at("s").display().to_string();
        // What an earlier one left would keep it from starting.
        for pid in ["pid", "run/containerd/containerd.pid"] {
            let _ = std::fs::remove_file(at(pid));
        }
        let mut command = Command::new("dockerd");
        command
            .arg("--config-file")
            .arg(at("none.json"))
            .arg("--data-root")
            .arg(at("data"))
            .arg("--exec-root")
            .arg(at("run"));
        command.arg("--pidfile").arg(at("pid")).arg("--host").arg(format!("unix://{socket}"));
        // The machine's own bridge, left as it is: told `none`, it would remove that, and with it everybody's bridge mode.
        command.args(["--bridge=docker0", "--iptables=false", "--ip-forward=false", "--storage-driver=vfs"]);
        command.arg(format!("--live-restore={}", self.live_restore));
        std::fs::write(at("none.json"), "{}")?;
        self.process = Some(Process::start("dockerd", command, &at("log"))?);
        let engine = Engine::at(&socket);
        let up = wait::holds("dockerd answers", ANSWER_MAX, async || engine.call("GET", "/_ping", &[]).map(drop));
        up.await.with_context(|| std::fs::read_to_string(at("log")).unwrap_or_default())?;
        Ok(engine)
    }

    /// kill -9.
    ///
    /// # Errors
    /// It doesn't run.
    pub fn kill(&mut self) -> Result<()> {
        self.process.take().context("it doesn't run")?.kill()
    }

    /// The machine loses its power: the engine and all its containers end at once, and what is kept in memory is gone.
    ///
    /// # Errors
    /// A process can't be killed, or the memory not cleared.
    pub fn cut_power(&mut self) -> Result<()> {
        let bridges = self.bridges().unwrap_or_default();
        let mut ending = self.processes()?;
        if let Some(process) = self.process.take() {
            process.kill()?;
        }
        // A container's first process is its shim's child: it is found before that is gone.
        while !ending.is_empty() {
            for pid in &ending {
                // It may have ended meanwhile.
                let _ = rustix::process::kill_process(*pid, rustix::process::Signal::KILL);
            }
            ending = self.processes()?;
        }
        let folder = self.folder.path().display().to_string();
        let mounts = std::fs::read_to_string("/proc/self/mounts")?;
        for mount in mounts.lines().filter_map(|line| line.split(' ').nth(1)).filter(|at| at.starts_with(&folder)) {
            Command::new("umount").args(["--lazy", mount]).output()?;
        }
        for bridge in bridges {
            Command::new("ip").args(["link", "delete", &bridge]).output()?;
        }
        match std::fs::remove_dir_all(self.folder.path().join("run")) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// The engine's helpers, which name its folder, and the first processes of its containers.
    fn processes(&self) -> Result<Vec<Pid>> {
        let folder = self.folder.path().display().to_string();
        let (mut ours, mut parents) = (BTreeSet::new(), Vec::new());
        for pid in std::fs::read_dir("/proc")?.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()) {
            // Gone already: neither.
            let line = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
            let mut after_name = stat.rsplit(") ").next().unwrap_or_default().split(' ');
            let (state, parent) = (after_name.next(), after_name.next().and_then(|parent| parent.parse::<i32>().ok()));
            if String::from_utf8_lossy(&line).contains(&folder) {
                ours.insert(pid);
            } else if state != Some("Z") {
                parents.extend(parent.map(|parent| (pid, parent)));
            }
        }
        let children = parents.iter().filter(|(_, parent)| ours.contains(parent)).map(|(pid, _)| *pid);
        let all: BTreeSet<i32> = children.chain(ours.iter().copied()).collect();
        Ok(all.into_iter().filter_map(Pid::from_raw).collect())
    }

    /// Network namespaces that it holds for containers. The machine's own, `default`, stays after the first container that shared it.
    ///
    /// # Errors
    /// The mounts can't be read.
    pub fn namespaces(&self) -> Result<usize> {
        let folder = self.folder.path().join("run/netns").display().to_string();
        let is_held = |line: &&str| line.contains(&folder) && !line.contains("/netns/default ");
        Ok(std::fs::read_to_string("/proc/self/mounts")?.lines().filter(is_held).count())
    }

    /// The devices of its networks.
    fn bridges(&self) -> Result<Vec<String>> {
        let engine = Engine::at(&self.folder.path().join("s").display().to_string());
        let networks: Vec<Value> = serde_json::from_slice(&engine.call("GET", "/networks", &[])?)?;
        let bridges = networks.iter().filter(|network| network["Driver"] == "bridge");
        Ok(bridges.filter_map(|network| Some(format!("br-{}", network["Id"].as_str()?.get(..12)?))).collect())
    }

    /// Stops it, with all its containers.
    ///
    /// # Errors
    /// It doesn't end.
    pub async fn finish(mut self, engine: &Engine) -> Result<()> {
        for container in engine.containers(&[])? {
            engine.remove(container["Id"].as_str().unwrap_or_default())?;
        }
        self.process.take().context("it doesn't run")?.terminate(ANSWER_MAX).await.map(drop)
    }
}

impl Drop for Own {
    fn drop(&mut self) {
        // Where a test failed half-way its containers would run on; and an engine that was killed leaves mounts.
        let _ = self.cut_power();
    }
}

/// Percent-encodes what isn't a letter or a digit.
fn percent(text: &str) -> String {
    let encode = |byte: u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' => char::from(byte).to_string(),
        other => format!("%{other:02X}"),
    };
    text.bytes().map(encode).collect()
}
