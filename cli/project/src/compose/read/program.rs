//! Finds and runs Docker Compose. None of these commands contacts an engine.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _, Seek as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use drydock_client::failure::Failure;
use drydock_client::programs::{self, Purpose};
use drydock_client::sandbox::{self, Role, Sandbox};
use serde_json::{Value, json};

use crate::compose::Source;
use crate::compose::units::Text;

/// The commands that are tried, in order.
const PROGRAMS: [(&str, &[&str]); 2] = [("docker", &["compose"]), ("docker-compose", &[])];
/// Compose is killed after this time.
const RUN_TIME_MAX: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Bytes of each of Compose's streams. More output is an error.
const OUTPUT_BYTES_MAX: u64 = 16 << 20;
/// Parts of the warnings that don't apply to a converted project.
const IRRELEVANT_WARNINGS: [&str; 2] = ["is obsolete", "docker stack deploy"];

/// An installed Compose, and the project that it reads.
pub(super) struct Compose<'a> {
    program: &'static str,
    first_arguments: &'static [&'static str],
    source: &'a Source,
    project_folder: &'a Path,
    /// A Compose file can name any file for its variables.
    sandbox: Option<Sandbox>,
    /// Whether it is version 1.
    pub(super) is_legacy: bool,
}

struct Output {
    is_success: bool,
    stdout: String,
    stderr: String,
}

impl<'a> Compose<'a> {
    pub(super) fn find(source: &'a Source, project_folder: &'a Path) -> Result<Self, Failure> {
        let sandbox = sandbox::for_programs()?;
        for (program, first_arguments) in PROGRAMS {
            let mut command = programs::command(program, Purpose::Compose);
            let version =
                run(command.args(first_arguments).args(["version", "--short"]).stdin(Stdio::null()), sandbox.as_ref());
            if let Ok(Output { is_success: true, stdout, .. }) = version {
                return Ok(Self {
                    program,
                    first_arguments,
                    source,
                    project_folder,
                    sandbox,
                    is_legacy: stdout.starts_with("1."),
                });
            }
        }
        Err(Failure::Other(
            "Compose files need Docker Compose, but neither `docker compose` nor `docker-compose` runs here".to_owned(),
        ))
    }

    /// The project as an object, and Compose's warnings.
    pub(super) fn config(&self) -> Result<(Value, Vec<String>), Failure> {
        let mut command = self.command();
        for file in &self.source.files {
            command.arg("--file").arg(file);
        }
        command.args(self.source.profiles.iter().map(|profile| format!("--profile={profile}")));
        command.args(self.source.name.iter().map(|name| format!("--project-name={name}")));
        self.run_config(command)
    }

    /// The variables that are set, in the environment or in the project's `.env`. Compose fills them into a service that asks for them.
    pub(super) fn variables(&self, names: &[&str]) -> Result<BTreeMap<String, String>, Failure> {
        let probe = json!({ "services": { "probe": { "image": "probe", "environment": names } } });
        let file = tempfile::NamedTempFile::new_in(temporary_folder(self.sandbox.as_ref()));
        let file = file.map_err(Failure::system("can't create a temporary file"))?;
        std::fs::write(&file, probe.to_string()).map_err(Failure::system("can't write a temporary file"))?;
        let mut command = self.command();
        command.arg("--file").arg(file.path()).arg("--project-directory").arg(self.project_folder);
        command.arg("--project-name=probe");
        let (document, _) = self.run_config(command)?;
        let document = super::unescape(document);
        let variables = document["services"]["probe"]["environment"].as_object().into_iter().flatten();
        Ok(variables
            .filter(|(_, value)| !value.is_null())
            .map(|(name, value)| (name.clone(), Text::from(value.clone()).0))
            .collect())
    }

    fn command(&self) -> Command {
        let mut command = programs::command(self.program, Purpose::Compose);
        // Compose itself reports a file that is missing.
        let files = super::sources::all(self.source, self.project_folder).into_iter().filter(|file| file.is_file());
        for text in files.filter_map(|file| std::fs::read(file).ok()) {
            command.envs(programs::named_in(&drydock_model::text_file::decode(&text).unwrap_or_default()));
        }
        // Many Compose files mount `${PWD}`.
        command.args(self.first_arguments).current_dir(&self.source.folder).env("PWD", &self.source.folder);
        for file in &self.source.env_files {
            command.arg("--env-file").arg(self.source.folder.join(file));
        }
        command
    }

    fn run_config(&self, mut command: Command) -> Result<(Value, Vec<String>), Failure> {
        // Compose 1 has no JSON, and later versions can't print a build's SSH keys in it.
        command.arg("config");
        let output = run(&mut command, self.sandbox.as_ref()).map_err(Failure::system("can't run Docker Compose"))?;
        let mut messages = messages(&output.stderr);
        if !output.is_success {
            if self.is_legacy {
                messages.push(
                    "This is Compose 1, which doesn't know newer keys such as name, include and develop.".to_owned(),
                );
            }
            return Err(Failure::Usage(format!("Docker Compose can't read the project:\n  {}", messages.join("\n  "))));
        }
        // This reader follows YAML 1.1, as Compose 1 does, so a variable's `089` or `1e3` stays text.
        let unreadable = |cause: String| Failure::Other(format!("can't read the output of Docker Compose: {cause}"));
        let Value::Object(document) = drydock_cloudformation::to_json(&output.stdout).map_err(unreadable)? else {
            return Err(unreadable("it isn't a mapping".to_owned()));
        };
        Ok((Value::Object(document), messages))
    }
}

/// The distinct lines, without their `time=… level=… msg=`.
fn messages(stderr: &str) -> Vec<String> {
    let mut messages = Vec::new();
    for line in stderr.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let logged = line.split_once(" msg=").and_then(|(_, quoted)| serde_json::from_str(quoted).ok());
        let message: String = logged.unwrap_or_else(|| line.to_owned());
        if !messages.contains(&message) && !IRRELEVANT_WARNINGS.iter().any(|part| message.contains(part)) {
            messages.push(message);
        }
    }
    messages
}

fn temporary_folder(sandbox: Option<&Sandbox>) -> PathBuf {
    sandbox.map_or_else(std::env::temp_dir, |sandbox| sandbox.home(Role::Untrusted))
}

fn run(command: &mut Command, sandbox: Option<&Sandbox>) -> io::Result<Output> {
    // Unlike pipes, these unnamed files can't fill up while this thread waits.
    let stdout = tempfile::tempfile_in(temporary_folder(sandbox))?;
    let stderr = tempfile::tempfile_in(temporary_folder(sandbox))?;
    command.stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
    let mut child = match sandbox {
        None => command.spawn()?,
        Some(sandbox) => {
            let access = sandbox.admit(command.stdin(Stdio::null()), Role::Untrusted);
            sandbox.spawn(command, access, |mut command| {
                let child = command.spawn();
                (command, child)
            })?
        }
    };
    let start = Instant::now();
    while start.elapsed() < RUN_TIME_MAX {
        if let Some(status) = child.try_wait()? {
            return Ok(Output { is_success: status.success(), stdout: text_of(stdout)?, stderr: text_of(stderr)? });
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    child.kill()?;
    child.wait()?;
    Err(io::ErrorKind::TimedOut.into())
}

fn text_of(mut file: File) -> io::Result<String> {
    if file.metadata()?.len() > OUTPUT_BYTES_MAX {
        return Err(io::Error::other(format!("its output exceeds {OUTPUT_BYTES_MAX} bytes")));
    }
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
