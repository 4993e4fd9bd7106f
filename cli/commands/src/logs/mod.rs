//! `drydock logs`: the output of a task, or of many services, tasks and functions in one stream.

mod merged;
mod prefixes;
mod selection;

use clap::Args;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::locate::Subject;
use drydock_client::output::words::name_of;
use drydock_client::{ids, output};
use drydock_proto::control::{GetLogsRequest, LogLine};
use prost_types::Timestamp;

use self::selection::Target;
use crate::shared::inputs::since;
use crate::shared::log_reading::Reading;
use crate::shared::places;

pub use merged::follow_all;

/// Lines that come at most of what is there already: of more the oldest are left out.
const LINES_MAX: usize = 50_000;

/// Arguments of the command.
#[derive(Debug, Default, Args)]
pub struct Arguments {
    /// Services, task families, functions, databases, daemons, or tasks by id, id prefix or ARN. If kinds share a name, write family:NAME,
    /// function:NAME, database:NAME or daemon:NAME [default: all tasks and functions].
    #[arg(value_name = "NAME", conflicts_with = "service")]
    names: Vec<String>,
    /// Shows all tasks of this service (name or ARN) in one stream, including new tasks and recently stopped tasks.
    #[arg(long)]
    service: Option<String>,
    /// Only the tasks with this task definition: FAMILY:REVISION, or the revision number.
    #[arg(long, value_name = "TASK_DEFINITION")]
    revision: Option<String>,
    /// Keeps printing new lines: for tasks until their containers stop, and otherwise until interrupted.
    #[arg(short, long)]
    follow: bool,
    /// Only this container.
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
    /// Only lines newer than a duration (10m, 2h) or a timestamp (2026-01-23T17:57:58Z).
    #[arg(long, value_name = "TIME", value_parser = since)]
    since: Option<Timestamp>,
    /// Only lines that contain this text.
    #[arg(long, value_name = "TEXT")]
    filter: Option<String>,
    /// Starts with this many of the most recent lines.
    #[arg(long, value_name = "LINES")]
    tail: Option<u32>,
    /// Prefixes each line with its timestamp.
    #[arg(long)]
    timestamps: bool,
}

impl Arguments {
    /// The service whose logs are shown, or the tasks' cluster.
    #[must_use]
    pub fn subject(&self) -> Subject<'_> {
        match &self.names[..] {
            [name] => Subject::task_or_service(name),
            _ => Subject::service(self.service.as_ref()),
        }
    }

    /// The same arguments, whose names are those of daemons.
    pub(super) fn of_daemons(self) -> Self {
        Self { names: self.names.iter().map(|name| format!("daemon:{}", name_of(name))).collect(), ..self }
    }

    fn wants(&self, line: &LogLine) -> bool {
        self.filter.as_ref().is_none_or(|text| line.message.contains(text))
    }

    /// What is asked of a task.
    fn request(&self, context: &Context, task: &str) -> GetLogsRequest {
        GetLogsRequest {
            cluster: context.cluster.clone(),
            task: task.to_owned(),
            container: self.container.clone().unwrap_or_default(),
            follow: self.follow,
            // The last lines of those that have the text are chosen here.
            tail: self.tail.filter(|_| self.filter.is_none()),
            since: self.since,
        }
    }

    /// A line for people, behind what says whose it is.
    fn text(&self, line: &LogLine, whose: &str) -> String {
        let time = line.time.as_ref().filter(|_| self.timestamps).map(|time| format!("{time} ")).unwrap_or_default();
        let bar = if whose.is_empty() { "" } else { " | " };
        format!("{time}{whose}{bar}{}", line.message)
    }
}

/// Runs the command.
///
/// # Errors
/// Refused, or the stream breaks again and again.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    if let [task] = &arguments.names[..]
        && ids::is_whole(name_of(task))
        && !name_of(task).contains(':')
        && !task.contains(":service/")
    {
        return one(&places::of_task(context, task).await?, &arguments, task).await;
    }
    let mut targets = Vec::new();
    let service = arguments.service.as_ref().map(|name| format!("service:{name}"));
    for name in arguments.names.iter().chain(&service) {
        targets.extend(selection::resolve(context, name).await?);
    }
    if targets.is_empty() {
        targets.push(Target::AllTasks);
        targets.extend((!context.cluster_is_named).then_some(Target::AllFunctions));
    }
    match &targets[..] {
        [Target::Task(task)] => one(&places::enter(context, &task.place)?, &arguments, &task.arn).await,
        _ => Box::pin(merged::run(context, targets, &arguments)).await,
    }
}

/// Prints a container's output until it exits, without prefixes and on the streams to which the container wrote.
pub(super) async fn print_plainly(context: &Context, task: &str, container: &str) -> Result<(), Failure> {
    let arguments = Arguments { container: Some(container.to_owned()), ..Arguments::default() };
    let print = |line: LogLine| {
        let text = line.message + "\n";
        if line.stream == "stderr" { output::print_to_stderr(&text) } else { output::print(&text) }
    };
    Reading::new(context, arguments.request(context, task)).follow_to_end(print).await.map(drop)
}

async fn one(context: &Context, arguments: &Arguments, task: &str) -> Result<(), Failure> {
    if arguments.revision.is_some() {
        return Err(Failure::Usage("--revision needs a service or a family, not a task".to_owned()));
    }
    let mut lines = 0;
    let mut held = std::collections::VecDeque::new();
    // What is there comes to an end only without --follow: then the last of those with the text can be chosen.
    let last = arguments.tail.filter(|_| arguments.filter.is_some() && !arguments.follow);
    let last = last.map(|last| usize::try_from(last).unwrap_or(usize::MAX));
    let whose = |line: &LogLine| if arguments.container.is_none() { line.container.clone() } else { String::new() };
    let print = |line: &LogLine| context.screen.item(line, || arguments.text(line, &whose(line)));
    let mut reading = Reading::new(context, arguments.request(context, task));
    let mut take = |line: LogLine| {
        lines += 1;
        if !arguments.wants(&line) {
            return Ok(());
        }
        match last {
            None => print(&line)?,
            Some(last) => {
                held.push_back(line);
                if held.len() > last {
                    held.pop_front();
                }
            }
        }
        Ok(())
    };
    if arguments.follow {
        reading.follow_to_end(take).await?;
    } else {
        reading.run(async |line| take(line)).await?;
    }
    held.iter().try_for_each(print)?;
    if lines >= LINES_MAX && !arguments.follow {
        context.screen.note(&left_out());
    }
    Ok(())
}

fn left_out() -> String {
    format!("note: only the newest {LINES_MAX} lines come; --follow has all of a task, --since those of a time")
}
