//! `drydock logs`: the output of a task's containers, or of all tasks of a service in one stream.

mod reading;
mod service;

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use drydock_proto::control::{GetLogsRequest, LogLine};
use prost_types::Timestamp;
use tonic::Code;

use super::locate::Subject;
use super::{Context, flags, ids, pages};
use crate::failure::Failure;
use crate::output::words::{name_of, now};
use reading::Reading;

/// Lines that come at most of what is there already: of more the oldest are left out.
const LINES_MAX: usize = 50_000;
/// For so long the last words of a container are waited for that failed.
const LAST_WORDS_MAX: Duration = Duration::from_secs(3);

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// A task's id, id prefix or ARN. A service's name selects all its tasks.
    #[arg(required = true, value_name = "TASK", conflicts_with = "service")]
    task: Option<String>,
    /// More tasks to show in the same stream.
    #[arg(value_name = "TASK", conflicts_with = "service")]
    others: Vec<String>,
    /// Shows all tasks of this service (name or ARN) in one stream, including new tasks and recently stopped tasks.
    #[arg(long)]
    service: Option<String>,
    /// Only the service's tasks with this task definition: FAMILY:REVISION, or the revision number.
    #[arg(long, value_name = "TASK_DEFINITION", conflicts_with = "others")]
    revision: Option<String>,
    /// Keeps printing new lines: for a task until its containers stop, and for a service until interrupted.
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

/// Reads how long ago, or a moment.
pub(super) fn since(text: &str) -> Result<Timestamp, String> {
    if let Ok(ago) = flags::duration(text) {
        return Ok(Timestamp { seconds: now() - i64::try_from(ago.as_secs()).unwrap_or_default(), nanos: 0 });
    }
    let wrong = || "write how long ago (90s, 10m, 2h, 1d), or a moment (2026-01-23T17:57:58Z)".to_owned();
    text.parse().map_err(|_| wrong())
}

impl Arguments {
    /// The service whose logs are shown, or the tasks' cluster.
    #[must_use]
    pub fn subject(&self) -> Subject<'_> {
        match &self.task {
            Some(text) if self.others.is_empty() => Subject::task_or_service(text),
            _ => Subject::service(self.service.as_ref()),
        }
    }

    /// The same, where what is named is a service.
    #[must_use]
    pub fn of_service(self) -> Self {
        Self { service: self.service.or(self.task), task: None, ..self }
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
    if !arguments.others.is_empty() {
        let mut tasks = BTreeSet::new();
        for given in arguments.task.iter().chain(&arguments.service).chain(&arguments.others) {
            tasks.insert(ids::task(context, given).await?);
        }
        return service::run_named(context, tasks, &arguments).await;
    }
    let arguments = if arguments.revision.is_some() { arguments.of_service() } else { arguments };
    if let Some(service) = &arguments.service {
        return service::run(context, service, &arguments).await;
    }
    let given = arguments.task.clone().unwrap_or_default();
    let task = ids::task(context, &given).await?;
    match one(context, &arguments, &task).await {
        // It is no task's id: perhaps a service's name.
        Err(Failure::Refused { code: Code::NotFound, .. }) if task == given => {
            if is_service(context, &given).await {
                return service::run(context, &given, &arguments).await;
            }
            let hint = "`drydock task list` and `drydock service list` list the tasks and services";
            let cluster = name_of(&context.cluster);
            Err(Failure::Partly(format!("there is no task and no service {given} in cluster {cluster}\nhint: {hint}")))
        }
        ended => ended,
    }
}

async fn is_service(context: &Context, name: &str) -> bool {
    let found = pages::services(&context.client, &context.cluster, &[name.to_owned()]).await;
    found.is_ok_and(|(services, _)| !services.is_empty())
}

async fn one(context: &Context, arguments: &Arguments, task: &str) -> Result<(), Failure> {
    let mut lines = 0;
    let mut held = std::collections::VecDeque::new();
    // What is there comes to an end only without --follow: then the last of those with the text can be chosen.
    let last = arguments.tail.filter(|_| arguments.filter.is_some() && !arguments.follow);
    let last = last.map(|last| usize::try_from(last).unwrap_or(usize::MAX));
    let whose = |line: &LogLine| if arguments.container.is_none() { line.container.clone() } else { String::new() };
    let print = |line: &LogLine| context.screen.item(line, || arguments.text(line, &whose(line)));
    let mut reading = Reading::new(context, arguments.request(context, task));
    let read = reading.run(async |line| {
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
    });
    read.await?;
    held.iter().try_for_each(print)?;
    if lines >= LINES_MAX && !arguments.follow {
        context.screen.note(&left_out());
    }
    Ok(())
}

fn left_out() -> String {
    format!("note: only the newest {LINES_MAX} lines come; --follow has all of a task, --since those of a time")
}

/// The last lines of a container, as far as they come soon: nothing where they can't be had.
pub async fn last_words(context: &Context, task: &str, container: &str, lines: u32) -> Vec<LogLine> {
    let request = GetLogsRequest {
        cluster: context.cluster.clone(),
        task: task.to_owned(),
        container: container.to_owned(),
        follow: false,
        tail: Some(lines),
        since: None,
    };
    let mut found = Vec::new();
    let mut reading = Reading::new(context, request);
    let reads = reading.run(async |line| {
        found.push(line);
        Ok(())
    });
    // What has come by then is told; why there is no more isn't.
    let _ = tokio::time::timeout(LAST_WORDS_MAX, reads).await;
    found
}
