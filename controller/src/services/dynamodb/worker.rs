//! The thread of an [`Engine`]. It starts with the first request, and gives its memory back when it is idle.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use drydock_kit::AwsError;
use tokio::sync::oneshot;

use super::database::{aws_error, fault};
use super::engine::{Engine, Evaluation};
use super::plan::Plan;
use crate::replica::view::Version;
use crate::requests::errors::ApiError;

/// The requests that can wait for an engine. Further requests are throttled.
const WAITING_MAX: usize = 1_024;
/// After this time without a request, an engine is dropped with its copies of tables.
const IDLE_MAX: Duration = Duration::from_secs(600);
/// The library's parsers recurse for each parenthesis in an expression of 4 KB. Only the part of the stack that is used takes memory.
const STACK_BYTES: usize = 128 * 1_024 * 1_024;

struct Job {
    plan: Arc<Plan>,
    version: Arc<Version>,
    reply: oneshot::Sender<Result<Evaluation, AwsError>>,
}

#[derive(Default)]
pub(super) struct Worker(Mutex<Option<SyncSender<Job>>>);

impl Worker {
    pub(super) async fn evaluate(&self, plan: Arc<Plan>, version: Arc<Version>) -> Result<Evaluation, ApiError> {
        let (reply, evaluation) = oneshot::channel();
        let sent = self.queue()?.try_send(Job { plan, version, reply });
        sent.map_err(|_| ApiError::Overloaded("too many requests wait for DynamoDB's engine".to_owned()))?;
        Ok(evaluation.await.map_err(|_| aws_error(fault("the engine has stopped")))??)
    }

    fn queue(&self) -> Result<SyncSender<Job>, ApiError> {
        let mut queue = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(sender) = &*queue {
            return Ok(sender.clone());
        }
        let (sender, jobs) = sync_channel(WAITING_MAX);
        let thread = std::thread::Builder::new().name("dynamodb".to_owned()).stack_size(STACK_BYTES);
        thread.spawn(move || serve(&jobs)).map_err(|error| ApiError::Overloaded(error.to_string()))?;
        Ok(queue.insert(sender).clone())
    }
}

fn serve(jobs: &Receiver<Job>) {
    while let Ok(first) = jobs.recv() {
        let mut kept: Option<Engine> = None;
        let following = std::iter::from_fn(|| jobs.recv_timeout(IDLE_MAX).ok());
        for job in std::iter::once(first).chain(following).filter(|job| !job.reply.is_closed()) {
            // An engine that fails or panics isn't put back.
            let result = catch_unwind(AssertUnwindSafe(|| {
                let mut engine = kept.take().map_or_else(Engine::new, Ok)?;
                let evaluation = engine.evaluate(&job.plan, &job.version)?;
                kept = Some(engine);
                Ok(evaluation)
            }));
            drop(job.reply.send(result.unwrap_or_else(|_| Err(fault("it has panicked"))).map_err(aws_error)));
        }
    }
}
