//! Builds a project's images with Docker's own command, which knows BuildKit and the user's logins. Each version is tagged with its id, so
//! an equal result has an equal name and restarts nothing.

use std::collections::VecDeque;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use bollard::Docker;
use bollard::query_parameters::{InspectImageOptions, TagImageOptionsBuilder};
use drydock_client::failure::Failure;
use drydock_client::programs::{self, Purpose};
use drydock_local::projects::built_images::{NAMESPACE, engine_failure};
use drydock_local::up::console::Console;
use drydock_project::build::Secret;
use drydock_project::plan::{Dockerfile, Image};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::net::unix::pipe;
use tokio::process::Command;

use super::changes::Files;
use super::session::Session;
use super::sync;

/// A build that takes longer shows its output. A quicker one shows it only if it fails.
const QUIET_TIME: Duration = Duration::from_secs(3);
/// The same for adding synchronized files, which the running containers already have.
const BACKGROUND_QUIET_TIME: Duration = Duration::from_secs(60);
/// The lines that are held back in that time. Earlier ones are dropped.
const HELD_LINES_MAX: usize = 200;
/// A longer line of output is split.
const LINE_BYTES_MAX: u64 = 16 * 1_024;

/// The versions of one image.
pub(super) struct Repository<'a> {
    docker: &'a Docker,
    /// For Docker's command.
    variables: Vec<(&'static str, OsString)>,
    image: &'a Image,
    name: String,
}

/// Whether `drydock dev` has built the image with this name.
pub(super) fn is_local(name: &str) -> bool {
    name.split('/').next() == Some(NAMESPACE)
}

/// Whether a layer can hold these changes. It can't remove a file.
pub(super) fn can_add(files: &Files) -> bool {
    sync::fits(files) && files.values().all(|source| source.symlink_metadata().is_ok())
}

