//! The processes of a function's runtime, from their start to their exit, and their side of one invocation.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::FileExt as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse as _, Response};
use drydock_model::lambda::{LAUNCH, Launch, RESPONSE_BYTES_MAX, VARIABLES, error_payload};
use drydock_proto::agent::{FunctionCall, FunctionOutcome};
use drydock_tls::{TASK_TOKEN_PREFIX, plain_http};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value;
use tokio::process::{Child, Command};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::api::{self, Request, Requests, Responder};
use super::extensions::Extensions;
use super::log::Log;
use super::{SOCKET_FOLDER, trust};

/// Variables that the runtime doesn't get. With ECS's variables, libraries would take the function for a task.
const HIDDEN: [&str; 5] =
    [LAUNCH, VARIABLES, "ECS_AGENT_URI", "ECS_CONTAINER_METADATA_URI", "ECS_CONTAINER_METADATA_URI_V4"];
/// The agent's endpoint in the task's network.
const ENDPOINT: &str = "169.254.170.2";
/// Bytes of the endpoint's response with a role's keys. A larger response counts as no keys.
const KEYS_BYTES_MAX: u64 = 64 * 1_024;
/// After this wait for the role's keys, the runtime starts without them. SDKs then ask the agent themselves.
const KEYS_WAIT_MAX: Duration = Duration::from_secs(2);
/// As on AWS, a runtime with an internal extension has this long after SIGTERM, and is then killed.
const SHUTDOWN_MAX: Duration = Duration::from_millis(500);
/// Bytes that are read of a process's status file. The figures for memory are near its beginning.
const STATUS_BYTES: usize = 4_096;

