//! `drydock exec`: runs a command in a container, with this terminal or these files as its own. It ends with the command's
//! exit code; when it ends before, the command ends, too.

use std::collections::BTreeSet;
use std::io::IsTerminal as _;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use drydock_client::client::{ControlApi, Kind, refused};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::locate::Subject;
use drydock_client::output::terminal;
use drydock_client::output::terminal::{Changed, Output, Stream};
use drydock_client::output::words::short_id;
use drydock_client::{ids, pages};
use drydock_model::arn::short_name;
use drydock_proto::control::exec_input::Item as In;
use drydock_proto::control::exec_output::Item as Out;
use drydock_proto::control::{
    EndOfInput, ExecCommand, ExecInput, ExecOutput, ExecRequest, ExecTarget, TerminalSize, exec_request,
};
use drydock_proto::ecs::ListTasksRequest;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

/// Messages to the command that wait for the network. Then reading waits.
const MESSAGES_MAX: usize = 4;
/// What is run where no command is given.
const SHELL: &str = "/bin/sh";
/// A second signal after this long isn't the first one heard twice: the command is given up.
const AGAIN_AFTER: Duration = Duration::from_millis(200);
/// What a process leaves as exit code that a signal has ended, without the signal's number.
const BY_SIGNAL: i32 = 128;

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// A task's id, id prefix or ARN. A service's name selects its newest running task.
    task: String,
    /// The container. Optional if the task has only one container.
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
    /// Passes stdin to the command.
    #[arg(short, long)]
    interactive: bool,
    /// Connects the command to this terminal.
    #[arg(short, long)]
    tty: bool,
    /// The program and its arguments [default: /bin/sh, with -it on a terminal].
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

impl Arguments {
    /// A command in a task's only container. An interactive command gets stdin, and the terminal if there is one.
    #[must_use]
    pub fn new(task: String, command: Vec<String>, interactive: bool) -> Self {
        let tty = interactive && std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
        Self { task, container: None, interactive, tty, command }
    }

    /// The service in which it runs the command, or the task's cluster.
    #[must_use]
    pub fn subject(&self) -> Subject<'_> {
        Subject::task_or_service(&self.task)
    }
}

/// What is said to the command.
type ToCommand = mpsc::Sender<ExecRequest>;

/// Runs the command.
///
/// # Errors
/// ECS's exceptions; the command's own exit code, where it isn't 0; or the connection is lost.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let on_terminal = std::io::stdin().is_terminal();
    let shell = arguments.command.is_empty();
    let tty = arguments.tty || (shell && on_terminal);
    if tty && !on_terminal {
        return Err(Failure::Usage("-t needs a terminal, but stdin isn't a terminal: omit -t".to_owned()));
    }
    let input = arguments.interactive || shell;
    let command = ExecCommand {
        connection: None,
        arguments: if shell { vec![SHELL.to_owned()] } else { arguments.command },
        terminal: tty,
        input,
        size: size().filter(|_| tty),
        environment: std::env::var("TERM")
            .ok()
            .filter(|_| tty)
            .map(|term| ("TERM".to_owned(), term))
            .into_iter()
            .collect(),
    };
    let task = find_task(context, &arguments.task).await?.unwrap_or_else(|| arguments.task.clone());
    if !short_name(&task).starts_with(short_name(&arguments.task)) {
        context.screen.note(&format!("task {} of {}", short_id(&task), arguments.task));
    }
    let target = ExecTarget {
        cluster: context.cluster.clone(),
        task,
        container: arguments.container.unwrap_or_default(),
        command: Some(command),
        region: context.client.region().unwrap_or_default().to_owned(),
        session_id: String::new(),
    };
    let (outputs, to) = open(context, target).await?;
    let session = Session { to, outputs, tty, input };
    // The terminal is itself again before anything is said of the end.
    match session.hold().await? {
        0 => Ok(()),
        code => Err(Failure::Ended(u8::try_from(code).unwrap_or(u8::MAX))),
    }
}

/// Begins a session.
pub(super) async fn open(context: &Context, target: ExecTarget) -> Result<(Streaming<ExecOutput>, ToCommand), Failure> {
    let call = async |mut control: ControlApi, request: tonic::Request<ExecTarget>| {
        let (to, requests) = mpsc::channel(MESSAGES_MAX);
        let request = request.map(|target| {
            // There is room for one.
            let _ = to.try_send(ExecRequest { item: Some(exec_request::Item::Target(target)) });
            ReceiverStream::new(requests)
        });
        let outputs = control.exec(request).await?;
        Ok(outputs.map(|outputs| (outputs, to)))
    };
    context.client.open(Kind::Once, target, call).await
}

/// The task that is meant: what is no task's id may be a service's name.
pub(super) async fn find_task(context: &Context, name: &str) -> Result<Option<String>, Failure> {
    let given = name.to_owned();
    let task = ids::task(context, &given).await?;
    if task != given || ids::is_whole(&task) {
        return Ok(Some(task));
    }
    let (services, _) = pages::services(&context.client, &context.cluster, std::slice::from_ref(&given)).await?;
    if services.is_empty() {
        return Ok(None);
    }
    let request =
        ListTasksRequest { cluster: context.in_cluster(), service_name: Some(given.clone()), ..Default::default() };
    let arns = pages::task_arns(&context.client, request).await?;
    let (tasks, _) = pages::tasks(&context.client, &context.cluster, &arns).await?;
    let runs = tasks.into_iter().filter(|task| task.last_status.as_deref() == Some("RUNNING"));
    let newest = runs.max_by_key(|task| task.started_at.map(|at| (at.seconds, at.nanos)));
    let none = || Failure::Partly(format!("service {given} has no running task"));
    newest.and_then(|task| task.task_arn).map(Some).ok_or_else(none)
}

