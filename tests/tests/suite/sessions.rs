//! ECS Exec as AWS's clients have it: the session of ExecuteCommand, over Session Manager's data channel. A client that is
//! written here always comes; `session-manager-plugin` and the AWS CLI where they are installed.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::{call_in, done};
use drydock_tests::cluster::{CLUSTER, Cluster, Options};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::wait;
use rustix::termios::{Winsize, tcsetwinsize};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::exec::{Screen, pty, task};

/// Payload types of the data channel, as AWS's plugin has them.
const BYTES: u32 = 1;
const SIZE: u32 = 3;
const HANDSHAKE_REQUEST: u32 = 5;
const HANDSHAKE_RESPONSE: u32 = 6;
const HANDSHAKE_COMPLETE: u32 = 7;
/// What AWS's plugin sends at a time.
const PIECE_BYTES: usize = 1_024;
/// More than waits anywhere for a command that doesn't read.
const PASTE_LINES: usize = 20_000;

/// What the client knows; its reading thread changes it.
#[derive(Default)]
struct Seen {
    next: u64,
    is_ready: bool,
    output: Vec<u8>,
    /// Input that isn't acknowledged.
    waiting: BTreeMap<u64, Vec<u8>>,
    closed: Option<Value>,
}

/// A client of a session, which does as AWS's plugin does.
struct Client {
    writer: Arc<Mutex<TcpStream>>,
    seen: Arc<Mutex<Seen>>,
    sent: u64,
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A WebSocket's frame, masked with zeros: so its payload stays as it is.
fn frame(opcode: u8, payload: &[u8]) -> Vec<u8> {
    let mut out = vec![0x80 | opcode];
    match u16::try_from(payload.len()) {
        Ok(length) if length < 126 => out.push(0x80 | length.to_be_bytes()[1]),
        Ok(length) => out.extend([&[0x80 | 126], &length.to_be_bytes()[..]].concat()),
        Err(_) => out.extend([&[0x80 | 127], &(payload.len() as u64).to_be_bytes()[..]].concat()),
    }
    out.extend([0; 4]);
    out.extend(payload);
    out
}

/// A message of the data channel.
fn message(kind: &str, sequence: u64, payload_type: u32, payload: &[u8]) -> Vec<u8> {
    let mut out = 116_u32.to_be_bytes().to_vec();
    out.extend(format!("{kind:<32}").bytes());
    out.extend(1_u32.to_be_bytes());
    out.extend(1_000_u64.to_be_bytes());
    out.extend(sequence.to_be_bytes());
    out.extend(0_u64.to_be_bytes());
    out.extend([7; 16]);
    out.extend(Sha256::digest(payload));
    out.extend(payload_type.to_be_bytes());
    out.extend(u32::try_from(payload.len()).unwrap().to_be_bytes());
    out.extend(payload);
    frame(2, &out)
}

/// The next frame: its opcode and payload.
fn read_frame(from: &mut impl std::io::Read) -> Result<(u8, Vec<u8>)> {
    let mut head = [0; 2];
    from.read_exact(&mut head)?;
    let mut length = [0; 8];
    match head[1] {
        126 => from.read_exact(&mut length[6..])?,
        127 => from.read_exact(&mut length)?,
        short => length[7] = short,
    }
    let mut payload = vec![0; usize::try_from(u64::from_be_bytes(length))?];
    from.read_exact(&mut payload)?;
    Ok((head[0] & 15, payload))
}

impl Client {
    /// Comes to a session of ExecuteCommand.
    fn open(session: &Value) -> Result<Self> {
        let url = session["streamUrl"].as_str().context("a URL")?;
        let (address, path) = url.strip_prefix("ws://").and_then(|url| url.split_once('/')).context(url.to_owned())?;
        let mut socket = TcpStream::connect(address)?;
        write!(
            socket,
            "GET /{path} HTTP/1.1\r\nHost: {address}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
        )?;
        let mut reader = BufReader::new(socket.try_clone()?);
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            ensure!(reader.read_line(&mut head)? > 0, "{head}");
        }
        ensure!(head.starts_with("HTTP/1.1 101") && head.contains("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="), "{head}");
        // The plugin pings from another thread, which may be faster than the one with the token.
        socket.write_all(&frame(9, b"keepalive"))?;
        let token = json!({ "MessageSchemaVersion": "1.0", "RequestId": "r", "TokenValue": session["tokenValue"] });
        socket.write_all(&frame(1, token.to_string().as_bytes()))?;
        let client = Self { writer: Arc::new(Mutex::new(socket)), seen: Arc::default(), sent: 0 };
        let (writer, seen) = (Arc::clone(&client.writer), Arc::clone(&client.seen));
        std::thread::spawn(move || {
            while let Ok((opcode, payload)) = read_frame(&mut reader) {
                let answers = if opcode == 2 { lock(&seen).hear(&payload) } else { Vec::new() };
                for answer in answers {
                    // It is closed from the other side.
                    let _ = lock(&writer).write_all(&answer);
                }
            }
        });
        Ok(client)
    }

