//! Searches for the settings with which a service deploys fastest without losing a request.
//!
//! A rehearsal can't show what a setting costs on a bad day, so the search doesn't explore AWS's whole ranges. [`adjustments`] has the few
//! changes that are safe in production. The search makes all of them, and then takes back each change that isn't needed. The number of
//! rehearsals is therefore linear in the number of adjustments.

mod adjustments;
mod neighbours;
mod pace;
mod subject;
mod trial;

use serde::Serialize;

use self::adjustments::{Adjustment, HALF};
pub use self::adjustments::{Checks, Percentages, Plan, UNKNOWN_REQUEST_DELAY_S};
use self::pace::Pace;
pub use self::subject::Subject;
pub use self::trial::Problem;
use super::check::Fault;
use super::scenario::InstanceGroup;
use super::units::{Prediction, Span};

/// A change must save this many milliseconds, and also one part in [`SAVING_ONE_IN`] of the deployment. Otherwise it isn't proposed.
const SAVING_MS_MIN: u64 = 1_500;
const SAVING_ONE_IN: u64 = 50;

/// The times from the creation of a deployment to its two ends.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Durations<T> {
    /// Until it is COMPLETED. Old tasks may still be draining then.
    pub completed: T,
    /// Until the old tasks have also stopped. The search minimizes this time.
    pub stopped: T,
}

/// The result of a search.
#[derive(Debug)]
pub struct Tuning {
    /// The duration with the service's current settings.
    pub current: Result<Durations<Prediction>, Problem>,
    /// The best settings, or the problem that remains with the most cautious settings.
    pub proposal: Result<Proposal, Problem>,
    /// A `minimumHealthyPercent` that would let a stalled deployment complete. It isn't proposed, because nothing shows that the
    /// remaining tasks carry the load.
    pub unproven_minimum: Option<i32>,
}

/// Settings that lose no request with any seed.
#[derive(Debug)]
pub struct Proposal {
    /// The changes, including those that the user has fixed.
    pub plan: Plan,
    /// The duration of a deployment.
    pub duration: Durations<Prediction>,
    /// Whether the deployment also completes if tasks start as slowly as [`Subject::start_allowance`] says.
    pub has_margin: bool,
}

/// Tunes a service. The same subject and seeds give the same result.
///
/// # Errors
/// There is no seed, the cluster can't be set up, or it refuses the settings that the user has fixed.
pub fn tune(subject: &Subject<'_>, seeds: &[u64]) -> Result<Tuning, Fault> {
    let seed = *seeds.first().ok_or_else(|| "a search needs a seed".to_owned())?;
    let mut whole = Search { subject, room: None, seeds, seed, trials: Vec::new() };
    if subject.scenario.services.len() > 1 {
        let room = Some(neighbours::room_left(subject, seed)?);
        let alone = Search { subject, room, seeds, seed, trials: Vec::new() }.run()?;
        // Other services also matter through ports and placement constraints, so the whole cluster has to confirm the result.
        let is_confirmed = match &alone.proposal {
            Ok(proposal) => whole.trial(&proposal.plan, Pace::Drawn, seed)?.is_ok(),
            Err(_) => whole.trial(&subject.plan(&[]), Pace::Drawn, seed)?.is_err(),
        };
        if is_confirmed {
            return Ok(alone);
        }
    }
    whole.run()
}

type Outcome = Result<Durations<Span>, Problem>;

struct Search<'a> {
    subject: &'a Subject<'a>,
    /// The instances on which the service is rehearsed alone, or `None` for the whole cluster.
    room: Option<Vec<InstanceGroup>>,
    seeds: &'a [u64],
    /// The seed with which candidates are compared.
    seed: u64,
    /// Many adjustments change nothing for a given service, so the same plan comes up repeatedly.
    trials: Vec<((Plan, Pace, u64), Outcome)>,
}

