//! `drydock forward`: a local port whose connections lead to a database, a cache, a service or a task. Each connection is a session like
//! that of `drydock exec`, so it needs the same right, and no port but the API's.

use std::net::{IpAddr, Ipv4Addr};

use clap::Args;
use drydock_client::client::{Kind, refused};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::locate::{Subject, locate};
use drydock_client::pages;
use drydock_client::runtime::stop_signal;
use drydock_proto::control::exec_input::Item as In;
use drydock_proto::control::exec_output::Item as Out;
use drydock_proto::control::{EndOfInput, ExecCommand, ExecConnection, ExecTarget};
use drydock_proto::ecs::{DescribeTaskDefinitionRequest, TransportProtocol};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use super::{database, exec};

/// Open connections. Further ones wait until one ends.
const CONNECTIONS_MAX: usize = 100;
const PIECE_BYTES: usize = 32 * 1_024;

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

/// A port of a running task.
struct Destination {
    /// Has the task's region and cluster.
    context: Context,
    task: String,
    container: String,
    port: u16,
}

/// Forwards connections until Ctrl-C.
///
/// # Errors
/// The destination doesn't exist or doesn't run, the user lacks the right, or the local port is taken.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let stop = stop_signal();
    let name = &arguments.name;
    let route = Route::to(context, name, arguments.remote_port).await?;
    let first = route.destination().await?;
    // A missing right would otherwise show only as a client's broken connection.
    first.probe().await?;

    let listener = match TcpListener::bind((arguments.listen, arguments.port.unwrap_or(first.port))).await {
        Err(_) if arguments.port.is_none() => TcpListener::bind((arguments.listen, 0)).await,
        listener => listener,
    };
    let listener = listener.map_err(Failure::system("can't open the local port"))?;
    let address = listener.local_addr().map_err(Failure::system("can't open the local port"))?;
    let summary = serde_json::json!({ "address": address, "name": name, "remotePort": first.port });
    context
        .screen
        .answer_line(&summary, || format!("{address} leads to port {} of {name} until Ctrl-C", first.port))?;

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

    /// Tasks are replaced, so each connection looks for the current one.
    async fn destination(&self) -> Result<Destination, Failure> {
        find_destination(&self.context, &self.name, self.is_database, self.remote_port).await
    }

    /// Relays the listener's connections until it fails.
    pub async fn serve(&self, listener: TcpListener) -> Failure {
        let mut connections = FuturesUnordered::new();
        let mut last_reason = None;
        loop {
            tokio::select! {
                accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                    Ok((client, _)) => connections.push(Box::pin(async { self.destination().await?.relay(client).await })),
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

async fn find_destination(
    context: &Context,
    name: &str,
    is_database: bool,
    port: Option<u16>,
) -> Result<Destination, Failure> {
    let unknown = || Failure::Other(format!("there is no database, cache, service or task {name}"));
    if is_database {
        let server = database::server(context, name).await?.ok_or_else(unknown)?;
        let port = port.unwrap_or(server.port);
        return Ok(Destination { context: server.context, task: server.task, container: String::new(), port });
    }
    let arn = exec::find_task(context, name).await?.ok_or_else(unknown)?;
    let (mut tasks, _) = pages::tasks(&context.client, &context.cluster, std::slice::from_ref(&arn)).await?;
    let task = tasks.pop().ok_or_else(unknown)?;
    let request =
        DescribeTaskDefinitionRequest { task_definition: task.task_definition_arn.clone(), ..Default::default() };
    let definition = context.client.ask(Kind::Read, request).await?.task_definition.ok_or_else(unknown)?;
    let mut mapped = Vec::new();
    for container in &definition.container_definitions {
        let mappings = container.port_mappings.iter().filter(|mapping| mapping.protocol() != TransportProtocol::Udp);
        mapped.extend(
            mappings.filter_map(|mapping| Some((container.name(), u16::try_from(mapping.container_port?).ok()?))),
        );
    }
    let running = task.containers.iter().find(|container| container.last_status() == "RUNNING");
    let running = running.ok_or_else(|| Failure::Other(format!("{name} has no running container")))?;
    let choice = mapped.into_iter().find(|(_, mapped)| port.is_none_or(|wanted| wanted == *mapped));
    let choice = choice.or(port.map(|port| (running.name(), port)));
    let (container, port) =
        choice.ok_or_else(|| Failure::Usage(format!("{name} maps no TCP port: name one with --remote-port")))?;
    Ok(Destination { context: context.clone(), task: arn, container: container.to_owned(), port })
}

impl Destination {
    fn target(&self) -> ExecTarget {
        let connection = ExecConnection { host: String::new(), port: self.port.into() };
        ExecTarget {
            cluster: self.context.cluster.clone(),
            task: self.task.clone(),
            container: self.container.clone(),
            command: Some(ExecCommand { connection: Some(connection), input: true, ..ExecCommand::default() }),
            region: self.context.client.region().unwrap_or_default().to_owned(),
            session_id: String::new(),
        }
    }

    /// A port that doesn't answer is only a warning, because its server may still be starting.
    async fn probe(&self) -> Result<(), Failure> {
        let (mut outputs, _inputs) = exec::open(&self.context, self.target()).await?;
        let first = outputs.message().await.map_err(|status| refused(&status))?;
        if let Some(Out::Failure(reason)) = first.and_then(|output| output.item) {
            self.context.screen.note(&format!("warning: connections fail at present: {reason}"));
        }
        Ok(())
    }

    async fn relay(mut self, mut client: TcpStream) -> Result<(), Failure> {
        // On a shared connection, the unread bytes of one slow client would hold up the others.
        self.context.client = self.context.client.with_own_connections();
        let (mut outputs, inputs) = exec::open(&self.context, self.target()).await?;
        client.set_nodelay(true).map_err(Failure::system("the client has gone"))?;
        let (mut reader, mut writer) = client.split();
        let sending = async {
            loop {
                let mut piece = Vec::with_capacity(PIECE_BYTES);
                let Ok(length) = reader.read_buf(&mut piece).await else { return };
                let item = if length == 0 { In::EndOfInput(EndOfInput {}) } else { In::Input(piece) };
                if inputs.send(exec::said(item)).await.is_err() || length == 0 {
                    // The response may still be on its way.
                    return std::future::pending().await;
                }
            }
        };
        let receiving = async {
            while let Some(output) = outputs.message().await.map_err(|status| refused(&status))? {
                match output.item {
                    Some(Out::Output(bytes)) if writer.write_all(&bytes).await.is_err() => break,
                    Some(Out::Failure(reason)) => return Err(Failure::Other(reason)),
                    Some(Out::ExitCode(_)) => break,
                    _ => {}
                }
            }
            Ok(())
        };
        tokio::select! {
            () = sending => Ok(()),
            outcome = receiving => outcome,
        }
    }
}
