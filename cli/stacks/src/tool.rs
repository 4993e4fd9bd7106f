//! Runs a tool so that it can outlive this process and save its state.
//!
//! The tool writes to a file, because a broken pipe would kill it. It shares our lock on that file, so the next run waits for it.

use std::collections::VecDeque;
use std::fs::{File, TryLockError};
use std::io::{BufRead as _, BufReader, Read as _};
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use drydock_client::failure::Failure;
use drydock_client::output::Screen;
use drydock_client::programs::{self, Purpose};
use drydock_client::sandbox::{Access, Network, Role, Sandbox};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::process::{Child, Command};

use super::Site;
use super::confinement::{self, Confinement, Relay};
use super::endpoint::Endpoint;
use super::environment;
use super::files::{self, cannot};

const POLL: Duration = Duration::from_millis(100);
/// A tool that runs longer is interrupted, and a longer wait for a lock fails.
const RUN_MAX: Duration = Duration::from_secs(60 * 60);
/// A longer line of output is split.
const LINE_BYTES_MAX: usize = 1 << 20;
/// A failure shows this many of the last lines.
const TAIL_LINES: usize = 40;

/// The exclusive right to run tools in a state folder.
pub(super) struct Runner {
    pub(super) endpoint: Endpoint,
    /// The state folder's path without links, as the tools see it.
    pub(super) folder: PathBuf,
    log: File,
    log_path: PathBuf,
    pub home: PathBuf,
    /// Ends a tool that nobody waits for any more. The state of a check is thrown away, so its tools needn't save it.
    stop: Signal,
    confinement: Option<Confinement>,
}

/// A tool's command, with its rights if it runs in a sandbox.
pub(super) struct Tool {
    command: Command,
    access: Option<Access>,
    _relay: Option<Relay>,
}

impl Deref for Tool {
    type Target = Command;

    fn deref(&self) -> &Command {
        &self.command
    }
}

impl DerefMut for Tool {
    fn deref_mut(&mut self) -> &mut Command {
        &mut self.command
    }
}

impl Tool {
    /// Lets the tool read these files of a project, as far as this thread can.
    pub(super) fn lend(&mut self, files: &[PathBuf]) {
        let Some(access) = &mut self.access else { return };
        let real = files.iter().filter_map(|file| file.canonicalize().ok());
        access.read.extend(real.filter(|file| file.is_file() && File::open(file).is_ok()));
    }
}

/// How a tool has ended.
pub(super) struct Ending {
    pub(super) status: ExitStatus,
    pub(super) last_lines: String,
}

/// Sends the tool a signal when nobody waits for it any more.
struct Running(Child, Signal);

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(id) = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            // A download has no group of its own. If both calls fail, the tool has just ended.
            let _ = kill_process_group(id, self.1).or_else(|_| kill_process(id, self.1));
        }
    }
}

/// Locks a file, and says so if it must wait for the `holder`.
pub(super) async fn lock(path: &Path, holder: &str, screen: &Screen) -> Result<File, Failure> {
    let file = File::options().create(true).append(true).open(path).map_err(cannot("open", path))?;
    let start = Instant::now();
    let mut notice = Some(format!("Waiting for {holder} to end."));
    while start.elapsed() < RUN_MAX {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::Error(error)) => return Err(cannot("lock", path)(error)),
            Err(TryLockError::WouldBlock) => tokio::time::sleep(POLL).await,
        }
        if let Some(notice) = notice.take() {
            screen.note(&notice);
        }
    }
    Err(Failure::Wait(format!("timed out while waiting for {holder}, which has locked {}", path.display())))
}

impl Runner {
    pub(super) async fn open(site: &Site) -> Result<Self, Failure> {
        let endpoint = Endpoint::find(&site.context).await?;
        files::create_folder(&site.state_folder)?;
        let folder = site.state_folder.canonicalize().map_err(cannot("find", &site.state_folder))?;
        let log_path = folder.join("tool.log");
        let log = lock(&log_path, "the previous deployment", &site.context.screen).await?;
        let home = folder.join("home");
        let confinement = Confinement::of(site, &folder, &endpoint.address)?;
        if confinement.is_none() {
            environment::prepare_home(&home)?;
        }
        let stop = if site.is_check { Signal::KILL } else { Signal::INT };
        Ok(Self { endpoint, folder, log, log_path, home, stop, confinement })
    }

    pub(super) fn sandbox(&self) -> Option<&Sandbox> {
        self.confinement.as_ref().map(|confinement| &confinement.sandbox)
    }

    pub(super) fn command(&self, program: &Path, folder: &Path, purpose: Purpose) -> Tool {
        self.command_as(program, folder, purpose, confinement::role_of(purpose))
    }