    fn say(&mut self, payload_type: u32, payload: &[u8]) -> Result<()> {
        // The answer to the handshake was the first.
        self.sent += 1;
        let bytes = message("input_stream_data", self.sent, payload_type, payload);
        lock(&self.seen).waiting.insert(self.sent, bytes.clone());
        Ok(lock(&self.writer).write_all(&bytes)?)
    }

    /// Waits until what was seen will do. As the plugin does, sends again what isn't acknowledged.
    async fn until<T>(&self, what: &str, look: impl Fn(&Seen) -> Option<T>) -> Result<T> {
        let found = wait::until(what, SETTLE_MAX, async || {
            let (found, again) = {
                let seen = lock(&self.seen);
                let again: Vec<_> = seen.waiting.values().take(64).cloned().collect();
                let end = String::from_utf8_lossy(&seen.output[seen.output.len().saturating_sub(200)..]).into_owned();
                (look(&seen).with_context(|| format!("{} bytes, … {end:?}", seen.output.len())), again)
            };
            if found.is_err() {
                again.iter().try_for_each(|bytes| lock(&self.writer).write_all(bytes))?;
            }
            found
        });
        Ok(found.await?.0)
    }

    async fn shows(&self, text: &str) -> Result<()> {
        self.until(text, |seen| String::from_utf8_lossy(&seen.output).contains(text).then_some(())).await
    }
}

impl Seen {
    /// Takes a message; gives what is answered.
    fn hear(&mut self, bytes: &[u8]) -> Vec<Vec<u8>> {
        let number = |from: usize| u64::from_be_bytes(bytes[from..from + 8].try_into().unwrap());
        let (kind, payload) = (String::from_utf8_lossy(&bytes[4..36]).trim().to_owned(), &bytes[120..]);
        let json = || serde_json::from_slice::<Value>(payload).unwrap_or_default();
        assert_eq!(Sha256::digest(payload)[..], bytes[80..112], "the digest");
        match kind.as_str() {
            "acknowledge" => drop(self.waiting.remove(&json()["AcknowledgedMessageSequenceNumber"].as_u64().unwrap())),
            "channel_closed" => self.closed = Some(json()),
            "output_stream_data" if number(48) == self.next => {
                let acknowledged = json!({
                    "AcknowledgedMessageType": kind, "AcknowledgedMessageId": "", "IsSequentialMessage": true,
                    "AcknowledgedMessageSequenceNumber": self.next,
                });
                self.next += 1;
                let mut answers = vec![message("acknowledge", 0, 0, acknowledged.to_string().as_bytes())];
                match u32::from_be_bytes(bytes[112..116].try_into().unwrap()) {
                    HANDSHAKE_REQUEST => {
                        let action = &json()["RequestedClientActions"][0];
                        assert_eq!(action["ActionParameters"]["SessionType"], "InteractiveCommands");
                        let done = json!({ "ClientVersion": "1", "ProcessedClientActions": [{ "ActionStatus": 1 }] });
                        answers.push(message("input_stream_data", 0, HANDSHAKE_RESPONSE, done.to_string().as_bytes()));
                    }
                    HANDSHAKE_COMPLETE => self.is_ready = true,
                    BYTES => self.output.extend(payload),
                    other => panic!("payload type {other}"),
                }
                return answers;
            }
            _ => {}
        }
        Vec::new()
    }
}

fn execute(cluster: &Cluster, task: &str, command: &str) -> Result<Value> {
    let request = json!({ "cluster": CLUSTER, "task": task, "command": command, "interactive": true });
    Ok(done(&cluster.controllers[0].aws_address, "ExecuteCommand", &request)?["session"].clone())
}

async fn begin() -> Result<(Cluster, String)> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&crate::web("one", "web:1")).await?;
    let task = task(&ecs, "one", true).await?;
    Ok((cluster, task))
}

