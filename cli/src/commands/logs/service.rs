//! The output of all tasks of a service, or of several that are named, in one stream: first what is there, by time, then lines as they come.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use drydock_proto::control::LogLine;
use drydock_proto::ecs::{DesiredStatus, ListTasksRequest, Task};
use futures_util::StreamExt as _;
use futures_util::stream::{self, FuturesUnordered};
use serde::Serialize;
use tokio::sync::mpsc;

use super::reading::Reading;
use super::{Arguments, LINES_MAX, left_out};
use crate::commands::{Context, pages};
use crate::failure::Failure;
use crate::output::words::{self, name_of, short_id};

/// Tasks whose output is fetched at a time.
const TASKS_AT_ONCE: usize = 8;
/// Lines that wait to be printed; then the streams wait.
const LINES_AHEAD_MAX: usize = 1_000;
/// How often new tasks are looked for.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// A line with whose it is.
#[derive(Debug, Serialize)]
struct Of {
    /// ARN of the task.
    task: String,
    #[serde(flatten)]
    line: LogLine,
}

impl Of {
    fn print(&self, context: &Context, arguments: &Arguments) -> Result<(), Failure> {
        let task = short_id(&self.task);
        let whose = match arguments.container {
            Some(_) => task,
            None => format!("{task} {}", self.line.container),
        };
        context.screen.item(self, || arguments.text(&self.line, &whose))
    }
}

/// What is there, as far as it was read.
#[derive(Default)]
struct Past {
    lines: Vec<Of>,
    /// There was more than is kept.
    cut: bool,
    /// Where each task's output was read to.
    readings: Vec<(String, Reading)>,
    /// Why there is none of how many tasks.
    silent: BTreeMap<String, u32>,
}

/// Runs `logs --service`.
///
/// # Errors
/// There is no such service, or no controller can be reached.
pub(super) async fn run(context: &Context, service: &str, arguments: &Arguments) -> Result<(), Failure> {
    let (live, stopped) = tasks(context, service, arguments).await?;
    if let Some(revision) = arguments.revision.as_ref().filter(|_| live.is_empty() && stopped.is_empty()) {
        context
            .screen
            .note(&format!("note: {service} has no task of {revision}: see `drydock service revisions {service}`"));
    }
    merge(context, Some(service), (live, stopped), arguments).await
}

/// The same of tasks that are named. With `--follow` it ends when all have stopped.
///
/// # Errors
/// No controller can be reached.
pub(super) async fn run_named(
    context: &Context,
    tasks: BTreeSet<String>,
    arguments: &Arguments,
) -> Result<(), Failure> {
    merge(context, None, (tasks, BTreeSet::new()), arguments).await
}

async fn merge(
    context: &Context,
    service: Option<&str>,
    (live, stopped): (BTreeSet<String>, BTreeSet<String>),
    arguments: &Arguments,
) -> Result<(), Failure> {
    let mut known: BTreeSet<String> = live.iter().chain(&stopped).cloned().collect();
    let past = past(context, arguments, known.iter().cloned().collect()).await?;
    let wanted =
        arguments.tail.map_or(0, |tail| past.lines.len().saturating_sub(usize::try_from(tail).unwrap_or(usize::MAX)));
    past.lines.iter().skip(wanted).try_for_each(|line| line.print(context, arguments))?;
    if past.cut && wanted == 0 {
        context.screen.note(&left_out());
    }
    if !arguments.follow {
        let tell = |(why, count): (&String, &u32)| {
            context.screen.note(&format!("note: no log of {}: {why}", words::tasks(*count)))
        };
        past.silent.iter().for_each(tell);
        return Ok(());
    }
    let (to, mut lines) = mpsc::channel(LINES_AHEAD_MAX);
    let mut readings = FuturesUnordered::new();
    let going = past.readings.into_iter().filter(|(task, _)| live.contains(task));
    for (task, reading) in going {
        readings.push(follow(context, task, reading.following(), to.clone()));
    }
    let mut look = tokio::time::interval(LOOK_EVERY);
    loop {
        tokio::select! {
            Some(line) = lines.recv() => {
                let line: Of = line;
                if arguments.wants(&line.line) {
                    line.print(context, arguments)?;
                }
            }
            Some(()) = readings.next() => {}
            _ = look.tick() => {
                let Some(service) = service else {
                    if readings.is_empty() && lines.is_empty() {
                        return Ok(());
                    }
                    continue;
                };
                // Without an answer those that are there go on.
                let Ok((live, stopped)) = tasks(context, service, arguments).await else { continue };
                for task in live.into_iter().chain(stopped) {
                    if known.insert(task.clone()) {
                        let request = arguments.request(context, &task);
                        let reading = Reading::new(context, request).following();
                        readings.push(follow(context, task, reading, to.clone()));
                    }
                }
            }
        }
    }
}