impl<'a> Repository<'a> {
    pub(super) fn of(
        docker: &'a Docker,
        variables: Vec<(&'static str, OsString)>,
        project: &str,
        image: &'a Image,
    ) -> Self {
        let words: Vec<&str> =
            image.name.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
        let label = if words.is_empty() { "image".to_owned() } else { words.join("-").to_ascii_lowercase() };
        Self { docker, variables, image, name: format!("{NAMESPACE}/{project}/{label}") }
    }

    /// Builds the image from its Dockerfile, and returns the version's name.
    pub(super) async fn build(&self, session: &Session) -> Result<String, Failure> {
        let name = &self.image.name;
        session.say(&format!("building {name}"));
        session.activity.start_build(name);
        let outcome = self.run_dockerfile(session).await;
        session.activity.end_build(name, outcome.is_ok());
        outcome
    }

    async fn run_dockerfile(&self, session: &Session) -> Result<String, Failure> {
        for (id, secret) in &self.image.settings.secrets {
            // Docker would mount an empty file.
            if let Secret::Variable(name) = secret
                && std::env::var_os(name).is_none()
            {
                let image = &self.image.name;
                return Err(Failure::Usage(format!(
                    "the secret {id} of {image} needs the variable {name}, which your shell lacks"
                )));
            }
        }
        let failure = || Failure::system("can't write a temporary Dockerfile");
        let scratch = tempfile::tempdir().map_err(failure())?;
        let mut command = self.command(&self.image.context);
        match &self.image.dockerfile {
            Dockerfile::Usual => {}
            Dockerfile::File(path) => {
                command.arg("--file").arg(path);
            }
            Dockerfile::Inline(text) => {
                let path = scratch.path().join("Dockerfile");
                std::fs::write(&path, text).map_err(failure())?;
                command.arg("--file").arg(path);
            }
        }
        command.args(self.image.settings.options());
        self.finish(command, QUIET_TIME, &session.console, &|line| session.activity.add_line(&self.image.name, line))
            .await
    }

    /// Puts synchronized files on top of a version, so that later tasks have them too. No step of the Dockerfile runs.
    pub(super) async fn add_files(&self, base: &str, files: &Files, console: &Console) -> Result<String, Failure> {
        // If the base was pruned, the builder would look for it in a public registry.
        self.docker.inspect_image(base, None::<InspectImageOptions>).await.map_err(engine_failure)?;
        let failure = || Failure::system("can't collect the changed files");
        let scratch = tempfile::tempdir().map_err(failure())?;
        std::fs::write(scratch.path().join("files.tar"), sync::pack(files)?.archive).map_err(failure())?;
        std::fs::write(scratch.path().join("Dockerfile"), format!("FROM {base}\nADD files.tar /\n"))
            .map_err(failure())?;
        let mut command = self.command(scratch.path());
        command.args(self.image.settings.platform.iter().map(|platform| format!("--platform={platform}")));
        self.finish(command, BACKGROUND_QUIET_TIME, console, &|_| {}).await
    }

    fn command(&self, context: &Path) -> Command {
        let mut command = programs::async_command("docker", Purpose::Docker);
        for secret in self.image.settings.secrets.values() {
            if let Secret::Variable(name) = secret {
                command.envs(std::env::var_os(name).map(|value| (name, value)));
            }
        }
        command.envs(self.variables.iter().cloned());
        command.args(["build", "--force-rm", "--tag", &self.name]).arg(context);
        // Another builder wouldn't leave the image in the engine, and an attestation would give every build a new id.
        command.env_remove("BUILDX_BUILDER").env("BUILDX_NO_DEFAULT_ATTESTATIONS", "1");
        command.env("BUILDKIT_PROGRESS", "plain").stdin(Stdio::null()).kill_on_drop(true);
        command
    }

    /// `record` gets every line of output at once.
    async fn finish(
        &self,
        command: Command,
        quiet_time: Duration,
        console: &Console,
        record: &dyn Fn(&str),
    ) -> Result<String, Failure> {
        let label = &self.image.name;
        let status = run(command, quiet_time, &|line| console.text(&format!("build {label} | {line}\n")), record).await;
        if !status.map_err(Failure::system("can't run the command docker"))?.success() {
            return Err(Failure::Other(format!("the build of {label} has failed")));
        }
        let details =
            self.docker.inspect_image(&self.name, None::<InspectImageOptions>).await.map_err(engine_failure)?;
        let id = details.id.ok_or_else(|| engine_failure("the image has no id"))?;
        let tag = format!("{:.12}", id.trim_start_matches("sha256:"));
        let options = TagImageOptionsBuilder::default().repo(&self.name).tag(&tag).build();
        self.docker.tag_image(&self.name, Some(options)).await.map_err(engine_failure)?;
        Ok(format!("{}:{tag}", self.name))
    }
}

async fn run(
    mut command: Command,
    quiet_time: Duration,
    show: &dyn Fn(&str),
    record: &dyn Fn(&str),
) -> io::Result<ExitStatus> {
    let (reader, writer) = io::pipe()?;
    let mut child = command.stdout(writer.try_clone()?).stderr(writer).spawn()?;
    // The command holds the pipe's other end open.
    drop(command);
    let mut output = BufReader::new(pipe::Receiver::from_owned_fd(reader.into())?);
    let quiet_end = Instant::now() + quiet_time;
    let mut is_quiet = true;
    let mut held_lines = VecDeque::new();
    let mut line = Vec::new();
    loop {
        let mut piece = (&mut output).take(LINE_BYTES_MAX);
        tokio::select! {
            length = piece.read_until(b'\n', &mut line) => {
                if length? == 0 {
                    break;
                }
                let text = String::from_utf8_lossy(&line).trim_end().to_owned();
                record(&text);
                held_lines.push_back(text);
                line.clear();
            }
            () = tokio::time::sleep_until(quiet_end.into()), if is_quiet => is_quiet = false,
        }
        if !is_quiet {
            held_lines.drain(..).for_each(|line| show(&line));
        } else if held_lines.len() > HELD_LINES_MAX {
            held_lines.pop_front();
        }
    }
    let status = child.wait().await?;
    if !status.success() {
        held_lines.iter().for_each(|line| show(line));
    }
    Ok(status)
}
