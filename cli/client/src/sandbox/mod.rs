//! Keeps a checked repository away from the user's files, logins and network. docs/guides/sandbox.md says what it can still do.
//!
//! The kernel confines a thread and its children. Drydock reads the repository on such a thread, so no link or path in a file can make it
//! read something else. That thread can't give a program other rights than its own, so a thread that stays outside starts them all.

mod consent;
#[cfg_attr(not(target_os = "linux"), path = "no_kernel.rs")]
mod kernel;
mod repositories;
mod toolchains;

use std::cell::RefCell;
use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, OnceLock, mpsc};

pub use kernel::limit_ports;
pub use repositories::{Repositories, git_parts, search_path_beside};
use tempfile::TempDir;

use self::repositories::Parts;
use self::toolchains::Toolchains;
use crate::failure::Failure;
use crate::output::complain;
use crate::programs::{self, Purpose};

const HINT: &str = "note: a check can read only the repository and your toolchains. If you trust the repository with another file or \
                    folder, name that with --sandbox-read.\n";

thread_local! {
    /// Like the kernel's restrictions, this belongs to the thread that examines a repository.
    static CURRENT: RefCell<Option<Sandbox>> = const { RefCell::new(None) };
}

/// What the user has asked for. Nothing here may come from the repository's files.
#[derive(Debug, Default)]
pub struct Wishes {
    /// The files and folders that are checked. Their repositories can be read.
    pub checked: Vec<PathBuf>,
    /// Further files that the command line names.
    pub inputs: Vec<PathBuf>,
    /// The values of `--sandbox-read`.
    pub readable: Vec<PathBuf>,
    /// `--no-sandbox` was given.
    pub is_waived: bool,
}

/// The kinds of programs. Each has its own home folder, so that none can leave settings for a kind that has more rights.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// It may be the repository's own code. It can read and run the repository, and can connect to nothing.
    Untrusted,
    /// The user's Terraform fetches modules and providers. It has the network, but can't read the repository.
    Download,
    /// The user's Terraform runs providers. It can read the repository, but run nothing from there.
    Apply,
}

/// The connections that a program can make.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Network {
    /// None, not even to a Unix socket.
    Closed,
    /// TCP to these ports, and Unix sockets in the folders that it can write.
    Ports(Vec<u16>),
    /// The same with any port.
    Open,
}

/// The rights of a program. Each path stands for everything below it, and is ignored if it doesn't exist.
#[derive(Debug, Clone)]
pub struct Access {
    /// Folders whose names can be listed.
    list: Vec<PathBuf>,
    /// These can be read.
    pub read: Vec<PathBuf>,
    /// These can be read and executed.
    pub run: Vec<PathBuf>,
    /// These can be read and changed.
    pub write: Vec<PathBuf>,
    /// Its connections.
    pub network: Network,
}

type Work = Box<dyn FnOnce() + Send>;

#[derive(Debug)]
struct Shared {
    repositories: Repositories,
    /// The thread that examines can read these too, but no program can.
    inputs: Vec<PathBuf>,
    is_waived: bool,
    is_enforced: bool,
    has_consent: OnceLock<bool>,
    toolchains: OnceLock<Toolchains>,
    work_folder: TempDir,
    own_folder: TempDir,
    outside: mpsc::Sender<Work>,
}

/// The sandbox of one check. Its folders are removed with the last clone.
#[derive(Debug, Clone)]
pub struct Sandbox(Arc<Shared>);

/// Whether this thread examines a repository that may be somebody else's, with or without the kernel's help.
#[must_use]
pub fn is_examining() -> bool {
    CURRENT.with_borrow(Option::is_some)
}

/// The folders in which this thread may look for a program that gets more rights than a checked repository has.
#[must_use]
pub fn search_path() -> std::ffi::OsString {
    match CURRENT.with_borrow(Clone::clone).filter(|sandbox| !sandbox.is_waived()) {
        Some(sandbox) => sandbox.repositories().search_path(),
        None => std::env::var_os("PATH").unwrap_or_default(),
    }
}

