//! A rehearsal as text: the verdict, and then either its notes or its timeline, the sums and the expectations.

use drydock_client::failure::Failure;
use drydock_client::output::{Screen, print};
use drydock_explain::fit::short_ids;
use drydock_rehearsal::futures::Futures;
use drydock_rehearsal::units::Span;
use drydock_rehearsal::{Kind, Record};

use super::play::Played;
use super::story::Told;
use super::{fleets, numbers};

/// The notes that are shown without the timeline. The rest are counted.
const NOTES_MAX: usize = 8;

/// Prints a rehearsal. Unless a flag decides, only a pipe gets the timeline, because scripts search it.
pub(super) fn show(played: &Played, screen: &Screen, wants_timeline: Option<bool>) -> Result<(), Failure> {
    let Played { record, story, futures, .. } = played;
    if !wants_timeline.unwrap_or(!screen.is_for_people()) {
        return screen.text(&short_form(played));
    }
    if screen.is_for_people() {
        return screen.text(&short_ids(&format!(
            "{}\n{}",
            verdict(played),
            for_people(record, story, futures.as_ref())
        )));
    }
    // A script that didn't ask for several seeds searches the results of one, unless those would hide a failure.
    let adds_failure = |futures: &Futures| {
        futures.verdicts.iter().zip(&record.verdicts).any(|(all, first)| first.held && !all.verdict.held)
    };
    let futures = futures.as_ref().filter(|futures| !played.has_default_seeds || adds_failure(futures));
    print(&format!("{}\n{}", verdict(played), timeline(record, futures)))
}

/// The text that precedes a real deployment.
#[must_use]
pub(super) fn in_short(played: &Played) -> String {
    let hint = "\nhint: to rehearse the fix, pass its flags to drydock simulate --deploy\n";
    short_form(played) + if played.verdict.suggests_flags() { hint } else { "" }
}

fn verdict(played: &Played) -> String {
    let details: String = played.verdict.details.iter().map(|line| format!("- {line}\n")).collect();
    let is_tolerated = !played.verdict.passed && played.broken().is_none() && played.record.refused.is_empty();
    let remark = if is_tolerated { "- No expectation of the scenario failed, so the exit code is 0.\n" } else { "" };
    format!("{}\n{details}{remark}", played.verdict.sentence)
}

/// The verdict with its assumptions and numbers.
fn short_form(played: &Played) -> String {
    let futures = played.futures.as_ref();
    // The cost only has a meaning over the length that a scenario has chosen.
    let numbers =
        if played.has_default_expectations { results(&played.record, futures) } else { sums(&played.record, futures) };
    verdict(played) + &short_ids(&short_times(&(notes(&played.record) + &numbers)))
}

/// The notes, beginning with those that mention a deployed service or its family.
fn notes(record: &Record) -> String {
    let is_deployed = |word: &str| {
        record.deployments.iter().any(|row| row.service == word || row.task_definition.split(':').next() == Some(word))
    };
    let mut notes: Vec<&str> =
        record.lines.iter().filter(|line| line.kind == Kind::Note).map(|line| line.text.as_str()).collect();
    notes.sort_by_cached_key(|note| !note.split([' ', ':']).any(is_deployed));
    let shown: String = notes.iter().take(NOTES_MAX).map(|note| format!("note: {note}\n")).collect();
    match notes.len() {
        0 => shown,
        1..=NOTES_MAX => format!("\n{shown}"),
        count => format!("\n{shown}… and {} more, which drydock simulate --timeline shows\n", count - NOTES_MAX),
    }
}

/// For whoever reads it on a terminal: in short, and behind the timeline what happened and why.
#[must_use]
fn for_people(record: &Record, story: &[Told], futures: Option<&Futures>) -> String {
    let story: String = story.iter().map(|told| format!("- {}\n", told.text)).collect();
    // What stands behind the times begins in one column.
    let width = record.lines.iter().map(|line| clock(line.at).len()).max().unwrap_or_default();
    let lines = lines(record, |at| format!("{:<width$}", clock(at)));
    short_times(&format!("{lines}\nWhat happened:\n{story}{}", sums(record, futures)))
}

/// All of it, as programs may search it.
#[must_use]
fn timeline(record: &Record, futures: Option<&Futures>) -> String {
    let unsteady = record.unsteady.iter().filter(|time| !super::story::is_routine_scaling(record, time)).map(|time| {
        let until = match time.until {
            Some(until) => format!("until {until}"),
            None => "until the end".to_owned(),
        };
        format!("\n{} wasn't in steady state from {} {until}", time.service, time.from)
    });
    let requests = record
        .requests
        .iter()
        .map(|seen| format!("\n{} of {} requests to {} failed", seen.all_failed(), seen.sent, seen.service));
    let told: String = unsteady.chain(requests).collect();
    format!("{}{told}{}", lines(record, |at| at.to_string()), sums(record, futures))
}

/// `2:30`, `1:02:30`, with tenths where there are some.
#[must_use]
pub(super) fn clock(at: Span) -> String {
    let (hours, minutes, seconds, tenths) = (at.0 / 3_600_000, at.0 / 60_000 % 60, at.0 / 1_000 % 60, at.0 / 100 % 10);
    let tenths = if tenths == 0 { String::new() } else { format!(".{tenths}") };
    if hours == 0 {
        format!("{minutes}:{seconds:02}{tenths}")
    } else {
        format!("{hours}:{minutes:02}:{seconds:02}{tenths}")
    }
}

