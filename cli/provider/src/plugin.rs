//! The processes of the real provider. Terraform would start one for each phase and alias. Here, equal configurations share one.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use drydock_client::programs::{self, Purpose};
use http::Request;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message as _;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::process::Child;
use tokio::sync::{Mutex, OnceCell};

use crate::Settings;
use crate::protocol::{self, Capabilities, ConfigureRequest, SERVICE, SchemaResponse, framed, unframed};
use crate::schema::Schema;

/// A provider that hasn't announced its socket by then is given up.
const START_MAX: Duration = Duration::from_secs(300);
/// The schemas are one message of many megabytes.
const WINDOW_BYTES: u32 = 64 << 20;
const FRAME_BYTES: u32 = 1 << 20;
/// A failure shows this much of the end of the provider's log.
const LOG_CHARS_SHOWN: usize = 2_000;
const VARIABLES: [(&str, &str); 8] = [
    // A provider refuses to start without this constant of the plugin protocol.
    ("TF_PLUGIN_MAGIC_COOKIE", "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2"),
    // From version 6 on, the provider's waiters skip their fixed delays in the mode of its own recorded tests. It still calls the cluster.
    ("VCR_MODE", "REPLAY_ONLY"),
    // The provider would format every request for a log that nobody reads.
    ("TF_LOG_SDK", "off"),
    ("TF_LOG_PROVIDER_AWS", "off"),
    ("TF_LOG_AWS_BASE", "off"),
    // Much of its start is spent collecting garbage.
    ("GOGC", "400"),
    ("NO_PROXY", ""),
    ("no_proxy", ""),
];

/// One process.
pub(crate) struct Plugin {
    sender: SendRequest<Full<Bytes>>,
    log: PathBuf,
}

impl Plugin {
    /// Calls a method of the provider.
    pub(crate) async fn call(&self, method: &str, message: &[u8]) -> io::Result<Bytes> {
        exchange(self.sender.clone(), format!("{SERVICE}{method}"), framed(message)).await.map_err(|error| {
            io::Error::other(format!("the AWS provider didn't respond to {method}: {error}\n{}", end_of(&self.log)))
        })?
    }

    pub(crate) async fn ask<R: prost::Message + Default>(
        &self,
        method: &str,
        request: &impl prost::Message,
    ) -> io::Result<R> {
        Ok(R::decode(self.call(method, &request.encode_to_vec()).await?)?)
    }
}

/// The inner error is gRPC's status. It has the kind `Unsupported` for a method that this version of the provider lacks.
async fn exchange(mut sender: SendRequest<Full<Bytes>>, path: String, body: Bytes) -> io::Result<io::Result<Bytes>> {
    let request = Request::post(format!("http://provider{path}")).header("content-type", "application/grpc");
    let request = request.header("te", "trailers").body(Full::new(body)).map_err(io::Error::other)?;
    let (head, body) = sender.send_request(request).await.map_err(io::Error::other)?.into_parts();
    let body = body.collect().await.map_err(io::Error::other)?;
    // A response without a message has its status in the headers.
    let trailers = body.trailers().cloned().unwrap_or(head.headers);
    let field = |name: &str| trailers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    Ok(match (field("grpc-status"), unframed(&body.to_bytes())) {
        ("0", Some(message)) => Ok(message),
        ("12", _) => Err(io::ErrorKind::Unsupported.into()),
        (status, _) => Err(io::Error::other(format!("the AWS provider failed ({status}): {}", field("grpc-message")))),
    })
}

fn end_of(log: &Path) -> String {
    let text = std::fs::read_to_string(log).unwrap_or_default();
    text.chars().skip(text.chars().count().saturating_sub(LOG_CHARS_SHOWN)).collect()
}

/// A process with its response to `Configure`.
type Configured = (Arc<Plugin>, Bytes);

