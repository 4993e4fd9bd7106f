//! Runs Git for a download in the sandbox. Git gets the user's keys, settings and credential helpers, and Terraform never sees them.
//!
//! Terraform finds a script in place of `git`, which passes its arguments through a socket. Only the commands that clone a module are
//! carried out, because a module's address can smuggle options into them.

use std::collections::BTreeSet;
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use drydock_client::failure::Failure;
use drydock_client::programs::{self, Purpose};
use drydock_client::sandbox::Sandbox;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixStream};
use tokio::task::JoinHandle;

use crate::files;

/// A longer request is refused.
const REQUEST_BYTES_MAX: u64 = 1 << 20;
const OPTIONS: [&str; 9] =
    ["--", "--branch", "--depth", "--end-of-options", "--init", "--quiet", "--recursive", "--symref", "--verify"];
const REMOTE_SCHEMES: [&str; 5] = ["https://", "http://", "ssh://", "git://", "git+ssh://"];
const SSH_VARIABLE: &str = "GIT_SSH_COMMAND";

#[derive(Debug, Serialize, Deserialize)]
struct Request {
    arguments: Vec<String>,
    folder: PathBuf,
    /// The file with the key that a module's address has in its parameter `sshkey`.
    key_file: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Response {
    code: u8,
    stdout: String,
    stderr: String,
}

/// Serves until it is dropped.
pub(crate) struct Relay {
    folder: TempDir,
    task: JoinHandle<()>,
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Relay {
    pub(super) fn start(sandbox: &Sandbox) -> Result<Self, Failure> {
        let failed = || Failure::system("can't pass Git's commands out of the sandbox");
        let folder = TempDir::with_prefix_in("", sandbox.own_folder()).map_err(failed())?;
        let listener = UnixListener::bind(folder.path().join("git")).map_err(failed())?;
        let mut server = Server { sandbox: sandbox.clone(), clones: BTreeSet::new() };
        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // The other end reports a broken connection.
                let _ = server.respond(stream).await;
            }
        });
        let relay = Self { folder, task };
        let (program, socket) = (super::own_program()?, relay.socket());
        let line = shlex::try_join([&*program.to_string_lossy(), "relay-git", &socket.to_string_lossy(), "--"]);
        let line = line.map_err(|error| failed()(io::Error::other(error)))?;
        let script = relay.programs().join("git");
        files::write(&script, &format!("#!/bin/sh\nexec {line} \"$@\"\n"))?;
        std::fs::set_permissions(script, std::fs::Permissions::from_mode(0o700)).map_err(failed())?;
        Ok(relay)
    }

    /// The folder with the script.
    pub(super) fn programs(&self) -> PathBuf {
        self.folder.path().join("bin")
    }

    pub(super) fn socket(&self) -> PathBuf {
        self.folder.path().join("git")
    }
}

struct Server {
    sandbox: Sandbox,
    /// The settings of any other folder could be the repository's, and could name programs.
    clones: BTreeSet<PathBuf>,
}

impl Server {
    async fn respond(&mut self, mut stream: UnixStream) -> io::Result<()> {
        let mut bytes = Vec::new();
        (&mut stream).take(REQUEST_BYTES_MAX).read_to_end(&mut bytes).await?;
        let response = match self.admit(serde_json::from_slice(&bytes)?) {
            Ok(request) => self.run(request).await.map_err(|error| format!("git can't be run: {error}")),
            Err(reason) => Err(reason),
        };
        let response = response.unwrap_or_else(|stderr| Response { code: 1, stdout: String::new(), stderr });
        stream.write_all(&serde_json::to_vec(&response)?).await
    }

    /// The request as it is carried out, or the reason why it isn't.
    fn admit(&mut self, mut request: Request) -> Result<Request, String> {
        let words: Vec<&str> = request.arguments.iter().map(String::as_str).collect();
        if let Some(option) = words.iter().find(|word| word.starts_with('-') && !OPTIONS.contains(word)) {
            return Err(format!("a check doesn't give Git the option {option}"));
        }
        let address_at = words.len().saturating_sub(2);
        match words[..] {
            ["checkout" | "rev-parse", ..] | ["submodule", "update", ..] if self.clones.contains(&request.folder) => {
                return Ok(request);
            }
            ["version"] => {}
            ["ls-remote", .., address, _] => request.arguments[address_at] = self.admit_address(address)?,
            ["clone", .., address, target] => {
                let address = self.admit_address(address)?;
                let target = files::normalized(&request.folder.join(target));
                let parent = target.ancestors().find_map(|above| above.canonicalize().ok());
                let work = self.sandbox.work_folder().canonicalize().ok();
                if !parent.zip(work).is_some_and(|(parent, work)| parent.starts_with(work)) {
                    return Err(format!("a check clones nothing into {}", target.display()));
                }
                request.arguments.truncate(address_at);
                request.arguments.extend([address, target.to_string_lossy().into_owned()]);
                self.clones.insert(target);
            }
            _ => return Err(format!("a check doesn't run `git {}`", words.join(" "))),
        }
        Ok(Request { folder: "/".into(), ..request })
    }

