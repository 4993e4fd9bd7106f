//! Finds or starts the cluster, and finds the engine that runs its containers.

use std::net::SocketAddr;

use bollard::Docker;

use crate::arguments::{CLUSTER_DEFAULT, Options};
use crate::client::Client;
use crate::commands::Context;
use crate::failure::Failure;
use crate::output::Screen;
use crate::up::console::Console;
use crate::up::{self, Runtime, layout};

pub(super) async fn connect(options: &Options, runtime: Runtime, screen: Screen) -> Result<Context, Failure> {
    let mut client = Client::of(options)?;
    if options.endpoint.is_none() {
        // Credentials name their controllers, and those may run somebody's real services.
        let is_local =
            |address: &&String| address.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback());
        if let Some(address) = client.addresses().iter().find(|address| !is_local(address)) {
            return Err(Failure::Usage(format!(
                "your credentials lead to the cluster at {address}, which may not be for development: name a cluster with --endpoint"
            )));
        }
        if client.addresses().iter().all(|address| std::net::TcpStream::connect(address).is_err()) {
            start(runtime, &screen).await?;
            client = Client::of(options)?;
        }
    }
    Ok(Context { client, screen, cluster: CLUSTER_DEFAULT.to_owned(), cluster_is_named: false })
}

async fn start(runtime: Runtime, screen: &Screen) -> Result<(), Failure> {
    let mut arguments = match runtime {
        Runtime::Auto => Vec::new(),
        Runtime::Docker => vec!["--runtime=docker"],
        Runtime::Simulated => vec!["--runtime=simulated"],
    };
    // An existing cluster keeps its settings.
    if !layout::default_path()?.exists() {
        arguments.push("--fast");
    }
    up::detached::start(&arguments, screen).await
}

/// `None` if the cluster simulates its containers.
pub(super) async fn engine(context: &Context) -> Result<Option<Docker>, Failure> {
    if super::stack::simulates_containers(context).await? {
        context.screen.note("note: this cluster simulates its containers, so no image is built and no port is opened");
        return Ok(None);
    }
    up::runtime(Runtime::Docker, &Console::new(&context.screen)).await
}
