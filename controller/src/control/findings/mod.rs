//! The one list of findings. It is computed only when somebody asks, by one request at a time, and kept for the next request.

mod examination;
mod pace;

use std::sync::Arc;
use std::time::Instant;

use arc_swap::ArcSwap;
use drydock_kit::Call;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_state::containment::{catch, internal_failure};
use drydock_state::{Command, Outcome};
pub(crate) use examination::Examination;
use examination::Observed;
use pace::Pace;
pub(crate) use pace::Reader;
use tokio::sync::Mutex;

use crate::core::Core;
use crate::leader::evidence;
use crate::limits::CHECK_EVIDENCE_WAIT_MAX;

/// What a controller keeps between checks.
#[derive(Default)]
pub(crate) struct Checks {
    latest: Mutex<Option<(Arc<Examination>, Pace)>>,
    observed: ArcSwap<Observed>,
}

impl Core {
    /// The findings of all regions, as fresh as the reader needs them.
    pub(crate) async fn findings(&self, reader: Reader) -> Result<Arc<Examination>, ApiError> {
        // In a task of its own, a check outlives a client's timeout, and the client's next attempt finds its result.
        let checking = tokio::spawn(refresh(self.arc(), reader));
        checking.await.map_err(|_| internal_failure())?
    }

    /// Runs a part of a check off the async threads. A panic fails only the request.
    pub(crate) async fn contained<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let core = self.arc();
        let working = tokio::task::spawn_blocking(move || core.unless_it_panics(|| work(&core)));
        working.await.ok().flatten().ok_or_else(|| internal_failure().into())
    }

    fn unless_it_panics<T>(&self, work: impl FnOnce() -> T) -> Option<T> {
        catch(work).inspect_err(|_| self.metrics.incidents.note_panic("a check")).ok()
    }

    /// Stores or removes a dismissal or a local project as the leader, and returns the index in the log.
    pub(crate) async fn write_document_here(
        &self,
        caller: &Caller,
        write: &str,
        request: &[u8],
    ) -> Result<u64, ApiError> {
        let command = Command::Call(Call { operation: write.to_owned(), request: request.to_vec() });
        let proposed = self.propose_for(self.stamp(self.leaderships.now().term), caller.clone(), command).await?;
        if let Outcome::Refused(error) = proposed.outcome { Err(error.into()) } else { Ok(proposed.index) }
    }
}

async fn refresh(core: Arc<Core>, reader: Reader) -> Result<Arc<Examination>, ApiError> {
    let needed_index = core.view.index();
    let mut latest = core.checks.latest.lock().await;
    if let Some((examination, pace)) = &*latest
        && pace.allows_reuse(reader, examination.index() >= needed_index, Instant::now())
    {
        return Ok(Arc::clone(examination));
    }
    let observing = tokio::spawn(observe(Arc::clone(&core)));
    let is_complete = match reader {
        Reader::Verdict => observing.await.map(|()| true).map_err(|_| internal_failure())?,
        // A frozen agent must not hold up a page. The late observations serve the next request.
        Reader::Person | Reader::Poller => tokio::time::timeout(CHECK_EVIDENCE_WAIT_MAX, observing).await.is_ok(),
    };
    let (previous, previous_pace) = latest.clone().unzip();
    let begun = Instant::now();
    let examining =
        core.contained(move |core| Examination::new(core, core.checks.observed.load_full(), previous.as_deref()));
    let examination = Arc::new(examining.await?);
    let pace = Pace::after(previous_pace, begun..Instant::now(), is_complete);
    *latest = Some((Arc::clone(&examination), pace));
    Ok(examination)
}

async fn observe(core: Arc<Core>) {
    let (evidence, status) = tokio::join!(evidence::gather(&core), core.status());
    core.checks.observed.store(Arc::new(Observed { evidence, problems: status.service_problems }));
}
