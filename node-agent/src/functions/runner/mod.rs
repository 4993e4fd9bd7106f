//! The first process of an execution environment. It takes one invocation at a time from its agent, starts the function's runtime when
//! there is none, and writes Lambda's lines to the log. AWS's own emulator doesn't survive concurrent invocations, and isn't in every image.

mod api;
mod extensions;
mod log;
mod runtime;
mod segments;
mod trust;

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::path::Path;
use std::time::Duration;

use drydock_model::lambda::{IDLE_SECONDS_MAX, LAUNCH, Launch, RESPONSE_BYTES_MAX, START_SECONDS_MAX, error_payload};
use drydock_proto::agent::{FunctionCall, FunctionOutcome, FunctionResult};
use log::{Log, Output};
pub(crate) use runtime::role_keys;
use runtime::{Failure, Runtime, Starter};
use segments::Daemon;
use tokio::net::UnixStream;
use tokio::time::Instant;

use super::SOCKET_FOLDER;
use super::frames::Connection;

/// The addresses of the Runtime API and of the X-Ray daemon.
const ADDRESSES: [&str; 2] = ["127.0.0.1:9001", "127.0.0.1:2000"];
/// The pause between two attempts to reach the agent.
const CONNECT_PAUSE: Duration = Duration::from_millis(100);

struct Runner {
    launch: Launch,
    starter: Starter,
    log: Log,
    daemon: Daemon,
    /// Absent before the first invocation, and after a failure.
    runtime: Option<Runtime>,
}

/// The figures of an invocation.
#[derive(Default)]
struct Report {
    /// Only if the runtime had to be started.
    init: Option<Duration>,
    duration: Duration,
    memory_mib: u64,
}

/// Runs until the environment is idle for too long, or until `shutdown` completes. An invocation is always finished first. An empty
/// command stands for the bootstrap file of the function's runtime.
///
/// # Errors
/// The process wasn't started by an agent, or the Runtime API's port is taken.
pub async fn run(command: Vec<OsString>, shutdown: impl Future<Output = ()>) -> io::Result<()> {
    let launch =
        serde_json::from_str(&std::env::var(LAUNCH).map_err(|_| io::Error::other("only an agent can start it"))?)?;
    // A log that can't be written must not fail an invocation.
    let output = |bytes: &[u8]| drop(io::stdout().write_all(bytes));
    let (mut runner, mut shutdown) = (Runner::new(launch, command, ADDRESSES, output)?, std::pin::pin!(shutdown));
    let mut connection = None;
    loop {
        let (mut stream, call) = tokio::select! {
            biased;
            () = &mut shutdown => break,
            () = tokio::time::sleep(Duration::from_secs(IDLE_SECONDS_MAX.into())) => break,
            next = next_call(connection.take()) => next,
        };
        if stream.write_acceptance().await.is_ok() {
            let result = runner.invoke(&call).await;
            connection = stream.write(&result).await.ok().map(|()| stream);
        }
    }
    if let Some(runtime) = runner.runtime.take() {
        runtime.shut_down().await;
        runner.log.end_output();
    }
    Ok(())
}

/// Waits for an invocation, and connects again whenever the agent restarts.
async fn next_call(mut connection: Option<Connection>) -> (Connection, FunctionCall) {
    loop {
        if connection.is_none() {
            connection =
                UnixStream::connect(Path::new(SOCKET_FOLDER).join("socket")).await.and_then(Connection::new).ok();
        }
        if let Some(mut stream) = connection.take()
            && let Ok(call) = stream.read().await
        {
            return (stream, call);
        }
        tokio::time::sleep(CONNECT_PAUSE).await;
    }
}

impl Runner {
    fn new(launch: Launch, command: Vec<OsString>, [api, daemon]: [&str; 2], output: Output) -> io::Result<Self> {
        let daemon = Daemon::open(daemon)?;
        let starter = Starter::new(&launch, command, api, daemon.address)?;
        Ok(Self { starter, launch, log: Log::open(output)?, daemon, runtime: None })
    }

