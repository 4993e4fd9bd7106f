//! `drydock up --init`: applies each template and script of a folder once.
//!
//! A parameter in the cluster records each success. Unlike a file, that record is reset, backed up and restored together with the
//! resources that it stands for.

mod folder;

use std::ffi::OsString;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_client::output::reminder::Reminder;
use drydock_client::programs::{self, Purpose};
use drydock_proto::ssm::{GetParameterRequest, ParameterType, PutParameterRequest};
pub(crate) use folder::Folder;
use folder::{Action, Step};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::{Child, Command};

use super::console::Console;
use super::layout::Layout;
use super::supervise::own_executable;

/// A file that takes longer is stopped, and `up` fails.
const STEP_MINUTES_MAX: u64 = 30;
/// These would make `drydock` address something other than this cluster's defaults.
const CLIENT_VARIABLES: [&str; 3] = ["DRYDOCK_CLUSTER", "DRYDOCK_CREDENTIALS", "DRYDOCK_REGION"];

/// The cluster that a folder is applied to.
pub(super) struct Target<'a> {
    pub(super) client: &'a Client,
    pub(super) layout: &'a Layout,
    /// The keys that clients must sign with, if the AWS port requires signatures.
    pub(super) keys_file: Option<&'a Path>,
}

/// Ends a script's own children too, if `up` stops while the script runs.
struct ProcessGroup(Child);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // A child that has been waited for has no id.
        let leader = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        if let Some(leader) = leader {
            // The only possible error is that the group has just ended.
            let _ = kill_process_group(leader, Signal::KILL);
        }
    }
}

impl Target<'_> {
    /// Applies the files that haven't succeeded yet, and stops at the first failure.
    pub(super) async fn apply(&self, folder: &Folder, console: &Console) -> Result<(), Failure> {
        if !folder.other_files.is_empty() {
            console.line(&format!("init: neither a template nor a script: {}", folder.other_files.join(", ")));
        }
        for step in &folder.steps {
            if self.has_applied(step).await? {
                console.line(&format!("init: {} was applied earlier", step.file_name));
                continue;
            }
            console.line(&format!("init: applying {}", step.file_name));
            let command = self.command(folder, step)?;
            let _reminder = Reminder::start(format!("{} to finish", step.file_name));
            if let Err(problem) = run(command).await {
                let advice = "The next `drydock up --init` continues with this file";
                return Err(Failure::Wait(format!("{} {problem}. {advice}", step.file_name)));
            }
            self.record(step).await?;
        }
        Ok(())
    }

    async fn has_applied(&self, step: &Step) -> Result<bool, Failure> {
        let request = GetParameterRequest { name: Some(step.marker()), with_decryption: None };
        match self.client.ask(Kind::Read, request).await {
            Ok(_) => Ok(true),
            Err(Failure::Ecs { exception, .. }) if exception == "ParameterNotFound" => Ok(false),
            Err(failure) => Err(failure),
        }
    }

    async fn record(&self, step: &Step) -> Result<(), Failure> {
        let request = PutParameterRequest {
            name: Some(step.marker()),
            value: Some("applied".to_owned()),
            description: Some("Delete this parameter to let `drydock up --init` apply the file again.".to_owned()),
            r#type: Some(ParameterType::String.into()),
            overwrite: Some(true),
            ..PutParameterRequest::default()
        };
        self.client.ask(Kind::Idempotent, request).await.map(drop)
    }

    fn command(&self, folder: &Folder, step: &Step) -> Result<Command, Failure> {
        let mut words: Vec<OsString> = match &step.action {
            Action::Deploy { stack } => {
                vec![own_executable()?.into(), "stack".into(), "deploy".into(), stack.into(), "--file".into()]
            }
            Action::Run { interpreter } => interpreter.iter().map(OsString::from).collect(),
        };
        let file = folder.path.join(&step.file_name);
        words.push(file.clone().into());
        let mut command = programs::async_command(&words[0], Purpose::Script);
        if matches!(step.action, Action::Run { .. }) {
            let script = std::fs::read(&file).map_err(Failure::system(format!("can't read {}", file.display())))?;
            command.envs(programs::named_in(&String::from_utf8_lossy(&script)));
        }
        command.args(&words[1..]).current_dir(&folder.path).stdin(Stdio::null()).process_group(0);
        command.env("PATH", search_path()?);
        self.set_client_variables(&mut command)?;
        Ok(command)
    }

    /// Scripts are often written for a real account, so none of the user's own profiles, keys or endpoints may reach them.
    fn set_client_variables(&self, command: &mut Command) -> Result<(), Failure> {
        for (name, _) in std::env::vars_os() {
            if name.as_encoded_bytes().starts_with(b"AWS_") || CLIENT_VARIABLES.iter().any(|variable| name == *variable)
            {
                command.env_remove(name);
            }
        }
        let layout = self.layout;
        let controller =
            layout.controllers.first().ok_or_else(|| Failure::Other("there is no controller".to_owned()))?;
        command.env("DRYDOCK_ENDPOINT", layout.api_addresses().join(","));
        command.env("AWS_ENDPOINT_URL", controller.aws_url(layout.listen));
        command.env("AWS_REGION", &layout.region).env("AWS_DEFAULT_REGION", &layout.region);
        command.env("AWS_CONFIG_FILE", "/dev/null").env("AWS_EC2_METADATA_DISABLED", "true").env("AWS_PAGER", "");
        if let Some(keys_file) = self.keys_file {
            let absolute_path =
                std::path::absolute(keys_file).map_err(Failure::system("can't find the file of keys"))?;
            command.env("AWS_SHARED_CREDENTIALS_FILE", absolute_path);
        } else {
            command.env("AWS_SHARED_CREDENTIALS_FILE", "/dev/null");
            command.env("AWS_ACCESS_KEY_ID", "any").env("AWS_SECRET_ACCESS_KEY", "any");
        }
        Ok(())
    }
}

/// Lets scripts call `drydock` even if it isn't installed. Its folder comes last, so that it hides no other program.
fn search_path() -> Result<OsString, Failure> {
    let program = std::env::current_exe().map_err(Failure::system("can't find this program's own file"))?;
    let mut path = std::env::var_os("PATH").unwrap_or_else(|| "/usr/bin:/bin".into());
    path.push(":");
    path.push(program.with_file_name(""));
    Ok(path)
}

/// The error completes a sentence whose subject is the file.
async fn run(mut command: Command) -> Result<(), String> {
    let program = command.as_std().get_program().display().to_string();
    let child = command.spawn().map_err(|error| format!("needs {program}, which can't be started: {error}"))?;
    let mut group = ProcessGroup(child);
    match tokio::time::timeout(Duration::from_secs(60 * STEP_MINUTES_MAX), group.0.wait()).await {
        Ok(Ok(status)) if status.success() => Ok(()),
        Ok(Ok(status)) => Err(format!("failed ({status})")),
        Ok(Err(error)) => Err(format!("can't be waited for: {error}")),
        Err(_) => Err(format!("didn't finish within {STEP_MINUTES_MAX} minutes")),
    }
}
