//! `drydock exec`: runs a command in a container, with this terminal or these files as its own. It ends with the command's
//! exit code; when it ends before, the command ends, too.

use std::collections::BTreeSet;
use std::io::IsTerminal as _;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use drydock_client::client::refused;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::locate::Subject;
use drydock_client::output::terminal::{self, Changed, Output, Stream};
use drydock_client::output::words::short_id;
use drydock_client::sessions::{self, ToCommand, said};
use drydock_client::{ids, pages};
use drydock_model::arn::short_name;
use drydock_model::local::{Console, main_container, service_of_group};
use drydock_proto::control::exec_input::Item as In;
use drydock_proto::control::exec_output::Item as Out;
use drydock_proto::control::{EndOfInput, ExecCommand, ExecOutput, TerminalSize};
use drydock_proto::ecs::{KeyValuePair, ListTasksRequest, Task};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{Notify, Semaphore};
use tonic::Streaming;

use crate::shared::{inputs, lookups};

/// So many presses of Ctrl-C in a row end the session of `drydock run`, as they do with Docker.
const INTERRUPTS_TO_LEAVE: usize = 3;
const CTRL_C: u8 = 3;
/// What is run where no command is given.
const SHELL: &str = "/bin/sh";
/// A second signal after this long isn't the first one heard twice: the command is given up.
const AGAIN_AFTER: Duration = Duration::from_millis(200);
/// What a process leaves as exit code that a signal has ended, without the signal's number.
const BY_SIGNAL: i32 = 128;

/// Arguments of the command.
#[derive(Debug, Default, Args)]
pub struct Arguments {
    /// A task's id, id prefix or ARN. A service's name selects its newest running task.
    task: String,
    /// The container [default: the one named like the service, or else the first essential one].
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
    #[command(flatten)]
    console: ConsoleFlags,
    /// A variable for the command; repeat for more. Without a value, it is copied from your environment.
    #[arg(short, long, value_name = "NAME[=VALUE]", value_parser = inputs::variable)]
    env: Vec<KeyValuePair>,
    /// The user who runs the command [default: root, as with ECS Exec].
    #[arg(short, long, value_name = "USER[:GROUP]")]
    user: Option<String>,
    /// The folder in which the command runs [default: the container's].
    #[arg(short, long, value_name = "PATH")]
    workdir: Option<String>,
    /// The program and its arguments [default: /bin/sh].
    #[arg(trailing_var_arg = true, value_name = "COMMAND")]
    command: Vec<String>,
}

/// How a command in a container is connected to this one.
#[derive(Debug, Default, Clone, Copy, Args)]
pub(super) struct ConsoleFlags {
    /// Passes stdin to the command, without a terminal unless you add -t.
    #[arg(short, long)]
    interactive: bool,
    /// Connects the command to this terminal [default: -it, if stdin and stdout are a terminal].
    #[arg(short, long)]
    tty: bool,
    /// Gives the command no terminal, and no stdin unless you add -i.
    #[arg(short = 'T', long, conflicts_with = "tty")]
    no_tty: bool,
}

impl ConsoleFlags {
    /// No stdin and no terminal.
    pub(super) const NONE: Self = Self { interactive: false, tty: false, no_tty: true };

    /// `None` if the command gets no input.
    pub(super) fn choose(self) -> Result<Option<Console>, Failure> {
        if self.tty && !std::io::stdin().is_terminal() {
            return Err(Failure::Usage("-t needs a terminal, but stdin isn't a terminal: omit -t".to_owned()));
        }
        Ok(if self.tty || (!self.no_tty && !self.interactive && terminal::is_in_foreground()) {
            Some(Console::Terminal)
        } else {
            self.interactive.then_some(Console::Pipes)
        })
    }

    /// Whether the user has asked for input, instead of getting it by default.
    pub(super) const fn are_given(self) -> bool {
        self.interactive || self.tty
    }
}

impl Arguments {
    /// A command in a task's only container. An interactive command gets stdin, and the terminal if there is one.
    #[must_use]
    pub fn new(task: String, command: Vec<String>, interactive: bool) -> Self {
        let tty = interactive && std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
        Self { task, command, console: ConsoleFlags { interactive, tty, no_tty: !tty }, ..Self::default() }
    }

    /// The service in which it runs the command, or the task's cluster.
    #[must_use]
    pub fn subject(&self) -> Subject<'_> {
        Subject::task_or_service(&self.task)
    }
}

/// Runs the command.
///
/// # Errors
/// ECS's exceptions; the command's own exit code, where it isn't 0; or the connection is lost.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let mut flags = arguments.console;
    let is_shell = arguments.command.is_empty();
    if is_shell {
        flags.interactive = true;
        flags.tty |= !flags.no_tty && std::io::stdin().is_terminal();
    }
    let console = flags.choose()?;
    let tty = console == Some(Console::Terminal);
    let variables = terminal_variable(console).into_iter().chain(arguments.env);
    let command = ExecCommand {
        arguments: if is_shell { vec![SHELL.to_owned()] } else { arguments.command },
        terminal: tty,
        // As with Docker, -t alone passes no input.
        input: console.is_some() && (flags.interactive || !flags.tty),
        size: size().filter(|_| tty),
        environment: variables.map(|variable| (variable.name().to_owned(), variable.value().to_owned())).collect(),
        user: arguments.user.unwrap_or_default(),
        working_directory: arguments.workdir.unwrap_or_default(),
        ..ExecCommand::default()
    };
    let task = find_tasks(context, &arguments.task).await?.into_iter().next();
    // For an unknown task, the controller gives ECS's exception.
    let arn = task.as_ref().map_or(arguments.task.as_str(), Task::task_arn);
    if !short_name(arn).starts_with(short_name(&arguments.task)) {
        context.screen.note(&format!("task {} of {}", short_id(arn), arguments.task));
    }
    let container = match (arguments.container, &task) {
        (Some(name), _) => name,
        (None, Some(task)) if task.containers.len() > 1 => default_container(context, task).await?,
        (None, _) => String::new(),
    };
    // The terminal is itself again before anything is said of the end.
    match Session::open(context, arn, &container, command).await?.hold().await? {
        0 => Ok(()),
        code => Err(Failure::Ended(u8::try_from(code).unwrap_or(u8::MAX))),
    }
}

