//! `drydock forward`: a local port whose connections lead to a database, a cache, a service or a task. Each connection is a session like
//! that of `drydock exec`, so it needs the same right, and no port but the API's.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use clap::Args;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::locate::{Subject, locate};
use drydock_client::output::Format;
use drydock_client::runtime::stop_signal;
use drydock_client::sessions::{Dialled, Tunnel};
use drydock_proto::ecs::{Task, TransportProtocol};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::net::{TcpListener, TcpStream};

use crate::shared::lookups;
use crate::{database, exec};

/// Open connections. Further ones wait until one ends.
const CONNECTIONS_MAX: usize = 100;
/// A service's newest tasks that one connection tries.
const ATTEMPTS_MAX: usize = 4;

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// A database, a cache, a service or a task. If several share the name, write ENGINE/NAME or service/NAME.
    name: String,
    /// The local port. With 0, a free port is chosen [default: the destination's port if it is free, and otherwise any].
    port: Option<u16>,
    /// The destination's port [default: the database's port, or the task's first TCP port].
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    remote_port: Option<u16>,
    /// The local address. Anybody who reaches it uses your rights.
    #[arg(long, value_name = "ADDRESS", default_value_t = Ipv4Addr::LOCALHOST.into())]
    listen: IpAddr,
}

/// Forwards connections until Ctrl-C.
///
/// # Errors
/// The destination doesn't exist or doesn't run, the user lacks the right, or the local port is taken.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let stop = stop_signal();
    let name = &arguments.name;
    let route = Route::to(context, name, arguments.remote_port).await?;
    // A missing right would otherwise show only as a client's broken connection.
    let (port, dialled) = route.dial().await?;
    // The server may still be starting.
    if let Dialled::Failed(reason) = dialled {
        context.screen.note(&format!("warning: connections fail at present: {reason}"));
    }

    let listener = match TcpListener::bind((arguments.listen, arguments.port.unwrap_or(port))).await {
        Err(_) if arguments.port.is_none() => TcpListener::bind((arguments.listen, 0)).await,
        listener => listener,
    };
    let listener = listener.map_err(Failure::system("can't open the local port"))?;
    let address = listener.local_addr().map_err(Failure::system("can't open the local port"))?;
    let mut summary = serde_json::json!({ "address": address, "name": name, "remotePort": port });
    let url = route.url(address).await?;
    if let Some(url) = &url {
        summary["url"] = url.as_str().into();
    }
    context.screen.answer_line(&summary, || format!("{address} leads to port {port} of {name} until Ctrl-C"))?;
    if let Some(url) = url.filter(|_| context.screen.format == Format::Table) {
        context.screen.note(&format!("Connect with {url}"));
    }

    tokio::select! {
        failure = route.serve(listener) => Err(failure),
        () = stop => Ok(()),
    }
}

/// The way to a database, a cache, a service or a task.
pub struct Route {
    context: Context,
    name: String,
    /// Whether it leads to a database or a cache.
    pub is_database: bool,
    remote_port: Option<u16>,
}

impl Route {
    /// Finds the target with this name.
    pub async fn to(context: &Context, name: &str, remote_port: Option<u16>) -> Result<Self, Failure> {
        let service = name.strip_prefix("service/").unwrap_or(name);
        let is_database = service == name && database::server(context, name).await?.is_some();
        let context = locate(context.clone(), (!is_database).then(|| Subject::task_or_service(service))).await?.context;
        Ok(Self { context, name: service.to_owned(), is_database, remote_port })
    }

    /// The connection string of a database or a cache that is reached at a local address.
    ///
    /// # Errors
    /// No controller answers.
    pub async fn url(&self, address: SocketAddr) -> Result<Option<String>, Failure> {
        if self.is_database { database::url(&self.context, &self.name, address).await } else { Ok(None) }
    }

    /// Connects, and returns the remote port too. Tasks are replaced, so each connection looks for the current ones. A new task may not
    /// listen yet, and then its predecessor answers.
    async fn dial(&self) -> Result<(u16, Dialled), Failure> {
        let Self { context, name, .. } = self;
        let unknown = || Failure::Other(format!("there is no database, cache, service or task {name}"));
        if self.is_database {
            let server = database::server(context, name).await?.ok_or_else(unknown)?;
            let port = self.remote_port.unwrap_or(server.port);
            return Ok((port, Tunnel::dial(&server.context, &server.task, "", port).await?));
        }
        let mut first_failure = None;
        for task in exec::find_tasks(context, name).await?.iter().take(ATTEMPTS_MAX) {
            match self.dial_task(task).await {
                Ok((port, Dialled::Open(tunnel))) => return Ok((port, Dialled::Open(tunnel))),
                failure => first_failure = first_failure.or(Some(failure)),
            }
        }
        first_failure.unwrap_or_else(|| Err(unknown()))
    }

    async fn dial_task(&self, task: &Task) -> Result<(u16, Dialled), Failure> {
        let Self { context, name, remote_port, .. } = self;
        let definition = lookups::found(context, task.task_definition_arn().to_owned()).await?;
        let mut mapped = Vec::new();
        for container in &definition.container_definitions {
            let mappings =
                container.port_mappings.iter().filter(|mapping| mapping.protocol() != TransportProtocol::Udp);
            mapped.extend(
                mappings.filter_map(|mapping| Some((container.name(), u16::try_from(mapping.container_port?).ok()?))),
            );
        }
        let running = task.containers.iter().find(|container| container.last_status() == "RUNNING");
        let running = running.ok_or_else(|| Failure::Other(format!("{name} has no running container")))?;
        let choice = mapped.into_iter().find(|(_, mapped)| remote_port.is_none_or(|wanted| wanted == *mapped));
        let choice = choice.or(remote_port.map(|port| (running.name(), port)));
        let (container, port) =
            choice.ok_or_else(|| Failure::Usage(format!("{name} maps no TCP port: name one with --remote-port")))?;
        Ok((port, Tunnel::dial(context, task.task_arn(), container, port).await?))
    }

    async fn relay(&self, client: TcpStream) -> Result<(), Failure> {
        match self.dial().await?.1 {
            Dialled::Open(tunnel) => tunnel.relay(client).await,
            Dialled::Failed(reason) => Err(Failure::Other(reason)),
        }
    }

    /// Relays the listener's connections until it fails.
    pub async fn serve(&self, listener: TcpListener) -> Failure {
        let mut connections = FuturesUnordered::new();
        let mut last_reason = None;
        loop {
            tokio::select! {
                accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                    Ok((client, _)) => connections.push(Box::pin(self.relay(client))),
                    Err(error) => return Failure::system("can't accept a connection")(error),
                },
                Some(outcome) = connections.next() => {
                    // A debugger retries several times a second.
                    let reason = outcome.err().map(|failure| failure.to_string());
                    if let Some(text) = reason.as_ref().filter(|_| reason != last_reason) {
                        self.context.screen.note(&format!("a connection to {} failed: {text}", self.name));
                    }
                    last_reason = reason;
                }
            }
        }
    }
}