    /// The address as Git gets it. A folder's has no link, because `/proc/self` would lead Git elsewhere than this process.
    fn admit_address(&self, address: &str) -> Result<String, String> {
        if REMOTE_SCHEMES.iter().any(|scheme| address.starts_with(scheme)) {
            return Ok(address.to_owned());
        }
        let path = PathBuf::from(address.trim_prefix("file://").replace("%20", " "));
        let copies = self.sandbox.work_folder().canonicalize().ok();
        let is_allowed = |real: &PathBuf| {
            let is_copy = copies.as_ref().is_some_and(|copies| real.starts_with(copies));
            path.is_absolute() && !is_copy && self.sandbox.repositories().may_clone(real)
        };
        let real =
            path.canonicalize().ok().filter(is_allowed).and_then(|real| real.into_os_string().into_string().ok());
        // Git would decode an escape.
        let real = real.filter(|real| !real.contains('%'));
        let refusal = || format!("a check doesn't clone {address}, unless --sandbox-read names its folder");
        real.map(|real| format!("file://{real}")).ok_or_else(refusal)
    }

    async fn run(&self, request: Request) -> io::Result<Response> {
        let mut command = programs::async_command("git", Purpose::Git);
        command.env("PATH", self.sandbox.repositories().search_path());
        command.args(&request.arguments).current_dir(&request.folder).kill_on_drop(true);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        if let Some(file) = &request.key_file {
            let ssh = std::env::var(SSH_VARIABLE).unwrap_or_else(|_| "ssh".to_owned());
            command.env(SSH_VARIABLE, format!("{ssh} -i {}", shlex::try_quote(file).map_err(io::Error::other)?));
        }
        let output = self.sandbox.outside(move || command.spawn())?.wait_with_output().await?;
        let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        Ok(Response { code: output.status.code().and_then(|code| code.try_into().ok()).unwrap_or(1), stdout, stderr })
    }
}

/// The end in the sandbox, which ends as Git does.
///
/// # Errors
/// The socket can't be reached, or Git fails.
pub fn relay_git(socket: &Path, arguments: Vec<String>) -> Result<(), Failure> {
    let exchange = || -> io::Result<u8> {
        let key_file = std::env::var(SSH_VARIABLE).ok().and_then(|ssh| Some(ssh.split_once(" -i ")?.1.to_owned()));
        let request = Request { arguments, folder: std::env::current_dir()?, key_file };
        let mut stream = std::os::unix::net::UnixStream::connect(socket)?;
        stream.write_all(&serde_json::to_vec(&request)?)?;
        stream.shutdown(std::net::Shutdown::Write)?;
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes)?;
        let response: Response = serde_json::from_slice(&bytes)?;
        io::stdout().write_all(response.stdout.as_bytes())?;
        io::stderr().write_all(response.stderr.as_bytes())?;
        Ok(response.code)
    };
    match exchange().map_err(Failure::system("can't reach Git outside the sandbox"))? {
        0 => Ok(()),
        code => Err(Failure::Ended(code)),
    }
}

#[cfg(test)]
mod tests {
    use drydock_client::sandbox::Wishes;

    use super::*;

    #[test]
    fn only_the_commands_that_clone_a_module_are_carried_out() {
        let sandbox = Sandbox::new(&Wishes::default()).unwrap();
        let work = sandbox.work_folder().canonicalize().unwrap();
        let mut server = Server { sandbox, clones: BTreeSet::new() };
        for (folder, line, is_admitted) in [
            ("a", "checkout v1", false),
            ("", "clone --depth 1 --branch v1 -- https://git.example.test/a a", true),
            ("a", "checkout v1", true),
            ("a", "submodule update --init --recursive", true),
            ("a", "submodule foreach id", false),
            ("a", "checkout --pathspec-from-file=/etc/passwd", false),
            ("a", "config core.pager id", false),
            ("", "clone -- https://git.example.test/a ../a", false),
            ("", "clone -- ext::id b", false),
            ("", &format!("clone -- file://{} b", work.display()), false),
            ("", "ls-remote --symref -- ssh://git.example.test/a HEAD", true),
        ] {
            let arguments = line.split(' ').map(str::to_owned).collect();
            let request = Request { arguments, folder: work.join(folder), key_file: None };
            assert_eq!(server.admit(request).is_ok(), is_admitted, "{line}");
        }
        let request = Request {
            arguments: ["clone", "file:///usr/lib/..", "b"].map(str::to_owned).into(),
            folder: work,
            key_file: None,
        };
        assert_eq!(server.admit(request).unwrap().arguments[1], "file:///usr");
    }
}
