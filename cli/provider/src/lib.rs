//! The proxy between Terraform and the AWS provider. It answers the lookups that find nothing, replaces literal ids, and turns the
//! resources that Drydock can't create into placeholders. Start reading at `proxy.rs`.
//!
//! The proxy is a process of its own, and Terraform is its child. Both therefore finish and save the state if `drydock dev` is killed.

mod changes;
mod delays;
mod journal;
mod literals;
mod lookups;
mod note;
mod order;
mod plugin;
mod protocol;
mod proxy;
mod refusals;
mod relay;
mod saved;
mod schema;
mod server;
mod services;
mod values;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::programs::{self, Purpose};
use drydock_client::sandbox;
use drydock_stand_ins::Lookup;
pub use journal::{Event, Journal};
pub use note::{Blame, Note};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::net::UnixListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::LocalSet;

/// The host in the provider's endpoints. Go sends no request for a loopback address through an HTTP proxy, so the cluster needs a name.
pub const RELAY_HOST: &str = "drydock.localhost";

/// What the proxy needs to know about one run of Terraform.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Settings {
    /// The provider's address in the lock file, such as `registry.terraform.io/hashicorp/aws`.
    pub source: String,
    /// The provider's executable.
    pub program: PathBuf,
    /// The first number of its version.
    pub major_version: u32,
    /// The addresses of the cluster's gRPC API.
    pub controllers: Vec<String>,
    /// The `host:port` of the cluster's AWS port.
    pub aws_address: String,
    /// The region of a provider that names none.
    pub region: String,
    /// The cluster's account.
    pub account: String,
    /// The file with the project's stand-ins.
    pub ledger: PathBuf,
    /// A file of `drydock account save`, whose resources are used instead of stand-ins.
    pub saved_account: Option<PathBuf>,
    /// The values that the user has set in place of invented ones.
    pub values: BTreeMap<String, serde_json::Value>,
    /// The types of all resources and data sources in the stack and in its state.
    pub types: BTreeSet<String>,
    /// The stack's data sources.
    pub lookups: Vec<Lookup>,
    /// A refused update or deletion is noted too instead of being an error, so that the rest of the stack can be examined.
    pub is_check: bool,
    /// The last run has failed, so the placeholders that may be due to a mistake get another try.
    pub retries_placeholders: bool,
    /// No service is created while this file is locked, because its image is still being built, or if the file isn't empty afterwards.
    pub build_lock: PathBuf,
    /// The file to which the [`Journal`] is appended, if one is wanted.
    pub journal: Option<PathBuf>,
}

/// The port at the end of an address.
#[must_use]
pub fn port_of(address: &str) -> Option<u16> {
    address.trim_end_matches('/').rsplit_once(':')?.1.parse().ok()
}

/// Runs Terraform's command line behind the proxy, and ends as that command does.
///
/// # Errors
/// The settings can't be read, the proxy or the command can't start, or the command fails.
pub async fn run(settings_file: &Path, command: &[OsString]) -> Result<(), Failure> {
    let unreadable = || Failure::system(format!("can't read {}", settings_file.display()));
    let text = std::fs::read(settings_file).map_err(unreadable())?;
    let settings: Settings = serde_json::from_slice(&text).map_err(|error| unreadable()(error.into()))?;
    let Some((program, arguments)) = command.split_first() else {
        return Err(Failure::Usage("the proxy needs a command to run".to_owned()));
    };
    // Terraform gets the interrupt too, and needs the provider until it has saved its state.
    let _interrupts = signal(SignalKind::interrupt()).map_err(Failure::system("can't handle signals"))?;

    // The sockets have no TLS, so only this user may reach them.
    let folder = tempfile::Builder::new().prefix("drydock-").permissions(Permissions::from_mode(0o700)).tempdir();
    let folder = folder.map_err(Failure::system("can't create a folder for the provider's sockets"))?;
    let socket = folder.path().join("proxy");
    let listener = UnixListener::bind(&socket).map_err(Failure::system(format!("can't open {}", socket.display())))?;
    let attachment = json!({ &settings.source: {
        "Protocol": "grpc",
        "ProtocolVersion": protocol::VERSION,
        "Pid": std::process::id(),
        // Terraform would otherwise kill this process when it closes a provider.
        "Test": true,
        "Addr": { "Network": "unix", "String": socket.to_string_lossy() },
    }});
    let proxy = Arc::new(proxy::Proxy::start(settings, folder.path()).await?);
    if proxy.settings.is_check {
        // Only now is the relay's port known. Terraform and the provider are started from this thread.
        let addresses = proxy.settings.controllers.iter().chain([&proxy.settings.aws_address]);
        let ports = addresses.filter_map(|address| port_of(address)).chain([proxy.relay.address.port()]);
        sandbox::limit_ports(&ports.collect::<Vec<_>>()).map_err(Failure::system("can't limit Terraform's ports"))?;
    }

    let mut terraform = programs::async_command(program, Purpose::Own);
    terraform.args(arguments).env("TF_REATTACH_PROVIDERS", attachment.to_string());
    if std::env::var_os("GOGC").is_none() {
        // Terraform copies its whole state for each change, and would spend much of its time collecting that garbage.
        terraform.env("GOGC", "300");
    }
    let calls = LocalSet::new();
    let status = tokio::select! {
        status = terraform.status() => status.map_err(Failure::system(format!("can't run {}", program.display()))),
        error = calls.run_until(server::serve(listener, proxy.clone())) => Err(Failure::system("the proxy has stopped")(error)),
    };
    proxy.plugins.stop().await;
    match status?.code() {
        Some(0) => Ok(()),
        code => Err(Failure::Ended(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(EXIT_INTERRUPTED))),
    }
}