/// How long something took: `17 s`, `5 min`, `1 h 20 min`. What [`clock`] gives is a moment.
#[must_use]
pub(super) fn lasting(time: Span) -> String {
    let seconds = (time.0 + 500) / 1_000;
    match (seconds / 3_600, seconds / 60, seconds % 60) {
        (0, 0..=1, _) => format!("{seconds} s"),
        (0, minutes, 0) => format!("{minutes} min"),
        (0, minutes, seconds) => format!("{minutes} min {seconds} s"),
        (hours, minutes, _) if minutes % 60 == 0 => format!("{hours} h"),
        (hours, minutes, _) => format!("{hours} h {} min", minutes % 60),
    }
}

/// How long it was.
#[must_use]
pub(super) const fn between(from: Span, until: Span) -> Span {
    Span(until.0.saturating_sub(from.0))
}

/// The same text with each time as [`clock`] has it; as [`lasting`] has it where it is no moment.
#[must_use]
pub(super) fn short_times(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for word in text.split_inclusive(|letter: char| !letter.is_ascii_digit() && !matches!(letter, ':' | '.')) {
        let time = word.trim_end_matches(|letter: char| !letter.is_ascii_digit());
        let lasts = [" for ", " for longer than "].iter().any(|before| out.ends_with(before));
        match read(time) {
            Some(at) => out.push_str(&(if lasts { lasting(at) } else { clock(at) } + &word[time.len()..])),
            None => out.push_str(word),
        }
    }
    out
}

/// `0:02:30.000`, as the rehearsal writes it.
fn read(text: &str) -> Option<Span> {
    let (seconds, millis) = text.split_once('.').filter(|(_, millis)| millis.len() == 3)?;
    let parts: Vec<u64> = seconds.split(':').map(|part| part.parse().ok()).collect::<Option<_>>()?;
    let [hours, minutes, seconds] = parts[..] else { return None };
    Some(Span((hours * 3_600 + minutes * 60 + seconds) * 1_000 + millis.parse::<u64>().ok()?))
}

/// What happened when.
fn lines(record: &Record, time: impl Fn(Span) -> String) -> String {
    let mut out = format!("{}seed {}, {} of virtual time\n\n", title(record), record.seed, record.until);
    for line in &record.lines {
        out.push_str(&format!("{}  {:<10}  {}\n", time(line.at), word(line.kind), line.text));
    }
    if record.lines_left_out > 0 {
        out.push_str(&format!("… and {} more lines\n", record.lines_left_out));
    }
    out
}

/// Costs, numbers and verdicts.
fn sums(record: &Record, futures: Option<&Futures>) -> String {
    let (fargate, ec2) = (record.costs.fargate.rounded(), record.costs.ec2.rounded());
    let pools: String =
        fleets::pools(record).iter().map(|pool| format!("  {}\n", pool.summary(record.until))).collect();
    format!(
        "\nits tasks would cost {fargate} on Fargate; the instances cost {ec2}\n{pools}{}",
        results(record, futures)
    )
}

/// Numbers and verdicts: of all seeds, where there are several.
fn results(record: &Record, futures: Option<&Futures>) -> String {
    let (numbers, verdicts): (Vec<String>, Vec<String>) = match futures {
        Some(futures) => (
            futures.services.iter().flat_map(|one| numbers::of_seeds(one, futures.seeds)).collect(),
            futures.verdicts.iter().map(|odds| numbers::odds(odds, futures.seeds)).collect(),
        ),
        None => (
            record.summary.iter().map(numbers::of_one).collect(),
            record.verdicts.iter().map(|verdict| numbers::verdict(verdict, &verdict.seen)).collect(),
        ),
    };
    [numbers, verdicts]
        .iter()
        .filter(|lines| !lines.is_empty())
        .map(|lines| format!("\n{}\n", lines.join("\n")))
        .collect()
}

fn title(record: &Record) -> String {
    record.title.as_ref().map(|title| format!("{title}\n")).unwrap_or_default()
}

/// A kind's word.
#[must_use]
pub(super) const fn word(kind: Kind) -> &'static str {
    match kind {
        Kind::Script => "script",
        Kind::Note => "note",
        Kind::Event => "event",
        Kind::Deployment => "deployment",
        Kind::Scaling => "scaling",
        Kind::Daemon => "daemon",
        Kind::Task => "task",
        Kind::Instance => "instance",
        Kind::Controller => "controller",
    }
}

#[cfg(test)]
mod tests {
    use super::{Span, clock, lasting, short_times};

    #[test]
    fn times_are_as_short_as_they_can_be() {
        assert_eq!([0, 150_000, 132_244, 3_750_000].map(|at| clock(Span(at))), ["0:00", "2:30", "2:12.2", "1:02:30"]);
        assert_eq!(
            [16_900, 119_499, 120_000, 125_000, 3_600_000, 4_830_000].map(|time| lasting(Span(time))),
            ["17 s", "119 s", "2 min", "2 min 5 s", "1 h", "1 h 20 min"]
        );
        assert_eq!(short_times("it was for 0:00:16.900 from 0:02:00.000"), "it was for 17 s from 2:00");
        let told = "it was, since 0:02:12.244; by 1:02:30.000 (web:2 at 127.0.0.1:80).";
        assert_eq!(short_times(told), "it was, since 2:12.2; by 1:02:30 (web:2 at 127.0.0.1:80).");
    }
}
