//! Plays a draft: for as long as it takes, and with as many seeds as are asked for, on all processors.

use std::num::NonZero;

use drydock_client::failure::Failure;
use drydock_client::output::Screen;
use drydock_client::output::reminder::Reminder;
use drydock_rehearsal::check::Fault;
use drydock_rehearsal::estimate::{Estimate, MEMORY_MIB_MAX, estimate};
use drydock_rehearsal::futures::{Ending, Futures};
use drydock_rehearsal::units::Span;
use drydock_rehearsal::{Record, rehearse};
use serde::Serialize;

use super::draft::{Draft, LENGTHS};
use super::story::{self, Told};
use super::text::lasting;
use super::verdict::Verdict;
use super::waits::{WaitedFor, Waits};

/// A rehearsal that takes longer than this, in milliseconds, says so before it begins.
const TOLD_FROM_MS: u64 = 5_000;
/// The seeds that give a useful range of durations.
const RANGE_SEEDS: u32 = 10;
/// An open-ended rehearsal ends by then if a hazard has decided its outcome. More time would only restart the failing tasks.
const DOOMED_LENGTH_MAX: Span = LENGTHS[1];

/// What came of a rehearsal: all of it with the first seed, and the futures where there were more.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Played {
    pub(super) verdict: Verdict,
    #[serde(flatten)]
    pub(super) record: Record,
    pub(super) waited_for: Vec<WaitedFor>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) futures: Option<Futures>,
    #[serde(skip)]
    pub(super) story: Vec<Told>,
    /// Whether the expectations are the defaults, so that the verdict decides the exit code too.
    #[serde(skip)]
    pub(super) has_default_expectations: bool,
    /// Whether the user left the number of seeds open.
    #[serde(skip)]
    pub(super) has_default_seeds: bool,
}

impl Played {
    /// Why the rehearsal ends with exit code 1, if it does.
    pub(super) fn broken(&self) -> Option<String> {
        let broken = match &self.futures {
            Some(futures) => futures.verdicts.iter().filter(|odds| !odds.verdict.held).count(),
            None => self.record.verdicts.iter().filter(|verdict| !verdict.held).count(),
        };
        match broken {
            0 => (self.has_default_expectations && !self.verdict.passed).then(|| "a problem was found".to_owned()),
            1 => Some("an expectation wasn't met".to_owned()),
            many => Some(format!("{many} expectations weren't met")),
        }
    }
}

/// Plays a draft with consecutive seeds. Without a count, they are enough for a range, unless one run takes a second or more. An open-ended
/// draft has its length afterwards.
///
/// # Errors
/// It can't be played.
pub(super) fn play(draft: &mut Draft, first: u64, seed_count: Option<u32>, screen: &Screen) -> Result<Played, Failure> {
    let Estimate { tasks, instances, time, memory_mib, .. } = estimate(&draft.scenario, &draft.materials);
    let mut seeds = seed_count.unwrap_or(if time == Span(0) { RANGE_SEEDS } else { 1 });
    if time.0 * u64::from(seeds) >= TOLD_FROM_MS {
        let time = lasting(Span(time.0 * u64::from(seeds)));
        screen.note(&format!(
            "{tasks} tasks are started on {instances} instances: this takes about {time} of CPU time and {memory_mib} MiB"
        ));
    }
    let _reminder = Reminder::start("the rehearsal to finish");
    // Until a lost machine's tasks are given up nothing may show: the shortest isn't enough for that.
    let loses = draft.scenario.events.iter().any(|event| event.lose.is_some());
    let is_doomed = draft.scenario.hazards.iter().any(|hazard| hazard.fails);
    let useful_lengths = LENGTHS.into_iter().filter(|length| !is_doomed || *length <= DOOMED_LENGTH_MAX);
    let mut lengths = useful_lengths.skip(usize::from(loses)).filter(|_| draft.open_ended).peekable();
    loop {
        draft.scenario.until = lengths.next().unwrap_or(draft.scenario.until);
        let can_go_on = lengths.peek().is_some();
        let mut waits = Waits::default();
        let record = rehearse(&draft.scenario, &draft.materials, first, &mut |look| waits.look(look));
        let mut record = record.map_err(|fault| unplayable(draft, fault))?;
        let mut endings = vec![Ending::of(&record)];
        let goes_on = |endings: &[Ending]| can_go_on && endings.iter().any(|ending| !ending.is_over);
        if goes_on(&endings) {
            continue;
        }
        // A deployment that never ends has no range, and each of its runs simulates hours of failing tasks.
        if seed_count.is_none() && draft.open_ended && endings.iter().any(|ending| !ending.is_over) {
            seeds = 1;
        }
        let others: Vec<u64> = (1..u64::from(seeds)).map(|more| first.wrapping_add(more)).collect();
        endings.extend(all(draft, &others, memory_mib)?);
        if goes_on(&endings) {
            continue;
        }
        for fault in endings.iter().flat_map(|ending| &ending.refused) {
            if !record.refused.contains(fault) {
                record.refused.push(fault.clone());
            }
        }
        let (waited_for, failures) = waits.into_all();
        let (story, futures) = (story::of(&record, &failures), (seeds > 1).then(|| Futures::of(&endings)));
        let verdict = Verdict::of(&draft.scenario, &endings);
        let has_default_expectations = !draft.expect.is_empty();
        return Ok(Played {
            verdict,
            record,
            waited_for,
            futures,
            story,
            has_default_expectations,
            has_default_seeds: seed_count.is_none(),
        });
    }
}

/// The endings in the order of their seeds, of which each takes so much memory.
fn all(draft: &Draft, seeds: &[u64], memory_mib: u64) -> Result<Vec<Ending>, Failure> {
    let fit = usize::try_from(MEMORY_MIB_MAX / memory_mib.max(1)).unwrap_or(1);
    let threads = std::thread::available_parallelism().map_or(1, NonZero::get).min(fit).max(1);
    let one = |seed: &u64| {
        let record = rehearse(&draft.scenario, &draft.materials, *seed, &mut |_| {});
        let with_seed = |fault: Fault| Fault { message: format!("with seed {seed}: {}", fault.message), ..fault };
        record.map(|record| Ending::of(&record)).map_err(with_seed)
    };
    std::thread::scope(|scope| {
        let parts = seeds.chunks(seeds.len().div_ceil(threads).max(1));
        let parts: Vec<_> =
            parts.map(|part| scope.spawn(move || part.iter().map(one).collect::<Result<Vec<_>, _>>())).collect();
        let mut endings = Vec::new();
        for part in parts {
            let ended = part.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            endings.extend(ended.map_err(|fault| unplayable(draft, fault))?);
        }
        Ok(endings)
    })
}

fn unplayable(draft: &Draft, fault: Fault) -> Failure {
    match &draft.source {
        Some(source) if fault.path.is_empty() => Failure::Usage(format!("{}: {}", source.name(), fault.message)),
        _ => draft.wrong(&[fault]),
    }
}
