//! The thread of an [`Engine`]. It starts with the first request, and gives its memory and its disk space back when it is idle.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use drydock_kit::AwsError;
use drydock_state::damage::{Damaged, reading};
use tokio::sync::oneshot;

use super::database::{aws_error, fault};
use super::engine::{Engine, Evaluation};
use super::plan::Plan;
use crate::host::errors::ApiError;
use crate::host::view::Version;

/// The requests that can wait for an engine, and also those that can wait for copies of their tables. Further requests are throttled.
const WAITING_MAX: usize = 1_024;
/// After this time without a request, an engine is dropped with its copies of tables.
const IDLE_MAX: Duration = Duration::from_secs(600);
/// The library's parsers recurse for each parenthesis in an expression of 4 KB. Only the part of the stack that is used takes memory.
const STACK_BYTES: usize = 128 * 1_024 * 1_024;

struct Job {
    plan: Arc<Plan>,
    version: Arc<Version>,
    reply: oneshot::Sender<Result<Evaluation, Failure>>,
}

enum Failure {
    Engine(AwsError),
    Damaged(Damaged),
}

/// Where an engine has its database.
#[derive(Clone, Default)]
pub(super) enum Home {
    #[default]
    Memory,
    /// An engine that outgrows its memory is replaced by one with this file, until the worker is idle.
    MemoryThenFile(PathBuf),
    File(PathBuf),
}

impl Home {
    fn file(&self) -> Option<&Path> {
        match self {
            Self::File(path) => Some(path),
            Self::Memory | Self::MemoryThenFile(_) => None,
        }
    }
}

#[derive(Default)]
pub(super) struct Worker {
    queue: Mutex<Option<SyncSender<Job>>>,
    home: Home,
}

impl Worker {
    pub(super) fn at(home: Home) -> Self {
        Self { queue: Mutex::default(), home }
    }

    pub(super) async fn evaluate(&self, plan: Arc<Plan>, version: Arc<Version>) -> Result<Evaluation, ApiError> {
        let (reply, evaluation) = oneshot::channel();
        let sent = self.queue()?.try_send(Job { plan, version, reply });
        sent.map_err(|_| ApiError::Overloaded("too many requests wait for DynamoDB's engine".to_owned()))?;
        evaluation.await.map_err(|_| aws_error(fault("the engine has stopped")))?.map_err(|failure| match failure {
            Failure::Engine(error) => error.into(),
            // As if the request's own task had read the item.
            Failure::Damaged(damaged) => damaged.unwind(),
        })
    }

    fn queue(&self) -> Result<SyncSender<Job>, ApiError> {
        let mut queue = self.queue.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(sender) = &*queue {
            return Ok(sender.clone());
        }
        let (sender, jobs) = sync_channel(WAITING_MAX);
        let thread = std::thread::Builder::new().name("dynamodb".to_owned()).stack_size(STACK_BYTES);
        let home = self.home.clone();
        thread.spawn(move || serve(&jobs, &home)).map_err(|error| ApiError::Overloaded(error.to_string()))?;
        Ok(queue.insert(sender).clone())
    }
}

fn serve(jobs: &Receiver<Job>, first_home: &Home) {
    while let Ok(first) = jobs.recv() {
        let mut engine = None;
        let mut home = first_home.clone();
        let following = std::iter::from_fn(|| jobs.recv_timeout(IDLE_MAX).ok());
        for job in std::iter::once(first).chain(following) {
            let mut waiting = vec![job];
            while !waiting.is_empty() {
                waiting.extend(jobs.try_iter().take(WAITING_MAX - waiting.len()));
                waiting = take_turns(&mut engine, &mut home, waiting);
            }
        }
    }
}

/// Gives each job one turn, and returns those that need another. The jobs of one table keep their order.
fn take_turns(engine: &mut Option<Engine>, home: &mut Home, jobs: Vec<Job>) -> Vec<Job> {
    let mut busy_tables = BTreeSet::new();
    let mut unfinished = Vec::new();
    for job in jobs.into_iter().filter(|job| !job.reply.is_closed()) {
        if job.plan.tables.keys().any(|alias| busy_tables.contains(alias)) {
            unfinished.push(job);
        } else if let Some(result) = take_turn(engine, home, &job).transpose() {
            drop(job.reply.send(result));
        } else {
            busy_tables.extend(job.plan.tables.keys().cloned());
            unfinished.push(job);
        }
    }
    unfinished
}

/// `None` while the job's tables are being copied. An engine that fails or panics isn't put back.
fn take_turn(kept: &mut Option<Engine>, home: &mut Home, job: &Job) -> Result<Option<Evaluation>, Failure> {
    if let Err(lost) = job.plan.check_lost_items(&job.version.state) {
        return Ok(Some(Evaluation { response: Err(lost), writes: Vec::new() }));
    }
    let turn = || {
        let mut engine = kept.take().map_or_else(|| Engine::new(home.file()), Ok)?;
        let is_ready = engine.prepare(&job.plan, &job.version)?;
        let evaluation = is_ready.then(|| engine.evaluate(&job.plan, &job.version)).transpose()?;
        if let Home::MemoryThenFile(path) = home
            && engine.outgrows_memory()?
        {
            *home = Home::File(path.clone());
        } else if evaluation.is_none() || !engine.has_too_many_tables() {
            *kept = Some(engine);
        }
        Ok(evaluation)
    };
    let result = catch_unwind(AssertUnwindSafe(|| reading(turn))).unwrap_or_else(|_| Ok(Err(fault("it has panicked"))));
    result.map_err(Failure::Damaged)?.map_err(|error| Failure::Engine(aws_error(error)))
}
