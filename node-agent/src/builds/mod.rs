//! The first process of a build's task: gets the source, runs the buildspec's phases and uploads the artifacts. Its output is the build's
//! log, and its exit code names the phases that have failed.

mod artifacts;
mod aws;
mod buildspec;
mod log;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use artifacts::Selection;
use aws::Cloud;
use buildspec::{Artifacts, Buildspec};
use drydock_model::builds::{EXPORTS_FILE, ORDER, Order, PHASES, Report};
use drydock_model::{text_file, zip};
use log::Log;
use tokio::process::Command;

/// The variable in which the agent passes a warning for the build's log.
pub(crate) const WARNING: &str = "DRYDOCK_BUILD_WARNING";
/// The script by which CodeBuild's images start their Docker daemon, before it runs its arguments.
const DAEMON_STARTER: &str = "/usr/local/bin/dockerd-entrypoint.sh";
/// As on AWS, each command has its own shell, which takes over the variables and the folder of the previous command. `exit` therefore ends
/// only its own command. The arguments are the folder for that state, the command, and whether the build is succeeding.
const WRAPPER: &str = r#"drydock_state=$1 drydock_command=$2
drydock_end() { drydock_code=$?; set +x; export PWD; export -p >"$drydock_state/variables"; exit $drydock_code; }
if [ -e "$drydock_state/variables" ]; then . "$drydock_state/variables"; cd "$PWD"; else cd "$CODEBUILD_SRC_DIR"; fi
export CODEBUILD_BUILD_SUCCEEDING=$3
set --
trap '{ drydock_end; } 2>/dev/null' EXIT
set -a
eval "$drydock_command"
{ drydock_end; } 2>/dev/null"#;

/// The shell and the variables of a build's first command.
struct Shell {
    program: String,
    variables: BTreeMap<String, String>,
}

struct Build<'a, C> {
    order: &'a Order,
    cloud: &'a C,
    /// It holds the source, and the shells' state.
    folder: PathBuf,
    log: &'a Log,
    failed: Vec<&'static str>,
}

/// Runs the build that the agent has ordered, and returns the exit code.
///
/// # Errors
/// The process wasn't started by an agent.
pub async fn run() -> io::Result<u8> {
    let order =
        serde_json::from_str(&std::env::var(ORDER).map_err(|_| io::Error::other("only an agent can start a build"))?)?;
    let log = Log::open(io::stdout())?;
    if let Ok(warning) = std::env::var(WARNING) {
        log.say(&format!("Warning: {warning}"));
    }
    let build = Build {
        order: &order,
        cloud: &aws::Endpoint,
        folder: "/codebuild/output".into(),
        log: &log,
        failed: Vec::new(),
    };
    let report = build.run().await;
    log.close();
    Ok(report.exit_code())
}