    async fn invoke(&mut self, call: &FunctionCall) -> FunctionResult {
        let (id, mut report) = (&call.request_id, Report::default());
        self.log.begin();
        let ended = self.attempt(call, &mut report).await;
        let (outcome, payload, status) = match ended {
            Ok((outcome, payload)) => (outcome, payload, String::new()),
            Err(Failure::Reported(payload)) => (FunctionOutcome::Failed, payload, "\tStatus: error".to_owned()),
            Err(Failure::Late(seconds)) => {
                let message = format!("RequestId: {id} Error: Task timed out after {seconds}.00 seconds");
                (FunctionOutcome::Failed, error_payload("Sandbox.Timedout", &message), "\tStatus: timeout".to_owned())
            }
            Err(Failure::Broken(kind, why)) => {
                let message = format!("RequestId: {id} Error: {why}");
                self.log.line(&message);
                (FunctionOutcome::Failed, error_payload(kind, &message), format!("\tStatus: error\tError Type: {kind}"))
            }
        };
        let millis = |time: Duration| format!("{:.2} ms", time.as_secs_f64() * 1_000.0);
        let billed = (report.duration + report.init.unwrap_or_default()).as_micros().div_ceil(1_000);
        let init = report.init.map(|time| format!("\tInit Duration: {}", millis(time))).unwrap_or_default();
        self.log.line(&format!(
            "END RequestId: {id}\nREPORT RequestId: {id}\tDuration: {}\tBilled Duration: {billed} ms\tMemory Size: {} MB\t\
             Max Memory Used: {} MB{init}{status}\t",
            millis(report.duration),
            self.launch.memory_mib,
            report.memory_mib,
        ));
        let log = if call.wants_log { self.log.tail() } else { Vec::new() };
        let [duration_ms, billed_ms] =
            [report.duration.as_micros().div_ceil(1_000), billed].map(|ms| ms.try_into().unwrap_or(u32::MAX));
        let segments = self.daemon.take(RESPONSE_BYTES_MAX.saturating_sub(payload.len()));
        FunctionResult {
            request_id: String::new(),
            outcome: outcome.into(),
            payload,
            log,
            duration_ms,
            billed_ms,
            segments,
        }
    }

    /// Runs the handler. After a failure the runtime is gone, and the next invocation starts another.
    async fn attempt(
        &mut self,
        call: &FunctionCall,
        report: &mut Report,
    ) -> Result<(FunctionOutcome, Vec<u8>), Failure> {
        let timeout = self.launch.timeout_seconds;
        let mut warm = self.runtime.take();
        if let Some(runtime) = &mut warm
            && runtime.until_ready(timeout).await.is_err()
        {
            warm = None;
        }
        let ready = match warm {
            Some(runtime) => Ok(runtime),
            None => {
                let started = Instant::now();
                let cold = self.initialized().await;
                report.init = Some(started.elapsed());
                cold
            }
        };
        self.log.line(&format!("START RequestId: {} Version: {}", call.request_id, self.launch.version));
        let (mut runtime, started) = (ready?, Instant::now());
        let ended = runtime.invoke(call, timeout).await;
        (report.duration, report.memory_mib) = (started.elapsed(), runtime.peak_memory_mib());
        if ended.is_ok() {
            self.runtime = Some(runtime);
        } else {
            runtime.shut_down().await;
        }
        ended
    }