    fn command_as(&self, program: &Path, folder: &Path, purpose: Purpose, role: Role) -> Tool {
        let mut command = programs::async_command(program, purpose);
        command.envs(environment::variables(purpose, &self.endpoint, &self.home));
        command.current_dir(folder).env("PWD", folder).stdin(Stdio::null());
        // A second interrupt makes Terraform quit without saving, so it must not get the terminal's as well as ours. Downloads stay in
        // the foreground, where Git can ask for a passphrase.
        if purpose != Purpose::Download {
            command.process_group(0);
        }
        let access = self.confinement.as_ref().map(|confinement| confinement.admit(&mut command, role));
        Tool { command, access, _relay: None }
    }

    /// The command of a tool that evaluates the project's files, which may make it run programs.
    pub(super) fn evaluator_command(&self, program: &Path, folder: &Path) -> Tool {
        self.command_as(program, folder, Purpose::Terraform, Role::Untrusted)
    }

    /// This program's command for running Terraform behind the proxy, which limits the ports itself.
    pub(super) fn proxy_command(&self, folder: &Path) -> Result<Tool, Failure> {
        let drydock = confinement::own_program()?;
        let mut tool = self.command(&drydock, folder, Purpose::Terraform);
        if let Some(access) = &mut tool.access {
            access.run.push(drydock);
            access.network = Network::Open;
        }
        Ok(tool)
    }

    /// Terraform's command for `get` or `init`.
    pub(super) fn download_command(&self, program: &Path, folder: &Path, has_logins: bool) -> Result<Tool, Failure> {
        if has_logins && self.confinement.is_none() {
            let mut tool = self.command(program, folder, Purpose::Download);
            if let Some(Ok(settings)) = std::env::var_os("TF_CLI_CONFIG_FILE").map(std::path::absolute) {
                tool.env("TF_CLI_CONFIG_FILE", settings);
            }
            return Ok(tool);
        }
        let Tool { mut command, mut access, .. } = self.command(program, folder, Purpose::AnonymousDownload);
        let mut relay = None;
        if let Some((confinement, access)) = self.confinement.as_ref().zip(access.as_mut()) {
            // Terraform would install the providers in this folder, and put them into the cache that the user's own projects share.
            files::remove(&folder.join("terraform.d"))?;
            relay = has_logins.then(|| confinement.lend_logins(&mut command, access)).transpose()?;
        }
        Ok(Tool { command, access, _relay: relay })
    }

    /// A version manager's command in a folder of the project.
    pub(super) fn manager_command(&self, program: &Path, folder: &Path) -> Tool {
        match self.confinement {
            Some(_) => self.evaluator_command(program, folder),
            None => self.command(program, folder, Purpose::Download),
        }
    }

    fn spawn(&self, tool: &mut Tool) -> std::io::Result<Child> {
        let Some((sandbox, access)) = self.sandbox().zip(tool.access.clone()) else { return tool.spawn() };
        sandbox.spawn(tool.as_std_mut(), access, |command| {
            let mut command = Command::from(command);
            let child = command.spawn();
            (command.into_std(), child)
        })
    }

    /// Runs a command. The observer gets each line of its output, and `None` whenever there is no new line.
    pub(super) async fn run(
        &self,
        command: &mut Tool,
        mut observe: impl FnMut(Option<&str>),
    ) -> Result<Ending, Failure> {
        let program = PathBuf::from(command.as_std().get_program());
        let output = || self.log.try_clone().map_err(cannot("open", &self.log_path));
        self.log.set_len(0).map_err(cannot("write", &self.log_path))?;
        let mut reader = BufReader::new(File::open(&self.log_path).map_err(cannot("open", &self.log_path))?);
        command.stdout(output()?).stderr(output()?);
        let child = self.spawn(command).map_err(cannot("start", &program))?;
        let group = child.id().and_then(|id| Pid::from_raw(id.cast_signed())).filter(|_| self.confinement.is_some());
        let mut tool = Running(child, self.stop);
        let start = Instant::now();
        let mut line = Vec::new();
        let mut tail = VecDeque::new();
        while start.elapsed() < RUN_MAX {
            let status = tokio::time::timeout(POLL, tool.0.wait()).await.ok();
            loop {
                let room = (LINE_BYTES_MAX - line.len()) as u64;
                reader.by_ref().take(room).read_until(b'\n', &mut line).map_err(cannot("read", &self.log_path))?;
                let is_complete = line.ends_with(b"\n") || line.len() == LINE_BYTES_MAX || status.is_some();
                if line.is_empty() || !is_complete {
                    break;
                }
                let text = String::from_utf8_lossy(&line).trim_end().to_owned();
                line.clear();
                observe(Some(&text));
                if tail.len() == TAIL_LINES {
                    tail.pop_front();
                }
                tail.push_back(text);
            }
            if let Some(status) = status {
                // The repository's programs must not run on after the check. This fails if none is left.
                let _ = group.map(|group| kill_process_group(group, Signal::KILL));
                let status = status.map_err(cannot("wait for", &program))?;
                return Ok(Ending { status, last_lines: Vec::from(tail).join("\n").trim().to_owned() });
            }
            observe(None);
        }
        Err(Failure::Wait(format!("{} timed out. Its output is in {}", files::name(&program), self.log_path.display())))
    }
}