impl<C: Cloud> Build<'_, C> {
    async fn run(mut self) -> Report {
        let is_cut_short = self.phases().await.is_none();
        Report { failed: self.failed, is_cut_short }
    }

    /// `None` if a failure has ended the build.
    async fn phases(&mut self) -> Option<()> {
        let [download, phases @ .., upload] = PHASES;
        let prepared = self.prepare().await;
        let (spec, shell) = self.end(download, prepared)?;
        for name in phases {
            let Some(Some(phase)) = spec.phases.get(&name.to_lowercase()) else { continue };
            self.log.say(&format!("Entering phase {name}"));
            let result = self.commands(&shell, &phase.commands, self.failed.is_empty()).await;
            let finally = self.commands(&shell, &phase.finally, self.failed.is_empty() && result.is_ok()).await;
            let goes_on = match phase.on_failure.as_deref() {
                Some("ABORT") => false,
                Some("CONTINUE") => true,
                _ => matches!(name, "BUILD" | "POST_BUILD"),
            };
            self.end(name, result.and(finally)).or(goes_on.then_some(()))?;
        }
        let result = self.upload_all(&shell, &spec).await;
        self.end(upload, result)
    }

    async fn upload_all(&self, shell: &Shell, spec: &Buildspec) -> Result<(), String> {
        if !self.order.artifacts.is_empty() {
            self.upload(shell, &spec.artifacts, &self.order.artifacts).await?;
        }
        for (name, location) in &self.order.secondary_artifacts {
            let wanted = spec.artifacts.secondary_artifacts.get(name);
            let wanted = wanted.ok_or_else(|| format!("The buildspec has no secondary artifact named {name}."))?;
            self.upload(shell, wanted, location).await?;
        }
        let names = &spec.env.exported_variables;
        let Some(location) = self.order.exports.as_ref().filter(|_| !names.is_empty()) else { return Ok(()) };
        let references: Vec<String> = names.iter().map(|name| format!("${{{name}}}")).collect();
        let variables: serde_json::Value =
            names.iter().cloned().zip(self.expanded(shell, &references).await?).collect();
        let archive = zip::write(&[(EXPORTS_FILE, 0o100_644, variables.to_string().as_bytes())]);
        self.cloud.put_object(location, archive.map_err(|error| error.to_string())?).await
    }

    async fn upload(&self, shell: &Shell, wanted: &Artifacts, location: &str) -> Result<(), String> {
        if wanted.files.all().is_empty() {
            self.log.say("Warning: nothing is uploaded, because the buildspec names no files as artifacts.");
            return Ok(());
        }
        let selection = Selection {
            base: self
                .source()
                .join(self.expanded(shell, std::slice::from_ref(&wanted.base_directory)).await?.concat()),
            files: self.expanded(shell, wanted.files.all()).await?,
            excluded: self.expanded(shell, wanted.exclude_paths.all()).await?,
            is_flat: ["yes", "true"].contains(&&*wanted.discard_paths.to_lowercase()),
        };
        selection.upload(self.cloud, location, self.order.is_zipped, &|line| self.log.say(line)).await
    }

    /// Lets the build's shell replace the variables in these texts.
    async fn expanded(&self, shell: &Shell, texts: &[String]) -> Result<Vec<String>, String> {
        let mut all = texts.to_vec();
        for text in all.iter_mut().filter(|text| text.contains('$')) {
            let output = self.process(shell, &format!("printf %s \"{text}\""), self.failed.is_empty()).output().await;
            let output = output
                .ok()
                .filter(|output| output.status.success())
                .ok_or(format!("The shell can't expand {text}."))?;
            *text = String::from_utf8_lossy(&output.stdout).into_owned();
        }
        Ok(all)
    }

    fn source(&self) -> PathBuf {
        self.folder.join("src")
    }

    fn end<T>(&mut self, phase: &'static str, result: Result<T, String>) -> Option<T> {
        if let Err(why) = &result {
            self.log.say(why);
            self.failed.push(phase);
        }
        self.log
            .say(&format!("Phase complete: {phase} State: {}", if result.is_ok() { "SUCCEEDED" } else { "FAILED" }));
        result.ok()
    }

    /// Unpacks a zip into a new folder. Without a location, the folder stays empty.
    async fn download(&self, location: &str, version: Option<&str>, folder: &Path) -> Result<(), String> {
        std::fs::create_dir_all(folder).map_err(|error| format!("{} can't be created: {error}", folder.display()))?;
        if !location.is_empty() {
            let zip = self.cloud.get_object(location, version).await?;
            crate::functions::unpack(&zip, folder).map_err(|error| format!("The source can't be unpacked: {error}"))?;
        }
        Ok(())
    }

    /// Gets the sources, the buildspec and the variables.
    async fn prepare(&self) -> Result<(Buildspec, Shell), String> {
        let source = self.source();
        self.download(&self.order.source, self.order.source_version.as_deref(), &source).await?;
        let mut variables = BTreeMap::from([("CODEBUILD_SRC_DIR".to_owned(), source.display().to_string())]);
        for (number, (name, location)) in self.order.secondary_sources.iter().enumerate() {
            let folder = self.folder.join(format!("src{number}"));
            self.download(location, None, &folder).await?;
            variables.insert(format!("CODEBUILD_SRC_DIR_{name}"), folder.display().to_string());
        }
        let bytes = match &*self.order.buildspec {
            text if text.contains('\n') || text.starts_with('{') => text.as_bytes().to_vec(),
            arn if arn.starts_with("arn:") => {
                self.cloud.get_object(arn.rsplit(":::").next().unwrap_or(arn), None).await?
            }
            path => {
                let path = if path.is_empty() { "buildspec.yml" } else { path };
                std::fs::read(source.join(path))
                    .map_err(|error| format!("The buildspec {path} can't be read: {error}"))?
            }
        };
        let spec = Buildspec::parse(
            &text_file::decode(&bytes).map_err(|error| format!("The buildspec is not a text file: {error}"))?,
        )?;
        if !spec.ignored(self.order).is_empty() {
            self.log.say(&format!(
                "Warning: Drydock ignores these settings of the buildspec: {}.",
                spec.ignored(self.order).join(", ")
            ));
        }
        let env = &spec.env;
        let own = [
            ("PLAINTEXT", &env.variables),
            ("PARAMETER_STORE", &env.parameter_store),
            ("SECRETS_MANAGER", &env.secrets_manager),
        ];
        let own = own.into_iter().flat_map(|(kind, all)| all.iter().map(move |(name, value)| (name, (kind, value))));
        let given = self.order.variables.iter().map(|(name, (kind, value))| (name, (kind.as_str(), value)));
        for (name, (kind, value)) in own.chain(given).collect::<BTreeMap<_, _>>() {
            let value = self.cloud.resolve(kind, value).await;
            let value = value.map_err(|why| format!("The variable {name} can't be read: {why}"))?;
            if matches!(kind, "PARAMETER_STORE" | "SECRETS_MANAGER") {
                self.log.hide(&value);
            }
            variables.insert(name.clone(), value);
        }
        if self.order.is_privileged && Path::new(DAEMON_STARTER).exists() {
            let status = Command::new(DAEMON_STARTER).arg("true").stdin(Stdio::null()).status().await;
            status.ok().filter(|status| status.success()).ok_or("The image's Docker daemon didn't start.")?;
        }
        let program = env.shell.clone().unwrap_or_else(|| "/bin/sh".to_owned());
        Ok((spec, Shell { program, variables }))
    }

    fn process(&self, shell: &Shell, command: &str, is_succeeding: bool) -> Command {
        let mut process = Command::new(&shell.program);
        process
            .args(["-c", WRAPPER, &shell.program])
            .arg(&self.folder)
            .args([command, if is_succeeding { "1" } else { "0" }]);
        if self.folder.join("variables").exists() {
            // A variable that an earlier command has unset must stay unset.
            process.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        } else {
            process.env_remove(ORDER).envs(&shell.variables);
        }
        process.current_dir(&self.folder).stdin(Stdio::null());
        process
    }

    /// Runs commands until one fails.
    async fn commands(&self, shell: &Shell, commands: &[String], is_succeeding: bool) -> Result<(), String> {
        for command in commands {
            self.log.say(&format!("Running command {command}"));
            let status = self.log.run(&mut self.process(shell, command, is_succeeding)).await;
            let status = status.map_err(|error| format!("The shell {} can't be started: {error}", shell.program))?;
            if !status.success() {
                return Err(format!("Command did not exit successfully: {status}"));
            }
        }
        Ok(())
    }
}