pub(crate) struct Plugins {
    program: PathBuf,
    /// Has the sockets and the logs.
    folder: PathBuf,
    /// The variables that lead to the cluster.
    variables: Vec<(&'static str, String)>,
    children: Mutex<Vec<Child>>,
    /// It serves the calls that need no configuration, and gets the first configuration too.
    first: OnceCell<Arc<Plugin>>,
    /// The stack's types. Terraform would spend seconds on the schemas of all others.
    types: BTreeSet<String>,
    schemas: OnceCell<SchemaResponse>,
    configured: Mutex<BTreeMap<Bytes, Arc<OnceCell<Configured>>>>,
}

impl Plugins {
    pub(crate) fn new(settings: &Settings, folder: &Path, variables: Vec<(&'static str, String)>) -> Self {
        Self {
            program: settings.program.clone(),
            types: settings.types.clone(),
            folder: folder.to_owned(),
            variables,
            children: Mutex::default(),
            first: OnceCell::new(),
            schemas: OnceCell::new(),
            configured: Mutex::default(),
        }
    }

    pub(crate) async fn first(&self) -> io::Result<&Arc<Plugin>> {
        self.first.get_or_try_init(|| self.start()).await
    }

    pub(crate) async fn schemas(&self) -> io::Result<&SchemaResponse> {
        let read = async || {
            let mut schemas = SchemaResponse::decode(self.first().await?.call("GetSchema", &[]).await?)?;
            schemas.resources.retain(|name, _| self.types.contains(name));
            schemas.data_sources.retain(|name, _| self.types.contains(name));
            io::Result::Ok(schemas)
        };
        self.schemas.get_or_try_init(read).await
    }

    pub(crate) async fn resource_schema(&self, type_name: &str) -> io::Result<Schema> {
        Self::find(&self.schemas().await?.resources, type_name)
    }

    pub(crate) async fn lookup_schema(&self, type_name: &str) -> io::Result<Schema> {
        Self::find(&self.schemas().await?.data_sources, type_name)
    }

    fn find(schemas: &BTreeMap<String, Vec<u8>>, type_name: &str) -> io::Result<Schema> {
        let encoded = schemas.get(type_name);
        Schema::decode(encoded.ok_or_else(|| io::Error::other(format!("the AWS provider has no type {type_name}")))?)
    }

    /// The process that has this configuration.
    pub(crate) async fn configure(&self, request: &ConfigureRequest) -> io::Result<Configured> {
        let mut configured = self.configured.lock().await;
        let is_first = configured.is_empty();
        let cell = configured.entry(request.config.msgpack.clone()).or_default().clone();
        drop(configured);
        let configure = async || {
            let needs_schemas = !Capabilities::decode(self.schemas().await?.capabilities.clone())?.is_schema_optional;
            let plugin = if is_first { self.first().await?.clone() } else { self.start().await? };
            if needs_schemas && !is_first {
                plugin.call("GetSchema", &[]).await?;
            }
            let response = plugin.call("Configure", &request.encode_to_vec()).await?;
            io::Result::Ok((plugin, response))
        };
        cell.get_or_try_init(configure).await.cloned()
    }

    async fn start(&self) -> io::Result<Arc<Plugin>> {
        let mut children = self.children.lock().await;
        let log = self.folder.join(format!("{}.log", children.len()));
        let mut command = programs::async_command(&self.program, Purpose::Own);
        command.envs(VARIABLES).envs(self.variables.iter().cloned());
        command.env("PLUGIN_PROTOCOL_VERSIONS", protocol::VERSION.to_string());
        command.env("TMPDIR", &self.folder).env("VCR_PATH", &self.folder);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(std::fs::File::create(&log)?).kill_on_drop(true);
        let mut child = command.spawn()?;
        let output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        children.push(child);
        drop(children);

        let mut lines = BufReader::new(output).lines();
        let line = tokio::time::timeout(START_MAX, lines.next_line()).await??.unwrap_or_default();
        // The line has the versions of the handshake and of the protocol, and then the socket.
        let [_, _, "unix", socket, ..] = line.split('|').collect::<Vec<_>>()[..] else {
            return Err(io::Error::other(format!("the AWS provider didn't start: {line}\n{}", end_of(&log))));
        };
        let stream = TokioIo::new(UnixStream::connect(socket).await?);
        let mut builder = Builder::new(TokioExecutor::new());
        builder.initial_stream_window_size(WINDOW_BYTES).initial_connection_window_size(WINDOW_BYTES);
        let (sender, connection) =
            builder.max_frame_size(FRAME_BYTES).handshake(stream).await.map_err(io::Error::other)?;
        tokio::spawn(connection);
        // The provider would block on its output if nobody took it.
        tokio::spawn(exchange(sender.clone(), "/plugin.GRPCStdio/StreamStdio".to_owned(), framed(&[])));
        tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
        Ok(Arc::new(Plugin { sender, log }))
    }

    pub(crate) async fn stop(&self) {
        for child in self.children.lock().await.iter_mut() {
            // A process that can't be killed has ended already.
            let _ = child.kill().await;
        }
    }
}