/// ARNs of the service's tasks: those that should run, and those that are stopped or told to.
async fn tasks(
    context: &Context,
    service: &str,
    arguments: &Arguments,
) -> Result<(BTreeSet<String>, BTreeSet<String>), Failure> {
    let of = async |status: DesiredStatus| {
        let request = ListTasksRequest {
            cluster: context.in_cluster(),
            service_name: Some(service.to_owned()),
            desired_status: Some(status.into()),
            ..Default::default()
        };
        let arns = pages::task_arns(&context.client, request).await?;
        let Some(revision) = arguments.revision.as_deref().map(name_of) else { return Ok(arns.into_iter().collect()) };
        let is_of_it = |task: &Task| {
            let definition = name_of(task.task_definition_arn());
            definition == revision || definition.rsplit(':').next() == Some(revision)
        };
        let (tasks, _) = pages::tasks(&context.client, &context.cluster, &arns).await?;
        Ok::<_, Failure>(tasks.into_iter().filter(is_of_it).filter_map(|task| task.task_arn).collect())
    };
    Ok((of(DesiredStatus::Running).await?, of(DesiredStatus::Stopped).await?))
}

/// What all tasks have said so far, by time.
async fn past(context: &Context, arguments: &Arguments, tasks: Vec<String>) -> Result<Past, Failure> {
    let read = async |task: String| {
        let request = drydock_proto::control::GetLogsRequest { follow: false, ..arguments.request(context, &task) };
        let mut reading = Reading::new(context, request);
        let (mut lines, mut read) = (Vec::new(), 0);
        let ended = reading
            .run(async |line| {
                read += 1;
                if arguments.wants(&line) {
                    lines.push(Of { task: task.clone(), line });
                }
                Ok(())
            })
            .await;
        (task, reading, lines, read, ended)
    };
    let mut past = Past::default();
    let mut all = stream::iter(tasks).map(read).buffer_unordered(TASKS_AT_ONCE);
    while let Some((task, reading, lines, read, ended)) = all.next().await {
        past.cut |= read >= LINES_MAX;
        past.lines.extend(lines);
        past.lines.sort_by_key(|of| of.line.time.map(|time| (time.seconds, time.nanos)));
        let over = past.lines.len().saturating_sub(LINES_MAX);
        past.cut |= over > 0;
        past.lines.drain(..over);
        past.readings.push((task, reading));
        match ended {
            Ok(()) => {}
            Err(Failure::Refused { message, .. } | Failure::Unavailable(message)) => {
                *past.silent.entry(message).or_default() += 1
            }
            Err(failure) => return Err(failure),
        }
    }
    Ok(past)
}

/// Passes a task's lines on until there are no more.
async fn follow(context: &Context, task: String, mut reading: Reading, to: mpsc::Sender<Of>) {
    let ended = reading
        .run(async |line| {
            // Whoever prints them outlives the streams.
            let _ = to.send(Of { task: task.clone(), line }).await;
            Ok(())
        })
        .await;
    if let Err(failure) = ended {
        context.screen.note(&format!("note: no more of task {}: {failure}", name_of(&task)));
    }
}
