//! The failures that this controller has contained, for `status`, the dashboard and the metrics. They aren't replicated, because a
//! write that fails must change nothing.

use std::collections::{BTreeSet, VecDeque};
use std::fmt::Debug;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use drydock_kit::PROBLEM_SHOWN_MS;
use drydock_proto::control::ServiceProblem;
use drydock_state::containment::{internal_failure, panic_problem};
use drydock_state::damage::Damaged;
use drydock_state::{DocumentKey, State};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::task::JoinError;
use tokio::time::Instant;

use crate::host::damage::unrepaired;
use crate::host::errors::ApiError;
use crate::limits::{PANIC_PAUSE, PROBLEMS_OF_A_KIND_MAX};

#[derive(Debug, Default)]
pub struct Incidents(Mutex<Records>);

/// Knows problems that last until something is done about them.
pub trait Lasting: Debug + Send + Sync {
    fn problems(&self) -> Vec<ServiceProblem>;
}

#[derive(Debug, Default)]
struct Records {
    /// Each with the time at which it last occurred, the latest first.
    recent: VecDeque<(Instant, ServiceProblem)>,
    parked: Vec<DocumentKey>,
    panics: u64,
    lasting: Vec<Arc<dyn Lasting>>,
}

impl Incidents {
    fn records(&self) -> MutexGuard<'_, Records> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn note(&self, problem: ServiceProblem) {
        let recent = &mut self.records().recent;
        recent.retain(|(_, known)| *known != problem);
        recent.push_front((Instant::now(), problem));
        recent.truncate(PROBLEMS_OF_A_KIND_MAX);
    }

    /// `subject` names the work that was interrupted.
    pub fn note_panic(&self, subject: &str) {
        tracing::error!("a panic has interrupted {subject}");
        self.records().panics += 1;
        self.note(panic_problem(subject));
    }

    pub fn set_parked(&self, documents: &BTreeSet<DocumentKey>) {
        self.records().parked = documents.iter().take(PROBLEMS_OF_A_KIND_MAX).cloned().collect();
    }

    pub fn include(&self, source: Arc<dyn Lasting>) {
        self.records().lasting.push(source);
    }

    pub fn panics(&self) -> u64 {
        self.records().panics
    }

    pub fn problems(&self, state: &State) -> Vec<ServiceProblem> {
        let records = self.records();
        let parked = records.parked.iter().map(|key| {
            let message = format!(
                "A defect in Drydock keeps {} from making progress. Stop, change or delete its resource. The leader's log has the details.",
                state.describe_document(key)
            );
            ServiceProblem { kind: "parked".to_owned(), message, is_fault: true, resource: None }
        });
        let recent = records.recent.iter().filter(|(at, _)| at.elapsed() < Duration::from_millis(PROBLEM_SHOWN_MS));
        let lasting = records.lasting.iter().flat_map(|source| source.problems());
        lasting.chain(parked).chain(recent.map(|(_, problem)| problem.clone())).collect()
    }

    /// Turns a panic in the handling of one request into that request's failure.
    pub async fn contain<T>(
        &self,
        operation: &str,
        work: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        AssertUnwindSafe(work).catch_unwind().await.unwrap_or_else(|payload| {
            if payload.is::<Damaged>() {
                return Err(unrepaired());
            }
            self.note_panic(&format!("a call of {operation}"));
            Err(internal_failure().into())
        })
    }

    /// Runs a service's loop until it returns, and starts it again after each panic and each damaged body.
    pub async fn keep_running<'a>(&self, packages: &[&str], start: impl Fn() -> BoxFuture<'a, ()>) {
        while let Err(is_damage) =
            AssertUnwindSafe(start()).catch_unwind().await.map_err(|payload| payload.is::<Damaged>())
        {
            if !is_damage {
                self.note_panic(&format!("the background work of {}", packages.join(" and ")));
            }
            tokio::time::sleep(PANIC_PAUSE).await;
        }
    }
}

/// The result of a loop's own task. The task's panic becomes the loop's, so that it is reported and the loop starts afresh.
pub(crate) fn joined<T>(result: Result<T, JoinError>) -> T {
    result.unwrap_or_else(|error| resume_unwind(error.try_into_panic().unwrap_or_else(|error| Box::new(error))))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_panic_fails_one_request_or_restarts_one_loop_and_is_named_for_an_hour() {
        let incidents = Incidents::default();
        let error = incidents.contain::<()>("sqs:ListQueues", async { panic!("planted") }).await.unwrap_err();
        assert_eq!(error.exception(), "ServerException");
        let starts = AtomicUsize::new(0);
        incidents
            .keep_running(&["lambda"], || Box::pin(async { assert_eq!(starts.fetch_add(1, Ordering::Relaxed), 2) }))
            .await;
        assert_eq!(incidents.panics(), 3);
        let expected = ["the background work of lambda", "a call of sqs:ListQueues"].map(panic_problem);
        assert_eq!(incidents.problems(&State::default()), expected);
        tokio::time::advance(Duration::from_millis(PROBLEM_SHOWN_MS)).await;
        assert_eq!(incidents.problems(&State::default()), []);
    }
}
