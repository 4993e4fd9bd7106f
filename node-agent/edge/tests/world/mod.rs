//! A controller that sends the tables that a test makes, an edge that gets them, and clients and servers of plain bytes.

pub(crate) mod client;
pub(crate) mod functions;
pub(crate) mod server;
pub(crate) mod tables;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use drydock_edge::config::{Config, EdgeError};
use drydock_proto::edge::edge_control_server::{EdgeControl, EdgeControlServer};
use drydock_proto::edge::edge_message::Message;
use drydock_proto::edge::{
    Checked, EdgeMessage, FetchObjectRequest, InvokeFunctionRequest, InvokeFunctionResponse, ObjectPart,
    OpenSessionRequest, Served, Table, UserSession,
};
use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio_stream::wrappers::{TcpListenerStream, WatchStream};
use tonic::transport::Server;
use tonic::{Request, Response, Status, Streaming};

/// What is waited for comes within this, on a machine that is busy with other things.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(30);

/// An address of loopback that no other test has.
pub(crate) fn address() -> Ipv4Addr {
    static NEXT: AtomicU32 = AtomicU32::new(1);
    let process = std::process::id();
    let [_, _, high, low] = (process % 0x1_0000).to_be_bytes();
    let next = u8::try_from(NEXT.fetch_add(1, Ordering::Relaxed) % 250 + 1).expect("at most 250");
    Ipv4Addr::new(127, 100 + high % 100, low, next)
}