    async fn initialized(&self) -> Result<Runtime, Failure> {
        let mut runtime = self.starter.start(&self.log).await?;
        runtime.until_ready(START_SECONDS_MAX).await.map(|()| runtime)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// A runtime whose event says how it behaves. Its responses have the id of its process.
    const RUNTIME: &str = r#"
import http.client, json, os, signal, socket, sys, time
def post(path, body):
    api.request("POST", "/2018-06-01/runtime" + path, body)
    response = api.getresponse()
    response.read()
    return response.status
api = http.client.HTTPConnection(os.environ["AWS_LAMBDA_RUNTIME_API"])
if sys.argv[1] == "broken":
    post("/init/error", '{"errorType": "Runtime.ImportModuleError"}')
    sys.exit(1)
def extension(method, path, body, headers):
    api.request(method, "/2020-01-01/extension" + path, body, headers)
    response = api.getresponse()
    return response.status, response.headers["Lambda-Extension-Identifier"], json.load(response)
signal.signal(signal.SIGTERM, lambda *_: os.write(1, b"got SIGTERM"))
if sys.argv[1] == "extended":
    bodies = ["{", '{"events": ["SHUTDOWN"]}', "{}", '{"events": ["INVOKE"]}']
    registered = [extension("POST", "/register", body, {"Lambda-Extension-Name": "a"}) for body in bodies]
    assert [status for status, _, _ in registered] == [403, 403, 200, 200]
    assert extension("GET", "/event/next", None, {})[0] == 403
while True:
    api.request("GET", "/2018-06-01/runtime/invocation/next")
    response = api.getresponse()
    event, path = json.load(response), "/invocation/" + response.headers["Lambda-Runtime-Aws-Request-Id"]
    print("handling", event, end="", flush=True)
    if event == "trace":
        host, port = os.environ["AWS_XRAY_DAEMON_ADDRESS"].split(":")
        socket.socket(type=socket.SOCK_DGRAM).sendto(b'{"format": "json"}\n{"id": 1}', (host, int(port)))
    if event == "hang": time.sleep(600)
    if event == "crash": sys.exit(3)
    if event == "quit": sys.exit(0)
    if event == "raise": post(path + "/error", '{"errorType": "KeyError"}')
    elif event == "extension":
        headers = {"Lambda-Extension-Identifier": registered[3][1]}
        post(path + "/response", json.dumps(extension("GET", "/event/next", None, headers)[2]))
    elif event.startswith("cut"):
        trailers = f"Lambda-Runtime-Function-Error-Type: Cut\r\nLambda-Runtime-Function-Error-Body: {event[3:]}\r\n"
        api.request("POST", f"/2018-06-01/runtime{path}/response", f"1\r\n7\r\n0\r\n{trailers}\r\n", {"Transfer-Encoding": "chunked"})
        api.getresponse().read()
    elif event == "flood": post(path + "/response", "x" * 6291557)
    else:
        left = int(response.headers["Lambda-Runtime-Deadline-Ms"]) - time.time() * 1000
        post(path + "/response", json.dumps([os.getpid(), post("/invocation/other/response", "1"), left]))
    if event == "leave": sys.exit(0)
"#;

    fn runner(mode: &str, timeout_seconds: u32) -> Runner {
        let launch = Launch { version: "7".to_owned(), timeout_seconds, memory_mib: 128, ..Launch::default() };
        Runner::new(launch, ["python3", "-c", RUNTIME, mode].map(OsString::from).into(), ["127.0.0.1:0"; 2], |_| {})
            .unwrap()
    }

    /// Whether the invocation succeeded, its payload and its log.
    async fn invoke(runner: &mut Runner, event: &str) -> (bool, Value, String) {
        let payload = json!(event).to_string().into_bytes();
        let call = FunctionCall { request_id: "ID".to_owned(), payload, wants_log: true, ..FunctionCall::default() };
        let result = runner.invoke(&call).await;
        let succeeded = result.outcome() == FunctionOutcome::Succeeded;
        (succeeded, serde_json::from_slice(&result.payload).unwrap(), String::from_utf8(result.log).unwrap())
    }

    #[tokio::test]
    #[ignore = "needs python"]
    async fn a_warm_runtime_is_used_again_and_the_log_has_lambdas_lines() {
        let mut runner = runner("", 600);
        let (succeeded, first, log) = invoke(&mut runner, "hello").await;
        assert!(succeeded && first[1] == 400, "a response to another request must be refused: {first}");
        assert!((500_000.0..=600_000.0).contains(&first[2].as_f64().unwrap()), "{first}");
        assert!(
            log.starts_with(
                "START RequestId: ID Version: 7\nhandling hello\nEND RequestId: ID\nREPORT RequestId: ID\tDuration: "
            ),
            "{log}"
        );
        assert!(!cfg!(target_os = "linux") || !log.contains("Max Memory Used: 0 MB"), "{log}");
        assert!(log.contains("\tMemory Size: 128 MB\t") && log.contains("\tInit Duration: "), "{log}");
        let (_, second, log) = invoke(&mut runner, "again").await;
        assert!(second[0] == first[0] && !log.contains("Init Duration") && !log.contains("hello"), "{second} {log}");
    }

    #[tokio::test]
    #[ignore = "needs python"]
    async fn a_failure_gets_lambdas_error_and_the_next_invocation_works() {
        let mut runner = runner("", 600);
        let mut process = invoke(&mut runner, "hello").await.1[0].take();
        let too_large = "Response payload size exceeded maximum allowed payload size (6291556 bytes).";
        for (event, kind, message, restarts) in [
            ("raise", "KeyError", None, false),
            ("cut", "Cut", Some("The function failed while it sent its response."), false),
            // The trailer has {"errorType":"EOF"} in base64.
            ("cut eyJlcnJvclR5cGUiOiJFT0YifQ==", "EOF", None, false),
            ("flood", "Function.ResponseSizeTooLarge", Some(too_large), false),
            ("crash", "Runtime.ExitError", Some("RequestId: ID Error: Runtime exited with error: exit status 3"), true),
            ("quit", "Runtime.ExitError", Some("RequestId: ID Error: Runtime exited without providing a reason"), true),
            ("hang", "Sandbox.Timedout", Some("RequestId: ID Error: Task timed out after 1.00 seconds"), true),
        ] {
            // The previous invocation's runtime must be ready before the short timeout applies.
            runner.runtime.as_mut().unwrap().until_ready(600).await.ok().unwrap();
            runner.launch.timeout_seconds = if event == "hang" { 1 } else { 600 };
            let (succeeded, error, _) = invoke(&mut runner, event).await;
            assert_eq!(
                (succeeded, error["errorType"].as_str(), error["errorMessage"].as_str()),
                (false, Some(kind), message)
            );
            runner.launch.timeout_seconds = 600;
            let (succeeded, mut next, _) = invoke(&mut runner, "hello").await;
            assert_eq!((succeeded, next[0] != process), (true, restarts), "after {event}");
            process = next[0].take();
        }
        assert!(invoke(&mut runner, "leave").await.0);
        assert!(invoke(&mut runner, "hello").await.0, "a runtime that exits between invocations fails neither");
    }

    #[tokio::test]
    #[ignore = "needs python"]
    async fn an_internal_extension_gets_invocations_and_its_runtime_gets_sigterm() {
        for mode in ["extended", "plain"] {
            let mut runner = runner(mode, 600);
            assert!(invoke(&mut runner, "hello").await.0);
            if mode == "extended" {
                let (_, event, _) = invoke(&mut runner, "extension").await;
                assert!(event["eventType"] == "INVOKE" && event["requestId"] == "ID", "{event}");
            }
            runner.launch.timeout_seconds = 1;
            let (_, _, log) = invoke(&mut runner, "hang").await;
            assert_eq!(log.contains("got SIGTERM"), mode == "extended", "{log}");
        }
    }

    #[tokio::test]
    #[ignore = "needs python"]
    async fn a_segment_goes_with_the_result_of_its_invocation() {
        let mut runner = runner("", 600);
        for (event, expected) in [(r#""trace""#, &[r#"{"id": 1}"#][..]), ("1", &[])] {
            let call = FunctionCall { request_id: "ID".to_owned(), payload: event.into(), ..FunctionCall::default() };
            assert_eq!(runner.invoke(&call).await.segments, expected);
        }
    }

    #[tokio::test]
    #[ignore = "needs python"]
    async fn a_runtime_that_cannot_start_fails_each_invocation() {
        let mut runner = runner("broken", 600);
        for _ in 0..2 {
            assert_eq!(invoke(&mut runner, "hello").await.1, json!({ "errorType": "Runtime.ImportModuleError" }));
        }
        let mut missing =
            Runner::new(Launch::default(), vec!["/no/bootstrap".into()], ["127.0.0.1:0"; 2], |_| {}).unwrap();
        let error = invoke(&mut missing, "hello").await.1;
        assert!(
            error["errorType"] == "Runtime.InvalidEntrypoint" && error.to_string().contains("/no/bootstrap"),
            "{error}"
        );
    }
}
