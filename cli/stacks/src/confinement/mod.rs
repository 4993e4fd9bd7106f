//! The rights of a stack's tools in a check's sandbox.
//!
//! Terraform needs sockets, which older kernels can't limit to its own. So it can run no file that the repository has supplied or that
//! a resource has written: only the user's toolchains, and the providers that it has downloaded.

mod git_relay;
mod installation;

use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_client::programs::Purpose;
use drydock_client::sandbox::{self, Access, Network, Role, Sandbox};
pub(super) use git_relay::Relay;
pub use git_relay::relay_git;
use installation::Installation;
use tokio::process::Command;

use super::Site;

/// The parts of a state folder in which the repository's own code runs.
const UNTRUSTED_FOLDERS: [&str; 2] = ["cdk", "terragrunt"];
/// What it can write there. Git runs in Terragrunt's downloads, so those aren't among them. Scripts open `/dev/stderr`, which is the log.
const UNTRUSTED_OUTPUTS: [&str; 4] = ["cdk", "terragrunt/copy", "terragrunt/marks", "tool.log"];

pub(super) struct Confinement {
    pub(super) sandbox: Sandbox,
    installation: Installation,
    provider_cache: PathBuf,
    state_folder: PathBuf,
    aws_port: Option<u16>,
}

pub(super) fn own_program() -> Result<PathBuf, Failure> {
    std::env::current_exe().map_err(Failure::system("can't find this program"))
}

impl Confinement {
    /// `None` if the tools run without a sandbox.
    pub(super) fn of(site: &Site, state_folder: &Path, aws_address: &str) -> Result<Option<Self>, Failure> {
        let Some(sandbox) = sandbox::for_programs()? else { return Ok(None) };
        let (inner, cache) = (sandbox.clone(), site.provider_cache.clone());
        let has_logins = !site.outside.withholds_terraform_logins;
        let installation = sandbox.outside(move || Installation::find(inner.repositories(), &cache, has_logins));
        Ok(Some(Self {
            installation: installation.map_err(Failure::system("can't read your settings for Terraform"))?,
            sandbox,
            provider_cache: site.provider_cache.clone(),
            state_folder: state_folder.to_owned(),
            aws_port: drydock_provider::port_of(aws_address),
        }))
    }

    /// Leads a command into the sandbox, and returns its rights.
    pub(super) fn admit(&self, command: &mut Command, role: Role) -> Access {
        let mut access = self.sandbox.admit(command.as_std_mut(), role);
        if role == Role::Untrusted {
            access.run.extend(UNTRUSTED_FOLDERS.map(|name| self.state_folder.join(name)));
            access.write.extend(UNTRUSTED_OUTPUTS.map(|name| self.state_folder.join(name)));
            return access;
        }
        access.write.push(self.sandbox.work_folder().to_owned());
        access.run.extend(self.installation.providers.iter().chain([&self.provider_cache]).cloned());
        if role == Role::Download {
            access.write.push(self.provider_cache.clone());
        } else {
            access.network = Network::Ports(self.aws_port.into_iter().collect());
        }
        access
    }

    /// Gives a download the user's mirrors and tokens, and a `git` that runs outside the sandbox for as long as the relay is kept.
    pub(super) fn lend_logins(&self, command: &mut Command, access: &mut Access) -> Result<Relay, Failure> {
        command.envs(self.installation.furnish(&self.sandbox.home(Role::Download))?);
        access.read.extend(self.installation.logins.iter().cloned());
        let relay = Relay::start(&self.sandbox)?;
        let mut path = relay.programs().into_os_string();
        path.push(":");
        path.push(self.sandbox.repositories().search_path());
        command.env("PATH", path);
        access.run.extend([relay.programs(), own_program()?]);
        access.write.push(relay.socket());
        Ok(relay)
    }
}

pub(super) const fn role_of(purpose: Purpose) -> Role {
    match purpose {
        Purpose::Download | Purpose::AnonymousDownload => Role::Download,
        Purpose::Terraform => Role::Apply,
        _ => Role::Untrusted,
    }
}
