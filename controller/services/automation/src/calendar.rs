//! AWS's schedule expressions: `at`, `rate` and `cron`. Only the leader evaluates them, because the rules of time zones differ between
//! releases.

use croner::Cron;
use croner::parser::CronParser;
use drydock_kit::Millis;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, TimeZone};

const MONTHS: [&str; 12] = ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];
/// Characters of an expression. A longer one is refused.
const EXPRESSION_CHARS_MAX: usize = 1_600;
/// Local times that are tried for one due time. That covers each second of a change of the clocks.
const TRIES_MAX: usize = 7_201;

pub(crate) enum Expression {
    At(Millis),
    Rate(Millis),
    Cron(Box<Cron>, TimeZone),
}

/// A time zone by its IANA name. An empty name means UTC.
pub(crate) fn time_zone(name: &str) -> Option<TimeZone> {
    if name.is_empty() { Some(TimeZone::UTC) } else { TimeZone::get(name).ok() }
}

fn millis(at: Timestamp) -> Option<Millis> {
    at.as_millisecond().try_into().ok()
}

impl Expression {
    pub(crate) fn parse(text: &str, zone: &str) -> Option<Self> {
        let (form, inner) = text.strip_suffix(')').filter(|text| text.len() < EXPRESSION_CHARS_MAX)?.split_once('(')?;
        let zone = time_zone(zone)?;
        match form {
            "at" => {
                let local: DateTime = inner
                    .parse()
                    .ok()
                    .filter(|_| inner.split_once('T').is_some_and(|(_, time)| !time.contains(['+', '-', '['])))?;
                millis(zone.to_timestamp(local).ok()?).map(Self::At)
            }
            "rate" => {
                let (count, unit) = inner.split_at(inner.find(|letter: char| !letter.is_ascii_digit())?);
                let minutes = match unit.trim() {
                    "minute" | "minutes" => 1,
                    "hour" | "hours" => 60,
                    "day" | "days" => 24 * 60,
                    _ => return None,
                };
                count
                    .parse::<u32>()
                    .ok()
                    .filter(|count| *count > 0)
                    .map(|count| Self::Rate(Millis::from(count) * minutes * 60_000))
            }
            "cron" => cron(inner).map(|cron| Self::Cron(Box::new(cron), zone)),
            _ => None,
        }
    }

    /// The first due time at or after `from`. A rate counts from `origin`.
    pub(crate) fn first_from(&self, from: Millis, origin: Millis) -> Option<Millis> {
        match self {
            Self::At(at) => Some(*at).filter(|at| *at >= from),
            Self::Rate(interval) => Some(origin + from.saturating_sub(origin).next_multiple_of(*interval)),
            Self::Cron(cron, zone) => {
                let start = zone.to_datetime(Timestamp::from_second(from.div_ceil(1_000).try_into().ok()?).ok()?);
                let first = cron.find_next_occurrence(&start, true).ok();
                let local = std::iter::successors(first, |at| cron.find_next_occurrence(at, false).ok());
                // A local time that doesn't exist is skipped, and a local time that occurs twice counts the first time.
                let instants = local.take(TRIES_MAX).map(|at| zone.to_ambiguous_timestamp(at));
                let existing = instants.filter(|at| !matches!(at.offset(), AmbiguousOffset::Gap { .. }));
                existing.filter_map(|at| millis(at.earlier().ok()?)).find(|at| *at >= from)
            }
        }
    }
}

/// Translates AWS's six fields, or seven with seconds, into the library's dialect.
fn cron(text: &str) -> Option<Cron> {
    let text = text.to_ascii_uppercase();
    let mut fields: Vec<&str> = text.split_whitespace().collect();
    // Application Auto Scaling also takes Quartz's six fields, which have seconds instead of the year.
    match fields[..] {
        [_, _, _, "?", _, _] | [_, _, _, _, _, "?"] => fields.push("*"),
        [_, _, _, _, _, _] => fields.insert(0, "0"),
        [_, _, _, _, _] => fields = [&["0"], &fields[..], &["*"]].concat(),
        _ => {}
    }
    let [seconds, minutes, hours, days, months, weekdays, years] = fields[..] else { return None };
    if (days == "?") == (weekdays == "?") || !text.is_ascii() || text.contains(['+', '@']) {
        return None;
    }
    let weekdays = abbreviated(weekdays);
    let months = (1..)
        .zip(MONTHS)
        .fold(abbreviated(months), |field, (number, name): (u8, _)| field.replace(name, &number.to_string()));
    let [minutes, hours, days, months] =
        [(minutes, 0, 59), (hours, 0, 23), (days, 1, 31), (&months, 1, 12)].map(unwrapped);
    let weekdays = if weekdays == "L" { "7" } else { &weekdays };
    let parser = CronParser::builder().alternative_weekdays(true).sloppy_ranges(true).build();
    parser.parse(&format!("{seconds} {minutes} {hours} {days} {months} {weekdays} {years}")).ok()
}

/// Public stacks run on AWS with `THUR`, so only three letters of the name at the end of an item count. `FRIL` is the last Friday.
fn abbreviated(field: &str) -> String {
    let shortened = |item: &str| {
        let start = item.trim_end_matches(|letter: char| letter.is_ascii_alphabetic()).len();
        let is_long = item.len() > start + 3 && &item[start + 3..] != "L";
        if is_long { item[..start + 3].to_owned() } else { item.to_owned() }
    };
    field.split(',').map(shortened).collect::<Vec<_>>().join(",")
}

/// Spells out the ranges that wrap around, such as the hours `22-2`.
fn unwrapped((field, min, max): (&str, u8, u8)) -> String {
    let spelled = |item: &str| {
        let (range, step) = item.split_once('/').unwrap_or((item, "1"));
        let (first, last) = range.split_once('-')?;
        let (first, last, step): (u8, u8, usize) = (first.parse().ok()?, last.parse().ok()?, step.parse().ok()?);
        let values =
            || (first..=max).chain(min..=last).step_by(step).map(|value| value.to_string()).collect::<Vec<_>>();
        (min <= last && last < first && first <= max && step > 0).then(|| values().join(","))
    };
    field.split(',').map(|item| spelled(item).unwrap_or_else(|| item.to_owned())).collect::<Vec<_>>().join(",")
}

/// Whether a cron expression has the only form that rules and schedules take: six fields, from minutes to years.
pub(crate) fn has_six_fields(text: &str) -> bool {
    matches!(text.split_whitespace().collect::<Vec<_>>()[..], [_, _, "?", _, _, _] | [_, _, _, _, "?", _])
}