/// Why a runtime is of no further use.
pub(super) enum Failure {
    /// Its initialization failed with this payload.
    Reported(Vec<u8>),
    /// It took more than this many seconds.
    Late(u32),
    /// Lambda's type for the error, and the reason.
    Broken(&'static str, String),
}

/// Starts the runtime, as often as necessary.
pub(super) struct Starter {
    command: Vec<OsString>,
    execution_environment: String,
    listener: std::net::TcpListener,
    daemon: SocketAddr,
}

/// A runtime that was started. Dropping it kills its processes.
pub(super) struct Runtime {
    child: Child,
    group: Option<Pid>,
    /// The status file of the first process. It stays open, because every invocation reads it.
    status: Option<File>,
    requests: Requests,
    /// The runtime's open request for the next event.
    waiting: Option<Responder>,
    extensions: Extensions,
    _api: AbortOnDropHandle<()>,
}

/// The role's keys as variables, if they are Drydock's own keys. Keys for a real account would expire.
pub(crate) async fn role_keys() -> Option<[(&'static str, String); 3]> {
    let path = std::env::var("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").ok()?;
    std::env::var("AWS_ENDPOINT_URL")
        .ok()
        .filter(|url| url.contains(ENDPOINT) || url.contains(drydock_model::published::AWS_HOST))?;
    let response = plain_http::get((ENDPOINT, 80), ENDPOINT, &path, KEYS_BYTES_MAX).await.ok()?;
    let keys: Value = serde_json::from_slice(response.body()).ok()?;
    let names = [
        ("AWS_ACCESS_KEY_ID", "AccessKeyId"),
        ("AWS_SECRET_ACCESS_KEY", "SecretAccessKey"),
        ("AWS_SESSION_TOKEN", "Token"),
    ];
    let variables = names.map(|(name, field)| (name, keys[field].as_str().unwrap_or_default().to_owned()));
    keys["Token"].as_str()?.starts_with(TASK_TOKEN_PREFIX).then_some(variables)
}

impl Starter {
    pub(super) fn new(launch: &Launch, mut command: Vec<OsString>, api: &str, daemon: SocketAddr) -> io::Result<Self> {
        if command.is_empty() {
            let is_custom = launch.runtime.starts_with("provided");
            let in_opt =
                is_custom && !Path::new("/var/task/bootstrap").exists() && Path::new("/opt/bootstrap").exists();
            let folder = if in_opt {
                "/opt"
            } else if is_custom {
                "/var/task"
            } else {
                "/var/runtime"
            };
            command.push(format!("{folder}/bootstrap").into());
        }
        let listener = std::net::TcpListener::bind(api)?;
        listener.set_nonblocking(true)?;
        let runtime = if launch.runtime.is_empty() { "Image" } else { &launch.runtime };
        Ok(Self { command, execution_environment: format!("AWS_Lambda_{runtime}"), listener, daemon })
    }

    pub(super) async fn start(&self, log: &Log) -> Result<Runtime, Failure> {
        let keys = tokio::time::timeout(KEYS_WAIT_MAX, role_keys()).await.ok().flatten();
        let own: BTreeMap<String, String> =
            serde_json::from_str(&std::env::var(VARIABLES).unwrap_or_default()).unwrap_or_default();
        let configured = |name: &str| own.get(name).cloned().or_else(|| std::env::var(name).ok());
        let bundles = trust::variables(Path::new(SOCKET_FOLDER), Path::new(trust::BUNDLE_FOLDER), configured)
            // Most functions never use the endpoint, so they should still run.
            .inspect_err(|error| log.line(&format!("The function won't trust Drydock's HTTPS endpoint: {error}")))
            .unwrap_or_default();
        let (program, arguments) = self.command.split_at(1);
        let spawn = || -> io::Result<Runtime> {
            let mut command = Command::new(&program[0]);
            HIDDEN
                .iter()
                .fold(&mut command, Command::env_remove)
                .args(arguments)
                .envs(keys.into_iter().flatten())
                .env("AWS_XRAY_DAEMON_ADDRESS", self.daemon.to_string())
                .env("AWS_XRAY_CONTEXT_MISSING", "LOG_ERROR")
                .envs(own)
                .envs(bundles);
            command
                .env("AWS_EXECUTION_ENV", &self.execution_environment)
                .env("AWS_LAMBDA_RUNTIME_API", self.listener.local_addr()?.to_string());
            let extensions = Extensions::default();
            let (requests, api) = api::serve(&self.listener, &extensions)?;
            let child =
                command.stdin(Stdio::null()).stdout(log.writer()?).stderr(log.writer()?).process_group(0).spawn()?;
            let group = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
            let status = child.id().and_then(|id| File::open(format!("/proc/{id}/status")).ok());
            Ok(Runtime { child, group, status, requests, waiting: None, extensions, _api: api })
        };
        spawn().map_err(|error| {
            Failure::Broken("Runtime.InvalidEntrypoint", format!("{} can't be started: {error}", program[0].display()))
        })
    }
}

fn exited(status: io::Result<ExitStatus>) -> Failure {
    let why = match status.map(|status| (status.code(), status.signal().unwrap_or_default())) {
        Ok((Some(0), _)) => "without providing a reason".to_owned(),
        Ok((Some(code), _)) => format!("with error: exit status {code}"),
        Ok((None, 6)) => "with error: signal: aborted".to_owned(),
        Ok((None, 9)) => "with error: signal: killed".to_owned(),
        Ok((None, 11)) => "with error: signal: segmentation fault".to_owned(),
        Ok((None, signal)) => format!("with error: signal: {signal}"),
        Err(error) => format!("with error: {error}"),
    };
    Failure::Broken("Runtime.ExitError", format!("Runtime exited {why}"))
}

fn event(call: &FunctionCall, deadline_ms: u128) -> Response {
    let headers = [
        ("content-type", "application/json"),
        ("lambda-runtime-aws-request-id", &call.request_id),
        ("lambda-runtime-deadline-ms", &deadline_ms.to_string()),
        ("lambda-runtime-invoked-function-arn", &call.function_arn),
        ("lambda-runtime-trace-id", &call.trace_id),
        ("lambda-runtime-client-context", &call.client_context),
    ];
    let mut response = call.payload.clone().into_response();
    for (name, value) in headers.into_iter().filter(|(_, value)| !value.is_empty()) {
        if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
            response.headers_mut().insert(name, value);
        }
    }
    response
}

/// Responds to a runtime that has posted a payload, and returns that payload or else Lambda's error.
fn take(payload: Option<Vec<u8>>, responder: Responder) -> Result<Vec<u8>, Vec<u8>> {
    let Some(payload) = payload else {
        let message =
            format!("Response payload size exceeded maximum allowed payload size ({RESPONSE_BYTES_MAX} bytes).");
        drop(responder.send(api::refusal(StatusCode::PAYLOAD_TOO_LARGE, "RequestEntityTooLarge", &message)));
        return Err(error_payload("Function.ResponseSizeTooLarge", &message));
    };
    drop(responder.send(api::accepted()));
    Ok(payload)
}

impl Runtime {
    /// The runtime's next request, within this many seconds of a start.
    async fn request(&mut self, start: Instant, seconds: u32) -> Result<(Request, Responder), Failure> {
        tokio::select! {
            biased;
            () = tokio::time::sleep_until(start + Duration::from_secs(seconds.into())) => Err(Failure::Late(seconds)),
            Some(request) = self.requests.recv() => Ok(request),
            status = self.child.wait() => Err(exited(status)),
        }
    }

