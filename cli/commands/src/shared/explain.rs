//! `drydock service explain`, `drydock task explain`, `drydock task run --dry-run`: asks the controllers, whose data
//! [`drydock_explain`] puts into sentences.

use std::time::Duration;

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::ids;
use drydock_client::output::Format;
use drydock_explain::failure::{LOG_LINES, failure_lines, has_log, other_suspects, to_blame};
use drydock_explain::placement::{awaits_launch, placement_lines, run_text};
use drydock_explain::service::{service_text, waited_for};
use drydock_explain::short::tasks;
use drydock_explain::task::task_text;
use drydock_proto::control::{
    ExplainRunTaskRequest, ExplainRunTaskResponse, ExplainServiceRequest, ExplainServiceResponse, ExplainTaskRequest,
    ExplainTaskResponse, GetLogsRequest, LogLine, TaskFailure,
};
use drydock_proto::ecs::RunTaskRequest;
use futures_util::future::join_all;

use super::log_reading::Reading;

/// The wait for the last lines of a container that has failed.
const LAST_WORDS_MAX: Duration = Duration::from_secs(3);

/// Runs `service explain`.
///
/// # Errors
/// Those of the call.
pub async fn service(context: &Context, service: String) -> Result<(), Failure> {
    if context.screen.format != Format::Table {
        return context.screen.document(&with_findings(context, &service).await?);
    }
    let (answer, log) = of_service(context, &service).await?;
    context.screen.text(&context.typed(&service_text(&answer, &log)))
}

/// Runs `task explain`.
///
/// # Errors
/// Those of the calls.
pub async fn task(context: &Context, task: &str) -> Result<(), Failure> {
    let task = ids::task(context, task).await?;
    show(context, &ask_task(context, task).await?, task_text)
}

/// How a task stands, given its id or ARN.
///
/// # Errors
/// Those of the call.
pub async fn ask_task(context: &Context, task: String) -> Result<ExplainTaskResponse, Failure> {
    let request = ExplainTaskRequest { cluster: context.cluster.clone(), task };
    context.client.ask(Kind::Read, request).await
}

/// Runs `task run --dry-run`: where the tasks would go.
///
/// # Errors
/// Those of the call; or a task would find no place.
pub async fn dry_run(context: &Context, request: RunTaskRequest) -> Result<(), Failure> {
    let answer = explain_run(context, request).await?;
    show(context, &answer, run_text)?;
    match answer.unplaced {
        _ if answer.placement.as_ref().is_some_and(awaits_launch) => Ok(()),
        0 => Ok(()),
        unplaced => Err(Failure::Partly(format!("{} couldn't be placed", tasks(unplaced)))),
    }
}

/// Says on stderr why tasks of a RunTask found no place. Where the controllers can't say it now, nothing is said: the
/// failures of the answer are told anyway. Whether something was said.
pub async fn unplaced(context: &Context, mut request: RunTaskRequest, failed: usize) -> bool {
    request.count = i32::try_from(failed).ok();
    let Ok(answer) = explain_run(context, request).await else { return false };
    let lines = answer.placement.as_ref().map(placement_lines).unwrap_or_default();
    lines.iter().for_each(|line| context.screen.note(line));
    !lines.is_empty()
}

async fn explain_run(context: &Context, mut request: RunTaskRequest) -> Result<ExplainRunTaskResponse, Failure> {
    request.client_token = None;
    let request = ExplainRunTaskRequest { run_task: Some(request) };
    context.client.ask(Kind::Read, request).await
}

fn show<T: serde::Serialize>(context: &Context, answer: &T, words: fn(&T) -> String) -> Result<(), Failure> {
    match context.screen.format {
        Format::Table => context.screen.text(&words(answer)),
        _ => context.screen.document(answer),
    }
}

/// How a service stands, without its findings. This is cheap enough to poll.
///
/// # Errors
/// Those of the call.
pub async fn ask(context: &Context, service: &str) -> Result<ExplainServiceResponse, Failure> {
    let request =
        ExplainServiceRequest { cluster: context.cluster.clone(), service: service.to_owned(), skip_check: true };
    context.client.ask(Kind::Read, request).await
}

/// How a service stands, with its findings.
///
/// # Errors
/// Those of the call.
pub async fn with_findings(context: &Context, service: &str) -> Result<ExplainServiceResponse, Failure> {
    let request =
        ExplainServiceRequest { cluster: context.cluster.clone(), service: service.to_owned(), skip_check: false };
    context.client.ask(Kind::Read, request).await
}

/// Says why the service's last task failed, if one did whose definition `will_do`: below an answer, or where programs read that, on
/// stderr. What can't be had is left out.
///
/// # Errors
/// The output is closed.
pub async fn last_failure(context: &Context, service: &str, will_do: impl Fn(&str) -> bool) -> Result<(), Failure> {
    let Ok((answer, log)) = of_service(context, service).await else { return Ok(()) };
    let is_it = |failure: &&TaskFailure| failure.task.as_ref().is_some_and(|task| will_do(task.task_definition_arn()));
    let Some(failure) = answer.last_failure.as_ref().filter(is_it) else { return Ok(()) };
    context.screen.aside(&failure_lines(failure, &log, answer.now.as_ref()).join("\n"))
}

/// How a service stands, with the last lines of the container that failed last, or that others wait for in vain.
///
/// # Errors
/// Those of the call.
pub async fn of_service(context: &Context, service: &str) -> Result<(ExplainServiceResponse, Vec<LogLine>), Failure> {
    let answer = with_findings(context, service).await?;
    let log = match (&answer.last_failure, waited_for(&answer)) {
        (Some(failure), _) => last_words(context, failure).await,
        (None, Some(other)) => last_lines(context, &other.task_arn, &other.depends_on, LOG_LINES).await,
        (None, None) => Vec::new(),
    };
    Ok((answer, log))
}

/// The last lines of the container that is to blame for a failure, where it has run, and of the other suspects.
pub async fn last_words(context: &Context, failure: &TaskFailure) -> Vec<LogLine> {
    if !has_log(failure) {
        return Vec::new();
    }
    let task = failure.task.as_ref().and_then(|task| task.task_arn.as_deref()).unwrap_or_default();
    let container = to_blame(failure).map(|container| container.name()).unwrap_or_default();
    let containers = [container].into_iter().chain(other_suspects(failure));
    join_all(containers.map(|name| last_lines(context, task, name, LOG_LINES))).await.concat()
}

/// The last lines of a container, as far as they come soon: nothing where they can't be had.
async fn last_lines(context: &Context, task: &str, container: &str, lines: u32) -> Vec<LogLine> {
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