fn size() -> Option<TerminalSize> {
    terminal::size().map(|(rows, columns)| TerminalSize { rows: rows.into(), columns: columns.into() })
}

/// A command that runs.
struct Session {
    to: ToCommand,
    outputs: Streaming<ExecOutput>,
    tty: bool,
    input: bool,
}

impl Session {
    /// Until the command's end; gives its exit code.
    async fn hold(self) -> Result<i32, Failure> {
        let Self { to, mut outputs, tty, input } = self;
        let mut signals = Signals::begin(tty)?;
        let _raw = if tty { Some(Changed::raw()?) } else { None };
        // Bytes of input that the command has room for.
        let room = Arc::new(Semaphore::new(0));
        if input {
            tokio::spawn(pass_in(to.clone(), Arc::clone(&room)));
        }
        let output = Output::begin();
        let mut orders = Orders::default();
        loop {
            let item = tokio::select! {
                place = to.reserve(), if !orders.is_empty() => {
                    if let (Ok(place), Some(order)) = (place, orders.next()) {
                        place.send(said(order));
                    }
                    continue;
                }
                message = outputs.message() => match message {
                    Ok(Some(message)) => message.item,
                    Ok(None) => return Err(lost("the controller that relayed it disconnected")),
                    Err(status) if status.code() == tonic::Code::Unavailable => return Err(lost(status.message())),
                    Err(status) => return Err(refused(&status)),
                },
                heard = signals.next() => {
                    match heard {
                        Heard::Size => orders.size = true,
                        Heard::Signal(number) => drop(orders.signals.insert(number)),
                        // The command is ended with its session.
                        Heard::Enough(number) => return Ok(BY_SIGNAL + number),
                    }
                    continue;
                }
            };
            match item {
                Some(Out::Output(bytes)) => output.write(Stream::Output, bytes).await?,
                Some(Out::Errors(bytes)) => output.write(Stream::Errors, bytes).await?,
                Some(Out::ExitCode(code)) => {
                    output.end().await?;
                    return Ok(code);
                }
                Some(Out::Failure(why)) => {
                    output.end().await?;
                    return Err(Failure::Other(why));
                }
                Some(Out::Started(started)) => room.add_permits(match started.input_ahead {
                    // An older agent doesn't count: then all goes out as fast as the network takes it.
                    0 => Semaphore::MAX_PERMITS / 2,
                    bytes => usize::try_from(bytes).unwrap_or_default(),
                }),
                Some(Out::Taken(bytes)) => room.add_permits(usize::try_from(bytes).unwrap_or_default()),
                // What a newer controller says.
                None => {}
            }
        }
    }
}

fn lost(why: &str) -> Failure {
    Failure::Unavailable(format!("the session broke, and the command was ended with it: {why}"))
}

pub(super) fn said(item: In) -> ExecRequest {
    ExecRequest { item: Some(exec_request::Item::Input(ExecInput { item: Some(item) })) }
}

/// What the command is to be told and hasn't been yet. As a process has a signal pending once, however often it came.
#[derive(Debug, Default)]
struct Orders {
    signals: BTreeSet<i32>,
    size: bool,
}

impl Orders {
    fn is_empty(&self) -> bool {
        self.signals.is_empty() && !self.size
    }

    fn next(&mut self) -> Option<In> {
        if let Some(number) = self.signals.pop_first() {
            return Some(In::Signal(number));
        }
        // As it is now.
        std::mem::take(&mut self.size).then(size).flatten().map(In::Size)
    }
}

/// Passes stdin on, as far as the command has room for it: so nothing else waits behind it.
async fn pass_in(to: ToCommand, room: Arc<Semaphore>) {
    let mut pieces = terminal::input();
    while let Some(piece) = pieces.recv().await {
        match room.acquire_many(u32::try_from(piece.len()).unwrap_or(u32::MAX)).await {
            Ok(taken) => taken.forget(),
            Err(_) => return,
        }
        if to.send(said(In::Input(piece))).await.is_err() {
            return;
        }
    }
    let _ = to.send(said(In::EndOfInput(EndOfInput {}))).await;
}

/// What the system tells this process.
enum Heard {
    /// The terminal has another size.
    Size,
    /// For the command.
    Signal(i32),
    /// For this process: it shall end.
    Enough(i32),
}

struct Signals {
    tty: bool,
    size: Signal,
    interrupt: Signal,
    quit: Signal,
    terminate: Signal,
    hang_up: Signal,
    last: Option<tokio::time::Instant>,
}

impl Signals {
    fn begin(tty: bool) -> Result<Self, Failure> {
        let on = |kind| signal(kind).map_err(Failure::system("can't listen to signals"));
        Ok(Self {
            tty,
            size: on(SignalKind::window_change())?,
            interrupt: on(SignalKind::interrupt())?,
            quit: on(SignalKind::quit())?,
            terminate: on(SignalKind::terminate())?,
            hang_up: on(SignalKind::hangup())?,
            last: None,
        })
    }

    async fn next(&mut self) -> Heard {
        let kind = tokio::select! {
            _ = self.size.recv() => return Heard::Size,
            _ = self.interrupt.recv() => SignalKind::interrupt(),
            _ = self.quit.recv() => SignalKind::quit(),
            _ = self.terminate.recv() => SignalKind::terminate(),
            _ = self.hang_up.recv() => return Heard::Enough(SignalKind::hangup().as_raw_value()),
        };
        let number = kind.as_raw_value();
        let again = self.last.replace(tokio::time::Instant::now()).is_some_and(|last| last.elapsed() > AGAIN_AFTER);
        // With a terminal the keys are the command's: who signals this process means it.
        if self.tty || again { Heard::Enough(number) } else { Heard::Signal(number) }
    }
}