impl Search<'_> {
    fn run(&mut self) -> Result<Tuning, Fault> {
        let subject = self.subject;
        if let Err(Problem::Refused(message)) = self.trial(&subject.plan(&[]), Pace::Drawn, self.seed)? {
            return Err(Fault::at(format!("events[{}].deploy", subject.event), message));
        }
        let current = self.predict(&subject.unchanged())?;
        let mut proposal = self.propose(true)?;
        if proposal.is_err() {
            proposal = self.propose(false)?;
        }
        let is_stalled = matches!(proposal, Err(Problem::NoRoom | Problem::Stalls));
        let halved = subject.plan(&Adjustment::all_with(Some(HALF)));
        let works_halved = is_stalled && self.score(&halved, false)?.is_ok();
        Ok(Tuning { current, proposal, unproven_minimum: works_halved.then_some(HALF) })
    }

    fn propose(&mut self, has_margin: bool) -> Result<Result<Proposal, Problem>, Fault> {
        let mut candidates = Vec::new();
        let mut problem = Problem::Stalls;
        for minimum in self.subject.minimums() {
            let adjustments = Adjustment::all_with(minimum);
            match self.score(&self.subject.plan(&adjustments), has_margin)? {
                Ok(time) => candidates.push((time, adjustments)),
                Err(found) => problem = found,
            }
        }
        candidates.sort_by_key(|(time, _)| *time);
        for (time, adjustments) in candidates {
            let needed = self.prune(&adjustments, time, has_margin)?;
            // If another seed fails, one of the changes that seemed unnecessary may be what it needs.
            for adjustments in [needed, adjustments] {
                let plan = self.subject.plan(&adjustments);
                match self.predict(&plan)? {
                    Ok(duration) => return Ok(Ok(Proposal { plan, duration, has_margin })),
                    Err(found) => problem = found,
                }
            }
        }
        Ok(Err(problem))
    }

    /// Takes back each adjustment without which the deployment works and is about as fast.
    fn prune(&mut self, all: &[Adjustment], mut best: Span, has_margin: bool) -> Result<Vec<Adjustment>, Fault> {
        let mut needed = all.to_vec();
        for adjustment in all {
            let others: Vec<Adjustment> = needed.iter().copied().filter(|other| other != adjustment).collect();
            if let Ok(time) = self.score(&self.subject.plan(&others), has_margin)?
                && !is_faster(best, time)
            {
                needed = others;
                best = best.min(time);
            }
        }
        Ok(needed)
    }

    /// The mean duration with the quickest and the slowest tasks. Drawn times would hide small savings and feign others.
    fn score(&mut self, plan: &Plan, has_margin: bool) -> Result<Result<Span, Problem>, Fault> {
        if has_margin && let Err(problem) = self.trial(plan, Pace::WithMargin, self.seed)? {
            return Ok(Err(problem));
        }
        let slowest = match self.trial(plan, Pace::Slowest, self.seed)? {
            Ok(durations) => durations.stopped,
            Err(problem) => return Ok(Err(problem)),
        };
        Ok(self.trial(plan, Pace::Quickest, self.seed)?.map(|quickest| Span(quickest.stopped.0.midpoint(slowest.0))))
    }

    /// The duration with all seeds, or the first problem.
    fn predict(&mut self, plan: &Plan) -> Result<Result<Durations<Prediction>, Problem>, Fault> {
        let mut completed = Vec::new();
        let mut stopped = Vec::new();
        for seed in self.seeds {
            match self.trial(plan, Pace::Drawn, *seed)? {
                Ok(durations) => {
                    completed.push(durations.completed);
                    stopped.push(durations.stopped);
                }
                Err(problem) => return Ok(Err(problem)),
            }
        }
        let predictions = Prediction::of(&completed).zip(Prediction::of(&stopped));
        Ok(predictions.map(|(completed, stopped)| Durations { completed, stopped }).ok_or(Problem::Stalls))
    }

    fn trial(&mut self, plan: &Plan, pace: Pace, seed: u64) -> Result<Outcome, Fault> {
        let key = (plan.clone(), pace, seed);
        if let Some((_, outcome)) = self.trials.iter().find(|(known, _)| *known == key) {
            return Ok(outcome.clone());
        }
        let outcome = trial::run(self.subject, self.room.as_deref(), plan, pace, seed)?;
        self.trials.push((key, outcome.clone()));
        Ok(outcome)
    }
}

/// Whether a duration is so much shorter than another that it is worth a change.
#[must_use]
pub fn is_faster(duration: Span, other: Span) -> bool {
    other.0.saturating_sub(duration.0) >= SAVING_MS_MIN.max(other.0 / SAVING_ONE_IN)
}
