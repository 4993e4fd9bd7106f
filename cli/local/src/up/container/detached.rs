//! `up --detach` and `down` for a cluster in a container. Like the launcher, they use the `docker` command.

use std::ffi::OsString;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use drydock_client::failure::Failure;
use drydock_client::local_cluster::AWS_PORT_DEFAULT;
use drydock_client::output::reminder::{Reminder, waiting_for};
use drydock_client::programs::{self, Purpose};

use super::front::LABEL_INNER;
use super::launcher::{self, LABEL_IMAGE, LABEL_VOLUME};
use super::logins;
use crate::up::Arguments;
use crate::up::console::Console;
use crate::up::detached::{OTHER_START_MAX, Transcript};

/// The timeout of a `docker` command, except for one that may pull an image.
const COMMAND_MAX: Duration = Duration::from_secs(120);
const HEALTH_POLL: Duration = Duration::from_millis(500);
/// The container isn't removed when it exits, because a failed start would lose its output.
const DETACHED: [&str; 7] =
    ["--detach", "--log-driver", "json-file", "--log-opt", "max-size=16m", "--log-opt", "max-file=2"];

/// Runs `docker`, and returns its output.
async fn docker(words: &[&str]) -> Result<String, Failure> {
    let running =
        programs::async_command("docker", Purpose::Docker).args(words).stdin(Stdio::null()).kill_on_drop(true).output();
    let title = format!("`docker {}`", words.join(" "));
    let finished = tokio::time::timeout(COMMAND_MAX, running).await;
    let finished = finished.map_err(|_| Failure::Wait(format!("{title} timed out")))?;
    let output = finished.map_err(Failure::system(format!("can't run {title}")))?;
    if !output.status.success() {
        return Err(Failure::Other(format!("{title} failed: {}", String::from_utf8_lossy(&output.stderr).trim())));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// The volume that stands for a data folder.
pub(crate) struct Volume {
    name: String,
}

impl Volume {
    pub(crate) fn of(data_dir: Option<&Path>) -> Result<Self, Failure> {
        launcher::volume_name(data_dir).map(|name| Self { name })
    }

    pub(super) const fn named(name: String) -> Self {
        Self { name }
    }

    /// The ids of the containers that `up` started for this volume. `options` are those of `docker ps`.
    pub(in crate::up) async fn containers(&self, options: &[&str]) -> Result<Vec<String>, Failure> {
        let label = format!("label={LABEL_VOLUME}={}", self.name);
        let ids = docker(&[&["ps", "--quiet", "--filter", &label], options].concat()).await?;
        Ok(ids.lines().map(str::to_owned).collect())
    }

    /// The address of the cluster's one port, if its container runs.
    pub(crate) async fn published_address(&self) -> Result<Option<String>, Failure> {
        let Some(id) = self.containers(&[]).await?.pop() else { return Ok(None) };
        let addresses = docker(&["port", &id, &AWS_PORT_DEFAULT.to_string()]).await?;
        Ok(addresses.lines().next().map(|address| address.replace("0.0.0.0:", "127.0.0.1:")))
    }

    pub(crate) async fn exists(&self) -> Result<bool, Failure> {
        Ok(docker(&["volume", "ls", "--quiet"]).await?.lines().any(|name| name == self.name))
    }

    /// The image with which `up` created the volume. `None` if the volume is missing, or if somebody else created it.
    pub(in crate::up) async fn image(&self) -> Result<Option<String>, Failure> {
        if !self.exists().await? {
            return Ok(None);
        }
        let labels = docker(&["volume", "inspect", "--format", "{{json .Labels}}", &self.name]).await?;
        let labels: serde_json::Value = serde_json::from_str(&labels).map_err(|error| {
            Failure::Other(format!("the labels of the volume {} are malformed: {error}", self.name))
        })?;
        Ok(labels[LABEL_IMAGE].as_str().map(str::to_owned))
    }

    async fn remove_stopped_containers(&self) -> Result<(), Failure> {
        for id in self.containers(&["--all", "--filter", "status=exited", "--filter", "status=created"]).await? {
            // Docker refuses if it is already removing the container. One that stays makes the volume's removal fail.
            drop(docker(&["rm", &id]).await);
        }
        Ok(())
    }

    /// `drydock down`.
    pub(in crate::up) async fn down(&self, removes_data: bool, console: &Console) -> Result<(), Failure> {
        let _reminder = Reminder::start("the cluster's containers to stop");
        let name = &self.name;
        for id in self.containers(&[]).await? {
            console.line("stopping the cluster's container and its tasks");
            docker(&["stop", &id]).await?;
        }
        self.remove_stopped_containers().await?;
        if !self.exists().await? {
            console.line(&format!("there is no cluster in the volume {name}"));
            return Ok(());
        }
        let Some(image) = self.image().await? else {
            let text = format!("the volume {name} is kept, because it lacks the label of `drydock up --image`");
            if removes_data {
                return Err(Failure::Other(format!("{text}; `docker volume rm {name}` removes it")));
            }
            console.line(&format!("stopped; data is kept in the volume {name}"));
            return Ok(());
        };
        // The inner container of a killed front is still stopping its tasks.
        let filters = [format!("--filter=volume={name}"), format!("--filter=label={LABEL_INNER}")];
        for id in docker(&["ps", "--quiet", &filters[0], &filters[1]]).await?.lines() {
            // This fails if the container has just gone.
            drop(docker(&["wait", id]).await);
        }
        let mounts = launcher::mounts(name).await;
        let mut words = vec!["run", "--rm", "--pull=never"];
        words.extend(mounts.iter().map(String::as_str).chain(["--", &image, "down"]));
        words.extend(removes_data.then_some("--volumes"));
        if let Err(failure) = docker(&words).await {
            console.line(&format!("note: containers of a killed run may be left: {failure}"));
        }
        if removes_data {
            docker(&["volume", "rm", name]).await?;
            console.line(&format!("stopped; removed the volume {name}"));
        } else {
            console.line(&format!("stopped; data is kept in the volume {name}"));
        }
        Ok(())
    }
}

/// `drydock up --detach --image`.
pub(in crate::up) async fn start(
    image: &str,
    arguments: &Arguments,
    words: &[OsString],
    mut transcript: Transcript,
) -> Result<(), Failure> {
    let volume = Volume::of(arguments.data_dir.as_deref())?;
    if let Some(id) = volume.containers(&[]).await?.first() {
        waiting_for("the cluster's container to be healthy", await_health(id)).await?;
        // The earlier supplier may have ended with the user's session. If it hasn't, this one ends at once.
        logins::start_supplier(&volume.name)?;
        transcript.already_running(arguments);
        return Ok(());
    }
    volume.remove_stopped_containers().await?;
    let mut command = launcher::command(image, arguments, words, &DETACHED).await?;
    let output = command.stderr(Stdio::inherit()).output().map_err(Failure::system("can't run `docker run`"))?;
    if !output.status.success() {
        volume.remove_stopped_containers().await?;
        return Err(Failure::Other("Docker couldn't start the cluster's container".to_owned()));
    }
    logins::start_supplier(&volume.name)?;
    let id = format!("{:.12}", String::from_utf8_lossy(&output.stdout));
    transcript.print(&format!("starting the cluster in the background; `docker logs {id}` shows its log"));
    let (_follower, mut lines) = follow_log(&id).map_err(Failure::system("can't run `docker logs`"))?;
    while let Some(line) = lines.recv().await {
        if transcript.take(&line, arguments) {
            return Ok(());
        }
    }
    let exit_code = docker(&["wait", &id]).await?;
    volume.remove_stopped_containers().await?;
    Err(transcript.failure(exit_code.parse().ok()))
}

/// The lines of both of a container's streams, until the container exits or the returned process is dropped.
fn follow_log(id: &str) -> std::io::Result<(tokio::process::Child, tokio::sync::mpsc::Receiver<Vec<u8>>)> {
    let (reader, writer) = std::io::pipe()?;
    let mut command = programs::async_command("docker", Purpose::Docker);
    command.args(["logs", "--follow", id]).stdout(writer.try_clone()?).stderr(writer).kill_on_drop(true);
    let (sender, lines) = tokio::sync::mpsc::channel(1);
    std::thread::spawn(move || {
        BufReader::new(reader).split(b'\n').map_while(Result::ok).try_for_each(|line| sender.blocking_send(line))
    });
    Ok((command.spawn()?, lines))
}

async fn await_health(id: &str) -> Result<(), Failure> {
    let deadline = Instant::now() + OTHER_START_MAX;
    loop {
        match &*docker(&["inspect", "--format", "{{with .State.Health}}{{.Status}}{{end}}", id]).await? {
            "healthy" | "" => return Ok(()),
            "starting" if Instant::now() < deadline => tokio::time::sleep(HEALTH_POLL).await,
            status => {
                return Err(Failure::Wait(format!("the cluster's container is {status}: see `docker logs {id}`")));
            }
        }
    }
}