    /// Waits until the runtime asks for an event.
    pub(super) async fn until_ready(&mut self, seconds: u32) -> Result<(), Failure> {
        let start = Instant::now();
        while self.waiting.as_ref().is_none_or(Responder::is_closed) {
            match self.request(start, seconds).await? {
                (Request::Next, responder) => self.waiting = Some(responder),
                (Request::InitError(payload), responder) => {
                    return Err(Failure::Reported(take(payload, responder).unwrap_or_else(|error| error)));
                }
                _ => {}
            }
        }
        self.child.try_wait().transpose().map_or(Ok(()), |status| Err(exited(status)))
    }

    /// Gives a ready runtime an event, and waits for its result.
    pub(super) async fn invoke(
        &mut self,
        call: &FunctionCall,
        seconds: u32,
    ) -> Result<(FunctionOutcome, Vec<u8>), Failure> {
        let (start, deadline) = (Instant::now(), SystemTime::now() + Duration::from_secs(seconds.into()));
        let deadline_ms = deadline.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
        self.extensions.announce(call, deadline_ms);
        loop {
            if let Some(waiting) = self.waiting.take() {
                drop(waiting.send(event(call, deadline_ms)));
            }
            let (outcome, payload, responder) = match self.request(start, seconds).await? {
                (Request::Response { id, payload }, responder) if id == call.request_id => {
                    (FunctionOutcome::Succeeded, payload, responder)
                }
                (Request::Error { id, payload }, responder) if id == call.request_id => {
                    (FunctionOutcome::Failed, payload, responder)
                }
                (Request::Next, responder) => {
                    self.waiting = Some(responder);
                    continue;
                }
                (_, responder) => {
                    drop(responder.send(api::refusal(
                        StatusCode::BAD_REQUEST,
                        "InvalidRequestID",
                        "Invalid request ID",
                    )));
                    continue;
                }
            };
            return Ok(take(payload, responder)
                .map_or_else(|error| (FunctionOutcome::Failed, error), |payload| (outcome, payload)));
        }
    }

    /// Ends the runtime. Lambda sends SIGTERM first only if an extension has registered.
    pub(super) async fn shut_down(mut self) {
        if let Some(group) = self.group.filter(|_| !self.extensions.is_empty())
            && kill_process_group(group, Signal::TERM).is_ok()
        {
            drop(tokio::time::timeout(SHUTDOWN_MAX, self.child.wait()).await);
        }
    }

    /// The most memory that the runtime's first process has used, or 0 once that process has exited.
    pub(super) fn peak_memory_mib(&self) -> u64 {
        self.status.as_ref().and_then(peak_memory_kib).map_or(0, |kib| kib.div_ceil(1_024))
    }
}

fn peak_memory_kib(status: &File) -> Option<u64> {
    let mut bytes = [0; STATUS_BYTES];
    let length = status.read_at(&mut bytes, 0).ok()?;
    let figure = bytes[..length].split(|byte| *byte == b'\n').find_map(|line| line.strip_prefix(b"VmHWM:"))?;
    str::from_utf8(figure).ok()?.trim().trim_end_matches(" kB").parse().ok()
}

impl Drop for Runtime {
    fn drop(&mut self) {
        if let Some(group) = self.group {
            // The processes may all have exited.
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}