/// Waits until somebody listens there.
pub(crate) async fn wait_until_served(at: SocketAddr) -> Result<()> {
    let begun = std::time::Instant::now();
    while tokio::net::TcpStream::connect(at).await.is_err() {
        assert!(begun.elapsed() < WAIT_MAX, "nobody listens at {at}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    Ok(())
}

/// The controllers' side of the session.
#[derive(Debug, Clone)]
pub(crate) struct Controller {
    tables: watch::Sender<Table>,
    served: watch::Sender<Served>,
    checked: watch::Sender<Checked>,
    pub(crate) function: functions::Function,
}

#[tonic::async_trait]
impl EdgeControl for Controller {
    type SessionStream = BoxStream<'static, Result<Table, Status>>;
    type InvokeFunctionsStream = functions::Responses;
    type FetchObjectStream = BoxStream<'static, Result<ObjectPart, Status>>;

    async fn fetch_object(&self, _: Request<FetchObjectRequest>) -> Result<Response<Self::FetchObjectStream>, Status> {
        Err(Status::unavailable("these tests have no bucket"))
    }

    async fn open_session(&self, _: Request<OpenSessionRequest>) -> Result<Response<UserSession>, Status> {
        Err(Status::unavailable("these tests have no identity provider"))
    }

    async fn get_signing_keys(
        &self,
        _: Request<drydock_proto::edge::GetSigningKeysRequest>,
    ) -> Result<Response<drydock_proto::edge::GetSigningKeysResponse>, Status> {
        Err(Status::unavailable("these tests have no issuer"))
    }

    async fn session(&self, request: Request<Streaming<EdgeMessage>>) -> Result<Response<Self::SessionStream>, Status> {
        let mut messages = request.into_inner();
        let (served, checked) = (self.served.clone(), self.checked.clone());
        tokio::spawn(async move {
            while let Some(Ok(message)) = messages.next().await {
                match message.message {
                    Some(Message::Served(new)) => drop(served.send_replace(new)),
                    Some(Message::Checked(new)) => drop(checked.send_replace(new)),
                    _ => {}
                }
            }
        });
        Ok(Response::new(WatchStream::new(self.tables.subscribe()).map(Ok).boxed()))
    }

    async fn invoke_function(
        &self,
        _: Request<InvokeFunctionRequest>,
    ) -> Result<Response<InvokeFunctionResponse>, Status> {
        self.function.invoke("call").map(Response::new)
    }

    async fn invoke_functions(
        &self,
        request: Request<Streaming<InvokeFunctionRequest>>,
    ) -> Result<Response<Self::InvokeFunctionsStream>, Status> {
        self.function.serve(request.into_inner()).map(Response::new)
    }
}

impl Controller {
    /// Sends a table as it is.
    pub(crate) fn send(&self, table: Table) {
        self.tables.send_replace(table);
    }
}

/// An edge, and what ends it when it is dropped.
type Running = (JoinHandle<Result<(), EdgeError>>, oneshot::Sender<()>);

/// A controller and an edge.
pub(crate) struct World {
    pub(crate) controller: Controller,
    server: JoinHandle<()>,
    edge: Option<Running>,
    pub(crate) config: Config,
    folder: TempDir,
}

impl World {
    /// Both, with this table in use.
    pub(crate) async fn with(table: Table) -> Result<Self> {
        let mut world = Self::without_edge(table).await?;
        world.start();
        world.serves_newest().await?;
        Ok(world)
    }

    /// The controller alone.
    pub(crate) async fn without_edge(table: Table) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let controller = Controller {
            tables: watch::Sender::new(table),
            served: watch::Sender::default(),
            checked: watch::Sender::default(),
            function: functions::Function::default(),
        };
        let service = EdgeControlServer::new(controller.clone());
        let serving = Server::builder().add_service(service).serve_with_incoming(TcpListenerStream::new(listener));
        let server = tokio::spawn(async move { drop(serving.await) });
        let config = Config {
            controllers: vec![address.to_string()],
            data_dir: folder.path().join("edge"),
            machine: Some("here".into()),
            ..Config::default()
        };
        Ok(Self { controller, server, edge: None, config, folder })
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub(crate) fn start(&mut self) {
        let (stop, stopped) = oneshot::channel();
        let shutdown = async move { drop(stopped.await) };
        self.edge = Some((tokio::spawn(drydock_edge::run(self.config.clone(), shutdown)), stop));
    }

    /// Ends the edge in good order.
    pub(crate) async fn stop(&mut self) -> Result<()> {
        let (edge, stop) = self.edge.take().context("no edge runs")?;
        drop(stop);
        Ok(tokio::time::timeout(WAIT_MAX, edge).await???)
    }

    /// No controller answers from here on.
    pub(crate) fn lose_controller(&self) {
        self.server.abort();
    }

    /// Sends a table with the next number, and waits until it is served.
    pub(crate) async fn update(&self, change: impl FnOnce(&mut Table)) -> Result<()> {
        self.controller.tables.send_modify(|table| {
            change(table);
            table.number += 1;
        });
        self.serves_newest().await
    }

    pub(crate) async fn serves_newest(&self) -> Result<()> {
        let number = self.controller.tables.borrow().number;
        self.served(|served| served.number == number).await.map(drop)
    }

    /// What the edge says that it serves, once that is so.
    pub(crate) async fn served(&self, is_so: impl FnMut(&Served) -> bool) -> Result<Served> {
        wait_for(&self.controller.served, is_so).await
    }

    /// The same of its checks.
    pub(crate) async fn checked(&self, is_so: impl FnMut(&Checked) -> bool) -> Result<Checked> {
        wait_for(&self.controller.checked, is_so).await
    }

    /// Where the first listener answers.
    pub(crate) async fn place(&self) -> Result<SocketAddr> {
        let served = self.served(|served| served.places.first().is_some_and(|place| !place.address.is_empty())).await?;
        Ok(served.places.first().context("there's a place")?.address.parse()?)
    }
}

async fn wait_for<T: Clone + std::fmt::Debug>(sender: &watch::Sender<T>, is_so: impl FnMut(&T) -> bool) -> Result<T> {
    let mut receiver = sender.subscribe();
    let found = tokio::time::timeout(WAIT_MAX, receiver.wait_for(is_so)).await;
    let found = found.map(|found| found.map(|found| found.clone()));
    found.with_context(|| format!("it isn't so: {:?}", *sender.borrow()))?.context("the controller is gone")
}

impl Drop for World {
    fn drop(&mut self) {
        if let Some((edge, _)) = &self.edge {
            edge.abort();
        }
        self.server.abort();
    }
}