/// The sandbox in which this thread must start a program. There is none for the user's own project, or if the user has waived it.
///
/// # Errors
/// The machine has no sandbox, and the user doesn't consent to running the program without one.
pub fn for_programs() -> Result<Option<Sandbox>, Failure> {
    let Some(sandbox) = CURRENT.with_borrow(Clone::clone).filter(|sandbox| !sandbox.0.is_waived) else {
        return Ok(None);
    };
    if !sandbox.0.is_enforced {
        return if *sandbox.0.has_consent.get_or_init(consent::ask) { Ok(None) } else { Err(consent::refusal()) };
    }
    if sandbox.0.toolchains.get().is_none() {
        let inner = sandbox.clone();
        let found = sandbox.outside(move || inner.furnish_homes());
        let found = found.map_err(Failure::system("can't prepare the sandbox"))?;
        sandbox.0.toolchains.get_or_init(|| found);
    }
    Ok(Some(sandbox))
}

fn private_folder() -> Result<TempDir, Failure> {
    let folder = tempfile::Builder::new().prefix("drydock-").permissions(Permissions::from_mode(0o700)).tempdir();
    folder.map_err(Failure::system("can't create a temporary folder"))
}

fn joined<T>(result: std::thread::Result<T>) -> T {
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

impl Sandbox {
    /// Confines nothing yet.
    ///
    /// # Errors
    /// A path of `--sandbox-read` doesn't exist, or the folders can't be created.
    pub fn new(wishes: &Wishes) -> Result<Self, Failure> {
        let repositories = Repositories::of(&wishes.checked, &wishes.readable)?;
        let inputs = wishes.inputs.iter().chain(&wishes.checked).filter_map(|path| repositories.own_file(path));
        let inputs = inputs.chain(repositories.version_files_above()).collect();
        let (outside, requests) = mpsc::channel::<Work>();
        let thread = std::thread::Builder::new().spawn(move || requests.into_iter().for_each(|work| work()));
        thread.map_err(Failure::system("can't start a thread"))?;
        Ok(Self(Arc::new(Shared {
            repositories,
            inputs,
            is_waived: wishes.is_waived,
            is_enforced: !wishes.is_waived && kernel::is_sufficient(),
            has_consent: OnceLock::new(),
            toolchains: OnceLock::new(),
            work_folder: private_folder()?,
            own_folder: private_folder()?,
            outside,
        })))
    }

    /// Whether `--no-sandbox` was given.
    #[must_use]
    pub fn is_waived(&self) -> bool {
        self.0.is_waived
    }

    /// The folder for the stacks' copies and states.
    #[must_use]
    pub fn work_folder(&self) -> &Path {
        self.0.work_folder.path()
    }

    /// The folder for whatever a stack must not change.
    #[must_use]
    pub fn own_folder(&self) -> &Path {
        self.0.own_folder.path()
    }

    /// The checked repositories.
    #[must_use]
    pub fn repositories(&self) -> &Repositories {
        &self.0.repositories
    }

    /// The home folder of a kind of programs.
    #[must_use]
    pub fn home(&self, role: Role) -> PathBuf {
        self.own_folder().join(format!("{role:?}").to_lowercase())
    }

    fn furnish_homes(&self) -> io::Result<Toolchains> {
        let toolchains = Toolchains::find(&self.0.repositories);
        for role in [Role::Untrusted, Role::Download, Role::Apply] {
            toolchains.furnish(&self.home(role))?;
        }
        Ok(toolchains)
    }

    /// Does the work on a thread that can read only the repositories, and write only in the sandbox's folders and in `caches`.
    ///
    /// # Errors
    /// Those of the work, or the kernel refuses the rules.
    pub fn examine<T: Send>(
        &self,
        caches: &[PathBuf],
        work: impl FnOnce() -> Result<T, Failure> + Send,
    ) -> Result<T, Failure> {
        /// The main thread's size, which deeply nested documents need.
        const STACK_BYTES: usize = 8 << 20;
        let confined = || {
            if self.0.is_enforced {
                let Parts { listed: list, whole: mut read } = self.0.repositories.parts().clone();
                read.extend(self.0.inputs.iter().chain(self.0.repositories.readable()).cloned());
                read.push("/dev/urandom".into());
                let mut write = vec![self.work_folder().to_owned(), self.own_folder().to_owned(), "/dev/null".into()];
                write.extend_from_slice(caches);
                let access = Access { list, read, run: Vec::new(), write, network: Network::Open };
                kernel::confine_files(&access).map_err(Failure::system("can't enter the sandbox"))?;
            }
            CURRENT.set(Some(self.clone()));
            let result = work();
            CURRENT.set(None);
            result
        };
        let result = std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, confined);
            joined(thread.map_err(Failure::system("can't start a thread"))?.join())
        });
        // The programs' errors are only texts, and nothing but this advice depends on them.
        let is_denial = |failure: &Failure| failure.to_string().to_lowercase().contains("permission denied");
        if self.0.is_enforced && result.as_ref().is_err_and(is_denial) {
            complain(HINT);
        }
        result
    }

    /// Does the work with all the user's rights, and waits for it. It must not act on paths that the repository has chosen.
    ///
    /// # Errors
    /// Those of the work.
    pub fn outside<T: Send + 'static>(&self, work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
        let (sender, response) = mpsc::channel();
        let runtime = tokio::runtime::Handle::try_current().ok();
        let ended = || io::Error::other("the sandbox's thread has ended");
        let work = move || {
            let _entered = runtime.as_ref().map(tokio::runtime::Handle::enter);
            // The caller waits for the result, unless it has panicked.
            let _ = sender.send(work());
        };
        self.0.outside.send(Box::new(work)).map_err(|_| ended())?;
        response.recv().map_err(|_| ended())?
    }

    /// Leads a command to its role's home folder, and returns the role's rights.
    pub fn admit(&self, command: &mut Command, role: Role) -> Access {
        let Shared { repositories, toolchains, .. } = &*self.0;
        let home = self.home(role);
        command.envs(toolchains::variables(&home)).env_remove("DOCKER_CONFIG").env_remove("MISE_CONFIG_DIR");
        command.envs(repositories.mise_variables(self.work_folder()).filter(|_| role == Role::Untrusted));
        let mut access = Access {
            list: Vec::new(),
            read: toolchains::system_settings(),
            run: toolchains.get().map_or_default(|toolchains| toolchains.paths.clone()),
            write: vec![home.clone(), "/dev/null".into(), "/dev/zero".into()],
            network: if role == Role::Download { Network::Open } else { Network::Closed },
        };
        // The other kinds have the network or sockets, so the repository must not supply their programs.
        if role != Role::Untrusted {
            command.env("PATH", repositories.search_path());
            access.run.retain(|path| !repositories.controls(path));
        }
        access.run.extend_from_slice(repositories.readable());
        // A module's address can be computed from files, and a download has the tokens of registries in its variables.
        if role != Role::Download {
            let Parts { listed: list, whole: parts } = repositories.parts_for_programs().clone();
            access.list = list;
            access.read.push("/proc".into());
            if role == Role::Untrusted {
                access.run.extend(parts.into_iter().chain([home]));
            } else {
                access.read.extend(parts);
            }
        }
        access
    }

    /// Starts a command with these rights. `spawn` gets the command on a confined thread, and the command can be used again.
    ///
    /// # Errors
    /// The kernel refuses the rules, or the program can't be started.
    pub fn spawn<T: Send + 'static>(
        &self,
        command: &mut Command,
        access: Access,
        spawn: impl FnOnce(Command) -> (Command, io::Result<T>) + Send + 'static,
    ) -> io::Result<T> {
        let taken = std::mem::replace(command, programs::command("", Purpose::Own));
        let runtime = tokio::runtime::Handle::try_current().ok();
        let confined = move || {
            let _entered = runtime.as_ref().map(tokio::runtime::Handle::enter);
            kernel::confine_program(&access).map(|()| spawn(taken))
        };
        let (used, child) = self.outside(|| joined(std::thread::Builder::new().spawn(confined)?.join()))?;
        *command = used;
        child
    }
}