// rule: 2.5/exec-sessions
#[tokio::test(flavor = "multi_thread")]
async fn a_session_speaks_session_managers_data_channel() -> Result<()> {
    let (cluster, task) = begin().await?;
    let mut shell = Client::open(&execute(&cluster, &task, "sh")?)?;
    shell.until("it is ready", |seen| seen.is_ready.then_some(())).await?;
    shell.say(SIZE, br#"{"cols":90,"rows":30}"#)?;
    shell.say(BYTES, b"echo hello\r")?;
    shell.shows("\nhello\r\n").await?;
    shell.say(BYTES, b"exit\r")?;
    let closed = shell.until("it is closed", |seen| seen.closed.clone()).await?;
    assert_eq!(closed["Output"], "");

    // A token is good once.
    let session = execute(&cluster, &task, "cat")?;
    let mut cat = Client::open(&session)?;
    cat.until("it is ready", |seen| seen.is_ready.then_some(())).await?;
    let second = Client::open(&session)?;

    // A large paste: what comes back must not wait for what goes in.
    let line = [&[b'x'; 79][..], b"\r"].concat();
    for piece in line.repeat(PASTE_LINES).chunks(PIECE_BYTES) {
        cat.say(BYTES, piece)?;
    }
    cat.say(BYTES, b"the end\r")?;
    cat.shows("the end\r\nthe end\r\n").await?;
    let count = lock(&cat.seen).output.iter().filter(|byte| **byte == b'x').count();
    assert_eq!(count, 2 * 79 * PASTE_LINES, "once as it is typed, once as it is said");
    cat.say(BYTES, b"\x03")?;
    cat.until("it is closed", |seen| seen.closed.clone()).await?;
    assert!(!lock(&second.seen).is_ready);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn start_session_gives_a_shell_only_in_tasks_with_ecs_exec() -> Result<()> {
    let (cluster, enabled) = begin().await?;
    let disabled = task(&Ecs { apis: cluster.apis()? }, "one", false).await?;
    let address = &cluster.controllers[0].aws_address;
    let ssm = |operation: &str, request: &Value| {
        call_in(address, "us-east-1/ssm", &format!("AmazonSSM.{operation}"), request)?.json()
    };
    let start = |arn: &str| {
        let described = done(address, "DescribeTasks", &json!({ "tasks": [arn] }))?;
        let runtime_id = described["tasks"][0]["containers"][0]["runtimeId"].as_str().context("a runtime id")?;
        let id = drydock_model::arn::short_name(arn);
        ssm("StartSession", &json!({ "Target": format!("ecs:{CLUSTER}_{id}_{runtime_id}") }))
    };
    assert_eq!(start(&disabled)?["__type"], "TargetNotConnected");
    let session = start(&enabled)?;
    let shell = Client::open(&json!({ "streamUrl": session["StreamUrl"], "tokenValue": session["TokenValue"] }))?;
    shell.shows("# ").await?;
    ssm("TerminateSession", &json!({ "SessionId": session["SessionId"] }))?;
    let closed = shell.until("it is closed", |seen| seen.closed.clone()).await?;
    assert_eq!(closed["Output"], "The session was terminated.");
    cluster.finish().await
}

/// AWS's own clients on a terminal.
// rule: 2.5/exec-sessions
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs aws, session-plugin"]
async fn aws_ecs_execute_command_gives_a_shell() -> Result<()> {
    let (cluster, task) = begin().await?;
    // Often: its threads race.
    for _ in 0..5 {
        let (ours, theirs) = pty()?;
        tcsetwinsize(&ours, Winsize { ws_row: 33, ws_col: 111, ws_xpixel: 0, ws_ypixel: 0 })?;
        let mut command = drydock_tests::aws_clients::client("aws", cluster.folder());
        command.args(["--endpoint-url", &format!("http://{}", cluster.controllers[0].aws_address), "ecs"]);
        command.args(["execute-command", "--interactive", "--command", "sh", "--task", &task]);
        command.stdin(theirs.try_clone()?).stdout(theirs.try_clone()?).stderr(theirs);
        let mut child = command.spawn()?;
        drop(command);
        let mut screen = Screen { terminal: File::from(ours), seen: String::new() };
        screen.types("", "# ")?;
        screen.types("echo hello\n", "\nhello")?;
        screen.types("exit\n", "Exiting session with sessionId")?;
        wait::holds("it ends", SETTLE_MAX, async || {
            // What it still writes must find somebody.
            child.try_wait()?.context("it runs").map(|status| assert!(status.success(), "{status}"))
        })
        .await?;
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs curl"]
async fn a_session_ends_when_its_caller_loses_access() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    cluster.close().await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&crate::web("one", "web:1")).await?;
    let request = json!({ "task": task(&ecs, "one", true).await?, "command": "sh", "interactive": true });
    let web = crate::trust_callers::Web::of(&cluster, &cluster.user("ann", "--role operator")?)?;
    let response = web.json("ecs", "AmazonEC2ContainerServiceV20141113.ExecuteCommand", &request.to_string())?;
    let response: Value = serde_json::from_str(&response.lines().next().context("a body")?.replace("wss://", "ws://"))?;
    let mut shell = Client::open(&response["session"])?;
    shell.until("it is ready", |seen| seen.is_ready.then_some(())).await?;
    cluster.run("user delete ann")?;
    wait::until("the session ends", SETTLE_MAX, async || shell.say(BYTES, b"\r").err().context("it is open")).await?;
    cluster.finish().await
}