/// Tells a command on a terminal what kind of terminal that is.
pub(super) fn terminal_variable(console: Option<Console>) -> Option<KeyValuePair> {
    inputs::variable("TERM").ok().filter(|_| console == Some(Console::Terminal))
}

async fn default_container(context: &Context, task: &Task) -> Result<String, Failure> {
    let definition = lookups::found(context, task.task_definition_arn().to_owned()).await?;
    let name = main_container(&definition, service_of_group(task.group())).map_or("", |container| container.name());
    context.screen.note(&format!("container {name}; --container chooses another"));
    Ok(name.to_owned())
}

/// The task with this id, or else the running tasks of the service with this name, the newest first. Empty if there is neither.
pub(super) async fn find_tasks(context: &Context, name: &str) -> Result<Vec<Task>, Failure> {
    let given = name.to_owned();
    let task = ids::task(context, &given).await?;
    if task != given || ids::is_whole(&task) {
        return Ok(pages::tasks(&context.client, &context.cluster, &[task]).await?.0);
    }
    let (services, _) = pages::services(&context.client, &context.cluster, std::slice::from_ref(&given)).await?;
    if services.is_empty() {
        return Ok(Vec::new());
    }
    let request =
        ListTasksRequest { cluster: context.in_cluster(), service_name: Some(given.clone()), ..Default::default() };
    let arns = pages::task_arns(&context.client, request).await?;
    let (mut tasks, _) = pages::tasks(&context.client, &context.cluster, &arns).await?;
    tasks.retain(|task| task.last_status() == "RUNNING");
    tasks.sort_by_key(|task| std::cmp::Reverse(task.started_at.map(|at| (at.seconds, at.nanos))));
    if tasks.is_empty() { Err(Failure::Partly(format!("service {given} has no running task"))) } else { Ok(tasks) }
}

fn size() -> Option<TerminalSize> {
    terminal::size().map(|(rows, columns)| TerminalSize { rows: rows.into(), columns: columns.into() })
}

/// A command that runs.
pub(super) struct Session {
    to: ToCommand,
    outputs: Streaming<ExecOutput>,
    tty: bool,
    input: bool,
    /// The first message, if it has been read already.
    first: Option<Out>,
    /// The command is a container's first process, which ignores SIGINT unless it has a handler.
    may_ignore_interrupts: bool,
}

impl Session {
    async fn open(context: &Context, task: &str, container: &str, command: ExecCommand) -> Result<Self, Failure> {
        let (tty, input) = (command.terminal, command.input);
        let (outputs, to) = sessions::open(context, task, container, command).await?;
        Ok(Self { to, outputs, tty, input, first: None, may_ignore_interrupts: false })
    }

    /// Joins the command of an interactive task. Nothing has been printed or read if this fails.
    pub(super) async fn attach(
        context: &Context,
        task: &str,
        container: &str,
        console: Console,
    ) -> Result<Self, Failure> {
        let terminal = console == Console::Terminal;
        let command = ExecCommand {
            attach: true,
            terminal,
            input: true,
            size: size().filter(|_| terminal),
            ..ExecCommand::default()
        };
        let mut session = Self::open(context, task, container, command).await?;
        match session.outputs.message().await.map_err(|status| refused(&status))?.and_then(|message| message.item) {
            Some(Out::Failure(why)) => Err(Failure::Other(why)),
            first => Ok(Self { first, may_ignore_interrupts: terminal, ..session }),
        }
    }

    /// Until the command's end; gives its exit code.
    pub(super) async fn hold(self) -> Result<i32, Failure> {
        let Self { to, mut outputs, tty, input, mut first, may_ignore_interrupts } = self;
        let mut signals = Signals::begin(tty)?;
        let _raw = if tty { Some(Changed::raw()?) } else { None };
        // Bytes of input that the command has room for.
        let room = Arc::new(Semaphore::new(0));
        let insisted = Arc::new(Notify::new());
        if input {
            tokio::spawn(pass_in(to.clone(), Arc::clone(&room), Arc::clone(&insisted)));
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
                () = std::future::ready(()), if first.is_some() => first.take(),
                message = outputs.message(), if first.is_none() => match message {
                    Ok(Some(message)) => message.item,
                    Ok(None) => return Err(lost("the controller that relayed it disconnected")),
                    Err(status) if status.code() == tonic::Code::Unavailable => return Err(lost(status.message())),
                    Err(status) => return Err(refused(&status)),
                },
                () = insisted.notified(), if may_ignore_interrupts => return Ok(EXIT_INTERRUPTED.into()),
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
async fn pass_in(to: ToCommand, room: Arc<Semaphore>, insisted: Arc<Notify>) {
    let mut pieces = terminal::input();
    let mut interrupts = 0;
    while let Some(piece) = pieces.recv().await {
        interrupts = piece.iter().fold(interrupts, |count, byte| if *byte == CTRL_C { count + 1 } else { 0 });
        if interrupts >= INTERRUPTS_TO_LEAVE {
            insisted.notify_one();
        }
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
